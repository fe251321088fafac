/** The ports of the directory. `dht.ts`, `gossip.ts` and the node implement them with libp2p; tests have their own. */
import type { SegmentId, Shard, StreamId } from '../chain/index.js'
import type { LookupAnswer, LookupRequest, PeerAddresses } from '../protocols/directory/service.js'
import type { Tail } from './tail-record.js'

/** maximum size of a message of gossip, which is for hints, not for data */
export const NEWS_BYTES_MAX = 32 * 1024

/** accept: valid, forward it; ignore: old or impossible to judge; reject: the sender is at fault */
export type Verdict = 'accept' | 'ignore' | 'reject'

export type RecordHandler = (record: Uint8Array, from: string) => Verdict | Promise<Verdict>

/** One topic of gossip. */
export interface News {
  /**
   * Publishes a message. Resolves once it is handed to the network, even if no peer is subscribed.
   *
   * @throws {ClosedError} if gossip isn't running
   */
  publish(record: Uint8Array): Promise<void>
  /** Sets the only handler of incoming messages; its verdict decides whether they are forwarded. */
  onRecord(handler: RecordHandler): void
}

/** The result of judging a record. `unknown`: it isn't known yet whether its master is a node of the cluster. */
export type RecordStatus = 'good' | 'unknown' | 'stale' | 'stranger' | 'bad'

export interface TailStanding {
  readonly standing: RecordStatus
  /** the problem, for logs and errors */
  readonly reason: string
  /** the content, unless the record is `bad`, or this node's disk has failed during the check */
  readonly tail?: Tail
}

export type TailCheck = (record: Uint8Array) => Promise<TailStanding>

/** The part of the DHT that the directory uses. */
export interface ContentDirectory {
  /** Sets the check for records that other nodes store here, and for those found. Without it none is accepted. */
  checkBy(judge: TailCheck): void
  /**
   * Stores a signed tail record on the nodes closest to its stream.
   *
   * @returns the number of other nodes that accepted it
   * @throws {InvalidRecordError} if the record is invalid
   */
  putTail(record: Uint8Array, signal: AbortSignal): Promise<number>
  /** Returns the newest of all records found; undefined if there is none. */
  getTail(stream: StreamId, signal: AbortSignal): Promise<Uint8Array | undefined>
  /** Announces that this node has a segment. */
  provide(segment: SegmentId, signal: AbortSignal): Promise<void>
  /** Stops repeating that announcement. Sends no requests. */
  withdraw(segment: SegmentId): Promise<void>
  /** Deletes the tail records of some streams from this node's part of the DHT. Sends no requests. */
  prune(isPurged: (stream: StreamId) => boolean): Promise<void>
  /** Returns true if this node has already announced the segment and repeats that. Sends no requests. */
  isProvided(segment: SegmentId, signal: AbortSignal): Promise<boolean>
  /** Returns the nodes that have announced a segment. */
  findProviders(segment: SegmentId, signal: AbortSignal): Promise<PeerAddresses[]>
}

/** Sends requests of `directory/1` to other nodes. */
export interface DirectoryDialer {
  /** connected nodes of the cluster, the nearest first */
  connected(): readonly string[]
  /** returns true if every other node of the cluster is connected */
  areAllUp(): boolean
  /** Saves addresses that a later `ask` may need. */
  remember(peer: PeerAddresses): Promise<void>
  /** @throws {StreamNotFoundError} if the node answers that it doesn't know the stream */
  ask(peer: string, request: LookupRequest, signal: AbortSignal): Promise<LookupAnswer>
}

/** The catalog's content, as far as this node has read it. */
export interface DirectoryCatalog {
  /** returns undefined as long as the catalog isn't read */
  isMember(peer: string): boolean | undefined
  streamOf(name: string): StreamId | undefined
  nameOf(stream: StreamId): string | undefined
  /** returns the stream's genesis; undefined if unknown */
  genesisOf(stream: StreamId): Uint8Array | undefined
}

/** Returns the shards of a segment whose descriptor this node has; undefined for all others. */
export type ShardsOf = (segment: SegmentId) => readonly Shard[] | undefined | Promise<readonly Shard[] | undefined>
