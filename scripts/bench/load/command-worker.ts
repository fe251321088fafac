/**
 * A service that handles commands, as a process of its own. A command reads the events of an entity, and appends one
 * with the expected version. Each caller has entities of its own, so that no command conflicts with another.
 */
import { randomUUID } from 'node:crypto'
import type * as Catenary from '../../../src/api/index.js'

/** An entity gets so many events, and then its caller begins the next one. */
const EVENTS_PER_ENTITY = 10
/** With its key and its header, a record has about 300 bytes. */
const EVENT = { type: 'ItemAdded', data: { note: 'x'.repeat(170) } }

/** `module` is the URL of the library. */
export type CommandTarget =
  | { readonly module: string, readonly connectionString: string }
  | { readonly module: string, readonly peers: readonly string[] }

export interface CommandOrder {
  /** `ifHeight` and `ifNone` are commands. `ifAbsent` and `plain` only append. Emmett only runs `ifHeight` */
  readonly kind: 'ifHeight' | 'ifNone' | 'ifAbsent' | 'plain'
  readonly callers: number
  readonly seconds: number
}

/** Runs a caller's command with this number, from 0. */
type CommandHandler = (caller: string, number: number) => Promise<unknown>

interface EmmettStore {
  readStream(name: string): Promise<{ events: unknown[], currentStreamVersion: bigint }>
  appendToStream(name: string, events: unknown[], options: { expectedStreamVersion: bigint }): Promise<unknown>
}

const target = JSON.parse(process.argv[2]!) as CommandTarget
process.on('disconnect', () => process.exit())
const handlerOf = 'peers' in target
  ? await openCatenary(target.module, target.peers)
  : await openEmmett(target.module, target.connectionString)
process.on('message', (order: CommandOrder) => {
  void rateOf(order).then(rate => process.send!(rate))
})
process.send!(0)

/** Returns the commands per second. */
async function rateOf ({ kind, callers, seconds }: CommandOrder): Promise<number> {
  const handle = await handlerOf(kind)
  const beganMs = performance.now()
  let commands = 0
  await Promise.all(Array.from({ length: callers }, async () => {
    const caller = randomUUID()
    for (let number = 0; performance.now() < beganMs + seconds * 1000; number++) {
      await handle(caller, number)
      commands++
    }
  }))

  return commands * 1000 / (performance.now() - beganMs)
}

function entityOf (caller: string, number: number): string {
  return `${caller}-${Math.floor(number / EVENTS_PER_ENTITY)}`
}

function checkHistory (events: number, expected: number): void {
  if (events !== expected) {
    throw new Error(`A read has returned ${events} events instead of ${expected}`)
  }
}

async function openEmmett (module: string, connectionString: string): Promise<() => Promise<CommandHandler>> {
  const emmett = await import(module) as { getPostgreSQLEventStore(connectionString: string): EmmettStore }
  const store = emmett.getPostgreSQLEventStore(connectionString)
  await store.readStream('order-0') // The first call creates the tables.

  return async () => async (caller, number) => {
    const name = `order-${entityOf(caller, number)}`
    const { events, currentStreamVersion } = await store.readStream(name)
    checkHistory(events.length, number % EVENTS_PER_ENTITY)
    await store.appendToStream(name, [EVENT], { expectedStreamVersion: currentStreamVersion })
  }
}

async function openCatenary (
  module: string,
  peers: readonly string[]
): Promise<(kind: CommandOrder['kind']) => Promise<CommandHandler>> {
  const { connect } = await import(module) as typeof Catenary
  const client = await connect({ peers })

  return async kind => {
    const settings = kind === 'ifNone' ? { indexedHeaders: ['customer'] } : {}
    const stream = await client.createStream(kind.toLowerCase(), { keyIndex: true, ...settings }, { ifExists: 'open' })
    return handlersOf(stream)[kind]
  }
}

function handlersOf (stream: Catenary.Stream): Record<CommandOrder['kind'], CommandHandler> {
  const recordOf = (key: string, customer: string): Catenary.RecordData => ({
    key,
    headers: { customer },
    value: JSON.stringify(EVENT)
  })
  const load = async (history: AsyncIterable<Catenary.StreamBlock>): Promise<number[]> => {
    const heights = []
    for await (const event of history) {
      event.json()
      heights.push(event.height)
    }
    return heights
  }

  return {
    plain: async (caller, number) => await stream.append(recordOf(`${caller}-${number}`, caller)),
    ifAbsent: async (caller, number) =>
      await stream.append(recordOf(`${caller}-${number}`, caller), { ifAbsent: true }),
    async ifHeight (caller, number) {
      const key = entityOf(caller, number)
      const heights = await load(stream.stream({ key }))
      checkHistory(heights.length, number % EVENTS_PER_ENTITY)
      await stream.append(
        recordOf(key, caller),
        heights.length === 0 ? { ifAbsent: true } : { ifHeight: heights.at(-1)! }
      )
    },
    async ifNone (caller, number) {
      // The customer changes halfway through each order, so that the two histories differ.
      const shifted = number + EVENTS_PER_ENTITY / 2
      const key = entityOf(caller, number)
      const customer = entityOf(caller, shifted)
      const where = [{ key }, { headers: { customer } }]
      const history = stream.stream({ where })
      const heights = await load(history)
      checkHistory(heights.length, Math.max(number % EVENTS_PER_ENTITY, Math.min(number, shifted % EVENTS_PER_ENTITY)))
      await stream.append(recordOf(key, customer), { ifNone: { where, from: history.position } })
    }
  }
}
