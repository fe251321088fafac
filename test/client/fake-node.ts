/**
 * Nodes for a client's tests: they serve honest logs in memory through the client's port, and have switches for what
 * goes wrong.
 */
import { frameHashesOf, hashToId, parseFrame, readCommand, recoveryOf, toHex } from '../../src/chain/index.js'
import {
  AckTimeoutError,
  RecordNotFoundError,
  BusyError,
  ClosedError,
  InternalError,
  NotAllowedError,
  NotKnownYetError,
  NotMasterError,
  StreamExistsError,
  StreamLockedError,
  StreamNotFoundError,
  StreamUnavailableError,
  UnknownSegmentError
} from '../../src/base/errors.js'
import { resolveSettings } from '../../src/client/stream-settings.js'
import { verifySignature } from '../chain/examples.js'
import { runOf } from '../chain/signed-stream.js'
import { patientClock } from '../patient-clock.js'
import { fakePeerId, fakeSigner } from './fake-keys.js'
import { anchorIn, FakeLog, RECOVERY_KEY } from './fake-log.js'
import { RECOVER } from '../../src/protocols/recover/calls.js'
import { ADMIN } from '../../src/protocols/admin/calls.js'
import { TAIL_EVERY_MS } from '../../src/protocols/read/service.js'
import { LISTED_MAX } from '../../src/chain/pb/options.pb.js'
import { abortSignalOf } from '../../src/base/abort.js'
import type { Signal } from '../../src/base/abort.js'
import type { CatalogCommand, CertifiedSeal, Frame, Height, Receipt, Shard, StreamId } from '../../src/chain/index.js'
import type { NodeConnector } from '../../src/client/ports.js'
import type {
  AccessEntry,
  AskAccess,
  AskHeld,
  AttestRequest,
  ChangeStreamRequest,
  ConfirmCommandRequest,
  CreateStreamRequest,
  Erasure,
  ForkStatus,
  HeldSegment,
  ListErasuresRequest,
  ListPage,
  NodeStatus,
  ScrubProgress,
  ScrubRequest,
  StopObstacle,
  StreamSummary,
  TrimStreamRequest
} from '../../src/protocols/admin/service.js'
import type { RecoverDialer } from '../../src/protocols/recover/calls.js'
import type { AdminDialer } from '../../src/protocols/admin/calls.js'
import type { AppendAck, AppendRequest, AppendSession } from '../../src/protocols/append/service.js'
import type {
  CertifiedHeight,
  CertifyRequest,
  LookupAnswer,
  LookupRequest,
  NamedStream,
  PeerAddresses,
  SealsRequest,
  SegmentInfo
} from '../../src/protocols/directory/service.js'
import type { ReadEvent, ReadRequest } from '../../src/protocols/read/service.js'
import type { FakeSegment } from './fake-log.js'
import type { CensusPage, CopyCount, CountCopiesRequest } from '../../src/protocols/redundancy/redundancy.pb.js'
import type { DerivedStreams } from '../../src/features/pipelines/protocol/copies.pb.js'
import type { Calls, Dialer } from '../../src/protocols/wire/calls.js'

/** how long one waits that doesn't know its end, in ms: a real one has more patience */
const UNKNOWN_WAIT_MS = 20

export class FakeNode {
  readonly peerId: string
  readonly addresses: readonly string[]
  readonly shard: Shard
  /** refuses everything, as a dead process does */
  isDown = false
  /** answers nothing, as a stopped process does */
  isStalled = false
  /** how many appends are written and not acknowledged: the session closes instead */
  lostAcks = 0
  /** fails the next appends with these */
  readonly appendErrors: Error[] = []
  /** what lookups say instead of the truth */
  lookupAs?: (answer: LookupAnswer) => LookupAnswer
  /** acknowledges commands and changes of streams, and drops them */
  dropsChanges = false
  /** what is acknowledged instead of the truth */
  ackAs?: (ack: AppendAck) => AppendAck
  /** the signatures of receipts for readers, if not those of a majority */
  certifiesWith: Receipt['signatures'] | undefined
  /** what is read instead of the truth */
  readAs?: (event: ReadEvent) => ReadEvent
  /** what is read instead of what is asked for */
  readFrom?: (request: ReadRequest) => ReadRequest
  /** questions so far, answered or not */
  asked = 0
  /** reads break off after as many frames */
  breakAfter = Number.POSITIVE_INFINITY
  /** knows of nothing from this height on */
  behindFrom = Number.POSITIVE_INFINITY
  /** longest time that a read waits, in ms */
  patienceMs = Number.POSITIVE_INFINITY
  /** has just started: of the open segment it knows nothing to be decided from this height on */
  unknownFrom = Number.POSITIVE_INFINITY
  /** segments that aren't held */
  readonly lacks = new Set<string>()
  readonly forks: ForkStatus[] = []
  readonly requests: AppendRequest[] = []
  readonly reads: ReadRequest[] = []
  readonly hashReads: ReadRequest[] = []
  lookups = 0
  readonly sessions = new Set<FakeSession>()
  readonly cluster: FakeCluster
  #stalled: Array<() => void> = []

