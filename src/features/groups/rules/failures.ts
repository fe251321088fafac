/**
 * Decides what happens to blocks that fail, or that a member gives back.
 *
 * A failed block is delivered again after a delay that doubles with each failure. After `maxDeliveries` failures it
 * becomes a dead letter. That alone would be harmful during an outage: if the handler's database is down, every block
 * fails, and the whole stream would turn into dead letters.
 *
 * So the group counts the different blocks that have failed since the last success. At `FAILED_IN_ROW_MAX`, it assumes
 * an outage, and is suspended. Those of the failed blocks that have become dead letters will be delivered again,
 * because the outage may have made them fail. From time to time, the group leases a single block, the probe. Failures
 * don't count during a suspension, and the first acknowledgement ends it.
 *
 * In an ordered group, a suspension can also have another cause: all blocks that may be delivered are bad, and hold up
 * the good blocks behind them. To find that out, the group sets aside a probe that has failed too often as a dead
 * letter, and tries the next block of its key. If that block succeeds, the dead letter was bad. If it fails too, the
 * dead letter comes back.
 */
import { FAILED_IN_ROW_MAX } from './group-state.js'
import { joined, runsOf } from '../../../chain/heights.js'
import { NO_KEY } from './key-index.js'
import { DEAD_LETTERS_FULL } from './reasons.js'
import { partOf } from './span-list.js'
import { blocksWhere, groupedBy, put } from './work.js'
import { DEAD_LETTERS_MAX, DEAD_LETTER_REASON_LENGTH_MAX } from '../../../chain/pb/options.pb.js'
import type { Height } from '../../../chain/index.js'
import type { GroupState } from './group-state.js'
import type { Span } from './span-list.js'
import type { GroupCommand, KeyedDeadLetter } from './types.js'
import type { Work } from './work.js'

const FAILURE_DELAY_MS = 1_000
const FAILURE_DELAY_MS_MAX = 5 * 60_000
/**
 * A suspended group waits this long, in ms, before it leases a single block as a test (the probe). The pause doubles
 * with each probe that fails, up to `PROBE_DELAY_MS_MAX`.
 */
const PROBE_DELAY_MS = 1_000
const PROBE_DELAY_MS_MAX = 10_000

export function giveBack (
  work: Work,
  spans: readonly Span[],
  how: Omit<Extract<GroupCommand, { type: 'released' }>, 'type' | 'runs'>
): void {
  if (spans.length > 0) {
    put(work, { type: 'released', runs: joined(spans), ...how })
  }
}

/** Gives blocks back without counting a failure. Blocks that are suspected of crashing a member remain suspects. */
export function giveBackAsTheyAre (work: Work, spans: readonly Span[], delayMs: number): void {
  for (const [most, alike] of groupedBy(spans, ({ most }) => most)) {
    giveBack(work, alike, { failed: false, delayMs, most })
  }
}

/**
 * Counts a failure of each block, and turns those that have failed `maxDeliveries` times into dead letters. A suspended
 * group assumes an outage, which makes every block fail, so failures don't count then. There is one exception. The
 * failure of a probe (the single block that a suspended group tries) counts if the probe may be keeping the later
 * blocks of its key waiting: see `mayHoldUpKey`.
 */
export function fail (
  work: Work,
  spans: readonly Span[],
  { delayMs, most, reason }: { readonly delayMs?: number, readonly most: number, readonly reason: string }
): void {
  if (spans.length === 0) {
    return // The member has repeated its report, or has lost the blocks meanwhile.
  }
  const { state } = work
  const { settings: { maxDeliveries } } = state
  // In a group without `maxDeliveries`, a handler that chooses the delay is only postponing the blocks. That is no sign
  // of an outage.
  const isPostponed = delayMs != null && maxDeliveries === 0
  if (state.suspension != null && !isPostponed) {
    const isSingle = isProbe(state, spans)
    const [{ from, failures }] = spans as [Span]
    if (
      isSingle && state.suspension.setAside == null && maxDeliveries > 0 && failures >= maxDeliveries &&
      state.deadLetters.size < DEAD_LETTERS_MAX
    ) {
      moveToDeadLetters(work, from, failures, reason, true)
      return
    }
    // These blocks are delayed until the next probe (the single block that a suspended group tries) is due. A different
    // block, which has waited longer, then becomes the next probe.
    giveBack(work, spans, {
      failed: isSingle && state.suspension.setAside == null && mayHoldUpKey(state, spans[0]!),
      delayMs: delayMs ?? (isSingle ? nextDelayMs(state) : state.suspension.delayMs),
      most
    })
    if (isSingle) {
      suspendLonger(work, reason)
    }
    return
  }
  const isNextOfKey = followsDeadLetter(state, spans)
  for (const [before, alike] of groupedBy(spans, ({ failures }) => failures)) {
    const failures = before + 1
    const left = maxDeliveries > 0 && failures >= maxDeliveries && !isNextOfKey ? giveUp(work, alike, reason) : alike
    giveBack(work, left, {
      failed: true,
      delayMs: delayMs ?? Math.min(FAILURE_DELAY_MS_MAX, FAILURE_DELAY_MS * 2 ** Math.min(30, failures - 1)),
      most,
      isPostponed
    })
  }
  if (isNextOfKey || state.failedInRow.size === FAILED_IN_ROW_MAX) {
    restore(work, state.doubtfulDeadLetters)
    put(work, { type: 'suspended', reason: shortened(reason), delayMs: PROBE_DELAY_MS })
  }
}

/**
 * Returns true if the group has order `key`, and the block failed before the group was suspended, but hasn't been a
 * dead letter yet. If the first block of every key is bad, nothing can succeed until one of them becomes a dead letter.
 * So the failures of such a block still count during the suspension.
 */
