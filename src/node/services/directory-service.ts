import {
  RecordNotFoundError,
  CorruptSegmentError,
  NotAllowedError,
  NotRestoredError,
  StreamNotFoundError,
  StreamUnavailableError,
  UnknownSegmentError
} from '../../base/errors.js'
import type { StreamExistenceCache } from '../../directory/stream-existence-cache.js'
import { SHARDS_MAX } from '../../chain/index.js'
import { successorOf } from '../../actors/lifecycle/open-proof.js'
import { listedOf } from '../../actors/sealed/segment-list.js'
import { activeMembers } from '../../placement/holders.js'
import { recoveryInSeal } from '../../actors/shard/recovery-in-seal.js'
import type { Access } from '../../access/access.js'
import type { CatalogActor } from '../../cluster/catalog.js'
import type { ShardManager } from '../../actors/lifecycle/shard-manager.js'
import type { ListedSegment, SegmentList } from '../../actors/sealed/segment-list.js'
import type { PlacementMember } from '../../placement/holders.js'
import type { CertifiedSeal, SegmentId, Shard, StreamId } from '../../chain/index.js'
import type { DirectoryService } from '../../protocols/directory/calls.js'
import type {
  CertifiedHeight,
  CertifyRequest,
  LookupAnswer,
  LookupKey,
  LookupRequest,
  NamedStream,
  PeerAddresses,
  SealsRequest,
  SegmentInfo
} from '../../protocols/directory/service.js'
import type { SealHistory } from '../../actors/sealed/seal-history.js'
import type { Storage } from '../../storage/segment-store.js'
import type { Clock } from '../../base/clock.js'
import type { Members } from '../../base/members.js'
import type { StreamHeads } from '../../actors/sealed/stream-heads.js'

/** maximum number of segments in an answer */
const SEGMENTS_MAX = 1024
/** maximum bytes of seals in an answer */
const SEALS_BYTES_MAX = 1024 * 1024

const LOOKUP_TIMEOUT_MS = 5_000
/** so long after its creation, a partition's shards may not be open yet, in microseconds */
const NEW_MICROS = 60_000_000

export interface NodeDirectoryServiceOptions {
  readonly cluster: StreamId
  readonly access: Pick<Access, 'check'>
  readonly shards: Pick<ShardManager, 'findTrimmed' | 'owner' | 'readable'>
  readonly heads: Pick<StreamHeads, 'of' | 'isLocked' | 'isAtGenesis'>
  readonly segments: SegmentList
  readonly storage: Pick<Storage, 'storedBytes'>
  readonly sealHistory: Pick<SealHistory, 'list' | 'between' | 'archived'>
  readonly catalog: Pick<
    CatalogActor,
    | 'byNameOrAlias'
    | 'byStream'
    | 'partitionsOf'
    | 'listsOf'
    | 'removedAt'
    | 'archivedBelow'
    | 'awaitsRestore'
  >
  readonly catalogStream: {
    /** Reads the catalog up to the entries that were committed before the call. */
    catchUp(): Promise<void>
  }
  readonly members: Pick<Members, 'has' | 'cells' | 'asOf'>
  readonly self: string
  readonly peers: { isUp(peer: string): boolean }
  readonly addressesOf: (peer: string) => readonly string[]
  readonly clock: Pick<Clock, 'timeout' | 'nowMicros'>
  readonly existence: Pick<StreamExistenceCache, 'lookFor' | 'demand'>
  readonly directory: {
    /** returns cached information about streams without a shard on this node */
    local(request: LookupRequest): LookupAnswer | undefined,
    /** looks up streams without a shard on this node; rejects with `StreamNotFoundError` if no node knows them */
    lookup(request: LookupRequest, options: { readonly signal: AbortSignal }): Promise<LookupAnswer>
  }
}

/** Answers lookups from this node's own shards, or with the results of the directory. */
export class NodeDirectoryService implements DirectoryService {
  readonly #options: NodeDirectoryServiceOptions

