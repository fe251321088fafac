/** Input that is nearly right, in memory of its own length, for the native code. Run by `sanitized.ts`. */
import '../../../src/base/polyfill.js'
import { addon } from '../../../src/base/addon.js'
import { nativeChain, nativePacks } from '../../../src/chain/native.js'
import { pureChain } from '../../../src/chain/pure-chain.js'
import { nativeBatches, parseBatch, toFramesEach, toFramesNatively } from '../../../src/features/kafka/batch.js'
import { decompressRecords } from '../../../src/features/kafka/compression.js'
import { KafkaError } from '../../../src/features/kafka/errors.js'
import { nativeIndex } from '../../../src/storage/segments/native.js'
import { mutated } from '../../../test/fuzz/mutate.js'
import { TARGETS } from '../../../test/fuzz/targets.js'
import { compareTwins } from '../../../test/fuzz/twins.js'
import { LIBRDKAFKA_BATCHES } from '../../../test/features/kafka/librdkafka-batches.js'
import type { Content, Frame } from '../../../src/chain/index.js'

const [seconds, firstSeed] = process.argv.slice(2).map(Number) as [number, number]
if (nativeChain == null || nativeIndex == null) {
  throw new Error(`the addon has no ${Object.keys(addon).length === 0 ? 'part at all' : 'chain or no index'}`)
}

const { codec, records: packed } = parseBatch(Buffer.from(LIBRDKAFKA_BATCHES.gzip, 'hex'))
const kafkaRecords = Buffer.from(decompressRecords(codec, packed))
const { samples } = TARGETS.find(({ name }) => name === 'frames')!
const endsAtMs = performance.now() + seconds * 1000
const valid = new Map<string, number>()
let inputs = 0
for (let seed = firstSeed; performance.now() < endsAtMs; seed++) {
  const frame = mutated(samples, { seed })
  // what is read beyond its end is beyond an allocation, where the sanitizer looks
  const alone = Buffer.allocUnsafeSlow(frame.length)
  alone.set(frame)
  const isBody = nativeChain.isBody(alone)
  if (isBody !== pureChain.isBody(alone)) {
    throw new Error(`seed ${seed}: the native chain returns ${isBody}, the other one doesn't: ${frame.toString('hex')}`)
  }
  if (isBody) {
    const count = alone.readUInt32LE(12)
    const [found, expected] = [Buffer.alloc(32), Buffer.alloc(32)]
    nativeChain.link(alone, found, new Uint32Array(2 * count), Buffer.allocUnsafeSlow(32 * count))
    pureChain.link(alone, expected)
    if (!found.equals(expected)) {
      throw new Error(`seed ${seed}: the native chain computes other hashes for ${frame.toString('hex')}`)
    }
  }
  nativeBatches?.toBatch(alone, seed % 2 === 0, Buffer.allocUnsafeSlow(alone.length))
  nativeBatches?.toBatches(alone, seed % 2 === 0, Buffer.allocUnsafeSlow(alone.length), new Uint32Array(2))
  compareBatches(seed)
  for (const kind of nativePacks == null ? [] : compareTwins(seed)) {
    valid.set(kind, (valid.get(kind) ?? 0) + 1)
  }
  inputs++
}

/** What the addon makes of a batch's records must be what the code in TypeScript does, or nothing. */
function compareBatches (seed: number): void {
  const changed = mutated([kafkaRecords], { seed })
  const records = Buffer.allocUnsafeSlow(changed.length)
  records.set(changed)
  const content: Content = seed % 4 === 0 ? 'bytes' : 'records'
  const batch = { count: 1 + seed % 3, codec: 0, baseTime: seed % 5 === 0 ? -1 : 1_700_000_000_000, records }
  const options = { content, frameBytesMax: seed % 7 === 0 ? 2048 : 65_536, sequence: 0 }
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
  if (found != null && found !== expected) {
    throw new Error(`seed ${seed}: the native code reads other records from ${records.toString('hex')}`)
  }
}

console.log(
  `${inputs} inputs of each kind for the native code under AddressSanitizer and UndefinedBehaviorSanitizer, nothing found`
)
console.log(`valid among them: ${[...valid].map(([kind, count]) => `${count} ${kind}`).join(', ')}`)
