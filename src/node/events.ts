import type { SegmentFilterEvents } from '../actors/sealed/segment-filter.js'
import type { ShardManagerEvents } from '../actors/lifecycle/shard-manager.js'
import type { Member } from '../base/members.js'
import type { SegmentId, StreamId } from '../chain/index.js'
import type { CatalogEvents } from '../cluster/catalog.js'
import type { ShardRecord } from '../storage/segment-store.js'
import type { StreamHeadsEvents } from '../actors/sealed/stream-heads.js'
import type { HeadClaimsEvents } from '../actors/sealed/head-claims.js'

/** Everything that a node's components tell one another without knowing who listens. */
export interface NodeEvents
  extends
    Omit<ShardManagerEvents, keyof CatalogEvents>,
    CatalogEvents,
    SegmentFilterEvents,
    StreamHeadsEvents,
    HeadClaimsEvents
{
  /** a segment failed verification and isn't served any longer */
  'shard:quarantined': ShardRecord
  /** this node no longer has a segment */
  'segment:dropped': SegmentId
  /** a read has found no valid object of an archived segment */
  'archive:damaged': { readonly stream: StreamId, readonly number: number, readonly reason: string }
  /** a client has begun to offer segments of the stream */
  'segments:offered': StreamId
  /** a node has connected */
  'peer:up': string
  /** the set of nodes that accept new segments, or of lost ones, is different */
  'members:changed': readonly Member[]
  /**
   * Caches and reused buffers must drop or overwrite all records that they have. This is emitted when an erasure
   * becomes due, when erased data has been destroyed, when a stream is purged, and when the node has become idle.
   */
  'caches:drop': undefined
  /** the catalog has removed this node */
  'node:removed': string
}
