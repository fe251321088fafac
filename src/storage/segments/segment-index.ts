/**
 * The positions of a segment's frames, and the blocks that they contain. Blocks are identified by their ordinal, which
 * is their height minus the segment's base. The index of an open segment is in memory, in columns: no object per frame,
 * and 8 bytes of hash per block. That of a sealed segment is a file (`sealed-index.ts`).
 */
import { crc32c } from '../../base/crc32c.js'
import { firstIndex } from '../../base/first-index.js'
import { BlockKind, HashTree, leavesBelow, PREFIX_WORDS } from '../../chain/index.js'
import type { Frame, Height, Timestamp } from '../../chain/index.js'

/** The interface of both kinds of index. Frames are numbered from 0 in the order of the file. */
export interface SegmentIndex {
  readonly baseHeight: Height
  readonly frames: number
  readonly blocks: number
  /** over every 16th block hash */
  readonly tree: HashTree
  /** ordinal of the frame's first block */
  ordinalAt(frame: number): number
  offsetAt(frame: number): number
  timestampAt(frame: number): Timestamp
  kindAt(frame: number): number
  /** CRC-32C of all frames up to and including this one, so that one call checks any run of them */
  checksumAt(frame: number): number
  /** ordinals of the blocks whose hashes begin with the same 8 bytes: rarely more than one */
  candidates(blockHash: Uint8Array): number[]
}

/** Returns the frame that contains the block with this ordinal; the last one for larger ordinals. */
export function frameOfOrdinal (index: SegmentIndex, ordinal: number): number {
  return firstIndex(index.frames, frame => index.ordinalAt(frame) > ordinal) - 1
}

/** Returns the first frame at or after this time; the number of frames if there is none. */
export function frameAtOrAfter (index: SegmentIndex, time: Timestamp): number {
  return firstIndex(index.frames, frame => index.timestampAt(frame) >= time)
}

/** Returns the checksum with which that of a frame continues. */
export function checksumBefore (index: SegmentIndex, frame: number): number {
  return frame === 0 ? 0 : index.checksumAt(frame - 1)
}

/** Returns true if the last frame holds the segment's seal. */
export function endsWithSeal (index: SegmentIndex): boolean {
  return index.frames > 0 && index.kindAt(index.frames - 1) === BlockKind.seal
}

/** A node may have thousands of idle segments with hardly any frames. */
const FRAMES_AT_FIRST = 2
const BLOCKS_AT_FIRST = 4

/** The positions of a frame's words. They share one array, because even an empty typed array takes 200 bytes. */
const ORDINAL = 0
const OFFSET = 1
const CHECKSUM = 2
const FRAME_WORDS = 3

export class OpenIndex implements SegmentIndex {
  #frames = 0
  #blocks = 0
  #words = new Uint32Array(FRAMES_AT_FIRST * FRAME_WORDS)
  #timestamps = new Float64Array(FRAMES_AT_FIRST)
  #kinds = new Uint8Array(FRAMES_AT_FIRST)
  #prefixes = new Uint32Array(BLOCKS_AT_FIRST * PREFIX_WORDS)
  /** over every 16th block hash */
  readonly tree = new HashTree()

  constructor (readonly baseHeight: Height) {}

  get frames (): number {
    return this.#frames
  }

  get blocks (): number {
    return this.#blocks
  }

  ordinalAt (frame: number): number {
    return this.#words[frame * FRAME_WORDS + ORDINAL] as number
  }

  offsetAt (frame: number): number {
    return this.#words[frame * FRAME_WORDS + OFFSET] as number
  }

  timestampAt (frame: number): Timestamp {
    return this.#timestamps[frame] as number
  }

  kindAt (frame: number): number {
    return this.#kinds[frame] as number
  }

  checksumAt (frame: number): number {
    return this.#words[frame * FRAME_WORDS + CHECKSUM] as number
  }

  /**
   * the first 8 bytes of each block's hash, as two big-endian words, by ordinal; aliases the index until it next
   * changes
   */
  get prefixes (): Uint32Array {
    return this.#prefixes.subarray(0, this.#blocks * PREFIX_WORDS)
  }

  /** Adds a frame that was filled or verified, at this offset of the data file. */
  add (frame: Frame, offset: number): void {
    const at = this.#frames
    if (at === this.#kinds.length) {
      this.#growFrames()
    }
    this.#words[at * FRAME_WORDS + ORDINAL] = this.#blocks
    this.#words[at * FRAME_WORDS + OFFSET] = offset
    this.#timestamps[at] = frame.timestamp
    this.#kinds[at] = frame.kind
    this.#words[at * FRAME_WORDS + CHECKSUM] = crc32c(frame.bytes, checksumBefore(this, at))
    this.#frames = at + 1

    const blocks = this.#blocks + frame.count
    if (blocks * PREFIX_WORDS > this.#prefixes.length) {
      this.#growBlocks(blocks)
    }
    this.#prefixes.set(frame.prefixes as Uint32Array, this.#blocks * PREFIX_WORDS)
    this.#blocks = blocks
    this.tree.append(frame.leaves as Uint8Array)
  }

  /** Forgets every frame starting with number `frame`. */
  cut (frame: number): void {
    if (frame < this.#frames) {
      this.#blocks = this.ordinalAt(frame)
      this.#frames = frame
      this.tree.cut(leavesBelow(this.baseHeight + this.#blocks, this.baseHeight))
    }
  }

  candidates (blockHash: Uint8Array): number[] {
    const view = new DataView(blockHash.buffer, blockHash.byteOffset, blockHash.byteLength)
    const key = asWhole(Uint32Array.of(view.getUint32(0), view.getUint32(4)))
    const whole = asWhole(this.prefixes)
    const found: number[] = []
    // lookups in an open segment are mostly for recent blocks: search from the end
    for (
      let at = whole.lastIndexOf(key[0] as bigint);
      at !== -1;
      at = at === 0 ? -1 : whole.lastIndexOf(key[0] as bigint, at - 1)
    ) {
      found.push(at)
    }

    return found
  }

  #growFrames (): void {
    const length = this.#kinds.length * 2
    const grown = <T extends Uint32Array | Float64Array | Uint8Array>(column: T, to: T): T => {
      to.set(column)
      return to
    }
    this.#words = grown(this.#words, new Uint32Array(length * FRAME_WORDS))
    this.#timestamps = grown(this.#timestamps, new Float64Array(length))
    this.#kinds = grown(this.#kinds, new Uint8Array(length))
  }

  #growBlocks (atLeast: number): void {
    const grown = new Uint32Array(Math.max(atLeast * PREFIX_WORDS, this.#prefixes.length * 2))
    grown.set(this.prefixes)
    this.#prefixes = grown
  }
}

/** Returns the same memory with both words as one element. */
function asWhole (prefixes: Uint32Array): BigUint64Array {
  return new BigUint64Array(prefixes.buffer, prefixes.byteOffset, prefixes.length / PREFIX_WORDS)
}
