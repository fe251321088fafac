import { InvalidBackupError } from '../../../base/errors.js'
import type { BackedUpStream } from '../folder/manifest.js'

/**
 * Returns the error for a stream that no longer has what its backup contains, for example because its nodes were
 * restored from older disks.
 *
 * @param before - the stream's entry in an earlier run of the backup. Pass it if the lost blocks include the last block
 *   of that entry
 */
export function lostBlocks (stream: string, evidence: string, before?: BackedUpStream): InvalidBackupError {
  const doubt = before?.unsigned == null
    ? ''
    : ' The last run is from stopped nodes, so these records may never have been acknowledged.'

  return new InvalidBackupError(
    `the cluster has lost records of ${stream}: ${evidence}.${doubt} This backup may have the only copy of them, so keep it, and back up to another directory from now on`
  )
}
