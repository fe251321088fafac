/**
 * Bounds the memory of the open segments' indexes, which grow with each frame and block. A sealed segment's index is a
 * file, so the segments with the largest ones are sealed early. So is an idle segment with a large index.
 *
 * Only a master can seal. So each node counts the segments that it masters, once for each of their shards: then the
 * nodes' indexes together stay within the sum of their budgets, and the balancing of masterships evens them out.
 */
import { SealReason } from '../../chain/index.js'
import { Job } from '../runtime/job.js'
import { ShardSelection } from '../runtime/shard-selection.js'
import type { SelectableShards } from '../runtime/shard-selection.js'
import type { JobOptions } from '../runtime/job.js'
import type { SegmentOwner } from '../shard/segment-owner.js'

/** interval between checks, in ms */
const LOOK_EVERY_MS = 5_000
/** Once the indexes exceed their budget, segments are sealed until the indexes take only this share of it. */
const AIM = 0.75
/** A segment whose index has this size is sealed even within the budget, once it has had no block for `IDLE_MS`. */
const LARGE_BYTES = 2 * 1024 * 1024
const IDLE_MS = 60_000

export interface IndexBudgetOptions extends JobOptions {
  readonly shards: SelectableShards<SegmentOwner>
  readonly nodeOptions: { readonly indexMemoryBytes: number }
}

export class IndexBudget extends Job {
  readonly #options: IndexBudgetOptions
  readonly #sizes: ShardSelection<SegmentOwner, number>
  readonly #large: ShardSelection<SegmentOwner>

  constructor (options: IndexBudgetOptions) {
    super('limiting the memory of indexes', LOOK_EVERY_MS, options)
    this.#options = options
    this.#sizes = new ShardSelection(options, owner => isOpenMaster(owner) && bytesOf(owner))
    this.#large = new ShardSelection(options, owner => isOpenMaster(owner) && owner.indexBytes >= LARGE_BYTES)
  }

  protected async run (signal: AbortSignal): Promise<void> {
    const { clock, nodeOptions: { indexMemoryBytes } } = this.#options
    let bytes = this.#sizes.values().reduce((sum, size) => sum + size, 0)
    const bytesMax = bytes > indexMemoryBytes ? AIM * indexMemoryBytes : Infinity
    const idleSince = clock.nowMicros() - 1000 * IDLE_MS

    const isIdle = (owner: SegmentOwner): boolean => owner.indexBytes >= LARGE_BYTES && owner.lastTimestamp < idleSince
    const candidates = bytes > bytesMax
      ? this.#sizes.owners().sort((a, b) => bytesOf(b) - bytesOf(a))
      : this.#large.owners().filter(isIdle)

    for (const owner of candidates) {
      if (!signal.aborted && (bytes > bytesMax || isIdle(owner))) {
        // The bytes are subtracted even if the seal fails, so that smaller segments aren't sealed in this one's place.
        bytes -= bytesOf(owner)
        await this.#seal(owner)
      }
    }
  }

  /** Without quota or disk space for the next segment, this one continues: a pending seal would stop its writers. */
  async #seal (owner: SegmentOwner): Promise<void> {
    const { log } = this.#options
    try {
      await owner.sealing.checkQuota()
      await owner.sealing.prepare()
      if (isOpenMaster(owner)) {
        log('sealing segment %d of %s early, to free the memory of its index', owner.descriptor.number, owner.stream)
        await owner.seal(SealReason.memory)
      }
    } catch (err) {
      log('could not seal segment %s: %e', owner.segment, err)
    }
  }
}

function isOpenMaster ({ role, certificate, sealing }: SegmentOwner): boolean {
  return role === 'master' && certificate == null && !sealing.isOn
}

function bytesOf ({ indexBytes, descriptor }: SegmentOwner): number {
  return indexBytes * descriptor.shards.length
}
