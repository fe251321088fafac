/** Catenary and Emmett behind the few calls that commands need. */
import { connectToBuild } from './build-client.js'
import type { RecordData } from '../../../src/api/index.js'
import type { RunningBuild } from '../harness/builds.js'

/** With its key and its header, a record has about 300 bytes. */
const EVENT = { type: 'ItemAdded', data: { note: 'x'.repeat(170) } }

/** The version of an entity; undefined if it has no events. */
export type Version = number | undefined

export interface EventStore {
  load(key: string): Promise<{ readonly events: number, readonly version: Version }>
  append(key: string): Promise<unknown>
  /** Returns the new version. */
  appendIf(key: string, expected: Version): Promise<Version>
  /** Throws the error again, unless the expected version was wrong. */
  readonly ignoreConflict: (err: Error) => void
  /** Reads the events of two entities, and appends one if neither has changed. Returns how many it has read. */
  commandOnBoth?(key: string, customer: string): Promise<number>
}

export interface EmmettTarget {
  readonly kind: 'emmett'
  /** the URL of the library */
  readonly module: string
  readonly connectionString: string
}

interface EmmettStore {
  readStream(name: string): Promise<{ events: unknown[], currentStreamVersion: bigint }>
  appendToStream(
    name: string,
    events: unknown[],
    options?: { expectedStreamVersion: bigint }
  ): Promise<{ nextExpectedStreamVersion: bigint }>
}

export async function openEmmettStore ({ module, connectionString }: EmmettTarget): Promise<EventStore> {
  const emmett = await import(module) as { getPostgreSQLEventStore(connectionString: string): EmmettStore }
  const store = emmett.getPostgreSQLEventStore(connectionString)
  await store.readStream('order-0') // The first call creates the tables.

  return {
    async load (key) {
      const { events, currentStreamVersion } = await store.readStream(`order-${key}`)
      return { events: events.length, version: Number(currentStreamVersion) }
    },
    append: async key => await store.appendToStream(`order-${key}`, [EVENT]),
    async appendIf (key, expected = 0) {
      const written = await store.appendToStream(`order-${key}`, [EVENT], { expectedStreamVersion: BigInt(expected) })
      return Number(written.nextExpectedStreamVersion)
    },
    ignoreConflict: err => {
      if (!/expected version/i.test(err.message)) {
        throw err
      }
    }
  }
}

export async function openCatenaryStore (target: RunningBuild['target']): Promise<EventStore> {
  const client = await connectToBuild(target)
  const orders = await client.createStream('orders', { keyIndex: true }, { ifExists: 'open' })
  const shop = await client.createStream('shop', { indexedHeaders: ['customer'] }, { ifExists: 'open' })

  return {
    async load (key) {
      const heights = await heightsOf(orders.stream({ key }))
      return { events: heights.length, version: heights.at(-1) }
    },
    append: async key => await orders.append(recordOf(key)),
    async appendIf (key, expected) {
      const condition = expected == null ? { ifAbsent: true } as const : { ifHeight: expected }
      return (await orders.append(recordOf(key), condition)).height
    },
    ignoreConflict: err => {
      if (err.name !== 'KeyConflictError') {
        throw err
      }
    },
    async commandOnBoth (key, customer) {
      const where = [{ key }, { headers: { customer } }]
      const history = shop.stream({ where })
      const heights = await heightsOf(history)
      await shop.append(recordOf(key, customer), { ifNone: { where, from: history.position } })
      return heights.length
    }
  }
}

function recordOf (key: string, customer = key): RecordData {
  return { key, headers: { customer }, value: JSON.stringify(EVENT) }
}

/** Parses each event, as a service would. */
async function heightsOf (events: AsyncIterable<{ readonly height: number, json(): unknown }>): Promise<number[]> {
  const heights = []
  for await (const event of events) {
    event.json()
    heights.push(event.height)
  }

  return heights
}
