import { expect } from 'chai'
import { Pressure } from '../../../src/base/pressure.js'
import { Reassignments } from '../../../src/features/kafka/admin/reassignments.js'
import { Metadata } from '../../../src/features/kafka/topics/metadata.js'
import { Admission, Lane } from '../../../src/protocols/wire/admission.js'
import { memoryLog } from '../../actors/fixtures.js'
import { ManualClock } from '../../manual-clock.js'
import { someId } from '../../protocols/world.js'
import type { RequestOf } from '../../../src/features/kafka/wire/apis.js'
import type { GatewayRuntime } from '../../../src/features/kafka/runtime.js'
import type { Session } from '../../../src/features/kafka/session.js'

const REQUEST = { topics: [{ name: 'orders', topicId: '' }] } as unknown as RequestOf<'Metadata'>
const SESSION = { peer: 'client', listener: 0, version: 7 } as Session

/** Returns a node with one topic, whose master connects when it is looked up. */
function runtimeWith (partitions: number, changes: object): GatewayRuntime {
  const clock = new ManualClock()
  const descriptor = { shards: [], settings: { replication: 1 } }
  const topic = { name: 'orders', stream: someId(1), genesis: { createdAt: -Infinity, descriptor } }
  let isUp = false

  return {
    self: 'self',
    clock,
    admission: new Admission({ clock, pressure: new Pressure(clock) }),
    members: { cells: () => [{ peerId: 'master', zone: '' }] },
    access: { isFollowed: true, may: () => true },
    catalog: {
      partitionCount: () => partitions,
      byName: () => topic,
      byStream: () => topic,
      partitionsOf: () => Array.from({ length: partitions }, () => topic),
      member: () => ({ number: 1 }),
      kafkaDefaults: {}
    },
    shards: { hasLockedEnd: () => false, tail: () => undefined },
    directory: { masterOf: () => undefined },
    census: { count: async () => [] },
    heads: { of: () => undefined, isAtGenesis: () => true },
    hub: { isUp: () => isUp },
    findMaster: async () => {
      isUp = true
      return { peerId: 'master' }
    },
    ...changes
  } as unknown as GatewayRuntime
}

/** Returns the errors that a node logs if a topic's master, which has these listeners, connects during a request. */
async function errorsWith (listeners: readonly string[]): Promise<string[]> {
  const log = memoryLog()
  const runtime = runtimeWith(1, { logger: () => log })
  const listenersOf = (peer: string): readonly string[] => runtime.hub.isUp(peer) ? listeners : []
  await new Metadata(runtime, { listenersOf, create: async () => {} }).handlers.Metadata(REQUEST, SESSION)

  return log.errors
}

describe('a node that describes many partitions', () => {
  it('describes one slice in a turn of its event loop, however many clients ask', async () => {
    let described = 0
    const tail = (): object => {
      described++
      return { master: 'master' }
    }
    const runtime = runtimeWith(600, { shards: { hasLockedEnd: () => false, tail } })
    const { handlers } = new Metadata(runtime, { listenersOf: () => ['master:9092'], create: async () => {} })
    const asking = ['a', 'b', 'c'].map(async client =>
      await handlers.Metadata(REQUEST, { ...SESSION, lane: new Lane(client) })
    )
    const inFirstTurn = await new Promise(resolve => runtime.clock.defer(() => resolve(described)))

    expect(inFirstTurn).to.equal(256)
    for (const response of await Promise.all(asking)) {
      const indexes = response!.topics![0]!.partitions!.map(({ partitionIndex }) => partitionIndex)
      expect(indexes).to.deep.equal([...Array(600).keys()])
    }
  })
})

describe('the log of a node that describes topics', () => {
  it('has no error for a master that connects during a request', async () => {
    expect(await errorsWith(['master:9092'])).to.deep.equal([])
  })

  it('has an error for a master without a listener for Kafka clients', async () => {
    expect(await errorsWith([])).to.have.length(1)
  })
})

describe('the list of reassignments', () => {
  it('leaves out a partition that has arrived on its assigned node, even if this node has not heard of that', async () => {
    const descriptor = { shards: [{ peerId: 'old' }], settings: { replication: 1 } }
    const genesis = { createdAt: -Infinity, descriptor }
    const topic = { name: 'orders', stream: someId(1), genesis, assigned: { peers: ['new'] } }
    let shards = descriptor.shards
    const runtime = {
      self: 'self',
      clock: new ManualClock(),
      logger: memoryLog,
      members: { cells: () => [{ peerId: 'old', zone: '' }, { peerId: 'new', zone: '' }] },
      access: { may: () => true },
      catalog: {
        streams: [topic],
        byName: () => topic,
        byStream: () => topic,
        partitionsOf: () => [topic],
        member: () => ({ number: 1 })
      },
      catalogStream: { catchUp: async () => {} },
      shards: { hasLockedEnd: () => false, tail: () => undefined },
      directory: { masterOf: () => undefined },
      census: { count: async () => [] },
      heads: { of: () => ({ descriptor: { shards, settings: { replication: 1 } } }), isAtGenesis: () => true },
      hub: { isUp: () => true },
      findMaster: async () => {
        shards = [{ peerId: 'new' }]
        return shards[0]
      }
    } as unknown as GatewayRuntime
    const metadata = new Metadata(runtime, { listenersOf: () => [], create: async () => {} })
    const { handlers } = new Reassignments(runtime, metadata)
    const request = { timeoutMs: 1_000, topics: null }

    expect(await handlers.ListPartitionReassignments(request, { peer: 'client' } as Session)).to.deep.equal({
      topics: []
    })
  })
})
