/**
 * The coordinator's reaction to events. Commands take effect here immediately, but their answers are only sent once
 * they are committed, so everything that a member has received remains true for the next coordinator. If they can't be
 * committed, the state is discarded.
 */
import { invariant } from '../../../base/errors.js'
import { giveBackAsTheyAre, resumeIfRoom } from './failures.js'
import { handOut, isFull, leaseOf } from './hand-out.js'
import { joined, runsOf } from '../../../chain/heights.js'
import { DEAD_LETTERS_FULL } from './reasons.js'
import { GROUP_TARGETS_MAX } from '../../../chain/pb/options.pb.js'
import { blocksWhere, groupedBy, heldBy, put } from './work.js'
import { acknowledge, settle, suspect } from './settle-leases.js'
import type { Height } from '../../../chain/index.js'
import type { GroupState } from './group-state.js'
import type { Run } from '../../../chain/heights.js'
import type { Span } from './span-list.js'
import type { Session } from './session.js'
import type { GroupAnswer, GroupEvent, GroupReady, HandledBlock } from './types.js'
import type { GroupRule, Work } from './work.js'

/** most blocks that one member may hold */
export const CREDIT_MAX = 131_072
/**
 * most blocks that a member of an ordered group may hold: to return one, all of them are searched for later blocks of
 * its key
 */
const ORDERED_CREDIT_MAX = 16_384
/** how long members have to contact a new coordinator before it gives their blocks to others */
export const ATTACH_MS = 1_000
/** the reason of a failure whose member is gone */
const DIED = 'its member ended without reporting a result'

/** Applies `event` to `state`. @param broken - a rule to violate, only for tests */
export function step (state: GroupState, event: GroupEvent, broken?: GroupRule): GroupReady {
  const work: Work = { state, commands: [], answers: [], broken }

  switch (event.type) {
    case 'tick':
      state.nowMs = event.nowMs
      expire(work)
      break
    case 'source':
      for (const blocks of event.blocks) {
        invariant(
          blocks.from === state.knownEnd.height,
          () => `blocks from ${blocks.from} don't follow on ${state.knownEnd.height}`
        )
        state.backlog.push(blocks)
      }
      state.hasMore = event.hasMore
      break
    case 'end':
      state.sourceEnded = true
      state.hasMore = false
      break
    case 'trim':
      put(work, { type: 'trimmed', runs: [], to: event.to })
      break
    case 'cut':
      cutOff(work, event)
      break
    case 'credit':
      setCredit(state, event)
      break
    case 'gone':
      end(work, event.session, event.hasLeft ? 'left' : 'crashed')
      break
    case 'settle':
      settle(work, event)
      if (event.credit != null) {
        // only now: otherwise a member that was considered dead would get the blocks again that it has just reported as
        // done
        setCredit(state, { session: event.session, blocks: event.credit })
      }
      break
    case 'recall':
      put(work, { ...event, type: 'recalled' })
      break
    case 'handled':
      acknowledgeHandled(work, event.blocks)
      break
    case 'writing': {
      const targets = event.targets.filter(id => !state.targets.has(id)).slice(
        0,
        GROUP_TARGETS_MAX - state.targets.size
      )
      if (targets.length > 0) {
        put(work, { type: 'targets', targets })
      }
      break
    }
    case 'move':
      move(work, event)
      break
    case 'retry':
      put(work, { type: 'retried', runs: runsOf(event.heights) })
      goOn(state)
      break
    case 'skip':
      skip(work, event.heights)
      break
    case 'change':
      put(work, { type: 'changed', settings: { ...state.settings, ...event.change } })
      break
    case 'pause':
      put(work, { type: 'paused', reason: event.reason })
      break
    case 'resume':
      put(work, { type: 'resumed' })
      break
  }
  resumeIfRoom(work)
  handOut(work)
  notifyEnded(work)
  notifyPaused(work)

  return { commands: work.commands, answers: work.answers }
}

/**
 * Returns true if only the present coordinator may send an answer, although nothing was committed with it: a replaced
 * coordinator may report blocks as lost whose lease it doesn't know. An empty block in the group's stream proves that
 * this one is still the coordinator.
 */
export function needsProof (answers: readonly GroupAnswer[]): boolean {
  return answers.some(answer => answer.type === 'settled' && answer.lost.length > 0)
}

