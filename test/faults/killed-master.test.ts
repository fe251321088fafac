import { expect } from 'chai'
import { eventually } from '../cluster/eventually.js'
import { expectLines, LineWriter } from '../cluster/lines.js'
import { ProcessCluster } from '../cluster/process-cluster.js'
import type { Client } from '../../src/api/surface.js'

const SEGMENT_BYTES = 256 * 1024

describe('a cluster of processes whose master dies', () => {
  let cluster: ProcessCluster
  let client: Client

  before(async () => {
    cluster = await ProcessCluster.start(3)
    client = await cluster.connect()
  })

  after(async () => {
    await cluster.stop()
  })

  it('continues to write when a master is killed, and has the whole stream on all nodes after its return', async () => {
    const stream = await client.createStream('killed', { content: 'bytes', segmentBytes: SEGMENT_BYTES })
    const writer = new LineWriter(stream)
    await eventually('lines are written', () => writer.acked > 500)

    const master = await cluster.masterOf(client, stream)
    await master.kill('SIGKILL')
    const before = writer.acked
    await eventually('lines are written without the master', () => writer.acked > before + 4000)
    await master.restart()
    await eventually('lines are written with the node back', () => writer.acked > before + 5000)

    await expectLines(stream, await writer.stop())
    expect(await cluster.caughtUp(client, stream)).to.be.at.least(1)
  })
})
