/** Ranks nodes as places for a segment, for new streams and for successors alike. Pure. */
import type { CellPlace } from '../base/members.js'
import { hostOf } from '../base/members.js'
import { fromText, sha256, toHex } from '../chain/index.js'
import { zonesApart } from './zones.js'

export interface Candidate extends CellPlace {
  readonly zone: string
  /** bytes that the node can still reserve */
  readonly roomBytes: number
  /** number of open segments that the node masters */
  readonly masterships: number
}

export interface Need {
  /** size of the segment's file in bytes */
  readonly capacity: number
  /** breaks ties: equal nodes come in a different order for each key, so that streams are distributed */
  readonly key: string
}

/**
 * Returns the nodes with enough space, the best first. The zones take turns. Otherwise the most free space decides,
 * then the fewest masterships, and then a hash. Free space is compared by its power of two: otherwise one of two
 * similarly empty disks would get every stream because of a few bytes.
 */
export function rank<C extends Candidate> (candidates: readonly C[], { capacity, key }: Need): C[] {
  const left = candidates
    .filter(({ roomBytes }) => roomBytes >= capacity)
    .map(node => ({ node, room: Math.floor(Math.log2(Math.max(1, node.roomBytes))), tie: tieOf(key, node.peerId) }))
    .sort((a, b) => b.room - a.room || a.node.masterships - b.node.masterships || (a.tie < b.tie ? 1 : -1))
    .map(({ node }) => node)

  return zonesApart(left)
}

/**
 * Selects the shards of many new segments, as if each were placed after the previous one. Returns for each its nodes,
 * the master first; they are fewer than `shards` once too few nodes have space left. The nodes become master in
 * turn, those with the fewest masterships first. So a stream's partitions spread over all nodes as far as space allows,
 * even if one node has far fewer masterships than the others.
 *
 * @param keys - one for each segment, as in {@link Need}
 * @param isEligible - returns true if the segment with this index may be on a candidate
 */
export function assignInTurn<C extends Candidate> (
  candidates: readonly C[],
  keys: readonly string[],
  { capacity, shards }: { readonly capacity: number, readonly shards: number },
  isEligible: (candidate: C, index: number) => boolean = () => true
): C[][] {
  const nodes = candidates.map(node => ({ ...node as Candidate, node, assigned: 0, led: 0 }))
  const ledByHost = new Map<string, number>()
  const ledByAllCells = (cell: Candidate): number => ledByHost.get(hostOf(cell)) ?? 0

  return keys.map((key, index) => {
    const ranked = rank(nodes.filter(({ node }) => isEligible(node, index)), { capacity, key })
    const [master] = ranked.toSorted((a, b) =>
      a.led - b.led || ledByAllCells(a) - ledByAllCells(b) || a.masterships - b.masterships
    )
    if (master == null) {
      return []
    }
    const others = ranked.filter(node => node !== master).sort((a, b) => a.assigned - b.assigned)
    const chosen = [master, ...zonesApart(others, [master])].slice(0, shards)
    master.masterships++
    master.led++
    ledByHost.set(hostOf(master), ledByAllCells(master) + 1)
    for (const node of chosen) {
      node.roomBytes -= capacity
      node.assigned++
    }

    return chosen.map(({ node }) => node)
  })
}

/** Returns the tie-breaker of a node, by rendezvous hashing. */
export function tieOf (key: string, peerId: string): string {
  return toHex(sha256(fromText(`${key} ${peerId}`)))
}
