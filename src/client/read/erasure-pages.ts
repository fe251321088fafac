/** Reads a stream's list of erasures, which nodes return in pages. */
import { TimeLimit } from '../../base/deadline.js'
import { ClosedError, ProtocolError } from '../../base/errors.js'
import { majority } from '../../chain/index.js'
import { joined } from '../../chain/heights.js'
import { ERASURES_MAX } from '../../protocols/admin/service.js'
import type { Height, HeightRange } from '../../chain/index.js'
import type { DueErasures, Erasure, ListErasuresRequest } from '../../protocols/admin/service.js'
import type { ReaderContext } from './read-plan.js'

/** more requests than a catalog's state can have: the pending ones, as many that became due together, and older ones */
const LISTED_MAX = 3 * ERASURES_MAX
/** time limit for reading all pages of one node's list of erasures, in ms */
const LIST_TIMEOUT_MS = 30_000
/** how long the client keeps asking the same shards before it checks whether the stream has a newer segment, in ms */
const SHARDS_KEPT_MS = 60_000

/** The erasures that several nodes list, one list for each node that has answered. */
export interface ErasureVotes {
  readonly lists: ReadonlyArray<readonly Erasure[]>
  /** number of lists that must agree */
  readonly needed: number
  /** number of shards that haven't answered */
  readonly silent: number
}

type ListContext = Pick<ReaderContext, 'connector' | 'metadata' | 'options' | 'stream'>

interface ListOptions {
  /**
   * Only asks which heights in this range are erased. Nodes then answer without first catching up with the catalog.
   */
  readonly heights?: HeightRange | undefined
  /** lets the nodes catch up with the catalog although `heights` is set */
  readonly fresh?: boolean | undefined
  /** asks for the erasures that became due from this height in the catalog on, with their ranges */
  readonly dueSince?: Height | undefined
  /** returns true if the lists so far are enough, so that the remaining nodes aren't waited for */
  readonly isEnough?: (lists: ReadonlyArray<readonly Erasure[]>) => boolean
}

/** Returns the heights of the blocks that these erasures name, ascending. */
export function rangesOfErasures (erasures: readonly Erasure[]): HeightRange[] {
  return joined(erasures.flatMap(({ ranges }) => ranges).sort((a, b) => a.from - b.from))
}

/**
 * Returns the erasures of all pages.
 *
 * @param pageAfter - returns the erasures whose requests come after this height in the catalog
 * @throws {ProtocolError} if a node lists more than `LISTED_MAX` erasures, or a page doesn't follow the previous one
 */
export async function allErasures (
  pageAfter: (height: Height) => Promise<readonly Erasure[]>
): Promise<Erasure[]> {
  const all: Erasure[] = []
  for (let page = await pageAfter(0); page.length > 0; page = await pageAfter(all.at(-1)!.height)) {
    if (page.at(-1)!.height <= (all.at(-1)?.height ?? 0) || all.push(...page) > LISTED_MAX) {
      throw new ProtocolError(`A node lists more than ${all.length} erasures, or the same ones again`)
    }
  }

  return all
}

/**
 * Returns the erasures that became due from a height in the catalog on, in that order and with their ranges.
 *
 * @throws {ProtocolError} if a page doesn't follow the previous one
 */
export async function allDueErasures (
  since: Height,
  pageOf: (due: DueErasures) => Promise<readonly Erasure[]>
): Promise<Erasure[]> {
  const all: Erasure[] = []
  for (let page = await pageOf({ since, skip: 0 }); page.length > 0; page = await pageOf({ since, skip: all.length })) {
    for (const erasure of page) {
      const { due: lastDue = since, height: lastHeight = -1 } = all.at(-1) ?? {}
      const { due = -1, height } = erasure
      if (due < lastDue || (due === lastDue && height <= lastHeight)) {
        throw new ProtocolError(`A node lists the erasure ${height} again, or out of order`)
      }
      all.push(erasure)
    }
  }

  return all
}

/** Asks nodes concurrently for their lists of erasures, and returns the unverified list of each node that answers. */
export async function erasuresAt (
  { connector, metadata, options: { clock, requestTimeoutMs }, stream }: ListContext,
  nodes: Iterable<string>,
  signal: AbortSignal | undefined,
  { heights, fresh, dueSince, isEnough }: ListOptions = {}
): Promise<Erasure[][]> {
  const lists: Erasure[][] = []
  const limit = new TimeLimit(clock, LIST_TIMEOUT_MS, signal)
  await Promise.allSettled(Array.from(nodes, async node => {
    const peer = metadata.peer(node)
    const page = async (selection: Pick<ListErasuresRequest, 'after' | 'due'>): Promise<readonly Erasure[]> =>
      await metadata.nodeHealth.ask(
        peer,
        requestTimeoutMs,
        limit.signal,
        async signal => await connector.listErasures(peer, { stream, heights, fresh, ...selection }, signal)
      )
    const listing = dueSince == null
      ? allErasures(async after => await page({ after }))
      : allDueErasures(dueSince, async due => await page({ due }))
    lists.push(await listing)
    if (isEnough?.(lists) === true) {
      limit.abort(new ClosedError('Enough nodes have answered'))
    }
  }))
  limit.release()
  signal?.throwIfAborted()

  return lists
}

/**
 * Asks the shards of the stream's newest segment for their lists of erasures. That segment is proven by seals, because
 * a malicious node could otherwise name any peers as its shards, or only itself.
 *
 * If no majority of the shards answers, for example because they have left the cluster, all known nodes are asked. Then
 * all answers must agree, because some of these nodes may not be members.
 *
 * @param confirms - returns true for a list that has what the caller needs: the wait ends once a majority has such
 * lists
 * @throws {StreamUnavailableError} if no node has the stream's genesis
 */
export async function erasureVotes (
  context: ReaderContext,
  signal: AbortSignal,
  { confirms, ...selection }: Omit<ListOptions, 'isEnough'> & { confirms?: (list: readonly Erasure[]) => boolean } = {}
): Promise<ErasureVotes> {
  const { descriptor } = await context.proven.newest(context, signal, SHARDS_KEPT_MS)
  const shards = new Set(descriptor.shards.map(({ peerId }) => peerId))
  const needed = majority(shards.size)
  const lists = await erasuresAt(context, shards, signal, {
    ...selection,
    isEnough: lists => confirms != null && lists.filter(confirms).length >= needed
  })
  if (lists.length >= needed) {
    return { lists, needed, silent: shards.size - lists.length }
  }
  const others = context.metadata.peers.map(({ peerId }) => peerId).filter(peerId => !shards.has(peerId))
  const silent = shards.size - lists.length
  lists.push(...await erasuresAt(context, others, signal, selection))

  return { lists, needed: Math.max(needed, lists.length), silent }
}
