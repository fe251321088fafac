import { expect } from 'chai'
import { BusyError, NotAllowedError } from '../../../src/base/errors.js'
import { KAFKA } from '../../../src/features/kafka/wire/errors.js'
import { GROUP_BYTES_MAX } from '../../../src/features/kafka/groups/coordinator.js'
import { Groups } from '../../../src/features/kafka/groups/groups.js'
import { KeyedLog } from '../../../src/cluster/keyed-log.js'
import { KafkaGroup } from '../../../src/features/kafka/groups/pb/kafka-group.pb.js'
import { STATE_BYTES } from '../../../src/features/kafka/groups/key-charges.js'
import { ManualClock } from '../../manual-clock.js'
import { askHandler } from './ask.js'
import { MemoryStream } from './memory-stream.js'
import type { ApiName, ResponseOf } from '../../../src/features/kafka/wire/apis.js'
import type { Session } from '../../../src/features/kafka/session.js'
import type { SomeOf } from './ask.js'

const SESSION_MS = 30_000
const MEMBER = {
  id: 'a',
  client: 'c',
  host: '/h',
  sessionMs: SESSION_MS,
  rebalanceMs: 60_000,
  protocols: [{ name: 'range', metadata: Buffer.from('topics') }],
  assignment: Buffer.from('all')
}
const DAY_MS = 86_400_000

