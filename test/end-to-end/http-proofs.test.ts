import { expect } from 'chai'
import { RecoveryNotAcceptedError } from '../../src/base/errors.js'
import { verifyProofFiles } from '../../src/chain/index.js'
import { LONG_POLL_MS } from '../../src/features/http-api/read/long-poll.js'
import { signerOf } from '../../src/transport/keys.js'
import { verifySignature } from '../../src/transport/signatures.js'
import { failureOf } from '../cluster/eventually.js'
import { VirtualCluster } from '../cluster/virtual-cluster.js'
import { HttpClient, problemIn, succeeded } from '../features/http-api/http-client.js'
import type { Client, Stream, StreamSettings } from '../../src/api/surface.js'
import type { Proven, VerifyProofOptions } from '../../src/chain/index.js'
import type { Answer } from '../features/http-api/http-client.js'

const numbers = (from: number, to: number): string[] => Array.from({ length: to - from }, (_, at) => `${from + at}`)
const textsOf = (proofs: readonly Proven[]): string[] => proofs.flatMap(({ records }) => records.map(one => one.text()))

async function verified (answer: Answer, options: VerifyProofOptions): Promise<Proven[]> {
  const chunks = async function* (): AsyncGenerator<Uint8Array> {
    yield succeeded(answer).body
  }

  return await Array.fromAsync(verifyProofFiles(chunks(), verifySignature, options))
}

describe('proofs of a range over HTTP', () => {
  let cluster: VirtualCluster
  let operator: Client
  let http: HttpClient
  let streams = 0

  before(async () => {
    cluster = await VirtualCluster.start(3, { http: true, closed: true })
    operator = await cluster.operator()
    http = HttpClient.of(cluster, 0, signerOf(cluster.operatorKey))
  })
  after(async () => {
    await cluster.stop()
  })

  async function create (values: readonly string[], settings: StreamSettings = {}): Promise<Stream> {
    const stream = await operator.createStream(`audit-${++streams}`, settings)
    await Promise.all(values.map(async value => await stream.append({ key: value.slice(0, 8), value })))

    return stream
  }
  async function proofsOf (stream: Stream, query = ''): Promise<Proven[]> {
    return await verified(await http.get(`proofs/${stream.name}${query}`), { stream: stream.id })
  }

  it('have every record of several segments, in a chain without a gap', async () => {
    const values = numbers(0, 300).map(value => value.padEnd(600))
    const proofs = await proofsOf(await create(values, { segmentBytes: 64 * 1024 }))

    expect(textsOf(proofs)).to.deep.equal(values)
    expect(proofs.at(-1)!.number).to.be.above(1)
    expect(proofs.slice(1).map(({ prevHash }) => prevHash)).to.deep.equal(proofs.slice(0, -1).map(one => one.lastHash))
  })

  it('stay small when large records follow tiny ones', async () => {
    const stream = await create([...numbers(0, 64), ...numbers(64, 104).map(value => value.padEnd(200_000))])
    const sizes = (await proofsOf(stream)).map(({ records }) => records.reduce((sum, one) => sum + one.data.length, 0))

    expect(sizes.reduce((sum, size) => sum + size)).to.be.above(8_000_000)
    expect(Math.max(...sizes)).to.be.at.most(1024 * 1024)
  })

  it('begin at a height or a token, and end at a position or a limit', async () => {
    const stream = await create(numbers(0, 10))
    const { token } = (await Array.fromAsync(stream.stream({ from: 4, limit: 1 })))[0]!
    const queries = ['?from=7', `?from=${token}&until=6`, `?until=${token}`, '?from=2020-01-01&limit=2']

    expect(await Promise.all(queries.map(async query => textsOf(await proofsOf(stream, query)))))
      .to.deep.equal([numbers(7, 10), numbers(4, 6), numbers(0, 4), numbers(0, 2)])
  })

  it('refuse a selection, a height beyond the end, and a stream of several partitions', async () => {
    const { name } = await create(['1'])
    const { name: wide } = await create([], { partitions: 2 })
    const queries = ['key=1', 'last=1', 'from=2', 'from=soon', 'live=sse', 'live=long-poll&until=1', 'limit=0']
    for (const path of [...queries.map(query => `${name}?${query}`), wide]) {
      expect(problemIn(await http.get(`proofs/${path}`)), path).to.equal('400 InvalidArgumentError')
    }
    expect((await http.get(`proofs/${wide}%2F1`)).status).to.equal(204)
  })

  it('wait for the next record, and report the end of a locked stream', async () => {
    const stream = await create(['0'])
    const poll = async (from: number): Promise<Answer> =>
      await http.get(`proofs/${stream.name}?from=${from}&live=long-poll`)
    const beganMs = cluster.now()
    const idle = await poll(1)
    expect([idle.status, idle.headers['stream-closed']]).to.deep.equal([204, undefined])
    expect(cluster.now() - beganMs).to.be.closeTo(LONG_POLL_MS, 1_000)

    const next = poll(1)
    await cluster.sleep(1_000)
    await stream.append({ value: '1' })
    expect(textsOf(await verified(await next, { stream: stream.id }))).to.deep.equal(['1'])
    const seal = poll(2)
    await cluster.sleep(1_000)
    await stream.lock()
    const closed = await poll((await verified(await seal, { stream: stream.id })).at(-1)!.to)

    expect([closed.status, closed.headers['stream-closed']]).to.deep.equal([204, 'true'])
    expect(cluster.now() - beganMs).to.be.below(2 * LONG_POLL_MS)
  })

  it('mark erased records, and get 410 for trimmed ones', async () => {
    const stream = await create(numbers(0, 3))
    await stream.erase([1], { delayMs: 0 })
    const proofs = await proofsOf(stream)
    expect([textsOf(proofs), proofs.flatMap(({ erased }) => erased)]).to.deep.equal([['0', '2'], [1]])

    await stream.trim({ before: 'end' })
    await stream.append({ value: 'new' })
    expect(problemIn(await http.get(`proofs/${stream.name}?from=2`))).to.equal('410 TrimmedError')
    expect(textsOf(await proofsOf(stream))).to.deep.equal(['new'])
  })

  it('need the permission to read, and count against its quota', async () => {
    const stream = await create(numbers(0, 20).map(value => value.padEnd(100_000)))
    const userWith = async (grant: object): Promise<HttpClient> => {
      const key = signerOf(cluster.newKey())
      await operator.access.grant({ subject: key.peerId, streams: stream.name, rights: ['read'], ...grant })
      return HttpClient.of(cluster, 1, key)
    }
    const writer = await userWith({ rights: ['append'] })
    const slow = await userWith({ quota: { bytesPerSecond: 100_000 } })
    const beganMs = cluster.now()
    succeeded(await slow.get(`proofs/${stream.name}`))

    expect(cluster.now() - beganMs).to.be.above(10_000)
    expect((await writer.get(`proofs/${stream.name}`)).status).to.equal(403)
    expect((await HttpClient.of(cluster, 1).get(`proofs/${stream.name}`)).status).to.equal(401)
  })
})

