/** Kafka's share groups on virtual time, while their leaders and coordinators fail. */
import { expect } from 'chai'
import { KAFKA } from '../../src/features/kafka/wire/errors.js'
import { eventually } from '../cluster/eventually.js'
import { errorsIn } from '../features/kafka/acl-client.js'
import { ShareConsumer } from '../features/kafka/share-consumer.js'
import { deliveriesOf, offsetsOf, ShareFixture, upTo } from '../features/kafka/share-fixture.js'
import type { Queue } from '../features/kafka/share-fixture.js'

const FOUR = { maxRecords: 4, shareAcquireMode: 1 }

describe('a share group whose nodes fail', () => {
  let site: ShareFixture

  afterEach(async () => {
    await site.cluster.stop()
  })

  /** Returns the index of the node that masters a stream, apart from one that may be mistaken about that. */
  async function masterOf (name: string, except = -1): Promise<number> {
    const find = (): number =>
      site.cluster.world.machines.findIndex(({ life }, index) =>
        index !== except &&
        [...life?.core?.owners ?? []].some(({ role, descriptor }) =>
          role === 'master' && descriptor.settings.name === name
        )
      )
    await eventually(`${name} has a master`, () => find() >= 0)

    return find()
  }

  async function coordinatorOf (queue: string): Promise<number> {
    return await masterOf(`${queue}/groups/share.${queue}`)
  }

  /** Returns a queue whose leader doesn't coordinate its native group. */
  async function queueWithRemoteCoordinator (records: number): Promise<Queue> {
    return await eventually('the two are on different nodes', async () => {
      const queue = await site.queue(records)
      await site.worker.createShareGroup(queue.name, queue.name)
      return await coordinatorOf(queue.name) === await masterOf(queue.name) ? undefined : queue
    })
  }

  function cutOff (index: number): void {
    const { network, machines } = site.cluster.world
    for (const other of machines.filter((_, at) => at !== index)) {
      network.cut(machines[index]!.peerId, other.peerId)
      network.cut(other.peerId, machines[index]!.peerId)
    }
  }

  const FAULTS: Record<string, (index: number) => Promise<void> | void> = {
    killed: index => site.cluster.killNode(index),
    stopped: async index => await site.cluster.stopNode(index),
    'cut off': cutOff
  }

  for (const [how, fail] of Object.entries(FAULTS)) {
    it(`keeps acknowledgements and counts when the leader is ${how}, and delivers the rest together`, async () => {
      site = await ShareFixture.start(3)
      const { name } = await queueWithRemoteCoordinator(7)
      const member = await site.consumer(name)
      await member.fetch(FOUR)
      await member.acknowledge('accept', [0, 2])
      await member.acknowledge('release', [1])
      const leader = await masterOf(name)
      await fail(leader)
      const next = await ShareConsumer.on((await site.worker.connect(await masterOf(name, leader)))!, name, name)
      const first = await next.fetch({ maxRecords: 1, shareAcquireMode: 1, maxWaitMs: 15_000 })
      await site.cluster.sleep(1_000)
      const all = `${deliveriesOf(first)} ${deliveriesOf(await next.fetch())}`
      expect(all.split(' ').sort().join(' ')).to.equal('1:2 3:1 4:1 5:1 6:1')
    })

    it(`keeps the locks of members when the native group's coordinator is ${how}`, async () => {
      site = await ShareFixture.start(3)
      const { name, native } = await queueWithRemoteCoordinator(6)
      const member = await site.consumer(name)
      await member.fetch(FOUR)
      await fail(await coordinatorOf(name))

      expect(await member.acknowledge('accept', [0, 1])).to.equal(KAFKA.none)
      expect(deliveriesOf(await member.fetch({ maxWaitMs: 15_000 }))).to.equal('4:1 5:1')
      expect(await member.acknowledge('accept', upTo(6, 2))).to.equal(KAFKA.none)
      expect(await native.info()).to.include({ lagRecords: 0 })
    })
  }

  it("refuses a rejection that reaches the native group after the leader's session has expired", async () => {
    site = await ShareFixture.start(3)
    const { name, native } = await queueWithRemoteCoordinator(1)
    const member = await site.consumer(name)
    expect(deliveriesOf(await member.fetch())).to.equal('0:1')
    await native.pause() // Otherwise the leader's next heartbeat would give the record a new lease.
    const { network, machines } = site.cluster.world
    network.cut(machines[await masterOf(name)]!.peerId, machines[await coordinatorOf(name)]!.peerId)
    const rejection = member.acknowledge('reject', [0])
    await site.cluster.sleep(6_000)
    network.healAll()

    expect(await rejection).to.equal(KAFKA.invalidRecordState)
    expect(await native.deadLetters()).to.deep.equal([])
    await native.resume()
    expect(deliveriesOf(await member.fetch({ maxWaitMs: 15_000 }))).to.equal('0:1')
  })

  it('gets neither records nor a confirmation from a leader that is cut off and does not know it yet', async () => {
    site = await ShareFixture.start(3)
    const { name } = await site.queue(6)
    const member = await site.consumer(name)
    await member.fetch(FOUR)
    cutOff(await masterOf(name))
    await site.cluster.sleep(450)

    expect(offsetsOf(await member.fetch({ maxWaitMs: 0 }))).to.deep.equal([])
    expect(await member.acknowledge('accept', [0])).to.equal(KAFKA.notLeader)
  })

  it('is not deleted before its members have found the next coordinator', async () => {
    site = await ShareFixture.start(1)
    const { name } = await site.queue(1)
    const join = { groupId: name, memberId: 'a', subscribedTopicNames: [name] }
    const { memberEpoch } = await (await site.coordinator(name)).ask('ShareGroupHeartbeat', 1, join)
    site.cluster.killNode(0)
    await site.cluster.startNode(0)
    const deleting = (await site.coordinator(name)).ask('DeleteGroups', 2, { groupsNames: [name] })
    await site.cluster.sleep(5_000)
    const kafka = await site.coordinator(name)

    expect(errorsIn(await kafka.ask('ShareGroupHeartbeat', 1, { ...join, memberEpoch }))).to.deep.equal([
      KAFKA.unknownMemberId
    ])
    await kafka.ask('ShareGroupHeartbeat', 1, join)
    expect(errorsIn(await deleting)).to.deep.equal([KAFKA.nonEmptyGroup])
  })
})
