/** Reads the status of a node, as far as a caller may see it. */
import { partOf } from '../../cluster/state/catalog-state.js'
import { caveatsOf } from '../../cluster/state/caveats.js'
import { members as membersFamily } from '../../cluster/state/members.js'
import { validTickets } from '../../cluster/state/tickets.js'
import { withDeadline } from '../../base/deadline.js'
import { nextTurn } from '../../base/clock.js'
import { BusyError } from '../../base/errors.js'
import { BUILD } from '../../base/level.js'
import { formatCount } from '../../base/format-count.js'
import type { Access } from '../../access/access.js'
import type { SealedSegments } from '../../actors/sealed/sealed-segments.js'
import type { ShardManager } from '../../actors/lifecycle/shard-manager.js'
import type { ShardReplacer, Shortage } from '../../actors/maintenance/shard-replacer.js'
import type { Fork } from '../../actors/shard/fork-watch.js'
import type { Clock } from '../../base/clock.js'
import type { Members } from '../../base/members.js'
import type { Pressure } from '../../base/pressure.js'
import type { StreamId, Timestamp } from '../../chain/index.js'
import type { CatalogActor } from '../../cluster/catalog.js'
import type { CatalogState } from '../../cluster/state/catalog-state.js'
import type { MemberRecord } from '../../cluster/state/members-state.js'
import type { NodeStatus, ShardStatus, TicketSeen } from '../../protocols/admin/service.js'
import type { Storage } from '../../storage/segment-store.js'
import type { CatalogStream } from '../components/catalog-stream.js'
import type { FeatureList } from '../feature-list.js'
import type { NodePeers } from '../components/node-peers.js'

/** number of streams, shards or rules that are checked without a pause, which takes some tenths of a millisecond */
export const JUDGED_AT_ONCE = 64
/** how long a status waits for the first reading of the catalog, in ms */
const FIRST_READ_MS = 1_000

export interface NodeStatusOptions {
  readonly access: Access
  readonly cluster: StreamId
  readonly members: Members
  readonly self: string
  readonly host: { addresses(): readonly string[] }
  readonly shards: ShardManager
  readonly sealedSegments: SealedSegments
  readonly shardReplacer: Pick<ShardReplacer, 'shortage'>
  readonly certificateVerifier: {
    /** the streams for which this node has seen two certified histories */
    readonly forks: readonly Fork[]
  }
  readonly catalog: CatalogActor
  readonly catalogStream: Pick<CatalogStream, 'recheck'>
  readonly storage: Storage
  readonly peers: NodePeers
  readonly pressure: Pressure
  readonly loadWatch?: Pick<NodeStatus, 'load'> | undefined
  readonly clock: Clock
  /** the gateway for Kafka clients, if the node has one */
  readonly listeners: readonly string[]
  readonly features: Pick<FeatureList, 'caveats'>
  /** returns the path of an operator's key in the data directory, if there is one */
  readonly operatorKeyFile?: (() => Promise<string | undefined>) | undefined
}

export class NodeStatusReader {
  readonly #options: NodeStatusOptions
  readonly #startedAtMs: number

  constructor (options: NodeStatusOptions) {
    this.#options = options
    this.#startedAtMs = Math.floor(options.clock.nowMicros() / 1000)
  }

  /** Returns the whole status, without streams that the caller may not find. */
  async read (caller: string): Promise<NodeStatus> {
    const { access, catalogStream, clock } = this.#options
    if (!access.isFollowed) {
      // until then, even an operator sees only what everyone sees. A cluster without a majority still needs a status
      const late = (): Error => new BusyError("This node can't read the catalog")
      await withDeadline(clock, FIRST_READ_MS, { late }, async () => await catalogStream.recheck()).catch(() => {})
    }
    const shards = await judged(clock, [...this.shards()], shard => this.mayFind(caller, shard))
    const caveats = access.may(caller, 'maintain') ? await this.#caveats() : []
    const load = this.#options.loadWatch?.load

    return {
      ...this.readWithoutShards(caller),
      shards,
      ...load && { load },
      ...caveats.length === 0 ? {} : { caveats }
    }
  }

  async #caveats (): Promise<string[]> {
    const { catalog, clock, features, operatorKeyFile, self } = this.#options
    const path = await operatorKeyFile?.()

