import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdtemp, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as delay } from 'node:timers/promises'
import { startTestnet } from '../../../src/cli/testnet/testnet.js'
import { connect } from '../../../src/api/connect.js'
import { WRITERS_MS } from '../../../src/protocols/wire/admission.js'
import { SELF } from '../harness/figure.js'
import { Member } from '../harness/member.js'
import { CpuMeter } from '../harness/processes.js'
import { inRounds, LATENCY_WARM_UP_SECONDS } from '../harness/rounds.js'
import { percentile } from '../harness/statistics.js'
import { warmUp } from '../harness/warm-up.js'
import { catenary, runningTestnet } from '../peers/catenary.js'
import { isInstalled, PYTHON_SCRIPT, pythonWithKafka, runPython } from '../peers/python-client.js'
import type { Testnet } from '../../../src/cli/testnet/testnet.js'
import type { NodeReport } from '../../../src/api/surface.js'
import type { BenchCase, BenchContext } from '../harness/case.js'
import type { Figure } from '../harness/figure.js'

const COPIES = 3
const KCAT = `${SELF}, librdkafka`
const WITH_GATEWAY = `${SELF} with --kafka`
const WITHOUT_GATEWAY = `${SELF} without --kafka`
/** by size of the records: how many, and the goals for reading and writing as parts of the native client's rate */
const SIZES = [[100, 1_000_000, 0.8, 1], [1024, 100_000, 1, 1]] as const
const QUICK_SHARE = 0.1
const IDLE_CONSUMERS = 1_000
const IDLE_CONSUMERS_QUICK = 50
/** until the consumers have been idle for a while */
const IDLE_SETTLE_MS = 20_000
const IDLE_MS = 10_000
/** a read is short and varies by a third, so a difference of 2 % only shows in many of them */
const READS_PER_RUN = 15
const KILLS = 3
const OPENED_EVERY_MS = 200
const OPENED_MS_MAX = 120_000
/** of an idempotent producer: its master is killed in the middle */
const COUNT_SECONDS = 5
/**
 * kcat gets the native writer's limit of unacknowledged bytes. With its own, it would first copy the whole file into
 * new memory, while the native client sends the same record each time
 */
const PRODUCER = ['-X', 'linger.ms=5', '-X', `queue.buffering.max.kbytes=${8 * 1024}`]

export const librdkafka: BenchCase = {
  name: 'librdkafka',
  summary: 'records written and read by librdkafka, compared with the native client',

  async run (context) {
    const { report, fleet } = context
    const python = await pythonWithKafka()
    if (python == null || !await isInstalled('kcat', ['-V'])) {
      report.note('librdkafka is left out, because kcat or python3-confluent-kafka is not installed')
      return
    }
    const [plain] = await fleet.need({ copies: COPIES, load: 'append', peers: false })
    const data = await mkdtemp(join(tmpdir(), 'catenary-bench-'))
    const testnet = await startTestnet({ nodes: COPIES, data, kafka: true })
    const member = new Member(
      catenary,
      { suffix: '', options: { wholeFrames: false } },
      COPIES,
      runningTestnet(testnet)
    )
    try {
      report.note(await warmUp(member))
      // first, while both clusters have the same amount of data
      await besideNoGateway(context, plain!, member)
      await besideNative(context, member, testnet, data)
      await oneInFlight(context, member, testnet, python)
      // before the kills: a node that was just restarted is busy, which would count as the CPU time without consumers
      await idleConsumers(context, testnet, python)
      await kills(context, testnet, python)
    } finally {
      await member.leave()
      await testnet.stop()
      await rm(data, { recursive: true, force: true })
    }
  }
}

