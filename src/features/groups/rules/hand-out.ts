/**
 * Decides which member gets which blocks. Each member gets as many as it has credit for, and blocks that came back from
 * other members go first.
 *
 * New blocks are taken from the source in whole frames. A member has to read and verify a whole frame to get one of its
 * blocks, so in order `any` the rest of the frame is reserved for that member. This reservation is called a claim.
 * Another member only gets half of a claim if the claim is old, or if there is nothing else to do. In an ordered group
 * there are no claims: a member gets the oldest free blocks whose keys no other member holds.
 *
 * If a member crashes, one of its blocks may be the cause. These blocks become suspects, and are leased in halves to
 * members that hold nothing else, until the guilty block is alone and its failure can be counted.
 */
import { mayHoldUpKey } from './failures.js'
import { countOf, joined, without } from '../../../chain/heights.js'
import { positionAfter, SPANS_MAX } from './group-state.js'
import { NO_KEY } from './key-index.js'
import { partOf } from './span-list.js'
import { groupedBy, heldBy, put } from './work.js'
import { formatCount } from '../../../base/format-count.js'
import type { Run } from '../../../chain/heights.js'
import type { Height } from '../../../chain/index.js'
import type { GroupState, StuckBlocks } from './group-state.js'
import type { Session } from './session.js'
import type { Span } from './span-list.js'
import type { GroupAnswer, Suspension } from './types.js'
import type { Work } from './work.js'

/**
 * A member's credit is the number of unsettled blocks that it accepts. With at least this credit, a member counts as
 * fast. A fast member only gets a new lease when `LEASE_PART` of its credit is unused, so that it can read long ranges
 * of whole frames.
 */
const FAST_CREDIT = 1_024
const LEASE_PART = 1 / 4
/**
 * When a member gets some blocks of a frame, the rest of the frame is reserved for it for this long, in ms. During that
 * time, other members only get the reserved blocks if no other blocks are available.
 */
const CLAIM_MS = 5_000

/** the pause before the next attempt to defer blocks, in ms, after an attempt has made too little room in the state */
const DEFER_PAUSE_MS = 1_000
/** An attempt to defer blocks only counts as a success if it removes at least this fraction of `windowBlocks`. */
const DEFERRED_PART = 1 / 8

/**
 * How far the search for one session's blocks has got in an ordered group. The free blocks below `at` are already
 * chosen, or can't go to this session.
 */
interface Cursor {
  at: Height
  /** the keys that this session must not get, because an earlier block of the key isn't available to it */
  readonly waiting: Set<number>
}

/** Leases blocks to all members that accept more. A member that gets blocks is served last the next time. */
export function handOut (work: Work): void {
  const { state } = work
  if (state.paused !== '') {
    return
  }
  if (state.suspension != null) {
    probe(work, state.suspension)
    return
  }
  const isAny = state.settings.order === 'any'
  // No member gets more than its share of the window, so that a few members can't fill it while others get nothing.
  const share = Math.ceil(state.windowBlocks / Math.max(1, state.sessions.size))
  // `isDry` becomes true once a member has been offered every free block, even those that were reserved for other
  // members, and still accepts more.
  let isDry = false
  // A claim reserves blocks for one member. Once a claim is `CLAIM_MS` old, other members may take half of it. No claim
  // reaches that age during this loop. So once one member finds no old claim, the others needn't look for one.
  let hasOldClaims = isAny
  for (const [id, session] of [...state.sessions]) {
    const { isAttached, held } = session
    const credit = Math.min(session.credit, share)
    if (!isAttached || !hasRoom(state, credit, held)) {
      continue
    }
    let hasMore = false
    let sharesClaims: boolean = isDry
    const cursor = { at: 0, waiting: new Set<number>() }
    while (session.held < credit) {
      const picked = pick(work, id, session, credit, sharesClaims, cursor)
      if (picked.length > 0) {
        lease(work, id, picked)
        hasMore = true
      } else if (state.testers.has(id) || sharesClaims) {
        break
      } else if (!isAny) {
        if ((isFull(state) && !defer(work)) || !take(work, session, credit)) {
          break
        }
      } else {
        hasOldClaims &&= halve(state, session, CLAIM_MS)
        if (hasOldClaims || (!isFull(state) && take(work, session, credit))) {
          continue
        }
        if (!isShort(state, credit, session.held) || (state.hasMore && !isFull(state))) {
          break // The member has enough blocks for now, or more blocks of the source are about to arrive.
        }
        sharesClaims = !isFull(state) || !halve(state, session, 0)
      }
    }
    if (hasMore) {
      state.sessions.delete(id)
      state.sessions.set(id, session)
    }
    isDry ||= sharesClaims && session.held < credit && !state.testers.has(id)
    if (
      session.held < credit && isAny && state.testers.size === 0 &&
      (isDry || (state.free === 0 && (isFull(state) || state.backlog.length === 0)))
    ) {
      return // No block is left, so the other members would get nothing either.
    }
  }
}

