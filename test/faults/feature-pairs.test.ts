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
  selectors: { op: 'decide', key: 1 },
  compaction: { op: 'compact' },
  transaction: { op: 'transaction', key: 0, count: 3, isAlone: true },
  ids: { op: 'deliver', key: 0, count: 6 },
  signatures: { op: 'sign', key: 0, count: 6 },
  HTTP: { op: 'post', key: 0, count: 4 },
  'small streams': { op: 'chat', key: 0, count: 4 },
  group: { op: 'group' },
  'share group': { op: 'shareGroup', isPartial: true },
  pipeline: { op: 'pipeline' },
  trim: { op: 'trim', share: 1 },
  archive: { op: 'archive' },
  erasure: { op: 'erase', share: 0.5 },
  lock: { op: 'lock' },
  restore: { op: 'restore', archive: true },
  // most streams move to other cells, and half of them move again with their sealed segments
  cells: { op: 'cells', counts: [4, 2] }
}
/** These concern all streams, so they happen once, between the two rounds. */
const OF_CLUSTER = ['restore', 'cells']
const NAMES = Object.keys(FEATURES)
/** they mostly wait for the nodes' jobs */
const CONCURRENCY = 12
/** these fill a segment, which a trim and the archive need */
const SEGMENT_RECORDS = 16

type Pair = readonly [first: string, second: string]

const PAIRS = NAMES.flatMap(first => NAMES.filter(second => second !== first).map((second): Pair => [first, second]))

function ofCluster (pair: Pair): string[] {
  return pair.filter(feature => OF_CLUSTER.includes(feature))
}

/** Returns the outcome of each pair. All pairs must have the same features of `OF_CLUSTER`, in the same order. */
async function tryPairs (pairs: readonly Pair[]): Promise<Array<[string, string]>> {
  const hasStandby = pairs[0]!.includes('restore')

  return await World.run(
    { nodes: 1, hasStandby, partitions: pairs.map(() => 1) },
    async world => await outcomesOf(world, pairs)
  )
}

async function outcomesOf (world: World, pairs: readonly Pair[]): Promise<Array<[string, string]>> {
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
    const refusal = OF_CLUSTER.includes(feature)
      ? undefined
      : await world.perform({ ...FEATURES[feature]!, stream }, depth)

    return refusal == null ? 'works' : `refused: ${refusal.label}`
  }

  await forEach(async ([first], stream) => expect(await use(first, stream, 'records')).to.equal('works'))
  for (const feature of ofCluster(pairs[0]!)) {
    await world.perform(FEATURES[feature]!)
  }

  return await forEach(async (pair, stream) => {
    const outcome = await use(pair[1], stream, 'all')
    await world.finish([world.models[stream]!])
    return [pair.join(), outcome]
  })
}

/** Returns the outcomes in the page's table, by pair. */
async function documentedOutcomes (): Promise<Map<string, string>> {
  const lines = (await readFile(PAGE, 'utf8')).split('\n').filter(line => /^\| (first, then|\*\*)/.test(line))
  const [[, ...columns] = [], ...rows] = lines.map(line =>
    line.replaceAll('*', '').split('|').slice(1, -1).map(cell => cell.trim())
  )
  const cells = rows.flatMap(([first, ...outcomes]) =>
    outcomes.map((outcome, index) => [`${first},${columns[index]}`, outcome] as const)
  )

  return new Map(cells.filter(([, outcome]) => outcome !== ''))
}

/** Returns a name that is the same for the pairs that share a cluster. */
function clusterNameOf (pair: Pair): string {
  const features = ofCluster(pair)

  return features.length === 0 ? `after ${pair[0]}` : `with ${features.join(' and then ')}`
}

describe('the pairs of features', () => {
  it('are all in their table', async () => {
    expect([...(await documentedOutcomes()).keys()]).to.deep.equal(PAIRS.map(pair => pair.join()))
  })

  for (const [name, pairs] of Map.groupBy(PAIRS, clusterNameOf)) {
    it(`work or are refused as their table says, ${name}`, async () => {
      const documented = await documentedOutcomes()

      expect(await tryPairs(pairs)).to.deep.equal(pairs.map(pair => [pair.join(), documented.get(pair.join())]))
    })
  }
})
