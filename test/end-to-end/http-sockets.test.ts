/** The HTTP API on real sockets: TLS, logins, proxies, and clients that stop reading. */
import { once } from 'node:events'
import { mkdtemp, readFile, rm } from 'node:fs/promises'
import { connect } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { buffer } from 'node:stream/consumers'
import { connect as connectWithTls } from 'node:tls'
import { expect } from 'chai'
import { HTTP_STRANGERS_MAX } from '../../src/features/http-api/server/connections.js'
import { freePorts, isTaken } from '../../src/node/start/free-ports.js'
import { eventually, failureOf } from '../cluster/eventually.js'
import { LocalCluster } from '../cluster/local-cluster.js'
import { ProcessCluster } from '../cluster/process-cluster.js'
import { basic, HttpClient, nextData } from '../features/http-api/http-client.js'
import { certify, Issuer, loginFiles } from '../features/kafka/credentials.js'
import { needs } from '../needs.js'
import type { Socket } from 'node:net'
import type { Client, Stream } from '../../src/api/surface.js'
import type { CertificateFiles } from '../../src/node/start/options.js'
import type { RequestHeaders } from '../features/http-api/http-client.js'

const PROXY = '127.0.0.2'
const PATH = 'stream/orders'

function clientAt (port: number, localAddress?: string): HttpClient {
  return new HttpClient(async () => connect({ port, host: '127.0.0.1', localAddress }))
}

