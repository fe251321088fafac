/**
 * Gives the native code input that is nearly valid, and compares its results with those of plain JavaScript.
 * `sanitized.ts` runs this file, with the duration in seconds and the first seed as its arguments.
 */
import { strictEqual } from 'node:assert'
import portableCrc from 'crc-32/crc32c.js'
import { crc32c } from '../../../src/base/crc32c.js'
import { randomInteger } from '../../../src/replication/random.js'
import { alone, mutated } from '../../../test/fuzz/mutate.js'
import { FRAMES, tryPacks } from '../../../test/fuzz/packs.js'
import { compareRanges, NATIVE_RANGES } from '../../../test/fuzz/ranges.js'

/** a checksum treats long input differently, so some inputs are repeated up to this length */
const CHECKSUMMED_BYTES_MAX = 32 * 1024

if (NATIVE_RANGES.length === 0) {
  throw new Error('The addon is missing, or has no operations on ranges')
}

const [seconds, firstSeed] = process.argv.slice(2).map(Number) as [number, number]
const endsAtMs = performance.now() + seconds * 1000
const valid = new Map<string, number>()
let inputs = 0
for (let seed = firstSeed; performance.now() < endsAtMs; seed++) {
  const kinds = await compareAll(seed).catch((cause: unknown) => {
    throw new Error(`The native code has a wrong result with seed ${seed}`, { cause })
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
  compareChecksums(seed)

  return [...tryPacks(seed), ...await compareRanges(seed)]
}

function compareChecksums (seed: number): void {
  const random = { seed }
  const sample = mutated(FRAMES.map(([, frames]) => frames), random)
  const length = randomInteger(random, 0, CHECKSUMMED_BYTES_MAX)
  const bytes = alone(sample.length === 0 ? sample : Buffer.alloc(length, sample))
  const before = randomInteger(random, 0, 2 ** 31)

  strictEqual(crc32c(bytes, before), portableCrc.buf(bytes, before) >>> 0)
}
