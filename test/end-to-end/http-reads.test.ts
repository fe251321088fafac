import { createHash } from 'node:crypto'
import { once } from 'node:events'
import { buffer } from 'node:stream/consumers'
import { expect } from 'chai'
import { verifyProofFile } from '../../src/chain/index.js'
import { StreamRecord } from '../../src/client/read/stream-record.js'
import { backup, restore } from '../../src/features/backup/index.js'
import { PageReader } from '../../src/features/http-api/read/page-reader.js'
import { LONG_POLL_MS } from '../../src/features/http-api/read/long-poll.js'
import { HEARTBEAT_MS, ReadResponse } from '../../src/features/http-api/read/read-response.js'
import { WAIT_MS } from '../../src/features/http-api/runtime.js'
import { HTTP_STRANGERS_MAX, IDLE_MS, PIPELINED_MAX } from '../../src/features/http-api/server/connections.js'
import { BODY_MS } from '../../src/features/http-api/server/request-body.js'
import { RESERVED_BYTES_PER_PEER } from '../../src/features/logins/server/request-memory.js'
import { signerOf } from '../../src/transport/keys.js'
import { verifySignature } from '../../src/transport/signatures.js'
import { eventually, failureOf } from '../cluster/eventually.js'
import { heldObjects } from '../cluster/held-memory.js'
import { mountStore } from '../cluster/memory-directory.js'
import { VirtualCluster } from '../cluster/virtual-cluster.js'
import { basic, envelopesIn, HttpClient, nextData, problemIn, succeeded } from '../features/http-api/http-client.js'
import type { Socket } from 'node:net'
import type { Client, GrantOptions, Stream, StreamSettings } from '../../src/api/surface.js'
import type { Delivery } from '../../src/features/http-api/read/page.js'

const SMALL = { segmentBytes: 64 * 1024 }

