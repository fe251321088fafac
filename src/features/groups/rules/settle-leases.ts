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

/** The blocks that a session has reported, divided by whether it may still settle them. */
interface Spoken {
  readonly own: readonly Span[]
  /** the reported blocks that the session may no longer settle, usually because another session has got them since */
  readonly lost: readonly Run[]
}

/**
 * Divides reported blocks into those that the session may still settle, and those that it has lost. It may settle a
 * block that no other session has held since the reported lease. A block that is no longer in the state is in neither
 * list, because the report is then a repetition.
 *
 * @param isDone - true for an acknowledgement. The handler has then finished the block, so the acknowledgement counts
 *   even if the session holds the block under a newer lease than the reported one. In an ordered group, a block that
 *   the session no longer holds can only be acknowledged if it is the next block of its key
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

/**
 * Returns the given blocks that may be acknowledged: those that are leased, and free blocks that don't have to wait for
 * an earlier block of their key.
 */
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

/**
 * Applies one report of a member, and answers with the blocks that the member has lost. All leases of the report are
 * settled together, so that the searches through the member's blocks are done only once.
 *
 * Blocks that have failed or are given back are handled before acknowledgements. In an ordered group, the member then
 * also loses its later blocks of the same key, and an acknowledgement of such a later block must then be refused.
 */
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
  // A block that the handler has rejected normally becomes a dead letter. If the group has no room for that, the block
  // is delivered again, like a block that has failed.
  const mayOverflow = state.deadLetters.size + countOf(released.flatMap(({ runs }) => runs)) > DEAD_LETTERS_MAX
  const failing = released.filter(({ how }) => how === 'deadLettered' ? mayOverflow : how !== 'trimmed')
  const later = laterOfTheirKeys(work, session, heldOfLeases(state, session, failing))
  giveBackAsTheyAre(work, later, 0)
  // A member may list each block separately. Blocks with the same result, delay and reason are combined into one
  // command.
  for (const alike of groupedBy(released, ({ how, delayMs, reason }) => `${how} ${delayMs} ${reason}`).values()) {
    const own = alike.flatMap(ownOf)
    release(work, alike[0]!, distinct(own.filter(({ isLeased }) => isLeased)))
    if (alike[0]!.how === 'deadLettered') {
      refusedRejections(state, own).forEach(run => {
        lost.push(run)
      })
    }
  }
  // Acknowledgements come last, so that they no longer count for blocks that were taken back above.
  const acknowledged = leases.filter(({ how }) => how === 'done').map(lease => ({
    lease: lease.lease,
    own: ownOf(lease)
  }))
  const done = inOrder(acknowledged.flatMap(({ own }) => own))
  if (done.length > 0) {
    acknowledge(work, done)
  }
  // The session got these blocks again under a newer lease. It is told to drop them, or it would handle them twice.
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
  // This success suggests that an outage has ended, so the dead letters whose failures all came after the previous
  // success get one more delivery. If a block had also failed before the previous success, the outage isn't the cause,
  // and the block stays a dead letter. With `maxDeliveries` 1, no letter gets another delivery, because that setting
  // allows only one.
  const isDoubtful = ({ height }: KeyedDeadLetter): boolean =>
    settings.maxDeliveries > 1 && failedInRow.get(height) === 0
  restore(work, failedInRow.size === 0 ? [] : doubtfulDeadLetters.filter(isDoubtful))
  put(work, { type: 'acked', runs: joined(done) })
}

/** Returns those reported blocks that the session still holds under the reported leases, in order. */
function heldOfLeases (state: GroupState, session: string, leases: readonly SettledLease[]): Span[] {
  const held = leases.flatMap(({ lease, runs }) =>
    state.within(runs).filter(span => span.isLeased && span.session === session && span.lease === lease)
  )

  return distinct(held)
}

/** Sorts spans by height, and drops those that overlap their predecessor. */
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
    // The member is alive and has reported the failure itself, so the blocks aren't suspected of crashing it.
    fail(work, held, { delayMs, most: 0, reason })
  }
}

/**
 * Returns the blocks whose rejection must not be confirmed, because the group had already taken them back, and will
 * deliver them again. For a share group, that includes the blocks for which it had no room: unlike native members,
 * Kafka's clients don't learn of the pause.
 *
 * @param rejected - the spans as they were before the rejection was applied
 */
function refusedRejections (state: GroupState, rejected: readonly Span[]): readonly Span[] {
  return state.isRelayed ? state.within(joined(inOrder(rejected))) : rejected.filter(({ isLeased }) => !isLeased)
}

/**
 * Refuses a report that would split the state into too many spans. All blocks that the session holds in the reported
 * range are given back together, without counting a failure. Returns the reported blocks, which the session has lost.
 */
function giveBackWhole (work: Work, session: string, leases: readonly SettledLease[]): Run[] {
  const runs = inOrder(leases.flatMap(({ runs }) => runs))
  // In an ordered group, the session can't keep any later blocks either.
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
 * Returns the session's blocks that come after one of the `given` blocks, and have the same key. The session is giving
 * the `given` blocks back, and they have to be handled first, so it can't keep the later blocks.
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
    return [] // This is by far the most common case: the session holds no other blocks of these keys.
  }

  return blocksWhere(
    state.within(without(heldBy(state, session), given)),
    (span, height) => height > (keys.get(state.keyOf(span, height))?.first ?? Infinity)
  )
}

/** Notes that a session is alive. Unlike `hear`, it ignores a late message of a session that has already ended. */
function hearAgain (state: GroupState, id: string): void {
  const session = state.sessions.get(id)
  if (session != null) {
    session.heardMs = state.nowMs
  }
}

/**
 * Takes back the blocks that a consumer held when it crashed or gave up. A single block counts as failed. With several
 * blocks, it is unknown which of them was the cause. So they become suspects, and are delivered again in halves, until
 * the cause is alone.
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
