/**
 * Decides conditional appends, which depend on the latest records of keys (`ifHeight` and `ifAbsent`).
 *
 * The master checks the conditions in the same turn in which it gives the frame its height, so no other append can come
 * between. It looks for each key in its open segment, including uncommitted blocks. If the key isn't there, its latest
 * record is in an earlier segment, which can no longer change. The check itself can't wait for a disk or a search. If
 * it needs either, the append is refused internally, and is tried again once the answer is known.
 */
import { readableOf } from '../../../../actors/sealed/readable.js'
import { BusyError, InvalidArgumentError } from '../../../../base/errors.js'
import {
  BlockCursor,
  decodeRecord,
  hashOfDigest,
  keyOfRecord,
  parseFrame,
  sha256,
  Survivor
} from '../../../../chain/index.js'
import { checkKeyIndex } from '../../../../protocols/find/service.js'
import { mayGetKeyIndex } from '../table-rules.js'
import type { KeyIndexObstacles } from '../table-rules.js'
import { hasKeyDigest } from './record-key.js'
import type { ShardManager } from '../../../../actors/lifecycle/shard-manager.js'
import type { ShardCatalog } from '../../../../actors/ports.js'
import type { JudgedAppend, SegmentOwner, ShardAppendResult } from '../../../../actors/shard/segment-owner.js'
import type { Block, SegmentId } from '../../../../chain/index.js'
import type { AppendRequest } from '../../../../protocols/append/service.js'
import type { KeyConflict } from '../../../../replication/types.js'
import type { KeyIndexer } from './key-indexer.js'
import type { KeySearch } from './key-search.js'

/**
 * The maximum number of attempts at one conditional append. An attempt fails if it needs something that isn't in
 * memory: an index, a frame on disk, or the result of a search of earlier segments. The append waits for that, and
 * tries again.
 */
const ATTEMPTS_MAX = 16

export interface KeyConditionsOptions {
  readonly keyIndexer: Pick<KeyIndexer, 'open'>
  readonly keySearch: Pick<KeySearch, 'find'>
  readonly shards: Pick<ShardManager, 'tail' | 'owner'>
  readonly heads: KeyIndexObstacles['heads']
  readonly catalog: Pick<ShardCatalog, 'dueErasures'> & KeyIndexObstacles['catalog']
}

type Latest = Pick<Block, 'height' | 'data'> | undefined

interface Condition extends Pick<KeyConflict, 'expected' | 'index'> {
  /** the SHA-256 of the key */
  readonly key: Uint8Array
  /** the key's latest record before the segment `before`; set once the earlier segments have been searched */
  earlier?: { readonly before: SegmentId, readonly latest: Latest }
}

export class KeyConditions {
  readonly #options: KeyConditionsOptions

  constructor (options: KeyConditionsOptions) {
    this.#options = options
  }

  /**
   * Appends a frame if the latest records of its keys are as the request expects.
   *
   * @throws {KeyConflictError} if they aren't; {@link InvalidArgumentError} {@link BusyError}; and what
   * `SegmentOwner.append` throws
   */
  async append (first: SegmentOwner, request: JudgedAppend): Promise<ShardAppendResult> {
    const { stream } = request
    checkKeyIndex(first.descriptor.settings, () => mayGetKeyIndex(this.#options, stream))
    const conditions = conditionsOf(request)
    const searchBefore = async ({ segment, descriptor }: SegmentOwner, condition: Condition): Promise<void> => {
      const range = { from: 0, to: descriptor.baseHeight, limit: 1, newestFirst: true, isForwarded: false }
      const { records: [found] } = await this.#options.keySearch.find({ stream, key: condition.key, ...range })
      condition.earlier = { before: segment, latest: found && new Survivor(found.survivor, found.height) }
    }

    for (let owner = first, attempt = 1;; attempt++) {
      let waiting: Promise<unknown> | undefined
      // `judging` may differ from `owner`: if the frame doesn't fit into the segment, the next segment's owner calls
      // this function.
      const judge = (judging: SegmentOwner): KeyConflict | undefined => {
        const conflict = request.judge?.(judging)
        if (conflict != null) {
          return conflict
        }
        const latest = conditions.map(one =>
          this.#latestIn(judging, one.key) ??
            (one.earlier?.before === judging.segment ? one.earlier.latest : searchBefore(judging, one))
        )
        const lookups = latest.filter(one => one instanceof Promise)
        if (lookups.length > 0) {
          waiting = Promise.all(lookups)
          waiting.catch(() => {/* awaited below */})
          throw new BusyError(`The latest record of a key in ${stream} is still being looked up`)
        }
        return conditions.map((one, at) => conflictOf(one, latest[at] as Latest)).find(conflict => conflict != null)
      }
      try {
        return await owner.append({ ...request, judge })
      } catch (err) {
        if (waiting == null || attempt === ATTEMPTS_MAX) {
          throw err
        }
      }
      await waiting
      owner = this.#options.shards.tail(stream) ?? owner
    }
  }

  /**
   * Returns the latest record of a key in an open segment. If something has to be loaded first, it returns a promise
   * instead, after which the caller asks again.
   */
  #latestIn (owner: SegmentOwner, key: Uint8Array): Latest | Promise<void> {
    const { keyIndexer: { open }, catalog } = this.#options
    const { store, read } = readableOf(owner, catalog)
    const extending = open.extend(owner, store.end)
    if (extending != null) {
      return this.#extended(owner, extending)
    }
    for (const height of open.heightsOf(owner, hashOfDigest(key))) {
      const loading = store.load(height, store.end, 1)
      if (loading != null) {
        return loading
      }
      const cursor = new BlockCursor(parseFrame(read(height, store.end, 1)[0]!))
      while (cursor.next() && cursor.height < height) {
        // The cursor only has to advance to the block.
      }
      if (!cursor.isErased && hasKeyDigest(cursor.data, key, owner.descriptor.settings)) {
        return { height, data: cursor.data }
      }
    }

    return undefined
  }

  /** Resolves once the index of an open segment has reached the end that the segment has now. */
  async #extended (owner: SegmentOwner, started: Promise<void>): Promise<void> {
    const { end } = owner.store
    for (let extending: Promise<void> | undefined = started; extending != null;) {
      await extending
      const isMaster = this.#options.shards.owner(owner.segment) === owner && owner.role === 'master'
      extending = isMaster ? this.#options.keyIndexer.open.extend(owner, end) : undefined
    }
  }
}

/** @throws {InvalidArgumentError} unless each condition names a record with a key */
function conditionsOf ({ frame, expectKey }: AppendRequest): Condition[] {
  const records = [...frame.data()]
  const onlyHeight = typeof expectKey === 'number' ? expectKey : undefined
  const given = typeof expectKey === 'object' ? expectKey : [{ index: undefined, height: onlyHeight }]

  return given.map(({ index, height }) => {
    const record = index == null && records.length > 1 ? undefined : records[index ?? 0]
    const name = record && keyOfRecord(record)
    if (name == null) {
      throw new InvalidArgumentError('A condition with ifHeight or ifAbsent needs exactly one record, with a key')
    }
    return { key: sha256(name), expected: height, index }
  })
}

function conflictOf ({ expected, index }: Condition, latest: Latest): KeyConflict | undefined {
  const height = latest == null || decodeRecord(latest.data).value == null ? undefined : latest.height

  const isMet = expected == null ? height == null : expected === latest?.height

  return isMet ? undefined : { reason: 'keyConflict', height, expected, index }
}
