/** The parts of share groups that need no cluster, and one run on a real node. */
import { expect } from 'chai'
import * as fc from 'fast-check'
import { crc32c } from '../../../src/base/crc32c.js'
import { heightsOf, runsOf } from '../../../src/chain/heights.js'
import { Codec } from '../../../src/chain/index.js'
import { KeyCharges } from '../../../src/features/kafka/groups/key-charges.js'
import {
  batchesWithOnly,
  locateBatches,
  offsetsWithRecords
} from '../../../src/features/kafka/share/acquired-batches.js'
import { splitByRuns } from '../../../src/features/kafka/share/record-locks.js'
import { SHARE_MEMBERS_MAX, ShareMembers } from '../../../src/features/kafka/share/share-members.js'
import { ShareSessions } from '../../../src/features/kafka/share/share-sessions.js'
import { compressBatches } from '../../../src/features/kafka/wire/batch.js'
import { KAFKA } from '../../../src/features/kafka/wire/errors.js'
import { freePorts } from '../../../src/node/start/free-ports.js'
import { eventually } from '../../cluster/eventually.js'
import { LocalCluster } from '../../cluster/local-cluster.js'
import { ManualClock } from '../../manual-clock.js'
import { batchOf, RawClient } from './raw-client.js'
import { groupConfigsRequest, ShareConsumer, valuesIn } from './share-consumer.js'
import { upTo } from './share-fixture.js'
import type { Session } from '../../../src/features/kafka/session.js'

const offsets = fc.subarray(upTo(30))

describe('share groups', () => {
  it('split ranges of offsets like sets', async () => {
    await fc.assert(fc.property(offsets, offsets, (some, others) => {
      const { inside, outside } = splitByRuns(runsOf(some), runsOf(others))
      expect([...heightsOf(inside)]).to.deep.equal(some.filter(offset => others.includes(offset)))
      expect([...heightsOf(outside)]).to.deep.equal(some.filter(offset => !others.includes(offset)))
    }))
  })

  it('reduce a batch to the acquired records, with a valid checksum', async () => {
    const plain = batchOf(upTo(30).map(offset => `${offset}`.padEnd(100)))
    await fc.assert(fc.property(offsets, fc.constantFrom(Codec.none, Codec.zstd, Codec.lz4), (acquired, codec) => {
      const batches = batchesWithOnly(locateBatches([compressBatches(plain, codec)]), runsOf(acquired))
      expect([...valuesIn(batches)]).to.deep.equal(acquired.map(offset => [offset, `${offset}`]))
      expect(offsetsWithRecords(locateBatches(batches))).to.deep.equal(runsOf(acquired))
      for (const batch of batches) {
        expect(Buffer.from(batch).readUInt32BE(17)).to.equal(crc32c(batch.subarray(21)))
      }
    }))
  })

  it('limit the members of a group, and the subscriptions of a login', () => {
    const members = new ShareMembers(new ManualClock(), new KeyCharges())
    const join = (group: string, id: number, topics = 1, peer = 'greedy') => (): unknown =>
      members.subscribe(group, {
        id: `${id}`,
        peer,
        client: '',
        host: '',
        rack: null,
        topics: upTo(topics).map(String)
      }, 1)
    upTo(SHARE_MEMBERS_MAX).forEach(id => join('full', id)())
    join('large', 0, 20_000)()

    expect(join('full', SHARE_MEMBERS_MAX)).to.throw().with.property('code', KAFKA.groupMaxSizeReached)
    expect(join('large', 1, 20_000)).to.throw().with.property('code', KAFKA.groupMaxSizeReached)
    expect(join('large', 2, 1, 'modest')).not.to.throw()
    members.remove('large', '0')
    expect(join('large', 1, 20_000)).not.to.throw()
  })

  it("limit a login's sessions and their partitions, until its connection ends", () => {
    const sessions = new ShareSessions({} as never)
    const connection = new AbortController()
    const open =
      (member: number, count: number, peer = 'greedy', signal = new AbortController().signal) => (): void => {
        const session = sessions.begin('group', `${member}`, 0, { peer, signal, connection: {} } as Session)
        sessions.update(session, upTo(count).map(partitionIndex => ({ topicId: '', partitionIndex })), [])
      }
    upTo(8_191).forEach(member => open(member, 0, 'greedy', connection.signal)())

    expect(open(-1, 1)).to.throw().with.property('code', KAFKA.shareSessionLimitReached)
    open(-2, 0)()
    expect(open(-3, 0)).to.throw().with.property('code', KAFKA.shareSessionLimitReached)
    expect(open(-3, 100, 'modest')).not.to.throw()
    connection.abort()
    expect(open(-3, 100)).not.to.throw()
  })

  it('keep their configs and acknowledgements when a real node restarts', async () => {
    const kafkaPorts = await freePorts(1)
    const cluster = await LocalCluster.start(1, { kafkaPorts })
    const connect = async (): Promise<ShareConsumer> =>
      await ShareConsumer.on(await RawClient.connect(kafkaPorts[0]!), 'workers', 'jobs')
    try {
      const stream = await (await cluster.connect()).createStream('jobs')
      await stream.append('first')
      await stream.append('second')
      const member = await connect()
      const configs = { 'share.auto.offset.reset': 'earliest', 'share.record.lock.duration.ms': '60000' }
      await member.kafka.ask('IncrementalAlterConfigs', 1, groupConfigsRequest('workers', configs))
      await eventually('the member has its partition', async () => {
        await member.kafka.ask('FindCoordinator', 3, { key: 'workers' })
        const join = { groupId: 'workers', memberId: member.memberId, subscribedTopicNames: ['jobs'] }
        return (await member.kafka.ask('ShareGroupHeartbeat', 1, join)).assignment?.topicPartitions?.length === 1
      })
      await member.fetch({ maxWaitMs: 60_000 })
      expect(await member.acknowledge('accept', [0])).to.equal(KAFKA.none)
      await cluster.stopNode(0)
      await cluster.startNode(0)
      await stream.tail({ fresh: true })
      const { records, response } = await (await connect()).fetch({ maxWaitMs: 60_000 })

      expect(records).to.deep.equal([{ offset: 1, count: 1, value: 'second' }])
      expect(response.acquisitionLockTimeoutMs).to.equal(60_000)
    } finally {
      await cluster.stop()
    }
  })
})
