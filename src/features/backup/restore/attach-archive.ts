/** Lets a restored cluster continue its archive, so that the archived segments don't have to return to the nodes. */
import { InvalidArgumentError } from '../../../base/errors.js'
import { formatCount } from '../../../base/format-count.js'
import { inParallel } from '../../../base/in-parallel.js'
import { ALL_HEIGHTS, joined } from '../../../chain/heights.js'
import { hashToId, kindOf, recoveryOf } from '../../../chain/index.js'
import { partOf } from '../../../cluster/state/catalog-state.js'
import { erasures } from '../../../cluster/state/erasures.js'
import { recoveries } from '../../../cluster/state/recoveries.js'
import { ClusterArchive } from '../../archive/client/cluster-archive.js'
import { ArchiveSource } from '../sources/archive-source.js'
import { segmentsOf } from '../sources/backed-up-frames.js'
import type { ObjectStore } from '../../archive/store/object-store.js'
import type { CertifiedSeal, HeightRange } from '../../../chain/index.js'
import type { RecoveryPlan, Survey } from '../../../client/admin/recover.js'
import type { RecoverySource } from '../../../client/admin/stream-source.js'
import type { CoreClient } from '../../../client/core-client.js'
import type { Found } from './runs.js'
import type { Target } from './targets.js'
import type { Restoring } from './types.js'

/** number of archived segments that are verified concurrently */
const CHECKED_AT_ONCE = 4

/** What the archive has of a stream. */
export interface ArchiveStep {
  readonly source: ArchiveSource
  /** the numbers of the segments that the backup has completely */
  readonly inBackup: ReadonlySet<number>
}

/** The segments of one stream that a restore leaves in the archive, instead of copying them to the nodes. */
export interface ArchivedPart {
  /** The segments from the first kept segment up to, but not including, this number stay in the archive. */
  readonly below: number
  /** the number of these segments */
  readonly segments: number
  /** the heights of those segments before the number `below` that neither the archive nor the backup has */
  readonly missing: HeightRange[]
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
  const archive = new ClusterArchive(...client.admin)
  const before = await claims()
  const { enabled: wasEnabled } = await archive.status({ inspect: false, signal })
  const { nodes } = await archive.enable({ takeOver: true, signal })
  if ((await claims()).every(key => before.includes(key))) {
    if (!wasEnabled) {
      await archive.disable({ signal })
    }
    throw new InvalidArgumentError(
      `The nodes use the archive ${
        nodes[0]!.location
      }, which is not ${store.location}, and nothing was restored. Start them with this one as their --archive`
    )
  }
}

/**
 * Opens a stream in the archive; returns undefined if the restore has no archive, or such streams aren't archived. Only
 * a repair continues beyond the backup, and only in the history that has the catalog's recoveries.
 */
export async function openInArchive (
  { archive: store, folder, state, signal }: Restoring,
  { name, stream, task }: Target,
  { genesisBytes }: Survey,
  found: Found | undefined,
  backup: RecoverySource | undefined
): Promise<ArchiveStep | undefined> {
  if (store == null || !kindOf(name).isArchived) {
    return undefined
  }
  const listed = partOf(state, recoveries).get(stream)?.all ?? []
  const isListed = (seal: CertifiedSeal, number: number): boolean =>
    recoveryOf(seal)?.id === listed.find(recovery => recovery.number === number)?.id
  const source = await ArchiveSource.open({
    store,
    genesisBytes,
    backup,
    end: found?.backedUp.end ?? 0,
    endsWithBackup: task !== 'repair',
    follows: task === 'repair' ? isListed : undefined,
    due: partOf(state, erasures).heights.runsIn(stream, ALL_HEIGHTS),
    verify: folder.verify,
    signal
  })
  // Of a segment that was open, the backup has only the beginning.
  const segments = found == null ? [] : await segmentsOf(folder, found.backedUp)
  const complete = segments.filter(({ isLost, endHash, descriptor: { number } }) =>
    !isLost && hashToId(endHash) === source.numbered(number + 1)?.segment
  )

  return { source, inBackup: new Set(complete.map(({ descriptor }) => descriptor.number)) }
}

