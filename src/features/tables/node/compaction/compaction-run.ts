/**
 * Runs one compaction on the stream's master, from finding the survivors (the records that are kept) to the seal that
 * commits the compaction.
 */
import { withDeadline } from '../../../../base/deadline.js'
import { BusyError, CatenaryError, CompactionError, DeadlineError, NotMasterError } from '../../../../base/errors.js'
import {
  baseOfPlan,
  bytesEqual,
  companionName,
  decodeSealFrame,
  encodeCompanionBlock,
  FrameBuilder,
  isPlanFor,
  majority,
  SealReason,
  survivorProducerOf
} from '../../../../chain/index.js'
import { generationOf } from '../../rules/audit.js'
import { expiredAt } from '../../rules/schedule.js'
import { companionSettings, plansIn } from './companion.js'
import { CompactionJob, entryAt } from './compaction-job.js'
import { COMPACTION } from '../../protocol/calls.js'
import { askToTend } from '../../client/compaction.js'
import { appendFrame, SequenceWriter } from '../../../../client/write/sequence-writer.js'
import type { ShardManager } from '../../../../actors/lifecycle/shard-manager.js'
import type { SegmentOwner } from '../../../../actors/shard/segment-owner.js'
import type { Clock } from '../../../../base/clock.js'
import type {
  CheckedGeneration,
  Codec,
  CompactionPlan,
  DescribedSegment,
  FirstKept,
  Height,
  Shard,
  StreamId
} from '../../../../chain/index.js'
import type { CoreClient } from '../../../../client/core-client.js'
import type { Partition } from '../../../../client/partition.js'
import type { CatalogActor } from '../../../../cluster/catalog.js'
import type { Marks } from '../../rules/marks.js'
import type { Storage } from '../../../../storage/segment-store.js'
import type { FeatureList } from '../../../../node/feature-list.js'
import type { NodePeers } from '../../../../node/components/node-peers.js'
import type { StreamCreator } from '../../../../node/services/stream-creator.js'
import type { CompanionEntry } from './compaction-job.js'
import type { CompactionVoter } from './compaction-voter.js'

/**
 * The maximum number of unacknowledged bytes while the survivors are written to the companion, the stream that stores
 * them.
 */
const IN_FLIGHT_BYTES = 4 * 1024 * 1024
const REQUEST_MS = 5_000
/**
 * How long a shard that audits the compaction may be unable to answer, and how long the next segment may take to open
 * here, in ms.
 */
const PATIENCE_MS = 10_000
const RETRY_MS = 50

export interface CompactionRunOptions {
  readonly self: string
  readonly features: Pick<FeatureList, 'beforeLoss'>
  readonly voter: Pick<CompactionVoter, 'accept'>
  readonly storage: Pick<Storage, 'roomBytes'>
  readonly shards: Pick<ShardManager, 'tail' | 'untilSealIsKnown'>
  readonly catalog: Pick<CatalogActor, 'byName'>
  readonly creator: Pick<StreamCreator, 'createCompanion'>
  readonly peers: Pick<NodePeers, 'room' | 'isUp'>
  readonly addressesOf: (peer: string) => readonly string[]
  readonly client: CoreClient
  readonly clock: Clock
}

/** What the compactor asks of a run. */
export interface CompactionOrder {
  readonly horizon: FirstKept
  /**
   * If an earlier master has begun a compaction, that compaction is only continued if it compacts at least up to this
   * height.
   */
  readonly horizonMin: Height
  /** the compactions whose plans are at or below this height in the companion have failed, and aren't continued */
  readonly failedTo: Height
  /** Returns false if the compaction would save too little to be worth writing the survivors. */
  readonly isWorth: (marks: Marks) => boolean
  /** @throws if the stream must not be compacted now */
  readonly checkAllowed: () => void
}

/**
 * Returns the owner of a stream's open segment. After a seal, it waits until the next segment is open.
 *
 * @throws {NotMasterError}
 */
