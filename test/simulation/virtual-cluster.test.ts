import { join } from 'node:path'
import { expect } from 'chai'
import { systemClock } from '../../src/base/clock.js'
import { backup } from '../../src/features/backup/backup.js'
import { eventually, failureOf } from '../cluster/eventually.js'
import { expectLines, LineWriter } from '../cluster/lines.js'
import { VirtualCluster } from '../cluster/virtual-cluster.js'

describe('a virtual cluster', () => {
  /** Uses threads, real files, a bucket and random numbers, and returns what the run has ended with. */
  async function run (seed: number): Promise<{ endMs: number, random: number, log: string[], hashes: string[] }> {
    const log: string[] = []
    const cluster = await VirtualCluster.start(3, { seed, hasArchive: true, onLog: line => log.push(line.message) })
    try {
      const client = await cluster.operator()
      await client.cluster.archive.enable()
      const stream = await client.createStream('lines', { content: 'bytes', segmentBytes: 64 * 1024 })
      const large = await client.createStream('large', { content: 'bytes', segmentBytes: 1024 * 1024 })
      const writer = new LineWriter(stream, 300)
      await large.append(new Uint8Array(100_000))
      await eventually('some lines are written', () => writer.acked > 300)
      const master = cluster.indexOf((await cluster.masterOf(client, stream)).peerId)
      await cluster.stopNode(master)
      await cluster.startNode(master)
      await expectLines(stream, await writer.stop())
      await cluster.caughtUp(client, stream)
      await backup(client, join(cluster.dir, 'backup'))
      const files = await cluster.dataFiles(master, stream.id, Infinity)

      return { endMs: systemClock.nowMs(), random: cluster.world.random.seed, log, hashes: [...files.values()] }
    } finally {
      await cluster.stop()
    }
  }

  it('ends two runs with one seed at the same time, with the same log and the same files', async () => {
    const first = await run(7)

    expect(first.hashes).to.have.length.above(1)
    expect(await run(7)).to.deep.equal(first)
  })

  it('has other keys and another timing with another seed, and gives the real clock back', async () => {
    const starts = []
    for (const seed of [7, 8]) {
      const cluster = await VirtualCluster.start(1, { seed })
      await (await cluster.connect()).createStream('first', { content: 'bytes' })
      starts.push({ peerId: cluster.node(0).peerId, atMs: systemClock.nowMs() })
      await cluster.stop()
    }

    expect(starts[0]!.peerId).to.not.equal(starts[1]!.peerId)
    expect(starts[0]!.atMs).to.not.equal(starts[1]!.atMs)
    expect(new Date(systemClock.nowMicros() / 1000)).to.be.above(new Date(performance.timeOrigin))
  })

  describe('that hangs', () => {
    let cluster: VirtualCluster

    before(async () => {
      cluster = await VirtualCluster.start(1, { seed: 7 })
    })
    after(async () => {
      await cluster.stop()
    })

    it('fails the test after two virtual minutes, and names the open call and the seed', async () => {
      const stream = await (await cluster.connect()).createStream('silent', { content: 'bytes' })
      const stop = new AbortController()
      const hang = Promise.withResolvers<Error>()
      const { onFailure } = cluster.time
      cluster.time.onFailure = hang.resolve
      cluster.time.renew()
      const beganMs = systemClock.nowMs()

      const reading = stream.stream({ follow: true, signal: stop.signal }).next()
      const { message, cause } = await hang.promise
      cluster.time.onFailure = onFailure
      stop.abort()
      await failureOf(reading)

      expect(Math.round((systemClock.nowMs() - beganMs) / 1000)).to.equal(120)
      expect(message).to.match(/still waiting for \w+\.next\(\) at test.simulation.virtual-cluster\.test\.[jt]s:\d+/)
      expect(message).to.include('CATENARY_TEST_SEED=7')
      expect((cause as Error).stack).to.match(/^node 1: .* info /m)
    })

    it('fails a wait whose look never returns, and names the wait and the seed', async () => {
      const { message } = await failureOf(eventually('pigs fly', async () => await new Promise(() => {}), 1_000))

      expect(message).to.include('pigs fly').and.to.include('CATENARY_TEST_SEED=7')
    })
  })
})
