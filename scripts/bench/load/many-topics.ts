import { randomBytes } from 'node:crypto'
import type { Ack, Connection, TopicSettings } from './connection.js'

/** topics that are made at a time */
const CREATED_AT_ONCE = 16
/** records that each topic has in flight */
const BATCH = 20

export interface ManyTopicsLoad {
  /** names are this and a number */
  readonly prefix: string
  readonly topics: number
  readonly size: number
  readonly ack: Ack
  readonly seconds: number
}

export interface ManyTopicsResult {
  readonly records: number
  readonly seconds: number
  /** of each batch, from its first write to its acknowledgement */
  readonly timesMs: readonly number[]
}

/** Resolves with how long one took, in ms, of all together. */
export async function createMany (
  connection: Connection,
  { prefix, topics, ...settings }: TopicSettings & { readonly prefix: string, readonly topics: number }
): Promise<number> {
  const startedMs = performance.now()
  let next = 0
  const create = async (): Promise<void> => {
    while (next < topics) {
      await connection.create(`${prefix}-${next++}`, settings)
    }
  }
  await Promise.all(Array.from({ length: CREATED_AT_ONCE }, create))

  return (performance.now() - startedMs) / topics
}

/** Runs a producer for each topic concurrently, each with a small batch in flight. */
export async function appendToMany (
  connection: Connection,
  { prefix, topics, size, ack, seconds }: ManyTopicsLoad
): Promise<ManyTopicsResult> {
  const record = randomBytes(size)
  const producers = await Promise.all(
    Array.from({ length: topics }, async (_, index) => connection.producer(`${prefix}-${index}`, { ack }))
  )
  const timesMs: number[] = []
  const startedMs = performance.now()
  const endMs = startedMs + seconds * 1000

  await Promise.all(producers.map(async producer => {
    for (let nowMs = performance.now(); nowMs < endMs;) {
      for (let index = 0; index < BATCH; index++) {
        producer.write(record)
      }
      await producer.flush()
      const ackedMs = performance.now()
      timesMs.push(ackedMs - nowMs)
      nowMs = ackedMs
    }
  }))
  const elapsedMs = performance.now() - startedMs
  await Promise.all(producers.map(async producer => producer.close()))

  return { records: timesMs.length * BATCH, seconds: elapsedMs / 1000, timesMs }
}