  constructor (cluster: FakeCluster, name: string) {
    this.cluster = cluster
    this.peerId = fakePeerId(name)
    this.addresses = [`/ip4/127.0.0.1/tcp/1/p2p/${this.peerId}`]
    this.shard = { peerId: this.peerId, incarnation: '0'.repeat(32), zone: '' }
  }

  get isMaster (): boolean {
    return this.cluster.master === this
  }

  /** As if the process had been killed. */
  kill (): void {
    this.isDown = true
    for (const session of [...this.sessions]) {
      session.break()
    }
  }

  async answer (signal: AbortSignal): Promise<void> {
    this.asked++
    signal.throwIfAborted()
    if (this.isDown) {
      throw new Error('connection refused')
    }
    if (this.isStalled) {
      this.cluster.waiting++
      await new Promise<void>((resolve, reject) => {
        this.#stalled.push(resolve)
        signal.addEventListener('abort', () => {
          reject(signal.reason as Error)
        }, { once: true })
      }).finally(() => {
        this.cluster.waiting--
      })
    }
  }

  /** Goes on after it was stopped: what was asked meanwhile is answered. */
  resume (): void {
    this.isStalled = false
    for (const resolve of this.#stalled.splice(0)) {
      resolve()
    }
  }

  lookup ({ key, fromNumber, limit }: LookupRequest): LookupAnswer {
    this.lookups++
    const isCatalog = 'stream' in key && key.stream === this.cluster.catalog.stream
    const log = isCatalog ? this.cluster.catalog : [...this.cluster.logs.values()].find(log =>
      'name' in key
        ? log.settings.name === key.name
        : 'stream' in key
        ? log.stream === key.stream
        : log.segments.some(({ id }) => id === key.segment)
    )
    if (log == null) {
      throw new StreamNotFoundError('name' in key ? key.name : 'stream' in key ? key.stream : key.segment)
    }

    const { master, nodes } = this.cluster
    const known = log.segments.filter(({ descriptor }) => descriptor.baseHeight <= this.behindFrom)
    const tail = known.at(-1) ?? log.tail
    if ('segment' in key && !known.some(({ id }) => id === key.segment)) {
      throw new StreamNotFoundError(key.segment)
    }
    const listed = 'segment' in key && fromNumber == null
      ? known.filter(({ id }) => id === key.segment)
      : fromNumber == null
      ? [tail]
      : known.slice(fromNumber, fromNumber + limit)
    const answer: LookupAnswer = {
      cluster: this.cluster.id,
      stream: log.stream,
      name: log.settings.name,
      genesisBytes: log.genesisBytes,
      segments: listed.map(segment => this.#info(log, segment)),
      tail: this.#info(log, tail),
      descriptorBytes: tail.descriptorBytes,
      master: master == null ? undefined : { peerId: master.peerId, addresses: master.addresses },
      epoch: this.cluster.epoch,
      locked: log.locked && this.#viewOf(tail).sealed,
      peers: nodes.map(({ peerId, addresses }) => ({ peerId, addresses }))
    }

    return isCatalog ? answer : this.lookupAs?.(answer) ?? answer
  }

  async append (request: AppendRequest): Promise<AppendAck> {
    this.requests.push(request)
    const error = this.appendErrors.shift()
    if (error instanceof AckTimeoutError) {
      this.cluster.log(request.stream).append(request) // the block stays
    }
    if (error != null) {
      throw error
    }
    const log = this.cluster.log(request.stream)
    const { master } = this.cluster
    if (!this.isMaster) {
      throw new NotMasterError(request.stream, master?.peerId, master?.addresses)
    }

    const ack = log.append(request)

    return this.ackAs?.(ack) ?? ack
  }

  async *read (request: ReadRequest, signal: AbortSignal): AsyncGenerator<ReadEvent, void, undefined> {
    if (request.hashesOnly === true) {
      this.hashReads.push(request)
      await this.answer(signal)
      for await (const event of this.#honestRead(request, signal)) {
        yield event.type === 'frames' ? { type: 'hashes', bytes: frameHashesOf(event.bytes) } : event
        await this.answer(signal)
      }
      return
    }
    this.reads.push(request)
    await this.answer(signal)
    let sent = 0
    for await (const event of this.#honestRead(this.readFrom?.(request) ?? request, signal)) {
      if (event.type === 'frames' && sent++ >= this.breakAfter) {
        throw new Error('connection reset')
      }
      yield this.readAs?.(event) ?? event
      await this.answer(signal)
    }
  }

  async *#honestRead (request: ReadRequest, signal: AbortSignal): AsyncGenerator<ReadEvent, void, undefined> {
    const log = this.cluster.log(request.stream)
    const segment = this.#segmentOf(log, request)
    const { id, descriptor, descriptorBytes } = segment
    if (request.fresh && !this.isMaster && !this.#viewOf(segment).sealed) {
      throw new NotMasterError(request.stream, this.cluster.master?.peerId, this.cluster.master?.addresses)
    }

    const first = this.#viewOf(segment, request.fresh)
    const height = placeIn(segment, first, request)
    const certificate = request.anchors === true && first.sealed ? segment.certificate : undefined
    yield {
      type: 'segment',
      segment: id,
      number: descriptor.number,
      descriptorBytes,
      height,
      commitEnd: first.commitEnd,
      certificate
    }
    const until = Math.max(
      request.from.type === 'block' || request.from.type === 'time' ? height + 1 : 0,
      Math.min(request.until ?? Infinity, request.limit === 0 ? Infinity : height + request.limit)
    )
    const waitUntil = patientClock.nowMs() + Math.min(request.waitMs, this.patienceMs)
    let next = height
    let unknownUntil = Infinity

    while (true) {
      if (!log.segments.includes(segment)) {
        throw new Error('connection reset') // a recovery has replaced the shard
      }
      const { frames, commitEnd, endKnown, sealed } = this.#viewOf(segment, request.fresh)
      if (next >= commitEnd && sealed) {
        yield { type: 'end', reason: 'sealed' }
        return
      }
      if (next >= until) {
        yield { type: 'end', reason: 'limit' }
        return
      }
      const frame = frames.find(({ end }) => end > next)
      if (frame != null) {
        next = frame.end
        yield {
          type: 'frames',
          bytes: Buffer.from(frame.bytes),
          commitEnd,
          anchor: certificate && anchorIn(segment, next)
        }
        continue
      }
      unknownUntil = endKnown ? Infinity : Math.min(unknownUntil, patientClock.nowMs() + UNKNOWN_WAIT_MS)
      const leftMs = Math.min(waitUntil, unknownUntil) - patientClock.nowMs()
      if (leftMs <= 0) {
        // so that a caller that asks repeatedly lets others have their turn
        await new Promise(resolve => {
          setImmediate(resolve)
        })
        if (!endKnown) {
          throw new NotKnownYetError(id, commitEnd)
        }
        yield { type: 'end', reason: 'timeout' }
        return
      }
      const changed = log.changed(
        AbortSignal.any([signal, AbortSignal.timeout(Math.ceil(Math.min(TAIL_EVERY_MS, leftMs)))])
      )
      if (endKnown) {
        yield { type: 'tail', commitEnd }
      }
      await changed
      signal.throwIfAborted()
    }
  }

