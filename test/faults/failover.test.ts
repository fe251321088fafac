import { expect } from 'chai'
import { dialAppend } from '../../src/protocols/append/dialer.js'
import { giveUpSignal } from '../patience.js'
import { needs } from '../needs.js'
import { appendOf, startPeer } from '../cluster/clients.js'
import { eventually, failureOf } from '../cluster/eventually.js'
import { expectLines, LineWriter, writeLines } from '../cluster/lines.js'
import { ProcessCluster } from '../cluster/process-cluster.js'
import type { Client } from '../../src/api/surface.js'

const SEGMENT_BYTES = 256 * 1024

describe('a cluster of processes', () => {
  let cluster: ProcessCluster
  let client: Client

  before(async () => {
    cluster = await ProcessCluster.start(3)
    client = await cluster.connect()
  })

  after(async () => {
    await cluster.stop()
  })

  it('rejects acknowledgements of a master that was stalled while another one took over', async function () {
    needs(this, 'Unix signals')
    const stream = await client.createStream('stalled', { content: 'bytes', segmentBytes: SEGMENT_BYTES })
    const writer = new LineWriter(stream)
    await eventually('lines are written', () => writer.acked > 200)
    const master = await cluster.masterOf(client, stream)
    const { host, network } = await startPeer()

    try {
      const session = await dialAppend(network, master, giveUpSignal())
      await master.kill('SIGSTOP')
      const late = failureOf(session.append(appendOf(stream.id, Buffer.from('late'))))
      const before = writer.acked
      await eventually('lines are written without the master', () => writer.acked > before + 500)
      await master.kill('SIGCONT')

      const rejections = ['NotMasterError', 'MasterReplacedError', 'ClosedError', 'SegmentSealedError']
      expect((await late).name).to.be.oneOf(rejections)
      expect((await cluster.masterOf(client, stream)).peerId).to.not.equal(master.peerId)
    } finally {
      await host.stop()
    }

    await expectLines(stream, await writer.stop())
    await cluster.caughtUp(client, stream)
  })

  it('keeps everything acknowledged when all nodes were killed at the same time, with any durability, and continues', async () => {
    const streams = [
      await client.createStream('dark', { content: 'bytes', segmentBytes: SEGMENT_BYTES }),
      await client.createStream('lazy', { content: 'bytes', durability: 'interval', segmentBytes: SEGMENT_BYTES })
    ]
    expect(streams.map(({ settings }) => settings.durability)).to.deep.equal(['sync', 'interval'])
    const writers = streams.map(stream => new LineWriter(stream))
    await eventually('lines are written', () => writers.every(({ acked }) => acked > 2000))

    await Promise.all(cluster.nodes.map(async node => {
      await node.kill('SIGKILL')
    }))
    const before = writers.map(({ acked }) => acked)
    await Promise.all(cluster.nodes.map(async node => {
      await node.restart()
    }))
    await eventually(
      'lines are written again',
      () => writers.every(({ acked }, index) => acked > before[index]! + 1000)
    )

    for (const [index, stream] of streams.entries()) {
      const written = await writers[index]!.stop()
      await expectLines(stream, written)
      await cluster.caughtUp(client, stream)
      expect((await stream.verify()).entries.data).to.equal(written)
    }
  })

  it('copies segments, file by file, to a node that was away while they were sealed', async () => {
    const stream = await client.createStream('long', { content: 'bytes', segmentBytes: 64 * 1024 })
    await using writer = stream.writer()
    await writeLines(writer, 0, 200)
    await writer.flush()
    const master = await cluster.masterOf(client, stream)
    const follower = cluster.nodes.find(node => node !== master)!

    await follower.kill('SIGKILL')
    await writeLines(writer, 200, 4000)
    await writer.flush()
    await follower.restart()
    await eventually('the node is connected', async () => {
      const status = await cluster.status(client, follower)
      return status?.nodes.every(({ connected }) => connected)
    })

    expect(await cluster.caughtUp(client, stream)).to.be.at.least(5)
    await writeLines(writer, 4000, 4100)
    await writer.flush()
    await expectLines(stream, 4100)
  })
})
