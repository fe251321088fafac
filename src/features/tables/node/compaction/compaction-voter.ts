/**
 * Audits a compaction for the stream's master, before this node votes for it. The voter finds the survivors itself, and
 * compares them with what the master has written to the companion.
 */
import PQueue from 'p-queue'
import { BusyError, CompactionError, InvalidArgumentError } from '../../../../base/errors.js'
import { lruCache } from '../../../../base/lru-cache.js'
import { bytesEqual, companionName, encodeCompanionBlock, isPlanFor } from '../../../../chain/index.js'
import { generationOf } from '../../rules/audit.js'
import { expiredAt } from '../../rules/schedule.js'
import { CompactionJob, entryAt } from './compaction-job.js'
import { resultSoon } from './result-soon.js'
import type { ShardManager } from '../../../../actors/lifecycle/shard-manager.js'
import type { Clock } from '../../../../base/clock.js'
import type {
  CheckedGeneration,
  CompactionPlan,
  DescribedSegment,
  Descriptor,
  StreamId
} from '../../../../chain/index.js'
import type { CoreClient } from '../../../../client/core-client.js'
import type { CatalogActor } from '../../../../cluster/catalog.js'
import type { CatalogStream } from '../../../../node/components/catalog-stream.js'
import type { CheckCompactionRequest } from '../../protocol/compaction.pb.js'

/**
 * How far the master's clock may be ahead of this node's clock, in ms. Within this limit, this node waits until the
 * records that the compaction drops have expired by its own clock too.
 */
const CLOCK_APART_MS = 60_000
/** An audit is given up if the stream's master hasn't asked for its result for this long, in ms. */
const ABANDONED_MS = 60_000
/**
 * The maximum number of streams for which this node remembers the compaction that it has audited. An audit's result is
 * only needed until the vote for the seal that commits the compaction, moments later.
 */
const AUDITED_MAX = 1_024

export interface CompactionVoterOptions {
  readonly self: string
  readonly shards: Pick<ShardManager, 'tail'>
  readonly catalog: Pick<CatalogActor, 'byName'>
  readonly catalogStream: Pick<CatalogStream, 'catchUp'>
  readonly client: CoreClient
  readonly clock: Clock
}

interface Check extends CheckCompactionRequest {
  readonly done: Promise<true>
  readonly ending: AbortController
  stopTimer?: () => void
}

export class CompactionVoter {
  readonly name = 'votes for compactions'
  readonly #options: CompactionVoterOptions
  readonly #checks = new Map<StreamId, Check>()
  readonly #audited = lruCache<StreamId, { plan: CompactionPlan, generation: CheckedGeneration }>(AUDITED_MAX)
  readonly #queue = new PQueue({ concurrency: 1 })

  constructor (options: CompactionVoterOptions) {
    this.#options = options
  }

  async stop (): Promise<void> {
    for (const check of this.#checks.values()) {
      this.#end(check)
    }
    await this.#queue.onIdle()
  }

  /** Records that this node has audited a generation. */
  accept (stream: StreamId, plan: CompactionPlan, generation: CheckedGeneration): void {
    this.#audited.set(stream, { plan, generation })
  }

  /**
   * Returns the generation that this node has audited, if the seal of this segment may still commit that generation.
   */
  auditedFor ({ stream, descriptor }: Pick<DescribedSegment, 'stream' | 'descriptor'>): CheckedGeneration | undefined {
    const { plan, generation } = this.#audited.get(stream) ?? {}

    return plan != null && isPlanFor(plan, descriptor) && descriptor.settings.compact != null ? generation : undefined
  }