    return [
      ...caveatsOf(catalog.state, clock.nowMicros()),
      ...path == null ? [] : [`${self} has an operator's key. Move ${path} to a machine that runs no node`],
      ...await features.caveats()
    ]
  }

  readWithoutShards (caller: string): NodeStatus {
    const { access, catalog, certificateVerifier: { forks }, clock, cluster, host, members, peers, self, storage } =
      this.#options
    const nowMicros = clock.nowMicros()
    const { overloadedMs } = this.#options.pressure
    const records = memberRecords(catalog.state)

    return {
      peerId: self,
      cluster,
      addresses: host.addresses(),
      startedAtMs: this.#startedAtMs,
      version: BUILD.version,
      levelMax: BUILD.levelMax,
      level: catalog.level,
      nodes: members.cells().map(({ peerId, addresses, zone, ...place }) => {
        const { name, number, draining, lost, replacedBy, version, levelMax } = records.get(peerId) ?? {}
        return {
          peerId,
          name,
          number,
          addresses: peerId === self ? host.addresses() : addresses,
          connected: peerId === self || peers.isUp(peerId),
          zone,
          draining,
          lost,
          replacedBy,
          version: version || undefined,
          levelMax,
          ...place.host == null ? {} : { host: place.host, cell: place.cell }
        }
      }),
      freeBytes: storage.roomBytes,
      catalogEnd: catalog.state.end,
      nowMicros,
      sealed: this.#options.sealedSegments.held.served.length,
      ...(access.may(caller, 'maintain') ? { tickets: ticketsOf(catalog.state, nowMicros) } : {}),
      ...(this.#options.listeners.length === 0 ? {} : { servesKafka: true }),
      ...(overloadedMs == null ? {} : { overloadedMs }),
      shards: [],
      forks: forks.filter(({ first }) => this.mayFind(caller, first)).map(fork => ({
        ...fork,
        name: catalog.ownNameOf(fork.first.stream) ?? ''
      }))
    }
  }

  /** Iterates over the shards of open segments, and over those of sealed ones that aren't complete. */
  *shards (): Iterable<ShardStatus> {
    const { shards, sealedSegments, shardReplacer, catalog } = this.#options
    for (const record of sealedSegments.unserved) {
      yield {
        stream: record.stream,
        name: catalog.ownNameOf(record.stream) ?? '',
        segment: record.segment,
        number: record.number,
        state: record.state,
        role: 'none',
        epoch: record.hardState.epoch,
        end: 0,
        durableEnd: 0,
        commitEnd: 0,
        endKnown: true,
        bytes: 0,
        lastTimestamp: 0,
        reason: record.reason
      }
    }
    for (const owner of shards.owners) {
      yield {
        stream: owner.stream,
        name: catalog.ownNameOf(owner.stream) ?? '',
        segment: owner.segment,
        number: owner.descriptor.number,
        state: 'opened',
        role: owner.role,
        epoch: owner.epoch,
        end: owner.store.end,
        durableEnd: owner.durableEnd,
        commitEnd: owner.commitEnd,
        endKnown: owner.endKnown,
        bytes: owner.store.usedBytes,
        lastTimestamp: owner.lastTimestamp,
        reason: owner.status.doubt == null
          ? shortageOf(shardReplacer.shortage(owner))
          : 'in doubt: it may have lost its last writes, and waits for the other copies'
      }
    }
  }

  /**
   * Returns true if the caller may find the stream. Anyone who knows the cluster's id may find the catalog, but reading
   * it needs permission.
   */
  mayFind (caller: string, { stream }: { readonly stream: StreamId }): boolean {
    return this.#options.access.may(caller, stream === this.#options.cluster ? 'read' : 'find', { stream })
  }
}

/** Returns the items that the caller may see. Checks each with all rules, and pauses regularly for other requests. */
export async function judged<T> (
  clock: Pick<Clock, 'defer'>,
  all: readonly T[],
  isVisible: (one: T) => boolean
): Promise<T[]> {
  const visible: T[] = []
  for (const [at, one] of all.entries()) {
    if (at > 0 && at % JUDGED_AT_ONCE === 0) {
      await nextTurn(clock)
    }
    if (isVisible(one)) {
      visible.push(one)
    }
  }

  return visible
}

function memberRecords (state: CatalogState): ReadonlyMap<string, MemberRecord> {
  return partOf(state, membersFamily).members
}

function ticketsOf (state: CatalogState, at: Timestamp): TicketSeen[] {
  return validTickets(partOf(state, membersFamily), at)
    .map(({ by, ...ticket }) => by === '' ? ticket : { ...ticket, by })
}

/** Formats a shortage for people. */
function shortageOf (shortage: Shortage | undefined): string | undefined {
  return shortage == null
    ? undefined
    : [`${shortage.present} of ${formatCount(shortage.wanted, 'copy', 'copies')}`, ...shortage.missing].join('; ')
}
