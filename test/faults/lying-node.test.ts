/** Every call that reads, against real nodes of which one lies. The lies are added where its answers arrive. */
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { generateKeyPair } from '@libp2p/crypto/keys'
import { expect } from 'chai'
import { backup, verifyBackup } from '../../src/features/backup/index.js'
import {
  BusyError,
  StreamNotFoundError,
  TrimmedError,
  UnconfirmedError,
  UnreachableError
} from '../../src/base/errors.js'
import { decodeGenesis, encodeGenesis, streamIdOf, verifyProof } from '../../src/chain/index.js'
import { Client } from '../../src/api/surface.js'
import { overLibp2p } from '../../src/api/client-over-libp2p.js'
import { folder, publish, verifyLog } from '../../src/features/publish/index.js'
import { createClientHost } from '../../src/transport/client-host.js'
import { verifySignature } from '../../src/transport/signatures.js'
import { collect } from '../client/support.js'
import { Forger, FORGERIES } from '../forger.js'
import { patienceMs } from '../patience.js'
import { eventually, failureOf } from '../cluster/eventually.js'
import { LocalCluster } from '../cluster/local-cluster.js'
import type { AppendResult, ClientOptions, NodeConnector, Stream, StreamRecord } from '../../src/api/surface.js'
import type { ReadEvent, ReadRequest } from '../../src/protocols/read/service.js'
import type { Host } from '../../src/transport/host.js'
import type { Forgery } from '../forger.js'

/** Enough for two leaves of a segment's tree, in frames of two. */
const TEXTS = Array.from({ length: 40 }, (_, index) => `pay ${index} to ada`)

type Read = (
  request: ReadRequest,
  honest: (request: ReadRequest) => AsyncIterable<ReadEvent>
) => AsyncIterable<ReadEvent>

interface Written {
  readonly stream: Stream
  readonly acks: readonly AppendResult[]
  /** peer ids, the master's first */
  readonly shards: readonly string[]
}

const textsOf = (blocks: readonly StreamRecord[]): string[] => blocks.map(block => block.text())

const isFromStart = ({ from }: ReadRequest): boolean =>
  from.type === 'start' || (from.type === 'height' && from.height === 0)

/** Each call of the client that returns blocks, and which of `TEXTS` it must return. */
const CALLS: Record<string, (stream: Stream, acks: readonly AppendResult[]) => Promise<[string[], string[]]>> = {
  stream: async stream => [textsOf(await collect(stream.stream())), TEXTS],
  follow: async stream => [textsOf(await collect(stream.stream({ follow: true, limit: 40 }))), TEXTS],
  fresh: async stream => [textsOf(await collect(stream.stream({ fresh: true, follow: true, limit: 40 }))), TEXTS],
  after: async (stream, acks) => [textsOf(await collect(stream.stream({ after: acks[4]!.token }))), TEXTS.slice(5)],
  height: async stream => [textsOf(await collect(stream.stream({ from: 3, until: 9 }))), TEXTS.slice(3, 9)],
  poll: async stream => [textsOf(await stream.poll({ limit: 10 })), TEXTS.slice(0, 10)],
  longPoll: async (stream, acks) => [
    textsOf(await stream.longPoll({ after: acks[0]!.token, limit: 10 })),
    TEXTS.slice(1, 11)
  ],
  fetchBatch: async (stream, acks) => [
    textsOf(await stream.fetchBatch({ from: acks[1]!.token, to: acks[20]!.token })),
    TEXTS.slice(1, 21)
  ],
  prove: async stream => {
    const { records: blocks } = await verifyProof(await stream.prove({ height: 0, count: 5 }), verifySignature)
    return [blocks.map(({ data }) => Buffer.from(data).toString()), TEXTS.slice(0, 5)]
  },
  verify: async stream => [[String((await stream.verify({ to: 30 })).entries.data)], ['30']]
}