  constructor (options: NodeDirectoryServiceOptions) {
    this.#options = options
  }

  /** Looks up a stream. Streams without permission look missing to the caller. */
  async lookup (request: LookupRequest, peer: string): Promise<LookupAnswer> {
    const stream = await this.#streamOf(request.key)
    if (stream != null) {
      await this.#checkFound(stream, request, peer)
    }
    if ('name' in request.key && this.#idsOf(request.key.name).length === 0) {
      throw unfinished(request.key.name)
    }
    const answer = await this.#lookup(stream, request, peer)
    if (stream == null) {
      await this.#checkFound(answer.stream, request, peer)
    }
    const partitions = 'name' in request.key ? this.#idsOf(request.key.name) : []

    return { ...answer, cluster: this.#options.cluster, ...partitions.length > 1 ? { partitions } : {} }
  }

  async confirmName ({ name, stream: expected, partitions = 1 }: NamedStream, peer: string): Promise<StreamId[]> {
    const { catalog, catalogStream } = this.#options
    const known = this.#idsOf(name)
    if (known[0] !== expected || known.length !== partitions) {
      await catalogStream.catchUp()
    }
    const stream = catalog.byNameOrAlias(name)?.stream
    if (stream == null) {
      throw new StreamNotFoundError(name)
    }
    await this.#checkFound(stream, { key: { name } }, peer)
    const ids = this.#idsOf(name)
    if (ids.length === 0) {
      throw unfinished(name)
    }

    return ids
  }

  /**
   * Returns the streams that a name means: all partitions, or the single one that it names. There are none if it is
   * unknown, or the stream isn't completely created.
   */
  #idsOf (name: string): StreamId[] {
    const { catalog } = this.#options
    const named = catalog.byNameOrAlias(name)
    if (named == null) {
      return []
    }

    return named.name === name && named.genesis.partitionOf == null
      ? catalog.partitionsOf(named.stream).map(({ stream }) => stream)
      : [named.stream]
  }

