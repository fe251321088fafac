/** Recoveries on whole nodes, in situations that real nodes can't be brought into reliably. */
import { expect } from 'chai'
import { systemClock } from '../../../src/base/clock.js'
import { CommittedRecordsLostError, StreamUnavailableError } from '../../../src/base/errors.js'
import { BlockKind, fillFrame } from '../../../src/chain/index.js'
import { chooseCut } from '../../../src/client/admin/choose-cut.js'
import { recoveredSource } from '../../../src/client/admin/recover.js'
import { unplacedFrame } from '../../chain/examples.js'
import { collect } from '../../client/support.js'
import { failureOf } from '../../cluster/eventually.js'
import { CalmCluster } from './calm-cluster.js'
import { OPERATOR, peerIdOf, verify } from './keys.js'
import type { SegmentOwner } from '../../../src/actors/shard/segment-owner.js'
import type { SegmentId } from '../../../src/chain/index.js'
import type { Cut } from '../../../src/client/admin/choose-cut.js'
import type { RecoveryPlan, SignedRecovery } from '../../../src/client/admin/recover.js'
import type { RecoverySource, SourceSegment } from '../../../src/client/admin/stream-source.js'
import type { Stream } from '../../../src/api/surface.js'
import type { Machine } from './machine.js'

const { signal } = new AbortController()

