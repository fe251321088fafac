import { expect } from 'chai'
import { Reassignments } from '../../../src/features/kafka/admin/reassignments.js'
import { Metadata } from '../../../src/features/kafka/topics/metadata.js'
import { memoryLog } from '../../actors/fixtures.js'
import { ManualClock } from '../../manual-clock.js'
import { someId } from '../../protocols/world.js'
import type { RequestOf } from '../../../src/features/kafka/wire/apis.js'
import type { GatewayRuntime } from '../../../src/features/kafka/runtime.js'
import type { Session } from '../../../src/features/kafka/session.js'

/** Returns the errors that a node logs if a topic's master, which has these listeners, connects during a request. */
async function errorsWith (listeners: readonly string[]): Promise<string[]> {
  const log = memoryLog()
  const descriptor = { shards: [], settings: { replication: 1 } }
  const topic = { name: 'orders', stream: someId(1), genesis: { createdAt: -Infinity, descriptor } }
  let isUp = false
  const runtime = {
    self: 'self',
    clock: new ManualClock(),
    logger: () => log,
    members: { all: () => [{ peerId: 'master', zone: '' }] },
    access: { isFollowed: true, may: () => true },
    catalog: {
      partitionCount: () => 1,
      byName: () => topic,
      byStream: () => topic,
      partitionsOf: () => [topic],
      member: () => ({ number: 1 }),
      kafkaDefaults: {}
    },
    shards: { isLocked: () => false, tail: () => undefined },
    directory: { masterOf: () => undefined },
    census: { count: async () => [], newestOf: () => undefined },
    hub: { isUp: () => isUp },
    findMaster: async () => {
      isUp = true
      return { peerId: 'master' }
    }
  } as unknown as GatewayRuntime
  const metadata = new Metadata(runtime, { listenersOf: () => isUp ? listeners : [], create: async () => {} })
  const request = { topics: [{ name: 'orders', topicId: '' }] } as unknown as RequestOf<'Metadata'>
  await metadata.handlers.Metadata(request, { peer: 'client', listener: 0, version: 7 } as Session)

  return log.errors
}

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
      members: { all: () => [{ peerId: 'old', zone: '' }, { peerId: 'new', zone: '' }] },
      access: { may: () => true },
      catalog: {
        streams: [topic],
        byName: () => topic,
        byStream: () => topic,
        partitionsOf: () => [topic],
        member: () => ({ number: 1 })
      },
      catalogStream: { catchUp: async () => {} },
      shards: { isLocked: () => false, tail: () => undefined },
      directory: { masterOf: () => undefined },
      census: { count: async () => [], newestOf: () => ({ shards, replication: 1 }) },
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
