import { expect } from 'chai'
import { collect } from '../client/support.js'
import { eventually, failureOf } from '../cluster/eventually.js'
import { VirtualCluster } from '../cluster/virtual-cluster.js'
import { RawClient } from '../features/kafka/raw-client.js'
import { connectToGateway, gatewayWithSockets } from '../simulation/node/sim-socket.js'
import type { Client } from '../../src/api/surface.js'

describe('an erasure', () => {
  const NOW = { delayMs: 0 }
  let cluster: VirtualCluster
  let operator: Client

  before(async () => {
    cluster = await VirtualCluster.start(3, { kafka: gatewayWithSockets, zone: index => `zone-${index}` })
    operator = await cluster.operator()
  })
  after(async () => {
    await cluster.stop()
  })

  it("is refused for a key's latest record if its previous value would return", async () => {
    const stream = await operator.createStream('consents', { compact: true })
    const table = stream.table()
    const given = await table.put('ada', 'consent given')
    const limited = await table.put('ada', 'consent limited')
    const deleted = await table.delete('ada')
    await stream.alter({ compact: false })
    for (const blocks of [[deleted], [deleted.height], [limited, deleted], [given, deleted]]) {
      expect((await failureOf(stream.erase(blocks, NOW))).message).to.contain(`height ${deleted.height} of consents`)
    }
    expect(await stream.erasures.list()).to.deep.equal([])

    await stream.erase([limited], NOW)
    await stream.erase([given, deleted], NOW)
    await stream.erasures.gone()
    expect(await table.get('ada')).to.equal(undefined)
  })

  it('is accepted for a latest record that follows a tombstone, and for a whole key without a tombstone', async () => {
    const stream = await operator.createStream('renewed', { keyIndex: true })
    const table = stream.table()
    await table.put('ada', 'old')
    await table.delete('ada')
    await stream.erase([await table.put('ada', 'new')], NOW)
    await Promise.all(['one', 'two'].map(async value => await table.put('alan', value)))
    await stream.eraseKey('alan', { ...NOW, tombstone: false })
    await stream.erasures.gone()

    expect(await table.keys()).to.deep.equal([])
  })

  it('is refused if a previous value would return together with an erasure that is still pending', async () => {
    const stream = await operator.createStream('pending', { keyIndex: true })
    const table = stream.table()
    for (const key of ['tombstone first', 'value first']) {
      await table.put(key, 'consent given')
      const later = [await table.delete(key), await table.put(key, 'consent refused')]
      const [first, second] = key === 'tombstone first' ? later : later.toReversed()
      await stream.erase([first!])

      expect((await failureOf(stream.erase([second!]))).message).to.contain('previous value would return')
      await table.delete(key)
      await stream.erase([second!])
    }
  })

  it("deletes the key of a pipeline's copy, instead of bringing its previous value back", async () => {
    const source = await operator.createStream('changes', { content: 'records' })
    const target = await operator.createStream('current', { keyIndex: true })
    await source.append({ key: 'ada', value: 'consent given' })
    const withdrawn = await source.append({ key: 'ada', value: 'consent withdrawn' })
    const stop = new AbortController()
    const piping = source.pipe(target, { name: 'copy', signal: stop.signal })
    await eventually('both are copied', async () => (await target.poll()).length === 2)
    await source.erase([withdrawn], NOW)
    await eventually('the erasure is passed on', async () => (await target.erasures.list()).length === 1)
    await target.erasures.gone()
    stop.abort()
    await piping

    expect((await collect(target.stream())).map(block => block.text())).to.deep.equal(['consent given', ''])
  })

  it('removes the value from open views without a tombstone, in a target too, and after a lock', async () => {
    const source = await operator.createStream('people', { keyIndex: true, partitions: 2 })
    const target = await operator.createStream('mirror', { compact: true, partitions: 2 })
    const keys = ['ada', 'alan', 'bob', 'eve', 'grace', 'joan']
    for (const key of [...keys, ...keys]) {
      await source.table().put(key, 'an address')
    }
    await source.lock()
    await source.pipe(target, { name: 'copy' })
    await target.compact()
    const views = [await source.table().view(), await target.table().view()]

    // Each height is in both partitions, so a view must not confuse them.
    for (const [index, key] of keys.entries()) {
      await source.eraseKey(key, { ...NOW, tombstone: false })
      await source.erasures.gone()
      await cluster.sleep(6_000)
      const left = keys.slice(index + 1)
      expect(views.map(view => [...view.keys()].sort())).to.deep.equal([left, left])
    }
    await Promise.all(views.map(async view => await view.close()))
  })

  it('leaves the value in a view while it is pending, and leaves a later value of the key', async () => {
    const stream = await operator.createStream('moved', { keyIndex: true })
    const old = await stream.table().put('ada', 'old')
    const pending = await stream.table().put('alan', 'pending')
    await stream.table().put('ada', 'new')
    const view = await stream.table().view()
    await stream.erase([old], NOW)
    await stream.erase([pending])
    await cluster.sleep(6_000)

    expect([...view.values()].map(record => record.text())).to.deep.equal(['new', 'pending'])
    await view.close()
  })

  it('hides the record on a node that was frozen meanwhile, however that node is asked', async () => {
    const stream = await operator.createStream('frozen', { keyIndex: true })
    const { token } = await stream.append({ key: 'ada', value: 'a secret' })
    const master = await cluster.masterOf(operator, await operator.openStream('catalog'))
    const leader = await cluster.masterOf(operator, stream)
    const index = cluster.file.nodes.findIndex(({ peerId }) => peerId !== master.peerId && peerId !== leader.peerId)
    const { process, core } = cluster.world.machines[index]!.life!
    const local = await core!.client().openStream('frozen')
    const kafka = new RawClient(await connectToGateway(cluster.newPeer(), core!.peerId))
    const topics = [{ topic: 'frozen', partitions: [{ partition: 0, fetchOffset: 0, partitionMaxBytes: 1 << 20 }] }]
    const ways: Array<() => Promise<unknown>> = [
      async () => (await collect(local.stream({ fresh: false }))).map(block => block.text()),
      async () => (await local.table().get('ada', { fresh: false }))?.text(),
      async () => await local.fetch(token).then(block => block.text(), (err: Error) => err.name),
      async () => {
        const request = {
          replicaId: -1,
          maxWaitMs: 500,
          minBytes: 1,
          maxBytes: 1 << 20,
          rackId: `zone-${index}`,
          topics
        }
        const { responses } = await kafka.ask('Fetch', 11, request)
        return String(responses![0]!.partitions![0]!.records)
      }
    ]
    const exposures = async (): Promise<boolean[]> =>
      await Promise.all(ways.map(async way => String(await way()).includes('a secret')))
    await cluster.sleep(1000)
    expect(await exposures()).to.deep.equal([true, true, true, true])

    process.stop()
    const asking = Promise.withResolvers<boolean[]>()
    // These requests are the first thing that the node sees after its pause.
    process.run(() => asking.resolve(exposures()))
    await stream.erase([token], NOW)
    await cluster.sleep(3000)
    process.goOn()

    expect(await asking.promise).to.deep.equal([false, false, false, false])
    kafka.close()
  })
})
