/** Replays the catalog of a run for a restore, and makes sure that the replay has lost nothing. */
import { InvalidBackupError } from '../../../base/errors.js'
import { listFew } from '../../../base/list-few.js'
import { fromBase64 } from '../../../chain/index.js'
import { foundCatalog, partOf } from '../../../cluster/state/catalog-state.js'
import { streams } from '../../../cluster/state/streams.js'
import { replayFormerCatalog } from '../../../former/backup/check-former-replay.js'
import { FORMER_BACKUP_VERSION } from '../folder/manifest.js'
import { replayCatalog } from './catalog-replay.js'
import type { CatalogState } from '../../../cluster/state/catalog-state.js'
import type { BackupFolder } from '../folder/backup-folder.js'
import type { BackedUpStream, Manifest } from '../folder/manifest.js'

/**
 * Verifies the catalog of a run, and returns its state.
 *
 * @param run - the run's manifest @default that of the newest run
 * @throws {InvalidBackupError} naming a damaged or missing file, or what a restore of this catalog would lack
 */
export async function backedUpCatalog (
  folder: BackupFolder,
  signal: AbortSignal,
  run?: Manifest
): Promise<CatalogState> {
  const manifest = run ?? await folder.manifest()
  const state = foundCatalog(fromBase64(manifest.catalog.genesis))
  if (manifest.version === FORMER_BACKUP_VERSION) {
    await replayFormerCatalog(folder, manifest, state, signal)
  } else {
    await replayCatalog(folder, manifest.catalog, state, signal)
  }
  const lacking = await withoutRemoved(folder, manifest, absentFrom(state, manifest.streams), signal)
  if (lacking.length > 0) {
    const names = listFew(lacking.map(({ name, id }) => `${name} (${id})`))
    throw new InvalidBackupError(
      `Run ${manifest.run} can't be restored whole, because the replay of its catalog lacks these of its streams: ${names}. Keep the backup. Restore it with the version that wrote it, or read these streams with catenary read STREAM --archive BACKUP`
    )
  }

  return state
}

/** Returns those of a run's streams that a state of the catalog lacks, or has as removed. */
export function absentFrom (state: CatalogState, listed: readonly BackedUpStream[]): BackedUpStream[] {
  const { byId } = partOf(state, streams)

  return listed.filter(({ id }) => !byId.has(id) || byId.get(id)!.purgeAt != null)
}

/** Leaves out the streams that were removed during the run, after it had copied them. */
async function withoutRemoved (
  folder: BackupFolder,
  { catalog, begunAt = 0 }: Manifest,
  absent: readonly BackedUpStream[],
  signal: AbortSignal
): Promise<readonly BackedUpStream[]> {
  if (absent.length === 0) {
    return absent
  }
  const state = foundCatalog(fromBase64(catalog.genesis))
  await replayCatalog(folder, catalog, state, signal, { until: begunAt })
  let lacking = absentFrom(state, absent)
  await replayCatalog(folder, catalog, state, signal, {
    applied () {
      lacking = absentFrom(state, lacking)
    }
  })

  return lacking
}
