import { expect } from 'chai'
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
