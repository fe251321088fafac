import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { generateKeyPair } from '@libp2p/crypto/keys'
import { expect } from 'chai'
import { hashToId, PEERS_MAX } from '../../src/chain/index.js'
import { freePorts } from '../../src/node/start/free-ports.js'
import { dhtProtocol } from '../../src/directory/dht.js'
import { createHost } from '../../src/node/start/host.js'
import { createClientHost } from '../../src/transport/client-host.js'
import { CONNECTIONS_MAX, PEER_CONNECTIONS_MAX } from '../../src/transport/connection-guard.js'
import { peerIdOf, signerOf } from '../../src/transport/keys.js'
import { readTailRecord, signTailRecord } from '../../src/directory/tail-record.js'
import { REPLICATE_PROTOCOL } from '../../src/protocols/replicate/codec.js'
import { keepAlive, PING_EVERY_MS } from '../../src/transport/keep-alive.js'
import { ManualClock } from '../manual-clock.js'
import { memberList } from '../protocols/world.js'
import { firstTail, makeNode } from '../directory/world.js'
import { eventually } from '../cluster/eventually.js'
import { giveUpSignal } from '../patience.js'
import type { GossipSub } from '@libp2p/gossipsub'
import type { Ed25519PrivateKey, Stream } from '@libp2p/interface'
import type { TailStanding } from '../../src/directory/ports.js'
import type { DirectoryHost, HostOptions } from '../../src/node/start/host.js'
import type { Host as AnyHost } from '../../src/transport/host.js'

const PING_PROTOCOL = '/ipfs/ping/1.0.0'
const PING_BYTES = 32
const CLUSTER = hashToId(new Uint8Array(32).fill(7))

