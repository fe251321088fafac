import { fillFrame, bytesEqual, hashToId, withStoredSalts } from '../../chain/index.js'
import { BrokenChainError, InvariantError } from '../../base/errors.js'
import type { Frame, Height, Receipt, SegmentId, Sequence, Timestamp } from '../../chain/index.js'
import type { AppendAck } from '../../protocols/append/service.js'

/** The position of an appended record. */
export interface AppendResult {
  readonly token: string
  readonly height: Height
  /** microseconds since 1970, by the master's clock */
  readonly timestamp: Timestamp
  /**
   * true if only the master has acknowledged the record. The record can't be read until it is committed, and is lost if
   * the master fails before that
   */
  readonly provisional: boolean
  /** only for a record with an id: true if nothing was written, and the position is that of an earlier append */
  readonly repeated?: boolean
  /** with `proof`: the copies' signatures, verified for this record. `Stream.prove` creates a proof from the result */
  readonly receipt?: Receipt
}

/** The position of a record that was appended to a stream. */
export interface StreamAppendResult extends AppendResult {
  readonly partition: number
}

/**
 * The result of appending a list. Its `token` and `height` are those of the first record, and the other records have
 * the following heights.
 */
export interface ListAppendResult extends StreamAppendResult {
  /** the token of each record. If `repeated` is true, it only has the token of the first record */
  readonly tokens: readonly string[]
}

/**
 * Consecutive acknowledged records, as passed to `onAck`: usually a batch. Records that an earlier writer of the same
 * name had already written are returned with their original positions. Tokens are computed on demand.
 */
export class AckedBatch {
  readonly segment: SegmentId
  /** height of the first record */
  readonly height: Height
  readonly timestamp: Timestamp
  /** number of records */
  readonly count: number
  readonly provisional: boolean
  /** with `proof`: the verified receipt, which belongs to this segment and covers the whole batch */
  readonly receipt: Receipt | undefined
  /** true if the master has reported that an earlier request wrote the blocks @internal */
  readonly isRepeat: boolean
  readonly #frame: Frame

  /**
   * Takes ownership of the batch that was sent, and writes the acknowledged position into it.
   *
   * @throws {BrokenChainError} if the acknowledged hash doesn't match the records that were sent
   */
  constructor (sent: Frame, ack: Omit<AppendAck, 'count' | 'more'>, provisional: boolean, node: string) {
    const frame = ack.stored == null ? sent : withStoredSalts(sent, ack.stored)
    fillFrame(frame, ack)
    if (!bytesEqual(frame.lastHash, ack.lastHash)) {
      throw new BrokenChainError(
        `${node} acknowledged a hash that doesn't match the records that were sent`,
        ack.height
      )
    }

    this.segment = ack.segment
    this.receipt = ack.receipt
    this.height = ack.height
    this.timestamp = ack.timestamp
    this.count = frame.count
    this.provisional = provisional
    this.isRepeat = ack.isRepeat === true
    this.#frame = frame
  }

  /** the producer's sequence of the last record */
  get lastSequence (): Sequence {
    return this.#frame.lastSequence
  }

  /** Returns the producer's sequence of each record. */
  sequences (): Sequence[] {
    const sequences: Sequence[] = []
    for (const cursor = this.#frame.cursor(); cursor.next();) {
      sequences.push(cursor.sequence)
    }

    return sequences
  }

  /** hash of record `index`; aliases the batch's hashes */
  hash (index: number): Uint8Array {
    return this.#frame.hashOf(index)
  }

  token (index: number): string {
    return `${this.segment}.${hashToId(this.hash(index))}`
  }

  result (index: number): AppendResult {
    const { height, timestamp, provisional, receipt } = this

    return {
      token: this.token(index),
      height: height + index,
      timestamp,
      provisional,
      ...receipt == null ? {} : { receipt }
    }
  }
}

/** Returns the position of block `index` of a frame that was acknowledged in several parts. */
export function resultIn (parts: readonly AckedBatch[], index: number): AppendResult {
  let first = 0
  for (const part of parts) {
    if (index < first + part.count) {
      return part.result(index - first)
    }
    first += part.count
  }

  throw new InvariantError(`record ${index} of a batch of ${first}`)
}
