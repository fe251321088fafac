import { createHash } from 'node:crypto'
import { once } from 'node:events'
import { existsSync } from 'node:fs'
import { mkdtemp, readFile, rm, stat } from 'node:fs/promises'
import { createServer as createHttpServer, get } from 'node:http'
import { createConnection, createServer } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { PassThrough } from 'node:stream'
import { fileURLToPath } from 'node:url'
import { gzipSync } from 'node:zlib'
import { generateKeyPair } from '@libp2p/crypto/keys'
import { noise } from '@libp2p/noise'
import { peerIdFromPrivateKey } from '@libp2p/peer-id'
import { tcp } from '@libp2p/tcp'
import { yamux } from '@libp2p/yamux'
import { expect } from 'chai'
import { createLibp2p } from 'libp2p'
import { WebSocket } from 'ws'
import { systemClock } from '../../src/base/clock.js'
import { HistoryMismatchError, InvalidArgumentError, NotAllowedError } from '../../src/base/errors.js'
import { encodeProof } from '../../src/chain/index.js'
import { parse } from '../../src/cli/parse.js'
import { CODE_MS } from '../../src/features/console/login.js'
import { NodeConsole } from '../../src/features/console/node-console.js'
import { CatalogEvents } from '../../src/console-page/worker/events.js'
import { NodePool } from '../../src/console-page/worker/node-pool.js'
import { Pipes, PIPES_MAX } from '../../src/features/console/pipes.js'
import { startConsole } from '../../src/features/console/server.js'
import { consoleHashes, HTTP_CONNECTIONS_MAX } from '../../src/features/console/site.js'
import { Client, overLibp2p } from '../../src/api/client-over-libp2p.js'
import { openStreamOfGroup } from '../../src/features/kafka/group-streams.js'
import { CATALOG_SEGMENT_BYTES } from '../../src/node/start/cluster-file.js'
import { NodeReadService } from '../../src/node/services/read-service.js'
import { eventually, failureOf } from '../cluster/eventually.js'
import { LocalCluster } from '../cluster/local-cluster.js'
import { Forger } from '../forger.js'
import { ManualClock } from '../manual-clock.js'
import { lacks, needs } from '../needs.js'
import { ConsoleWindow, findChromium } from '../features/console/console-window.js'
import { createAcls, startWithUsers } from '../features/kafka/acl-client.js'
import { addOffsets } from '../features/kafka/add-offsets.js'
import type { IncomingMessage } from 'node:http'
import type { AddressInfo, Socket } from 'node:net'
import type { Checkpoint } from '../../src/chain/index.js'
import type { NodeConnector, Stream } from '../../src/api/surface.js'
import type { Checkpoints } from '../../src/client/options.js'
import type { ConsoleServer } from '../../src/features/console/server.js'
import type { ConsoleSession } from '../../src/features/console/site.js'

const SCRIPT = '<img src=x onerror="document.title=1">'
const DASHBOARD = 'https://grafana.example/d/1'

