/**
 * Maintains companions. A companion is the internal stream that stores the records that a stream's compactions have
 * kept. Each compaction adds a generation of these records, which begins with a plan. This file has the settings of
 * companions, finds their plans, and trims the generations that are no longer needed.
 */
import { SEAL_TIMEOUT_MS } from '../../../../actors/shard/segment-owner.js'
import { withTimeout } from '../../../../base/deadline.js'
import { BusyError, InvalidArgumentError } from '../../../../base/errors.js'
import {
  companionName,
  FIRST_SEGMENT_BYTES,
  FRAME_BYTES_MAX,
  SealReason,
  startHeightOf
} from '../../../../chain/index.js'
import { changeSettings, hasData, trimBefore } from '../../../../node/services/stream-changes.js'
import { askToTend } from '../../client/compaction.js'
import { entryAt } from './compaction-job.js'
import type { SegmentList } from '../../../../actors/sealed/segment-list.js'
import type { SealHistory } from '../../../../actors/sealed/seal-history.js'
import type { VotingShard } from '../../../../actors/lifecycle/seal-voter.js'
import type { SegmentOwner } from '../../../../actors/shard/segment-owner.js'
import type { Clock } from '../../../../base/clock.js'
import type { Descriptor, Height, Settings, StreamId } from '../../../../chain/index.js'
import type { CoreClient } from '../../../../client/core-client.js'
import type { Partition } from '../../../../client/partition.js'
import type { CatalogActor } from '../../../../cluster/catalog.js'
import type { Core } from '../../../../node/feature.js'
import type { CompanionEntry } from './compaction-job.js'

/**
 * The longest time that a change of a stream's replication waits for the stream's companion to adopt the new
 * replication, in ms.
 */
const PASS_ON_TIMEOUT_MS = 3_000

export interface CompanionOptions {
  readonly catalog: Pick<CatalogActor, 'byStream'>
  readonly client: CoreClient
  readonly segments: SegmentList
  readonly sealHistory: Pick<SealHistory, 'findLast'>
  readonly clock: Clock
}

/** Returns the settings of a stream's companion, the internal stream that stores the survivors of its compactions. */
export function companionSettings ({ name, replication, segmentBytes, compression }: Settings): Settings {
  return {
    name: companionName(name),
    replication,
    // The companion gets smaller segments, because its open segment is mostly empty, but reserves all of its disk
    // space.
    segmentBytes: Math.max(FIRST_SEGMENT_BYTES, Math.floor(segmentBytes / 4)),
    batchBytesMax: FRAME_BYTES_MAX,
    durability: 'sync',
    ...compression == null ? {} : { compression },
    erasable: true,
    writers: [],
    readers: [],
    admins: []
  }
}

/** Returns the plans with which these segments of a companion begin. */
export async function plansIn (
  companion: Partition,
  segments: ReadonlyArray<{ readonly baseHeight: Height }>,
  signal: AbortSignal
): Promise<CompanionEntry[]> {
  const plans: CompanionEntry[] = []
  for (const { baseHeight } of segments) {
    const entry = await entryAt(companion, baseHeight, signal)
    if (entry?.plan != null) {
      plans.push(entry)
    }
  }

  return plans
}

/**
 * Returns how far a companion may be trimmed, and which replication it should have. Both follow from a proven
 * descriptor of the compacted stream. An outdated descriptor is safe, because it only allows less to be trimmed.
 *
 * @param end - the companion's end before this call. Blocks that are appended later are never trimmed
 */
export async function companionAllowance (
  shard: VotingShard,
  end: Height,
  options: CompanionOptions
): Promise<{ readonly trimBefore: Height, readonly change: Pick<Settings, 'replication'> }> {
  const { catalog, client, clock } = options
  const signal = clock.timeout(SEAL_TIMEOUT_MS)
  const companionOf = catalog.byStream(shard.stream)?.genesis.companionOf
  if (companionOf == null) {
    throw new InvalidArgumentError(`Stream ${shard.stream} is not a companion`)
  }
  const source = await (await client.openPartition(companionOf, { signal })).provenDescriptor(signal)

  return {
    trimBefore: source.compacted?.planHeight ?? await firstUsablePlan(shard, source, options, signal) ?? end,
    change: { replication: source.settings.replication }
  }
}

/**
 * Trims a companion up to the survivors of its stream's last compaction, and gives it the stream's replication.
 *
 * @param owner - the master of the companion's open segment
 * @param beforePlan - if true, the open segment is sealed as well, so that the next plan begins a new segment
 */
export async function tendCompanion (
  owner: SegmentOwner,
  beforePlan: boolean,
  options: CompanionOptions
): Promise<void> {
  const { trimBefore: before, change: { replication } } = await companionAllowance(owner, owner.store.end, options)

  // A trim may keep its own seal. Trimming that takes another seal, so the replication below would never be changed.
  await trimBefore(owner, await hasRecords(owner, options) ? before : 0, options)
  if (replication !== owner.descriptor.settings.replication) {
    if (owner.certificate != null) {
      throw new BusyError(`${owner.descriptor.settings.name} gets its new replication in its next segment`)
    }
    await changeSettings(owner, { replication })
  }
  if (beforePlan && owner.certificate == null && hasData(owner)) {
    await owner.seal(SealReason.compacting)
  }
}

/** Returns false if all records of a companion are trimmed. */
async function hasRecords (owner: SegmentOwner, { client, clock }: CompanionOptions): Promise<boolean> {
  if (hasData(owner)) {
    return true
  }
  const { descriptor, stream } = owner
  const signal = clock.timeout(SEAL_TIMEOUT_MS)
  const companion = await client.openPartition(stream, { signal })

  return !await companion.hadOnlyControlBlocks(startHeightOf(descriptor), descriptor.baseHeight, signal)
}

/**
 * Gives a stream's companion the stream's new replication, so that the survivors are already being copied when the
 * client's call to change the replication returns. If this function fails, the `Compactor` does it later.
 */
export async function passReplicationOn (
  stream: StreamId,
  { catalog, client, clock, log }: Pick<Core, 'catalog' | 'client' | 'clock' | 'log'>
): Promise<void> {
  const companion = catalog.companionOf(stream)
  if (companion == null) {
    return
  }

  try {
    await withTimeout(clock, PASS_ON_TIMEOUT_MS, undefined, async signal => {
      await askToTend(await client.openPartition(companion, { signal }), false, signal)
    })
  } catch (err) {
    log('could not change the replication of %s, will retry: %e', catalog.nameOf(companion), err)
  }
}

/**
 * For a stream that has no compacted part at present, returns the height in its companion of the first plan whose
 * compaction may still be committed.
 */
async function firstUsablePlan (
  { stream, descriptor }: VotingShard,
  source: Descriptor,
  { client, segments }: CompanionOptions,
  signal: AbortSignal
): Promise<Height | undefined> {
  if (!segments.isWhole(stream)) {
    return 0 // Any segment that this node doesn't know may begin with a usable plan.
  }
  const plans = await plansIn(
    await client.openPartition(stream, { signal }),
    [...segments.of(stream), descriptor],
    signal
  )
  const number = source.firstKept?.number ?? 0

  // A plan's base is the first segment that the stream kept when the plan was made. A higher base than `number` means
  // that `source` is outdated, so that plan is kept. A plan with the same base is obsolete if it builds on an earlier
  // compaction, because a trim has since removed that compaction's survivors.
  return plans.find(({ plan }) =>
    plan!.baseNumber > number || (plan!.baseNumber === number && plan!.baseManifest == null)
  )
    ?.height
}
