/** The parts of a node that the Kafka gateway uses. */
import type { Access } from '../../access/access.js'
import type { ShardManager } from '../../actors/lifecycle/shard-manager.js'
import type { SealedSegments } from '../../actors/sealed/sealed-segments.js'
import type { EvictedProducers } from '../../node/services/evicted-producers.js'
import type { SealHistory } from '../../actors/sealed/seal-history.js'
import type { SegmentList } from '../../actors/sealed/segment-list.js'
import type { Clock } from '../../base/clock.js'
import type { Events } from '../../base/events.js'
import type { Logger } from '../../base/log.js'
import type { Members } from '../../base/members.js'
import type { Meter } from '../../base/meter.js'
import type { CatalogChange, StreamId, VerifySignature } from '../../chain/index.js'
import type { RejectionLog } from '../../base/rejection-log.js'
import type { KafkaConfigs } from '../../chain/pb/catalog.pb.js'
import type { CoreClient } from '../../client/core-client.js'
import type { CatalogActor, NamedStream } from '../../cluster/catalog.js'
import type { CatalogWriter } from '../../cluster/catalog-writer.js'
import type { Directory } from '../../directory/directory.js'
import type { Authenticator } from '../logins/authenticator.js'
import type { PasswordVault } from '../logins/password-vault.js'
import type { CommittedPosition } from '../groups/rules/types.js'
import type { CopyCensus } from '../../cluster/census/copy-census.js'
import type { IdsRequest } from '../../node/stream-rules.js'
import type { Assignments } from '../../node/services/stream-creator.js'
import type { AddPartitionsRequest, CreateStreamRequest, StreamCreated } from '../../protocols/admin/service.js'
import type { AppendRequest, HeldIds, StoredFrame } from '../../protocols/append/service.js'
import type { PeerAddresses } from '../../protocols/directory/service.js'
import type { Admission } from '../../protocols/wire/admission.js'
import type { NodeReadService } from '../../node/services/read-service.js'
import type { CommitOffsetsRequest } from '../transactions/protocol/transaction.pb.js'
import type { Storage } from '../../storage/segment-store.js'
import type { Coordinating } from '../transactions/rules/ports.js'
import type { DeadLetterGuard, UnattendedGroup } from '../groups/node/dead-letter-guard.js'
import type { NodeGroupService } from '../groups/node/group-service.js'
import type { StreamHeads } from '../../actors/sealed/stream-heads.js'

