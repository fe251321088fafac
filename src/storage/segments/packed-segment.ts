/**
 * Reads the file of a packed segment. The file isn't memory-mapped: parts are read with positioned reads, checked
 * against the file's directory, and unpacked into a cache that all segments share. The offsets and lengths that this
 * class reports are those of the unpacked data file, which the packed file has replaced.
 *
 * An erasure may replace the file at any time, by a file with other offsets. So after a failed read, the directory is
 * loaded again. If the directory has changed, the read is repeated.
 */
import { allocateBuffer, allocatePooled } from '../../base/garbage.js'
import { crc32c } from '../../base/crc32c.js'
import {
  anchorEndOf,
  BlockKind,
  bytesEqual,
  concat,
  Frame,
  framesWithin,
  HASH_BYTES,
  headersOf,
  isPack,
  LEAF_EVERY,
  leafEndAfter,
  leavesBelow,
  Pack,
  PartialTree,
  verifyFrame
} from '../../chain/index.js'
import { firstIndexIn } from '../../base/first-index.js'
import { CorruptSegmentError } from '../../base/errors.js'
import {
  checkSeal,
  endOf,
  framesIn,
  lowestRowOf,
  partsPerChunk,
  readDirectory,
  rebuildEnding,
  verifiedParts
} from './packed-format.js'
import { diskFault, readSegmentHeader, usingFile } from './segment-recovery.js'
import { chunksIn, heightAmong, tokenPageWith } from './token-table.js'
import type { Certificate, Codec, Height, Timestamp } from '../../chain/index.js'
import type { Disk, ReadableFile } from '../disk/disk.js'
import type { FramePlace, SealPlace, SegmentHeader, Verified } from '../segment-store.js'
import type { Extent, PackedDirectory, Part } from './packed-format.js'
import type { SegmentContext } from './segment-context.js'
import type { SegmentFiles } from './segment-files.js'
import type { SegmentContent } from './segment-recovery.js'

/** One load unpacks at most this many bytes of frames, which delays other work by a millisecond or two. */
const LOAD_BYTES_MAX = 2 * 1024 * 1024
/**
 * This much of a file's end is read ahead when it is opened. That is enough for the directory of a segment of the
 * default size.
 */
const DIRECTORY_GUESS_BYTES = 64 * 1024
/** The codec of each unpacked part in the cache. Only the pack itself names it, and not the file's directory. */
const UNPACKED_CODECS = new WeakMap<Uint8Array, Codec>()

export class PackedSegment {
  readonly #context: SegmentContext
  readonly #files: SegmentFiles
  readonly #header: SegmentHeader
  readonly #path: string
  #directory!: PackedDirectory

  private constructor (context: SegmentContext, files: SegmentFiles, header: SegmentHeader, readonly place: SealPlace) {
    this.#context = context
    this.#files = files
    this.#header = header
    this.#path = `${files.path}.packed`
  }

  /**
   * Opens a packed file: checks its header, its directory and its seal, and rebuilds its ending if that is damaged. The
   * rest of the file is checked later, by the scrubber.
   *
   * @param known - where the segment was sealed; if that isn't known, the whole file is verified
   * @throws {CorruptSegmentError | StorageError}
   */
  static async open (
    context: SegmentContext,
    files: SegmentFiles,
    segment: SegmentHeader['segment'],
    known: SealPlace | undefined
  ): Promise<SegmentContent & { readonly packed: PackedSegment }> {
    const path = `${files.path}.packed`
    const header = await usingFile(context.disk, path, 'read', async file => {
      await file.read(allocatePooled(DIRECTORY_GUESS_BYTES), Math.max(0, await file.size() - DIRECTORY_GUESS_BYTES))
      return await readSegmentHeader(file)
    })
    if (header.segment !== segment) {
      throw new CorruptSegmentError(path, `it is the file of ${header.segment}`, 48)
    }
    const place = known ?? await rebuild(context, path, header)
    const packed = new PackedSegment(context, files, header, place)
    // The file's directory (its table of contents) is read twice before it counts as damaged, because an erasure may
    // replace the file during the first attempt.
    if (!packed.reload() && !packed.reload()) {
      await packed.#rebuild()
    }
    await packed.load(place.end - 1, place.end, 1)
    const seal = packed.#verifiedFrameAt(place.end - 1)
    checkSeal(path, seal, place)
    const { endOffset: offset, end, lastHash } = place

    return { header, log: { offset, end, lastHash, timestamp: seal.timestamp, sealed: true }, packed }
  }

