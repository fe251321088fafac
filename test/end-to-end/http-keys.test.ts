import { expect } from 'chai'
import { backup, restore } from '../../src/features/backup/index.js'
import { LONG_POLL_MS } from '../../src/features/http-api/read/long-poll.js'
import { signerOf } from '../../src/transport/keys.js'
import { failureOf } from '../cluster/eventually.js'
import { collect } from '../cluster/keyed-records.js'
import { mountStore } from '../cluster/memory-directory.js'
import { VirtualCluster } from '../cluster/virtual-cluster.js'
import { envelopesIn, HttpClient, nextData, problemIn, succeeded } from '../features/http-api/http-client.js'
import { erasedInCluster } from '../cluster/erasure-reports.js'
import type { Client, GrantOptions, Stream, StreamSettings } from '../../src/api/surface.js'
import type { Answer, RequestHeaders, ServerEvent } from '../features/http-api/http-client.js'

const CLOSE = { 'stream-closed': 'true' }
const TEXT = { 'content-type': 'text/plain' }
const INDEXED = { indexedHeaders: ['catenary-producer'] }

function producer (seq: number, epoch = 0, id = 'model'): RequestHeaders {
  return { 'producer-id': id, 'producer-epoch': epoch, 'producer-seq': seq }
}

function withId (id: string): RequestHeaders {
  return { 'idempotency-key': id }
}

function range (count: number): number[] {
  return Array.from({ length: count }, (_, index) => index)
}

function statusesOf (answers: readonly Answer[]): number[] {
  return answers.map(({ status }) => status)
}

/** Returns the values of all events, once the response has ended. */
async function valuesUntilEnd (events: AsyncGenerator<ServerEvent, void>): Promise<unknown[]> {
  return (await collect(events)).flatMap(({ event, data }) => event === 'data' ? JSON.parse(data) as unknown[] : [])
}

