/**
 * What happens to blocks that a member returns, or that fail: they are redelivered after a delay, become dead letters,
 * or suspend the group if all blocks fail.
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
/** pause before a suspended group tries a single block; it doubles with each failure, up to a maximum */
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

/** Blocks under suspicion remain so. */
export function giveBackAsTheyAre (work: Work, spans: readonly Span[], delayMs: number): void {
  for (const [most, alike] of groupedBy(spans, ({ most }) => most)) {
    giveBack(work, alike, { failed: false, delayMs, most })
  }
}

/**
 * Counts a failure of each block. Those that have failed `maxDeliveries` times become dead letters. A failure doesn't
 * count while the group is suspended, since all blocks fail then, unless the block may hold up its key.
 */
export function fail (
  work: Work,
  spans: readonly Span[],
  { delayMs, most, reason }: { readonly delayMs?: number, readonly most: number, readonly reason: string }
): void {
  const { state } = work
  const { settings: { maxDeliveries } } = state
  // without a limit a handler may postpone blocks any number of times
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
    // until the next single block is tried, so that it is one that has waited longer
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
 * True for a block that failed before its group was suspended, and wasn't set aside yet. If the first block of every
 * key is bad, nothing can succeed until one of them is set aside. So the failures of such a block still count.
 */
export function mayHoldUpKey ({ settings: { order, maxDeliveries } }: GroupState, { failures }: Span): boolean {
  return order === 'key' && failures > 0 && failures <= maxDeliveries
}

/**
 * True if the previous block of one of these keys became a dead letter, and nothing has succeeded since. Where blocks
 * have an order a dead letter can't come back once the next block is done, so it is only final when that one succeeds.
 */
function followsDeadLetter (state: GroupState, spans: readonly Span[]): boolean {
  if (state.settings.order === 'any' || state.failedInRow.size === 0) {
    return false
  }
  const keys = new Set(state.doubtfulDeadLetters.map(letter => state.keyOfDeadLetter(letter)))
  keys.delete(NO_KEY)

  return keys.size > 0 && blocksWhere(spans, (span, height) => keys.has(state.keyOf(span, height))).length > 0
}

/** Dead letters are delivered once more, unless a member has blocks of their key: later ones may be done by now. */
export function restore (work: Work, deadLetters: readonly KeyedDeadLetter[]): void {
  const { state } = work
  const heights = deadLetters.filter(letter => state.holderOf(state.keyOfDeadLetter(letter)) == null).map((
    { height }
  ) => height)
  if (heights.length > 0) {
    put(work, { type: 'restored', runs: runsOf(heights.sort((a, b) => a - b)) })
  }
}

/** True if the blocks include the single one that a suspended group tries. */
export function isProbe ({ suspension }: GroupState, spans: readonly Span[]): boolean {
  return suspension != null && spans.some(({ lease }) => lease > suspension.lease)
}

/** Records that the single block has failed: the previous one, if it became a dead letter, isn't the cause either. */
export function suspendLonger (work: Work, reason: string): void {
  const { suspension, deadLetters } = work.state
  const letter = deadLetters.get(suspension?.setAside ?? -1)
  restore(work, letter == null ? [] : [letter])
  put(work, { type: 'suspended', reason: shortened(reason), delayMs: nextDelayMs(work.state) })
}

function shortened (reason: string): string {
  return reason.slice(0, DEAD_LETTER_REASON_LENGTH_MAX).toWellFormed()
}

/** In order `key`, each key that wasn't tried yet may have a bad block of its own, so the pause doesn't grow. */
function nextDelayMs ({ suspension, settings, isProbeNew }: GroupState): number {
  const { delayMs } = suspension!

  return settings.order === 'key' && isProbeNew ? delayMs : Math.min(PROBE_DELAY_MS_MAX, 2 * delayMs)
}

/**
 * Turns as many blocks into dead letters as there is capacity for, and returns the others. Excludes a block whose
 * failure means that all blocks fail.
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

/** Turns as many blocks into dead letters as there is capacity for. The others are neither done nor failed. */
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

/** The coordinator fills in the token and the time, and encrypts the reason. */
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

/** Pauses the group and returns true if it has no room for another dead letter. */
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
