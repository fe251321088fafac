import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { startTestnet } from '../../../src/cli/testnet/testnet.js'
import { connect } from '../../../src/api/connect.js'
import { ASSIGNORS } from '../../../src/features/kafka/groups/assignors.js'
import { TRANSACTION_STREAMS } from '../../../src/features/transactions/rules/coordinator-streams.js'
import { SELF } from '../harness/figure.js'
import { CpuMeter, memoryOf, untilIdle } from '../harness/processes.js'
import { inRounds, LATENCY_WARM_UP_SECONDS } from '../harness/rounds.js'
import { median } from '../harness/statistics.js'
import { runningTestnet } from '../peers/catenary.js'
import { pythonWithKafka, runPython } from '../peers/python-client.js'
import type { Testnet } from '../../../src/cli/testnet/testnet.js'
import type { Client } from '../../../src/api/surface.js'
import type { Partition } from '../../../src/features/kafka/groups/assignors.js'
import type { BenchCase, BenchContext } from '../harness/case.js'

const MIB = 1024 * 1024
const VALUE = Buffer.alloc(100)
const LARGE_VALUE = Buffer.alloc(16_300)
const MEMBERS = 1_000
const TOPICS = 100
const PARTITIONS = 100
const DEADLINE_MS = 300_000

interface Cluster {
  readonly testnet: Testnet
  readonly client: Client
  /** runs a command of `librdkafka.py`, and returns its output */
  readonly python: (command: string, topic: string, amount: number) => Promise<string>
}

export const transactions: BenchCase = {
  name: 'transactions',
  summary: 'the CPU time and latency of transactions against appends, and the time to assign partitions',
  onlyByName: true,

  async run (context) {
    await withCluster(context, async cluster => {
      await measureCpu(context, cluster)
      await measureLatency(context, cluster)
    })
    measureAssignors(context)
  }
}

export const staged: BenchCase = {
  name: 'staged',
  summary: "a coordinator's memory and load time with an open transaction of 1 GiB",
  onlyByName: true,

  async run (context) {
    await withCluster(context, async cluster => {
      await measureStaged(context, cluster)
    })
  }
}

async function withCluster ({ report }: BenchContext, measure: (cluster: Cluster) => Promise<void>): Promise<void> {
  const python = await pythonWithKafka()
  if (python == null) {
    report.note('transactions are left out, because python3-confluent-kafka is not installed')
    return
  }
  const data = await mkdtemp(join(tmpdir(), 'catenary-bench-'))
  const testnet = await startTestnet({ nodes: 3, data, kafka: true })
  try {
    await using client = await connect({ peers: testnet.peers, deadlineMs: DEADLINE_MS })
    await measure({
      testnet,
      client,
      python: async (command, topic, amount) => await runPython(python, command, testnet, topic, amount)
    })
  } finally {
    await testnet.stop()
    await rm(data, { recursive: true })
  }
}

async function measureCpu ({ runs, seconds, report }: BenchContext, cluster: Cluster): Promise<void> {
  const { testnet, client, python } = cluster
  const producers = ['idempotent', 'transactional']
  for (const topic of producers) {
    await client.createStream(topic, { content: 'records' })
  }
  const [plain, committed] = await inRounds(
    producers,
    { runs, seconds: 2 * seconds, warmUpSeconds: 2 * seconds },
    async (producer, seconds) => {
      const meter = await CpuMeter.start(runningTestnet(testnet).processes)
      const records = Number(await python(producer, producer, seconds))
      return [...(await meter.stop()).values()].reduce((sum, some) => sum + some) / records * 1e6
    }
  )
  const common = { case: 'transactions', subject: SELF, unit: 'CPU µs of all nodes per record' }
  const base = 'an idempotent producer, 100 B'
  report.add(
    { ...common, setting: base, runs: plain! },
    { ...common, setting: 'a commit every 100 ms', runs: committed! }
  )
}

