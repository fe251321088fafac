import { ArchivedSegment } from '../../archive/store/archived-segment.js'
import { framesOfSegment, sealsOf, segmentsOf } from '../backed-up-frames.js'
import { BackupFolder } from '../backup-folder.js'
import { InvalidBackupError } from '../../../base/errors.js'
import { decodeCertificate, fromBase64, streamIdOf } from '../../../chain/index.js'
import type { ObjectStore } from '../../archive/store/object-store.js'
import type { Frame } from '../../../chain/index.js'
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
    history: async id => {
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
      const seals = await sealsOf(folder, stream)
      const segment = (await segmentsOf(folder, stream)).at(-1)
      if (segment == null || stream.receipt == null) {
        return { genesisBytes, seals }
      }
      const receipt = decodeCertificate(fromBase64(stream.receipt))
      const files = await folder.files(id)
      const object = files.sealed(segment.descriptor.number, receipt.hash)
      if (object != null) {
        return {
          genesisBytes,
          seals: [...seals, (await ArchivedSegment.open(store, object, segment, folder.verify)).seal]
        }
      }
      const frames = (): AsyncIterable<Frame> => framesOfSegment(folder, files, segment, stream)

      return { genesisBytes, seals, last: { receipt, frames } }
    }
  }
}
