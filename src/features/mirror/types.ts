/** What a comparison needs to know of two Kafka-compatible clusters. */

export type Side = 'source' | 'copy'

export interface TopicPartition {
  /** the topic's name in the source */
  readonly topic: string
  readonly partition: number
}

/** A committed record. */
export interface RecordDigest {
  readonly offset: number
  /** in ms since 1970; -1 if the record has none */
  readonly timestamp: number
  /** a hash of the key */
  readonly key: string
  /** a hash of the key, the headers and the value */
  readonly content: string
  readonly isTombstone: boolean
}

export interface PartitionOffsets {
  readonly start: number
  readonly end: number
  /** the first offset of an open transaction; `end` if there is none */
  readonly stableEnd: number
}

export interface TopicState {
  readonly name: string
  /** the topic's `cleanup.policy` */
  readonly cleanup: string
  /** true if the broker replaces the timestamps of records */
  readonly hasAppendTime: boolean
  readonly partitions: readonly PartitionOffsets[]
}

export interface GroupOffset extends TopicPartition {
  readonly offset: number
}

export interface GroupState {
  readonly name: string
  readonly hasMembers: boolean
  readonly offsets: readonly GroupOffset[]
}

/** The topics and groups of one cluster that MirrorMaker's file selects. */
export interface ClusterState {
  /** the cluster's name in that file */
  readonly alias: string
  readonly id: string
  readonly topics: readonly TopicState[]
  readonly groups: readonly GroupState[]
  /** the entries of the settings `topics` and `groups` that select nothing that the login can see */
  readonly unmatched: ReadonlyArray<{ readonly setting: 'topics' | 'groups', readonly entry: string }>
}

export interface Clusters {
  describe(side: Side): Promise<ClusterState>
  /** Yields a partition's committed records from `start` to `stableEnd`, in pages. */
  read(side: Side, partition: TopicPartition & PartitionOffsets): AsyncIterable<readonly RecordDigest[]>
  /** Commits offsets for a group in the copy. */
  setOffsets(group: string, offsets: readonly GroupOffset[]): Promise<void>
  /** Deletes a group's offsets in the copy. */
  deleteOffsets(group: string, partitions: readonly TopicPartition[]): Promise<void>
}

export interface Difference extends Partial<TopicPartition> {
  readonly kind: 'topic' | 'missing' | 'changed' | 'extra' | 'deleted' | 'group' | 'in use' | 'uncommitted' | 'unseen'
  readonly group?: string
  readonly message: string
}
