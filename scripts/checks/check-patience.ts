/**
 * Checks both sides of the nodes' patience: a master that is killed or frozen on a calm cluster is replaced quickly,
 * and none is replaced while five busy nodes create thousands of streams. It needs the right to create cgroups.
 *
 *   npm run check -- patience [ROW ...]
 */
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { percentile } from '../bench/harness/statistics.js'
import { scriptArguments } from '../script-arguments.js'
import { connectTo } from './overload/floods.js'
import { LimitedCluster } from './overload/limited-cluster.js'
import { build, chosenRows, describeRows, onInterrupt } from './overload/rows.js'
import type { Client, Stream } from '../../src/api/index.js'

const ROUNDS = 5
const CALM_PARTITIONS = 30
/** how long a cluster is left alone before it counts as calm, in ms */
const CALM_MS = 10_000
/** the many streams are the partitions of a few, and then some are created one by one */
const [MANY, AT_ONCE, MORE, CREATORS] = [7_000, 500, 200, 8]
const SMALL = { segmentBytes: 64 * 1024 }

const ROWS: Readonly<Record<string, () => Promise<string>>> = {
  kill: async () => await pauses('SIGKILL'),
  freeze: async () => await pauses('SIGSTOP'),
  streams: async () => await withCluster(5, manyStreams)
}

const options = scriptArguments(
  describeRows(ROWS),
  cli => cli.positional('rows', { array: true, default: [], describe: 'the rows to measure' })
)
const rows = chosenRows(ROWS, options.rows)

let cleanUp = async (): Promise<void> => {}
onInterrupt(async () => await cleanUp())
for (const row of rows) {
  console.log(`${row}: ${await ROWS[row]!()}`)
}

async function withCluster<T> (
  nodes: number,
  use: (cluster: LimitedCluster, client: Client) => Promise<T>
): Promise<T> {
  const folder = await mkdtemp(join(tmpdir(), 'catenary-patience-'))
  const cluster = new LimitedCluster(folder, nodes)
  let client: Client | undefined
  cleanUp = async () => {
    await client?.close({ timeoutMs: 0 }).catch(() => {/* the row has ended */})
    await cluster.stop('SIGKILL')
    await rm(folder, { recursive: true, force: true })
  }
  try {
    await cluster.start(build, [])
    client = await connectTo({ build, peers: cluster.peers, brokers: [] })
    return await use(cluster, client)
  } finally {
    await cleanUp()
  }
}

/** Measures how long it takes after a node's failure until every partition has accepted an append. */
async function pauses (signal: NodeJS.Signals): Promise<string> {
  const pausesMs: number[] = []
  while (pausesMs.length < ROUNDS) {
    pausesMs.push(
      await withCluster(3, async (cluster, client) => {
        const stream = await client.createStream('calm', { content: 'bytes', partitions: CALM_PARTITIONS, ...SMALL })
        await appendToAll(stream)
        await sleep(CALM_MS)
        await appendToAll(stream)
        const beganMs = performance.now()
        cluster.signal(0, signal)
        await appendToAll(stream)
        return Math.round(performance.now() - beganMs)
      })
    )
  }

  return `appends pause for ${percentile(pausesMs, 0.5)} ms, the median of ${pausesMs.join(', ')}`
}

async function manyStreams (cluster: LimitedCluster, client: Client): Promise<string> {
  // If the catalog's first master starts late, the other nodes have elected another one by now.
  const before = await cluster.events()
  const beganMs = performance.now()
  let failed = 0
  // on a busy machine, a call may miss its deadline
  const create = async (name: string, partitions: number): Promise<void> => {
    try {
      await (await client.createStream(name, { content: 'bytes', partitions, ...SMALL })).partitions.at(-1)!.append(
        'record'
      )
    } catch {
      failed++
    }
  }
  for (let count = AT_ONCE; count <= MANY; count += AT_ONCE) {
    await create(`many-${count}`, AT_ONCE)
    const { elections, reelections } = await cluster.events()
    const sinceStart = reelections - before.reelections
    console.error(`${elections - reelections} of ${count} streams have a master, ${sinceStart} elections`)
  }
  let more = 0
  await Promise.all(Array.from({ length: CREATORS }, async () => {
    while (more < MORE) {
      await create(`more-${more++}`, 1)
    }
  }))
  const after = await cluster.events()
  const streams = after.elections - after.reelections
  const elections = after.reelections - before.reelections
  process.exitCode = elections + after.lost === 0 ? process.exitCode : 1
  const seconds = Math.round((performance.now() - beganMs) / 1000)

  return `${streams} streams in ${seconds} s, with ${elections} elections, ${after.lost} lost connections ` +
    `and ${failed} failed calls`
}

async function appendToAll ({ partitions }: Stream): Promise<void> {
  await Promise.all(partitions.map(async partition => await partition.append('record')))
}
