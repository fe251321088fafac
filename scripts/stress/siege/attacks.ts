/**
 * Attacks that were found earlier, and their effect at the time: each is a bounded loop over stock libp2p. Each
 * resolves with the number of attempts and the number of refusals that the attacker could see.
 */
import { randomBytes } from 'node:crypto'
import { connect as connectSocket } from 'node:net'
import { setTimeout as delay } from 'node:timers/promises'
import { multiaddr } from '@multiformats/multiaddr'
import {
  FRAME_BLOCKS_MAX,
  FrameBuilder,
  hashToId,
  parseFrame,
  SEGMENT_BYTES_MAX,
  SEGMENT_BYTES_MIN
} from '../../../src/chain/index.js'
import { connect } from '../../../src/api/connect.js'
import { NotMasterError } from '../../../src/base/errors.js'
import { heightsOf } from '../../../src/chain/heights.js'
import { CREDIT_MAX } from '../../../src/features/groups/rules/step.js'
import { dialAppend } from '../../../src/protocols/append/dialer.js'
import { SUBSCRIBE, GROUP } from '../../../src/features/groups/protocol/calls.js'
import { READ } from '../../../src/protocols/read/calls.js'
import { dialCalls } from '../../../src/protocols/wire/calls.js'
import { Libp2pNetwork } from '../../../src/protocols/wire/network.js'
import { callStreaming } from '../../../src/protocols/wire/streaming-rpc.js'
import { SETTLED_MAX } from '../../../src/chain/pb/options.pb.js'
import { startLibp2p } from '../../../test/protocols/world.js'
import type { Socket } from 'node:net'
import type { Connection, Libp2p } from '@libp2p/interface'
import type { Client, Stream } from '../../../src/api/surface.js'
import type { PeerAddresses } from '../../../src/protocols/directory/service.js'
import type {
  SubscriptionEvent,
  SubscriberMessage,
  SettledLease
} from '../../../src/features/groups/protocol/service.js'
import { bombKafka, guessKafka, ignoreKafka, scanKafka } from './kafka-attacks.js'
import { GROUPED, GROUPED_MAX, GUESTS, GUESTS_MAX } from './options.js'
import type { AttackOptions, AttackOutcome } from './options.js'

/** between two tries that fail immediately */
const PAUSE_MS = 20
/**
 * streams that one peer opens and leaves silent, and the number of such peers at a time: 480 KB of frames in all
 */
const SILENT_STREAMS = 1_024
const SILENT_PEERS = 40

interface Scene extends AttackOptions {
  readonly libp2p: Libp2p
  readonly network: Libp2pNetwork
  readonly nodes: readonly PeerAddresses[]
  /** false once the time is over */
  readonly goesOn: () => boolean
}

type Leased = Extract<SubscriptionEvent, { type: 'leased' }>
type Attack = (scene: Scene) => Promise<AttackOutcome>

interface RawMuxer {
  readonly maConn: { pause(): void, send(data: Uint8Array): boolean }
  handlePing(header: unknown): void
  sendFrame(header: { type: number, flag: number, streamID: number, length: number }): boolean
}

/** under attack even a stranger has to wait */
const soon = (): AbortSignal => AbortSignal.timeout(15_000)
const rawMuxer = (connection: Connection): RawMuxer => (connection as unknown as { muxer: RawMuxer }).muxer

/** Repeats it at several nodes in turn, with the given concurrency. */
async function again (
  { nodes, goesOn }: Scene,
  atOnce: number,
  tryOnce: (node: PeerAddresses) => Promise<void>
): Promise<AttackOutcome> {
  let tried = 0
  let refused = 0
  await Promise.all(Array.from({ length: atOnce }, async (_, index) => {
    while (goesOn()) {
      tried++
      try {
        await tryOnce(nodes[(tried + index) % nodes.length]!)
      } catch {
        refused++
        await delay(PAUSE_MS)
      }
    }
  }))

  return { tried, refused }
}

