/** What is done to a system, the same for each. Run in a process of its own, by `worker.ts`. */
import { append, oneInFlight } from './append.js'
import type { Throughput } from './append.js'
import type { Connection, TopicSettings } from './connection.js'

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

export const loads = {
  append,
  oneInFlight,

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

  /** Resolves with how long it took, in seconds. */
  async pipe (connection: Connection, { from, to }: { readonly from: string, readonly to: string }): Promise<number> {
    const startedMs = performance.now()
    await connection.pipe!(from, to)

    return (performance.now() - startedMs) / 1000
  }
}

export type Loads = typeof loads
export type LoadName = keyof Loads
export type LoadOptions<Name extends LoadName> = Parameters<Loads[Name]>[1]
export type LoadResult<Name extends LoadName> = Awaited<ReturnType<Loads[Name]>>
