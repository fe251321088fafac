/**
 * What the key index stores of a block: a pair of a hash and the block's ordinal for its key, and one for each indexed
 * header. In a companion, each block contains a record that a compaction has kept, and counts as that record.
 */
import { crc32 } from 'node:zlib'
import { BrokenChainError, MalformedRecordError } from '../../../../base/errors.js'
import {
  BlockCursor,
  BlockKind,
  checkRecord,
  fromText,
  HASH_BYTES,
  headerRangesOf,
  keyRangeOfRecord,
  kindOf,
  Survivor
} from '../../../../chain/index.js'
import { digestsOf } from '../../../../chain/ranges.js'
import { ANY_HASH, indexHashOfWords, PAIR_WORDS, setPair } from '../../../../storage/segments/key-pairs.js'
import type { Descriptor, Frame, Settings } from '../../../../chain/index.js'

/**
 * A record may have `HEADERS_MIN` indexed headers, or one for each `BYTES_PER_HEADER` bytes if that is more. A record
 * with more gets one pair with `ANY_HASH` for all its headers, so that the size of an index is bounded.
 */
const HEADERS_MIN = 8
const BYTES_PER_HEADER = 16

/** The names of the headers that an index has. */
export interface IndexedNames {
  readonly names: readonly string[]
  /** the checksum by which a file tells which names it has; 0 if there are none */
  readonly tag: number
}

const NO_NAMES: IndexedNames = { names: [], tag: 0 }
const KNOWN_NAMES = new WeakMap<readonly string[], IndexedNames>()

export function indexedNamesOf ({ indexedHeaders: names }: Pick<Settings, 'indexedHeaders'> = {}): IndexedNames {
  if (names == null) {
    return NO_NAMES
  }
  let known = KNOWN_NAMES.get(names)
  if (known == null) {
    const bytes = fromText(names.toSorted().map(name => String.fromCharCode(name.length) + name).join(''))
    known = { names, tag: crc32(bytes) }
    KNOWN_NAMES.set(names, known)
  }

  return known
}

export type IndexedSegment = Pick<Descriptor, 'baseHeight'> & { readonly settings: Pick<Settings, 'name'> }

/** Returns the pairs of a segment's frames, ordered by their ordinals. */
export function indexPairsOf (frames: readonly Frame[], segment: IndexedSegment, indexed: IndexedNames): Uint32Array {
  const all = frames.map(frame => pairsOfFrame(frame, segment, indexed.names))
  if (all.length === 1) {
    return all[0]!
  }
  const words = new Uint32Array(all.reduce((sum, { length }) => sum + length, 0))
  let at = 0
  for (const pairs of all) {
    words.set(pairs, at)
    at += pairs.length
  }

  return words
}

function pairsOfFrame (frame: Frame, segment: IndexedSegment, names: readonly string[]): Uint32Array {
  const frameAt = frame.bytes.byteOffset
  const first = frame.height - segment.baseHeight
  /** the range of the frame that each pair's hash covers, and the index of its block */
  const bounds: number[] = []
  const indexes: number[] = []
  /** the numbers of the pairs that get `ANY_HASH` instead */
  const unhashed: number[] = []
  for (const cursor = new BlockCursor(frame); cursor.next();) {
    const record = indexedRecordAt(cursor, segment.settings)
    if (record == null) {
      continue
    }
    const recordAt = record.byteOffset - frameAt
    const key = keyRangeOfRecord(record)
    if (key != null) {
      bounds.push(recordAt + key.from, recordAt + key.to)
      indexes.push(cursor.index)
    }
    let headers = names.length === 0 ? [] : headerRangesOf(record, names)
    if (headers.length > Math.max(HEADERS_MIN, record.length / BYTES_PER_HEADER)) {
      unhashed.push(indexes.length)
      headers = [{ from: 0, to: 0 }]
    }
    for (const { from, to } of headers) {
      bounds.push(recordAt + from, recordAt + to)
      indexes.push(cursor.index)
    }
  }

  const digests = digestsOf(frame.bytes, bounds)
  const pairs = new Uint32Array(PAIR_WORDS * indexes.length)
  for (let pair = 0; pair < indexes.length; pair++) {
    const at = pair * HASH_BYTES
    const hash = indexHashOfWords(digests.getUint32(at), digests.getUint32(at + 4))
    setPair(pairs, PAIR_WORDS * pair, hash, first + indexes[pair]!)
  }
  unhashed.forEach(pair => setPair(pairs, PAIR_WORDS * pair, ANY_HASH, first + indexes[pair]!))

  return pairs
}

/** Returns a block's record; undefined for control blocks, erased blocks, and a companion's plans and manifests. */
export function indexedRecordAt (cursor: BlockCursor, { name }: Pick<Settings, 'name'>): Uint8Array | undefined {
  if (cursor.frame.kind !== BlockKind.data || cursor.isErased) {
    return undefined
  }
  if (kindOf(name).holds !== 'survivors') {
    return cursor.data
  }
  try {
    const { data } = new Survivor(cursor.data, 0)
    checkRecord(data)
    return data
  } catch (err) {
    if (err instanceof BrokenChainError || err instanceof MalformedRecordError) {
      return undefined
    }
    throw err
  }
}
