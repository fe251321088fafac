/** Pairs the records of a partition with those of its copy, whose offsets differ. */
import { formatCount } from '../../base/format-count.js'
import type { GroupPosition } from './group-position.js'
import type { Difference, RecordDigest, Side } from './types.js'

/** how many records after a difference are searched, to find out whether one is missing, extra or changed */
const LOOK_AHEAD = 10_000
const EXTRA_REASON = 'It was aborted, copied twice, or written by another client'

type Pages = AsyncIterable<readonly RecordDigest[]>
export type RecordDifference = Pick<Difference, 'kind' | 'message'>

export interface Pairing {
  /** Reads one side from its start. */
  readonly read: (side: Side) => Pages
  readonly positions: readonly GroupPosition[]
  /** this side may have deleted up to `deletedMax` records with which the other side still begins */
  readonly shorter: Side
  readonly deletedMax: number
  readonly comparesTimes: boolean
  /** Is called with both offsets of each record. An offset is undefined if its side has deleted the record. */
  readonly onPair: (sourceOffset: number | undefined, copyOffset: number | undefined) => void
}

/** A key's latest record, and the number of its earlier records. */
interface Latest extends RecordDigest {
  readonly replaced: number
}

type Keys = ReadonlyMap<string, Latest>

class Cursor {
  readonly #pages: AsyncIterator<readonly RecordDigest[]>
  #records: readonly RecordDigest[] = []
  #at = 0

  constructor (pages: Pages) {
    this.#pages = pages[Symbol.asyncIterator]()
  }

  /** Returns a record after the current position, without moving; undefined beyond the end. */
  async peek (ahead = 0): Promise<RecordDigest | undefined> {
    while (this.#at + ahead >= this.#records.length) {
      const page = await this.#pages.next()
      if (page.done === true) {
        return undefined
      }
      this.#records = this.#records.slice(this.#at).concat(page.value)
      this.#at = 0
    }

    return this.#records[this.#at + ahead]
  }

  advance (): void {
    this.#at++
  }

  /** Returns the distance to the first record that passes a test or to the end, and at most `LOOK_AHEAD`. */
  async distanceTo (isWanted: (record: RecordDigest) => boolean): Promise<{ distance: number, isFound: boolean }> {
    for (let distance = 0; distance < LOOK_AHEAD; distance++) {
      const record = await this.peek(distance)
      if (record == null || isWanted(record)) {
        return { distance, isFound: record != null }
      }
    }

    return { distance: LOOK_AHEAD, isFound: false }
  }
}

/** Compares all records in their order, and returns the first difference. */
export async function compareInOrder (pairing: Pairing): Promise<RecordDifference | undefined> {
  const source = new Cursor(pairing.read('source'))
  const copy = new Cursor(pairing.read('copy'))
  await skipDeleted(source, copy, pairing)
  for (;;) {
    const original = await source.peek()
    const copied = await copy.peek()
    if (original == null) {
      return copied && extra(copied)
    }
    if (copied == null) {
      return { kind: 'missing', message: `The copy lacks the record at offset ${original.offset}, and ends there` }
    }
    if (!isCopyOf(original, copied, pairing)) {
      const inSource = await source.distanceTo(record => isCopyOf(record, copied, pairing))
      const inCopy = await copy.distanceTo(record => isCopyOf(original, record, pairing))
      if (inSource.isFound && (!inCopy.isFound || inSource.distance < inCopy.distance)) {
        const records = formatCount(inSource.distance, 'record')
        return { kind: 'missing', message: `The copy lacks ${records} at offset ${original.offset}` }
      }
      return inCopy.isFound ? extra(copied) : changed(original, copied)
    }
    pairing.onPair(original.offset, copied.offset)
    source.advance()
    copy.advance()
  }
}

/** Moves past the longer side's first records, as far as the shorter side has deleted them. */
async function skipDeleted (source: Cursor, copy: Cursor, pairing: Pairing): Promise<void> {
  const shorter = pairing.shorter === 'source' ? source : copy
  const longer = shorter === source ? copy : source
  const first = await shorter.peek()
  const differs = (record: RecordDigest): boolean => first == null || !isCopyOf(first, record, pairing)
  // A side can begin in the middle of a run of equal records. The rest of that run is equally long on the other side.
  const { distance: equal } = await shorter.distanceTo(differs)
  for (let skipped = 0; skipped < pairing.deletedMax; skipped++) {
    const record = await longer.peek()
    if (record == null || (!differs(record) && (await longer.distanceTo(differs)).distance <= equal)) {
      return
    }
    noteDeleted(record, pairing)
    longer.advance()
  }
}

function noteDeleted ({ offset }: RecordDigest, { shorter, onPair }: Pairing): void {
  if (shorter === 'source') {
    onPair(undefined, offset)
  } else {
    onPair(offset, undefined)
  }
}