export async function masteredTail (
  { shards, clock }: Pick<CompactionRunOptions, 'shards' | 'clock'>,
  stream: StreamId,
  signal: AbortSignal
): Promise<SegmentOwner> {
  for (const untilMs = clock.nowMs() + PATIENCE_MS;; await clock.delay(RETRY_MS, signal)) {
    const owner = shards.tail(stream)
    if (owner?.role === 'master' && owner.certificate == null && !owner.status.sealAppended) {
      return owner
    }
    if (owner == null || (owner.role !== 'master' && owner.master != null) || clock.nowMs() >= untilMs) {
      throw new NotMasterError(stream, owner?.master)
    }
  }
}

export class CompactionRun {
  /** the height of this run's plan in the companion; undefined until the plan is written */
  planHeight: Height | undefined
  readonly #options: CompactionRunOptions
  readonly #base: DescribedSegment
  readonly #order: CompactionOrder
  readonly #signal: AbortSignal

  constructor (options: CompactionRunOptions, owner: SegmentOwner, order: CompactionOrder, signal: AbortSignal) {
    const { stream, segment, descriptor, store: { header: { descriptorBytes } } } = owner
    this.#options = options
    this.#base = { stream, segment, descriptor, descriptorBytes }
    this.#order = order
    this.#signal = signal
  }

  /**
   * Compacts the stream, and returns the committed generation; undefined if the compaction wasn't worth it.
   *
   * @throws {CompactionError} if the plan can't be finished. After any other error, a later run can resume the plan
   */
  async run (): Promise<CheckedGeneration | undefined> {
    const { client, clock } = this.#options
    const { stream, descriptor } = this.#base
    const signal = this.#signal
    const job = new CompactionJob(this.#options, await client.openPartition(stream, { signal }), this.#base, signal)
    const begun = await this.#begunPlan()
    const plan = begun?.plan ??
      { ...baseOfPlan(descriptor), horizon: this.#order.horizon, ...expiredAt(descriptor, clock.nowMicros()) }
    this.planHeight = begun?.height
    const marks = await job.mark(plan)
    if (begun == null && !this.#order.isWorth(marks)) {
      return undefined
    }

    await this.#options.features.beforeLoss('records', { cause: 'compaction', stream, signal })
    const companion = await this.#companion()
    const first = begun ?? await this.#writePlan(companion, plan, marks)
    this.planHeight = first.height
    await this.#copy(companion, first, marks)
    // The master audits the companion just as the other shards do, because another node may have written blocks there
    // with the producer id of this plan's survivors.
    const audit = await job.audit(marks, companion, first, (await companion.tail({ signal })).end)
    const { manifest } = audit
    const { height: manifestHeight, hash: manifestHash } = await this.#append(companion, { manifest }, marks.codec)
    const place = { companion: companion.id, planHeight: first.height, manifestHeight, manifestHash }
    const generation = generationOf(descriptor, plan, audit, place)
    await this.#commit(plan, generation)

    return generation
  }

  /** Returns the last plan in the companion, if it can still be finished. */
  async #begunPlan (): Promise<CompanionEntry | undefined> {
    const { catalog, client, clock } = this.#options
    const { descriptor } = this.#base
    const named = catalog.byName(companionName(descriptor.settings.name))
    const from = Math.max(this.#order.failedTo, descriptor.compacted?.manifestHeight ?? -1) + 1
    const signal = this.#signal
    const companion = named && await client.openPartition(named.stream, { signal })
    const segments = (await companion?.info({ signal }))?.segments.filter(({ baseHeight }) => baseHeight >= from) ?? []
    const last = companion && (await plansIn(companion, segments, signal)).at(-1)
    const { dropBelow, expiredBefore } = expiredAt(descriptor, clock.nowMicros())
    const { plan } = last ?? {}

    // Any node can write a plan, so this master only continues a plan that it could have made itself.
    return plan != null && isPlanFor(plan, descriptor) && plan.dropBelow <= dropBelow &&
        plan.expiredBefore <= expiredBefore && plan.horizon.height >= this.#order.horizonMin &&
        plan.horizon.height <= this.#order.horizon.height
      ? last
      : undefined
  }

  async #companion (): Promise<Partition> {
    const { creator, client } = this.#options
    const { stream, descriptor: { settings } } = this.#base

    return await client.openPartition(await creator.createCompanion(stream, companionSettings(settings)), {
      signal: this.#signal
    })
  }

  async #writePlan (companion: Partition, plan: CompactionPlan, { bytes, codec }: Marks): Promise<CompanionEntry> {
    const signal = this.#signal
    await askToTend(companion, true, signal)
    await this.#checkRoom((await companion.provenDescriptor(signal)).shards, bytes)

    return await this.#append(companion, { plan }, codec)
  }

