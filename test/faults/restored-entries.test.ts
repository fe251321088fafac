/** A stream that is restored alone gets back what the catalog had for it. */
import { expect } from 'chai'
import { idToHash } from '../../src/chain/index.js'
import { CatalogClient } from '../../src/client/admin/catalog-client.js'
import { partOf } from '../../src/cluster/state/catalog-state.js'
import { recordOf, streams } from '../../src/cluster/state/streams.js'
import { currentCatalog } from '../../src/features/backup/sources/catalog-replay.js'
import { backup, restore } from '../../src/features/backup/index.js'
import { eventually } from '../cluster/eventually.js'
import { mountStore } from '../cluster/memory-directory.js'
import { VirtualCluster } from '../cluster/virtual-cluster.js'
import { runCommand } from '../cluster/run-command.js'
import type { Client, Stream } from '../../src/api/surface.js'
import type { StreamState } from '../../src/chain/pb/catalog.pb.js'

const BACKUP = '/virtual/entries'
const CONFIGS = [{ name: 'message.timestamp.type', value: 'LogAppendTime' }]

describe('a stream that is restored alone', () => {
  let cluster: VirtualCluster
  let client: Client
  let owner: Client
  let orders: Stream
  let unmount: () => void

  async function recordNamed (name: string): Promise<StreamState> {
    const state = await currentCatalog(client, cluster.file.cluster, new AbortController().signal)
    return recordOf(partOf(state, streams).byName.get(name)!)
  }

  async function purge (): Promise<void> {
    await orders.remove({ graceMs: 0 })
    await eventually('it is purged', async () => (await client.listRemoved()).length === 0)
  }

  async function deleteBelow (height: number): Promise<void> {
    const starts = [{ streamId: idToHash(orders.id), height }]
    await new CatalogClient(client.context).command({ kafkaStartsMoved: { starts } })
  }

  beforeEach(async () => {
    cluster = await VirtualCluster.start(3, { closed: true })
    client = await cluster.operator()
    owner = await cluster.connect()
    unmount = mountStore(BACKUP, cluster.world.bucket.newMemory())
    await client.access.grant({
      subject: owner.peerId,
      rights: ['create'],
      streams: '*',
      quota: { diskSpaceBytes: 2 ** 30 }
    })
    orders = await owner.createStream('orders', { content: 'records' })
    for (const value of ['deleted', 'deleted later', 'kept']) {
      await orders.append({ value })
    }
    const catalog = new CatalogClient(client.context)
    const streamId = idToHash(orders.id)
    await catalog.command({ kafkaConfigsSet: { streamId, entries: CONFIGS } })
    await catalog.command({ shardsAssigned: { streamId, peers: cluster.file.nodes.map(({ peerId }) => peerId) } })
    await catalog.command({ streamArchiving: { streamId: orders.id, isOff: true, resetsKeepLocal: false } })
    await deleteBelow(1)
    await backup(client, BACKUP)
  })
  afterEach(async () => {
    unmount()
    await cluster.stop()
  })

  it('has its configs, deleted records, assignment, quota and options for the archive as in its run', async () => {
    const before = await recordNamed('orders')
    expect(before).to.include({ kafkaStart: 1, quotaBytes: 2 ** 30 })
    await deleteBelow(2)
    await purge()
    await restore(client, BACKUP, { streams: ['orders'] })

    const after = await recordNamed('orders')
    expect(JSON.parse(JSON.stringify(after))).to.deep.equal(
      JSON.parse(JSON.stringify({ ...before, height: after.height, roomBytes: after.roomBytes, hasReturned: true }))
    )
  })

  it('has no permissions, until the operator runs the commands that the plan prints', async () => {
    const [listed, granted] = [await cluster.connect(), await cluster.connect()]
    await orders.alter({ readers: [listed.peerId] })
    await owner.access.grant({ subject: granted.peerId, rights: ['read'], streams: 'orders' })
    await backup(client, BACKUP)
    await purge()
    const { stderr } = await runCommand(cluster, ['restore', BACKUP, '--stream', 'orders'])
    const mayRead = async (reader: Client): Promise<boolean> =>
      await reader.openStream('orders').then(async stream => await stream.poll()).then(() => true, () => false)

    expect([await mayRead(owner), await mayRead(listed), await mayRead(granted)]).to.deep.equal([false, false, false])
    for (const [, command] of stderr.matchAll(/^ +catenary ((?:stream alter|grant) .*)$/gm)) {
      expect(await runCommand(cluster, command!.replaceAll("'", '').split(' ')), command).to.include({ code: 0 })
    }
    expect([await mayRead(owner), await mayRead(listed), await mayRead(granted)]).to.deep.equal([true, true, false])
  })
})
