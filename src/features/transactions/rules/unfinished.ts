/** An unfinished transaction, and the frames that it has staged. */
import { BATCH_BYTES_MIN } from './limits.js'
import type { StreamId } from '../../../chain/index.js'

const BATCH = 'batch '

/** Describes a staged frame. The frame itself is stored in the coordinator's log under `key`. */
export interface StagedBatch {
  readonly key: string
  /** the number of the frame's transaction */
  readonly number: number
  /** the index of the frame's first record among all records of the transaction */
  readonly position: number
  readonly count: number
  readonly target: StreamId
  readonly bytes: number
}

export function isBatchKey (key: string): boolean {
  return key.startsWith(BATCH)
}

/**
 * Parses the key of a staged frame. The key describes the frame completely, so a coordinator needn't keep any frame in
 * memory.
 */
export function parseBatchKey (key: string, bytes: number): StagedBatch {
  const [number, position, count, target] = key.slice(BATCH.length).split(' ')

  return { key, number: Number(number), position: Number(position), count: Number(count), target: target!, bytes }
}

/** Returns the bytes that a frame of this size counts as against the limits. */
export function chargedBytes (bytes: number): number {
  return Math.max(BATCH_BYTES_MIN, bytes)
}

export class Unfinished {
  readonly byTarget = new Map<StreamId, { readonly batches: StagedBatch[], count: number, bytes: number }>()
  /** number of records */
  count = 0
  bytes = 0
  chargedBytes = 0

  /**
   * @param payer - the peer whose share of the coordinator's limits the transaction uses
   * @param sinceMs - when the transaction's timeout began, by the monotonic clock. Initially, that is when the
   * transaction was begun or loaded
   */
  constructor (readonly key: string, readonly number: number, readonly payer: string, public sinceMs: number) {}

  get batches (): StagedBatch[] {
    return [...this.byTarget.values()].flatMap(({ batches }) => batches)
  }

  /** Adds a frame after all others. */
  add (target: StreamId, count: number, bytes: number): StagedBatch {
    const { number, count: position } = this
    const batch = { key: `${BATCH}${number} ${position} ${count} ${target}`, number, position, count, target, bytes }
    const staged = this.byTarget.get(target) ?? { batches: [], count: 0, bytes: 0 }
    this.byTarget.set(target, staged)
    staged.batches.push(batch)
    staged.count += count
    staged.bytes += bytes
    this.count += count
    this.bytes += bytes
    this.chargedBytes += chargedBytes(bytes)

    return batch
  }
}