describe('a key at a path of its own', () => {
  let cluster: VirtualCluster
  let operator: Client
  let nodes: [HttpClient, HttpClient, HttpClient]
  let http: HttpClient
  let streams = 0

  before(async () => {
    cluster = await VirtualCluster.start(3, { http: true, closed: true })
    operator = await cluster.operator()
    nodes = [0, 1, 2].map(index => HttpClient.of(cluster, index, signerOf(cluster.operatorKey))) as typeof nodes
    http = nodes[0]
    await operator.access.grant({ subject: '@nodes', rights: ['append'], streams: 'chats-*' })
  })
  after(async () => {
    await cluster.stop()
  })

  /** Returns a new stream, and the path of its key `ada`. */
  async function create (settings: StreamSettings = INDEXED): Promise<[Stream, string]> {
    const name = `chats-${++streams}`

    return [await operator.createStream(name, settings), `stream/${name}/ada`]
  }
  async function userWith (grant: Omit<GrantOptions, 'subject'>): Promise<HttpClient> {
    const key = signerOf(cluster.newKey())
    await operator.access.grant({ subject: key.peerId, ...grant })

    return HttpClient.of(cluster, 1, key)
  }
  async function textOf (path: string): Promise<string> {
    return succeeded(await nodes[2].get(path)).text
  }

  it('is created once by racing PUTs, which also create its stream', async () => {
    const path = 'stream/chats-new/2030/a%2Fb'
    const answers = await Promise.all(range(9).map(async at => await nodes[at % 3]!.put(path, `[${at},${at}]`)))
    const winner = answers.findIndex(({ status }) => status === 201)
    const stream = await operator.openStream('chats-new')

    expect(answers.map(({ status, headers }) => [status, headers['catenary-written']]))
      .to.deep.equal(range(9).map(at => at === winner ? [201, undefined] : [200, 'false']))
    expect((await collect(stream.stream())).map(block => [block.key(), block.json()]))
      .to.deep.equal([['2030/a/b', winner], ['2030/a/b', winner]])
    expect(stream.settings).to.deep.include({ keyIndex: true, ...INDEXED })
  })

  it('has only its own records, also if it looks like the number of a partition', async () => {
    const [stream] = await create({ keyIndex: true, partitions: 4 })
    for (const key of range(4)) {
      succeeded(await http.put(`stream/${stream.name}/${key}`, `${key}`))
      succeeded(await nodes[1].post(`stream/${stream.name}/${key}`, `[${key},null]`))
    }

    expect(await Promise.all(range(4).map(async key => await textOf(`stream/${stream.name}/${key}`))))
      .to.deep.equal(range(4).map(key => `[${key},${key},null]`))
  })

  it('hides the records that only have a state, and keeps its offset across them', async () => {
    const [stream, path] = await create()
    await http.put(path, undefined, TEXT)
    const written = await http.post(path, 'null', TEXT)
    const closed = await nodes[1].post(path, undefined, CLOSE)
    const whole = envelopesIn(await http.get(`records/${stream.name}/ada`))

    expect([await textOf(path), closed.offset, whole.map(({ height }) => height)])
      .to.deep.equal(['null', written.offset, [1]])
    expect([await textOf(`stream/${stream.name}`), (await stream.poll()).length]).to.deep.equal(['[null]', 3])
  })

  it('takes whole records with their headers', async () => {
    const [stream, path] = await create()
    await http.put(`records/${stream.name}/ada`, '[{"json":1,"headers":{"role":"user"}},{"key":"ada","json":2}]')
    await http.post(`${path}?header=role=model`, '3')
    const records = envelopesIn(await http.get(`records/${stream.name}/ada`))

    expect(records.map(({ key, json, headers }) => [key, json, Object.fromEntries(headers).role]))
      .to.deep.equal([['ada', 1, 'user'], ['ada', 2, undefined], ['ada', 3, 'model']])
  })

  it('refuses bad input with its status, and writes nothing', async () => {
    const [stream, path] = await create({ ...INDEXED, retention: { ageMs: 3_600_000 }, batchBytesMax: 4096 })
    const [, plain] = await create({})
    const [, compacted] = await create({ compact: true })
    const [, signed] = await create({ keyIndex: true, requireSignatures: true })
    const records = `records/${stream.name}/ada`
    const other = `stream/${stream.name}/bob`
    const { offset } = await http.put(path, '1')
    const refusals: Array<[expected: number, Promise<Answer>]> = [
      [400, http.put(`stream/${stream.name}/${'k'.repeat(1025)}`)],
      [400, http.put(`stream/${stream.name}/`)],
      [400, http.put(`stream/${stream.name}%2F0/bob`)],
      [400, http.put(other, '1', { 'stream-ttl': '1.5' })],
      [400, http.put(other, '1', { 'stream-ttl': 3_601 })],
      [400, http.put(other, '1', { 'stream-expires-at': '1' })],
      [400, http.put(other, '1', { 'stream-forked-from': `/v1/${path}` })],
      [400, http.put(other, '1', { 'if-none-match': '*' })],
      [400, http.put(other, '1', producer(0))],
      [400, http.put('stream/chats-never/ada', '{')],
      [400, http.post(path)],
      [400, http.post(path, '[]')],
      [400, http.post(path, '1', { 'stream-ttl': 60 })],
      [400, http.post(path, '1', { 'stream-seq': 's'.repeat(257) })],
      [400, http.post(path, '1', { ...producer(0), ...withId('a') })],
      [400, http.post(`${path}?key=bob`, '1')],
      [400, http.post(`${path}?header=catenary-state=z`, '1')],
      [400, http.post(`${path}?header=catenary-producer=a`, '1')],
      [400, http.post(records, '{"key":"bob","json":1}')],
      [400, http.post(records, '{"tombstone":true}')],
      [400, http.post(records, '{"json":1,"headers":{"catenary-id":"a"}}')],
      [400, http.send('DELETE', `${path}?offset=${offset}`)],
      [400, http.send('DELETE', path, undefined, { 'if-match': offset })],
      [400, http.get(`${path}?last=1`)],
      [400, http.get(`${path}?offset=1`)],
      [404, http.post(other, '1')],
      [404, http.send('DELETE', other)],
      [404, http.get(other)],
      [409, http.post(path, '1', TEXT)],
      [409, http.put(path, undefined, { 'stream-ttl': 60 })],
      [409, http.put(path, undefined, CLOSE)],
      [409, http.put(plain)],
      [409, http.put(compacted)],
      [409, http.put(signed)],
      [410, http.get(`${path}?offset=${offset.replace('1_', '2_')}`)],
      [410, http.get(`${path}?offset=${offset.replace('_k0', '')}`)],
      [410, http.get(`stream/${stream.name}?offset=${offset}`)],
      [413, http.post(path, JSON.stringify(range(400)))],
      // This value only fits without the state.
      [413, http.post(path, `"${'x'.repeat(3_800)}"`, { 'stream-seq': 's'.repeat(256) })]
    ]
    const answers = await Promise.all(refusals.map(async ([, answer]) => await answer))

    expect(statusesOf(answers)).to.deep.equal(refusals.map(([status]) => status))
    expect([(await stream.poll()).length, (await http.get('stream/chats-never')).status]).to.deep.equal([1, 404])
  })

  it('is refused after another writer has appended to it, until a tombstone deletes it', async () => {
    const [stream, path] = await create()
    await http.put(path, '1')
    const events = await nodes[1].events(`${path}?offset=-1&live=sse`)
    for (const state of [undefined, 'c=9&a=9', 'c=0&a=0&t=%0A', Uint8Array.of(255)]) {
      await stream.append({ key: 'ada', value: '2', headers: state == null ? {} : { 'catenary-state': state } })
      expect(statusesOf([await http.post(path, '3'), await http.get(path)])).to.deep.equal([409, 409])
    }
    expect([await valuesUntilEnd(events), await textOf(`stream/${stream.name}?key=ada`)])
      .to.deep.equal([[1], '[1,2,2,2,2]'])
    await stream.append({ key: 'ada', value: null })

    expect([(await http.put(path, '4')).status, await textOf(path)]).to.deep.equal([201, '[4]'])
  })

  it('begins afresh after a DELETE, which ends its readers', async () => {
    const [, path] = await create()
    await http.put(path)
    const old = await http.post(path, '"old"', { ...producer(0), 'stream-seq': '9' })
    const events = await nodes[1].events(`${path}?offset=-1&live=sse`)
    const poll = nodes[1].get(`${path}?offset=${old.offset}&live=long-poll`)
    await cluster.sleep(500)
    succeeded(await nodes[1].send('DELETE', path))
    expect([await valuesUntilEnd(events), (await poll).status]).to.deep.equal([['old'], 404])
    const { offset } = await nodes[2].put(path)
    const again = await http.post(path, '"new"', { ...producer(0), 'stream-seq': '1' })
    const beforeCreation = offset.replace(/^\d+/, '0'.repeat(16))

    expect([again.status, await textOf(path)]).to.deep.equal([200, '["new"]'])
    expect(
      statusesOf([await http.get(`${path}?offset=${old.offset}`), await http.get(`${path}?offset=${beforeCreation}`)])
    )
      .to.deep.equal([410, 410])
  })

  it('checks Stream-Seq and If-Match at every node, also within requests that are appended together', async () => {
    const [, path] = await create()
    await http.put(path)
    const numbered = await Promise.all(
      range(6).map(async at => await nodes[at % 2]!.post(path, '1', { 'stream-seq': 'b' }))
    )
    const { offset } = await nodes[2].get(path)
    const matching = await Promise.all(
      range(6).map(async at => await nodes[at % 2]!.post(path, '2', { 'if-match': offset }))
    )
    const late = await nodes[2].post(path, '3', { 'stream-seq': 'a' })

    expect(statusesOf(numbered).sort()).to.deep.equal([204, 409, 409, 409, 409, 409])
    expect(statusesOf(matching).sort()).to.deep.equal([204, 412, 412, 412, 412, 412])
    expect([late.status, await textOf(path), new Set(matching.map(answer => answer.offset)).size])
      .to.deep.equal([409, '[1,2]', 1])
  })

  it('appends the requests that wait at one node together, and gives each its own offset', async () => {
    const [stream, path] = await create()
    await http.put(path)
    const answers = await Promise.all(range(20).map(async at => await http.post(path, `[${at},${at}]`)))
    const blocks = (await collect(stream.stream())).slice(1)

    expect(new Set(blocks.map(({ timestamp }) => timestamp)).size).to.be.below(6)
    expect(answers.map(({ offset, headers }) => [parseInt(offset, 10), headers['catenary-token']])).to.deep.equal(
      range(20).map(at => blocks.findLast(block => block.json() === at)!).map(last => [last.height + 1, last.token])
    )
  })

  it('lets another node close it while one node writes without a pause, and takes nothing afterwards', async () => {
    const [stream, path] = await create()
    const master = cluster.indexOf((await stream.info()).master!.peerId)
    await http.put(path)
    const writers = range(16).map(async number => {
      await cluster.sleep(number)
      let written = 0
      while (written < 100 && (await nodes[master]!.post(path, '1')).status === 204) {
        written++
      }
      return written
    })
    await cluster.sleep(50)
    succeeded(await nodes[(master + 1) % 3]!.post(path, '"last"', CLOSE))
    const counts = await Promise.all(writers)

    expect(Math.max(...counts)).to.be.below(50)
    expect(JSON.parse(await textOf(path))).to.deep.equal([
      ...counts.flatMap(count => Array<number>(count).fill(1)),
      'last'
    ])
  })

  it('lets six producers at three nodes take turns', async () => {
    const [, path] = await create()
    await http.put(path)
    await Promise.all(
      range(6).map(async id => {
        for (const seq of range(30)) {
          expect((await nodes[id % 3]!.post(path, `[[${id},${seq}]]`, producer(seq, 0, `${id}`))).status).to.equal(200)
        }
      })
    )
    const values = JSON.parse(await textOf(path)) as Array<[number, number]>

    for (const id of range(6)) {
      expect(values.filter(([writer]) => writer === id).map(([, seq]) => seq)).to.deep.equal(range(30))
      expect(values.slice(0, 90).filter(([writer]) => writer === id).length).to.be.above(4)
    }
  })

  for (const [label, settings] of Object.entries({ with: INDEXED, without: { keyIndex: true } })) {
    it(`continues a producer at any node after a change of master, ${label} an index of producers`, async () => {
      const [stream, path] = await create(settings)
      await http.put(path)
      for (const seq of range(3)) {
        succeeded(await nodes[seq]!.post(path, `${seq}`, producer(seq, 7)))
      }
      await http.post(path, JSON.stringify(Array(600).fill('other')))
      const master = cluster.indexOf((await stream.info()).master!.peerId)
      cluster.killNode(master)
      const answers = []
      for (const [seq, epoch] of [[1, 7], [4, 7], [3, 7], [0, 6], [1, 8], [0, 8], [4, 7]] as const) {
        const { status, headers } = await nodes[(master + 1 + seq % 2) % 3]!.post(path, `${seq}`, producer(seq, epoch))
        answers.push(`${status} ${String(headers['producer-seq'] ?? headers['producer-expected-seq'] ?? '')}`.trim())
      }
      await cluster.startNode(master)

      expect(answers).to.deep.equal(['204 2', '409 3', '200 3', '403', '400', '200 0', '403'])
      expect((JSON.parse(await textOf(path)) as unknown[]).filter(value => value !== 'other'))
        .to.deep.equal([0, 1, 2, 3, 0])
    })
  }

  it('recognizes an Idempotency-Key before any refusal, and only for this key', async () => {
    const [stream, path] = await create()
    const other = `stream/${stream.name}/bob`
    await http.put(path)
    await http.put(other)
    const first = await http.post(path, '[1,2]', { ...withId('a'), 'stream-seq': '1' })
    const closing = await http.post(path, '3', { ...withId('b'), ...CLOSE })
    const repeats = [
      await nodes[1].post(path, '[1,2]', { ...withId('a'), 'stream-seq': '1' }),
      await nodes[1].post(path, '3', { ...withId('b'), ...CLOSE })
    ]
    const summaryOf = ({ status, offset, headers }: Answer): unknown => [
      status,
      offset,
      headers['catenary-token'],
      headers['stream-closed']
    ]
    const others = [
      await http.post(path, '[1,0]', withId('a')),
      await http.post(path, '4', withId('c')),
      await http.post(other, '5', withId('a')),
      await http.post(other, '5', withId('a'))
    ]

    expect(repeats.map(summaryOf)).to.deep.equal([first, closing].map(summaryOf))
    expect(others.map(({ status, headers }) => [status, headers['catenary-repeated']]))
      .to.deep.equal([[422, undefined], [409, undefined], [204, undefined], [204, 'true']])
    expect([await textOf(path), await textOf(other)]).to.deep.equal(['[1,2,3]', '[5]'])
  })

  it('refuses an Idempotency-Key that a request with the same values and another effect has used', async () => {
    const [, path] = await create()
    const answers = [
      await http.put(path, undefined, withId('a')),
      await http.post(path, undefined, { ...withId('a'), ...CLOSE }),
      await http.post(path, 'null', withId('a')),
      await http.put(path, undefined, { ...withId('a'), 'stream-ttl': 60 }),
      await http.post(path, '1', withId('b')),
      await http.post(path, '1', { ...withId('b'), ...CLOSE }),
      await http.post(path, '1', { ...withId('b'), 'stream-seq': '1' }),
      await http.post(path, '1', { ...withId('b'), ...TEXT }),
      await http.post(path, '1', withId('b'))
    ]

    expect([statusesOf(answers), await textOf(path)])
      .to.deep.equal([[201, 422, 422, 422, 204, 422, 422, 422, 204], '[1]'])
  })

  it("doesn't let the repeat of a DELETE with an Idempotency-Key delete its successor", async () => {
    const [, path] = await create()
    await http.put(path, '1')
    await http.send('DELETE', path, undefined, withId('a'))
    await http.put(path, '2')

    expect([(await http.send('DELETE', path, undefined, withId('a'))).status, await textOf(path)])
      .to.deep.equal([204, '[2]'])
  })

  describe('with an expiry', () => {
    const TTL = { 'stream-ttl': 80 }

    it('lives for its TTL after each read or write, but not after a HEAD', async () => {
      const [, path] = await create()
      await http.put(path, '1', TTL)
      const statuses = []
      for (const method of ['GET', 'POST', 'GET', 'HEAD', 'HEAD']) {
        await cluster.sleep(79_000)
        statuses.push((await nodes[1].send(method, path, method === 'POST' ? '2' : undefined)).status)
      }

      expect([...statuses, (await http.post(path, '3')).status]).to.deep.equal([200, 204, 200, 200, 404, 404])
      expect([(await http.put(path, '4')).status, await textOf(path)]).to.deep.equal([201, '[4]'])
    })

    it('is renewed by few records, also for an open response of a client that may only read', async () => {
      const [stream, path] = await create()
      const reader = await userWith({ rights: ['read'], streams: stream.name })
      await http.put(path, undefined, TTL)
      for (let count = 0; count < 5; count++) {
        await reader.get(path)
      }
      const values = valuesUntilEnd(await reader.events(`${path}?offset=-1&live=sse`))
      await cluster.sleep(130_000)
      succeeded(await http.post(path, '1', CLOSE))

      expect([await values, (await stream.poll()).length]).to.deep.equal([[1], 5])
    })

    it('ends its readers at the time in Stream-Expires-At', async () => {
      const [, path] = await create()
      const endMs = cluster.now() + 20_000
      await http.put(path, '1', { 'stream-expires-at': new Date(endMs).toISOString() })

      expect(await valuesUntilEnd(await nodes[1].events(`${path}?offset=-1&live=sse`))).to.deep.equal([1])
      expect(cluster.now()).to.be.closeTo(endMs, 500)
    })

    it('stays deleted at all nodes after a DELETE at a node for which it has already expired', async () => {
      const [, path] = await create()
      const { wall } = cluster.world.machines[1]!
      await http.put(path, '1', TTL)
      await cluster.sleep(88_000)
      wall.offsetMicros = 3_000_000
      const deleted = await nodes[1].send('DELETE', path)
      wall.offsetMicros = 0

      expect(statusesOf([deleted, await http.get(path), await http.post(path, '2')])).to.deep.equal([404, 404, 404])
    })

    it('can still be read in a locked stream, whose live readers end', async () => {
      const [stream, path] = await create()
      await http.put(path, '1', TTL)
      await stream.lock()
      await cluster.sleep(20_000)

      expect(await valuesUntilEnd(await http.events(`${path}?offset=-1&live=sse`))).to.deep.equal([1])
      expect(problemIn(await http.post(path, '2'))).to.equal('409 StreamLockedError')
    })
  })

  describe('that is read', () => {
    it('sends a long history in pages, and up to a limit', async () => {
      const [, path] = await create()
      await http.put(path)
      for (const at of range(25)) {
        await http.post(path, `${at}`.padEnd(100_000))
      }
      await http.post(path, undefined, CLOSE)
      const all = await http.get(path)
      const first = await http.get(`${path}?limit=15`)
      const rest = await http.get(`${path}?offset=${first.offset}`)

      expect([JSON.parse(all.text), all.headers.etag]).to.deep.equal([range(25), undefined])
      expect(
        [first, rest].map(({ text, headers }) => [(JSON.parse(text) as number[]).length, headers['stream-closed']])
      )
        .to.deep.equal([[15, undefined], [10, 'true']])
      expect(await valuesUntilEnd(await http.events(`${path}?offset=-1&live=sse`))).to.deep.equal(range(25))
    })

    it('gives each live reader its own values once, across new segments and a change of master', async () => {
      const [stream] = await create({ ...INDEXED, segmentBytes: 64 * 1024 })
      const master = cluster.indexOf((await stream.info()).master!.peerId)
      const writer = nodes[(master + 1) % 3]!
      const reader = nodes[(master + 2) % 3]!
      const reads = await Promise.all(
        range(4).map(async key => {
          const path = `stream/${stream.name}/${key}`
          await writer.put(path)
          const values = valuesUntilEnd(await reader.events(`${path}?offset=-1&live=sse`))
          for (const at of range(12)) {
            succeeded(await writer.post(path, `${100 * key + at}`.padEnd(3_000), at === 11 ? CLOSE : {}))
            if (key === 0 && at === 5) {
              cluster.killNode(master)
            }
          }
          return await values
        })
      )
      await cluster.startNode(master)

      expect(reads).to.deep.equal(range(4).map(key => range(12).map(at => 100 * key + at)))
    })

    it("doesn't end a long poll for the records of other keys", async () => {
      const [stream, path] = await create()
      const { offset } = await http.put(path)
      const beganMs = cluster.now()
      const poll = http.get(`${path}?offset=${offset}&live=long-poll`)
      await cluster.sleep(500)
      await http.put(`stream/${stream.name}/bob`, '1')

      expect(await poll).to.include({ status: 204, offset })
      expect(cluster.now() - beganMs).to.be.closeTo(LONG_POLL_MS, 500)
    })

    it('only gets 410 if a trim has removed values of its own', async () => {
      const [stream, path] = await create()
      const gone = `stream/${stream.name}/gone`
      const early = await http.put(path, '1')
      const late = await http.post(path, '2')
      const events = await nodes[1].events(`${path}?offset=now&live=sse`)
      await http.put(gone, '1')
      await stream.alter({ segmentBytes: 32 * 1024 * 1024 })
      const { headers } = await http.post(path, '[3,4]')
      await stream.trim({ before: headers['catenary-token'] as string })

      expect([await textOf(path), await textOf(`${path}?offset=${late.offset}`), (await nextData(events))?.data])
        .to.deep.equal(['[3,4]', '[3,4]', '[3,4]'])
      expect(problemIn(await http.get(`${path}?offset=${early.offset}`))).to.equal('410 TrimmedError')
      expect(statusesOf([await http.get(gone), await http.post(gone, '2'), await http.put(gone, '3')]))
        .to.deep.equal([404, 404, 201])
      await events.return()
    })

    it('is gone after an erasure, and no repeat brings it back', async () => {
      const [stream, path] = await create()
      await http.put(path, '"secret"', withId('a'))
      await http.post(path, '"secret"', producer(0))
      const events = await nodes[1].events(`${path}?offset=now&live=sse`)
      await stream.eraseKey('ada', { delayMs: 0 })
      await erasedInCluster(stream)
      const answers = [
        await http.post(path, '"secret"', producer(0)),
        await http.put(path, '"secret"', withId('a')),
        await http.get(path)
      ]

      expect([statusesOf(answers), await valuesUntilEnd(events)]).to.deep.equal([[404, 200, 404], []])
    })
  })

  describe('whose long history is read slowly', () => {
    /** Each value is a page of its own, and takes the reader's quota five seconds. */
    const VALUES = 8
    const VALUE_BYTES = 1_100_000

    async function createLong (headers: RequestHeaders): Promise<[reader: HttpClient, path: string]> {
      const [stream, path] = await create({ ...INDEXED, recordBytesMax: 2 * VALUE_BYTES })
      succeeded(await http.put(path, undefined, { 'content-type': 'application/json', ...headers }))
      for (const at of range(VALUES)) {
        succeeded(await http.post(path, JSON.stringify(`${at}`.padEnd(VALUE_BYTES))))
      }
      const quota = { bytesPerSecond: VALUE_BYTES / 5 }

      return [await userWith({ rights: ['read'], streams: stream.name, quota }), path]
    }

    it('sends no further page after a DELETE, also if its name is used again', async () => {
      const [reader, path] = await createLong({})
      const events = await reader.events(`${path}?offset=-1&live=sse`)
      await nextData(events)
      succeeded(await http.send('DELETE', path))
      succeeded(await http.put(path, '"of someone else"'))

      expect((await valuesUntilEnd(events)).length).to.be.at.most(1)
    })

    it('cuts the response off after its expiry', async () => {
      const [reader, path] = await createLong({ 'stream-expires-at': new Date(cluster.now() + 10_000).toISOString() })

      expect(await failureOf(reader.get(path))).to.include({ code: 'ECONNRESET' })
    })

    it('is kept alive by that read', async () => {
      const [reader, path] = await createLong({ 'stream-ttl': 20 })

      expect((JSON.parse((await reader.get(path)).text) as unknown[]).length).to.equal(VALUES)
      expect((await http.send('HEAD', path)).status).to.equal(200)
    })
  })

  describe('with permissions and quotas', () => {
    it('needs append for every change, read for GET and HEAD, and create only for a new stream', async () => {
      const [stream, path] = await create()
      await http.put(path, '1')
      const statusesWith = async (right: 'read' | 'append'): Promise<number[]> => {
        const user = await userWith({ rights: [right], streams: 'chats-*' })
        return statusesOf([
          await user.get(path),
          await user.send('HEAD', path),
          await user.put(`stream/${stream.name}/bob`),
          await user.post(path, '2', CLOSE),
          await user.send('DELETE', path),
          await user.put('stream/chats-unknown/ada')
        ])
      }

      expect(await statusesWith('read')).to.deep.equal([200, 200, 403, 403, 403, 404])
      expect(await statusesWith('append')).to.deep.equal([403, 403, 201, 204, 204, 404])
    })

    it("doesn't let one user fence the producer of another", async () => {
      const [stream, path] = await create()
      const user = await userWith({ rights: ['append'], streams: stream.name })
      await http.put(path)
      await http.post(path, '1', producer(0))
      await user.post(path, '2', producer(0, 5))

      expect([(await http.post(path, '3', producer(1))).status, await textOf(path)]).to.deep.equal([200, '[1,2,3]'])
    })

    it("doesn't charge one user for the search for the producer of another", async () => {
      const [stream, path] = await create({ keyIndex: true })
      const grant = { rights: ['append'], streams: stream.name } as const
      const user = await userWith({ ...grant, quota: { bytesPerSecond: 5_000 } })
      const other = await userWith(grant)
      await other.put(path, `"${'x'.repeat(900_000)}"`)
      const statuses = new Set<number>()
      // The requests of both users wait together while the first one is appended.
      for (const round of range(8)) {
        const own = range(6).map(async () => await user.post(path, '1'))
        const answers = await Promise.all([...own, other.post(path, '2', producer(0, 0, `${round}`))])
        statusesOf(answers).forEach(status => statuses.add(status))
      }

      expect([...statuses]).to.have.members([200, 204])
    })

    it('counts its values, and the record that a HEAD has to load', async () => {
      const [stream, path] = await create()
      const user = await userWith({
        rights: ['append', 'read'],
        streams: stream.name,
        quota: { bytesPerSecond: 10_000 }
      })
      const answers = [
        await user.put(path, '1'.padEnd(900_000)),
        await user.post(path, '2'),
        await user.send('HEAD', path),
        await user.send('HEAD', path)
      ]

      expect(statusesOf(answers)).to.deep.equal([201, 429, 200, 429])
    })
  })
})

