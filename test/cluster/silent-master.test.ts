/** A machine that loses its power closes no connection, so a client only notices that its master doesn't answer. */
import { expect } from 'chai'
import { VirtualCluster } from './virtual-cluster.js'
import type { Client, Stream } from '../../src/api/surface.js'

/** An election takes about a second, and the client's deadline is 30 seconds. */
const FAILOVER_MS = 4_000

describe('a call whose master has lost its power', () => {
  let cluster: VirtualCluster
  let client: Client
  let orders: Stream

  beforeEach(async () => {
    cluster = await VirtualCluster.start(3)
    client = await cluster.connect()
    orders = await client.createStream('orders')
    await orders.append('first')
  })

  afterEach(async () => {
    await cluster.stop()
  })

  /** Cuts the power of the master of the stream whose name matches, and returns how long the call then takes, in ms. */
  async function withoutMasterOf (name: RegExp, call: () => Promise<unknown>): Promise<number> {
    const reports = await client.status()
    const master = reports.find(({ status }) =>
      status?.shards.some(shard => shard.role === 'master' && name.test(shard.name))
    )
    cluster.world.machines[cluster.indexOf(master!.peerId)]!.die(false)
    const beganAt = cluster.now()
    await call()

    return cluster.now() - beganAt
  }

  it('changes the settings at the new master', async () => {
    await orders.alter({ retention: { bytes: 2 ** 30 } })
    const ms = await withoutMasterOf(/^orders$/, async () => await orders.alter({ retention: { bytes: 2 ** 31 } }))

    expect(ms).to.be.below(FAILOVER_MS)
    expect((await orders.info()).settings.retention).to.deep.equal({ bytes: 2 ** 31, ageMs: 0, segments: 0 })
  })

  it('commits a transaction once, at the new coordinator', async () => {
    const invoices = await client.createStream('invoices')
    const commit = async (text: string): Promise<unknown> =>
      await client.transaction(tx => {
        tx.append(orders, text)
        tx.append(invoices, text)
      })
    await commit('before')
    const ms = await withoutMasterOf(/transactions/, async () => await commit('after'))

    expect(ms).to.be.below(FAILOVER_MS)
    expect((await orders.poll()).map(block => block.text())).to.deep.equal(['first', 'before', 'after'])
    expect((await invoices.poll()).map(block => block.text())).to.deep.equal(['before', 'after'])
  })

  it('pauses a group at the new coordinator', async () => {
    const group = orders.group('billing', { from: 'end' })
    await group.create()
    await group.resume()
    const ms = await withoutMasterOf(/billing/, async () => await group.pause())

    expect(ms).to.be.below(FAILOVER_MS)
    expect((await group.info()).paused).to.not.equal('')
  })
})
