import type { NodeRow } from '../worker/overview.js'

/** A node, with the sums of its cells. */
export interface WholeNode extends NodeRow {
  readonly cells: readonly NodeRow[]
}

/** Combines the rows of cells into one row for each node. */
export function wholeNodes (rows: readonly NodeRow[]): WholeNode[] {
  return rows.filter(({ host }) => host == null).map(first => {
    const cells = [first, ...rows.filter(({ host }) => host === first.peerId)]
    const sumOf = (value: (cell: NodeRow) => number | undefined): number =>
      cells.reduce((sum, cell) => sum + (value(cell) ?? 0), 0)

    return {
      ...first,
      cells,
      freeBytes: first.freeBytes == null ? undefined : sumOf(({ freeBytes }) => freeBytes),
      masters: sumOf(({ masters }) => masters),
      shards: sumOf(({ shards }) => shards),
      health: first.health && { ...first.health, capacityBytes: sumOf(({ health }) => health?.capacityBytes) }
    }
  })
}
