import { once } from 'node:events'
import { connect } from 'node:net'
import { expect } from 'chai'
import { InvalidArgumentError } from '../../src/base/errors.js'
import { HttpEndpoint } from '../../src/observe/http.js'
import { parseHttpAddress } from '../../src/observe/http-address.js'
import { eventually } from '../cluster/eventually.js'
import type { Socket } from 'node:net'

describe('health and metrics over HTTP', () => {
  let reasons: string[]
  let against: string[]
  let asked: number
  let reserved: boolean[]
  /** what `/readyz` waits for */
  let held: Promise<void> | undefined
  let endpoint: HttpEndpoint

  beforeEach(async () => {
    reasons = []
    against = []
    asked = 0
    reserved = []
    held = undefined
    endpoint = new HttpEndpoint({
      ...parseHttpAddress('0'),
      unready: async () => {
        asked++
        await held
        return reasons
      },
      unstoppable: reserve => {
        reserved.push(reserve)
        return against
      },
      metrics: {
        read: async accept => ({ contentType: accept?.includes('y') === true ? 'text/y' : 'text/x', text: 'a 1\n' })
      }
    })
    await endpoint.start()
  })

  afterEach(async () => {
    await endpoint.stop()
  })

  const get = async (
    path: string,
    init?: RequestInit
  ): Promise<{ status: number, type: string | null, text: string }> => {
    const response = await fetch(`${endpoint.url}${path}`, init)
    return { status: response.status, type: response.headers.get('content-type'), text: await response.text() }
  }

  it('report that the node is alive even if it is not ready, and why it is not', async () => {
    expect(await get('/readyz')).to.include({ status: 200, text: 'ok\n' })
    reasons = ['the catalog was not read', '2 segments are copied']

    expect(await get('/livez')).to.include({ status: 200, text: 'ok\n' })
    expect(await get('/readyz?verbose')).to.include({
      status: 503,
      text: 'the catalog was not read\n2 segments are copied\n'
    })
    expect(await get('/readyz', { headers: { accept: 'application/json' } })).to.deep.equal({
      status: 503,
      type: 'application/json',
      text: `${JSON.stringify({ ok: false, reasons })}\n`
    })
  })

  it('report whether the node can be stopped now, and the reasons against it', async () => {
    expect(await get('/can-stop')).to.include({ status: 200, text: 'ok\n' })
    against = ['stream orders would have no majority']
    expect(await get('/can-stop')).to.include({ status: 503, text: 'stream orders would have no majority\n' })

    const waiting = get('/can-stop?wait=60')
    expect(await get('/can-stop?wait=0')).to.include({ status: 503 })
    against = []
    expect(await waiting, 'once nothing speaks against it').to.include({ status: 200 })
  })

  it('reserve the right to stop only on request', async () => {
    for (const query of ['', '?wait=1', '?reserve=false', '?reserve=true']) {
      await get(`/can-stop${query}`)
    }

    expect(reserved).to.deep.equal([false, false, false, true])
  })

  it('reject a query that would reserve the right to stop, or not wait, by mistake', async () => {
    for (const query of ['reserve=0', 'reserve=False', 'reserved=false', 'wait=60s', 'wait=-1']) {
      expect(await get(`/can-stop?${query}`), query).to.include({ status: 400 })
    }
  })

  describe('under load from clients that misbehave', () => {
    const sockets: Socket[] = []
    const open = async (sends = ''): Promise<Socket> => {
      const { port } = new URL(endpoint.url!)
      const socket = connect(Number(port), '127.0.0.1')
      sockets.push(socket)
      socket.on('error', () => {})
      await once(socket, 'connect')
      socket.write(sends)
      return socket
    }
    const everything = async (socket: Socket): Promise<string> => {
      const parts: Buffer[] = []
      socket.on('data', (part: Buffer) => {
        parts.push(part)
      })
      await once(socket, 'close')
      return Buffer.concat(parts).toString()
    }

    afterEach(() => {
      sockets.splice(0).forEach(socket => {
        socket.destroy()
      })
    })

    it('answer probes even with more silent connections than the limit', async () => {
      const first = await open()
      const closed = once(first, 'close')
      first.resume()
      await Promise.all(
        Array.from({ length: 1_100 }, async (_, index) => await open(index % 2 === 0 ? '' : 'GET /livez HTTP/1.1\r\n'))
      )

      expect(await get('/livez')).to.include({ status: 200 })
      await closed
    })

    it('answer a slow probe during any number of other requests', async () => {
      const answer = Promise.withResolvers<void>()
      held = answer.promise
      const probe = get('/readyz')
      await eventually('the probe is being answered', () => asked === 1)
      for (let count = 0; count < 40; count++) {
        expect(await get('/can-stop')).to.include({ status: 200 })
        void open('GET /readyz HTTP/1.1\r\nhost: a\r\n\r\n')
      }
      await eventually('all others are being answered', () => asked === 41)
      answer.resolve()

      expect(await probe).to.include({ status: 200 })
    })

    it('close a connection that has sent nothing for a second', async () => {
      expect(await everything(await open())).to.equal('')
    })

    it('serve one request per connection, however many are sent together', async () => {
      await everything(await open('GET /readyz HTTP/1.1\r\nhost: x\r\n\r\n'.repeat(1_000)))
      expect(asked).to.equal(1)
      expect(await everything(await open('GET /readyz HTTP/1.1\r\nhost: x\r\n\r\n'))).to.match(
        /^HTTP\/1.1 200 [^]*connection: close/i
      )
    })

    it('reject headers that are too large', async () => {
      expect(await everything(await open(`GET /readyz HTTP/1.1\r\nhost: x\r\nx: ${'x'.repeat(20_000)}`))).to.match(
        /^HTTP\/1.1 431 /
      )
      expect(asked).to.equal(0)
    })
  })

  it('serve the metrics, and nothing else', async () => {
    expect(await get('/metrics')).to.deep.equal({ status: 200, type: 'text/x', text: 'a 1\n' })
    expect(await get('/metrics', { headers: { accept: 'text/y' } })).to.include({ type: 'text/y' })
    expect(await get('/')).to.include({ status: 404 })
    expect(await get('/metrics', { method: 'POST', body: 'x' })).to.include({ status: 405 })
  })

  it('name the address on which they can not listen', async () => {
    const { port } = new URL(endpoint.url!)
    const second = new HttpEndpoint({
      ...parseHttpAddress(port),
      unready: () => [],
      unstoppable: () => [],
      metrics: { read: async () => ({ contentType: '', text: '' }) }
    })
    const failure: unknown = await second.start().then(() => undefined, (err: unknown) => err)
    await second.stop()

    expect(failure).to.be.instanceOf(InvalidArgumentError).with.property('message').that.contains(`127.0.0.1:${port}`)
      .and.contains('EADDRINUSE')
  })

  it('accept a port, or a host and a port', () => {
    expect(parseHttpAddress('9464')).to.deep.equal({ host: '127.0.0.1', port: 9464 })
    expect(parseHttpAddress('[::]:0')).to.deep.equal({ host: '::', port: 0 })
    expect(parseHttpAddress('*:9464'), 'all addresses, of IPv4 and IPv6').to.deep.equal({ host: undefined, port: 9464 })
    for (const wrong of ['', 'x', ':1', '1.2.3.4', 'a:70000']) {
      expect(() => parseHttpAddress(wrong), wrong).to.throw(InvalidArgumentError, 'invalid address')
    }
  })
})
