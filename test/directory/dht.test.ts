import { expect } from 'chai'
import { StorageError } from '../../src/base/errors.js'
import { segmentCid, tailKey, TailRules } from '../../src/directory/dht.js'
import { tailCheck } from '../../src/directory/check-tail-record.js'
import { compareTails, readTailRecord } from '../../src/directory/tail-record.js'
import { verifySignature } from '../../src/transport/signatures.js'
import { eventually } from '../cluster/eventually.js'
import { giveUpSignal } from '../patience.js'
import { startCluster } from './hosts.js'
import { firstTail, makeNode, randomId, record } from './world.js'
import type { KadDHT } from '@libp2p/kad-dht'
import type { TailCheck } from '../../src/directory/ports.js'
import type { TailPlace } from '../../src/directory/tail-record.js'
import type { LiveCluster, LiveNode } from './hosts.js'

function judge (known: (stream: string) => TailPlace | undefined = () => undefined): TailCheck {
  return tailCheck({
    verify: verifySignature,
    isMember: () => true,
    shardsOf: () => undefined,
    known,
    nowMicros: () => Date.now() * 1000
  })
}

describe('the rules of tail records in the DHT', () => {
  const nodes = [makeNode(), makeNode()]

  it('reject everything until a check is set', async () => {
    const tail = firstTail(nodes)
    const err = await new TailRules().validate(tailKey(tail.stream), await record(tail, nodes)).catch((err: unknown) =>
      err
    )

    expect(err).to.have.property('name', 'InvalidRecordError')
  })

  it("neither use a record nor blame its sender if this node's database fails", async () => {
    const err = new StorageError('the database is unreadable')
    const check = tailCheck({
      verify: verifySignature,
      isMember: () => true,
      shardsOf: async () => await Promise.reject(err),
      known: () => undefined,
      nowMicros: () => Date.now() * 1000
    })

    expect(await check(await record(firstTail(nodes), nodes))).to.deep.equal({
      standing: 'unknown',
      reason: err.message
    })
  })

  it('reject a record under the key of another stream', async () => {
    const rules = new TailRules()
    rules.checkBy(judge())
    const bytes = await record(firstTail(nodes), nodes)
    const err = await rules.validate(tailKey(randomId()), bytes).catch((err: unknown) => err)

    expect(err).to.have.property('message').that.contains('not of its key')
  })

  it('select the newest record, never an invalid one', async () => {
    const tail = firstTail(nodes, { epoch: 3 })
    const key = tailKey(tail.stream)
    const records = [
      Buffer.from('garbage'),
      await record({ ...tail, end: 7 }, nodes),
      await record({ ...tail, epoch: 4 }, nodes),
      await record({ ...tail, end: 9 }, nodes)
    ]

    expect(new TailRules().select(key, records)).to.equal(2)
  })

  it("name a segment by its id's own hash", () => {
    const segment = randomId()

    expect(segmentCid(segment).version).to.equal(1)
    expect(segmentCid(segment).multihash.code).to.equal(0x12)
    expect(segmentCid(segment).equals(segmentCid(segment))).to.equal(true)
  })
})

