/** What is done to a system, the same for each. Run in a process of its own, by `worker.ts`. */
import { append, oneInFlight, rolls } from './append.js'
import { Arrivals } from './arrivals.js'
import { appendToMany, createMany } from './many-topics.js'
import { appendPaced } from './paced.js'
import type { Throughput } from './append.js'
import type { Connection, TopicSettings } from './connection.js'
import type { PacedLoad } from './paced.js'

export interface ReadLoad {
  readonly topic: string
  /** how many there are, at least */
  readonly records: number
}

export interface GroupLoad {
  readonly topic: string
  readonly group: string
  /** `any` by default */
  readonly order?: 'any' | 'key'
}

export interface Latencies {
  readonly timesMs: readonly number[]
  /** how long the producer took */
  readonly seconds: number
}

/** of followers that were started and not stopped yet, by topic */
const arrivals = new Map<string, Arrivals>()

export const loads = {
  append,
  rolls,
  oneInFlight,
  appendPaced,
  createMany,
  appendToMany,

  async create (
    connection: Connection,
    { topic, ...settings }: TopicSettings & { readonly topic: string }
  ): Promise<void> {
    await connection.create(topic, settings)
  },

  /** The first records of a topic. */
  async read (connection: Connection, { topic, records }: ReadLoad): Promise<Throughput & { readonly bytes: number }> {
    let bytes = 0
    const startedMs = performance.now()
    const seen = await connection.read(topic, records, record => {
      bytes += record.length
    })
    const seconds = (performance.now() - startedMs) / 1000
    if (seen < records) {
      throw new Error(`read ${seen} records of ${records}`)
    }

    return { records: seen, bytes, seconds }
  },

  async begin (connection: Connection, { topic, group, order = 'any' }: GroupLoad): Promise<void> {
    await connection.begin!(topic, group, order)
  },

  /** As a member of a group, until all is done. */
  async consume (connection: Connection, { topic, group, order = 'any' }: GroupLoad): Promise<Throughput> {
    const startedMs = performance.now()
    let bytes = 0
    const records = await connection.consume!(topic, group, order, record => {
      bytes += record.length
    })

    return { records: bytes === 0 ? 0 : records, seconds: (performance.now() - startedMs) / 1000 }
  },

  async acknowledge (
    connection: Connection,
    { topic, group, records }: GroupLoad & { readonly records: number }
  ): Promise<number[]> {
    return await connection.acknowledge!(topic, group, records)
  },

  async hold (
    connection: Connection,
    { topic, group, records }: GroupLoad & { readonly records: number }
  ): Promise<void> {
    await connection.hold!(topic, group, records)
  },

  /** Resolves with how long it took, in seconds. */
  async pipe (connection: Connection, { from, to }: { readonly from: string, readonly to: string }): Promise<number> {
    const startedMs = performance.now()
    await connection.pipe!(from, to)

    return (performance.now() - startedMs) / 1000
  },

  async lock (connection: Connection, { topic }: { readonly topic: string }): Promise<void> {
    await connection.lock!(topic)
  },

  async followToEnd (connection: Connection, { topic }: { readonly topic: string }): Promise<number> {
    return await connection.followToEnd!(topic, () => {})
  },

  async publish (
    connection: Connection,
    { topic, directory }: { readonly topic: string, readonly directory: string }
  ): Promise<number> {
    return await connection.publish!(topic, directory)
  },

  /** At a steady rate, followed by the same process. */
  async endToEnd (connection: Connection, load: PacedLoad): Promise<Latencies> {
    const following = await Arrivals.start(connection, load.topic, 1)
    const startedMs = performance.now()
    const records = await appendPaced(connection, load)
    const seconds = (performance.now() - startedMs) / 1000

    const timesMs = await following.take(records)
    await following.stop()

    return { timesMs, seconds }
  },

  /** Resolves with how long it took until all are where the topic ends, in ms. */
  async follow (
    connection: Connection,
    { topic, followers }: { readonly topic: string, readonly followers: number }
  ): Promise<number> {
    const startedMs = performance.now()
    arrivals.set(topic, await Arrivals.start(connection, topic, followers))

    return performance.now() - startedMs
  },

  /** How old records were when they came, once each follower has seen so many of them since it was asked last. */
  async arrived (_connection: Connection, { topic, records }: ReadLoad): Promise<number[]> {
    return followersOf(topic).take(records)
  },

  async unfollow (_connection: Connection, { topic }: { readonly topic: string }): Promise<void> {
    await followersOf(topic).stop()
    arrivals.delete(topic)
  }
}

function followersOf (topic: string): Arrivals {
  const following = arrivals.get(topic)
  if (following == null) {
    throw new Error(`no reader follows ${topic}`)
  }

  return following
}

export type Loads = typeof loads
export type LoadName = keyof Loads
export type LoadOptions<Name extends LoadName> = Parameters<Loads[Name]>[1]
export type LoadResult<Name extends LoadName> = Awaited<ReturnType<Loads[Name]>>
