import type { Genesis, Height, Settings, StreamId, Timestamp } from '../../chain/index.js'
import type { ArchivingRecord, KafkaConfigs, PeerList } from '../../chain/pb/catalog.pb.js'

/** A stream that the catalog has named. */
export interface NamedStream {
  readonly stream: StreamId
  readonly name: string
  readonly genesis: Genesis
  readonly genesisBytes: Uint8Array
  /** height of its command in the catalog */
  readonly height: Height
  /** set if the stream is removed: it can be undeleted until then, and may be purged afterwards */
  readonly purgeAt?: Timestamp
  /** storage charged to its creator's quota, for all copies together, if it is more than for the first segment */
  readonly roomBytes?: number
  /**
   * storage quota of its payer at the last request: it still applies after the payer's grant to create streams has
   * ended
   */
  readonly quotaBytes?: number
  /** peer id of the peer whose quota it uses, if that isn't its creator */
  readonly payer?: string
  /** it was purged, and has returned from a backup at `height`: its first segment must not be opened again */
  readonly hasReturned?: true
  /** the configs that Kafka clients have set for the topic, of which this is partition 0 */
  readonly kafkaConfigs?: KafkaConfigs
  /** Kafka clients have deleted the records before this height */
  readonly kafkaStart?: Height
  /** which of its segments are archived; for partition 0, also the options of all partitions */
  readonly archiving?: ArchivingRecord
  /** the settings that an admin has signed for added partitions, with the highest count that one has asked for */
  readonly allowedGrowth?: Settings
  /** the nodes that an admin has chosen for it, the preferred master first */
  readonly assigned?: PeerList
  /** it has had all its segments on these nodes since they were chosen */
  readonly isAssignmentReached?: true
  /** an admin has ordered the lock of the stream of which this is partition 0 */
  readonly isLockOrdered?: true
}

export interface AgingIds {
  readonly ids: Set<StreamId>
  /** all of them were purged by this time */
  readonly purgedUntil: Timestamp
  /** The forgotten streams were purged by this time, so no new genesis may be older. It is 0 if there are none. */
  readonly forgottenUntil: Timestamp
}

export interface Streams {
  /** includes removed streams */
  readonly byId: Map<StreamId, NamedStream>
  /** streams that aren't removed */
  readonly byName: Map<string, NamedStream>
  /** ids that only a restore can use again */
  readonly purged: Set<StreamId>
  /** the older ones of `purged`, which the catalog forgets next; undefined until it has many */
  aging?: AgingIds | undefined
  /** the ids of partition 1 and later ones, by the id of partition 0; derived from their geneses */
  readonly laterPartitions: Map<StreamId, StreamId[]>
  /** the same for purged partitions. A stream only continues once all of them have returned */
  readonly purgedPartitions: Map<StreamId, readonly StreamId[]>
}
