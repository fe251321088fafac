/** Counts the copies of streams by asking the nodes what they have. Any node can do it, for any stream. */
import { withTimeout } from '../../../base/deadline.js'
import { COUNTED_MAX } from '../../../chain/pb/options.pb.js'
import { dialCalls } from '../../../protocols/wire/calls.js'
import { REDUNDANCY } from '../protocol/calls.js'
import { countCopies } from '../count-copies.js'
import { inventoryOf, newestListedOf } from './inventory.js'
import type { Shard, StreamId } from '../../../chain/index.js'
import type { Core } from '../../../node/feature.js'
import type { DialerOf } from '../../../protocols/wire/calls.js'
import type { CopyCount, StreamInventory } from '../protocol/redundancy.pb.js'
import type { Answer, CountedStream } from '../count-copies.js'
import type { InventoryOptions } from './inventory.js'

/** how long a node may take to report which segments it has, in ms. After that, its copies don't count */
const ASK_TIMEOUT_MS = 2_000

export type CopyCensusOptions =
  & InventoryOptions
  & Pick<
    Core,
    'self' | 'catalog' | 'heads' | 'members' | 'peers' | 'storage' | 'network' | 'addressesOf' | 'log'
  >

/** A stream whose copies are being counted. */
interface Tally extends CountedStream {
  readonly answers: Answer[]
  /** peer ids of the nodes that were asked */
  readonly asked: Set<string>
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
    const { members } = this.#options
    const subjects = [...new Set(streams)].flatMap(stream => this.#subjectOf(stream) ?? [])
    const countOf = ({ own, companion }: Subject): CopyCount => countCopies(own, companion, members.cells())
    const silent = new Set<string>()

    // Usually the shards of the newest segment have everything, so the other nodes aren't asked.
    await this.#ask(subjects, subject => this.#likelyHoldersOf(subject), silent)
    const first = new Map(subjects.map(subject => [subject, countOf(subject)]))
    const doubtful = new Set([...first].filter(([, count]) => isAtRisk(count)).map(([subject]) => subject))
    const all = members.cells().map(({ peerId }) => peerId)
    await this.#ask([...doubtful], () => all, silent)

    return [...first].map(([subject, count]) => doubtful.has(subject) ? countOf(subject) : count)
  }

  /** Returns the inventories of this node. */
  inventories (streams: readonly StreamId[]): StreamInventory[] {
    return streams.flatMap(stream => inventoryOf(stream, this.#options) ?? [])
  }

  #subjectOf (stream: StreamId): Subject | undefined {
    const own = this.#tallyOf(stream)
    const companion = this.#options.catalog.companionOf(stream)

    return own && { own, companion: companion == null ? undefined : this.#tallyOf(companion) }
  }

  #tallyOf (stream: StreamId): Tally | undefined {
    const { catalog, heads } = this.#options
    const head = heads.of(stream)
    const newest = head && newestListedOf(head.descriptor)
    const name = catalog.ownNameOf(stream) ?? catalog.state.genesis.descriptor.settings.name

    return newest &&
      { stream, name, newest, archivedBelow: catalog.archivedBelow(stream), answers: [], asked: new Set() }
  }

  #likelyHoldersOf ({ own, companion }: Subject): string[] {
    const shards = [...own.newest.shards, ...companion?.newest.shards ?? []]

    return [...shards.map(({ peerId }) => peerId), ...this.#options.catalog.assignedTo(own.stream) ?? []]
  }

  /**
   * Asks the nodes that `peersOf` returns which segments of each subject they have, and adds their answers to the
   * subject's tallies.
   *
   * @param silent - collects the nodes that have failed to answer
   */
  async #ask (
    subjects: readonly Subject[],
    peersOf: (subject: Subject) => readonly string[],
    silent: Set<string>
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
      await this.#askNode(peer, tallies).catch((err: unknown) => {
        silent.add(peer)
        this.#options.log('could not count the copies on %s: %e', peer, err)
      })
    }))
  }

  async #askNode (peer: string, tallies: readonly Tally[]): Promise<void> {
    const node = this.#nodeOf(peer)
    if (node == null) {
      return
    }

    for (let from = 0; from < tallies.length; from += COUNTED_MAX) {
      const page = tallies.slice(from, from + COUNTED_MAX)
      const inventories = await this.#inventoriesAt(peer, page.map(({ stream }) => stream))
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

  async #inventoriesAt (peerId: string, streams: readonly StreamId[]): Promise<readonly StreamInventory[]> {
    const { self, addressesOf, clock } = this.#options
    if (peerId === self) {
      return this.inventories(streams)
    }
    const peer = { peerId, addresses: addressesOf(peerId) }

    return await withTimeout(
      clock,
      ASK_TIMEOUT_MS,
      undefined,
      async signal => await this.#calls.inventory(peer, streams, signal)
    )
  }
}

/** Returns true if a stream lacks copies, or if one zone has too many of them although a better placement exists. */
export function isAtRisk ({ shortSegments, zoneMajority }: CopyCount): boolean {
  return shortSegments > 0 || zoneMajority?.isAvoidable === true
}
