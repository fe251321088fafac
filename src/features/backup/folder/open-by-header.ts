import { ArchivedSegment } from '../../archive/store/archived-segment.js'
import { decodeSegmentHeader, SEGMENT_HEADER_BYTES_MAX } from '../../../storage/segments/segment-header.js'
import type { SegmentObject } from '../../archive/store/layout.js'
import type { BackupFolder } from './backup-folder.js'

/**
 * Opens an object as the segment that its own header describes, which also works if that segment is in no run.
 *
 * @throws {ArchiveDamagedError} {@link CorruptSegmentError}
 */
export async function openByHeader ({ store, verify }: BackupFolder, object: SegmentObject): Promise<ArchivedSegment> {
  const range = { from: 0, to: Math.min(object.bytes, SEGMENT_HEADER_BYTES_MAX) }
  const segment = decodeSegmentHeader(Buffer.from(await store.get(object.key, { range }) ?? []), object.key)

  return await ArchivedSegment.open(store, object, segment, verify)
}
