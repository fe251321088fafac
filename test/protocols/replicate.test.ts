import { expect } from 'chai'
import { fillFrame, FrameBuilder, idToHash, LARGE_BLOCK_BYTES_MAX } from '../../src/chain/index.js'
import { InvalidFrameError, NotAdmittedError, ProtocolError, StorageError } from '../../src/base/errors.js'
import { MemberList } from '../../src/cluster/member-list.js'
import {
  decodeReplicate,
  encodeCredit,
  encodeHeartbeat,
  encodeHello,
  encodeMessage,
  REPLICATE_BYTES_MAX,
  REPLICATE_PROTOCOL
} from '../../src/protocols/replicate/codec.js'
import { ReplicateHub } from '../../src/protocols/replicate/hub.js'
import { giveUpSignal } from '../patience.js'
import { Channel } from '../../src/protocols/wire/channel.js'
import { KiB, memberList, MiB, noGenerations, prefixed, settle, someId, somePeer, until, World } from './world.js'
import type { Certificate, SegmentId } from '../../src/chain/index.js'
import type { Stream } from '@libp2p/interface'
import type { InboundMessage } from '../../src/replication/types.js'
import type { PeerAddresses } from '../../src/protocols/directory/service.js'
import type { Hello, ReplicateMessage, ReplicateService } from '../../src/protocols/replicate/service.js'
import type { TestNode } from './world.js'

const CLUSTER = someId(1)
const SEGMENT = someId(2)
const certificate: Certificate = {
  stream: someId(1),
  segment: SEGMENT,
  epoch: 3,
  end: 4,
  hash: Buffer.alloc(32, 5),
  root: Buffer.alloc(32),
  signatures: [{ peerId: somePeer(1), incarnation: 'ab'.repeat(16), signature: Buffer.alloc(64, 1) }]
}

type Append = Extract<ReplicateMessage, { readonly type: 'append' }>

function frame (height: number, size = 10): Uint8Array {
  const builder = new FrameBuilder()
  builder.add(Buffer.alloc(size, height))
  const made = builder.finish()
  fillFrame(made, { height, timestamp: 1, prevHash: idToHash(SEGMENT) })

  return made.bytes
}

function append (frames: readonly Uint8Array[], round = 0): Append {
  return {
    type: 'append',
    epoch: 5,
    start: 1,
    prev: 2,
    prevHash: Buffer.alloc(32, 3),
    commitEnd: 4,
    round,
    proofEnd: 4,
    frames
  }
}

/** What a node has received. */
class Told implements ReplicateService {
  readonly messages: Array<{ readonly peer: string, readonly segment: SegmentId, readonly message: InboundMessage }> =
    []
  readonly events: string[] = []
  heartbeats = 0
  beating = ''
  incarnation = ''

  onMessage (peer: string, segment: SegmentId, message: InboundMessage): void {
    this.messages.push({ peer, segment, message })
  }
  onUp (_peer: string, startId: string, incarnation: string): void {
    this.events.push(`up ${startId}`)
    this.incarnation = incarnation
  }

  onDown (): void {
    this.events.push('down')
  }
  onHeartbeat (_peer: string, startId: string): void {
    this.heartbeats++
    this.beating = startId
  }
}

interface Side {
  readonly node: TestNode
  readonly hub: ReplicateHub
  readonly told: Told
  readonly hello: Hello
  readonly errors: Error[]
}

