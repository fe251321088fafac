/** Lets other nodes search the segments that this node can't. Most nodes of one set have to return the same records. */
import { withTimeout } from '../../../../base/deadline.js'
import { BusyError, CatenaryError, SearchTooLongError, UnknownSegmentError } from '../../../../base/errors.js'
import { TransferAwareClock } from '../../../../base/slow-transfers.js'
import { majority } from '../../../../chain/index.js'
import { retryAfterOf } from '../../../../client/routing/attempts.js'
import { areOnSameNodes } from '../../../../placement/holders.js'
import { FIND } from '../../../../protocols/find/calls.js'
import { fingerprintOf } from '../../../../protocols/find/service.js'
import { isArchiveFailure } from './archive-loads.js'
import { INDEXING_RETRY_MS } from './key-indexer.js'
import type { ShardPeers } from '../../../../actors/ports.js'
import type { ListedSegment, SegmentList } from '../../../../actors/sealed/segment-list.js'
import type { Clock } from '../../../../base/clock.js'
import type { Members } from '../../../../base/members.js'
import type { Height, StreamId } from '../../../../chain/index.js'
import type { CoreClient } from '../../../../client/core-client.js'
import type { FindAnswer, FindRequest } from '../../../../protocols/find/service.js'
import type { KeptIndexes } from './kept-indexes.js'

/** how long a search waits for other nodes, in ms. That is shorter than the time that a client waits for its answer */
export const FORWARD_TIMEOUT_MS = 3_000
/**
 * If the nodes that should store a segment don't have it yet, the search also asks the shards of the stream's newest
 * segments. This constant says how many of the newest segments are used.
 */
const RECENT_SEGMENTS = 4
/** how many sets of a stream's former shards are asked for the index of an archived segment */
const FORMER_SETS_MAX = 3

export interface ForwardedSearchOptions {
  /** peer id of this node */
  readonly self: string
  readonly keptIndexes: Pick<KeptIndexes, 'failureOf'>
  readonly segments: Pick<SegmentList, 'of' | 'holdersOf' | 'isArchived'>
  readonly members: Pick<Members, 'cells' | 'has'>
  readonly peers: Pick<ShardPeers, 'isUp'>
  /** the node's own client */
  readonly client: Pick<CoreClient, 'context'>
  readonly clock: Clock
}

type ForwardedQuery = Pick<FindRequest, 'stream' | 'selector' | 'from' | 'limit' | 'newestFirst'> & {
  readonly to: Height
}

type NodeSet = ReadonlyArray<{ readonly peerId: string }>

export class ForwardedSearch {
  readonly #options: ForwardedSearchOptions
  /** the results of `lastOnFormerNodes`, by the newest segment of each stream */
  readonly #moves = new WeakMap<ListedSegment, readonly ListedSegment[]>()

  constructor (options: ForwardedSearchOptions) {
    this.#options = options
  }

  /**
   * Returns the sets of other nodes that may have a segment, in the order in which they are asked. The first set has
   * the nodes that should hold the segment. While the segment is still being copied to them, it may only be on its
   * original shards, or on the nodes that the stream was assigned to before.
   *
   * @param isForwarded - true if another node has sent the search, which is never forwarded again
   * @throws {UnknownSegmentError} if no other node may be asked; for an archived segment, why its index is missing
   */
  holdersOf (listed: ListedSegment, isForwarded: boolean): string[][] {
    const { segments, keptIndexes, self } = this.#options
    const { stream } = listed
    const isArchived = segments.isArchived(stream, listed.number)
    const sets = (isArchived ? this.#keepersOf(listed) : this.#storersOf(listed))
      .map(nodes => nodes.map(({ peerId }) => peerId).filter(peerId => peerId !== self).sort())
      .filter(peers => peers.length > 0)
    if (isForwarded || sets.length === 0) {
      throw isArchived
        ? keptIndexes.failureOf(stream) ?? stillBuilding(stream)
        : new UnknownSegmentError(listed.segment)
    }

    return [...new Map(sets.map(peers => [peers.join(), peers])).values()]
  }

  /**
   * Asks the sets of `holdersOf`, one after the other, and returns the first answer on which a majority of a set
   * agrees.
   *
   * @throws the error of the first set, unless the archive has failed, which is then the cause
   */
  async find (query: ForwardedQuery, sets: readonly string[][]): Promise<FindAnswer> {
    const failures: CatenaryError[] = []
    for (const holders of sets) {
      const found = await this.#atMajority(query, holders)
      if (!(found instanceof CatenaryError)) {
        return found
      }
      if (found instanceof SearchTooLongError) {
        throw found
      }
      failures.push(found)
    }

    throw failures.find(isArchiveFailure) ?? failures[0]!
  }

  #storersOf (listed: ListedSegment): NodeSet[] {
    const { members, segments } = this.#options
    const recent = segments.of(listed.stream).slice(-RECENT_SEGMENTS).filter(({ number }) => number > listed.number)

    return [segments.holdersOf(listed, members.cells()), listed.shards, ...recent.map(({ shards }) => shards)]
  }

