/**
 * Assigns blocks to members: as many as each has credit for, returned blocks first, otherwise whole frames. A partly
 * assigned frame stays with its member while other frames are available, because reading one of its blocks means
 * reading and verifying all of it.
 */
import { mayHoldUpKey } from './failures.js'
import { countOf, joined, without } from '../../../chain/heights.js'
import { positionAfter, SPANS_MAX } from './group-state.js'
import { NO_KEY } from './key-index.js'
import { partOf } from './span-list.js'
import { groupedBy, heldBy, put } from './work.js'
import type { Run } from '../../../chain/heights.js'
import type { Height } from '../../../chain/index.js'
import type { GroupState, StuckBlocks } from './group-state.js'
import type { Session } from './session.js'
import type { Span } from './span-list.js'
import type { GroupAnswer, Suspension } from './types.js'
import type { Work } from './work.js'

/**
 * a member with this much credit is fast, and reads long ranges of whole frames: so it waits until a part of its credit
 * is free
 */
const FAST_CREDIT = 1_024
const LEASE_PART = 1 / 4
/** how long the rest of a partly assigned frame is reserved for its member, while other frames are available */
const CLAIM_MS = 5_000

/** pause after deferring keys has freed little or nothing */
const DEFER_PAUSE_MS = 1_000
/** the least part of the window that deferring has to free to be worthwhile */
const DEFERRED_PART = 1 / 8

/** How far a session's search for blocks in order has got: blocks below are its own, or have to wait. */
interface Cursor {
  at: Height
  /** keys with earlier blocks that this session can't have */
  readonly waiting: Set<number>
}

/** Assigns blocks to all members with credit. Members served last are served last the next time. */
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
  // so that no member has to wait for blocks that others hold
  const share = Math.ceil(state.windowBlocks / Math.max(1, state.sessions.size))
  // a member could have had every free block, including reserved ones, and still has credit
  let isDry = false
  // reservations only get newer here: once there is no old one, there is none for the other members
  let hasOldClaims = isAny
  for (const [id, session] of [...state.sessions]) {
    const { isAttached, held } = session
    const credit = Math.min(session.credit, share)
    if (!isAttached || !hasRoom(credit, held)) {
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
        if (!isShort(credit, session.held) || (state.hasMore && !isFull(state))) {
          break // it has enough for now, or gets more immediately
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
      return // no other member can have the blocks that this one didn't get
    }
  }
}

/** Assigns a single block while the group is suspended. */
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
    // a block that wasn't tried yet is the best test, unless it has to wait for an earlier one of its key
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
 * Returns the block to try: one that wasn't tried yet, the successor of one that was set aside, the one that is nearest
 * to being set aside, or else the one that has waited longest, so a different one each time.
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

/** A dead letter that has come back has no delay either, but it has failures. */
function isUntried ({ notBeforeMs, failures }: Span): boolean {
  return notBeforeMs === 0 && failures === 0
}

/** Leaves out blocks that follow another one of their key. */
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

/** Returns true if there is credit for a lease of useful size. */
function hasRoom (credit: number, held: number): boolean {
  return credit - held >= (credit < FAST_CREDIT ? 1 : credit * LEASE_PART)
}

/** Returns true for a member that can't wait until others have completed their frames. */
function isShort (credit: number, held: number): boolean {
  return held < (credit < FAST_CREDIT ? credit : credit * LEASE_PART)
}

/**
 * Returns true if no new blocks may be read, because too many aren't done, or they form too many spans. Returned blocks
 * are always accepted.
 */
export function isFull ({ blocks, windowBlocks, spans }: GroupState): boolean {
  return blocks >= windowBlocks || spans.length >= SPANS_MAX / 2
}

/** Returns why no new blocks are read; empty if they are. */
export function whyFull (state: GroupState): string {
  const { blocks, windowBlocks, spans } = state
  if (!isFull(state)) {
    return ''
  }

  return blocks >= windowBlocks
    ? `${blocks} blocks came in and are not done, which is the most. New ones come in when some of these are done`
    : `the blocks that are not done lie in ${spans.length} separate pieces, which is the most. New ones come in when some of these are done`
}

/**
 * Makes space for other keys by deferring later blocks of the keys that have the most. Returns false if the group is
 * still full.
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
  // blocks with the same number of attempts form one lease, which contains that number. If blocks have an order, leases
  // follow it too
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
    state.testers.delete(id) // it has survived all the blocks that it held
  }
  if (state.free === 0 || (broken === 'returned-first' && isFull(state))) {
    return []
  }

  const hasSuspects = state.cameBack > 0 && state.spans.hasSuspects()
  // a session without blocks needn't wait until others have completed theirs
  if (hasSuspects && (held === 0 || state.testers.size === 0 || state.testers.has(id))) {
    const suspects = available(work, id, true, credit, true)
    if (suspects.length > 0) {
      state.testers.add(id)
      // it holds nothing else, so if it dies, one of these is the cause
      return held > 0 ? [] : firstOf(suspects, suspects[0]!.most)
    }
  }
  if (state.testers.has(id) && heldBy(state, id).every(({ most }) => most === 0)) {
    state.testers.delete(id) // others hold them by now
  }

  return state.testers.has(id) ? [] : available(work, id, false, credit - held, sharesClaims, cursor)
}

/** Returns up to `most` free blocks that may be assigned, in order: a key's blocks wait for the earlier ones. */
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
    return claimed(state, session, most) // by far the most blocks are assigned here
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
 * block can't go to this session, its key is added to `cursor.waiting`, so that no later block of the key passes it.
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

/** Returns the oldest blocks as far as they wait for delays. They are examined once, not for each later block. */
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
 * Gives a session half of the rest of the oldest reservation that has lasted long enough. Returns false if there is
 * none.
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
 * Reads data blocks of the source into the state: whole frames, whose last block determines the new position, as many
 * as the session has credit for, or one. Returns false if there are none.
 */
function take (work: Work, session: Session, credit: number): boolean {
  const { state } = work
  const { held } = session
  const isFast = credit >= FAST_CREDIT
  if (
    isFast && state.hasMore && state.knownEnd.height - state.next.height < Math.min(credit * LEASE_PART, credit - held)
  ) {
    return false // more arrives immediately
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
