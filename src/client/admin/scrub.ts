import { pause } from '../../base/deadline.js'
import { Attempts, isRetryable } from '../routing/attempts.js'
import type { ScrubProgress, ScrubRequest } from '../../protocols/admin/service.js'
import type { PeerAddresses } from '../../protocols/directory/service.js'
import type { ClientContext } from '../client-context.js'
import type { ScrubOptions } from '../options.js'

/** interval between progress requests, in ms */
const ASK_EVERY_MS = 500

/**
 * Verifies all sealed segments on a node's disk, and starts again if the node restarts meanwhile; resolves with the
 * result.
 */
export async function scrubNode (
  context: ClientContext,
  peer: PeerAddresses,
  signal: AbortSignal,
  onProgress: ScrubOptions['onProgress']
): Promise<ScrubProgress> {
  const { connector, router, options } = context
  // A scrub takes hours, so a single lost answer must not make the call fail.
  const ask = async (request: ScrubRequest): Promise<ScrubProgress> => {
    const giveUpAt = options.clock.nowMs() + options.giveUpMs
    return await new Attempts(options).run(
      signal,
      async () => await router.ask(peer, async (peer, signal) => await connector.scrub(peer, request, signal), signal),
      err => {
        if (!isRetryable(err) || options.clock.nowMs() >= giveUpAt) {
          throw err
        }
      }
    )
  }
  let progress = await ask({ start: true })

  while (progress.running) {
    onProgress?.(peer.peerId, progress)
    await pause(options.clock, ASK_EVERY_MS, signal)
    const next = await ask({ start: false })
    // A node that has restarted has no scrub in progress, and reports a lower total amount to verify (`of`) than
    // before. The scrub is then started again.
    progress = next.running || next.of >= progress.of ? next : await ask({ start: true })
  }

  return progress
}
