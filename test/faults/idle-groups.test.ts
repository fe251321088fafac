/** Groups without members on virtual time: their dead letters, their lag, and changes of their streams. */
import { expect } from 'chai'
import { InvalidArgumentError } from '../../src/base/errors.js'
import { DEAD_LETTER_TOPIC } from '../../src/features/kafka/share/share-settings.js'
import { PrometheusMeter } from '../../src/observe/prometheus.js'
import { throwIfFailed } from '../features/kafka/acl-client.js'
import { offsetsOf, ShareFixture, upTo } from '../features/kafka/share-fixture.js'
import { takeLines } from '../node-logs.js'
import type { Stream } from '../../src/api/surface.js'

/** more than the time between two measurements of a group, in ms */
const MEASURED_MS = 16_000

describe('a group without members', () => {
  let site: ShareFixture
  let meter: PrometheusMeter

  afterEach(async () => {
    await site.cluster.stop()
  })

  async function start (nodes = 1): Promise<void> {
    site = await ShareFixture.start(nodes, { meter: () => meter = new PrometheusMeter({ process: false }) })
  }

  /** Returns the values of a metric of lag after the next measurement, ordered by their labels. */
  async function lags (unit = 'records'): Promise<number[]> {
    await site.cluster.sleep(MEASURED_MS)
    const lines = (await meter.read()).text.split('\n').filter(line => line.startsWith(`catenary_group_lag_${unit}`))

    return lines.sort().map(line => Number(line.split(' ').at(-1)))
  }

  /** Rejects three records, and restarts all nodes before they are copied. Returns the topic for dead letters. */
  async function leaveDeadLetters (beforeRestart?: (dead: Stream) => Promise<unknown>): Promise<Stream> {
    const dead = await site.deadLetterTopic('jobs.dead')
    const { name } = await site.queue(3, { [DEAD_LETTER_TOPIC]: dead.name })
    const member = await site.consumer(name)
    await member.acknowledge('reject', offsetsOf(await member.fetch()))
    expect((await dead.partitions[0]!.tail()).end).to.equal(0)
    await beforeRestart?.(dead)
    const nodes = upTo(site.cluster.size)
    nodes.forEach(index => site.cluster.killNode(index))
    await Promise.all(nodes.map(async index => await site.cluster.startNode(index)))
    await site.cluster.sleep(3 * MEASURED_MS)

    return dead
  }

  it("moves a share group's dead letters to their topic once after the leader's restart", async () => {
    await start(3)
    const dead = await leaveDeadLetters()

    expect((await dead.partitions[0]!.tail()).end).to.equal(3)
    expect(await (await site.operator.openStream('jobs-1')).group('share.jobs-1').deadLetters()).to.deep.equal([])
  })

  it('warns if that topic is gone, and moves the dead letters after its repair', async () => {
    await start()
    await leaveDeadLetters(async ({ name }) => await site.operator.removeStream(name))
    expect(takeLines().match(/could not move the dead letters/g)).to.have.length(1)
    const dead = await site.deadLetterTopic('jobs.dead')
    await site.cluster.sleep(300_000)

    expect((await dead.partitions[0]!.tail()).end).to.equal(3)
  })

  it('keeps its stream from getting the durability interval, until it is deleted', async () => {
    await start()
    const { stream } = await site.queue(0, {}, 2)
    await stream.append({ value: 'The log of ids is no group' }, { id: 'a' })
    await stream.group('billing', { from: 'end' }).create()
    for (const altered of [stream, stream.partitions[1]!]) {
      expect(await altered.alter({ durability: 'interval' }).catch((err: unknown) => err))
        .to.be.instanceOf(InvalidArgumentError).with.property('message').that.includes('its groups')
    }
    await stream.group('billing').delete()

    expect(await stream.alter({ durability: 'interval' })).to.include({ durability: 'interval' })
  })

  it('has no lag for trimmed records, and still reports the age of the others', async () => {
    await start()
    const { stream } = await site.queue(5)
    const group = stream.group('billing', { from: 'start' })
    await group.create()
    await stream.alter({ segmentBytes: 2 ** 24 }) // This ends the segment.
    const { height } = await stream.append({ value: 'kept' })
    await stream.trim({ before: height })

    expect(await lags()).to.deep.equal([1])
    expect((await lags('seconds')).map(Math.floor)).to.deep.equal([32])
    expect(await group.info()).to.include({ lagRecords: 1, isEstimate: false })
  })

  it('has no lag for the seal after its position if all records are trimmed', async () => {
    await start()
    const { stream } = await site.queue(5)
    const group = stream.group('billing', { from: 'end' })
    await group.create()
    await stream.trim({ before: 'end' })

    expect(await group.info()).to.include({ next: 5, end: 7, lagRecords: 0, isEstimate: false })
    expect(await lags()).to.deep.equal([0])
  })

  it('only has a lag for the records that DeleteRecords has hidden if it will still receive them', async () => {
    await start()
    const { name, stream, native } = await site.queue(5)
    await site.worker.createShareGroup(name, name)
    await stream.group('billing', { from: 'start' }).create()
    const offsets = [{ name, partitions: [{ partitionIndex: 0, committedOffset: 1 }] }]
    const commit = { groupId: 'classic', generationIdOrMemberEpoch: -1, topics: offsets }
    throwIfFailed(await (await site.coordinator('classic')).ask('OffsetCommit', 8, commit))
    const topics = [{ name, partitions: [{ partitionIndex: 0, offset: 3 }] }]
    throwIfFailed(await site.admin.askAny('DeleteRecords', 1, { topics, timeoutMs: 10_000 }))

    expect(await lags()).to.deep.equal([5, 2, 2])
    expect(await native.info()).to.include({ lagRecords: 2 })
  })

  it('has a lag in an added partition, both before and after it gets a state there', async () => {
    await start()
    const { stream } = await site.queue(0)
    const group = stream.group('billing')
    await group.create()
    await stream.alter({ partitions: 2 })
    await stream.partitions[1]!.append({ value: 'added' })

    expect(await lags()).to.deep.equal([0, 1])
    expect(await group.info()).to.include({ lagRecords: 1 })
    expect(await lags()).to.deep.equal([0, 1])
  })
})