export const ATTACKS: Readonly<Record<string, Attack>> = {
  'waits without end': async scene =>
    await again(scene, 100, async node => {
      const channel = await scene.network.open(node, READ.protocol, READ.answerBytesMax, soon())
      channel.send(
        READ.encodeRequest({
          stream: scene.stream,
          from: { type: 'end' },
          limit: 0,
          waitMs: Number.MAX_SAFE_INTEGER,
          fresh: false
        })
      )
      await channel.closed
      throw new Error('refused')
    }),

  'blocks without data': async scene => {
    const sessions = await Promise.all(scene.nodes.map(async node => await dialAppend(scene.network, node, soon())))
    const builder = new FrameBuilder()
    for (let block = 0; block < FRAME_BLOCKS_MAX; block++) {
      builder.add(new Uint8Array(0))
    }
    const { bytes } = builder.finish()
    return await again(scene, 8, async node => {
      const frame = parseFrame(Buffer.from(bytes))
      await sessions[scene.nodes.indexOf(node)]!.append({
        stream: scene.open,
        frame,
        ack: 'quorum',
        follows: 0,
        producerName: '',
        ackTimeoutMs: 5_000
      })
    })
  },

  'pings with unread answers': async scene =>
    await again(scene, 2, async node => {
      const connection = await scene.libp2p.dial(node.addresses.map(address => multiaddr(address)), {
        force: true,
        signal: soon()
      })
      const muxer = rawMuxer(connection)
      muxer.maConn.pause()
      for (let id = 1; connection.status === 'open' && scene.goesOn(); id++) {
        muxer.sendFrame({ type: 2, flag: 1, streamID: 0, length: id })
        if (id % 1_000 === 0) {
          await delay(1)
        }
      }
      connection.abort(new Error('enough'))
      throw new Error('cut off')
    }),

  'silent connections': async scene => {
    let tried = 0
    let refused = 0
    while (scene.goesOn()) {
      const [, , host, , port] = scene.nodes[tried++ % scene.nodes.length]!.addresses[0]!.split('/') as [
        string,
        string,
        string,
        string,
        string
      ]
      const socket = connectSocket(Number(port), host)
      const end = setTimeout(() => {
        socket.destroy()
      }, 20_000)
      socket.on('error', () => {}).on('close', () => {
        refused++
        clearTimeout(end)
      }).unref()
      await delay(12)
    }
    return { tried, refused }
  },

  'appends to streams that do not exist': async scene => await appendTo(scene, () => hashToId(randomBytes(32))),

  'streams opened and reset': async scene =>
    await again(scene, 64, async node => {
      const connection = await scene.libp2p.dial(node.addresses.map(address => multiaddr(address)), { signal: soon() })
      const stream = await connection.newStream(READ.protocol, { signal: soon() })
      stream.abort(new Error('enough'))
    }),

  'streams that are only begun': async scene =>
    await again(scene, 3, async node => {
      const connection = await scene.libp2p.dial(node.addresses.map(address => multiaddr(address)), {
        force: true,
        signal: soon()
      })
      for (let id = 100_001; id < 120_001 && connection.status === 'open' && scene.goesOn(); id += 2) {
        rawMuxer(connection).sendFrame({ type: 1, flag: 1, streamID: id, length: 0 })
        if (id % 100 === 1) {
          await delay(1)
        }
      }
      connection.abort(new Error('enough'))
      throw new Error('nothing came of it')
    }),

  'silent streams of many peers': async scene => {
    // each has its own key, and opens as many streams as one peer may
    const frames = Array.from({ length: SILENT_STREAMS }, (_, index) => {
      const frame = Buffer.from([0, 1, 0, 1, 0, 0, 0, 0, 0, 0, 0, 0])
      frame.writeUInt32BE(100_001 + 2 * index, 4)
      return frame
    })
    const peers: Libp2p[] = []
    let tried = 0
    let refused = 0
    try {
      while (scene.goesOn()) {
        if (peers.length >= SILENT_PEERS) {
          await peers.shift()!.stop()
        }
        const libp2p = await startLibp2p()
        peers.push(libp2p)
        const node = scene.nodes[tried++ % scene.nodes.length]!
        try {
          const connection = await libp2p.dial(node.addresses.map(address => multiaddr(address)), { signal: soon() })
          rawMuxer(connection).maConn.send(Buffer.concat(frames))
        } catch {
          refused++
          await delay(PAUSE_MS)
        }
      }
    } finally {
      await Promise.all(peers.map(async libp2p => {
        await libp2p.stop()
      }))
    }
    return { tried, refused }
  },

  'probes crowded out by idle connections': async scene => await crowdHttp(scene, () => ''),

  'probes crowded out by slow, endless and large requests': async scene =>
    await crowdHttp(scene, index =>
      [
        'GET /livez HTTP/1.1\r\n',
        'GET /readyz HTTP/1.1\r\nhost: x\r\n\r\n'.repeat(500),
        `GET /metrics HTTP/1.1\r\nx: ${'x'.repeat(15_000)}`
      ][index % 3]!),

  'a scanned Kafka port, and broken requests': scanKafka,

  'compressed batches for Kafka that would fill the memory': bombKafka,

  'Kafka clients that read no response': ignoreKafka,

  'wrong passwords for Kafka': guessKafka,

  'protocol violations with reconnects': async scene =>
    await again(scene, 4, async node => {
      const connection = await scene.libp2p.dial(node.addresses.map(address => multiaddr(address)), {
        force: true,
        signal: soon()
      })
      for (let stream = 0; connection.status === 'open' && scene.goesOn(); stream++) {
        const opened = await connection.newStream(READ.protocol, { signal: soon() })
        opened.send(Buffer.concat([Buffer.of(8), randomBytes(8)]))
        await delay(1)
      }
      throw new Error('cut off')
    }),

  "a stranger at the writer's stream": async scene =>
    await asClient(scene, 2, async client => {
      await (await client.openStream(scene.stream)).append('not allowed')
    }),

  'streams that take all room': async scene =>
    await asClient(scene, 4, async client => {
      await client.createStream(`greedy.${randomBytes(8).toString('hex')}`, {
        content: 'bytes',
        segmentBytes: SEGMENT_BYTES_MAX
      })
    }),

  "a lock on the writer's stream": async scene =>
    await asClient(scene, 2, async client => {
      await (await client.openStream(scene.stream)).lock()
    }),

  'more small streams than the quota allows': async scene =>
    await asClient(scene, 8, async client => {
      await client.createStream(`${GUESTS}${randomBytes(8).toString('hex')}`, {
        content: 'bytes',
        segmentBytes: SEGMENT_BYTES_MIN,
        batchBytesMax: 4096
      })
    }),

  'single blocks given back to an ordered group': async scene =>
    await giveBack(
      scene,
      ({ lease, runs }) =>
        [...heightsOf(runs)].slice(0, SETTLED_MAX).map(from => ({
          lease,
          runs: [{ from, to: from + 1 }],
          how: 'returned',
          reason: ''
        }))
    ),

  'every second block given back to a group': async scene =>
    await giveBack(
      scene,
      (
        { lease, runs }
      ) => [{
        lease,
        runs: [...heightsOf(runs)].filter(height => height % 2 === 0).map(from => ({ from, to: from + 1 })),
        how: 'returned',
        reason: ''
      }]
    ),

  'blocks settled by a reader': async scene => {
    const { settleLeases, controlGroup } = dialCalls(scene.network, GROUP)
    const asks = [
      ...(['done', 'deadLettered'] as const).map(how => async (node: PeerAddresses) => {
        await settleLeases(node, {
          stream: scene.readGroup,
          session: randomBytes(16).toString('hex'),
          leases: [{ lease: 1, runs: [{ from: 0, to: CREDIT_MAX }], how, reason: '' }],
          leaves: false,
          credit: 0
        }, soon())
      }),
      async (node: PeerAddresses) => {
        await controlGroup(node, { stream: scene.readGroup, deadLetters: { given: 'copied', heights: [0] } }, soon())
      }
    ]
    let next = 0
    return await again(scene, 8, async node => {
      await asks[next++ % asks.length]!(node)
    })
  },

  'groups without end': async scene => {
    let made: Promise<Stream> | undefined
    return await asClient(scene, 4, async client => {
      made ??= client.createStream(`${GROUPED}${randomBytes(8).toString('hex')}`, {
        content: 'bytes',
        segmentBytes: SEGMENT_BYTES_MIN,
        batchBytesMax: 4096
      })
      await (await made).group(randomBytes(8).toString('hex')).create()
    })
  },

  "checkpoints in another peer's pipeline": async scene => await appendTo(scene, () => scene.pipeline),

  'names, addresses and readers': async ({ stream, ...scene }) => {
    const asks: Array<(client: Client) => Promise<unknown>> = [
      async client =>
        (await client.listStreams()).find(listed => listed.stream === stream) ??
          Promise.reject(new Error('not disclosed')),
      async client =>
        (await client.status()).flatMap(({ status }) => status?.shards ?? []).find(shard => shard.stream === stream) ??
          Promise.reject(new Error('not disclosed')),
      async client => await client.openStream('written'),
      async client => await (await client.openStream('catalog')).poll()
    ]
    let next = 0
    return await asClient({ ...scene, stream }, 4, async client => {
      await asks[next++ % asks.length]!(client)
    })
  }
}

