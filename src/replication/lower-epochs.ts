/**
 * The last resort for a segment that has no epochs left for elections: moves the epochs of all its shards to a free
 * part of the range.
 */
import type { Epoch } from '../chain/index.js'
import type { HardState } from './types.js'

/** the last eighth of the range. Neither elections nor the reports of a single shard ever reach it */
const LAST_EPOCHS = 7 * 2 ** 50
/** where the last eighth is moved to: above all epochs of earlier elections, and below the last eighth */
const MOVED_TO = 2 ** 40

export function isLastEpoch (epoch: Epoch): boolean {
  return epoch >= LAST_EPOCHS
}

/**
 * Returns the same promises in lower epochs. The order of epochs is preserved, also between shards, so committed blocks
 * are safe as long as no shard of the segment runs until all are converted. Converting twice changes nothing.
 */
export function withLowerEpochs ({ epoch, logEpoch, doubt, ...rest }: HardState): HardState {
  const lower = (of: Epoch): Epoch => isLastEpoch(of) ? of - LAST_EPOCHS + MOVED_TO : of

  return { ...rest, epoch: lower(epoch), logEpoch: lower(logEpoch), ...(doubt == null ? {} : { doubt: lower(doubt) }) }
}
