import { allPages } from './all-pages.js'
import { askAnyNode } from './ask-any-node.js'
import type { ListPage, StreamSummary } from '../protocols/admin/service.js'
import type { PeerAddresses } from '../protocols/directory/service.js'
import type { ClientContext } from './client-context.js'

/** Reads all pages of a list of streams from one node. If that node fails, it starts again with the next node. */
export async function listAll<T extends StreamSummary> (
  context: ClientContext,
  what: string,
  signal: AbortSignal | undefined,
  page: (peer: PeerAddresses, page: ListPage, signal: AbortSignal) => Promise<readonly T[]>
): Promise<T[]> {
  return askAnyNode(
    context,
    what,
    signal,
    async (peer, signal) => allPages(async after => page(peer, { after }, signal))
  )
}
