/**
 * The cluster's members, as all layers below `src/cluster/` read them. Members join and leave while a node runs: read
 * them each time or subscribe, and keep no copy.
 *
 * A member is a cell: one process of a node. Most nodes have a single cell. The cells of a node share a machine, so
 * they fail together, and one attacker controls all of them. Whatever counts votes or copies must count nodes.
 */
import { InvalidArgumentError } from './errors.js'

/** maximum number of a node's cells, including the first one */
export const CELLS_MAX = 16

/** A member's place in its node. */
export interface CellPlace {
  readonly peerId: string
  /** peer id of its node, which is that of the node's first cell @default it is a first cell itself */
  readonly host?: string | undefined
  /** its number among the cells of its node @default 0 */
  readonly cell?: number | undefined
}

export interface Member extends CellPlace {
  /** the last incarnation reported for its data directory: 32 hex digits */
  readonly incarnation: string
  /** failure domain; shards are spread over zones */
  readonly zone: string
  /** multiaddrs with the peer id: hints */
  readonly addresses: readonly string[]
  /** the node gets no new shards, and its shards move to other nodes @default false */
  readonly isDraining?: boolean
  /** the node has been unreachable for long: other nodes hold its shards @default false */
  readonly isLost?: boolean
  /** for a first cell: the peer ids of its node's removed cells, whose sealed segments stay on the node */
  readonly formerCells?: readonly string[]
}

export interface Members {
  has(peerId: string): boolean
  /** every cell of every node, including this one; the same array until something changes */
  cells(): readonly Member[]
  /** the first cell of each node, which stands for the node; the same array until something changes */
  nodes(): readonly Member[]
  /**
   * height in the catalog after the last change that affects which nodes hold what: a node that has read up to there
   * has this list or a later one
   */
  readonly asOf: number
  /** empty for a peer that isn't a member */
  addressesOf(peerId: string): readonly string[]
  /** undefined for a peer that isn't a member */
  zoneOf(peerId: string): string | undefined
  /** Calls back after each change, once it is fully applied. The returned function unsubscribes. */
  onChange(listener: () => void): () => void
}

/** Returns the peer id of a member's node. */
export function hostOf ({ host, peerId }: CellPlace): string {
  return host ?? peerId
}

/** Returns the peer id of the node to which a present or removed cell belongs. Any other peer stands for itself. */
export function hostAmong (cells: ReadonlyArray<CellPlace & Pick<Member, 'formerCells'>>, peer: string): string {
  const member = cells.find(({ peerId, formerCells }) => peerId === peer || formerCells?.includes(peer) === true)

  return member == null ? peer : hostOf(member)
}

/** Returns the first cells, each of which stands for its node. */
export function nodesOf<M extends CellPlace> (cells: Iterable<M>): M[] {
  return [...cells].filter(({ host }) => host == null)
}

/** Returns the cells of a node, including the first one, ordered by their numbers. */
export function cellsOf<M extends CellPlace> (cells: Iterable<M>, node: string): M[] {
  return [...cells].filter(member => hostOf(member) === node).sort((a, b) => (a.cell ?? 0) - (b.cell ?? 0))
}

/** Returns the number of different nodes to which these cells belong. */
export function countNodes (cells: readonly CellPlace[]): number {
  return new Set(cells.map(hostOf)).size
}

/** Returns the error for an operation on whole nodes that was given a further cell. */
export function notWholeNode (cell: string, node: string): InvalidArgumentError {
  return new InvalidArgumentError(
    `${cell} is only a cell of the node ${node}. Name that node, or restart it with another number of --cells`
  )
}
