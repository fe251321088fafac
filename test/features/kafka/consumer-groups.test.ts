/** Kafka's consumer protocol, from the requests to the coordinator's stream. */
import { expect } from 'chai'
import { hashToId, sha256, splitPartitionName } from '../../../src/chain/index.js'
import { KAFKA } from '../../../src/features/kafka/wire/errors.js'
import { MEMBERS_MAX } from '../../../src/features/kafka/groups/classic.js'
import { SESSION_MS } from '../../../src/features/kafka/topics/config-definitions.js'
import { PATTERNS_MAX } from '../../../src/features/kafka/groups/consumer-groups.js'
import { Groups } from '../../../src/features/kafka/groups/groups.js'
import { readOffsets } from '../../../src/features/kafka/groups/offsets.js'
import { topicId } from '../../../src/features/kafka/topics/topics.js'
import { ManualClock } from '../../manual-clock.js'
import { askHandler } from './ask.js'
import { MemoryStream } from './memory-stream.js'
import type { NamedStream } from '../../../src/cluster/catalog.js'
import type { ApiName, ResponseOf } from '../../../src/features/kafka/wire/apis.js'
import type { Session } from '../../../src/features/kafka/session.js'
import type { SomeOf } from './ask.js'

type Beat = SomeOf<'ConsumerGroupHeartbeat'>

const REBALANCE_MS = 10_000
const UNCHANGED = {
  groupId: 'team',
  instanceId: null,
  rebalanceTimeoutMs: -1,
  subscribedTopicNames: null,
  subscribedTopicRegex: null,
  serverAssignor: null,
  topicPartitions: null
}

