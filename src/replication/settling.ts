/**
 * Settles (answers) calls once their blocks are on enough disks. Each ack level has its own queue, so calls of the same
 * level are settled in the order of their arrival.
 */
import type { Height } from '../chain/index.js'
import type { ShardState, PendingSettlement } from './shard-state.js'
import type { Settlement } from './types.js'
import type { Ack } from '../chain/ack.js'

/** Settles immediately, or when blocks below `end` have reached the level. */
export function settleAt (state: ShardState, ack: Ack, end: Height, settlement: Settlement): void {
  switch (ack) {
    case 'none':
      state.out.settled.push(settlement)
      break
    case 'master':
      settleOrWait(state, state.waitingMaster, state.durableEnd, { end, settlement })
      break
    case 'quorum':
      settleOrWait(state, state.waitingQuorum, state.commitEnd, { end, settlement })
      break
    case 'all':
      state.waitingAll.push({ end, settlement })
      break
  }
}

/**
 * Settles once a majority has confirmed that this shard is still master, and all below `end` is committed: for answers
 * that would be wrong if another master had been elected meanwhile.
 */
export function settleConfirmed (state: ShardState, end: Height, settlement: Settlement): void {
  state.confirms.push({ end, round: state.roundAsked + 1, settlement })
  for (const progress of state.progress) {
    if (progress != null) {
      progress.due = true
      progress.probed = false
    }
  }
}

function settleOrWait (
  state: ShardState,
  queue: PendingSettlement[],
  reached: Height,
  waiting: PendingSettlement
): void {
  if (queue.length === 0 && waiting.end <= reached) {
    state.out.settled.push(waiting.settlement)
  } else {
    queue.push(waiting)
  }
}

/** Settles the calls whose level is reached. `allEnd` is the height up to which every shard's disk has the log. */
export function settleReached (state: ShardState, allEnd: Height): void {
  settleQueue(state, state.waitingMaster, state.durableEnd)
  settleQueue(state, state.waitingQuorum, state.commitEnd)
  settleQueue(state, state.waitingAll, allEnd)
}

function settleQueue (state: ShardState, queue: PendingSettlement[], reached: Height): void {
  let done = 0
  while (done < queue.length && (queue[done] as PendingSettlement).end <= reached) {
    state.out.settled.push((queue[done] as PendingSettlement).settlement)
    done++
  }
  if (done !== 0) {
    queue.splice(0, done)
  }
}

/** Rejects all waiting calls after this shard stepped down: the fate of their blocks is unknown. */
export function refuseWaiting (state: ShardState): void {
  const { waitingMaster, waitingQuorum, waitingAll, waitingProof, confirms } = state

  for (
    const { settlement: { id } } of [...waitingMaster, ...waitingQuorum, ...waitingAll, ...waitingProof, ...confirms]
  ) {
    refuse(state, id, true)
  }
  state.waitingMaster = []
  state.waitingQuorum = []
  state.waitingAll = []
  state.waitingProof = []
  state.confirms = []
}

/**
 * Rejects a call because this shard isn't master, and names the master if it is known.
 *
 * @param isTaken - this shard was master when the frame arrived, so the frame may stay in the log
 */
export function refuse (state: ShardState, id: number, isTaken = false): void {
  state.out.settled.push({ id, refused: { reason: 'notMaster', master: state.master, isTaken } })
}
