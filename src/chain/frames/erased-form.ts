/**
 * Replaces the data of blocks by its hash, as on disk after an erasure. Hashes, offsets and lengths don't change, so
 * the chain stays valid.
 *
 * In a companion, the erasures of its stream apply: with `isCompanion`, heights are those of the original blocks, which
 * are the sequences minus one.
 */
import { AT, FLAG_ERASED, LENGTH_ERASED } from './frame-layout.js'
import { BlockCursor, BlockKind, Frame } from './frame.js'
import { headersOf } from './frames.js'
import { firstIndex } from '../../base/first-index.js'
import type { Height } from '../numbers.js'

/** Heights `[from, to)`. */
export interface HeightRange {
  readonly from: Height
  readonly to: Height
}

/** Writes the erased form of the block at the cursor into its frame, whose flags the caller sets. */
export function eraseBlock ({ frame, salt, data, dataBytes }: BlockCursor, dataHash: Uint8Array): void {
  const { bytes, view, sequences } = frame
  const bodyAt = salt.byteOffset - bytes.byteOffset
  bytes.fill(0, bodyAt, bodyAt + salt.length + data.length)
  bytes.set(dataHash, bodyAt)
  view.setUint32(bodyAt - (sequences ? 12 : 4), dataBytes + LENGTH_ERASED, true)
}

/** Marks a frame that contains erased blocks. Returns a new one, because a `Frame` reads its flags only once. */
export function withErasedFlag ({ bytes }: Frame): Frame {
  bytes[AT.flags]! |= FLAG_ERASED

  return new Frame(bytes)
}

/**
 * Erases the data of the blocks at these heights in the frame's own memory. Returns how many blocks had data until
 * then.
 *
 * @param ranges - ascending
 */
export function eraseInPlace (frame: Frame, ranges: readonly HeightRange[], isCompanion = false): number {
  let index = firstRange(frame, ranges, isCompanion)
  let erased = 0
  if (index === -1) {
    return 0
  }
  for (const cursor = new BlockCursor(frame); cursor.next();) {
    const height = heightAt(cursor, isCompanion)
    while (index < ranges.length && ranges[index]!.to <= height) {
      index++
    }
    if (index < ranges.length && ranges[index]!.from <= height && !cursor.isErased) {
      eraseBlock(cursor, cursor.dataHash)
      erased++
    }
  }
  if (erased > 0) {
    withErasedFlag(frame)
  }

  return erased
}

/**
 * Returns consecutive frames with the data of the blocks at these heights erased: a copy, or the same bytes if they
 * have no data there.
 *
 * @param ranges - ascending
 */
export function withoutData (frames: Uint8Array, ranges: readonly HeightRange[], isCompanion = false): Uint8Array {
  if (![...headersOf(frames)].some(frame => hasDataIn(frame, ranges, isCompanion))) {
    return frames
  }
  const copy = Uint8Array.from(frames)
  for (const frame of headersOf(copy)) {
    eraseInPlace(frame, ranges, isCompanion)
  }

  return copy
}

/** Returns the range that has the heights by which erasures name the blocks of consecutive frames. */
export function erasableRangeOf (frames: Uint8Array, isCompanion = false): HeightRange {
  let from = Infinity
  let to = 0
  for (const frame of headersOf(frames)) {
    if (frame.kind === BlockKind.data) {
      from = Math.min(from, isCompanion ? frame.sequence - 1 : frame.height)
      to = Math.max(to, isCompanion ? frame.lastSequence : frame.end)
    }
  }

  return { from: Math.min(from, to), to }
}

/** Returns true if the frame still has data at one of these heights, ascending. */
export function hasDataIn (frame: Frame, ranges: readonly HeightRange[], isCompanion = false): boolean {
  const cursor = firstRange(frame, ranges, isCompanion) === -1 ? undefined : new BlockCursor(frame)
  while (cursor?.next() === true) {
    const height = heightAt(cursor, isCompanion)
    if (!cursor.isErased && (ranges[indexAt(ranges, height)]?.from ?? Infinity) <= height) {
      return true
    }
  }

  return false
}

/** Returns true if all erased blocks of the frame are at these heights, ascending. */
export function isErasedIn (frame: Frame, ranges: readonly HeightRange[], isCompanion = false): boolean {
  return erasedRanges(frame, isCompanion).every(({ from, to }) => {
    const range = ranges[indexAt(ranges, from)]
    return range != null && range.from <= from && to <= range.to
  })
}

/** Returns the heights of the frame's blocks whose data is erased. */
export function erasedRanges (frame: Frame, isCompanion = false): HeightRange[] {
  const ranges: Array<{ from: Height, to: Height }> = []
  for (const cursor = new BlockCursor(frame); frame.hasErased && cursor.next();) {
    const last = ranges.at(-1)
    const height = heightAt(cursor, isCompanion)
    if (cursor.isErased && last?.to === height) {
      last.to++
    } else if (cursor.isErased) {
      ranges.push({ from: height, to: height + 1 })
    }
  }

  return ranges
}

/** Returns the ranges that have heights in `[from, to)`. @param ranges - ascending */
export function rangesWithin (ranges: readonly HeightRange[], from: Height, to: Height): HeightRange[] {
  const within: HeightRange[] = []
  for (let index = indexAt(ranges, from); index < ranges.length && ranges[index]!.from < to; index++) {
    within.push(ranges[index]!)
  }

  return within
}

/** Returns the index of the first range that contains one of the frame's blocks, -1 if none does. */
function firstRange (frame: Frame, ranges: readonly HeightRange[], isCompanion: boolean): number {
  const index = indexAt(ranges, isCompanion ? frame.sequence - 1 : frame.height)
  const range = ranges[index]

  return frame.kind === BlockKind.data && range != null && range.from < (isCompanion ? frame.lastSequence : frame.end)
    ? index
    : -1
}

function heightAt ({ height, sequence }: BlockCursor, isCompanion: boolean): Height {
  return isCompanion ? sequence - 1 : height
}

/** Returns the index of the first range that ends after a height. */
function indexAt (ranges: readonly HeightRange[], height: Height): number {
  return firstIndex(ranges.length, index => ranges[index]!.to > height)
}