/** Appends a block at a time, by the id of a stream. */
async function appendTo (scene: Scene, streamOf: () => string): Promise<AttackOutcome> {
  const sessions = await Promise.all(scene.nodes.map(async node => await dialAppend(scene.network, node, soon())))
  return await again(scene, 64, async node => {
    const builder = new FrameBuilder()
    builder.add(Buffer.from('x'))
    await sessions[scene.nodes.indexOf(node)]!.append({
      stream: streamOf(),
      frame: builder.finish(),
      ack: 'quorum',
      follows: 0,
      producerName: '',
      ackTimeoutMs: 1_000
    })
  })
}

/** Takes part in a group, and answers each lease so as soon as it comes. What is given back is handed out again. */
async function giveBack (scene: Scene, leasesOf: (leased: Leased) => SettledLease[]): Promise<AttackOutcome> {
  const signal = AbortSignal.timeout(Math.ceil(scene.seconds * 1000))
  const outcome = { tried: 0, refused: 0 }
  const session = randomBytes(16).toString('hex')
  await Promise.all(scene.nodes.map(async node => {
    while (scene.goesOn()) {
      try {
        let say: ((said: SubscriberMessage) => void) | undefined
        for await (const event of callStreaming(
          scene.network,
          SUBSCRIBE,
          node,
          { stream: scene.group, session, blocks: CREDIT_MAX },
          signal,
          told => {
            say = told
          }
        )) {
          if (event.type === 'leased') {
            say!({ id: ++outcome.tried, leases: leasesOf(event), credit: CREDIT_MAX })
          }
        }
      } catch (err) {
        outcome.refused += err instanceof NotMasterError || signal.aborted ? 0 : 1
        await delay(1_000) // another node may coordinate it by then
      }
    }
  }))

  return outcome
}

