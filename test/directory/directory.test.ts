import { expect } from 'chai'
import {
  ANNOUNCE_INTERVAL_MS,
  Directory,
  DHT_INTERVAL_MS,
  SMALL_DHT_INTERVAL_MS,
  PUT_AGAIN_MS,
  TAIL_FRESH_MS
} from '../../src/directory/directory.js'
import { StreamNotFoundError } from '../../src/base/errors.js'
import { AHEAD_MAX_MS } from '../../src/base/peer-claims.js'
import { readTailRecord } from '../../src/directory/tail-record.js'
import { verifySignature } from '../../src/transport/signatures.js'
import { ManualClock } from '../manual-clock.js'
import { TailBundle } from '../../src/directory/pb/tail-record.pb.js'
import { NEWS_BYTES_MAX } from '../../src/directory/ports.js'
import { recordsIn, toBundles } from '../../src/directory/tail-bundle.js'
import { giveUpSignal } from '../patience.js'
import { firstTail, makeNode, nextTail, randomId, record, settled } from './world.js'
import type { DirectoryOptions } from '../../src/directory/directory.js'
import type { ContentDirectory, News, RecordHandler, Verdict } from '../../src/directory/ports.js'
import type { Shard } from '../../src/chain/index.js'
import type { LookupAnswer } from '../../src/protocols/directory/service.js'
import type { TestNode } from './world.js'

class FakeNews implements News {
  readonly published: Uint8Array[] = []
  handler: RecordHandler = () => 'ignore'
  failing = false

  async publish (bytes: Uint8Array): Promise<void> {
    if (this.failing) {
      throw new Error('no gossip')
    }
    this.published.push(bytes)
  }

  onRecord (handler: RecordHandler): void {
    this.handler = handler
  }

  async hear (...records: Uint8Array[]): Promise<Verdict> {
    return this.handler(TailBundle.encode({ records }), 'somebody')
  }
}

class FakeContent implements ContentDirectory {
  readonly puts: Uint8Array[] = []
  readonly provided: string[] = []
  failures = 0

  checkBy (): void {}

  async putTail (bytes: Uint8Array): Promise<number> {
    if (this.failures > 0) {
      this.failures--
      throw new Error('no DHT')
    }

    return this.puts.push(bytes)
  }

  async getTail (): Promise<undefined> {}

  async provide (segment: string): Promise<void> {
    this.provided.push(segment)
  }

  async withdraw (): Promise<void> {}

  async prune (): Promise<void> {}

  async isProvided (segment: string): Promise<boolean> {
    return this.provided.includes(segment)
  }

  async findProviders (): Promise<[]> {
    return []
  }
}

