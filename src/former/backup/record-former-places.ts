/** Tells a migrated cluster where 0.4.0 has left records, so that no erasure is done while they remain. */
import { fromText, sha256, toHex } from '../../chain/index.js'
import { backups } from '../../cluster/state/backups.js'
import { partOf } from '../../cluster/state/catalog-state.js'
import { copierKey, copiers } from '../../cluster/state/copiers.js'
import { streams } from '../../cluster/state/streams.js'
import { findFormerCopiers } from './former-copiers.js'
import type { Restoring } from '../../features/backup/restore/types.js'

const BACKUP_ID_BYTES = 16

/**
 * Records the backup of 0.4.0 and its copiers in the catalog. Call it before any stream is restored: until then, the
 * streams that wait keep every erasure from being done.
 *
 * @returns the names of the streams with results whose source wasn't found
 * @throws {InvalidBackupError} naming a damaged file
 */
export async function recordFormerPlaces ({ client, folder, state, signal }: Restoring): Promise<readonly string[]> {
  const [, , catalog] = client.admin
  const { copiers: found, untraced } = await findFormerCopiers(folder, signal)
  const { byId } = partOf(state, streams)
  const recorded = partOf(state, copiers).all
  for (const copier of found) {
    // A stream may have been purged since the backup.
    if (byId.has(copier.source) && byId.has(copier.target) && recorded.get(copierKey(copier))?.height !== 0) {
      await catalog.command({ copierAdded: { ...copier, isFormer: true } }, signal)
    }
  }
  // Other backups store their id, but nothing may be written to this one.
  const id = toHex(sha256(fromText(folder.path)).subarray(0, BACKUP_ID_BYTES))
  if (!partOf(state, backups).has(id)) {
    await client.cluster.reportBackup({ id, location: folder.path, isStandby: false, isFormer: true }, signal)
  }

  return untraced
}
