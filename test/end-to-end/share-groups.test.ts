/** Kafka's share groups on one virtual node: records, dead letters, members, administration and permissions. */
import { expect } from 'chai'
import { deadLetterCalls, DeadLetters } from '../../src/features/groups/client/dead-letters.js'
import { SHARE_GROUPS_MAX } from '../../src/features/kafka/share/native-groups.js'
import { COPIES_RECORDS, DEAD_LETTER_AUTHOR, DEAD_LETTER_TOPIC } from '../../src/features/kafka/share/share-settings.js'
import { KAFKA } from '../../src/features/kafka/wire/errors.js'
import { eventually } from '../cluster/eventually.js'
import { collect } from '../cluster/keyed-records.js'
import { errorsIn, throwIfFailed } from '../features/kafka/acl-client.js'
import { ACK } from '../features/kafka/share-consumer.js'
import { deliveriesOf, offsetsOf, ShareFixture, upTo } from '../features/kafka/share-fixture.js'
import { takeLines } from '../node-logs.js'
import type { Stream } from '../../src/api/surface.js'
import type { ResponseOf } from '../../src/features/kafka/wire/apis.js'
import type { RawClient } from '../features/kafka/raw-client.js'

const LOCK = 'share.record.lock.duration.ms'
const START = 'share.auto.offset.reset'

function exactly (maxRecords: number): object {
  return { maxRecords, shareAcquireMode: 1 }
}

async function heartbeat (
  kafka: RawClient,
  groupId: string,
  fields: object = {}
): Promise<ResponseOf<'ShareGroupHeartbeat'>> {
  return await kafka.ask('ShareGroupHeartbeat', 1, {
    groupId,
    memberId: 'a',
    subscribedTopicNames: [groupId],
    ...fields
  })
}

/** Waits for so many dead letters, and returns the key, the value and the headers of each as one object. */
async function lettersIn (stream: Stream, count: number): Promise<Array<Record<string, string | undefined>>> {
  await eventually('the dead letters are copied', async () => (await collect(stream.stream())).length >= count)
  const text = (bytes?: Uint8Array | null): string | undefined =>
    bytes == null ? undefined : Buffer.from(bytes).toString()

  return (await collect(stream.stream())).map(block => {
    const { key, value, headers } = block.parts()
    const named = Object.fromEntries(headers.map(({ name, value }) => [name, text(value)]))
    return { key: text(key), value: text(value), partition: `${block.partition}`, ...named }
  })
}

