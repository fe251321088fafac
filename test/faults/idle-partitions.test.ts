import { expect } from 'chai'
import { NO_METER } from '../../src/base/meter.js'
import { VirtualCluster } from '../cluster/virtual-cluster.js'
import type { SegmentOwner } from '../../src/actors/shard/segment-owner.js'
import type { Meter, Reading } from '../../src/base/meter.js'

/** after this time, each job has seen the shards quiesced, and the checks that follow a change of members have ended */
const SETTLE_MS = 130_000

/** Counts the ticks of shards, and how often anything else reads their state. */
function countVisits (owners: readonly SegmentOwner[]): { ticks: number, reads: number } {
  const visits = { ticks: 0, reads: 0 }
  for (const owner of owners) {
    for (const name of ['core', 'stream', 'segment', 'descriptor', 'store']) {
      const value: unknown = Reflect.get(owner, name)
      Object.defineProperty(owner, name, {
        get: () => {
          visits.reads++
          return value
        }
      })
    }
    const tick = owner.tick.bind(owner)
    owner.tick = (...parameters) => {
      const { reads } = visits
      tick(...parameters)
      visits.reads = reads
      visits.ticks++
    }
  }

  return visits
}

describe('idle partitions', () => {
  let cluster: VirtualCluster
  /** the gauges of the first node */
  const gauges = new Map<string, () => Reading>()
  const meter: Meter = { ...NO_METER, gauge: (name, _help, read) => gauges.set(name, read) }

  const scrape = (): Record<string, Reading> => Object.fromEntries([...gauges].map(([name, read]) => [name, read()]))
  const partitionsAt = (index: number): SegmentOwner[] =>
    [...cluster.world.machines[index]!.life!.core!.owners].filter(owner => owner.descriptor.settings.partitions != null)

  async function createIdle (partitions: number): Promise<void> {
    const client = await cluster.connect()
    const stream = await client.createStream('idle', { content: 'records', partitions, segmentBytes: 65_536 })
    await Promise.all(
      Array.from({ length: partitions }, async (_, partition) => await stream.append({ value: 'x' }, { partition }))
    )
    await cluster.sleep(5_000)
  }

  beforeEach(async () => {
    cluster = await VirtualCluster.start(3, { meter: index => index === 0 ? meter : NO_METER })
  })

  afterEach(async () => {
    await cluster.stop()
  })

  for (const partitions of [10, 50]) {
    it(`are not visited by an idle minute, an append or a scrape, if there are ${partitions}`, async () => {
      const client = await cluster.connect()
      const active = await client.createStream('active', { content: 'bytes', compression: 'zstd' })
      await createIdle(partitions)
      await cluster.sleep(SETTLE_MS)
      scrape()
      const visits = countVisits([0, 1, 2].flatMap(partitionsAt))

      await active.append('one')
      scrape()
      await cluster.sleep(60_000)
      scrape()

      expect(visits.reads).to.equal(0)
      expect(visits.ticks, 'each node checks five shards a second').to.be.at.most(3 * 5 * 60)
    })
  }

  it('appear in the metrics once they have lost their majority, and until they have it again', async () => {
    await createIdle(10)
    expect(scrape()).to.include({ catenary_masterless_copies: 0, catenary_silent_copies: 0 })

    cluster.killNode(1)
    cluster.killNode(2)
    await cluster.sleep(5_000)
    expect(scrape()).to.include({ catenary_masterless_copies: 11, catenary_masterships: 0 })

    await Promise.all([cluster.startNode(1), cluster.startNode(2)])
    await cluster.sleep(5_000)
    expect(scrape()).to.include({ catenary_masterless_copies: 0, catenary_silent_copies: 0 })
  })

  it('all have a master a second after a node was killed, and need one election each', async () => {
    await createIdle(120)
    const expected = partitionsAt(0).map(({ epoch, master }) => master === cluster.node(2).peerId ? epoch + 1 : epoch)

    cluster.killNode(2)
    await cluster.sleep(1_000)

    expect(partitionsAt(0).map(({ isServed, epoch }) => isServed && epoch)).to.deep.equal(expected)
  })
})
