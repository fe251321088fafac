/**
 * Checks that a retiring cell has handed its segments over. Unlike a removed node, a removed cell loses its files. So
 * only the cell itself is believed about what it has, and about who has to store that now.
 */
import { attestSegments } from '../actors/sealed/attest.js'
import { withTimeout } from '../base/deadline.js'
import { STATED_MAX } from '../chain/pb/options.pb.js'
import type { ShardPeers } from '../actors/ports.js'
import type { AttestOptions } from '../actors/sealed/attest.js'
import type { SegmentId } from '../chain/index.js'
import type { AskHeld, HeldSegment } from '../protocols/admin/service.js'

/** A holder may have to verify its copies before it answers. */
const REQUEST_TIMEOUT_MS = 30_000

export type HandoverOptions = AttestOptions & {
  readonly peers: Pick<ShardPeers, 'attest'> & {
    askHeld(peer: string, asked: AskHeld, signal: AbortSignal): Promise<readonly HeldSegment[]>
  }
}

/**
 * Returns true if the cell has no open shard, and all holders of its sealed segments attest their copies.
 *
 * @throws if the cell or one of the holders doesn't answer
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
    const kept = page.filter(({ lacks, copies }) => !lacks && copies > 0)
    if (kept.some(({ isOpen, dueHolders = [] }) => isOpen || dueHolders.length === 0 || dueHolders.includes(cell))) {
      return false
    }
    for (const holder of new Set(kept.flatMap(({ dueHolders }) => dueHolders!))) {
      const due = kept.filter(({ dueHolders }) => dueHolders!.includes(holder)).map(({ segment }) => segment)
      if (!await attestsAll(holder, due, options, signal)) {
        return false
      }
    }
    after = page.at(-1)?.segment
  } while (after != null)

  return true
}

async function attestsAll (
  holder: string,
  segments: readonly SegmentId[],
  options: HandoverOptions,
  signal: AbortSignal
): Promise<boolean> {
  const { self, peers, clock } = options
  const left = new Set(segments)
  // A holder verifies only some segments for each request, so it is asked as long as it makes progress.
  while (left.size > 0) {
    const asked = [...left].slice(0, STATED_MAX)
    const statement = holder === self
      ? await attestSegments(asked, options)
      : await withTimeout(clock, REQUEST_TIMEOUT_MS, signal, async limit => await peers.attest(holder, asked, limit))
    if (!statement.segments.some(segment => left.has(segment))) {
      return false
    }
    statement.segments.forEach(segment => left.delete(segment))
    signal.throwIfAborted()
  }

  return true
}
