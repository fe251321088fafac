import { expect } from 'chai'
import { ShardManager } from '../../../src/actors/lifecycle/shard-manager.js'
import { CalmCluster } from './calm-cluster.js'
import { peerIdOf } from './keys.js'
import type { SegmentOwner } from '../../../src/actors/shard/segment-owner.js'
import type { SegmentInfo } from '../../../src/protocols/directory/service.js'
import type { Machine } from './machine.js'
import type { Stream } from '../../../src/api/surface.js'

/** how long a writer may wait for an acknowledgement, by the virtual clock */
const PAUSE_MAX_MS = 500

describe('a writer during a planned change', () => {
  let cluster: CalmCluster
  let stream: Stream

  beforeEach(async () => {
    cluster = new CalmCluster(1, 4)
    await cluster.pass(1_500)
    stream = await cluster.until(
      cluster.client(peerIdOf(100)).createStream('orders', {
        content: 'bytes',
        replication: 3,
        segmentBytes: 64 * 1024
      })
    )
    await cluster.pass(300)
    cluster.write(stream)
    await cluster.pass(300)
  })

  afterEach(() => {
    cluster.end()
  })

  const ownerAt = (machine: Machine): SegmentOwner | undefined =>
    [...machine.life?.core?.owners ?? []].find(owner => owner.stream === stream.id && owner.certificate == null)
  const master = (): Machine => cluster.machines.find(machine => ownerAt(machine)?.role === 'master')!
  const follower = (): Machine => cluster.machines.find(machine => ownerAt(machine)?.role === 'follower')!
  const expectShortPauses = (): void => {
    expect(cluster.longestPauseMs).to.be.below(PAUSE_MAX_MS)
  }

  it('waits for no node that is slow to learn that a drained master has sealed its segment', async () => {
    const drained = master()
    const slow = follower()
    await cluster.until(cluster.operator.cluster.drain(drained.peerId, { acceptFewerCopies: true }))
    slow.life!.process.stop()
    await cluster.pass(2_500)
    slow.life!.process.goOn()
    await cluster.pass(500)

    expect(master()).not.to.equal(drained)
    expectShortPauses()
    await cluster.until(cluster.operator.cluster.resume(drained.peerId))
    await cluster.pass(1_000)
    expectShortPauses()
  })

  it('loses no block with the ack none when its master stops while the other shards lag', async () => {
    const stopping = master()
    for (const { peerId } of cluster.machines.filter(machine => machine !== stopping)) {
      cluster.network.cut(stopping.peerId, peerId)
      cluster.timeline.plan(200, () => {
        cluster.network.heal(stopping.peerId, peerId)
      })
    }
    const { token } = await cluster.until(stream.append('last', { ack: 'none' }))
    await cluster.until(stopping.life!.core!.stop())
    stopping.die(true)
    await cluster.pass(3_000)

    expect((await cluster.until(stream.fetch(token))).text()).to.equal('last')
  })

  it('shares its pause with no other stream of its master: they leave a drained node one at a time', async () => {
    const client = cluster.client(peerIdOf(101))
    for (let index = 0; index < 12; index++) {
      await cluster.until(
        client.createStream(`other-${index}`, { content: 'bytes', replication: 3, segmentBytes: 1024 * 1024 })
      )
    }
    const drained = follower()
    const ownersAt = (machine: Machine): SegmentOwner[] => [...machine.life!.core!.owners]
    await cluster.until(cluster.operator.cluster.drain(drained.peerId, { acceptFewerCopies: true }))

    let most = 0
    for (let ms = 0; ms < 10_000 && ownersAt(drained).length > 0; ms++) {
      await cluster.pass(1)
      const moving = cluster.machines.map(machine =>
        ownersAt(machine).filter(({ role, stopped, sealing, stream: id }) =>
          role === 'master' && !stopped && sealing.isOn && id !== stream.id
        )
      )
      most = Math.max(most, ...moving.map(({ length }) => length))
    }
    expect(ownersAt(drained)).to.have.length(0)
    expect(most).to.equal(1)
    expectShortPauses()
  })

  it('waits for no node that is stalled when the settings change', async () => {
    const stalled = follower()
    stalled.life!.process.stop()
    await cluster.until(stream.alter({ segmentBytes: 128 * 1024 }))
    await cluster.pass(300)
    stalled.life!.process.goOn()
    await cluster.pass(500)
    expectShortPauses()
  })

  it('has every shard on the new settings when their change returns, also one that opens slowly', async () => {
    const slow = follower()
    const owner = ownerAt(slow)
    const open = Reflect.get(ShardManager.prototype, 'open')
    ShardManager.prototype.open = async function (this: ShardManager, request) {
      if (this.tail(stream.id) === owner) {
        await slow.life!.process.delay(500)
      }
      await open.call(this, request)
    }
    try {
      await cluster.until(stream.alter({ segmentBytes: 128 * 1024 }))
    } finally {
      ShardManager.prototype.open = open
    }

    expect(cluster.machines.flatMap(machine => ownerAt(machine)?.descriptor.settings.segmentBytes ?? []))
      .to.deep.equal(Array(3).fill(128 * 1024))
  })

  it('hardly waits while masters hand over, and each node is restarted', async () => {
    const owner = ownerAt(master())!
    owner.post({ type: 'resign', next: owner.shardIndexOf(follower().peerId) })
    await cluster.pass(500)
    for (const machine of cluster.machines) {
      await cluster.until(machine.life!.core!.stop())
      machine.die(true)
      machine.start(cluster.cluster)
      await cluster.pass(500)
    }
    expectShortPauses()
  })

  it('waits once for a node that leaves, though another one replaces it only seconds later', async () => {
    const ledger = await cluster.until(
      cluster.client(peerIdOf(101)).createStream('ledger', {
        content: 'bytes',
        replication: 3,
        segmentBytes: 1024 * 1024
      })
    )
    await cluster.pass(500)
    const [{ shards, number }] = (await cluster.until(ledger.info())).segments.slice(-1) as [SegmentInfo]
    const spare = cluster.machines.find(({ peerId }) => !shards.some(shard => shard.peerId === peerId))!
    await cluster.until(spare.life!.core!.stop())
    spare.die(true)
    await cluster.until(cluster.operator.cluster.drain(shards[2]!.peerId, { acceptFewerCopies: true }))
    await cluster.pass(2_000)
    spare.start(cluster.cluster)
    await cluster.pass(4_000)

    const [moved] = (await cluster.until(ledger.info())).segments.slice(-1)
    expect(moved!.number).to.equal(number + 1)
    expect(moved!.shards.map(({ peerId }) => peerId)).to.include(spare.peerId).and.have.length(3)
  })
})
