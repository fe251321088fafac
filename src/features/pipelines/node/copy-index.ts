/**
 * Remembers which record of a target was made of which record of a source. A node therefore reads each byte of the
 * target once, however many erasures it passes on. The index is only in memory, and is built when it is first needed.
 */
import { BlockCursor, pipelineProducerId, pipelineProducerName, rangesWithin, toHex } from '../../../chain/index.js'
import { heightsOf, isInAscending, runsOf } from '../../../chain/heights.js'
import { PRODUCERS_AHEAD } from '../../../chain/producer.js'
import { decodeRuns, encodeRuns } from '../../../chain/run-codec.js'
import { ANY_HORIZON } from '../../../client/read/stream-reads.js'
import { producerNameInSeries } from '../client/derived.js'
import type { Run } from '../../../chain/heights.js'
import type { Height, StreamId } from '../../../chain/index.js'
import type { Partition } from '../../../client/partition.js'
import type { Copier } from '../../../cluster/state/copiers.js'

/** A lookup decodes a whole piece. So a piece has at most this many copies, within this many heights of the target. */
const PIECE_COPIES_MAX = 4_096
const PIECE_HEIGHTS_MAX = 65_536

/** A record of the target, and the record of the source that it was made of. */
export interface Copy {
  readonly height: Height
  readonly sourceHeight: Height
}

/** Consecutive copies of one producer. Their heights ascend both in the source and in the target. */
export interface Piece {
  readonly producer: string
  readonly source: StreamId
  /** from the first to the last of the copies, in the source and in the target */
  readonly sourceHeights: Run
  readonly heights: Run
  readonly count: number
  /** The encoded runs of both lists of heights. Without them, the copies are read from the target again. */
  readonly encoded: readonly [inSource: Uint8Array, inTarget: Uint8Array] | undefined
}

export interface CopyIndexOptions {
  /** returns true if the node has the memory for the heights of further copies */
  readonly hasRoom: () => boolean
  /** returns true if the catalog has a due erasure of this record */
  readonly isDue: (stream: StreamId, height: Height) => boolean
  /** is called with the size of the frames that were read from the target */
  readonly onRead: (bytes: number) => void
}

interface KnownProducer {
  readonly copier: Pick<Copier, 'source' | 'name' | 'kind'>
  /** its number in the copier's series */
  readonly row: number
}

export class CopyIndex {
  /** the first height of the target that the index covers */
  readonly from: Height
  /** the height up to which the target was read */
  end: Height
  /** the size of the encoded heights */
  bytes = 0
  readonly pieces = new Set<Piece>()
  readonly #options: CopyIndexOptions
  /** by the producers' ids */
  readonly #producers = new Map<string, KnownProducer>()
  /** the number of known producers in each series, by the name of its first producer */
  readonly #rows = new Map<string, number>()
  /** the newest piece of each producer */
  readonly #newest = new Map<string, Piece>()

  constructor (from: Height, options: CopyIndexOptions) {
    this.from = from
    this.end = from
    this.#options = options
  }

  /** Returns the highest height in its source of which a pipeline has a copy here; -1 if the index knows none. */
  lastCopiedBy ({ name, source }: Copier): Height {
    const producer = toHex(pipelineProducerId(pipelineProducerName(name, source)))

    return (this.#newest.get(producer)?.sourceHeights.to ?? 0) - 1
  }

  /**
   * Reads the records of the target that the index lacks.
   *
   * @param kept - the heights that the target has now
   * @param copiers - all that have written below `kept.to`
   */
  async extend (target: Partition, kept: Run, copiers: readonly Copier[], signal: AbortSignal): Promise<void> {
    for (const copier of copiers) {
      this.#expect(copier, copier.usedProducers ?? 0)
    }
    for (const piece of [...this.pieces].filter(({ heights }) => heights.to <= kept.from)) {
      this.#delete(piece)
    }
    const open = new Map<string, Copy[]>()
    const from = Math.max(this.end, kept.from)
    try {
      for await (const { to, copies } of this.#read(target, { from, to: kept.to }, signal)) {
        for (const [producer, copy] of copies) {
          this.#add(open, producer, copy)
        }
        this.end = to
      }
      this.end = Math.max(this.end, kept.to)
    } finally {
      for (const [producer, copies] of open) {
        this.#close(producer, copies)
      }
    }
  }

  /**
   * Returns a piece's copies of these heights of its source.
   *
   * @param keptFrom - the first height that the target still has
   */
  async find (
    piece: Piece,
    ranges: readonly Run[],
    target: Partition,
    keptFrom: Height,
    signal: AbortSignal
  ): Promise<Copy[]> {
    const near = rangesWithin(ranges, piece.sourceHeights.from, piece.sourceHeights.to)
    if (near.length === 0) {
      return []
    }
    const all = piece.encoded == null ? await this.#readAgain(piece, target, keptFrom, signal) : copiesIn(piece.encoded)

    return all.filter(({ height, sourceHeight }) => height >= keptFrom && isInAscending(near, sourceHeight))
  }

  async #readAgain (piece: Piece, target: Partition, keptFrom: Height, signal: AbortSignal): Promise<Copy[]> {
    const all: Copy[] = []
    const range = { from: Math.max(keptFrom, piece.heights.from), to: piece.heights.to }
    for await (const { copies } of this.#read(target, range, signal)) {
      all.push(...copies.filter(([producer]) => producer === piece.producer).map(([, copy]) => copy))
    }

    return all
  }

