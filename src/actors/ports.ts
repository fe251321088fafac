/** The ports of the actors: other nodes, keys, logs. A node provides real ones, tests and the simulator their own. */
import type {
  Certificate,
  CertifiedSeal,
  DescribedSegment,
  Height,
  HeightRange,
  Recovery,
  SegmentId,
  Statement,
  StreamId,
  VerifySignature
} from '../chain/index.js'
import type { CopyEvent } from '../protocols/copy/service.js'
import type { LookupAnswer, LookupRequest, SealsRequest } from '../protocols/directory/service.js'
import type { OpenRequest } from '../protocols/open/service.js'
import type { ReplicateMessage } from '../protocols/replicate/service.js'
import type { VoteRequest } from '../protocols/reserve/service.js'
import type { RoomPeers } from '../placement/ports.js'

/** Verifies every certificate that arrives. */
export interface CertificateVerifier {
  /** verifies one signature */
  readonly verify: VerifySignature
  /**
   * Compares a certificate whose signatures are valid with the known ones.
   *
   * @throws {InvalidCertificateError} if it contradicts one: it must not be used
   */
  checkForFork(certificate: Certificate): Promise<void>
}

/** What this node has read of the catalog. */
export interface ShardCatalog {
  /**
   * Resolves once the catalog is known to name the stream, with this genesis if given; rejects if that takes too long.
   */
  authorise(stream: StreamId, genesisBytes?: Uint8Array): Promise<void>
  /** returns the stream's genesis; undefined as long as the catalog doesn't name the stream */
  genesisOf(stream: StreamId): Uint8Array | undefined
  /** returns the segment that the genesis describes, without decoding it again */
  firstSegmentOf(stream: StreamId): DescribedSegment | undefined
  /** returns the error for a removed stream; undefined for any other */
  whyGone(stream: StreamId): Error | undefined
  /** returns true if the stream is only in a backup, and waits for its restore */
  awaitsRestore(stream: StreamId): boolean
  /** returns the height at which a node was removed from the cluster; undefined if it wasn't */
  removedAt(peer: string): Height | undefined
  /** returns true for a purged stream, whose shards must not be opened again */
  isPurged(stream: StreamId): boolean
  /**
   * returns true if the stream was purged and has returned from a backup, and a segment that begins at this height is
   * older than that return
   */
  isBeforeReturn(stream: StreamId, baseHeight: Height): boolean
  /** returns the number of partitions of the stream that this one is a partition of; 0 if it isn't known */
  partitionCount(stream: StreamId): number
  /** returns true if an admin has ordered the lock of the stream that this one is a partition of */
  isLockOrdered(stream: StreamId): boolean
  /** returns the stream with the survivors of this stream's compactions, if there is one */
  companionOf(stream: StreamId): StreamId | undefined
  /** returns the nodes that an admin has chosen for the stream, the preferred master first */
  assignedTo(stream: StreamId): readonly string[] | undefined
  /** returns the stream's last recovery; the signature of its seal isn't verified */
  lastRecoveryOf(stream: StreamId): { readonly recovery: Recovery, readonly seal: CertifiedSeal } | undefined
  /**
   * Compares the certificate of a seal with the listed recoveries.
   *
   * @throws {InvalidCertificateError} for a recovery that isn't listed, and for a seal that a listed one has replaced
   * @throws {BusyError} if the seal needs a higher level than this node knows of
   */
  checkSeal(certificate: Certificate, number: number | undefined, level?: number): void
  /** the cluster's level, which is on this node's disk */
  readonly level: number
  /** the keys that new segments name */
  readonly recoveryKeys: readonly string[]
  /** the height after the last block of the catalog that this node has applied */
  readonly end: Height
  /**
   * Returns the heights within a range whose data must be destroyed, ascending, as of `end`: nothing else may be. For a
   * companion, the range and the result are heights of its stream. It may read from the disk, so keep the range small.
   *
   * @param since - only those that became due at this height in the catalog or later @default 0
   * @throws {BusyError} while a new node is still reading the stream's earlier erasures
   */
  erasedIn(stream: StreamId, within: HeightRange, since?: Height): readonly HeightRange[]
  /** Returns the first height of what `erasedIn` returns, without reading the others. */
  firstErasedIn(stream: StreamId, within: HeightRange, since?: Height): Height | undefined
  /** Returns the stream's entry in `lastDue`. For a companion, it is that of its stream. */
  lastDueOf(stream: StreamId): Height | undefined
  /**
   * Returns the height below which the search of a due erasure saw no records, because they were trimmed; 0 if there is
   * none. For a companion, it is that of its stream.
   */
  unsearchedBelow(stream: StreamId): Height
  /** for each stream with erasures: the catalog's height at which its latest erasure became due */
  readonly lastDue: ReadonlyMap<StreamId, Height>
  /** Returns the number of the stream's first segment that isn't archived. No node has to hold earlier ones. */
  archivedBelow(stream: StreamId): number
}

/** Connects this node's shards with those of other nodes. */
export interface ShardPeers extends RoomPeers {
  /** returns the height in the catalog after the last change of the members that this node knows */
  membersAsOf(): number
  /** Asks a peer which of these sealed segments it holds and is assigned to, and verifies its signature. */
  attest(peer: string, segments: readonly SegmentId[], signal: AbortSignal): Promise<Statement>
  /** Asks a shard to vote for a seal; returns its signature, unverified. */
  vote(peer: string, request: VoteRequest, signal: AbortSignal): Promise<Uint8Array>
  /** Sends a message without ever blocking. Returns false if it was dropped. */
  send(peer: string, segment: SegmentId, message: ReplicateMessage): boolean
  open(peer: string, request: OpenRequest, signal: AbortSignal): Promise<void>
  copy(peer: string, segment: SegmentId, from: Height, signal: AbortSignal): AsyncIterable<CopyEvent>
  /** returns a stream's seals from a number on, in order, as many as the peer has and sends in one answer */
  seals(peer: string, request: SealsRequest, signal: AbortSignal): Promise<readonly CertifiedSeal[]>
  /** Asks a peer what it knows of a stream. @throws {StreamNotFoundError} if that is nothing */
  lookup(peer: string, request: LookupRequest, signal: AbortSignal): Promise<LookupAnswer>
}

/** Timings of a node's background maintenance that only tests change. */
export interface MaintenanceOptions {
  /**
   * maximum difference from the time of most nodes with which a clock may decide what has expired, in ms @default one
   * minute
   */
  readonly clockApartMaxMs?: number
  /** interval between searches for surplus copies, in ms @default one minute */
  readonly dropEveryMs?: number
  /** interval between comparisons of the nodes' numbers of masterships, in ms @default 10_000 */
  readonly balanceEveryMs?: number
  /** time without progress after which the next holder archives a segment, in ms @default five minutes */
  readonly archiveTakeoverMs?: number
  /** interval between two sweeps of a stream's objects in the archive, in ms @default one day */
  readonly archiveSweepEveryMs?: number
}
