import { expect } from 'chai'
import { decodeState } from '../../../src/cluster/state/catalog-state.js'
import { CopiesCluster, distinct } from './copies-cluster.js'
import { stateOf } from './health.js'
import type { StreamId } from '../../../src/chain/index.js'
import type { Machine } from './machine.js'

const ZONES = ['a', 'b', 'c']

describe('a cluster in three zones', () => {
  let cluster: CopiesCluster

  afterEach(() => {
    cluster.end()
  })

  const zoneOf = (machine: Machine): string => ZONES[cluster.machines.indexOf(machine) % ZONES.length]!
  const inZone = (zone: string): Machine[] => cluster.machines.filter(machine => zoneOf(machine) === zone)
  const zonesOf = (machines: readonly Machine[]): string => machines.map(zoneOf).sort().join('')
  /** Returns the different ways in which the segments of these streams are spread over the zones. */
  const spreadsOf = async (streams: readonly StreamId[]): Promise<string[]> => {
    const sealed = await Promise.all(streams.map(async stream => await cluster.holdersOf(stream)))
    const open = streams.map(stream => cluster.shardsOf(stream))
    return distinct([...sealed.flat(), ...open].map(zonesOf))
  }
  /** Returns how many of the nodes each zone has, the highest number first, such as `221`. */
  const sharesOf = (machines: readonly Machine[]): string =>
    ZONES.map(zone => machines.filter(machine => zoneOf(machine) === zone).length).sort().reverse().join('')

  const outages: Record<string, { begin(zone: string): void, end(zone: string): void }> = {
    killed: {
      begin: zone => inZone(zone).forEach(machine => machine.die(true)),
      end: zone => inZone(zone).forEach(machine => machine.start(cluster.cluster))
    },
    'cut off': {
      begin: zone => inZone(zone).forEach(machine => cluster.isolate(machine)),
      end: () => cluster.network.healAll()
    }
  }
  for (const [what, outage] of Object.entries(outages)) {
    it(`reports the majority while a zone is ${what}, and moves all segments back when it returns`, async () => {
      cluster = await CopiesCluster.start(6, { zones: ZONES })
      const stream = await cluster.create('orders')
      const ids = [stream.id, cluster.cluster.cluster]
      await cluster.fill(stream, 15)

      outage.begin('c')
      await cluster.comesTo(
        ['210'],
        () => distinct(ids.map(id => sharesOf(cluster.shardsOf(id).filter(node => zoneOf(node) !== 'c'))))
      )
      await cluster.fill(stream, 60)
      const doubled = zonesOf(cluster.shardsOf(stream.id).filter(node => zoneOf(node) !== 'c'))[1]
      const [count] = await cluster.until(inZone('a')[0]!.life!.core!.client().countCopies({ streams: [stream.id] }))
      expect(count!.zoneMajority).to.deep.equal({ zone: doubled, isAvoidable: true })

      outage.end('c')
      await cluster.comesTo(['abc'], async () => await spreadsOf(ids))
      const counts = await cluster.until(cluster.operator.countCopies())
      expect(counts.map(({ name, copies, zoneMajority }) => [name, copies, zoneMajority]))
        .to.deep.equal([['catalog', 3, undefined], ['orders', 3, undefined]])

      outage.begin(doubled!)
      await cluster.fill(stream, 1)
      // This read accepts any node's answer, and a follower learns of a commit after the writer does.
      await cluster.comesTo(76, async () => await cluster.recordsOf(stream))
    })
  }

  it('spreads a stream that was created and locked while a zone was down', async () => {
    cluster = await CopiesCluster.start(6, { zones: ZONES })
    outages['killed']!.begin('c')
    await cluster.pass(3_000)
    const stream = await cluster.create('orders')
    await cluster.fill(stream, 25)
    await cluster.until(stream.lock())

    outages['killed']!.end('c')
    // the shards of the last segment keep their copies
    await cluster.comesTo(['111', '111', '211'], async () => (await cluster.holdersOf(stream.id)).map(sharesOf))
    expect(await cluster.countOf(stream)).to.include({ copies: 3 }).and.to.not.have.property('zoneMajority')
  })

  it('keeps a snapshot for joining nodes if the catalog has moved before its first command', async () => {
    // the catalog is founded on the first three nodes, so it moves to zone c immediately
    cluster = await CopiesCluster.start(4, { zones: ['a', 'a', 'b', 'c'] })
    const [catalog] = await cluster.until(cluster.operator.countCopies())
    expect(catalog!.newest).to.include({ number: 1, baseHeight: 1 })
    await cluster.create('orders')

    const snapshotEndOn = async ({ disk }: Machine): Promise<number | undefined> => {
      const snapshot = await (await stateOf(disk))!.getValue('catalog/snapshot')
      return snapshot && decodeState(snapshot).end
    }
    await cluster.comesTo([0, 0, 0, 0], async () => await Promise.all(cluster.machines.map(snapshotEndOn)))
  })

  it('places five copies 2 + 2 + 1, for streams, partitions and the catalog', async () => {
    cluster = await CopiesCluster.start(9, { zones: ZONES, catalogReplication: 5 })
    const ids = [cluster.cluster.cluster]
    for (let index = 0; index < 8; index++) {
      ids.push((await cluster.create(`orders-${index}`, { replication: 5 })).id)
    }
    const partitioned = await cluster.create('events', { replication: 5, partitions: 8 })
    ids.push(...partitioned.partitions.map(({ id }) => id))
    await cluster.pass(400)

    expect(distinct(ids.map(id => sharesOf(cluster.shardsOf(id))))).to.deep.equal(['221'])
  })

  it('keeps one copy in each zone when five are lowered to three', async () => {
    cluster = await CopiesCluster.start(9, { zones: ZONES })
    const stream = await cluster.create('orders', { replication: 5 })
    await cluster.fill(stream, 25)

    await cluster.until(stream.alter({ replication: 3 }))
    await cluster.comesTo(['abc'], async () => await spreadsOf([stream.id]))
  })
})
