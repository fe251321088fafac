import { BackupFolder } from '../backup-folder.js'
import { backupToRead } from '../backup-source.js'
import { InvalidBackupError } from '../../../base/errors.js'
import { fromBase64, streamIdOf } from '../../../chain/index.js'
import type { ObjectStore } from '../../archive/store/object-store.js'
import type { StoredStreams } from './stored-streams.js'

/** Returns the streams in the newest run of a backup, each up to the last block that its shards have signed. */
export async function backedUpStreams (
  store: ObjectStore,
  trustKeys: readonly string[] | undefined
): Promise<StoredStreams> {
  const folder = await BackupFolder.open(store, trustKeys)
  const { streams } = await folder.manifest()

  return {
    geneses: async () => streams.map(({ genesis }) => fromBase64(genesis)),
    open: async id => {
      const stream = streams.find(stream => stream.id === id)
      if (stream == null) {
        return undefined
      }
      const genesisBytes = fromBase64(stream.genesis)
      if (streamIdOf(genesisBytes) !== id) {
        throw new InvalidBackupError(
          `the manifest has the genesis of another stream for ${id}. Check the backup with catenary backup verify`
        )
      }

      return { genesisBytes, source: await backupToRead(folder, stream) }
    }
  }
}
