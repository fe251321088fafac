/** The rights that calls require, and what has to be granted for each. */
import type { SegmentId, StreamId } from '../chain/index.js'
import type { GrantedRight } from './rules.js'

export type Right = NativeRight | KafkaRight

/** The rights that grants give. */
export type NativeRight =
  /** read the status of a node, and list the streams that the peer may find */
  | 'describe'
  /** read the cluster's catalog, the history of nodes and their log lines */
  | 'observe'
  /** read a stream's metadata: for peers with any permission on it */
  | 'find'
  /** create a stream with this name */
  | 'create'
  | 'append'
  | 'read'
  /** take part in the groups of a stream, including decisions that affect all their members */
  | 'consume'
  /** use the Kafka group with this name */
  | 'join'
  /** describe the Kafka group with this name, and read its offsets */
  | 'monitor'
  /** change or delete a topic as a Kafka client, for which a node uses its own key */
  | 'manage'
  /** change the ACLs or users that a pattern covers; without a pattern, do so for at least one */
  | 'delegate'
  /** use the transactional id with this name; without one, use the coordinators of transactions */
  | 'transact'
  /** list a stream's erasures, and request the nodes' statements about them */
  | 'audit'
  /** learn which streams have copies of a stream's blocks, in order to erase them */
  | 'erase'
  /** make a stream read-only permanently */
  | 'lock'
  /** change a stream's settings */
  | 'alter'
  /** delete a stream's oldest blocks */
  | 'trim'
  /** undo the removal of a stream */
  | 'restore'
  /** maintain the nodes, for example verify all their data now */
  | 'maintain'
  /** submit a command to the catalog, which is judged by its content */
  | 'command'
  /** calls between nodes of the cluster */
  | 'replicate'

/** The rights for which Kafka has finer operations than the grants. `acl-needs.ts` says what gives them. */
export type KafkaRight =
  /** learn that no topic has this name, or create the topic by using it */
  | 'lookUp'
  | 'readConfigs'
  /** read a topic's configs in the response to its creation */
  | 'readNewConfigs'
  | 'configure'
  /** add partitions to a topic */
  | 'grow'
  /** delete a topic */
  | 'remove'
  /** delete a topic's oldest records */
  | 'removeRecords'
  | 'reassign'
  /** see a topic in the lists of a node's replicas, and of the moves in progress */
  | 'locate'
  /** see a topic in the list of the resources that have configs */
  | 'listConfigured'
  /** delete the Kafka group with this name, or its offsets */
  | 'removeGroup'
  /** see a Kafka group in the list of all groups, even without `monitor` */
  | 'listGroup'
  | 'readGroupConfigs'
  | 'configureGroup'
  /** describe the transactional id with this name, and find its coordinator */
  | 'describeId'
  /** get an id for an idempotent producer */
  | 'getProducerId'
  /** list a node's replicas, and the moves in progress */
  | 'describeNodes'
  | 'readNodeConfigs'
  /** delete the throttles of a node, which has none */
  | 'configureNodes'
  /** ask for elections and reassignments */
  | 'balance'
  /** list the ACLs that a pattern covers. With the pattern `*`, list the users too */
  | 'listAccess'
  | 'listQuotas'
  /** change the ACLs that a pattern covers. With the pattern `*`, change passwords too */
  | 'changeAccess'
  | 'changeQuotas'

/** A Kafka client, whose ACLs may depend on its address. */
export interface Caller {
  readonly peer: string
  /** the address of its connection */
  readonly host: string
  /** its name in errors, such as `User:billing` @default its peer id */
  readonly principal?: string
}

/** The object of a request: a stream, a stream to create, or, without either, the cluster. */
export interface Asked {
  readonly stream?: StreamId
  readonly name?: string
  /** description for the error */
  readonly what?: string
  /** true if the caller has created the stream, which has no admins. The right to create it then includes `manage` */
  readonly isOwn?: boolean
}

/** A right and its object: a stream, a stream to create, a segment, or, if none is named, the cluster. */
export interface Need {
  readonly right: Right
  readonly stream?: StreamId
  readonly name?: string
  readonly segment?: SegmentId
  /** description of the object if it is the cluster as a whole */
  readonly what?: string
}

/** What every call, stream of messages and API of Kafka declares. A test walks all of these declarations. */
export interface Use {
  /** the right that it needs in general */
  readonly right: Right
  /** the most that it can do: report state, return records, store bytes, or change or delay anything else */
  readonly does: 'report' | 'read' | 'store' | 'change'
  /**
   * What limits it. `rate`, `room` and `changes` are quotas, and `records` is both of the first two. `share` is a
   * client's part of a coordinator's state or time. `budget` only limits each peer's requests, and `cluster` is for
   * the work of nodes and operators.
   */
  readonly charge: 'rate' | 'room' | 'records' | 'changes' | 'share' | 'budget' | 'cluster'
}

/** What has to be granted for each right, as errors name it; `byName`: to the peer itself, not to everyone. */
export const NEEDED: Record<
  NativeRight,
  { readonly words: string, readonly granted: readonly GrantedRight[], readonly byName?: boolean }
> = {
  describe: { words: 'describe', granted: ['read', 'append', 'create', 'observe', 'erase'] },
  observe: { words: 'observe', granted: ['observe'] },
  find: { words: 'look up', granted: ['read', 'append', 'observe', 'erase', 'manage'] },
  create: { words: 'create', granted: ['create'] },
  append: { words: 'append to', granted: ['append'] },
  read: { words: 'read', granted: ['read'] },
  consume: { words: 'join the groups of', granted: ['consume'] },
  join: { words: 'use the Kafka group', granted: ['join'] },
  monitor: { words: 'describe the Kafka group', granted: ['monitor'] },
  manage: { words: 'administer', granted: ['manage'] },
  delegate: { words: 'change the users or ACLs of', granted: ['admin'], byName: true },
  transact: { words: 'use the transactions of', granted: ['append', 'consume', 'transact'] },
  audit: { words: 'list the erasures of', granted: ['read', 'erase'] },
  // irreversible operations
  erase: { words: 'erase records of', granted: ['erase'], byName: true },
  lock: { words: 'lock', granted: ['admin'], byName: true },
  alter: { words: 'change the settings of', granted: ['admin'] },
  trim: { words: 'trim', granted: ['admin'], byName: true },
  restore: { words: 'restore', granted: ['admin'], byName: true },
  maintain: { words: 'maintain', granted: ['operate'] },
  command: { words: 'command', granted: [] },
  replicate: { words: 'replicate', granted: [] }
}