describe('groups of the consumer protocol', () => {
  let clock: ManualClock
  let groups: Groups
  let stream: MemoryStream
  let restart: () => void
  let isMaster: boolean
  /** the partitions of each topic */
  let topics: Map<string, NamedStream[]>
  /** the names of all topics that there ever were, by their ids */
  let names: Map<string, string>
  let unreadable: Set<string>
  let changes: number

  /** Creates a topic, or adds partitions. */
  function grow (topic: string, count: number): void {
    const partitions = topics.get(topic) ?? []
    for (let partition = partitions.length; partition < count; partition++) {
      const name = partition === 0 ? topic : `${topic}/${partition}`
      const id = hashToId(sha256(Buffer.from(`${name} ${changes++}`)))
      partitions.push({ name, stream: id, genesis: { descriptor: { settings: { name, partition } } } } as NamedStream)
    }
    topics.set(topic, partitions)
    names.set(topicId(partitions), topic)
  }

  beforeEach(() => {
    clock = new ManualClock()
    stream = new MemoryStream()
    ;[topics, names, unreadable, changes, isMaster] = [new Map(), new Map(), new Set(), 0, true]
    grow('orders', 4)
    const all = (): NamedStream[] => [...topics.values()].flat()
    const byStream = (id: string): NamedStream | undefined => all().find(named => named.stream === id)
    const wholeOf = (id = ''): string => splitPartitionName(byStream(id)?.name ?? '')?.whole ?? byStream(id)?.name ?? ''
    const runtime = {
      access: {
        isFollowed: true,
        may: (_: string, __: string, asked: { stream?: string, name?: string }) =>
          !unreadable.has(asked.name ?? wholeOf(asked.stream)),
        check: async () => {},
        refusal: () => new Error('Permission denied')
      },
      catalog: {
        rules: { acls: { hasHosts: false } },
        get end () {
          return changes
        },
        get streams () {
          return all()
        },
        byName: (name: string) =>
          name.startsWith('/') ? { stream: 'groups' } : all().find(named => named.name === name),
        byStream,
        lastRecoveryOf: () => undefined,
        partitionCount: (id: string) => topics.get(wholeOf(id))?.length ?? 0
      },
      client: { openPartition: async () => stream },
      clock,
      logger: () => () => {},
      shards: {
        tail: () => ({ role: isMaster ? 'master' : 'follower', isServed: true, epoch: 2, confirm: async () => {} })
      }
    }
    groups = new Groups(runtime as never, {} as never)
    restart = () => {
      groups.stop()
      groups = new Groups(runtime as never, {} as never)
    }
  })
  afterEach(() => {
    groups.stop()
  })

  const ask = async <Name extends ApiName>(
    api: Name,
    request: SomeOf<Name>,
    version: number
  ): Promise<ResponseOf<Name>> =>
    await askHandler(
      groups.handlers,
      api,
      request,
      { peer: 'p', clientId: 'c', host: 'h', version, signal: new AbortController().signal } as Session
    )
  /** Returns an error code, or the epoch with the assignment if there is one. */
  const beat = async (memberId: string, memberEpoch: number, change: Beat = {}): Promise<number | string> => {
    const answer = await ask('ConsumerGroupHeartbeat', { ...UNCHANGED, memberId, memberEpoch, ...change }, 1)
    const assigned = answer.assignment?.topicPartitions!.map(topic =>
      `${names.get(topic.topicId!)} ${topic.partitions!.join()}`
    )

    return answer.errorCode ?? `epoch ${answer.memberEpoch}${assigned == null ? '' : `: ${assigned.sort().join('; ')}`}`
  }
  const join = async (memberId: string, change: Beat = {}): Promise<number | string> =>
    await beat(memberId, 0, { rebalanceTimeoutMs: REBALANCE_MS, subscribedTopicNames: ['orders'], ...change })
  const matching = (subscribedTopicRegex: string): Beat => ({ subscribedTopicNames: null, subscribedTopicRegex })
  const owning = (...partitions: number[]): Beat => ({
    topicPartitions: [{ topicId: topicId(topics.get('orders')!), partitions }]
  })
  const commit = async (memberId: string, epoch: number, partitionIndex: number, version = 9): Promise<unknown> =>
    (await ask('OffsetCommit', {
      groupId: 'team',
      generationIdOrMemberEpoch: epoch,
      memberId,
      groupInstanceId: null,
      topics: [{ name: 'orders', partitions: [{ partitionIndex, committedOffset: 7 }] }]
    }, version)).topics![0]!.partitions![0]!.errorCode
  const joinClassic = async (): Promise<unknown> => {
    const joining = ask('JoinGroup', {
      groupId: 'team',
      memberId: '',
      groupInstanceId: null,
      protocolType: 'consumer',
      sessionTimeoutMs: REBALANCE_MS,
      rebalanceTimeoutMs: REBALANCE_MS,
      protocols: [{ name: 'range', metadata: Buffer.alloc(0) }]
    }, 3)
    await ask('DescribeGroups', { groups: ['team'] }, 5) // the join has arrived by then
    await clock.advance(1_000)
    return (await joining).errorCode ?? KAFKA.none
  }
  const listed = async (): Promise<string[]> =>
    (await ask('ListGroups', { statesFilter: [], typesFilter: [] }, 5)).groups!.slice(0, 1)
      .map(({ groupType, groupState }) => `${groupType} ${groupState}`)

  it('hand a partition over only after its owner has given it up, also with another coordinator', async () => {
    expect(await join('a')).to.equal('epoch 1: orders 0,1,2,3')
    expect(await join('b')).to.equal('epoch 2: ')
    expect(await beat('a', 1)).to.equal('epoch 3: orders 0,1')
    restart()
    // the previous epoch gets the current state, and confirms nothing
    expect(await beat('a', 1, owning(0, 1))).to.equal('epoch 3: orders 0,1')
    expect([await beat('b', 2), await listed()]).to.deep.equal(['epoch 2', ['consumer Reconciling']])
    expect(await beat('a', 3, owning(0, 1))).to.equal('epoch 3')
    expect([await beat('b', 2), await listed()]).to.deep.equal(['epoch 4: orders 2,3', ['consumer Stable']])

    const blocks = stream.blocks.size
    expect([await beat('a', 3), await beat('b', 4), stream.blocks.size]).to.deep.equal(['epoch 3', 'epoch 4', blocks])
    expect([await beat('b', -1), await beat('a', 3)]).to.deep.equal(['epoch -1', 'epoch 5: orders 0,1,2,3'])
  })

  it('accept a commit with an earlier epoch only for a partition that the member has had since then', async () => {
    await join('a')
    grow('orders', 5)
    expect(await beat('a', 1)).to.equal('epoch 2: orders 0,1,2,3,4')

    expect([await commit('a', 2, 4), await commit('a', 1, 3)]).to.deep.equal([KAFKA.none, KAFKA.none])
    expect([await commit('a', 1, 4), await commit('a', 3, 0)]).to.deep.equal([
      KAFKA.staleMemberEpoch,
      KAFKA.staleMemberEpoch
    ])
    expect([await commit('b', 2, 0), await commit('', -1, 0)]).to.deep.equal([
      KAFKA.unknownMemberId,
      KAFKA.unknownMemberId
    ])
    expect(await commit('a', 2, 0, 8)).to.equal(KAFKA.unsupportedVersion)
    expect((await readOffsets(stream, new AbortController().signal)).get('team')).to.have.length(2)
  })

  it('remove a member that is silent, or keeps its partitions beyond its rebalance timeout', async () => {
    await join('a')
    await join('b')
    await beat('a', 1)
    await clock.advance(REBALANCE_MS - 1)
    expect(await beat('a', 3, owning(0, 1, 2))).to.equal('epoch 3')
    await clock.advance(1)
    expect([await beat('a', 3), await beat('b', 2)]).to.deep.equal([KAFKA.unknownMemberId, 'epoch 4: orders 0,1,2,3'])

    await clock.advance(SESSION_MS)
    restart()
    expect([await beat('b', 4), await listed()]).to.deep.equal([KAFKA.unknownMemberId, ['consumer Empty']])
    expect(await join('b')).to.equal('epoch 5: orders 0,1,2,3')
  })

  it('keep the partitions of a static member for its successor, until an operator removes it', async () => {
    const instance = { instanceId: 'one' }
    await join('a', instance)
    expect(await join('twin', instance)).to.equal(KAFKA.unreleasedInstanceId)
    await join('b')
    await beat('a', 1)
    expect([await beat('a', -2, instance), await beat('b', 2)]).to.deep.equal(['epoch -2', 'epoch 4: orders 2,3'])
    restart()

    expect([await beat('b', 4), await join('next', instance)]).to.deep.equal(['epoch 4', 'epoch 5: orders 0,1'])
    restart()
    expect(await beat('a', 3, instance)).to.equal(KAFKA.fencedInstanceId)
    const members = ['one', 'two'].map(groupInstanceId => ({ memberId: '', groupInstanceId }))
    expect((await ask('LeaveGroup', { groupId: 'team', members }, 5)).members!.map(({ errorCode }) => errorCode))
      .to.deep.equal([KAFKA.none, KAFKA.unknownMemberId])
    expect(await beat('b', 4)).to.equal('epoch 6: orders 0,1,2,3')
  })

  it('follow topics that are created, grown and created again', async () => {
    expect(await join('a', { subscribedTopicNames: ['later', 'not a name'] })).to.equal('epoch 1: ')
    grow('later', 1)
    expect(await beat('a', 1)).to.equal('epoch 2: later 0')
    topics.delete('later')
    grow('later', 2)
    expect(await beat('a', 2)).to.equal('epoch 3: ')
    expect(await beat('a', 3, { topicPartitions: [] })).to.equal('epoch 4: later 0,1')
  })

  it('match regular expressions against whole names, and assign only what the member may read', async () => {
    for (const name of ['orders-1', 'orders-secret', 'my-orders']) {
      grow(name, 1)
    }
    unreadable.add('orders-secret')
    expect(await join('a', { subscribedTopicNames: ['orders-secret'] })).to.equal(KAFKA.topicAuthorizationFailed)
    expect(await join('a', matching('orders-.*'))).to.equal('epoch 1: orders-1 0')
    restart()
    grow('orders-2', 1)
    expect(await beat('a', 1)).to.equal('epoch 2: orders-1 0; orders-2 0')

    unreadable.add('orders-1')
    changes++
    expect((await ask('ConsumerGroupDescribe', { groupIds: ['team'] }, 1)).groups![0])
      .to.include({ errorCode: KAFKA.topicAuthorizationFailed })
    expect(await beat('a', 2)).to.equal('epoch 3: orders-2 0')
    expect(await beat('a', 3, { ...matching(''), topicPartitions: [] })).to.equal('epoch 4: ')
  })

  it('limit regular expressions, none of which can take exponential time', async () => {
    grow(`${'a'.repeat(200)}-`, 1)
    for (const invalid of ['(', '(a)\\1', '(?i)é', 'a'.repeat(1025), '.{1000}'.repeat(5)]) {
      expect(await join('a', matching(invalid)), invalid).to.equal(KAFKA.invalidRegularExpression)
    }
    for (let index = 1; index <= PATTERNS_MAX; index++) {
      expect(await join(`m${index}`, matching(`(a+)+${index}`))).to.equal(`epoch ${index}: `)
    }

    expect(await join('a', matching('one more'))).to.equal(KAFKA.invalidRegularExpression)
    expect(await beat('m1', 1, matching('instead'))).to.equal('epoch 1')
  })

  it('have one protocol at a time, and keep their offsets when it changes', async () => {
    await join('a')
    await commit('a', 1, 0)
    expect(await joinClassic()).to.equal(KAFKA.inconsistentGroupProtocol)
    expect((await ask('DescribeGroups', { groups: ['team'] }, 5)).groups![0]).to.include({ groupState: 'Dead' })
    expect((await ask('DeleteGroups', { groupsNames: ['team'] }, 2)).results![0]).to.include({
      errorCode: KAFKA.nonEmptyGroup
    })
    expect(
      await ask(
        'OffsetDelete',
        { groupId: 'team', topics: [{ name: 'orders', partitions: [{ partitionIndex: 0 }] }] },
        0
      )
    )
      .to.have.nested.property('topics[0].partitions[0].errorCode', KAFKA.groupSubscribedToTopic)
    await beat('a', -1)

    expect([await joinClassic(), await join('a')]).to.deep.equal([KAFKA.none, KAFKA.groupIdNotFound])
    expect(await listed()).to.deep.equal(['classic CompletingRebalance'])
    await clock.advance(2 * REBALANCE_MS)
    expect(await join('a')).to.equal('epoch 1: orders 0,1,2,3')
    expect(await ask('OffsetFetch', { groups: [{ groupId: 'team', topics: null }] }, 9))
      .to.have.nested.property('groups[0].topics[0].partitions[0].committedOffset', 7)
  })

  it('are described with their assignor, members, assignments and targets', async () => {
    await join('b', { serverAssignor: 'range' })
    await join('a', { instanceId: 'first' })
    const { groups: [team, other] = [] } = await ask(
      'ConsumerGroupDescribe',
      { groupIds: ['team', 'other', 'team'] },
      1
    )
    const partitionsOf = (
      assignment: { topicPartitions?: ReadonlyArray<{ partitions?: readonly number[] }> } = {}
    ): unknown => assignment.topicPartitions!.flatMap(({ partitions }) => partitions!).join()

    expect(team).to.include({ groupState: 'Reconciling', groupEpoch: 2, assignorName: 'range' })
    expect(
      team!.members!.map(
        member => [member.memberId, partitionsOf(member.assignment), partitionsOf(member.targetAssignment)]
      )
    )
      .to.deep.equal([['b', '0,1,2,3', '0,1'], ['a', '', '2,3']])
    expect(other).to.include({ errorCode: KAFKA.groupIdNotFound })
  })

  it('reject invalid heartbeats, which create no group', async () => {
    expect([
      await join(''),
      await join('a\0b'),
      await join('a', { groupId: '' }),
      await join('a', { instanceId: '' }),
      await join('a', { subscribedTopicNames: null }),
      await join('a', { rebalanceTimeoutMs: -1 }),
      await beat('a', -2),
      await beat('a', -3)
    ]).to.deep.equal(Array(8).fill(KAFKA.invalidRequest))
    expect(await join('a', { serverAssignor: 'toString' })).to.equal(KAFKA.unsupportedAssignor)
    expect([await beat('a', 1), await listed()]).to.deep.equal([KAFKA.unknownMemberId, []])

    const old = { ...UNCHANGED, memberId: '', memberEpoch: 0, rebalanceTimeoutMs: 1, subscribedTopicNames: [] }
    const { memberId } = await ask('ConsumerGroupHeartbeat', old, 0)
    expect([await beat(memberId!, 7), await beat(memberId!, 1)]).to.deep.equal([KAFKA.fencedMemberEpoch, 'epoch 1'])
    isMaster = false
    expect(await beat(memberId!, 1)).to.equal(KAFKA.notCoordinator)
  })

  it('refuse members beyond their limits, and keep the others', async () => {
    const long = Array.from({ length: 4_000 }, (_, index) => String(index).padEnd(240, 'x'))
    expect(await join('large', { subscribedTopicNames: long })).to.equal(KAFKA.groupMaxSizeReached)
    await Promise.all(Array.from({ length: MEMBERS_MAX }, async (_, index) => await join(`m${index}`)))

    expect([await join('one more'), await beat('m0', -1)]).to.deep.equal([KAFKA.groupMaxSizeReached, 'epoch -1'])
  })
})
