/** Reads a stream's list of erasures, which nodes return in pages. */
import { withTimeout } from '../../base/deadline.js'
import type { Height, HeightRange } from '../../chain/index.js'
import type { Erasure } from '../../protocols/admin/service.js'
import type { PeerAddresses } from '../../protocols/directory/service.js'
import type { ReaderContext } from './read-plan.js'

/** time for all pages of one node's list, in ms: a malicious node's list may have no end */
const LIST_TIMEOUT_MS = 30_000

export type ErasureListContext = Pick<ReaderContext, 'connector' | 'metadata' | 'options' | 'stream'>

/** Returns the erasures of all pages. @param pageAfter - returns the erasures that follow a height of the catalog */
export async function allErasures (pageAfter: (height: Height) => Promise<Erasure[]>): Promise<Erasure[]> {
  const all: Erasure[] = []
  for (let page = await pageAfter(0); page.length > 0; page = await pageAfter(all.at(-1)!.height)) {
    all.push(...page)
  }

  return all
}

/**
 * Returns the erasures that one node lists, unverified.
 *
 * @param heights - only erasures of blocks in this range are listed
 * @throws a `TimeoutError` if the list doesn't end in time, or the node's error
 */
export async function erasuresAt (
  { connector, metadata, options: { clock, requestTimeoutMs }, stream }: ErasureListContext,
  peer: PeerAddresses,
  signal: AbortSignal,
  heights?: HeightRange
): Promise<Erasure[]> {
  return await withTimeout(
    clock,
    LIST_TIMEOUT_MS,
    signal,
    async signal =>
      await allErasures(async after =>
        await metadata.nodeHealth.ask(
          peer,
          requestTimeoutMs,
          signal,
          async signal => await connector.listErasures(peer, { stream, after, heights }, signal)
        )
      )
  )
}
