/** Gives the addon's packs and codecs the same nearly valid input as their twins in TypeScript, and compares them. */
import { InvalidFrameError } from '../../src/base/errors.js'
import {
  compressLz4,
  compressZstd,
  decodeInJavaScript,
  decompressWithoutAddon,
  isPortableZstd
} from '../../src/chain/packs/codecs.js'
import { canPack, framesOf, packFrames, parsePack, toHex, unpackFrames } from '../../src/chain/index.js'
import { nativeCodecs, nativePacks } from '../../src/chain/platform/native.js'
import { PACK_AT } from '../../src/chain/packs/pack-layout.js'
import { lz4 } from '../../src/features/kafka/wire/compression.js'
import { KafkaError } from '../../src/features/kafka/wire/errors.js'
import { randomInteger } from '../../src/replication/random.js'
import { producer, unplacedFrame } from '../chain/examples.js'
import { eventsOf, forged, partsOfPack, placed, TIME_MS, unplaced, withChecksum } from '../chain/packs.js'
import { mutated } from './mutate.js'
import type { Content } from '../../src/chain/index.js'
import type { Random } from '../../src/replication/random.js'

const texts = Array.from({ length: 12 }, (_, index) => Buffer.from('text'.repeat(index)))
const timed = eventsOf(12, index => TIME_MS - index % 3 * 100)
export const FRAMES: ReadonlyArray<readonly [Content, Uint8Array]> = [
  ['records', placed(unplaced(timed))],
  ['records', placed(unplaced(eventsOf(7), { producer, sequence: 5 }), unplaced(timed.slice(0, 2)))],
  ['bytes', placed(unplaced(texts))],
  ['bytes', placed(unplacedFrame(texts.slice(4)), unplaced(texts.slice(0, 3)))],
  ['bytes', placed(unplaced(texts, { producer, sequences: true }))]
]
export const PACKS = canPack ? FRAMES.map(([content, frames]) => packFrames(frames, { content })!) : []
const PLAIN = [...FRAMES.map(([, frames]) => frames), Buffer.alloc(300, 'abc')]
const [ZSTD, LZ4] = [
  PLAIN.flatMap(bytes => compressZstd(bytes) ?? []),
  PLAIN.flatMap(bytes => compressLz4(bytes) ?? [])
]
const OUTPUT_BYTES = 4096

/** Tries one input of each kind, and returns the kinds whose input was valid. @throws if the twins disagree */
export function compareTwins (seed: number): string[] {
  const random = { seed }
  const pack = PACKS[seed % PACKS.length]!
  const parts = partsOfPack(pack)
  const part = (['header', 'side', 'batchHeader', 'records'] as const)[randomInteger(random, 0, 4)]!
  const changed = mutated([parts[part]], random)
  const isHeader = part === 'header' || part === 'batchHeader'
  const forgery = forged({ ...parts, [part]: isHeader ? Buffer.concat([changed], parts[part].length) : changed })
  const [content, frames] = FRAMES[seed % FRAMES.length]!
  const kinds = {
    'forged packs': () => compareUnpacking(forgery),
    'damaged packs': () => compareUnpacking(withChecksum(mutated([pack.bytes], random))),
    frames: () => comparePacking(alone(mutated([frames], random)), content, random),
    zstd: () => compareZstd(alone(mutated(ZSTD, random)), random),
    lz4: () => compareLz4(alone(mutated(LZ4, random)), random)
  }

  return Object.entries(kinds).filter(([kind, compare]) => {
    try {
      return compare()
    } catch (cause) {
      throw new Error(`seed ${seed}, ${kind}: ${(cause as Error).message}`, { cause })
    }
  }).map(([kind]) => kind)
}

function compareUnpacking (bytes: Buffer): boolean {
  const own = alone(bytes)
  const output = Buffer.allocUnsafeSlow(bytes.length < 28 ? 0 : bytes.readUInt32LE(PACK_AT.framesBytes) % 65_536)
  const isTaken = nativePacks!.unpack(own, output)
  const [found, expected] = [true, false].map(withAddon =>
    unless(InvalidFrameError, () => unpackFrames(parsePack(own), undefined, withAddon))
  )
  same(found, expected, 'the frames')
  if (expected != null && parsePack(own).content != null) {
    same(isTaken ? output : undefined, expected, 'the frames of the addon alone')
  }

  return expected != null
}

function comparePacking (frames: Buffer, content: Content, random: Random): boolean {
  nativePacks!.pack(frames, content === 'records', Buffer.allocUnsafeSlow(randomInteger(random, 0, 1024)))
  nativePacks!.salt(alone(frames), 128, randomInteger(random, 0, 14), 4, Buffer.alloc(16))
  const all = unless(InvalidFrameError, () => [...framesOf(frames)]) ?? []
  if (all.length === 0 || all.some(({ height }, index) => index > 0 && height !== all[index - 1]!.end)) {
    return false
  }
  const [found, expected] = [true, false].map(withAddon => packFrames(frames, { content }, withAddon))
  if (expected?.content != null) { // only TypeScript checks the names of headers, which either form preserves
    same(found?.bytes, expected.bytes, 'the packs')
  }
  for (const pack of [found, expected].filter(each => each != null)) {
    for (const withAddon of [true, false]) {
      same(unpackFrames(parsePack(pack.bytes), undefined, withAddon), frames, 'the frames before and after')
    }
  }

  return true
}

/** What the addon allows in a pack, a browser must read alike. */
function compareZstd (bytes: Buffer, random: Random): boolean {
  const output = Buffer.allocUnsafeSlow(randomInteger(random, 0, OUTPUT_BYTES))
  const length = nativeCodecs!.unzstd(bytes, output)
  if (length < 0 || !isPortableZstd(bytes, output.length)) {
    return false
  }
  const expected = decompressWithoutAddon(bytes, output.length, decodeInJavaScript)
  same(
    output.subarray(0, length),
    typeof expected === 'string' ? undefined : expected,
    `the contents of ${toHex(bytes)}`
  )

  return true
}

function compareLz4 (bytes: Buffer, random: Random): boolean {
  const output = Buffer.allocUnsafeSlow(randomInteger(random, 1, OUTPUT_BYTES))
  const length = nativeCodecs!.unlz4(bytes, output)
  const plain = unless(KafkaError, () => lz4(bytes))
  same(
    length < 0 ? undefined : output.subarray(0, length),
    plain != null && plain.length <= output.length ? plain : undefined,
    'the contents'
  )

  const input = alone(plain ?? bytes)
  const written = nativeCodecs!.lz4(input, output)
  if (written >= 0) {
    same(lz4(output.subarray(0, written)), input, 'the bytes before and after')
  }

  return length >= 0
}

function same (found: Uint8Array | undefined, expected: Uint8Array | undefined, what: string): void {
  if (found == null || expected == null ? found !== expected : Buffer.compare(found, expected) !== 0) {
    throw new Error(`${what} differ: ${found && toHex(found)} and ${expected && toHex(expected)}`)
  }
}

/** Returns undefined instead of throwing this kind of error. */
function unless<T> (kind: abstract new(...args: never[]) => Error, call: () => T): T | undefined {
  try {
    return call()
  } catch (err) {
    if (!(err instanceof kind)) {
      throw err
    }
    return undefined
  }
}

/** Copies bytes into an allocation of exactly their length, beyond which a sanitizer notices any access. */
export function alone (bytes: Uint8Array): Buffer {
  const copy = Buffer.allocUnsafeSlow(bytes.length)
  copy.set(bytes)

  return copy
}
