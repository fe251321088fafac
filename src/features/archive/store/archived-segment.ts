import { ArchiveDamagedError, CatenaryError, InvalidProofError, UpgradeNeededError } from '../../../base/errors.js'
import { nextTurn, systemClock } from '../../../base/clock.js'
import { countOf, joined, without } from '../../../chain/heights.js'
import { chainOf, PROVEN } from '../../../chain/proofs/proof-blocks.js'
import {
  allocate,
  anchorEndOf,
  BlockKind,
  bytesEqual,
  concat,
  decodeCertificate,
  erasedRanges,
  follows,
  FRAME_BYTES_MAX,
  HASH_BYTES,
  headersOf,
  idToHash,
  isErasedIn,
  kindOf,
  LEAF_EVERY,
  leavesBelow,
  PartialTree,
  partsOf,
  rangesWithin,
  rootOfPath,
  sha256,
  streamIdOf,
  unpackAll,
  verifyAnchor,
  verifySeal
} from '../../../chain/index.js'
import { encodeSegmentHeader } from '../../../storage/segments/segment-header.js'
import { chunksIn, tokenPageWith } from '../../../storage/segments/token-table.js'
import { SegmentFooter } from './footer.pb.js'
import { sealNameOf } from './layout.js'
import {
  decodeFooter,
  FOOTER_BYTES_MAX,
  footerLengthOf,
  ObjectEnding,
  TRAILER_BYTES,
  verifiedFramesOf
} from './object-format.js'
import type { Clock } from '../../../base/clock.js'
import type {
  Certificate,
  CertifiedSeal,
  Codec,
  DescribedSegment,
  Frame,
  Height,
  HeightRange,
  Pack,
  SegmentId,
  Timestamp,
  VerifySignature
} from '../../../chain/index.js'
import type { SegmentObject } from './layout.js'
import type { ChunkPlace, Footer } from './object-format.js'
import type { ByteRange, GetOptions, ObjectStore, StoreOptions } from './object-store.js'

/** Sequential reads request this many chunks at a time. */
export const REQUEST_CHUNKS_MAX = 8
export const REQUEST_BYTES_MAX = REQUEST_CHUNKS_MAX * FRAME_BYTES_MAX
/**
 * A footer's size is unknown before it is read. The first request for it asks for this many bytes, plus one for every
 * `OBJECT_BYTES_PER_FOOTER_BYTE` bytes of the object, because the footer has an entry for each chunk.
 */
const FOOTER_GUESS_BYTES = 16 * 1024
const OBJECT_BYTES_PER_FOOTER_BYTE = 400
/**
 * The maximum number of chunks that an object's token table, which maps block hashes to chunks, may name for one hash.
 * The table stores only some bits of each hash, but few blocks share these, so a table that names more chunks is
 * forged.
 */
const CANDIDATE_CHUNKS_MAX = 8

/** A listed object is gone. Another one has probably superseded it. */
export class ObjectGoneError extends ArchiveDamagedError {}

/** A chunk that was verified against its segment's certificate. */
export interface ProvenChunk {
  readonly index: number
  /** its frames, unpacked */
  readonly bytes: Uint8Array
  /** the leaves of the segment's hash tree that lie in this chunk, concatenated */
  readonly leaves: Uint8Array
  /** the codec of its first pack; undefined if it is stored uncompressed */
  readonly codec: Codec | undefined
}

export interface VerifiedChunk extends ProvenChunk {
  readonly frames: readonly Frame[]
  /** its frames as they are stored: either compressed together in packs, or singly */
  readonly parts: ReadonlyArray<Pack | Frame>
}

export interface VerifyObjectOptions extends StoreOptions {
  /**
   * the heights of the blocks that may lack their data, ascending @default all blocks that the footer lists as erased
   */
  readonly due?: readonly HeightRange[] | undefined
  /** is called with the size in bytes of each chunk. The next chunk is only processed once the promise resolves */
  readonly pace?: ((bytes: number) => Promise<void>) | undefined
  /** @default the system's clock */
  readonly clock?: Clock | undefined
  /**
   * A buffer that each request may overwrite. The returned chunks point into it, so only pass one if you don't keep the
   * chunks. @default a new buffer for each request
   */
  readonly scratch?: Uint8Array | undefined
}