/** Leases the probe, a single block, while the group is suspended. It waits until the previous probe is settled. */
function probe (work: Work, { lease: before }: Suspension): void {
  const { state } = work
  if (
    state.nowMs < state.probeAtMs ||
    state.spans.find(1, () => true, ({ isLeased, lease }) => isLeased && lease > before).length > 0
  ) {
    return
  }
  for (const [id, session] of state.sessions) {
    if (!session.isAttached || session.held >= session.credit) {
      continue
    }
    let free = available(work, id, undefined, Infinity, true)
    // A block that wasn't tried yet is the best probe, but it must be the first of its key. If there is no such block,
    // the group takes more blocks from the source.
    const hasUntried = firstOfKeys(state, free).some(isUntried)
    if (!hasUntried && (!isFull(state) || defer(work)) && take(work, session, session.held + 1)) {
      free = available(work, id, undefined, Infinity, true)
    }
    if (free.length > 0) {
      const { from, notBeforeMs } = bestProbe(state, firstOfKeys(state, free))
      state.isProbeNew = notBeforeMs === 0
      lease(work, id, state.within([{ from, to: from + 1 }]))
      state.sessions.delete(id)
      state.sessions.set(id, session)
      return
    }
  }
}

/**
 * Chooses the probe: the single block that a suspended group tries. The first choice is a block that wasn't tried yet.
 * The second choice depends on whether an earlier probe was set aside as a dead letter. If so, it is the next block
 * with that letter's key. If not, it is the block that is closest to becoming a dead letter. The last choice is the
 * block that has waited longest, so that a different block is tried each time.
 */
function bestProbe (state: GroupState, spans: readonly Span[]): Span {
  const oldest = spans.find(isUntried) ??
    spans.reduce((oldest, span) => span.notBeforeMs < oldest.notBeforeMs ? span : oldest)
  if (oldest.notBeforeMs === 0) {
    return oldest
  }
  const setAside = state.deadLetters.get(state.suspension?.setAside ?? -1)
  const preferred = setAside == null
    ? spans.filter(span => mayHoldUpKey(state, span)).sort((a, b) => b.failures - a.failures)
    : spans.filter(span => setAside.key !== NO_KEY && state.keyOf(span, span.from) === setAside.key)

  return preferred[0] ?? oldest
}

/**
 * Returns true if the blocks were never tried. It isn't enough to check that they have no delay, because a dead letter
 * that is delivered again has no delay either. So the failures are checked too.
 */
function isUntried ({ notBeforeMs, failures }: Span): boolean {
  return notBeforeMs === 0 && failures === 0
}

/** Returns only the first block of each key. In order `any`, it returns all blocks. */
function firstOfKeys (state: GroupState, spans: readonly Span[]): readonly Span[] {
  if (state.settings.order === 'any') {
    return spans
  }
  const seen = new Set<number>()

  return spans.flatMap(span =>
    Array.from({ length: span.to - span.from }, (_, index) => span.from + index).filter(height => {
      const key = state.keyOf(span, height)
      const isFirst = key === NO_KEY || !seen.has(key)
      seen.add(key)
      return isFirst
    }).map(height => partOf(span, height, height + 1))
  )
}

function isFastMember ({ isRelayed }: GroupState, credit: number): boolean {
  return credit >= FAST_CREDIT && !isRelayed
}

/** Returns true if a member that accepts `credit` blocks, and holds `held`, has room for a lease of useful size. */
function hasRoom (state: GroupState, credit: number, held: number): boolean {
  return credit - held >= (isFastMember(state, credit) ? credit * LEASE_PART : 1)
}

