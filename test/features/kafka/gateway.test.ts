import { ProofConfigs } from '../../../src/features/kafka/admin/proof-configs.js'
import { once } from 'node:events'
import { connect } from 'node:net'
import { expect } from 'chai'
import { BusyError, NotAllowedError } from '../../../src/base/errors.js'
import { Events } from '../../../src/base/events.js'
import { ConfigAdmin } from '../../../src/features/kafka/admin/config-admin.js'
import { DeleteRecords } from '../../../src/features/kafka/admin/delete-records.js'
import { KAFKA } from '../../../src/features/kafka/wire/errors.js'
import { Fetch } from '../../../src/features/kafka/fetch/fetch.js'
import { ListOffsets } from '../../../src/features/kafka/fetch/list-offsets.js'
import { ServedPartitions } from '../../../src/features/kafka/fetch/served-partitions.js'
import { KafkaGateway, STRANGERS_MAX } from '../../../src/features/kafka/gateway.js'
import { Metadata } from '../../../src/features/kafka/topics/metadata.js'
import { Produce } from '../../../src/features/kafka/produce/produce.js'
import { withRecentGrants } from '../../../src/features/kafka/topics/recent-grants.js'
import { TopicAdmin } from '../../../src/features/kafka/admin/topic-admin.js'
import { partitionOf, topicOf } from '../../../src/features/kafka/topics/topics.js'
import { freePorts } from '../../../src/node/start/free-ports.js'
import { memoryLog } from '../../actors/fixtures.js'
import { ManualClock } from '../../manual-clock.js'
import { someId } from '../../protocols/world.js'
import { askHandler } from './ask.js'
import { Authenticator } from '../../../src/features/logins/authenticator.js'
import { parseListener } from '../../../src/node/start/listener.js'
import { systemClock } from '../../../src/base/clock.js'
import { Pressure } from '../../../src/base/pressure.js'
import { Admission } from '../../../src/protocols/wire/admission.js'
import type { Socket } from 'node:net'
import type { ApiName, ResponseOf } from '../../../src/features/kafka/wire/apis.js'
import type { GatewayRuntime } from '../../../src/features/kafka/runtime.js'
import type { Handlers, Session } from '../../../src/features/kafka/session.js'
import type { SomeOf } from './ask.js'

const NAMES = ['single', 'orders', 'orders/1', 'orders/01', 'headless/0', 'single/1']
/** an ApiVersions request with its length */
const API_VERSIONS = Buffer.from('0000000a0012000000000001ffff', 'hex')