/** Writes and reads the same records with kcat and with the native client, in turns. */
async function besideNative (
  { quick, runs, seconds, report }: BenchContext,
  member: Member,
  testnet: Testnet,
  data: string
): Promise<void> {
  const common = { case: 'librdkafka', unit: 'records/s' }
  const [client] = await member.clients(1)
  const kcat = async (args: readonly string[]): Promise<number> => await timed(testnet, args)

  for (const [size, most, readGoal, writeGoal] of SIZES) {
    const count = most * (quick ? QUICK_SHARE : 1)
    const [lines, line] = [join(data, 'lines'), join(data, 'line')]
    await writeFile(line, `${'x'.repeat(size)}\n`)
    await writeFile(lines, `${'x'.repeat(size)}\n`.repeat(count))
    const read = { topic: member.newTopic(), records: count }
    await client!.run('create', { topic: read.topic, copies: COPIES, keys: 0 })
    for (let written = 0; written < count;) {
      written += (await client!.run('append', { ...read, size, ack: 'quorum', seconds })).records
    }
    const shortest = { write: Infinity, read: Infinity }
    /** Returns the rate without the time that kcat needs to start and end, which a run with a single record shows. */
    const rateOf = async (kind: keyof typeof shortest, one: string[], all: string[]): Promise<number> => {
      // a start sometimes takes half a second longer
      shortest[kind] = Math.min(shortest[kind], await kcat(one))
      return (count - 1) / (await kcat(all) - shortest[kind])
    }
    const write = async (): Promise<number> => {
      const topic = member.newTopic()
      await client!.run('create', { topic, copies: COPIES, keys: 0 })
      const producer = ['-P', '-t', topic, ...PRODUCER, '-l']
      return await rateOf('write', [...producer, line], [...producer, lines])
    }
    const consume = async (): Promise<number> => {
      const consumer = ['-C', '-t', read.topic, '-q', '-o', 'beginning', '-c']
      return await rateOf('read', [...consumer, '1'], [...consumer, `${count}`])
    }
    const writeNative = async (): Promise<number> => {
      const topic = member.newTopic()
      await client!.run('create', { topic, copies: COPIES, keys: 0 })
      const { records, seconds: taken } = await client!.run('append', { topic, size, ack: 'quorum', seconds })
      return records / taken
    }
    const readNative = async (): Promise<number> => {
      // This read follows a write, and a node slows down long reads for as long as it counts as having writers.
      await delay(WRITERS_MS)
      const result = await client!.run('read', read)
      return result.records / result.seconds
    }
    const rates = await inRounds([writeNative, write, readNative, consume], { runs, seconds }, async run => await run())
    const setting = `${COPIES} copies, quorum, sync, ${size} B`
    report.add(
      { ...common, setting: `write, ${setting}`, subject: SELF, runs: rates[0]! },
      {
        ...common,
        setting: `write, ${setting}`,
        subject: KCAT,
        runs: rates[1]!,
        goals: [{ atLeast: writeGoal, of: { subject: SELF } }]
      },
      { ...common, setting: `read, ${setting}`, subject: SELF, runs: rates[2]! },
      {
        ...common,
        setting: `read, ${setting}`,
        subject: KCAT,
        runs: rates[3]!,
        goals: [{ atLeast: readGoal, of: { subject: SELF } }]
      }
    )
  }
}

async function oneInFlight (
  { runs, seconds, quick, report }: BenchContext,
  member: Member,
  testnet: Testnet,
  python: string
): Promise<void> {
  const { client, topic } = await member.makeTopic({ copies: COPIES, keys: 0 })
  const times = await inRounds(
    [
      async (seconds: number) => await client.run('oneInFlight', { topic, size: 100, ack: 'quorum', seconds }),
      async (seconds: number) =>
        JSON.parse(await runPython(python, 'one', testnet, topic, seconds)) as readonly number[]
    ],
    { runs, seconds: seconds / 2, warmUpSeconds: quick ? undefined : LATENCY_WARM_UP_SECONDS },
    async (run, seconds) => await run(seconds)
  )
  const figure = (subject: string, each: ReadonlyArray<readonly number[]>): Figure => ({
    case: 'librdkafka',
    setting: `${COPIES} copies, quorum, sync, 100 B, 1 in flight`,
    subject,
    unit: 'ms, p50',
    runs: each.map(some => percentile(some, 0.5))
  })
  report.add(figure(SELF, times[0]!), {
    ...figure(KCAT, times[1]!),
    goals: [{ atMost: 1.3, of: { subject: SELF } }]
  })
}

/** Measures the native client at nodes that serve Kafka clients, too, of which there are none. */
async function besideNoGateway ({ runs, seconds, report }: BenchContext, plain: Member, member: Member): Promise<void> {
  const subjects = [plain, member]
  const topics = new Map<Member, { readonly topic: string, readonly records: number }>()
  const written = await inRounds(subjects, { runs, seconds }, async (subject, seconds) => {
    const { client, topic } = await subject.makeTopic({ copies: COPIES })
    const result = await client.run('append', { topic, size: 100, ack: 'quorum', seconds })
    topics.set(subject, { topic, records: result.records })
    return result.records / result.seconds
  })
  const read = await inRounds(subjects, { runs: runs * READS_PER_RUN, seconds }, async subject => {
    const [client] = await subject.clients(1)
    const result = await client!.run('read', topics.get(subject)!)
    return result.records / result.seconds
  })
  for (const [what, rates] of [['append', written], ['read', read]] as const) {
    const common = { case: 'librdkafka', setting: `${what}, 100 B, no Kafka client`, unit: 'records/s' }
    report.add(
      { ...common, subject: WITHOUT_GATEWAY, isReference: true, runs: rates[0]! },
      {
        ...common,
        subject: WITH_GATEWAY,
        runs: rates[1]!,
        goals: [{ atLeast: 0.98, of: { subject: WITHOUT_GATEWAY } }]
      }
    )
  }
}

