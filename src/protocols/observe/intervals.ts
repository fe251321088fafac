/** The intervals in which nodes keep their last hour. Observers request and draw it in the same ones. */
export { HISTORY_INTERVALS, METRICS_INTERVALS } from '../../chain/pb/options.pb.js'

/** length of the intervals of a node's metrics */
export const METRICS_EVERY_MS = 5_000
/** length of the intervals of the writes to streams, and of the lags of groups */
export const HISTORY_EVERY_MS = 30_000
