/** Finds a lower bound for a stream's end that a single node can neither raise nor, with three copies, lower. */
import type { Height } from '../../chain/index.js'
import type { ReadRequest } from '../../protocols/read/service.js'
import type { ReaderContext } from './read-plan.js'

/** Asks all nodes that aren't known to fail, and returns the second highest end; 0 if fewer than two answer. */
export async function witnessedEnd (
  { connector, metadata: { peers, nodeHealth }, options, stream }: ReaderContext,
  signal: AbortSignal
): Promise<Height> {
  const request: ReadRequest = { stream, from: { type: 'end' }, limit: 1, waitMs: 0, fresh: false }
  const ends = new Map<string, Height>()
  await Promise.allSettled(
    peers.filter(({ peerId }) => !nodeHealth.troubles.has(peerId)).map(async peer => {
      await nodeHealth.ask(peer, options.requestTimeoutMs, signal, async signal => {
        for await (const event of connector.read(peer, request, signal)) {
          if (event.type === 'segment') {
            ends.set(peer.peerId, event.commitEnd)
          }
        }
      })
    })
  )
  signal.throwIfAborted()

  return [...ends.values()].sort((a, b) => b - a)[1] ?? 0
}
