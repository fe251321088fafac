/**
 * Handling unsynced data (rule 10). A shard whose machine went down with unsynced writes may have lost blocks that it
 * had acknowledged. It counts for no commit and no majority until it has adopted a later epoch: its master was then
 * elected by shards that lost nothing, or by all shards.
 */
import { holdsSealed, isDoubtful } from './shard-state.js'
import type { Epoch } from '../chain/index.js'
import type { Ballots, ShardState } from './shard-state.js'
import type { ShardIndex } from './types.js'

/** Returns the doubt that this shard's answers carry. */
export function ownDoubt (state: ShardState): Epoch | undefined {
  return isDoubtful(state) ? state.hard.doubt : undefined
}

/**
 * A shard's doubt ends only in an epoch later than the one in which it restarted: in that epoch its earlier
 * acknowledgements still count, and may be for blocks that it has lost.
 */
export function mayAdopt (state: ShardState): boolean {
  return !isDoubtful(state) || state.hard.doubt !== state.hard.epoch
}

export function ownBallot (state: ShardState): Ballots {
  return new Map([[state.settings.self, { doubtful: isDoubtful(state) }]])
}

/** Records a vote. If a shard voted yes without doubt, that vote remains valid, even if the shard is in doubt later. */
export function takeBallot (votes: Ballots, from: ShardIndex, doubtful: boolean): void {
  votes.set(from, { doubtful: doubtful && votes.get(from)?.doubtful !== false })
}

/**
 * Returns true if the candidate won: by a majority of shards without doubt, or by the votes of all shards. If every
 * shard confirms that its log is no better than the candidate's, electing the candidate loses nothing that is still on
 * any disk.
 */
export function carries ({ settings }: ShardState, votes: Ballots): boolean {
  const certain = [...votes.values()].filter(({ doubtful }) => !doubtful).length

  return certain >= settings.majority || votes.size === settings.descriptor.shards.length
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