  #info (log: FakeLog, segment: FakeSegment): SegmentInfo {
    const bytes = segment === log.tail ? { bytes: segment.frames.reduce((sum, frame) => sum + frame.length, 0) } : {}

    return { ...log.info(segment), sealed: this.#viewOf(segment).sealed, ...bytes }
  }

  /** What the node knows of a segment. */
  #viewOf ({ frames, sealed, descriptor }: FakeSegment, isConfirmed = false): View {
    const there = frames.filter(frame => frame.end <= this.behindFrom)
    const isSealed = sealed && there.length === frames.length
    const known = isSealed || isConfirmed ? there : there.filter(frame => frame.end <= this.unknownFrom)
    const commitEnd = known.at(-1)?.end ?? descriptor.baseHeight

    return {
      frames: known,
      commitEnd,
      sealed: isSealed,
      endKnown: known.length === there.length,
      isMaster: this.isMaster
    }
  }

  #segmentOf (log: FakeLog, { segment, from }: ReadRequest): FakeSegment {
    const held = log.segments.filter(({ id, descriptor }) =>
      !this.lacks.has(id) && descriptor.baseHeight <= this.behindFrom
    )
    const begins = held.filter(({ id, descriptor }) =>
      segment != null
        ? id === segment
        : from.type === 'height'
        ? descriptor.baseHeight <= from.height
        : from.type !== 'time' || descriptor.baseTimestamp < from.time
    )
    const found = from.type === 'start'
      ? begins[0]
      : begins.at(-1) ?? (segment == null && from.type === 'time' ? held[0] : undefined)
    if (found == null) {
      throw new UnknownSegmentError(segment ?? `of stream ${log.stream}`)
    }

    return found
  }
}