/**
 * Finds the segments that can stay in the archive. They end before the first segment that only the backup has, because
 * the catalog records archived segments as a single number, below which all segments are archived.
 */
export async function archivedPartOf (
  { needs, cut: { segment, isLocked } }: RecoveryPlan,
  { source, inBackup }: ArchiveStep
): Promise<ArchivedPart> {
  const { number: last, firstKept, settings, compacted } = segment.descriptor
  const first = firstKept?.number ?? 0
  // The newest sealed segment isn't left in the archive, because the nodes always keep it.
  const end = needs === 'nothing' && !isLocked ? last - 1 : last
  const missing: HeightRange[] = []
  let below = first
  if (source.numbered(last)?.segment === segment.segment && settings.compact == null && compacted == null) {
    for (let number = first; number < end; number++) {
      if (await source.has(number)) {
        below = number + 1
      } else if (inBackup.has(number)) {
        break
      } else {
        missing.push({ from: heightOf(source, number), to: heightOf(source, number + 1) })
      }
    }
  }

  return { below, segments: below - first, missing: joined(missing.filter(({ to }) => to <= heightOf(source, below))) }
}

/**
 * Describes the segments that the catalog already lists as archived, but that have no object; undefined if there are
 * none. A restore can't provide these segments, because no node has to store them.
 */
export async function describeLacked (
  { name, cut, archivedBelow }: RecoveryPlan,
  source: ArchiveSource
): Promise<string | undefined> {
  const { number: last, firstKept } = cut.segment.descriptor
  const lacked: number[] = []
  for (let number = firstKept?.number ?? 0; number < Math.min(archivedBelow, last); number++) {
    if (await source.lacks(number)) {
      lacked.push(number)
    }
  }
  if (lacked.length === 0) {
    return undefined
  }
  const [first] = lacked
  const lack = `The archive lacks ${formatCount(lacked.length, 'segment')} of ${name}, beginning with number ${first}`

  return `${lack}. Copy the missing files from a backup into the archive, and check the result: catenary archive status`
}

/**
 * Reads the segments that only the archive has, and reports the damaged ones. The backup may have their only intact
 * copy, so a restore mustn't succeed without this. It comes last, because a large archive can take days.
 */
export async function checkArchived ({ archived, damage, options }: Restoring): Promise<void> {
  const segments = [...archived.values()].reduce((sum, { from, below }) => sum + below - from, 0)
  if (segments > 0) {
    options.onArchiveCheck?.(segments)
  }
  for (const { name, source, from, below } of archived.values()) {
    const numbers = Array.from({ length: below - from }, (_, index) => from + index)
    const areDamaged = await inParallel(numbers, CHECKED_AT_ONCE, async number => await source.isDamaged(number))
    const damaged = numbers.filter((_, index) => areDamaged[index])
    if (damaged.length > 0) {
      damage.add(
        `The archive has ${formatCount(damaged.length, 'damaged segment')} of ${name}, beginning with number ` +
          `${damaged[0]}. Keep the backup, copy the files of these segments into the archive, and restore again`
      )
    }
  }
}

function heightOf (source: ArchiveSource, number: number): number {
  return source.numbered(number)!.descriptor.baseHeight
}

/** Returns the blocks whose data the archive lacks, although the catalog has no erasure of them. */
export async function erasedSince ({ cut }: RecoveryPlan, source: ArchiveSource): Promise<HeightRange[]> {
  const { number: last, firstKept } = cut.segment.descriptor
  const erased = [...source.erasedInOpen]
  for (let number = firstKept?.number ?? 0; number <= last; number++) {
    erased.push(...await source.notDue(number))
  }

  return joined(erased.sort((a, b) => a.from - b.from))
}
