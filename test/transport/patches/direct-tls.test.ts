import { generateKeyPair } from '@libp2p/crypto/keys'
import { defaultLogger } from '@libp2p/logger'
import { peerIdFromPrivateKey } from '@libp2p/peer-id'
import { tcp } from '@libp2p/tcp'
import { tls } from '@libp2p/tls'
import { getNetConfig, multiaddrConnectionPair } from '@libp2p/utils'
import { yamux } from '@libp2p/yamux'
import { multiaddr } from '@multiformats/multiaddr'
import { expect } from 'chai'
import { createLibp2p } from 'libp2p'
import { createHook } from 'node:async_hooks'
import { once } from 'node:events'
import { createServer, Socket } from 'node:net'
import { getDefaultHighWaterMark } from 'node:stream'
import { mock } from 'node:test'
import { directTls } from '../../../src/transport/patches/direct-tls.js'
import { failureOf } from '../../cluster/eventually.js'
import { DamagingProxy } from '../../damaging-proxy.js'
import { needs } from '../../needs.js'
import type { Libp2p, MessageStream, Stream, StreamCloseEvent } from '@libp2p/interface'
import type { TLSComponents } from '@libp2p/tls'

const ECHO = '/catenary-test/echo/1'
const BYTES = Buffer.from(Array.from({ length: 3_000_000 }, (_, at) => at * at >> 7))