interface View {
  readonly frames: readonly Frame[]
  readonly commitEnd: Height
  readonly sealed: boolean
  readonly endKnown: boolean
  readonly isMaster: boolean
}

function placeIn (
  { id, descriptor }: FakeSegment,
  { frames, commitEnd, sealed, endKnown, isMaster }: View,
  { from }: ReadRequest
): Height {
  const endOrThrow = (): Height => {
    if (!endKnown) {
      throw new NotKnownYetError(id, commitEnd)
    }
    return commitEnd
  }

  switch (from.type) {
    case 'start':
      return descriptor.baseHeight
    case 'end':
      return endOrThrow()
    case 'time':
      return Math.max(
        descriptor.baseHeight,
        (frames.find(frame => frame.timestamp >= from.time)?.height ?? endOrThrow()) - 1
      )
    case 'height': {
      if (from.height < descriptor.baseHeight || (sealed && from.height > commitEnd)) {
        throw new RecordNotFoundError(`height ${from.height}`)
      }
      return from.height
    }
    case 'block': {
      for (const frame of frames) {
        for (let index = 0; index < frame.count; index++) {
          if (frame.hashOf(index).every((byte, at) => byte === from.hash[at])) {
            return frame.height + index
          }
        }
      }
      throw sealed || isMaster ? new RecordNotFoundError(hashToId(from.hash)) : new NotKnownYetError(id, commitEnd)
    }
  }
}

/** One append session: a wire copies the bytes, a node in the same process takes the memory. */
export class FakeSession implements AppendSession {
  closed = false
  onOverload?: (waiting: number) => void
  readonly #node: FakeNode
  readonly #isLocal: boolean
  readonly #pending = new Set<(err: Error) => void>()

  constructor (node: FakeNode, isLocal: boolean) {
    this.#node = node
    this.#isLocal = isLocal
    node.sessions.add(this)
  }

