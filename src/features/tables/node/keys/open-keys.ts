/** The key indexes of open segments. Each is built in memory when it is first needed, and dropped when it is idle. */
import { nextTurn } from '../../../../base/clock.js'
import { ClosedError } from '../../../../base/errors.js'
import { headersOf } from '../../../../chain/index.js'
import { keyHashesOf } from './record-key.js'
import type { SegmentOwner } from '../../../../actors/shard/segment-owner.js'
import type { Clock } from '../../../../base/clock.js'
import type { Height, SegmentId } from '../../../../chain/index.js'

/** bytes of frames that are indexed in one turn of the event loop */
const SLICE_BYTES = 1024 * 1024
const IDLE_MS = 60_000
/**
 * The index is split into this many maps, because one `Map` holds at most 2^24 entries, and a large `Map` blocks the
 * process whenever it grows.
 */
const MAPS = 16
const NONE = -1

export type OpenShard = Pick<SegmentOwner, 'segment' | 'descriptor' | 'store' | 'epoch' | 'role' | 'commitEnd'>

/** The index of one open segment. It links each block to the previous block with the same key hash. */
class KeyTable {
  readonly store: OpenShard['store']
  /** the height after the last indexed block */
  end: Height
  /**
   * Is set if the index includes uncommitted blocks: the epoch in which they were indexed. A later epoch may cut these
   * blocks off, so the index is then built again.
   */
  epoch: number | undefined
  usedMs = 0
  readonly #base: Height
  /** for each key hash, the ordinal (the position in the segment) of the last block with that hash */
  readonly #last = Array.from({ length: MAPS }, () => new Map<number, number>())
  /** for each block, by its ordinal, the ordinal of the previous block with the same key hash */
  #previous = new Int32Array(0)

  constructor ({ store, descriptor: { baseHeight } }: OpenShard) {
    this.store = store
    this.#base = baseHeight
    this.end = baseHeight
  }

  add (hashes: Int32Array): void {
    const first = this.end - this.#base
    if (first + hashes.length > this.#previous.length) {
      const grown = new Int32Array(2 * (first + hashes.length))
      grown.set(this.#previous)
      this.#previous = grown
    }
    hashes.forEach((hash, index) => {
      if (hash !== 0) {
        const last = this.#last[hash & (MAPS - 1)]!
        this.#previous[first + index] = last.get(hash) ?? NONE
        last.set(hash, first + index)
      }
    })
    this.end += hashes.length
  }

  *heightsOf (hash: number): Generator<Height, void, undefined> {
    for (let at = this.#last[hash & (MAPS - 1)]!.get(hash) ?? NONE; at !== NONE; at = this.#previous[at]!) {
      yield this.#base + at
    }
  }
}

export class OpenKeys {
  readonly #clock: Clock
  readonly #tables = new Map<SegmentId, KeyTable>()

  constructor (clock: Clock) {
    this.#clock = clock
  }

  /**
   * Indexes the blocks below a height, which must be committed unless the shard is master. Returns undefined if the
   * index has reached that height. Otherwise it returns a promise: await it, and call this method again.
   *
   * @throws {CorruptSegmentError}
   */
  extend (shard: OpenShard, to: Height): Promise<void> | undefined {
    const { store, role, commitEnd } = shard
    const table = this.#tableOf(shard)
    if (table.end >= to) {
      return undefined
    }
    const end = role === 'master' ? store.end : commitEnd
    if (to > end) {
      throw new ClosedError(`Segment ${shard.segment} no longer has the blocks below ${to}`)
    }
    const loading = store.load(table.end, end, SLICE_BYTES)
    if (loading != null) {
      return loading
    }
    for (const piece of store.read(table.end, end, SLICE_BYTES)) {
      for (const frame of headersOf(piece)) {
        table.add(keyHashesOf(frame, shard.descriptor.settings))
      }
    }
    table.epoch = table.end > commitEnd ? shard.epoch : undefined

    return table.end >= to ? undefined : nextTurn(this.#clock)
  }

  /** Returns the heights of the indexed blocks with a key hash, the newest first. */
  heightsOf (shard: OpenShard, hash: number): Iterable<Height> {
    return this.#tableOf(shard).heightsOf(hash)
  }

  drop (segment: SegmentId): void {
    this.#tables.delete(segment)
  }

  dropIdle (): void {
    for (const [segment, { usedMs }] of this.#tables) {
      if (this.#clock.nowMs() - usedMs >= IDLE_MS) {
        this.drop(segment)
      }
    }
  }

  #tableOf (shard: OpenShard): KeyTable {
    let table = this.#tables.get(shard.segment)
    if (table?.store !== shard.store || (table.epoch ?? shard.epoch) !== shard.epoch) {
      table = new KeyTable(shard)
      this.#tables.set(shard.segment, table)
    }
    table.usedMs = this.#clock.nowMs()

    return table
  }
}
