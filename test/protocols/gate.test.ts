import { expect } from 'chai'
import {
  BusyError,
  ClosedError,
  DeadlineError,
  NotAdmittedError,
  ProtocolError,
  UnreachableError
} from '../../src/base/errors.js'
import { ManualClock } from '../manual-clock.js'
import { throwIfFailed } from '../../src/protocols/wire/errors.js'
import { Failed } from '../../src/protocols/wire/failure.pb.js'
import { PEER_CALLS_MAX } from '../../src/protocols/wire/gate.js'
import { Libp2pNetwork } from '../../src/protocols/wire/network.js'
import { giveUpSignal } from '../patience.js'
import { MiB, prefixed, rejection, settle, until, World } from './world.js'
import type { Channel } from '../../src/protocols/wire/channel.js'
import type { Served } from '../../src/protocols/wire/gate.js'
import type { TestNode } from './world.js'

const PROTOCOL = '/test/1'

function echo (node: TestNode, changes: Partial<Served> = {}): Promise<void> {
  return node.gate.serve({
    protocol: PROTOCOL,
    nodesOnly: false,
    messageBytesMax: 1000,
    streamsMax: 4,
    handle: async channel => {
      const request = await channel.read({ timeoutMs: node.gate.firstMessageTimeoutMs })
      if (request?.[0] === 0xff) {
        throw new ProtocolError('garbage')
      }
      if (request != null) {
        channel.send(request)
      }
    },
    ...changes
  })
}

