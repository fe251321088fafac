import { setTimeout as delay } from 'node:timers/promises'
import { CpuMeter, memoryOf } from '../harness/processes.js'
import { Java } from '../kafka/java.js'
import { CATENARY, KAFKA, SAFE_KAFKA } from '../kafka/systems.js'
import { withKafkaTools } from '../kafka/tools.js'
import { isInstalled } from '../peers/server-process.js'
import type { BenchCase } from '../harness/case.js'
import type { System } from '../kafka/systems.js'
import type { KafkaTools, Topic, Writes } from '../kafka/tools.js'

const QUICK_SHARE = 0.05
/** until the servers have been idle for a while */
const IDLE_SETTLE_MS = 15_000
/** In a shorter time, one full garbage collection could decide the figure. */
const IDLE_MS = 30_000
/** A shorter read would mostly measure the compilers. */
const READ_MS = 30_000
/** until the producer has started, and its first quarter of records has passed */
const KILL_AFTER_MS = 8_000

/** The size of the batches matters more than that of the records, so the rows with larger records share it. */
const BULK_BATCH_BYTES = 256 * 1024

const SMALL = { partitions: 6, size: 100 }
const STEADY = { size: 100, records: 100_000, rate: 5_000, hasKeys: true }

/** What a row works with: a cluster, its own topic, and the share of the records to use. */
interface Run {
  readonly tools: KafkaTools
  readonly topic: string
  readonly share: number
}

interface Measured {
  readonly value: number
  /** of the servers, in seconds per million records */
  readonly cpu?: ReadonlyMap<string, number>
}

interface Row {
  readonly setting: string
  readonly unit: string
  measure(run: Run): Promise<Measured>
}

/**
 * They run in this order on one cluster. The first four are those of "Benchmarking Apache Kafka: 2 Million Writes Per
 * Second" (LinkedIn, 2014).
 */
const ROWS: readonly Row[] = [
  rate('100 B, one copy', { ...SMALL, replicas: 1, acks: '1', records: 4_000_000 }),
  rate('100 B, acks=1', { ...SMALL, acks: '1', records: 3_000_000 }),
  rate('100 B', { ...SMALL, records: 3_000_000 }),
  { setting: 'read 100 B', unit: 'records/s', measure: read },
  rate('1 KiB', { partitions: 6, size: 1024, records: 300_000, batch: BULK_BATCH_BYTES }),
  rate('16 KiB', { partitions: 6, size: 16_384, records: 25_000, batch: BULK_BATCH_BYTES }),
  {
    setting: 'from producer to consumer, one record at a time',
    unit: 'ms, mean',
    async measure ({ tools, topic, share }) {
      await tools.create(topic, { partitions: 1 })
      return { value: await tools.roundTrips(topic, 3_000 * share) }
    }
  },
  latency('5,000 keyed records/s on 6 partitions', { ...STEADY, partitions: 6 }),
  rate('100 B, keyed, 100 partitions', { partitions: 100, size: 100, records: 1_000_000, hasKeys: true }),
  latency('5,000 keyed records/s on 100 partitions', { ...STEADY, partitions: 100 }),
  rate('up to 5,000 keyed records/s on 1,000 partitions', { ...STEADY, partitions: 1000, records: 60_000 }),
  { setting: 'idle, with about 1,200 partitions', unit: 'cores', measure: idleCores },
  { setting: 'memory per server', unit: 'MiB', measure: memoryPerServer },
  { setting: 'a server is killed', unit: 'ms, slowest acknowledgement', measure: failOver }
]

export const kafka: BenchCase = {
  name: 'kafka',
  summary: "Kafka's own load tools, against Apache Kafka and against Catenary",
  onlyByName: true,

  async run ({ quick, runs, report, fleet }) {
    if (!await isInstalled('javac') || !await isInstalled('mvn')) {
      report.note('kafka is left out, because a JDK or Maven is not installed')
      return
    }
    await fleet.stop()
    const java = await Java.withKafka()
    const results = new Map([KAFKA, SAFE_KAFKA, CATENARY].map(system => [system, [] as Measured[][]]))
    for (let run = 1; run <= runs; run++) {
      // The flushing Kafka is the slowest, so it runs only once.
      for (const system of run < runs ? [KAFKA, CATENARY] : [KAFKA, CATENARY, SAFE_KAFKA]) {
        const measured = await measureAll(system, java, quick ? QUICK_SHARE : 1, text => {
          report.progress(`kafka: run ${run} of ${runs}: ${system.name}: ${text}`)
        })
        results.get(system)!.push(measured)
      }
    }

    ROWS.forEach(({ setting, unit }, row) => {
      for (const [system, measured] of results) {
        const cpu = measured.flatMap(run => run[row]!.cpu ?? [])
        report.add({
          case: 'kafka',
          setting,
          subject: system.name,
          unit,
          runs: measured.map(run => run[row]!.value),
          cpu: cpu.length === 0 ? undefined : cpu,
          isReference: system === KAFKA
        })
      }
    })
  }
}

