/**
 * Checks whether a node can be stopped now: without it, every open segment must keep a majority and every sealed one a
 * copy, and no other node may be about to stop.
 *
 * No segment has two shards on one node, so each cell checks its own segments. The node's first cell collects their
 * answers, and holds the reservation for all of them.
 */
import { hostAmong, hostOf } from '../../base/members.js'
import { majority } from '../../chain/index.js'
import { shardsWanted } from '../../placement/holders.js'
import { describeObstacle } from '../../protocols/admin/stop-obstacle.js'
import { StopReservation } from './stop-reservation.js'
import { nodesWith } from '../../protocols/redundancy/ranges.js'
import type { SealedSegments } from '../../actors/sealed/sealed-segments.js'
import type { SegmentList } from '../../actors/sealed/segment-list.js'
import type { ShardManager } from '../../actors/lifecycle/shard-manager.js'
import type { CatalogActor } from '../../cluster/catalog.js'
import type { NodePeers } from '../components/node-peers.js'
import type { SegmentOwner } from '../../actors/shard/segment-owner.js'
import type { Clock } from '../../base/clock.js'
import type { AskObstacles, StopObstacle } from '../../protocols/admin/service.js'
import type { CopyCensus } from '../../cluster/census/copy-census.js'

/** How long a shard may take to store the currently committed blocks, in ms. An up-to-date shard needs a few ms. */
const CATCH_UP_MS = 1_000
const LOOK_EVERY_MS = 50
const ASK_TIMEOUT_MS = 3_000
/** A cell of this node has to ask the other nodes before it can answer. */
const OWN_CELL_TIMEOUT_MS = 2 * ASK_TIMEOUT_MS
/** maximum number of sealed segments that are reported: there may be thousands, for the same reason */
const LAST_COPIES_MAX = 20

export interface StopCheckOptions {
  /** peer id of this node */
  readonly self: string
  readonly shards: Pick<ShardManager, 'owners' | 'unopened'>
  readonly peers: Pick<NodePeers, 'isUp' | 'cells' | 'askObstacles'>
  readonly census: Pick<CopyCensus, 'countWithout'>
  readonly segments: Pick<SegmentList, 'get' | 'firstNeeded' | 'holdersOf'>
  readonly sealedSegments: Pick<SealedSegments, 'held'>
  readonly catalog: Pick<CatalogActor, 'ownNameOf'>
  readonly clock: Clock
}

export class StopCheck {
  readonly #options: StopCheckOptions
  readonly #reservation: StopReservation

  constructor (options: StopCheckOptions) {
    this.#options = options
    this.#reservation = new StopReservation(options.self, options.clock)
  }

  /** Records that this node is stopping, so that it objects to the stop of any other one. */
  stopping (): void {
    this.#reservation.keep()
  }

  /**
   * Returns the reasons against stopping this node now; empty if it is safe.
   *
   * @param reserve - if it is safe, no other node passes this check for a minute, or until this one has stopped
   */
  async ownObstacles (reserve: boolean): Promise<readonly StopObstacle[]> {
    const { self, shards, peers } = this.#options
    const node = hostAmong(peers.cells(), self)
    if (reserve && node !== self) {
      return await this.#askOwnCell(node, true)
    }
    if (shards.unopened.size > 0) {
      return [obstacleOf('no-answer', self)]
    }
    // only a node that could stop competes for the reservation, so that one that can't doesn't keep the others waiting
    const obstacles = await this.#askAll(false)

    return obstacles.length > 0 || !reserve
      ? obstacles
      : await this.#reservation.acquire(async () => await this.#askAll(true), rival => obstacleOf('reserved', rival))
  }

  /** Returns this node's reasons against stopping another one. */
  async obstaclesTo ({ peer, reserve, away }: Required<AskObstacles>): Promise<readonly StopObstacle[]> {
    const { self, peers } = this.#options
    const node = hostAmong(peers.cells(), self)

    return this.#reservation.objectsTo(peer, reserve)
      ? [obstacleOf('reserved', node)]
      : await this.#withoutMajority(peer, away)
  }

  /**
   * Asks all connected nodes: only masters know the progress of the other shards. A node that can't be asked may be
   * about to stop, so nothing that it holds counts.
   */
  async #askAll (reserve: boolean): Promise<StopObstacle[]> {
    const { self, peers, clock } = this.#options
    const cells = peers.cells()
    const node = hostAmong(cells, self)
    const others = cells.filter(cell => hostOf(cell) !== node)
    // Only a first cell knows whether its node is about to stop.
    const connected = others.filter(cell => peers.isUp(cell.peerId) && peers.isUp(hostOf(cell))).map(({ peerId }) =>
      peerId
    )
    const away = others.map(({ peerId }) => peerId).filter(peer => !connected.includes(peer))
    const own = cells.filter(({ host }) => host === self).map(({ peerId }) => peerId)
    const silent = own.filter(cell => !peers.isUp(cell))
    const askOthers = (asked: AskObstacles): Array<Promise<readonly StopObstacle[]>> =>
      connected.map(async peer =>
        await peers.askObstacles(peer, asked, clock.timeout(ASK_TIMEOUT_MS))
          .catch(() => [obstacleOf('no-answer', peer)])
      )
    const obstacles = await Promise.all([
      this.#withoutMajority(self, away),
      ...askOthers({ peer: self, reserve, away }),
      this.#lastCopies(connected),
      ...own.filter(cell => !silent.includes(cell)).map(async cell => await this.#askOwnCell(cell, false)),
      // A frozen cell must not prevent the restart that cures it, once its streams go on without it.
      ...silent.flatMap(cell => askOthers({ peer: cell, reserve: false, away: [...away, ...silent] }))
    ])

    // Several cells may report the same obstacle.
    return [...new Map(obstacles.flat().map(obstacle => [describeObstacle(obstacle), obstacle])).values()]
  }

