import type { StreamId } from '../../chain/index.js'
import type { BackupFolder } from './backup-folder.js'
import type { BackedUpStream, Manifest } from './manifest.js'

/**
 * Returns each stream as the newest run with that stream has it. It reads the runs back to the last one that lacks no
 * stream.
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
