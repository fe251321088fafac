/** Arranges the segments of a stream and the positions of its groups. */
import type { SegmentBox } from '../messages.js'

/** One segment, or several old ones together. */
export interface ChainColumn {
  /** numbers of its first and last segment */
  readonly first: number
  readonly last: number
  /** its heights: from the first, to below the second */
  readonly from: number
  readonly to: number
  readonly kind: 'trimmed' | 'older' | 'sealed' | 'open'
  /** 1 for the segment with the most blocks */
  readonly share: number
  /** peer ids of the nodes that any of its segments names */
  readonly nodes: readonly string[]
  /** how many of its segments are archived */
  readonly archived: number
  /** why its last segment was sealed, if this page has verified the seal */
  readonly seal: string | undefined
}

/** @param shownMax - number of the newest segments that get a column each */
export function columnsOf (segments: readonly SegmentBox[], end: number, shownMax: number): readonly ChainColumn[] {
  const olderCount = segments.length > shownMax + 1 ? segments.length - shownMax : 0
  const endOf = (at: number): number =>
    segments[at]!.end ?? segments[at + 1]?.baseHeight ?? Math.max(end, segments[at]!.baseHeight)
  const column = (first: number, last: number, kind: ChainColumn['kind']): ChainColumn => ({
    first: segments[first]!.number,
    last: segments[last]!.number,
    from: segments[first]!.baseHeight,
    to: endOf(last),
    kind,
    share: 0,
    nodes: [...new Set(segments.slice(first, last + 1).flatMap(({ nodes }) => nodes))],
    archived: segments.slice(first, last + 1).filter(({ isArchived }) => isArchived).length,
    seal: segments[last]!.seal
  })
  const single = segments.slice(olderCount).map(({ sealed }, at) =>
    column(olderCount + at, olderCount + at, sealed ? 'sealed' : 'open')
  )
  const most = Math.max(1, ...single.map(({ from, to }) => to - from))
  const { number = 0, baseHeight = 0 } = segments[0] ?? {}

  return [
    ...number === 0 ? [] : [
      {
        first: 0,
        last: number - 1,
        from: 0,
        to: baseHeight,
        kind: 'trimmed',
        share: 0,
        nodes: [],
        archived: 0,
        seal: undefined
      } as const
    ],
    ...olderCount === 0 ? [] : [column(0, olderCount - 1, 'older')],
    ...single.map(each => ({ ...each, share: (each.to - each.from) / most }))
  ]
}

/** Returns the index of the column that contains a height, and how far into it the height is, from 0 to 1. */
export function placeIn (
  columns: readonly ChainColumn[],
  height: number
): { readonly at: number, readonly part: number } {
  const at = Math.max(0, columns.findLastIndex(({ from }) => from <= height))
  const { from = 0, to = 0 } = columns[at] ?? {}

  return { at, part: Math.min(1, (height - from) / Math.max(1, to - from)) }
}