/**
 * One object of a sealed segment. It keeps only the footer in memory, and verifies everything that it returns against
 * the segment's certificate. Its methods throw `ArchiveDamagedError` if that fails, `ObjectGoneError` if the object no
 * longer exists, and `ArchiveUnavailableError` if the store fails.
 */
export class ArchivedSegment {
  readonly object: SegmentObject
  readonly segment: DescribedSegment
  /** the next segment, which this segment's seal names; undefined if the stream ends */
  readonly next: DescribedSegment | undefined
  readonly #store: ObjectStore
  readonly #footer: Footer
  readonly #footerDigest: Uint8Array
  /** the hashes of the token table's pages, once `verify` has computed the table from the blocks */
  #pageDigests: Uint8Array[] | undefined

  private constructor (
    store: ObjectStore,
    object: SegmentObject,
    segment: DescribedSegment,
    footer: Footer,
    footerDigest: Uint8Array,
    next: DescribedSegment | undefined
  ) {
    this.#store = store
    this.object = object
    this.segment = segment
    this.#footer = footer
    this.#footerDigest = footerDigest
    this.next = next
  }

  /**
   * Reads an object's footer, usually with one request, and verifies the seal in the footer. It also checks that the
   * object's key matches the footer.
   *
   * @param segment - the segment's id and descriptor. They must come from something that the caller trusts, such as the
   *   previous seal
   */
  static async open (
    store: ObjectStore,
    object: SegmentObject,
    segment: DescribedSegment,
    verify: VerifySignature,
    { signal }: StoreOptions = {}
  ): Promise<ArchivedSegment> {
    return await blaming(object, undefined, signal, async () => {
      const { bytes, footer } = await readFooter(store, object, signal)
      const decoded = decodeFooter(footer, segment)
      const { seal, genesisBytes, erased, offset } = decoded
      if (offset + bytes !== object.bytes) {
        throw new InvalidProofError(`it has ${object.bytes} bytes, and its footer describes ${offset + bytes}`)
      }
      if (streamIdOf(genesisBytes) !== segment.stream) {
        throw new InvalidProofError('its footer has the genesis of another stream')
      }
      const next = await verifySeal(segment, seal, verify)
      if (
        object.number !== segment.descriptor.number || object.seal !== sealNameOf(seal.certificate.hash) ||
        object.form !== countOf(erased)
      ) {
        throw new InvalidProofError("its name doesn't match its footer")
      }
      if (erased.length > 0 && segment.descriptor.settings.erasable !== true) {
        throw new InvalidProofError("data was erased, which the stream's settings don't allow")
      }

      return new ArchivedSegment(store, object, segment, decoded, sha256(footer), next)
    })
  }

  /**
   * Returns the genesis in an object's footer. It checks that the genesis belongs to the stream in the object's key.
   */
  static async genesisIn (
    store: ObjectStore,
    object: SegmentObject,
    { signal }: StoreOptions = {}
  ): Promise<Uint8Array> {
    return await blaming(object, undefined, signal, async () => {
      const { genesisBytes } = SegmentFooter.decode((await readFooter(store, object, signal)).footer)
      if (streamIdOf(genesisBytes) !== object.stream) {
        throw new InvalidProofError('its footer has the genesis of another stream')
      }
      return genesisBytes
    })
  }

  /** Returns the segment and the first height that an object's footer names. Neither is verified. */
  static async placeIn (
    store: ObjectStore,
    object: SegmentObject,
    { signal }: StoreOptions = {}
  ): Promise<{ readonly segment: SegmentId, readonly height: Height }> {
    return await blaming(object, undefined, signal, async () => {
      const { certificateBytes, chunks } = SegmentFooter.decode((await readFooter(store, object, signal)).footer)
      return { segment: decodeCertificate(certificateBytes).segment, height: chunks[0]?.height ?? 0 }
    })
  }

  get genesisBytes (): Uint8Array {
    return this.#footer.genesisBytes
  }

  get seal (): CertifiedSeal {
    return this.#footer.seal
  }

  /** the id in the object's key */
  get id (): string {
    return this.object.id
  }

  /** the height after the seal */
  get end (): Height {
    return this.seal.certificate.end
  }

  get chunks (): readonly ChunkPlace[] {
    return this.#footer.chunks
  }

  get footerBytes (): number {
    return this.object.bytes - this.#footer.offset
  }

