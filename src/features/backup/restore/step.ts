import type { Settings, Signer } from '../../../chain/index.js'
import type { RecoveryPlan, SigningOptions } from '../../../client/admin/recover.js'
import type { RecoverySource } from '../../../client/admin/stream-source.js'
import type { ArchiveSource } from '../sources/archive-source.js'
import type { Found } from './runs.js'
import type { PlannedStream } from './types.js'

/** What a restore has to do for one stream, and from which sources. */
export interface Step {
  readonly planned: PlannedStream
  readonly plan: RecoveryPlan
  readonly found: Found | undefined
  /**
   * the sources that serve the stream's segments: one for the backup and one for the archive, if they have the stream
   */
  readonly backups: readonly RecoverySource[]
  /** the stream's segments in the archive; undefined unless the restore uses an archive for this stream */
  readonly archive: ArchiveStep | undefined
  /** the settings with which the stream continues */
  readonly settings: Settings
  /** the key that signs the recovery; undefined for the client's key */
  readonly signer: Signer | undefined
  /** the recoveries in the restored chain; undefined if the catalog lists the same ones */
  readonly earlier: SigningOptions['earlier']
}

export interface ArchiveStep {
  readonly source: ArchiveSource
  /** returns true if the backup has the segment with this number */
  readonly backupHas: (number: number) => boolean
}