/** Returns why a transaction must not commit for a delivery; undefined if it may. */
export function whyNotUnhandled (state: GroupState, block: HandledBlock): string | undefined {
  const { height, fence } = block
  const [span] = state.within([{ from: height, to: height + 1 }])
  if (!isSinceMove(state, block)) {
    return 'the group was moved'
  }
  if (span == null) {
    return 'it was already handled, or the group has taken it back'
  }

  // earlier blocks of its key may have been returned with it
  return state.settings.order !== 'any' && (!span.isLeased || span.lease !== fence - state.settings.fenceBase)
    ? 'the group has taken it back'
    : undefined
}

/** Returns true if a block may have left the state to be read again later: it can't be acknowledged until then. */
export function mayBeDeferred (state: GroupState, block: HandledBlock): boolean {
  return isSinceMove(state, block) && (state.deferred.get(block.key | 0)?.from ?? Infinity) <= block.height
}

function isSinceMove ({ settings, leasesAtMove }: GroupState, { fence }: HandledBlock): boolean {
  return fence - settings.fenceBase > leasesAtMove
}

/** Acknowledges blocks whichever member has them now, also if they have become dead letters. */
function acknowledgeHandled (work: Work, blocks: readonly HandledBlock[]): void {
  const { state } = work
  const leases = new Map(
    blocks.filter(block => isSinceMove(state, block)).map((
      { height, fence }
    ) => [height, fence - state.settings.fenceBase])
  )
  const heights = [...leases.keys()].sort((a, b) => a - b)
  const letters = heights.filter(height => state.deadLetters.has(height))
  if (letters.length > 0) {
    put(work, { type: 'skipped', runs: runsOf(letters) })
  }
  const spans = state.within(runsOf(heights))
  if (spans.length > 0) {
    notifyLost(work, blocksWhere(spans, ({ lease }, height) => lease !== leases.get(height)))
    acknowledge(work, spans)
  }
}

/** Gives members time to contact the new coordinator. Call this once all earlier commands are applied. */
export function takeOver (state: GroupState, nowMs: number): void {
  state.nowMs = nowMs
  for (const session of state.sessions.values()) {
    session.heardMs = nowMs
  }
}

/**
 * Returns the keys whose deferred blocks should be read now, and where; undefined if there are none, or they aren't
 * needed yet.
 */
export function neededKeys (
  state: GroupState
): { readonly keys: ReadonlySet<number>, readonly range: Run } | undefined {
  if (state.recalls.size === 0 || state.paused !== '') {
    return undefined
  }
  let from = state.next.height
  for (const key of state.recalls) {
    from = Math.min(from, state.deferred.get(key)!.from)
  }

  return { keys: new Set(state.recalls), range: { from, to: state.next.height } }
}

/** Returns the blocks that a session holds according to what it was sent. */
export function holdings (state: GroupState, session: string): Array<Extract<GroupAnswer, { type: 'leased' }>> {
  return [...groupedBy(heldBy(state, session), ({ lease }) => lease)].map(([lease, spans]) =>
    leaseOf(state, session, lease, spans)
  )
}

/**
 * Returns true if more of the source should be read: there is less of it than the largest credit of a member, and space
 * for it.
 */
export function needsSource (state: GroupState): boolean {
  const ahead = state.knownEnd.height - state.next.height

  return state.paused === '' && !state.sourceEnded && !isFull(state) &&
    [...state.sessions.values()].some(({ credit }) => credit > ahead)
}

/** Returns when the next timeout is due; Infinity if there is none. */
export function nextDueMs (state: GroupState): number {
  let due = Infinity
  for (const session of state.sessions.values()) {
    due = Math.min(due, session.heardMs + patience(state, session))
  }
  if (state.suspension != null && state.probeAtMs > state.nowMs) {
    due = Math.min(due, state.probeAtMs)
  }
  due = Math.min(due, state.spans.nextDueMs(state.nowMs))

  return state.deferAgainMs > state.nowMs && isFull(state) ? Math.min(due, state.deferAgainMs) : due
}

function hear (state: GroupState, id: string): Session {
  const session = state.sessions.get(id) ?? { credit: 0, held: 0, heardMs: 0, isAttached: true, hasEnded: false }
  state.sessions.set(id, session)
  session.heardMs = state.nowMs
  session.isAttached = true

  return session
}

