import { once } from 'node:events'
import { connect } from 'node:net'
import { expect } from 'chai'
import { NotAllowedError } from '../../src/base/errors.js'
import { Events } from '../../src/base/events.js'
import { KAFKA } from '../../src/kafka/errors.js'
import { Fetch } from '../../src/kafka/fetch.js'
import { kafkaGateway, STRANGERS_MAX } from '../../src/kafka/gateway.js'
import { Metadata } from '../../src/kafka/metadata.js'
import { Produce } from '../../src/kafka/produce.js'
import { TopicAdmin } from '../../src/kafka/topic-admin.js'
import { partitionOf, topicOf } from '../../src/kafka/topics.js'
import { freePorts } from '../../src/node/free-ports.js'
import { memoryLog } from '../actors/fixtures.js'
import { ManualClock } from '../manual-clock.js'
import { someId } from '../protocols/world.js'
import type { Socket } from 'node:net'
import type { Message } from '../../src/kafka/codec.js'
import type { GatewayRuntime } from '../../src/kafka/runtime.js'
import type { Handlers, Session } from '../../src/kafka/session.js'

const NAMES = ['single', 'orders/0', 'orders/1', 'orders/01', 'headless/1', 'both', 'both/0']
/** an ApiVersions request with its length */
const API_VERSIONS = Buffer.from('0000000a0012000000000001ffff', 'hex')

