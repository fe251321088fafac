/** Gives the addon's operations on ranges tables that are nearly valid, and compares them with the plain ones. */
import { deepStrictEqual } from 'node:assert'
import { createHash } from 'node:crypto'
import { addon } from '../../src/base/addon.js'
import { plainRanges, ROW_WORDS } from '../../src/chain/ranges.js'
import { randomInteger } from '../../src/replication/random.js'
import { alone } from './mutate.js'
import type { Ranges } from '../../src/chain/ranges.js'
import type { Random } from '../../src/replication/random.js'

/** the addon's operations with the fastest instructions of this processor, and with those of others */
export const NATIVE_RANGES = ['ranges', 'rangesInLanes', 'rangesEach']
  .flatMap(name => Reflect.get(addon, name) as Ranges | undefined ?? [])
const NOISE = createHash('shake128', { outputLength: 4096 }).digest()

/** Tries one table for each operation, and returns those whose table was valid. @throws if the results differ */
export async function compareRanges (seed: number): Promise<string[]> {
  const random = { seed }
  const source = alone(NOISE.subarray(0, randomInteger(random, 0, seed % 5 === 0 ? NOISE.length : 300)))
  const count = randomInteger(random, 0, seed % 7 === 0 ? 600 : 20)
  const messageBytes = randomInteger(random, 96, 120)
  const previousAt = randomInteger(random, 64, messageBytes - 31)
  const target = Buffer.alloc((count + 1) * messageBytes - Number(seed % 11 === 0), NOISE)
  const rows = rowsOf(random, count, source.length, messageBytes, target.length)
  const firstGuess = randomInteger(random, 0, 20)
  const guessEvery = randomInteger(random, 0, seed % 3 === 0 ? 300 : 20)
  const spoiled = firstGuess + guessEvery * randomInteger(random, 0, 20)
  const operations: Record<string, (ranges: Ranges, target: Buffer) => unknown> = {
    copy: (ranges, own) => ranges.copy(source, rows, own, count),
    hash: (ranges, own) => ranges.hash(source, rows, own, count),
    chain: (ranges, own) => {
      ranges.chain(own, count, messageBytes, previousAt, firstGuess, guessEvery)
      // Now all guesses are right, except perhaps for one.
      own[Math.min(own.length - 1, spoiled * messageBytes + previousAt)]! ^= 1
      ranges.chain(own, count, messageBytes, previousAt, firstGuess, guessEvery)
    },
    later: async (ranges, own) => {
      if (ranges.hashAndChainLater == null) {
        ranges.hash(source, rows, own, count)
        ranges.chain(own, count, messageBytes, previousAt, 0, 0)
      } else if (!await ranges.hashAndChainLater(source, rows, own, count, count, messageBytes, previousAt)) {
        throw new RangeError('A range is outside')
      }
    }
  }

  const valid = []
  for (const [name, operation] of Object.entries(operations)) {
    const expected = await resultOf(own => operation(plainRanges, own), target)
    for (const ranges of NATIVE_RANGES) {
      deepStrictEqual(await resultOf(own => operation(ranges, own), target), expected, `${name} with seed ${seed}`)
    }
    valid.push(...expected == null ? [] : [name])
  }

  return valid
}

/** Returns valid rows. In half of the tables, one number is then moved to the edge of an array, or far beyond it. */
function rowsOf (random: Random, count: number, sourceBytes: number, step: number, targetBytes: number): Uint32Array {
  const rows = new Uint32Array(alone(Buffer.alloc(count * ROW_WORDS * 4)).buffer)
  for (let index = 0; index < count; index++) {
    const from = randomInteger(random, 0, sourceBytes + 1)
    const lengthMax = Math.min(sourceBytes - from, targetBytes - index * step)
    rows.set([from, randomInteger(random, 0, lengthMax + 1), index * step], index * ROW_WORDS)
  }
  if (randomInteger(random, 0, 2) === 0 && count > 0) {
    const edges = [sourceBytes, targetBytes, targetBytes - 32, 2 ** 31, 2 ** 32 - 32, 2 ** 32 - 2]
    rows[randomInteger(random, 0, rows.length)] = edges[randomInteger(random, 0, edges.length)]! +
      randomInteger(random, -1, 2)
  }

  return rows
}

/** Returns a copy of the target after the operation; undefined if it has refused a range. */
async function resultOf (operation: (target: Buffer) => unknown, target: Buffer): Promise<Buffer | undefined> {
  const own = alone(target)
  try {
    await operation(own)
    return own
  } catch (err) {
    if (!(err instanceof RangeError)) {
      throw err
    }
    return undefined
  }
}