  /** the size of its frames in bytes */
  get usedBytes (): number {
    return this.chunks.reduce((sum, { framesBytes }) => sum + framesBytes, 0)
  }

  /** the heights of its blocks without data, ascending */
  get erased (): readonly HeightRange[] {
    return this.#footer.erased
  }

  /**
   * Returns the blocks that lack their data in this object although no erasure of them is due. The result is
   * meaningless for a companion (the stream with the survivors of a compaction), because erasures name the heights of
   * the compacted stream.
   */
  notDue (due: readonly HeightRange[]): HeightRange[] {
    return without(this.erased, due)
  }

  /**
   * Returns the blocks that still have their data in this object although their erasure is due. The result is
   * meaningless for a companion (the stream with the survivors of a compaction), because erasures name the heights of
   * the compacted stream.
   */
  notErased (due: readonly HeightRange[]): HeightRange[] {
    return without(clipped(due, this.segment.descriptor.baseHeight, this.#footer.dataEnd), this.erased)
  }

  /** Returns the index of the chunk that contains `height`, which must be within this segment. */
  chunkAt (height: Height): number {
    return Math.max(0, this.chunks.findLastIndex(chunk => chunk.height <= height))
  }

  /**
   * Returns the index of the last chunk that begins before a time. The first block at that time is in this chunk, or
   * begins the next chunk.
   */
  chunkBefore (time: Timestamp): number {
    return Math.max(0, this.chunks.findLastIndex(chunk => chunk.timestamp < time))
  }

  /** true once `verify` has succeeded. From then on, `chunksWith` omits no chunk, whatever the store returns */
  get isVerified (): boolean {
    return this.#pageDigests != null
  }

  /**
   * Returns the indexes of the chunks that may contain the block with this hash, according to the object's token table,
   * which maps block hashes to chunks. Unless `isVerified` is true, the table may omit the right chunk.
   */
  async chunksWith (hash: Uint8Array, { signal }: StoreOptions = {}): Promise<number[]> {
    const blocks = this.end - this.segment.descriptor.baseHeight
    const page = tokenPageWith(hash, blocks)
    const [from, to] = this.#footer.pageOffsets.slice(page, page + 2) as [number, number]

    return await this.#blaming(signal, async () => {
      const bytes = await this.#get({ from, to }, signal)
      if (this.#pageDigests != null && !bytesEqual(sha256(bytes), this.#pageDigests[page]!)) {
        throw new InvalidProofError('its token table has changed since it was verified')
      }
      const indexes = chunksIn(bytes, hash, blocks)
      if (indexes.length > CANDIDATE_CHUNKS_MAX || indexes.some(index => index >= this.chunks.length)) {
        throw new InvalidProofError("its token table doesn't match its chunks")
      }
      return indexes
    })
  }

  /** Returns how many chunks from the index `from` on fit into a request of `count` MiB. The result is at least 1. */
  runOf (from: number, count: number): number {
    let bytes = 0
    let fitting = 0
    for (const { framesBytes } of this.chunks.slice(from, from + count)) {
      bytes += framesBytes
      if (bytes > count * FRAME_BYTES_MAX) {
        break
      }
      fitting++
    }
    return Math.max(1, fitting)
  }

