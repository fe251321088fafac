/**
 * `npm run bench:zones`: counts the bytes between three zones for each byte that is produced, and measures the delay of
 * a consumer at a follower. Each zone has a server and a consumer group, and the first zone also has the producer. It
 * runs against Catenary and against Kafka, and needs Linux, a JDK and Maven.
 */
import { join } from 'node:path'
import { setTimeout as delay } from 'node:timers/promises'
import { percentile } from './harness/statistics.js'
import { Java } from './kafka/java.js'
import { withSystem, ZONED_CATENARY, ZONED_KAFKA, ZONES } from './kafka/systems.js'
import { KafkaTools } from './kafka/tools.js'
import { javaInZone } from './zones/java-in-zone.js'
import { LineProgram } from './zones/line-program.js'
import { SocketTraffic } from './zones/socket-traffic.js'

const PARTITIONS = 6
const RECORD_BYTES = 1_000
const LOAD = { records: 30_000, pauseMicros: 200 }
/** The pause is longer than a follower's and a consumer's longest wait, and no multiple of them. */
const QUIET = { records: 15, pauseMicros: 730_000 }
const SAMPLE_EVERY_MS = 1_000
const SAMPLES_MAX = 120

/** The bytes between zones for each byte of the records' values. */
type Bytes = Readonly<Record<'producer' | 'servers' | 'consumers' | 'all', number>>

/** A producer in the first zone, and a consumer in each zone. */
class Clients {
  readonly #tools: KafkaTools
  readonly #producer: LineProgram
  readonly #consumers: readonly LineProgram[]
  #written = 0

  constructor (tools: KafkaTools, topic: string, consumerIn: (zone: string) => LineProgram) {
    this.#tools = tools
    this.#producer = javaInZone(tools, 'produce', topic, ZONES[0])
    this.#consumers = ZONES.map(consumerIn)
  }

  async countBytes (): Promise<Bytes> {
    for (let partition = 0; partition < PARTITIONS; partition++) {
      this.#write({ records: 1, pauseMicros: 0 }, partition)
    }
    await this.#untilRead()
    const traffic = await SocketTraffic.begin()
    this.#write(LOAD)
    await this.#untilRead(traffic)

    const roles = [[this.#producer], this.#consumers, this.#tools.servers.processes]
    const zones = new Map(roles.flatMap(processes => processes.map(({ pid }, zone) => [pid, zone])))
    const crossing = (ends: ReadonlyArray<{ readonly pid: number }>): number =>
      traffic.bytes(({ from, to }) =>
        zones.get(from) !== zones.get(to) && ends.some(({ pid }) => pid === from || pid === to)
      ) / (LOAD.records * RECORD_BYTES)
    const producer = crossing([this.#producer])
    const consumers = crossing(this.#consumers)
    const all = crossing(this.#tools.servers.processes)

    return { producer, servers: all - producer - consumers, consumers, all }
  }

  /**
   * Returns the median time from a send until a consumer at a follower has the record, in ms. The producer only writes
   * to leaders in the first zone, so the consumers of the other zones read from followers.
   */
  async quietDelayMs (): Promise<number> {
    this.#write(QUIET)
    await this.#untilRead()
    const lines = this.#consumers.slice(1).flatMap(consumer => consumer.lines().slice(-QUIET.records))

    return percentile(lines.map(line => Number(line.split(' ')[2])), 0.5)
  }

  [Symbol.dispose] (): void {
    this.#producer.stop()
    this.#consumers.forEach(consumer => consumer.stop())
  }

  #write ({ records, pauseMicros }: typeof LOAD, partition?: number): void {
    this.#producer.send(`${records} ${pauseMicros} ${partition ?? ''}`)
    this.#written += records
  }

  async #untilRead (traffic?: SocketTraffic): Promise<void> {
    for (let samples = 0; samples < SAMPLES_MAX; samples++) {
      await delay(SAMPLE_EVERY_MS)
      const isRead = this.#consumers.every(consumer => consumer.lines().length >= this.#written)
      await traffic?.sample()
      if (isRead) {
        return
      }
    }
    const errors = [this.#producer, ...this.#consumers].map(({ errors }) => errors)
    throw new Error(`The consumers haven't read all ${this.#written} records in time: ${errors.join('\n')}`)
  }
}

async function measureJava (tools: KafkaTools): Promise<{ bytes: Bytes, delayMs: number }> {
  await tools.create('orders', { partitions: PARTITIONS })
  using clients = new Clients(tools, 'orders', zone => javaInZone(tools, 'consume', 'orders', zone))

  return { bytes: await clients.countBytes(), delayMs: await clients.quietDelayMs() }
}

async function measureNative (tools: KafkaTools): Promise<Bytes> {
  await tools.create('payments', { partitions: PARTITIONS })
  const command = [process.execPath, join(import.meta.dirname, 'zones/native-member.js'), tools.folder, 'payments']
  using clients = new Clients(tools, 'payments', zone => new LineProgram([...command, zone]))

  return await clients.countBytes()
}

function rounded (bytes: Bytes): object {
  return Object.fromEntries(Object.entries(bytes).map(([name, value]) => [name, Number(value.toFixed(2))]))
}

const java = await Java.withKafka()
const own = await withSystem(ZONED_CATENARY, java, async (servers, folder) => {
  const tools = new KafkaTools(java, servers, folder)
  return { ...await measureJava(tools), native: await measureNative(tools) }
})
const kafka = await withSystem(
  ZONED_KAFKA,
  java,
  async (servers, folder) => await measureJava(new KafkaTools(java, servers, folder))
)

console.log('Bytes between zones for each byte produced:')
console.table({
  'Kafka, Java clients': rounded(kafka.bytes),
  'Catenary, Java clients': rounded(own.bytes),
  'Catenary, native groups': rounded(own.native)
})
console.log(`Median delay at a follower of a quiet topic: Kafka ${kafka.delayMs} ms, Catenary ${own.delayMs} ms`)