  /** Yields the copies with their producers, one batch at a time. Erased ones count, because they may have copies. */
  async *#read (
    target: Partition,
    { from, to }: Run,
    signal: AbortSignal
  ): AsyncGenerator<{ readonly to: Height, readonly copies: ReadonlyArray<readonly [string, Copy]> }, void, undefined> {
    if (from >= to) {
      return
    }
    for await (const batch of target.batches({ from, until: to, fresh: true, horizon: ANY_HORIZON, signal })) {
      const copies: Array<[string, Copy]> = []
      for (const frame of batch.frames) {
        this.#options.onRead(frame.bytes.length)
        const producer = toHex(frame.producer)
        const known = this.#producers.get(producer)
        if (known == null) {
          continue
        }
        // After a restore, the catalog can be older than the target.
        this.#expect(known.copier, known.row + 1)
        // The sequence of a copy is the height of its original plus one.
        for (const cursor = new BlockCursor(frame); cursor.next();) {
          const { height, isErased, sequence } = cursor
          if (from <= height && height < to && (!isErased || this.#options.isDue(target.id, height))) {
            copies.push([producer, { height, sourceHeight: sequence - 1 }])
          }
        }
      }
      yield { to: Math.min(to, batch.to), copies }
    }
  }

  /** Makes the producers of a copier known, as far as they may follow the one with the number `row`. */
  #expect (copier: KnownProducer['copier'], row: number): void {
    const first = pipelineProducerName(copier.name, copier.source)
    const wanted = copier.kind === 'deadLetters' ? row + PRODUCERS_AHEAD : 1
    for (let next = this.#rows.get(first) ?? 0; next < wanted; next++) {
      this.#producers.set(toHex(pipelineProducerId(producerNameInSeries(first, next))), { copier, row: next })
      this.#rows.set(first, next + 1)
    }
  }

  /** @param open - the copies of each producer that aren't in a piece yet */
  #add (open: Map<string, Copy[]>, producer: string, copy: Copy): void {
    let copies = open.get(producer) ?? this.#reopen(producer)
    const last = copies.at(-1)
    // A producer that the target has forgotten may begin again with lower sequences.
    const fits = last == null || (copy.sourceHeight > last.sourceHeight && copies.length < PIECE_COPIES_MAX &&
      copy.height - copies[0]!.height < PIECE_HEIGHTS_MAX)
    if (!fits) {
      this.#close(producer, copies)
      copies = []
    }
    copies.push(copy)
    open.set(producer, copies)
  }

  /** Takes a producer's newest piece apart if it has room, so that frequent short reads don't leave many pieces. */
  #reopen (producer: string): Copy[] {
    const piece = this.#newest.get(producer)
    if (piece?.encoded == null || piece.count >= PIECE_COPIES_MAX || !this.pieces.has(piece)) {
      return []
    }
    this.#delete(piece)

    return copiesIn(piece.encoded)
  }

  #close (producer: string, copies: readonly Copy[]): void {
    const first = copies[0]!
    const last = copies.at(-1)!
    const inSource = encodeRuns(runsOf(copies.map(({ sourceHeight }) => sourceHeight)))
    const inTarget = encodeRuns(runsOf(copies.map(({ height }) => height)))
    const piece: Piece = {
      producer,
      source: this.#producers.get(producer)!.copier.source,
      sourceHeights: { from: first.sourceHeight, to: last.sourceHeight + 1 },
      heights: { from: first.height, to: last.height + 1 },
      count: copies.length,
      encoded: this.#options.hasRoom() ? [inSource, inTarget] : undefined
    }
    this.pieces.add(piece)
    this.#newest.set(producer, piece)
    this.bytes += bytesOf(piece)
  }

  #delete (piece: Piece): void {
    this.pieces.delete(piece)
    this.bytes -= bytesOf(piece)
  }
}

function bytesOf ({ encoded }: Piece): number {
  return encoded == null ? 0 : encoded[0].length + encoded[1].length
}

function copiesIn ([inSource, inTarget]: NonNullable<Piece['encoded']>): Copy[] {
  const sourceHeights = [...heightsOf(decodeRuns(inSource))]

  return Array.from(heightsOf(decodeRuns(inTarget)), (height, index) => ({
    height,
    sourceHeight: sourceHeights[index]!
  }))
}
