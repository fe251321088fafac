/**
 * The index file of a sealed segment (`docs/internals/storage.md` describes its bytes): written once, atomically;
 * mapped, so that a lookup only reads a few pages; rebuilt from the data file if it is missing or damaged.
 */
import {
  bytesEqual,
  HASH_BYTES,
  HashTree,
  idToHash,
  leavesBelow,
  readUint64,
  treeBytes,
  writeUint64
} from '../../chain/index.js'
import { CorruptSegmentError } from '../../base/errors.js'
import { finishIndex } from './finish-index.js'
import type { Height, Timestamp } from '../../chain/index.js'
import type { Clock } from '../../base/clock.js'
import type { OpenIndex, SegmentIndex } from './segment-index.js'
import type { SealPlace } from '../segment-store.js'

/** `CTNI` */
const MAGIC = 0x494e5443
const FORMAT_VERSION = 2
export const INDEX_HEADER_BYTES = 128
const AT = {
  version: 4,
  frames: 8,
  blocks: 12,
  baseHeight: 16,
  endOffset: 24,
  segment: 32,
  lastHash: 64,
  checksum: 96
} as const

interface Layout {
  readonly ordinals: number
  readonly offsets: number
  readonly timestamps: number
  readonly kinds: number
  readonly checksums: number
  readonly order: number
  readonly prefixes: number
  readonly tree: number
  readonly bytes: number
}

function layoutOf (frames: number, blocks: number, baseHeight: Height): Layout {
  const ordinals = INDEX_HEADER_BYTES
  const offsets = ordinals + padded(frames * 4)
  const timestamps = offsets + padded(frames * 4)
  const kinds = timestamps + frames * 8
  const checksums = kinds + padded(frames)
  const order = checksums + padded(frames * 4)
  const prefixes = order + padded(blocks * 4)

  const tree = prefixes + blocks * 8
  const bytes = tree + treeBytes(leavesBelow(baseHeight + blocks, baseHeight))

  return { ordinals, offsets, timestamps, kinds, checksums, order, prefixes, tree, bytes }
}

/** Returns where the columns of blocks, and after them the rows of the tree, begin in an index of this length. */
export function columnsOf (
  length: number,
  { baseHeight, end }: Pick<SealPlace, 'baseHeight' | 'end'>
): { readonly order: number, readonly tree: number } {
  const blocks = end - baseHeight
  const tree = length - treeBytes(leavesBelow(end, baseHeight))

  return { order: tree - blocks * 8 - padded(blocks * 4), tree }
}

/** Don't change the index until it resolves. */
export async function encodeIndex (index: OpenIndex, place: SealPlace, clock: Pick<Clock, 'defer'>): Promise<Buffer> {
  const { frames, blocks } = index
  const layout = layoutOf(frames, blocks, place.baseHeight)
  const bytes = Buffer.alloc(layout.bytes)
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.byteLength)

  view.setUint32(0, MAGIC, true)
  view.setUint32(AT.version, FORMAT_VERSION, true)
  view.setUint32(AT.frames, frames, true)
  view.setUint32(AT.blocks, blocks, true)
  writeUint64(view, AT.baseHeight, place.baseHeight)
  writeUint64(view, AT.endOffset, place.endOffset)
  bytes.set(idToHash(place.segment), AT.segment)
  bytes.set(place.lastHash, AT.lastHash)

  for (let frame = 0; frame < frames; frame++) {
    view.setUint32(layout.ordinals + frame * 4, index.ordinalAt(frame), true)
    view.setUint32(layout.offsets + frame * 4, index.offsetAt(frame), true)
    writeUint64(view, layout.timestamps + frame * 8, index.timestampAt(frame))
    view.setUint8(layout.kinds + frame, index.kindAt(frame))
    view.setUint32(layout.checksums + frame * 4, index.checksumAt(frame), true)
  }

  let treeAt = layout.tree
  for (const row of index.tree.rows) {
    bytes.set(row, treeAt)
    treeAt += row.length
  }

  await finishIndex(index.prefixes, bytes, { ...layout, checksum: AT.checksum }, clock)

  return bytes
}

/**
 * Returns why a file of this length that begins with `header` can't be the index of the segment sealed at `place`;
 * undefined if it can. Callers that read the rest check its checksum.
 */
