import { setImmediate as turn } from 'node:timers/promises'
import { connect } from 'node:net'
import { isDeepStrictEqual } from 'node:util'
import { expect } from 'chai'
import { createLibp2p } from 'libp2p'
import { peerIdFromString } from '@libp2p/peer-id'
import { multiaddr } from '@multiformats/multiaddr'
import { RejectionLog } from '../../src/base/rejection-log.js'
import { FairBoundedSet } from '../../src/base/fair-bounded-set.js'
import {
  ConnectionGuard,
  PEER_STREAMS_MAX,
  SILENT_STREAMS_MAX,
  STREAMS_BURST,
  UNREAD_TIMEOUT_MS
} from '../../src/transport/connection-guard.js'
import { bothEncrypters } from '../../src/transport/encrypters.js'
import { baseOptions } from '../../src/transport/host.js'
import { signer } from '../chain/examples.js'
import { ManualClock } from '../manual-clock.js'
import { startLibp2p, until } from '../protocols/world.js'
import type { Socket } from 'node:net'
import type { Connection, Libp2p, MultiaddrConnection } from '@libp2p/interface'
import type { Members } from '../../src/base/members.js'
import type { ConnectionGuardOptions } from '../../src/transport/connection-guard.js'

const ECHO = '/test/echo/1'

/** What yamux has besides its interface: any peer that speaks the protocol can send this. */
interface RawMuxer {
  readonly maConn: { pause(): void, resume(): void, send(data: Uint8Array): boolean }
  sendFrame(header: { type: number, flag: number, streamID: number, length: number }): boolean
}

const rawMuxer = (connection: Connection): RawMuxer => (connection as unknown as { muxer: RawMuxer }).muxer

describe('a bounded set', () => {
  it('evicts the oldest item of the largest group', () => {
    const crowd = new FairBoundedSet<string>(3, 'newest')
    for (const [name, group] of [['a1', 'a'], ['b1', 'b'], ['b2', 'b']] as const) {
      expect(crowd.add(name, group)).to.equal(undefined)
    }

    expect(crowd.add('c1', 'c')).to.equal('b1')
    expect(crowd.add('d1', 'd')).to.equal('a1')
    crowd.delete('b2')
    crowd.delete('nobody')
    expect(crowd.add('a2', 'a')).to.equal(undefined)
    expect(crowd.size).to.equal(3)
  })

  it('evicts the newcomer if it prefers the oldest items and all groups are equal', () => {
    const crowd = new FairBoundedSet<string>(2, 'oldest')
    crowd.add('a1', 'a')
    crowd.add('b1', 'b')

    expect(crowd.add('c1', 'c')).to.equal('c1')
    expect(crowd.size).to.equal(2)
  })
})

