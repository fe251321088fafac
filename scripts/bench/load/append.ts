import { randomBytes } from 'node:crypto'
import type { Ack, Connection, Producer } from './connection.js'

/** records written between two looks at the clock */
const RECORDS_A_LOOK = 64

export interface Throughput {
  readonly records: number
  readonly seconds: number
}

export interface AppendLoad {
  readonly topic: string
  readonly size: number
  readonly ack: Ack
  readonly seconds: number
}

/** As many records as there is room for, for some time; until the last is acknowledged. */
export async function append (connection: Connection, { topic, size, ack, seconds }: AppendLoad): Promise<Throughput> {
  const producer = await connection.producer(topic, { ack })
  const result = await writeFor(producer, size, seconds)
  await producer.close()

  return result
}

/** One record at a time, each once the one before is acknowledged; the times in ms. */
export async function oneInFlight (
  connection: Connection,
  { topic, size, ack, seconds }: AppendLoad
): Promise<number[]> {
  const producer = await connection.producer(topic, { ack })
  const record = randomBytes(size)
  const endMs = performance.now() + seconds * 1000
  const times: number[] = []

  for (let nowMs = performance.now(); nowMs < endMs;) {
    producer.write(record)
    await producer.flush()
    const answeredMs = performance.now()
    times.push(answeredMs - nowMs)
    nowMs = answeredMs
  }
  await producer.close()

  return times
}

async function writeFor (producer: Producer, size: number, seconds: number): Promise<Throughput> {
  const record = randomBytes(size)
  const startedMs = performance.now()
  const endMs = startedMs + seconds * 1000
  let records = 0

  do {
    for (let index = 0; index < RECORDS_A_LOOK; index++) {
      records++
      if (!producer.write(record)) {
        await producer.drained()
      }
    }
  } while (performance.now() < endMs)
  await producer.flush()

  return { records, seconds: (performance.now() - startedMs) / 1000 }
}
