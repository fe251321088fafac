/**
 * Counts the copies of streams by asking the nodes what they have. Any node can do it, for any stream. A count begins
 * with the catalog's list of streams, and needs a copy of each segment up to the stream's head. So what no node knows
 * counts as missing, never as safe.
 */
import { withTimeout } from '../../base/deadline.js'
import { BusyError } from '../../base/errors.js'
import { COUNTED_MAX } from '../../chain/pb/options.pb.js'
import { dialCalls } from '../../protocols/wire/calls.js'
import { REDUNDANCY } from '../../protocols/redundancy/calls.js'
import { countCopies, isConfirmed, silentShardsOf } from './count-copies.js'
import { inventoryOf, newestListedOf } from './inventory.js'
import type { Height, Shard, StreamId } from '../../chain/index.js'
import type { DialerOf } from '../../protocols/wire/calls.js'
import type {
  CensusPage,
  CopyCount,
  CountWithoutRequest,
  InventoryRequest,
  StreamInventory
} from '../../protocols/redundancy/redundancy.pb.js'
import type { Answer, CountedStream } from './count-copies.js'
import type { InventoryOptions } from './inventory.js'
import type { CatalogActor } from '../catalog.js'
import type { StreamHeads } from '../../actors/sealed/stream-heads.js'
import type { Members } from '../../base/members.js'
import type { ShardPeers } from '../../actors/ports.js'
import type { Network } from '../../protocols/wire/network.js'
import type { Logger } from '../../base/log.js'

/** how long a node may take to report which segments it has, in ms. After that, its copies don't count */
const ASK_TIMEOUT_MS = 2_000
/** how long a node waits for a drain that it hasn't read yet, in ms. It leaves time for the answer */
const DRAIN_WAIT_MS = 1_000

export interface CopyCensusOptions extends InventoryOptions {
  /** peer id of this node */
  readonly self: string
  readonly catalog: Pick<
    CatalogActor,
    | 'allStreams'
    | 'archivedBelow'
    | 'assignedTo'
    | 'companionOf'
    | 'ownNameOf'
    | 'awaitsRestore'
    | 'reached'
  >
  readonly catalogStream: { catchUp(): Promise<void> }
  readonly heads: Pick<StreamHeads, 'of' | 'isLocked'>
  readonly members: Members
  readonly peers: Pick<ShardPeers, 'incarnationOf' | 'isUp'>
  readonly storage: { readonly incarnation: string }
  readonly network: Network
  readonly addressesOf: (peer: string) => readonly string[]
  readonly log: Logger
}

/** A stream whose copies are being counted. */
interface Tally extends CountedStream {
  readonly answers: Answer[]
  /** peer ids of the nodes that were asked */
  readonly asked: Set<string>
}

/** What the requests of one count share. */
interface Round {
  /** peer ids of the nodes that have failed to answer */
  readonly silent: Set<string>
  /** the height in the catalog that a node must have applied before it answers */
  readonly drain?: Height | undefined
}

/** A stream, and its companion if it has one. */
interface Subject {
  readonly own: Tally
  readonly companion: Tally | undefined
}

export class CopyCensus {
  readonly #options: CopyCensusOptions
  readonly #calls: DialerOf<typeof REDUNDANCY>

  constructor (options: CopyCensusOptions) {
    this.#options = options
    this.#calls = dialCalls(options.network, REDUNDANCY)
  }

