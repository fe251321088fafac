import type { RatedRight, Rates } from '../../../access/quotas.js'
import type { RatedClient } from '../../../access/user-quotas.js'
import type { StreamId } from '../../../chain/index.js'

/**
 * Returns how long a client has to wait until its quotas allow it to use all of these streams, in ms.
 *
 * @param streams - only called if the cluster has any quota
 */
export function quotaWaitMs (
  rates: Pick<Rates, 'over' | 'isBounded'>,
  client: RatedClient,
  right: RatedRight,
  streams: () => readonly StreamId[]
): number {
  return (rates.isBounded ? streams() : []).reduce(
    (ms, stream) => Math.max(ms, rates.over(client, right, stream)?.retryAfterMs ?? 0),
    0
  )
}