/** Returns true if a member holds so few blocks that it should get some that are reserved for another member. */
function isShort (state: GroupState, credit: number, held: number): boolean {
  return held < (isFastMember(state, credit) ? credit * LEASE_PART : credit)
}

/**
 * Returns true if no new blocks may be read, because too many aren't done, or they form too many spans. Blocks that
 * members give back are accepted even then.
 */
export function isFull ({ blocks, windowBlocks, spans }: GroupState): boolean {
  return blocks >= windowBlocks || spans.length >= SPANS_MAX / 2
}

/** Returns the reason why the group can't read new blocks because it is full; an empty string if it isn't full. */
export function whyFull (state: GroupState): string {
  const { blocks, windowBlocks, spans } = state
  if (!isFull(state)) {
    return ''
  }

  return blocks >= windowBlocks
    ? `${
      formatCount(blocks, 'record came in and is', 'records came in and are')
    } not done, which is the most. New ones come in when some of these are done`
    : `the records that are not done lie in ${spans.length} separate pieces, which is the most. New ones come in when some of these are done`
}

/**
 * Makes room for other keys: the keys with the most blocks have their later blocks deferred, which removes them from
 * the state until they are read again. Returns false if the group is still full.
 */
function defer (work: Work): boolean {
  const { state } = work
  if (state.settings.order !== 'key' || state.nowMs < state.deferAgainMs) {
    return false
  }
  const { blocks } = state
  const keys = state.deferrable()
  if (keys.length > 0) {
    put(work, { type: 'deferred', keys })
  }
  if (blocks - state.blocks < state.windowBlocks * DEFERRED_PART) {
    state.deferAgainMs = state.nowMs + DEFER_PAUSE_MS
  }

  return !isFull(state)
}

function lease (work: Work, session: string, picked: readonly Span[]): void {
  const { state, answers } = work
  // A lease states how many times its blocks have been tried, so blocks with different numbers of failures need
  // separate leases. In an ordered group, only adjacent blocks share a lease, so that the leases and their fencing
  // tokens follow the order of the blocks.
  const triedAlike = state.settings.order === 'any'
    ? [...groupedBy(picked, ({ failures }) => failures).values()]
    : inARow(picked, ({ failures }) => failures)
  for (const alike of triedAlike) {
    put(work, { type: 'leased', session, runs: joined(alike) })
    answers.push(leaseOf(state, session, state.leases, alike))
  }
}

export function leaseOf (
  { settings }: GroupState,
  session: string,
  lease: number,
  spans: readonly Span[]
): Extract<GroupAnswer, { type: 'leased' }> {
  return {
    type: 'leased',
    session,
    lease,
    fence: settings.fenceBase + lease,
    runs: joined(spans),
    deliveries: spans[0]!.failures + 1
  }
}

/** Returns free blocks that this session may have now, the oldest first. */
function pick (
  work: Work,
  id: string,
  { held }: Session,
  credit: number,
  sharesClaims: boolean,
  cursor: Cursor
): Span[] {
  const { state, broken } = work
  if (held === 0) {
    state.testers.delete(id) // The member has settled all its blocks without crashing, so its test is over.
  }
  if (state.free === 0 || (broken === 'returned-first' && isFull(state))) {
    return []
  }

  const hasSuspects = state.cameBack > 0 && state.spans.hasSuspects()
  // Suspects are blocks that a member held when it crashed, and only a session without other blocks gets them. A
  // session that is going to test suspects therefore gets no new blocks until it has settled those that it holds.
  // Usually only one session at a time waits like this. A session that holds nothing needn't wait, so it can always
  // test suspects.
  if (hasSuspects && (held === 0 || state.testers.size === 0 || state.testers.has(id))) {
    const suspects = available(work, id, true, credit, true)
    if (suspects.length > 0) {
      state.testers.add(id)
      // A tester only gets suspects while it holds nothing else. If it then crashes, one of the suspects is the cause.
      return held > 0 ? [] : firstOf(suspects, suspects[0]!.most)
    }
  }
  if (state.testers.has(id) && heldBy(state, id).every(({ most }) => most === 0)) {
    state.testers.delete(id) // Other sessions have taken the suspects meanwhile.
  }

  return state.testers.has(id) ? [] : available(work, id, false, credit - held, sharesClaims, cursor)
}