function setCredit (
  state: GroupState,
  { session: id, blocks, isFirst }: Omit<Extract<GroupEvent, { type: 'credit' }>, 'type'>
): void {
  const session = hear(state, id)
  session.credit = Math.min(blocks, state.settings.order === 'any' ? CREDIT_MAX : ORDERED_CREDIT_MAX)
  if (isFirst === true) {
    session.hasEnded = false
    session.toldPause = state.pause // its coordinator has just reported that
  }
  if (session.credit === 0) {
    // it can't continue, so another member takes over and may find out why
    session.claim = undefined
    state.hasStrays = true
    state.testers.delete(id)
  }
}

function patience ({ settings }: GroupState, { isAttached }: Session): number {
  return isAttached ? settings.sessionTimeoutMs : ATTACH_MS
}

function expire (work: Work): void {
  const { state } = work
  for (const [id, session] of [...state.sessions]) {
    if (state.nowMs - session.heardMs >= patience(state, session)) {
      const held = heldBy(state, id)
      if (held.length > 0) {
        work.answers.push({ type: 'lost', session: id, runs: joined(held) })
      }
      end(work, id, session.isAttached ? 'crashed' : 'left')
    }
  }
}

function end (work: Work, id: string, how: 'left' | 'crashed'): void {
  const { state } = work
  const held = heldBy(state, id)
  state.sessions.delete(id)
  state.hasStrays = true
  state.testers.delete(id)
  if (how === 'left') {
    giveBackAsTheyAre(work, held, 0)
  } else {
    suspect(work, held, DIED)
  }
}

/** @throws {InvariantError} for blocks that aren't in the state: the caller has checked that */
function skip (work: Work, heights: readonly Height[]): void {
  const runs = runsOf(heights)
  notifyLost(work, work.state.within(runs))
  put(work, { type: 'skipped', runs })
}

/** Counts the blocks beyond a cut that aren't done as lost. The caller reads the source again from the new position. */
function cutOff (work: Work, { cut, to }: Extract<GroupEvent, { type: 'cut' }>): void {
  const { state } = work
  state.backlog = []
  if (state.next.height < cut) {
    return // the group meets the recovery's seal like any other block
  }

  const letters = [...state.deadLetters.keys()].filter(height => height >= cut && height < to.height)
  if (letters.length > 0) {
    put(work, { type: 'retried', runs: runsOf(letters.sort((a, b) => a - b)) })
  }
  const spans = state.within([{ from: cut, to: to.height }])
  notifyLost(work, spans)
  if (spans.length > 0) {
    put(work, { type: 'trimmed', runs: joined(spans), to: state.next })
  }
  put(work, { type: 'taken', runs: [], keys: new Int32Array(0), to })
}

/** Notifies the members that hold them that these blocks no longer exist. */
function notifyLost ({ answers }: Work, spans: readonly Span[]): void {
  for (const [session, held] of groupedBy(spans.filter(({ isLeased }) => isLeased), ({ session }) => session)) {
    answers.push({ type: 'lost', session, runs: joined(held) })
  }
}

function move (work: Work, { to }: Extract<GroupEvent, { type: 'move' }>): void {
  const { state } = work
  notifyLost(work, [...state.spans])
  put(work, { type: 'moved', to })
  state.testers.clear()
  goOn(state)
}

/** There is more to do although the source has ended: members are notified again when that is done. */
function goOn ({ sessions }: GroupState): void {
  for (const session of sessions.values()) {
    session.hasEnded = false
  }
}

/** Notifies members that the source has ended and all of it is done, so that they can leave. */
function notifyEnded ({ state, answers }: Work): void {
  if (!state.sourceEnded || state.backlog.length > 0 || state.blocks > 0 || state.deferred.size > 0) {
    return
  }
  for (const [id, session] of state.sessions) {
    if (session.isAttached && !session.hasEnded) {
      session.hasEnded = true
      answers.push({ type: 'ended', session: id })
    }
  }
}

/**
 * Notifies members that the group's pause begins or ends. The reason why its single blocks fail may change meanwhile.
 */
function notifyPaused ({ state, answers }: Work): void {
  const { pause } = state
  for (const [id, session] of state.sessions) {
    const isSame = session.toldPause?.resumesItself === pause?.resumesItself &&
      (session.toldPause?.reason === DEAD_LETTERS_FULL) === (pause?.reason === DEAD_LETTERS_FULL)
    if (session.isAttached && !isSame) {
      session.toldPause = pause
      answers.push({ type: 'paused', session: id, pause })
    }
  }
}
