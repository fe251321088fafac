/** Lets a restored cluster continue its archive, so that the archived segments don't have to return to the nodes. */
import { InvalidArgumentError } from '../../../base/errors.js'
import { joined } from '../../../chain/heights.js'
import { recoveryOf } from '../../../chain/index.js'
import { RUNS_MAX } from '../../../cluster/state/erasures.js'
import { ClusterArchive } from '../../archive/client/cluster-archive.js'
import type { ObjectStore } from '../../archive/store/object-store.js'
import type { HeightRange } from '../../../chain/index.js'
import type { RecoveryPlan } from '../../../client/admin/recover.js'
import type { CoreClient } from '../../../client/core-client.js'
import type { Partition } from '../../../client/partition.js'
import type { ArchiveSource } from '../sources/archive-source.js'

/** The segments of one stream that a restore leaves in the archive, instead of copying them to the nodes. */
export interface ArchivedPart {
  /** The segments from the first kept segment up to, but not including, this number stay in the archive. */
  readonly below: number
  /** the number of these segments */
  readonly segments: number
  /** the heights of those segments before the number `below` that neither the archive nor the backup has */
  readonly missing: readonly HeightRange[]
}

/**
 * Keeps a drill (a test of the restore) from taking the archive away from the original cluster, which is still running.
 *
 * A restore with one of the cluster's existing recovery keys has checked that the former nodes don't answer. A restore
 * with a new key, as in a drill, hasn't checked that. A cluster that was restored with a new key is recognized by the
 * client's `trustKeys`, without which the client couldn't verify the catalog. The original cluster renews its claim on
 * the archive every hour, but the claim's age wouldn't help here, because the claim is also recent right after a real
 * disaster.
 *
 * @throws {InvalidArgumentError} if the cluster was restored with a new key, and doesn't use an archive yet
 */
export async function checkNotDrill (
  client: CoreClient,
  { location }: ObjectStore,
  signal: AbortSignal
): Promise<void> {
  const isTrusting = (client.trustKeys ?? []).length > 0
  if (isTrusting && !(await new ClusterArchive(...client.admin).status({ inspect: false, signal })).enabled) {
    throw new InvalidArgumentError(
      `Nothing was restored, because a trusted key suggests a drill, which would take the archive ${location} from the original cluster and could delete its objects. In a drill, restore without the archive. If the original cluster is gone, or this is a copy of its archive, pass takeOver (--take-over on the command line)`
    )
  }
}

/**
 * Claims the archive for this cluster, and enables it.
 *
 * @throws {InvalidArgumentError} unless all nodes use this archive
 */
export async function takeOver (client: CoreClient, store: ObjectStore, signal: AbortSignal): Promise<void> {
  const claims = async (): Promise<string[]> => {
    const keys: string[] = []
    for await (const { key } of store.list('claims/', { signal })) {
      keys.push(key)
    }
    return keys
  }
  const before = await claims()
  const { enabled: wasEnabled } = await new ClusterArchive(...client.admin).status({ inspect: false, signal })
  const { nodes } = await new ClusterArchive(...client.admin).enable({ takeOver: true, signal })
  if ((await claims()).every(key => before.includes(key))) {
    if (!wasEnabled) {
      await new ClusterArchive(...client.admin).disable({ signal })
    }
    throw new InvalidArgumentError(
      `The nodes use the archive ${
        nodes[0]!.location
      }, which is not ${store.location}, and nothing was restored. Start them with this one as their --archive`
    )
  }
}

/**
 * Finds the segments that can stay in the archive. They end before the first segment that only the backup has, because
 * the catalog records archived segments as a single number, below which all segments are archived.
 *
 * @param backupHas - returns true if the backup has the segment with this number
 */
export async function archivedPartOf (
  { needs, cut: { segment, isLocked } }: RecoveryPlan,
  source: ArchiveSource,
  backupHas: (number: number) => boolean
): Promise<ArchivedPart> {
  const { number: last, firstKept, settings, compacted } = segment.descriptor
  const first = firstKept?.number ?? 0
  // The newest sealed segment isn't left in the archive, because the nodes always keep it.
  const end = needs === 'nothing' && !isLocked ? last - 1 : last
  const missing: HeightRange[] = []
  let below = first
  if (source.numbered(last)?.segment === segment.segment && settings.keyIndex !== true && compacted == null) {
    for (let number = first; number < end; number++) {
      if (await source.has(number)) {
        below = number + 1
      } else if (backupHas(number)) {
        break
      } else {
        missing.push({ from: heightOf(source, number), to: heightOf(source, number + 1) })
      }
    }
  }

  return { below, segments: below - first, missing: joined(missing.filter(({ to }) => to <= heightOf(source, below))) }
}

function heightOf (source: ArchiveSource, number: number): number {
  return source.numbered(number)!.descriptor.baseHeight
}

/**
 * Returns the blocks whose data the archive lacks, although the catalog has no erasure of them.
 *
 * @throws {InvalidArgumentError} if such blocks are in the last segment of a locked stream, and only the archive has
 *   that segment. Nodes would only accept the segment after the erasure, but they need the segment to check the request
 *   for the erasure
 */
export async function erasedSince (
  { name, cut, listed }: RecoveryPlan,
  source: ArchiveSource,
  run: number
): Promise<HeightRange[]> {
  const { number: newest, firstKept } = cut.segment.descriptor
  const recovery = listed == null ? undefined : recoveryOf(listed)
  // The archive may continue a history that a recovery has cut off. The archive's segments are then ignored from the
  // number of the recovered segment on.
  const isCutOff = recovery != null && source.numberOf(recovery.next) == null &&
    source.numberOf(cut.segment.segment) == null
  const last = isCutOff ? recovery.number - 1 : newest
  const erased: HeightRange[][] = []
  for (let number = firstKept?.number ?? 0; number <= last; number++) {
    erased.push(await source.notDue(number))
  }
  const hasIntactCopy = [...cut.copies].some(([other, copy]) => other !== source && copy?.certificate != null)
  if (cut.isLocked && !isCutOff && erased.at(-1)!.length > 0 && !hasIntactCopy) {
    throw new InvalidArgumentError(
      `it was locked after the backup, and data of its last segment was erased, so nodes wouldn't accept that segment. Restore it without --archive, which keeps the blocks of the backup: catenary restore DIRECTORY --stream ${name} --run ${run}. To see the later ones: catenary read ${name} --archive URL`
    )
  }

  return joined(erased.flat())
}

/** Requests the erasure of blocks without a delay. */
export async function eraseAgain (
  stream: Partition,
  ranges: readonly HeightRange[],
  signal: AbortSignal
): Promise<void> {
  for (let at = 0; at < ranges.length; at += RUNS_MAX) {
    await stream.erasures.repeat(ranges.slice(at, at + RUNS_MAX), signal)
  }
}
