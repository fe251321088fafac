/** Applies a member's report about its blocks: which of them are done, have failed, or are given back. */

import { fail, giveBack, giveBackAsTheyAre, isProbe, moveAllToDeadLetters, restore, suspendLonger } from './failures.js'
import { SPANS_MAX } from './group-state.js'
import { NO_KEY } from './key-index.js'
import { countOf, joined, without } from '../../../chain/heights.js'
import { ABANDONED } from './reasons.js'
import { DEAD_LETTERS_MAX } from '../../../chain/pb/options.pb.js'
import { blocksWhere, groupedBy, heldBy, put } from './work.js'
import type { Height } from '../../../chain/index.js'
import type { GroupState } from './group-state.js'
import type { Run } from '../../../chain/heights.js'
import type { Span } from './span-list.js'
import type { GroupEvent, KeyedDeadLetter, SettledLease } from './types.js'
import type { GroupRule, Work } from './work.js'

/** The runs split by whether a session may still settle them. */
interface Spoken {
  readonly own: readonly Span[]
  /** blocks that another session has, or has had since */
  readonly lost: readonly Run[]
}

/**
 * Returns the parts of the runs that a session may still settle: no other session has held them since. Blocks that are
 * no longer in the state were acknowledged before, so that is a repeat.
 *
 * @param isDone - a handled block is done even if the session has lost it meanwhile, or holds it again under a newer
 *   lease. If blocks have an order, a lost block must be the next one of its key
 */
function sort (
  state: GroupState,
  session: string,
  { lease, runs }: SettledLease,
  isDone: boolean,
  broken?: GroupRule
): Spoken {
  const here = state.within(runs)
  const isOwn = (span: Span): boolean =>
    (span.session === session && (span.lease === lease || (isDone && lease > state.leasesBeforeMove))) ||
    broken === 'lost-lease'
  const had = here.filter(isOwn)
  const own =
    isDone && state.settings.order !== 'any' && broken !== 'lost-lease' && had.some(({ isLeased }) => !isLeased)
      ? nextOfTheirKeys(state, had)
      : had
  const unknown = runs.filter(({ to }) => to > state.next.height).map(({ from, to }) => ({
    from: Math.max(from, state.next.height),
    to
  }))

  return { own, lost: [...without(here, joined(own)), ...unknown] }
}

/** Returns the leased blocks, and of the others those whose key has no earlier block left. */
function nextOfTheirKeys (state: GroupState, spans: readonly Span[]): Span[] {
  const runs = joined(spans)
  const waiting = new Set<number>()
  let index = 0

  return blocksWhere(state.within([{ from: 0, to: runs.at(-1)!.to }]), (span, height) => {
    while (runs[index]!.to <= height) {
      index++
    }
    const key = state.keyOf(span, height)
    const isNext = runs[index]!.from <= height && (span.isLeased || !waiting.has(key))
    if (!isNext && key !== NO_KEY) {
      waiting.add(key)
    }
    return isNext
  })
}

/** Settles all leases of a message together, so that work that grows with the number of blocks is done only once. */
export function settle (work: Work, { id, session, leases }: Extract<GroupEvent, { type: 'settle' }>): void {
  const { state, answers, broken } = work
  hearAgain(state, session)
  const splits = state.spans.splitsBy(leases.flatMap(({ runs }) => runs))
  if (splits > 0 && state.spans.length + splits >= SPANS_MAX) {
    answers.push({ type: 'settled', id, lost: giveBackWhole(work, session, leases) })
    return
  }
  const lost: Run[] = []
  const ownOf = (lease: SettledLease): readonly Span[] => {
    const { own, lost: others } = sort(state, session, lease, lease.how === 'done', broken)
    others.forEach(run => {
      lost.push(run)
    })
    return own
  }

  const released = leases.filter(({ how }) => how !== 'done')
  // a rejected block comes back too if the group has no room for its dead letter
  const mayOverflow = state.deadLetters.size + countOf(released.flatMap(({ runs }) => runs)) > DEAD_LETTERS_MAX
  const failing = released.filter(({ how }) => how === 'deadLettered' ? mayOverflow : how !== 'trimmed')
  const later = laterOfTheirKeys(work, session, heldOfLeases(state, session, failing))
  giveBackAsTheyAre(work, later, 0)
  // a member may list each block separately: those that agree in everything form one command
  for (const alike of groupedBy(released, ({ how, delayMs, reason }) => `${how} ${delayMs} ${reason}`).values()) {
    release(work, alike[0]!, distinct(alike.flatMap(ownOf).filter(({ isLeased }) => isLeased)))
  }
  // acknowledged blocks after an unacknowledged one of their key were returned along with that one
  const acknowledged = leases.filter(({ how }) => how === 'done').map(lease => ({
    lease: lease.lease,
    own: ownOf(lease)
  }))
  const done = inOrder(acknowledged.flatMap(({ own }) => own))
  if (done.length > 0) {
    acknowledge(work, done)
  }
  // the session would have handled these again
  const again = inOrder(
    acknowledged.flatMap(({ lease, own }) => own.filter(({ isLeased, lease: last }) => isLeased && last !== lease))
  )
  if (again.length > 0) {
    answers.push({ type: 'lost', session, runs: joined(again) })
  }
  if (later.length > 0) {
    answers.push({ type: 'lost', session, runs: joined(later) })
  }
  answers.push({ type: 'settled', id, lost: joined(inOrder(lost)) })
}

