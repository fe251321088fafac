import { AnySignal } from '../../../base/abort.js'
import { withDeadline } from '../../../base/deadline.js'
import { DeadlineError } from '../../../base/errors.js'
import { ShareDeadLetters } from './share-dead-letters.js'
import type { GatewayRuntime } from '../runtime.js'
import type { SharedPartitionOptions } from './share-dead-letters.js'

/**
 * Moves the dead letters of a share group's partition to their topic, from a node that needn't lead the partition.
 *
 * @param open - returns the partition. Its time counts against the limit
 * @throws {DeadlineError}, or the reason why a dead letter can't be copied
 */
export async function flushDeadLetters (
  runtime: GatewayRuntime,
  limit: { readonly timeoutMs: number, readonly signal?: AbortSignal },
  open: (signal: AbortSignal) => Promise<SharedPartitionOptions>
): Promise<void> {
  const ended = new AnySignal(limit.signal)
  const { signal } = ended
  const late = (): Error => new DeadlineError(`Copying takes over ${limit.timeoutMs} ms`)
  try {
    await withDeadline(runtime.clock, limit.timeoutMs, { late, signal }, async () => {
      await new ShareDeadLetters(runtime, await open(signal), signal).flush()
    })
  } finally {
    ended.abort(new Error('The attempt to move the dead letters has ended'))
    ended.release()
  }
}