describe('the Kafka gateway', () => {
  const streams = NAMES.map((name, index) => ({
    name,
    stream: someId(index + 1),
    genesis: { descriptor: { settings: {} } }
  }))
  const session = { peer: 'client', version: 6, listener: 0, signal: new AbortController().signal } as Session
  let isAllowed: boolean
  let scans: number
  let log: ReturnType<typeof memoryLog>
  let runtime: GatewayRuntime
  let handlers: Handlers

  beforeEach(() => {
    ;[isAllowed, scans, log] = [false, 0, memoryLog()]
    runtime = {
      clock: new ManualClock(),
      logger: () => log,
      meter: { gauge: () => {}, total: () => {} },
      members: { all: () => [] },
      positions: new Set(),
      events: new Events(),
      shards: { isLocked: () => true, tail: () => undefined },
      access: {
        may: () => isAllowed,
        rates: { over: () => undefined },
        check: async (peer: string, right: string, { stream = 'the cluster' } = {}) => {
          if (!isAllowed) {
            throw new NotAllowedError(peer, right, stream)
          }
        }
      },
      catalog: {
        get streams () {
          scans++
          return streams
        },
        byName: (name: string) => streams.find(named => named.name === name),
        byStream: (stream: string) => streams.find(named => named.stream === stream)
      }
    } as unknown as GatewayRuntime
    const counter = { add: () => {} }
    handlers = {
      ...new Metadata(runtime, { listenersOf: () => [], create: async () => {} }).handlers,
      ...new Fetch(runtime, { sent: counter, nodes: { lost: session.signal } }).handlers,
      ...new Produce(runtime, { written: counter, budget: { charge: () => {}, pauseMs: () => 0 }, onError: () => {} })
        .handlers,
      ...new TopicAdmin(runtime).handlers
    }
  })

  const ask = async (api: string, request: Message): Promise<unknown> =>
    await handlers[api]!(request, { ...session, hasNext: () => false, onInterruption: () => {} })

  it('finds the partitions of topics, and no other streams', () => {
    const found = (topic: string, index: number): string | undefined => partitionOf(runtime.catalog, topic, index)?.name

    expect([found('single', 0), found('orders', 1)]).to.deep.equal(['single', 'orders/1'])
    expect([found('single', 1), found('orders', 2), found('headless', 1)]).to.deep.equal(Array(3).fill(undefined))
    expect(streams.map(({ stream }) => topicOf(runtime.catalog, stream)?.partition)).to.deep.equal(
      [0, 0, 1, undefined, undefined, 0, undefined]
    )
  })

  for (const [api, requestFor] of Object.entries<(name: string) => Message>({
    Produce: name => ({ acks: 1, topics: [{ name, partitions: [{ partition: 0 }] }] }),
    Fetch: name => ({ minBytes: 0, maxWaitMs: 0, topics: [{ name, partitions: [{ partition: 0, offset: 0 }] }] }),
    ListOffsets: name => ({ topics: [{ name, partitions: [{ partition: 0, timestamp: -1 }] }] }),
    DeleteTopics: name => ({ topics: [{ name, id: '' }] }),
    DescribeConfigs: name => ({ resources: [{ type: 2, name, keys: null }] })
  })) {
    it(`does not tell a client without permissions whether a topic exists: ${api}`, async () => {
      const answer = async (name: string): Promise<string> =>
        JSON.stringify(await ask(api, requestFor(name))).replaceAll(name, 'NAME')

      expect(await answer('missing')).to.equal(await answer('orders')).and.include(
        `"error":${KAFKA.topicAuthorizationFailed}`
      )
      isAllowed = true
      expect(await answer('missing')).to.include(`"error":${KAFKA.unknownTopicOrPartition}`)
    })
  }

  it('reports how long a consumer has waited for its quota', async () => {
    isAllowed = true
    const clock = runtime.clock as ManualClock
    Object.assign(runtime.access, { rates: { over: () => ({ retryAfterMs: 300 }) }, unchanged: session.signal })
    Object.assign(runtime, {
      segments: { firstKept: () => undefined },
      client: { openStream: async () => ({ tail: async () => ({}) }) }
    })
    const topics = [{ name: 'single', partitions: [{ partition: 0, offset: 0 }] }]
    const answer = ask('Fetch', { minBytes: 1, maxWaitMs: 500, topics })
    await clock.advance(0)
    await clock.advance(500)
    expect(await answer).to.include({ throttleMs: 300 })
  })

  it('logs once that a stream hides partitions, and that a master that is up has no listener', async () => {
    isAllowed = true
    let isUp = false
    Object.assign(runtime, {
      hub: { isUp: () => isUp },
      shards: { isLocked: () => false, tail: () => ({ master: 'plain-node', descriptor: { shards: [] } }) }
    })
    for (const name of ['orders', 'both', 'both']) {
      await ask('Metadata', { topics: [{ name }] })
    }
    expect(log.lines).to.have.lengthOf(1).and.to.match(/both\/0/)

    isUp = true
    await ask('Metadata', { topics: [{ name: 'orders' }] })
    expect(log.lines.slice(1)).to.have.lengthOf(1).and.to.match(/plain-node/)
  })

  it('answers once for what a request repeats', async () => {
    isAllowed = true
    const topic = { name: 'missing', partitions: [{ partition: 0 }, { partition: 0 }] }

    expect(await ask('Metadata', { topics: Array(3).fill({ name: 'orders', id: '' }) })).to.have.property('topics').with
      .length(1)
    for (const api of ['Fetch', 'ListOffsets']) {
      const { topics } = await ask(api, { topics: [topic, topic] }) as { topics: Array<{ partitions: unknown[] }> }
      expect(topics.flatMap(({ partitions }) => partitions), api).to.have.length(1)
    }
  })

  it('reads the catalog once for all topic ids of a request', async () => {
    for (const api of ['Metadata', 'DeleteTopics']) {
      scans = 0
      await ask(api, { topics: ['01', '02', '03'].map(id => ({ name: null, id })) })
      expect(scans, api).to.equal(1)
    }
  })

  it('closes the oldest connection without permissions when there are too many', async () => {
    const [port] = await freePorts(1)
    const gateway = kafkaGateway([`127.0.0.1:${port}`], undefined).create(runtime)
    const clients: Socket[] = []
    const expectAnswer = async (client: Socket): Promise<void> => {
      client.write(API_VERSIONS)
      await once(client, 'data')
    }
    await gateway.start()
    try {
      while (clients.length <= STRANGERS_MAX) {
        clients.push(connect(port!, '127.0.0.1'))
        await expectAnswer(clients.at(-1)!)
      }

      await (clients[0]!.closed ? undefined : once(clients[0]!, 'close'))
      await expectAnswer(clients[1]!)
    } finally {
      clients.forEach(client => client.destroy())
      await gateway.stop()
    }
  })
})
