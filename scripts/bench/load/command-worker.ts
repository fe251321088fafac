/**
 * A service that handles commands, as a process of its own. A command reads the events of an entity, and appends one
 * with the expected version. Each caller has entities of its own, so that no command conflicts with another.
 */
import { randomUUID } from 'node:crypto'
import { openCatenaryStore, openEmmettStore } from './event-stores.js'
import { serveOrders } from './ordered-process.js'
import type { RunningBuild } from '../harness/builds.js'
import type { EmmettTarget, EventStore, Version } from './event-stores.js'

/** An entity gets so many events, and then its caller begins the next one. */
const EVENTS_PER_ENTITY = 10
/** the entities of the kind `older`, and the events with which they and those of the kind `read` begin */
const OLDER_ENTITIES = 2_000
const FIRST_EVENTS = 5
const CREATED_AT_ONCE = 50

export type CommandTarget = RunningBuild['target'] | EmmettTarget
export type CommandOrders = typeof orders

export interface CommandOrder {
  readonly kind: keyof typeof KINDS
  readonly connections: number
  /** the concurrent callers of each connection */
  readonly callers: number
  readonly seconds: number
}

/** Runs a caller's operation with this number, from 0. */
type Operation = (number: number) => Promise<unknown>

interface Entity {
  readonly key: string
  events: number
}

/** Each kind prepares the operations of one caller. */
const KINDS = {
  plain: async (store, caller) => async number => await store.append(`${caller}-${number}`),
  ifAbsent: async (store, caller) => async number => await store.appendIf(`${caller}-${number}`, undefined),
  command: async (store, caller) => async number =>
    await command(store, entityOf(caller, number), number % EVENTS_PER_ENTITY),

  async read (store) {
    const { key } = await createEntity(store)
    return async () => await store.load(key)
  },

  async older (store) {
    while (older.length < OLDER_ENTITIES) {
      older.push(...await Promise.all(Array.from({ length: CREATED_AT_ONCE }, async () => await createEntity(store))))
    }
    return async () => {
      const entity = older[Math.floor(Math.random() * older.length)]!
      await command(store, entity.key, entity.events++)
    }
  },

  async remembered (store, caller) {
    let version: Version
    return async number => {
      version = await store.appendIf(entityOf(caller, number), number % EVENTS_PER_ENTITY === 0 ? undefined : version)
    }
  },

  /** An append is refused, and then the command reads and appends. */
  outdated: async (store, caller) => async number => {
    const key = entityOf(caller, number)
    if (number % EVENTS_PER_ENTITY === 0) {
      await store.appendIf(key, undefined)
    }
    await store.appendIf(key, undefined).catch(store.ignoreConflict)
    await command(store, key, 1 + number % EVENTS_PER_ENTITY)
  },

  ifNone: async (store, caller) => async number => {
    // The customer changes halfway through each order, so that the two histories differ.
    const shifted = number + EVENTS_PER_ENTITY / 2
    const events = await store.commandOnBoth!(entityOf(caller, number), entityOf(caller, shifted))
    checkHistory(events, Math.max(number % EVENTS_PER_ENTITY, Math.min(number, shifted % EVENTS_PER_ENTITY)))
  }
} satisfies Record<string, (store: EventStore, caller: string) => Promise<Operation>>

const target = JSON.parse(process.argv[2]!) as CommandTarget
const older: Entity[] = []
const stores = [await openStore()]

const orders = {
  /** Returns the operations per second. */
  async run ({ kind, connections, callers, seconds }: CommandOrder): Promise<number> {
    while (stores.length < connections) {
      // Emmett's store has a pool of ten connections.
      stores.push(target.kind === 'emmett' ? stores[0]! : await openStore())
    }
    const operations: Operation[] = []
    while (operations.length < connections * callers) {
      operations.push(await KINDS[kind](stores[operations.length % connections]!, randomUUID()))
    }

    const beganMs = performance.now()
    let count = 0
    await Promise.all(operations.map(async operation => {
      for (let number = 0; performance.now() < beganMs + seconds * 1000; number++) {
        await operation(number)
        count++
      }
    }))

    return count * 1000 / (performance.now() - beganMs)
  }
}

serveOrders(orders)

async function openStore (): Promise<EventStore> {
  return target.kind === 'emmett' ? await openEmmettStore(target) : await openCatenaryStore(target)
}

async function command (store: EventStore, key: string, expectedEvents: number): Promise<void> {
  const { events, version } = await store.load(key)
  checkHistory(events, expectedEvents)
  await store.appendIf(key, version)
}

async function createEntity (store: EventStore): Promise<Entity> {
  const key = randomUUID()
  let version: Version
  for (let count = 0; count < FIRST_EVENTS; count++) {
    version = await store.appendIf(key, version)
  }

  return { key, events: FIRST_EVENTS }
}

function entityOf (caller: string, number: number): string {
  return `${caller}-${Math.floor(number / EVENTS_PER_ENTITY)}`
}

function checkHistory (events: number, expected: number): void {
  if (events !== expected) {
    throw new Error(`A read has returned ${events} events instead of ${expected}`)
  }
}