  async #checkFound (stream: StreamId, { key }: Pick<LookupRequest, 'key'>, peer: string): Promise<void> {
    try {
      await this.#options.access.check(peer, 'find', { stream })
    } catch (err) {
      throw err instanceof NotAllowedError ? new StreamNotFoundError(Object.values(key)[0] as string) : err
    }
  }

  async #lookup (stream: StreamId | undefined, request: LookupRequest, peer: string): Promise<LookupAnswer> {
    const { segments, catalog, members, directory, existence } = this.#options
    if (stream != null && segments.has(stream)) {
      return await this.#answer(stream, request)
    }
    const isUnknown = stream != null && directory.local({ key: { stream }, limit: 1 }) == null
    const first = isUnknown && request.fromNumber == null ? this.#newPartition(stream) : undefined
    if (first != null) {
      return first
    }
    // another node, and also this one's own client, asks the remaining nodes itself
    if (members.has(peer)) {
      const answer = directory.local(request)
      if (answer == null) {
        if (stream != null) {
          await existence.demand(stream) // the other node may have read more of the catalog than this one
        }
        throw stream != null && catalog.byStream(stream) != null
          ? new StreamUnavailableError(stream, [])
          : new StreamNotFoundError(Object.values(request.key)[0] as string)
      }
      return answer
    }

    return await existence.lookFor(peer, async () => {
      if (stream != null) {
        await existence.demand(stream)
      }
      return await this.#elsewhere(stream, request)
    })
  }

  /** Describes a partition that was just created from its head, if its shards may not be open yet, or are all down. */
  #newPartition (stream: StreamId): LookupAnswer | undefined {
    const { catalog, heads, addressesOf, clock, self } = this.#options
    const named = catalog.byStream(stream)
    if (named?.genesis.descriptor.settings.partitions == null || catalog.awaitsRestore(stream)) {
      return undefined
    }
    if (clock.nowMicros() - named.genesis.createdAt > NEW_MICROS) {
      return undefined
    }
    const { name, genesisBytes, genesis: { descriptorBytes } } = named
    const { segment, descriptor, isLocked } = heads.of(stream)!
    const { number, baseHeight, baseTimestamp, shards, master, firstEpoch: epoch } = descriptor
    const isDown = shards.every(({ peerId }) => peerId !== self && !this.#options.peers.isUp(peerId))
    if (isLocked || !(isDown || heads.isAtGenesis(stream))) {
      return undefined
    }
    const tail = { segment, number, baseHeight, baseTimestamp, shards, sealed: false }
    const peers = shards.map(({ peerId }) => ({ peerId, addresses: addressesOf(peerId) }))

    return {
      stream,
      name,
      genesisBytes,
      segments: [tail],
      tail,
      // Only a shard would know if the settings have changed since. Without a descriptor, the client asks a shard.
      descriptorBytes: shards.some(({ peerId }) => peerId === self) ? descriptorBytes : undefined,
      lists: catalog.listsOf(stream),
      // The master is a guess, which only holds until the first election.
      master: isDown ? undefined : peers[master],
      epoch,
      locked: false,
      peers
    }
  }

  async #elsewhere (stream: StreamId | undefined, request: LookupRequest): Promise<LookupAnswer> {
    try {
      return await this.#options.directory.lookup(
        stream == null || 'segment' in request.key ? request : { ...request, key: { stream } },
        { signal: this.#options.clock.timeout(LOOKUP_TIMEOUT_MS) }
      )
    } catch (err) {
      const isMissing = err instanceof StreamNotFoundError || err instanceof StreamUnavailableError
      if (isMissing && stream != null && this.#options.catalog.awaitsRestore(stream)) {
        throw new NotRestoredError(
          'name' in request.key ? request.key.name : this.#options.catalog.byStream(stream)!.name
        )
      }
      // the stream is named, but no node has reported its shards yet: they open at about the time when the name is read
      if (err instanceof StreamNotFoundError && stream != null && await this.#isNamed(stream)) {
        throw new StreamUnavailableError(err.stream, [], [], { cause: err })
      }
      throw err
    }
  }

  async seals ({ stream, from, limit }: SealsRequest): Promise<CertifiedSeal[]> {
    const seals = await this.#options.sealHistory.list(stream, from, limit)
    let bytes = 0

    return seals.filter(({ frameBytes }) => {
      bytes += frameBytes.length
      return bytes <= SEALS_BYTES_MAX
    })
  }

  async certify ({ stream, segment, height }: CertifyRequest, peer: string): Promise<CertifiedHeight> {
    const { shards } = this.#options
    const { store, certificate } = await shards.readable(segment, { peer }).catch((err: unknown) => {
      // another node may have the segment, or an undamaged copy of it
      throw err instanceof UnknownSegmentError || err instanceof CorruptSegmentError
        ? new StreamUnavailableError(stream, [], [], { cause: err })
        : err
    })
    const { baseHeight } = store.header.descriptor
    const owner = shards.owner(segment)
    const isComplete = certificate != null || owner?.role === 'master'
    const isBeyond = isComplete && height >= store.end
    if (isBeyond && certificate == null) {
      await owner!.confirm(LOOKUP_TIMEOUT_MS) // a replaced master lacks the newest blocks
    }
    if (isBeyond && certificate != null && store.header.stream === stream && await successorOf(store) != null) {
      // the client has asked a node that doesn't know about the next segment yet
      throw new StreamUnavailableError(stream, [])
    }
    if (store.header.stream !== stream || height < baseHeight || isBeyond) {
      throw new RecordNotFoundError(`${segment} at height ${height}`)
    }

    // a proof with the shards' own receipt is valid without accepting the recovery
    const ofShards = certificate?.recovered === true ? (await recoveryInSeal(store))?.receipt : undefined
    const receipt = ofShards != null && height < ofShards.end ? ofShards : certificate ?? await owner?.certify(height)
    if (receipt == null) {
      throw new StreamUnavailableError(stream, [])
    }

    return { receipt, path: await store.pathOf(height + 1, receipt) }
  }

  async #isNamed (stream: StreamId): Promise<boolean> {
    const { catalog, catalogStream } = this.#options
    if (catalog.byStream(stream) == null) {
      await catalogStream.catchUp()
    }

    return catalog.byStream(stream) != null
  }

  /**
   * Returns the stream of a key, if this node knows it. Reads the catalog first for an unknown name, which may be new.
   */
  async #streamOf (key: LookupKey): Promise<StreamId | undefined> {
    const { catalog, catalogStream } = this.#options
    if ('name' in key) {
      if (this.#idsOf(key.name).length === 0) {
        await catalogStream.catchUp()
      }
      const named = catalog.byNameOrAlias(key.name)
      if (named == null) {
        throw new StreamNotFoundError(key.name)
      }
      return named.stream
    }

    return 'stream' in key
      ? key.stream
      : (await this.#segment(key.segment) ?? await this.#options.shards.findTrimmed(key.segment))?.stream
  }

  /** Returns a segment that is listed or archived. */
  async #segment (id: SegmentId): Promise<ListedSegment | undefined> {
    const { segments, sealHistory } = this.#options
    const listed = segments.get(id)
    const archived = listed == null ? await sealHistory.archived(id) : undefined

    return archived == null || segments.isTrimmed(archived.stream, archived.descriptor.number)
      ? listed
      : listedOf(archived)
  }

  /** Returns the kept segments from a number on that this node knows, including archived ones. */
  async #page (stream: StreamId, fromNumber: number, limit: number): Promise<ListedSegment[]> {
    const { segments, sealHistory, catalog } = this.#options
    const from = Math.max(fromNumber, segments.firstKept(stream)?.number ?? 0)
    const archived = await sealHistory.between(stream, from, Math.min(from + limit, catalog.archivedBelow(stream)))

    return [...archived, ...segments.page(stream, from + archived.length, limit - archived.length)]
  }

  async #answer (stream: StreamId, { key, fromNumber, limit }: LookupRequest): Promise<LookupAnswer> {
    const { self, shards, heads, segments, catalog, addressesOf, directory } = this.#options
    const all = this.#options.members.cells()
    const placedLike = (listed: ListedSegment): ListedSegment =>
      segments.isArchived(stream, listed.number) ? segments.of(stream).at(-1) ?? listed : listed
    const members: KnownMembers = {
      all,
      isRemoved: peer => catalog.removedAt(peer) != null,
      holdersOf: listed => segments.holdersOf(placedLike(listed), all)
    }
    const membersAsOf = this.#options.members.asOf
    const asked = 'segment' in key && fromNumber == null ? await this.#segment(key.segment) : undefined
    const page = fromNumber == null ? undefined : await this.#page(stream, fromNumber, Math.min(limit, SEGMENTS_MAX))
    const last = segments.of(stream).at(-1)
    if (last == null) {
      throw new StreamUnavailableError(stream, []) // it was purged meanwhile
    }
    const locked = heads.isLocked(stream)
    const trimmedNumber = 'segment' in key ? (await shards.findTrimmed(key.segment))?.number : undefined
    const chosen = page ?? [asked == null || trimmedNumber != null ? last : asked]
    const owner = shards.owner(last.segment)
    // Without a descriptor, the client asks a shard, which knows of a change before any other node.
    const isHearsay = !locked && last.shards.every(({ peerId }) => peerId !== self) &&
      last.shards.some(({ peerId }) => this.#options.peers.isUp(peerId))
    const descriptorBytes = owner?.store.header.descriptorBytes ??
      (isHearsay ? undefined : await segments.descriptorBytesOf(last.segment))
    const named = catalog.byStream(stream)
    // a stream that has moved on without this node is only known from other nodes' announcements
    const told = owner == null && !locked ? directory.local({ key: { stream }, limit: 1 }) : undefined
    const newer = told != null && told.tail.baseHeight > last.baseHeight ? told : undefined
    const announced = isHearsay && told?.tail.segment === last.segment ? told : undefined
    const isLastSealed = locked || newer != null || told?.locked === true
    const peers = new Map<string, PeerAddresses>()
    for (const { peerId } of [...chosen, last].flatMap(segment => holding(segment, members))) {
      peers.set(peerId, { peerId, addresses: addressesOf(peerId) })
    }
    newer?.peers.forEach(peer => {
      peers.set(peer.peerId, peer)
    })

    return {
      stream,
      name: named?.name ?? '',
      genesisBytes: named?.genesisBytes ?? new Uint8Array(0),
      segments: await Promise.all(chosen.map(async segment => ({
        ...info(segment, segment !== last || isLastSealed, members),
        ...segments.isArchived(stream, segment.number) ? { archived: true } : {},
        ...fromNumber == null ? {} : { storedBytes: this.#options.storage.storedBytes(segment.segment) },
        ...(segment === last && fromNumber != null ? { bytes: await this.#usedBytes(last.segment) } : {})
      }))),
      tail: info(last, locked, members),
      descriptorBytes,
      lists: catalog.listsOf(stream),
      master: owner?.master == null
        ? announced?.master
        : { peerId: owner.master, addresses: addressesOf(owner.master) },
      epoch: owner?.epoch ?? announced?.epoch ?? 0,
      locked,
      ...newer == null
        ? {}
        : {
          tail: newer.tail,
          descriptorBytes: undefined,
          master: newer.master,
          epoch: newer.epoch,
          locked: newer.locked
        },
      membersAsOf,
      trimmedNumber,
      peers: [...peers.values()]
    }
  }

  /** Returns the size of a segment's frames; undefined if it can't be read here. */
  async #usedBytes (segment: SegmentId): Promise<number | undefined> {
    try {
      const { store } = await this.#options.shards.readable(segment)
      return 'isCold' in store ? undefined : store.usedBytes
    } catch {
      return undefined // another node may have it
    }
  }
}

/** Returns the error for a stream whose creation needs further entries in the catalog. */
function unfinished (name: string): StreamUnavailableError {
  const remedy = 'If this lasts, repeat its creation or its restore, or remove it by its id'

  return new StreamUnavailableError(name, [], [`not all of its partitions exist yet. ${remedy}`])
}

interface KnownMembers {
  readonly all: readonly PlacementMember[]
  readonly isRemoved: (peer: string) => boolean
  /** An archived segment has the holders of the newest one, because they have the seals for reading the archive. */
  readonly holdersOf: (listed: ListedSegment) => readonly PlacementMember[]
}

function info (listed: ListedSegment, sealed: boolean, members: KnownMembers): SegmentInfo {
  const { segment, number, baseHeight, baseTimestamp, shards } = listed

  return { segment, number, baseHeight, baseTimestamp, shards: sealed ? holding(listed, members) : shards, sealed }
}

/**
 * Returns the nodes that should have a sealed segment: its holders, and those of its shards that only don't count
 * because they are leaving, lost, or not known as members yet. Readers that miss the segment there ask the others.
 */
function holding (listed: ListedSegment, { all: members, isRemoved, holdersOf }: KnownMembers): Shard[] {
  const holders = holdersOf(listed)
  const isIn = (nodes: readonly Shard[], peer: string): boolean => nodes.some(({ peerId }) => peerId === peer)
  const available = activeMembers(members).filter(({ isLost }) => isLost !== true)
  const shards = listed.shards
    .filter(({ peerId }) => !isRemoved(peerId) && (isIn(holders, peerId) || !isIn(available, peerId)))
  const others = holders.filter(({ peerId }) => !isIn(shards, peerId))
  if (others.length === 0) {
    return shards
  }

  return [
    ...shards.filter(({ peerId }) => isIn(members, peerId)),
    ...others.map(({ peerId, incarnation, zone }) => ({ peerId, incarnation, zone })),
    ...shards.filter(({ peerId }) => !isIn(members, peerId))
  ].slice(0, SHARDS_MAX)
}
