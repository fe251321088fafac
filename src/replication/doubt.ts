/**
 * Handling shards that may have lost blocks which they had acknowledged (rule 10): the machine went down with unsynced
 * writes, or the end of the file was invalid at a start. Such a shard counts for no commit and no majority until it has
 * adopted a later epoch: its master was then elected by votes that no loss can have changed, or by all shards.
 */
import { holdsSealed, holdsSigned, isDoubtful } from './shard-state.js'
import type { Epoch } from '../chain/index.js'
import type { Ballots, ShardState } from './shard-state.js'
import type { PreVote, ShardIndex, Vote } from './types.js'

/** Returns the doubt that this shard's answers carry. */
export function ownDoubt (state: ShardState): Epoch | undefined {
  return isDoubtful(state) ? state.hard.doubt : undefined
}

/**
 * Returns the doubt that this shard's vote carries. A log of a later epoch would have got the vote whatever was lost,
 * so that vote has none.
 */
export function doubtOfVote (state: ShardState, candidate: PreVote | Vote): Epoch | undefined {
  return candidate.logEpoch > state.hard.logEpoch ? undefined : ownDoubt(state)
}

/**
 * A shard's doubt ends only in an epoch later than the one in which it restarted: in that epoch its earlier
 * acknowledgements still count, and may be for blocks that it has lost. It also needs all blocks that it has signed.
 */
export function mayAdopt (state: ShardState): boolean {
  return !isDoubtful(state) || (state.hard.doubt !== state.hard.epoch && holdsSigned(state))
}

export function ownBallot (state: ShardState): Ballots {
  return new Map([[state.settings.self, { doubtful: isDoubtful(state) }]])
}

/** Records a vote. If a shard voted yes without doubt, that vote remains valid, even if the shard is in doubt later. */
export function takeBallot (votes: Ballots, from: ShardIndex, doubtful: boolean): void {
  votes.set(from, { doubtful: doubtful && votes.get(from)?.doubtful !== false })
}

/**
 * Returns true if the candidate won. It needs a majority, in which shards in doubt count only in two cases:
 *
 * - It was the master of its log's epoch in this run, so it has all that they may have lost.
 * - Every shard that still exists has voted for it, so electing it loses nothing that any of them has.
 */
export function carries ({ settings, hard, masteredEpoch, retired }: ShardState, votes: Ballots): boolean {
  const certain = [...votes.values()].filter(({ doubtful }) => !doubtful).length

  return certain >= settings.majority || (votes.size >= settings.majority && (
    masteredEpoch === hard.logEpoch ||
    settings.descriptor.shards.every((_, shard) => votes.has(shard) || retired.includes(shard))
  ))
}

/**
 * Returns true if a follower is in doubt, which only an election ends, and enough shards respond for this master to win
 * one.
 */
export function shouldRaiseEpoch (state: ShardState): boolean {
  const { hard, progress, nowMs, electionTimeoutMs } = state
  if (holdsSealed(state) || !progress.some(follower => follower?.doubt === hard.epoch)) {
    return false
  }

  const voters = ownBallot(state)
  progress.forEach((follower, shard) => {
    if (follower?.answered === true && nowMs - follower.heardMs < electionTimeoutMs) {
      voters.set(shard, { doubtful: follower.doubt != null })
    }
  })

  return carries(state, voters)
}
