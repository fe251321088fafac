/**
 * Counts what the client and three nodes create for one request. A layer that creeps back into the path costs too
 * little to show in a timing, but it shows here. The counts include the simulator's own work.
 */
import { promiseHooks } from 'node:v8'
import { expect } from 'chai'
import { Channel } from '../../src/protocols/wire/channel.js'
import { VirtualCluster } from '../cluster/virtual-cluster.js'
import { SimProcess } from '../simulation/node/sim-process.js'
import { patch } from '../simulation/patch.js'
import type { Stream } from '../../src/api/surface.js'

interface Counts {
  messages: number
  timers: number
  promises: number
  signals: number
}

/** Heartbeats and jobs only disturb a few requests, so the median is that of an undisturbed one. */
const REQUESTS = 41

async function medianCounts (request: (number: number) => Promise<unknown>): Promise<Counts> {
  const all: Counts[] = []
  let counts: Counts = { messages: 0, timers: 0, promises: 0, signals: 0 }
  const counting = <F extends (...args: never[]) => unknown>(name: keyof Counts) => (original: F): F =>
    function (this: unknown, ...args: never[]) {
      counts[name]++
      return original.apply(this, args)
    } as F
  const undos = [
    patch(Channel.prototype, 'send', counting('messages')),
    patch(SimProcess.prototype, 'after', counting('timers')),
    patch(globalThis, 'AbortController', Original =>
      class extends Original {
        constructor () {
          super()
          counts.signals++
        }
      }),
    promiseHooks.onInit(() => counts.promises++)
  ]
  try {
    for (let number = 0; number < REQUESTS; number++) {
      counts = { messages: 0, timers: 0, promises: 0, signals: 0 }
      await request(number)
      all.push(counts)
    }
  } finally {
    undos.forEach(undo => undo())
  }
  const median = (name: keyof Counts): number => all.map(one => one[name]).sort((a, b) => a - b)[REQUESTS >> 1]!

  return {
    messages: median('messages'),
    timers: median('timers'),
    promises: median('promises'),
    signals: median('signals')
  }
}

function expectAtMost (counts: Counts, most: Counts): void {
  const grown = (Object.keys(most) as Array<keyof Counts>).filter(name => counts[name] > most[name])

  expect(grown, `${JSON.stringify(counts)} exceeds ${JSON.stringify(most)}`).to.deep.equal([])
}

describe('the path of a single request', () => {
  let cluster: VirtualCluster
  let orders: Stream

  before(async () => {
    cluster = await VirtualCluster.start(3, { seed: 1 })
    orders = await (await cluster.operator()).createStream('orders', { keyIndex: true })
    await cluster.sleep(3_000)
    await command('first')
    await command('first')
  })
  after(async () => {
    await cluster.stop()
  })

  async function load (key: string): Promise<number | undefined> {
    let version: number | undefined
    for await (const { height } of orders.stream({ key })) {
      version = height
    }

    return version
  }

  async function command (key: string): Promise<void> {
    const version = await load(key)
    await orders.append({ key, value: 'ordered' }, version == null ? { ifAbsent: true } : { ifHeight: version })
  }

  it('stays short for a read by key', async () => {
    expectAtMost(await medianCounts(async () => await load('first')), {
      messages: 4,
      timers: 6,
      promises: 175,
      signals: 0
    })
  })

  it('stays short for a command, which reads a key and appends with a condition', async () => {
    const counts = await medianCounts(async number => await command(`order-${Math.floor(number / 10)}`))

    expectAtMost(counts, { messages: 11, timers: 17, promises: 415, signals: 0 })
  })

  it('stays short for a plain append', async () => {
    await cluster.sleep(10_000) // The followers forget that they had readers.
    const counts = await medianCounts(async () => await orders.append({ key: 'plain', value: 'ordered' }))

    expectAtMost(counts, { messages: 6, timers: 9, promises: 197, signals: 0 })
  })
})
