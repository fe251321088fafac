/**
 * The rules of a group, as a function without I/O: `step` applies one event to the state, and returns commands and
 * answers.
 *
 * The commands have already taken effect in the state when `step` returns. The coordinator appends them to the group's
 * stream, and only sends the answers after that commit. So everything that a member has been told remains true for the
 * next coordinator, which replays the stream. If the commit fails, the coordinator discards the state.
 */
import { invariant } from '../../../base/errors.js'
import { giveBackAsTheyAre, resumeIfRoom } from './failures.js'
import { handOut, isFull, leaseOf } from './hand-out.js'
import { joined, runsOf } from '../../../chain/heights.js'
import { DEAD_LETTERS_FULL } from './reasons.js'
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
 * The maximum number of blocks that a member of an ordered group may hold. It is lower than `CREDIT_MAX`, because each
 * time the member gives a block back, all its blocks are searched for later blocks of the same key.
 */
const ORDERED_CREDIT_MAX = 16_384
/** how long members have to contact a new coordinator before it gives their blocks to others */
export const ATTACH_MS = 1_000
/** the reason that is recorded for a block whose member has crashed */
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
        // The credit is only set after the settlement. Otherwise a member whose session had expired would get the same
        // blocks again that it has just reported as done.
        setCredit(state, { session: event.session, blocks: event.credit })
      }
      break
    case 'recall':
      put(work, { ...event, type: 'recalled' })
      break
    case 'handled':
      acknowledgeHandled(work, event.blocks)
      break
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
 * Returns true if the answers may only be sent after a write, even if the step had no commands. A coordinator that was
 * replaced without noticing doesn't know the newer leases, and would wrongly report their blocks as lost. Writing an
 * empty block to the group's stream proves that this coordinator is still the current one.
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

  // In an ordered group, the block must still be held under the lease of this delivery. If it was taken back meanwhile,
  // earlier blocks of its key may have been taken back too, and these have to be handled first.
  return state.settings.order !== 'any' && (!span.isLeased || span.lease !== fence - state.settings.fenceBase)
    ? 'the group has taken it back'
    : undefined
}

/**
 * Returns true if the block may be one of its key's deferred blocks. A deferred block isn't in the state, and can't be
 * acknowledged until it has been read from the source again.
 */
export function mayBeDeferred (state: GroupState, block: HandledBlock): boolean {
  return isSinceMove(state, block) && (state.deferred.get(block.key | 0)?.from ?? Infinity) <= block.height
}

function isSinceMove ({ settings, leasesAtMove }: GroupState, { fence }: HandledBlock): boolean {
  return fence - settings.fenceBase > leasesAtMove
}

/**
 * Acknowledges the blocks of a committed transaction, even if another member holds them, or they are dead letters by
 * now.
 */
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
 * Returns the keys whose deferred blocks should be read again now, and the range of the source to search. Returns
 * undefined if there are no such keys, or the group is paused.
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

/** Returns the leases that a session holds, as the messages that announce them. */
export function holdings (state: GroupState, session: string): Array<Extract<GroupAnswer, { type: 'leased' }>> {
  return [...groupedBy(heldBy(state, session), ({ lease }) => lease)].map(([lease, spans]) =>
    leaseOf(state, session, lease, spans)
  )
}

/**
 * Returns true if more of the source should be read: some member accepts more blocks than the backlog has, and the
 * group doesn't have too many unfinished blocks.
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
    session.toldPause = state.pause // The coordinator sends the current pause at the start of each subscription.
  }
  if (session.credit === 0) {
    // The member accepts no blocks. So other members may get the blocks that were reserved for it, and the suspects
    // (blocks that a crashed member held) that this member was going to test.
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
  if (how === 'left' || state.isRelayed) {
    giveBackAsTheyAre(work, held, 0)
  } else {
    suspect(work, held, DIED)
  }
}

/**
 * Skips blocks for an admin.
 *
 * @throws {InvariantError} for blocks that aren't in the state. The caller has to rule these out
 */
function skip (work: Work, heights: readonly Height[]): void {
  const runs = runsOf(heights)
  notifyLost(work, work.state.within(runs))
  put(work, { type: 'skipped', runs })
}

/**
 * Handles a recovery that has cut off the end of the source. The unfinished blocks beyond the cut count as lost. The
 * caller then reads the source again from the group's new position.
 */
function cutOff (work: Work, { cut, to }: Extract<GroupEvent, { type: 'cut' }>): void {
  const { state } = work
  state.backlog = []
  if (state.next.height < cut) {
    return // The group hasn't reached the cut yet, and will read the recovery's seal like any other block.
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

/** Notifies the members that hold any of these blocks that they have lost them. */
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

/**
 * Call this when a group may get new work after its source has ended. Once that work is done, the members are notified
 * again that the source has ended.
 */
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
 * Notifies members when a pause begins, ends, or changes its kind. A new reason for the failures of a suspended group
 * causes no message.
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