/** Measures all rows on a new cluster. */
async function measureAll (
  system: System,
  java: Java,
  share: number,
  progress: (text: string) => void
): Promise<Measured[]> {
  return await withKafkaTools(system, java, async tools => {
    progress('warming up')
    await warmUp(system, tools, share)
    const measured = []
    for (const [index, row] of ROWS.entries()) {
      const result = await row.measure({ tools, topic: topicOf(index), share })
      progress(`${row.setting}: ${Number(result.value.toPrecision(4))} ${row.unit}`)
      measured.push(result)
    }
    return measured
  })
}

/** Both runtimes compile hot code while they run, and the JVM needs minutes for that on two cores. */
async function warmUp ({ isSlowToFlush }: System, tools: KafkaTools, share: number): Promise<void> {
  const loads = [
    isSlowToFlush === true ? { ...SMALL, records: 3_000_000 } : { ...SMALL, records: 4_000_000, batch: 4096 },
    { ...STEADY, partitions: 6, records: 150_000 },
    { partitions: 6, size: 1024, records: 100_000, batch: BULK_BATCH_BYTES }
  ]
  for (const [index, load] of loads.entries()) {
    await write({ tools, topic: `warm-up-${index}`, share }, load, 'perSecond')
  }
  await tools.read('warm-up-0', loads[0]!.records * share)
}

function topicOf (row: number): string {
  return `row-${row}`
}

function rate (setting: string, load: Topic & Writes): Row {
  return { setting, unit: 'records/s', measure: async run => await write(run, load, 'perSecond') }
}

function latency (setting: string, load: Topic & Writes): Row {
  return { setting, unit: 'ms, median', measure: async run => await write(run, load, 'medianMs') }
}

async function write (
  { tools, topic, share }: Run,
  load: Topic & Writes,
  figure: 'perSecond' | 'medianMs'
): Promise<Measured> {
  await tools.create(topic, load)

  return await withCpu(tools, async () => {
    const records = load.records * share
    const written = await tools.write(topic, { ...load, records })
    return { value: written[figure], records }
  })
}

/** Reads the records of the row "100 B". */
async function read ({ tools, share }: Run): Promise<Measured> {
  return await withCpu(tools, async () => {
    const { perSecond, records } = await tools.read(topicOf(2), 3_000_000 * share, READ_MS * share)
    return { value: perSecond, records }
  })
}

async function withCpu (
  { servers }: KafkaTools,
  measure: () => Promise<{ value: number, records: number }>
): Promise<Measured> {
  const meter = await CpuMeter.start(servers.processes)
  const { value, records } = await measure()

  return { value, cpu: new Map([...await meter.stop()].map(([name, seconds]) => [name, seconds / records * 1e6])) }
}

async function idleCores ({ tools: { servers }, share }: Run): Promise<Measured> {
  const idleMs = IDLE_MS * share
  await delay(IDLE_SETTLE_MS)
  const meter = await CpuMeter.start(servers.processes)
  await delay(idleMs)

  return { value: [...(await meter.stop()).values()].reduce((sum, seconds) => sum + seconds) / idleMs * 1000 }
}

/** Mapped files are left out, because they are page cache. */
async function memoryPerServer ({ tools: { servers: { processes } } }: Run): Promise<Measured> {
  const uses = await Promise.all(processes.map(async ({ pid }) => await memoryOf(pid)))

  return { value: uses.reduce((sum, { anonymousBytes }) => sum + anonymousBytes, 0) / uses.length / 2 ** 20 }
}

async function failOver ({ tools }: Run): Promise<Measured> {
  const [{ slowestMs }] = await Promise.all([
    tools.write('warm-up-1', { size: 100, records: 3_000, rate: 200, hasKeys: true }),
    delay(KILL_AFTER_MS).then(async () => {
      await tools.servers.killOne()
    })
  ])

  return { value: slowestMs }
}
