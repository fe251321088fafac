/**
 * Decides whether a sealed segment's copy may be deleted. That takes a signed statement from each node that has to
 * store the segment, based on members and assignments that are at least as new as this node's.
 */
import { withTimeout } from '../../base/deadline.js'
import { STATED_MAX } from '../../chain/pb/options.pb.js'
import { attestSegments } from './attest.js'
import { invariant } from '../../base/errors.js'
import type { Height, SegmentId, Statement } from '../../chain/index.js'
import type { Logger } from '../../base/log.js'
import type { ShardPeers } from '../ports.js'
import type { AttestOptions } from './attest.js'

/** A holder may have to verify its copies before it answers. */
const ATTEST_TIMEOUT_MS = 30_000

export type StatementsOptions = AttestOptions & {
  readonly storage: { readonly incarnation: string },
  readonly peers: Pick<ShardPeers, 'attest' | 'cells' | 'incarnationOf' | 'isUp'>,
  readonly log: Logger
}

/** A segment, and the peer ids of the nodes that have to store it. */
export interface DueSegment {
  readonly segment: SegmentId
  readonly holders: readonly string[]
}

/** What a statement rests on. */
type Basis = Pick<Statement, 'incarnation' | 'asOf' | 'catalogEnd'>

export class Statements {
  readonly #options: StatementsOptions
  /** by holder and segment */
  readonly #stated = new Map<string, Basis>()

  private constructor (options: StatementsOptions) {
    this.#options = options
  }

  /** Asks the holders of these segments for their statements. A node that doesn't answer states nothing. */
  static async collect (
    due: readonly DueSegment[],
    options: StatementsOptions,
    signal: AbortSignal
  ): Promise<Statements> {
    const statements = new Statements(options)
    await Promise.all([...new Set(due.flatMap(({ holders }) => holders))].map(async holder => {
      const segments = due.filter(({ holders }) => holders.includes(holder)).map(({ segment }) => segment)
      await statements.#ask(holder, new Set(segments), signal).catch((err: unknown) => {
        options.log('could not get the segments of %s: %e', holder, err)
      })
    }))

    return statements
  }

  /**
   * Returns true if a segment has holders, and each of them has stated that it has the segment. A node that has
   * disconnected since its statement doesn't count, because it may return without data.
   *
   * @param catalogEndMin - how much of the catalog the holders must have read
   */
  areComplete ({ segment, holders }: DueSegment, catalogEndMin: Height = 0): boolean {
    const { self, storage, peers } = this.#options
    invariant(new Set(holders).size === holders.length, () => `a holder of segment ${segment} is counted twice`)

    return holders.length > 0 && holders.every(holder => {
      const basis = this.#stated.get(`${holder} ${segment}`)
      const incarnation = holder === self ? storage.incarnation : peers.incarnationOf(holder)

      return basis != null && basis.incarnation === incarnation && basis.asOf >= peers.membersAsOf() &&
        (basis.catalogEnd ?? 0) >= catalogEndMin
    })
  }

  /** Counts the other members that have stated that they have a segment, whether or not they have to store it. */
  countOthers (segment: SegmentId): number {
    const { self, peers } = this.#options

    return peers.cells().filter(({ peerId }) => peerId !== self && this.#stated.has(`${peerId} ${segment}`)).length
  }

  /** A holder verifies only some segments for each request, so it is asked for as long as it makes progress. */
  async #ask (holder: string, left: Set<SegmentId>, signal: AbortSignal): Promise<void> {
    const { self, storage, peers, clock } = this.#options
    while (left.size > 0 && !signal.aborted && (holder === self || peers.isUp(holder))) {
      const asked = [...left].slice(0, STATED_MAX)
      const { segments, ...basis } = holder === self
        ? { ...await attestSegments(asked, this.#options), incarnation: storage.incarnation }
        : await withTimeout(clock, ATTEST_TIMEOUT_MS, signal, async limit => await peers.attest(holder, asked, limit))
      const stated = segments.filter(segment => left.has(segment))
      stated.forEach(segment => this.#stated.set(`${holder} ${segment}`, basis))
      const answered = stated.length > 0 ? stated : asked
      for (const segment of answered) {
        left.delete(segment)
      }
    }
  }
}
