import { TooLargeError, InvalidArgumentError } from '../../base/errors.js'
import { FRAME_BLOCKS_MAX, padded, saltBytesOf } from '../../chain/frames/frame-layout.js'
import { FRAME_HEADER_BYTES, keyOfRecord, parseToken, toHex } from '../../chain/index.js'
import {
  KEY_CONDITIONS_MAX,
  REPEATED_IDS_MAX,
  REQUEST_TERMS_MAX,
  SELECTOR_CONDITIONS_MAX
} from '../../chain/pb/options.pb.js'
import { countTerms, matches, RecordTerms } from '../../chain/records/selector.js'
import type { KeyCondition, SelectorCondition } from '../../protocols/append/service.js'
import type { AppendCall } from './append-call.js'
import type { WholeFrameOptions } from './writer.js'

/**
 * the bytes of a block's length and sequence in its frame. The sequence is only stored if the frame has to introduce
 * its producer to a master, but the frame must fit then too
 */
const BLOCK_PREFIX_BYTES = 4 + 8

/** Collects the calls that are sent in one frame. It does no I/O. */
export class SharedFrame {
  readonly blocks: Uint8Array[] = []
  readonly #bytesMax: number
  readonly #partition: number
  readonly #keyConditions: KeyCondition[] = []
  readonly #ifNone: SelectorCondition[] = []
  /** the keys of the frame's records, in hexadecimal digits */
  readonly #keys = new Set<string | undefined>()
  readonly #records: RecordTerms[] = []
  /** the records that aren't in `#keys` and `#records` yet. Only a later call with a condition needs them there */
  readonly #unlisted: Uint8Array[] = []
  #options: AppendCall['options'] | undefined
  #bytes = FRAME_HEADER_BYTES
  #ids = 0
  #terms = 0

  constructor (bytesMax: number, partition: number) {
    this.#bytesMax = bytesMax
    this.#partition = partition
  }

  /** Adds a call, or returns false if the call has to wait for the next frame. The first call is always added. */
  add (call: AppendCall): boolean {
    const { blocks, hasRecords, hasId, keyConditions, ifNone, options } = call
    if (
      this.#options != null && (!isAlike(this.#options, options) || !this.#fits(call) || this.#concerns(call))
    ) {
      return false
    }
    const first = this.blocks.length
    for (const { index, height } of keyConditions) {
      this.#keyConditions.push({ index: first + index, height })
    }
    if (ifNone != null) {
      const { selection: { selector }, from } = ifNone
      this.#ifNone.push({ index: first, selector, from: typeof from === 'number' ? from : from[this.#partition] ?? 0 })
      this.#terms += countTerms(selector)
    }
    if (hasRecords) {
      this.#unlisted.push(...blocks)
    }
    this.blocks.push(...blocks)
    this.#options = options
    this.#bytes += bytesInFrame(blocks)
    this.#ids += Number(hasId)

    return true
  }

  /** Returns the options and conditions with which the frame is sent. */
  request (): WholeFrameOptions {
    const { ack, ackTimeoutMs, proof, sign, expectTail } = this.#options!

    return {
      ack,
      ackTimeoutMs,
      proof,
      sign,
      hasIds: this.#ids > 0,
      expectTail: expectTail == null || expectTail === 'empty' ? expectTail : parseToken(expectTail).block,
      expectKey: this.#keyConditions.length > 0 ? this.#keyConditions : undefined,
      ifNone: this.#ifNone.length > 0 ? this.#ifNone : undefined
    }
  }

  #fits ({ blocks, hasId, keyConditions, ifNone }: AppendCall): boolean {
    return padded(this.#bytes + bytesInFrame(blocks)) <= this.#bytesMax &&
      this.blocks.length + blocks.length <= FRAME_BLOCKS_MAX &&
      this.#ids + Number(hasId) <= REPEATED_IDS_MAX &&
      this.#keyConditions.length + keyConditions.length <= KEY_CONDITIONS_MAX &&
      this.#ifNone.length + Number(ifNone != null) <= SELECTOR_CONDITIONS_MAX &&
      this.#terms + countTerms(ifNone?.selection.selector ?? []) <= REQUEST_TERMS_MAX
  }

  /**
   * Returns true if a call's condition concerns a record that is already in the frame. The master judges all conditions
   * by the state before the frame, so only this check keeps two commands for one entity from both succeeding.
   */
  #concerns ({ blocks, hasRecords, keyConditions, ifNone }: AppendCall): boolean {
    if (!hasRecords || (keyConditions.length === 0 && ifNone == null)) {
      return false
    }
    for (const record of this.#unlisted.splice(0)) {
      this.#keys.add(keyTextOf(record))
      this.#records.push(new RecordTerms(record))
    }

    return keyConditions.some(({ index }) => this.#keys.has(keyTextOf(blocks[index]!))) ||
      (ifNone != null && this.#records.some(record => matches(ifNone.selection.selector, record)))
  }
}

/** @throws {TooLargeError} {@link InvalidArgumentError} if a call has several blocks that don't fit into one frame */
export function checkFitsFrame ({ blocks, isTransaction = false }: AppendCall, bytesMax: number): void {
  if (blocks.length === 1) {
    return
  }
  const what = isTransaction ? 'A transaction with conditions' : 'A list for one append'
  const bytes = padded(FRAME_HEADER_BYTES + bytesInFrame(blocks))
  if (bytes > bytesMax) {
    throw new TooLargeError(what, bytes, bytesMax)
  }
  if (blocks.length > FRAME_BLOCKS_MAX) {
    throw new InvalidArgumentError(`${what} can have ${FRAME_BLOCKS_MAX} records, and this one has ${blocks.length}`)
  }
}

/** `expectTail` is a condition of a whole frame, so a call with that option shares its frame with no other call. */
function isAlike (a: AppendCall['options'], b: AppendCall['options']): boolean {
  return a.ack === b.ack && a.ackTimeoutMs === b.ackTimeoutMs && a.proof === b.proof && a.sign === b.sign &&
    a.expectTail == null && b.expectTail == null
}

/** Returns the most bytes that some blocks can take in a frame. */
export function bytesInFrame (blocks: readonly Uint8Array[]): number {
  return blocks.reduce((sum, { length }) => sum + BLOCK_PREFIX_BYTES + saltBytesOf(length) + length, 0)
}

function keyTextOf (record: Uint8Array): string | undefined {
  const key = keyOfRecord(record)

  return key && toHex(key)
}