/**
 * Returns up to `most` free blocks that a session may get now, the oldest first.
 *
 * @param isSuspect - true for suspects only, false for other blocks only, and undefined for both
 * @param sharesClaims - true if the session may also get blocks that other sessions have claimed
 */
function available (
  { state, broken }: Work,
  session: string,
  isSuspect: boolean | undefined,
  most: number,
  sharesClaims: boolean,
  cursor: Cursor = { at: 0, waiting: new Set() }
): Span[] {
  const isOpen = (span: Span): boolean =>
    !span.isLeased && (isSuspect == null || span.most > 0 === isSuspect) && span.notBeforeMs <= state.nowMs
  const isAny = state.settings.order === 'any'
  if (isAny && state.cameBack === 0 && !state.hasStrays && !sharesClaims) {
    return claimed(state, session, most) // This is by far the most common case.
  }
  if (isAny && !sharesClaims) {
    const untouched = state.hasStrays
      ? unclaimed(
        state,
        state.spans.find(Infinity, ({ hasUntouched }) => hasUntouched, span => span.lease === 0 && isOpen(span))
      )
      : []
    state.hasStrays = untouched.length > 0
    const cameBack = state.spans.find(
      most,
      ({ firstDueMs }) => firstDueMs <= state.nowMs,
      span => span.lease > 0 && isOpen(span)
    )
    const strays = [...cameBack, ...untouched].sort((a, b) => a.from - b.from)
    return strays.length > 0 ? firstOf(strays, most) : claimed(state, session, most)
  }
  if (isAny || broken === 'key-order') {
    return firstOf(
      state.spans.find(most, ({ hasUntouched, firstDueMs }) => hasUntouched || firstDueMs <= state.nowMs, isOpen),
      most
    )
  }
  return availableInOrder(state, session, isOpen, most, cursor)
}

/**
 * Does the work of `available` for a group with an order. It walks through the free blocks from the cursor on. Once a
 * block can't go to this session, its key is added to `cursor.waiting`, so that the session gets no later block of that
 * key either.
 *
 * @param isOpen - returns true if nothing but the order could keep these blocks from being leased now
 */
function availableInOrder (
  state: GroupState,
  session: string,
  isOpen: (span: Span) => boolean,
  most: number,
  cursor: Cursor
): Span[] {
  const { waiting } = cursor
  const stuck = stuckBlocks(state)
  cursor.at = Math.max(cursor.at, stuck.to)
  const found: Span[] = []
  let left = most
  for (const span of state.spans.after(cursor.at)) {
    if (left === 0) {
      break
    }
    if (span.isLeased) {
      continue
    }
    const isOpenNow = isOpen(span)
    for (let height = Math.max(span.from, cursor.at); height < span.to && left > 0; height++) {
      const from = height
      for (; height < span.to && left > 0; height++, left--) {
        const key = state.keyOf(span, height)
        const holder = key === NO_KEY ? undefined : state.holderOf(key)
        const isWaiting = (waiting.size > 0 && waiting.has(key)) || (stuck.keys.size > 0 && stuck.keys.has(key))
        if (!isOpenNow || isWaiting || (holder != null && holder !== session)) {
          if (key !== NO_KEY) {
            waiting.add(key)
          }
          break
        }
      }
      if (height > from) {
        found.push(partOf(span, from, height))
      }
      cursor.at = left === 0 || height === span.to ? height : height + 1
    }
  }

  return found
}

/**
 * Returns the oldest free blocks that can't be delivered yet, because they or earlier blocks of their keys are delayed.
 * The result is cached in the state, so that these blocks aren't examined again each time that a later block is leased.
 */
function stuckBlocks (state: GroupState): StuckBlocks {
  if (state.stuck == null || state.stuck.untilMs <= state.nowMs) {
    state.stuck = { to: 0, keys: new Set(), untilMs: Infinity }
  }
  const { stuck } = state
  for (const span of state.spans.after(stuck.to)) {
    const isDelayed = span.notBeforeMs > state.nowMs
    for (let height = Math.max(span.from, stuck.to); !span.isLeased && height < span.to; stuck.to = ++height) {
      const key = state.keyOf(span, height)
      if (!isDelayed && !stuck.keys.has(key)) {
        return stuck
      }
      stuck.untilMs = isDelayed ? Math.min(stuck.untilMs, span.notBeforeMs) : stuck.untilMs
      if (key !== NO_KEY) {
        stuck.keys.add(key)
      }
    }
  }

  return stuck
}

