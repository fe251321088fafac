/**
 * Each feature after each other one, on a stream of its own, against the model of the random sequences. The outcomes
 * are the table in docs/reference/feature-pairs.md.
 */
import { readFile } from 'node:fs/promises'
import { join } from 'node:path'
import { expect } from 'chai'
import { inParallel } from '../../src/base/in-parallel.js'
import { World } from '../sequences/world.js'
import type { Operation } from '../sequences/operations.js'
import type { Depth } from '../sequences/world.js'

const PAGE = join(import.meta.dirname, '../../../docs/reference/feature-pairs.md')
const FEATURES: Readonly<Record<string, Operation>> = {
  growth: { op: 'grow' },
  table: { op: 'put', key: 1 },
  compaction: { op: 'compact' },
  transaction: { op: 'transaction', key: 0, count: 3, isAlone: true },
  group: { op: 'group' },
  pipeline: { op: 'pipeline' },
  trim: { op: 'trim', share: 1 },
  archive: { op: 'archive' },
  erasure: { op: 'erase', share: 0.5 },
  lock: { op: 'lock' },
  restore: { op: 'restore', archive: true }
}
const NAMES = Object.keys(FEATURES)
/** they mostly wait for the nodes' jobs */
const CONCURRENCY = 12
/** these fill a segment, which a trim and the archive need */
const SEGMENT_RECORDS = 16

type Pair = readonly [first: string, second: string]

const PAIRS = NAMES.flatMap(first => NAMES.filter(second => second !== first).map((second): Pair => [first, second]))

/** Returns the cell of each pair. A restore concerns all streams, so it happens once, between the two rounds. */
async function tryPairs (pairs: readonly Pair[]): Promise<Array<[string, string]>> {
  return await World.run({ nodes: 1, partitions: pairs.map(() => 1) }, async world => await cellsOf(world, pairs))
}

async function cellsOf (world: World, pairs: readonly Pair[]): Promise<Array<[string, string]>> {
  const forEach = async <T>(work: (pair: Pair, stream: number) => Promise<T>): Promise<T[]> =>
    await inParallel(
      [...pairs.entries()],
      CONCURRENCY,
      async ([stream, pair]) =>
        await work(pair, stream).catch((err: unknown) => {
          throw new Error(`${pair.join(', then ')} failed`, { cause: err })
        })
    )
  const use = async (feature: string, stream: number, depth: Depth): Promise<string> => {
    await world.write(stream, ['trim', 'archive'].includes(feature) ? SEGMENT_RECORDS : 4)
    const refusal = feature === 'restore'
      ? undefined
      : await world.perform({ ...FEATURES[feature]!, stream }, depth)

    return refusal == null ? 'works' : `refused: ${refusal.label}`
  }

  await forEach(async ([first], stream) => expect(await use(first, stream, 'records')).to.equal('works'))
  if (pairs[0]!.includes('restore')) {
    await world.perform(FEATURES.restore!)
  }

  return await forEach(async (pair, stream) => {
    const cell = await use(pair[1], stream, 'all')
    await world.finish([world.models[stream]!])
    return [pair.join(), cell]
  })
}

describe('the pairs of features', () => {
  it('work together or are refused, as their table says', async () => {
    const cells = new Map([
      ...await tryPairs(PAIRS.filter(pair => !pair.includes('restore'))),
      ...await tryPairs(PAIRS.filter(pair => pair.includes('restore')))
    ])

    const table = [
      ['first, then', ...NAMES],
      ['first', ...NAMES].map(() => '---'),
      ...NAMES.map(first => [`**${first}**`, ...NAMES.map(second => cells.get(`${first},${second}`) ?? '')])
    ].map(row => `| ${row.join(' | ')} |`.replaceAll('  ', ' ')).join('\n')
    expect(await readFile(PAGE, 'utf8'), `the page must have this table:\n${table}\n`).to.contain(table)
  })
})
