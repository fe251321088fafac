/** The links with which a browser reads one key, at a real node. */
import { connect } from 'node:net'
import { generateKeyPair } from '@libp2p/crypto/keys'
import { expect } from 'chai'
import { InvalidArgumentError, RecordNotFoundError } from '../../src/base/errors.js'
import { LINK_MS_MAX, signLink } from '../../src/features/logins/signed-link.js'
import { freePorts } from '../../src/node/start/free-ports.js'
import { signerOf } from '../../src/transport/keys.js'
import { eventually, failureOf } from '../cluster/eventually.js'
import { LocalCluster } from '../cluster/local-cluster.js'
import { basic, HttpClient, nextData, succeeded } from '../features/http-api/http-client.js'
import { makePassword } from '../../src/features/logins/signed-password.js'
import type { Client, LinkOptions, Stream } from '../../src/api/surface.js'
import type { Signer } from '../../src/chain/index.js'
import type { Answer, ServerEvent } from '../features/http-api/http-client.js'

/** Kafka's numbers for an ACL */
const TOPIC = 2
const READ = 3

describe('a link', () => {
  const logged: string[] = []
  /** the signatures of all links, and all errors that the node has answered */
  const signatures: string[] = []
  const errors: string[] = []
  let cluster: LocalCluster
  let metricsPort: number
  let port: number
  let operator: Client
  let signer: Signer
  let chats: Stream
  let writer: HttpClient
  let browser: HttpClient

  before(async () => {
    ;[port, metricsPort] = await freePorts(2) as [number, number]
    cluster = await LocalCluster.start(1, {
      closed: true,
      metrics: `${metricsPort}`,
      httpPorts: [port],
      onLog: line => logged.push(JSON.stringify(line))
    })
    operator = await cluster.operator()
    const privateKey = await generateKeyPair('Ed25519')
    signer = signerOf(privateKey)
    await operator.createStream('chats', { keyIndex: true, partitions: 2 })
    await operator.createStream('team/notes', { keyIndex: true })
    await operator.access.grant({ subject: signer.peerId, rights: ['append', 'read'], streams: '*' })
    await operator.access.grant({ subject: '@nodes', rights: ['append'], streams: '*' })
    chats = await (await cluster.connect(undefined, { privateKey })).openStream('chats')
    const password = await makePassword(signer, (await operator.cluster.catalog()).cluster, Date.now() + 3_600_000)
    writer = new HttpClient(async () => connect(port, '127.0.0.1'), async () => basic(signer.peerId, password))
    browser = new HttpClient(async () => connect(port, '127.0.0.1'))
    for (const path of ['chats/ada', 'chats/bob', 'team%2Fnotes/ada']) {
      succeeded(await writer.put(`stream/${path}`, JSON.stringify(path)))
    }
  })
  after(async () => {
    await cluster?.stop()
  })

  /** Returns a link's path below `/v1/`. */
  async function linkTo (key: string, options?: LinkOptions, stream = chats): Promise<string> {
    const path = await stream.link(key, options)
    signatures.push(path.split('.').at(-1)!)

    return path.slice('/v1/'.length)
  }

  async function send (method: string, path: string, body?: string): Promise<Answer> {
    const answer = await browser.send(method, path, body)
    if (answer.status >= 400) {
      errors.push(answer.text, JSON.stringify(answer.headers))
    }

    return answer
  }

  async function statusOf (path: string, method = 'GET', body?: string): Promise<number> {
    return (await send(method, path, body)).status
  }

  /** Creates a chat, and returns its link, and a live read that has got its first value. */
  async function follow (
    key: string,
    options?: LinkOptions,
    stream = chats
  ): Promise<[link: string, events: AsyncGenerator<ServerEvent, void>]> {
    succeeded(await writer.put(`stream/chats/${key}`, '"first"'))
    const link = await linkTo(key, options, stream)
    const events = await browser.events(`${link}&offset=-1&live=sse`)
    expect(JSON.parse((await nextData(events))!.data)).to.deep.equal(['first'])

    return [link, events]
  }

  it('reads its chat, also as whole records', async () => {
    const link = await linkTo('ada')
    const key = 'a/b c?ü'
    succeeded(await writer.put(`stream/chats/${encodeURIComponent(key)}`, '"later"'))
    const escaped = await linkTo(key)
    const notes = await linkTo('ada', undefined, await operator.openStream('team/notes'))

    expect(await Promise.all([link, escaped, notes].map(async path => (await send('GET', path)).text)))
      .to.deep.equal(['["chats/ada"]', '["later"]', '["team%2Fnotes/ada"]'])
    expect([await statusOf(link, 'HEAD'), await statusOf(link.replace('stream', 'records'))]).to.deep.equal([200, 200])
  })

  it("isn't signed for a chat that doesn't exist", async () => {
    succeeded(await writer.put('stream/chats/gone', '"first"'))
    succeeded(await writer.send('DELETE', 'stream/chats/gone'))
    succeeded(await writer.put('stream/chats/old', '"first"', { 'stream-ttl': 1 }))
    await eventually('the chat has expired', async () => (await writer.send('HEAD', 'stream/chats/old')).status === 404)
    await (await operator.openStream('chats')).append({ key: 'plain', value: '"without a state"' })

    for (const key of ['missing', 'gone', 'old', 'plain']) {
      expect(await failureOf(chats.link(key)), key).to.be.instanceOf(RecordNotFoundError)
    }
  })

  it('reads nothing else, and writes nothing', async () => {
    const link = await linkTo('ada')
    const query = link.slice(link.indexOf('?'))
    const { token } = (await chats.table().get('bob'))!
    const paths = [
      `stream/chats/bob${query}`,
      `stream/chats/ada/more${query}`,
      `stream/team%2Fnotes/ada${query}`,
      `stream/missing/ada${query}`,
      `stream/chats${query}&key=ada`,
      `records/chats%2F0${query}`,
      `record/${token}${query}`,
      `proof/${token}${query}`,
      `${link}&key=bob`,
      `${link}&link=other`
    ]
    const writes = [statusOf(link, 'POST', '"forged"'), statusOf(link, 'PUT', '"forged"'), statusOf(link, 'DELETE')]

    expect(await Promise.all(paths.map(async path => await statusOf(path))))
      .to.deep.equal([403, 403, 404, 404, 403, 403, 403, 403, 400, 400])
    expect(await Promise.all(writes)).to.deep.equal([403, 403, 403])
    expect((await send('GET', link)).text).to.equal('["chats/ada"]')
  })

  it('is refused if any part of it is changed, or if it lasts too long', async () => {
    const [path, text] = (await linkTo('ada')).split('?link=') as [string, string]
    const [peer, stream, offset, until, signature] = text.split('.') as [string, string, string, string, string]
    const notes = await operator.openStream('team/notes')
    const ofHead = (await writer.send('HEAD', path)).offset
    const forge = async (untilMs: number): Promise<string> =>
      await signLink(signer, { stream: chats.id, key: 'ada', offset: ofHead, untilMs })
    const now = Date.now()
    const texts = [
      '',
      [operator.peerId, stream, offset, until, signature].join('.'),
      [peer, notes.id, offset, until, signature].join('.'),
      [peer, stream, `${offset}1`, until, signature].join('.'),
      [peer, stream, offset, Number(until) + 1, signature].join('.'),
      // Its last character has four unused bits. Each spelling would get its own share of the connections.
      text.slice(0, -1) + String.fromCharCode(text.charCodeAt(text.length - 1) + 1),
      await makePassword(signer, (await operator.cluster.catalog()).cluster, now + 60_000),
      await forge(now + LINK_MS_MAX + 120_000),
      await forge(now + 2 * LINK_MS_MAX)
    ]

    expect(await Promise.all(texts.map(async one => await statusOf(`${path}?link=${one}`))))
      .to.deep.equal(texts.map(() => 403))
    expect(await statusOf(`${path}?link=${await forge(now + LINK_MS_MAX)}`)).to.equal(200)
    expect(await failureOf(chats.link('ada', { until: '25h' }))).to.be.instanceOf(InvalidArgumentError)
    expect(await failureOf(chats.link('..'))).to.be.instanceOf(InvalidArgumentError)
  })

  it('ends with its time, also for an open response', async () => {
    const [link, events] = await follow('timed', { until: new Date(Date.now() + 2_000) })

    expect([await nextData(events), await statusOf(link)]).to.deep.equal([undefined, 403])
  })

  it("ends with its signer's permission, also for an open response", async () => {
    const other = await cluster.connect()
    const grant = { subject: other.peerId, streams: 'chats' }
    await operator.access.grant({ ...grant, rights: ['read'] })
    const [link, events] = await follow('granted', undefined, await other.openStream('chats'))
    await operator.access.revoke(grant)
    succeeded(await writer.post('stream/chats/granted', '"second"'))

    expect([await nextData(events), await statusOf(link)]).to.deep.equal([undefined, 404])
  })

  it('ends with a DENY for its signer, also for an open response', async () => {
    const other = await cluster.connect()
    await operator.access.grant({ subject: other.peerId, rights: ['read'], streams: 'chats' })
    const [link, events] = await follow('denied', undefined, await other.openStream('chats'))
    const denial = { user: other.peerId, pattern: 'chats', resourceType: TOPIC, operation: READ, isDenial: true }
    await operator.admin[2].command({ aclsChanged: { added: [denial], removed: [] } })

    expect([await nextData(events), await statusOf(link)]).to.deep.equal([undefined, 403])
  })

  it('is refused if its signer only has a credential, which other nodes may not know', async () => {
    const privateKey = await generateKeyPair('Ed25519')
    const lent = { holder: signerOf(privateKey).peerId, streams: 'chats', until: new Date(Date.now() + 60_000) }
    const credential = await operator.access.credential({ ...lent, rights: ['read'] })
    const holder = await cluster.connect(undefined, { privateKey, credential })
    const { status, text } = await send('GET', await linkTo('ada', undefined, await holder.openStream('chats')))

    expect([status, text.includes('only has a credential')]).to.deep.equal([403, true])
  })

  it('is no password', async () => {
    const [path, text] = (await linkTo('ada')).split('?link=') as [string, string]
    const holder = new HttpClient(async () => connect(port, '127.0.0.1'), async () => basic(signer.peerId, text))

    expect((await holder.send('GET', path)).status).to.equal(401)
  })

  const endings: Record<string, (key: string) => Promise<unknown>> = {
    erased: async key => await (await operator.openStream('chats')).eraseKey(key, { delayMs: 0 }),
    'erased without a tombstone': async key =>
      await (await operator.openStream('chats')).eraseKey(key, { delayMs: 0, tombstone: false }),
    deleted: async key => succeeded(await writer.send('DELETE', `stream/chats/${key}`))
  }
  for (const [how, end] of Object.entries(endings)) {
    it(`ends when its chat is ${how}, also for an open response, and opens no later chat of that name`, async () => {
      const key = how.replaceAll(' ', '-')
      const [link, events] = await follow(key)
      await end(key)
      expect([await nextData(events), await statusOf(link)]).to.deep.equal([undefined, 404])
      succeeded(await writer.put(`stream/chats/${key}`, '"of someone else"'))
      const next = await linkTo(key)

      expect([await statusOf(link), await statusOf(link, 'HEAD'), await statusOf(next)]).to.deep.equal([404, 404, 200])
    })
  }

  it('opens no later chat of that name after its chat has expired', async () => {
    succeeded(await writer.put('stream/chats/expired', '"first"', { 'stream-ttl': 1 }))
    const link = await linkTo('expired')
    await eventually('the chat has expired', async () => await statusOf(link, 'HEAD') === 404)
    succeeded(await writer.put('stream/chats/expired', '"of someone else"'))
    const next = await linkTo('expired')

    expect([await statusOf(link), await statusOf(next)]).to.deep.equal([404, 200])
  })

  /** Trims all records that a stream has now. `meanwhile` can write records that remain. */
  async function trimAll (stream: Stream, meanwhile?: () => Promise<unknown>): Promise<void> {
    for (let count = 0; count < 12; count++) {
      await stream.append({ key: 'filler', value: 'x'.repeat(7_000) })
    }
    const before = (await stream.info()).segments.at(-1)!.baseHeight
    await meanwhile?.()
    await stream.trim({ before })
  }

  it('opens no later chat of that name after a trim has removed the tombstone of its own', async () => {
    const stream = await operator.createStream('short', { keyIndex: true, segmentBytes: 65_536 })
    succeeded(await writer.put('stream/short/ada', '"first"'))
    const link = await linkTo('ada', undefined, stream)
    succeeded(await writer.send('DELETE', 'stream/short/ada'))
    await trimAll(stream)
    succeeded(await writer.put('stream/short/ada', '"of someone else"'))
    const next = await linkTo('ada', undefined, stream)

    expect([await statusOf(link), await statusOf(next)]).to.deep.equal([404, 200])
  })

  it('outlasts the first records of its chat, and opens no later chat after a trim has removed all', async () => {
    const stream = await operator.createStream('shorter', { keyIndex: true, segmentBytes: 65_536 })
    succeeded(await writer.put('stream/shorter/ada', '"first"'))
    const link = await linkTo('ada', undefined, stream)
    await trimAll(stream, async () => succeeded(await writer.post('stream/shorter/ada', '"second"')))
    expect((await send('GET', link)).text).to.equal('["second"]')
    await trimAll(stream)
    succeeded(await writer.put('stream/shorter/ada', '"of someone else"'))
    const next = await linkTo('ada', undefined, stream)

    expect([await statusOf(link), await statusOf(next)]).to.deep.equal([404, 200])
  })

  it("counts against its signer's quota", async () => {
    const limited = await cluster.connect()
    const quota = { bytesPerSecond: 1_000 }
    await operator.access.grant({ subject: limited.peerId, rights: ['read'], streams: 'chats', quota })
    succeeded(await writer.put('stream/chats/large', `"${'x'.repeat(100_000)}"`))
    succeeded(await writer.post('stream/chats/large', '"small"')) // Signing reads the latest record.
    const own = await limited.openStream('chats')
    const large = await linkTo('large', undefined, own)
    const small = await linkTo('ada', undefined, own)

    expect([await statusOf(large), await statusOf(small)]).to.deep.equal([200, 429])
  })

  it('appears in no log, metric or error', async () => {
    const link = await linkTo('ada')
    await statusOf(`${link}&offset=invalid`)
    await statusOf(link.replace('ada', 'bob'))
    const metrics = await (await fetch(`http://127.0.0.1:${metricsPort}/metrics`)).text()
    const all = [...logged, ...errors, metrics].join('\n')

    expect(all).to.include('requests of HTTP clients that were refused').and.include('catenary_http_requests_total')
    expect(signatures.filter(signature => all.includes(signature.slice(0, 16)))).to.deep.equal([])
  })
})