describe('reads over HTTP', () => {
  let cluster: VirtualCluster
  let operator: Client
  let http: HttpClient
  let streams = 0

  before(async () => {
    cluster = await VirtualCluster.start(3, { http: true, closed: true })
    operator = await cluster.operator()
    http = HttpClient.of(cluster, 0, signerOf(cluster.operatorKey))
    await operator.access.grant({ subject: '@nodes', rights: ['admin'], streams: 'orders-*' })
  })
  after(async () => {
    await cluster.stop()
  })

  /** Returns a new stream, and its path. */
  async function create (settings: StreamSettings = {}): Promise<[Stream, string]> {
    const name = `orders-${++streams}`

    return [await operator.createStream(name, { content: 'records', ...settings }), `stream/${name}`]
  }
  /** Returns a client with a new key, and the key's peer id. */
  async function userWith (grant?: Omit<GrantOptions, 'subject'>, validMs?: number): Promise<[HttpClient, string]> {
    const key = signerOf(cluster.newKey())
    if (grant != null) {
      await operator.access.grant({ subject: key.peerId, ...grant })
    }

    return [HttpClient.of(cluster, 1, key, validMs), key.peerId]
  }
  async function textOf (path: string): Promise<string> {
    return succeeded(await http.get(path)).text
  }
  async function appendLarge (stream: Stream, count: number): Promise<void> {
    await Promise.all(
      Array.from({ length: count }, async (_, at) => await stream.append({ value: `${at}`.padEnd(100_000) }))
    )
  }

  it('name the charset of text in UTF-8, unless all of it is ASCII', async () => {
    const [stream, path] = await create({ mediaType: 'text/plain' })
    const typeOf = async (query: string): Promise<unknown> => (await http.get(path + query)).headers['content-type']
    await stream.append(['a', Uint8Array.of(0xe9), 'é'])
    const queries = ['?limit=1', '', '?from=2', '?from=2&offset=-1&live=long-poll']
    const ofSmall = await Promise.all(queries.map(typeOf))
    await appendLarge(stream, 12)
    const named = 'text/plain; charset=utf-8'

    expect([...ofSmall, await typeOf('?from=3')]).to.deep.equal(['text/plain', 'text/plain', named, named, named])
  })

  it("take a time without an offset as UTC, whatever the node's zone is", async () => {
    const [stream, path] = await create()
    const { timestamp } = await stream.append('1')
    const [from, until] = [-1, 1].map(hours =>
      new Date(timestamp / 1000 + hours * 3_600_000).toISOString().slice(0, 16)
    )
    const { TZ } = process.env
    process.env['TZ'] = 'Asia/Tokyo'
    try {
      expect([await textOf(`${path}?from=${from}&until=${until}`), await textOf(`${path}?until=${from}`)])
        .to.deep.equal(['[1]', '[]'])
      process.env['TZ'] = 'America/Lima'
      expect(await textOf(`${path}?from=${from}`)).to.equal('[1]')
    } finally {
      if (TZ == null) {
        delete process.env['TZ']
      } else {
        process.env['TZ'] = TZ
      }
    }
  })

  for (const query of ['', '?limit=5', '?key=ada', '?key=ada&last=1']) {
    it(`find a key that is replaced and compacted after they have begun, with the query "${query}"`, async () => {
      const [stream, path] = await create({ compact: true })
      await stream.append({ key: 'ada', value: '1' })
      // This delays the read after it has found its end, as a wait for memory does.
      const original = Object.getOwnPropertyDescriptors(PageReader.prototype)
      PageReader.prototype.upTo = async function* (this: PageReader, start, end) {
        Object.defineProperties(PageReader.prototype, original)
        await stream.append({ key: 'ada', value: '2' })
        await stream.compact()
        yield* this.upTo(start, end)
      }

      expect(await textOf(path + query)).to.equal('[2]')
    })
  }

  it('are cut off if a compaction replaces a key that they have yet to send', async () => {
    const [stream, path] = await create({ compact: true })
    for (let count = 0; count < 12; count++) {
      await stream.append({ key: `${count}`, value: `${count}`.padEnd(100_000) })
    }
    const [user] = await userWith({ rights: ['read'], streams: stream.name })
    const original = Object.getOwnPropertyDescriptors(ReadResponse.prototype)
    ReadResponse.prototype.sendAll = async function (this: ReadResponse, deliveries, last) {
      Object.defineProperties(ReadResponse.prototype, original)
      const compactingMeanwhile = async function* (): AsyncGenerator<Delivery> {
        for await (const delivery of deliveries) {
          yield delivery
          await stream.append({ key: '11', value: '"new"' })
          await stream.compact()
        }
      }
      await this.sendAll(compactingMeanwhile(), last)
    }

    expect(await failureOf(user.get(path))).to.have.property('code', 'ECONNRESET')
    expect(JSON.parse(await textOf(path))).to.have.length(12)
  })

  it('show a tombstone as null, and a value that is not JSON as its whole record', async () => {
    const [stream, path] = await create()
    await stream.append([{ value: '1.10' }, { key: 'a', value: null }, { value: '1]' }])
    const [number, tombstone, other] = JSON.parse(await textOf(path)) as [number, null, { value: string }]

    expect([number, tombstone, other.value]).to.deep.equal([1.1, null, '1]'])
  })

  it('return everything in one response, however many pages that takes', async () => {
    const [stream, path] = await create()
    await appendLarge(stream, 35)
    const all = await http.get(path)
    const limited = await http.get(`${path}?limit=25`)
    const rest = await http.get(`${path}?limit=25&offset=${limited.offset}`)
    const numbers = Array.from({ length: 35 }, (_, at) => at)

    expect([JSON.parse(all.text), all.headers.etag]).to.deep.equal([numbers, undefined])
    expect([JSON.parse(limited.text), limited.headers['stream-up-to-date']]).to.deep.equal([
      numbers.slice(0, 25),
      undefined
    ])
    expect([JSON.parse(rest.text), rest.headers['stream-up-to-date']]).to.deep.equal([numbers.slice(25), 'true'])
  })

  it('begin at a height, a token, a time or the last records, and select by key and header', async () => {
    const [stream, path] = await create({ indexedHeaders: ['type'] })
    const tokens = []
    const times = []
    for (let number = 0; number < 6; number++) {
      await cluster.sleep(1_000)
      times.push(new Date(cluster.now() - 100).toISOString())
      const headers = { type: number % 3 === 0 ? 'paid' : 'placed' }
      tokens.push((await stream.append({ key: `k${number % 2}`, headers, value: `${number}` })).token)
    }
    const { offset } = await http.get(`${path}?limit=1`)
    const expected = {
      'from=4': '[4,5]',
      [`from=${tokens[3]}`]: '[3,4,5]',
      [`from=${times[5]}`]: '[5]',
      'last=2': '[4,5]',
      'last=3&limit=1': '[3]',
      'last=100': '[0,1,2,3,4,5]',
      'last=3&from=4': '[4,5]',
      [`last=3&from=${times[1]}&until=3`]: '[1,2]',
      'key=k0&last=3&from=1': '[2,4]',
      'key=k0': '[0,2,4]',
      'key=k0&last=1': '[4]',
      'key=none&last=1': '[]',
      'key=': '[]',
      'header=type%3Dpaid': '[0,3]',
      'header=type%3Dpaid&key=k1': '[3]',
      [`last=1&offset=${offset}`]: '[1,2,3,4,5]'
    }
    for (const [query, text] of Object.entries(expected)) {
      expect(await textOf(`${path}?${query}`), query).to.equal(text)
    }
  })

  it('select by where, confirm it, and page backward', async () => {
    const [stream, path] = await create({ indexedHeaders: ['action'] })
    const actions = ['login', 'logout', 'export']
    await stream.append(Array.from({ length: 12 }, (_, day) => ({
      key: `k${day % 2}`,
      headers: { action: actions[day % 3]! },
      time: Date.UTC(1995, 6, 1 + day),
      value: `${day}`
    })))
    const where = '{"headers":{"action":["login","logout"]},"time":{"from":"1995-07-02","until":"1995-07-11T00:00"}}'
    const pagesOf = async (query: string): Promise<string[]> => {
      const pages = []
      for (let until: string | undefined = 'end'; until != null;) {
        const { text, headers } = succeeded(await http.get(`${path}?${query}&until=${until}`))
        pages.push(text)
        until = headers['catenary-previous'] as string | undefined
      }
      return pages
    }

    expect(await pagesOf(`where=${encodeURIComponent(where)}&last=4`)).to.deep.equal(['[4,6,7,9]', '[1,3]'])
    expect(await pagesOf('from=3&last=5')).to.deep.equal(['[7,8,9,10,11]', '[3,4,5,6]'])
    expect((await http.get(`${path}?where=${encodeURIComponent(where)}`)).headers['catenary-where'])
      .to.equal(createHash('sha256').update(where).digest('hex'))
  })

  it('follow several keys, and the own times of new records', async () => {
    const [stream, path] = await create({ keyIndex: true })
    const where = encodeURIComponent('{"key":["a","b"],"time":{"until":2000}}')
    const polling = http.get(`${path}?where=${where}&offset=now&live=long-poll`)
    await cluster.sleep(1_000)
    await stream.append([
      { key: 'a', value: '1' },
      { key: 'c', value: '2', time: 1_000 },
      { key: 'b', value: '3', time: 1_000 }
    ])

    expect((await polling).text).to.equal('[3]')
  })

  it('refuse an invalid query', async () => {
    const [stream, path] = await create()
    const [, partitioned] = await create({ partitions: 2 })
    await stream.append({ value: '1' })
    const queries = [
      'last=0',
      'limit=x',
      'where={',
      'where=null',
      'where={"time":{}}',
      'where={"key":"a"}&key=a',
      'from=soon',
      'from=99',
      'live=ws',
      'live=sse',
      'key=a',
      'header=a',
      'header=a%3Db'
    ]
    for (const invalid of [...queries.map(query => `${path}?${query}`), partitioned, 'record/none']) {
      expect((await http.get(invalid)).status, invalid).to.equal(400)
    }
  })

  it('find the partition of a key, and take each partition for a stream', async () => {
    const [stream, path] = await create({ partitions: 2, keyIndex: true })
    const { partition } = await stream.append({ key: 'ada', value: '1' })

    expect([
      await textOf(`${path}?key=ada`),
      await textOf(`${path}%2F${partition}`),
      await textOf(`${path}%2F${1 - partition}`)
    ])
      .to.deep.equal(['[1]', '[1]', '[]'])
  })

  it("keep no record while they wait for the next one, because it may keep a deleted file's disk space", async () => {
    const [stream, path] = await create()
    const live = await http.events(`${path}?offset=now&live=sse`)
    await stream.append({ value: '"sent long ago"' })
    const late = await http.events(`${path}?offset=-1&live=sse`)
    await nextData(live)
    await nextData(late)
    await stream.trim({ before: 'end' })
    await cluster.sleep(5_000)

    const blocks = (await heldObjects(StreamRecord)).filter(block => Object.hasOwn(block, 'data'))
    await live.return()
    await late.return()
    expect(blocks.filter(({ data }) => Buffer.from(data).includes('sent long ago')).length).to.equal(0)
  })

  it('fetch a record and its proof by the token, until it is erased', async () => {
    const [stream, path] = await create()
    const token = (await http.post(`${path}?key=ada`, '1.10')).headers['catenary-token'] as string
    const { records: blocks } = await verifyProofFile((await http.get(`proof/${token}`)).body, verifySignature, {
      stream: stream.id
    })
    const before = await http.get(path)

    expect([blocks.length, await textOf(`record/${token}`)]).to.deep.equal([
      1,
      (await textOf(`records/${stream.name}`)).slice(1, -1)
    ])
    expect((await http.get(path, { 'if-none-match': before.headers.etag! })).status).to.equal(304)
    await stream.eraseKey('ada', { delayMs: 0 })
    await stream.erasures.gone()
    const after = await http.get(path, { 'if-none-match': before.headers.etag! })
    expect([after.status, after.text, after.offset]).to.deep.equal([200, '[]', before.offset])
    expect([problemIn(await http.get(`record/${token}`)), problemIn(await http.get(`proof/${token}`))])
      .to.deep.equal(['410 ErasedError', '410 ErasedError'])
  })

  describe('from an offset', () => {
    it('continue after a trim if they have missed no record, and otherwise get 410', async () => {
      const [stream, path] = await create({ keyIndex: true })
      const early = await http.post(`${path}?key=a`, '1')
      const late = await http.post(`${path}?key=a`, '2')
      await stream.trim({ before: 'end' })
      await http.post(`${path}?key=a`, '3')
      for (const query of ['', '&key=a', '&live=long-poll']) {
        expect(await textOf(`${path}?offset=${late.offset}${query}`), query).to.equal('[3]')
        expect(problemIn(await http.get(`${path}?offset=${early.offset}${query}`)), query).to.equal('410 TrimmedError')
      }
    })

    it('get 410 if they begin at a trimmed height or token', async () => {
      const [stream, path] = await create()
      const { token } = await stream.append({ value: '1' })
      await stream.trim({ before: 'end' })

      expect([problemIn(await http.get(`${path}?from=0`)), problemIn(await http.get(`${path}?from=${token}`))])
        .to.deep.equal(['410 TrimmedError', '410 TrimmedError'])
    })

    it('get no trimmed record from the pages that live readers share', async () => {
      const [stream, path] = await create()
      const { offset } = await http.get(path)
      const events = await http.events(`${path}?offset=now&live=sse`)
      await stream.append({ value: '1' })
      await nextData(events)
      await stream.trim({ before: 'end' })
      await cluster.sleep(200)

      expect(problemIn(await http.get(`${path}?offset=${offset}&live=long-poll`))).to.equal('410 TrimmedError')
      await events.return()
    })

    it('get no trimmed record from the shared pages of a node that has no copy of the stream', async () => {
      const [stream, path] = await create({ replication: 1 })
      const nodes = [0, 1, 2].map(index => HttpClient.of(cluster, index, signerOf(cluster.operatorKey)))
      const { offset } = await http.get(path)
      const followers = await Promise.all(nodes.map(async node => await node.events(`${path}?offset=now&live=sse`)))
      await stream.append({ value: '1' })
      await Promise.all(followers.map(nextData))
      await stream.trim({ before: 'end' })
      await cluster.sleep(200)
      const polls = await Promise.all(
        nodes.map(async node => await node.get(`${path}?offset=${offset}&live=long-poll`))
      )
      await Promise.all(followers.map(async events => await events.return()))

      expect(polls.map(({ status }) => status)).to.deep.equal([410, 410, 410])
    })

    it('get 410 beyond the end, and in a new stream of the same name', async () => {
      const [stream, path] = await create()
      const { offset } = await http.post(path, '1')
      expect((await http.get(`${path}?offset=${offset.replace('01_', '09_')}`)).status).to.equal(410)
      expect((await http.send('DELETE', path)).status).to.equal(204)
      await http.put(path, '[1,2]')

      expect([
        (await http.get(`${path}?offset=${offset}`)).status,
        (await operator.openStream(stream.name)).id === stream.id
      ])
        .to.deep.equal([410, false])
    })

    it('get 410 if a compaction has dropped a tombstone that they needed, but not if they began later', async () => {
      const [stream, path] = await create({ ...SMALL, compact: { maxLagMs: 120_000, tombstoneMs: 0 } })
      const records = [{ key: 'a', value: '1' }, { key: 'b', value: '2' }, { key: 'c', value: '3' }]
      const { tokens } = await stream.append(records)
      const early = await http.get(`${path}?limit=1`)
      await stream.append({ key: 'a', value: null })
      await eventually('the tombstone is dropped', async () => {
        await cluster.sleep(130_000)
        await stream.append({ key: 'c', value: '3' })
        await stream.compact()
        return ((await stream.compaction())?.deletesEnd ?? 0) > 0
      }, 1_200_000)
      const first = await http.get(`${path}?limit=1`)
      const rest = await http.get(`${path}?offset=${first.offset}`)

      for (const query of [`offset=${early.offset}`, 'from=1', 'from=1&key=a', `from=${tokens[1]}`]) {
        expect(problemIn(await http.get(`${path}?${query}`)), query).to.equal('410 MissedDeletesError')
      }
      expect([await textOf(`${path}?from=0`), await textOf(`${path}?from=2020-01-01`)]).to.deep.equal([
        '[2,3]',
        '[2,3]'
      ])
      expect([first.text, rest.text, await textOf(`${path}?offset=${rest.offset}`)]).to.deep.equal(['[2]', '[3]', '[]'])
      expect((await http.post(`${path}?key=d`, '4', { 'if-match': rest.offset })).status).to.equal(204)
    })
  })

  describe('that are live', () => {
    it('wait for the next selected record, and otherwise report how far they have come', async () => {
      const [stream, path] = await create({ keyIndex: true })
      const polls = ['a', 'b'].map(async key => await http.get(`${path}?offset=-1&live=long-poll&key=${key}`))
      const beganMs = cluster.now()
      await cluster.sleep(1_000)
      await stream.append([{ key: 'c', value: '1' }, { key: 'a', value: '2' }])
      const [found, none] = await Promise.all(polls)

      expect([found!.text, none!.status, none!.offset]).to.deep.equal(['[2]', 204, found!.offset])
      expect(cluster.now() - beganMs).to.be.closeTo(LONG_POLL_MS, 500)
    })

    it('get each record once, also after a change of master, and end with a lock', async () => {
      const [stream, path] = await create(SMALL)
      const master = cluster.indexOf((await stream.info()).master!.peerId)
      const reader = HttpClient.of(cluster, (master + 1) % 3, signerOf(cluster.operatorKey))
      const events = await reader.events(`${path}?offset=-1&live=sse`)
      for (let number = 0; number < 20; number++) {
        await stream.append({ value: `\n ${number}`.padEnd(7_000) })
        if (number === 10) {
          cluster.killNode(master)
        }
      }
      await stream.lock()
      await cluster.startNode(master)
      const received = []
      for await (const event of events) {
        received.push(event)
      }
      const numbers = received.filter(({ event }) => event === 'data').flatMap(({ data }) =>
        JSON.parse(data) as number[]
      )
      const last = received.at(-1)!

      expect(numbers).to.deep.equal(Array.from({ length: 20 }, (_, at) => at))
      expect(JSON.parse(last.data)).to.include({ streamClosed: true, upToDate: true })
      expect((await http.get(`${path}?offset=-1&live=sse`, { 'last-event-id': last.id })).status).to.equal(204)
    })

    it('resume after the last event that a browser has got, and get comments while nothing happens', async () => {
      const [stream, path] = await create()
      const { offset } = await http.post(path, '1')
      await stream.append({ value: '2' })
      const events = await http.events(`records/${stream.name}?offset=-1&live=sse`, { 'last-event-id': offset })
      const [data, control, comment] = [await events.next(), await events.next(), await events.next()]
      const beganMs = cluster.now()
      await events.next()

      expect([JSON.parse(data.value!.data)[0].json, data.value!.id, comment.value!.event])
        .to.deep.equal([2, control.value!.id, 'comment'])
      expect(cluster.now() - beganMs).to.be.closeTo(HEARTBEAT_MS, 100)
      await events.return()
    })

    it('learn how far they have come while no record is selected, so that they continue after a trim', async () => {
      const [stream, path] = await create({ keyIndex: true })
      const events = await http.events(`${path}?offset=-1&live=sse&key=a`)
      await events.next()
      const { offset } = await http.post(`${path}?key=b`, '1')
      const [control, comment] = [await events.next(), await events.next()]
      await events.return()
      await stream.trim({ before: 'end' })
      await http.post(`${path}?key=a`, '2')

      expect([control.value!.event, control.value!.id, comment.value!.event])
        .to.deep.equal(['control', offset, 'comment'])
      expect(await textOf(`${path}?key=a&offset=${control.value!.id}`)).to.equal('[2]')
    })

    it('end if their stream gets further partitions, unless they have named one partition', async () => {
      const [stream, path] = await create()
      const whole = await http.events(`${path}?offset=-1&live=sse`)
      const single = await http.events(`${path}%2F0?offset=-1&live=sse`)
      const poll = http.get(`${path}?offset=-1&live=long-poll`)
      await cluster.sleep(500)
      await stream.alter({ partitions: 2 })
      await cluster.sleep(500)
      await stream.append({ value: '1' }, { partition: 0 })

      expect([await nextData(whole), (await nextData(single))?.data, (await poll).status])
        .to.deep.equal([undefined, '[1]', 400])
      await single.return()
    })

    it('get no erased record from the pages that they share', async () => {
      const [stream, path] = await create()
      const { offset } = await http.get(path)
      const waiting = http.get(`${path}?offset=${offset}&live=long-poll`)
      await cluster.sleep(500)
      const { token } = await stream.append([{ value: '"secret"' }, { value: '2' }])
      expect((await waiting).text).to.equal('["secret",2]')
      await stream.erase([token], { delayMs: 0 })
      await cluster.sleep(100)

      expect(await textOf(`${path}?offset=${offset}&live=long-poll`)).to.equal('[2]')
    })

    it('end with their permission, their login and their stream', async () => {
      const [stream, path] = await create()
      const grant = { rights: ['read'], streams: stream.name } as const
      const [revoked, subject] = await userWith(grant)
      const [expiring] = await userWith(grant, 5_000)
      const [remaining] = await userWith(grant)
      const [first, second, third] = await Promise.all(
        [revoked, expiring, remaining].map(async one => await one.events(`${path}?offset=-1&live=sse`))
      )
      const poll = revoked.get(`${path}?offset=-1&live=long-poll`)
      await cluster.sleep(500)
      await operator.access.revoke({ subject, streams: stream.name })
      await cluster.sleep(5_000)
      await stream.append({ value: '1' })

      expect([await nextData(first!), await nextData(second!), (await nextData(third!))?.data, (await poll).status])
        .to.deep.equal([undefined, undefined, '[1]', 404])
      await stream.remove()
      expect(await nextData(third!)).to.equal(undefined)
    })

    it('end cleanly when their node stops', async () => {
      const [, path] = await create()
      const events = await http.events(`${path}?offset=-1&live=sse`)
      const poll = http.get(`${path}?offset=-1&live=long-poll`)
      await cluster.sleep(500)
      await cluster.stopNode(0)
      await cluster.startNode(0)

      expect([await nextData(events), (await poll).status]).to.deep.equal([undefined, 204])
    })
  })

  describe('and writes, with permissions', () => {
    it('tell a caller without any right on a stream nothing about it', async () => {
      const [stream, path] = await create()
      const { token } = await stream.append({ value: '1' })
      const [other] = await userWith({ rights: ['read'], streams: 'other' })
      const [stranger] = await userWith()
      const unknown = `${token.slice(0, -8)}aaaaaaaa`
      for (const client of [other, stranger, HttpClient.of(cluster, 1)]) {
        const answerTo = async (method: string, to: string): Promise<string> => {
          const { status, text } = await client.send(method, to, method === 'POST' ? '1' : undefined)
          return `${status} ${text.replaceAll(to.split('/')[1]!, 'NAME')}`
        }
        for (const method of ['GET', 'HEAD', 'POST', 'PUT', 'DELETE']) {
          expect(await answerTo(method, path), method).to.match(/^40[134]/).and.equal(
            await answerTo(method, 'stream/orders-none')
          )
        }
        for (const route of ['record', 'proof']) {
          expect(await answerTo('GET', `${route}/${token}`)).to.match(/^40[14]/).and.equal(
            await answerTo('GET', `${route}/${unknown}`)
          )
        }
      }
    })

    it('need the right of each route', async () => {
      const [stream, path] = await create()
      const { token } = await stream.append({ value: '1' })
      const statusesOf = async (right: 'read' | 'append'): Promise<number[]> => {
        const [user] = await userWith({ rights: [right], streams: stream.name })
        return await Promise.all([
          user.send('HEAD', path),
          user.get(path),
          user.get(`record/${token}`),
          user.get(`proof/${token}`),
          user.post(path, '1'),
          user.send('DELETE', path)
        ].map(async answer => (await answer).status))
      }

      expect(await statusesOf('read')).to.deep.equal([200, 200, 200, 200, 403, 403])
      expect(await statusesOf('append')).to.deep.equal([200, 403, 403, 403, 204, 403])
      expect(envelopesIn(await http.get(`records/${stream.name}`))).to.have.length(2)
    })

    it("don't let a caller that can't read guess the records after its own", async () => {
      const [stream, path] = await create()
      const [user] = await userWith({ rights: ['append'], streams: stream.name })
      await user.post(path, '1', { 'idempotency-key': 'a' })
      await stream.append({ value: '2' })

      expect((await user.post(path, '[1,2]', { 'idempotency-key': 'a' })).text)
        .to.equal((await user.post(path, '[1,3]', { 'idempotency-key': 'a' })).text).and.include('422')
    })

    it("don't let a caller that can't read guess them with a false count", async () => {
      const [stream, path] = await create()
      const [user] = await userWith({ rights: ['append'], streams: stream.name })
      const statusesOf = async (key: string, bodies: string[]): Promise<number[]> =>
        await Promise.all(bodies.map(async body => (await user.post(path, body, { 'idempotency-key': key })).status))
      succeeded(await user.post(`${path}?header=catenary-count=2`, '1', { 'idempotency-key': 'a' }))
      await stream.append({ value: '2' })

      expect(await statusesOf('a', ['[1,2]', '[1,3]'])).to.deep.equal([422, 422])
    })

    it("refuse a repeat with other later records or indexed headers, also if its caller can't read", async () => {
      const [stream] = await create({ indexedHeaders: ['type'] })
      const [user] = await userWith({ rights: ['append'], streams: stream.name })
      const paid = { json: 2, headers: { type: 'Paid' } }
      const rests = [[paid], [paid], [{ ...paid, json: 3 }], [{ ...paid, headers: { type: 'Cancelled' } }], []]
      const statuses = []
      for (const rest of rests) {
        const path = `records/${stream.name}`
        const withKey = await user.post(path, JSON.stringify([{ json: 1 }, ...rest]), { 'idempotency-key': 'a' })
        const withId = await user.post(path, JSON.stringify([{ json: 1, headers: { 'catenary-id': 'b' } }, ...rest]))
        statuses.push([withKey.status, withId.status])
      }

      expect(statuses).to.deep.equal([[204, 204], [204, 204], [422, 422], [422, 422], [422, 422]])
      expect(await stream.poll()).to.have.length(4)
    })

    it("recognize the repeat of a list with its own id, also if its caller can't read", async () => {
      const [stream] = await create()
      const [user] = await userWith({ rights: ['append'], streams: stream.name })
      const list = '[{"json":1,"headers":{"catenary-id":"a"}},{"json":2}]'
      const first = await user.post(`records/${stream.name}`, list)
      const { status, offset, headers } = await user.post(`records/${stream.name}`, list)

      expect([status, offset, headers['catenary-repeated']]).to.deep.equal([204, first.offset, 'true'])
    })

    it('refuse an unknown host name for a key that only has the grants to everyone', async () => {
      const [stream, path] = await create()
      await operator.access.grant({ subject: '*', rights: ['read'], streams: stream.name })
      const [stranger] = await userWith()
      const [known] = await userWith({ rights: ['read'], streams: 'other' })
      const host = { host: 'evil.example' }
      const answers = [await stranger.get(path, host), await known.get(path, host), await stranger.get(path)]
      await operator.access.revoke({ subject: '*', rights: ['read'], streams: stream.name })

      expect(answers.map(({ status }) => status)).to.deep.equal([421, 200, 200])
    })

    it("don't let one address take all memory with keys that only have the grants to everyone", async () => {
      const [stream, path] = await create()
      await operator.access.grant({ subject: '*', rights: ['append'], streams: stream.name })
      const [known] = await userWith({ rights: ['append'], streams: stream.name })
      const unfinished = []
      for (let count = 0; count < 140; count++) {
        const [stranger] = await userWith()
        unfinished.push(stranger.post(path, '1', { 'content-length': RESERVED_BYTES_PER_PEER }))
      }
      await cluster.sleep(1_000)
      const { status } = await known.post(path, '1')
      await operator.access.revoke({ subject: '*', streams: stream.name })
      await Promise.allSettled(unfinished)

      expect(status).to.equal(204)
    })

    it('answer each wrong login before a proxy gives up, however many wait', async () => {
      const stranger = HttpClient.of(cluster, 1)
      const beganMs = cluster.now()
      const answers = await Promise.all(
        Array.from({ length: 70 }, async () => await stranger.get('stream/orders-1', basic('ada', 'wrong')))
      )

      expect(new Set(answers.map(({ status }) => status))).to.deep.equal(new Set([401, 429]))
      expect(cluster.now() - beganMs).to.be.closeTo(WAIT_MS, 500)
    })

    it('return fewer records than the limit if the quota would need too long for them', async () => {
      const [stream, path] = await create()
      await appendLarge(stream, 15)
      const [user] = await userWith({ rights: ['read'], streams: stream.name, quota: { bytesPerSecond: 20_000 } })
      const { status, text, offset, headers } = await user.get(`${path}?limit=12`)

      expect([status, JSON.parse(text), headers['stream-up-to-date']])
        .to.deep.equal([200, Array.from({ length: 11 }, (_, at) => at), undefined])
      expect(JSON.parse(await textOf(`${path}?offset=${offset}`))).to.deep.equal([11, 12, 13, 14])
    })

    it('count the records of a read with a limit once, even if its client leaves', async () => {
      const [stream, path] = await create()
      await appendLarge(stream, 35)
      const [user] = await userWith({ rights: ['read'], streams: stream.name, quota: { bytesPerSecond: 200_000 } })
      const beganMs = cluster.now()
      const response = await user.open('GET', `${path}?limit=34`)
      response.destroy()
      await cluster.sleep(1_000)
      succeeded(await user.get(`${path}?limit=1`))

      // The quota allows one second's bytes in advance.
      expect(cluster.now() - beganMs).to.be.closeTo(16_000, 500)
    })

    it('send no record of an erased key that a compaction has removed while they waited for a quota', async () => {
      const [stream, path] = await create({ compact: true })
      for (let count = 0; count < 24; count++) {
        await stream.append({ key: 'ada', value: `${count}`.padEnd(100_000) })
      }
      const [user] = await userWith({ rights: ['read'], streams: stream.name, quota: { bytesPerSecond: 10_000 } })
      const events = await user.events(`${path}?offset=-1&live=sse`)
      const { id } = (await nextData(events))!
      await stream.compact()
      await stream.eraseKey('ada', { delayMs: 0 })

      expect((await nextData(events))?.id).to.equal(undefined)
      expect((await http.get(`${path}?offset=${id}`)).status).to.equal(200)
    })

    it('deliver all other records during a steady flow of erasures', async () => {
      const [stream, path] = await create()
      await appendLarge(stream, 40)
      const [user] = await userWith({ rights: ['read'], streams: stream.name, quota: { bytesPerSecond: 200_000 } })
      const loading = user.get(path)
      for (let height = 0; height < 10; height++) {
        await cluster.sleep(2_000)
        await stream.erase([height], { delayMs: 0 })
      }

      expect(JSON.parse((await loading).text)).to.deep.equal(Array.from({ length: 40 }, (_, at) => at))
    })

    it('keep an erasure from being done while they hold its records, for at most ten seconds', async () => {
      const [stream, path] = await create()
      await appendLarge(stream, 24)
      const [user] = await userWith({ rights: ['read'], streams: stream.name, quota: { bytesPerSecond: 10_000 } })
      const events = await user.events(`${path}?offset=-1&live=sse`)
      await nextData(events)
      await stream.erase([0], { delayMs: 0 })
      const isListed = async (): Promise<boolean> =>
        JSON.stringify(await stream.erasures.report()).includes('a response over HTTP')
      await cluster.sleep(8_000)
      expect(await isListed()).to.equal(true)
      await cluster.sleep(3_000)

      expect([await isListed(), await nextData(events)]).to.deep.equal([false, undefined])
    })

    it('count a rate for everyone once, whether or not their node is the master', async () => {
      const [stream, path] = await create()
      const grant = { subject: '*', streams: stream.name }
      await operator.access.grant({ ...grant, rights: ['append'], quota: { bytesPerSecond: 10_000 } })
      const seconds = []
      for (const node of [0, 1, 2]) {
        const beganMs = cluster.now()
        for (let count = 0; count < 3; count++) {
          succeeded(await HttpClient.of(cluster, node).post(path, `"${'x'.repeat(50_000)}"`))
        }
        seconds.push(Math.round((cluster.now() - beganMs) / 1000))
      }
      await operator.access.revoke(grant)

      expect(seconds).to.deep.equal([9, 9, 9])
    })

    it('name the grant that the nodes lack, and create nothing without it', async () => {
      const { status, text } = await http.put('stream/ungranted', '1')

      expect([status, text.includes('catenary grant @nodes append ungranted')]).to.deep.equal([403, true])
      expect((await http.get('stream/ungranted')).status).to.equal(404)
    })

    it('wait for a quota, and get 429 if that would take too long', async () => {
      const [stream, path] = await create()
      const [user] = await userWith({
        rights: ['append', 'read'],
        streams: stream.name,
        quota: { bytesPerSecond: 10_000 }
      })
      const text = (bytes: number): string => `"${'x'.repeat(bytes)}"`
      const beganMs = cluster.now()
      const answers = await Promise.all([1, 2, 3].map(async () => await user.post(path, text(50_000))))
      expect(answers.map(({ status }) => status)).to.deep.equal([204, 204, 204])
      expect(cluster.now() - beganMs).to.be.closeTo(9_000, 1_000)
      await user.post(path, text(900_000))
      const refused = await user.post(path, '1')
      const first = await user.get(path)

      expect([problemIn(refused), Number(refused.headers['retry-after'])]).to.deep.equal(['429 QuotaError', 90])
      expect([first.status, (await user.get(path)).status, (await http.get(path)).status]).to.deep.equal([
        200,
        429,
        200
      ])
    })
  })

  describe('and their connections', () => {
    async function msUntilClosed (socket: Socket): Promise<number> {
      const beganMs = cluster.now()
      await new Promise(resolve => socket.on('error', () => {}).once('close', resolve).resume())

      return cluster.now() - beganMs
    }

    it('are closed if their headers or their bodies take too long', async () => {
      await operator.access.grant({ subject: '*', rights: ['append'], streams: 'orders-public' })
      await operator.createStream('orders-public', { content: 'bytes' })
      const [slowHeaders, slowBody] = [await http.connect(), await http.connect()]
      slowHeaders.write('GET /v1/openapi.json HTTP/1.1\r\n')
      slowBody.write('POST /v1/stream/orders-public HTTP/1.1\r\nHost: localhost\r\nContent-Length: 9\r\n\r\n1')
      const [headersMs, bodyMs] = await Promise.all([slowHeaders, slowBody].map(msUntilClosed))
      await operator.access.revoke({ subject: '*', streams: 'orders-public' })

      expect(headersMs).to.be.closeTo(IDLE_MS, 100)
      expect(bodyMs).to.be.closeTo(BODY_MS, 100)
    })

    it('answer requests that are sent ahead in their order, up to a limit', async () => {
      const statusesOf = async (count: number): Promise<number> => {
        const socket = await http.connect()
        const request = 'GET /v1/stream/none HTTP/1.1\r\nHost: localhost\r\n'
        socket.write(`${`${request}\r\n`.repeat(count - 1)}${request}Connection: close\r\n\r\n`)
        return (await buffer(socket).catch(() => '')).toString().split('HTTP/1.1 401').length - 1
      }

      expect([await statusesOf(PIPELINED_MAX + 1), await statusesOf(PIPELINED_MAX + 2)]).to.deep.equal([
        PIPELINED_MAX + 1,
        0
      ])
    })

    it('of strangers displace each other, but no client with a permission', async () => {
      const [stream, path] = await create()
      const events = await http.events(`${path}?offset=-1&live=sse`)
      const strangers: Socket[] = []
      while (strangers.length <= HTTP_STRANGERS_MAX) {
        strangers.push((await http.connect()).on('error', () => {}))
      }
      await once(strangers[0]!, 'error')
      await stream.append({ value: '1' })

      expect([(await nextData(events))?.data, strangers.filter(({ destroyed }) => destroyed).length]).to.deep.equal([
        '[1]',
        1
      ])
      strangers.forEach(socket => socket.destroy())
      await events.return()
    })
  })
})

