/** Combines the nodes' reports about one node's segments, to find out whether the cluster can do without that node. */
import { majority } from '../../chain/index.js'
import { countNodes } from '../../base/members.js'
import { groupBy } from '../../base/group-by.js'
import type { CellPlace } from '../../base/members.js'
import type { SegmentId, Statement } from '../../chain/index.js'
import type { HeldSegment } from '../../protocols/admin/service.js'

/** A segment that would have too few copies if a certain node were removed. */
export interface NeededSegment {
  readonly segment: SegmentId
  /** the stream's name */
  readonly name: string
  readonly number: number
  /** true if the segment is still being written, and the node has one of its shards */
  readonly isOpen: boolean
  /**
   * the number of remaining nodes that have a complete copy of the segment, or a shard of it while it is open. `wanted`
   * is the number of copies that the remaining nodes should have
   */
  readonly copies: number
  readonly wanted: number
  /** the size of the segment's file in bytes, if the nodes have reported it */
  readonly bytes: number
  /** true if the segment can't be read without the node, or, if it is open, can't be written to */
  readonly isLost: boolean
}

/** A node's statement of the segments that it holds, and its signed form for `readStatement` to verify. */
export interface SignedStatement {
  readonly statement: Statement
  readonly bytes: Uint8Array
}

/** A node's segments, and those that would have too few copies without it. */
export interface Holdings {
  /** number of segments that the node stores or should store */
  readonly segments: number
  /** size of their files */
  readonly bytes: number
  readonly needed: readonly NeededSegment[]
  /**
   * signed statements of the other nodes about their copies of these segments. They are collected while the node drains
   */
  readonly statements: readonly SignedStatement[]
}

/** A segment, with the remaining nodes that report a copy of it. */
export type HeldCopies = HeldSegment & { readonly holders: Set<string> }

export class HoldingsCount {
  readonly #peerId: string
  readonly #remaining: readonly CellPlace[]
  readonly #found = new Map<SegmentId, HeldCopies>()
  /** the sealed segments that the node lacks. Removing the node doesn't reduce their number of copies */
  readonly #lacking = new Set<SegmentId>()
  readonly #reportedByOthers = new Set<SegmentId>()

  /**
   * @param peerId - the cell whose segments are counted
   * @param remaining - the cells that stay in the cluster. Copies in several cells of one node count once
   */
  constructor (peerId: string, remaining: readonly CellPlace[]) {
    this.#peerId = peerId
    this.#remaining = remaining
  }

  /** Adds what the node `reporter` knows about one of the segments. */
  add (reporter: string, held: HeldSegment): void {
    const known = this.#found.get(held.segment) ?? { ...held, holders: new Set<string>() }
    this.#found.set(held.segment, {
      ...known,
      // A node that knows the seal is ahead of the other nodes, so its report wins.
      isOpen: known.isOpen && held.isOpen,
      ...copiesNeeded(known, held),
      bytes: Math.max(known.bytes, held.bytes)
    })
    if (held.isHere && this.#remaining.some(({ peerId }) => peerId === reporter)) {
      known.holders.add(reporter)
    }
    if (held.lacks && reporter === this.#peerId) {
      this.#lacking.add(held.segment)
    }
    if (reporter !== this.#peerId) {
      this.#reportedByOthers.add(held.segment)
    }
  }

  /**
   * Returns the holdings, after all reports were added.
   *
   * @param answering - the remaining nodes that can be asked
   * @param areSigned - count a copy only if its holder signs a statement about it
   * @param sign - collects the statements of the holders of these segments
   */
  async finish (
    answering: readonly string[],
    areSigned: boolean,
    sign: (segments: readonly HeldCopies[]) => Promise<SignedStatement[]>
  ): Promise<Holdings> {
    const found = [...this.#found.values()]
    // The node may have a segment only because the segment's new holders haven't copied it yet. No other node lists
    // such a segment in its report about this node. So all answering nodes are asked whether they have a copy of it.
    const unlisted = found.filter(({ segment, isOpen }) => !isOpen && !this.#reportedByOthers.has(segment))
    for (const { holders } of unlisted) {
      answering.forEach(peer => holders.add(peer))
    }
    const statements = await sign(areSigned ? found : unlisted)

    return {
      segments: found.length,
      bytes: found.reduce((sum, { bytes }) => sum + bytes, 0),
      statements,
      needed: found.flatMap(held => this.#asNeeded(held, areSigned, statements) ?? [])
    }
  }

  /**
   * Describes a segment that still needs the node. Returns undefined if the segment is sealed, and removing the node
   * wouldn't leave it short of copies.
   */
  #asNeeded (held: HeldCopies, areSigned: boolean, statements: readonly SignedStatement[]): NeededSegment | undefined {
    const { segment, name, number, isOpen, shards, bytes, holders } = held
    const hasSigned = (holder: string): boolean =>
      statements.some(({ statement }) => statement.peerId === holder && statement.segments.includes(segment))
    const isReportEnough = isOpen || (!areSigned && this.#reportedByOthers.has(segment))
    const copies = countNodes(
      this.#remaining.filter(({ peerId }) => holders.has(peerId) && (isReportEnough || hasSigned(peerId)))
    )
    const wanted = Math.min(held.copies, countNodes(this.#remaining))
    if (!isOpen && (copies >= wanted || this.#lacking.has(segment))) {
      return undefined
    }

    return {
      segment,
      name,
      number,
      isOpen,
      copies,
      wanted,
      bytes,
      isLost: isOpen ? copies < majority(shards) : copies === 0
    }
  }
}

/** Adds up the holdings of a node's cells. A segment that needs several of them is listed once, with its worst case. */
export function combinedHoldings (cells: readonly Holdings[]): Holdings {
  const bySegment = groupBy(cells.flatMap(({ needed }) => needed), ({ segment }) => segment)

  return {
    segments: cells.reduce((sum, { segments }) => sum + segments, 0),
    bytes: cells.reduce((sum, { bytes }) => sum + bytes, 0),
    statements: cells.flatMap(({ statements }) => statements),
    needed: [...bySegment.values()].map(cases => cases.find(({ isLost }) => isLost) ?? cases[0]!)
  }
}

/**
 * Returns how many copies a segment needs, from two nodes' reports about it. The report that is based on the newer
 * state of the stream wins. If either node reports the segment as trimmed, it needs no copies.
 */
function copiesNeeded (one: HeldSegment, other: HeldSegment): Pick<HeldSegment, 'copies' | 'copiesAsOf'> {
  const isTrimmed = one.copies === 0 || other.copies === 0
  const { copies, copiesAsOf } = (other.copiesAsOf ?? 0) > (one.copiesAsOf ?? 0) ? other : one

  return { copies: isTrimmed ? 0 : copies, copiesAsOf }
}