describe('groups of Kafka clients', () => {
  const session = { peer: 'p', clientId: 'c', host: 'h', version: 8, signal: new AbortController().signal } as Session
  let clock: ManualClock
  let groups: Groups
  /** how far the time of day has jumped */
  let aheadMs: number
  let refusal: Error | undefined
  let restart: () => void
  /** the node's catalog lacks the topic */
  let isLagging: boolean
  let confirmation: () => Promise<void>

  /** The group `team` has one member. */
  beforeEach(async () => {
    clock = new ManualClock()
    aheadMs = 0
    refusal = undefined
    isLagging = false
    confirmation = async () => {}
    const nowMicros = clock.nowMicros.bind(clock)
    clock.nowMicros = () => nowMicros() + aheadMs * 1000
    const stream = new MemoryStream()
    const before = await KeyedLog.load(stream, clock, session.signal)
    const state = { generation: 1, type: 'consumer', protocol: 'range', leader: MEMBER.id, members: [MEMBER] }
    await before.write([['team', KafkaGroup.encode({ ...state, emptySinceMs: 0, payer: '' })]])

    const named = { stream: 'groups', name: 'orders', genesis: { descriptor: { settings: { name: 'orders' } } } }
    const runtime = {
      access: {
        may: () => refusal == null,
        check: async () => await Promise.reject(refusal ?? new Error()),
        refusal: () => refusal
      },
      refusals: { count: () => {} },
      catalog: {
        byName: () => named,
        byStream: () => isLagging ? undefined : named,
        whyGone: () => undefined,
        lastRecoveryOf: () => undefined,
        partitionCount: () => 1
      },
      catalogStream: { catchUp: async () => await Promise.reject(new Error('no majority')) },
      client: { openPartition: async () => stream },
      clock,
      logger: () => () => {},
      shards: { tail: () => ({ role: 'master', isServed: true, epoch: 2, confirm: async () => await confirmation() }) }
    }
    groups = new Groups(runtime as never, {} as never)
    groups.start()
    restart = () => {
      groups.stop()
      groups = new Groups(runtime as never, {} as never)
    }
  })
  afterEach(() => {
    groups.stop()
  })

  const ask = async <Name extends ApiName>(api: Name, request: SomeOf<Name>): Promise<ResponseOf<Name>> =>
    await askHandler(groups.handlers, api, request, session)
  const join = async (groupId: string, change: SomeOf<'JoinGroup'> = {}): Promise<ResponseOf<'JoinGroup'>> =>
    await ask('JoinGroup', {
      groupId,
      memberId: '',
      groupInstanceId: null,
      protocolType: 'consumer',
      sessionTimeoutMs: SESSION_MS,
      rebalanceTimeoutMs: SESSION_MS,
      protocols: MEMBER.protocols,
      ...change
    })
  const commit = async (groupId: string, offsets: readonly number[]): Promise<ResponseOf<'OffsetCommit'>> =>
    await ask('OffsetCommit', {
      groupId,
      generationIdOrMemberEpoch: -1,
      memberId: '',
      topics: [{ name: 'orders', partitions: offsets.map(committedOffset => ({ partitionIndex: 0, committedOffset })) }]
    })

  it('lose silent members a session after a node took over, also if no client has asked it for them', async () => {
    await clock.advance(SESSION_MS + 2_000)

    expect(await ask('DescribeGroups', { groups: ['team'] })).to.have.nested.property('groups[0].groupState', 'Empty')
  })

  it('reject an offset that the next coordinator could not read', async () => {
    expect(await commit('other', [Number.MAX_SAFE_INTEGER, Number.MAX_SAFE_INTEGER + 1])).to.have.deep.nested.property(
      'topics[0].partitions',
      [{ partitionIndex: 0, errorCode: KAFKA.none }, { partitionIndex: 0, errorCode: KAFKA.offsetOutOfRange }]
    )
  })

  it('are described once, and their offsets listed once, however often a request names them', async () => {
    const fetch = { groupId: 'team', topics: [{ name: 'orders', partitionIndexes: [0, 0] }] }
    const fetched = await ask('OffsetFetch', { groups: [fetch, fetch] })

    expect((await ask('DescribeGroups', { groups: ['team', 'team'] })).groups).to.have.length(1)
    expect(fetched.groups).to.have.length(1)
    expect(fetched).to.have.nested.property('groups[0].topics[0].partitions').with.length(1)
  })

  it('report no offsets unless a majority confirms their coordinator', async () => {
    confirmation = async () => await Promise.reject(new Error('another node is the master'))

    expect(await ask('OffsetFetch', { groups: [{ groupId: 'team', topics: null }] }))
      .to.have.nested.property('groups[0].errorCode', KAFKA.notCoordinator)
  })

  it('deny no group and no member unless a majority confirms their coordinator', async () => {
    const codes = async (): Promise<unknown[]> => [
      (await ask('Heartbeat', { groupId: 'team', memberId: 'new', generationId: 2 })).errorCode,
      (await ask('DescribeGroups', { groups: ['new'] })).groups![0]!.errorCode,
      (await ask('ConsumerGroupDescribe', { groupIds: ['new'] })).groups![0]!.errorCode,
      (await ask('DeleteGroups', { groupsNames: ['new'] })).results![0]!.errorCode,
      (await ask('OffsetDelete', { groupId: 'new', topics: [] })).errorCode
    ]
    expect(await codes()).to.deep.equal([KAFKA.unknownMemberId, ...Array(4).fill(KAFKA.groupIdNotFound)])

    confirmation = async () => await Promise.reject(new Error('another node is the master'))
    expect(await codes()).to.deep.equal(Array(5).fill(KAFKA.notCoordinator))
  })

  it("neither hide nor delete the offsets of a topic that their coordinator's catalog lacks", async () => {
    const fetch = async (): Promise<unknown> =>
      (await ask('OffsetFetch', { groups: [{ groupId: 'other', topics: null }] })).groups![0]
    await commit('other', [5])
    isLagging = true
    expect(await fetch()).to.include({ errorCode: KAFKA.coordinatorLoadInProgress })
    await clock.advance(120_000)

    isLagging = false
    expect(await fetch()).to.have.nested.property('topics[0].partitions[0].committedOffset', 5)
  })

  it('are refused for lack of a permission only once the node has loaded the permissions', async () => {
    refusal = new BusyError('it has just started')
    expect(await join('team')).to.include({ errorCode: KAFKA.coordinatorNotAvailable })
    refusal = new NotAllowedError('p', 'use', 'team')
    expect(await join('team')).to.include({ errorCode: KAFKA.groupAuthorizationFailed })
  })

  it('are not created by requests that store nothing', async () => {
    await commit('other', [])
    expect(await ask('Heartbeat', { groupId: 'third', memberId: 'a', generationId: 1 })).to.include({
      errorCode: KAFKA.unknownMemberId
    })

    expect(await join('fourth', { sessionTimeoutMs: 1 })).to.include({ errorCode: KAFKA.invalidSessionTimeout })

    const { groups } = await ask('DescribeGroups', { groups: ['other', 'third', 'fourth'] })
    expect(groups!.map(({ groupState }) => groupState)).to.deep.equal(['Dead', 'Dead', 'Dead'])
  })

  it('are limited in the size of their names, members and assignments', async () => {
    const large = [{ name: 'range', metadata: new Uint8Array(GROUP_BYTES_MAX) }]
    const assignments = [{ memberId: 'a', assignment: new Uint8Array(GROUP_BYTES_MAX) }]

    expect(await join('x'.repeat(256))).to.include({ errorCode: KAFKA.invalidGroupId })
    expect(await join('team', { groupInstanceId: 'x'.repeat(256) })).to.include({ errorCode: KAFKA.invalidRequest })
    expect(await join('team', { protocols: large })).to.include({ errorCode: KAFKA.groupMaxSizeReached })
    expect(await ask('SyncGroup', { groupId: 'team', memberId: 'a', generationId: 1, assignments })).to.include({
      errorCode: KAFKA.groupMaxSizeReached
    })
  })

  it('of one login leave room for those of others, and can always commit again', async () => {
    const errorOf = async (peer: string, groupId: string): Promise<number | undefined> => {
      const partitions = [{ partitionIndex: 0, committedOffset: 1, committedMetadata: 'x'.repeat(4_000) }]
      const request = { groupId, generationIdOrMemberEpoch: -1, memberId: '', topics: [{ name: 'orders', partitions }] }
      const { topics } = await askHandler(groups.handlers, 'OffsetCommit', request, { ...session, peer })
      return topics![0]!.partitions![0]!.errorCode
    }
    let count = 0
    while (await errorOf('greedy', `${count}`) === KAFKA.none) {
      count++
    }

    expect(count).to.be.closeTo(STATE_BYTES.shared / 2 / (4_000 + 1_024 + 64), 10)
    // the next coordinator knows whose they are
    restart()
    expect(await errorOf('greedy', 'one more')).to.equal(KAFKA.invalidCommitOffsetSize)
    expect([await errorOf('greedy', '0'), await errorOf('modest', 'new')]).to.deep.equal([KAFKA.none, KAFKA.none])
  })

  describe('that are idle', () => {
    const member = { groupId: 'team', memberId: 'a' }
    const offset = async (): Promise<unknown> =>
      (await ask('OffsetFetch', { groups: [{ groupId: 'team', topics: [{ name: 'orders', partitionIndexes: [0] }] }] }))
        .groups![0]!.topics![0]!.partitions![0]!.committedOffset

    async function commitAndLeave (): Promise<void> {
      const topics = [{ name: 'orders', partitions: [{ partitionIndex: 0, committedOffset: 5 }] }]
      await ask('OffsetCommit', { ...member, generationIdOrMemberEpoch: 1, topics })
      await ask('LeaveGroup', { groupId: 'team', members: [member] })
    }

    /** Lets both clocks run without calling the timers in between, and returns the offset after the next cleaning. */
    async function passed (days: number): Promise<unknown> {
      const nowMs = clock.nowMs.bind(clock)
      clock.nowMs = () => nowMs() + days * DAY_MS
      aheadMs += days * DAY_MS
      await offset()
      await clock.advance(80_000)

      return await offset()
    }

    it('keep their offsets for seven days after their last member has left, however old the commit is', async () => {
      const topics = [{ name: 'orders', partitions: [{ partitionIndex: 0, committedOffset: -2 }] }]
      await ask('OffsetCommit', { ...member, generationIdOrMemberEpoch: 1, topics })
      aheadMs += 8 * DAY_MS
      await ask('LeaveGroup', { groupId: 'team', members: [member] })
      restart()

      expect([await offset(), await passed(6), await passed(1)]).to.deep.equal([-2, -2, -1])
    })

    it('keep their offsets if the wall clock is set forward', async () => {
      await commitAndLeave()
      aheadMs += 30 * DAY_MS

      expect([await passed(6), await passed(1)]).to.deep.equal([5, -1])
    })

    it('keep the offsets that they have committed while the wall clock was behind', async () => {
      aheadMs -= 30 * DAY_MS
      await commitAndLeave()
      aheadMs += 30 * DAY_MS

      expect([await passed(6), await passed(1)]).to.deep.equal([5, -1])
    })

    it('keep their offsets for a day after a long outage, as after the restore of an old backup', async () => {
      await commitAndLeave()
      aheadMs += 30 * DAY_MS
      restart()

      expect([await passed(0.9), await passed(0.1)]).to.deep.equal([5, -1])
    })
  })
})
