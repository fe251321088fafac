/**
 * The id and the location by which a cluster knows a backup. The id depends on the location, so that a copy of the
 * files can't report an erasure for the original. But one directory is one backup, whichever path leads to it.
 */
import { stat } from 'node:fs/promises'
import { realPathOf } from '../../archive/store/open-store.js'
import { urlOf } from '../../archive/store/store-url.js'
import { fromText, sha256, toHex } from '../../../chain/index.js'
import { backups } from '../../../cluster/state/backups.js'
import { partOf } from '../../../cluster/state/catalog-state.js'
import type { BackupReported } from '../../../chain/pb/catalog.pb.js'
import type { CatalogState } from '../../../cluster/state/catalog-state.js'
import type { BackupFolder } from './backup-folder.js'

const ID_BYTES = 16

export type BackupIdentity = Pick<BackupReported, 'id' | 'location'>

/** It needs the backup's lock. @param state - the catalog as the backup's last run has saved it */
export async function identityOf (folder: BackupFolder, state: CatalogState): Promise<BackupIdentity> {
  const random = await folder.randomId()
  const at = (location: string): BackupIdentity => ({
    id: toHex(sha256(fromText(`${random} ${location}`)).subarray(0, ID_BYTES)),
    location
  })
  if (urlOf(folder.path) != null) {
    return at(folder.path)
  }
  const known = [...partOf(state, backups).values()].filter(({ id, location }) => id === at(location).id)
  // The catalog may know the directory by several paths, of which the given one has to keep reporting.
  for (
    const { location } of known.sort((a, b) => Number(b.location === folder.path) - Number(a.location === folder.path))
  ) {
    if (await isSameDirectory(location, folder.path)) {
      return at(location)
    }
  }

  return at(realPathOf(folder.path))
}

async function isSameDirectory (first: string, second: string): Promise<boolean> {
  if (first === second) {
    return true
  }
  const [one, other] = await Promise.all(
    [first, second].map(async path => await stat(path, { bigint: true }).catch(() => undefined))
  )

  return one != null && one.dev === other?.dev && one.ino === other.ino
}