  async #askOwnCell (cell: string, reserve: boolean): Promise<readonly StopObstacle[]> {
    const { peers, clock } = this.#options

    return await peers.askObstacles(cell, { reserve, away: [] }, clock.timeout(OWN_CELL_TIMEOUT_MS))
      .catch(() => [obstacleOf('no-answer', cell)])
  }

  /**
   * Returns the sealed segments of which none of these nodes has a copy, although another node should have one. A
   * stream with a single copy can't be read during any restart, whenever it happens.
   */
  async #lastCopies (connected: readonly string[]): Promise<StopObstacle[]> {
    const { self, census, segments, sealedSegments: { held }, peers } = this.#options
    const members = peers.cells()
    const node = hostAmong(members, self)
    const counts = await census.countWithout(node, [...held.streams])
    const obstacles = counts.flatMap(({ stream, name, nodes: copies }) => {
      const elsewhere = copies.filter(({ peerId }) => connected.includes(peerId))
      const onlyHere = held.of(stream).filter(({ number, state }) =>
        state === 'sealed' && number >= segments.firstNeeded(stream) && nodesWith(elsewhere, number).length === 0
      )
      return onlyHere.flatMap(({ segment, number }): StopObstacle[] => {
        const listed = segments.get(segment)
        const holders = listed == null ? [] : segments.holdersOf(listed, members)
        const nodes = holders.filter(holder => hostOf(holder) !== node).map(({ peerId }) => peerId)
        return nodes.length === 0 ? [] : [{ reason: 'last-copy', stream: name, number, nodes }]
      })
    })

    return obstacles.slice(0, LAST_COPIES_MAX)
  }

  /**
   * Returns the segments that would have no majority without a node, as far as this node knows: those that it is master
   * of, or that have no master.
   */
  async #withoutMajority (peer: string, away: readonly string[]): Promise<readonly StopObstacle[]> {
    const { shards, clock, catalog } = this.#options
    const untilMs = clock.nowMs() + CATCH_UP_MS
    const asked = [...shards.owners].filter(owner => isOpen(owner) && owner.shardIndexOf(peer) !== -1).map(owner => ({
      owner,
      end: owner.commitEnd
    }))

    for (;;) {
      const obstacles = asked.flatMap(({ owner, end }): StopObstacle[] => {
        const nodes = isOpen(owner) ? this.#missing(owner, peer, away, end) : undefined
        const stream = catalog.ownNameOf(owner.stream) ?? owner.stream
        return nodes == null ? [] : [{ reason: 'no-majority', stream, number: owner.descriptor.number, nodes }]
      })
      if (obstacles.length === 0 || clock.nowMs() >= untilMs) {
        return obstacles
      }
      await clock.delay(LOOK_EVERY_MS)
    }
  }

  /** Returns the nodes whose shards are missing for a majority without `peer`; undefined if there is a majority. */
  #missing (owner: SegmentOwner, peer: string, away: readonly string[], end: number): string[] | undefined {
    const { peers } = this.#options
    const { descriptor: { shards, settings } } = owner
    // with fewer than three shards every restart causes a pause, whenever it happens
    if (majority(shards.length) === shards.length && shardsWanted(settings, peers.cells()) <= shards.length) {
      return undefined
    }
    if (owner.role !== 'master') {
      // a master that the stopping node can't ask may be about to stop, too
      return owner.isServed && !away.includes(owner.master ?? '') ? undefined : []
    }

    const { lag, end: ownEnd } = owner.status
    const missing = shards.filter(({ peerId }, shard) =>
      peerId !== peer && shard !== owner.self &&
      (owner.lost.has(shard) || !peers.isUp(peerId) || away.includes(peerId) || ownEnd - (lag[shard] ?? Infinity) < end)
    )

    return shards.length - 1 - missing.length >= majority(shards.length)
      ? undefined
      : missing.map(({ peerId }) => peerId)
  }
}

/** Returns true for a shard of a segment that is still written to. */
function isOpen (owner: SegmentOwner): boolean {
  return owner.certificate == null && !owner.hasNext
}

function obstacleOf (reason: 'reserved' | 'no-answer', node: string): StopObstacle {
  return { reason, stream: '', number: 0, nodes: [node] }
}