/** Returns free blocks of the frames that are reserved for a session. */
function claimed (state: GroupState, session: string, most: number): Span[] {
  const { claim } = state.sessions.get(session)!

  return claim == null ? [] : firstOf(state.spans.untouchedIn(claim), most)
}

/** Returns the free blocks that aren't reserved for any session. */
function unclaimed (state: GroupState, spans: readonly Span[]): Span[] {
  const claims = [...state.sessions.values()].flatMap(({ claim }) => claim ?? []).sort((a, b) => a.from - b.from)

  return state.within(without(spans, claims))
}

/**
 * A claim reserves blocks for one session. This function moves the first half of the remaining blocks of the oldest
 * other claim to this session. Only claims that are at least `leastMs` old count. Returns false if there is no such
 * claim.
 */
function halve (state: GroupState, session: Session, leastMs: number): boolean {
  let oldest: Session | undefined
  let left: readonly Span[] = []
  for (const other of state.sessions.values()) {
    const { claim } = other
    if (
      other === session || claim == null || state.nowMs - claim.sinceMs < leastMs ||
      claim.sinceMs >= (oldest?.claim?.sinceMs ?? Infinity)
    ) {
      continue
    }
    const untouched = state.spans.untouchedIn(claim)
    if (untouched.length === 0) {
      other.claim = undefined
    } else {
      oldest = other
      left = untouched
    }
  }
  if (oldest?.claim == null) {
    return false
  }

  const middle = firstOf(left, Math.ceil(countOf(left) / 2)).at(-1)!.to
  session.claim = { from: left[0]!.from, to: middle, sinceMs: state.nowMs }
  oldest.claim = middle === left.at(-1)!.to ? undefined : { from: middle, to: oldest.claim.to, sinceMs: state.nowMs }

  return true
}

function firstOf (spans: readonly Span[], count: number): Span[] {
  const first: Span[] = []
  for (let index = 0, left = count; left > 0 && index < spans.length; index++) {
    const span = spans[index]!
    first.push(partOf(span, span.from, span.from + left))
    left -= span.to - span.from
  }

  return first
}

/**
 * Moves frames from the backlog (blocks that were read from the source, but aren't tracked yet) into the state's spans,
 * and reserves them for a session. It takes as many whole frames as the session has credit for, and usually at least
 * one. Returns false if it has taken no data block.
 */
function take (work: Work, session: Session, credit: number): boolean {
  const { state } = work
  const { held } = session
  const isFast = isFastMember(state, credit)
  if (
    isFast && state.hasMore && state.knownEnd.height - state.next.height < Math.min(credit * LEASE_PART, credit - held)
  ) {
    return false // More of the source is about to arrive, which makes a larger lease possible.
  }
  const runs: Run[] = []
  const keys: Int32Array[] = []
  let to = state.next
  let count = 0
  for (let next = state.backlog[0]; next != null; next = state.backlog[0]) {
    const size = state.sizeOf(next)
    const fits = count + size <= credit - held
    const canWait = isFast && size <= credit / 2 && held >= credit / 2
    if (count > 0 ? !fits || state.blocks + count >= state.windowBlocks : !fits && canWait) {
      break
    }
    state.backlog.shift()
    if (next.isData) {
      runs.push(next)
      keys.push(next.keys ?? new Int32Array(0))
      count += size
    }
    to = positionAfter(next)
  }
  if (to === state.next) {
    return false
  }
  session.claim = { from: state.next.height, to: to.height, sinceMs: state.nowMs }
  put(work, { type: 'taken', runs: joined(runs), keys: concat(keys), to })

  return runs.length > 0
}

/** Groups adjacent values with the same result of `of`. */
function inARow<T, K> (values: readonly T[], of: (value: T) => K): T[][] {
  const rows: T[][] = []
  for (const value of values) {
    const row = rows.at(-1)
    if (row != null && of(row[0]!) === of(value)) {
      row.push(value)
    } else {
      rows.push([value])
    }
  }

  return rows
}

function concat (parts: readonly Int32Array[]): Int32Array {
  if (parts.length === 1) {
    return parts[0]!
  }
  const all = new Int32Array(parts.reduce((sum, { length }) => sum + length, 0))
  let at = 0
  for (const part of parts) {
    all.set(part, at)
    at += part.length
  }

  return all
}
