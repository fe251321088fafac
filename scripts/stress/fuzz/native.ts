/**
 * Gives the native code input that is nearly valid, and compares its results with those of its twins in TypeScript.
 * `sanitized.ts` runs this file, with the duration in seconds and the first seed as its arguments.
 */
import { deepStrictEqual, rejects, strictEqual } from 'node:assert'
import portableCrc from 'crc-32/crc32c.js'
import { addon } from '../../../src/base/addon.js'
import { crc32c } from '../../../src/base/crc32c.js'
import { MalformedRecordError } from '../../../src/base/errors.js'
import { checkRecord, encodeRecord, FrameBuilder, parseFrame, PREFIX_WORDS } from '../../../src/chain/index.js'
import { nativeChain, nativePacks } from '../../../src/chain/platform/native.js'
import { pureChain } from '../../../src/chain/frames/pure-chain.js'
import { nativeBatches, parseBatch, toFramesEach, toFramesNatively } from '../../../src/features/kafka/wire/batch.js'
import { decompressRecords } from '../../../src/features/kafka/wire/compression.js'
import { KafkaError } from '../../../src/features/kafka/wire/errors.js'
import { indexedNamesOf, indexPairsOf, pureIndexPairsOf } from '../../../src/features/tables/node/keys/index-pairs.js'
import { randomInteger } from '../../../src/replication/random.js'
import { finishIndex } from '../../../src/storage/segments/finish-index.js'
import { nativeIndex } from '../../../src/storage/segments/native.js'
import { mutated } from '../../../test/fuzz/mutate.js'
import { TARGETS } from '../../../test/fuzz/targets.js'
import { alone, compareTwins, FRAMES } from '../../../test/fuzz/twins.js'
import { LIBRDKAFKA_BATCHES } from '../../../test/features/kafka/librdkafka-batches.js'
import type { Content, Frame } from '../../../src/chain/index.js'
import type { FrameChain } from '../../../src/chain/platform/native.js'
import type { NativeTerms } from '../../../src/features/tables/node/keys/index-pairs.js'
import type { Random } from '../../../src/replication/random.js'

const HASH_BYTES = 32
/** where a frame's header has the number of its blocks */
const COUNT_AT = 12
const INDEXED_BLOCKS_MAX = 200
/** an index has an ordinal and a prefix for each block */
const ORDINAL_BYTES = 4
const PREFIX_BYTES = 8
/** a checksum treats long input differently, so some inputs are repeated up to this length */
const CHECKSUMMED_BYTES_MAX = 32 * 1024

/** The addon also has the variants of `link` that other processors use. */
type NativeChain = Required<FrameChain> & Record<'linkEach' | 'linkInLanes', FrameChain['link']>

if (nativeChain == null || nativeIndex == null) {
  throw new Error(`The addon has no ${Object.keys(addon).length === 0 ? 'part at all' : 'chain or no index'}`)
}
const chain = nativeChain as NativeChain
const index = nativeIndex
const gzipBatch = parseBatch(Buffer.from(LIBRDKAFKA_BATCHES.gzip, 'hex'))
const kafkaRecords = Buffer.from(decompressRecords(gzipBatch.codec, gzipBatch.records))
const frameSamples = [...TARGETS.find(({ name }) => name === 'frames')!.samples, ...FRAMES.map(([, frames]) => frames)]
const INDEXED_NAMES = indexedNamesOf({ indexedHeaders: ['type', 'tag'] })
const recordSamples = [0, 1, 3, 12].map(count =>
  encodeRecord({
    key: count === 1 ? undefined : Buffer.from('ada'),
    headers: Array.from({ length: count }, (_, at) => ({
      name: ['tag', 'type', 'other'][at % 3]!,
      value: Buffer.of(at)
    })),
    value: count === 3 ? undefined : Buffer.from('book'),
    time: count === 0 ? 1_700_000_000_000 : undefined
  })
)

