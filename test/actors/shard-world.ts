/** Nodes without sockets and disks: their shards over storages in memory, messages by call. */
import { attestSegments } from '../../src/actors/sealed/attest.js'
import { BlockKind, decodeGenesis, encodeGenesis, framesOf, hashToId, streamIdOf } from '../../src/chain/index.js'
import { CatenaryError, StreamNotFoundError, UnknownSegmentError } from '../../src/base/errors.js'
import { NodeDirectoryService } from '../../src/node/services/directory-service.js'
import { MemoryStorage } from '../storage/memory-storage.js'
import { producer, signer, unplacedFrame, verifySignature } from '../chain/examples.js'
import { eventually } from '../cluster/eventually.js'
import { patientClock } from '../patient-clock.js'
import { memoryLog } from './fixtures.js'
import { TestRuntime } from './test-runtime.js'
import { signRequest } from '../../src/protocols/admin/stream-request.js'
import type { Clock } from '../../src/base/clock.js'
import type { SegmentOwner } from '../../src/actors/shard/segment-owner.js'
import type { ShardPeers } from '../../src/actors/ports.js'
import type {
  Certificate,
  CertifiedSeal,
  Descriptor,
  SegmentId,
  Settings,
  Statement,
  StreamId
} from '../../src/chain/index.js'
import type { PlacementMember } from '../../src/placement/holders.js'
import type { CopyEvent } from '../../src/protocols/copy/service.js'
import type { LookupAnswer, LookupRequest } from '../../src/protocols/directory/service.js'
import type { HeadClaimPage, ReplicateMessage } from '../../src/protocols/replicate/service.js'
import type { InboundMessage } from '../../src/replication/types.js'
import type { MemoryStorageOptions } from '../storage/memory-storage.js'
import type { NamedStream } from '../../src/cluster/state/named-stream.js'

const HEARTBEAT_MS = 100
export const SEGMENT_BYTES = 64 * 1024
const ROOM_BYTES = 1024 * SEGMENT_BYTES

export interface WorldOptions extends MemoryStorageOptions {
  readonly repairDelayMs?: number
  readonly trimDelayMs?: number
  readonly dropEveryMs?: number
  readonly balanceEveryMs?: number
  readonly zones?: readonly string[]
  /** what the nodes' shards wait by @default `patientClock` */
  readonly clock?: Clock
  /** the same for one node, by its index */
  readonly clockOf?: (index: number) => Clock
}

export class WorldNode {
  readonly log = memoryLog()
  /** certificates that it has learned, from wherever */
  readonly witnessed: Certificate[] = []
  readonly peerId: string
  storage!: MemoryStorage
  runtime!: TestRuntime
  isUp = false
  /** as the catalog would say */
  isDraining = false
  #startId = ''
  #starts = 0

  constructor (readonly world: ShardWorld, readonly index: number) {
    this.peerId = signer(index).peerId
  }

  get zone (): string {
    return this.world.options.zones?.[this.index] ?? ''
  }