describe('a key at a path of its own, at a node that has just started with a wrong clock', () => {
  const WRONG_MICROS = 30 * 60_000_000
  const TTL = { 'stream-ttl': 600 }
  const path = 'stream/chats/ada'
  let cluster: VirtualCluster
  let http: HttpClient

  beforeEach(async () => {
    cluster = await VirtualCluster.start(3, { http: true })
    http = HttpClient.of(cluster, 2)
    succeeded(await http.put(path, '"first"', TTL))
  })
  afterEach(async () => {
    await cluster.stop()
  })

  async function restartWith (offsetMicros: number): Promise<void> {
    await cluster.stopNode(2)
    cluster.world.machines[2]!.wall.offsetMicros = offsetMicros
    await cluster.startNode(2)
  }

  it("isn't replaced by a PUT before it has expired", async () => {
    await restartWith(WRONG_MICROS)
    const { status } = await http.put(path, '"second"', TTL)

    expect([status, (await HttpClient.of(cluster, 0).get(path)).text]).to.deep.equal([200, '["first"]'])
  })

  it("isn't opened by an expired link", async () => {
    const chats = await (await cluster.operator()).openStream('chats')
    const link = await chats.link('ada', { until: new Date(cluster.now() + 5_000) })
    await cluster.sleep(120_000)
    await restartWith(-WRONG_MICROS)

    expect((await http.get(link.slice('/v1/'.length))).status).to.equal(403)
  })
})

