import { InvalidBackupError } from '../../base/errors.js'
import type { BackedUpStream } from './manifest.js'

/**
 * Returns the error for a stream that no longer has what its backup contains, for example because its nodes were
 * restored from older disks.
 *
 * @param before - the stream as an earlier run has it, if the cluster lacks the last block that this run has of the
 *   stream
 */
export function lostBlocks (stream: string, evidence: string, before?: BackedUpStream): InvalidBackupError {
  const doubt = before?.unsigned == null
    ? ''
    : ' The last run is from stopped nodes, so these blocks may never have been acknowledged.'

  return new InvalidBackupError(
    `the cluster has lost blocks of ${stream}: ${evidence}.${doubt} This backup may have the only copy of them, so keep it, and back up to another directory from now on`
  )
}
