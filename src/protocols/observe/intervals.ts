/** The intervals in which nodes keep their last hour. Observers request and draw it in the same ones. */

/** length and number of the intervals of a node's metrics */
export const METRICS_EVERY_MS = 5_000
export const METRICS_INTERVALS = 720
/** length and number of the intervals of the writes to streams, and of the lags of groups */
export const HISTORY_EVERY_MS = 30_000
export const HISTORY_INTERVALS = 120
