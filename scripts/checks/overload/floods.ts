/** The loads of the overload check. */
import { randomBytes, randomInt, randomUUID } from 'node:crypto'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { Kafka, logLevel } from 'kafkajs'
import type { Client, connect, Stream } from '../../../src/api/index.js'

export interface Target {
  /** the folder of a built checkout */
  readonly build: string
  readonly peers: string[]
  readonly brokers: string[]
}

/** Makes one call, and returns the number of its records. */
export type Caller = () => Promise<number>

export interface Flood {
  readonly title: string
  readonly cores: number
  readonly partitions: number
  /** Returns the callers, each of which has one call in flight. */
  prepare(target: Target): Promise<Caller[]>
}

export const FLOODED = 'orders'
const RECORD = new Uint8Array(100)
const KAFKA_BATCH = 200

export const FLOODS: Readonly<Record<string, Flood>> = {
  'few-0.3': appends('64 appends', 0.3, 64),
  'many-0.3': appends('3,000 appends', 0.3, 3_000),
  'few-0.15': appends('64 appends', 0.15, 64),
  'many-0.15': appends('3,000 appends', 0.15, 3_000),
  kafka: { title: '24 KafkaJS producers', cores: 0.1, partitions: 600, prepare: kafkaProducers },
  clients: appends('30 clients, 100 appends each', 0.3, 100, { clients: 30 }),
  large: appends('200 appends of 256 KiB', 0.3, 200, { data: new Uint8Array(256 * 1024), partitions: 24 }),
  reads: { title: '500 reads of 100 KiB', cores: 0.3, partitions: 24, prepare: readers },
  history: { title: '4 readers of history', cores: Infinity, partitions: 6, prepare: historyReaders },
  creations: { title: '100 creations of streams', cores: 0.3, partitions: 1, prepare: creators }
}

export async function connectTo ({ build, peers }: Target): Promise<Client> {
  const library = await import(pathToFileURL(join(build, 'dist/src/bin/index.js')).href) as { connect: typeof connect }

  return await library.connect({ peers })
}

function appends (
  title: string,
  cores: number,
  inFlight: number,
  { clients = 1, data = RECORD, partitions = 400 } = {}
): Flood {
  const prepare = async (target: Target): Promise<Caller[]> => {
    const callers: Caller[] = []
    for (let count = 0; count < clients; count++) {
      const { partitions } = await (await connectTo(target)).openStream(FLOODED)
      callers.push(
        ...Array<Caller>(inFlight).fill(async () => {
          await anyOf(partitions).append(data)
          return 1
        })
      )
    }
    return callers
  }

  return { title, cores, partitions, prepare }
}

async function kafkaProducers ({ brokers }: Target): Promise<Caller[]> {
  process.env['KAFKAJS_NO_PARTITIONER_WARNING'] = '1'
  const kafka = new Kafka({ brokers, logLevel: logLevel.NOTHING, connectionTimeout: 10_000 })
  const { partitions } = FLOODS['kafka']!
  const value = Buffer.from(RECORD)

  return await Promise.all(Array.from({ length: 24 }, async () => {
    const producer = kafka.producer()
    await producer.connect()
    return async () => {
      const first = randomInt(partitions)
      const messages = Array.from({ length: KAFKA_BATCH }, (_, at) => ({ value, partition: (first + at) % partitions }))
      await producer.send({ topic: FLOODED, messages })
      return KAFKA_BATCH
    }
  }))
}

async function readers (target: Target): Promise<Caller[]> {
  const { partitions } = await (await connectTo(target)).openStream(FLOODED)
  for (const partition of partitions) {
    await Promise.all(Array.from({ length: 100 }, async () => await partition.append(new Uint8Array(1024))))
  }

  return Array<Caller>(500).fill(async () => {
    const frames = anyOf(partitions).frames()
    while ((await frames.next()).done !== true) {
      // only the node's work matters
    }
    return 1
  })
}

/** Each call reads a whole partition of 32 MiB, and returns its number of records. */
async function historyReaders (target: Target): Promise<Caller[]> {
  const { partitions } = await (await connectTo(target)).openStream(FLOODED)
  const data = randomBytes(1024)
  for (const partition of partitions) {
    for (let mib = 0; mib < 32; mib++) {
      await Promise.all(Array.from({ length: 1024 }, async () => await partition.append(data)))
    }
  }

  return Array<Caller>(4).fill(async () => {
    let records = 0
    for await (const { from, to } of anyOf(partitions).frames()) {
      records += to - from
    }
    return records
  })
}

async function creators (target: Target): Promise<Caller[]> {
  const client = await connectTo(target)

  return Array<Caller>(100).fill(async () => {
    await client.createStream(randomUUID(), { content: 'bytes' })
    return 1
  })
}

function anyOf (partitions: readonly Stream[]): Stream {
  return partitions[randomInt(partitions.length)]!
}