describe("a node's host", () => {
  let root: string
  let hosts: AnyHost[]

  beforeEach(async () => {
    root = await mkdtemp(join(tmpdir(), 'catenary-host-'))
    hosts = []
  })

  afterEach(async () => {
    await Promise.all(hosts.map(async host => {
      await host.stop()
    }))
    await rm(root, { recursive: true, force: true })
  })

  async function make (
    name: string,
    options: Partial<HostOptions> & { privateKey: Ed25519PrivateKey }
  ): Promise<DirectoryHost> {
    const host = await createHost({
      listen: ['/ip4/127.0.0.1/tcp/0'],
      cluster: CLUSTER,
      folder: join(root, name),
      dht: false,
      gossip: false,
      ...options
    })
    hosts.push(host)

    return host
  }

  async function connection (host: AnyHost, to: string): Promise<void> {
    if (host.connected().includes(to)) {
      return
    }
    await new Promise<void>(resolve => {
      host.libp2p.addEventListener('peer:connect', function listener (event) {
        if (event.detail.toString() === to) {
          host.libp2p.removeEventListener('peer:connect', listener)
          resolve()
        }
      })
    })
  }

  it('never makes libp2p search for connections to close, within the limit of the guard', async () => {
    const { libp2p } = await make('one', { privateKey: await generateKeyPair('Ed25519') })
    const { connectionManager } = (libp2p as unknown as {
      readonly components: { readonly connectionManager: { getMaxConnections(): number } }
    }).components

    expect(connectionManager.getMaxConnections()).to.be.above(CONNECTIONS_MAX + PEERS_MAX * PEER_CONNECTIONS_MAX)
  })

  it('names the address that it can not listen on, and the reason', async () => {
    const first = await make('a', { privateKey: await generateKeyPair('Ed25519') })
    await first.start()
    const taken = first.addresses()[0]!.replace(/\/p2p\/.*/, '')
    const second = await make('b', { privateKey: await generateKeyPair('Ed25519'), listen: [taken] })
    const err = await second.start().then(() => undefined, (err: Error) => err)

    expect(err).to.have.property('name', 'InvalidArgumentError')
    expect(err!.message).to.match(new RegExp(`^can't listen on ${taken}: listen EADDRINUSE: [^\\n]+$`))
  })

  it('listens only after its start, so that protocols can be registered before', async () => {
    const host = await make('a', { privateKey: await generateKeyPair('Ed25519'), dht: true, gossip: true })
    expect(host.addresses()).to.deep.equal([])
    await host.libp2p.handle('/catenary/test/1', stream => {
      stream.abort(new Error('unused'))
    })
    await host.start()

    expect(host.addresses()[0]).to.match(new RegExp(`^/ip4/127\\.0\\.0\\.1/tcp/\\d+/p2p/${host.peerId}$`))
    expect(host.libp2p.getProtocols()).to.include.members([dhtProtocol(CLUSTER), '/catenary/test/1'])
    expect(host.libp2p.getProtocols().filter(protocol => protocol.includes('/ipfs/kad/'))).to.deep.equal([])
  })

  it('connects to the known members, whichever is started first', async () => {
    const keys = [await generateKeyPair('Ed25519'), await generateKeyPair('Ed25519')] as const
    const ports = await freePorts(2)
    const members = memberList(
      keys.map((key, index) => ({ peerId: peerIdOf(key), addresses: [`/ip4/127.0.0.1/tcp/${ports[index]}`] }))
    )
    const first = await make('a', { privateKey: keys[0], listen: [`/ip4/127.0.0.1/tcp/${ports[0]}`], members })
    const second = await make('b', { privateKey: keys[1], listen: [`/ip4/127.0.0.1/tcp/${ports[1]}`], members })
    await first.start()
    await second.start()

    await Promise.all([connection(first, second.peerId), connection(second, first.peerId)])
  })

  it('forgets a client that has disconnected', async () => {
    const host = await make('a', { privateKey: await generateKeyPair('Ed25519'), members: memberList([]) })
    const client = await make('b', { privateKey: await generateKeyPair('Ed25519') })
    await Promise.all([host.start(), client.start()])
    const isKnown = async (): Promise<boolean> => await host.libp2p.peerStore.has(client.libp2p.peerId)
    const connection = await client.libp2p.dial(host.libp2p.getMultiaddrs())
    await eventually('the node knows the client', isKnown)
    await connection.close()

    await eventually('the node has forgotten the client', async () => !await isKnown())

    await host.libp2p.peerStore.patch(client.libp2p.peerId, { protocols: [PING_PROTOCOL] })
    await eventually('the node has forgotten what identify stored too late', async () => !await isKnown())

    await host.libp2p.peerStore.merge(client.libp2p.peerId, { metadata: { AgentVersion: Buffer.from('js-libp2p') } })
    await eventually('the node has forgotten the second write of identify', async () => !await isKnown())
  })

  it('reconnects to a member that was away, but not to a removed one', async () => {
    const keys = [await generateKeyPair('Ed25519'), await generateKeyPair('Ed25519')] as const
    const [port] = await freePorts(1)
    const listen = [`/ip4/127.0.0.1/tcp/${port}`]
    const members = memberList([{ peerId: peerIdOf(keys[1]), addresses: listen }])
    const first = await make('a', { privateKey: keys[0], members })
    await first.start()

    const before = await createHost({
      privateKey: keys[1],
      listen,
      cluster: CLUSTER,
      folder: join(root, 'b'),
      dht: false,
      gossip: false
    })
    await before.start()
    await connection(first, before.peerId)
    const gone = new Promise<void>(resolve => {
      first.libp2p.addEventListener('peer:disconnect', () => {
        resolve()
      }, { once: true })
    })
    await before.stop()
    await gone

    const after = await make('b', { privateKey: keys[1], listen })
    await after.start()
    await connection(first, after.peerId)
    members.set([])
    await eventually('the end of the connection', () => !first.connected().includes(after.peerId))
    await eventually('it is forgotten', async () => !await first.libp2p.peerStore.has(after.libp2p.peerId))
  })

  it('pings every connection, except one that carries heartbeats', async () => {
    const node = await make('a', { privateKey: await generateKeyPair('Ed25519') })
    await node.start()
    const pinged: string[] = []
    for (const name of ['member', 'client']) {
      const peer = await createClientHost()
      const { libp2p } = peer
      hosts.push(peer)
      await libp2p.start()
      await libp2p.handle(REPLICATE_PROTOCOL, () => {})
      await libp2p.handle(PING_PROTOCOL, stream => {
        stream.addEventListener('message', ({ data }) => stream.send(data))
        stream.addEventListener('remoteCloseWrite', () => pinged.push(name))
      }, { force: true })
      await libp2p.dial(node.libp2p.getMultiaddrs())
    }
    await eventually('both are connected', () => node.connected().length === 2)
    await node.libp2p.dialProtocol(hosts[1]!.libp2p.peerId, REPLICATE_PROTOCOL)

    const clock = new ManualClock()
    keepAlive(node.libp2p, clock)
    for (const count of [1, 2]) {
      await clock.advance(PING_EVERY_MS)
      await eventually('a ping has ended', () => pinged.length >= count)
    }

    expect(new Set(pinged)).to.deep.equal(new Set(['client']))
  })

  it('answers pings while earlier ones are still in progress', async () => {
    const node = await make('a', { privateKey: await generateKeyPair('Ed25519') })
    await node.start()
    const client = await createClientHost()
    hosts.push(client)
    await client.start()
    await client.remember({ peerId: node.peerId, addresses: node.addresses() })
    const pings: Stream[] = []
    for (let count = 0; count < 4; count++) {
      pings.push(await client.libp2p.dialProtocol(node.libp2p.peerId, PING_PROTOCOL))
    }

    await Promise.all(pings.map(async stream => {
      const answered = new Promise<void>((resolve, reject) => {
        stream.addEventListener('message', () => {
          resolve()
        })
        stream.addEventListener('close', ({ error }) => {
          reject(error ?? new Error('it was closed'))
        })
      })
      stream.send(new Uint8Array(PING_BYTES))
      await answered
    }))
  })

  it('accepts connections of clients, which do not listen themselves', async () => {
    const host = await make('a', { privateKey: await generateKeyPair('Ed25519') })
    await host.start()
    const client = await createClientHost()
    hosts.push(client)
    await client.start()
    await client.remember({ peerId: host.peerId, addresses: host.addresses() })
    await client.libp2p.dial(host.libp2p.peerId)
    await connection(host, client.peerId)

    expect(client.addresses()).to.deep.equal([])
    expect(client.connected()).to.deep.equal([host.peerId])
    expect(client.libp2p.getConnections()[0]?.encryption).to.equal(host.libp2p.getConnections()[0]?.encryption)
  })

  it('admits only members to the DHT and gossip', async () => {
    const keys = [
      await generateKeyPair('Ed25519'),
      await generateKeyPair('Ed25519'),
      await generateKeyPair('Ed25519')
    ] as const
    const members = memberList(keys.slice(0, 2).map(key => ({ peerId: peerIdOf(key), addresses: [] })))
    const services = { dht: true, gossip: true }
    const first = await make('a', { privateKey: keys[0], ...services, members })
    const member = await make('b', { privateKey: keys[1], ...services, members })
    const stranger = await make('c', {
      privateKey: keys[2],
      ...services,
      members: memberList(keys.map(key => ({ peerId: peerIdOf(key), addresses: [] })))
    })
    const topic = '/catenary/test'
    const judge = async (record: Uint8Array): Promise<TailStanding> => ({
      standing: 'good',
      reason: '',
      tail: readTailRecord(record)
    })
    for (const host of [first, member, stranger]) {
      await host.start()
      host.content?.checkBy(judge)
      host.newsOn(topic)?.start()
    }
    for (const host of [member, stranger]) {
      // libp2p lets it join a dial that has begun, as the one of members is, which knows no address here
      await eventually(
        'a connection',
        async () => host.libp2p.dial(first.libp2p.getMultiaddrs()).then(() => true, () => false)
      )
    }
    const tail = async (key: Ed25519PrivateKey): Promise<Uint8Array> => {
      const signer = signerOf(key)
      return await signTailRecord(
        firstTail([{ ...makeNode(), shard: { ...makeNode().shard, peerId: signer.peerId } }], {
          master: signer.peerId
        }),
        signer
      )
    }
    await eventually('the subscription of the member', () => subscribers(first, topic).includes(member.peerId))
    await eventually(
      'a put of the member',
      async () => (await member.content?.putTail(await tail(keys[1]), giveUpSignal()) ?? 0) > 0
    )

    expect(await stranger.content?.putTail(await tail(keys[2]), giveUpSignal())).to.equal(0)
    expect(subscribers(first, topic)).to.deep.equal([member.peerId])

    members.set([...members.cells(), { peerId: stranger.peerId, incarnation: '', zone: '', addresses: [] }])
    await eventually(
      'the subscription of a peer that became a member while connected',
      () => subscribers(first, topic).includes(stranger.peerId)
    )
  })

  it('continues to gossip when one of two connections to a member is lost', async () => {
    const keys = [await generateKeyPair('Ed25519'), await generateKeyPair('Ed25519')] as const
    const listens = (await freePorts(2)).map(port => `/ip4/127.0.0.1/tcp/${port}`)
    const members = memberList(keys.map((key, index) => ({ peerId: peerIdOf(key), addresses: [listens[index]!] })))
    const [first, second] = await Promise.all(
      [0, 1].map(async index =>
        await make(`${index}`, { privateKey: keys[index]!, listen: [listens[index]!], gossip: true, members })
      )
    ) as [DirectoryHost, DirectoryHost]
    const heard = new Set<string>()
    for (const host of [first, second]) {
      await host.start()
      host.news?.onRecord(record => {
        heard.add(`${host.peerId} ${Buffer.from(record).toString()}`)
        return 'accept'
      })
    }
    const tellEachOther = async (text: string): Promise<void> => {
      await eventually(`the news "${text}" at both`, async () => {
        await Promise.all([first, second].map(async host => {
          await host.news?.publish(Buffer.from(text))
        }))
        return [first, second].every(({ peerId }) => heard.has(`${peerId} ${text}`))
      })
    }

    await tellEachOther('one connection')
    const identified = Promise.all([first, second].map(async ({ libp2p }) => {
      await new Promise(resolve => {
        libp2p.addEventListener('peer:identify', resolve, { once: true })
      })
    }))
    await first.libp2p.dial(second.libp2p.getMultiaddrs(), { force: true })
    await identified
    const gossiping = first.libp2p.getConnections().filter(({ streams }) =>
      streams.some(({ protocol }) => protocol.includes('/meshsub/'))
    )
    expect(gossiping).not.to.be.empty
    gossiping.forEach(connection => {
      connection.abort(new Error('lost'))
    })
    await tellEachOther('one of two is lost')
  })

  it('rejects a data directory that another host uses', async () => {
    await make('a', { privateKey: await generateKeyPair('Ed25519') })
    const err = await make('a', { privateKey: await generateKeyPair('Ed25519') }).catch((err: unknown) => err)

    expect(err).to.have.property('name', 'DirectoryLockedError')
  })
})

function subscribers (host: DirectoryHost, topic: string): string[] {
  return (host.libp2p.services as { pubsub: GossipSub }).pubsub.getSubscribers(topic).map(peer => peer.toString())
}
