import { createHash } from 'node:crypto'
import { nextTurn } from '../../../base/clock.js'
import { concat, endOfFrames, partsOf, unpackAll } from '../../../chain/index.js'
import { bytesOfParts, partWithoutData } from '../../../storage/segments/packed-format.js'
import { encodeSegmentHeader } from '../../../storage/segments/segment-header.js'
import { newObjectId, sealNameOf, segmentKeyOf } from './layout.js'
import { ObjectEnding, verifiedFramesOf } from './object-format.js'
import type { Clock } from '../../../base/clock.js'
import type { Certificate, DescribedSegment, HeightRange } from '../../../chain/index.js'
import type { SegmentStore } from '../../../storage/segment-store.js'
import type { SegmentObject } from './layout.js'
import type { ObjectLock, ObjectStore, StoreOptions } from './object-store.js'

/** The data is hashed in pieces of this size, each of which delays other work by at most a millisecond. */
const PIECE_BYTES = 256 * 1024

export interface WriteSegmentOptions extends StoreOptions {
  readonly segment: DescribedSegment
  readonly genesisBytes: Uint8Array
  /** the certificate of the segment's seal, whose signatures the caller has verified */
  readonly certificate: Certificate
  /**
   * Returns all frames of the segment, in pieces of whole frames and packs. It is called twice, and must return the
   * same bytes. A piece only has to stay unchanged until the next one is requested.
   */
  readonly frames: () => AsyncIterable<Uint8Array> | Iterable<Uint8Array>
  /** the stream's blocks whose data is left out, ascending @default none */
  readonly due?: readonly HeightRange[] | undefined
  /** @default the bucket's default lock, if it has one */
  readonly lock?: ObjectLock | undefined
  readonly clock: Clock
  /**
   * is called with the size in bytes of each piece that was sent. The next piece is only sent once the promise resolves
   */
  readonly pace?: ((bytes: number) => Promise<void>) | undefined
  /**
   * like `pace`, but is called for each piece during the first pass, which verifies the frames before the upload begins
   */
  readonly paceCheck?: ((bytes: number) => Promise<void>) | undefined
}

/**
 * Uploads a sealed segment under a new key. The first pass over its frames verifies them and computes the footer, the
 * length and the MD5, and the second one sends them.
 *
 * @throws {InvalidFrameError} {@link BrokenChainError} if the frames don't match the certificate, before any request
 * @throws {ArchiveUnavailableError}
 */
export async function writeSegmentObject (store: ObjectStore, options: WriteSegmentOptions): Promise<SegmentObject> {
  const { segment, genesisBytes, certificate, due = [], lock, clock, pace, signal } = options
  const pieces = async function* (): AsyncGenerator<Uint8Array, void, undefined> {
    for await (const piece of options.frames()) {
      signal?.throwIfAborted()
      yield due.length === 0
        ? piece
        : concat([...partsOf(piece)].map(part => partWithoutData(part, segment.descriptor.settings, due)))
    }
  }

  const md5 = createHash('md5')
  let bytes = 0
  const measure = async (part: Uint8Array): Promise<void> => {
    for (let at = 0; at < part.length; at += PIECE_BYTES) {
      md5.update(part.subarray(at, at + PIECE_BYTES))
      await nextTurn(clock)
    }
    bytes += part.length
  }
  const header = encodeSegmentHeader(segment)
  const ending = new ObjectEnding(segment, certificate)
  await measure(header)
  for await (const piece of pieces()) {
    const frames = unpackAll(piece, Infinity)
    const verified = await verifiedFramesOf(frames)
    ending.add(frames === piece ? verified : [...partsOf(piece)], verified)
    await measure(piece)
    await options.paceCheck?.(frames.length)
  }
  const rest = await ending.finish(genesisBytes, clock)
  for (const part of rest) {
    await measure(part)
  }

  const name = {
    stream: segment.stream,
    number: segment.descriptor.number,
    seal: sealNameOf(certificate.hash),
    form: ending.form,
    id: newObjectId(clock)
  }
  const chunks = async function* (): AsyncGenerator<Uint8Array, void, undefined> {
    yield header
    for await (const piece of pieces()) {
      yield piece
      await pace?.(piece.length)
    }
    yield* rest
  }
  const key = segmentKeyOf(name)
  await store.put(key, { bytes, md5: md5.digest(), chunks: chunks() }, { lock, signal })

  return { ...name, key, bytes, modifiedMs: Math.floor(clock.nowMicros() / 1000) }
}

/**
 * Yields the frames of a node's sealed segment in pieces. If the segment's file stores them in packs (frames that are
 * compressed together), they are yielded as packs.
 *
 * @param open - opens the segment. It is called again for each piece, because a node closes the segments that were read
 *   least recently
 * @throws {CorruptSegmentError}
 */
export async function* framesOfStore (
  open: () => Promise<Pick<SegmentStore, 'header' | 'end' | 'load' | 'read' | 'readPacks'>>
): AsyncGenerator<Uint8Array, void, undefined> {
  let store = await open()
  for (let next = store.header.descriptor.baseHeight; next < store.end; store = await open()) {
    const parts = await store.readPacks(next, store.end, 4 * PIECE_BYTES)
    if (parts != null) {
      // The next read can start at this height even if an erasure replaces the file meanwhile. An erasure may split
      // packs (frames that are compressed together), but never joins them, so this height stays a boundary.
      next = parts.at(-1)?.end ?? next
      yield bytesOfParts(parts)
      continue
    }
    const loading = store.load(next, store.end, 4 * PIECE_BYTES)
    if (loading != null) {
      await loading
      continue
    }
    const pieces = store.read(next, store.end, 4 * PIECE_BYTES)
    next = endOfFrames(pieces.at(-1) ?? new Uint8Array(0))
    yield* pieces
  }
}
