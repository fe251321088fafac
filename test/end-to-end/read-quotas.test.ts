/** Every way of reading counts against the reader's rate. One record of these tests uses it up for minutes. */
import { expect } from 'chai'
import { QuotaError } from '../../src/base/errors.js'
import { ANONYMOUS } from '../../src/access/users.js'
import { KAFKA } from '../../src/features/kafka/wire/errors.js'
import { signerOf } from '../../src/transport/keys.js'
import { collect } from '../client/support.js'
import { eventually, failureOf } from '../cluster/eventually.js'
import { VirtualCluster } from '../cluster/virtual-cluster.js'
import { HttpClient, nextData, succeeded } from '../features/http-api/http-client.js'
import { recordsOf } from '../features/kafka/raw-client.js'
import { connectKafka } from '../features/kafka/virtual-brokers.js'
import { gatewayWithSockets } from '../simulation/node/sim-socket.js'
import type { Client, Stream } from '../../src/api/surface.js'

const LARGE = 'x'.repeat(900_000)
const quota = { bytesPerSecond: 5_000 }

describe('a quota for reads', () => {
  let cluster: VirtualCluster
  let operator: Client

  before(async () => {
    cluster = await VirtualCluster.start(1, { closed: true, kafka: gatewayWithSockets, http: true })
    operator = await cluster.operator()
    for (const [name, partitions] of [['prices', 1], ['spread', 2]] as const) {
      const stream = await operator.createStream(name, { compact: true, partitions })
      await stream.table().put('large', LARGE)
      await stream.compact()
      await stream.table().put('small', 'x')
    }
  })
  after(async () => {
    await cluster.stop()
  })

  async function readFirst (stream: Stream): Promise<void> {
    for await (const block of stream.stream()) {
      if (block.text() === LARGE) {
        return
      }
    }
  }

  const WAYS: Record<string, readonly [name: string, read: (stream: Stream) => Promise<unknown>]> = {
    'the survivors of a compaction': ['prices', readFirst],
    'the survivors of a partition': ['spread', readFirst],
    "a table's value": ['prices', async stream => await stream.table().get('large')],
    "a table's view": ['prices', async stream => await (await stream.table().view()).close()],
    'the proof of a survivor': ['prices', async stream => await stream.prove({ height: 0 })]
  }

  for (const [what, [name, read]] of Object.entries(WAYS)) {
    it(`counts ${what}`, async () => {
      const reader = await cluster.connect(undefined, { deadlineMs: 3_000 })
      await operator.access.grant({ subject: reader.peerId, rights: ['read'], streams: name, quota })
      const stream = await reader.openStream(name)

      const err = await failureOf(read(stream).then(async () => await stream.table().get('small')))
      expect([err, err.cause].some(one => one instanceof QuotaError), String(err)).to.equal(true)
    })
  }

  it('counts the survivors that a Kafka consumer fetches', async () => {
    await operator.access.grant({ subject: ANONYMOUS, rights: ['read'], streams: 'prices', quota })
    const kafka = await connectKafka(cluster)
    const fetch = async (): Promise<number | undefined> => {
      const topics = [{ topic: 'prices', partitions: [{ partition: 0, fetchOffset: 0, partitionMaxBytes: 1 }] }]
      const { responses } = await kafka.ask('Fetch', 4, { maxWaitMs: 0, maxBytes: 1, topics })
      const { errorCode, records } = responses![0]!.partitions![0]!
      return errorCode === KAFKA.none ? recordsOf(records).records.length : undefined
    }

    try {
      await eventually('the first record is served', async () => await fetch() === 1)
      expect(await fetch()).to.equal(0)
    } finally {
      kafka.close()
    }
  })

  it("limits the clients of a stream that a node's key has created, if its admin grants it to everyone", async () => {
    await operator.access.grant({ subject: '@nodes', rights: ['create'], streams: 'of-node' })
    const admin = await cluster.connect()
    await cluster.node(0).client().createStream('of-node', { keyIndex: true, replication: 1, admins: [admin.peerId] })
    await (await operator.openStream('of-node')).table().put('a', LARGE)
    await admin.access.grant({ subject: '*', rights: ['read'], streams: 'of-node', quota })
    const reader = await cluster.connect(undefined, { deadlineMs: 3_000 })
    const table = (await reader.openStream('of-node')).table()
    await table.get('a')

    expect(await failureOf(table.get('a'))).to.include({ name: 'QuotaError', subject: '*' })
  })

  describe('for work without results', () => {
    const NEVER_TOGETHER = { where: { headers: { a: 'x', b: 'x' } } }

    before(async () => {
      const stream = await operator.createStream('events', { indexedHeaders: ['a', 'b'] })
      const headersOf = (at: number): Record<string, string> => at % 2 === 0 ? { a: 'x' } : { b: 'x' }
      await stream.append(Array.from({ length: 8_000 }, (_, at) => ({ key: 'k', headers: headersOf(at), value: '1' })))
    })

    async function httpReader (): Promise<HttpClient> {
      const key = signerOf(cluster.newKey())
      const little = { bytesPerSecond: 100 }
      await operator.access.grant({ subject: key.peerId, rights: ['read'], streams: 'events', quota: little })

      return HttpClient.of(cluster, 0, key)
    }

    it('counts the entries of the index that a search has visited', async () => {
      const reader = await cluster.connect(undefined, { deadlineMs: 3_000 })
      await operator.access.grant({ subject: reader.peerId, rights: ['read'], streams: 'events', quota })
      const stream = await reader.openStream('events')

      expect(await collect(stream.stream(NEVER_TOGETHER))).to.deep.equal([])
      expect(await failureOf(collect(stream.stream(NEVER_TOGETHER)))).to.be.instanceOf(QuotaError)
    })

    for (const query of ['header=a=x&header=b=x', 'last=8000&limit=1', 'key=k&last=8000&limit=1']) {
      it(`answers ${query} over HTTP, and makes the next request wait`, async () => {
        const reader = await httpReader()
        const first = await reader.get(`stream/events?${query}`)
        const second = await reader.get('stream/events?limit=1')

        expect([first.status, second.status], first.text).to.deep.equal([200, 429])
      })
    }
  })

  describe('that a long read uses up', () => {
    const BYTES_PER_SECOND = 200_000
    const RECORDS = 50
    const longReads: Record<string, (stream: Stream, http: HttpClient) => Promise<number>> = {
      'of the whole stream': async stream => (await collect(stream.stream({ from: 1 }))).length,
      'by key': async stream => (await collect(stream.stream({ key: 'long' }))).length,
      'over HTTP': async (_, http) => (JSON.parse((await http.get('stream/history?from=1')).text) as unknown[]).length
    }

    before(async () => {
      const stream = await operator.createStream('history', { keyIndex: true, compression: 'none' })
      await stream.append({ key: 'short', value: '1' })
      for (let count = 0; count < RECORDS; count++) {
        await stream.append({ key: 'long', value: '1'.padEnd(100_000) })
      }
    })

    for (const [what, readLong] of Object.entries(longReads)) {
      it(`lets each short read go before the next piece of a read ${what}`, async () => {
        const privateKey = cluster.newKey()
        const reader = await cluster.connect(undefined, { privateKey })
        const shared = { bytesPerSecond: BYTES_PER_SECOND }
        await operator.access.grant({ subject: reader.peerId, rights: ['read'], streams: 'history', quota: shared })
        const stream = await reader.openStream('history')
        let count: number | undefined
        const reading = readLong(stream, HttpClient.of(cluster, 0, signerOf(privateKey))).then(all => count = all)
        const waitsMs = []
        while (count == null) {
          const beganMs = cluster.now()
          await stream.table().get('short')
          waitsMs.push(cluster.now() - beganMs)
          await cluster.sleep(300)
        }

        expect(await reading).to.equal(RECORDS)
        expect(Math.max(...waitsMs)).to.be.within(1_000, 1000 * 1_200_000 / BYTES_PER_SECOND)
      })
    }
  })

  it('only counts a key apart from its address if an admin of more than one stream has granted to it', async () => {
    const [creator, named, listed, granted, stranger] = [1, 2, 3, 4, 5].map(() => cluster.newKey())
    const idOf = (key: typeof creator): string => signerOf(key!).peerId
    await operator.access.grant({ subject: idOf(named), rights: ['read'], streams: 'prices' })
    await operator.createStream('own', { admins: [idOf(creator)], readers: [idOf(listed)] })
    const admin = await cluster.connect(undefined, { privateKey: creator! })
    await admin.access.grant({ subject: idOf(granted), rights: ['read'], streams: 'own' })
    const { access } = cluster.world.machines[0]!.life!.core!.runtime

    expect([creator, named, listed, granted, stranger].map(key => access.clientOf(idOf(key), 'address')))
      .to.deep.equal(['address', idOf(named), 'address', 'address', 'address'])
  })

  it("doesn't hold up the nodes' own work if everyone has it, and still limits clients", async () => {
    const stream = await operator.createStream('public', { compact: true })
    for (const key of 'abca') {
      await stream.table().put(key, LARGE)
    }
    await operator.access.grant({ subject: '*', rights: ['read', 'append'], streams: '*', quota })
    const reader = await cluster.connect(undefined, { deadlineMs: 3_000 })
    const table = (await reader.openStream('public')).table()
    await table.get('a')
    const startMs = cluster.now()

    await stream.table().put('d', 'x', { id: 'first' })
    await stream.compact()
    expect(cluster.now() - startMs).to.be.below(5_000)
    expect(await failureOf(table.get('a'))).to.include({ name: 'QuotaError', subject: '*' })
    await operator.access.revoke({ subject: '*', streams: '*' })
  })
})