describe('a recovery on simulated nodes', () => {
  let cluster: CalmCluster
  let stream: Stream
  /** the nodes of the stream's first two shards, which will be lost */
  let doomed: Machine[]

  beforeEach(async () => {
    cluster = new CalmCluster(1, 5, { catalogReplication: 5 })
    await cluster.pass(3_000)
    stream = await cluster.until(
      cluster.operator.createStream('orders', { content: 'bytes', replication: 2, segmentBytes: 64 * 1024 })
    )
    const { shards } = (await cluster.until(stream.info())).segments[0]!
    doomed = shards.map(shard => cluster.machines.find(({ peerId }) => peerId === shard.peerId)!)
  })
  afterEach(() => {
    cluster.end()
  })

  const ownerAt = (machine: Machine): SegmentOwner | undefined =>
    [...machine.life?.core?.owners ?? []].findLast(owner => owner.stream === stream.id)
  const survivor = (): Machine =>
    cluster.machines.find(machine => !doomed.includes(machine) && ownerAt(machine) != null)!

  async function append (...texts: string[]): Promise<void> {
    for (const text of texts) {
      await cluster.until(stream.append(text, { ack: 'all' }))
    }
    await cluster.pass(200)
  }

  /** Seals the segment. The next one has a third shard, which will remain. */
  async function addShard (): Promise<void> {
    await cluster.until(stream.alter({ replication: 3 }))
  }

  async function lose (machines = doomed): Promise<void> {
    machines.forEach(machine => {
      machine.leave()
    })
    await cluster.pass(4_000)
    for (const { peerId } of machines) {
      await cluster.until(cluster.operator.cluster.remove(peerId, { force: true, acceptLoss: true }))
    }
  }

  /** Copies what the first node has of the stream. */
  async function backUp (): Promise<RecoverySource> {
    const { members } = await cluster.until(cluster.operator.recoverer.survey(stream.id, signal))
    const member = members.find(({ name }) => name === doomed[0]!.peerId)!
    const seals = await cluster.until(member.seals(0, 100, signal))
    const copies = new Map<SegmentId, SourceSegment>()
    for (const { segment, baseHeight } of (await cluster.until(stream.info())).segments) {
      const { shard: _, ...copy } = (await cluster.until(member.segment(segment, signal)))!
      const frames = await cluster.until(collect(copy.frames(baseHeight, signal)))
      copies.set(segment, {
        ...copy,
        async *frames (from) {
          yield* frames.filter(({ height }) => height >= from)
        }
      })
    }

    return {
      name: 'the backup',
      newest: member.newest,
      seals: async (from, limit) => seals.slice(from, from + limit),
      segment: async segment => copies.get(segment)
    }
  }

  async function planWith (...backups: RecoverySource[]): Promise<RecoveryPlan> {
    const { recoverer } = cluster.operator

    return await cluster.until(
      recoverer.plan(await cluster.until(recoverer.survey(stream.id, signal)), backups, signal)
    )
  }

  async function record (plan: RecoveryPlan): Promise<SignedRecovery> {
    const { recoverer } = cluster.operator
    const signed = await cluster.until(recoverer.sign(plan, {}, signal))
    await cluster.until(recoverer.record(plan, signed, signal))

    return signed
  }

  async function restore (plan: RecoveryPlan, ...backups: RecoverySource[]): Promise<void> {
    const signed = await record(plan)
    const offered = {
      from: 0,
      to: signed.recovery.number + 1,
      sources: [recoveredSource(plan.cut, signed), ...backups]
    }
    await cluster.until(cluster.operator.recoverer.serve(plan, offered, signal))
  }

  /** Returns a plan that ignores the members. */
  async function rolledBackTo (backup: RecoverySource): Promise<RecoveryPlan> {
    const plan = await planWith()
    const cut: Cut = await chooseCut({ ...plan, sources: [backup], verify, clock: systemClock }, signal)

    return { ...plan, cut }
  }

  /** Appends a block, and reads the stream with a new client. */
  async function textsAfter (text: string, from?: number): Promise<string[]> {
    const again = await cluster.until(cluster.client(peerIdOf(100)).openStream('orders'))
    await cluster.until(again.append(text))

    return (await cluster.until(collect(again.stream({ from, fresh: true })))).map(({ data }) =>
      Buffer.from(data).toString()
    )
  }

  async function quarantined (): Promise<string[]> {
    return (await cluster.until(cluster.operator.status())).flatMap(({ status }) => status?.shards ?? [])
      .flatMap(({ state, reason }) => state === 'quarantined' ? [reason!] : [])
  }

  it('brings back a stream of which only a backup has seals and segments', async () => {
    await append('a')
    await cluster.until(stream.alter({ segmentBytes: 128 * 1024 }))
    await append('b')
    const backup = await backUp()
    await append('lost')
    await lose()
    await restore(await planWith(backup), backup)

    expect(await textsAfter('c')).to.deep.equal(['a', 'b', 'c'])
  })

  it('reports a segment that no node has, fails to read it, and takes it from a backup without a key', async () => {
    // The first two nodes are lost before the third one has copied the first segment.
    const repairers = cluster.machines.filter(machine => !doomed.includes(machine))
      .map(({ life }) => Object.assign(life!.core!.runtime.repairer as object, { due: () => [] }))
    await append('a')
    await addShard()
    await append('b')
    const backup = await backUp()
    const { baseHeight } = ownerAt(survivor())!.descriptor
    await lose()
    repairers.forEach(repairer => Reflect.deleteProperty(repairer, 'due'))
    const { missing } = await cluster.until(cluster.operator.recoverStream('orders', { acceptLoss: true }))

    expect(missing).to.deep.equal([{ from: 0, to: baseHeight }])
    expect(await textsAfter('c', baseHeight)).to.deep.equal(['b', 'c'])
    expect(await cluster.until(failureOf(collect(stream.stream())))).to.be.instanceOf(StreamUnavailableError)

    await cluster.until(
      cluster.operator.recoverer.serve(await planWith(), { from: 0, to: 1, sources: [backup] }, signal)
    )
    expect(await textsAfter('d')).to.deep.equal(['a', 'b', 'c', 'd'])
  })

  it('prefers a shard to a backup that has less, and is completed by that shard without the client', async () => {
    await addShard()
    await append('a')
    const backup = await backUp()
    await append('b')
    const { baseHeight } = ownerAt(survivor())!.descriptor
    await lose()
    await record(await planWith(backup))

    expect(await textsAfter('c', baseHeight)).to.deep.equal(['a', 'b', 'c'])
  })

  it('drops a seal that has no certificate', async () => {
    await addShard()
    await append('a')
    const left = survivor()
    const { store, descriptor: { baseHeight } } = ownerAt(left)!
    const { client, process } = cluster.start(OPERATOR)
    const locking = await cluster.until(client.openStream('orders'))
    locking.lock().catch(() => {/* its process dies */})
    await cluster.pass(1_000, () => store.frameAt(store.end - 1)?.kind === BlockKind.seal)
    expect(ownerAt(left)!.certificate).to.equal(undefined)
    process.kill()
    await lose()
    await cluster.until(cluster.operator.recoverStream('orders', { acceptLoss: true }))

    expect(await textsAfter('c', baseHeight)).to.deep.equal(['a', 'c'])
    expect(await quarantined()).to.deep.equal([])
  })

  it('neither sees nor brings back data whose erasure has become due without a majority', async () => {
    await addShard()
    await append('secret', 'a')
    const { baseHeight } = ownerAt(survivor())!.descriptor
    await cluster.until(stream.erase([baseHeight], { delayMs: 1_000 }))
    await lose()
    await cluster.pass(10_000)
    const hasSecret = (bytes: Uint8Array): boolean => Buffer.from(bytes).includes('secret')
    const isOnDisk = (): boolean =>
      cluster.machines.some(({ isGone, disk }) =>
        !isGone && [...disk.files.values()].some(({ memory }) => hasSecret(memory))
      )
    const frames = await cluster.until(collect((await planWith()).cut.copy!.frames(baseHeight, signal)))
    expect([isOnDisk(), ...frames.map(({ bytes }) => hasSecret(bytes))]).to.deep.equal([true, false, false])

    await cluster.until(cluster.operator.recoverStream('orders', { acceptLoss: true }))
    expect(await textsAfter('b', baseHeight)).to.deep.equal(['a', 'b'])
    await cluster.pass(20_000)
    expect(isOnDisk()).to.equal(false)
  })

  it('is signed again if no source can complete its segment any longer', async () => {
    await append('a')
    const backup = await backUp()
    await lose()
    const first = await record(await planWith(backup))
    const { recovery, isNew } = await cluster.until(cluster.operator.recoverStream('orders', { acceptLoss: true }))

    expect([first.recovery.cut, recovery.cut, isNew]).to.deep.equal([1, 0, true])
    expect(await textsAfter('b')).to.deep.equal(['b'])
    expect((await cluster.until(stream.recoveries())).map(({ id }) => id)).to.deep.equal([recovery.id])
  })

  it('lets the operator choose between two signed histories, and quarantines the other one', async () => {
    await addShard()
    await append('a')
    const shards = cluster.machines.filter(machine => ownerAt(machine)?.descriptor.number === 1)
    const [bad, ...honest] = shards.toSorted((a, b) =>
      Number(ownerAt(b)!.role === 'master') - Number(ownerAt(a)!.role === 'master')
    )
    const { segment, epoch, commitEnd: prev, commitHash: prevHash, lastTimestamp: timestamp, self } = ownerAt(bad!)!
    for (const [index, machine] of honest.entries()) {
      const frame = unplacedFrame([Buffer.from(`history ${index}`)])
      fillFrame(frame, { height: prev, timestamp, prevHash })
      const head = { epoch, start: prev, prev, prevHash, commitEnd: prev + 1, proofEnd: prev + 1, round: 1e6 }
      ownerAt(machine)!.deliver(self, { type: 'append', ...head, frames: [frame] })
    }
    await lose([bad!])

    expect((await failureOf(cluster.until(cluster.operator.recoverStream('orders', { acceptLoss: true })))).message)
      .to.include('has several histories that may have receipts')
    await cluster.until(cluster.operator.recoverStream('orders', { acceptLoss: true, keep: honest[1]!.peerId }))
    expect(await textsAfter('b')).to.deep.equal(['a', 'history 1', 'b'])
    expect(await quarantined()).to.deep.equal([new CommittedRecordsLostError(segment, prev - 1, prev + 1).message])
  })

  it('leaves a shard its committed blocks beyond the cut', async () => {
    await addShard()
    await append('a')
    const backup = await backUp()
    await append('committed')
    const { segment, descriptor: { baseHeight } } = ownerAt(survivor())!
    await lose()
    await restore(await rolledBackTo(backup), backup)

    expect(await textsAfter('b')).to.deep.equal(['a', 'b'])
    expect(await quarantined()).to.deep.equal([
      new CommittedRecordsLostError(segment, baseHeight + 1, baseHeight + 2).message
    ])
  })

  it('uses the numbers of lost segments again, also on a node that keeps one of them and restarts', async () => {
    await append('a')
    const backup = await backUp()
    await addShard()
    await append('committed')
    const left = survivor()
    const { segment, descriptor: { baseHeight } } = ownerAt(left)!
    await lose()
    await restore(await rolledBackTo(backup), backup)
    await cluster.until(stream.alter({ replication: 3 }))
    left.die(true)
    left.start(cluster.cluster)
    await cluster.pass(5_000)

    expect(await textsAfter('b')).to.deep.equal(['a', 'b'])
    expect(ownerAt(left)).to.deep.nested.include({ 'descriptor.lastRecovery.number': 1 })
    expect(await quarantined()).to.deep.equal([
      new CommittedRecordsLostError(segment, baseHeight, baseHeight + 1).message
    ])
  })
})
