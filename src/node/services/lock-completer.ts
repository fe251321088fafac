/**
 * Finishes locking a stream after an admin has ordered it. The admin's client may have died, or may not have reached
 * all partitions.
 */
import { KeyedJob } from '../../actors/runtime/keyed-job.js'
import { lock } from './stream-changes.js'
import { ShardSelection } from '../../actors/runtime/shard-selection.js'
import type { SegmentOwner } from '../../actors/shard/segment-owner.js'
import type { ShardManager } from '../../actors/lifecycle/shard-manager.js'
import type { JobOptions } from '../../actors/runtime/job.js'
import type { WorkOutcome } from '../../actors/runtime/keyed-job.js'
import type { StreamId } from '../../chain/index.js'
import type { CatalogActor } from '../../cluster/catalog.js'
import type { FeatureList } from '../feature-list.js'
import type { StreamHeads } from '../../actors/sealed/stream-heads.js'

/** The first check comes after a few seconds, so a working client has usually locked all partitions itself by then. */
const SCHEDULE = { everyMs: 5_000, concurrency: 8, retry: { firstMs: 5_000, maxMs: 30_000 } }

export interface LockCompleterOptions extends JobOptions {
  readonly shards: Pick<ShardManager, 'owners' | 'changes' | 'tail'>
  readonly heads: Pick<StreamHeads, 'isLocked'>
  readonly catalog: Pick<CatalogActor, 'isLockOrdered' | 'whyGone'>
  readonly features: Pick<FeatureList, 'change'>
}

export class LockCompleter extends KeyedJob<StreamId> {
  readonly #options: LockCompleterOptions
  readonly #ordered: ShardSelection<SegmentOwner>

  constructor (options: LockCompleterOptions) {
    super('completing locks', SCHEDULE, options)
    this.#options = options
    this.#ordered = new ShardSelection(options, ({ role, stream }) => {
      const { catalog } = options

      return role === 'master' && catalog.isLockOrdered(stream) && catalog.whyGone(stream) == null
    })
  }

  protected due (): StreamId[] {
    return this.#ordered.owners().map(({ stream }) => stream)
  }

  protected async work (stream: StreamId): Promise<WorkOutcome> {
    const { heads, shards, features } = this.#options
    const owner = shards.tail(stream)
    if (owner?.role === 'master' && !heads.isLocked(stream)) {
      // The seal needs no signed request, because each shard finds the admin's order in its own catalog.
      await features.change(owner, { type: 'lock' }, async () => await lock(owner, undefined))
    }

    return 'done'
  }

  protected describe (stream: StreamId): string {
    return `lock ${stream}`
  }
}