describe('replicate/1', () => {
  const world = new World()
  const hubs: ReplicateHub[] = []
  afterEach(async () => {
    await Promise.all(
      hubs.splice(0).map(async hub => {
        await hub.stop()
      })
    )
    await world.close()
  })

  function hello (number: number, changes: Partial<Hello> = {}): Hello {
    return {
      cluster: CLUSTER,
      incarnation: `${number}`.repeat(32),
      startId: `start ${number}`,
      generations: [],
      ...changes
    }
  }

  async function side (node: TestNode, mine: Hello, members: readonly PeerAddresses[] | MemberList): Promise<Side> {
    const told = new Told()
    const errors: Error[] = []
    const hub = new ReplicateHub({
      self: node.peerId,
      hello: mine,
      members: members instanceof MemberList ? members : memberList(members),
      network: node.network,
      generations: noGenerations,
      service: told,
      onError: err => {
        errors.push(err)
      }
    })
    await hub.serve(node.gate)
    hub.start()
    hubs.push(hub)

    return { node, hub, told, hello: mine, errors }
  }

  /** Two nodes, the one that dials first; the second one sends the given hello. */
  async function pair (second: Partial<Hello> = {}): Promise<[Side, Side]> {
    const [low, high] = [await world.node(), await world.node()].sort((a, b) => a.peerId < b.peerId ? -1 : 1) as [
      TestNode,
      TestNode
    ]
    const members = [low.where, high.where]

    return [await side(low, hello(1), members), await side(high, hello(2, second), members)]
  }

  async function up (sides: readonly Side[]): Promise<void> {
    await until(() =>
      sides.every(({ hub, node }) => sides.every(other => other.node === node || hub.isUp(other.node.peerId)))
    )
  }

  it('connects to each new member, and disconnects from former ones', async () => {
    const [low, high] = [await world.node(), await world.node()].sort((a, b) => a.peerId < b.peerId ? -1 : 1) as [
      TestNode,
      TestNode
    ]
    const members = memberList([low.where])
    const dialler = await side(low, hello(1), members)
    const other = await side(high, hello(2), [low.where, high.where])
    expect(dialler.hub.isUp(high.peerId)).to.equal(false)

    members.set(memberList([low.where, high.where]).cells())
    await until(() => dialler.hub.isUp(high.peerId) && other.hub.isUp(low.peerId))
    members.set(memberList([low.where]).cells())
    await until(() => !dialler.hub.isUp(high.peerId) && !other.hub.isUp(low.peerId))
    members.set(memberList([low.where, high.where]).cells())
    await until(() => dialler.hub.isUp(high.peerId))
  })

  it('lets the node with the smaller id dial, and identifies each to the other', async () => {
    const [low, high] = await pair()
    await up([low, high])

    expect(low.told.events).to.deep.equal(['up start 2'])
    expect(high.told.events).to.deep.equal(['up start 1'])
    const streams = low.node.libp2p.getConnections().flatMap(connection => connection.streams).filter(({ protocol }) =>
      protocol === REPLICATE_PROTOCOL
    )
    expect(streams.map(({ direction }) => direction)).to.deep.equal(['outbound'])
  })

  it('can send to a node when it reports that node as up, even if its hello was already waiting', async () => {
    const [low, high] = await pair()
    await up([low, high])
    const { network } = low.node
    const open = network.open.bind(network)
    network.open = async (...args) => {
      const channel = await open(...args)
      await settle(200) // A busy node gets the hello together with its new stream.
      return channel
    }
    const sent: boolean[] = []
    low.told.onUp = peer => {
      sent.push(low.hub.send(peer, SEGMENT, append([])))
    }
    network.disconnect(high.node.peerId, new Error('the connection was lost'))
    await until(() => sent.length > 0)

    expect(sent).to.deep.equal([true])
  })

  it('lets other segments overtake a large frame, but not its own', async () => {
    const [low, high] = await pair()
    await up([low, high])
    const builder = new FrameBuilder({ largeBytesMax: LARGE_BLOCK_BYTES_MAX })
    builder.add(new Uint8Array(LARGE_BLOCK_BYTES_MAX))
    const [own, other] = [someId(7), someId(8)]
    low.hub.send(high.node.peerId, own, append([builder.finish().bytes], 1))
    low.hub.send(high.node.peerId, own, append([], 2))
    low.hub.send(high.node.peerId, other, append([], 3))
    await until(() => high.told.messages.length === 3)

    expect(high.told.messages.map(({ message }) => message.type === 'append' && [message.round, message.frames.length]))
      .to.deep.equal([[3, 0], [1, 1], [2, 0]])
  })

  it('carries every message in both directions, in order', async () => {
    const [low, high] = await pair()
    await up([low, high])
    const frames = [frame(2), frame(3, 5000)]
    const messages: ReplicateMessage[] = [
      append(frames, 7),
      { ...append([]), certificate },
      {
        type: 'appendAnswer',
        epoch: 5,
        adopted: true,
        durableEnd: 4,
        durableHash: Buffer.alloc(32, 6),
        round: 7,
        conflict: 0,
        proof: { end: 3, hash: Buffer.alloc(32, 8), signature: Buffer.alloc(64, 7) }
      },
      { type: 'appendAnswer', epoch: 5, adopted: false, durableEnd: 4, durableHash: Buffer.alloc(32, 6), round: 8 },
      { type: 'preVote', epoch: 5, logEpoch: 4, end: 2 ** 50 },
      { type: 'vote', epoch: 6, logEpoch: 4, end: 2 ** 50 },
      { type: 'preVoteAnswer', epoch: 5, granted: true },
      { type: 'voteAnswer', epoch: 6, granted: false, doubt: 3 },
      { type: 'stepDown', epoch: 6 },
      { type: 'stepDown', epoch: 6, waits: true },
      { type: 'sealed', epoch: 7, certificate },
      { type: 'unknownSegment', epoch: 8 },
      { type: 'quarantined', epoch: 9 }
    ]
    for (const [from, to] of [[low, high], [high, low]] as const) {
      messages.forEach(message => {
        expect(from.hub.send(to.node.peerId, SEGMENT, message)).to.equal(true)
      })
      await until(() => to.told.messages.length === messages.length)

      const got = to.told.messages.map(({ message }) => message)
      expect(got.map(({ type, epoch }) => [type, epoch])).to.deep.equal(
        messages.map(({ type, epoch }) => [type, epoch])
      )
      expect(to.told.messages.every(({ peer, segment }) => peer === from.node.peerId && segment === SEGMENT)).to.equal(
        true
      )
      const [first, second] = got as unknown as [
        Extract<InboundMessage, { type: 'append' }>,
        Extract<InboundMessage, { type: 'append' }>
      ]
      expect(first).to.deep.include({ start: 1, prev: 2, commitEnd: 4, round: 7, proofEnd: 4 })
      expect(first.frames.map(({ bytes }) => Buffer.compare(bytes, frames.shift()!))).to.deep.equal([0, 0])
      expect(second.certificate).to.deep.include({ segment: SEGMENT, end: 4 })
      expect(second.frames).to.deep.equal([])
      expect(got[2]).to.deep.include({ adopted: true, durableEnd: 4, conflict: 0 }).and.to.have.nested.property(
        'proof.end',
        3
      )
      expect(got[3]).to.include({ conflict: undefined, proof: undefined })
      expect(got.slice(4, 8)).to.deep.equal([
        messages[4],
        messages[5],
        messages[6],
        messages[7]
      ])
      frames.push(frame(2), frame(3, 5000))
    }
  })

  it('sends heartbeats continuously', async () => {
    const [low, high] = await pair()
    await until(() => low.told.heartbeats > 2 && high.told.heartbeats > 2)

    expect([low.told.beating, high.told.beating]).to.deep.equal(['start 2', 'start 1'])
  })

  it('rejects a node of another cluster', async () => {
    const [low, high] = await pair({ cluster: someId(9) })
    await until(() => low.errors.length > 0)

    expect(low.errors[0]).to.be.instanceOf(ProtocolError)
    expect(low.errors[0]!.message).to.match(/cluster/)
    expect(low.told.events).not.to.include('up start 2')
    expect(low.hub.isUp(high.node.peerId)).to.equal(false)
    expect(low.hub.incarnationOf(high.node.peerId)).to.equal(undefined)
    expect(low.hub.send(high.node.peerId, SEGMENT, { type: 'stepDown', epoch: 1 })).to.equal(false)
  })

  it("reports the incarnation of the other node's data directory", async () => {
    const [low, high] = await pair({ incarnation: 'f'.repeat(32) })
    await up([low, high])

    expect(low.told.incarnation).to.equal('f'.repeat(32))
    expect(low.hub.incarnationOf(high.node.peerId)).to.equal('f'.repeat(32))
    expect(high.hub.incarnationOf(low.node.peerId)).to.equal('1'.repeat(32))
  })

  it('reports when a node is gone, and dials until it is back', async () => {
    const [low, high] = await pair()
    await up([low, high])
    for (const connection of high.node.libp2p.getConnections()) {
      connection.abort(new Error('the network is gone'))
    }

    await until(() => low.told.events.length === 3 && high.told.events.length === 3)
    expect(low.told.events).to.deep.equal(['up start 2', 'down', 'up start 2'])
    expect(low.hub.isUp(high.node.peerId)).to.equal(true)
  })

  it('reports a node that stops immediately', async () => {
    const [low, high] = await pair()
    await up([low, high])
    await high.hub.stop()

    await until(() => low.told.events.at(-1) === 'down')
    expect(low.hub.send(high.node.peerId, SEGMENT, { type: 'stepDown', epoch: 1 })).to.equal(false)
  })

  it("rejects peers that aren't members before their hello is read", async () => {
    const [low] = await pair()
    const stranger = await world.node()
    low.node.members = new Set()
    const channel = await stranger.network.open(low.node.where, REPLICATE_PROTOCOL, REPLICATE_BYTES_MAX, giveUpSignal())
    const answer = decodeReplicate((await channel.read())!)

    expect(answer.type).to.equal('failure')
    await channel.close()
    expect(low.node.gate.refused).to.equal(1)
    expect(low.told.events.includes('up')).to.equal(false)
  })

  it("reports by the error's class that this node itself isn't a member", async () => {
    const [low, high] = [await world.node(), await world.node()].sort((a, b) => a.peerId < b.peerId ? -1 : 1) as [
      TestNode,
      TestNode
    ]
    const members = [low.where, high.where]
    high.members = new Set()
    await side(high, hello(2), members)
    const dialler = await side(low, hello(1), members)

    await until(() => dialler.errors.some(err => err instanceof NotAdmittedError))
  })

  it('aborts the stream of a member that sends no hello, two, or a malformed frame', async () => {
    const good = encodeHello(hello(3))
    const garbled = encodeMessage(SEGMENT, append([frame(2).subarray(0, 128)]))
    for (const sent of [
      [encodeHeartbeat('start 3', 1)],
      [good, good],
      [good, Buffer.concat(garbled)],
      [good, Buffer.from('nonsense')]
    ]) {
      const [node, other] = [await world.node(), await world.node()]
      const held = await side(node, hello(1), [other.where])
      const stream = await other.libp2p.dialProtocol(node.libp2p.getMultiaddrs(), REPLICATE_PROTOCOL)
      sent.forEach(message => {
        stream.send(prefixed(message))
      })

      await until(() => stream.status === 'reset')
      // it may dial meanwhile, in vain
      await until(() => held.errors.some(err => err instanceof ProtocolError || err instanceof InvalidFrameError))
      expect(held.told.messages).to.deep.equal([])
    }
  })

  it('replaces an older stream by a newer one after the node was gone in between', async () => {
    const [node, other] = [await world.node(), await world.node()]
    const held = await side(node, hello(1), [other.where])
    const open = async (startId: string): Promise<Stream> => {
      const stream = await other.libp2p.dialProtocol(node.libp2p.getMultiaddrs(), REPLICATE_PROTOCOL)
      stream.send(prefixed(encodeHello(hello(3, { startId }))))
      return stream
    }
    const older = await open('first')
    await until(() => held.told.events.length === 1)
    const newer = await open('second')
    await until(() => older.status === 'reset' && held.told.events.includes('up second'))

    expect(newer.status).to.equal('open')
    expect(held.hub.isUp(other.peerId)).to.equal(true)
    expect(held.told.events).to.deep.equal(['up first', 'down', 'up second'])
  })

  it('limits the messages that wait for the other node, and drops further ones', async () => {
    const [node, other] = [await world.node(), await world.node()]
    const held = await side(node, hello(1), [other.where])
    const stream = await other.libp2p.dialProtocol(node.libp2p.getMultiaddrs(), REPLICATE_PROTOCOL)
    let came = 0
    stream.addEventListener('message', event => {
      came += event.data.byteLength
    })
    stream.send(prefixed(encodeHello(hello(3))))
    await until(() => held.hub.isUp(other.peerId))

    const big = append([frame(2, 500 * KiB)])
    let accepted = 0
    while (held.hub.send(other.peerId, SEGMENT, big)) {
      accepted++
    }
    expect(accepted * 500 * KiB).to.be.within(9 * MiB, 11 * MiB)
    await until(() => came > 2 * MiB)
    await settle(100)
    // the window and what overdraws it, though much more is queued
    expect(came).to.be.below(3 * MiB)

    let granted = 0
    const grant = (): void => {
      for (; came - granted > 2.1 * MiB; granted += 2 * MiB) {
        stream.send(prefixed(encodeCredit(2 * MiB)))
      }
    }
    stream.addEventListener('message', grant)
    grant()
    await until(() => came > accepted * 500 * KiB)
    expect(held.hub.send(other.peerId, SEGMENT, big)).to.equal(true)

    // what it has not been sent it can't have used
    stream.send(prefixed(encodeCredit(100 * MiB)))
    await until(() => stream.status === 'reset')
    expect(held.errors.some(err => err instanceof ProtocolError && err.message.startsWith('credit is 104857600'))).to
      .equal(true)
  })

  it('sends credit together with its answer while the other node has some left', async () => {
    const [node, other] = [await world.node(), await world.node()]
    const held = await side(node, hello(1), [other.where])
    const stream = await other.libp2p.dialProtocol(node.libp2p.getMultiaddrs(), REPLICATE_PROTOCOL)
    const channel = new Channel(stream, { messageBytesMax: MiB })
    const types: string[] = []
    channel.onMessage(message => types.push(decodeReplicate(message).type))
    const others = (): string[] => types.filter(type => type !== 'heartbeat')
    channel.send(encodeHello(hello(3)))
    channel.send(...encodeMessage(SEGMENT, append([frame(2, 900 * KiB)])))
    await until(() => held.told.messages.length === 1)
    const beats = types.length
    await until(() => types.length > beats + 1)
    expect(others()).to.deep.equal(['hello'])

    held.hub.send(other.peerId, SEGMENT, append([]))
    await until(() => types.includes('message'))
    expect(others()).to.deep.equal(['hello', 'credit', 'message'])
  })

  it('grants credit for messages that it has passed on', async () => {
    const [low, high] = await pair()
    await up([low, high])
    const big = append([frame(2, 900 * KiB)])
    for (let count = 0; count < 40; count++) {
      await until(() => low.hub.send(high.node.peerId, SEGMENT, big))
    }

    await until(() => high.told.messages.length === 40)
  })

  it('sends votes before the data that waits for credit', async () => {
    const [low, high] = await pair()
    await up([low, high])
    for (let count = 0; count < 6; count++) {
      low.hub.send(high.node.peerId, SEGMENT, append([frame(2, 900 * KiB)]))
    }
    low.hub.send(high.node.peerId, SEGMENT, { type: 'vote', epoch: 6, logEpoch: 5, end: 4 })
    await until(() => high.told.messages.length === 7)

    // three Appends fill the window
    expect(high.told.messages.findIndex(({ message }) => message.type === 'vote')).to.equal(3)
  })

  it('is down while either node has withdrawn, and tells the other one why', async () => {
    const [low, high] = await pair()
    for (const [leaver, other] of [[low, high], [high, low]] as const) {
      await up([low, high])
      const reason = `the disk of ${leaver.node.peerId} hangs`
      leaver.hub.withdraw(new StorageError(reason))
      await until(() => other.errors.filter(({ message }) => message === reason).length >= 2)
      expect([other.hub.isUp(leaver.node.peerId), other.told.events.at(-1)]).to.deep.equal([false, 'down'])
      leaver.hub.withdraw(undefined)
    }
    await up([low, high])
  })

  it('has the same bytes as before', () => {
    expect(Buffer.from(encodeHello(hello(3))).toString('hex')).to.equal(
      '0a3d' + '0a20' + '01'.repeat(32) + '1210' + '33'.repeat(16) + '1a07' + Buffer.from('start 3').toString('hex')
    )
    expect(Buffer.from(encodeHello(hello(3, { generations: [{ startId: 'a', age: 300 }] }))).toString('hex')).to.equal(
      '0a45' + '0a20' + '01'.repeat(32) + '1210' + '33'.repeat(16) + '1a07' + Buffer.from('start 3').toString('hex') +
        '2206' + '0a0161' + '10ac02'
    )
    expect(Buffer.from(encodeCredit(300)).toString('hex')).to.equal('18ac02')
    expect(Buffer.concat(encodeMessage(SEGMENT, { type: 'stepDown', epoch: 6 })).toString('hex')).to.equal(
      '2220' + '02'.repeat(32) + '3a02' + '0806'
    )
    expect(Buffer.concat(encodeMessage(SEGMENT, { type: 'vote', epoch: 5, logEpoch: 4, end: 300 })).toString('hex')).to
      .equal('2220' + '02'.repeat(32) + '6207' + '0805' + '1004' + '18ac02')
    const [head, field] = encodeMessage(SEGMENT, append([frame(2)]))
    expect(Buffer.from(head!).toString('hex')).to.equal(
      '2220' + '02'.repeat(32) + '2a2c' + '0805' + '1001' + '1802' + '2220' + '03'.repeat(32) + '2804' + '3804'
    )
    expect(Buffer.from(field!).toString('hex')).to.equal('72a801')
  })
})
