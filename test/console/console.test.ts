import { createHash } from 'node:crypto'
import { once } from 'node:events'
import { readdir, readFile, writeFile } from 'node:fs/promises'
import { createServer as createHttpServer, get } from 'node:http'
import { createConnection, createServer } from 'node:net'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { gzipSync } from 'node:zlib'
import { generateKeyPair } from '@libp2p/crypto/keys'
import { peerIdFromPrivateKey } from '@libp2p/peer-id'
import { expect } from 'chai'
import { WebSocket } from 'ws'
import { InvalidArgumentError, NotAllowedError } from '../../src/base/errors.js'
import { encodeProof } from '../../src/chain/index.js'
import { parse } from '../../src/cli/parse.js'
import { NodeConsole } from '../../src/console/node-console.js'
import { Pipes } from '../../src/console/pipes.js'
import { startConsole } from '../../src/console/server.js'
import { consoleHashes } from '../../src/console/site.js'
import { eventually } from '../cluster/eventually.js'
import { LocalCluster } from '../cluster/local-cluster.js'
import { ManualClock } from '../manual-clock.js'
import { Chromium, findChromium } from './chromium.js'
import type { IncomingMessage } from 'node:http'
import type { AddressInfo, Socket } from 'node:net'
import type { Client, Stream } from '../../src/client/index.js'
import type { ConsoleServer } from '../../src/console/server.js'
import type { ConsoleSession } from '../../src/console/site.js'

const SCRIPT = '<img src=x onerror="document.title=1">'

