/** The blocks of a group that are not done, as spans ordered by height. */
import { invariant } from '../../../base/errors.js'
import { firstIndex } from '../../../base/first-index.js'
import type { Height } from '../../../chain/index.js'
import type { Run } from '../../../chain/heights.js'
import type { AlikeRun } from './types.js'

/**
 * Consecutive data blocks that were read and aren't done, and that have the same properties except for their keys. A
 * span is immutable, so a change replaces it.
 */
export interface Span extends AlikeRun {
  /** the earliest time at which the blocks may be delivered again; 0 means immediately */
  readonly notBeforeMs: number
}

/**
 * Spans are stored in chunks, each with about this many spans. A change then only copies one chunk, and a search can
 * skip a whole chunk after looking at its `Summary`.
 */
const CHUNK_SPANS = 256

/** The properties of a chunk that a search needs. */
interface Summary {
  /** true if the chunk has free blocks that no member has held yet */
  readonly hasUntouched: boolean
  /** true if the chunk has free blocks that a member held when it crashed */
  readonly hasSuspects: boolean
  /**
   * The earliest and the latest time at which a block may be delivered again, among the chunk's free blocks that a
   * member has held before. Without such blocks, the two values are Infinity and -Infinity.
   */
  readonly firstDueMs: number
  readonly lastDueMs: number
}

interface Chunk {
  readonly spans: readonly Span[]
  summary?: Summary
}

export class SpanList {
  readonly #chunks: Chunk[] = []
  #length = 0
  /** number of spans examined so far: a measure of work that doesn't depend on the machine */
  visited = 0

  get length (): number {
    return this.#length
  }

  get first (): Span | undefined {
    return this.#chunks[0]?.spans[0]
  }

  *[Symbol.iterator] (): Generator<Span, void, undefined> {
    for (const { spans } of this.#chunks) {
      yield* spans
    }
  }