describe('offsets after a recovery', () => {
  it('are refused if their readers have skipped a record that only a lost one had replaced', async () => {
    const location = '/virtual/http'
    let cluster = await VirtualCluster.start(1, { http: true })
    const store = cluster.world.bucket.newMemory()
    const unmount = mountStore(location, store)
    try {
      const old = await cluster.operator()
      const prices = await old.createStream('prices', { compact: true })
      await prices.append(['a', 'b', 'c'].map(key => ({ key, value: `"${key}"` })))
      await backup(old, location)
      await prices.append({ key: 'a', value: '"lost"' })
      await prices.compact()
      const first = await HttpClient.of(cluster, 0).get('stream/prices?limit=1')
      const atCut = await HttpClient.of(cluster, 0).get('stream/prices?limit=2')
      cluster = await cluster.replace(store, { http: true })
      const client = await cluster.operator()
      await restore(client, location)
      const http = HttpClient.of(cluster, 0)

      expect([first.text, (await http.get(`stream/prices?offset=${first.offset}`)).status]).to.deep.equal([
        '["b"]',
        410
      ])
      const events = await http.events('stream/prices?offset=now&live=sse')
      await cluster.sleep(100)
      expect((await http.get(`stream/prices?offset=${atCut.offset}&live=long-poll`)).status).to.equal(410)
      await events.next()
      await events.return()
      await (await client.openStream('prices')).compact()
      const { offset } = await http.get('stream/prices?limit=1')
      expect((await http.get(`stream/prices?offset=${offset}`)).text).to.equal('["b","c"]')
    } finally {
      unmount()
      await cluster.stop()
    }
  })

  it('are refused in reads and in If-Match if they follow a lost record, and otherwise stay valid', async () => {
    const cluster = await VirtualCluster.start(4, { http: true })
    try {
      const client = await cluster.operator()
      const orders = await client.createStream('orders', { content: 'records', replication: 1 })
      const dead = (await orders.info()).master!.peerId
      const http = HttpClient.of(cluster, (cluster.indexOf(dead) + 1) % 4)
      const before = await http.get('stream/orders')
      const lost = await http.post('stream/orders', '"lost"')
      cluster.killNode(cluster.indexOf(dead))
      await client.cluster.remove(dead, { force: true, acceptLoss: true })
      await client.recoverStream('orders', { acceptLoss: true })
      const stale = await http.post('stream/orders', '"stale"', { 'if-match': lost.offset })
      expect([stale.status, stale.offset]).to.deep.equal([412, before.offset])
      succeeded(await http.post('stream/orders', '["new","newer"]', { 'if-match': before.offset }))

      expect(problemIn(await http.get(`stream/orders?offset=${lost.offset}`))).to.equal('410 LostRecordsError')
      expect(problemIn(await http.get('stream/orders?from=1'))).to.equal('410 LostRecordsError')
      expect((await http.get(`stream/orders?offset=${before.offset}`)).text).to.equal('["new","newer"]')
    } finally {
      await cluster.stop()
    }
  })

  it('stay valid while another reader still waits after a lost record', async () => {
    const cluster = await VirtualCluster.start(4, { http: true })
    try {
      const client = await cluster.operator()
      const orders = await client.createStream('orders', { content: 'records', replication: 1 })
      const dead = (await orders.info()).master!.peerId
      const http = HttpClient.of(cluster, (cluster.indexOf(dead) + 1) % 4)
      await http.post('stream/orders', '"lost"')
      const events = await http.events('stream/orders?offset=-1&live=sse')
      await nextData(events)
      await cluster.sleep(100)
      cluster.killNode(cluster.indexOf(dead))
      await client.cluster.remove(dead, { force: true, acceptLoss: true })
      await client.recoverStream('orders', { acceptLoss: true })
      const { offset } = await http.get('stream/orders?offset=-1&live=long-poll')
      succeeded(await http.post('stream/orders', '"new"'))

      expect([await nextData(events), (await http.get(`stream/orders?offset=${offset}`)).text])
        .to.deep.equal([undefined, '["new"]'])
    } finally {
      await cluster.stop()
    }
  })

  it('are refused if their readers were already waiting for the next record', async () => {
    const cluster = await VirtualCluster.start(4, { http: true })
    try {
      const client = await cluster.operator()
      const orders = await client.createStream('orders', { content: 'records', replication: 1 })
      const dead = (await orders.info()).master!.peerId
      const http = HttpClient.of(cluster, (cluster.indexOf(dead) + 1) % 4)
      await http.post('stream/orders', '"lost"')
      const events = await http.events('stream/orders?offset=-1&live=sse')
      const { id } = (await nextData(events))!
      await cluster.sleep(100)
      cluster.killNode(cluster.indexOf(dead))
      await client.cluster.remove(dead, { force: true, acceptLoss: true })
      await client.recoverStream('orders', { acceptLoss: true })
      const polling = http.get(`stream/orders?offset=${id}&live=long-poll`)
      succeeded(await http.post('stream/orders', '"new"'))

      expect([(await nextData(events))?.data, (await polling).status]).to.deep.equal([undefined, 410])
    } finally {
      await cluster.stop()
    }
  })
})