  async start (lowerEpochs = false): Promise<void> {
    const { world, log, peerId } = this
    const clock = world.options.clockOf?.(this.index) ?? world.options.clock ?? patientClock
    this.#startId = `${peerId} ${this.#starts++}`
    this.runtime = new TestRuntime({
      storage: this.storage,
      signer: { peerId, sign: bytes => signer(this.index).privateKey.sign(bytes) },
      verify: verifySignature,
      certificateVerifier: {
        verify: verifySignature,
        checkForFork: async certificate => {
          this.witnessed.push(certificate)
        }
      },
      peers: this.#peers(),
      clock,
      log,
      catalog: {
        genesisOf: stream => world.geneses.get(stream),
        removedAt: peer => world.removed.has(peer) ? 0 : undefined
      },
      maintenance: world.options,
      nodeOptions: { scrubPeriodMs: 0, lowerEpochs, ...world.options }
    })
    await this.runtime.startShards()
    world.geneses.forEach(genesisBytes => this.name(genesisBytes))
    this.isUp = true
    for (const other of world.nodes.filter(node => node !== this && node.isUp)) {
      this.runtime.claims.begin(other.peerId)
      other.runtime.claims.begin(peerId)
      this.runtime.traffic.onUp(other.peerId, other.#startId, other.storage.incarnation)
      other.runtime.traffic.onUp(peerId, this.#startId, this.storage.incarnation)
    }
  }

  /** Ends the process. The disk stays as it is, or loses what isn't synced. */
  async stop ({ losesPower = false } = {}): Promise<void> {
    if (!this.isUp) {
      return
    }
    this.isUp = false
    this.world.nodes.filter(node => node.isUp).forEach(node => {
      node.runtime.claims.end(this.peerId)
      node.runtime.traffic.onDown(this.peerId)
    })
    await this.runtime.stopShards()
    this.storage = losesPower ? await this.storage.crash() : await this.storage.reopen()
  }

  /** Loses its data directory, and replaces it with an empty one. */
  async wipe (): Promise<void> {
    await this.stop()
    await this.storage.close()
    this.storage = await MemoryStorage.make({ roomBytes: ROOM_BYTES, ...this.world.options })
  }

  /** Tells the node of a stream, as its catalog would. */
  name (genesisBytes: Uint8Array): void {
    const { events } = this.runtime
    events.emit(
      'stream:named',
      { stream: streamIdOf(genesisBytes), genesisBytes, genesis: decodeGenesis(genesisBytes) } as NamedStream
    )
  }

  beat (): void {
    this.world.nodes.filter(node => node !== this && node.isUp).forEach(node => {
      node.runtime.traffic.onHeartbeat(this.peerId, this.#startId, 0)
      const page = this.runtime.claims.next(node.peerId)
      if (page != null) {
        node.runtime.claims.receive(this.peerId, this.world.claimLies.get(this.peerId)?.(page) ?? page)
      }
    })
  }

  tail (stream: StreamId): SegmentOwner | undefined {
    return this.runtime.shards.tail(stream)
  }

  /** Signs an admin's request for the open segment. Every key is an admin here. */
  async request (stream: StreamId, asked: Parameters<typeof signRequest>[1]): Promise<Uint8Array> {
    return await signRequest(this.tail(stream)!, asked, this.runtime.signer)
  }

  /** The data file of a segment of the stream, to damage it. */
  file (stream: StreamId, number: number, kind: 'data' | 'index' = 'data'): Buffer {
    const path = this.storage.memory.paths.find(path =>
      path.startsWith(`streams/${stream}/${String(number).padStart(10, '0')}-`) && path.endsWith(`.${kind}`)
    )

    return this.storage.memory.bytes(path!)
  }

  state (segment: SegmentId): string | undefined {
    return this.runtime.shards.owner(segment) != null ? 'opened' : this.runtime.sealedSegments.record(segment)?.state
  }

  #peers (): ShardPeers {
    const { world, peerId } = this
    const at = (peer: string): WorldNode => {
      const node = world.nodes.find(node => node.peerId === peer && node.isUp)
      if (node == null || !this.isUp) {
        throw new Error(`${peer} can't be reached`)
      }
      return node
    }

    return {
      send: (peer, segment, message) => {
        const to = world.nodes.find(node => node.peerId === peer && node.isUp)
        if (to != null && this.isUp) {
          const copy = inbound(message)
          setImmediate(() => {
            if (to.isUp) {
              to.runtime.traffic.onMessage(peerId, segment, copy)
            }
          })
        }
        return to != null
      },
      isUp: peer => world.nodes.some(node => node.peerId === peer && node.isUp),
      incarnationOf: peer => world.nodes.find(node => node.peerId === peer && node.isUp)?.storage.incarnation,
      cells: () => world.members,
      membersAsOf: () => world.membersAsOf,
      attest: async (peer, segments) => {
        const { storage, runtime } = at(peer)
        const said: Statement = {
          cluster: '',
          peerId: peer,
          incarnation: storage.incarnation,
          nonce: '',
          ...await attestSegments(segments, runtime)
        }
        return world.statementLies.get(peer)?.(said) ?? said
      },
      open: async (peer, request) => {
        await at(peer).runtime.traffic.open(request)
      },
      reserve: async (peer, request) => await at(peer).runtime.traffic.reserve(request),
      vote: async (peer, request) => await at(peer).runtime.traffic.vote(request),
      room: async peer => await at(peer).runtime.traffic.room(),
      release: async (peer, key) => {
        await at(peer).runtime.traffic.release(key)
      },
      seals: async (peer, { stream, from, limit }) => {
        const seals = await at(peer).runtime.sealHistory.list(stream, from, limit)
        return await world.sealLies.get(peer)?.(seals) ?? seals
      },
      lookup: async (peer, request) => await world.lookedUp(peer, request),
      copy: (peer, segment, from, signal) =>
        world.copied(peer, at(peer).runtime.traffic.copy({ segment, from }, peerId, signal))
    }
  }
}

export class ShardWorld {
  readonly nodes: WorldNode[]
  /** what the catalog would say that streams began with */
  readonly geneses = new Map<StreamId, Uint8Array>()
  /** what a node's copies are turned into on the way, by peer id: how it lies */
  readonly lies = new Map<string, (event: CopyEvent) => CopyEvent>()
  /** what a node's claims are turned into on the way, by peer id */
  readonly claimLies = new Map<string, (page: HeadClaimPage) => HeadClaimPage>()
  /** what a node's seals are turned into on the way, by peer id */
  readonly sealLies = new Map<string, (seals: CertifiedSeal[]) => CertifiedSeal[] | Promise<CertifiedSeal[]>>()
  /** what a node's statements are turned into on the way, by peer id */
  readonly statementLies = new Map<string, (statement: Statement) => Statement>()
  /** peer ids of the nodes that the catalog lists as removed */
  readonly removed = new Set<string>()
  /** height in the catalog after the last change of the members */
  membersAsOf = 0
  /** the nodes that were asked for copies, in order */
  readonly asked: string[] = []
  readonly #beats: NodeJS.Timeout
  /** of the one producer, so that a block that is tried again is written once */
  readonly #sequences = new Map<StreamId, number>()

  private constructor (count: number, readonly options: WorldOptions) {
    this.nodes = Array.from({ length: count }, (_, index) => new WorldNode(this, index))
    this.#beats = setInterval(() => {
      this.nodes.filter(node => node.isUp).forEach(node => {
        node.beat()
      })
    }, HEARTBEAT_MS)
  }

