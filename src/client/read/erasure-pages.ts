/** Reads a stream's list of erasures, which nodes return in pages. */
import { withTimeout } from '../../base/deadline.js'
import { ProtocolError } from '../../base/errors.js'
import { majority } from '../../chain/index.js'
import { provenTail } from './proven-tail.js'
import type { Height, HeightRange } from '../../chain/index.js'
import type { Erasure } from '../../protocols/admin/service.js'
import type { ReaderContext } from './read-plan.js'

/** time for all pages of one node's list, in ms */
const LIST_TIMEOUT_MS = 30_000
/** as many erasures as a catalog can have: a malicious node's list may have no end */
const LISTED_MAX = 65_536
/** how long the shards of a stream's newest segment are asked before the client looks for a newer one, in ms */
const SHARDS_KEPT_MS = 60_000

/** The erasures that several nodes list, one list for each node that has answered. */
export interface ErasureVotes {
  readonly lists: ReadonlyArray<readonly Erasure[]>
  /** number of lists that must agree */
  readonly needed: number
  /** number of shards that haven't answered, and that no other node has replaced */
  readonly silent: number
}

/**
 * Returns the erasures of all pages.
 *
 * @param pageAfter - returns the erasures that follow a height of the catalog
 * @throws {ProtocolError} if there are more than a catalog can have
 */
export async function allErasures (pageAfter: (height: Height) => Promise<Erasure[]>): Promise<Erasure[]> {
  const all: Erasure[] = []
  for (let page = await pageAfter(0); page.length > 0; page = await pageAfter(all.at(-1)!.height)) {
    if (all.push(...page) > LISTED_MAX) {
      throw new ProtocolError(`A node lists more than ${LISTED_MAX} erasures`)
    }
  }

  return all
}

/**
 * Asks nodes concurrently, and returns the unverified list of each one that answers.
 *
 * @param heights - only erasures of blocks in this range are listed
 */
export async function erasuresAt (
  { connector, metadata, options: { clock, requestTimeoutMs }, stream }: ReaderContext,
  nodes: Iterable<string>,
  signal: AbortSignal | undefined,
  heights?: HeightRange
): Promise<Erasure[][]> {
  const answers = await Promise.allSettled(Array.from(nodes, async node => {
    const peer = metadata.peer(node)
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
  }))
  signal?.throwIfAborted()

  return answers.flatMap(answer => answer.status === 'fulfilled' ? [answer.value] : [])
}

/**
 * Asks the shards of the stream's newest segment, which seals prove: a malicious node could name any other peers, or
 * only itself. Other nodes are asked only if no majority of the shards answers, as when these have left the cluster.
 *
 * @throws {StreamUnavailableError} if no node has the stream's genesis
 */
export async function erasureVotes (
  context: ReaderContext,
  signal: AbortSignal,
  heights?: HeightRange
): Promise<ErasureVotes> {
  const { descriptor } = await provenTail(context, SHARDS_KEPT_MS, signal)
  const shards = new Set(descriptor.shards.map(({ peerId }) => peerId))
  const needed = majority(shards.size)
  const lists = await erasuresAt(context, shards, signal, heights)
  if (lists.length < needed) {
    const others = context.metadata.peers.map(({ peerId }) => peerId).filter(peerId => !shards.has(peerId))
    lists.push(...await erasuresAt(context, others, signal, heights))
  }

  return { lists, needed, silent: Math.max(0, shards.size - lists.length) }
}