export function mayHoldUpKey ({ settings: { order, maxDeliveries } }: GroupState, { failures }: Span): boolean {
  return order === 'key' && failures > 0 && failures <= maxDeliveries
}

/**
 * Returns true if one of these blocks follows a dead letter of its key, and nothing has succeeded since that letter
 * failed. Two failures in a row of the same key suggest an outage. The group has to react now, because once the next
 * block of the key is done, delivering the dead letter again would break the key's order.
 */
function followsDeadLetter (state: GroupState, spans: readonly Span[]): boolean {
  if (state.settings.order === 'any' || state.failedInRow.size === 0) {
    return false
  }
  const keys = new Set(state.doubtfulDeadLetters.map(letter => state.keyOfDeadLetter(letter)))
  keys.delete(NO_KEY)

  return keys.size > 0 && blocksWhere(spans, (span, height) => keys.has(state.keyOf(span, height))).length > 0
}

/**
 * Delivers dead letters once more. A letter is left out if a member holds records of its key, because that member may
 * already have handled later records.
 */
export function restore (work: Work, deadLetters: readonly KeyedDeadLetter[]): void {
  const { state } = work
  const heights = deadLetters.filter(letter => state.holderOf(state.keyOfDeadLetter(letter)) == null).map((
    { height }
  ) => height)
  if (heights.length > 0) {
    put(work, { type: 'restored', runs: runsOf(heights.sort((a, b) => a - b)) })
  }
}

/** Returns true if the blocks include the probe: the single block that a suspended group tries. */
export function isProbe ({ suspension }: GroupState, spans: readonly Span[]): boolean {
  return suspension != null && spans.some(({ lease }) => lease > suspension.lease)
}

/**
 * Continues the suspension after the probe has failed. The previous probe may have been set aside as a dead letter.
 * Blocks still fail without that dead letter, so it wasn't the cause of the failures, and it is delivered again.
 */
export function suspendLonger (work: Work, reason: string): void {
  const { suspension, deadLetters } = work.state
  const letter = deadLetters.get(suspension?.setAside ?? -1)
  restore(work, letter == null ? [] : [letter])
  put(work, { type: 'suspended', reason: shortened(reason), delayMs: nextDelayMs(work.state) })
}

function shortened (reason: string): string {
  return reason.slice(0, DEAD_LETTER_REASON_LENGTH_MAX).toWellFormed()
}

/**
 * Returns the pause before the next probe, which is usually twice the previous pause. In order `key`, the pause stays
 * the same if the last probe was a block that was tried for the first time, because each key may have a bad block of
 * its own.
 */
function nextDelayMs ({ suspension, settings, isProbeNew }: GroupState): number {
  const { delayMs } = suspension!

  return settings.order === 'key' && isProbeNew ? delayMs : Math.min(PROBE_DELAY_MS_MAX, 2 * delayMs)
}

/**
 * Turns blocks that have failed too often into dead letters, and returns the blocks that remain. It stops when the
 * group has no room for more dead letters. It also stops at a block whose failure brings the number of different blocks
 * that have failed in a row to `FAILED_IN_ROW_MAX`, because the group is then about to assume an outage.
 */
function giveUp (work: Work, spans: readonly Span[], reason: string): Span[] {
  const { state: { failedInRow, settings: { maxDeliveries } } } = work
  for (const [index, span] of spans.entries()) {
    for (let height = span.from; height < span.to; height++) {
      const isLastOfRow = span.failures < maxDeliveries && failedInRow.size >= FAILED_IN_ROW_MAX - 1 &&
        !failedInRow.has(height)
      if (isLastOfRow || pauseIfFull(work)) {
        return [partOf(span, height, span.to), ...spans.slice(index + 1)]
      }
      moveToDeadLetters(work, height, span.failures, reason, true)
    }
  }

  return []
}

/** Turns blocks that a handler has rejected into dead letters. Returns the blocks for which the group has no room. */
export function moveAllToDeadLetters (work: Work, spans: readonly Span[], reason: string): Span[] {
  for (const [index, span] of spans.entries()) {
    for (let height = span.from; height < span.to; height++) {
      if (pauseIfFull(work)) {
        return [partOf(span, height, span.to), ...spans.slice(index + 1)]
      }
      moveToDeadLetters(work, height, span.failures, reason, false)
    }
  }

  return []
}

/** Adds a dead letter. The coordinator later fills in its token and its time, and encrypts the reason. */
function moveToDeadLetters (work: Work, height: Height, failures: number, reason: string, failed: boolean): void {
  put(work, {
    type: 'deadLettered',
    height,
    deliveries: failures + 1,
    reason: shortened(reason),
    token: '',
    timestamp: 0,
    failed
  })
}

/** If the group has no room for another dead letter, pauses the group and returns true. */
function pauseIfFull (work: Work): boolean {
  const { deadLetters, paused } = work.state
  if (deadLetters.size < DEAD_LETTERS_MAX) {
    return false
  }
  if (paused === '') {
    put(work, { type: 'paused', reason: DEAD_LETTERS_FULL })
  }

  return true
}

/** Ends the pause of a group that has room for dead letters again. A suspension continues. */
export function resumeIfRoom (work: Work): void {
  const { deadLetters, paused, suspension, failureReason } = work.state
  if (paused !== DEAD_LETTERS_FULL || deadLetters.size >= DEAD_LETTERS_MAX) {
    return
  }
  put(work, { type: 'resumed' })
  if (suspension != null) {
    put(work, { type: 'suspended', reason: failureReason, delayMs: suspension.delayMs })
  }
}