const [seconds, firstSeed] = process.argv.slice(2).map(Number) as [number, number]
const endsAtMs = performance.now() + seconds * 1000
const valid = new Map<string, number>()
let inputs = 0
for (let seed = firstSeed; performance.now() < endsAtMs; seed++) {
  const kinds = await compareAll(seed).catch((cause: unknown) => {
    throw new Error(`The native code differs from its twin with seed ${seed}`, { cause })
  })
  for (const kind of kinds) {
    valid.set(kind, (valid.get(kind) ?? 0) + 1)
  }
  inputs++
}
console.log(`${inputs} inputs of each kind for the native code under sanitizers, nothing found`)
console.log(`valid among them: ${[...valid].map(([kind, count]) => `${count} ${kind}`).join(', ')}`)

/** Tries one input of each kind, and returns the kinds whose input was valid. */
async function compareAll (seed: number): Promise<string[]> {
  const random = { seed }
  const frame = alone(mutated(frameSamples, random))
  const kinds = nativePacks == null ? [] : compareTwins(seed)
  if (await compareChains(frame)) {
    kinds.push('chains')
  }
  if (compareTerms(frame, random)) {
    kinds.push('indexed records')
  }
  nativeBatches?.toBatch(frame, seed % 2 === 0, Buffer.allocUnsafeSlow(frame.length))
  nativeBatches?.toBatches(frame, seed % 2 === 0, Buffer.allocUnsafeSlow(frame.length), new Uint32Array(2))
  compareTrees(frame)
  compareChecksums(frame, random)
  compareBatches(seed)
  await compareIndexes(random)

  return kinds
}

/** Returns true if the frame's blocks match its header. */
async function compareChains (frame: Buffer): Promise<boolean> {
  const isBody = chain.isBody(frame)
  strictEqual(isBody, pureChain.isBody(frame))
  if (!isBody) {
    return false
  }
  const count = frame.readUInt32LE(COUNT_AT)
  const outputsOf = async (link: (...outputs: LinkOutputs) => boolean | Promise<boolean>): Promise<LinkOutputs> => {
    const outputs = linkOutputs(count)
    await link(...outputs)
    return outputs
  }
  const expected = await outputsOf((...outputs) => pureChain.link(frame, ...outputs))
  for (const link of [chain.link, chain.linkEach, chain.linkInLanes]) {
    deepStrictEqual(await outputsOf((...outputs) => link(frame, ...outputs)), expected)
    const [, , wrongHints, rightHints] = expected
    for (const hints of [rightHints, wrongHints]) {
      deepStrictEqual(await outputsOf((...outputs) => link(frame, ...outputs, hints)), expected)
    }
  }
  deepStrictEqual(
    await outputsOf(async (last, prefixes, hashes, leaves) =>
      await chain.linkLater(frame, last, prefixes, leaves, hashes)
    ),
    expected
  )
  const keysOf = (twin: FrameChain): Int32Array | undefined => {
    const keys = new Int32Array(count)
    return twin.keys(frame, keys) ? keys : undefined
  }
  deepStrictEqual(keysOf(chain), keysOf(pureChain))

  return true
}

/** Returns true if the records of a new frame are valid. The addon also gets `damaged`, which may not be a frame. */
function compareTerms (damaged: Buffer, random: Random): boolean {
  const terms = addon.terms as NativeTerms
  const records = [mutated(recordSamples, random), ...recordSamples].filter(({ length }) => length > 0)
  const builder = new FrameBuilder()
  records.forEach(record => builder.add(record))
  const frame = parseFrame(alone(builder.finish().bytes))
  for (const bytes of [damaged, frame.bytes]) {
    terms.pairs(bytes, alone(INDEXED_NAMES.bytes), 0, new Uint32Array(randomInteger(random, 0, 64)))
  }
  try {
    records.forEach(record => checkRecord(record))
  } catch (err) {
    if (!(err instanceof MalformedRecordError)) {
      throw err
    }
    return false
  }
  const segment = { baseHeight: 0, settings: { name: 'shop' } }
  deepStrictEqual(indexPairsOf([frame], segment, INDEXED_NAMES), pureIndexPairsOf([frame], segment, INDEXED_NAMES))

  return true
}

