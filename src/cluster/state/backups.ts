/** When the cluster was last backed up, so that every node can report it. */
import { ALL, findGrant } from '../../access/rules.js'
import { NotAllowedError } from '../../base/errors.js'
import { BackupCompleted as PbBackupCompleted } from '../../chain/pb/catalog.pb.js'
import { access } from './access.js'
import type { Timestamp } from '../../chain/index.js'
import type { CatalogModule } from './catalog-module.js'

/** the permissions on all streams that a backup needs */
export const BACKUP_RIGHTS = ['observe', 'read'] as const

export interface Backups {
  /** when the last complete backup began; 0 if there was none */
  lastBegan: Timestamp
}

export const backups: CatalogModule<Backups> = {
  name: 'backups',

  start: () => ({ lastBegan: 0 }),

  commands: {
    backupCompleted: (state, { began }, { author, cluster, part, timestamp }) => {
      const missing = BACKUP_RIGHTS.find(right =>
        findGrant(part(access), author, right, { pattern: ALL }, { at: timestamp }) == null
      )

      return missing != null ? new NotAllowedError(author, 'back up', `cluster ${cluster}`, missing) : () => {
        // a clock that is ahead must not hide that later backups fail
        state.lastBegan = Math.min(began, timestamp)
      }
    }
  },

  encode: ({ lastBegan }) => PbBackupCompleted.encode({ began: lastBegan }),

  decode: bytes => ({ lastBegan: PbBackupCompleted.decode(bytes).began })
}
