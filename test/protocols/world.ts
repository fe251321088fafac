/** Real libp2p nodes on loopback with a gate and a network each, closed with the test that made them. */
import { identify } from '@libp2p/identify'
import { noise } from '@libp2p/noise'
import { tcp } from '@libp2p/tcp'
import { yamux } from '@libp2p/yamux'
import { streamPair } from '@libp2p/utils'
import { createLibp2p } from 'libp2p'
import { base58btc } from 'multiformats/bases/base58'
import { hashToId } from '../../src/chain/index.js'
import { MemberList } from '../../src/cluster/member-list.js'
import { Channel } from '../../src/protocols/wire/channel.js'
import { Gate } from '../../src/protocols/wire/gate.js'
import { Libp2pNetwork } from '../../src/protocols/wire/network.js'
import { stopHost } from '../../src/transport/host.js'
import { patienceMs } from '../patience.js'
import type { Libp2pOptions } from 'libp2p'
import type { Libp2p, Stream } from '@libp2p/interface'
import type { HashId } from '../../src/chain/index.js'
import type { PeerAddresses } from '../../src/protocols/directory/service.js'
import type { Generations } from '../../src/protocols/replicate/service.js'
import type { Guard } from '../../src/protocols/wire/calls.js'
import type { GateOptions } from '../../src/protocols/wire/gate.js'

export const KiB = 1024
export const MiB = 1024 * KiB

export interface TestNode {
  readonly libp2p: Libp2p
  readonly peerId: string
  readonly where: PeerAddresses
  readonly gate: Gate
  readonly network: Libp2pNetwork
  /** what the gate reported */
  readonly errors: Error[]
  /** peers that are nodes of the cluster; undefined: all are */
  members: Set<string> | undefined
}

/** What must be closed when the test is over. */
export class World {
  readonly #nodes: TestNode[] = []

  async node (
    options: Partial<Pick<GateOptions, 'firstMessageTimeoutMs' | 'clock' | 'sharedAddressOf' | 'clientOf'>> = {},
    changes: Libp2pOptions = {}
  ): Promise<TestNode> {
    const libp2p = await startLibp2p(changes)
    const errors: Error[] = []
    const node: TestNode = {
      libp2p,
      peerId: libp2p.peerId.toString(),
      where: { peerId: libp2p.peerId.toString(), addresses: libp2p.getMultiaddrs().map(address => address.toString()) },
      gate: new Gate({
        libp2p,
        isNode: peer => node.members == null || node.members.has(peer),
        onError: err => {
          errors.push(err)
        },
        ...options
      }),
      network: new Libp2pNetwork(libp2p),
      errors,
      members: undefined
    }
    this.#nodes.push(node)

    return node
  }

  async close (): Promise<void> {
    await Promise.all(
      this.#nodes.splice(0).map(async ({ libp2p }) => {
        await stopHost(libp2p)
      })
    )
  }
}

/** A stock libp2p node, without anything of Catenary. */
export async function startLibp2p (changes: Libp2pOptions = {}): Promise<Libp2p> {
  return await createLibp2p({
    addresses: { listen: ['/ip4/127.0.0.1/tcp/0'] },
    transports: [tcp()],
    connectionEncrypters: [noise()],
    streamMuxers: [yamux()],
    connectionManager: { inboundConnectionThreshold: 1000, maxIncomingPendingConnections: 100 },
    // libp2p would close a connection that a test has paused, if a ping falls into the pause and times out
    connectionMonitor: { enabled: false },
    services: { identify: identify() },
    ...changes
  })
}

/** A channel and the bare stream at its other end. */
export async function channelAndStream (messageBytesMax = MiB): Promise<[Channel, Stream]> {
  const [here, there] = await streamPair({ protocol: '/test/1' })

  return [new Channel(here, { messageBytesMax }), there]
}

/** Two channels, connected. */
export async function channelPair (messageBytesMax = MiB): Promise<[Channel, Channel]> {
  const [channel, stream] = await channelAndStream(messageBytesMax)

  return [channel, new Channel(stream, { messageBytesMax })]
}

/** Allows every peer everything. */
export const allowAll: Guard = async () => {}

/** Returns a member list of these peers, which can change. */
export function memberList (peers: readonly PeerAddresses[]): MemberList {
  return new MemberList(peers.map(peer => ({ incarnation: '', zone: '', ...peer })))
}

/** Generations of a data directory that reports nothing and trusts every peer. */
export const noGenerations: Generations = {
  announce: () => [],
  age: 0,
  promised: () => {},
  greet: () => {},
  heard: () => {}
}

/** A message as it is on the wire. */
export function prefixed (message: Uint8Array): Uint8Array {
  const length: number[] = []
  let left = message.length
  for (; left >= 0x80; left >>>= 7) {
    length.push((left & 0x7f) | 0x80)
  }

  return Uint8Array.from([...length, left, ...message])
}

/** An id that stands for nothing. */
export function someId (number: number): HashId {
  return hashToId(Buffer.alloc(32, number))
}

/** A peer id that belongs to no peer. */
export function somePeer (number: number): string {
  return base58btc.baseEncode(Uint8Array.of(0, 0x24, 8, 1, 0x12, 0x20, ...Buffer.alloc(32, number)))
}

/** What `promise` is rejected with. */
export async function rejection (promise: Promise<unknown>): Promise<Error> {
  const settled = await promise.then(value => ({ value }), (err: unknown) => err)
  if (settled instanceof Error) {
    return settled
  }
  throw new Error('it was not rejected')
}

/** Waits until `condition` holds, looking again whenever the event loop has gone round. */
export async function until (condition: () => boolean): Promise<void> {
  const deadlineMs = performance.now() + patienceMs()
  while (!condition()) {
    if (performance.now() > deadlineMs) {
      throw new Error(`It never came to be: ${condition.toString()}`)
    }
    await new Promise(resolve => {
      setImmediate(resolve)
    })
  }
}

/** Lets the event loop go round as often as a message needs that was sent already. */
export async function settle (rounds = 20): Promise<void> {
  for (let round = 0; round < rounds; round++) {
    await new Promise(resolve => {
      setImmediate(resolve)
    })
  }
}