  /**
   * Audits a generation. Returns true when the audit has passed, and false while it is still running.
   *
   * @throws {CompactionError} if the generation is wrong
   */
  async check (request: CheckCompactionRequest): Promise<boolean> {
    const { shards, clock } = this.#options
    const { stream, planHeight, manifestHeight } = request
    if (shards.tail(stream) == null) {
      throw new BusyError(`This node has no copy of the open segment of stream ${stream}`)
    }
    const known = this.#checks.get(stream)
    const check = known?.planHeight === planHeight && known.manifestHeight === manifestHeight
      ? known
      : this.#begin(request)
    check.stopTimer?.()
    check.stopTimer = clock.after(ABANDONED_MS, () => {
      this.#end(check)
    })

    return await resultSoon(check.done, clock).catch((err: unknown) => {
      this.#end(check)
      throw err
    }) ?? false
  }

  #begin (request: CheckCompactionRequest): Check {
    const replaced = this.#checks.get(request.stream)
    if (replaced != null) {
      this.#end(replaced)
    }
    const ending = new AbortController()
    const check = { ...request, ending, done: this.#queue.add(async () => await this.#check(request, ending.signal)) }
    this.#checks.set(request.stream, check)

    return check
  }

  #end (check: Check): void {
    check.stopTimer?.()
    check.ending.abort(new BusyError('The check of the compaction was given up'))
    if (this.#checks.get(check.stream) === check) {
      this.#checks.delete(check.stream)
    }
  }

  async #check (
    { stream, planHeight, manifestHeight }: CheckCompactionRequest,
    signal: AbortSignal
  ): Promise<true> {
    const { client, catalog, catalogStream } = this.#options
    signal.throwIfAborted()
    // The voter must know every erasure that the master knew, or it would expect records that the master has left out.
    await catalogStream.catchUp()
    const source = await client.openPartition(stream, { signal })
    const base = await source.provenSegment(signal)
    const named = catalog.byName(companionName(source.name))
    if (base.descriptor.settings.compact == null || named?.genesis.companionOf !== stream) {
      throw new InvalidArgumentError(`${source.name} doesn't have the setting compact, or no companion`)
    }
    const companion = await client.openPartition(named.stream, { signal })
    const first = await entryAt(companion, planHeight, signal)
    const last = planHeight < manifestHeight ? await entryAt(companion, manifestHeight, signal) : undefined
    if (first?.plan == null || last?.manifest == null || !isPlanFor(first.plan, base.descriptor)) {
      throw new CompactionError("the companion has no plan and manifest there for the stream's present state")
    }
    const { settings: { replication, durability } } = await companion.provenDescriptor(signal)
    if (replication < base.descriptor.settings.replication || durability !== 'sync') {
      throw new CompactionError('the companion has fewer copies than the stream, or they are less durable')
    }
    await this.#awaitExpiry(first.plan, base.descriptor, signal)

    const job = new CompactionJob(this.#options, source, base, signal)
    const audit = await job.audit(await job.mark(first.plan), companion, first, manifestHeight)
    if (
      !bytesEqual(encodeCompanionBlock({ manifest: audit.manifest }), encodeCompanionBlock({ manifest: last.manifest }))
    ) {
      throw new CompactionError("the manifest doesn't describe the survivors")
    }
    const place = { companion: companion.id, planHeight, manifestHeight, manifestHash: last.hash }
    this.accept(stream, first.plan, generationOf(base.descriptor, first.plan, audit, place))

    return true
  }

  /** Resolves once everything that the plan drops has expired by this node's clock. @throws {CompactionError} */
  async #awaitExpiry (plan: CompactionPlan, descriptor: Descriptor, signal: AbortSignal): Promise<void> {
    const { clock } = this.#options
    const isAllowedIn = (ms: number): boolean => {
      const { dropBelow, expiredBefore } = expiredAt(descriptor, clock.nowMicros() + ms * 1000)
      return plan.dropBelow <= dropBelow && plan.expiredBefore <= expiredBefore
    }
    while (!isAllowedIn(0)) {
      if (!isAllowedIn(CLOCK_APART_MS)) {
        throw new CompactionError("the plan drops tombstones or records that haven't expired by this node's clock")
      }
      await clock.delay(100, signal)
    }
  }
}
