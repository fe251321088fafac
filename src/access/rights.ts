/** The rights that calls require, and what has to be granted for each. */
import type { SegmentId, StreamId } from '../chain/index.js'
import type { GrantedRight } from './rules.js'

export type Right =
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
  Right,
  { readonly words: string, readonly granted: readonly GrantedRight[], readonly byName?: boolean }
> = {
  describe: { words: 'describe', granted: ['read', 'append', 'create', 'observe', 'erase'] },
  observe: { words: 'observe', granted: ['observe'] },
  find: { words: 'look for', granted: ['read', 'append', 'observe', 'erase', 'manage'] },
  create: { words: 'make', granted: ['create'] },
  append: { words: 'append to', granted: ['append'] },
  read: { words: 'read', granted: ['read'] },
  consume: { words: 'take part in the groups of', granted: ['consume'] },
  join: { words: 'use the Kafka group', granted: ['join'] },
  monitor: { words: 'describe the Kafka group', granted: ['monitor'] },
  manage: { words: 'administer', granted: ['manage'] },
  transact: { words: 'use the transactions of', granted: ['append', 'consume', 'transact'] },
  audit: { words: 'list the erasures of', granted: ['read', 'erase'] },
  // irreversible operations
  erase: { words: 'erase blocks of', granted: ['erase'], byName: true },
  lock: { words: 'lock', granted: ['admin'], byName: true },
  alter: { words: 'change the settings of', granted: ['admin'] },
  trim: { words: 'trim', granted: ['admin'], byName: true },
  restore: { words: 'restore', granted: ['admin'], byName: true },
  maintain: { words: 'look after', granted: ['operate'] },
  command: { words: 'command', granted: [] },
  replicate: { words: 'replicate', granted: [] }
}
