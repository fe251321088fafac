import type { StreamId } from '../../../chain/index.js'
import type { BackupFolder } from './backup-folder.js'
import type { BackedUpStream, Manifest } from './manifest.js'

/**
 * Returns the most recent backup of each stream, by the stream's id. It reads the runs from the newest backwards, and
 * stops after the first run in which no stream is missing.
 */
export async function newestStreams (folder: BackupFolder): Promise<Map<StreamId, BackedUpStream>> {
  const manifests: Manifest[] = []
  for (const run of (await folder.runs()).reverse()) {
    manifests.unshift(await folder.manifest(run))
    if (manifests[0]!.missing == null) {
      break
    }
  }

  return new Map(manifests.flatMap(({ catalog, streams }) => [catalog, ...streams]).map(stream => [stream.id, stream]))
}
