/**
 * States which sealed segments this node is certain to hold, so that others may delete their copies: it is assigned to
 * them, and has verified them recently.
 */
import type { Clock } from '../../base/clock.js'
import type { SegmentId, Statement } from '../../chain/index.js'
import type { ShardCatalog, ShardPeers } from '../ports.js'
import type { SealedSegments } from './sealed-segments.js'
import type { SegmentList } from './segment-list.js'
import type { Scrubber } from './scrubber.js'

/**
 * time limit for an answer, in ms, which then contains the segments verified so far: a repeated request returns more
 */
const READ_MS = 1_000

export interface AttestOptions {
  /** peer id of this node */
  readonly self: string
  readonly segments: SegmentList
  readonly sealedSegments: SealedSegments
  readonly scrubber: Scrubber
  readonly peers: Pick<ShardPeers, 'cells' | 'membersAsOf'>
  readonly catalog: Pick<ShardCatalog, 'end'>
  readonly clock: Clock
}

/**
 * Returns those of these segments that this node attests, and the state of the catalog that this is based on. Verifies
 * segments that weren't verified recently, for a short time, but at least one of them.
 */
export async function attestSegments (
  asked: readonly SegmentId[],
  options: AttestOptions
): Promise<Pick<Statement, 'segments' | 'asOf' | 'catalogEnd'>> {
  const { self, segments, sealedSegments, scrubber, peers, catalog, clock } = options
  const untilMs = clock.nowMs() + READ_MS
  const isHolder = (segment: SegmentId): boolean => {
    const listed = segments.get(segment)
    return listed != null && sealedSegments.serves(segment) &&
      segments.holdersOf(listed, peers.cells()).some(({ peerId }) => peerId === self)
  }
  const whole: SegmentId[] = []

  for (const segment of asked.filter(isHolder)) {
    if (
      (whole.length === 0 || clock.nowMs() < untilMs || scrubber.isFresh(segment)) && await scrubber.isWhole(segment)
    ) {
      whole.push(segment)
    }
  }

  // the members may have changed meanwhile
  return { segments: whole.filter(isHolder), asOf: peers.membersAsOf(), catalogEnd: catalog.end }
}
