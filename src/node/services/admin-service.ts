import {
  checkSettings,
  encodeDescriptor,
  encodeGenesis,
  encodeStreamNamed,
  frameBytesMax,
  FRAME_HEADER_BYTES,
  hashToId,
  HASH_BYTES,
  isGroupStreamName,
  isHashId,
  majority,
  readCommand,
  readCredential,
  SealReason,
  sha256,
  signErasureStatement,
  signStatement,
  sourceOfGroupStream,
  streamIdOf
} from '../../chain/index.js'
import {
  InvalidArgumentError,
  InvalidDescriptorError,
  NotMasterError,
  StreamExistsError,
  StreamLockedError,
  StreamNotFoundError,
  StreamUnavailableError
} from '../../base/errors.js'
import { changeSettings, trimBefore } from './stream-changes.js'
import { entriesOf } from '../../access/entries.js'
import { SNAPSHOT_PART_BYTES } from '../../protocols/admin/service.js'
import { ALL, isMeant, isOperator, rulesFor } from '../../access/rules.js'
import { ChangeRates } from '../../access/quotas.js'
import { decodeState, rejectionReason } from '../../cluster/state/catalog-state.js'
import { quotaOwnerOf } from '../../cluster/state/streams.js'
import { CopyFinder } from './copy-finder.js'
import { checkErasureRequest, listedErasures, statedOf } from './erasures.js'
import { heldBy } from './held-segments.js'
import { checkNameIsFree } from './name-check.js'
import { JUDGED_AT_ONCE, judged, NodeStatusReader } from './node-status.js'
import { nextTurn } from '../../base/clock.js'
import type { CatenaryError } from '../../base/errors.js'
import type {
  Descriptor,
  Height,
  ReservationKey,
  Shard,
  Signer,
  StreamId,
  Timestamp,
  VerifySignature
} from '../../chain/index.js'
import type { NamedStream } from '../../cluster/catalog.js'
import type { SegmentOwner } from '../../actors/shard/segment-owner.js'
import type { Logger } from '../../base/log.js'
import type { NodeStatusOptions } from './node-status.js'
import type { StopCheck } from './stop-check.js'
import type { AdminService } from '../../protocols/admin/calls.js'
import type {
  AccessEntry,
  AskAccess,
  AskHeld,
  AskObstacles,
  CatalogSnapshotRequest,
  ChangeStreamRequest,
  CreateStreamRequest,
  Erasure,
  FindCopiesRequest,
  HeldSegment,
  ListErasuresRequest,
  ListPage,
  NodeStatus,
  CatalogSnapshotPart,
  RemovedStream,
  ScrubProgress,
  ScrubRequest,
  StateErasedRequest,
  StopObstacle,
  StreamCopies,
  StreamSummary,
  TrimStreamRequest,
  AttestRequest
} from '../../protocols/admin/service.js'
import type { PeerAddresses } from '../../protocols/directory/service.js'
import { attestSegments } from '../../actors/archive/attest.js'
import { LISTED_MAX } from '../../chain/pb/options.pb.js'
import type { Scrubber } from '../../actors/archive/scrubber.js'
import type { SegmentList } from '../../actors/archive/segment-list.js'
import type { Eraser } from '../../actors/maintenance/eraser.js'
import type { Trimmer } from '../../actors/maintenance/trimmer.js'
import type { Placement } from '../../placement/placement.js'
import type { Client } from '../../client/index.js'
import type { CatalogStream } from '../catalog-stream.js'

/** placeholder for an unknown incarnation */
const NO_FOLDER = '0'.repeat(32)
const CONNECT_TIMEOUT_MS = 5_000
const CATALOG_TIMEOUT_MS = 15_000
const OPEN_TIMEOUT_MS = 15_000
const LOCK_TIMEOUT_MS = 30_000
/** A segment's seal contains the next descriptor, which may take up this fraction of the segment. */
const DESCRIPTOR_PART_OF_SEGMENT = 16

export interface NodeAdminServiceOptions extends NodeStatusOptions {
  readonly verify: VerifySignature
  readonly signer: Signer
  readonly segments: SegmentList
  readonly placement: Placement
  readonly scrubber: Scrubber
  readonly trimmer: Pick<Trimmer, 'place'>
  readonly eraser: Pick<Eraser, 'state'>
  /** the node's own client */
  readonly client: Client
  readonly stopCheck: StopCheck
  readonly log: Logger
  readonly catalogStream: CatalogStream
  /** finds a stream's master on behalf of a peer, which doesn't wait for other peers' lookups */
  readonly findMaster: (stream: StreamId, peer: string) => Promise<PeerAddresses | undefined>
}