  static async start (count: number, options: WorldOptions = {}): Promise<ShardWorld> {
    const world = new ShardWorld(count, options)
    for (const node of world.nodes) {
      node.storage = await MemoryStorage.make({ roomBytes: ROOM_BYTES, ...options })
    }
    for (const node of world.nodes) {
      await node.start()
    }

    return world
  }

  get members (): PlacementMember[] {
    return this.nodes.map(({ peerId, zone, storage, isDraining }) => ({
      peerId,
      zone,
      incarnation: storage.incarnation,
      isDraining
    }))
  }

  /** Starts or cancels the drain of a node, and notifies all nodes. */
  drain (node: WorldNode, isDraining: boolean): void {
    node.isDraining = isDraining
    this.membersAsOf++
    this.nodes.filter(({ isUp }) => isUp).forEach(({ runtime }) => {
      runtime.events.emit('members:changed', [])
    })
  }

  async stop (): Promise<void> {
    clearInterval(this.#beats)
    for (const node of this.nodes) {
      node.isUp = false
    }
    await Promise.all(this.nodes.map(async node => {
      await node.runtime.stopShards()
      await node.storage.close()
    }))
  }

  /** A stream on the first `replication` nodes, the first of them its master. */
  async createStream (name: string, replication: number, retention?: Settings['retention']): Promise<StreamId> {
    const settings = {
      name,
      replication,
      segmentBytes: SEGMENT_BYTES,
      batchBytesMax: SEGMENT_BYTES / 8,
      durability: 'sync' as const,
      writers: ['*'],
      readers: ['*'],
      admins: ['*'],
      retention
    }
    const shards = this.nodes.slice(0, replication).map(({ peerId, storage, zone }) => ({
      peerId,
      incarnation: storage.incarnation,
      zone
    }))
    const descriptor: Descriptor = {
      number: 0,
      baseHeight: 0,
      baseTimestamp: patientClock.nowMicros(),
      firstEpoch: 1,
      capacity: SEGMENT_BYTES,
      shards,
      master: 0,
      settings
    }
    const genesisBytes = encodeGenesis({
      descriptor,
      creator: this.nodes[0]!.peerId,
      nonce: '0f'.repeat(16),
      createdAt: 0
    })
    const stream = streamIdOf(genesisBytes)
    this.geneses.set(stream, genesisBytes)
    await Promise.all(
      this.nodes.slice(0, replication).map(async node => {
        await node.runtime.shards.open({
          segment: stream,
          openProof: { genesisBytes, producersFrames: [] }
        })
      })
    )
    this.nodes.filter(({ isUp }) => isUp).forEach(node => node.name(genesisBytes))

    return stream
  }

  masterOf (stream: StreamId): WorldNode | undefined {
    return this.nodes.find(node => node.isUp && node.tail(stream)?.role === 'master')
  }

  /** Appends a block, at the current master, until it is acknowledged. */
  async append (stream: StreamId, text: string): Promise<void> {
    const sequence = (this.#sequences.get(stream) ?? 0) + 1
    this.#sequences.set(stream, sequence)
    await eventually(`${text} is appended`, async () => {
      const frame = unplacedFrame([Buffer.from(text)], { producer, sequence })
      const master = this.masterOf(stream)?.tail(stream)
      try {
        await master?.append({
          stream,
          frame,
          ack: 'quorum',
          follows: sequence - 1,
          producerName: '',
          ackTimeoutMs: 1000
        })
        return master != null
      } catch (err) {
        if (!(err instanceof CatenaryError)) {
          throw err
        }
        return false
      }
    })
  }

  /** Appends until segment `number` is sealed on these nodes; returns what was appended. */
  async fill (stream: StreamId, number: number, on: readonly WorldNode[], from = 0): Promise<string[]> {
    const texts: string[] = []
    while ((this.masterOf(stream)?.tail(stream)?.descriptor.number ?? 0) <= number) {
      texts.push(`block ${from + texts.length} `.padEnd(6000, '.'))
      await this.append(stream, texts.at(-1)!)
    }
    await eventually(
      `segment ${number} is sealed everywhere`,
      () => on.every(node => node.state(this.segment(stream, number)) === 'sealed')
    )

    return texts
  }

  /** id of a segment of the stream, as any node knows it */
  segment (stream: StreamId, number: number): SegmentId {
    for (const node of this.nodes) {
      const listed = node.runtime.segments.of(stream).find(segment => segment.number === number)
      if (listed != null) {
        return listed.segment
      }
    }

    throw new UnknownSegmentError(`${number} of ${stream}`)
  }

  /** The blocks of data of a segment, as a node has them. */
  async texts (node: WorldNode, segment: SegmentId): Promise<string[]> {
    const { store, commitEnd } = await node.runtime.shards.readable(segment)

    return store.read(store.header.descriptor.baseHeight, commitEnd, Infinity)
      .flatMap(bytes => [...framesOf(bytes)])
      .filter(frame => frame.kind === BlockKind.data)
      .flatMap(frame => [...frame.data()].map(data => Buffer.from(data).toString()))
  }

  /** Returns a node's answer about a stream, as `directory/1` would. */
  async lookedUp (peer: string, request: LookupRequest): Promise<LookupAnswer> {
    const { runtime: { shards, heads, segments, sealHistory, storage } } = this.nodes.find(node =>
      node.peerId === peer && node.isUp
    )!
    const service = new NodeDirectoryService({
      cluster: hashToId(new Uint8Array(32)),
      shards,
      heads,
      segments,
      storage,
      sealHistory,
      access: { check: async () => {} },
      catalog: {
        byNameOrAlias: () => undefined,
        byStream: () => undefined,
        partitionsOf: () => [],
        archivedBelow: () => 0,
        listsOf: () => undefined,
        awaitsRestore: () => false,
        removedAt: () => undefined
      },
      members: {
        has: () => true,
        cells: () => this.members.map(member => ({ ...member, addresses: [] })),
        asOf: this.membersAsOf
      },
      self: peer,
      peers: { isUp: () => true },
      addressesOf: () => [],
      catalogStream: { catchUp: async () => {} },
      clock: patientClock,
      existence: { lookFor: async (_peer, look) => await look(), demand: async () => {} },
      directory: {
        local: () => undefined,
        lookup: async () => {
          throw new StreamNotFoundError('elsewhere')
        }
      }
    })

    return await service.lookup(request, 'another node')
  }

  async *copied (peer: string, events: AsyncIterable<CopyEvent>): AsyncIterable<CopyEvent> {
    this.asked.push(peer)
    const lie = this.lies.get(peer) ?? (event => event)
    for await (const event of events) {
      yield lie(event.type === 'frames' ? { ...event, bytes: Buffer.from(event.bytes) } : event)
    }
  }
}

/** A message as it comes out of the wire: frames in memory of their own. */
function inbound (message: ReplicateMessage): InboundMessage {
  if (message.type !== 'append') {
    return message
  }
  const { frames, ...head } = message

  return { ...head, frames: [...framesOf(Buffer.concat(frames))] }
}