/**
 * Compares the latest record of each key, and returns the first difference. Each cluster compacts at its own time, so
 * earlier records and tombstones may exist on one side only.
 */
export async function compareByKey (pairing: Pairing): Promise<RecordDifference | undefined> {
  const originals = await latestByKey(pairing.read('source'))
  const copies = await latestByKey(pairing.read('copy'))
  const difference = compareLatest(originals, copies, pairing) ?? unreadTombstone(originals, copies, pairing)
  if (difference == null && pairing.positions.length > 0) {
    await pairReplaced(originals, copies, pairing)
  }

  return difference
}

function compareLatest (originals: Keys, copies: Keys, pairing: Pairing): RecordDifference | undefined {
  const firstPaired = { source: Infinity, copy: Infinity }
  for (const [key, original] of originals) {
    const copied = copies.get(key)
    if (copied == null) {
      continue
    }
    if (!isCopyOf(original, copied, pairing)) {
      return changed(original, copied)
    }
    pairing.onPair(original.offset, copied.offset)
    firstPaired.source = Math.min(firstPaired.source, original.offset)
    firstPaired.copy = Math.min(firstPaired.copy, copied.offset)
  }
  let deletedLeft = pairing.deletedMax
  const unpaired = { source: onlyIn(originals, copies), copy: onlyIn(copies, originals) }
  for (const side of ['source', 'copy'] as const) {
    for (const record of unpaired[side].filter(({ isTombstone }) => !isTombstone)) {
      if (side === pairing.shorter || deletedLeft === 0 || record.offset > firstPaired[side]) {
        const message = `The copy lacks the key of the record at offset ${record.offset}`
        return side === 'copy' ? extra(record) : { kind: 'missing', message }
      }
      noteDeleted(record, pairing)
      deletedLeft--
    }
  }

  return undefined
}

/** Reports a tombstone that the copy lacks, if a group would therefore never see that its key was deleted. */
function unreadTombstone (originals: Keys, copies: Keys, { positions }: Pairing): RecordDifference | undefined {
  for (const { offset } of onlyIn(originals, copies).filter(({ isTombstone }) => isTombstone)) {
    const behind = positions.find(position => position.isUnread(offset))
    if (behind != null) {
      const message = `The copy lacks the tombstone at offset ${offset}, which group ${behind.group} hasn't read`
      return { kind: 'missing', message }
    }
  }

  return undefined
}

/** Passes the replaced records that both sides still have to the groups, because consumers receive these too. */
async function pairReplaced (originals: Keys, copies: Keys, pairing: Pairing): Promise<void> {
  const source = new Cursor(replacedInBoth(pairing.read('source'), originals, copies))
  const copy = new Cursor(replacedInBoth(pairing.read('copy'), copies, originals))
  for (;;) {
    const original = await source.peek()
    const copied = await copy.peek()
    // The records can differ if a side has compacted since they were counted. The latest records then decide.
    if (original == null || copied == null || !isCopyOf(original, copied, pairing)) {
      return
    }
    pairing.positions.forEach(position => position.add(original.offset, copied.offset))
    source.advance()
    copy.advance()
  }
}

/** Yields as many of each key's last replaced records as the other side has. Compaction removes the oldest first. */
async function* replacedInBoth (pages: Pages, own: Keys, other: Keys): Pages {
  const left = new Map<string, number>()
  for await (const page of pages) {
    const shared: RecordDigest[] = []
    for (const record of page) {
      const { key } = record
      const later = left.get(key) ?? own.get(key)?.replaced ?? 0
      left.set(key, later - 1)
      if (later > 0 && later <= (other.get(key)?.replaced ?? 0)) {
        shared.push(record)
      }
    }
    yield shared
  }
}

function onlyIn (own: Keys, other: Keys): Latest[] {
  return [...own.values()].filter(({ key }) => !other.has(key))
}

async function latestByKey (pages: Pages): Promise<Keys> {
  const latest = new Map<string, Latest>()
  for await (const page of pages) {
    for (const record of page) {
      const earlier = latest.get(record.key)
      latest.set(record.key, { ...record, replaced: earlier == null ? 0 : earlier.replaced + 1 })
    }
  }

  return latest
}

function isCopyOf (original: RecordDigest, copied: RecordDigest, { comparesTimes }: Pairing): boolean {
  const hasSameTime = !comparesTimes || original.timestamp < 0 || original.timestamp === copied.timestamp

  return hasSameTime && original.content === copied.content
}

function extra ({ offset }: RecordDigest): RecordDifference {
  return { kind: 'extra', message: `The source lacks the copy's record at offset ${offset}. ${EXTRA_REASON}` }
}

function changed (original: RecordDigest, copied: RecordDigest): RecordDifference {
  const what = original.content === copied.content ? 'another timestamp' : 'other contents'

  return {
    kind: 'changed',
    message: `The record at offset ${original.offset} has ${what} in the copy, at offset ${copied.offset}`
  }
}
