/** Programs that run while the only node of their stream is lost, and the stream is recovered without its blocks. */
import { execFile } from 'node:child_process'
import { promisify } from 'node:util'
import { expect } from 'chai'
import { LostRecordsError } from '../../src/base/errors.js'
import { KAFKA } from '../../src/features/kafka/wire/errors.js'
import { freePorts } from '../../src/node/start/free-ports.js'
import { collect } from '../client/support.js'
import { eventually, failureOf } from '../cluster/eventually.js'
import { LocalCluster } from '../cluster/local-cluster.js'
import { RawClient } from '../features/kafka/raw-client.js'
import { needs } from '../needs.js'
import type { Recovery } from '../../src/chain/index.js'
import type { Group, Stream, Writer } from '../../src/api/surface.js'

const SETTINGS = { segmentBytes: 64 * 1024, readers: ['*'] }
const OLD = ['old 0', 'old 1', 'old 2']
const NEW = ['new 0', 'new 1']

describe('across the gap of a recovery', () => {
  const stop = new AbortController()
  const running: Array<Promise<unknown>> = []
  const handled: string[] = []
  let cluster: LocalCluster
  let brokers: string
  let source: Stream
  let target: Stream
  let group: Group
  let writer: Writer
  let followed: Promise<Error>
  let recovery: Recovery

  const copies = async (): Promise<string[]> => (await collect(target.stream())).map(block => block.text())

  before(async () => {
    const kafkaPorts = await freePorts(4)
    cluster = await LocalCluster.start(4, { kafkaPorts })
    const operator = await cluster.operator()
    const { signal } = stop
    source = await operator.createStream('orders', { content: 'bytes', ...SETTINGS, replication: 1 })
    target = await operator.createStream('copies', { content: 'bytes', ...SETTINGS })
    const { peerId } = (await source.info()).segments[0]!.shards[0]!
    writer = source.writer()
    for (const text of OLD) {
      await writer.append(text)
    }
    group = await eventually("a group whose own stream isn't lost as well", async () => {
      const group = source.group(`workers-${Math.random().toString(36).slice(2)}`, { from: 'start' })
      await group.create()
      const { segments } = await (await operator.openStream((await group.info()).stream)).info()
      return segments[0]!.shards.some(shard => shard.peerId !== peerId) && group
    })
    running.push(
      source.pipe(target, { name: 'copy', signal }),
      group.consume(async delivery => {
        await delivery.ack()
        handled.push(delivery.record.text())
      }, { signal, onError: () => {} })
    )
    const follower = source.stream({ follow: true, signal })
    await follower.next()
    followed = failureOf(collect(follower))
    await eventually('all have the old blocks', async () => handled.length === 3 && (await copies()).length === 3)

    await cluster.stopNode(cluster.indexOf(peerId))
    brokers = kafkaPorts.filter((_, index) => index !== cluster.indexOf(peerId)).map(port => `127.0.0.1:${port}`).join()
    await operator.cluster.remove(peerId, { force: true, acceptLoss: true })
    recovery = (await operator.recoverStream('orders', { acceptLoss: true })).recovery!
    for (const text of NEW) {
      await source.append(text)
    }
  })
  after(async () => {
    stop.abort()
    await Promise.all(running)
    await cluster.stop()
  })

  it('a follower and a writer learn that their blocks are lost', async () => {
    const lost = { recovery: recovery.id, cut: 0, resumeAt: recovery.resumeAt }

    expect(await followed).to.be.instanceOf(LostRecordsError).and.include({ ...lost, token: undefined })
    expect(await failureOf(writer.append('late'))).to.be.instanceOf(LostRecordsError).and.include({
      ...lost,
      sequence: 0
    })
  })

  it('a group handles every new record once, and has no lag', async () => {
    await eventually('it has the new blocks', () => handled.length >= 5)

    expect(handled.toSorted()).to.deep.equal([...NEW, ...OLD])
    expect(await group.info()).to.include({ lagRecords: 0, lost: 0, paused: '' })
  })

  it('a pipeline copies every new record once', async () => {
    await eventually('it has the new blocks', async () => (await copies()).length >= 5)

    expect(await copies()).to.deep.equal([...OLD, ...NEW])
  })

  it("the lag of a Kafka group doesn't count the gap", async () => {
    const first = await RawClient.connect(Number(brokers.split(/[:,]/)[1]))
    const groupId = 'billing'
    const committed = await eventually('a coordinator moves the offset', async () => {
      const { errorCode, port } = await first.ask('FindCoordinator', 2, { key: groupId })
      if (errorCode !== KAFKA.none) {
        return undefined
      }
      const kafka = await RawClient.connect(port!)
      await kafka.ask('OffsetCommit', 7, {
        groupId,
        topics: [{ name: 'orders', partitions: [{ committedOffset: 3 }] }]
      })
      const { topics } = await kafka.ask('OffsetFetch', 5, { groupId, topics: null })
      kafka.close()
      const partition = topics![0]?.partitions![0]
      // The coordinator returns the offset unchanged if it can't find the recovered stream within two seconds.
      return partition?.committedOffset === 3 ? undefined : partition
    })
    first.close()

    expect(committed.committedOffset).to.equal(recovery.resumeAt)
  })

  it('a Kafka consumer continues with the first new record (where kcat is installed)', async function () {
    const kcat = async (...args: string[]): Promise<string> => (await promisify(execFile)('kcat', args)).stdout
    needs(this, 'kcat')

    for (const offset of ['beginning', '1', '3']) {
      expect(
        await kcat(
          '-C',
          '-b',
          brokers,
          '-t',
          'orders',
          '-o',
          offset,
          '-e',
          '-X',
          'auto.offset.reset=error',
          '-f',
          '%o %s\n'
        )
      )
        .to.equal(NEW.map((text, index) => `${recovery.resumeAt + index} ${text}\n`).join(''))
    }
  })
})