  /**
   * Returns the sets of nodes that may have an archived segment's index. The shards of the newest segment have it, and
   * the former shards keep it until the new ones have built it.
   */
  #keepersOf (listed: ListedSegment): NodeSet[] {
    const { members, segments } = this.#options
    const list = segments.of(listed.stream)
    const newest = list.at(-1) ?? listed
    const moves = this.#moves.get(newest) ?? lastOnFormerNodes(list)
    this.#moves.set(newest, moves)
    const former = moves
      .filter(({ number }) => number >= listed.number)
      .map(({ shards }) => shards)
      .filter(shards => shards.filter(({ peerId }) => members.has(peerId)).length >= majority(shards.length))

    return [newest.shards, segments.holdersOf(newest, members.cells()), ...former]
  }

  /**
   * Sends a query to the nodes in `holders`, and returns the answer on which a majority of them agrees. Without such a
   * majority, it returns the archive's error if that has failed the holders, the error of a search that takes too long,
   * and otherwise a `BusyError`.
   */
  async #atMajority (query: ForwardedQuery, holders: readonly string[]): Promise<FindAnswer | CatenaryError> {
    const { client: { context: { connector, metadata, votes } }, peers, clock } = this.#options
    const { stream, selector, from, to, limit, newestFirst } = query
    const request = {
      stream,
      selector,
      from,
      to,
      limit,
      newestFirst,
      fresh: false,
      isForwarded: true
    }
    const answers = new Map<string, FindAnswer>()
    const { answer, failures } = await withTimeout(
      new TransferAwareClock(clock),
      FORWARD_TIMEOUT_MS,
      undefined,
      async signal =>
        await votes.take({
          shards: holders.map(peerId => ({ peerId })),
          ask: async peerId => {
            // Waiting for a silent node would leave no time for the next set.
            if (!peers.isUp(peerId)) {
              throw new BusyError(`Node ${peerId} is down`)
            }
            const found = await connector.dialer(FIND).find(metadata.peer(peerId), request, signal)
            if (found.horizon > from) {
              throw new BusyError(`Stream ${stream} was trimmed`)
            }
            const fingerprint = fingerprintOf(found)
            // Of the nodes that agree, the lowest figure counts, so that one node can't use up a client's quota.
            const examinedBytes = Math.min(found.examinedBytes, answers.get(fingerprint)?.examinedBytes ?? Infinity)
            answers.set(fingerprint, { ...found, examinedBytes })
            return fingerprint
          },
          signal
        })
    )
    if (answer == null) {
      const causes = [...failures.values()]
      const reported = [...failures].filter(([peerId]) => peers.isUp(peerId)).map(([, err]) => err)
      const cause = reported[0] ?? causes[0]
      if (isArchiveFailure(cause) && reported.every(isArchiveFailure)) {
        return cause
      }
      const tooLong = causes.find(err => err instanceof SearchTooLongError)
      if (tooLong != null) {
        return tooLong
      }
      const reason = cause instanceof Error ? `: ${cause instanceof BusyError ? cause.reason : cause.message}` : ''
      return new BusyError(
        `Too few holders of the heights ${from} to ${to - 1} of ${stream} agree${reason}`,
        retryAfterOf(causes)
      )
    }

    return answers.get(answer)!
  }
}

/** Returns the last segment before each of a stream's latest moves to other nodes, the newest first. */
function lastOnFormerNodes (list: readonly ListedSegment[]): ListedSegment[] {
  const found: ListedSegment[] = []
  for (let at = list.length - 2; at >= 0 && found.length < FORMER_SETS_MAX; at--) {
    if (!areOnSameNodes(list[at]!.shards, list[at + 1]!.shards)) {
      found.push(list[at]!)
    }
  }

  return found
}

function stillBuilding (stream: StreamId): BusyError {
  return new BusyError(`The key indexes of stream ${stream} are being built from the archive`, INDEXING_RETRY_MS)
}
