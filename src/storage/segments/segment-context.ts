import type { LRUCache } from 'lru-cache'
import type PQueue from 'p-queue'
import type { Clock } from '../../base/clock.js'
import type { Height, SegmentId } from '../../chain/index.js'
import type { Disk } from '../disk/disk.js'
import type { MapCache } from '../disk/map-cache.js'
import type { OpenWriters } from './open-writers.js'
import type { SealPlace } from '../segment-store.js'
import type { SyncWatch } from './sync-watch.js'
import type { TailCache } from './tail-cache.js'

/** What a segment needs from its storage. */
export interface SegmentContext {
  readonly disk: Disk
  readonly clock: Clock
  readonly maps: MapCache
  readonly openWriters: OpenWriters
  /** what was last read from packed files */
  readonly unpacked: LRUCache<string, Uint8Array>
  /** limits how many open segments are packed at a time */
  readonly packing: PQueue
  /** bytes of disk space that aren't reserved */
  readonly roomBytes: number
  readonly tailCache: TailCache
  readonly syncs: SyncWatch
  /** index files that are being written, by path, with their lengths in bytes */
  readonly indexesOnWay: Map<string, Promise<number>>
  /** Durably records that the segment may end at this height from now on. */
  lowerMark(segment: SegmentId, end: Height): Promise<void>
  /** Durably records that the segment is sealed. */
  putSeal(place: SealPlace): Promise<void>
  /** Reports a failure outside any call. */
  warn(warning: Error): void
  /** Reports that the segment's store was closed. */
  left(segment: SegmentId): void
}
