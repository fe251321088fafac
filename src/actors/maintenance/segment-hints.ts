/**
 * Asks other nodes for their lists of a stream's segments, and combines the answers. The result is only a hint: nothing
 * in it is verified here.
 */
import { withTimeout } from '../../base/deadline.js'
import { decodeDescriptor } from '../../chain/index.js'
import { StreamNotFoundError, StreamUnavailableError } from '../../base/errors.js'
import { activeMembers, byNode, hasCells } from '../../placement/holders.js'
import type { Clock } from '../../base/clock.js'
import type { Descriptor, SegmentId, Shard, StreamId } from '../../chain/index.js'
import type { LookupAnswer } from '../../protocols/directory/service.js'
import type { ShardPeers } from '../ports.js'

/**
 * maximum number of segments in one answer of a node. `LIST_MAX` is the maximum for all of its answers about a stream
 * together, which limits such a list to some ten megabytes of memory
 */
const PAGE_SEGMENTS = 1024
const LIST_MAX = 65_536
/**
 * maximum number of nodes that are asked for their lists of a stream's segments. If the cluster has more nodes, the
 * requests alternate between random nodes and the nodes that the last answer has named as holders of the stream's
 * newest segment
 */
const ASKED_MAX = 5
const LOOKUP_TIMEOUT_MS = 5_000

/** A segment in a node's list, with the nodes that can prove its descriptor. */
export interface Hint {
  readonly segment: SegmentId
  /** peer ids of the nodes that should have the segment, leaving out those that are no longer members of the cluster */
  readonly holders: readonly string[]
}

export interface Hints {
  /** the segments that different nodes list, by number */
  readonly byNumber: Map<number, Hint[]>
  /** the number of the first segment that isn't trimmed; the highest that any node has reported */
  readonly keptFrom: number
  /** the descriptor of the newest segment that any node has reported */
  readonly newest?: Descriptor | undefined
  /**
   * the segment number below which the list is complete, according to a majority of the nodes that were asked. It is
   * undefined unless all of these nodes have given a usable answer
   */
  readonly end?: number
  /** true if another check would find the same, although members are leaving: none of them has the open segment */
  readonly isSettled?: boolean
}

/** The combined lists of all nodes. */
interface CombinedList {
  readonly members: readonly string[]
  readonly byNumber: Map<number, Hint[]>
  keptFrom: number
  newest?: Descriptor | undefined
  /** peer ids of the newest segment's shards, according to the last node that listed it */
  holders: readonly string[]
  /** peer ids of the newest segment's shards, according to any node */
  readonly everyHolder: Set<string>
  /** the peers that have a shard of the newest segment, and have listed all earlier segments */
  readonly complete: Set<string>
  /** true if a node has reported that the stream is locked */
  isLocked: boolean
}

export interface SegmentHintsOptions {
  /** peer id of this node */
  readonly self: string
  readonly peers: Pick<ShardPeers, 'cells' | 'membersAsOf' | 'isUp' | 'lookup'>
  readonly clock: Clock
  readonly signal: AbortSignal
  /** called for each segment that a node lists as still open */
  readonly onOpen: (stream: StreamId, segment: SegmentId, shards: readonly Shard[]) => void
}

export class SegmentHints {
  readonly #options: SegmentHintsOptions

  constructor (options: SegmentHintsOptions) {
    this.#options = options
  }

  /** Collects the connected nodes' lists of a stream's segments, beginning with the segment number `from`. */
  async collect (stream: StreamId, from: number): Promise<Hints> {
    const { self, peers, clock } = this.#options
    const members = peers.cells().map(({ peerId }) => peerId)
    const listed: CombinedList = {
      members,
      byNumber: new Map(),
      keptFrom: 0,
      holders: [],
      everyHolder: new Set(),
      complete: new Set(),
      isLocked: false
    }
    if (hasCells(peers.cells())) {
      return await this.#collectByNode(stream, from, listed)
    }
    const others = members.filter(peer => peer !== self)
    const isMany = others.length > ASKED_MAX
    // A large cluster has more nodes than are asked, so each call begins with a random node.
    const first = isMany ? Math.floor(clock.random() * others.length) : 0
    const left = new Set([...others.slice(first), ...others.slice(0, first)].filter(peer => peers.isUp(peer)))
    const ends: number[] = []
    let unaware = 0
    let failure: unknown = new StreamUnavailableError(stream)

    for (let asked = 0; asked < ASKED_MAX && left.size > 0; asked++) {
      const peer = (isMany && asked % 2 === 1 ? listed.holders.find(peer => left.has(peer)) : undefined) ??
        [...left][0]!
      left.delete(peer)
      try {
        const end = await this.#list(peer, stream, from, listed)
        if (end != null) {
          ends.push(end)
        }
      } catch (err) {
        failure = err
        if (err instanceof StreamUnavailableError) {
          unaware++
        }
      }
    }
    if (ends.length === 0 && others.length > 0) {
      throw failure
    }
    if (listed.isLocked) {
      // No master announces a locked stream, so the nodes that don't know it never will. Their lists count as empty.
      ends.push(...Array.from({ length: unaware }, () => from))
    }

    const isWhole = ends.length === Math.min(others.length, ASKED_MAX)

    return { ...listed, end: isWhole ? ends.sort((a, b) => a - b)[(ends.length - 1) >> 1] : undefined }
  }