describe('the directory', () => {
  const self = makeNode()
  const [other, third] = [makeNode(), makeNode()] as [TestNode, TestNode]
  const nodes = [self, other, third]
  const strangers = [makeNode(), makeNode()] as [TestNode, TestNode]
  let clock: ManualClock
  let news: FakeNews
  let content: FakeContent
  let directory: Directory
  let members: Set<string> | undefined
  let held: Map<string, Shard[]>
  let failures: string[]
  let asked: number

  beforeEach(() => {
    clock = new ManualClock()
    news = new FakeNews()
    content = new FakeContent()
    members = new Set(nodes.map(node => node.peerId))
    held = new Map()
    failures = []
    asked = 0
    directory = make()
    directory.start()
  })

  afterEach(async () => {
    await directory.stop()
  })

  function make (changes: Partial<DirectoryOptions> = {}): Directory {
    return new Directory({
      signer: self,
      verify: verifySignature,
      clock,
      news,
      content,
      dialer: {
        connected: () => [other.peerId],
        areAllUp: () => true,
        remember: async () => {},
        ask: async () => {
          asked++
          throw new StreamNotFoundError('it')
        }
      },
      catalog: {
        isMember: peer => members?.has(peer),
        streamOf: () => undefined,
        nameOf: () => 'orders',
        genesisOf: () => Buffer.from('genesis')
      },
      shardsOf: segment => held.get(segment),
      onError: (_err, what) => {
        failures.push(what)
      },
      ...changes
    })
  }

  /** Time enough for everything that waits for the DHT, as often as it may be tried. */
  async function paced (): Promise<void> {
    for (let turn = 0; turn < 6; turn++) {
      await clock.advance(DHT_INTERVAL_MS)
      await settled()
    }
  }

  it('gossips many announcements in one message, which another node learns completely', async () => {
    const tails = Array.from({ length: 40 }, () => firstTail(nodes))
    const heard = new FakeNews()
    const receiver = make({ signer: other, news: heard })
    receiver.start()
    await directory.announce(...tails)

    expect(news.published.map(message => recordsIn(message).length)).to.deep.equal([32, 8])
    for (const message of news.published) {
      expect(await heard.handler(message, self.peerId)).to.equal('accept')
    }
    expect(tails.map(({ stream }) => receiver.masterOf(stream)?.peerId)).to.deep.equal(tails.map(() => self.peerId))
    await receiver.stop()
  })

  it('splits large records so that each message fits into gossip', () => {
    const bundles = toBundles(Array.from({ length: 9 }, () => new Uint8Array(NEWS_BYTES_MAX / 4 - 3)))

    expect(bundles.map(({ length }) => length / NEWS_BYTES_MAX)).to.deep.equal([1, 1, 0.25])
  })

  it('forwards a message with any good record, and rejects one with any bad record, none or too many', async () => {
    const good = await record(firstTail([other, self]), [other])
    const foreign = await record(firstTail(strangers), strangers)

    expect([
      await news.hear(foreign, good),
      await news.hear(foreign, foreign),
      await news.hear(good, Buffer.from('garbage')),
      await news.hear(),
      await news.handler(Buffer.concat(Array.from({ length: 33 }, () => toBundles([good])[0]!)), 'somebody'),
      await news.handler(Buffer.from([0xff]), 'somebody')
    ]).to.deep.equal(['accept', 'ignore', 'reject', 'reject', 'reject', 'reject'])
  })

  it("lets the node's other work run between the records of a message", async () => {
    const records = await Promise.all([1, 2].map(async () => await record(firstTail([other, self]), [other])))
    const events: string[] = []
    const learn = directory.learn.bind(directory)
    directory.learn = async bytes => {
      const standing = await learn(bytes)
      events.push('record')
      clock.defer(() => events.push('other work'))
      return standing
    }
    await news.hear(...records)

    expect(events).to.deep.equal(['record', 'other work', 'record'])
  })

  it('announces to gossip immediately, and to the DHT when the epoch or the segment changes', async () => {
    const tail = firstTail(nodes)
    await directory.announce(tail)
    await paced()
    await clock.advance(ANNOUNCE_INTERVAL_MS)
    await directory.announce({ ...tail, end: 5 })
    await paced()
    expect([news.published.length, content.puts.length]).to.deep.equal([2, 1])

    await directory.announce({ ...tail, end: 6, epoch: 2 })
    await paced()
    await directory.announce(await nextTail({ ...tail, epoch: 2 }, nodes, nodes))
    await paced()
    expect([news.published.length, content.puts.length]).to.deep.equal([4, 3])
  })

  it('announces to the DHT again after twelve hours', async () => {
    const tail = firstTail(nodes)
    await directory.announce(tail)
    await paced()
    await clock.advance(PUT_AGAIN_MS)
    await directory.announce(tail)
    await paced()

    expect(content.puts.length).to.equal(2)
  })

  it('announces to the DHT at a limited rate, and only the newest record of each stream', async () => {
    const quiet = make()
    const tails = Array.from({ length: 4 }, () => firstTail(nodes))
    for (const tail of tails) {
      await quiet.announce(tail)
      await quiet.announce({ ...tail, epoch: 2 })
    }
    quiet.start()
    await settled()
    expect(content.puts.length).to.equal(1)
    await clock.advance(DHT_INTERVAL_MS)
    await settled()
    expect(content.puts.length).to.equal(2)
    await paced()
    await quiet.stop()
    expect(content.puts.map(bytes => readTailRecord(bytes).epoch)).to.deep.equal([2, 2, 2, 2])
  })

  it('retries a failed DHT announcement, and gives up without failing the call', async () => {
    content.failures = 1
    await directory.announce(firstTail(nodes))
    await paced()
    expect([content.puts.length, failures.length]).to.deep.equal([1, 1])

    content.failures = 99
    await directory.announce(firstTail(nodes))
    await paced()
    expect([content.puts.length, failures.length]).to.deep.equal([1, 4])
  })

  it('continues when gossip fails', async () => {
    news.failing = true
    const tail = firstTail(nodes)
    await directory.announce(tail)

    expect(failures[0]).to.contain('gossip')
    expect(directory.masterOf(tail.stream)?.peerId).to.equal(self.peerId)
  })

  it('announces the segments that it keeps, and after a restart only those that it had not announced', async () => {
    const segments = [randomId(), randomId()] as const
    segments.forEach(segment => {
      directory.provide(segment)
    })
    await paced()
    expect(content.provided).to.deep.equal(segments)

    const late = randomId()
    directory.provide(segments[0], true)
    directory.provide(late, true)
    await paced()
    expect(content.provided).to.deep.equal([...segments, late])
  })

  it('announces no segments in a small cluster, and its streams less often', async () => {
    await directory.stop()
    directory = make({ isSmall: () => true })
    directory.start()
    directory.provide(randomId())
    await directory.announce(firstTail(nodes))
    await directory.announce(firstTail(nodes))
    await paced()
    expect(content.puts.length).to.equal(1)

    await clock.advance(SMALL_DHT_INTERVAL_MS)
    await paced()
    expect([content.puts.length, content.provided.length]).to.deep.equal([2, 0])
  })

  it('drops the waiting announcements of a purged stream and of a deleted segment', async () => {
    await directory.stop()
    const [purged, kept, segment] = [firstTail(nodes), firstTail(nodes), randomId()]
    await directory.announce(purged, kept)
    directory.provide(segment)
    directory.forget(purged.stream)
    directory.withdraw(segment)
    directory.start()
    await paced()

    expect(content.puts.map(put => readTailRecord(put).stream)).to.deep.equal([kept.stream])
    expect(content.provided).to.deep.equal([])
  })

  it('stops while jobs are waiting', async () => {
    directory.provide(randomId())
    directory.provide(randomId())
    await directory.stop()
    await paced()

    expect(content.provided.length).to.be.at.most(1)
  })

  it('learns the masters of streams and their addresses from gossip', async () => {
    const tail = firstTail([other, third])
    expect(await news.hear(await record(tail, [other]))).to.equal('accept')

    expect(directory.masterOf(tail.stream)).to.deep.equal({ peerId: other.peerId, addresses: other.shard.addresses })
    expect(directory.addressesOf(third.peerId)).to.deep.equal(third.shard.addresses)
  })

  it('rejects forged records, and ignores old ones and those of unknown nodes', async () => {
    const tail = firstTail([other, third], { epoch: 5 })
    const bytes = await record(tail, [other])
    const forged = Uint8Array.from(bytes)
    forged[bytes.length - 80] = (forged[bytes.length - 80] ?? 0) ^ 1

    expect(await news.hear(forged)).to.equal('reject')
    expect(await news.hear(Buffer.from('garbage'))).to.equal('reject')
    expect(await news.hear(bytes)).to.equal('accept')
    expect(await news.hear(await record({ ...tail, epoch: 4 }, [other]))).to.equal('ignore')
    expect(await news.hear(await record(firstTail(strangers), strangers))).to.equal('ignore')
  })

  it('trusts the highest epoch only as long as its master confirms it', async () => {
    const tail = firstTail([other, third], { epoch: 5 })
    const hear = async (epoch: number, node: TestNode): Promise<Verdict> =>
      news.hear(await record({ ...tail, master: node.peerId, epoch }, [node]))
    expect(await hear(Number.MAX_SAFE_INTEGER, other)).to.equal('accept')
    expect(await hear(5, third)).to.equal('ignore')

    await clock.advance(TAIL_FRESH_MS)
    expect(await hear(5, third)).to.equal('accept')
    expect(directory.masterOf(tail.stream)?.peerId).to.equal(third.peerId)
  })

  it('rejects a record with a time that is far off', async () => {
    const tail = firstTail([other, third])
    expect(await news.hear(await record({ ...tail, issuedAt: clock.nowMicros() + 2 * 1000 * AHEAD_MAX_MS }, [other])))
      .to.equal('reject')
  })

  it("ignores records that can't be judged before the catalog is read", async () => {
    members = undefined
    const tail = firstTail([other, third])
    const bytes = await record(tail, [other])
    expect(await news.hear(bytes)).to.equal('ignore')
    expect(directory.masterOf(tail.stream)).to.equal(undefined)

    members = new Set([other.peerId])
    expect(await news.hear(bytes)).to.equal('accept')
  })

  it("verifies a certificate with the previous segment's shards, if it holds that segment", async () => {
    const first = firstTail([other, third])
    const second = await nextTail(first, [other], [other, third])
    held.set(first.segment, [other, third].map(({ shard }) => shard))
    expect((await directory.learn(await record(second, [other]))).reason).to.contain('no majority')

    const good = await nextTail(first, [other, third], [other, third])
    expect((await directory.learn(await record(good, [other]))).standing).to.equal('good')
  })

  it('rejects a master without a shard of a segment that this node holds', async () => {
    const tail = firstTail([other, third])
    held.set(tail.segment, [third.shard])

    expect((await directory.learn(await record(tail, [other]))).standing).to.equal('bad')
  })

  it('answers from its cache, with name and genesis from the catalog, without asking other nodes', async () => {
    const tail = await nextTail(firstTail([other, third]), [other, third], [other, third])
    await directory.learn(await record(tail, [other]))
    const found = await directory.lookup({ key: { stream: tail.stream }, limit: 1 }, { signal: giveUpSignal() })

    expect(found).to.deep.include({ stream: tail.stream, name: 'orders', epoch: tail.epoch, locked: false })
    expect(found.master?.peerId).to.equal(other.peerId)
    expect(Buffer.from(found.genesisBytes).toString()).to.equal('genesis')
    expect(found.segments.map(segment => segment.segment)).to.deep.equal([tail.segment])
    expect(directory.local({ key: { segment: tail.segment }, limit: 1 })).to.deep.equal(found)
    expect(directory.local({ key: { stream: randomId() }, limit: 1 })).to.equal(undefined)
    expect(asked).to.equal(0)
  })

  it('looks for the holders of a segment whose shards have all left the cluster', async () => {
    const tail = await nextTail(firstTail([other, third]), [other, third], [other, third])
    await directory.learn(await record(tail, [other]))
    members = new Set([self.peerId])
    await directory.lookup({ key: { segment: tail.segment }, limit: 1 }, { signal: giveUpSignal() }).catch(() => {})
    expect(asked).to.be.above(0)
  })

  it('asks other nodes when its cached record is old, or its list of segments has gaps', async () => {
    const first = firstTail([other, third])
    const second = await nextTail(first, [other, third], [other, third])
    await directory.learn(await record(second, [other]))
    const signal = giveUpSignal()
    const gaps = await directory.lookup({ key: { stream: first.stream }, fromNumber: 0, limit: 9 }, { signal }).catch((
      err: unknown
    ) => err)
    expect(gaps).to.have.property('name', 'StreamUnavailableError')

    await directory.learn(await record(first, [other]))
    directory.learnAnswer({
      ...directory.local({ key: { stream: first.stream }, limit: 1 }) as LookupAnswer,
      segments: [{ ...first, sealed: true }]
    })
    const whole = await directory.lookup({ key: { stream: first.stream }, fromNumber: 0, limit: 9 }, { signal })
    expect(whole.segments.map(segment => segment.number)).to.deep.equal([0, 1])

    const before = asked
    await clock.advance(TAIL_FRESH_MS)
    await directory.lookup({ key: { stream: first.stream }, limit: 1 }, { signal }).catch((err: unknown) => err)
    expect(asked).to.be.above(before)
    expect(directory.masterOf(first.stream)).to.equal(undefined)
  })

  it('asks other nodes for a name that its own catalog does not have yet', async () => {
    const err = await directory.lookup({ key: { name: 'nothing' }, limit: 1 }, { signal: giveUpSignal() }).catch((
      err: unknown
    ) => err)

    expect(err).to.have.property('name', 'StreamNotFoundError')
    expect(asked).to.equal(1)
  })

  it('forgets a stream that was removed', async () => {
    const tail = firstTail([other, third])
    await directory.learn(await record(tail, [other]))
    directory.forget(tail.stream)

    expect(directory.masterOf(tail.stream)).to.equal(undefined)
  })
})
