/** What the parts of a simulation of whole nodes know of one another. */
import type { Meter } from '../../../src/base/meter.js'
import type { MaintenanceOptions } from '../../../src/actors/ports.js'
import type { ObjectStore } from '../../../src/features/archive/store/object-store.js'
import type { DescribedSegment, SegmentId, StreamId } from '../../../src/chain/index.js'
import type { MemberList } from '../../../src/cluster/member-list.js'
import type { NodeCore } from '../../../src/node/node-core.js'
import type { ClusterFile } from '../../../src/node/start/cluster-file.js'
import type { RuntimeOptions } from '../../../src/node/start/options.js'
import type { Feature } from '../../../src/node/feature.js'
import type { Random } from '../../../src/replication/random.js'
import type { DiskStorage } from '../../../src/storage/disk-storage.js'
import type { Timeline } from '../timeline.js'
import type { Counted, Coverage } from './coverage.js'
import type { Flip } from './disk-content.js'
import type { Keys } from './keys.js'
import type { Logger } from '../../../src/base/log.js'
import type { Profile } from './profile.js'
import type { SimContent, SimNews } from './directory-ports.js'
import type { DiskOfProcess } from './disk-of-process.js'
import type { SimDisk, Snapshot } from './sim-disk.js'
import type { SimHost, SimNetwork } from './sim-network.js'
import type { SimProcess, WallClock } from './sim-process.js'
import type { Client } from '../../../src/api/client.js'

/** A node that runs, or is starting. */
export interface Life {
  readonly process: SimProcess
  readonly host: SimHost
  readonly disk: DiskOfProcess
  readonly content: SimContent
  readonly news: SimNews
  readonly members: MemberList
  storage?: DiskStorage
  core?: NodeCore<Client>
  /** true once the node serves requests */
  hasStarted?: boolean
}

export interface SimMachine {
  readonly name: string
  readonly peerId: string
  /** of its data directory: another one after `wipe` */
  readonly incarnation: string
  /** of the machine: another one after its power was gone */
  readonly bootId: string
  /** bits that flipped in data files, by their segments */
  readonly damage: Map<SegmentId, readonly Flip[]>
  /** segments whose newest frames were damaged while they were open */
  readonly damagedEnds: Set<SegmentId>
  readonly disk: SimDisk
  readonly wall: WallClock
  readonly life: Life | undefined
  /** it no longer belongs to the cluster, or will never be back */
  readonly isGone: boolean
  /** its folder was restored from a snapshot, and has forgotten what it promised since */
  readonly isStale: boolean
  /** it is malicious, and never asks others what time it is */
  readonly isLiar: boolean
  /** when it last lost its folder, or was gone */
  readonly lostMs: number
  /** @param cluster - as the node's own file has it: the first one counts */
  start(cluster: ClusterFile): void
  /** The process ends without a word, and with it the machine unless `isMachineUp`; all others too in an outage. */
  die(isMachineUp: boolean, isOutage?: boolean): void
  /** The process ends, and its data directory is gone but for the key. */
  wipe(): void
  /** The process ends, and its data directory is as it was then. */
  restore(snapshot: Snapshot): void
  /** Ends the process permanently. */
  leave(): void
}

/**
 * Mistakes made on purpose: a machine that doesn't know that it lost its power, so that a shard in doubt votes as if it
 * were sure; a new data directory that passes for the one that was lost; a scrubber that finds nothing; a disk that
 * falsely reports syncs; a node that starts without what is in its journal; a shard that takes what it knows to be
 * decided for all there is; a node that follows a trim before its seal is decided; one that drops a copy because others
 * should hold it, without asking whether they do; one that trims by its clock, whatever the others' say; a pipeline
 * that each process runs under another name; nodes that believe a folder which was restored from a snapshot; nodes that
 * want one that drains, or count on one that was removed, or begin with the members of their first day; clients that
 * take one node's word; nodes that take a slow one for dead; and what `misjudge.ts`, `misrecover.ts`,
 * `misvouch.ts` and `misarchive.ts` have.
 */
