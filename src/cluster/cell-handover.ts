/**
 * Checks that a retiring cell has handed its segments over. Unlike a removed node, a removed cell loses its files. So
 * only the cell itself is believed about what it has, and about who has to store that now.
 */
import { Statements } from '../actors/sealed/statements.js'
import { withTimeout } from '../base/deadline.js'
import type { StatementsOptions } from '../actors/sealed/statements.js'
import type { SegmentId } from '../chain/index.js'
import type { AskHeld, HeldSegment } from '../protocols/admin/service.js'

const REQUEST_TIMEOUT_MS = 30_000

export type HandoverOptions = StatementsOptions & {
  readonly peers: {
    askHeld(peer: string, asked: AskHeld, signal: AbortSignal): Promise<readonly HeldSegment[]>
  }
}

/**
 * Returns true if the cell has no open shard, and all holders of its sealed segments attest their copies.
 *
 * @throws if the cell doesn't answer
 */
export async function hasHandedOver (cell: string, options: HandoverOptions, signal: AbortSignal): Promise<boolean> {
  const { peers, clock } = options
  let after: SegmentId | undefined
  do {
    const asked = { peer: cell, after }
    const page = await withTimeout(
      clock,
      REQUEST_TIMEOUT_MS,
      signal,
      async limit => await peers.askHeld(cell, asked, limit)
    )
    if (page.some(({ handover }) => handover != null)) {
      return false
    }
    const kept = page.filter(({ lacks, copies }) => !lacks && copies > 0)
    const due = kept.map(({ segment, dueHolders = [] }) => ({ segment, holders: dueHolders }))
    if (kept.some(({ isOpen }) => isOpen) || due.some(({ holders }) => holders.includes(cell))) {
      return false
    }
    const statements = await Statements.collect(due, options, signal)
    if (!due.every(segment => statements.areComplete(segment))) {
      return false
    }
    after = page.at(-1)?.segment
  } while (after != null)

  return true
}
