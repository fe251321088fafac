/**
 * Lets Kafka's clients read in one zone, all at the same time, while that zone's server is killed and later frozen.
 * Each client must continue elsewhere, return afterwards, and skip nothing. It needs Linux, a JDK, Maven, Go, Python
 * and kcat.
 *
 *   npm run check -- kafka followers [apache]    `apache` runs the same against Apache Kafka, for comparison
 */
import { execFileSync } from 'node:child_process'
import { join } from 'node:path'
import { setTimeout as delay } from 'node:timers/promises'
import { Java } from '../../bench/kafka/java.js'
import { withSystem, ZONED_CATENARY, ZONED_KAFKA, ZONES } from '../../bench/kafka/systems.js'
import { KafkaTools } from '../../bench/kafka/tools.js'
import { javaInZone } from '../../bench/zones/java-in-zone.js'
import { LineProgram } from '../../bench/zones/line-program.js'
import { SocketTraffic } from '../../bench/zones/socket-traffic.js'
import { pythonPackage, SCRIPTS } from '../kafka-logins/programs.js'
import type { Servers } from '../../bench/kafka/systems.js'

const PROGRAMS = join(SCRIPTS, 'kafka-followers')
const TOPIC = 'orders'
const PARTITIONS = [0, 1, 2]
/** the zone of the last server, which `Servers` can kill */
const ZONE = ZONES[2]
/** the limit of a step, in ms. With their default timeouts, some clients wait two minutes for a frozen server */
const STEP_MS_MAX = 180_000
const LOOK_EVERY_MS = 2_000
/** A client reads in its zone if it gets this part of its bytes from there. The rest are heartbeats and Metadata. */
const IN_ZONE_PART = 0.9
/** A record with a number this much above the last acknowledged one hasn't been sent yet. */
const UNSENT_RECORDS = 10

interface CheckedConsumer {
  readonly program: LineProgram
  readonly partitions: readonly number[]
  /** its row in the table of results */
  readonly row: Record<string, string | number>
}

function numbersOf (program: LineProgram, partition: number): number[] {
  return program.lines().filter(line => line.startsWith(`${partition} `)).map(line => Number(line.split(' ', 2)[1]))
}

function startConsumers (tools: KafkaTools, go: string): CheckedConsumer[] {
  const { bootstrap } = tools.servers
  const args = [bootstrap, TOPIC, ZONE]
  const kcat = ['kcat', '-CEuq', '-b', bootstrap, '-t', TOPIC, '-X', `client.rack=${ZONE}`, '-f', '%p %s\n']
  const python = { PYTHONPATH: pythonPackage('confluent-kafka', '2.17.0') }
  const programs = {
    Java: javaInZone(tools, 'consume', TOPIC, ZONE),
    'franz-go': new LineProgram([go, 'franz-go', ...args]),
    sarama: new LineProgram([go, 'sarama', ...args]),
    KafkaJS: new LineProgram([process.execPath, join(PROGRAMS, 'kafkajs.mjs'), ...args]),
    librdkafka: new LineProgram(['python3', join(PROGRAMS, 'librdkafka.py'), ...args], python)
  }

  return [
    ...Object.entries(programs).map(([client, program]) => ({ program, partitions: PARTITIONS, row: { client } })),
    // A consumer of one partition has no other partition whose errors make it request Metadata.
    ...PARTITIONS.map(partition => ({
      program: new LineProgram([...kcat, '-p', `${partition}`]),
      partitions: [partition],
      row: { client: `kcat, partition ${partition}` }
    }))
  ]
}

/**
 * Notes how long each consumer needs to get new records of all its partitions.
 *
 * @param source - the process id of the server from which it has to get them @default any server
 */
async function step (
  name: string,
  producer: LineProgram,
  consumers: readonly CheckedConsumer[],
  source?: number
): Promise<void> {
  const beganMs = performance.now()
  const unsent = UNSENT_RECORDS + Math.max(...PARTITIONS.map(partition => numbersOf(producer, partition).length))
  const waiting = new Set(consumers)
  while (waiting.size > 0 && performance.now() - beganMs < STEP_MS_MAX) {
    const traffic = await SocketTraffic.begin()
    await delay(LOOK_EVERY_MS)
    await traffic.sample()
    for (const consumer of waiting) {
      const { program, partitions, row } = consumer
      const allBytes = traffic.bytes(({ to }) => to === program.pid)
      const nearBytes = traffic.bytes(({ from, to }) => to === program.pid && from === (source ?? from))
      const isCurrent = partitions.every(partition => {
        const recent = Math.max(unsent, numbersOf(producer, partition).length - UNSENT_RECORDS)
        return numbersOf(program, partition).includes(recent)
      })
      if (isCurrent && nearBytes > IN_ZONE_PART * allBytes) {
        row[name] = `${Math.round((performance.now() - beganMs) / 1000)} s`
        waiting.delete(consumer)
      }
    }
  }
  for (const { program, row } of waiting) {
    row[name] = 'FAILED'
    process.exitCode = 1
    console.error(`${row['client']} has failed at the step "${name}". Its last errors were:\n${program.errors}`)
  }
  console.error(`${name}: ${consumers.map(({ row }) => row[name]).join(', ')}`)
}

/** Counts the records that a consumer has skipped or repeated. A group may repeat records after it has rejoined. */
function countRecords ({ program, partitions, row }: CheckedConsumer): void {
  const counts = { read: 0, skipped: 0, repeated: 0, resets: 0 }
  for (const partition of partitions) {
    let next = 0
    for (const number of numbersOf(program, partition)) {
      counts.read++
      counts.skipped += Math.max(0, number - next)
      counts.repeated += Number(number < next)
      counts.resets += Number(number === 0 && next > 0)
      next = Math.max(next, number + 1)
    }
  }
  Object.assign(row, counts)
  if (counts.skipped + counts.resets > 0) {
    process.exitCode = 1
  }
}

async function disturb (servers: Servers, producer: LineProgram, consumers: readonly CheckedConsumer[]): Promise<void> {
  await step('in its zone', producer, consumers, servers.processes.at(-1)!.pid)
  await servers.killOne()
  await step('killed', producer, consumers)
  const pid = await servers.restartOne()
  await step('restarted', producer, consumers, pid)
  process.kill(pid, 'SIGSTOP')
  try {
    await step('frozen', producer, consumers)
  } finally {
    process.kill(pid, 'SIGCONT')
  }
  await step('resumed', producer, consumers, pid)
}

const java = await Java.withKafka()
await withSystem(process.argv[2] === 'apache' ? ZONED_KAFKA : ZONED_CATENARY, java, async (servers, folder) => {
  const go = join(folder, 'followers')
  execFileSync('go', ['-C', PROGRAMS, 'build', '-mod=readonly', '-buildvcs=false', '-o', go, '.'], { stdio: 'inherit' })
  const tools = new KafkaTools(java, servers, folder)
  await tools.create(TOPIC, { partitions: PARTITIONS.length })
  const consumers = startConsumers(tools, go)
  const producer = new LineProgram([go, 'produce', servers.bootstrap, TOPIC, ZONE])
  try {
    await disturb(servers, producer, consumers)
    consumers.forEach(countRecords)
  } finally {
    producer.stop()
    consumers.forEach(({ program }) => program.stop())
  }
  console.table(consumers.map(({ row }) => row))
  console.log(process.exitCode === 1 ? 'FAILED' : 'ok: every client has continued and returned, and skipped nothing')
})
