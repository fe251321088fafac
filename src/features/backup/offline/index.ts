/** Reading an archive or a backup without a cluster. */

export { openArchive } from './open-archive.js'
export type { Archive, ArchivedStreamSummary, OpenArchiveOptions } from './open-archive.js'
export type { ArchiveFork } from './stored-streams.js'
export type {
  ArchivedProveOptions,
  ArchivedReadOptions,
  ArchivedStream,
  ArchivedVerifyOptions,
  ArchivedVerifyResult
} from './archived-stream.js'