  /**
   * Reads the chunks `[from, to)` with one request, and verifies them. The returned chunks may all point into the same
   * buffer.
   */
  async readChunks (from: number, to: number, options: VerifyObjectOptions = {}): Promise<VerifiedChunk[]> {
    const places = this.chunks.slice(from, to)
    const { offset } = places[0]!
    const range = { from: offset, to: places.at(-1)!.offset + places.at(-1)!.length }

    return await this.#blaming(options.signal, async () => {
      const { scratch } = options
      const into = range.to - range.from > (scratch?.length ?? 0)
        ? undefined
        : scratch!.subarray(0, range.to - range.from)
      const all = await readRange(this.#store, this.object, { range, into, signal: options.signal })
      const chunks: VerifiedChunk[] = []
      for (const place of places) {
        const stored = all.subarray(place.offset - offset, place.offset - offset + place.length)
        const bytes = unpackAll(stored, place.framesBytes)
        if (bytes.length !== place.framesBytes) {
          throw new InvalidProofError(`its chunk at height ${place.height} has another size than its footer says`)
        }
        const frames = await verifiedFramesOf(bytes)
        this.#checkChunk(place, frames, options.due)
        const parts = bytes === stored ? frames : [...partsOf(stored)]
        if (bytes !== stored) {
          for (const frame of frames) {
            frame.codec = parts.find(({ end }) => end > frame.height)?.codec
          }
        }
        const leaves = concat(frames.map(({ leaves }) => leaves!))
        const codec = parts.find(part => part.codec != null)?.codec
        chunks.push({ index: from + chunks.length, bytes, frames, parts, leaves, codec })
        await nextTurn(options.clock ?? systemClock)
      }
      return chunks
    })
  }

  #checkChunk (place: ChunkPlace, frames: readonly Frame[], due: readonly HeightRange[] | undefined): void {
    const { descriptor: { baseHeight, settings } } = this.segment
    const wrong = (reason: string): Error => new InvalidProofError(`its chunk at height ${place.height} ${reason}`)
    const last = frames.at(-1)!
    if (frames[0]!.height !== place.height || frames[0]!.timestamp !== place.timestamp || last.end !== place.end) {
      throw wrong('has other heights or times than its footer says')
    }
    frames.forEach((frame, index) => {
      const before = frames[index - 1]
      if (before != null && follows(frame, before.end, before.lastHash, before.timestamp) != null) {
        throw wrong(`has a batch at height ${frame.height} that doesn't follow on the one before`)
      }
      if (frame.kind === BlockKind.data && frame.end > this.#footer.dataEnd) {
        throw wrong('has data after the end in its footer')
      }
      if (frame.hasErased && due != null && !isErasedIn(frame, due, kindOf(settings.name).holds === 'survivors')) {
        throw wrong('lacks data whose erasure is not due')
      }
    })
    const erased = joined(frames.flatMap(frame => frame.hasErased ? erasedRanges(frame) : []))
    const named = clipped(this.erased, place.height, place.end)
    if (without(erased, named).length > 0 || without(named, erased).length > 0) {
      throw wrong('lacks other data than its footer says')
    }
    const anchorBlocks = anchorEndOf(place.end, this.seal.certificate) - place.end
    if (place.anchor.blocksBytes.length !== anchorBlocks * (PROVEN.body + HASH_BYTES)) {
      throw wrong("has an anchor that doesn't end at the next leaf")
    }
    verifyAnchor(
      { from: place.end, to: place.end, prevHash: last.lastHash },
      place.anchor,
      this.seal.certificate,
      baseHeight
    )
  }

  /** Returns the indexes of the chunks from which `pathOf` computes a path. */
  chunksForPath (end: Height, receipt: Certificate): number[] {
    const indexes = anchorEndOf(end, receipt) === receipt.end
      ? []
      : [this.chunkAt(end - 1), ...receipt.end === this.end ? [] : [this.chunkAt(receipt.end - 1)]]

    return [...new Set(indexes)]
  }

  /**
   * Returns the path in the segment's hash tree that proves the block at the height `end - 1`. The path is computed
   * from the leaves in that block's chunk, and from the anchors on both sides of the chunk, so no other chunks have to
   * be read.
   *
   * @param receipt - the seal's certificate, or an earlier receipt of the segment
   * @param chunks - the chunks that `chunksForPath` names
   */
  pathOf (end: Height, receipt: Certificate, chunks: readonly ProvenChunk[]): Uint8Array[] {
    const { segment, descriptor: { baseHeight } } = this.segment
    const { certificate } = this.seal
    const leafEnd = anchorEndOf(end, receipt)
    if (leafEnd === receipt.end) {
      return []
    }
    const leaves = (end: Height): number => leavesBelow(end, baseHeight)
    const tree = new PartialTree()
    let leaf: Uint8Array | undefined
    const addLeaves = (from: number, hashes: Uint8Array): void => {
      const at = (leaves(leafEnd) - 1 - from) * HASH_BYTES
      leaf ??= at >= 0 && at < hashes.length ? hashes.subarray(at, at + HASH_BYTES) : undefined
      tree.addLeaves(from, hashes)
    }
    for (const { index, bytes, leaves: own } of chunks) {
      const frames = [...headersOf(bytes)]
      const place = this.chunks[index]!
      if (place.height > baseHeight && place.height % LEAF_EVERY === 0) {
        addLeaves(leaves(place.height) - 1, frames[0]!.prevHash)
      }
      addLeaves(leaves(place.height), own)
      const range = { from: place.end, to: place.end, prevHash: frames.at(-1)!.lastHash }
      const anchored = chainOf(range, place.anchor.blocksBytes, segment)
      if (anchored.end % LEAF_EVERY === 0) {
        addLeaves(leaves(anchored.end) - 1, anchored.hash)
      }
      for (const { end, anchor } of this.chunks.slice(Math.max(0, index - 1), index + 1)) {
        tree.addPath(leaves(anchorEndOf(end, certificate)) - 1, leaves(certificate.end), anchor.path)
      }
    }

    const path = tree.path(leaves(leafEnd) - 1, leaves(receipt.end))
    const root = path && leaf && rootOfPath(leaf, leaves(leafEnd) - 1, leaves(receipt.end), path)
    if (path == null || root == null || !bytesEqual(root, receipt.root)) {
      throw this.damaged(`the anchors in its footer don't prove the record at height ${end - 1}`)
    }

    return path
  }

  /**
   * Yields the verified chunks in order, starting with the one that contains a height. They are one chain. Their
   * anchors alone don't show that, because the owner of the nodes' keys can sign a root over chunks of two histories.
   */
  async *verifiedChunks (
    options: VerifyObjectOptions & { readonly from?: Height | undefined } = {}
  ): AsyncGenerator<VerifiedChunk, void, undefined> {
    let index = this.chunkAt(options.from ?? 0)
    let prevHash = index === 0 ? idToHash(this.segment.segment) : undefined
    while (index < this.chunks.length) {
      for (const chunk of await this.readChunks(index, index + this.runOf(index, REQUEST_CHUNKS_MAX), options)) {
        const first = chunk.frames[0]!
        if (prevHash != null && !bytesEqual(first.prevHash, prevHash)) {
          throw this.damaged(`its chunk at height ${first.height} doesn't follow on the records before it`)
        }
        prevHash = Uint8Array.from(chunk.frames.at(-1)!.lastHash) // The chunk's memory may be reused.
        index++
        yield chunk
        await options.pace?.(chunk.bytes.length)
      }
    }
  }

  /** Like `verifiedChunks`, but yields their frames and packs as they are stored. */
  async *frames (options?: VerifyObjectOptions): AsyncGenerator<Uint8Array, void, undefined> {
    for await (const { parts } of this.verifiedChunks(options)) {
      yield concat(parts.map(({ bytes }) => bytes))
    }
  }

  /**
   * Verifies one chunk that is chosen at random. If `due` is given, the object must lack no data outside of these
   * ranges.
   */
  async verifySample (clock: Clock, options: VerifyObjectOptions = {}): Promise<void> {
    const { due } = options
    if (
      due != null && kindOf(this.segment.descriptor.settings.name).holds !== 'survivors' && this.notDue(due).length > 0
    ) {
      throw this.damaged('it lacks data whose erasure is not due')
    }
    const index = Math.floor(clock.random() * this.chunks.length)
    await this.readChunks(index, index + 1, { ...options, clock })
  }

  /**
   * Reads the whole object, and verifies that each byte is what an upload of this segment would write. `onFrames` must
   * not keep the frames' memory.
   */
  async verify (
    options: VerifyObjectOptions & { readonly onFrames?: (frames: readonly Frame[]) => void } = {}
  ): Promise<void> {
    const { clock = systemClock, signal } = options
    const ending = new ObjectEnding(this.segment, this.seal.certificate)
    const compare = async (expected: Uint8Array, offset: number, part: string): Promise<void> => {
      for (let at = 0; at < expected.length; at += REQUEST_BYTES_MAX) {
        const piece = expected.subarray(at, at + REQUEST_BYTES_MAX)
        if (!bytesEqual(await this.#get({ from: offset + at, to: offset + at + piece.length }, signal), piece)) {
          throw new InvalidProofError(`its ${part} doesn't match its records`)
        }
      }
    }

    await this.#blaming(signal, async () => {
      await compare(encodeSegmentHeader(this.segment), 0, 'header')
      const offset = this.chunks.at(-1)!.offset + this.chunks.at(-1)!.length
      const scratch = allocate(Math.min(offset, REQUEST_BYTES_MAX))
      for await (const { parts, frames } of this.verifiedChunks({ ...options, scratch })) {
        ending.add(parts, frames)
        options.onFrames?.(frames)
      }
      const rest = concat(await ending.finish(this.genesisBytes, clock))
      const { pageOffsets, offset: footerOffset } = this.#footer
      if (
        offset + rest.length !== this.object.bytes ||
        // The computed footer is also compared with the footer that `open` read earlier, because the store may have
        // returned different bytes at that time.
        !bytesEqual(sha256(rest.subarray(footerOffset - offset, -TRAILER_BYTES)), this.#footerDigest)
      ) {
        throw new InvalidProofError("its footer doesn't match its records")
      }
      await compare(rest, offset, 'token table or footer')
      this.#pageDigests = pageOffsets.slice(1).map((to, page) =>
        sha256(rest.subarray(pageOffsets[page]! - offset, to - offset))
      )
    })
  }

  /** Returns the error that names this object and its heights. */
  damaged (reason: string): ArchiveDamagedError {
    return new ArchiveDamagedError(this.object.key, reason, this.segment.descriptor.baseHeight, this.end)
  }

  async #get (range: ByteRange, signal: AbortSignal | undefined): Promise<Uint8Array> {
    return await readRange(this.#store, this.object, { range, signal })
  }

  async #blaming<T> (signal: AbortSignal | undefined, read: () => Promise<T>): Promise<T> {
    return await blaming(this.object, { from: this.segment.descriptor.baseHeight, to: this.end }, signal, read)
  }
}

