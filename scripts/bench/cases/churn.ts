/** How soon a node that joins has its first segment, and what writers notice of a node that drains. */
import { mkdir, mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as delay } from 'node:timers/promises'
import { NodeProcess } from '../../../src/cli/node-process.js'
import { startTestnet } from '../../../src/cli/testnet.js'
import { connect } from '../../../src/connect.js'
import { loadKey, OPERATOR_KEY_FILE } from '../../../src/transport/keys.js'
import { untilTaken } from '../../nemesis/under-load.js'
import { SELF } from '../harness/figure.js'
import type { Client, Stream } from '../../../src/client/index.js'
import type { BenchCase } from '../harness/case.js'

/** small, so that segments are sealed and opened all the time */
const SEGMENT_BYTES = 1024 * 1024
const BLOCK_BYTES = 1_000
/** appends on their way at a time */
const IN_FLIGHT = 16
const CALM_MS = 5_000
const LOOK_EVERY_MS = 20

export const churn: BenchCase = {
  name: 'churn',
  summary: 'time until a node that joins has a segment, and what a drain costs writers',
  onlyByName: true,

  async run ({ runs, report }) {
    const data = await mkdtemp(join(tmpdir(), 'catenary-bench-'))
    // streams have three shards, so each joining node is needed
    const testnet = await startTestnet({ nodes: 2, data })
    const operator = await connect({ peers: testnet.peers, privateKey: await loadKey(join(data, OPERATOR_KEY_FILE)) })
    const nodes: NodeProcess[] = []
    try {
      const stream = await operator.createStream('churn', { replication: 3, segmentBytes: SEGMENT_BYTES })
      const load = new Load(stream)
      const times = { join: [] as number[], calm: [] as number[], drain: [] as number[], took: [] as number[] }
      for (let run = 0; run <= runs; run++) {
        const [first, firstMs] = await joined(operator, data, nodes, stream)
        const [second] = await joined(operator, data, nodes)
        load.take()
        await delay(CALM_MS)
        const calm = load.take()
        const startedMs = performance.now()
        await leave(operator, first, nodes)
        const [during, tookMs] = [load.take(), performance.now() - startedMs]
        await leave(operator, second, nodes)
        if (run > 0) {
          times.join.push(firstMs)
          times.calm.push(p99(calm))
          times.drain.push(p99(during))
          times.took.push(tookMs)
        }
      }
      await load.stop()
      const figure = { case: 'churn', subject: SELF, unit: 'ms' }
      report.add({
        ...figure,
        setting: 'a node that joins has a segment',
        runs: times.join,
        note: 'at most 10,000 wanted'
      })
      report.add({ ...figure, setting: 'an append, 99 % of them', runs: times.calm })
      report.add({
        ...figure,
        setting: 'the same while a node drains',
        runs: times.drain,
        note: 'at most twice as long wanted'
      })
      report.add({ ...figure, setting: 'from a drain to the removal', runs: times.took })
    } finally {
      await operator.close().catch(() => {/* what it wrote may have been on its way */})
      await Promise.all(nodes.map(async node => {
        await node.stop()
      }))
      await testnet.stop()
      await rm(data, { recursive: true, force: true })
    }
  }
}

/** Appends continuously with a fixed concurrency, and records how long each append took. */
class Load {
  readonly #stream: Stream
  readonly #running: Promise<unknown>
  #isStopping = false
  #times: number[] = []

  constructor (stream: Stream) {
    this.#stream = stream
    this.#running = Promise.all(Array.from({ length: IN_FLIGHT }, async () => {
      await this.#run()
    }))
    this.#running.catch(() => {/* `stop` throws it */})
  }

  /** What appends took since the last call, ms. */
  take (): number[] {
    const times = this.#times
    this.#times = []

    return times
  }

  async stop (): Promise<void> {
    this.#isStopping = true
    await this.#running
  }

  async #run (): Promise<void> {
    while (!this.#isStopping) {
      const startedMs = performance.now()
      await this.#stream.append(Buffer.alloc(BLOCK_BYTES))
      this.#times.push(performance.now() - startedMs)
    }
  }
}

/**
 * A node that joins, and how long that took it from its start: until it has an open shard of the stream, if one is
 * given.
 */
async function joined (
  operator: Client,
  data: string,
  nodes: NodeProcess[],
  stream?: Stream
): Promise<[NodeProcess, number]> {
  const folder = join(data, `joined-${Math.random().toString(36).slice(2)}`)
  await mkdir(folder)
  const node = new NodeProcess('a newcomer', {
    data: folder,
    first: ['--join', await operator.cluster.ticket()],
    logFile: `${folder}.log`
  })
  nodes.push(node)
  const startedMs = performance.now()
  await node.start()
  while (
    stream != null &&
    !(await operator.status()).some(({ peerId, status }) =>
      peerId === node.peerId &&
      status?.shards.some(shard => shard.stream === stream.id && shard.state === 'opened') === true
    )
  ) {
    await delay(LOOK_EVERY_MS)
  }

  return [node, performance.now() - startedMs]
}

async function leave (operator: Client, node: NodeProcess, nodes: NodeProcess[]): Promise<void> {
  await operator.cluster.drain(node.peerId)
  await untilTaken('removing a node', async () => {
    await operator.cluster.remove(node.peerId)
  }, new AbortController().signal)
  await node.exited
  nodes.splice(nodes.indexOf(node), 1)
}

function p99 (times: readonly number[]): number {
  return [...times].sort((a, b) => a - b)[Math.ceil(times.length * 0.99) - 1] ?? 0
}
