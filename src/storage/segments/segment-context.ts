import type { Height, SegmentId } from '../../chain/index.js'
import type { Disk } from '../disk/disk.js'
import type { FinishIndex } from './finish-index.js'
import type { MapCache } from '../disk/map-cache.js'
import type { SealPlace } from './sealed-index.js'
import type { SyncWatch } from './sync-watch.js'
import type { TailCache } from './tail-cache.js'

/** The location of a segment's files, and the disk space they take; shared with the storage, which accounts for it. */
export interface SegmentFiles {
  /** path in the data directory, without `.data` or `.index` */
  readonly path: string
  /** bytes reserved for the data file */
  bytes: number
  /** how many of these already take disk space */
  writtenBytes: number
  /** size of the index file; 0 while the segment is open */
  indexBytes: number
}

/** What a segment needs from its storage. */
export interface SegmentContext {
  readonly disk: Disk
  readonly maps: MapCache
  readonly tailCache: TailCache
  readonly syncs: SyncWatch
  readonly finishIndex: FinishIndex
  /** index files that are being written, by path, with their lengths in bytes */
  readonly indexesOnWay: Map<string, Promise<number>>
  /** Durably records that the segment may end at this height from now on. */
  lowerMark(segment: SegmentId, end: Height): Promise<void>
  /** Durably records that the segment is sealed. */
  putSeal(place: SealPlace): Promise<void>
  /** Reports that the segment's store was closed. */
  left(segment: SegmentId): void
}