describe('a key at a path of its own, after a restore', () => {
  it('has the state of its restored records, and refuses the offsets of lost ones', async () => {
    const location = '/virtual/keys'
    const path = 'stream/chats/ada'
    let cluster = await VirtualCluster.start(1, { http: true })
    const store = cluster.world.bucket.newMemory()
    const unmount = mountStore(location, store)
    try {
      let http = HttpClient.of(cluster, 0)
      await http.put(path)
      const kept = await http.post(path, '0', producer(0))
      await backup(await cluster.operator(), location)
      const lost = await http.post(path, '"lost"', { ...producer(1), ...CLOSE })
      cluster = await cluster.replace(store, { http: true })
      await restore(await cluster.operator(), location)
      http = HttpClient.of(cluster, 0)
      const answers = [
        await http.get(`${path}?offset=${lost.offset}`),
        await http.post(path, '0', producer(0)),
        await http.post(path, '1', producer(1)),
        await http.get(`${path}?offset=${lost.offset}`)
      ]

      expect(statusesOf(answers)).to.deep.equal([410, 204, 200, 410])
      expect([(await http.get(path)).text, (await http.get(`${path}?offset=${kept.offset}`)).text])
        .to.deep.equal(['[0,1]', '[1]'])
    } finally {
      unmount()
      await cluster.stop()
    }
  })

  it("isn't opened by the link of a lost key of the same name", async () => {
    const location = '/virtual/links'
    let cluster = await VirtualCluster.start(1, { http: true })
    const store = cluster.world.bucket.newMemory()
    const unmount = mountStore(location, store)
    try {
      let http = HttpClient.of(cluster, 0)
      await http.put('stream/chats/kept', '"kept"')
      const operator = await cluster.operator()
      await backup(operator, location)
      await http.put('stream/chats/lost', '"lost"')
      const chats = await operator.openStream('chats')
      const links = [await chats.link('kept'), await chats.link('lost')]
      cluster = await cluster.replace(store, { http: true })
      await restore(await cluster.operator(), location)
      http = HttpClient.of(cluster, 0)
      const answers = [await http.put('stream/chats/lost', '"of someone else"')]
      for (const link of links) {
        answers.push(await http.get(link.slice('/v1/'.length)))
      }

      expect(statusesOf(answers)).to.deep.equal([201, 200, 404])
    } finally {
      unmount()
      await cluster.stop()
    }
  })
})