describe('the HTTP API of a real node', () => {
  const issuer = new Issuer()
  const logged: string[] = []
  let folder: string
  let ca: CertificateFiles
  let port: number
  let metricsPort: number
  let cluster: LocalCluster
  let operator: Client
  let orders: Stream
  let http: HttpClient

  before(async function () {
    needs(this, 'OpenSSL')
    folder = await mkdtemp(join(tmpdir(), 'catenary-http-'))
    const files = await loginFiles(folder)
    ca = files.ca
    ;[port, metricsPort] = await freePorts(2) as [number, number]
    cluster = await LocalCluster.start(1, {
      ...files.options,
      tlsClientName: 'cn',
      oauth: await issuer.start(),
      closed: true,
      metrics: `${metricsPort}`,
      httpPorts: [port],
      httpApiOrigins: ['https://app.example'],
      httpApiProxies: [`${PROXY}/32`],
      onLog: ({ message }) => logged.push(message)
    })
    operator = await cluster.operator()
    orders = await operator.createStream('orders', { content: 'records' })
    await operator.users.set('billing', { password: 'pass:wörd' })
    await operator.access.grant({ subject: 'User:billing', rights: ['append', 'read'], streams: '*' })
    await operator.access.grant({ subject: '@nodes', rights: ['append'], streams: '*' })
    http = clientAt(port)
  })
  after(async () => {
    issuer.stop()
    await cluster?.stop()
    await rm(folder, { recursive: true, force: true })
  })

  async function statusWith (headers: RequestHeaders, client = http): Promise<number> {
    return (await client.get(PATH, headers)).status
  }
  async function withTls (certificate?: CertificateFiles, localAddress?: string): Promise<HttpClient> {
    const own = certificate && { cert: await readFile(certificate.cert), key: await readFile(certificate.key) }
    const options = { ca: await readFile(ca.cert), host: '127.0.0.1', ...own }

    return new HttpClient(async () =>
      connectWithTls({ ...options, socket: connect({ port, host: '127.0.0.1', localAddress }) })
    )
  }
  const billing = (): RequestHeaders => basic('billing', 'pass:wörd')

  it('accepts a password, a token and a certificate, and asks all other clients to log in', async () => {
    const certified = await withTls(await certify(folder, 'billing', '/CN=billing', ca))
    const refused = await http.get(PATH)

    expect([refused.status, refused.headers['www-authenticate']])
      .to.deep.equal([401, 'Basic realm="catenary", charset="UTF-8", Bearer realm="catenary"'])
    expect([
      await statusWith(billing()),
      await statusWith(billing(), await withTls()),
      await statusWith({ authorization: `Bearer ${await issuer.token()}` }),
      await statusWith({}, certified)
    ]).to.deep.equal([200, 200, 200, 200])
    expect(
      await Promise.all([
        statusWith(basic('billing', 'wrong')),
        statusWith(basic('unknown', 'wrong'), certified),
        statusWith({ authorization: `Bearer ${await issuer.token({ aud: 'other' })}` }),
        statusWith({ authorization: 'Digest a' })
      ])
    ).to.deep.equal([401, 401, 401, 401])
    expect((await http.get(`${PATH}?access_token=${await issuer.token()}`)).status).to.equal(401)
  })

  it('forgets a password as soon as it is changed, and ends the reads of a deleted user', async () => {
    await operator.users.set('audit', { password: 'first' })
    await operator.access.grant({ subject: '@users', rights: ['read'], streams: 'orders' })
    const events = await http.events(`${PATH}?offset=now&live=sse`, basic('audit', 'first'))
    await operator.users.set('audit', { password: 'second' })
    await orders.append({ value: '1' })

    expect([await statusWith(basic('audit', 'first')), (await nextData(events))?.data]).to.deep.equal([401, '[1]'])
    await operator.users.remove('audit')
    expect(await nextData(events)).to.equal(undefined)
  })

  it("believes only a known proxy about its client's address, and never lends it the proxy's certificate", async function () {
    needs(this, 'more loopback addresses than 127.0.0.1')
    const proxy = await withTls(await certify(folder, 'proxy', '/CN=billing', ca), PROXY)
    const forwarded = { 'x-forwarded-for': '192.0.2.1, 192.0.2.7' }

    expect((await proxy.get(PATH, forwarded)).text).to.include('not logged in at 192.0.2.7 may not')
    expect((await http.get(PATH, forwarded)).text).to.include('not logged in at 127.0.0.1 may not')
    expect([await statusWith({ ...forwarded, ...billing() }, proxy), await statusWith(billing(), proxy)])
      .to.deep.equal([200, 400])
  })

  it('skips the entries of known proxies, and refuses a login that has reached a proxy without TLS', async function () {
    needs(this, 'more loopback addresses than 127.0.0.1')
    const proxy = clientAt(port, PROXY)
    const over = (protocol: string): RequestHeaders => ({
      'x-forwarded-for': `192.0.2.5:51234, ${PROXY}`,
      'x-forwarded-proto': protocol
    })
    const anonymous = await proxy.get(PATH, over('http'))

    expect(anonymous.text).to.include('not logged in at 192.0.2.5 may not')
    expect(anonymous.headers['www-authenticate']).to.not.include('Basic')
    expect(await statusWith({ ...over('https'), ...billing() }, proxy)).to.equal(200)
    expect(await statusWith({ ...over('http'), ...billing() }, proxy)).to.equal(403)
  })

  it("keeps a proxy's idle connections for longer than a load balancer does", async function () {
    needs(this, 'more loopback addresses than 127.0.0.1')
    const answers = [await http.get(PATH), await clientAt(port, PROXY).get(PATH, { 'x-forwarded-for': '192.0.2.5' })]

    expect(answers.map(({ headers }) => headers['keep-alive'])).to.deep.equal(['timeout=70', 'timeout=615'])
  })

  it("closes no connection of a proxy to make room for strangers, and logs the proxy's client", async function () {
    needs(this, 'more loopback addresses than 127.0.0.1')
    const proxy = clientAt(port, PROXY)
    const forwarded = { 'x-forwarded-for': '192.0.2.9' }
    const sockets: Socket[] = []
    while (sockets.length <= HTTP_STRANGERS_MAX) {
      const socket = await proxy.connect()
      sockets.push(socket.on('error', () => {}).resume())
      socket.write('GET /v1/none HTTP/1.1\r\nHost: localhost\r\nX-Forwarded-For: 192.0.2.8\r\n\r\n')
      await once(socket, 'data')
    }
    try {
      expect(await statusWith(forwarded, proxy)).to.equal(401)
      expect(sockets.filter(({ readable }) => !readable)).to.have.length(0)
    } finally {
      sockets.forEach(socket => socket.destroy())
    }
    await eventually('the log has the refusal', async () => logged.some(line => line.includes('at 192.0.2.9 may not')))
    expect(logged.filter(line => line.includes(PROXY))).to.deep.equal([])
  })

  it('lets only the allowed origin read its responses, which no cache keeps and no browser runs', async () => {
    const allowed = await http.get(PATH, { ...billing(), origin: 'https://app.example' })
    const foreign = await http.post(PATH, '1', { ...billing(), origin: 'https://evil.example' })

    expect([allowed.status, foreign.status]).to.deep.equal([200, 403])
    expect([allowed, foreign].map(({ headers }) => headers['access-control-allow-origin']))
      .to.deep.equal(['https://app.example', undefined])
    for (const { headers } of [allowed, foreign]) {
      expect(headers).to.include({
        'cache-control': 'no-store',
        'content-security-policy': "sandbox; default-src 'none'",
        'cross-origin-resource-policy': 'same-origin',
        'x-content-type-options': 'nosniff'
      }).and.not.have.property('access-control-allow-credentials')
    }
    expect([await statusWith({ host: 'evil.example' }), await statusWith({ host: 'log.example', ...billing() })])
      .to.deep.equal([421, 200])
  })

  it('only asks for a body that it may accept', async () => {
    const firstLine = async (headers: RequestHeaders): Promise<string> => {
      const socket = await http.connect()
      const all = { host: 'localhost', expect: '100-continue', 'content-length': 1, ...headers }
      socket.write(
        `POST /v1/${PATH} HTTP/1.1\r\n${Object.entries(all).map(pair => `${pair.join(': ')}\r\n`).join('')}\r\n`
      )
      const [bytes] = await once(socket, 'data') as [Buffer]
      socket.destroy()
      return bytes.toString().split('\r\n')[0]!
    }

    expect([await firstLine({}), await firstLine(billing())]).to.deep.equal([
      'HTTP/1.1 401 Unauthorized',
      'HTTP/1.1 100 Continue'
    ])
  })

  it('answers HTTP/1.0 with a length, and refuses a response that is too long to have one', async () => {
    const stream = await operator.createStream('long', { mediaType: 'text/plain' })
    for (let count = 0; count < 3; count++) {
      await stream.append('x'.repeat(900_000))
    }
    const responseTo = async (query: string): Promise<string> => {
      const socket = await http.connect()
      socket.write(
        `GET /v1/stream/long${query} HTTP/1.0\r\nHost: localhost\r\nAuthorization: ${
          billing()['authorization']
        }\r\n\r\n`
      )
      return (await buffer(socket)).toString('latin1', 0, 2_000)
    }

    expect(await responseTo('?limit=1')).to.match(/^HTTP\/1.1 200 .*content-length: 900000/s)
    expect(await responseTo('')).to.match(/^HTTP\/1.1 400 .*proxy_http_version/s)
  })

  it('cuts off a response that waits for its client when an erasure becomes due, but no response of another stream', async () => {
    const [erased, other] = await Promise.all(['erased', 'other'].map(async name => {
      const stream = await operator.createStream(name, { content: 'records' })
      await Promise.all(
        Array.from({ length: 40 }, async () => await stream.append({ key: 'ada', value: '1'.padEnd(900_000) }))
      )
      return await http.open('GET', `stream/${name}`, undefined, billing())
    }))
    const stream = await operator.openStream('erased')
    await stream.eraseKey('ada', { delayMs: 0 })
    await stream.erasures.gone()

    expect(await failureOf(buffer(erased!))).to.have.property('code', 'ECONNRESET')
    expect(JSON.parse((await buffer(other!)).toString())).to.have.length(40)
  })

  it('counts its requests, and logs refusals without passwords', async () => {
    await http.post(PATH, '[1,2]', billing())
    const metrics = await (await fetch(`http://127.0.0.1:${metricsPort}/metrics`)).text()

    expect(metrics).to.include('catenary_http_requests_total{method="POST",status="204"} 1')
      .and.include('catenary_http_records_total{direction="written"} 2')
    expect(logged.filter(line => line.includes('HTTP clients whose login failed')).length).to.be.above(0)
    expect(logged.filter(line => line.includes('wörd') || line.includes(billing().authorization as string))).to.deep
      .equal([])
  })
})

describe('the HTTP API of a node with cells', () => {
  it('answers for every stream at the port of each cell', async () => {
    const port = await eventually('two neighboring ports are free', async () => {
      const [first] = await freePorts(1) as [number]
      return await isTaken({ host: '127.0.0.1', port: first + 1 }) ? undefined : first
    })
    const cluster = await ProcessCluster.start(1, { settings: ['--cells', '2', '--http-api', `${port}`] })
    try {
      const cells = [clientAt(port), clientAt(port + 1)]
      await eventually('the second cell serves', async () => await cells[1]!.get('openapi.json').catch(() => undefined))
      for (const name of ['a', 'b', 'c', 'd']) {
        await cells[0]!.put(`stream/${name}`, '1')
        await cells[1]!.post(`stream/${name}`, '2')
        expect(await Promise.all(cells.map(async cell => (await cell.get(`stream/${name}`)).text))).to.deep.equal([
          '[1,2]',
          '[1,2]'
        ])
      }
    } finally {
      await cluster.stop()
    }
  })
})