describe('the DHT over four nodes', () => {
  let live: LiveCluster
  const known = new Map<string, TailPlace>()

  before(async () => {
    live = await startCluster(4, { gossip: false })
    for (const { host } of live.nodes) {
      host.content?.checkBy(judge(stream => known.get(`${host.peerId} ${stream}`)))
    }
    await eventually(
      'full routing tables',
      () => live.nodes.every(({ host }) => routingTableSize(host.libp2p.services) >= 3)
    )
  })

  after(async () => {
    await live.stop()
  })

  afterEach(() => {
    known.clear()
  })

  function at (index: number): LiveNode {
    return live.nodes[index] as LiveNode
  }

  it('returns a tail to any node that asks', async () => {
    const tail = firstTail([at(0).node, at(1).node])
    const bytes = await record(tail, [at(0).node])
    expect(await at(0).host.content?.putTail(bytes, giveUpSignal())).to.be.at.least(1)

    const found = await at(3).host.content?.getTail(tail.stream, giveUpSignal())
    expect(readTailRecord(found as Uint8Array)).to.deep.equal(tail)
  })

  it('deletes the records of purged streams, and no others', async () => {
    const tails = [firstTail([at(0).node]), firstTail([at(0).node])]
    for (const tail of tails) {
      await at(0).host.content!.putTail(await record(tail, [at(0).node]), giveUpSignal())
    }
    await Promise.all(live.nodes.map(async ({ host }) => await host.content!.prune(id => id === tails[0]!.stream)))

    expect(await at(3).host.content!.getTail(tails[0]!.stream, giveUpSignal())).to.equal(undefined)
    expect(readTailRecord((await at(3).host.content!.getTail(tails[1]!.stream, giveUpSignal()))!)).to.eql(tails[1])
  })

  it('no longer provides a segment that was withdrawn', async () => {
    const segment = randomId()
    await at(1).host.content!.provide(segment, giveUpSignal())
    await at(1).host.content!.withdraw(segment)

    expect(await at(1).host.content!.isProvided(segment, giveUpSignal())).to.equal(false)
  })

  it('finds nothing of a stream without a record', async () => {
    expect(await at(2).host.content?.getTail(randomId(), giveUpSignal())).to.equal(undefined)
  })

  it('rejects an old record from a node that does not know a newer one', async () => {
    const newer = firstTail([at(0).node, at(1).node], { epoch: 9, master: at(1).node.peerId })
    const older = { ...newer, epoch: 8, master: at(0).node.peerId }
    await at(1).host.content?.putTail(await record(newer, [at(1).node]), giveUpSignal())
    for (const { host } of [at(1), at(2), at(3)]) {
      known.set(`${host.peerId} ${newer.stream}`, newer)
    }

    expect(await at(0).host.content?.putTail(await record(older, [at(0).node]), giveUpSignal())).to.equal(0)
    const found = await at(0).host.content?.getTail(newer.stream, giveUpSignal())
    expect(compareTails(readTailRecord(found as Uint8Array), newer)).to.equal(0)
  })

  it('reads the newest of several answers, and returns it even if a correction is rejected', async () => {
    const older = firstTail([at(0).node, at(1).node], { epoch: 2 })
    const newer = { ...older, epoch: 3, master: at(1).node.peerId }
    await at(0).host.content?.putTail(await record(older, [at(0).node]), giveUpSignal())
    // one node alone gets the newer one, as if the others had been away
    const dht = dhtOf(at(1).host.libp2p.services)
    const others = [at(0), at(2), at(3)]
    others.forEach(({ host }) => {
      host.content?.checkBy(async () => ({ standing: 'bad', reason: 'away' }))
    })
    for await (
      const event of dht.put(tailKey(newer.stream), await record(newer, [at(1).node]), { signal: giveUpSignal() })
    ) {
      expect(event.name).to.be.a('string')
    }
    // the reader judges, the two that hold the older record refuse to be corrected
    at(3).host.content?.checkBy(judge())

    const found = await at(3).host.content?.getTail(newer.stream, giveUpSignal())
    expect(readTailRecord(found as Uint8Array)).to.include({ epoch: 3 })
    others.forEach(({ host }) => {
      host.content?.checkBy(judge(stream => known.get(`${host.peerId} ${stream}`)))
    })
  })

  it('rejects an invalid record', async () => {
    const err = await at(0).host.content?.putTail(Buffer.from('garbage'), giveUpSignal()).catch((err: unknown) => err)

    expect(err).to.have.property('name', 'InvalidRecordError')
  })

  it('finds the nodes that hold a segment', async () => {
    const segment = randomId()
    await at(1).host.content?.provide(segment, giveUpSignal())
    await at(2).host.content?.provide(segment, giveUpSignal())

    const providers = await at(3).host.content?.findProviders(segment, giveUpSignal()) ?? []
    expect(providers.map(provider => provider.peerId)).to.have.members([at(1).host.peerId, at(2).host.peerId])
    expect(providers[0]?.addresses[0]).to.match(/^\/ip4\/127\.0\.0\.1\/tcp\//)
  })

  it('knows without a query which segments it has announced', async () => {
    const segment = randomId()
    expect(await at(1).host.content?.isProvided(segment, giveUpSignal())).to.equal(false)
    await at(2).host.content?.provide(segment, giveUpSignal())
    expect(await at(1).host.content?.isProvided(segment, giveUpSignal())).to.equal(false)
    await at(1).host.content?.provide(segment, giveUpSignal())
    expect(await at(1).host.content?.isProvided(segment, giveUpSignal())).to.equal(true)
  })

  it('ends a query at its timeout with an error of our own', async () => {
    const err = await at(0).host.content?.getTail(randomId(), AbortSignal.abort()).catch((err: unknown) => err)

    expect(err).to.have.property('name', 'DeadlineError')
  })
})

function dhtOf (services: unknown): KadDHT {
  return (services as { dht: KadDHT }).dht
}

function routingTableSize (services: unknown): number {
  return (services as { dht: { routingTable: { size: number } } }).dht.routingTable.size
}
