/** Finds the blocks of a restored stream by the heights of their originals. */
import { BlockKind } from '../chain/index.js'
import type { Height } from '../chain/index.js'
import type { Run } from '../chain/heights.js'

/** Consecutive restored blocks whose originals are consecutive, too. */
export interface Copies {
  /** heights of the first original, and of its copy */
  readonly original: Height
  readonly height: Height
  readonly count: number
}

/** Returns some copies, beginning with the first one at or after a height; undefined if there is none. */
export type FindCopies = (height: Height) => Promise<Copies | undefined>

/**
 * Translates heights. A restored block has the height of its original plus one as its sequence. Both heights increase
 * together, except where one of the streams has control blocks, or data was erased.
 */
export class HeightMap {
  readonly #find: FindCopies
  readonly #end: Height
  /** what was found, ascending */
  readonly #known: Copies[] = []

  /** @param end - of the restored stream */
  constructor (find: FindCopies, end: Height) {
    this.#find = find
    this.#end = end
  }

  /**
   * Returns the height of the first restored block whose original is at this height or after it; the end if none is.
   */
  async translate (original: Height): Promise<Height> {
    return (await this.#locate(original))?.height ?? this.#end
  }

  /** Returns the restored blocks whose originals are in a run. */
  async translateRun ({ from, to }: Run): Promise<Copies[]> {
    const found: Copies[] = []
    for (let at = from; at < to;) {
      const copies = await this.#locate(at)
      if (copies == null || copies.original >= to) {
        break
      }
      const { original, height } = copies
      const count = Math.min(copies.count, to - original)
      const last = found.at(-1)
      if (last != null && last.original + last.count === original && last.height + last.count === height) {
        found[found.length - 1] = { ...last, count: last.count + count }
      } else {
        found.push({ original, height, count })
      }
      at = original + count
    }

    return found
  }

  /** Returns copies that begin with the first one whose original is at this height or after it. */
  async #locate (original: Height): Promise<Copies | undefined> {
    let before = this.#known.findLast(copies => copies.original <= original)
    let after = this.#known.find(copies => copies.original > original)
    /** the copy is in `[from, to)`, or it is the first one of `after` */
    let from = before == null ? 0 : before.height + before.count
    let to = after?.height ?? this.#end

    for (let tries = 0; before == null || original >= before.original + before.count; tries++) {
      if (from >= to) {
        return after
      }
      // mostly, the distance to known copies is the same in both streams; halving ends the search in any case
      const guess = before != null && tries % 2 === 0
        ? before.height + original - before.original
        : Math.floor((from + to) / 2)
      const at = Math.max(from, Math.min(to - 1, guess))
      const found = await this.#find(at)
      if (found == null || found.original > original) {
        after = found ?? after
        to = at
      } else {
        before = found
        from = found.height + found.count
      }
      if (found != null) {
        this.#add(found)
      }
    }
    const skipped = original - before.original

    return { original, height: before.height + skipped, count: before.count - skipped }
  }

  #add (copies: Copies): void {
    const index = this.#known.findIndex(({ height }) => height >= copies.height)
    if (index === -1) {
      this.#known.push(copies)
    } else if (this.#known[index]!.height !== copies.height) {
      this.#known.splice(index, 0, copies)
    }
  }
}

interface FrameOfCopies {
  readonly kind: BlockKind
  readonly end: Height
  cursor(): { next(): boolean, readonly height: Height, readonly sequence: number }
}

/** The part of a client's `Stream` that is used. */
interface ReadableStream {
  frames(
    options: { readonly from: Height, readonly limit: number, readonly fresh: true, readonly signal: AbortSignal }
  ): AsyncIterable<{ readonly frames: readonly FrameOfCopies[] }>
}

/** Returns a function that finds the copies in a restored stream: those in one frame at a time. */
export function copiesIn (stream: ReadableStream, signal: AbortSignal): FindCopies {
  return async from => {
    for await (const { frames } of stream.frames({ from, limit: 1, fresh: true, signal })) {
      for (const frame of frames.filter(({ kind, end }) => kind === BlockKind.data && end > from)) {
        let found: Copies | undefined
        for (const cursor = frame.cursor(); cursor.next();) {
          const { height, sequence } = cursor
          if (found == null && height >= from) {
            found = { original: sequence - 1, height, count: 1 }
          } else if (found != null) {
            if (sequence - 1 !== found.original + found.count) {
              break
            }
            found = { ...found, count: found.count + 1 }
          }
        }
        if (found != null) {
          return found
        }
      }
    }
    return undefined
  }
}
