/** What a backup contains if a node answers its requests, but lags behind the other nodes. */
import { expect } from 'chai'
import { backup, restore, verifyBackup } from '../../src/features/backup/index.js'
import { collect } from '../client/support.js'
import { mountStore } from '../cluster/memory-directory.js'
import { VirtualCluster } from '../cluster/virtual-cluster.js'
import type { Client, Stream } from '../../src/api/surface.js'
import type { MemoryStore } from '../features/archive/memory-store.js'

const BACKUP = '/virtual/lagging'
/** A backup reads each stream from a random node, so one of these streams is almost certainly read from each node. */
const STREAMS = 12

describe('a backup with a node that lags', () => {
  let cluster: VirtualCluster
  let client: Client
  let store: MemoryStore
  let unmount: () => void

  /** Cuts a node off from the other nodes. Clients still reach it. */
  function isolate (node: string): void {
    for (const { peerId } of cluster.file.nodes.filter(({ peerId }) => peerId !== node)) {
      cluster.world.network.cut(node, peerId)
      cluster.world.network.cut(peerId, node)
    }
  }

  const keysWith = (text: string): string[] =>
    [...store.objects].filter(([, { data }]) => Buffer.from(data).includes(text)).map(([key]) => key)

  beforeEach(async () => {
    cluster = await VirtualCluster.start(3, { closed: true })
    client = await cluster.operator()
    store = cluster.world.bucket.newMemory()
    unmount = mountStore(BACKUP, store)
  })

  afterEach(async () => {
    cluster.world.network.healAll()
    unmount()
    await cluster.stop()
  })

  it('has the trim and the settings that this node does not know yet', async () => {
    const orders = await client.createStream('orders', { content: 'bytes', erasable: false })
    await orders.append('trimmed')
    await orders.alter({ segmentBytes: 32 * 1024 * 1024 })
    const { height } = await orders.append('kept')
    const { peerId: master } = await cluster.masterOf(client, orders)
    const follower = cluster.file.nodes.find(({ peerId }) => peerId !== master)!.peerId
    await backup(client, BACKUP)
    const own = await cluster.operator()
    const { metadata } = own.context
    isolate(follower)
    await orders.trim({ before: height })
    await orders.alter({ erasable: true })
    const outdated = await metadata.ask(metadata.peer(follower), { key: { stream: orders.id }, limit: 1 })
    const honest = metadata.newest.bind(metadata)
    // The follower's answer arrives first.
    metadata.newest = async (stream, signal) => stream === orders.id ? outdated : await honest(stream, signal)
    await backup(own, BACKUP)
    cluster.world.network.healAll()
    cluster = await cluster.replace(store)
    client = await cluster.operator()
    await restore(client, BACKUP)

    const restored = await client.openStream('orders')
    expect((await collect(restored.stream({ fresh: true }))).map(block => block.text())).to.deep.equal(['kept'])
    expect(restored.settings.erasable).to.equal(true)
  })

  for (const [what, compact] of [['data', false], ['survivor of a compaction', true]] as const) {
    it(`stores no ${what} whose erasure this node does not know yet`, async () => {
      const streams: Stream[] = []
      for (let number = 0; number < STREAMS; number++) {
        streams.push(await client.createStream(`orders-${number}`, { erasable: true, content: 'records' }))
      }
      await streams[0]!.append({ key: 'first', value: 'first' })

      // The records are written and erased during a run, which therefore has their erasures, but not their blocks.
      let erasing: Promise<void> | undefined
      const writeAndErase = async (): Promise<void> => {
        const record = { key: 'second', value: 'a secret' }
        const appended = await Promise.all(streams.map(async stream => await stream.append(record)))
        if (compact) {
          // Compaction is only turned on now, because a run suspends the compactions that it knows of.
          for (const stream of streams.slice(1)) {
            await stream.alter({ compact })
            await stream.compact()
          }
        }
        await cluster.sleep(2_000)
        isolate(cluster.file.nodes[2]!.peerId)
        await cluster.sleep(20_000)
        for (const [index, stream] of streams.entries()) {
          await stream.erase([appended[index]!.token], { delayMs: 0 })
        }
        await cluster.sleep(5_000)
      }
      store.before = async (_operation, key) => {
        if (key.endsWith('.frames') && key.includes(streams[0]!.id)) {
          erasing ??= writeAndErase()
          await erasing
        }
      }
      await backup(await cluster.operator(), BACKUP)
      expect(erasing).not.to.equal(undefined)
      await backup(await cluster.operator(), BACKUP)

      expect(keysWith('a secret')).to.deep.equal([])
      expect((await verifyBackup(BACKUP)).errors).to.deep.equal([])
      cluster = await cluster.replace(store)
      client = await cluster.operator()
      expect(await restore(client, BACKUP)).to.deep.include({ skipped: [], damage: [] })
    })
  }
})