describe('proofs of a range over HTTP, after a recovery', () => {
  it('continue after its gap for a verifier that knows its key, and get 410 after a lost record', async () => {
    const cluster = await VirtualCluster.start(4, { http: true })
    try {
      const client = await cluster.operator()
      const orders = await client.createStream('orders', { replication: 1 })
      const dead = (await orders.info()).master!.peerId
      const http = HttpClient.of(cluster, (cluster.indexOf(dead) + 1) % 4)
      await orders.append({ value: 'lost' })
      cluster.killNode(cluster.indexOf(dead))
      await client.cluster.remove(dead, { force: true, acceptLoss: true })
      await client.recoverStream('orders', { acceptLoss: true })
      succeeded(await http.post('stream/orders', '[1,2]'))
      const trusted = { stream: orders.id, recoveryKeys: [signerOf(cluster.operatorKey).peerId] }
      const stranger = { stream: orders.id, recoveryKeys: [signerOf(cluster.newKey()).peerId] }
      const all = await http.get('proofs/orders')
      const proofs = await verified(all, trusted)
      const { cut, resumeAt } = proofs.at(-1)!.recoveries[0]!

      expect([textsOf(proofs), cut]).to.deep.equal([['1', '2'], 0])
      expect(await failureOf(verified(all, stranger))).to.be.instanceOf(RecoveryNotAcceptedError)
      expect(textsOf(await verified(await http.get(`proofs/orders?from=${resumeAt}`), trusted))).to.have.length(2)
      const limited = (await verified(await http.get('proofs/orders?limit=1'), trusted)).at(-1)!
      expect(limited.to).to.equal(limited.recoveries[0]!.end)
      expect(problemIn(await http.get('proofs/orders?from=1'))).to.equal('410 LostRecordsError')
    } finally {
      await cluster.stop()
    }
  })
})
