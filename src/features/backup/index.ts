/** Backups of whole clusters. */

export { backup } from './backup.js'
export type { BackupOptions, BackupProgress, BackupReport } from './backup.js'
export { followBackup } from './follow/follow-backup.js'
export type { FollowBackupOptions, StandbyStatus } from './follow/follow-backup.js'
export type { StandbyRun } from './follow/standby.js'
export { listBackupRuns } from './folder/list-runs.js'
export type { BackupRun } from './folder/list-runs.js'
export type { BackupHole } from './folder/manifest.js'
export { verifyBackup } from './verify-backup.js'
export type { VerifiedBackup, VerifyBackupOptions } from './verify-backup.js'
export { restore } from './restore/restore.js'
export type {
  FormerLists,
  LaterRecords,
  PlannedStream,
  RestoredStream,
  RestoreOptions,
  RestorePlan,
  RestoreProgress,
  RestoreReport,
  SkippedStream,
  StreamPart
} from './restore/types.js'
