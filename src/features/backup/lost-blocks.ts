import { InvalidBackupError } from '../../base/errors.js'

/** Returns the error for a stream that no longer has what its backup contains, as after a return from older disks. */
export function lostBlocks (stream: string, evidence: string): InvalidBackupError {
  return new InvalidBackupError(
    `the cluster has lost blocks of ${stream}: ${evidence}. This backup may have the only copy of them, so keep it, and back up to another directory from now on`
  )
}