  /**
   * Counts the copies that exist now. It never rejects: nodes that are down or don't answer count as having none.
   * Streams that the catalog doesn't name are left out.
   */
  async count (streams: readonly StreamId[]): Promise<CopyCount[]> {
    const { catalog, members } = this.#options
    const subjects = [...new Set(streams)].flatMap(stream => this.#subjectOf(stream) ?? [])
    const countOf = ({ own, companion }: Subject): CopyCount => countCopies(own, companion, members.cells())
    const round = { silent: new Set<string>() }

    // Usually the shards of the newest segment have everything, so the other nodes aren't asked.
    await this.#ask(subjects, subject => this.#likelyHoldersOf(subject), round)
    const first = new Map(subjects.map(subject => [subject, countOf(subject)]))
    const doubtful = new Set([...first].filter(([, count]) => isAtRisk(count)).map(([subject]) => subject))
    await this.#askAll([...doubtful], round)
    const counts = [...first].map(([subject, count]) => doubtful.has(subject) ? countOf(subject) : count)

    return counts.map(count =>
      count.shortSegments > 0 && catalog.awaitsRestore(count.stream) ? { ...count, awaitsRestore: true } : count
    )
  }

  /**
   * Like `count`, as if a node were gone with all its cells. A count's `nodes` still has what they have. A companion
   * isn't counted with its stream. All cells are asked, because the caller decides whose copies count, and how many it
   * needs.
   *
   * @param drain - the height at which the node's drain began. Nodes that haven't read that far count as silent
   */
  async countWithout (node: string, streams: readonly StreamId[], drain?: Height): Promise<CopyCount[]> {
    const tallies = streams.flatMap(stream => this.#tallyOf(stream) ?? [])
    await this.#askAll(tallies.map(own => ({ own, companion: undefined })), { silent: new Set(), drain })
    const members = this.#options.members.cells()
    const leaving = this.#cellsOf(node)

    return tallies.map(tally => {
      const count = countCopies(tally, undefined, members, leaving)
      if (isConfirmed(tally, leaving) || this.#options.catalog.awaitsRestore(tally.stream)) {
        return count
      }
      return { ...count, isUnconfirmed: true, unanswered: silentShardsOf(tally).map(({ peerId }) => peerId) }
    })
  }

  /** Counts one page of all streams without a node. @throws if the catalog can't be read to its end */
  async pageWithout ({ node, after = '', drain }: CountWithoutRequest): Promise<CensusPage> {
    const { catalog, catalogStream } = this.#options
    await catalogStream.catchUp()
    const later = [...catalog.allStreams.byId.keys()].filter(stream => stream > after).sort()
    const page = later.slice(0, COUNTED_MAX)
    const leaving = this.#cellsOf(node)
    const isGivenUp = ({ stream, copies, nodes }: CopyCount): boolean =>
      copies === 0 && nodes.every(({ peerId }) => !leaving.includes(peerId)) && catalog.awaitsRestore(stream)
    const counts = await this.countWithout(node, page, drain)

    return {
      counts: counts.filter(count => !isGivenUp(count)),
      next: later.length > page.length ? page.at(-1) : undefined
    }
  }

  #cellsOf (node: string): string[] {
    return this.#options.members.cells().filter(({ peerId, host }) => peerId === node || host === node)
      .map(({ peerId }) => peerId)
  }

  /** Returns the inventories of this node. @throws {BusyError} if it doesn't read the drain in time */
  async inventories ({ streams, drain }: InventoryRequest): Promise<StreamInventory[]> {
    if (drain != null) {
      await this.#checkHasRead(drain)
    }

    return streams.flatMap(stream => inventoryOf(stream, this.#options) ?? [])
  }

  async #checkHasRead (drain: Height): Promise<void> {
    const { catalog, members } = this.#options
    // Seals are checked against the member list, which follows the catalog a moment later.
    const hasRead = await catalog.reached(drain, DRAIN_WAIT_MS).then(() => members.asOf > drain, () => false)
    if (!hasRead) {
      throw new BusyError(`This node hasn't read a drain at height ${drain} of the catalog yet`)
    }
  }

  #subjectOf (stream: StreamId): Subject | undefined {
    const own = this.#tallyOf(stream)
    const companion = this.#options.catalog.companionOf(stream)

    return own && { own, companion: companion == null ? undefined : this.#tallyOf(companion) }
  }

  #tallyOf (stream: StreamId): Tally | undefined {
    const { catalog, heads } = this.#options
    const head = heads.of(stream)

    return head && {
      stream,
      name: catalog.ownNameOf(stream)!,
      newest: newestListedOf(head.descriptor),
      archivedBelow: catalog.archivedBelow(stream),
      answers: [],
      asked: new Set()
    }
  }

  #likelyHoldersOf ({ own, companion }: Subject): string[] {
    const shards = [...own.newest.shards, ...companion?.newest.shards ?? []]

    return [...shards.map(({ peerId }) => peerId), ...this.#options.catalog.assignedTo(own.stream) ?? []]
  }

  /**
   * Asks the nodes that `peersOf` returns which segments of each subject they have, and adds their answers to the
   * subject's tallies.
   */
  async #ask (
    subjects: readonly Subject[],
    peersOf: (subject: Subject) => readonly string[],
    { silent, drain }: Round
  ): Promise<void> {
    const byPeer = new Map<string, Tally[]>()
    for (const subject of subjects) {
      const { own, companion } = subject
      for (const peer of peersOf(subject)) {
        if (own.asked.has(peer) || silent.has(peer)) {
          continue
        }
        own.asked.add(peer)
        const tallies = byPeer.get(peer) ?? []
        tallies.push(own, ...companion == null ? [] : [companion])
        byPeer.set(peer, tallies)
      }
    }

    await Promise.all([...byPeer].map(async ([peer, tallies]) => {
      await this.#askNode(peer, tallies, drain).catch((err: unknown) => {
        silent.add(peer)
        this.#options.log('could not count the copies on %s: %e', peer, err)
      })
    }))
  }

  async #askAll (subjects: readonly Subject[], round: Round): Promise<void> {
    const all = this.#options.members.cells().map(({ peerId }) => peerId)
    await this.#ask(subjects, () => all, round)
  }

  async #askNode (peer: string, tallies: readonly Tally[], drain: Height | undefined): Promise<void> {
    const node = this.#nodeOf(peer)
    if (node == null) {
      return
    }

    for (let from = 0; from < tallies.length; from += COUNTED_MAX) {
      const page = tallies.slice(from, from + COUNTED_MAX)
      const inventories = await this.#inventoriesAt(peer, { streams: page.map(({ stream }) => stream), drain })
      const byStream = new Map(inventories.map(inventory => [inventory.stream, inventory]))
      for (const { stream, answers } of page) {
        answers.push({ node, inventory: byStream.get(stream) })
      }
    }
  }

  /** Returns a member with its present data directory and zone; undefined unless it is up. */
  #nodeOf (peerId: string): Shard | undefined {
    const { self, members, peers, storage } = this.#options
    const zone = members.zoneOf(peerId)
    if (zone == null || (peerId !== self && !peers.isUp(peerId))) {
      return undefined
    }
    const incarnation = peerId === self ? storage.incarnation : peers.incarnationOf(peerId)

    return { peerId, zone, incarnation: incarnation ?? '' }
  }

  async #inventoriesAt (peerId: string, request: InventoryRequest): Promise<readonly StreamInventory[]> {
    const { self, addressesOf, clock } = this.#options
    if (peerId === self) {
      return await this.inventories(request)
    }
    const peer = { peerId, addresses: addressesOf(peerId) }

    return await withTimeout(
      clock,
      ASK_TIMEOUT_MS,
      undefined,
      async signal => await this.#calls.inventory(peer, request, signal)
    )
  }
}

/** Returns true if a stream lacks copies, or if one zone has too many of them although a better placement exists. */
export function isAtRisk ({ shortSegments, zoneMajority }: CopyCount): boolean {
  return shortSegments > 0 || zoneMajority?.isAvoidable === true
}
