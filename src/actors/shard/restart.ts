/** Restores a shard when its node restarts. */
import { createShard, isLastEpoch, withLowerEpochs } from '../../replication/index.js'
import type { OpenProof } from '../../protocols/open/service.js'
import type { Height, ProducerEntry, SegmentId } from '../../chain/index.js'
import type { ShardIndex, ShardState } from '../../replication/index.js'
import type { SegmentStore, ShardRecord, Storage } from '../../storage/segment-store.js'

export interface RestoredShard {
  readonly store: SegmentStore
  readonly record: ShardRecord
  readonly openProof: OpenProof
  readonly producers: readonly ProducerEntry[]
  readonly justOpened: boolean
  /** known commit end of the log */
  readonly markedCommitEnd?: Height
  readonly seed: number
}

/** Creates the replication core of a shard from its files and its record. */
export function restoredCore (
  { store, record, openProof, producers, justOpened, markedCommitEnd, seed }: RestoredShard,
  self: ShardIndex,
  nowMs: number
): ShardState {
  const { descriptor, descriptorBytes } = store.header
  const { stream, segment, hardState, certificate } = record

  return createShard({
    stream,
    segment,
    self,
    descriptor,
    descriptorBytes,
    hardState,
    certificate,
    producers,
    justOpened,
    markedCommitEnd,
    seed,
    nowMs,
    frames: store.frames(),
    roomBytes: store.roomBytes,
    lastData: openProof.lastData
  })
}

/**
 * Returns the record of a shard with lower epochs, after its segment has reached the maximum: for all of its shards,
 * while none of them runs.
 */
export async function withEpochsLeft (storage: Storage, record: ShardRecord): Promise<ShardRecord> {
  if (!isLastEpoch(record.hardState.epoch)) {
    return record
  }
  const lowered = { ...record, hardState: withLowerEpochs(record.hardState) }
  await storage.putShard(lowered)

  return lowered
}

/**
 * Updates the record of a shard after a restart. If its log may lack blocks that it had acknowledged, the shard is
 * marked as doubtful (rule 10 of replication), on disk before it sends anything.
 */
export async function afterRestart (storage: Storage, record: ShardRecord): Promise<ShardRecord> {
  const { unsyncedBoot, hardState, certificate } = record
  // a certified log is completely on disk
  if (unsyncedBoot == null || unsyncedBoot === storage.bootId || certificate != null) {
    return record
  }

  const doubtful: ShardRecord = {
    ...record,
    hardState: { ...hardState, doubt: hardState.epoch },
    unsyncedBoot: undefined
  }
  await storage.putShard(doubtful)

  return doubtful
}

/**
 * Saves a shard's commit end, so that it needn't ask the others after a restart. Only counts blocks on disk, which
 * can't be lost or truncated. The value is written together with the records of syncs: it lags behind, and no append
 * waits for it.
 */
export class CommitMark {
  readonly #storage: Storage
  readonly #segment: SegmentId
  #end: Height

  /** @param end - the value in the database, if any */
  constructor (storage: Storage, segment: SegmentId, end: Height = 0) {
    this.#storage = storage
    this.#segment = segment
    this.#end = end
  }

  follow ({ commitEnd, syncedEnd }: ShardState): void {
    const end = Math.min(commitEnd, syncedEnd)
    if (end !== this.#end) {
      this.#end = end
      this.#storage.markDecided(this.#segment, end)
    }
  }
}