describe('the connection guard', () => {
  const nodes: Libp2p[] = []
  const sockets: Socket[] = []
  let refusals: RejectionLog

  afterEach(async () => {
    sockets.splice(0).forEach(socket => {
      socket.destroy()
    })
    await Promise.all(
      nodes.splice(0).map(async node => {
        await node.stop()
      })
    )
    refusals.close()
  })

  /** @param onOpen - gets each connection before the guard does */
  async function node (
    options: ConnectionGuardOptions = {},
    onOpen?: (connection: Connection) => void
  ): Promise<Libp2p> {
    refusals = new RejectionLog({ report: () => {} })
    const door = new ConnectionGuard({ refusals, ...options })
    const libp2p = await createLibp2p({
      ...baseOptions(undefined, await bothEncrypters()),
      start: false,
      addresses: { listen: ['/ip4/127.0.0.1/tcp/0'] },
      connectionGater: door.gater
    })
    libp2p.addEventListener('connection:open', ({ detail }) => onOpen?.(detail))
    door.watch(libp2p)
    await libp2p.handle(ECHO, stream => {
      stream.addEventListener('message', ({ data }) => {
        stream.send(data)
      })
    }, { maxInboundStreams: 512 })
    await libp2p.start()
    nodes.push(libp2p)

    return libp2p
  }

  async function peer (): Promise<Libp2p> {
    const libp2p = await startLibp2p()
    nodes.push(libp2p)

    return libp2p
  }

  const answers = async (connection: Connection): Promise<void> => {
    const stream = await connection.newStream(ECHO)
    const answer = new Promise(resolve => {
      stream.addEventListener('message', resolve)
    })
    stream.send(Uint8Array.of(1))
    await answer
    await stream.close()
  }

  it('admits a client while others hold every possible handshake, silently, and from loopback too', async () => {
    const libp2p = await node({ unfinishedMax: 4 })
    const { port } = libp2p.getMultiaddrs()[0]!.toString().match(/tcp\/(?<port>\d+)/)!.groups as { port: string }
    let closed = 0
    for (let silent = 0; silent < 12; silent++) {
      const socket = connect(Number(port), '127.0.0.1')
      socket.on('error', () => {}).on('close', () => {
        closed++
      })
      sockets.push(socket)
    }
    await until(() => closed >= 8)
    await answers(await (await peer()).dial(libp2p.getMultiaddrs()))

    expect(refusals.counts.get('handshakes that were never finished')).to.be.at.least(8)
  })

  it('limits the connections of one peer, of which it closes the oldest, but not those of a member', async () => {
    const [client, member] = [await peer(), await peer()]
    const members = { has: (id: string) => id === member.peerId.toString(), cells: () => [] } as unknown as Members
    const libp2p = await node({ peerConnectionsMax: 2, members })
    const dial = async (from: Libp2p): Promise<Connection[]> => {
      const connections: Connection[] = []
      for (let count = 0; count < 4; count++) {
        connections.push(
          await from.dial(libp2p.getMultiaddrs().map(address => multiaddr(address.toString())), { force: true })
        )
      }
      return connections
    }
    const connections = await dial(client)
    await until(() => connections.filter(({ status }) => status === 'open').length === 2)

    expect(connections.map(({ status }) => status === 'open')).to.deep.equal([false, false, true, true])
    expect((await dial(member)).every(({ status }) => status === 'open')).to.equal(true)
  })

  it('admits peers from the last address of a member, although others there violated the protocol', () => {
    refusals = new RejectionLog({ report: () => {} })
    const member = peerIdFromString(signer(0).peerId)
    const members = {
      cells: () => [{
        peerId: signer(0).peerId,
        addresses: ['/dns4/a.example/tcp/4001', '/dns4/a.example/teleport/7']
      }],
      has: (peer: string) => peer === signer(0).peerId
    } as unknown as Members
    const door = new ConnectionGuard({ refusals, members })
    const from = (host: string): MultiaddrConnection =>
      ({ remoteAddr: multiaddr(`/ip4/${host}/tcp/9`), addEventListener: () => {} }) as unknown as MultiaddrConnection
    const [home, elsewhere] = ['10.0.0.7', '10.0.0.8']
    void door.gater.denyInboundEncryptedConnection!(member, from(home))
    for (let offence = 0; offence < 50; offence++) {
      door.offended(from(home))
      door.offended(from(elsewhere))
    }

    expect([home, elsewhere].map(host => door.gater.denyInboundConnection!(from(host)))).to.deep.equal([false, true])
  })

  for (const member of ['muxer', 'incomingStream']) {
    it(`closes a connection that it can't guard, because the private member ${member} is missing`, async () => {
      const libp2p = await node({}, connection => {
        Object.assign(member === 'muxer' ? connection : rawMuxer(connection), { [member]: undefined })
      })
      const closed = new Promise<Connection>(resolve => {
        libp2p.addEventListener('connection:close', ({ detail }) => {
          resolve(detail)
        })
      })
      await (await peer()).dial(libp2p.getMultiaddrs()).catch(() => {})

      expect((await closed).status).to.equal('aborted')
      expect([...refusals.counts]).to.deep.equal([['connections that could not be guarded', 1]])
    })
  }

  it('disconnects a peer that pings without end', async () => {
    const libp2p = await node()
    const connection = await (await peer()).dial(libp2p.getMultiaddrs())
    await answers(connection)
    // answers that it hasn't asked for are its own business
    Object.assign(rawMuxer(connection), { handlePing: () => {} })
    for (let id = 1; id <= 200; id++) {
      rawMuxer(connection).sendFrame({ type: 2, flag: 1, streamID: 0, length: id })
    }
    await until(() => connection.status !== 'open')

    expect(refusals.counts.get('peers that ping without end')).to.equal(1)
  })

  it('counts violations that arrive together once, so that other peers at that address are still admitted', async () => {
    const libp2p = await node()
    const connection = await (await peer()).dial(libp2p.getMultiaddrs())
    await answers(connection)
    const pings = Buffer.alloc(12 * 200)
    for (let at = 0; at < pings.length; at += 12) {
      pings.writeUInt32BE(0x0002_0001, at)
      pings.writeUInt32BE(at, at + 8)
    }
    rawMuxer(connection).maConn.send(pings)
    await until(() => connection.status !== 'open')

    expect(refusals.counts.get('peers that ping without end')).to.equal(1)
    await answers(await (await peer()).dial(libp2p.getMultiaddrs()))
  })

  /** Opens and abandons streams until the node stops reading. `there` is the node's end of the connection. */
  async function pausedConnection (): Promise<
    { clock: ManualClock, libp2p: Libp2p, connection: Connection, there: { readStatus: string } }
  > {
    const clock = new ManualClock()
    const libp2p = await node({ clock })
    const connection = await (await peer()).dial(libp2p.getMultiaddrs())
    await answers(connection)
    const there = (rawMuxer(libp2p.getConnections()[0]!) as unknown as { maConn: { readStatus: string } }).maConn
    for (let id = 10_001; id <= 10_001 + 2 * STREAMS_BURST; id += 2) {
      rawMuxer(connection).sendFrame({ type: 1, flag: 1, streamID: id, length: 0 })
      rawMuxer(connection).sendFrame({ type: 1, flag: 8, streamID: id, length: 0 })
    }
    await until(() => there.readStatus === 'paused')

    return { clock, libp2p, connection, there }
  }

  it('stops reading from a peer that opens and abandons streams, until its rate allows more', async () => {
    const { clock, connection, there } = await pausedConnection()
    await clock.advance(15_000)

    expect(there.readStatus).to.equal('readable')
    await answers(connection)
  })

  it('closes a connection whose peer has closed its end while it was paused', async () => {
    const { clock, libp2p, connection, there } = await pausedConnection()
    // libp2p sets this after the peer's last bytes, even during a pause, and then throws if reading is resumed
    there.readStatus = 'closed'
    await clock.advance(15_000)

    await until(() => connection.status !== 'open')
    await answers(await (await peer()).dial(libp2p.getMultiaddrs()))
  })

  it('does other work while it handles hundreds of new streams of one packet', async () => {
    const libp2p = await node()
    const connection = await (await peer()).dial(libp2p.getMultiaddrs())
    await answers(connection)
    const there = rawMuxer(libp2p.getConnections()[0]!) as unknown as { streams: unknown[] }
    const maConn = (rawMuxer(connection) as unknown as { maConn: { send: (bytes: Uint8Array) => void } }).maConn
    const before = there.streams.length
    maConn.send(Buffer.concat(Array.from({ length: 500 }, (_, index) => {
      const frame = Buffer.from([0, 1, 0, 1, 0, 0, 0, 0, 0, 0, 0, 0])
      frame.writeUInt32BE(10_001 + 2 * index, 4)
      return frame
    })))

    const opened: number[] = []
    for (let last = before; last < before + 500; last = there.streams.length) {
      await turn()
      opened.push(there.streams.length - last)
    }
    expect(Math.max(...opened)).to.be.within(1, 128)
    connection.abort(new Error('enough'))
    await until(() => libp2p.getConnections().length === 0)
  })

  it("rejects a peer's streams over the limit, and keeps its connection", async () => {
    const libp2p = await node()
    const connection = await (await peer()).dial(libp2p.getMultiaddrs())
    await answers(connection)
    const muxer = rawMuxer(connection) as RawMuxer & { handleFrame: (frame: { header: unknown }) => void }
    const received: unknown[] = []
    muxer.handleFrame = ({ header }) => received.push(header)
    const lastId = 10_001 + 2 * PEER_STREAMS_MAX
    for (let streamID = 10_001; streamID <= lastId; streamID += 2) {
      muxer.sendFrame({ type: 1, flag: 1, streamID, length: 0 })
    }

    await until(() =>
      received.some(header => isDeepStrictEqual(header, { type: 1, flag: 8, streamID: lastId, length: 0 }))
    )
    expect(connection.status).to.equal('open')
    connection.abort(new Error('enough'))
    await until(() => libp2p.getConnections().length === 0)
  })

  it('resets the streams of an address beyond its budget before they take memory, however many peers open them', async () => {
    const clock = new ManualClock()
    refusals = new RejectionLog({ report: () => {} })
    const door = new ConnectionGuard({ clock, refusals })
    let open: (event: { detail: unknown }) => void = () => {}
    door.watch({
      addEventListener: (_: string, listener: typeof open) => {
        open = listener
      }
    })
    interface OpenStream {
      id: string
      protocol: string
      status: string
      abort: () => void
    }
    const streams: OpenStream[] = []
    let resets = 0
    let closed = 0
    const connect = (peerId: string, host = '192.0.2.1'): (id: number) => void => {
      const own: OpenStream[] = []
      const muxer = {
        maConn: Object.assign(new EventTarget(), { status: 'open', pause: () => {}, resume: () => {} }),
        streams: own,
        decoder: { buffer: {}, emitFrames: () => [] },
        onData: () => {},
        handleFrame: () => {},
        handlePing: () => {},
        sendFrame: () => {
          resets++
          return true
        },
        incomingStream: (id: number) => {
          const stream = {
            id: String(id),
            protocol: '',
            status: 'open',
            abort: () => {
              stream.status = 'aborted'
            }
          }
          own.push(stream)
          streams.push(stream)
        }
      }
      open({
        detail: Object.assign(new EventTarget(), {
          direction: 'inbound',
          id: peerId,
          abort: () => closed++,
          remotePeer: peerId,
          remoteAddr: multiaddr(`/ip4/${host}/tcp/1`),
          muxer
        })
      })
      return id => {
        muxer.incomingStream(id)
      }
    }
    const silent = (): number => streams.filter(({ protocol, status }) => protocol === '' && status === 'open').length

    for (let peer = 0; peer < 40; peer++) {
      const incoming = connect(`peer ${peer}`)
      for (let id = 1; id <= 1_024; id++) {
        incoming(id)
      }
      await clock.advance(1_000)
    }
    expect(silent()).to.equal(SILENT_STREAMS_MAX)
    // no single reset is written to a connection that is closed for them
    expect([closed, resets]).to.deep.equal([39, 0])

    // streams that name their protocol make way for others
    streams.forEach(stream => {
      stream.protocol = ECHO
    })
    await clock.advance(1_000)
    connect('honest')(1)
    expect(silent()).to.equal(1)

    // many addresses together have a budget too
    for (let host = 1; host <= 5; host++) {
      const incoming = connect(`host ${host}`, `198.51.100.${host}`)
      for (let id = 1; id <= 1_000; id++) {
        incoming(id)
      }
    }
    expect(silent()).to.be.at.most(2 * SILENT_STREAMS_MAX)

    // an address can't fill its budget again by abandoning its streams
    const fill = async (peerId: string): Promise<number> => {
      streams.splice(0).forEach(stream => {
        stream.abort()
      })
      await clock.advance(1_000)
      const incoming = connect(peerId, '203.0.113.1')
      for (let id = 1; id <= SILENT_STREAMS_MAX; id++) {
        incoming(id)
      }
      return streams.length
    }
    expect(await fill('first')).to.equal(SILENT_STREAMS_MAX)
    expect(await fill('second')).to.be.at.most(1)
  })

  it('stops reading from a peer that reads no responses, and closes its connection after a while', async () => {
    const clock = new ManualClock()
    const libp2p = await node({ clock })
    const connection = await (await peer()).dial(libp2p.getMultiaddrs())
    await answers(connection)
    const there = rawMuxer(libp2p.getConnections()[0]!)
    const { maConn } = there as unknown as { maConn: { readStatus: string, send: (data: unknown) => boolean } }
    // a peer that doesn't read: nothing more can be written to it
    maConn.send = () => false
    for (let count = 0; count <= 1_024; count++) {
      there.sendFrame({ type: 1, flag: 8, streamID: 9, length: 0 })
    }
    expect(maConn.readStatus).to.equal('paused')
    await clock.advance(UNREAD_TIMEOUT_MS)
    await until(() => connection.status !== 'open')

    expect(refusals.counts.get("peers that send and don't read")).to.equal(1)
  })
})