/** Creates and locks streams, and reports the node's status. */
export class NodeAdminService implements AdminService {
  readonly #options: NodeAdminServiceOptions
  readonly #status: NodeStatusReader
  readonly #copies: CopyFinder
  readonly #changes: ChangeRates
  /** streams ordered by id, as of a height of the catalog */
  #sorted: { readonly asOf: Height, readonly streams: readonly NamedStream[] } = { asOf: -1, streams: [] }

  constructor (options: NodeAdminServiceOptions) {
    this.#options = options
    this.#status = new NodeStatusReader(options)
    this.#copies = new CopyFinder(options)
    this.#changes = new ChangeRates(options.clock)
  }

  async createStream (
    { settings, nonce }: CreateStreamRequest,
    peer: string
  ): Promise<{ stream: StreamId, genesisBytes: Uint8Array }> {
    const { access, catalog, clock, members, shards: manager, placement } = this.#options
    checkSettings(settings)
    if (isHashId(settings.name)) {
      throw new InvalidDescriptorError(`invalid stream name ${settings.name}: it looks like the id of a stream`)
    }

    if (isGroupStreamName(settings.name) && !access.may(peer, 'create', { name: settings.name })) {
      throw new InvalidDescriptorError(
        `the name ${settings.name} is reserved for the stream of a group, which is created with the group`
      )
    }

    const before = catalog.byName(settings.name)
    if (before != null) {
      return this.#existing(before, { peer, nonce })
    }

    const describe = (
      shards: readonly Shard[]
    ): { readonly genesisBytes: Uint8Array, readonly key: ReservationKey } => {
      const descriptor: Descriptor = {
        number: 0,
        baseHeight: 0,
        baseTimestamp: clock.nowMicros(),
        firstEpoch: 1,
        capacity: settings.segmentBytes,
        shards,
        master: 0,
        settings,
        recoveryKeys: catalog.recoveryKeys
      }
      checkFits(descriptor)
      const genesisBytes = encodeGenesis({ descriptor, creator: peer, nonce, createdAt: clock.nowMicros() })

      return { genesisBytes, key: { stream: streamIdOf(genesisBytes), number: 0, nonce } }
    }
    // the catalog's own checks come first, so that an invalid request costs other nodes nothing. A node that has just
    // joined may lack some data directories
    const anywhere = members.all().slice(0, settings.replication).map(({ peerId, zone, incarnation }) => ({
      peerId,
      zone,
      incarnation: incarnation === '' ? NO_FOLDER : incarnation
    }))
    const refusal = await this.#whyNotNamed(describe(anywhere).genesisBytes)
    if (refusal != null) {
      throw refusal
    }
    const source = isGroupStreamName(settings.name) ? catalog.byName(sourceOfGroupStream(settings.name)) : undefined
    this.#countChange(source == null ? peer : quotaOwnerOf(source), source, settings.name)

    const { key, genesisBytes, shards, promised } = await placement.reserveNew({
      name: `${settings.name} ${nonce}`,
      capacity: settings.segmentBytes,
      replication: settings.replication,
      describe
    })
    const { stream } = key
    const height = await this.#options.catalogStream.append(encodeStreamNamed(genesisBytes))
    await catalog.reached(height, CATALOG_TIMEOUT_MS)

    const winner = catalog.byName(settings.name)
    if (winner?.stream !== stream) {
      await placement.release(key, promised)
      if (winner == null) {
        throw await this.#whyNotNamed(genesisBytes) ?? new StreamUnavailableError(settings.name)
      }
      return this.#existing(winner, { peer, nonce })
    }

    await this.#openMajority(stream, genesisBytes, shards)
    if (manager.owner(stream) == null) {
      await catalog.named(stream, CATALOG_TIMEOUT_MS)
    }

    return { stream, genesisBytes }
  }