describe('a share group', () => {
  let site: ShareFixture

  before(async () => {
    site = await ShareFixture.start(1)
  })
  after(async () => {
    await site.cluster.stop()
  })

  describe('with records', () => {
    it('gives whole batches to different members, or exactly as many records as they ask for', async () => {
      const { name } = await site.queue(300)
      const first = await site.consumer(name)
      const second = await site.consumer(name)

      expect(offsetsOf(await first.fetch({ maxRecords: 1 }))).to.deep.equal(upTo(100))
      expect(await second.fetch(exactly(2))).to.deep.include({
        sent: 2,
        records: [{ offset: 100, count: 1, value: 'job-100' }, { offset: 101, count: 1, value: 'job-101' }]
      })
      expect(offsetsOf(await first.fetch({ maxBytes: 1 }))).to.deep.equal(upTo(200, 102))
    })

    it('applies the acknowledgements in a fetch, and shows them in the native group', async () => {
      const { name, native } = await site.queue(3)
      const member = await site.consumer(name)
      await member.fetch()
      const batch = { firstOffset: 0, lastOffset: 2, acknowledgeTypes: [ACK.accept, ACK.release, ACK.reject] }

      expect(deliveriesOf(await member.fetch({}, [batch]))).to.equal('1:2')
      expect(await native.info()).to.include({ lagRecords: 1, deadLetters: 1 })
      await native.retry()
      expect(offsetsOf(await member.fetch())).to.deep.equal([2])
    })

    it('delivers a released record before a long backlog', async () => {
      const member = await site.consumer((await site.queue(10_000)).name)
      await member.fetch(exactly(1))
      await site.cluster.sleep(2_000)
      await member.acknowledge('release', [0])
      await site.cluster.sleep(10)

      expect(deliveriesOf(await member.fetch(exactly(2)))).to.equal('0:2 1:1')
    })

    it('delivers a record alone from the third time on, and gives up at the limit', async () => {
      const { name, native } = await site.queue(2, { 'share.delivery.count.limit': '3' })
      const member = await site.consumer(name)
      for (const expected of ['0:1 1:1', '0:2 1:2', '0:3', '1:3', '']) {
        const fetched = await member.fetch()
        expect(deliveriesOf(fetched)).to.equal(expected)
        await member.acknowledge('release', offsetsOf(fetched))
      }

      expect((await native.deadLetters()).map(({ deliveries }) => deliveries)).to.deep.equal([3, 3])
    })

    it('ends a lock unless it is renewed, and refuses a late acknowledgement as a whole', async () => {
      const member = await site.consumer((await site.queue(2, { [LOCK]: '15000' })).name)
      expect((await member.fetch()).response.acquisitionLockTimeoutMs).to.equal(15_000)
      await site.cluster.sleep(14_000)
      expect(await member.acknowledge('renew', [1])).to.equal(KAFKA.none)
      await site.cluster.sleep(2_000)

      expect(await member.acknowledge('accept', [0, 1])).to.equal(KAFKA.invalidRecordState)
      expect(deliveriesOf(await member.fetch())).to.equal('0:2')
      expect(await member.acknowledge('accept', [0, 1])).to.equal(KAFKA.none)
    })

    it('counts a delivery when a session or its connection ends', async () => {
      const { name } = await site.queue(1)
      const closing = await site.consumer(name)
      await closing.fetch()
      await closing.send([], { shareSessionEpoch: -1 })
      const vanishing = await site.consumer(name)
      expect(deliveriesOf(await vanishing.fetch())).to.equal('0:2')
      vanishing.kafka.close()

      expect(deliveriesOf(await (await site.consumer(name)).fetch())).to.equal('0:3')
      expect((await closing.fetch()).errorCode).to.equal(KAFKA.shareSessionNotFound)
    })

    it('limits the locked records, but lets the others pass a record that is held', async () => {
      const member = await site.consumer((await site.queue(300, { 'share.partition.max.record.locks': '100' })).name)
      expect(offsetsOf(await member.fetch())).to.deep.equal(upTo(100))
      expect(offsetsOf(await member.fetch())).to.deep.equal([])
      await member.acknowledge('accept', upTo(100, 1))

      expect(offsetsOf(await member.fetch())).to.deep.equal(upTo(200, 100))
    })

    it('skips leased records that are erased or deleted, and has no lag for them', async () => {
      const { name, stream, native } = await site.queue(6)
      const member = await site.consumer(name)
      await member.fetch(exactly(1))
      await stream.erase([3, 5], { delayMs: 0 })
      await stream.erasures.gone()
      const topics = [{ name, partitions: [{ partitionIndex: 0, offset: 2 }] }]
      throwIfFailed(await site.admin.askAny('DeleteRecords', 1, { topics, timeoutMs: 10_000 }))

      expect((await member.fetch()).records.map(({ value }) => value)).to.deep.equal(['job-2', 'job-4'])
      await member.acknowledge('accept', [0, 2, 4])
      expect(await native.info()).to.include({ lagRecords: 0, lost: 1 })
    })

    it('delivers nothing while an admin has paused the native group, and leaves it when it is idle', async () => {
      const { name, native } = await site.queue(2)
      const member = await site.consumer(name)
      await member.fetch(exactly(1))
      await native.pause()
      expect(deliveriesOf(await member.fetch())).to.equal('')
      await native.resume()
      expect(deliveriesOf(await member.fetch())).to.equal('1:1')
      await member.acknowledge('accept', [0, 1])
      await site.cluster.sleep(61_000)

      expect(await native.members()).to.deep.equal([])
    })

    it('begins at the end or at a time, and at the start of an added partition', async () => {
      const { name, stream } = await site.queue(1, { [START]: 'by_duration:PT10S' })
      await site.cluster.sleep(20_000)
      await stream.append({ value: 'recent' })
      expect(offsetsOf(await (await site.consumer(name)).fetch())).to.deep.equal([1])
      expect(offsetsOf(await (await site.consumer(name, { group: 'late' })).fetch())).to.deep.equal([])
      await stream.alter({ partitions: 2 })
      await stream.partitions[1]!.append({ value: 'added' })

      expect(offsetsOf(await (await site.consumer(name, { group: 'late', partition: 1 })).fetch())).to.deep.equal([0])
    })

    it('refuses invalid acknowledgements and epochs, and keeps the locks', async () => {
      const member = await site.consumer((await site.queue(3)).name)
      await member.fetch()
      const batch = (firstOffset: number, lastOffset: number, ...acknowledgeTypes: number[]): object => ({
        firstOffset,
        lastOffset,
        acknowledgeTypes
      })
      const invalid = [batch(1, 0, 1), batch(0, 2, 1, 1), batch(0, 0), batch(0, 0, 5), batch(0, 0, ACK.renew)]
      for (const batches of [...invalid.map(one => [one]), [batch(0, 1, 1), batch(1, 2, 1)]]) {
        expect(await member.send(batches)).to.equal(KAFKA.invalidRequest)
      }

      expect(await member.send([batch(0, 2 ** 52, 1)])).to.equal(KAFKA.invalidRecordState)
      expect(await member.send([batch(0, 2, 1)])).to.equal(KAFKA.none)
      expect(await member.send([], { shareSessionEpoch: 1 })).to.equal(KAFKA.invalidShareSessionEpoch)
    })
  })

  describe('with dead letters', () => {
    async function rejectAll (name: string): Promise<number[]> {
      const member = await site.consumer(name)
      const rejected = []
      for (;;) {
        const offsets = offsetsOf(await member.fetch({ maxRecords: 700 }))
        if (offsets.length === 0) {
          return rejected
        }
        expect(await member.acknowledge('reject', offsets)).to.equal(KAFKA.none)
        rejected.push(...offsets)
      }
    }

    it('drops the oldest ones if it has no topic for them', async () => {
      const { name, native } = await site.queue(1_100)

      expect(await rejectAll(name)).to.deep.equal(upTo(1_100))
      expect((await native.deadLetters()).map(({ height }) => height)).to.deep.equal(upTo(1_100, 750))
    })

    it('moves each to its topic once, without its key and value', async () => {
      const dead = await site.deadLetterTopic('jobs.many')
      const { name } = await site.queue(1_100, { [DEAD_LETTER_TOPIC]: dead.name })
      expect(await rejectAll(name)).to.deep.equal(upTo(1_100))
      const letters = await lettersIn(dead, 1_100)

      expect(letters.map(letter => Number(letter['__dlq.errors.offset']))).to.deep.equal(upTo(1_100))
      expect(letters[0]).to.include({ key: undefined, value: undefined })
    })

    it("copies a record with its own headers and Kafka's, and erases the copy with it", async () => {
      const dead = await site.deadLetterTopic('jobs.copies', {}, 2)
      const { name, stream } = await site.queue(0, { [DEAD_LETTER_TOPIC]: dead.name, [COPIES_RECORDS]: 'true' }, 4)
      for (const partition of [2, 3]) {
        await stream.partitions[partition]!.append({
          value: `secret-${partition}`,
          headers: [{ name: 'trace', value: '7' }]
        })
        const member = await site.consumer(name, { partition })
        await member.acknowledge('reject', offsetsOf(await member.fetch()))
      }

      expect((await lettersIn(dead, 2)).find(({ value }) => value === 'secret-3')).to.include({
        partition: '0',
        trace: '7',
        '__dlq.errors.topic': name,
        '__dlq.errors.partition': '3',
        '__dlq.errors.offset': '0',
        '__dlq.errors.group': name,
        '__dlq.errors.delivery.count': '1',
        '__dlq.errors.message': 'Offset rejected by client.'
      })
      await stream.partitions[3]!.erase([0], { delayMs: 0 })
      await eventually('the copy is erased', async () => (await dead.erasures.list()).length === 1)
      await dead.erasures.gone()
      expect(site.cluster.filesWith('secret-3')).to.deep.equal([])
    })

    for (const fate of ['has no members', 'uses another topic', 'was deleted'] as const) {
      it(`erases the copy with its record if the group ${fate}`, async () => {
        const secret = `secret of a group that ${fate}`
        const dead = await site.deadLetterTopic(`jobs.${fate.replaceAll(' ', '-')}`)
        const { name, stream, native } = await site.queue(1, {
          [DEAD_LETTER_TOPIC]: dead.name,
          [COPIES_RECORDS]: 'true'
        })
        await stream.append({ value: secret })
        const member = await site.consumer(name)
        await member.acknowledge('reject', offsetsOf(await member.fetch()))
        await lettersIn(dead, 2)
        member.kafka.close()
        await eventually('the leader has left the group', async () => (await native.info()).members === 0, 600_000)
        if (fate === 'uses another topic') {
          await site.configure(name, { [DEAD_LETTER_TOPIC]: (await site.deadLetterTopic('jobs.next')).name })
        } else if (fate === 'was deleted') {
          await native.delete()
        }
        await stream.erase([1], { delayMs: 0 })
        await eventually('the copy is erased', async () => (await dead.erasures.list()).length === 1)
        await dead.erasures.gone()

        expect(site.cluster.filesWith(secret)).to.deep.equal([])
        expect((await lettersIn(dead, 1)).map(({ value }) => value)).to.deep.equal(['job-0'])
      })
    }

    it('copies no content of a record that DeleteRecords has hidden', async () => {
      const dead = await site.deadLetterTopic('jobs.hidden')
      const { name } = await site.queue(2)
      await rejectAll(name)
      const topics = [{ name, partitions: [{ partitionIndex: 0, offset: 1 }] }]
      throwIfFailed(await site.admin.askAny('DeleteRecords', 1, { topics, timeoutMs: 10_000 }))
      await site.configure(name, { [DEAD_LETTER_TOPIC]: dead.name, [COPIES_RECORDS]: 'true' })
      const letters = await lettersIn(dead, 2)

      expect(letters.map(({ key, value }) => [key, value])).to.deep.equal([[undefined, undefined], ['key-1', 'job-1']])
    })

    it('refuses a topic that is unfit, or that the client may not write', async () => {
      await site.deadLetterTopic('jobs.unwilling', { 'errors.deadletterqueue.group.enable': 'false' })
      await site.deadLetterTopic('jobs.compacted', { 'cleanup.policy': 'compact' })
      await (await site.deadLetterTopic('jobs.locked')).lock()
      await site.deadLetterTopic('foreign')
      await site.deadLetterTopic('jobs.own')
      await (await site.consumer('jobs.own', { group: 'picky' })).fetch()
      for (const topic of ['jobs.missing', 'jobs.unwilling', 'jobs.compacted', 'jobs.locked', 'foreign', 'jobs.own']) {
        expect(await site.configure('picky', { [DEAD_LETTER_TOPIC]: topic }), topic).to.deep.equal([
          KAFKA.invalidConfig
        ])
      }
      const { name } = await site.deadLetterTopic('jobs.fit')
      const spy = await site.login({ rights: ['join'], streams: '*' }, { rights: ['append', 'read'], streams: name })
      for (const client of [site.worker, spy.client]) {
        expect(await site.configure('picky', { [DEAD_LETTER_TOPIC]: name }, client)).to.deep.equal([
          KAFKA.topicAuthorizationFailed
        ])
      }
    })

    it('copies nothing from a topic that the author of its configs may not read', async () => {
      const dead = await site.deadLetterTopic('jobs.spied')
      const { name } = await site.queue(1)
      const spy = await site.login(
        { rights: ['join'], streams: '*' },
        { rights: ['append', 'read'], streams: dead.name }
      )
      expect(await site.configure(name, { [DEAD_LETTER_TOPIC]: dead.name }, spy.client)).to.deep.equal([])
      expect(await site.configure(name, { [DEAD_LETTER_AUTHOR]: site.operator.peerId }, spy.client)).to.deep.equal([
        KAFKA.invalidConfig
      ])
      await site.configure(name, { [LOCK]: '15000' })
      await rejectAll(name)
      await site.cluster.sleep(10_000)
      expect(await lettersIn(dead, 0)).to.deep.equal([])
      await site.configure(name, { [DEAD_LETTER_TOPIC]: dead.name })

      expect(await lettersIn(dead, 1)).to.have.length(1)
    })

    it("copies no faster than the quota for writes of its configs' author allows", async () => {
      const dead = await site.deadLetterTopic('jobs.limited')
      const { name, stream } = await site.queue(0)
      const { client } = await site.login(
        { rights: ['join', 'read'], streams: name },
        { rights: ['append'], streams: dead.name, quota: { bytesPerSecond: 1_000 } }
      )
      await site.configure(name, { [DEAD_LETTER_TOPIC]: dead.name, [COPIES_RECORDS]: 'true' }, client)
      await stream.append({ value: 'x'.repeat(40_000) })
      await rejectAll(name)
      await lettersIn(dead, 1)
      await stream.append({ value: 'next' })
      await rejectAll(name)
      await site.cluster.sleep(20_000)
      expect(await lettersIn(dead, 0)).to.have.length(1)
      await site.cluster.sleep(20_000)

      expect(await lettersIn(dead, 2)).to.have.length(2)
    })

    it('copies them once if two rounds begin together', async () => {
      const { name, native } = await site.queue(10)
      await rejectAll(name)
      const source = await site.operator.openPartition(name)
      const { id } = await site.operator.openPartition(`${name}/groups/${native.name}`)
      const { context } = source
      const { signal } = new AbortController()
      const batches: number[] = []
      const letters = await DeadLetters.open({
        ...deadLetterCalls(context, id),
        group: native.name,
        source,
        target: 'jobs.raced',
        streams: context.streams,
        context,
        admit: async copies => {
          batches.push(copies.length)
        }
      }, signal)
      await Promise.all([letters.copyAll(signal), letters.copyAll(signal)])

      expect(batches).to.deep.equal([10])
    })

    for (const api of ['DeleteGroups', 'DeleteShareGroupOffsets', 'AlterShareGroupOffsets'] as const) {
      it(`moves them to their topic before ${api}, which is refused while that fails`, async () => {
        const topic = `jobs.${api}`
        await site.deadLetterTopic(topic)
        const { name } = await site.queue(3, { [DEAD_LETTER_TOPIC]: topic })
        await site.operator.removeStream(topic)
        await rejectAll(name)
        await site.cluster.sleep(61_000) // The leader leaves the idle group, and no longer copies anything.
        const kafka = await site.coordinator(name)
        const partitions = [{ partitionIndex: 0, startOffset: 2 }]
        const request = {
          DeleteGroups: { groupsNames: [name] },
          DeleteShareGroupOffsets: { groupId: name, topics: [{ topicName: name }] },
          AlterShareGroupOffsets: { groupId: name, topics: [{ topicName: name, partitions }] }
        }[api]
        const version = api === 'DeleteGroups' ? 3 : 0
        const refusal = await kafka.ask(api, version, request)
        expect(errorsIn(refusal)).to.deep.equal([KAFKA.policyViolation])
        expect(JSON.stringify(refusal)).to.include(DEAD_LETTER_TOPIC)
        const dead = await site.deadLetterTopic(topic)
        throwIfFailed(await kafka.ask(api, version, request))

        expect(await lettersIn(dead, 0)).to.have.length(3)
      })
    }

    it('pauses instead of dropping any while their topic is gone', async () => {
      await site.deadLetterTopic('jobs.gone')
      const { name, native } = await site.queue(501, { [DEAD_LETTER_TOPIC]: 'jobs.gone' })
      await site.operator.removeStream('jobs.gone')
      const member = await site.consumer(name)
      expect(await member.acknowledge('reject', offsetsOf(await member.fetch()))).to.equal(KAFKA.none)
      expect(await member.acknowledge('reject', offsetsOf(await member.fetch()))).to.equal(KAFKA.kafkaStorageError)
      expect(offsetsOf(await member.fetch())).to.deep.equal([])
      expect(await native.info()).to.include({ deadLetters: 500, lagRecords: 1 })

      expect(await lettersIn(await site.deadLetterTopic('jobs.gone'), 500)).to.have.length(500)
      expect(offsetsOf(await member.fetch())).to.deep.equal([500])
    })
  })

  describe('with members', () => {
    it('deals the partitions out, and takes those of a silent member back', async () => {
      const { name } = await site.queue(0, {}, 2)
      const kafka = await site.coordinator(name)
      const partitionsOf = async (memberId: string): Promise<unknown> =>
        (await heartbeat(kafka, name, { memberId })).assignment?.topicPartitions?.[0]?.partitions
      for (const [member, expected] of [['a', [0, 1]], ['b', [1]], ['c', [0]], ['a', [0]]] as const) {
        expect(await partitionsOf(member)).to.deep.equal(expected)
      }
      expect(await heartbeat(kafka, name, { memberEpoch: 99 })).to.include({ errorCode: KAFKA.fencedMemberEpoch })
      await site.cluster.sleep(46_000)

      expect(await partitionsOf('b')).to.deep.equal([0, 1])
      expect(await heartbeat(kafka, name, { memberEpoch: 4 })).to.include({ errorCode: KAFKA.unknownMemberId })
    })

    it('shares no id with a consumer group, and needs an id that can name a stream', async () => {
      const { name } = await site.queue(0)
      const kafka = await site.coordinator(name)
      await site.coordinator('classic')
      const topics = [{ name, partitions: [{ partitionIndex: 0, committedOffset: 0 }] }]
      const commit = async (groupId: string): Promise<number[]> =>
        errorsIn(await kafka.ask('OffsetCommit', 8, { groupId, topics }))
      throwIfFailed(await heartbeat(kafka, name))

      expect(await commit(name)).to.deep.equal([KAFKA.groupIdNotFound])
      expect(await commit('classic')).to.deep.equal([])
      expect(await heartbeat(kafka, 'classic')).to.include({ errorCode: KAFKA.groupIdNotFound })
      for (const id of ['two words', 'a/pipelines/b', 'x'.repeat(95)]) {
        expect(await heartbeat(kafka, id)).to.include({ errorCode: KAFKA.invalidGroupId })
      }
    })

    it('is only told to use a shorter id if any id fits its topic', async () => {
      const kafka = await site.coordinator('ab')
      const errorWith = async (length: number): Promise<unknown> => {
        const { name } = await site.operator.createStream('t'.repeat(length), { content: 'records' })
        return (await heartbeat(kafka, 'ab', { subscribedTopicNames: [name] })).errorMessage
      }

      expect(await errorWith(234)).to.equal(null)
      expect(await errorWith(235)).to.include('Use a shorter id')
      expect(await errorWith(236)).to.include('Use a topic with a shorter name')
    })

    it('is one of a limited number on its topic, even if all are created concurrently', async () => {
      const { name } = await site.queue(0)
      const codes = await Promise.all(
        upTo(SHARE_GROUPS_MAX + 1).map(async index => await site.admin.createShareGroup(`many-${index}`, name))
      )

      expect(codes.filter(code => code !== KAFKA.none)).to.deep.equal([KAFKA.groupMaxSizeReached])
    })
  })

  describe('with an admin', () => {
    it('is listed and described, and is only reset or deleted without members', async () => {
      const { name: groupId } = await site.queue(5)
      const kafka = await site.coordinator(groupId)
      const topics = [{ topicName: groupId, partitions: [{ partitionIndex: 0, startOffset: 3 }] }]
      const reset = async (): Promise<number[]> =>
        errorsIn(await kafka.ask('AlterShareGroupOffsets', 0, { groupId, topics }))
      const remove = async (): Promise<number[]> =>
        errorsIn(await kafka.ask('DeleteGroups', 2, { groupsNames: [groupId] }))
      const state = async (): Promise<unknown> =>
        (await kafka.ask('ListGroups', 5, { typesFilter: ['share'] })).groups!.find(one => one.groupId === groupId)
          ?.groupState
      await heartbeat(kafka, groupId)
      const member = await site.consumer(groupId)
      await member.fetch()
      await member.acknowledge('accept', [0, 3])
      const offsets = await kafka.ask('DescribeShareGroupOffsets', 1, { groups: [{ groupId, topics: null }] })
      const described = await kafka.ask('ShareGroupDescribe', 1, { groupIds: [groupId] })

      expect(offsets.groups![0]!.topics![0]!.partitions![0]).to.include({ startOffset: 1, lag: 3 })
      expect(described.groups![0]!.members!.map(({ memberId }) => memberId)).to.deep.equal(['a'])
      expect([await state(), ...await reset(), ...await remove()]).to.deep.equal([
        'Stable',
        KAFKA.nonEmptyGroup,
        KAFKA.nonEmptyGroup
      ])
      await heartbeat(kafka, groupId, { memberEpoch: -1 })
      expect([await state(), ...await reset()]).to.deep.equal(['Empty'])
      expect(deliveriesOf(await member.fetch())).to.equal('3:1 4:1')
      expect([...await remove(), await state()]).to.deep.equal([undefined])
      expect((await member.fetch()).errorCode).to.equal(KAFKA.unknownTopicOrPartition)
      await site.cluster.sleep(1_000)
      await heartbeat(kafka, groupId)
      expect(offsetsOf(await member.fetch()), 'its configs have outlived it').to.deep.equal(upTo(5))
    })

    it('has a lag in an added partition from which no member has fetched', async () => {
      const { name: groupId, stream } = await site.queue(0)
      await site.consumer(groupId)
      await stream.alter({ partitions: 3 })
      await stream.partitions[1]!.append({ value: 'added' })
      const kafka = await site.coordinator(groupId)
      const { groups } = await kafka.ask('DescribeShareGroupOffsets', 1, { groups: [{ groupId, topics: null }] })

      expect(groups![0]!.topics![0]!.partitions!.map(({ lag }) => lag)).to.deep.equal([0, 1, 0])
    })

    it('has no lag for deleted records that it had not accepted', async () => {
      const { name } = await site.queue(6)
      const member = await site.consumer(name)
      await member.fetch()
      await member.acknowledge('accept', [4, 5])
      const topics = [{ name, partitions: [{ partitionIndex: 0, offset: 3 }] }]
      throwIfFailed(await site.admin.askAny('DeleteRecords', 1, { topics, timeoutMs: 10_000 }))
      const kafka = await site.coordinator(name)
      const { groups } = await kafka.ask('DescribeShareGroupOffsets', 1, { groups: [{ groupId: name, topics: null }] })

      expect(groups![0]!.topics![0]!.partitions![0]).to.include({ startOffset: 3, lag: 1 })
    })

    it('takes no native member, and is only deleted as a native group once it is unused', async () => {
      const { name, stream, native } = await site.queue(1)
      const member = await site.consumer(name)
      await member.acknowledge('accept', offsetsOf(await member.fetch()))
      await stream.append({ value: 'next' })

      expect(await native.delete().catch(String)).to.include("can't be deleted while Kafka's clients use it")
      expect(await native.consume(() => {}).catch(String)).to.include("belongs to one of Kafka's share groups")
      await site.cluster.sleep(65_000)
      await native.delete()
    })

    it('names the topic that prevents its deletion only to a client that may know of that topic', async () => {
      await site.operator.createStream('hidden', { content: 'records' })
      await site.consumer('hidden', { group: 'stuck' })
      const stranger = await site.login({ rights: ['join'], streams: 'stuck' })
      for (const [client, name] of [[site.worker, 'hidden'], [stranger.client, "'<a topic of the group>'"]] as const) {
        const kafka = await site.coordinator('stuck', client)
        const { results } = await kafka.ask('DeleteGroups', 3, { groupsNames: ['stuck'] })
        expect(results![0]!.errorMessage).to.include(`catenary grant @nodes admin ${name}`)
      }
    })

    it('forgets its state on one topic', async () => {
      const { name } = await site.queue(1)
      const member = await site.consumer(name)
      await member.acknowledge('accept', offsetsOf(await member.fetch()))
      const kafka = await site.coordinator(name)
      throwIfFailed(await kafka.ask('DeleteShareGroupOffsets', 0, { groupId: name, topics: [{ topicName: name }] }))

      expect(deliveriesOf(await (await site.consumer(name)).fetch())).to.equal('0:1')
    })

    it('can still be deleted some minutes after its last offsets were', async () => {
      const { name } = await site.queue(1)
      await (await site.consumer(name)).fetch()
      const kafka = await site.coordinator(name)
      throwIfFailed(await kafka.ask('DeleteShareGroupOffsets', 0, { groupId: name, topics: [{ topicName: name }] }))
      await site.cluster.sleep(130_000)

      expect(errorsIn(await kafka.ask('DeleteGroups', 2, { groupsNames: [name] }))).to.deep.equal([])
      expect(errorsIn(await kafka.ask('DeleteGroups', 2, { groupsNames: [name] }))).to.deep.equal([
        KAFKA.groupIdNotFound
      ])
    })

    it('has configs that read back as they were set, and refuses invalid ones', async () => {
      const resources = [{ resourceType: 32, resourceName: 'unborn', configurationKeys: [LOCK] }]
      const lock = async (): Promise<unknown> =>
        (await site.admin.askAny('DescribeConfigs', 4, { resources })).results![0]!.configs![0]
      await site.configure('unborn', { [LOCK]: '60000' })
      for (const [name, value] of [[LOCK, '60001'], [START, 'by_duration:PT'], ['unknown', '1']] as const) {
        expect(await site.configure('unborn', { [name]: value })).to.deep.equal([KAFKA.invalidConfig])
      }

      expect(await lock()).to.include({ value: '60000', configSource: 8, readOnly: false })
      await site.configure('unborn', { [LOCK]: null })
      expect(await lock()).to.include({ value: '30000', configSource: 5 })
    })
  })

  describe('with permissions and quotas', () => {
    async function topicWithQuota (
      name: string,
      quota: { streams?: number, diskSpaceBytes?: number }
    ): Promise<Stream> {
      const owner = await site.cluster.connect()
      await site.operator.access.grant({ subject: owner.peerId, rights: ['create'], streams: `${name}*`, quota })

      return await owner.createStream(name, { content: 'records', segmentBytes: 65_536 })
    }

    for (const [what, quota] of [['streams', { streams: 1 }], ['disk space', { diskSpaceBytes: 2 ** 20 }]] as const) {
      it(`tells a member that it doesn't fit into its topic's quota of ${what}`, async () => {
        const { name } = await topicWithQuota(`few-${what.replace(' ', '-')}`, quota)
        const { errorCode, errorMessage } = await heartbeat(await site.coordinator(name), name)

        expect(errorCode).to.equal(KAFKA.invalidRequest)
        expect(errorMessage).to.include(`quota of ${what}`)
      })
    }

    it("logs that its topic's quota keeps it from an added partition", async () => {
      const stream = await topicWithQuota('grown', { streams: 3 })
      await site.consumer('grown')
      await stream.alter({ partitions: 2 })
      await (await site.consumer('grown', { partition: 1 })).fetch()
      await site.cluster.sleep(11_000)

      expect(takeLines()).to.match(/added partition.*grown: Quota of/)
    })

    it('logs no missing permission for the id of a deleted topic', async () => {
      const { name } = await site.queue(0)
      const { client } = await site.login({ rights: ['join', 'read'], streams: name })
      const member = await site.consumer(name, { client })
      await site.operator.removeStream(name)
      expect((await member.fetch()).errorCode).to.equal(KAFKA.unknownTopicId)
      await site.cluster.sleep(11_000)

      expect(takeLines()).not.to.include(member.topicId)
    })

    for (
      const [right, code] of [
        ['join', KAFKA.groupAuthorizationFailed],
        ['read', KAFKA.topicAuthorizationFailed]
      ] as const
    ) {
      it(`gives nothing more to a waiting member that loses the permission to ${right}`, async () => {
        const { name, stream } = await site.queue(1)
        const { client, subject } = await site.login({ rights: ['join', 'read'], streams: name })
        const member = await site.consumer(name, { client })
        await member.fetch()
        const waiting = member.fetch({ maxWaitMs: 20_000 })
        await site.operator.access.revoke({ subject, rights: [right], streams: name })
        await stream.append({ value: 'forbidden' })

        expect((await waiting).sent).to.equal(0)
        expect(await member.acknowledge('accept', [0])).to.equal(code)
        expect(await heartbeat(member.kafka, name)).to.include({ errorCode: code })
      })
    }

    it('lets no other login act as a member, or configure the group without permission', async () => {
      const { name } = await site.queue(1)
      const member = await site.consumer(name)
      await member.fetch()
      await heartbeat(await site.coordinator(name), name)
      const { client } = await site.login({ rights: ['join', 'read'], streams: name })
      const impostor = await site.consumer(name, { client })
      impostor.memberId = member.memberId
      await impostor.fetch()

      expect(await impostor.acknowledge('reject', [0])).to.equal(KAFKA.invalidRecordState)
      expect(await heartbeat(impostor.kafka, name, { memberEpoch: -1 })).to.include({
        errorCode: KAFKA.unknownMemberId
      })
      expect(await site.configure('other', { [LOCK]: '15000' }, client)).to.deep.equal([KAFKA.groupAuthorizationFailed])
      expect(await member.acknowledge('accept', [0])).to.equal(KAFKA.none)
    })

    it("needs no permission for the nodes, and doesn't touch a native group with its id", async () => {
      const stream = await site.operator.createStream('plain', { content: 'records' })
      await stream.group('plain').create()
      const member = await site.consumer('plain')
      await member.fetch()
      await stream.append({ value: 'one' })
      await member.fetch()

      expect(await member.acknowledge('accept', [0])).to.equal(KAFKA.none)
      expect(await stream.group('plain').info()).to.include({ lagRecords: 1 })
    })

    it("has a name that no native group can take, whose records Kafka's clients could then settle", async () => {
      const { stream } = await site.queue(0)
      const refusal = await stream.group('share.mine').create().catch((err: unknown) => err)

      expect(String(refusal)).to.include("names that begin with 'share.' belong to Kafka's share groups")
    })

    it('leaves the records to others while a member is over its quota', async () => {
      const { name, stream } = await site.queue(0)
      await stream.append({ value: 'x'.repeat(100_000) })
      await stream.append({ value: 'next' })
      const quota = { bytesPerSecond: 1_000 }
      const { client } = await site.login(
        { rights: ['join'], streams: name },
        { rights: ['read'], streams: name, quota }
      )
      const limited = await site.consumer(name, { client })
      expect(offsetsOf(await limited.fetch())).to.deep.equal([0])
      const { sent, response } = await limited.fetch()

      expect([sent, response.throttleTimeMs]).to.deep.equal([0, 10_000])
      expect(deliveriesOf(await (await site.consumer(name)).fetch())).to.equal('1:1')
    })
  })
})