  async append (request: AppendRequest): Promise<AppendAck> {
    if (this.closed) {
      throw new ClosedError('the session is closed')
    }
    const { promise: broken, reject } = Promise.withResolvers<never>()
    this.#pending.add(reject)
    const frame = this.#isLocal ? request.frame : parseFrame(Buffer.from(request.frame.bytes))

    try {
      return await Promise.race([broken, this.#serve({ ...request, frame })])
    } finally {
      this.#pending.delete(reject)
    }
  }

  break (): void {
    this.closed = true
    this.#node.sessions.delete(this)
    for (const reject of [...this.#pending]) {
      reject(new ClosedError('the session is closed'))
    }
  }

  async close (): Promise<void> {
    this.break()
  }

  async #serve (request: AppendRequest): Promise<AppendAck> {
    // an answer is never there before the call has returned
    await new Promise(resolve => setImmediate(resolve))
    await this.#node.answer(new AbortController().signal)
    if (this.closed) {
      throw new ClosedError('the session is closed')
    }
    const ack = await this.#node.append(request)
    if (this.#node.lostAcks > 0) {
      this.#node.lostAcks--
      this.break()
    }

    return ack
  }
}

export class FakeCluster {
  readonly nodes: FakeNode[]
  readonly logs = new Map<StreamId, FakeLog>()
  /** streams that are only in lists */
  alsoListed: readonly StreamSummary[] = []
  /** names the nodes that confirm names */
  readonly catalog: FakeLog
  /** that of its catalog; a test may have one of its own */
  id: StreamId
  master: FakeNode | undefined
  /** erasures, and the nodes that know them: all if there is no list */
  erasures: ReadonlyArray<Erasure & { readonly nodes?: readonly string[] }> = []
  epoch = 1
  /** questions and appends that stopped nodes haven't answered */
  waiting = 0

  constructor (count = 3) {
    this.nodes = Array.from({ length: count }, (_, index) => new FakeNode(this, `node-${index + 1}`))
    this.master = this.nodes[0]
    const { peerId } = this.node(0)
    this.catalog = new FakeLog(
      resolveSettings('catalog', { erasable: false }, peerId),
      this.shards.slice(0, 3),
      '0'.repeat(32),
      peerId
    )
    this.id = this.catalog.stream
  }

  get peers (): PeerAddresses[] {
    return this.nodes.map(({ peerId, addresses }) => ({ peerId, addresses }))
  }

  get shards (): Shard[] {
    return this.nodes.map(({ shard }) => shard)
  }

  node (index: number): FakeNode {
    const node = this.nodes[index]
    if (node == null) {
      throw new Error(`no node ${index}`)
    }
    return node
  }

  elect (node: FakeNode): void {
    this.master = node
    this.epoch++
  }

  log (stream: StreamId): FakeLog {
    const log = stream === this.catalog.stream ? this.catalog : this.logs.get(stream)
    if (log == null) {
      throw new StreamNotFoundError(stream)
    }
    return log
  }

  create ({ settings, nonce }: CreateStreamRequest, creator: string): FakeLog {
    const known = [...this.logs.values()].find(log => log.settings.name === settings.name)
    if (known != null) {
      if (Buffer.from(known.genesisBytes).includes(Buffer.from(nonce, 'hex'))) {
        return known
      }
      throw new StreamExistsError(settings.name, known.stream)
    }
    const log = new FakeLog(settings, this.shards.slice(0, settings.replication), nonce, creator)
    this.logs.set(log.stream, log)

    return log
  }
}

async function noGroups (): Promise<never> {
  throw new InternalError('a fake node has no groups')
}

async function unobserved (): Promise<never> {
  throw new InternalError("a fake node can't be observed")
}

export class FakeConnector implements NodeConnector {
  readonly peerId = fakePeerId('client')
  readonly verify = verifySignature
  readonly signer = fakeSigner(this.peerId)
  /** what was commanded, in order */
  readonly commands: CatalogCommand[] = []
  readonly cluster: FakeCluster
  /** the node in whose process the client is */
  readonly local: FakeNode | undefined
  /** createStream takes effect, and the answer is lost, as many times */
  lostCreates = 0
  groupsAsked = 0
  readonly nonces: string[] = []
  /** what nodes were asked to scrub */
  readonly scrubs: Array<ScrubRequest & { readonly peerId: string }> = []
  isClosed = false
  /** of the commands, by their bytes */
  readonly #heights = new Map<string, number>()

  constructor (cluster: FakeCluster, local?: FakeNode) {
    this.cluster = cluster
    this.local = local
  }

  isLocal (peerId: string): boolean {
    return this.local?.peerId === peerId
  }

  async appendSession (peer: PeerAddresses, signal: AbortSignal): Promise<AppendSession> {
    const node = await this.#reach(peer, signal)
    return new FakeSession(node, this.isLocal(peer.peerId))
  }

  read (peer: PeerAddresses, request: ReadRequest, signal: AbortSignal): AsyncIterable<ReadEvent> {
    const node = this.cluster.nodes.find(({ peerId }) => peerId === peer.peerId)
    if (node == null) {
      throw new Error(`unknown peer ${peer.peerId}`)
    }
    return node.read(request, signal)
  }

  async lookup (peer: PeerAddresses, request: LookupRequest, signal: Signal): Promise<LookupAnswer> {
    return (await this.#reach(peer, signal)).lookup(request)
  }

  async confirmName (peer: PeerAddresses, { name }: NamedStream, signal: Signal): Promise<StreamId[]> {
    await this.#reach(peer, signal)
    const log = [...this.cluster.logs.values()].find(({ settings }) => settings.name === name)
    if (log == null) {
      throw new StreamNotFoundError(name)
    }
    return [log.stream]
  }

  async addPartitions (): Promise<never> {
    throw new Error('the fake nodes have no partitions')
  }

  async createStream (
    peer: PeerAddresses,
    request: CreateStreamRequest,
    signal: Signal
  ): Promise<{ stream: StreamId, genesisBytes: Uint8Array }> {
    await this.#reach(peer, signal)
    this.nonces.push(request.nonce)
    const { stream, genesisBytes } = this.cluster.create(request, this.peerId)
    if (this.lostCreates > 0) {
      this.lostCreates--
      throw new Error('connection reset')
    }
    return { stream, genesisBytes }
  }

  async listStreams (
    peer: PeerAddresses,
    { after }: ListPage,
    signal: Signal
  ): ReturnType<NodeConnector['listStreams']> {
    await this.#reach(peer, signal)
    const all = [...this.cluster.logs.values()].map(({ stream, settings: { name, replication, segmentBytes } }) => ({
      stream,
      name,
      replication,
      segmentBytes
    }))
    return [...all, ...this.cluster.alsoListed].filter(({ stream }) => stream > (after ?? '')).sort((a, b) =>
      a.stream < b.stream ? -1 : 1
    ).slice(0, LISTED_MAX)
  }

  async listRemoved (
    peer: PeerAddresses,
    _page: ListPage,
    signal: Signal
  ): ReturnType<NodeConnector['listRemoved']> {
    await this.#reach(peer, signal)
    return []
  }

  async lockStream (
    peer: PeerAddresses,
    { stream }: { readonly stream: StreamId },
    signal: Signal
  ): Promise<void> {
    const node = await this.#reach(peer, signal)
    if (!node.isMaster) {
      throw new NotMasterError(stream, this.cluster.master?.peerId, this.cluster.master?.addresses)
    }
    const log = this.cluster.log(stream)
    if (log.locked) {
      throw new StreamLockedError(stream)
    }
    if (!node.dropsChanges) {
      log.seal()
    }
  }

  async changeStream (
    peer: PeerAddresses,
    { stream, change, dryRun }: ChangeStreamRequest,
    signal: Signal
  ): Promise<Uint8Array> {
    const node = await this.#reach(peer, signal)
    if (!node.isMaster) {
      throw new NotMasterError(stream, this.cluster.master?.peerId, this.cluster.master?.addresses)
    }
    const log = this.cluster.log(stream)
    if (dryRun !== true && !node.dropsChanges) {
      log.seal(log.tail.descriptor.shards, { settings: { ...log.tail.descriptor.settings, ...change } })
    }
    return log.tail.descriptorBytes
  }

  async trimStream (
    peer: PeerAddresses,
    { stream, before, dryRun }: TrimStreamRequest,
    signal: Signal
  ): Promise<Uint8Array> {
    const node = await this.#reach(peer, signal)
    const log = this.cluster.log(stream)
    const { id, descriptor: { number, baseHeight } } = log.segments.findLast(({ descriptor }) =>
      descriptor.baseHeight <= before
    )!
    if (dryRun !== true && !node.dropsChanges) {
      log.seal(log.tail.descriptor.shards, { firstKept: { number, id, height: baseHeight } })
    }
    return log.tail.descriptorBytes
  }

  async seals (
    peer: PeerAddresses,
    { stream, from, limit }: SealsRequest,
    signal: Signal
  ): Promise<CertifiedSeal[]> {
    await this.#reach(peer, signal)
    return this.cluster.log(stream).segments.filter(({ sealed }) => sealed).slice(from, from + limit)
      .map(({ frames, certificate }) => ({ frameBytes: frames.at(-1)!.bytes, certificate: certificate! }))
  }

  async certify (
    peer: PeerAddresses,
    { stream, segment: id, height }: CertifyRequest,
    signal: Signal
  ): Promise<CertifiedHeight> {
    await this.#reach(peer, signal)
    const log = this.cluster.log(stream)
    const segment = log.segments.find(segment => segment.id === id)!
    const { certifiesWith } = this.cluster.nodes.find(({ peerId }) => peerId === peer.peerId)!
    const ofShards = segment.certificate?.recovered === true
      ? recoveryOf({ frameBytes: segment.frames.at(-1)!.bytes, certificate: segment.certificate })?.receipt
      : undefined
    const receipt = {
      ...(height < (ofShards?.end ?? 0) ? ofShards : segment.certificate) ?? log.receipt(segment),
      ...certifiesWith == null ? {} : { signatures: certifiesWith }
    }
    if (height >= receipt.end) {
      throw segment === log.tail ? new RecordNotFoundError(`height ${height}`) : new StreamUnavailableError(stream)
    }

    return { receipt, path: runOf(segment.frames, segment.descriptor.baseHeight, receipt.end, height, height + 1).path }
  }

  // groups need a coordinator: they are tried with real nodes
  async createGroup (peer: PeerAddresses, _: unknown, signal: Signal): Promise<never> {
    this.groupsAsked++
    await this.#reach(peer, signal)
    return await noGroups()
  }

  readonly settleLeases = noGroups
  readonly groupCredit = noGroups
  readonly groupInfo = noGroups
  readonly groupMembers = noGroups
  readonly groupDeadLetters = noGroups
  readonly controlGroup = noGroups
  /** The calls of features are this object's methods of the same names. */
  dialer<Q, A> ({ calls }: Calls<Q, A>): Dialer<Q, A> {
    const methods = this as unknown as Record<string, (() => unknown) | undefined>

    return Object.fromEntries(
      Object.keys(calls).map(name => [name, methods[name]?.bind(this) ?? notImplemented(name)])
    ) as never
  }

  subscribe (): AsyncIterable<never> {
    throw new InternalError('a fake node has no groups')
  }

  // the web console observes real nodes only
  readonly watch = unobserved
  readonly history = unobserved
  readonly byteHistory = unobserved
  readonly logLines = unobserved
  readonly metrics = unobserved
  readonly lags = unobserved

  async status (peer: PeerAddresses, signal: Signal): Promise<NodeStatus> {
    const { peerId, addresses, forks } = await this.#reach(peer, signal)
    const nodes = this.cluster.nodes.map(({ peerId, addresses, isDown }) => ({ peerId, addresses, connected: !isDown }))
    return {
      peerId,
      addresses,
      nodes,
      cluster: this.cluster.id,
      startedAtMs: 0,
      version: '1.2.3',
      levelMax: 1,
      level: 1,
      freeBytes: 0,
      sealed: 0,
      shards: [],
      forks
    }
  }

  async scrub (peer: PeerAddresses, request: ScrubRequest, signal: Signal): Promise<ScrubProgress> {
    const { peerId } = await this.#reach(peer, signal)
    this.scrubs.push({ peerId, ...request })
    const running = request.start && request.segment == null
    return {
      running,
      segments: running ? 1 : 2,
      of: 2,
      bytes: running ? 100 : 300,
      damaged: 0,
      indexesMade: running ? 0 : 1
    }
  }

  async command (peer: PeerAddresses, command: Uint8Array, signal: Signal): Promise<number> {
    if (!(await this.#reach(peer, signal)).dropsChanges) {
      this.commands.push(await readCommand(command, this.cluster.id, verifySignature))
      this.#heights.set(toHex(command), this.commands.length)
    }
    return this.commands.length
  }

  async confirmCommand (peer: PeerAddresses, { command }: ConfirmCommandRequest, signal: Signal): Promise<number> {
    await this.#reach(peer, signal)
    return this.#heights.get(toHex(command)) ?? await Promise.reject(new BusyError("The catalog doesn't have it"))
  }

  async checkCommand (peer: PeerAddresses, _command: Uint8Array, signal: Signal): Promise<number> {
    await this.#reach(peer, signal)
    return this.commands.length
  }

  async askHeld (peer: PeerAddresses, _asked: AskHeld, signal: Signal): Promise<HeldSegment[]> {
    await this.#reach(peer, signal)
    return []
  }

  async askObstacles (peer: PeerAddresses, _asked: unknown, signal: Signal): Promise<StopObstacle[]> {
    await this.#reach(peer, signal)
    return []
  }

  async listErasures (
    peer: PeerAddresses,
    { after = 0, due }: ListErasuresRequest,
    signal: Signal
  ): Promise<Erasure[]> {
    await this.#reach(peer, signal)
    const known = this.cluster.erasures.filter(({ nodes }) => nodes == null || nodes.includes(peer.peerId))

    return due == null
      ? known.filter(({ height }) => height > after)
      : known.filter(erasure => (erasure.due ?? -1) >= due.since).slice(due.skip)
  }

  /** Reports that each stream has the copies that it should have. */
  async keyNames (): Promise<never[]> {
    return []
  }

  async countCopies (_: PeerAddresses, { streams }: CountCopiesRequest): Promise<CopyCount[]> {
    return [...this.cluster.logs.values()].filter(({ stream }) => streams.includes(stream)).map(
      ({ stream, settings: { name, replication } }) => ({
        stream,
        name,
        wanted: replication,
        copies: replication,
        segments: 1,
        shortSegments: 0,
        archivedSegments: 0,
        nodes: [],
        unanswered: [],
        hasMoved: false,
        needed: { from: 0, to: 1 },
        newest: { number: 0, baseHeight: 0, shards: [], replication }
      })
    )
  }

  async countWithout (peer: PeerAddresses): Promise<CensusPage> {
    return { counts: await this.countCopies(peer, { streams: [...this.cluster.logs.values()].map(log => log.stream) }) }
  }

  async findCopies (): Promise<DerivedStreams> {
    return { pipelines: [] }
  }

  async fenceCopies (): Promise<Record<string, never>> {
    return {}
  }

  async addCopier (): Promise<boolean> {
    return true
  }

  async kafkaDefaults (): Promise<never> {
    throw new Error('the fake nodes serve no Kafka clients')
  }

  async recoveryKeys (): Promise<readonly string[]> {
    return [RECOVERY_KEY]
  }

  async introduce (peer: PeerAddresses, nodes: readonly PeerAddresses[], signal: Signal): Promise<number> {
    await this.#reach(peer, signal)
    return nodes.length
  }

  async catalogSnapshot (): ReturnType<NodeConnector['catalogSnapshot']> {
    return undefined
  }

  async present (peer: PeerAddresses, _credential: Uint8Array, signal: Signal): Promise<number> {
    const { peerId } = await this.#reach(peer, signal)
    throw new NotAllowedError(this.peerId, 'pass on rights in', peerId)
  }

  async attest (peer: PeerAddresses, _asked: AttestRequest, signal: Signal): Promise<Uint8Array> {
    const { peerId } = await this.#reach(peer, signal)
    throw new NotAllowedError(this.peerId, 'look after', peerId)
  }

  async askAccess (peer: PeerAddresses, { pattern = '*' }: AskAccess, signal: Signal): Promise<AccessEntry[]> {
    await this.#reach(peer, signal)
    return [{ subject: this.peerId, right: 'read', pattern, by: peer.peerId, height: 3 }]
  }

  async close (): Promise<void> {
    this.isClosed = true
  }

  async #reach (peer: PeerAddresses, signal: Signal): Promise<FakeNode> {
    const node = this.cluster.nodes.find(({ peerId }) => peerId === peer.peerId)
    if (node == null) {
      throw new Error(`unknown peer ${peer.peerId}`)
    }
    await node.answer(abortSignalOf(signal))
    return node
  }
}

/** Frames with the given bytes changed. */
export function garbled (frame: Frame, change: (bytes: Buffer) => void): Buffer {
  const bytes = Buffer.from(frame.bytes)
  change(bytes)

  return bytes
}

// Admin calls that the class doesn't implement fail, so that a new call needs no fake until a test uses it.
export interface FakeConnector extends AdminDialer, RecoverDialer {}
for (const name of Object.keys({ ...ADMIN.calls, ...RECOVER.calls }) as Array<keyof (AdminDialer & RecoverDialer)>) {
  FakeConnector.prototype[name] ??= notImplemented(name)
}

function notImplemented (name: string): () => Promise<never> {
  return async () => {
    throw new InternalError(`a fake node doesn't implement ${name}`)
  }
}