describe('the console', () => {
  let cluster: LocalCluster
  let client: Client
  let orders: Stream
  let server: ConsoleServer
  let cookie: string
  let browser: ConsoleWindow | undefined

  before(async () => {
    cluster = await LocalCluster.start(3)
    client = await cluster.connect()
    orders = await client.createStream('orders', { content: 'records', segmentBytes: 64 * 1024 })
    await using writer = orders.writer()
    for (let order = 0; order < 1_000; order++) {
      writer.write({
        key: `customer-${order % 7}`,
        value: JSON.stringify({ order, paid: 100, note: order === 500 ? 'needle' : 'hay' })
      })
    }
    await writer.flush()
    server = await startConsole(client, { dashboard: DASHBOARD })
    cookie = await signIn(server)
    const path = findChromium()
    browser = path == null ? undefined : await ConsoleWindow.start(path)
  })

  // A page keeps reporting lost connections after its test has ended, and the next test must not get these messages.
  afterEach(async () => {
    browser = await browser?.replace()
  })

  after(async () => {
    await browser?.stop()
    await server.stop()
    await cluster.stop()
  })

  const status = async (
    path: string,
    headers: Record<string, string> = {},
    method = 'GET'
  ): Promise<number | undefined> => {
    const [response] = await once(
      get(new URL(path, server.url), { headers: { cookie, ...headers }, method }),
      'response'
    ) as [IncomingMessage]
    response.resume()
    return response.statusCode
  }

  it('answers only under its own address, with its cookie, and changes nothing', async () => {
    const { port } = new URL(server.url)

    expect(await status('')).to.equal(200)
    expect(await status('', { host: `localhost:${port}` })).to.equal(200)
    expect(await status('', { host: `evil.example:${port}` })).to.equal(421)
    expect(await status('', { cookie: '' })).to.equal(401)
    expect(await status(`session?for=${client.peerId}`, { cookie: `${cookie}x` })).to.equal(401)
    expect(await status('/other-path/session')).to.equal(401)
    expect(await status('%2e%2e/%2e%2e/package.json')).to.equal(401)
    expect(await status('..%2f..%2fpackage.json')).to.equal(404)
    expect(await status('session?for=nobody')).to.equal(400)
    expect(await status('', {}, 'POST')).to.equal(405)
  })

  it('allows its page no other scripts than its own', async () => {
    const { headers, body } = await fetch(server.url, { headers: { cookie } })
    await body!.cancel()

    expect(headers.get('content-security-policy')!.split('; '))
      .to.include.members(["default-src 'none'", "script-src 'self'", "require-trusted-types-for 'script'"])
  })

  it('sets its cookie for a code that is used once and within a minute, from a private file or typed', async function () {
    needs(this, 'file modes')
    const clock = new ManualClock()
    const told: string[] = []
    const own = await startConsole(client, { clock, onCode: code => told.push(code) })
    const file = fileURLToPath(own.link)

    try {
      expect((await stat(file)).mode & 0o777).to.equal(0o600)
      const first = await codeOf(own)
      expect(await cookieFor(own, first)).to.match(/; Path=\/[\w-]{22}\/; HttpOnly; SameSite=Strict$/)
      expect(await cookieFor(own, first)).to.equal(null)
      expect(await cookieFor(own, '')).to.equal(null)
      expect(told, 'one code for all attempts').to.have.length(1)
      expect(await cookieFor(own, told[0]!.toLowerCase())).to.be.a('string')

      const second = await codeOf(own)
      await clock.advance(CODE_MS)
      expect(await cookieFor(own, second)).to.equal(null)
      await eventually('the file has a new code', async () => await cookieFor(own, await codeOf(own)) != null)
    } finally {
      await own.stop()
    }
    expect(existsSync(file)).to.equal(false)
  })

  it('connects only its own page, and only to members', async () => {
    const { origin } = new URL(server.url)
    const { peerId } = cluster.file.nodes[0]!
    const open = async (path: string, from: string, headers = {}): Promise<string> => {
      const socket = new WebSocket(new URL(path, server.url.replace('http', 'ws')), {
        origin: from,
        headers: { cookie, ...headers }
      })
      return await new Promise(resolve => {
        socket.on('error', err => {
          resolve(err.message)
        }).on('open', () => {
          socket.terminate()
          resolve('open')
        })
      })
    }

    expect(await open(`ws/${peerId}`, origin)).to.equal('open')
    expect(await open(`ws/${peerId}`, 'http://evil.example')).to.contain('403')
    // a name of an attacker's site may lead to this machine
    expect(await open(`ws/${peerId}`, 'http://evil.example', { host: 'evil.example' })).to.contain('403')
    expect(await open(`ws/${peerId}`, origin, { cookie: '' })).to.contain('403')
    expect(await open(`ws/${client.peerId}`, origin)).to.contain('404')
  })

  it('closes a connection that it refuses, even if the client keeps its side open or the path is invalid', async () => {
    const { host, port } = new URL(server.url)
    const socket = createConnection({ host: '127.0.0.1', port: Number(port), allowHalfOpen: true }).on(
      'error',
      () => {}
    )
    socket.write(`GET // HTTP/1.1\r\nhost: ${host}\r\nconnection: upgrade\r\nupgrade: websocket\r\n\r\n`)

    expect(String((await once(socket, 'data'))[0])).to.include('403')
    // only a write shows that the other side has closed completely
    await eventually('the connection is reset', () => {
      socket.write('x')
      return socket.destroyed
    })
  })

  it('closes the connection to the node after a failed handshake, and limits the rate of new ones', async () => {
    const node = createServer(socket => socket.resume())
    const site = createHttpServer()
    const [nodePort, port] = await Promise.all([node, site].map(async server => {
      await once(server.listen(0, '127.0.0.1'), 'listening')
      return (server.address() as AddressInfo).port
    }))
    const clock = new ManualClock()
    const pipes = new Pipes(() => [{ peerId: 'node', addresses: [`/ip4/127.0.0.1/tcp/${nodePort}`] }], clock)
    site.on('upgrade', (request: IncomingMessage, socket, head) => {
      pipes.open(request, socket, head, 'node')
    })
    /** The request has no `sec-websocket-key`. */
    const shake = async (): Promise<number | undefined> => {
      const request = get({
        host: '127.0.0.1',
        port,
        agent: false,
        headers: { connection: 'upgrade', upgrade: 'websocket' }
      })
      return (await once(request, 'response') as [IncomingMessage])[0].resume().statusCode
    }

    try {
      const closed = once(node, 'connection').then(async ([socket]) => await once(socket as Socket, 'close'))
      expect(await shake()).to.equal(400)
      await closed

      const statuses = await Promise.all(Array.from({ length: 110 }, shake))
      expect(statuses.filter(status => status === 429)).to.have.length(10)
      await clock.advance(1_000)
      expect(await shake()).to.equal(400)
    } finally {
      pipes.closeAll()
      site.close()
      node.close()
    }
  })

  it("closes only a stranger's own connections when it has opened too many", async function () {
    needs(this, 'more loopback addresses than 127.0.0.1')
    const { port } = new URL(server.url)
    const sockets: Socket[] = []
    const open = async (localAddress: string): Promise<Socket> => {
      const socket = createConnection({ host: '127.0.0.1', port: Number(port), localAddress }).on('error', () => {})
      sockets.push(socket)
      await once(socket, 'connect')
      return socket
    }

    try {
      const visitor = await open('127.0.0.3')
      const closed = once((await open('127.0.0.2')).resume(), 'close')
      while (sockets.length <= HTTP_CONNECTIONS_MAX) {
        await open('127.0.0.2')
      }
      expect(await status('', { connection: 'close' })).to.equal(200)
      await closed
      visitor.write(`GET / HTTP/1.1\r\nhost: localhost:${port}\r\n\r\n`)
      expect(String((await once(visitor, 'data'))[0])).to.match(/^HTTP/)
    } finally {
      sockets.forEach(socket => socket.destroy())
    }
  })

  it("closes only a stranger's own pipes when it has opened too many, and limits only its own rate", () => {
    const clock = new ManualClock()
    const pipes = new Pipes(() => [{ peerId: 'node', addresses: [] }], clock)
    const open = (remoteAddress: string): PassThrough | undefined => {
      const socket = new PassThrough()
      return pipes.open({ socket: { remoteAddress } } as IncomingMessage, socket, Buffer.of(), 'node')
        ? socket
        : undefined
    }

    const sockets = [open('visitor')]
    while (sockets.length < PIPES_MAX) {
      sockets.push(open(`2001:db8:0:${sockets.length % 3}::${sockets.length}`))
    }
    while (open('2001:db8:0:1::1') != null) {
      // uses up the rate of this network
    }
    expect(open('another visitor')?.destroyed).to.equal(false)
    expect(sockets.slice(0, 2).map(socket => socket?.destroyed)).to.deep.equal([false, true])
    pipes.closeAll()
  })

  it('serves the small files whose hashes the command prints', async () => {
    const hashes = await consoleHashes()
    let zippedBytes = 0
    const served = await Promise.all([...hashes.keys()].map(async name => {
      const bytes = new Uint8Array(
        await (await fetch(new URL(name, server.url), { headers: { cookie } })).arrayBuffer()
      )
      zippedBytes += gzipSync(bytes).length
      return [name, createHash('sha256').update(bytes).digest('hex')] as const
    }))

    expect(new Map(served)).to.deep.equal(hashes)
    expect(zippedBytes, '60 KB for the page, and 370 for the client that verifies').to.be.at.most(430_000)
    expect([...hashes.keys()]).to.include.members(['index.html', 'page.js', 'worker.js'])
    const lines: string[] = []
    const { command } = await parse(['console', '--hashes'])
    await command.run({ output: { result: async (_: object, line: string) => lines.push(line) } } as never)
    expect(lines).to.deep.equal([...hashes].map(([name, hash]) => `${hash}  ${name}`))
  })

  it('passes on no permissions that everyone has', async () => {
    const own = await startConsole(await cluster.connect())
    const session = await sessionOf(own, client.peerId)
    await own.stop()

    expect(session.credential).to.equal(undefined)
    expect(session.peers).to.have.length(3)
  })

  it('lets its page read what the user may read, and nothing more', async () => {
    const closed = await LocalCluster.start(1, { closed: true })
    try {
      const operator = await closed.operator()
      const ledger = await operator.createStream('ledger', { content: 'bytes', replication: 1 })
      await ledger.append('one')
      const own = await startConsole(operator)
      const privateKey = await generateKeyPair('Ed25519')
      const { credential } = await sessionOf(own, peerIdFromPrivateKey(privateKey).toString())
      const holder = await closed.connect(undefined, { privateKey, credential: credential!.text })
      const page = await holder.openStream('ledger')

      expect((await page.poll()).map(block => block.text())).to.deep.equal(['one'])
      expect(await page.append('two').catch((err: Error) => err)).to.be.instanceOf(NotAllowedError)
      expect(await holder.access.list({ peer: operator.peerId })).to.deep.equal(credential!.access)
      expect(credential!.access.map(({ right }) => right)).to.include('operate')
      await own.stop()
      const forAll = await startConsole(operator, { isPublic: true })
      expect(await (await fetch(`${forAll.link}session?for=${holder.peerId}`)).json()).to.have.keys('catalog', 'peers')
      await forAll.stop()
    } finally {
      await closed.stop()
    }
  })

  for (const [granted, whom] of [['its user', 'its user'], ['everyone', 'its user'], ['everyone', 'everyone']]) {
    it(`hides a stream that is granted to ${granted} and denied to ${whom}`, async () => {
      const folder = await mkdtemp(join(tmpdir(), 'catenary-console-'))
      const { cluster: own, operator, admin } = await startWithUsers(folder)
      try {
        const user = await own.connect(undefined, { privateKey: await generateKeyPair('Ed25519') })
        const subject = granted === 'everyone' ? '*' : user.peerId
        await operator.access.grant({ subject, rights: ['read', 'observe'], streams: '*' })
        for (const name of ['ledger', 'secret']) {
          await (await operator.createStream(name, { content: 'bytes', replication: 1 })).append('one')
        }
        const denied = whom === 'everyone' ? '*' : user.peerId
        await createAcls(admin, [{ user: denied, operation: 'READ', pattern: 'secret', isDenial: true }])
        const site = await startConsole(user)
        const privateKey = await generateKeyPair('Ed25519')
        const { credential } = await sessionOf(site, peerIdFromPrivateKey(privateKey).toString())
        await site.stop()
        const page = await own.connect(undefined, { privateKey, credential: credential?.text })

        expect(await (await page.openStream('ledger')).poll()).to.have.length(1)
        expect((await failureOf((await page.openStream('secret')).poll())).message)
          .to.contain(`because an ACL denies READ on the topic secret to User:${denied}`)
      } finally {
        await own.stop()
        await rm(folder, { recursive: true })
      }
    })
  }

  it('reads a large catalog from the state on which its nodes agree', async () => {
    const single = await LocalCluster.start(1)
    try {
      const operator = await single.operator()
      const early = await operator.createStream('early', { content: 'bytes', replication: 1 })
      const peers = await Promise.all(
        Array.from({ length: 256 }, async () => peerIdFromPrivateKey(await generateKeyPair('Ed25519')).toString())
      )
      // these fill the catalog's first segment
      await Promise.all(Array.from({ length: 80 }, async () => await operator.access.group({ name: '@many', peers })))
      await early.remove()
      await withConnector(single, async (connector, client) => {
        const pool = new NodePool(systemClock, { isOpen: () => true, close: async () => {} })
        const sources = { client, connector, pool, cluster: single.file.cluster }
        const read = async (bytesMax: number): Promise<readonly [number, string[]]> => {
          const catalog = new CatalogEvents(sources, bytesMax)
          const events = await catalog.read(Infinity, systemClock.timeout(60_000))
          return [catalog.from, events.map(({ mark, text }) => `${mark} ${text}`)]
        }
        const [[from, newest], [start, all]] = [
          await read(CATALOG_SEGMENT_BYTES),
          await read(2 * CATALOG_SEGMENT_BYTES)
        ]

        expect([start, all[0], all.at(-1)]).to.deep.equal([
          0,
          'verified removed early',
          'verified created stream early'
        ])
        expect(from).to.be.greaterThan(0)
        expect(newest.length).to.be.within(1, all.length - 2)
        expect(newest).to.deep.equal(all.slice(0, newest.length))
      })
    } finally {
      await single.stop()
    }
  })

  it('continues from the checkpoint of an earlier visit, and rejects a history without it', async () => {
    const stream = await client.createStream('long', { content: 'bytes', segmentBytes: 64 * 1024 })
    while ((await stream.info()).segments.length < 4) {
      await Promise.all(Array.from({ length: 4 }, async () => await stream.append(new Uint8Array(7_000))))
    }
    let kept: Checkpoint | undefined
    const checkpoints: Checkpoints = {
      read: async () => kept,
      write: (_, checkpoint) => {
        kept = checkpoint
      }
    }
    /** Returns the number of the first seal that was requested. */
    const visit = async (): Promise<number> => {
      const asked: number[] = []
      await withConnector(cluster, async connector => {
        const seals: NodeConnector['seals'] = async (peer, request, signal) => {
          asked.push(request.from)
          return await connector.seals(peer, request, signal)
        }
        await using page = new Client({ ...connector, seals }, { peers: cluster.file.nodes }, { checkpoints })
        await (await page.openStream(stream.id)).parts.first.provenDescriptor(systemClock.timeout(60_000))
      })
      return Math.min(...asked)
    }
    const { number, segment } = (await stream.info()).segments.at(-1)!

    expect(await visit()).to.be.below(number - 1)
    expect(kept).to.deep.equal({ number, segment })
    expect(await visit()).to.equal(number - 1)
    for (kept of [{ number: 2, segment: orders.id }, { number: number + 5, segment }]) {
      expect(await failureOf(visit())).to.be.instanceOf(HistoryMismatchError)
    }
    await stream.remove()
  })

  it('shows the cluster and its streams, verified in the browser, and names a node that forges data (requires Chromium)', async function () {
    if (browser == null) {
      return lacks(this, 'Chromium')
    }

    await browser.show(390, 844, 'light')
    await browser.open(server.link)
    await browser.textWith(/3 nodes, 1 stream[^]*Recent events[^]*◆[^]*created stream orders/)
    expect(await browser.run("document.querySelectorAll('.cards li').length")).to.equal(3)
    expect(await browser.run("document.querySelector('.dashboard a').href")).to.equal(DASHBOARD)
    await browser.show(1440, 900, 'light')
    await browser.textWith('Placement')
    expect(await browser.violations()).to.deep.equal([])

    await browser.run("document.querySelector('.placement .name').click()")
    await browser.textWith(/Event loop utilization\s+max: [\d.]+ %[^]*Open copies\s+max: \d/)
    await browser.run("location.hash = '#/streams'")
    await browser.textWith(/orders[^]*\d+ KiB\s+everything[^]*admin, observe/)
    await orders.group('billing', { from: 'start' }).create()
    await browser.run("document.querySelector('tbody a').click()")
    await browser.textWith(/billing [\d.]+ \w+ lag/)
    await browser.textWith(
      /Verified up to height [\d,]+, from the stream’s id through its signed seals\. [23] of 3 nodes confirmed/
    )
    await browser.run(
      "[...document.querySelectorAll('button')].find(one => one.innerText === 'Verify all records').click()"
    )
    await browser.textWith(/All records below height 1,0\d\d are valid\. Not checked: whether the owner/)
    await orders.append({ key: 'eve', value: SCRIPT, headers: { type: 'push' } })
    await browser.textWith(SCRIPT)
    await browser.textWith(/Key\s+Headers[^]*eve\s+type: push[^]*billing [\d.]+ \w+ lag/)
    await browser.run("document.querySelector('.blocks a').click()")
    await browser.textWith(/Record [\d,]+ ◆ verified[^]*Producer/)
    expect(await browser.violations()).to.deep.equal([])
    expect(await browser.run("document.querySelectorAll('main img').length")).to.equal(0)

    await browser.open(`${server.url}#/stream/orders?text=needle`)
    expect(await browser.textWith(/1 record found in [\d,]+/)).to.contain('"order":500').and.not.contain('"order":499')

    const proof = Buffer.from(encodeProof(await orders.prove({ height: 5 }))).toString()
    const drop = async (name: string, text: string): Promise<void> => {
      await browser!.run(`{
        const dataTransfer = new DataTransfer()
        dataTransfer.items.add(new File([${JSON.stringify(text)}], '${name}'))
        dispatchEvent(new DragEvent('drop', { dataTransfer }))
      }`)
    }
    await drop('good.json', proof)
    expect(await browser.textWith('good.json is valid.')).to.match(/Record 5 of stream orders: {"order":\d,"paid":100/)
    const others = await orders.prove({ height: 5, count: 3, producer: new Uint8Array(16) })
    await drop('hollow.json', Buffer.from(encodeProof(others)).toString())
    expect(await browser.textWith('hollow.json is valid.'))
      .to.contain('It has no record of stream orders. Not checked: 3 records whose data the file leaves out;')
    await drop('forged.json', proof.replace(/"end": ?\d/, '$&1'))
    await browser.textWith('forged.json is invalid:')

    const stopForging = forge(cluster, orders.id)
    await browser.open(`${server.url}#/stream/orders?from=0`)
    const text = await browser.textWith(/sent invalid data[^]*100 records found/).finally(stopForging)
    expect(text).to.match(/✖ 1 invalid[^]*node-\d sent invalid data/).and.contain('"order":0,')
    expect(await browser.run("document.querySelectorAll('.blocks .mark.verified').length")).to.equal(100)
    expect(browser.messages).to.deep.equal([])
  })

  it('shows whole keys, and no current values of an event store (requires Chromium)', async function () {
    if (browser == null) {
      return lacks(this, 'Chromium')
    }
    const events = await (await cluster.operator()).createStream('events', { indexedHeaders: ['type'] })
    const key = 'c0ffee00-0000-4000-8000-000000000001'
    await events.append({ key, value: '{}' })
    await browser.open(`${server.url}#/stream/events`)

    expect(await browser.textWith(key)).to.not.contain('Current values')
    expect(await browser.run("(key => key.scrollWidth - key.clientWidth)(document.querySelector('td.key'))")).to.equal(
      0
    )
    await events.remove()
  })

  it('shows large and binary blocks, and when a stream is removed (requires Chromium)', async function () {
    if (browser == null) {
      return lacks(this, 'Chromium')
    }
    const blobs = await client.createStream('blobs', { content: 'bytes' })
    await blobs.append(Uint8Array.of(0xff, 0xfe, 0x41))
    await blobs.append('x'.repeat(1_000_000))

    await browser.open(`${server.url}#/stream/blobs`)
    await browser.textWith('1,000,000')
    await browser.run("document.querySelectorAll('.blocks a')[0].click()")
    await browser.textWith('The first 16 KiB of 977 KiB')
    await browser.run("document.querySelectorAll('.blocks a')[1].click()")
    await browser.textWith(/Record 0 ◆ verified[^]*000000 {2}ff fe 41/)
    await blobs.remove()
    await browser.textWith('Could not read blobs')
    expect(browser.messages).to.deep.equal([])
  })

  it('shows JSON unchanged, collapses it, and shows the author of its erasure (requires Chromium)', async function () {
    if (browser == null) {
      return lacks(this, 'Chromium')
    }
    const operator = await cluster.operator()
    const people = await operator.createStream('people', { content: 'records' })
    const { token } = await people.append({ key: 'ada', value: '{"id":1669859068457630012,"paid":[20.10]}' })
    await people.append({ key: 'bob', value: null })
    const value = async (): Promise<string> => await browser!.run("document.querySelector('pre').textContent")

    await browser.open(`${server.url}#/stream/people?block=${token}`)
    await browser.textWith(/Record 0 ◆ verified[^]*tombstone/)
    expect(await value()).to.equal('{\n  "id": 1669859068457630012,\n  "paid": [\n    20.10\n  ]\n}')
    await browser.run("document.querySelectorAll('.fold')[1].click()")
    await browser.textWith('[ … ]')
    expect(await value()).to.equal('{\n  "id": 1669859068457630012,\n  "paid": [ … ]\n}')
    expect(await browser.violations()).to.deep.equal([])

    await people.erase([0], { delayMs: 0, reference: 'TICKET-9' })
    for (const isReloaded of [false, true]) {
      if (isReloaded) {
        await people.erasures.gone()
        await browser.open(`${server.url}?again#/stream/people?block=${token}`)
        await browser.textWith(/1, at height 0\s+done/)
      }
      const text = await browser.textWith(/Its data was erased[^]*tombstone[^]*erased[^]*1, at height 0[^]*TICKET-9/)
      expect(text).to.not.contain('1669859068457630012').and.not.match(/\bada\b/) // A hash can contain these letters.
    }
    await browser.run("location.hash = '#/events'")
    await browser.textWith(
      /requested erasure \d+ of 1 record in people at height 0, due immediately, reference TICKET-9/
    )
    await browser.run("location.hash = '#/'")
    await browser.textWith(/unusual erasure was requested in people[^]*catenary stream erasures people/)
    await people.remove()
  })

  it('shows how long ago the last backup began (requires Chromium)', async function () {
    if (browser == null) {
      return lacks(this, 'Chromium')
    }
    await browser.open(`${server.url}?backup#/`)
    await browser.textWith('This cluster was never backed up.')
    const began = systemClock.nowMicros() - 3 * 3_600_000_000
    const report = { id: 'ab'.repeat(16), location: '/backup', isStandby: false, began }
    await (await cluster.operator()).cluster.reportBackup(report, new AbortController().signal)
    await browser.textWith('The last complete backup began 3 h ago.')
  })

  it('lists the groups of Kafka clients, and takes no dead-letter stream for a pipeline (requires Chromium)', async function () {
    if (browser == null) {
      return lacks(this, 'Chromium')
    }
    const operator = await cluster.operator()
    const jobs = await operator.createStream('jobs', { content: 'bytes' })
    await jobs.append('bad')
    const stop = new AbortController()
    const consuming = jobs.group('workers', { from: 'start', maxDeliveries: 1, deadLetters: 'jobs.dead' })
      .consume(async () => expect.fail(), { onError: () => {}, signal: stop.signal }).catch(() => {})
    await eventually(
      'the writer of dead letters has begun',
      async () =>
        await operator.openStream('jobs.dead').then(async dead => await dead.pipeline('jobs.workers').info())
          .then(({ isDeadLetters }) => isDeadLetters, () => false)
    )
    stop.abort()
    await consuming
    await addOffsets(
      await openStreamOfGroup(operator, 'reporting'),
      new Map([['reporting', new Map([[orders.id, { offset: 777, committedMs: Date.now() }]])]]),
      systemClock.timeout(60_000)
    )
    const own = await startConsole(operator)

    try {
      await browser.open(own.link)
      await browser.textWith('3 nodes')
      await browser.run("location.hash = '#/groups'")
      await browser.textWith(/workers[^]*Groups of Kafka clients[^]*reporting\s+orders\s+777\s+~2\d\d records/)
      await browser.run("location.hash = '#/group/jobs/workers'")
      await browser.textWith('Members move each dead letter to jobs.dead.')
      await browser.run("location.hash = '#/pipelines'")
      await browser.textWith('0 pipelines')
    } finally {
      await own.stop()
    }
  })

  it('shows a stream with partitions as one row that expands, and on one page (requires Chromium)', async function () {
    if (browser == null) {
      return lacks(this, 'Chromium')
    }
    const operator = await cluster.operator()
    const clicks = await operator.createStream('clicks', {
      requireSignatures: true,
      partitions: 3,
      segmentBytes: 1 << 20
    })
    await clicks.group('counting').create()
    await Promise.all(
      [0, 0, 0, 2].map(async partition => clicks.append({ value: `in ${partition}`.padEnd(20_000) }, { partition }))
    )
    const own = await startConsole(operator)

    try {
      await browser.open(own.link)
      await browser.textWith('3 nodes')
      await browser.run("location.hash = '#/streams'")
      expect(await browser.textWith(/clicks 3 partitions[^\n]*\s4\s[^\n]*largest 7\d %[^]*counting lag 4/))
        .to.not.contain('clicks/')
      await browser.run("document.querySelector('tbody button').click()")
      await browser.textWith(/clicks\/0[^]*counting lag 3[^]*clicks\/1[^]*clicks\/2[^]*counting lag 1/)
      expect(await browser.violations()).to.deep.equal([])
      await browser.run("location.hash = '#/stream/clicks'")
      await browser.textWith(/3 partitions[^\n]* 4 records[^]*in 2[^]*clicks\/0[^\n]*counting lag 3[^]*clicks\/2/)
      await browser.textWith(/(in 0[^]*){3}/)
      expect(await browser.violations()).to.deep.equal([])
      await browser.run(
        "[...document.querySelectorAll('.blocks tr')].find(row => /in 2/.test(row.innerText)).querySelector('a').click()"
      )
      await browser.textWith(/Record 0 ◆ verified[^]*in 2[^]*Producer/)
      await browser.textWith(new RegExp(`Author\\s+${operator.peerId}`))
      await browser.run(
        "[...document.querySelectorAll('button')].find(one => one.innerText === 'Verify all records').click()"
      )
      await browser.textWith('All records of all partitions are valid')
      await browser.run("location.hash = '#/stream/clicks?text=in'")
      await browser.textWith(/^4 records found in 4/m)
      await browser.run("location.hash = '#/stream/clicks/0'")
      await browser.textWith(/clicks\/0[^]*a partition of clicks[^]*in 0[^]*counting/)
    } finally {
      await own.stop()
      await clicks.remove({ graceMs: 0 })
    }
  })

  it('shows the values of a table, and true figures for compacted, trimmed and locked streams (requires Chromium)', async function () {
    if (browser == null) {
      return lacks(this, 'Chromium')
    }
    const prices = await client.createStream('prices', { compact: true, partitions: 2, segmentBytes: 1 << 20 })
    const table = prices.table()
    await Promise.all(Array.from({ length: 300 }, async (_, index) => await table.put(`item ${index % 3}`, `${index}`)))
    await prices.compact()
    const closed = await client.createStream('closed', { content: 'bytes', segmentBytes: 1 << 20 })
    await closed.append('old needle')
    await closed.trim({ before: 'end' })
    await closed.append('kept needle')
    await closed.lock()
    const [{ entries: survivors }, { entries: kept }] = [await prices.size(), await closed.size()]
    const own = await startConsole(await cluster.operator())

    try {
      await browser.open(own.link)
      await browser.textWith('3 nodes')
      await browser.run("location.hash = '#/streams'")
      await browser.textWith(new RegExp(`closed\\s+${kept}\\s[^\\n]*3 of 3\\s+locked`))
      await browser.textWith(
        new RegExp(`prices 2 partitions[^\\n]*\\s${survivors}\\s[^\\n]*the latest record of each key`)
      )
      await browser.run("location.hash = '#/stream/closed?text=needle'")
      await browser.textWith(/1 record found[^]*kept needle/)
      await browser.run("location.hash = '#/stream/closed'")
      await browser.textWith(/trimmed[^]*◆\s*locked/)

      await browser.run("location.hash = '#/stream/prices'")
      await browser.textWith(/Current values[^]*3 keys[^]*item 0\s+297[^]*item 1\s+298[^]*item 2\s+299/)
      await table.delete('item 0')
      await browser.textWith('2 keys')
      await browser.page.fill('[name=find]', 'item 2')
      await browser.page.press('[name=find]', 'Enter')
      await browser.textWith(/1 key with this prefix\s+Key[^\n]*\s+item 2\s+299/)
      expect(await browser.violations()).to.deep.equal([])
      expect(browser.messages).to.deep.equal([])
    } finally {
      await own.stop()
    }
  })

  it('searches by a header or a selector, reads no other records if it can, and exports them (requires Chromium)', async function () {
    if (browser == null) {
      return lacks(this, 'Chromium')
    }
    const shop = await client.createStream('shop', { indexedHeaders: ['customer'], segmentBytes: 1 << 20 })
    await shop.append(Array.from({ length: 450 }, (_, index) => ({
      headers: { customer: `c${index % 3}`, till: `t${index % 50}` },
      time: Date.UTC(1995, 0, 1 + index),
      value: `sale ${index}.`
    })))
    const own = await startConsole(await cluster.operator())

    try {
      await browser.open(own.link)
      await browser.textWith('3 nodes')
      await browser.run("location.hash = '#/stream/shop'")
      await browser.page.fill('[name=header]', 'customer=c1')
      await browser.page.press('[name=header]', 'Enter')
      await browser.textWith(/^100 records found in 100,.* there may be more\.[^]*sale 448\.[^]*sale 151\./m)
      await browser.run("location.hash = '#/stream/shop?header=customer%3Dc1&text=sale+4.'")
      await browser.textWith(/^1 record found in 150,.* read\. +Export/m)
      await browser.run("location.hash = '#/stream/shop?header=customer%3Dc1&from=30&text=sale+44'")
      await browser.textWith(/^3 records found in 140,[^]*sale 442[^]*sale 448/m)
      await browser.run("location.hash = '#/stream/shop?header=till%3Dt1'")
      await browser.textWith(/^9 records found in 450,/m)
      await browser.page.fill('[name=header]', '')
      await browser.page.fill(
        '[name=where]',
        '{"headers":{"customer":["c0","c1"]},"time":{"until":"1996-01-01T00:00Z"}}'
      )
      await browser.page.press('[name=where]', 'Enter')
      await browser.textWith(/^100 records found in 100,[^]*sale 364\./m)
      const download = browser.page.waitForEvent('download')
      await browser.page.click('text=Export all matches')
      const lines = (await readFile(await (await download).path(), 'utf8')).trimEnd().split('\n')
      expect(lines.map(line => JSON.parse(line).value)).to.deep.equal(
        [...Array(365).keys()].filter(index => index % 3 < 2).map(index => `sale ${index}.`)
      )
      await browser.page.fill('[name=where]', '{"customer":"c0"}')
      await browser.page.press('[name=where]', 'Enter')
      await browser.textWith('Where has the unknown field customer')
      expect(await browser.violations()).to.deep.equal([])
    } finally {
      await own.stop()
      await shop.remove({ graceMs: 0 })
    }
  })

  it('marks archived segments (requires Chromium)', async function () {
    if (browser == null) {
      return lacks(this, 'Chromium')
    }
    const folder = await mkdtemp(join(tmpdir(), 'catenary-console-'))
    const archiving = await LocalCluster.start(1, { archive: join(folder, 'archive') })
    const operator = await archiving.operator()
    const own = await startConsole(operator)

    try {
      const history = await operator.createStream('history', { content: 'bytes', segmentBytes: 64 * 1024 })
      await Promise.all(Array.from({ length: 30 }, async () => await history.append('x'.repeat(6_000))))
      await operator.cluster.archive.enable({ keepLocalMs: 0 })
      await browser.open(own.link)
      await browser.textWith('1 node')
      await browser.run("location.hash = '#/stream/history'")
      await browser.textWith(/1 of 3 copies[^]*0, archived[^]*Archive\s+archived/)
      expect(await browser.violations()).to.deep.equal([])
    } finally {
      await own.stop()
      await archiving.stop()
      await rm(folder, { recursive: true })
    }
  })

  it('shows the page that was chosen before its worker had started (requires Chromium)', async function () {
    if (browser == null) {
      return lacks(this, 'Chromium')
    }
    const { identifier } = await browser.devTools.send('Page.addScriptToEvaluateOnNewDocument', {
      source: `addEventListener('DOMContentLoaded', () => {
        history.replaceState(null, '', '#/streams')
        dispatchEvent(new Event('hashchange'))
      })`
    })

    try {
      await browser.open(`${server.url}?early`)
      await browser.textWith(/\d streams?[^]*orders/)
    } finally {
      await browser.devTools.send('Page.removeScriptToEvaluateOnNewDocument', { identifier })
    }
  })

  it('names the missing permission, and continues once it is granted to the key of the browser (requires Chromium)', async function () {
    if (browser == null) {
      return lacks(this, 'Chromium')
    }
    const closed = await LocalCluster.start(1, { closed: true })
    const operator = await closed.operator()
    await operator.createStream('ledger', { content: 'bytes', replication: 1 })
    let site = await serve(operator, closed, 0)

    try {
      await browser.open(`http://127.0.0.1:${site.port}/`)
      const [, subject = ''] = /catenary grant (\w+) observe,read '\*'/.exec(
        await browser.textWith("observe,read '*'")
      )!
      await browser.run("location.hash = '#/groups'")
      await browser.textWith('Consumer groups')
      await browser.run("location.hash = '#/'")
      await operator.access.grant({ subject, rights: ['observe'], streams: '*' })
      await browser.textWith('1 node, 1 stream')
      await browser.run("location.hash = '#/stream/ledger'")
      await browser.textWith(`catenary grant ${subject} read ledger`)
      await operator.access.grant({ subject, rights: ['read'], streams: '*' })
      await browser.textWith('The stream has no records yet')

      await browser.open(`http://127.0.0.1:${site.port}/?again`)
      await browser.textWith('1 node, 1 stream')
      await operator.access.nameKey({ peer: subject, name: 'viewer' })
      await browser.open(`http://127.0.0.1:${site.port}/?again#/events`)
      await browser.textWith(`granted read on all streams to viewer (${subject})`)
      await browser.run("location.hash = '#/'")
      await site.stop()
      await browser.textWith('No node answers this page')
      site = await serve(operator, closed, site.port)
      await browser.textWith(/^(?![^]*No node answers)[^]*1 node, 1 stream/)
    } finally {
      await site.stop()
      await closed.stop()
    }
  })

  it('marks names and blocks as linked while they have no majority (requires Chromium)', async function () {
    if (browser == null) {
      return lacks(this, 'Chromium')
    }
    const failing = await LocalCluster.start(3)
    const operator = await failing.operator()
    const ledger = await operator.createStream('ledger', { indexedHeaders: ['to'] })
    await ledger.append({ value: 'pay 99 to eve' })
    await ledger.erase([0], { delayMs: 0 })
    await eventually('the erasure has sealed the segment', async () => (await ledger.info()).segments.length === 2)
    const { token } = await ledger.append({ headers: { to: 'ada' }, value: 'pay 10 to ada' })
    for (const { peerId: node } of failing.file.nodes) {
      await ledger.stream({ from: token, follow: true, limit: 1, node }).next() // each node knows that it is committed
    }
    const own = await startConsole(operator)
    const marks = async (): Promise<string[]> =>
      await browser!.run("[...document.querySelectorAll('tbody th .mark')].map(({ ariaLabel }) => ariaLabel)")

    try {
      await browser.open(own.link)
      await browser.textWith('3 nodes, 1 stream')
      await Promise.all([failing.stopNode(1), failing.stopNode(2)])
      await browser.open(`${own.url}?again#/stream/ledger?block=${token}`)
      await browser.textWith(
        /✖ no majority[^]*The name is not confirmed[^]*No majority has confirmed [12] records?[^]*Record \d ◇ linked/
      )
      expect((await marks())[0]).to.equal('linked')
      await browser.open(`${own.url}?again#/stream/ledger?text=ada`)
      await browser.textWith('1 record found')
      expect(await marks()).to.deep.equal(['linked'])
      await browser.open(`${own.url}?again#/stream/ledger?header=to%3Dada`)
      await browser.textWith('1 record found in 1,')
      expect(await marks()).to.deep.equal(['linked'])

      await browser.open(`${own.url}?again#/stream/ledger`)
      await browser.textWith(/Live: [^]*pay 10/)
      await failing.startNode(1)
      await browser.textWith(/^(?![^]*(not confirmed|No majority))[^]*● open[^]*Verified up to height/)
      await browser.textWith('pay 10') // The rows are replaced batch by batch, and this one is in the second segment.
      expect(await marks()).to.deep.equal(['verified', 'verified'])
    } finally {
      await own.stop()
      await failing.stop()
    }
  })

  it('warns without TLS, stores no key, and still verifies (requires Chromium)', async function () {
    if (browser == null) {
      return lacks(this, 'Chromium')
    }
    const site = await serve(client, cluster, 0)

    try {
      await browser.open(`http://console.example:${site.port}/#/stream/orders`)
      await browser.textWith(/loaded without TLS[^]*Verified up to height [\d,]+, from the stream’s id through/)
      const stored = async (name: string): Promise<string[]> =>
        await browser!.run(`new Promise(resolve => {
          indexedDB.open('catenary').onsuccess = ({ target: { result } }) => {
            result.transaction('${name}').objectStore('${name}').getAllKeys().onsuccess = ({ target }) => resolve(target.result)
          }
        })`)
      expect(await stored('keys')).to.deep.equal([])
      expect(await stored('segments')).to.deep.equal([orders.id])
    } finally {
      await site.stop()
    }
  })

  it('refuses another cluster than on the first visit, until the user trusts it (requires Chromium)', async function () {
    if (browser == null) {
      return lacks(this, 'Chromium')
    }

    await browser.open(`${server.url}?first`)
    await browser.textWith('3 nodes')
    expect(await browser.run('Object.values(localStorage)')).to.deep.equal([cluster.file.cluster])
    await browser.run("localStorage.setItem(localStorage.key(0), 'earlier')")
    await browser.open(`${server.url}?second`)
    expect(await browser.textWith('leads to another cluster')).to.contain('earlier').and.contain(cluster.file.cluster)
    await browser.run("document.querySelector('button').click()")
    await browser.textWith('3 nodes')
  })

  it("serves a user's own page, which follows a stream (requires Chromium)", async function () {
    if (browser == null) {
      return lacks(this, 'Chromium')
    }
    const greetings = await client.createStream('greetings', { content: 'bytes' })
    await greetings.append('hello')
    const own = await startConsole(client, {
      page: fileURLToPath(new URL('../../../examples/browser', import.meta.url))
    })

    try {
      await browser.open(own.link)
      await browser.textWith(/Verified 1 record\.[^]*hello/)
      await greetings.append(SCRIPT)
      await browser.textWith(SCRIPT)
      expect(browser.messages).to.deep.equal([])
    } finally {
      await own.stop()
    }
    const missing = await startConsole(client, { page: cluster.dir }).catch((err: Error) => err)
    expect(missing).to.be.instanceOf(InvalidArgumentError).with.property('message').that.contains('index.html')
  })
})

/** Connects as the page's worker does, but over TCP. */
async function withConnector (
  { file }: LocalCluster,
  use: (connector: NodeConnector, client: Client) => Promise<void>
): Promise<void> {
  const privateKey = await generateKeyPair('Ed25519')
  const libp2p = await createLibp2p({
    privateKey,
    transports: [tcp()],
    connectionEncrypters: [noise()],
    streamMuxers: [yamux()]
  })
  try {
    const connector = overLibp2p(libp2p, privateKey)
    await using client = new Client(connector, { peers: file.nodes })
    await use(connector, client)
  } finally {
    await libp2p.stop()
  }
}

/** Serves the console as a node does. */
async function serve (client: Client, { file }: LocalCluster, port: number): Promise<NodeConsole> {
  const site = new NodeConsole(
    {
      client,
      log: Object.assign(() => {}, { error: () => {}, warn: () => {}, trace: () => {} }),
      members: { cells: () => file.nodes }
    },
    { host: '127.0.0.1', port, names: ['console.example'] }
  )
  await site.start()

  return site
}

async function codeOf ({ link }: ConsoleServer): Promise<string> {
  return /name="code" value="(\w+)"/.exec(await readFile(new URL(link), 'utf8'))![1]!
}

/** Posts a code, and returns the cookie that the answer sets. */
async function cookieFor ({ url }: ConsoleServer, code: string): Promise<string | null> {
  return (await fetch(new URL('/', url), { method: 'POST', body: new URLSearchParams({ code }) })).headers.get(
    'set-cookie'
  )
}

async function signIn (server: ConsoleServer): Promise<string> {
  return (await cookieFor(server, await codeOf(server)))!.split(';')[0]!
}

async function sessionOf (server: ConsoleServer, holder: string): Promise<ConsoleSession> {
  const answer = await fetch(`${server.url}session?for=${holder}`, { headers: { cookie: await signIn(server) } })

  return await answer.json() as ConsoleSession
}

/**
 * Makes the next node that a client asks for a stream's first blocks change them, and compute all hashes again.
 * Returns a function that undoes this.
 */
function forge ({ file }: LocalCluster, stream: string): () => void {
  const { prototype } = NodeReadService
  const read = Reflect.get(prototype, 'read')
  let liar: NodeReadService | undefined
  prototype.read = async function* (request, peer, signal) {
    const isLiar = request.stream === stream && request.from.type === 'height' && request.from.height === 0 &&
      file.nodes.every(({ peerId }) => peerId !== peer) && (liar ??= this) === this
    const forger = new Forger('', { edit: 'change', disguise: 'kept' })
    for await (const event of read.call(this, request, peer, signal)) {
      yield isLiar ? forger.forge(event) : event
    }
  }

  return () => {
    prototype.read = read
  }
}