  /**
   * Reads the directory. Returns true if it is intact, and differs from the directory that was loaded before.
   *
   * @throws {StorageError}
   */
  reload (): boolean {
    const size = this.#context.disk.sizeOf(this.#path)
    const directory = size < 0 ? undefined : readDirectory(this.#readNow.bind(this), size, this.#header, this.place)
    if (directory == null || directory.checksum === (this.#directory as PackedDirectory | undefined)?.checksum) {
      return false
    }
    this.#directory = directory
    this.#files.resize({ packedBytes: size })

    return true
  }

  load (from: Height, to: Height, maxBytes: number): Promise<void> | undefined {
    const parts = this.#parts
    const first = indexAt(parts, from)
    const { height: start, framesOffset: offset, framesBytes } = parts[first]!
    // The frame at `from` may be the last frame of its part, so `maxBytes` is counted from the end of that part.
    const limit = offset + (start < from && maxBytes > 1 ? framesBytes : 0) + Math.min(maxBytes, LOAD_BYTES_MAX)
    const next = firstIndexIn(parts, part => part.height >= to || part.framesOffset >= limit)

    return this.#load(parts.slice(first, Math.max(first + 1, next)))
  }

  loadBlock (hash: Uint8Array): Promise<void> | undefined {
    let loading = this.#load([this.#pageWith(hash)])
    if (loading == null) {
      for (const part of this.#partsWith(hash)) {
        loading ??= this.#load([part])
      }
    }

    return loading?.then(async () => await this.loadBlock(hash))
  }

  *frames (from: Height): Generator<Frame, void, undefined> {
    for (let next = from; next < this.place.end;) {
      for (const frame of headersOf(this.#at(next).bytes)) {
        if (frame.end > next) {
          next = frame.end
          yield frame
        }
      }
    }
  }

  /** Like `SegmentStore.read`. It returns one array of bytes for each part of the file that it reads from. */
  read (from: Height, to: Height, maxBytes: number): Uint8Array[] {
    const pieces: Uint8Array[] = []
    for (let next = from, total = 0; next < this.place.end;) {
      const { part, bytes } = this.#at(next)
      const piece = framesWithin(bytes, next, to, maxBytes - total, total === 0)
      if (piece.length > 0) {
        pieces.push(piece)
      }
      total += piece.length
      const isWhole = piece.byteOffset + piece.length === bytes.byteOffset + bytes.length
      next = isWhole && part.end < to && total < maxBytes ? part.end : Infinity
    }

    return pieces
  }

  readPacks (from: Height, to: Height, maxBytes: number): Promise<Array<Pack | Frame>> | undefined {
    const directory = this.#directory

    return readParts(this.#context.disk, this.#path, directory.parts, { from, to, maxBytes })
      ?.catch((err: unknown) => this.#unlessReplaced(directory, err))
  }

  codecIn (from: Height, to: Height): Codec | undefined {
    return partsWithin(this.#parts, from, to)
      .map(({ height }) => UNPACKED_CODECS.get(this.#at(height).bytes))
      .find(codec => codec != null)
  }

  frameAt (height: Height): FramePlace {
    const { part, bytes } = this.#at(height)
    const frame = frameWith(bytes, height)
    const { end, length, timestamp, kind } = frame
    const offset = part.framesOffset + frame.bytes.byteOffset - bytes.byteOffset

    return { height: frame.height, end, offset, length, timestamp, kind }
  }

  heightAt (time: Timestamp): Height | undefined {
    const part = this.#parts[firstIndexIn(this.#parts, ({ timestamp }) => timestamp >= time)]

    return part && [...headersOf(this.#at(part.height).bytes)].find(({ timestamp }) => timestamp >= time)?.height
  }

  heightOf (hash: Uint8Array): Height | undefined {
    return this.#repeating(() =>
      heightAmong(this.#partsWith(hash).flatMap(part => this.#verified([...headersOf(this.#bytesOf(part))])), hash)
    )
  }

  async pathOf (end: Height, receipt: Certificate): Promise<Uint8Array[]> {
    const leafEnd = anchorEndOf(end, receipt)
    if (leafEnd === receipt.end) {
      return []
    }
    const { baseHeight } = this.place
    const index = leavesBelow(leafEnd, baseHeight) - 1
    const count = leavesBelow(receipt.end, baseHeight)
    const row = lowestRowOf(this.#parts)
    const tree = new PartialTree()
    // The lowest rows of the tree aren't stored. The path of hashes only needs them in two places: around the leaf at
    // which the path begins, and at the end of the receipt's tree.
    for (const from of new Set(row === 0 ? [] : [index, count].map(leaf => leaf - leaf % 2 ** row))) {
      tree.addLeaves(from, await this.#leaves(from, Math.min(count, from + 2 ** row)))
    }
    await this.#load([this.#directory.tree])
    tree.addRows(
      row,
      this.#repeating(() => this.#bytesOf(this.#directory.tree)),
      leavesBelow(this.place.end, baseHeight)
    )

    return tree.path(index, count)!
  }

  /** Like `SegmentStore.verify`. @param stale - returns true once the file may have been replaced */
  async *verify (file: ReadableFile, stale: () => boolean): AsyncGenerator<Verified, void, undefined> {
    const { descriptorBytes } = await readSegmentHeader(file)
    if (!bytesEqual(descriptorBytes, this.#header.descriptorBytes)) {
      throw new CorruptSegmentError(file.path, 'the header is not what it was', 0)
    }
    const { parts, pages, tree, checksum } = this.#directory
    let number = 0
    let isIntact = true
    for await (const { part, frames } of verifiedParts(file, this.#header)) {
      const last = frames.at(-1)
      if (last?.kind === BlockKind.seal) {
        checkSeal(this.#path, last, this.place)
      }
      isIntact &&= part.checksum === parts[number++]?.checksum
      yield { end: part.end, bytes: part.framesBytes }
    }
    for (const { offset, length, checksum } of [...pages, tree]) {
      const bytes = Buffer.alloc(length)
      isIntact &&= await file.read(bytes, offset) === length && crc32c(bytes) === checksum
    }
    const directory = readDirectory(this.#readNow.bind(this), await file.size(), this.#header, this.place)
    if ((!isIntact || directory?.checksum !== checksum) && !stale()) {
      await this.#rebuild()
      yield { end: this.place.end, bytes: this.#files.packedBytes, indexMade: true }
    }
  }

  async #rebuild (): Promise<void> {
    checkSeal(this.#path, await rebuild(this.#context, this.#path, this.#header), this.place)
    this.reload()
  }

  get #parts (): readonly Part[] {
    return this.#directory.parts
  }

  /** Returns the leaves `[from, to)` of the hash tree, concatenated. */
  async #leaves (from: number, to: number): Promise<Uint8Array> {
    const { baseHeight } = this.place
    const leavesBefore = Math.floor(baseHeight / LEAF_EVERY)
    const first = (leavesBefore + from + 1) * LEAF_EVERY
    const end = (leavesBefore + to) * LEAF_EVERY
    const key = `${this.#path} leaves ${from} ${to}`
    const known = this.#context.unpacked.get(key)
    if (known != null) {
      return known
    }
    const runs: Uint8Array[] = []
    for (let next = first - 1; next < end;) {
      await this.load(next, end, 1)
      const frame = this.#verifiedFrameAt(next)
      const skipped = Math.max(0, from - leavesBelow(frame.height, baseHeight))
      runs.push(frame.leaves!.subarray(skipped * HASH_BYTES))
      next = leafEndAfter(frame.end) - 1
    }
    const leaves = Uint8Array.from(concat(runs).subarray(0, (to - from) * HASH_BYTES))
    this.#context.unpacked.set(key, leaves)

    return leaves
  }

  #verifiedFrameAt (height: Height): Frame {
    const frame = frameWith(this.#at(height).bytes, height)
    this.#verified([frame])

    return frame
  }

  #verified (frames: Frame[]): Frame[] {
    const broken = frames.find(frame => !verifyFrame(frame))
    if (broken != null) {
      throw new CorruptSegmentError(this.#path, `the hashes don't match the blocks from height ${broken.height} on`, 0)
    }

    return frames
  }

  #pageWith (hash: Uint8Array): Extent {
    return this.#directory.pages[tokenPageWith(hash, this.place.end - this.place.baseHeight)]!
  }

  /** Returns the parts that may contain the block with this hash, according to the token table. */
  #partsWith (hash: Uint8Array): Part[] {
    const size = partsPerChunk(this.#parts)

    return chunksIn(this.#bytesOf(this.#pageWith(hash)), hash, this.place.end - this.place.baseHeight)
      .flatMap(chunk => this.#parts.slice(chunk * size, (chunk + 1) * size))
  }

  /** Returns the part that contains a height, and its unpacked frames. */
  #at (height: Height): { readonly part: Part, readonly bytes: Uint8Array } {
    return this.#repeating(() => {
      const part = this.#parts[indexAt(this.#parts, height)]!
      return { part, bytes: this.#bytesOf(part) }
    })
  }

  #repeating<T> (read: () => T): T {
    try {
      return read()
    } catch (err) {
      if (err instanceof CorruptSegmentError && this.reload()) {
        return read()
      }
      throw err
    }
  }

  /**
   * Returns the bytes of an extent, unpacked if it is a part. Unless the extent is in the cache, this blocks on a
   * synchronous read.
   */
  #bytesOf (extent: Extent): Uint8Array {
    return this.#context.unpacked.get(this.#keyOf(extent)) ??
      this.#keep(extent, checked(this.#path, extent, this.#readNow(extent.offset, endOf(extent))))
  }

  /** Brings adjacent extents into the cache. */
  #load (extents: readonly Extent[]): Promise<void> | undefined {
    const directory = this.#directory
    const isMissing = (extent: Extent): boolean => this.#context.unpacked.get(this.#keyOf(extent)) == null
    const missing = extents.slice(Math.max(0, extents.findIndex(isMissing)), extents.findLastIndex(isMissing) + 1)

    return missing.length === 0 ? undefined : readExtents(this.#context.disk, this.#path, missing).then(all => {
      if (directory === this.#directory) {
        all.forEach(({ extent, bytes }) => this.#keep(extent, bytes))
      }
    }, (err: unknown) => void this.#unlessReplaced(directory, err))
  }

  /**
   * Rethrows the error of a read. If an erasure has replaced the file since the read began, it returns an empty list
   * instead, so that the caller reads again.
   */
  #unlessReplaced (directory: PackedDirectory, err: unknown): [] {
    if (directory === this.#directory && !this.reload()) {
      throw err
    }

    return []
  }

  #keep (extent: Extent, stored: Uint8Array): Uint8Array {
    const part = 'framesBytes' in extent ? partOf(stored) : undefined
    const bytes = part == null ? stored : framesIn(part)
    if (part instanceof Pack) {
      UNPACKED_CODECS.set(bytes, part.codec)
    }
    this.#context.unpacked.set(this.#keyOf(extent), bytes)

    return bytes
  }

  #keyOf ({ offset, length }: Extent): string {
    return `${this.#path} ${this.#directory.checksum} ${offset} ${length}`
  }

  #readNow (from: number, to: number): Buffer {
    try {
      return this.#context.disk.readNow(this.#path, from, to)
    } catch (err) {
      throw diskFault(this.#path, err)
    }
  }
}

/** Like `SegmentStore.readPacks`, for a file with these parts. @throws {CorruptSegmentError | StorageError} */
export function readParts (
  disk: Disk,
  path: string,
  parts: readonly Part[],
  { from, to, maxBytes }: { readonly from: Height, readonly to: Height, readonly maxBytes: number }
): Promise<Array<Pack | Frame>> | undefined {
  const wanted: Part[] = []
  for (let index = indexAt(parts, from), bytes = 0; index < parts.length; index++) {
    const part = parts[index]!
    bytes += part.framesBytes
    if (part.end > to || (bytes > maxBytes && wanted.length > 0)) {
      break
    }
    wanted.push(part)
  }
  const [first] = wanted
  if (first == null || from < first.height) {
    return undefined
  }

  return readExtents(disk, path, wanted).then(all => all.map(({ bytes }) => partOf(bytes)))
}

/** Returns the parts that have heights in `[from, to)`. */
export function partsWithin<P extends Pick<Part, 'height' | 'end'>> (
  parts: readonly P[],
  from: Height,
  to: Height
): P[] {
  return parts.slice(firstIndexIn(parts, ({ end }) => end > from), firstIndexIn(parts, ({ height }) => height >= to))
}

/** Reads adjacent extents, and verifies their checksums. */
async function readExtents (
  disk: Disk,
  path: string,
  extents: readonly Extent[]
): Promise<Array<{ readonly extent: Extent, readonly bytes: Uint8Array }>> {
  const { offset } = extents[0]!
  const memory = allocateBuffer(extents.reduce((sum, { length }) => sum + length, 0))
  const bytes = memory.subarray(0, await usingFile(disk, path, 'read', async file => await file.read(memory, offset)))

  return extents.map(extent => ({
    extent,
    bytes: checked(path, extent, bytes.subarray(extent.offset - offset, endOf(extent) - offset))
  }))
}

function checked (path: string, { offset, length, checksum }: Extent, bytes: Uint8Array): Uint8Array {
  if (bytes.length !== length || crc32c(bytes) !== checksum) {
    throw new CorruptSegmentError(path, `${length} bytes don't match their checksum`, offset)
  }

  return bytes
}

const partOf = (bytes: Uint8Array): Pack | Frame => isPack(bytes) ? new Pack(bytes) : new Frame(bytes)

async function rebuild ({ disk, clock }: SegmentContext, path: string, header: SegmentHeader): Promise<SealPlace> {
  return await usingFile(disk, path, 'write', async file => await rebuildEnding(file, header, clock))
}

/** Returns the index of the part that contains a height. */
function indexAt (parts: readonly Part[], height: Height): number {
  return firstIndexIn(parts, ({ end }) => end > height)
}

/** Returns the frame that contains a height, among frames that are known to contain it. */
function frameWith (frames: Uint8Array, height: Height): Frame {
  return [...headersOf(frames)].find(({ end }) => end > height)!
}
