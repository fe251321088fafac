/** What the gateway uses of its node. */
import type { Access } from '../access/access.js'
import type { ShardManager } from '../actors/lifecycle/shard-manager.js'
import type { SegmentList } from '../actors/archive/segment-list.js'
import type { Clock } from '../base/clock.js'
import type { Events } from '../base/events.js'
import type { Logger } from '../base/log.js'
import type { Members } from '../base/members.js'
import type { Meter } from '../base/meter.js'
import type { StreamId, VerifySignature } from '../chain/index.js'
import type { Client } from '../client/index.js'
import type { CatalogActor } from '../cluster/catalog.js'
import type { Directory } from '../directory/directory.js'
import type { CommittedPosition } from '../groups/types.js'
import type { AdminService } from '../protocols/admin/calls.js'
import type { AddPartitionsRequest } from '../protocols/admin/service.js'
import type { AppendRequest, StoredFrame } from '../protocols/append/service.js'
import type { PeerAddresses } from '../protocols/directory/service.js'
import type { ReadService } from '../protocols/read/service.js'

export interface GatewayRuntime {
  /** peer id of this node */
  readonly self: string
  /** id of the cluster */
  readonly cluster: StreamId
  readonly members: Members
  readonly access: Access
  readonly catalog: Pick<
    CatalogActor,
    'streams' | 'byName' | 'byStream' | 'partitionCount' | 'partitionsOf' | 'member' | 'kafkaDefaults'
  >
  readonly catalogStream: {
    /** Reads the catalog up to the entries that were committed before the call. */
    catchUp(): Promise<void>
  }
  readonly shards: Pick<ShardManager, 'tail' | 'isLocked'>
  readonly segments: Pick<SegmentList, 'firstKept'>
  readonly directory: Pick<Directory, 'masterOf' | 'local'>
  /** the node's own client */
  readonly client: Client
  readonly services: {
    readonly append: {
      /**
       * Appends a frame of `peer` like `append`, but returns the frame of blocks that were written before.
       * The segment's owner has the frame before anything is awaited.
       */
      place(request: AppendRequest, peer: string): Promise<StoredFrame>
    },
    readonly read: ReadService
  }
  /** creates streams and partitions on behalf of a peer, whose permission the caller has checked */
  readonly creator: {
    create: AdminService['createStream'],
    addPartitions: AdminService['addPartitions'],
    /** Checks a request like `addPartitions`, and changes nothing. */
    checkAddPartitions(request: AddPartitionsRequest, peer: string): Promise<void>
  }
  /** the streams to the other nodes */
  readonly hub: {
    isUp(peer: string): boolean,
    /** Returns the addresses at which a node that is up serves Kafka clients. */
    listenersOf(peer: string): readonly string[]
  }
  /** Finds a stream's master on behalf of a peer. */
  findMaster(stream: StreamId, peer: string): Promise<PeerAddresses | undefined>
  /** functions that return the positions of groups, for the metrics */
  readonly positions: Set<() => Iterable<CommittedPosition>>
  readonly events: Pick<Events<{ 'erasure:due': unknown }>, 'on'>
  readonly verify: VerifySignature
  readonly clock: Clock
  readonly meter: Meter
  readonly logger: (name: string) => Logger
}