export function indexHeaderFault (header: Buffer, length: number, place: SealPlace): string | undefined {
  if (header.length < INDEX_HEADER_BYTES) {
    return `${header.length} bytes are less than a header`
  }

  const view = new DataView(header.buffer, header.byteOffset, header.byteLength)
  if (view.getUint32(0, true) !== MAGIC || view.getUint32(AT.version, true) !== FORMAT_VERSION) {
    return `doesn't begin with CTNI and version ${FORMAT_VERSION}`
  }
  const baseHeight = readUint64(view, AT.baseHeight)
  if (layoutOf(view.getUint32(AT.frames, true), view.getUint32(AT.blocks, true), baseHeight).bytes !== length) {
    return `${length} bytes are not what its counts need`
  }
  if (
    !bytesEqual(header.subarray(AT.segment, AT.segment + HASH_BYTES), idToHash(place.segment)) ||
    !bytesEqual(header.subarray(AT.lastHash, AT.lastHash + HASH_BYTES), place.lastHash) ||
    baseHeight !== place.baseHeight || readUint64(view, AT.endOffset) !== place.endOffset ||
    view.getUint32(AT.blocks, true) !== place.end - place.baseHeight
  ) {
    return "it is another segment's"
  }

  return undefined
}

/** Replaces the checksum in a header by zeros, over which it was computed, and returns it. */
export function takeChecksum (header: Buffer): Buffer {
  const checksum = Buffer.from(header.subarray(AT.checksum, AT.checksum + HASH_BYTES))
  header.fill(0, AT.checksum, AT.checksum + HASH_BYTES)

  return checksum
}

/** A view of an index file's bytes, which it aliases and reads on demand. */
export class SealedIndex implements SegmentIndex {
  readonly baseHeight: Height
  readonly frames: number
  readonly blocks: number
  /** over every 16th block hash */
  readonly tree: HashTree
  readonly #view: DataView
  readonly #layout: Layout

  /**
   * @param bytes - were intact when the file was opened. Callers detect later damage when they follow an entry
   * @param file - named in errors
   * @throws {CorruptSegmentError} if its counts no longer match the number of bytes
   */
  constructor (bytes: Buffer, file: string) {
    this.#view = new DataView(bytes.buffer, bytes.byteOffset, bytes.byteLength)
    this.frames = this.#view.getUint32(AT.frames, true)
    this.blocks = this.#view.getUint32(AT.blocks, true)
    const baseHeight = readUint64(this.#view, AT.baseHeight)
    this.baseHeight = baseHeight
    this.#layout = layoutOf(this.frames, this.blocks, baseHeight)
    if (this.#layout.bytes !== bytes.length) {
      throw new CorruptSegmentError(file, `${bytes.length} bytes are not what its counts need`, AT.frames)
    }
    this.tree = HashTree.of(bytes.subarray(this.#layout.tree), leavesBelow(baseHeight + this.blocks, baseHeight))
  }

  ordinalAt (frame: number): number {
    return this.#view.getUint32(this.#layout.ordinals + frame * 4, true)
  }

  offsetAt (frame: number): number {
    return this.#view.getUint32(this.#layout.offsets + frame * 4, true)
  }

  timestampAt (frame: number): Timestamp {
    return readUint64(this.#view, this.#layout.timestamps + frame * 8)
  }

  kindAt (frame: number): number {
    return this.#view.getUint8(this.#layout.kinds + frame)
  }

  checksumAt (frame: number): number {
    return this.#view.getUint32(this.#layout.checksums + frame * 4, true)
  }

  candidates (blockHash: Uint8Array): number[] {
    const key = new DataView(blockHash.buffer, blockHash.byteOffset, blockHash.byteLength)
    const high = key.getUint32(0)
    const low = key.getUint32(4)
    let from = 0
    let to = this.blocks
    while (from < to) {
      const middle = (from + to) >>> 1
      if (this.#compare(middle, high, low) < 0) {
        from = middle + 1
      } else {
        to = middle
      }
    }

    const found: number[] = []
    while (from < this.blocks && this.#compare(from, high, low) === 0) {
      found.push(this.#view.getUint32(this.#layout.order + from * 4, true))
      from++
    }

    return found
  }

  #compare (at: number, high: number, low: number): number {
    const place = this.#layout.prefixes + at * 8

    return this.#view.getUint32(place) - high || this.#view.getUint32(place + 4) - low
  }
}

function padded (bytes: number): number {
  return Math.ceil(bytes / 8) * 8
}
