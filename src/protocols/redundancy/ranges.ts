import type { NodeCopies, SegmentRange } from './redundancy.pb.js'

/**
 * Returns true if these ranges, which are ascending and don't touch each other, include all segments of another range.
 */
export function covers (ranges: readonly SegmentRange[], { from, to }: SegmentRange): boolean {
  return from >= to || ranges.some(range => range.from <= from && to <= range.to)
}

/** Returns the peer ids of those nodes that have the segment with a number. */
export function nodesWith (nodes: readonly NodeCopies[], number: number): string[] {
  return nodes.filter(({ segments }) => covers(segments, { from: number, to: number + 1 })).map(({ peerId }) => peerId)
}