type LinkOutputs = [lastHash: Buffer, prefixes: Uint32Array, hashes: Buffer, leaves: Buffer]

function linkOutputs (count: number): LinkOutputs {
  const hashes = (count: number): Buffer => alone(Buffer.alloc(count * HASH_BYTES))

  return [hashes(1), new Uint32Array(count * PREFIX_WORDS), hashes(count), hashes(count)]
}

function compareTrees (bytes: Buffer): void {
  const row = alone(bytes.subarray(0, bytes.length - bytes.length % (2 * HASH_BYTES)))
  for (const call of ['treeLeaves', 'treeNodes'] as const) {
    const hashesOf = (twin: FrameChain): Buffer | undefined => {
      const hashes = alone(Buffer.alloc(call === 'treeLeaves' ? row.length : row.length / 2))
      return twin[call](row, hashes) ? hashes : undefined
    }
    deepStrictEqual(hashesOf(chain), hashesOf(pureChain))
  }
}

function compareChecksums (sample: Buffer, random: Random): void {
  const length = randomInteger(random, 0, CHECKSUMMED_BYTES_MAX)
  const bytes = alone(sample.length === 0 ? sample : Buffer.alloc(length, sample))
  const before = randomInteger(random, 0, 2 ** 31)

  strictEqual(crc32c(bytes, before), portableCrc.buf(bytes, before) >>> 0)
}

/** What the addon makes of a batch's records must be what the code in TypeScript does, or nothing. */
function compareBatches (seed: number): void {
  const records = alone(mutated([kafkaRecords], { seed }))
  const content: Content = seed % 4 === 0 ? 'bytes' : 'records'
  const batch = { count: 1 + seed % 3, codec: 0, baseTime: seed % 5 === 0 ? -1 : 1_700_000_000_000, records }
  const options = { content, batchBytesMax: seed % 7 === 0 ? 2048 : 65_536, sequence: 0 }
  const dataOf = (frames: readonly Frame[] | undefined): string | undefined =>
    frames?.flatMap(frame => [...frame.data()].map(data => Buffer.from(data).toString('hex'))).join()
  const found = dataOf(toFramesNatively(records, batch, options))
  let expected: string | undefined
  try {
    expected = dataOf(toFramesEach(records, batch, options))
  } catch (err) {
    if (!(err instanceof KafkaError)) {
      throw err
    }
  }
  if (found != null) {
    strictEqual(found, expected)
  }
}

/** The prefixes share a random number of their first bits, as those of an attacker could. */
async function compareIndexes (random: Random): Promise<void> {
  const blocks = randomInteger(random, 0, INDEXED_BLOCKS_MAX)
  const variety = 2 ** randomInteger(random, 0, 33)
  const prefixes = Uint32Array.from({ length: blocks * PREFIX_WORDS }, () => randomInteger(random, 0, variety))
  const orderAt = HASH_BYTES + randomInteger(random, 0, 8)
  const sortedAt = orderAt + blocks * ORDINAL_BYTES
  const length = sortedAt + blocks * PREFIX_BYTES
  const finish = async (bytes: Buffer): Promise<void> => await index.finish(prefixes, bytes, orderAt, sortedAt, 0)

  const found = alone(Buffer.alloc(length))
  const expected = Buffer.alloc(length)
  await finish(found)
  finishIndex(prefixes, expected, orderAt, sortedAt, 0)
  deepStrictEqual(found, expected)
  await rejects(finish(alone(Buffer.alloc(randomInteger(random, 0, length)))), TypeError)
}