describe("the quota of a link's signer", () => {
  const BURST = 200
  const VALUE = JSON.stringify('x'.repeat(10_000))
  let cluster: VirtualCluster
  let operator: Client
  let writer: HttpClient
  let browser: HttpClient
  let keys = 0

  before(async () => {
    cluster = await VirtualCluster.start(3, { closed: true, http: true })
    operator = await cluster.operator()
    await operator.createStream('chats', { keyIndex: true })
    await operator.access.grant({ subject: '@nodes', rights: ['append'], streams: 'chats' })
    writer = HttpClient.of(cluster, 0, signerOf(cluster.operatorKey))
    browser = HttpClient.of(cluster, 0)
    succeeded(await writer.put('stream/chats/other', '"small"'))
  })
  after(async () => {
    await cluster.stop()
  })

  /** Returns the path and a link of a new key with one large value, and another link of the same new signer. */
  async function newLinks (): Promise<{ path: string, large: string, other: string }> {
    const signer = await cluster.connect()
    const key = `large-${++keys}`
    const path = `stream/chats/${key}`
    const quota = { bytesPerSecond: 20 * 1024 }
    await operator.access.grant({ subject: signer.peerId, rights: ['read'], streams: 'chats', quota })
    succeeded(await writer.put(path, VALUE))
    const chats = await signer.openStream('chats')
    const linkTo = async (key: string): Promise<string> => (await chats.link(key)).slice('/v1/'.length)

    return { path, large: await linkTo(key), other: await linkTo('other') }
  }

  for (const method of ['GET', 'HEAD']) {
    it(`serves another link during a burst of ${method} requests with one link`, async () => {
      const { large, other } = await newLinks()
      const beganMs = cluster.now()
      const burst = Promise.all(Array.from({ length: BURST }, async () => (await browser.send(method, large)).status))
      await cluster.sleep(2_000)
      const { status } = await browser.get(other)
      const tookMs = cluster.now() - beganMs
      const statuses = new Set(await burst)

      expect(status).to.equal(200)
      expect(tookMs).to.be.below(5_000)
      expect([...statuses]).to.have.members([200, 429])
      expect(cluster.now() - beganMs).to.be.below(30_000)
      expect((await browser.get(large)).status).to.equal(200)
    })
  }

  it('serves another link while many live reads of one link search for their key again', async () => {
    const { path, large, other } = await newLinks()
    const responses = []
    for (let count = 0; count < 100; count++) {
      responses.push(await browser.events(`${large}&offset=now&live=sse`))
    }
    // A record without a state makes each reader search for the key's latest record, and then ends its response.
    const stream = await operator.openStream('chats')
    await stream.append({ key: path.split('/').at(-1)!, value: VALUE })
    await cluster.sleep(2_000)

    expect((await browser.get(other)).status).to.equal(200)
    expect(new Set(await Promise.all(responses.map(nextData)))).to.deep.equal(new Set([undefined]))
  })

  it("doesn't let a long poll that waits for records delay the other reads of its key", async () => {
    const { path, large } = await newLinks()
    const poll = browser.get(`${large}&offset=now&live=long-poll`)
    await cluster.sleep(1_000)
    const { status } = await browser.send('HEAD', large)
    succeeded(await writer.post(path, '"new"'))

    expect([status, (await poll).text]).to.deep.equal([200, '["new"]'])
  })
})