  /** Iterates over the spans, starting with the one that contains the height, or else the next one after it. */
  *after (height: Height): Generator<Span, void, undefined> {
    let number = this.#chunkAt(height)
    let index = indexIn(this.#chunks[number]?.spans ?? [], height)
    for (; number < this.#chunks.length; number++) {
      const { spans } = this.#chunks[number]!
      for (; index < spans.length; index++) {
        this.visited++
        yield spans[index]!
      }
      index = 0
    }
  }

  /** Adds blocks that are not in the list. */
  add (span: Span): void {
    const number = Math.min(this.#chunkAt(span.from), Math.max(0, this.#chunks.length - 1))
    const spans = this.#chunks[number]?.spans ?? []
    const index = indexIn(spans, span.from)
    invariant((spans[index]?.from ?? Infinity) >= span.to, () => `blocks ${span.from} to ${span.to} are here already`)
    this.#splice(number, index, 0, [span])
  }

  /**
   * Calls `change` with each part of a span that the runs cover, and replaces that part with the result. A result of
   * undefined removes the part. The runs must be ascending, and all their blocks must be in the list.
   */
  change (runs: readonly Run[], change: (piece: Span) => Span | undefined): void {
    let index = 0
    let at = runs[0]?.from ?? 0
    while (index < runs.length) {
      const number = this.#chunkAt(at)
      const spans = this.#chunks[number]?.spans ?? []
      const end = spans.at(-1)?.to ?? -Infinity
      invariant(at < end, () => `block ${at} is not here, or done`)
      const first = indexIn(spans, at)
      const changed: Span[] = []
      let next = first
      /** the part of the span at index `next` that hasn't been processed yet */
      let left = spans[next]
      for (; index < runs.length && at < end; at = at < runs[index]!.to ? at : runs[++index]?.from ?? at) {
        while (left != null && left.to <= at) {
          push(changed, left)
          left = spans[++next]
        }
        invariant(left != null && left.from <= at, () => `block ${at} is not here, or done`)
        if (left.from < at) {
          push(changed, partOf(left, left.from, at))
        }
        const piece = partOf(left, at, runs[index]!.to)
        const other = change(piece)
        if (other != null) {
          push(changed, other)
        }
        left = piece.to === left.to ? spans[++next] : partOf(left, piece.to, left.to)
        at = piece.to
        this.visited++
      }
      if (left != null && left !== spans[next]) {
        push(changed, left)
        next++
      }
      this.#splice(number, first, next - first, changed)
    }
  }

  /**
   * Returns the blocks in these runs (ranges of heights) that are in the list, as spans that are cut to fit the runs.
   */
  within (runs: readonly Run[]): Span[] {
    const found: Span[] = []
    for (const { from, to } of runs) {
      let number = this.#chunkAt(from)
      let index = indexIn(this.#chunks[number]?.spans ?? [], from)
      for (; number < this.#chunks.length; number++) {
        const { spans } = this.#chunks[number]!
        for (; index < spans.length && spans[index]!.from < to; index++) {
          found.push(partOf(spans[index]!, from, to))
        }
        if (index < spans.length) {
          break
        }
        index = 0
      }
    }
    this.visited += runs.length + found.length

    return found
  }

  /** Returns the parts of a run that no member has held yet. */
  untouchedIn ({ from, to }: Run): Span[] {
    const found: Span[] = []
    for (
      let number = this.#chunkAt(from);
      number < this.#chunks.length && this.#chunks[number]!.spans[0]!.from < to;
      number++
    ) {
      const chunk = this.#chunks[number]!
      this.visited++
      if (this.#summaryOf(chunk).hasUntouched) {
        const { spans } = chunk
        for (let index = indexIn(spans, from); index < spans.length && spans[index]!.from < to; index++) {
          this.visited++
          if (spans[index]!.lease === 0) {
            found.push(partOf(spans[index]!, from, to))
          }
        }
      }
    }

    return found
  }

  /**
   * Returns the spans that a session holds. @param blocks - how many blocks it holds, so that the search can stop early
   */
  heldBy (session: string, blocks: number): Span[] {
    const held: Span[] = []
    let left = blocks
    for (let number = this.#chunks.length - 1; number >= 0 && left > 0; number--) {
      const { spans } = this.#chunks[number]!
      this.visited += spans.length
      for (let index = spans.length - 1; index >= 0 && left > 0; index--) {
        const span = spans[index]!
        if (span.isLeased && span.session === session) {
          held.push(span)
          left -= span.to - span.from
        }
      }
    }

    return held.reverse()
  }

  /**
   * Returns an upper limit for the number of spans that calling `change` with these runs would add by splitting spans.
   */
  splitsBy (runs: readonly Run[]): number {
    let splits = 0
    for (const { from, to } of runs) {
      splits += (this.#isInside(from) ? 1 : 0) + (this.#isInside(to) ? 1 : 0)
    }

    return splits
  }

  /**
   * Collects the spans for which `isWanted` returns true, in order, until they have at least `blocks` blocks in total.
   * Skips the chunks for whose summary `mayHave` returns false.
   */
  find (blocks: number, mayHave: (chunk: Summary) => boolean, isWanted: (span: Span) => boolean): Span[] {
    const found: Span[] = []
    let left = blocks
    for (const chunk of this.#chunks) {
      for (
        let index = left > 0 && mayHave(this.#summaryOf(chunk)) ? 0 : chunk.spans.length;
        index < chunk.spans.length && left > 0;
        index++
      ) {
        const span = chunk.spans[index]!
        this.visited++
        if (isWanted(span)) {
          found.push(span)
          left -= span.to - span.from
        }
      }
    }

    return found
  }

  hasSuspects (): boolean {
    return this.#chunks.some(chunk => this.#summaryOf(chunk).hasSuspects)
  }

  /** Returns when the next delayed block becomes available; Infinity without any. */
  nextDueMs (nowMs: number): number {
    let due = Infinity
    for (const chunk of this.#chunks) {
      const { firstDueMs, lastDueMs } = this.#summaryOf(chunk)
      if (firstDueMs > nowMs) {
        due = Math.min(due, firstDueMs)
      } else if (lastDueMs > nowMs) {
        this.visited += chunk.spans.length
        for (const { isLeased, notBeforeMs } of chunk.spans) {
          due = !isLeased && notBeforeMs > nowMs ? Math.min(due, notBeforeMs) : due
        }
      }
    }

    return due
  }

  /** Returns true if one span contains both this height and the height before it. */
  #isInside (height: Height): boolean {
    const spans = this.#chunks[this.#chunkAt(height)]?.spans ?? []
    this.visited++

    return (spans[indexIn(spans, height)]?.from ?? Infinity) < height
  }

  #summaryOf (chunk: Chunk): Summary {
    if (chunk.summary == null) {
      let hasUntouched = false
      let hasSuspects = false
      let firstDueMs = Infinity
      let lastDueMs = -Infinity
      for (const { isLeased, lease, most, notBeforeMs } of chunk.spans) {
        if (!isLeased) {
          hasUntouched ||= lease === 0
          hasSuspects ||= most > 0
          firstDueMs = lease > 0 ? Math.min(firstDueMs, notBeforeMs) : firstDueMs
          lastDueMs = lease > 0 ? Math.max(lastDueMs, notBeforeMs) : lastDueMs
        }
      }
      chunk.summary = { hasUntouched, hasSuspects, firstDueMs, lastDueMs }
      this.visited += chunk.spans.length
    }

    return chunk.summary
  }

  /**
   * Replaces `count` spans of a chunk with `changed`, merges adjacent spans with the same properties, and keeps the
   * chunks from getting too large or too small.
   */
  #splice (number: number, first: number, count: number, changed: readonly Span[]): void {
    const before = this.#chunks[number]?.spans ?? []
    const all = before.slice(0, first)
    for (const span of changed) {
      push(all, span)
    }
    const next = before[first + count]
    if (next != null) {
      push(all, next)
      for (let index = first + count + 1; index < before.length; index++) {
        all.push(before[index]!)
      }
    }
    this.#length += all.length - before.length

    const previous = this.#chunks[number - 1]?.spans
    if (all.length === 0) {
      this.#chunks.splice(number, 1)
    } else if (all.length < CHUNK_SPANS / 4 && previous != null && previous.length + all.length <= CHUNK_SPANS) {
      this.#chunks.splice(number - 1, 2, { spans: [...previous, ...all] })
    } else if (all.length <= 2 * CHUNK_SPANS) {
      this.#chunks[number] = { spans: all }
    } else {
      const chunks = Array.from({ length: Math.ceil(all.length / CHUNK_SPANS) }, (_, index) => ({
        spans: all.slice(index * CHUNK_SPANS, (index + 1) * CHUNK_SPANS)
      }))
      this.#chunks.splice(number, 1, ...chunks)
    }
  }

  /** Returns the number of the chunk that contains the height, or else the next one after it. */
  #chunkAt (height: Height): number {
    return firstIndex(this.#chunks.length, index => this.#chunks[index]!.spans.at(-1)!.to > height)
  }
}

/** Returns the part of a span within `[from, to)`. That part must not be empty. */
export function partOf (span: Span, from: Height, to: Height): Span {
  const first = Math.max(span.from, from)
  const end = Math.min(span.to, to)

  if (first === span.from && end === span.to) {
    return span
  }
  const { from: start, keys, lease, session, isLeased, failures, most, notBeforeMs } = span

  // The fields are copied one by one, which is faster than a spread. Speed matters, because one message of a member can
  // split a span into tens of thousands of parts.
  return {
    from: first,
    to: end,
    keys: keys?.subarray(first - start, end - start),
    lease,
    session,
    isLeased,
    failures,
    most,
    notBeforeMs
  }
}

/** Returns the index of the span that contains the height, or else of the next one after it. */
function indexIn (spans: readonly Span[], height: Height): number {
  return firstIndex(spans.length, index => spans[index]!.to > height)
}

/** Appends a span, merging it with the last one if they are alike. */
function push (spans: Span[], span: Span): void {
  const last = spans.at(-1)
  const joined = last == null ? undefined : joinedSpan(last, span)
  if (joined == null) {
    spans.push(span)
  } else {
    spans[spans.length - 1] = joined
  }
}

function joinedSpan (a: Span, b: Span): Span | undefined {
  if (
    a.to !== b.from || a.lease !== b.lease || a.isLeased !== b.isLeased || a.session !== b.session ||
    a.failures !== b.failures || a.most !== b.most || a.notBeforeMs !== b.notBeforeMs
  ) {
    return undefined
  }
  if (a.keys == null || b.keys == null) {
    return { ...a, to: b.to }
  }

  // The spans are only joined if their keys are adjacent in memory, which is the case if they were read together.
  return a.keys.buffer === b.keys.buffer && a.keys.byteOffset + a.keys.byteLength === b.keys.byteOffset
    ? { ...a, to: b.to, keys: new Int32Array(a.keys.buffer, a.keys.byteOffset, a.keys.length + b.keys.length) }
    : undefined
}
