/**
 * Spreads the shards of a segment over zones, so that the failure of a zone takes as few of them as possible. All nodes
 * without a zone count as one zone. This file does no I/O.
 */

/** A node or a shard. */
export interface Zoned {
  readonly zone: string
}

/** Returns how many of these nodes each zone has. */
export function countByZone (nodes: Iterable<Zoned>): Map<string, number> {
  const counts = new Map<string, number>()
  for (const { zone } of nodes) {
    counts.set(zone, (counts.get(zone) ?? 0) + 1)
  }

  return counts
}

/** Returns the candidates whose zones have the fewest chosen nodes so far. The candidates keep their order. */
export function inEmptiestZones<N extends Zoned> (candidates: readonly N[], chosen: Iterable<Zoned>): N[] {
  const counts = countByZone(chosen)
  const countOf = ({ zone }: Zoned): number => counts.get(zone) ?? 0
  const fewest = Math.min(...candidates.map(countOf))

  return candidates.filter(node => countOf(node) === fewest)
}

/**
 * Sorts nodes so that the zones take turns, and keeps the order otherwise. With three zones, the first five nodes of
 * the result are therefore spread 2 + 2 + 1.
 *
 * @param chosen - the nodes that already have a shard
 */
export function zonesApart<N extends Zoned> (nodes: readonly N[], chosen: readonly Zoned[] = []): N[] {
  const counts = countByZone(chosen)
  const turns = nodes.map(node => {
    const turn = counts.get(node.zone) ?? 0
    counts.set(node.zone, turn + 1)
    return { node, turn }
  })

  return turns.sort((a, b) => a.turn - b.turn).map(({ node }) => node)
}

/** Returns the number of pairs of nodes that share a zone. The lower it is, the better the nodes are spread. */
export function pairsInOneZone (nodes: Iterable<Zoned>): number {
  let pairs = 0
  for (const count of countByZone(nodes).values()) {
    pairs += count * (count - 1) / 2
  }

  return pairs
}

/**
 * Returns true if the same number of shards could be spread over the zones more evenly, by choosing them among the
 * candidates.
 */
export function canSpreadBetter (shards: readonly Zoned[], candidates: readonly Zoned[]): boolean {
  const best = zonesApart(candidates).slice(0, shards.length)

  return best.length === shards.length && pairsInOneZone(best) < pairsInOneZone(shards)
}