  /**
   * Does the work of `collect` in a cluster with cells. A node's list is that of all its cells together, and counts
   * once. This node's other cells are always asked, because a retiring cell hands its segments to them.
   */
  async #collectByNode (stream: StreamId, from: number, listed: CombinedList): Promise<Hints> {
    const { self, peers, clock } = this.#options
    const nodes = byNode(peers.cells()).map(cells => cells.map(({ peerId }) => peerId))
    const siblings = nodes.filter(cells => cells.includes(self)).flat().filter(peer => peer !== self)
    const others = nodes.filter(cells => !cells.includes(self))
    const first = Math.floor(clock.random() * others.length)
    const left = [...others.slice(first), ...others.slice(0, first)].filter(cells =>
      cells.some(peer => peers.isUp(peer))
    )
    const ends: Array<number | undefined> = []
    while (ends.length < ASKED_MAX && left.length > 0) {
      const holding = left.findIndex(cells => cells.some(peer => listed.holders.includes(peer)))
      const [cells] = left.splice(ends.length % 2 === 1 ? Math.max(0, holding) : 0, 1)
      ends.push(await this.#listOfNode(cells!, stream, from, listed))
    }
    const ownEnd = await this.#listOfNode(siblings, stream, from, listed)
    const known = ends.filter(end => end != null).sort((a, b) => a - b)
    if (listed.everyHolder.size === 0 && others.length > 0) {
      throw new StreamUnavailableError(stream)
    }
    if (ownEnd == null || known.length < Math.min(others.length, ASKED_MAX)) {
      return listed
    }

    const staying = activeMembers(peers.cells()).filter(({ isLost }) => isLost !== true).map(({ peerId }) => peerId)
    const isSettled = (others.length <= ASKED_MAX || listed.complete.size > 1) &&
      [...listed.everyHolder].every(peer => staying.includes(peer))

    return { ...listed, end: known[(known.length - 1) >> 1] ?? ownEnd, isSettled }
  }

  /**
   * Like `#list`, for the cells of one node. It resolves with undefined if a cell doesn't answer. Usually the cell with
   * the open segment knows the whole stream, and then the remaining cells aren't asked.
   */
  async #listOfNode (
    cells: readonly string[],
    stream: StreamId,
    from: number,
    listed: CombinedList
  ): Promise<number | undefined> {
    const left = new Set(cells.filter(peer => this.#options.peers.isUp(peer)))
    const ends: number[] = []
    while (left.size > 0) {
      const peer = listed.holders.find(holder => left.has(holder)) ?? [...left][0]!
      left.delete(peer)
      // A cell that has never heard of the stream reports it as unavailable.
      const end = await this.#list(peer, stream, from, listed)
        .catch((err: unknown) => err instanceof StreamUnavailableError ? from : undefined)
      if (listed.complete.has(peer)) {
        return end
      }
      if (end != null) {
        ends.push(end)
      }
    }

    return ends.length === cells.length ? Math.max(from, ...ends) : undefined
  }

  /**
   * Adds one node's list of a stream's segments to `listed`. Resolves with the number after the node's last sealed
   * segment. It resolves with undefined if that node has an older list of members than this node, because it may then
   * not know which nodes should hold the segments now.
   */
  async #list (peer: string, stream: StreamId, from: number, listed: CombinedList): Promise<number | undefined> {
    const { clock, peers } = this.#options
    const { members, byNumber } = listed
    const asOf = peers.membersAsOf()
    let isOlder = false
    let next = from
    let count = 0

    while (count < LIST_MAX) {
      let answer: LookupAnswer
      try {
        answer = await withTimeout(
          clock,
          LOOKUP_TIMEOUT_MS,
          this.#options.signal,
          async signal => await peers.lookup(peer, { key: { stream }, fromNumber: next, limit: PAGE_SEGMENTS }, signal)
        )
      } catch (err) {
        if (err instanceof StreamNotFoundError) {
          break
        }
        throw err
      }

      isOlder ||= (answer.membersAsOf ?? asOf) < asOf
      listed.isLocked ||= answer.locked
      const descriptor = answer.descriptorBytes && decodeDescriptor(answer.descriptorBytes)
      listed.keptFrom = Math.max(listed.keptFrom, descriptor?.firstKept?.number ?? 0)
      if (descriptor != null && descriptor.number >= (listed.newest?.number ?? 0)) {
        listed.newest = descriptor
      }
      listed.holders = answer.tail.shards.map(({ peerId }) => peerId)
      listed.holders.forEach(holder => listed.everyHolder.add(holder))
      const before = next
      for (const { segment, number, shards, sealed } of answer.segments) {
        // The list must be in ascending order, so that a node can't name more than one segment for a number.
        if (number < next || count === LIST_MAX) {
          break
        }
        count++
        if (!sealed) {
          this.#options.onOpen(stream, segment, shards)
          break
        }
        const known = byNumber.get(number) ?? []
        const same = known.find(hint => hint.segment === segment)
        const holders = members.filter(member =>
          same?.holders.includes(member) === true || shards.some(shard => shard.peerId === member)
        )
        // The holders that different nodes name are combined, because a node that knows a segment only from
        // announcements names its original shards, and not its current holders.
        byNumber.set(number, [...known.filter(hint => hint !== same), { segment, holders }])
        next = number + 1
      }
      const start = Math.max(from, descriptor?.firstKept?.number ?? 0)
      if (listed.holders.includes(peer) && count > answer.tail.number - start) {
        listed.complete.add(peer)
      }
      if (next === before || answer.segments.length < PAGE_SEGMENTS) {
        break
      }
    }

    return isOlder ? undefined : next
  }
}
