/** Lets a request wait for its client's quota, or for memory. */
import { onAbort } from '../../../base/abort.js'
import { pause } from '../../../base/deadline.js'
import { BusyError } from '../../../base/errors.js'
import { WAIT_MS } from '../runtime.js'
import type { RatedRight } from '../../../access/quotas.js'
import type { Clock } from '../../../base/clock.js'
import type { StreamId } from '../../../chain/index.js'
import type { RequestMemory } from '../../logins/server/request-memory.js'
import type { HttpRuntime } from '../runtime.js'
import type { HttpCaller } from './callers.js'

/** A request that waits for its quota checks it at least this often, because an operator may raise it, in ms. */
const QUOTA_CHECK_MS = 1_000

export interface QuotaUse {
  readonly caller: HttpCaller
  readonly right: RatedRight
  readonly stream: StreamId
  readonly used: { readonly bytes: number, readonly blocks: number }
  /** what the quota must have left, as in `OverOptions` @default 0 */
  readonly wantedBytes?: number
  /** how long the request may wait, in ms */
  readonly waitMs: number
  readonly signal: AbortSignal
}

/** Waits until a client is within its quota, and counts a use. @throws {QuotaError} if that would take too long */
export async function useQuota (
  { access: { rates }, clock }: Pick<HttpRuntime, 'access' | 'clock'>,
  { caller, right, stream, used, wantedBytes = 0, waitMs, signal }: QuotaUse
): Promise<void> {
  const untilMs = clock.nowMs() + waitMs
  // A large page only lets other reads go first once. They could otherwise keep it waiting permanently.
  const yieldsUntilMs = clock.nowMs() + (rates.over(caller, right, stream, { bytes: wantedBytes })?.retryAfterMs ?? 0)
  for (;;) {
    const bytes = clock.nowMs() < yieldsUntilMs ? wantedBytes : Math.min(0, wantedBytes)
    const over = rates.over(caller, right, stream, { bytes })
    if (over == null) {
      break
    }
    if (clock.nowMs() + over.retryAfterMs > untilMs) {
      throw over
    }
    await pause(clock, Math.min(over.retryAfterMs, QUOTA_CHECK_MS), signal)
  }
  rates.count(caller, right, stream, used)
}

/**
 * Reserves memory for a client, and returns the function that releases it.
 *
 * @throws {BusyError} if none becomes free in time; the signal's reason
 */
export async function reserveMemory (
  memory: RequestMemory,
  { client, bytes }: { readonly client: string, readonly bytes: number },
  clock: Clock,
  signal: AbortSignal
): Promise<() => void> {
  if (memory.admits(client, bytes)) {
    return memory.take(client, bytes)
  }
  const reserved = Promise.withResolvers<() => void>()
  const withdraw = memory.onAdmitted(client, bytes, () => reserved.resolve(memory.take(client, bytes)))
  const giveUp = (reason: unknown): void => {
    withdraw()
    reserved.reject(reason)
  }
  const disarm = clock.after(WAIT_MS, () => giveUp(new BusyError('The node has no memory left for this request')))
  const stopListening = onAbort(signal, () => giveUp(signal.reason))
  try {
    return await reserved.promise
  } finally {
    disarm()
    stopListening()
  }
}
