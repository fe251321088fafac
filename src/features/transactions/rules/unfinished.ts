/** An unfinished transaction, and the frames that it has staged. */
import { BATCH_BYTES_MIN } from './limits.js'
import type { StreamId } from '../../../chain/index.js'

const BATCH = 'batch '

/** A staged frame, which is the value of `key`. */
export interface StagedBatch {
  readonly key: string
  /** of its transaction */
  readonly number: number
  /** index of its first record among all of the transaction */
  readonly position: number
  readonly count: number
  readonly target: StreamId
  readonly bytes: number
}

export function isBatchKey (key: string): boolean {
  return key.startsWith(BATCH)
}

/** A batch's key has all of its description, so that a coordinator needs none of the frames in memory. */
export function parseBatchKey (key: string, bytes: number): StagedBatch {
  const [number, position, count, target] = key.slice(BATCH.length).split(' ')

  return { key, number: Number(number), position: Number(position), count: Number(count), target: target!, bytes }
}

/** Returns what a frame of this size counts as. */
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
   * @param payer - the peer for whose shares it counts
   * @param sinceMs - when its timeout began, by a monotonic clock: at first, when it was begun or loaded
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
