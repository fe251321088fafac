/** The rules by which a client checks the nodes' answers to a search, and compares them. They do no I/O. */
import { BrokenChainError } from '../../base/errors.js'
import { bytesEqual, Survivor } from '../../chain/index.js'
import { RecordTerms, SelectorLookup } from '../../chain/records/selector.js'
import type { DescribedSegment, SegmentId } from '../../chain/index.js'
import type { FindAnswer, FindRequest } from '../../protocols/find/service.js'

/** A record that a search has found. */
export interface FoundBlock {
  readonly survivor: Survivor
  readonly segment: SegmentId
  readonly terms: RecordTerms
}

type Described = Pick<DescribedSegment, 'descriptorBytes'>

/** What a shard's answer for its whole log means, next to the first node's answer. */
export type Standing =
  /** The shard doesn't vouch that the first node is its master, so the search starts over. */
  | 'unvouched'
  /** The shard may have records that the first node hides, so the search starts over. */
  | 'ahead'
  /** The shard has to be asked again, for the stream up to the first node's end. */
  | 'behind'
  /** The answer counts as the shard's vote, for or against the first node's answer. */
  | 'votes'

interface Comparison {
  readonly newestFirst: boolean
  /** true if both answers have the same records */
  readonly isSame: boolean
  /** the segment in which the shard has to vouch; undefined if a majority has confirmed the first node */
  readonly vouchedIn: Described | undefined
}

export function standingOf (
  own: FindAnswer,
  first: FindAnswer,
  { newestFirst, isSame, vouchedIn }: Comparison
): Standing {
  if (vouchedIn != null && !vouchesIn(own, vouchedIn)) {
    return 'unvouched'
  }
  if (continuesBeyond(own, first, newestFirst) || (!isSame && own.end > first.end)) {
    return 'ahead'
  }

  // The end of a search for the oldest records becomes the reader's position, so the shard must have reached it.
  return own.end >= first.end || (newestFirst && isSame) ? 'votes' : 'behind'
}

/** Returns true if the master and all other shards vouch for the same records. The first answer is the master's. */
export function allVouchAlike (answers: readonly FindAnswer[], vouchedIn: Described, newestFirst: boolean): boolean {
  const first = answers[0]!

  return vouchesIn(first, vouchedIn) && answers.every(own =>
    own === first ||
    (hasSameRecords(own, first) && standingOf(own, first, { newestFirst, isSame: true, vouchedIn }) === 'votes')
  )
}

/** Equal records only vouch for the first node's end if no further page follows them. */
export function continuesBeyond ({ hasMore, end }: FindAnswer, first: FindAnswer, newestFirst: boolean): boolean {
  return hasMore && !newestFirst && end > first.end
}

export function vouchesIn ({ isVouched, descriptorBytes }: FindAnswer, segment: Described): boolean {
  return isVouched === true && descriptorBytes != null && bytesEqual(descriptorBytes, segment.descriptorBytes)
}

export function hasSameRecords (a: FindAnswer, b: FindAnswer): boolean {
  return a.hasMore === b.hasMore && a.records.length === b.records.length &&
    a.records.every(({ height, survivor }, at) =>
      height === b.records[at]!.height && bytesEqual(survivor, b.records[at]!.survivor)
    )
}

/** Returns the answer of a majority that has the same records. */
export function jointAnswer (agreeing: readonly FindAnswer[], newestFirst: boolean): FindAnswer {
  const winner = agreeing[0]!
  let { horizon, end, examinedBytes } = winner
  for (const other of agreeing) {
    // The nodes may report different horizons (ends of the compacted part), and at least one of them is honest. Taking
    // the highest horizon ensures that a malicious node can't hide a compaction by reporting a lower one.
    horizon = Math.max(horizon, other.horizon)
    end = newestFirst ? end : Math.min(end, other.end)
    examinedBytes = Math.min(examinedBytes, other.examinedBytes)
  }

  return { ...winner, horizon, end, examinedBytes }
}

/** @throws {BrokenChainError} unless an answer has the requested end, and only records below it */
export function checkEnd ({ end, records }: FindAnswer, to: FindRequest['to']): void {
  if (end !== (to ?? end) || records.some(({ height }) => height >= end)) {
    throw new BrokenChainError('they are not the requested ones', end)
  }
}

/** Decodes the records of an answer. @throws unless they match the query, and are in its order */
export function checkedRecords (
  { records, hasMore, end }: FindAnswer,
  { selector, from, limit, newestFirst }: Pick<FindRequest, 'selector' | 'from' | 'limit' | 'newestFirst'>
): FoundBlock[] {
  const survivors = records.map(({ survivor, height }) => new Survivor(survivor, height))
  const found: FoundBlock[] = []
  for (const survivor of survivors) {
    const last = found.at(-1)
    const segment = last != null && survivor.sharesSegment(last.survivor) ? last.segment : survivor.segment
    found.push({ survivor, segment, terms: new RecordTerms(survivor.data, survivor.timestamp, last?.terms) })
  }
  const ascending = newestFirst ? survivors.toReversed() : survivors
  const isOrdered = ascending.every(({ height }, at) => height >= (at === 0 ? from : ascending[at - 1]!.height + 1))
  const lookup = new SelectorLookup([selector])
  const isSelected = found.every(({ terms }) => lookup.matches(terms))
  if (found.length > limit || (hasMore && found.length === 0) || !isOrdered || !isSelected) {
    throw new BrokenChainError('they are not the requested ones', end)
  }

  return found
}