  /** Lists the streams that the caller may find. Waits until this node has read the current catalog after a start. */
  async listStreams ({ after }: ListPage, caller: string): Promise<StreamSummary[]> {
    const { catalog } = this.#options
    await this.#catalogRead()

    return await this.#page(after, named => {
      const { stream, name, genesis: { descriptor: { settings: { replication, segmentBytes } } } } = named
      return catalog.byName(name) === named && this.#status.mayFind(caller, named)
        ? { name, stream, replication, segmentBytes }
        : undefined
    })
  }

  async recoveryKeys (): Promise<readonly string[]> {
    await this.#catalogRead()

    return this.#options.catalog.recoveryKeys
  }

  async listRemoved ({ after }: ListPage, caller: string): Promise<RemovedStream[]> {
    const { access } = this.#options
    await this.#catalogRead()

    return await this.#page(
      after,
      ({ stream, name, purgeAt, genesis: { descriptor: { settings: { replication, segmentBytes } } } }) =>
        purgeAt == null || !access.may(caller, 'restore', { stream })
          ? undefined
          : { name, stream, replication, segmentBytes, purgeAt }
    )
  }

  /** Returns one page of the streams after an id, as selected by `pick`. Pauses regularly for other requests. */
  async #page<T> (after = '', pick: (named: NamedStream) => T | undefined): Promise<T[]> {
    const { catalog, clock } = this.#options
    if (this.#sorted.asOf !== catalog.state.end) {
      this.#sorted = {
        asOf: catalog.state.end,
        streams: [...catalog.allStreams.byId.values()].sort((a, b) => a.stream < b.stream ? -1 : 1)
      }
    }
    const { streams } = this.#sorted
    const first = streams.findIndex(({ stream }) => stream > after)
    const picked: T[] = []
    for (let at = first === -1 ? streams.length : first; at < streams.length && picked.length < LISTED_MAX; at++) {
      const one = pick(streams[at]!)
      if (one !== undefined) {
        picked.push(one)
      }
      if (at % JUDGED_AT_ONCE === 0) {
        await nextTurn(clock)
      }
    }

    return picked
  }

  async lockStream (stream: StreamId, caller: string): Promise<void> {
    try {
      const owner = await this.#mastered(stream, caller, 'locked')
      await owner.seal(SealReason.locked, LOCK_TIMEOUT_MS)
    } catch (err) {
      if (!(err instanceof StreamLockedError)) {
        throw err
      }
    }
  }

  async changeStream ({ stream, change }: ChangeStreamRequest, caller: string): Promise<Uint8Array> {
    if (change.writers != null || change.readers != null || change.admins != null) {
      throw new InvalidArgumentError('Access lists are changed by a command to the catalog')
    }

    const owner = await this.#mastered(stream, caller, 'changed')
    const named = this.#options.catalog.byStream(stream)
    this.#countChange(caller, named, named?.name ?? ALL)

    return await changeSettings(owner, change)
  }

  async trimStream ({ stream, before }: TrimStreamRequest, caller: string): Promise<Uint8Array> {
    return await trimBefore(await this.#mastered(stream, caller, 'trimmed'), before, this.#options)
  }

  /** Returns the node's status, without streams that the caller may not find. */
  async status (caller: string): Promise<NodeStatus> {
    return await this.#status.read(caller)
  }

  async command (bytes: Uint8Array): Promise<Height> {
    const { catalog, cluster, clock, verify, catalogStream } = this.#options
    const command = await readCommand(bytes, cluster, verify)
    const { signed } = command
    if (signed == null) {
      throw new InvalidArgumentError('A command must be signed by its sender')
    }

    // check the command before writing it; an unread catalog entry may have made it valid
    const wrong = (): CatenaryError | undefined => rejectionReason(catalog.state, command, clock.nowMicros())
    if (wrong() != null) {
      await catalogStream.recheck()
    }
    const known = catalog.outcomeOf(signed)
    const refusal = known == null ? wrong() : known.wrong
    if (refusal != null) {
      throw refusal
    }
    if (known != null) {
      return known.height
    }

    const { streamId, name = ALL, pattern = name } = Object.values(command.change).find(order => order != null) as {
      readonly streamId?: Uint8Array,
      readonly name?: string,
      readonly pattern?: string
    }
    if (command.change.erasureRequested != null) {
      await checkErasureRequest(command.change.erasureRequested, this.#options)
    }
    if (command.change.nodeAdmitted != null) {
      await checkNameIsFree(command.change.nodeAdmitted, signed.author, this.#options)
    }
    const named = streamId?.length === HASH_BYTES ? catalog.byStream(hashToId(streamId)) : catalog.byName(pattern)
    this.#countChange(signed.author, named, pattern, bytes.length)

    const height = await catalogStream.append(bytes)
    await catalog.reached(height, CATALOG_TIMEOUT_MS)
    const outcome = catalog.outcomeOf(signed)
    if (outcome?.wrong != null) {
      throw outcome.wrong
    }

    return outcome?.height ?? height
  }

  /**
   * Counts a change against the quota of the stream's payer, if the author has only the permissions that the stream's
   * own admins granted.
   *
   * @throws {QuotaError}
   */
  #countChange (author: string, stream: NamedStream | undefined, name: string, bytes?: number): void {
    const { catalog: { rules }, clock, members } = this.#options
    const at = clock.nowMicros()
    if (members.has(author) || isOperator(rules, author, at)) {
      return
    }
    const isGranted = stream == null ||
      [...rulesFor(rules, author, 'admin', stream.name, { at, byName: true })].some(({ byList }) => byList == null)
    this.#changes.count(rules, isGranted ? author : quotaOwnerOf(stream), stream?.name ?? name, bytes)
  }

  /** Includes everything that was requested before the call, unless a reader only wants some heights confirmed. */
  async listErasures (request: ListErasuresRequest): Promise<Erasure[]> {
    await (request.heights == null ? this.#options.catalogStream.catchUp() : this.#catalogRead())

    return listedErasures(request, this.#options.catalog)
  }

  async stateErased ({ stream, nonce }: StateErasedRequest): Promise<Uint8Array> {
    const { eraser, storage: { incarnation }, catalog, cluster, members, clock, signer } = this.#options
    const stated = statedOf(stream, await eraser.state(), catalog)
    const nodes = { members: members.all().map(({ peerId }) => peerId), removed: catalog.unforgotten }

    return await signErasureStatement(
      { cluster, incarnation, nonce, time: clock.nowMicros(), ...stated, ...nodes },
      signer
    )
  }

  async findCopies ({ stream }: FindCopiesRequest): Promise<StreamCopies> {
    await this.#options.catalogStream.catchUp()

    return await this.#copies.copiesOf(stream)
  }

  async askHeld (asked: AskHeld): Promise<HeldSegment[]> {
    return await heldBy(asked, this.#options)
  }

  async askObstacles ({ peer, reserve, away }: AskObstacles): Promise<readonly StopObstacle[]> {
    const { stopCheck } = this.#options

    return await (peer == null ? stopCheck.ownObstacles(reserve) : stopCheck.obstaclesTo({ peer, reserve, away }))
  }

  async introduce (nodes: readonly PeerAddresses[]): Promise<number> {
    const { members, peers, self, clock, log } = this.#options
    const known = nodes.filter(({ peerId }) => peerId !== self && members.has(peerId))
    const reached = await Promise.all(known.map(async peer => {
      try {
        if (!peers.isUp(peer.peerId)) {
          await peers.connect(peer, clock.timeout(CONNECT_TIMEOUT_MS))
          log('connected to %s at %s, as an operator asked', peer.peerId, peer.addresses.join(', '))
        }
        return true
      } catch (err) {
        log.error(
          'could not connect to %s at %s, as an operator asked: %e',
          peer.peerId,
          peer.addresses.join(', '),
          err
        )
        return false
      }
    }))

    return reached.filter(Boolean).length
  }

  async present (bytes: Uint8Array, caller: string): Promise<Timestamp> {
    return await this.#options.access.present(await readCredential(bytes, this.#options.verify), caller)
  }

  async attest ({ segments, nonce }: AttestRequest): Promise<Uint8Array> {
    const { storage, cluster, signer } = this.#options
    const attested = await attestSegments(segments, this.#options)

    return await signStatement({ cluster, incarnation: storage.incarnation, nonce, ...attested }, signer)
  }

  /** Reads the catalog up to the entries that were committed before this, unless it was read to its end in this run. */
  async #catalogRead (): Promise<void> {
    const { catalogStream } = this.#options
    if (!catalogStream.isRead) {
      await catalogStream.catchUp()
    }
  }

  async catalogSnapshot ({ from }: CatalogSnapshotRequest): Promise<CatalogSnapshotPart | undefined> {
    const state = await this.#options.catalog.snapshot()

    return state == null
      ? undefined
      : {
        end: decodeState(state).end,
        hash: sha256(state),
        ...(from == null ? {} : { state: state.subarray(from, from + SNAPSHOT_PART_BYTES) })
      }
  }

  async askAccess (asked: AskAccess, caller: string): Promise<AccessEntry[]> {
    const { access, catalog, clock } = this.#options
    const now = clock.nowMicros()
    // observers may read the catalog, which contains all entries
    const seesAll = access.may(caller, 'observe')

    const told = await judged(
      this.#options.clock,
      entriesOf(catalog.rules, asked),
      ({ subject, pattern, stream, until = Infinity }) =>
        until > now && (
          seesAll || isMeant(catalog.rules, subject, caller) ||
          access.may(caller, 'alter', stream == null ? { name: pattern } : { stream })
        )
    )

    return told.map(({ stream: _, ...entry }) => entry)
  }

  async scrub ({ start, segment }: ScrubRequest): Promise<ScrubProgress> {
    const { scrubber } = this.#options
    if (segment != null) {
      scrubber.reportDamage(segment)
    } else if (start) {
      scrubber.now()
    }

    return scrubber.progress
  }

  /**
   * Returns the owner of the stream's open segment, if this node is its master.
   *
   * @throws {NotMasterError} {@link StreamLockedError} {@link StreamNotFoundError}
   * @throws {InvalidArgumentError} for the catalog
   */
  async #mastered (stream: StreamId, caller: string, what: string): Promise<SegmentOwner> {
    const { shards, catalog, cluster, members, findMaster } = this.#options
    const owner = shards.tail(stream)
    if (stream === cluster) {
      throw new InvalidArgumentError(`The catalog can't be ${what}`)
    }
    if (owner == null) {
      if (shards.isLocked(stream)) {
        throw new StreamLockedError(stream)
      }
      if (catalog.byStream(stream) == null) {
        throw new StreamNotFoundError(stream)
      }
      const master = await findMaster(stream, caller)
      throw new NotMasterError(stream, master?.peerId, master?.addresses)
    }
    if (owner.role !== 'master') {
      throw new NotMasterError(stream, owner.master, owner.master == null ? [] : members.addressesOf(owner.master))
    }

    return owner
  }

  /**
   * Returns the reason why the catalog would currently reject a new stream. A name that is being taken at the same
   * moment is only noticed afterwards.
   */
  async #whyNotNamed (genesisBytes: Uint8Array): Promise<CatenaryError | undefined> {
    const { catalog, clock, catalogStream } = this.#options
    const wrong = (): CatenaryError | undefined =>
      rejectionReason(catalog.state, { change: { streamNamed: { genesis: genesisBytes } } }, clock.nowMicros())
    if (wrong() == null) {
      return undefined
    }
    await catalogStream.recheck()
    const refusal = wrong()

    return refusal instanceof StreamExistsError ? undefined : refusal
  }

  #existing (
    named: NamedStream,
    { peer, nonce }: { readonly peer: string, readonly nonce: string }
  ): { stream: StreamId, genesisBytes: Uint8Array } {
    if (named.genesis.creator === peer && named.genesis.nonce === nonce) {
      return { stream: named.stream, genesisBytes: named.genesisBytes }
    }

    throw new StreamExistsError(named.name, named.stream)
  }

  /** Waits until a majority of the shards is open. Each of them opens the segment itself when it reads the catalog. */
  async #openMajority (stream: StreamId, genesisBytes: Uint8Array, shards: readonly Shard[]): Promise<void> {
    const { self, shards: manager, peers, clock } = this.#options
    const request = { segment: stream, openProof: { genesisBytes, producersFrames: [] } }
    const failures: Error[] = []
    let opened = 0

    await new Promise<void>((resolve, reject) => {
      for (const { peerId } of shards) {
        const openProof = peerId === self
          ? manager.open(request)
          : peers.open(peerId, request, clock.timeout(OPEN_TIMEOUT_MS))
        openProof.then(() => {
          if (++opened === majority(shards.length)) {
            resolve()
          }
        }).catch((err: Error) => {
          if (failures.push(err) > shards.length - majority(shards.length)) {
            reject(new StreamUnavailableError(stream, shards.map(shard => shard.peerId), [], { cause: err }))
          }
        })
      }
    })
  }
}

/** @throws {InvalidDescriptorError} if the segment would be too small for its own seal */
function checkFits (descriptor: Descriptor): void {
  const bytes = encodeDescriptor(descriptor).length
  if (bytes > descriptor.capacity / DESCRIPTOR_PART_OF_SEGMENT) {
    throw new InvalidDescriptorError(
      `a descriptor of ${bytes} bytes needs a segment of at least ${bytes * DESCRIPTOR_PART_OF_SEGMENT} bytes`
    )
  }
  if (frameBytesMax(descriptor) < FRAME_HEADER_BYTES + 8) {
    throw new InvalidDescriptorError('the segment is too small for a frame')
  }
}