async function idleConsumers ({ quick, report }: BenchContext, testnet: Testnet, python: string): Promise<void> {
  const consumers = quick ? IDLE_CONSUMERS_QUICK : IDLE_CONSUMERS
  const client = await connect({ cluster: testnet.cluster, peers: testnet.peers })
  await (await client.createStream('idle', { content: 'records', replication: COPIES })).append({ value: 'x' })
  await client.close()
  const used = async (): Promise<number> => {
    const meter = await CpuMeter.start(runningTestnet(testnet).processes)
    await delay(IDLE_MS)
    return [...(await meter.stop()).values()].reduce((sum, seconds) => sum + seconds, 0) * 1000 / IDLE_MS * 100
  }
  const usedBefore = await used()
  const child = spawn(python, [PYTHON_SCRIPT, 'idle', testnet.kafkaServers.join(), 'idle', `${consumers}`], {
    stdio: ['pipe', 'pipe', 'ignore']
  })
  const exited = once(child, 'exit')
  try {
    await Promise.race([once(child.stdout, 'data'), exited.then(() => Promise.reject(new Error('consumers ended')))])
    await delay(IDLE_SETTLE_MS)
    report.add({
      case: 'librdkafka',
      setting: `${consumers.toLocaleString('en')} idle consumers of one topic`,
      subject: KCAT,
      unit: '% of a core more than without, all nodes',
      runs: [await used() - usedBefore],
      goals: [{ atMost: 5 }]
    })
  } finally {
    child.kill('SIGKILL')
    await exited
  }
}

/** Kills a topic's master under an idempotent producer, and checks that each record is stored once and in order. */
async function kills ({ quick, report }: BenchContext, testnet: Testnet, python: string): Promise<void> {
  const client = await connect({ cluster: testnet.cluster, peers: testnet.peers })
  const pauses: number[] = []
  try {
    for (let kill = 1; kill <= (quick ? 1 : KILLS); kill++) {
      const stream = await client.createStream(`counted-${kill}`, { content: 'records', replication: COPIES })
      const counting = runPython(python, 'count', testnet, `counted-${kill}`, COUNT_SECONDS)
      await delay(COUNT_SECONDS * 1000 / 2)
      const masters = (await client.status()).filter(({ status }) =>
        status?.shards.some(shard => shard.stream === stream.id && shard.role === 'master')
      )
      const master = testnet.nodes.find(({ peerId }) => peerId === masters[0]?.peerId)!
      await master.kill('SIGKILL')
      const { written, longestMs } = JSON.parse(await counting) as { written: number, longestMs: number }
      pauses.push(longestMs)
      let next = 0
      for await (const block of stream.stream()) {
        if (Buffer.from(block.record().value!).toString() !== String(next++)) {
          report.fail(`librdkafka: record ${next - 1} is missing or duplicated after a master was killed`)
          break
        }
      }
      if (next !== written) {
        report.fail(`librdkafka: ${written} records were acknowledged, and there are ${next}`)
      }
      await master.restart()
      // a kill while this node still verifies its open segments would be a second failure
      const signal = AbortSignal.timeout(OPENED_MS_MAX)
      while (
        openShards((await client.status()).find(({ peerId }) => peerId === master.peerId)) < openShards(masters[0])
      ) {
        await delay(OPENED_EVERY_MS, undefined, { signal })
      }
    }
  } finally {
    await client.close()
  }
  const common = { case: 'librdkafka', setting: 'master killed, idempotent producer', subject: KCAT }
  report.add(
    { ...common, unit: 'ms without an ack', runs: pauses },
    { ...common, unit: 'ms without an ack, max', runs: [Math.max(...pauses)], goals: [{ atMost: 1_000 }] }
  )
}

function openShards (report: NodeReport | undefined): number {
  return report?.status?.shards.filter(({ state }) => state === 'opened').length ?? 0
}

/** Runs kcat. Resolves with the seconds that it took. */
async function timed (testnet: Testnet, args: readonly string[]): Promise<number> {
  const startedMs = performance.now()
  const child = spawn('kcat', ['-b', testnet.kafkaServers.join(), ...args], { stdio: ['ignore', 'ignore', 'inherit'] })
  const [code] = await once(child, 'exit') as [number | null]
  if (code !== 0) {
    throw new Error(`kcat ${args.join(' ')} ended with status ${code}`)
  }

  return (performance.now() - startedMs) / 1000
}
