/**
 * Chooses the cells of segments. A segment's shards are in the cells with the same number on their nodes, so that each
 * cell replicates with few others, and its messages and journal writes stay large. This file does no I/O.
 */
import { cellsOf, hostOf } from '../base/members.js'
import { activeMembers, inCell } from './holders.js'
import type { PlacementMember } from './holders.js'
import type { Candidate } from './rank.js'

/**
 * Returns the choices for new streams, each of which is a list with one cell of every node. The cells with the fewest
 * streams come first. A choice is left out if it would give a stream fewer working shards than another one.
 *
 * @param up - the active cells that have reported their free space
 */
export function cellChoices<M extends PlacementMember> (
  members: readonly M[],
  up: readonly Candidate[],
  { capacity, shards }: { readonly capacity: number, readonly shards: number }
): M[][] {
  const length = 1 + Math.max(0, ...activeMembers(members).map(({ cell = 0 }) => cell))
  const choices = Array.from({ length }, (_, number) => {
    const cells = inCell(members, number)
    const answering = up.filter(({ peerId }) => cells.some(cell => cell.peerId === peerId))

    return {
      cells,
      working: Math.min(shards, answering.filter(({ roomBytes }) => roomBytes >= capacity).length),
      streams: answering.reduce((sum, { masterships }) => sum + masterships, 0)
    }
  })
  const most = Math.max(...choices.map(({ working }) => working))

  return choices.filter(({ working }) => working === most).sort((a, b) => a.streams - b.streams).map(({ cells }) =>
    cells
  )
}

/**
 * Returns an active cell of a member's node; undefined if the node is leaving, or the peer is no member.
 *
 * @param number - of the cell, counted in a circle. By default, the result is the member itself unless it retires
 */
export function cellOfSameNode<M extends PlacementMember> (
  members: readonly M[],
  peer: string,
  number?: number
): M | undefined {
  const member = members.find(({ peerId }) => peerId === peer)

  return member && inCell(cellsOf(members, hostOf(member)), number ?? member.cell ?? 0, number == null ? [peer] : [])[0]
}
