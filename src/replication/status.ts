/** A shard's status, read-only, for its driver. */
import { BlockKind } from '../chain/index.js'
import { isEndKnown } from './knowledge.js'
import { isSealing, room } from './propose.js'
import { isSealAppended } from './shard-state.js'
import type { Epoch, Height } from '../chain/index.js'
import type { ShardState } from './shard-state.js'
import type { Role, ShardIndex } from './types.js'

export interface ShardStatus {
  readonly role: Role
  readonly epoch: Epoch
  /** the master of the epoch, as far as this copy knows */
  readonly master?: ShardIndex
  /** the master's `end` at its election; only set on a master */
  readonly start?: Height
  readonly end: Height
  readonly durableEnd: Height
  readonly commitEnd: Height
  /** see `isEndKnown` */
  readonly endKnown: boolean
  /** the epoch since which this copy is in doubt (rule 10); undefined if it isn't */
  readonly doubt?: Epoch
  /** bytes left for batches of data */
  readonly room: number
  /** the log ends with producers' records or the seal: appends of data are rejected */
  readonly sealing: boolean
  readonly sealAppended: boolean
  /** the certificate exists, and the whole log is on disk */
  readonly sealCertified: boolean
  /** see `needsSeal` */
  readonly needsSeal: boolean
  /** as master of a sealed segment: copies that haven't confirmed the certificate yet */
  readonly uncertified: readonly ShardIndex[]
  /**
   * as master: how many records each copy lacks on its disk; undefined for a copy that hasn't answered in this epoch
   */
  readonly lag: readonly (number | undefined)[]
}

export function shardStatus (state: ShardState): ShardStatus {
  const { role, hard, master, log, durableEnd, commitEnd } = state
  const sealAppended = isSealAppended(state)

  return {
    role,
    epoch: hard.epoch,
    master,
    start: role === 'master' ? state.start : undefined,
    end: log.end,
    durableEnd,
    commitEnd,
    endKnown: isEndKnown(state),
    doubt: hard.doubt,
    room: room(state),
    sealing: isSealing(state),
    sealAppended,
    sealCertified: state.certificate != null,
    needsSeal: needsSeal(state),
    uncertified: uncertified(state),
    lag: lag(state)
  }
}

/** Returns the height after the last committed data block; undefined if the log has none. */
export function dataEnd ({ log, commitEnd }: ShardState): Height | undefined {
  let index = log.rows
  while (index > 0 && (log.boundary(index) > commitEnd || log.kind(index - 1) !== BlockKind.data)) {
    index--
  }

  return index === 0 ? undefined : log.boundary(index)
}

/** Returns true if this master's log ends with producers' blocks: it can only be sealed, and needs a `seal` event. */
export function needsSeal ({ role, log }: ShardState): boolean {
  return role === 'master' && log.lastKind === BlockKind.producers
}

function uncertified (state: ShardState): ShardIndex[] {
  if (state.role !== 'master' || state.certificate == null) {
    return []
  }

  return state.progress.flatMap((progress, shard) => progress == null || progress.certified ? [] : [shard])
}

function lag (state: ShardState): (number | undefined)[] {
  if (state.role !== 'master') {
    return []
  }

  return state.settings.descriptor.shards.map((_, shard) => {
    if (shard === state.settings.self) {
      return state.log.end - state.durableEnd
    }
    const progress = state.progress[shard]

    return progress?.answered === true ? state.log.end - progress.durableEnd : undefined
  })
}