describe('TLS on the socket', () => {
  const started: Libp2p[] = []

  afterEach(async () => {
    await Promise.all(
      started.splice(0).map(async libp2p => {
        await libp2p.stop()
      })
    )
  })

  async function start (encrypter: typeof tls, listen: string[] = []): Promise<Libp2p> {
    const libp2p = await createLibp2p({
      addresses: { listen },
      transports: [tcp()],
      connectionEncrypters: [encrypter()],
      streamMuxers: [yamux()]
    })
    started.push(libp2p)
    await libp2p.handle(ECHO, stream => {
      echo(stream)
    })

    return libp2p
  }

  async function pair (dialling: typeof tls, listening: typeof tls): Promise<[dialling: Libp2p, listening: Libp2p]> {
    return [await start(dialling), await start(listening, ['/ip4/127.0.0.1/tcp/0'])]
  }

  for (
    const [name, dialling, listening] of [
      ['itself', directTls, directTls],
      ['the package that it stands in for, as dialler', directTls, tls],
      ['the package that it stands in for, as listener', tls, directTls]
    ] as const
  ) {
    it(`carries bytes both ways with ${name}`, async () => {
      const [from, to] = await pair(dialling, listening)
      const stream = await from.dialProtocol(to.getMultiaddrs(), ECHO)

      const [connection] = from.getConnections()
      expect(connection?.encryption).to.equal('/tls/1.0.0')
      expect(connection?.multiplexer).to.equal('/yamux/1.0.0')
      expect(Buffer.compare(await echoed(stream, BYTES), BYTES)).to.equal(0)
    })
  }

  it('works again once a clock that was ahead is set right', async () => {
    const [from, to] = await pair(directTls, directTls)
    const right = Date
    try {
      globalThis.Date = class extends right {
        static override now (): number {
          return right.now() + 2 * 3_600_000
        }
        constructor (...given: []) {
          super(...(given.length === 0 ? [right.now() + 2 * 3_600_000] as unknown as [] : given))
        }
      } as DateConstructor
      await from.dial(to.getMultiaddrs())
    } finally {
      globalThis.Date = right
    }

    for (const other of [await start(directTls), await start(tls)]) {
      expect((await other.dial(to.getMultiaddrs())).status).to.equal('open')
    }
  })

  it('uses no JavaScript stream between the socket and the encryption', async () => {
    const made: string[] = []
    const hook = createHook({
      init: (_, type) => {
        made.push(type)
      }
    }).enable()
    try {
      const [from, to] = await pair(directTls, directTls)
      await from.dial(to.getMultiaddrs())
    } finally {
      hook.disable()
    }

    expect(made).to.include('TLSWRAP')
    expect(made).not.to.include('JSSTREAM')
  })

  it('buffers 1 MiB on both sides, and leaves the default for other streams unchanged', async () => {
    const usual = getDefaultHighWaterMark(false)
    const [from, to] = await pair(directTls, directTls)
    await echoed(await from.dialProtocol(to.getMultiaddrs(), ECHO), BYTES.subarray(0, 10))
    const sockets = [from, to].map(libp2p =>
      (libp2p.getConnections()[0] as unknown as { muxer: { maConn: { socket: Socket } } }).muxer.maConn.socket
    )

    expect(sockets.map(socket => socket.writableHighWaterMark)).to.deep.equal([1024 * 1024, 1024 * 1024])
    expect(getDefaultHighWaterMark(false)).to.equal(usual)
  })

  it('tells concurrent inbound handshakes apart', async () => {
    const to = await start(directTls, ['/ip4/127.0.0.1/tcp/0'])
    const peers = await Promise.all([1, 2, 3].map(async () => await start(directTls)))
    const ports = await Promise.all(peers.map(async from => {
      await echoed(await from.dialProtocol(to.getMultiaddrs(), ECHO), BYTES.subarray(0, 10))
      return (from.getConnections()[0] as unknown as { maConn: { socket: Socket } }).maConn.socket.localPort
    }))

    expect(peers.map(({ peerId }) => getNetConfig(to.getConnections(peerId)[0]!.remoteAddr).port)).to.deep.equal(ports)
  })

  it('rejects a peer other than the one dialled, and keeps working', async () => {
    const [from, to] = await pair(directTls, directTls)
    const address = to.getMultiaddrs()[0]?.toString().split('/p2p/')[0] as string
    const other = peerIdFromPrivateKey(await generateKeyPair('Ed25519'))

    let refused: unknown
    await from.dial(multiaddr(`${address}/p2p/${other.toString()}`)).catch((err: unknown) => {
      refused = err
    })
    expect(refused).to.be.instanceOf(Error).with.property(
      'message',
      `a different peer answered: ${to.peerId.toString()}`
    )
    expect((await echoed(await from.dialProtocol(to.getMultiaddrs(), ECHO), BYTES)).length).to.equal(BYTES.length)
  })

  it('keeps working when a node discovers another address of its own', async function () {
    needs(this, 'more loopback addresses than 127.0.0.1')
    const libp2p = await start(directTls, ['/ip4/0.0.0.0/tcp/0'])
    const { port } = libp2p.getMultiaddrs()[0]!.toString().match(/tcp\/(?<port>\d+)/)!.groups as { port: string }
    for (let times = 0; times < 3; times++) {
      expect(await libp2p.dial(multiaddr(`/ip4/127.0.0.2/tcp/${port}`)).catch((err: unknown) => err)).to.have.property(
        'message',
        'Can not dial self'
      )
    }

    const other = await start(directTls)
    expect((await echoed(await other.dialProtocol(libp2p.getMultiaddrs(), ECHO), BYTES)).length).to.equal(BYTES.length)
  })

  it('closes with the connection, on both sides, whichever side closes it', async () => {
    for (const isDialler of [true, false]) {
      const [from, to] = await pair(directTls, directTls)
      await from.dialProtocol(to.getMultiaddrs(), ECHO)
      const here = from.getConnections()[0]!
      const there = to.getConnections()[0]!
      const closed = Promise.all([
        once(here as unknown as EventTarget, 'close'),
        once(there as unknown as EventTarget, 'close')
      ])

      if (isDialler) {
        await here.close()
      } else {
        there.abort(new Error('enough'))
      }
      await closed
    }
  })

  it('closes the socket instead of resetting it when libp2p aborts the connection below TLS', async () => {
    const below: MessageStream[] = []
    const noting = beforeHandshake(connection => {
      below.push(connection)
    })
    const [from, to] = await pair(noting, noting)
    await from.dialProtocol(to.getMultiaddrs(), ECHO)
    const [one, other] = below as [MessageStream, MessageStream]

    const closed = once(other as unknown as EventTarget, 'close')
    const reset = mock.method(Socket.prototype, 'resetAndDestroy')
    try {
      one.abort(new Error('enough'))
      expect(reset.mock.callCount()).to.equal(0)
    } finally {
      reset.mock.restore()
    }
    await closed
  })

  it('fails immediately if the socket has closed before the handshake', async () => {
    const closing = beforeHandshake(connection => {
      const { socket } = connection as unknown as { socket: Socket }
      socket.destroy()
    })
    const [from, to] = await pair(closing, directTls)

    const { message } = await failureOf(from.dial(to.getMultiaddrs()))

    expect(message).to.include('closed before the TLS handshake')
  })

  it('closes a connection because of an invalid record', async () => {
    const [from, to] = await pair(directTls, directTls)
    const proxy = await DamagingProxy.start(getNetConfig(to.getMultiaddrs()[0]!).port!)
    try {
      const stream = await from.dialProtocol(multiaddr(`/ip4/127.0.0.1/tcp/${proxy.port}`), ECHO)
      await echoed(stream, BYTES.subarray(0, 10))
      const closed = once(to.getConnections()[0] as unknown as EventTarget, 'close')

      proxy.damageNext()
      stream.send(BYTES.subarray(0, 10))
      const [{ error }] = await closed as [StreamCloseEvent]

      expect(error?.message).to.include('bad record mac')
    } finally {
      await proxy.stop()
    }
  })

  it('aborts a handshake that takes too long', async () => {
    const libp2p = await start(directTls)
    // agrees to speak TLS, and then sends nothing more
    const server = createServer(socket => {
      socket.resume().on('error', () => undefined).write('\x13/multistream/1.0.0\n\x0b/tls/1.0.0\n')
    }).listen(0, '127.0.0.1')
    await once(server, 'listening')
    const { port } = server.address() as { port: number }

    let failed: unknown
    await libp2p.dial(multiaddr(`/ip4/127.0.0.1/tcp/${port}`), { signal: AbortSignal.timeout(300) }).catch(
      (err: unknown) => {
        failed = err
      }
    )
    expect(failed).to.be.instanceOf(Error)
    server.close()
    await once(server, 'close')
  })

  it('leaves connections without a TCP socket to the package', async () => {
    const [outbound, inbound] = multiaddrConnectionPair()
    const components = async (): Promise<TLSComponents> => ({
      privateKey: await generateKeyPair('Ed25519'),
      logger: defaultLogger(),
      upgrader: { getStreamMuxers: () => new Map() } as unknown as TLSComponents['upgrader']
    })
    const [client, server] = [await components(), await components()]
    const [there, here] = await Promise.all([
      directTls()(client).secureOutbound(outbound),
      directTls()(server).secureInbound(inbound)
    ])

    expect(there.remotePeer.toString()).to.equal(peerIdFromPrivateKey(server.privateKey).toString())
    expect(here.remotePeer.toString()).to.equal(peerIdFromPrivateKey(client.privateKey).toString())
    outbound.abort(new Error('done'))
    inbound.abort(new Error('done'))
  })
})