/** Returns the parts of ascending ranges within `[from, to)`. */
function clipped (ranges: readonly HeightRange[], from: Height, to: Height): HeightRange[] {
  return rangesWithin(ranges, from, to).map(range => ({ from: Math.max(from, range.from), to: Math.min(to, range.to) }))
    .filter(range => range.from < range.to)
}

/** Returns a copy of an object's footer, and its size in bytes together with the trailer. */
async function readFooter (
  store: ObjectStore,
  object: SegmentObject,
  signal: AbortSignal | undefined
): Promise<{ readonly footer: Uint8Array, readonly bytes: number }> {
  const last = async (bytes: number): Promise<Uint8Array> =>
    bytes === 0
      ? new Uint8Array(0)
      : await readRange(store, object, { range: { from: object.bytes - bytes, to: object.bytes }, signal })
  const guess = FOOTER_GUESS_BYTES + Math.floor(object.bytes / OBJECT_BYTES_PER_FOOTER_BYTE)
  const ending = await last(Math.min(object.bytes, guess, FOOTER_BYTES_MAX))
  const bytes = footerLengthOf(ending, object.bytes) + TRAILER_BYTES

  return {
    footer: new Uint8Array((bytes > ending.length ? await last(bytes) : ending).subarray(-bytes, -TRAILER_BYTES)),
    bytes
  }
}

