import { expect } from 'chai'
import { ID_HEADER } from '../../src/chain/index.js'
import { SAVE_EVERY_MS } from '../../src/features/ids/node/id-indexes.js'
import { failureOf } from '../cluster/eventually.js'
import { VirtualCluster } from '../cluster/virtual-cluster.js'
import type { Stream } from '../../src/api/surface.js'

const MIB = 1024 * 1024
const SETTINGS = { content: 'records', replication: 1, segmentBytes: MIB / 2 } as const

describe('an id log that outgrows its first segment', () => {
  let cluster: VirtualCluster
  let ids = 0

  beforeEach(async () => {
    cluster = await VirtualCluster.start(1, { closed: true })
  })
  afterEach(async () => {
    await cluster.stop()
  })

  /** Writes 10,000 new ids in each round, and waits until they are due to be saved. */
  async function writeIds (stream: Stream, rounds: number): Promise<void> {
    for (let round = 0; round < rounds; round++) {
      const writer = stream.writer()
      for (let count = 0; count < 10_000; count++) {
        writer.write({ headers: { [ID_HEADER]: String(ids++) }, value: '' })
      }
      await writer.close()
      await cluster.sleep(SAVE_EVERY_MS)
    }
  }

  it("counts against its stream's quota until the ids expire", async () => {
    const [operator, tenant] = [await cluster.operator(), await cluster.connect()]
    const quota = { diskSpaceBytes: 6 * MIB }
    await operator.access.grant({ subject: tenant.peerId, rights: ['create'], streams: 'orders', quota })
    const stream = await tenant.createStream('orders', { ...SETTINGS, retention: { segments: 1 }, idWindowMs: 300_000 })
    await writeIds(stream, 6)

    expect(await failureOf(writeIds(stream, 7))).to.include({ name: 'QuotaError' })
    await cluster.sleep(360_000)
    await writeIds(stream, 2)
  })

  it('lets a trim free a full disk, and names the height up to which that works', async () => {
    await cluster.stopNode(0)
    await cluster.startNode(0, { diskSpaceBytes: 45 * MIB })
    const operator = await cluster.operator()
    const stream = await operator.createStream('orders', { ...SETTINGS, segmentBytes: 5 * MIB })
    for (let count = 0; count < 31; count++) {
      await stream.append({ value: new Uint8Array(500_000) }, { id: `large ${count}` })
    }
    const filler = await operator.createStream('filler', SETTINGS)
    await failureOf((async () => {
      while (true) {
        await filler.append({ value: new Uint8Array(50_000) })
      }
    })())
    await writeIds(stream, 7)

    const { message } = await failureOf(stream.trim({ before: 'end' }))
    const [, height] = /orders\/groups\/~ids has not stored those from height (\d+)/.exec(message) ??
      expect.fail(message)
    await stream.trim({ before: Number(height) })
    await cluster.sleep(60_000)
    await stream.trim({ before: 'end' })
    expect(await stream.append({ value: '' }, { id: String(ids - 1) })).to.include({ repeated: true })
  })
})
