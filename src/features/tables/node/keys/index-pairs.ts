/**
 * What the key index stores of a block: a pair of a hash and the block's ordinal for its key, and one for each indexed
 * header. In a companion, each block contains a record that a compaction has kept, and counts as that record.
 */
import { crc32 } from 'node:zlib'
import { addon } from '../../../../base/addon.js'
import { BrokenChainError, InvariantError, MalformedRecordError } from '../../../../base/errors.js'
import {
  BlockCursor,
  BlockKind,
  checkRecord,
  encodedHeadersOf,
  fromText,
  keyOfRecord,
  kindOf,
  Survivor
} from '../../../../chain/index.js'
import { sha256Hex } from '../../../../chain/platform/sha256.js'
import { ANY_HASH, indexHashOf, PAIR_WORDS, pairOf } from '../../../../storage/segments/key-pairs.js'
import type { Descriptor, Frame, Settings } from '../../../../chain/index.js'

/**
 * A record may have `HEADERS_MIN` indexed headers, or one for each `BYTES_PER_HEADER` bytes if that is more. A record
 * with more gets one pair with `ANY_HASH` for all its headers, so that the size of an index is bounded.
 */
const HEADERS_MIN = 8
const BYTES_PER_HEADER = 16

/** The addon's part `terms`, which `native/terms.c` describes. */
export interface NativeTerms {
  pairs(frame: Uint8Array, names: Uint8Array, firstOrdinal: number, words: Uint32Array): number
}

const nativeTerms = addon.terms as NativeTerms | undefined

/** The names of the headers that an index has. */
export interface IndexedNames {
  readonly names: readonly string[]
  /** the sorted names, each after a byte with its length */
  readonly bytes: Uint8Array
  /** the checksum by which a file tells which names it has; 0 if there are none */
  readonly tag: number
}

const NO_NAMES: IndexedNames = { names: [], bytes: new Uint8Array(), tag: 0 }
const KNOWN_NAMES = new WeakMap<readonly string[], IndexedNames>()

export function indexedNamesOf ({ indexedHeaders: names }: Pick<Settings, 'indexedHeaders'> = {}): IndexedNames {
  if (names == null) {
    return NO_NAMES
  }
  let known = KNOWN_NAMES.get(names)
  if (known == null) {
    const bytes = fromText(names.toSorted().map(name => String.fromCharCode(name.length) + name).join(''))
    known = { names, bytes, tag: crc32(bytes) }
    KNOWN_NAMES.set(names, known)
  }

  return known
}

export type IndexedSegment = Pick<Descriptor, 'baseHeight'> & { readonly settings: Pick<Settings, 'name'> }

/** Returns the pairs of a segment's frames, ordered by their ordinals. */
export function indexPairsOf (frames: readonly Frame[], segment: IndexedSegment, indexed: IndexedNames): Uint32Array {
  if (nativeTerms == null || kindOf(segment.settings.name).holds === 'survivors') {
    return pureIndexPairsOf(frames, segment, indexed)
  }
  const pairsMaxOf = ({ count, length }: Frame): number =>
    indexed.names.length === 0 ? count : count * (1 + HEADERS_MIN) + Math.floor(length / BYTES_PER_HEADER)
  const words = new Uint32Array(PAIR_WORDS * frames.reduce((sum, frame) => sum + pairsMaxOf(frame), 0))
  let used = 0
  for (const { bytes, height } of frames.filter(({ kind }) => kind === BlockKind.data)) {
    const written = nativeTerms.pairs(bytes, indexed.bytes, height - segment.baseHeight, words.subarray(used))
    if (written < 0) {
      throw new InvariantError(`the frame at height ${height} has blocks that are no records`)
    }
    used += written
  }

  return words.slice(0, used)
}

/** Like `indexPairsOf`, without the addon. */
export function pureIndexPairsOf (
  frames: readonly Frame[],
  { baseHeight, settings }: IndexedSegment,
  { names }: IndexedNames
): Uint32Array {
  const words: number[] = []
  for (const frame of frames) {
    for (const cursor = new BlockCursor(frame); cursor.next();) {
      const record = indexedRecordAt(cursor, settings)
      if (record != null) {
        hashesOfRecord(record, names).forEach(hash => words.push(...pairOf(hash, cursor.height - baseHeight)))
      }
    }
  }

  return Uint32Array.from(words)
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

function hashesOfRecord (record: Uint8Array, names: readonly string[]): number[] {
  const key = keyOfRecord(record)
  const ofKey = key == null ? [] : [indexHashOf(sha256Hex(key))]
  const headers = names.length === 0 ? [] : encodedHeadersOf(record, names)
  const isTooMany = headers.length > Math.max(HEADERS_MIN, record.length / BYTES_PER_HEADER)

  return ofKey.concat(isTooMany ? [ANY_HASH] : headers.map(header => indexHashOf(sha256Hex(header))))
}
