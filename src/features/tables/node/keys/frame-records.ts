/**
 * Reads the records that a search wants from a frame. The first search verifies the whole frame, and keeps the hashes
 * and offsets of its blocks. A later search that wants few of its blocks reads only those, and compares their hashes.
 */
import { LRUCache } from 'lru-cache'
import { CorruptSegmentError } from '../../../../base/errors.js'
import { saltBytesOf } from '../../../../chain/frames/frame-layout.js'
import {
  BlockCursor,
  BlockKind,
  bytesEqual,
  encodeSurvivor,
  HASH_BYTES,
  kindOf,
  parseFrame,
  Survivor,
  survivorBytesOf,
  verifyFrameWithHashes
} from '../../../../chain/index.js'
import { ownTimeOf, RecordTerms } from '../../../../chain/records/selector.js'
import { indexedRecordAt } from './index-pairs.js'
import { allocateShared } from '../../../../chain/bytes.js'
import type { Readable } from '../../../../actors/sealed/readable.js'
import type { Frame, Height, Sequence, Timestamp } from '../../../../chain/index.js'
import type { SelectorLookup } from '../../../../chain/records/selector.js'
import type { FoundRecord } from '../../../../protocols/find/service.js'

/** memory for what is kept of verified frames, and the estimated memory of an entry besides its arrays */
const CACHE_BYTES = 32 * 1024 * 1024
const ENTRY_BYTES = 1024
/** Reading and hashing a single block takes about as long as passing this many blocks of a whole frame. */
const BLOCKS_PER_SINGLE_READ = 64

/** What is kept of a frame that was verified. It has none of the frame's data. */
class VerifiedFrame {
  readonly height: Height
  readonly count: number
  readonly timestamp: Timestamp
  readonly producer: Uint8Array
  /** the hash before the first block, and then that of each block */
  readonly #hashes: Uint8Array
  /** for each block: the offset of its data, the length of its data, and its sequence */
  readonly #blocks: Float64Array

  constructor (frame: Frame) {
    this.height = frame.height
    this.count = frame.count
    this.timestamp = frame.timestamp
    this.producer = new Uint8Array(frame.producer)
    this.#hashes = new Uint8Array((1 + frame.count) * HASH_BYTES)
    this.#hashes.set(frame.prevHash)
    this.#hashes.set(frame.hashes!, HASH_BYTES)
    this.#blocks = new Float64Array(3 * frame.count)
    for (const cursor = new BlockCursor(frame); cursor.next();) {
      this.#blocks[3 * cursor.index] = cursor.dataOffset
      this.#blocks[3 * cursor.index + 1] = cursor.dataBytes
      this.#blocks[3 * cursor.index + 2] = cursor.sequence
    }
  }

  get memoryBytes (): number {
    return this.#hashes.byteLength + this.#blocks.byteLength + ENTRY_BYTES
  }

  hashBefore (index: number): Uint8Array {
    return this.#hashes.subarray(index * HASH_BYTES, (index + 1) * HASH_BYTES)
  }

  blockAt (index: number): { readonly dataOffset: number, readonly dataBytes: number, readonly sequence: Sequence } {
    const at = 3 * index

    return { dataOffset: this.#blocks[at]!, dataBytes: this.#blocks[at + 1]!, sequence: this.#blocks[at + 2]! }
  }
}

/** The blocks of one frame that may match a selector. The frame must be committed and loaded. */
export interface WantedBlocks {
  readonly readable: Readable
  /** the hash that is the segment's id */
  readonly segmentHash: Uint8Array
  readonly frameHeight: Height
  /** in ascending order */
  readonly heights: readonly Height[]
  readonly selector: SelectorLookup
}

export class FrameRecords {
  /** by segment and height */
  readonly #verified = new LRUCache<string, VerifiedFrame>({
    maxSize: CACHE_BYTES,
    sizeCalculation: ({ memoryBytes }) => memoryBytes
  })

  /** Returns the wanted records that match, without those whose erasure is due. @throws {CorruptSegmentError} */
  read (wanted: WantedBlocks): FoundRecord[] {
    const { readable: { store, read, commitEnd }, frameHeight: height, heights } = wanted
    const { segment, descriptor: { settings } } = store.header
    const name = `${segment} ${height}`
    let verified = this.#verified.get(name)
    if (
      verified != null && heights.length * BLOCKS_PER_SINGLE_READ < verified.count &&
      kindOf(settings.name).holds === 'data'
    ) {
      const found = readSingly(wanted, verified)
      if (found != null) {
        return found
      }
    }

    const frame = parseFrame(read(height, commitEnd, 1)[0]!)
    if (
      frame.height !== height || frame.end <= heights.at(-1)! || (verified == null && !verifyFrameWithHashes(frame))
    ) {
      throw new CorruptSegmentError(`segment ${segment}`, `the batch at height ${height} is damaged`, 0)
    }
    if (frame.kind !== BlockKind.data) {
      return []
    }
    if (verified == null) {
      verified = new VerifiedFrame(frame)
      this.#verified.set(name, verified)
    }

    return readFromWhole(wanted, verified, frame)
  }
}

/** Returns undefined if the whole frame has to be read, for example because a block is erased or damaged. */
function readSingly (
  { readable, segmentHash, heights, selector }: WantedBlocks,
  frame: VerifiedFrame
): FoundRecord[] | undefined {
  const found: FoundRecord[] = []
  for (const height of heights) {
    const index = height - frame.height
    const { dataOffset, dataBytes, sequence } = frame.blockAt(index)
    const saltBytes = saltBytesOf(dataBytes)
    const body = readable.readInFrame(height, dataOffset - saltBytes, dataOffset + dataBytes)
    if (body == null) {
      return undefined
    }
    const salt = body.subarray(0, saltBytes)
    const data = body.subarray(saltBytes)
    const survivor = encodeSurvivor(segmentHash, { frame, index, sequence, dataBytes, salt, data })
    if (!bytesEqual(new Survivor(survivor, height).hash, frame.hashBefore(index + 1))) {
      return undefined
    }
    if (selector.matchedBy(new RecordTerms(data, frame.timestamp)).length > 0) {
      found.push({ height, survivor })
    }
  }

  return found
}

function readFromWhole (
  { readable, segmentHash, heights, selector }: WantedBlocks,
  frame: VerifiedFrame,
  whole: Frame
): FoundRecord[] {
  const found: FoundRecord[] = []
  const { settings } = readable.store.header.descriptor
  const holdsRecords = kindOf(settings.name).holds !== 'survivors'
  const cursor = new BlockCursor(whole)
  for (const height of heights) {
    while (cursor.height < height) {
      cursor.next()
    }
    if (holdsRecords && !selector.mayMatchAt(ownTimeOf(whole.bytes, frame.timestamp, cursor.dataOffset))) {
      continue
    }
    const record = indexedRecordAt(cursor, settings)
    if (record != null && selector.matchedBy(new RecordTerms(record, frame.timestamp)).length > 0) {
      const { index, sequence, dataBytes, salt, data } = cursor
      const memory = allocateShared(survivorBytesOf(dataBytes))
      const survivor = encodeSurvivor(segmentHash, { frame, index, sequence, dataBytes, salt, data }, memory)
      found.push({ height, survivor })
    }
  }

  return found
}
