/** The key that a request's path names, and the searches for its records. */
import { InvalidArgumentError } from '../../../base/errors.js'
import { fromText, isTombstone } from '../../../chain/index.js'
import { headerTerm } from '../../../chain/records/selector.js'
import { blocksOfPage, KeyFinder } from '../../../client/read/key-finder.js'
import { selectionOfKey } from '../../../client/selection.js'
import { howToGet } from '../../../protocols/find/service.js'
import { HttpError } from '../problem.js'
import { PRODUCER_HEADER, stateIn } from './key-state.js'
import type { Height, Settings } from '../../../chain/index.js'
import type { Partition } from '../../../client/partition.js'
import type { StreamRecord } from '../../../client/read/stream-record.js'
import type { KeyQuery } from '../../../client/read/key-finder.js'
import type { OnExamined } from '../../../client/read/read-plan.js'
import type { Selection } from '../../../client/selection.js'
import type { Call } from '../call.js'
import type { Streams, Target } from '../streams.js'
import type { ProducerHeaders } from '../write/write-headers.js'
import type { KeyState } from './key-state.js'

/** the maximum length of a key in a path, in bytes */
const PATH_KEY_BYTES_MAX = 1024
/** how many records a search asks for if it has to look at each of them */
const SCANNED_RECORDS = 256

export interface FoundRecords {
  readonly blocks: readonly StreamRecord[]
  /** the end of the partition that the search has seen */
  readonly end: Height
  /** the height below which the partition is trimmed */
  readonly horizon: Height
  readonly hasMore: boolean
}

export class ServedKey {
  readonly bytes: Uint8Array
  readonly selection: Selection
  readonly partition: Partition
  readonly settings: Settings
  readonly #onExamined: OnExamined | undefined

  /** @throws {HttpError} {@link InvalidArgumentError} if the stream can't serve its keys as streams */
  static async open (streams: Streams, target: Target, bytes: Uint8Array, signal: AbortSignal): Promise<ServedKey> {
    const { name, whole, isWhole } = target
    if (!isWhole) {
      throw new InvalidArgumentError(
        `${name} is a partition, and a key chooses its own one. Put the key after ${whole.name}`
      )
    }
    const id = streams.partitionWith(target, bytes)
    const partition = await streams.openPartition(id)
    let settings = streams.settingsOf(id)
    if (settings.keyIndex !== true) {
      await partition.refresh(signal) // This node may not know of a change of the settings yet.
      settings = partition.settings
    }
    checkServesKeys(name, settings, streams.wasCompacted(id))

    return new ServedKey({ bytes, selection: selectionOfKey(bytes), partition, settings })
  }

  private constructor (
    key: Pick<ServedKey, 'bytes' | 'selection' | 'partition' | 'settings'>,
    onExamined?: OnExamined
  ) {
    this.bytes = key.bytes
    this.selection = key.selection
    this.partition = key.partition
    this.settings = key.settings
    this.#onExamined = onExamined
  }

  /** Returns the same key, whose searches report all bytes that they have examined, for a client's quota. */
  reportingTo (onExamined: OnExamined | undefined): ServedKey {
    return new ServedKey(this, onExamined)
  }

  /** Returns the key's newest records, the newest first. None that was acknowledged before the call is missing. */
  async findNewest (range: Pick<KeyQuery, 'from' | 'to' | 'limit'>, signal?: AbortSignal): Promise<FoundRecords> {
    return await this.#find({ ...range, newestFirst: true }, signal)
  }

  /** Returns the key's first record from a height on. */
  async findOldest (from: Height, signal?: AbortSignal): Promise<StreamRecord | undefined> {
    const { blocks: [oldest] } = await this.#find({ from, limit: 1, newestFirst: false }, signal)

    return oldest
  }

  /** Returns the state and the token of the record at a height; undefined if that record is gone. */
  async findStateAt (height: Height): Promise<{ state: KeyState | undefined, token: string } | undefined> {
    const block = await this.findOldest(height)

    return block?.height === height ? { state: stateIn(block), token: block.token } : undefined
  }

