import { BackupFolder } from '../folder/backup-folder.js'
import { backupToRead } from '../sources/backup-source.js'
import { lastBlockOf } from '../folder/manifest.js'
import { BrokenChainError, InvalidBackupError } from '../../../base/errors.js'
import { fromBase64, streamIdOf } from '../../../chain/index.js'
import type { ObjectStore } from '../../archive/store/object-store.js'
import type { SegmentCopy, StreamSource } from '../../../client/admin/stream-source.js'
import type { BackedUpStream } from '../folder/manifest.js'
import type { StoredStreams } from './stored-streams.js'

interface BackupReadOptions {
  readonly run?: number | undefined
  readonly trustKeys?: readonly string[] | undefined
  readonly acceptUnsigned: boolean
}

/** Returns the streams in one run of a backup. */
export async function backedUpStreams (
  store: ObjectStore,
  { run, trustKeys, acceptUnsigned }: BackupReadOptions
): Promise<StoredStreams> {
  const folder = await BackupFolder.open(store, trustKeys)
  const { streams } = await folder.manifest(run)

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
      const source = await backupToRead(folder, stream)
      if (stream.unsigned == null) {
        return { genesisBytes, source }
      }

      const withEnd = acceptUnsigned ? withUnsigned : refusingUnsigned

      return { genesisBytes, source: withEnd(source, stream) }
    }
  }
}

/** Makes a read fail after the last signed block, so that no reader takes that block for the end of the stream. */
function refusingUnsigned (
  source: StreamSource<SegmentCopy>,
  { name, end }: BackedUpStream
): StreamSource<SegmentCopy> {
  const damage = new BrokenChainError(
    `the last records of ${name} come from the files of stopped nodes, so no majority has signed them. To get them anyway, use read --accept-unsigned, or the option acceptUnsigned`,
    end - 1
  )

  return { ...source, damage }
}

/** Gives the last segment a receipt without signatures, which states the end that the manifest claims. */
function withUnsigned (source: StreamSource<SegmentCopy>, stream: BackedUpStream): StreamSource<SegmentCopy> {
  const { segment, hash } = lastBlockOf(stream)!
  const receipt = {
    stream: stream.id,
    segment,
    end: stream.end,
    hash,
    root: new Uint8Array(hash.length),
    epoch: 0,
    signatures: []
  }

  return {
    ...source,
    segment: async (id, signal) => {
      const copy = await source.segment(id, signal)
      return copy != null && id === segment ? { ...copy, receipt } : copy
    }
  }
}