export type BrokenNode =
  'same-boot' |
  'trusted-tail' |
  'same-incarnation' |
  'blind-scrubber' |
  'lying-disk' |
  'unread-journal' |
  'guessed-end' |
  'undecided-trim' |
  'unstated-drop' |
  'trusted-clock' |
  'new-name' |
  'trusted-folder' |
  'wanted-drainer' |
  'counted-leaver' |
  'forgotten-catalog' |
  'trusted-sender' |
  'forged-ticket' |
  'trusted-author' |
  'purged-at-once' |
  'undecided-erasure' |
  'stated-early' |
  'copied-back' |
  'served-after-return' |
  'trusted-node' |
  'no-gap' |
  'trusted-checkpoint' |
  'old-fences' |
  'unlisted-recovery' |
  'catalog-first' |
  'open-fence' |
  'hasty-writer' |
  'hasty-reader' |
  'hasty-group' |
  'dropped-record' |
  'kept-record' |
  'unvoted-seal' |
  'early-tombstone' |
  'unerased-copy' |
  'unawaited-log' |
  'vouched-in-doubt' |
  'vouched-after-seal' |
  'unrecorded-deletion' |
  'early-deletion' |
  'unchecked-deletion' |
  'unclaimed-deletion' |
  'ignored-lifecycle' |
  'unread-object' |
  'removed-rival' |
  'swept-too-far' |
  'swept-in-grace' |
  'swept-without-delay' |
  'unerased-object' |
  'no-patience'

/** Blocks that no node still has, although they were decided. */
export interface Lost {
  /** values of blocks */
  readonly values: ReadonlySet<string>
  /** when the last of them went */
  readonly lastMs: number
}

export interface NodeArchiveParts {
  readonly store: ObjectStore | undefined
  readonly roomBytes: number | undefined
  readonly trimDelayMs: number | undefined
  readonly maintenance: MaintenanceOptions
}

export interface World {
  /** what is wrong on purpose, and must be noticed */
  readonly broken: ReadonlySet<BrokenNode>
  readonly random: Random
  readonly timeline: Timeline
  readonly profile: Profile
  readonly coverage: Coverage
  readonly network: SimNetwork
  readonly machines: readonly SimMachine[]
  /** One more, with an empty disk: it belongs to the others once it is added. */
  newMachine(): SimMachine
  /** Starts a machine that was admitted. */
  add(machine: SimMachine, cluster: ClusterFile): void
  /** streams that were removed permanently: their files go */
  readonly purging: Set<StreamId>
  /** peer ids of the machines on whose disks a bit has flipped */
  readonly rotted: Set<string>
  /** segments that a member has lied about */
  readonly madeUp: Map<SegmentId, DescribedSegment>
  /** what power cuts took that may be taken */
  readonly losses: Lost
  /** A node has removed a file. */
  removed(machine: SimMachine, path: string): void
  /** A machine lost its power: what no node still has was lost */
  powerLost(): void
  /** nodes that run */
  readonly lives: readonly Life[]
  readonly trace: ((line: string) => void) | undefined
  /** returns what serves Kafka clients on a node @default nothing */
  readonly kafka?: ((life: Life) => Feature) | undefined
  /** whether the nodes serve the HTTP API @default false */
  readonly http?: boolean | undefined
  /** options of all nodes that replace those of the profile */
  readonly nodeOptions?: Partial<RuntimeOptions> | undefined
  /** Returns what a node needs for an archive. @default it has none */
  archiveOf?(machine: SimMachine, life: Life): NodeArchiveParts
  /** the chance that a gossiped record doesn't reach a node, from 0 to 1 @default 0.2 */
  readonly gossipLoss?: number
  /** @default keys that cost nothing */
  readonly keys?: Keys
  /** Returns the options of one node, which replace all others. @default none */
  nodeOptionsOf?(machine: SimMachine): Partial<RuntimeOptions>
  /** Returns the logger of a node's component. @default it writes to `trace` */
  loggerOf?(machine: SimMachine, part: string): Logger
  /** Returns the meter of a node. @default no metrics */
  meterOf?(machine: SimMachine): Meter | undefined
  /** Something threw that must not. */
  fail(err: unknown): void
}

export interface NodeOutcome {
  readonly seed: number
  readonly counts: Readonly<Record<Counted, number>>
  /** a hash over all that happened */
  readonly trace: string
  /** what didn't hold, and when; undefined if all did */
  readonly violation?: string
}