/** Returns TLS on the socket that first passes each unencrypted connection to `act`. */
function beforeHandshake (act: (connection: MessageStream) => void): typeof tls {
  return () => components => {
    const encrypter = directTls()(components)
    for (const name of ['secureInbound', 'secureOutbound'] as const) {
      const secure = encrypter[name].bind(encrypter)
      encrypter[name] = async (connection, options) => {
        act(connection)
        return await secure(connection, options)
      }
    }

    return encrypter
  }
}

function echo (stream: Stream): void {
  stream.addEventListener('message', ({ data }) => {
    if (!stream.send(data)) {
      stream.pause()
      stream.addEventListener('drain', () => {
        stream.resume()
      }, { once: true })
    }
  })
}

async function echoed (stream: Stream, bytes: Uint8Array): Promise<Buffer> {
  const pieces: Uint8Array[] = []
  let length = 0
  const { promise, resolve } = Promise.withResolvers<void>()
  stream.addEventListener('message', ({ data }) => {
    pieces.push(data.subarray())
    length += data.byteLength
    if (length >= bytes.length) {
      resolve()
    }
  })
  for (let at = 0; at < bytes.length;) {
    const to = Math.min(bytes.length, at + 100_000)
    if (!stream.send(bytes.subarray(at, to))) {
      await new Promise(drained => {
        stream.addEventListener('drain', drained, { once: true })
      })
    }
    at = to
  }
  await promise

  return Buffer.concat(pieces)
}