describe('the console', () => {
  let cluster: LocalCluster
  let client: Client
  let orders: Stream
  let server: ConsoleServer
  let browser: Chromium | undefined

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
    server = await startConsole(client)
    const path = findChromium()
    browser = path == null ? undefined : await Chromium.start(path)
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
    const [response] = await once(get(new URL(path, server.url), { headers, method }), 'response') as [IncomingMessage]
    response.resume()
    return response.statusCode
  }

  it('answers only under its own address, with the code of the link, and changes nothing', async () => {
    const { port } = new URL(server.url)

    expect(await status('')).to.equal(200)
    expect(await status('', { host: `localhost:${port}` })).to.equal(200)
    expect(await status('', { host: `evil.example:${port}` })).to.equal(421)
    expect(await status('/')).to.equal(404)
    expect(await status('/wrong-code/session')).to.equal(404)
    expect(await status('%2e%2e/%2e%2e/package.json')).to.equal(404)
    expect(await status('session?for=nobody')).to.equal(400)
    expect(await status('', {}, 'POST')).to.equal(405)
  })

  it('connects only its own page, and only to members', async () => {
    const { origin } = new URL(server.url)
    const { peerId } = cluster.file.nodes[0]!
    const open = async (path: string, from: string, headers = {}): Promise<string> => {
      const socket = new WebSocket(new URL(path, server.url.replace('http', 'ws')), { origin: from, headers })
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
    expect(await open(`/wrong-code/ws/${peerId}`, origin)).to.contain('403')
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

  it('serves the small files whose hashes the command prints', async () => {
    const hashes = await consoleHashes()
    let zippedBytes = 0
    const served = await Promise.all([...hashes.keys()].map(async name => {
      const bytes = new Uint8Array(await (await fetch(new URL(name, server.url))).arrayBuffer())
      zippedBytes += gzipSync(bytes).length
      return [name, createHash('sha256').update(bytes).digest('hex')] as const
    }))

    expect(new Map(served)).to.deep.equal(hashes)
    expect(zippedBytes, '60 KB for the page, and 250 for the client that verifies').to.be.at.most(310_000)
    expect([...hashes.keys()]).to.include.members(['index.html', 'page.js', 'worker.js'])
    const lines: string[] = []
    const { command } = await parse(['console', '--hashes'])
    await command.run({ output: { result: async (_: object, line: string) => lines.push(line) } } as never)
    expect(lines).to.deep.equal([...hashes].map(([name, hash]) => `${hash}  ${name}`))
  })

  it('passes on no permissions that everyone has', async () => {
    const own = await startConsole(await cluster.connect())
    const session = await (await fetch(`${own.url}session?for=${client.peerId}`)).json() as ConsoleSession
    await own.stop()

    expect(session.credential).to.equal(undefined)
    expect(session.peers).to.have.length(3)
  })

  it('lets its page read what the user may read, and nothing more', async () => {
    const closed = await LocalCluster.start(1, { closed: true })
    try {
      const operator = await closed.operator()
      const ledger = await operator.createStream('ledger', { replication: 1 })
      await ledger.append('one')
      const own = await startConsole(operator)
      const privateKey = await generateKeyPair('Ed25519')
      const { credential } = await (await fetch(`${own.url}session?for=${peerIdFromPrivateKey(privateKey).toString()}`))
        .json() as ConsoleSession
      const page = await (await closed.connect(undefined, { privateKey, credential: credential!.text })).openStream(
        'ledger'
      )

      expect((await page.poll()).map(block => block.text())).to.deep.equal(['one'])
      expect(await page.append('two').catch((err: Error) => err)).to.be.instanceOf(NotAllowedError)
      await own.stop()
    } finally {
      await closed.stop()
    }
  })

  it('shows the cluster and its streams, verified in the browser, and names a node that forges data (requires Chromium)', async function () {
    if (browser == null) {
      return this.skip()
    }

    await browser.open(server.url)
    await browser.textWith(/3 nodes, 1 stream[^]*Recent events[^]*verified[^]*created stream orders/)
    expect(await browser.violations()).to.deep.equal([])

    await browser.run("document.querySelector('.placement .name').click()")
    await browser.textWith(/Event loop utilization\s+max: [\d.]+ %[^]*Open shards\s+max: \d/)
    await browser.run("location.hash = '#/streams'")
    await browser.textWith(/orders[^]*\d+ KiB\s+everything/)
    await orders.group('billing', { from: 'start' }).create()
    await browser.run("document.querySelector('tbody a').click()")
    await browser.textWith(/billing [\d.]+ \w+ lag/)
    await browser.textWith(
      /Verified up to height [\d,]+, from the stream’s id through \d+ signed seals?\. [23] of 3 nodes confirmed/
    )
    await browser.run(
      "[...document.querySelectorAll('button')].find(one => one.innerText === 'Verify all blocks').click()"
    )
    await browser.textWith(/All blocks below 1,0\d\d are valid/)
    await orders.append({ key: 'eve', value: SCRIPT })
    await browser.textWith(SCRIPT)
    await browser.run("document.querySelector('.blocks a').click()")
    await browser.textWith(/Block [\d,]+ ◆ verified[^]*Producer/)
    expect(await browser.violations()).to.deep.equal([])
    expect(await browser.run("document.querySelectorAll('main img').length")).to.equal(0)

    await browser.open(`${server.url}#/stream/orders?text=needle`)
    expect(await browser.textWith(/1 block found in [\d,]+/)).to.contain('"order":500').and.not.contain('"order":499')

    const proof = Buffer.from(encodeProof(await orders.prove({ height: 5 }))).toString()
    const drop = async (name: string, text: string): Promise<void> => {
      await browser!.run(`{
        const dataTransfer = new DataTransfer()
        dataTransfer.items.add(new File([${JSON.stringify(text)}], '${name}'))
        dispatchEvent(new DragEvent('drop', { dataTransfer }))
      }`)
    }
    await drop('good.json', proof)
    expect(await browser.textWith('good.json is valid.')).to.match(/Block 5 of stream orders: {"order":\d,"paid":100/)
    await drop('forged.json', proof.replace(/"end": ?\d/, '$&1'))
    await browser.textWith('forged.json is invalid:')

    await browser.open(`${server.url}#/stream/orders?from=0`)
    await browser.textWith('100 blocks found')
    let block = -1
    const text = await eventually('the page names the node', async () => {
      // the node may still write its file, or answer too late for the page
      await forge(cluster.data(1), orders.id)
      await browser!.run(`document.querySelectorAll('.blocks a')[${++block % 100}].click()`)
      const text = await browser!.textWith(`Block ${block % 100} ◆ verified`)
      return text.includes('sent invalid data') && text
    })
    expect(text).to.contain(`Node …${cluster.file.nodes[1]!.peerId.slice(-8)} sent invalid data.`).and.contain(
      '✖ 1 invalid'
    )
    expect(text).to.contain('"paid":100').and.not.contain('"paid":900')
    expect(browser.messages).to.deep.equal([])
  })

  it('shows large and binary blocks, and when a stream is removed (requires Chromium)', async function () {
    if (browser == null) {
      return this.skip()
    }
    const blobs = await client.createStream('blobs')
    await blobs.append(Uint8Array.of(0xff, 0xfe, 0x41))
    await blobs.append('x'.repeat(1_000_000))

    await browser.open(`${server.url}#/stream/blobs`)
    await browser.textWith('1,000,000')
    await browser.run("document.querySelectorAll('.blocks a')[0].click()")
    await browser.textWith('The first 16 KiB of 977 KiB')
    await browser.run("document.querySelectorAll('.blocks a')[1].click()")
    await browser.textWith(/Block 0 ◆ verified[^]*000000 {2}ff fe 41/)
    await blobs.remove()
    await browser.textWith('Could not read blobs')
    expect(browser.messages).to.deep.equal([])
  })

  it('names the missing permission, and continues once it is granted to the key of the browser (requires Chromium)', async function () {
    if (browser == null) {
      return this.skip()
    }
    const closed = await LocalCluster.start(1, { closed: true })
    const operator = await closed.operator()
    await operator.createStream('ledger', { replication: 1 })
    const serve = async (port: number): Promise<NodeConsole> => {
      const site = new NodeConsole(
        {
          client: operator,
          log: Object.assign(() => {}, { error: () => {}, trace: () => {} }),
          members: { all: () => closed.file.nodes }
        },
        { host: '127.0.0.1', port, names: ['console.example'] }
      )
      await site.start()
      return site
    }
    let site = await serve(0)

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
      await browser.textWith('The stream has no blocks yet')

      await browser.open(`http://127.0.0.1:${site.port}/?again`)
      await browser.textWith('1 node, 1 stream')
      await browser.open(`http://127.0.0.1:${site.port}/?again#/events`)
      await browser.textWith(`granted read on all streams to ${subject}`)
      await browser.run("location.hash = '#/'")
      await site.stop()
      await browser.textWith('No node answers this page')
      site = await serve(site.port)
      await browser.textWith(/^(?![^]*No node answers)[^]*1 node, 1 stream/)
    } finally {
      await site.stop()
      await browser.open('about:blank')
      browser.messages.length = 0 // the lost connections
      await closed.stop()
    }
  })

  it('refuses another cluster than on the first visit, until the user trusts it (requires Chromium)', async function () {
    if (browser == null) {
      return this.skip()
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
      return this.skip()
    }
    const greetings = await client.createStream('greetings')
    await greetings.append('hello')
    const own = await startConsole(client, {
      page: fileURLToPath(new URL('../../../examples/browser', import.meta.url))
    })

    try {
      await browser.open(own.url)
      await browser.textWith(/Verified 1 blocks[^]*hello/)
      await greetings.append(SCRIPT)
      await browser.textWith(SCRIPT)
      expect(browser.messages).to.deep.equal([])
    } finally {
      await browser.open('about:blank')
      await own.stop()
    }
    const missing = await startConsole(client, { page: cluster.dir }).catch((err: Error) => err)
    expect(missing).to.be.instanceOf(InvalidArgumentError).with.property('message').that.contains('index.html')
  })
})

/** Changes every amount in the first segment of a node's copy. */
async function forge (data: string, stream: string): Promise<void> {
  const folder = join(data, 'streams', stream)
  // once a segment has an index, nothing else writes to its file
  const index = await eventually(
    'the first segment is sealed',
    async () => (await readdir(folder)).find(name => /^0+-.*\.index$/.test(name))
  )
  const path = join(folder, index.replace(/index$/, 'data'))
  await writeFile(
    path,
    Buffer.from((await readFile(path, 'latin1')).replaceAll('"paid":100', '"paid":900'), 'latin1'),
    { flag: 'r+' }
  )
}
