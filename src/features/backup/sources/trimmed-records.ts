/** Finds what only a backup still has, because the cluster has trimmed it since. */
import { matches, RecordTerms } from '../../../chain/records/selector.js'
import { blocksWithin, tokenOf } from './backed-up-frames.js'
import { BackupFolder } from '../folder/backup-folder.js'
import { InvalidArgumentError } from '../../../base/errors.js'
import { allSurvivors, companionOf } from './backed-up-survivors.js'
import type { Selector } from '../../../chain/records/selector.js'
import type { Height, StreamId } from '../../../chain/index.js'
import type { BackedUpStream, Manifest } from '../folder/manifest.js'

export interface TrimmedSearch {
  readonly cluster: StreamId
  readonly stream: StreamId
  readonly selector: Selector
  /** the first height that the cluster still has */
  readonly below: Height
}

/**
 * Returns the heights and tokens of a stream's records that match a selector and are below the height `below`,
 * ascending. It searches all runs of a backup.
 *
 * @throws {InvalidBackupError} {@link InvalidArgumentError} if the backup is of another cluster
 */
export async function trimmedRecords (
  directory: string,
  { cluster, stream, selector, below }: TrimmedSearch,
  signal: AbortSignal
): Promise<Array<{ readonly height: Height, readonly token: string }>> {
  const folder = await BackupFolder.open(directory)
  if (folder.cluster !== cluster) {
    throw new InvalidArgumentError(`the backup is of cluster ${folder.cluster}, not of ${cluster}`)
  }
  const found = new Map<Height, string>()
  const isSelected = (data: Uint8Array): boolean => matches(selector, new RecordTerms(data))
  let searched = 0
  for (const { manifest, backedUp } of await runsWithBlocksBelow(folder, stream, below)) {
    for await (const survivors of allSurvivors(folder, manifest, stream)) {
      signal.throwIfAborted()
      survivors.filter(({ height, data }) => height < below && isSelected(data)).forEach(({ height, token }) =>
        found.set(height, token)
      )
    }
    const from = Math.max(searched, backedUp.from)
    const to = Math.min(below, backedUp.end)
    for await (const { segment, cursor } of blocksWithin(folder, backedUp, from < to ? [{ from, to }] : [])) {
      signal.throwIfAborted()
      if (!cursor.isErased && isSelected(cursor.data)) {
        found.set(cursor.height, tokenOf(segment, cursor))
      }
    }
    searched = Math.max(searched, to)
  }

  return [...found].map(([height, token]) => ({ height, token })).sort((a, b) => a.height - b.height)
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