async function readRange (
  store: ObjectStore,
  { key }: SegmentObject,
  options: GetOptions & { readonly range: ByteRange }
): Promise<Uint8Array> {
  const { range } = options
  const bytes = await store.get(key, options)
  if (bytes == null) {
    throw new ObjectGoneError(key, 'it no longer exists')
  }
  if (bytes.length !== range.to - range.from) {
    throw new InvalidProofError(`it is shorter than ${range.to} bytes`)
  }

  return bytes
}

/** Turns all errors about an object's contents into `ArchiveDamagedError`. */
async function blaming<T> (
  { key }: SegmentObject,
  heights: HeightRange | undefined,
  signal: AbortSignal | undefined,
  read: () => Promise<T>
): Promise<T> {
  try {
    return await read()
  } catch (err) {
    if (
      signal?.aborted === true || !(err instanceof CatenaryError) || err.retryable ||
      err instanceof ArchiveDamagedError || err instanceof UpgradeNeededError
    ) {
      throw err
    }
    const reason = err instanceof InvalidProofError ? err.reason : err.message
    throw new ArchiveDamagedError(key, reason, heights?.from, heights?.to, { cause: err })
  }
}

/**
 * Returns the result of `reading`. If it fails because an object is damaged, this adds the error to `errors`, and
 * returns undefined.
 */
export async function unlessDamaged<T> (reading: Promise<T>, errors?: ArchiveDamagedError[]): Promise<T | undefined> {
  try {
    return await reading
  } catch (err) {
    if (!(err instanceof ArchiveDamagedError)) {
      throw err
    }
    errors?.push(err)
    return undefined
  }
}