/** Connects to the nodes' health and metrics again and again, sends this, and stays. */
async function crowdHttp ({ http, goesOn }: Scene, textOf: (index: number) => string): Promise<AttackOutcome> {
  const sockets = new Set<Socket>()
  let tried = 0
  let refused = 0
  while (goesOn()) {
    const { hostname, port } = new URL(http[tried % http.length]!)
    const socket = connectSocket(Number(port), hostname)
    sockets.add(socket)
    socket.on('error', () => {}).on('close', () => {
      refused++
      sockets.delete(socket)
    }).resume()
    socket.write(textOf(tried++))
    if (tried % 10 === 0) {
      await delay(PAUSE_MS)
    }
  }
  sockets.forEach(socket => {
    socket.destroy()
  })

  return { tried, refused }
}

/** How often may go well what must be in vain. */
export const SUCCESSES_MAX: Readonly<Record<string, number>> = {
  "a stranger at the writer's stream": 0,
  'streams that take all room': 0,
  "a lock on the writer's stream": 0,
  'more small streams than the quota allows': GUESTS_MAX,
  'blocks settled by a reader': 0,
  'compressed batches for Kafka that would fill the memory': 0,
  'wrong passwords for Kafka': 0,
  'groups without end': GROUPED_MAX,
  "checkpoints in another peer's pipeline": 0,
  'names, addresses and readers': 0
}

/** With Catenary's own client, and a key that nothing was granted to. */
async function asClient (
  scene: Scene,
  atOnce: number,
  tryOnce: (client: Client) => Promise<void>
): Promise<AttackOutcome> {
  const client = await connect({ peers: scene.peers, deadlineMs: 5_000 })
  try {
    return await again(scene, atOnce, async () => {
      await tryOnce(client)
    })
  } finally {
    await client.close()
  }
}

/** A peer of libp2p, new for each attack. */
export async function attack (options: AttackOptions): Promise<AttackOutcome> {
  const libp2p = await startLibp2p()
  const endsAtMs = performance.now() + options.seconds * 1000
  const nodes = options.peers.map(address => ({ peerId: address.split('/').at(-1)!, addresses: [address] }))
  try {
    return await ATTACKS[options.name]!({
      ...options,
      libp2p,
      network: new Libp2pNetwork(libp2p),
      nodes,
      goesOn: () => performance.now() < endsAtMs
    })
  } finally {
    await libp2p.stop()
  }
}
