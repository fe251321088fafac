import { inParallel } from '../../base/in-parallel.js'
import type { Height } from '../../chain/index.js'

const PARTITIONS_AT_ONCE = 8

/** Where a request stands among those of its erasure. @internal */
export interface RequestLink {
  /** true if further requests follow */
  readonly isPartial: boolean
  /** the height of the first request; undefined for that one itself */
  readonly first?: Height | undefined
}

/**
 * Makes the requests of one erasure in several partitions, and returns them in the same order. The last request tells
 * the catalog that the erasure is complete, so it is only made once all others have been accepted.
 *
 * @param request - makes at least one request for a partition
 * @internal
 */
export async function requestAsOne<Part, Made extends { readonly height: Height }> (
  parts: readonly Part[],
  request: (part: Part, link: RequestLink) => Promise<readonly Made[]>
): Promise<Made[]> {
  const opening = await request(parts[0]!, { isPartial: parts.length > 1 })
  if (parts.length === 1) {
    return [...opening]
  }
  const first = firstOf(opening)
  const middle = await inParallel(
    parts.slice(1, -1),
    PARTITIONS_AT_ONCE,
    async part => await request(part, { isPartial: true, first })
  )

  return [...opening, ...middle.flat(), ...await request(parts.at(-1)!, { isPartial: false, first })]
}

/** Returns the lowest height that these requests have in the catalog; undefined for an empty list. @internal */
export function firstOf (requests: ReadonlyArray<{ readonly height: Height }>): Height | undefined {
  return requests.length === 0 ? undefined : Math.min(...requests.map(({ height }) => height))
}
