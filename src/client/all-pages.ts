import { LISTED_MAX } from '../chain/pb/options.pb.js'
import type { StreamId } from '../chain/index.js'

/**
 * Collects a paged list of streams in the order of their ids. It ends at the first page that has fewer new streams than
 * a page can hold.
 */
export async function allPages<T extends { readonly stream: StreamId }> (
  pageAfter: (after: StreamId | undefined) => Promise<readonly T[]>
): Promise<T[]> {
  const all: T[] = []
  while (true) {
    const last = all.at(-1)?.stream
    const page = (await pageAfter(last)).filter(({ stream }) => last == null || stream > last)
    all.push(...page)
    if (page.length < LISTED_MAX) {
      return all
    }
  }
}