  /** Returns the first state from a height on. */
  async findStateFrom (height: Height, signal?: AbortSignal): Promise<KeyState | undefined> {
    for (let from = height;;) {
      const { blocks, hasMore } = await this.#find({ from, limit: SCANNED_RECORDS, newestFirst: false }, signal)
      const state = blocks.map(stateIn).find(one => one != null)
      if (state != null || !hasMore) {
        return state
      }
      from = blocks.at(-1)!.height + 1
    }
  }

  /** Returns a producer's last request. Unless the stream indexes the producers' header, it looks at every record. */
  async findProducer (name: string, { created }: KeyState): Promise<ProducerHeaders | undefined> {
    const isIndexed = this.settings.indexedHeaders?.includes(PRODUCER_HEADER) === true
    const selector = [[...this.selection.selector[0]!, headerTerm(PRODUCER_HEADER, fromText(name))]]
    const query = {
      from: created,
      newestFirst: true,
      ...isIndexed ? { selector, limit: 1 } : { limit: SCANNED_RECORDS }
    }
    for (let range = {};;) {
      const { blocks, hasMore } = await this.#find({ ...query, ...range })
      const last = blocks.map(block => stateIn(block)?.producer).find(producer => producer?.name === name)
      if (last != null || !hasMore) {
        return last
      }
      range = { to: blocks.at(-1)!.height }
    }
  }

  async #find (
    query: Pick<KeyQuery, 'from' | 'to' | 'limit' | 'newestFirst'> & Partial<Pick<KeyQuery, 'selector'>>,
    signal?: AbortSignal
  ): Promise<FoundRecords> {
    const { context } = this.partition
    const { selector } = this.selection
    const onExamined = this.#onExamined
    const finder = new KeyFinder(context, { selector, fresh: true, trust: context.options.trust, onExamined, ...query })
    const page = await context.calls.run(signal, async signal => await finder.find(signal))
    const blocks = blocksOfPage(page)
    onExamined?.(blocks.reduce((sum, { data }) => sum + data.length, 0))

    return { blocks, end: page.end, horizon: page.horizon, hasMore: page.hasMore }
  }
}

/** Returns the key in a request's path. @throws {InvalidArgumentError} */
export function keyInPath ({ key }: Call): Uint8Array {
  const bytes = fromText(key!)
  if (bytes.length === 0 || bytes.length > PATH_KEY_BYTES_MAX) {
    throw new InvalidArgumentError(
      `The key after the stream's name has ${bytes.length} bytes, and must have 1 to ${PATH_KEY_BYTES_MAX}. For the whole stream, leave out the slash`
    )
  }

  return bytes
}

/**
 * Returns the state in a key's latest record; undefined if the key is absent or deleted.
 *
 * @throws {HttpError} if the record has no valid state
 */
export function stateOfLatest (latest: StreamRecord | undefined): KeyState | undefined {
  if (latest == null || isTombstone(latest.data)) {
    return undefined
  }
  const state = stateIn(latest)
  if (state == null) {
    throw new HttpError(
      409,
      `The key's latest record, at height ${latest.height}, was not written through this path. Use /v1/stream/NAME?key=KEY for this key, or first delete the key with a tombstone`
    )
  }

  return state
}

function checkServesKeys (name: string, settings: Settings, wasCompacted: boolean): void {
  const refusal = `${name} can't serve its keys at paths of their own, because it`
  if (settings.keyIndex !== true) {
    const partition = 'If you mean a partition, write its slash as %2F'
    throw new HttpError(409, `${refusal} has no key index. ${howToGet(['--key-index'], settings)}. ${partition}`)
  }
  if (wasCompacted || settings.compact != null || settings.requireSignatures === true) {
    const setting = settings.requireSignatures === true ? '--require-signatures' : '--compact'
    throw new HttpError(
      409,
      `${refusal} has, or has had, the setting ${setting}. Use ?key=KEY, or a stream without that setting`
    )
  }
}
