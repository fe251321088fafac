/** Gives packs and codecs input that is nearly valid, and checks that what they accept is converted without a loss. */
import { InvalidFrameError } from '../../src/base/errors.js'
import {
  compressZstd,
  decodeInJavaScript,
  decompressWithoutAddon,
  isPortableZstd
} from '../../src/chain/packs/codecs.js'
import { batchOfPack, canPack, framesOf, packFrames, parsePack, toHex, unpackFrames } from '../../src/chain/index.js'
import { nativeCodecs } from '../../src/chain/platform/native.js'
import { BATCH_HEADER_BYTES } from '../../src/chain/packs/batch-header.js'
import { batchOf, split } from '../../src/chain/packs/pack-sections.js'
import { compressLz4, decompressLz4 } from '../../src/features/kafka/wire/lz4.js'
import { randomInteger } from '../../src/replication/random.js'
import { producer, unplacedFrame } from '../chain/examples.js'
import { eventsOf, forged, partsOfPack, placed, TIME_MS, unplaced, withChecksum } from '../chain/packs.js'
import { alone, mutated } from './mutate.js'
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
  PLAIN.map(compressLz4)
]
const OUTPUT_BYTES = 4096

/** Tries one input of each kind, and returns the kinds whose input was valid. @throws if something is lost */
export function tryPacks (seed: number): string[] {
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
    frames: () => comparePacking(alone(mutated([frames], random)), content),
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

/** A pack that is accepted must have exactly the batch that its frames convert to. */
function compareUnpacking (bytes: Buffer): boolean {
  const frames = unless(InvalidFrameError, () => unpackFrames(parsePack(alone(bytes))))
  const pack = frames && parsePack(bytes)
  if (pack?.content != null) {
    const batch = batchOfPack(pack, pack.content)!
    const { records } = partsOfPack(pack)
    const expected = split(frames!, pack.content)
    same(records, expected?.records, 'the records')
    same(batch, batchOf(expected!, batch.subarray(BATCH_HEADER_BYTES)), 'the batches')
  }

  return frames != null
}

function comparePacking (frames: Buffer, content: Content): boolean {
  const all = unless(InvalidFrameError, () => [...framesOf(frames)]) ?? []
  if (all.length === 0 || all.some(({ height }, index) => index > 0 && height !== all[index - 1]!.end)) {
    return false
  }
  const pack = packFrames(frames, { content })
  if (pack != null) {
    same(unpackFrames(parsePack(pack.bytes)), frames, 'the frames before and after')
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
  const plain = decompressLz4(bytes, randomInteger(random, 1, OUTPUT_BYTES))
  const input = typeof plain === 'string' ? bytes : plain
  same(decompressLz4(compressLz4(input), input.length) as Uint8Array, input, 'the bytes before and after')

  return typeof plain !== 'string'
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
