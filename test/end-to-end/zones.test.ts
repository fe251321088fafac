/** What an operator sees of copies and zones. `test/simulation/node/zones.test.ts` checks where the copies go. */
import { expect } from 'chai'
import { eventually } from '../cluster/eventually.js'
import { writeLines } from '../cluster/lines.js'
import { LocalCluster } from '../cluster/local-cluster.js'
import { runCommand } from '../cluster/run-command.js'
import type { Client, CopyCount, Stream } from '../../src/api/surface.js'

/** Zone `a` has two nodes, so it is the one that can take over the shards of another zone. */
const ZONES = ['a', 'b', 'c', 'a']
const IN_ZONE_C = 2
const MIB = 1024 * 1024

describe('the reports on copies and zones', () => {
  let cluster: LocalCluster
  let operator: Client

  before(async () => {
    const zone = (index: number): string => ZONES[index]!
    cluster = await LocalCluster.start(ZONES.length, { zone, repairDelayMs: 2_000, metrics: '127.0.0.1:0' })
    operator = await cluster.operator()
  })
  after(async () => {
    await cluster.stop()
  })

  const catenary = async (line: string): Promise<string> => (await runCommand(cluster, line.split(' '))).stdout
  /** Returns what `catenary status` says about copies, in one line. */
  const risks = async (): Promise<string> => {
    const paragraphs = (await catenary('status')).split('\n\n').slice(1).filter(text => text.includes('copies'))
    return paragraphs.join(' ').replaceAll(/\s+/g, ' ').trim()
  }
  /** Adds up a series of the metrics over the nodes that run. */
  const metric = async (series: string): Promise<number> => {
    const nodes = [...ZONES.keys()].flatMap(index => cluster.node(index) ?? [])
    const texts = await Promise.all(
      nodes.map(async ({ metrics: http }) => await (await fetch(`${http}/metrics`)).text())
    )
    const lines = texts.flatMap(text => text.split('\n')).filter(line => line.startsWith(`${series} `))
    return lines.reduce((sum, line) => sum + Number(line.slice(series.length)), 0)
  }
  const fill = async (stream: Stream): Promise<void> => {
    await using writer = stream.writer()
    await writeLines(writer, 0, 1_000)
  }

  it('name the zone that has a majority while another one is down, and nothing once that is back', async () => {
    const stream = await operator.createStream('orders', { content: 'bytes', segmentBytes: 64 * 1024 })
    await fill(stream)
    await eventually('every stream is in three zones', async () => await risks() === '')
    await cluster.stopNode(IN_ZONE_C)

    const majority = 'A majority of the copies of 2 streams is in zone a: catalog, orders. The failure of that zone can'
    await eventually('the status names zone a', async () => (await risks()).includes(majority))
    const { atRisk } = JSON.parse(await catenary('status --json')) as { atRisk: CopyCount[] }
    expect(atRisk.map(({ name, copies, zoneMajority }) => [name, copies, zoneMajority?.zone]))
      .to.deep.equal([['catalog', 2, 'a'], ['orders', 2, 'a']])
    expect(await catenary('stream info orders')).to.match(/^copies +2 of 3; too few in .*; a majority in zone a *$/m)
      .and.to.include('(no answer)')
    expect(JSON.parse(await catenary('stream list --json'))).to.have.nested.property('[0].copies', 2)
    await eventually(
      'the metrics count both streams',
      async () =>
        await metric('catenary_zone_majority_streams{zone="a"}') === 2 &&
        await metric('catenary_underreplicated_streams') === 2
    )

    await fill(stream)
    await cluster.startNode(IN_ZONE_C)
    await eventually('the status names no risk', async () => await risks() === '')
    await eventually(
      'the metrics count no stream',
      async () =>
        await metric('catenary_zone_majority_streams{zone="a"}') === 0 &&
        await metric('catenary_underreplicated_streams') === 0
    )
  })

  it("don't count a copy that a node has no space for, after a raise of the replication", async () => {
    const stream = await operator.createStream('payments', { content: 'bytes', replication: 1, segmentBytes: 2 * MIB })
    await stream.append(Buffer.alloc(200_000))
    const holder = cluster.indexOf((await stream.info()).segments[0]!.shards[0]!.peerId)
    const full = (holder + 1) % ZONES.length
    await cluster.stopNode(full)
    await cluster.startNode(full, { diskSpaceBytes: MIB })

    await stream.alter({ replication: 4 })
    await eventually('the status names the stream', async () => (await risks()).includes('- payments: 3 of 4; too few'))
    expect(await catenary('stream info payments')).to.include('(incomplete)')
    await eventually('the full node is not ready', async () => {
      const response = await fetch(`${cluster.node(full).metrics}/readyz`)
      return response.status === 503 && (await response.text()).includes('still to be copied here')
    })
  })
})