async function measureLatency ({ runs, seconds, report }: BenchContext, { client, python }: Cluster): Promise<void> {
  const first = await client.createStream('first', { content: 'records' })
  const second = await client.createStream('second', { content: 'records' })
  const commit = async (): Promise<unknown> =>
    await client.transaction(tx => {
      tx.append(first, { value: VALUE })
      tx.append(second, { value: VALUE })
    })
  const [append, native, kafka] = await inRounds(
    [
      async (seconds: number) => await timesMs(seconds, async () => await first.append({ value: VALUE })),
      async (seconds: number) => await timesMs(seconds, commit),
      async (seconds: number) => JSON.parse(await python('offsets', first.name, seconds)) as number[]
    ],
    { runs, seconds, warmUpSeconds: LATENCY_WARM_UP_SECONDS },
    async (run, seconds) => median(await run(seconds))
  )
  const common = { case: 'transactions', subject: SELF, unit: 'ms, p50' }
  report.add(
    { ...common, setting: 'one append', runs: append! },
    { ...common, setting: 'a native transaction with two streams', runs: native! },
    { ...common, setting: 'a Kafka transaction with offsets', runs: kafka! }
  )
}

/** Assigns all partitions to a group whose last member has just joined. */
function measureAssignors ({ runs, report }: BenchContext): void {
  const topics = Array.from({ length: TOPICS }, (_, index) => ({ id: `topic-${index}`, partitions: PARTITIONS }))
  for (const [name, assign] of Object.entries(ASSIGNORS)) {
    const assignTo = (members: number, owned: readonly Partition[][]): Partition[][] =>
      assign(Array.from(
        { length: members },
        (_, index) => ({ id: `member-${index}`, topics, assigned: owned[index] ?? [], target: owned[index] ?? [] })
      ))
    const before = assignTo(MEMBERS - 1, [])
    report.add({
      case: 'transactions',
      subject: SELF,
      setting: `the ${name} assignor, ${MEMBERS} members and ${TOPICS * PARTITIONS} partitions`,
      unit: 'CPU ms',
      runs: Array.from({ length: runs }, () => {
        const began = process.cpuUsage()
        assignTo(MEMBERS, before)
        const { user, system } = process.cpuUsage(began)
        return (user + system) / 1000
      })
    })
  }
}

async function measureStaged ({ quick, report }: BenchContext, { testnet, client, python }: Cluster): Promise<void> {
  const mebibytes = quick ? 64 : 1_000
  const memory = async (): Promise<number[]> => {
    await untilIdle(runningTestnet(testnet).processes)
    return await Promise.all(testnet.nodes.map(async ({ pid }) => (await memoryOf(pid!)).anonymousBytes / MIB))
  }
  // first, so that the nodes have handled as much data before
  const plain = await client.createStream('plain', { content: 'records' })
  const writer = plain.writer()
  for (let bytes = 0; bytes < mebibytes * MIB; bytes += LARGE_VALUE.length) {
    if (!writer.write({ value: LARGE_VALUE })) {
      await writer.drained()
    }
  }
  await writer.close()
  const [verifyMs] = await timesMs(0, async () => await plain.verify())

  const before = await memory()
  await python('stage', plain.name, mebibytes)
  const after = await memory()
  const { stream } = (await client.listStreams()).find(({ name }) => TRANSACTION_STREAMS.includes(name))!
  const master = (await client.status()).find(({ status }) =>
    status?.shards.some(shard => shard.stream === stream && shard.role === 'master')
  )
  await testnet.nodes.find(({ peerId }) => peerId === master!.peerId)!.kill('SIGKILL')
  const [loadMs] = await timesMs(0, async () => {
    if ((await client.transactions.list()).length !== 1) {
      report.fail('staged: the new coordinator lacks the open transaction')
    }
  })

  const common = { case: 'staged', subject: SELF }
  report.add(
    {
      ...common,
      setting: `greatest growth of a node with ${mebibytes} MiB staged`,
      unit: 'MiB',
      runs: [Math.max(...after.map((size, node) => size - before[node]!))]
    },
    { ...common, setting: `verifying ${mebibytes} MiB`, unit: 'ms', runs: [verifyMs!] },
    { ...common, setting: 'until a new coordinator answers', unit: 'ms', runs: [loadMs!] }
  )
}

/** Repeats a call for so many seconds, at least once, and returns how long each took. */
async function timesMs (seconds: number, call: () => Promise<unknown>): Promise<number[]> {
  const times: number[] = []
  const endMs = performance.now() + seconds * 1000
  do {
    const beganMs = performance.now()
    await call()
    times.push(performance.now() - beganMs)
  } while (performance.now() < endMs)

  return times
}