describe('a node that lies', () => {
  let cluster: LocalCluster
  let host: Host
  let wire: NodeConnector
  let owner: Client
  const clients: Client[] = []
  let names = 0

  before(async () => {
    cluster = await LocalCluster.start(5)
    const privateKey = await generateKeyPair('Ed25519')
    host = await createClientHost({ privateKey })
    await host.start()
    wire = { ...overLibp2p(host.libp2p, privateKey), scrub: async () => ({}) as never, close: async () => {} }
    owner = new Client(wire, { peers: cluster.file.nodes, deadlineMs: patienceMs() })
    await (await cluster.operator()).access.grant({ subject: owner.peerId, rights: ['operate'], streams: '*' })
  })
  afterEach(async () => {
    await Promise.all(clients.splice(0).map(async client => client.close()))
  })
  after(async () => {
    await owner.close()
    await host.stop()
    await cluster.stop()
  })

  async function write (replication: number, state: 'open' | 'sealed' = 'open'): Promise<Written> {
    const stream = await owner.createStream(`pay-${names++}`, {
      content: 'bytes',
      replication,
      segmentBytes: 64 * 1024
    })
    const acks: AppendResult[] = []
    for (let index = 0; index < TEXTS.length; index += 2) {
      acks.push(
        ...await Promise.all(TEXTS.slice(index, index + 2).map(async text => stream.append(text, { ack: 'all' })))
      )
    }
    const { master, segments: [segment] } = await stream.info()
    const shards = [...new Set([master!.peerId, ...segment!.shards.map(({ peerId }) => peerId)])]
    if (state === 'sealed') {
      await stream.lock()
    }
    await eventually('every shard serves all blocks', async () =>
      (await Promise.all(shards.map(async peerId => {
        const request = { stream: stream.id, from: { type: 'end' }, limit: 0, waitMs: 0, fresh: false } as const
        const events = await collect(wire.read(peerOf(peerId), request, AbortSignal.timeout(patienceMs()))).catch(
          () => []
        )
        return events[0]?.type === 'segment' && events[0].height >= TEXTS.length &&
          (state === 'open' || events.some(event => event.type === 'end' && event.reason === 'sealed'))
      }))).every(Boolean))

    return { stream, acks, shards }
  }

  const peerOf = (peerId: string): { peerId: string, addresses: readonly string[] } =>
    cluster.file.nodes[cluster.indexOf(peerId)]!

  /** Returns a new client, and the nodes that it has blamed. It asks the liar first for lookups. */
  function connect (
    liar: string,
    lies: Partial<NodeConnector>,
    options: Partial<ClientOptions> = {}
  ): { readonly client: Client, readonly blamed: Set<string> } {
    const blamed = new Set<string>()
    const client = new Client(
      { ...wire, ...lies },
      {
        peers: [...cluster.file.nodes.filter(({ peerId }) => peerId !== liar), peerOf(liar)],
        deadlineMs: patienceMs(),
        backoff: { firstMs: 1, maxMs: 20 },
        onInvalidData: peerId => blamed.add(peerId),
        ...options
      }
    )
    clients.push(client)

    return { client, blamed }
  }

  /**
   * Lets the liar answer reads of one kind with `lie`. Until it has, the other nodes are busy for that kind, so the
   * client has to ask it.
   *
   * @param source - the node whose data the liar has
   */
  function lyingReads (liar: string, kind: 'frames' | 'hashes', lie: Read, source = liar): Pick<NodeConnector, 'read'> {
    let wasAsked = false

    return {
      async *read (peer, request, signal) {
        const isOfKind = (request.hashesOnly === true ? 'hashes' : 'frames') === kind
        if (isOfKind && peer.peerId === liar) {
          wasAsked = true
          yield* lie(request, request => wire.read(peerOf(source), request, signal))
        } else if (isOfKind ? wasAsked : peer.peerId !== liar || kind === 'frames') {
          yield* wire.read(peer, request, signal)
        } else {
          throw new BusyError('the liar is asked first, and for one kind of reads')
        }
      }
    }
  }

  const mapped = (map: (event: ReadEvent, request: ReadRequest) => ReadEvent | undefined): Read =>
    async function* (request, honest) {
      for await (const event of honest(request)) {
        yield* [map(event, request) ?? []].flat()
      }
    }

  const forging = (liar: string, forgery: Forgery): Read => (request, honest) => {
    const forger = new Forger(liar, forgery)
    return mapped(event => forger.forge(event))(request, honest)
  }

  it('deceives a client that trusts it', async () => {
    const { stream: { id }, shards: [, liar] } = await write(3)
    const { client } = connect(liar!, lyingReads(liar!, 'frames', forging(liar!, { edit: 'change', disguise: 'kept' })))
    const blocks = await (await client.openStream(id)).poll({ limit: 2, trust: 'node' })

    expect(textsOf(blocks)).to.deep.equal(['pay 0 to ad`', 'pay 1 to ada'])
  })

  for (
    const [count, role] of [
      [1, 'another node'],
      [2, 'another node'],
      [2, 'master'],
      [2, 'follower'],
      [3, 'master'],
      [3, 'follower'],
      [3, 'confirming shard'],
      [5, 'master'],
      [5, 'follower'],
      [5, 'confirming shard']
    ] as const
  ) {
    for (const state of ['open', 'sealed'] as const) {
      if (
        (count === 2 && role !== 'another node' && state === 'open') ||
        (role === 'confirming shard' && state === 'sealed')
      ) {
        continue // see below; a sealed segment needs no other shard
      }
      it(`as ${role} can't deceive any call about a segment of ${count} shards that is ${state}`, async () => {
        const { stream: { id }, acks, shards } = await write(count, state)
        const outsider = cluster.file.nodes.find(({ peerId }) => !shards.includes(peerId))?.peerId
        const liar = role === 'another node' ? outsider! : shards[role === 'master' ? 0 : 1]!
        const calls = Object.entries(CALLS)
        const blamed = new Set<string>()

        // every forgery and every call, in other pairs for each number of shards
        for (const [index, forgery] of FORGERIES.entries()) {
          const [name, call] = calls[(index + count) % calls.length]!
          const kind = role === 'confirming shard' ? 'hashes' : 'frames'
          const lies = lyingReads(liar, kind, forging(liar, forgery), role === 'another node' ? shards[0] : liar)
          const { client } = connect(liar, lies, { onInvalidData: peerId => blamed.add(peerId) })
          const [read, written] = await call(await client.openStream(id), acks)
          expect(read, `${name}, ${forgery.edit}, ${forgery.disguise}`).to.deep.equal(written)
        }
        expect([...blamed]).to.deep.equal([liar])
      })
    }
  }

  for (
    const [role, index, kind] of [
      ['master', 0, 'frames'],
      ['follower', 1, 'frames'],
      ['confirming shard', 1, 'hashes']
    ] as const
  ) {
    it(`as ${role} of two shards stops reads of the open segment, and neither shard is blamed`, async () => {
      const { stream: { id }, shards } = await write(2)
      const liar = shards[index]!
      const forge = forging(liar, { edit: 'change', disguise: 'kept' })
      const { client, blamed } = connect(
        liar,
        {
          read: (peer, request, signal) =>
            peer.peerId === liar
              ? forge(request, request => wire.read(peer, request, signal))
              : wire.read(peer, request, signal)
        },
        { deadlineMs: 1_000 }
      )
      const node = kind === 'frames' ? liar : shards[0]

      expect(await failureOf((await client.openStream(id)).stream({ node, limit: 2 }).next()))
        .to.be.instanceOf(UnconfirmedError).that.includes({ height: 1, copies: 2 })
      expect([...blamed]).to.deep.equal([])
    })
  }

  for (const state of ['open', 'sealed'] as const) {
    it(`can't deceive a group, a pipeline, a backup or a published log about a segment that is ${state}`, async () => {
      const { stream: { id }, shards: [, liar] } = await write(3, state)
      const forge = forging(liar!, { edit: 'change', disguise: 'kept' })
      const blamed: string[][] = []
      const open = async (): Promise<[Client, Stream]> => {
        const lies = lyingReads(liar!, 'frames', forge)
        const seen = new Set<string>()
        const { client } = connect(
          liar!,
          {
            read: (peer, request, signal) =>
              (request.stream === id && isFromStart(request) ? lies : wire).read(peer, request, signal)
          },
          { onInvalidData: peerId => seen.has(peerId) || (seen.add(peerId) && blamed.push([peerId])) }
        )
        return [client, await client.openStream(id)]
      }

      const handled: string[] = []
      const stop = new AbortController()
      await (await open())[1].group('billing', { from: 'start', order: 'strict' }).consume(({ record: block }) => {
        if (handled.push(block.text()) === TEXTS.length) {
          stop.abort()
        }
      }, { signal: stop.signal })
      expect(handled).to.deep.equal(TEXTS)

      const [client, source] = await open()
      const target = await client.createStream(`copy-${names++}`, { content: 'bytes', segmentBytes: 64 * 1024 })
      const stopPipe = new AbortController()
      const piping = source.pipe(target, { name: 'copy', signal: stopPipe.signal })
      expect(textsOf(await collect(target.stream({ follow: true, limit: TEXTS.length })))).to.deep.equal(TEXTS)
      stopPipe.abort()
      await piping

      const directory = await mkdtemp(join(tmpdir(), 'catenary-'))
      try {
        await backup((await open())[0], directory)
        expect((await verifyBackup(directory)).errors).to.deep.equal([])

        const log = folder(join(directory, 'log'))
        await publish((await open())[1], {
          to: log,
          origin: 'example.com/pay',
          keyFile: join(directory, 'key'),
          once: true
        })
        expect(await verifyLog(await owner.openStream(id), { log })).to.include({ size: (await source.tail()).end })
      } finally {
        await rm(directory, { recursive: true })
      }
      expect(blamed).to.deep.equal([[liar], [liar], [liar], [liar]])
    })
  }

  it("can't spoil a proof with its receipt or its path", async () => {
    const { stream: { id }, shards: [liar] } = await write(3, 'sealed')
    for (const field of ['receipt', 'path'] as const) {
      let wasAsked = false
      const { client, blamed } = connect(liar!, {
        certify: async (peer, request, signal) => {
          if (peer.peerId !== liar && !wasAsked) {
            throw new BusyError('the liar is asked first')
          }
          const { receipt, path } = await wire.certify(peer, request, signal)
          wasAsked = true
          return peer.peerId !== liar
            ? { receipt, path }
            : field === 'path'
            ? { receipt, path: [new Uint8Array(32)] }
            : { receipt: { ...receipt, root: new Uint8Array(32) }, path }
        }
      })

      expect(await CALLS.prove!(await client.openStream(id), [])).to.deep.equal([TEXTS.slice(0, 5), TEXTS.slice(0, 5)])
      expect([...blamed]).to.deep.equal([liar])
    }
  })

  it("can't give a name to another stream, or to one that it has made up", async () => {
    const [{ stream, shards: [liar] }, { stream: other }] = [await write(3), await write(3)]
    const genesis = decodeGenesis(stream.genesis!)
    const shards = genesis.descriptor.shards.filter(({ peerId }) => peerId === liar)
    const madeUp = encodeGenesis({ ...genesis, descriptor: { ...genesis.descriptor, shards, master: 0 } })

    for (const genesisBytes of [other.genesis!, madeUp]) {
      const id = streamIdOf(genesisBytes)
      const lies: Partial<NodeConnector> = {
        lookup: async (peer, request, signal) =>
          peer.peerId === liar && 'name' in request.key
            ? { ...await wire.lookup(peer, { key: { stream: stream.id }, limit: 1 }, signal), stream: id, genesisBytes }
            : await wire.lookup(peer, request, signal),
        confirmName: async (peer, request, signal) =>
          peer.peerId === liar ? [id] : wire.confirmName(peer, request, signal),
        createStream: async (peer, request, signal) =>
          peer.peerId === liar
            ? await Promise.resolve(encodeGenesis({ ...genesis, nonce: request.nonce }))
              .then(genesisBytes => ({ stream: streamIdOf(genesisBytes), genesisBytes }))
            : await wire.createStream(peer, request, signal)
      }

      expect((await connect(liar!, lies, { trust: 'node' }).client.openStream(stream.name)).id).to.equal(id)
      expect((await connect(liar!, lies).client.openStream(stream.name)).id).to.equal(stream.id)
      expect(await failureOf(connect(liar!, lies).client.openStream('unknown'))).to.be.instanceOf(StreamNotFoundError)
      const name = `created-${names++}`
      const created = await connect(liar!, lies).client.createStream(name, {
        content: 'bytes',
        segmentBytes: 64 * 1024
      })
      expect(created.id).to.equal((await owner.openStream(name)).id)
    }
  })

  for (const state of ['open', 'sealed'] as const) {
    it(`can't move a position or the end in a segment that is ${state}`, async () => {
      const { stream: { id }, acks, shards: [, liar] } = await write(3, state)
      const open = async (lie: Read): Promise<Stream> =>
        connect(liar!, lyingReads(liar!, 'frames', lie), { requestTimeoutMs: 500 }).client.openStream(id)
      const later: Read = (request, honest) => honest({ ...request, from: { type: 'height', height: 30 } })
      const claiming = (height: number): Read =>
        mapped(event =>
          event.type === 'frames'
            ? undefined
            : event.type === 'segment'
            ? { ...event, height, commitEnd: height }
            : event
        )
      const { timestamp, token } = acks[10]!

      for (const lie of [later, claiming(30)]) {
        expect(await (await open(lie)).heightAt(timestamp)).to.equal(10)
        expect(await (await open(lie)).heightOf(token)).to.equal(10)
        expect(textsOf(await collect((await open(lie)).stream({ from: token, until: 12 })))).to.deep.equal(
          TEXTS.slice(10, 12)
        )
      }
      expect((await (await open(claiming(99))).tail({ fresh: false })).end).to.equal(state === 'open' ? 40 : 42)
    })
  }

  it("can't vote for another shard by reporting its own address for it", async () => {
    const [liar, other] = cluster.file.nodes
    const own = liar!.addresses[0]!.replace(/\/p2p\/.*/, '')
    const privateKey = await generateKeyPair('Ed25519')
    const stranger = await createClientHost({ privateKey })
    await stranger.start()
    try {
      const dialer = overLibp2p(stranger.libp2p, privateKey)
      await dialer.status(liar!, AbortSignal.timeout(patienceMs()))
      for (const address of [own, `${own}/p2p/${liar!.peerId}`, `${own}/p2p/${liar!.peerId}/p2p/${liar!.peerId}`]) {
        const asking = dialer.status({ peerId: other!.peerId, addresses: [address] }, AbortSignal.timeout(patienceMs()))
        expect(await failureOf(asking), address).to.be.instanceOf(UnreachableError)
      }
    } finally {
      await stranger.stop()
    }
  })

  it("can't invent a trim, even if it is the only node that answers", async () => {
    const { stream: { id }, shards: [liar] } = await write(3)
    const { client } = connect(
      liar!,
      {
        read: peer => {
          throw peer.peerId === liar ? new TrimmedError(id, 30, id) : new BusyError('it is slow')
        }
      },
      { deadlineMs: 500 }
    )

    expect(await failureOf((await client.openStream(id)).stream({ from: 3 }).next()))
      .to.have.property('name', 'StreamUnavailableError')
  })

  it("can't hide new blocks from a follower for long, or keep a read waiting", async () => {
    const { stream: { id }, shards: [, liar] } = await write(3)
    const hiding: Read = async function* (request, honest) {
      for await (const event of honest(request)) {
        yield event
        break
      }
      while (true) {
        await new Promise(resolve => setImmediate(resolve))
        yield { type: 'tail', commitEnd: 0 }
      }
    }

    for (const follow of [true, false]) {
      const { client } = connect(liar!, lyingReads(liar!, 'frames', hiding), { requestTimeoutMs: 500 })
      const blocks = (await client.openStream(id)).stream({ follow, limit: TEXTS.length })
      expect(textsOf(await collect(blocks))).to.deep.equal(TEXTS)
    }
  })
})