  /** @param codec - that of the survivors, because a merged pack only names a codec that all its frames have */
  async #append (companion: Partition, block: CompanionBlock, codec: Codec | undefined): Promise<CompanionEntry> {
    const entry = await entryAt(
      companion,
      await appendToCompanion(companion, block, codec, this.#signal),
      this.#signal
    )
    if (entry == null) {
      throw new BusyError(`Another node is writing to ${companion.name}`)
    }

    return entry
  }

  /** @throws {CompactionError} unless a majority of the companion's shards has room for the whole generation */
  async #checkRoom (shards: readonly Shard[], bytes: number): Promise<void> {
    const { self, storage, peers, clock } = this.#options
    const rooms = await Promise.allSettled(
      shards.map(async ({ peerId }) => peerId === self ? storage : await peers.room(peerId, clock.timeout(REQUEST_MS)))
    )
    const full = shards.filter((_, index) => {
      const room = rooms[index]!
      return room.status === 'fulfilled' && room.value.roomBytes < bytes
    })
    if (shards.length - full.length < majority(shards.length)) {
      const nodes = full.map(({ peerId }) => peerId).join(', ')
      throw new CompactionError(`the survivors need ${bytes} bytes of free disk space, which ${nodes} lack. Free some`)
    }
  }

  /** Writes the survivors that the companion doesn't have yet. */
  async #copy (companion: Partition, { hash }: CompanionEntry, marks: Marks): Promise<void> {
    const writer = await SequenceWriter.open(companion, survivorProducerOf(hash), this.#signal)
    writer.codec = marks.codec
    try {
      for await (const survivors of marks.encoded()) {
        for (const { height, bytes } of survivors) {
          writer.write(bytes, height + 1)
        }
        await writer.drained(IN_FLIGHT_BYTES, this.#signal)
        this.#checkMaster()
      }
      await writer.drained(0, this.#signal)
    } finally {
      writer.close()
    }
  }

  #checkMaster (): void {
    const { stream } = this.#base
    const owner = this.#options.shards.tail(stream)
    if (owner == null || (owner.role !== 'master' && owner.master != null)) {
      throw new NotMasterError(stream, owner?.master)
    }
  }

  /**
   * Commits a generation by sealing the open segment, once a majority of its shards has audited the generation. If
   * another seal comes first, it tries again with the next segment.
   */
  async #commit (plan: CompactionPlan, generation: CheckedGeneration): Promise<void> {
    const { self, voter } = this.#options
    voter.accept(this.#base.stream, plan, generation)
    const auditors = [self]
    while (true) {
      const owner = await masteredTail(this.#options, this.#base.stream, this.#signal)
      const { shards, settings } = owner.descriptor
      if (!isPlanFor(plan, owner.descriptor) || settings.compact == null) {
        throw new OvertakenError('the stream was trimmed, recovered or changed meanwhile')
      }
      const others = shards.filter(({ peerId }) => !auditors.includes(peerId))
      const missing = majority(shards.length) - (shards.length - others.length)
      if (missing > 0) {
        auditors.push(...await this.#findAuditors(others, missing, generation))
        continue
      }
      this.#order.checkAllowed()
      await owner.sealEarly(SealReason.compacted, { generation })
      const [seal] = owner.store.frames(owner.store.end - 1)
      const committed = decodeSealFrame(seal!).successor?.compacted?.manifestHash
      if (committed != null && bytesEqual(committed, generation.compacted.manifestHash)) {
        await this.#options.shards.untilSealIsKnown(owner)
        return
      }
    }
  }

  /**
   * Gets `count` shards to audit a generation. It asks no more shards than that, because each audit repeats all the
   * work of finding the survivors. If a shard fails, the next one is asked.
   */
  async #findAuditors (shards: readonly Shard[], count: number, generation: CheckedGeneration): Promise<string[]> {
    const { peers } = this.#options
    const waiting = shards.toSorted((a, b) => Number(peers.isUp(b.peerId)) - Number(peers.isUp(a.peerId)))
    const failures: Array<{ readonly peerId: string, readonly err: Error }> = []
    const found = await Promise.all(Array.from({ length: count }, async () => {
      for (let shard = waiting.shift(); shard != null; shard = waiting.shift()) {
        try {
          await this.#auditAt(shard, generation)
          return [shard.peerId]
        } catch (err) {
          failures.push({ peerId: shard.peerId, err: err as Error })
        }
      }
      return []
    }))
    this.#signal.throwIfAborted()
    this.#checkMaster()
    if (found.flat().length < count) {
      const reasons = failures.map(({ peerId, err }) =>
        `${peerId}: ${err instanceof CompactionError ? err.reason : err.message}`
      )
      const Failure = failures.some(({ err }) => err instanceof CompactionError) ? CompactionError : BusyError
      throw new Failure(`no majority of the copies has voted for the compaction (${reasons.join('; ')})`)
    }

    return found.flat()
  }

  async #auditAt ({ peerId }: Shard, generation: CheckedGeneration): Promise<void> {
    const { peers, clock } = this.#options
    const { planHeight, manifestHeight } = generation.compacted
    const request = { stream: this.#base.stream, planHeight, manifestHeight }
    const limit = { signal: this.#signal, late: () => new DeadlineError('it has not answered') }
    for (let answeredMs = clock.nowMs();;) {
      this.#checkMaster()
      try {
        const isAudited = await withDeadline(
          clock,
          REQUEST_MS,
          limit,
          async signal =>
            await this.#options.client.context.connector.dialer(COMPACTION)
              .checkCompaction({ peerId, addresses: this.#options.addressesOf(peerId) }, request, signal)
        )
        if (isAudited) {
          return
        }
        answeredMs = clock.nowMs()
      } catch (err) {
        const mayPass = err instanceof CatenaryError && err.retryable && peers.isUp(peerId)
        if (!mayPass || clock.nowMs() - answeredMs >= PATIENCE_MS) {
          throw err
        }
      }
      await clock.delay(RETRY_MS, this.#signal)
    }
  }
}

/**
 * A trim, a recovery or a change of settings has made the plan obsolete. This is expected, and isn't logged as an
 * error.
 */
export class OvertakenError extends CompactionError {}

type CompanionBlock = Parameters<typeof encodeCompanionBlock>[0]

/**
 * Appends a plan or a manifest, and returns its height. In a companion, a block's sequence stands for the height of the
 * record that it copies, and erasures rely on that. So this block has neither a producer nor a sequence, and a retry
 * may write it twice.
 */
async function appendToCompanion (
  companion: Partition,
  block: CompanionBlock,
  codec: Codec | undefined,
  signal: AbortSignal
): Promise<Height> {
  const builder = new FrameBuilder({ clock: companion.context.options.clock })
  builder.add(encodeCompanionBlock(block))
  const frame = builder.finish()
  frame.codec = codec

  return await appendFrame(companion, { producerName: '' }, frame, 0, signal)
}
