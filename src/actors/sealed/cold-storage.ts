/** The interface through which a node reads archived segments. */
import type { Anchor, CertifiedSeal, DescribedSegment, Height, Timestamp } from '../../chain/index.js'
import type { ReadableStore } from '../../storage/segment-store.js'

export interface SealedSegment extends DescribedSegment {
  readonly seal: CertifiedSeal
}

/** The reader on whose behalf archived data is loaded. */
export interface ColdReader {
  readonly peer: string
  /**
   * called with an object's size in bytes, before that whole object is read from the archive for this reader. It throws
   * if the reader's quota doesn't allow that
   */
  readonly charge?: (bytes: number) => void
  /** is called with the size in bytes of each request for chunks that this reader causes */
  readonly onChunks?: (bytes: number) => void
  /** true if the reader wants single blocks, so that nothing is read ahead for it @default false */
  readonly isScattered?: boolean
  /** how long the reader waits for data from the archive, in ms @default 2_000 */
  readonly waitMs?: number | undefined
}

/** One reader's view of a sealed segment of which this node has no file. */
export interface ColdStore extends ReadableStore {
  readonly isCold: true
  /** Returns the height of the first block at or after a time; undefined if there is none. */
  findTime(time: Timestamp): Promise<Height | undefined>
  /**
   * Returns the anchor of the frame that ends at a height: the proof that links this frame to the segment's
   * certificate.
   */
  anchorOf(end: Height): Promise<Anchor>
}

export interface ColdStorage {
  open(segment: SealedSegment, reader: ColdReader): ColdStore
  /** Returns some consecutive seals, starting with that of this segment. They aren't verified. */
  seals(from: DescribedSegment, signal: AbortSignal): Promise<readonly CertifiedSeal[]>
}