describe('the gate', () => {
  const world = new World()
  afterEach(async () => {
    await world.close()
  })

  it('serves a peer and closes the stream after the answer', async () => {
    const [node, peer] = [await world.node(), await world.node()]
    await echo(node)
    const channel = await peer.network.open(node.where, PROTOCOL, MiB, giveUpSignal())
    channel.send(Uint8Array.of(1, 2))

    expect([...(await channel.read())!]).to.deep.equal([1, 2])
    expect(await channel.read()).to.equal(undefined)
    await channel.close()
    expect(await channel.closed).to.equal(undefined)
    expect(node.errors).to.deep.equal([])
  })

  it("rejects peers that aren't nodes if the protocol is for nodes, counts them, and runs no handler", async () => {
    const [node, stranger] = [await world.node(), await world.node()]
    node.members = new Set()
    let handled = false
    await echo(node, {
      nodesOnly: true,
      handle: async () => {
        handled = true
      }
    })
    const channel = await stranger.network.open(node.where, PROTOCOL, MiB, giveUpSignal())
    const answer = Failed.decode((await channel.read())!)

    expect(() => {
      throwIfFailed(answer)
    }).to.throw(NotAdmittedError).with.property('peer', stranger.peerId)
    await channel.close()
    expect(handled).to.equal(false)
    expect(node.gate.refused).to.equal(1)

    node.members.add(stranger.peerId)
    await stranger.network.open(node.where, PROTOCOL, MiB, giveUpSignal())
    await until(() => handled)
  })

  it('counts the call of an aborted stream until it has ended', async () => {
    const [node, client] = [await world.node(), await world.node()]
    node.members = new Set()
    const work = Promise.withResolvers<void>()
    let begun = 0
    await echo(node, {
      streamsMax: 2 * PEER_CALLS_MAX,
      handle: async () => {
        begun++
        await work.promise
      }
    })
    const ask = async (): Promise<Channel> => await client.network.open(node.where, PROTOCOL, MiB, giveUpSignal())
    for (let call = 1; call <= PEER_CALLS_MAX; call++) {
      const channel = await ask()
      channel.send(Uint8Array.of(1))
      await until(() => begun === call)
      channel.abort(new ClosedError('it has better things to do'))
    }

    const answer = await (await ask()).read()
    expect(() => {
      throwIfFailed(Failed.decode(answer!))
    }).to.throw(BusyError, 'concurrent calls')
    expect(begun).to.equal(PEER_CALLS_MAX)

    await echo(node, { protocol: `${PROTOCOL}/apart`, hasOwnBudget: true })
    const apart = await client.network.open(node.where, `${PROTOCOL}/apart`, MiB, giveUpSignal())
    apart.send(Uint8Array.of(7))
    expect([...(await apart.read())!], 'a protocol with its own budget').to.deep.equal([7])

    work.resolve()
    await settle()
    await ask()
    await until(() => begun === PEER_CALLS_MAX + 1)
  })

  it('gives the keys at one address the calls and the time of one key, except a key with a grant', async () => {
    const granted = await world.node()
    const node = await world.node({
      sharedAddressOf: () => 'address',
      clientOf: (peer, address) => peer === granted.peerId ? peer : address
    })
    node.members = new Set()
    const work = Promise.withResolvers<void>()
    const charged: Array<string | undefined> = []
    await echo(node, {
      streamsMax: PEER_CALLS_MAX,
      handle: async (_channel, _peer, lane) => {
        charged.push(lane?.client)
        await work.promise
      }
    })
    const ask = async ({ network }: TestNode): Promise<Channel> => {
      const channel = await network.open(node.where, PROTOCOL, MiB, giveUpSignal())
      channel.send(Uint8Array.of(1))
      return channel
    }
    const keys = [await world.node(), await world.node(), await world.node()]
    for (let call = 1; call <= PEER_CALLS_MAX; call++) {
      await ask(keys[call % keys.length]!)
      await until(() => charged.length === call)
    }
    const answer = await (await ask(await world.node())).read()
    await ask(granted)
    await until(() => charged.length > PEER_CALLS_MAX)
    work.resolve()

    expect(() => throwIfFailed(Failed.decode(answer!))).to.throw(BusyError, 'concurrent calls')
    expect([...new Set(charged)]).to.deep.equal(['address', granted.peerId])
  })

  it('aborts a stream on which no data arrives', async () => {
    const [node, peer] = [await world.node({ firstMessageTimeoutMs: 20 }), await world.node()]
    await echo(node)
    const channel = await peer.network.open(node.where, PROTOCOL, MiB, giveUpSignal())
    await channel.closed

    expect(channel.stream.status).to.equal('reset')
    expect(node.errors[0]).to.be.instanceOf(DeadlineError)
  })

  it('aborts the stream of a peer that never closes its half', async () => {
    const clock = new ManualClock()
    const [node, peer] = [await world.node({ clock }), await world.node()]
    await echo(node)
    const stream = await peer.libp2p.dialProtocol(node.libp2p.getMultiaddrs(), PROTOCOL)
    stream.send(prefixed(Uint8Array.of(1)))
    await until(() => stream.remoteWriteStatus === 'closed')
    await clock.advance(1_900)
    expect(stream.status).to.equal('open')

    while (stream.status === 'open') {
      await clock.advance(100)
    }
    expect(stream.status).to.equal('reset')
    await until(() =>
      node.libp2p.getConnections().every(({ streams }) => streams.every(({ protocol }) => protocol !== PROTOCOL))
    )
    expect(node.errors).to.deep.equal([])
  })

  it('aborts the stream after malformed input, and the connection after repeated violations', async () => {
    const [node, peer] = [await world.node(), await world.node()]
    await echo(node)
    const connection = await peer.libp2p.dial(node.libp2p.getMultiaddrs())
    for (let streams = 1; streams <= 8; streams++) {
      const stream = await connection.newStream(PROTOCOL)
      stream.send(prefixed(Uint8Array.of(0xff)))
      await until(() => stream.status !== 'open')
    }

    await until(() => connection.status !== 'open')
    expect(node.errors.length).to.equal(8)
    expect(node.errors.every(err => err instanceof ProtocolError)).to.equal(true)
  })

  it('does not count a disconnect as a violation', async () => {
    const [node, peer] = [await world.node(), await world.node()]
    await echo(node)
    for (let round = 0; round < 10; round++) {
      const channel = await peer.network.open(node.where, PROTOCOL, MiB, giveUpSignal())
      channel.abort(new ClosedError('gone'))
    }
    const channel = await peer.network.open(node.where, PROTOCOL, MiB, giveUpSignal())
    channel.send(Uint8Array.of(1))

    expect((await channel.read())!.length).to.equal(1)
    await channel.close()
  })

  it('limits the concurrent streams of a protocol on one connection', async () => {
    const [node, peer] = [await world.node(), await world.node()]
    await echo(node, { streamsMax: 2 })
    const connection = await peer.libp2p.dial(node.libp2p.getMultiaddrs())
    const streams = await Promise.all([0, 1, 2, 3].map(async () => await connection.newStream(PROTOCOL)))

    await until(() => streams.filter(({ status }) => status === 'reset').length === 2)
  })

  it("rejects a dial with an UnreachableError if the peer is offline, and with the signal's reason if it is aborted", async () => {
    const [node, peer] = [await world.node(), await world.node()]
    const { where } = node
    await node.libp2p.stop()

    const err = await rejection(peer.network.open(where, PROTOCOL, MiB, giveUpSignal()))
    expect(err).to.be.instanceOf(UnreachableError)
    expect(err.message).to.match(
      new RegExp(`^Could not reach ${where.peerId}: connect ECONNREFUSED 127\\.0\\.0\\.1:\\d+$`)
    )
    expect(err.cause).to.be.instanceOf(Error)
    const reason = new DeadlineError('too late')
    expect(await rejection(peer.network.open(where, PROTOCOL, MiB, AbortSignal.abort(reason)))).to.equal(reason)
  })

  it('names the peer that answers in place of the expected one', async () => {
    const [node, other, peer] = [await world.node(), await world.node(), await world.node()]
    const addresses = node.where.addresses.map(address => address.replace(node.where.peerId, other.where.peerId))
    const err = await rejection(
      peer.network.open({ peerId: other.where.peerId, addresses }, PROTOCOL, MiB, giveUpSignal())
    )

    expect(err).to.be.instanceOf(UnreachableError)
    expect(err.message).to.match(
      new RegExp(`^Could not reach ${other.where.peerId}: .*${node.where.peerId}.* \\(at /ip4/127.0.0.1/tcp/\\d+\\)$`)
    )
  })

  it("describes a browser's WebSocket that fails, although its error is only an event", async () => {
    const { libp2p, where } = await world.node()
    const dialProtocol = (): never => {
      // eslint-disable-next-line @typescript-eslint/only-throw-error -- The transport does that.
      throw new Event('error')
    }
    const network = new Libp2pNetwork({ dialProtocol, peerStore: libp2p.peerStore, getConnections: () => [] })
    const peer = { peerId: where.peerId, addresses: ['/ip4/127.0.0.1/tcp/80/ws'] }

    expect((await rejection(network.open(peer, PROTOCOL, MiB, giveUpSignal()))).message).to.equal(
      `Could not reach ${where.peerId}: the WebSocket couldn't be opened (at /ip4/127.0.0.1/tcp/80/ws)`
    )
  })

  it('reports that no address of a peer is known', async () => {
    const [other, peer] = [await world.node(), await world.node()]
    const err = await rejection(
      peer.network.open({ peerId: other.where.peerId, addresses: [] }, PROTOCOL, MiB, giveUpSignal())
    )

    expect(err.message).to.equal(`Could not reach ${other.where.peerId}: no address of it is known`)
  })

  it('unregisters its protocols when it closes', async () => {
    const [node, peer] = [await world.node(), await world.node()]
    await echo(node)
    await node.gate.close()

    expect(await rejection(peer.network.open(node.where, PROTOCOL, MiB, giveUpSignal()))).to.be.instanceOf(
      UnreachableError
    )
  })
})