describe('the Kafka gateway', () => {
  const streams = NAMES.map((name, index) => ({
    name,
    stream: someId(index + 1),
    genesis: { descriptor: { shards: [], settings: { name, ...name === 'orders/1' ? { partition: 1 } : {} } } }
  }))
  const partitionsOf = (id: string): typeof streams =>
    id === streams[1]!.stream ? streams.slice(1, 3) : streams.filter(({ stream }) => stream === id)
  const session = { peer: 'client', version: 6, listener: 0, signal: new AbortController().signal } as Session
  let isAllowed: boolean
  let scans: number
  let log: ReturnType<typeof memoryLog>
  let runtime: GatewayRuntime
  let handlers: Partial<Handlers>

  beforeEach(() => {
    ;[isAllowed, scans, log] = [false, 0, memoryLog()]
    const refusal = ({ peer }: Session, right: string, { name = 'the cluster' } = {}): Error =>
      new NotAllowedError(peer, right, name)
    const demand = (...asked: Parameters<typeof refusal>): void => {
      if (!isAllowed) {
        throw refusal(...asked)
      }
    }
    runtime = {
      self: 'self',
      clock: new ManualClock(),
      logger: () => log,
      meter: { gauge: () => {}, total: () => {} },
      members: { cells: () => [] },
      census: { count: async () => [] },
      heads: { of: () => undefined, isLocked: () => false, isAtGenesis: () => true },
      onUnattended: new Set(),
      deadLetters: {},
      positions: new Set(),
      services: { transaction: {} },
      events: new Events(),
      shards: { hasLockedEnd: () => true, tail: () => undefined },
      access: {
        isFollowed: true,
        may: () => isAllowed,
        rates: { over: () => undefined },
        refusal,
        demand,
        check: async (...asked: Parameters<typeof demand>) => demand(...asked)
      },
      refusals: { count: () => {}, close: () => {} },
      catalog: {
        get streams () {
          scans++
          return streams
        },
        byName: (name: string) => streams.find(named => named.name === name),
        byStream: (stream: string) => streams.find(named => named.stream === stream),
        partitionsOf,
        member: () => undefined,
        partitionCount: (stream: string) => partitionsOf(stream).length,
        kafkaDefaults: { partitions: 1, autoCreateTopics: true }
      },
      admission: new Admission({ clock: systemClock, pressure: new Pressure(systemClock) }),
      catalogStream: { catchUp: async () => {} }
    } as unknown as GatewayRuntime
    const counter = { add: () => {} }
    const reading = { partitions: new ServedPartitions(runtime), budget: { charge: () => {} } }
    handlers = withRecentGrants(runtime, {
      ...new Metadata(runtime, { listenersOf: () => [], create: async () => {} }).handlers,
      ...new Fetch(runtime, { ...reading, sent: counter, nodes: { lost: session.signal } }).handlers,
      ...new ListOffsets(runtime, reading).handlers,
      ...new Produce(runtime, {
        written: counter,
        budget: { charge: () => {}, pauseMs: () => 0 },
        onError: () => {},
        staging: { unfinished: async () => [] } as never,
        transactional: {} as never
      })
        .handlers,
      ...new TopicAdmin(runtime).handlers,
      ...new ConfigAdmin(runtime, new ProofConfigs(runtime, { charge: () => {} })).handlers,
      ...new DeleteRecords(runtime).handlers
    } as Handlers)
  })

  const ask = async <Name extends ApiName>(api: Name, request: SomeOf<Name>): Promise<ResponseOf<Name>> =>
    await askHandler(handlers, api, request, { ...session, onInterruption: () => {} })

  it('reports the end of a partition only after a majority has confirmed its master', async () => {
    isAllowed = true
    const endIf = async (confirm: () => Promise<void>): Promise<unknown> => {
      const shards = { hasLockedEnd: () => false, tail: () => ({ role: 'master', dataEnd: 7, confirm }) }
      Object.assign(runtime, { shards, segments: { firstKept: () => undefined, newest: () => undefined } })
      const partitions = [{ partitionIndex: 0, timestamp: -1 }]
      return (await ask('ListOffsets', { topics: [{ name: 'single', partitions }] })).topics![0]!.partitions![0]
    }

    expect(await endIf(async () => {})).to.deep.equal({ partitionIndex: 0, offset: 7 })
    expect(await endIf(async () => await Promise.reject(new Error('replaced'))))
      .to.deep.equal({ partitionIndex: 0, errorCode: KAFKA.notLeader })
  })

  it('reports an offset as out of range, or a time as not found, only as a confirmed leader', async () => {
    isAllowed = true
    const codesOf = async (owner: object): Promise<unknown[]> => {
      const master = { role: 'master', dataEnd: 7, commitEnd: 7, endKnown: true, ...owner }
      Object.assign(runtime, {
        shards: { hasLockedEnd: () => false, tail: () => master },
        segments: { firstKept: () => ({ height: 7 }), newest: () => undefined }
      })
      const fetch = { topic: 'single', partitions: [{ partition: 0, fetchOffset: 9 }] }
      const topics = [{ name: 'single', partitions: [{ partitionIndex: 0, offset: 9, timestamp: 1_000 }] }]
      return [
        (await ask('Fetch', { sessionEpoch: -1, topics: [fetch] })).responses,
        (await ask('DeleteRecords', { topics })).topics,
        (await ask('ListOffsets', { topics })).topics
      ].map(answers => answers![0]!.partitions![0]!.errorCode)
    }

    expect(await codesOf({ confirm: async () => {} }))
      .to.deep.equal([KAFKA.offsetOutOfRange, KAFKA.offsetOutOfRange, undefined])
    expect(await codesOf({ confirm: async () => await Promise.reject(new Error('replaced')) }))
      .to.deep.equal(Array(3).fill(KAFKA.notLeader))
    expect(await codesOf({ confirm: async () => {}, certificate: {} })).to.deep.equal(Array(3).fill(KAFKA.notLeader))
  })

  it('finds the partitions of topics, and no other streams', () => {
    const found = (topic: string, index: number): string | undefined => partitionOf(runtime.catalog, topic, index)?.name

    expect([found('single', 0), found('orders', 1)]).to.deep.equal(['single', 'orders/1'])
    expect([found('single', 1), found('orders', 2), found('headless', 0)]).to.deep.equal(Array(3).fill(undefined))
    expect(streams.map(({ stream }) => topicOf(runtime.catalog, stream)?.partition)).to.deep.equal(
      [0, 0, 1, undefined, undefined, undefined]
    )
  })

  for (const [api, askFor] of Object.entries<(name: string) => Promise<unknown>>({
    Produce: async name => await ask('Produce', { acks: 1, topicData: [{ name, partitionData: [{ index: 0 }] }] }),
    Fetch: async topic =>
      await ask('Fetch', {
        minBytes: 0,
        sessionEpoch: -1,
        maxWaitMs: 0,
        topics: [{ topic, partitions: [{ partition: 0, fetchOffset: 0 }] }]
      }),
    ListOffsets: async name =>
      await ask('ListOffsets', { topics: [{ name, partitions: [{ partitionIndex: 0, timestamp: -1 }] }] }),
    Metadata: async name => await ask('Metadata', { topics: [{ name, topicId: '' }] }),
    DescribeProducers: async name => await ask('DescribeProducers', { topics: [{ name, partitionIndexes: [0] }] }),
    DeleteTopics: async name => await ask('DeleteTopics', { topics: [{ name, topicId: '' }] }),
    CreatePartitions: async name => await ask('CreatePartitions', { topics: [{ name, count: 3, assignments: null }] }),
    DeleteRecords: async name =>
      await ask('DeleteRecords', { topics: [{ name, partitions: [{ partitionIndex: 0 }] }] }),
    DescribeTopicPartitions: async name =>
      await ask('DescribeTopicPartitions', { topics: [{ name }], responsePartitionLimit: 9, cursor: null }),
    AlterConfigs: async resourceName =>
      await ask('AlterConfigs', { resources: [{ resourceType: 2, resourceName, configs: [] }] }),
    DescribeConfigs: async resourceName =>
      await ask('DescribeConfigs', { resources: [{ resourceType: 2, resourceName, configurationKeys: null }] })
  })) {
    it(`does not tell a client without permissions whether a topic exists: ${api}`, async () => {
      const answer = async (name: string): Promise<string> =>
        JSON.stringify(await askFor(name)).replaceAll(name, 'NAME')

      expect(await answer('missing')).to.equal(await answer('orders')).and.include(
        `"errorCode":${KAFKA.topicAuthorizationFailed}`
      )
      isAllowed = true
      expect(await answer('missing')).to.include(`"errorCode":${KAFKA.unknownTopicOrPartition}`)
    })

    it(`does not report a topic as unknown unless it has caught up with the catalog: ${api}`, async () => {
      isAllowed = true
      runtime.catalogStream.catchUp = async () => await Promise.reject(new Error('no majority'))

      expect(await askFor('missing').then(JSON.stringify, (err: Error) => err.name))
        .to.match(/^BusyError$|"errorCode":(5|6|7|19)\b/)
    })

    it(`does not refuse a client whose permission the node has not heard of yet: ${api}`, async () => {
      const refusal = `"errorCode":${KAFKA.topicAuthorizationFailed}`
      runtime.access.check = async () => {
        throw new BusyError('The node has just started')
      }
      const answer = await askFor('missing').then(JSON.stringify, (err: Error) => err.name)
      expect(answer).to.match(/^BusyError$|"errorCode":(5|6|7|19)\b/).and.not.include(refusal)

      runtime.access.check = async () => {
        isAllowed = true
      }
      expect(JSON.stringify(await askFor('missing'))).to.include('errorCode').and.not.include(refusal)
    })
  }

  it('lists no topics before it has read the catalog, and the known ones while it lags behind', async () => {
    isAllowed = true
    runtime.catalogStream.catchUp = async () => await Promise.reject(new Error('no majority'))
    const { topics } = await ask('Metadata', { topics: ['single', 'missing'].map(name => ({ name, topicId: '' })) })
    expect(topics!.map(({ errorCode }) => errorCode)).to.deep.equal([undefined, KAFKA.leaderNotAvailable])

    Object.assign(runtime.access, { isFollowed: false })
    expect(await ask('Metadata', { topics: null }).catch((err: unknown) => err)).to.be.instanceOf(BusyError)
    runtime.catalogStream.catchUp = async () => {
      Object.assign(runtime.access, { isFollowed: true })
    }
    expect((await ask('Metadata', { topics: null })).topics!.map(({ name }) => name)).to.deep.equal([
      'single',
      'orders'
    ])
  })

  it('logs once that a master that is up has no listener', async () => {
    isAllowed = true
    let isUp = false
    Object.assign(runtime, {
      hub: { isUp: () => isUp },
      shards: {
        hasLockedEnd: () => false,
        tail: () => ({ master: 'plain-node', descriptor: { shards: [], settings: {} } })
      }
    })
    await ask('Metadata', { topics: [{ name: 'orders', topicId: '' }] })
    expect(log.lines).to.deep.equal([])

    isUp = true
    await ask('Metadata', { topics: [{ name: 'orders', topicId: '' }] })
    expect(log.lines).to.have.lengthOf(1).and.to.match(/plain-node/)
  })

  it('answers once for what a request repeats', async () => {
    isAllowed = true
    const fetch = { topic: 'missing', partitions: [{ partition: 0 }, { partition: 0 }] }
    const list = { name: 'missing', partitions: [{ partitionIndex: 0 }, { partitionIndex: 0 }] }

    expect(await ask('Metadata', { topics: Array(3).fill({ name: 'orders', topicId: '' }) })).to.have.property('topics')
      .with
      .length(1)
    const { responses } = await ask('Fetch', { sessionEpoch: -1, topics: [fetch, fetch] })
    expect(responses?.flatMap(({ partitions }) => partitions)).to.have.length(1)
    const { topics } = await ask('ListOffsets', { topics: [list, list] })
    expect(topics?.flatMap(({ partitions }) => partitions)).to.have.length(1)
  })

  it('reads an unchanged catalog once for all topic ids', async () => {
    scans = 0
    for (const api of ['Metadata', 'DeleteTopics'] as const) {
      await ask(api, { topics: ['01', '02', '03'].map(topicId => ({ name: null, topicId })) })
      expect(scans, api).to.be.at.most(1)
    }
  })

  it('closes the oldest connection without permissions when there are too many', async () => {
    const [port] = await freePorts(1)
    const gateway = new KafkaGateway(
      { ...runtime, authenticator: new Authenticator(runtime) },
      { listeners: [parseListener(`127.0.0.1:${port}`, undefined)] }
    )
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

      if (!clients[0]!.closed) {
        await once(clients[0]!, 'close')
      }
      await expectAnswer(clients[1]!)
    } finally {
      clients.forEach(client => client.destroy())
      await gateway.stop()
    }
  })
})