export function acknowledge (work: Work, done: readonly Span[]): void {
  const { failedInRow, doubtfulDeadLetters, settings } = work.state
  // dead letters that failed both before and after another block's success are at fault; a group that allows one
  // failure must not try any block twice
  const isDoubtful = ({ height }: KeyedDeadLetter): boolean =>
    settings.maxDeliveries > 1 && failedInRow.get(height) === 0
  restore(work, failedInRow.size === 0 ? [] : doubtfulDeadLetters.filter(isDoubtful))
  put(work, { type: 'acked', runs: joined(done) })
}

/** Returns the blocks of the leases that a session still holds, in order. */
function heldOfLeases (state: GroupState, session: string, leases: readonly SettledLease[]): Span[] {
  const held = leases.flatMap(({ lease, runs }) =>
    state.within(runs).filter(span => span.isLeased && span.session === session && span.lease === lease)
  )

  return distinct(held)
}

/** In order, each once. */
function distinct (spans: readonly Span[]): Span[] {
  return inOrder(spans).filter((span, index, all) => index === 0 || span.from >= all[index - 1]!.to)
}

function release (work: Work, { how, delayMs, reason }: SettledLease, held: readonly Span[]): void {
  if (how === 'trimmed') {
    if (held.length > 0) {
      put(work, { type: 'trimmed', runs: joined(held), to: work.state.next })
    }
  } else if (how === 'returned') {
    giveBackAsTheyAre(work, held, delayMs ?? 0)
  } else if (how === 'deadLettered') {
    giveBackAsTheyAre(work, moveAllToDeadLetters(work, held, reason), 0)
  } else if (reason === ABANDONED) {
    suspect(work, held, reason)
  } else {
    // it was tried, and its member is alive to report that
    fail(work, held, { delayMs, most: 0, reason })
  }
}

/** If settling would create too many spans, returns all blocks that the session holds in that range unchanged. */
function giveBackWhole (work: Work, session: string, leases: readonly SettledLease[]): Run[] {
  const runs = inOrder(leases.flatMap(({ runs }) => runs))
  // if blocks have an order, the session can't keep later ones
  const to = work.state.settings.order === 'any' ? joined(runs).at(-1)!.to : Infinity
  const held = work.state.within([{ from: runs[0]!.from, to }]).filter(span =>
    span.isLeased && span.session === session
  )
  giveBackAsTheyAre(work, held, 0)
  if (held.length > 0) {
    work.answers.push({ type: 'lost', session, runs: joined(held) })
  }

  return joined(runs)
}

function inOrder<T extends Run> (runs: readonly T[]): T[] {
  return runs.toSorted((a, b) => a.from - b.from)
}

/**
 * Returns the blocks that a session holds after blocks of the same key that it returns: they have to wait for those, so
 * the session can't keep them.
 */
function laterOfTheirKeys ({ state, broken }: Work, session: string, given: readonly Span[]): Span[] {
  if (state.settings.order === 'any' || given.length === 0 || broken === 'key-order') {
    return []
  }
  const keys = new Map<number, { readonly first: Height, blocks: number }>()
  for (const span of given) {
    for (let height = span.from; height < span.to; height++) {
      const key = state.keyOf(span, height)
      const ofKey = keys.get(key) ?? { first: height, blocks: 0 }
      ofKey.blocks++
      if (key !== NO_KEY) {
        keys.set(key, ofKey)
      }
    }
  }
  if ([...keys].every(([key, { blocks }]) => state.heldOf(key) === blocks)) {
    return [] // by far the most common case: it holds no other blocks of these keys
  }

  return blocksWhere(
    state.within(without(heldBy(state, session), given)),
    (span, height) => height > (keys.get(state.keyOf(span, height))?.first ?? Infinity)
  )
}

/** A late message of a session that has ended doesn't start it again. */
function hearAgain (state: GroupState, id: string): void {
  const session = state.sessions.get(id)
  if (session != null) {
    session.heardMs = state.nowMs
  }
}

/**
 * Takes back the blocks with which a consumer has ended. A single block has failed. Among several blocks it is unknown
 * which one was the cause, so they are delivered again in halves.
 */
export function suspect (work: Work, held: readonly Span[], reason: string): void {
  const { state, broken } = work
  const count = countOf(held)
  if (count === 0) {
    return
  }
  if (count === 1 || broken === 'innocent') {
    fail(work, held, { most: broken === 'innocent' ? 0 : 1, reason })
  } else {
    giveBack(work, held, { failed: false, delayMs: 0, most: Math.ceil(count / 2) })
    if (isProbe(state, held)) {
      suspendLonger(work, reason)
    }
  }
}
