/**
 * Keeps the replication of internal streams as high as that of their parent, the stream that they belong to.
 *
 * Groups and pipelines keep their state in streams of their own. If only the parent got more copies, its records would
 * survive the loss of a node, but the progress of their consumers might not. This job also raises the replication of a
 * companion (the stream with a compaction's survivors) that has missed its parent's change, which is needed if the
 * parent is locked, and so has no master that could pass the change on.
 */
import { KeyedJob } from '../../../actors/runtime/keyed-job.js'
import { SEAL_TIMEOUT_MS } from '../../../actors/shard/segment-owner.js'
import { withTimeout } from '../../../base/deadline.js'
import { kindOf } from '../../../chain/index.js'
import { changeSettings } from '../../../node/services/stream-changes.js'
import { ShardSelection } from '../../../actors/runtime/shard-selection.js'
import type { SegmentOwner } from '../../../actors/shard/segment-owner.js'
import type { Allowance } from '../../../actors/lifecycle/change-rules.js'
import type { WorkOutcome } from '../../../actors/runtime/keyed-job.js'
import type { Descriptor, StreamId } from '../../../chain/index.js'
import type { Core } from '../../../node/feature.js'

const SCHEDULE = { everyMs: 2_000, concurrency: 4, retry: { firstMs: 2_000, maxMs: 60_000 } }

export type InheritedReplicationOptions = Pick<Core, 'catalog' | 'client' | 'heads' | 'shards' | 'clock' | 'log'>

export class InheritedReplication extends KeyedJob<StreamId> {
  readonly #options: InheritedReplicationOptions
  /** the masters of streams that have a parent */
  readonly #internal: ShardSelection<SegmentOwner>

  constructor (options: InheritedReplicationOptions) {
    super('inherited replication', SCHEDULE, options)
    this.#options = options
    this.#internal = new ShardSelection(
      options,
      ({ role, descriptor }) => role === 'master' && this.#parentOf(descriptor) != null
    )
  }

  /**
   * Returns the change of replication that a shard may vote for without an admin's request. That is a raise to the
   * replication of the stream's parent, if the parent's is higher. The parent's replication is read from the parent's
   * proven seals, so a single node can't invent it.
   */
  async allowance (descriptor: Descriptor): Promise<Allowance> {
    const { client, clock, log } = this.#options
    const parent = this.#parentOf(descriptor)
    if (parent == null) {
      return {}
    }

    try {
      const { settings: { replication } } = await withTimeout(clock, SEAL_TIMEOUT_MS, this.signal, async signal => {
        const partition = await client.openPartition(parent, { signal })
        return await partition.provenDescriptor(signal)
      })
      return replication > descriptor.settings.replication ? { change: { replication } } : {}
    } catch (err) {
      // The error must not fail the vote. An admin may have requested the change, and then the parent's replication
      // doesn't matter.
      log('could not read the replication that %s inherits: %e', descriptor.settings.name, err)
      return {}
    }
  }

  protected *due (): Iterable<StreamId> {
    const { heads } = this.#options
    for (const { stream, descriptor } of this.#internal.owners()) {
      const parent = this.#parentOf(descriptor)
      if (
        parent != null && (heads.of(parent)?.descriptor.settings.replication ?? 0) > descriptor.settings.replication
      ) {
        yield stream
      }
    }
  }

  protected async work (stream: StreamId): Promise<WorkOutcome> {
    const owner = this.#options.shards.tail(stream)
    if (owner?.role !== 'master') {
      return 'done'
    }
    const { change } = await this.allowance(owner.descriptor)
    if (change == null) {
      return 'unfinished'
    }
    await changeSettings(owner, change)

    return 'done'
  }

  protected describe (stream: StreamId): string {
    return `raise the replication of ${this.#options.catalog.nameOf(stream) ?? stream}`
  }

  /**
   * Returns the parent of an internal stream: the compacted stream of a companion, or the stream of a group or a
   * pipeline.
   */
  #parentOf ({ settings: { name } }: Descriptor): StreamId | undefined {
    const { catalog } = this.#options
    const kind = kindOf(name)
    if (kind.holds === 'survivors') {
      return catalog.byName(name)?.genesis.companionOf
    }
    const parent = kind.holds === 'state' ? kind.parentOf(name) : undefined

    return parent == null ? undefined : catalog.byName(parent)?.stream
  }
}
