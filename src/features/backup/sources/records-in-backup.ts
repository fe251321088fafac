/** Finds what only a backup still has, because a trim or a recovery has removed it from the cluster. */
import { matches, RecordTerms } from '../../../chain/records/selector.js'
import { isIn, without } from '../../../chain/heights.js'
import { decodeGenesis, fromBase64, toHex } from '../../../chain/index.js'
import { blocksWithin, segmentsOf, tokenOf } from './backed-up-frames.js'
import { BackupFolder } from '../folder/backup-folder.js'
import { InvalidArgumentError } from '../../../base/errors.js'
import { allSurvivors, companionOf } from './backed-up-survivors.js'
import type { Selector } from '../../../chain/records/selector.js'
import type { Height, HeightRange, StreamId } from '../../../chain/index.js'
import type { BackedUpStream, Manifest } from '../folder/manifest.js'

export interface BackupSearch {
  readonly stream: StreamId
  readonly selector: Selector
  /** the heights whose records the cluster no longer has, ascending */
  readonly ranges: readonly HeightRange[]
}

/** @throws {InvalidBackupError} {@link InvalidArgumentError} if the backup is of another cluster */
export async function openBackupOf (cluster: StreamId, directory: string): Promise<BackupFolder> {
  const folder = await BackupFolder.open(directory)
  if (folder.cluster !== cluster) {
    throw new InvalidArgumentError(`the backup is of cluster ${folder.cluster}, not of ${cluster}`)
  }

  return folder
}

/**
 * Returns the heights and tokens of a stream's records that match a selector and lie within the ranges,
 * ascending. It searches all runs of a backup.
 *
 * @throws {InvalidBackupError} naming a damaged file
 */
export async function recordsInBackup (
  folder: BackupFolder,
  { stream, selector, ranges }: BackupSearch,
  signal: AbortSignal
): Promise<Array<{ readonly height: Height, readonly token: string }>> {
  const found = new Map<Height, string>()
  const isSelected = (data: Uint8Array): boolean => matches(selector, new RecordTerms(data))
  // A segment is identified by its last hash. Its heights wouldn't do: a later run may have blocks at heights that an
  // earlier run lacks, after a hole was filled or after an older run was restored.
  const searched = new Set<string>()
  for (const { manifest, backedUp } of await runsWithBlocksBelow(folder, stream, ranges.at(-1)?.to ?? 0)) {
    for await (const survivors of allSurvivors(folder, manifest, stream)) {
      signal.throwIfAborted()
      survivors.filter(({ height, data }) => isIn(ranges, height) && isSelected(data)).forEach(({ height, token }) =>
        found.set(height, token)
      )
    }
    const segments = (await segmentsOf(folder, backedUp)).filter(({ isLost }) => !isLost)
    const known = segments.filter(({ endHash }) => searched.has(toHex(endHash)))
      .map(({ descriptor, end }) => ({ from: descriptor.baseHeight, to: end }))
    for await (const { segment, cursor } of blocksWithin(folder, backedUp, without(ranges, known))) {
      signal.throwIfAborted()
      if (!cursor.isErased && isSelected(cursor.data)) {
        found.set(cursor.height, tokenOf(segment, cursor))
      }
    }
    segments.forEach(({ endHash }) => searched.add(toHex(endHash)))
  }

  return [...found].map(([height, token]) => ({ height, token })).sort((a, b) => a.height - b.height)
}

/** Returns the ids of a stream's partitions after the first one, from all runs of a backup. */
export async function laterPartitionsInBackup (folder: BackupFolder, stream: StreamId): Promise<StreamId[]> {
  const found = new Set<StreamId>()
  for (const run of await folder.runs()) {
    const { streams = [] } = await folder.manifestIfKept(run) ?? {}
    for (const { id, settings, genesis } of streams) {
      if (settings.partition != null && decodeGenesis(fromBase64(genesis)).partitionOf === stream) {
        found.add(id)
      }
    }
  }

  return [...found]
}

/** Returns the runs that have blocks or survivors of a stream below a height, the oldest first. */
export async function runsWithBlocksBelow (
  folder: BackupFolder,
  stream: StreamId,
  below: Height
): Promise<Array<{ readonly run: number, readonly backedUp: BackedUpStream, readonly manifest: Manifest }>> {
  if (below === 0) {
    return []
  }
  const runs = []
  for (const run of await folder.runs()) {
    // If a standby has replaced the run meanwhile, its newest run takes the place.
    const manifest = await folder.manifestIfKept(run) ?? await folder.manifest()
    const { streams } = manifest
    const backedUp = streams.find(({ id }) => id === stream)
    if (
      backedUp != null &&
      (backedUp.from < Math.min(below, backedUp.end) || streams.some(other => companionOf(other) === stream))
    ) {
      runs.push({ run: manifest.run, backedUp, manifest })
    }
  }

  return runs
}