export interface GatewayRuntime {
  /** peer id of this node */
  readonly self: string
  /** id of the cluster */
  readonly cluster: StreamId
  readonly members: Members
  readonly access: Access
  /** logs a summary of the requests that lacked a permission */
  readonly refusals: Pick<RejectionLog, 'count' | 'close'>
  readonly admission: Admission
  readonly catalog: Pick<
    CatalogActor,
    | 'end'
    | 'streams'
    | 'state'
    | 'byName'
    | 'byNameOrAlias'
    | 'byStream'
    | 'whyGone'
    | 'partitionCount'
    | 'partitionsOf'
    | 'member'
    | 'rules'
    | 'users'
    | 'kafkaDefaults'
    | 'kafkaGroupConfigs'
    | 'lastRecoveryOf'
    | 'lastDue'
    | 'archive'
    | 'archivedBelow'
  >
  readonly catalogStream: {
    /** Reads the catalog up to the entries that were committed before the call. */
    catchUp(): Promise<void>,
    /** Works like `catchUp`, but is rate-limited. It is used for clients that lack a permission. */
    recheck(): Promise<void>,
    /** Signs a command with this node's key, and resolves once this node has applied it. */
    submit: CatalogWriter['submit'],
    /** Works like `submit`, and waits until these nodes have applied it. Returns those that are up, but late. */
    submitAndSpread(change: CatalogChange, nodes: ReadonlySet<string>): Promise<Set<string>>
  }
  readonly changeQuota: {
    /** Counts a change of the catalog against a peer's quota. @throws {QuotaError} */
    count(peer: string, stream: NamedStream | undefined, name: string, bytes: number): void
  }
  readonly authenticator: Authenticator
  readonly vault: PasswordVault
  readonly storage: Pick<Storage, 'capacityBytes' | 'roomBytes'>
  readonly shards: Pick<ShardManager, 'tail' | 'hasLockedEnd' | 'bytesOf'>
  readonly heads: Pick<StreamHeads, 'ask' | 'of' | 'isLocked' | 'isAtGenesis'>
  readonly segments: Pick<SegmentList, 'page' | 'firstKept' | 'newest' | 'descriptorOf' | 'of'>
  readonly sealHistory: Pick<SealHistory, 'find'>
  readonly evictedProducers: Pick<EvictedProducers, 'recall'>
  readonly sealedSegments: Pick<SealedSegments, 'held'>
  readonly directory: Pick<Directory, 'masterOf' | 'cache' | 'lookup'>
  /** counts the copies of partitions */
  readonly census: Pick<CopyCensus, 'count'>
  /** the node's own client */
  readonly client: CoreClient
  readonly services: {
    readonly group: Pick<NodeGroupService, 'createGroup'>,
    readonly transaction: {
      /** Returns the stream of the coordinator with this number, and creates it if necessary. */
      findCoordinator(number: number): Promise<StreamId>,
      /**
       * Returns the transaction coordinator whose state is in a stream.
       *
       * @throws {NotMasterError} if another node runs the coordinator; {@link BusyError} while the coordinator is
       * loading
       */
      coordinator(stream: StreamId, peer: string): Promise<Coordinating>,
      /** commits the offsets of a transaction in one of Kafka's groups. The gateway sets this function */
      offsetsCommitter: ((request: CommitOffsetsRequest) => Promise<void>) | undefined
    },
    readonly append: {
      /**
       * Appends a frame on behalf of `peer`, like `append`. If its blocks were written before, this returns the stored
       * frame that contains them. The frame reaches the segment's owner before anything is awaited, so calls keep their
       * order.
       */
      place(request: AppendRequest, peer: string): Promise<StoredFrame>,
      /** Looks for a conflict among the ids of some records, and holds them. The caller must end the hold. */
      holdIds(request: IdsRequest, records: readonly Uint8Array[]): Promise<HeldIds | undefined>
    },
    readonly read: Pick<NodeReadService, 'read' | 'readTail' | 'countSent'>
  }
  /** creates streams and partitions on behalf of a peer, whose permission the caller has checked */
  readonly creator: {
    create(
      request: CreateStreamRequest,
      peer: string,
      configs?: KafkaConfigs,
      on?: Assignments
    ): Promise<StreamCreated>,
    addPartitions(request: AddPartitionsRequest, peer: string, on?: Assignments): Promise<StreamId[]>,
    /** Checks a request like `addPartitions`, and changes nothing. */
    checkAddPartitions(request: AddPartitionsRequest, peer: string): Promise<void>
  }
  /** the connections to the other nodes */
  readonly hub: {
    isUp(peer: string): boolean,
    /** Returns the addresses at which a node that is up serves Kafka clients. */
    listenersOf(peer: string): readonly string[]
  }
  /** Finds a stream's master on behalf of a peer. */
  findMaster(stream: StreamId, peer: string): Promise<PeerAddresses | undefined>
  /** functions that return the positions of groups, for the metrics */
  readonly positions: Set<() => Iterable<CommittedPosition>>
  /** functions that are regularly told of each native group with dead letters and without members */
  readonly onUnattended: Set<(group: UnattendedGroup) => void>
  /** refuses the loss of dead letters that aren't copied yet. The gateway sets its mover */
  readonly deadLetters: Pick<DeadLetterGuard, 'mover' | 'secure'>
  readonly events: Pick<Events<Record<'catalog:changed' | 'caches:drop', unknown>>, 'on'>
  readonly verify: VerifySignature
  readonly clock: Clock
  readonly clockCheck: { readonly hasJumped: boolean }
  readonly meter: Meter
  readonly logger: (name: string) => Logger
}
