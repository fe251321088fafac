/**
 * The `.summary` files. Each covers 64 consecutive segments of a stream, and lists for each hash the segments whose key
 * indexes have it. A summary is a copy of those hashes, so it must be removed before any of its indexes is.
 */
import { Turns } from '../../base/turns.js'
import { ANY_HASH, KeyFiles } from './key-files.js'
import type { KeyFilesOptions } from './key-files.js'

/** the number of segments that a summary covers. The number of the first one is a multiple of it */
export const SUMMARY_SEGMENTS = 64
/** most pairs of a summary, each of which takes 12 bytes of memory while the summary is built */
const SUMMARY_PAIRS_MAX = 2 ** 24

export class KeySummaries {
  readonly files: KeyFiles
  readonly #indexes: KeyFiles
  readonly #pairsMax: number
  /** A removal waits for a summary that is being built, which may have read the index that is being removed. */
  readonly #changes = new Turns<string>()

  constructor (indexes: KeyFiles, options: KeyFilesOptions, pairsMax = SUMMARY_PAIRS_MAX) {
    this.files = new KeyFiles('.summary', options)
    this.#indexes = indexes
    this.#pairsMax = pairsMax
  }

  /**
   * Writes a summary, unless one of its indexes is missing. A segment without a path, or whose hashes don't fit, is
   * listed with `ANY_HASH`, so that every search visits it.
   *
   * @param indexes - the tag of the indexes, and the path of each segment that this node has
   * @throws {StorageError}
   */
  async build (
    path: string,
    tag: number,
    indexes: { readonly tag: number, readonly paths: ReadonlyArray<string | undefined> }
  ): Promise<void> {
    await this.#inTurn(path, async () => {
      const unknown = [Uint32Array.of(ANY_HASH)]
      const segments: Uint32Array[][] = []
      let left = this.#pairsMax
      for (const index of indexes.paths) {
        const chunks = index == null ? unknown : await this.#indexes.distinctHashes(index, indexes.tag)
        if (chunks == null) {
          return
        }
        const count = chunks.reduce((sum, { length }) => sum + length, 0)
        if (count <= left) {
          segments.push(chunks)
          left -= count
        } else {
          segments.push(unknown)
        }
      }
      await this.files.write(path, tag, () => pairsOfSegments(segments))
    })
  }

  /** @throws {StorageError} */
  async remove (path: string): Promise<void> {
    await this.#inTurn(path, async () => await this.files.remove(path))
  }

  async #inTurn (path: string, change: () => Promise<void>): Promise<void> {
    const turn = this.#changes.take([path])
    try {
      await turn.ready
      await change()
    } finally {
      turn.end()
    }
  }
}

/** Returns the path of the summary that covers a segment's number in a stream's folder, without an extension. */
export function summaryPathIn (folder: string, number: number): string {
  return `${folder}/${String(number - number % SUMMARY_SEGMENTS).padStart(10, '0')}`
}

/** Like `summaryPathIn`, given the path of the segment's files, whose names begin with its number. */
export function summaryPathOf (segmentPath: string): string {
  const slash = segmentPath.lastIndexOf('/')

  return summaryPathIn(segmentPath.slice(0, slash), Number.parseInt(segmentPath.slice(slash + 1), 10))
}

function* pairsOfSegments (segments: readonly Uint32Array[][]): Generator<Uint32Array, void, undefined> {
  for (const [ordinal, chunks] of segments.entries()) {
    for (const hashes of chunks) {
      const pairs = new Uint32Array(2 * hashes.length).fill(ordinal)
      for (let at = 0; at < hashes.length; at++) {
        pairs[2 * at] = hashes[at]!
      }
      yield pairs
    }
  }
}
