/** Creates streams, their partitions and the streams of groups: places them, names them in the catalog, opens them. */
import {
  InvalidArgumentError,
  InvalidDescriptorError,
  NotAllowedError,
  StreamExistsError,
  StreamLockedError,
  StreamNotFoundError,
  StreamUnavailableError
} from '../../base/errors.js'
import { inParallel } from '../../base/in-parallel.js'
import {
  checkNewSettings,
  COMMAND_BYTES_MAX,
  COMPACTED_BYTES_MAX,
  decodeGenesis,
  encodeDescriptor,
  encodeGenesis,
  encodeStreamsNamed,
  firstCapacity,
  FRAME_HEADER_BYTES,
  batchBytesMax,
  isHashId,
  kindOf,
  majority,
  NONCE_BYTES,
  partitionCountOf,
  partitionName,
  parentOf,
  streamIdOf,
  whyNotPartitions
} from '../../chain/index.js'
import { rejectionReason } from '../../cluster/state/catalog-state.js'
import { KAFKA_CONFIGS_BYTES_MAX } from '../../cluster/state/kafka-configs.js'
import {
  allowedSettings,
  firstPartitionOf,
  namedPartitionsOf,
  unfinishedCount,
  UnsignedGrowthError
} from '../../cluster/state/partitions.js'
import { companionShardsMin } from '../../cluster/state/stream-checks.js'
import { quotaOwnerOf } from '../../cluster/state/stream-quotas.js'
import { inCell } from '../../placement/holders.js'
import { formatCount } from '../../base/format-count.js'
import { shell, whyUnsafeName } from '../../base/shell.js'
import { pipelineOfStream } from '../../chain/stream-kinds.js'
import type { Access } from '../../access/access.js'
import type { ShardManager } from '../../actors/lifecycle/shard-manager.js'
import type { ShardPeers } from '../../actors/ports.js'
import type { Clock } from '../../base/clock.js'
import type { CatenaryError } from '../../base/errors.js'
import type { Members } from '../../base/members.js'
import type { Descriptor, Genesis, Settings, Shard, StreamId } from '../../chain/index.js'
import type { KafkaConfigs } from '../../chain/pb/catalog.pb.js'
import type { CoreClient } from '../../client/core-client.js'
import type { CatalogActor, NamedStream } from '../../cluster/catalog.js'
import type { Placement } from '../../placement/placement.js'
import type { AddPartitionsRequest, CreateStreamRequest, StreamCreated } from '../../protocols/admin/service.js'
import type { FeatureList } from '../feature-list.js'
import type { CatalogStream } from '../components/catalog-stream.js'
import type { ChangeQuota } from './change-quota.js'

/** placeholder for an unknown incarnation */
const NO_FOLDER = '0'.repeat(32)
const CATALOG_TIMEOUT_MS = 15_000
const OPEN_TIMEOUT_MS = 15_000
/** how long a partition may take to confirm its master before partitions are added, in ms: longer than an election */
const MASTER_TIMEOUT_MS = 5_000
/** A segment's seal contains the next descriptor, which may take up this fraction of the segment. */
const DESCRIPTOR_PART_OF_SEGMENT = 16
/** bytes of an entry in the catalog, besides its geneses */
const ENTRY_BYTES = 40 + KAFKA_CONFIGS_BYTES_MAX
/** bytes that each genesis takes in an entry, besides its own length */
const GENESIS_BYTES = 4
/** how many partitions are opened or checked concurrently */
const CONCURRENCY = 32
/** most new partitions that a request waits for: a thousand could outlast the client's timeout */
const AWAITED_MAX = 16

export interface StreamCreatorOptions {
  readonly features: Pick<FeatureList, 'checkGrowth'>
  /** peer id of this node */
  readonly self: string
  readonly access: Pick<Access, 'may'>
  readonly catalog: CatalogActor
  readonly catalogStream: Pick<CatalogStream, 'append' | 'catchUp' | 'recheck'>
  readonly changeQuota: ChangeQuota
  readonly members: Pick<Members, 'cells'>
  readonly placement: Pick<Placement, 'reserveNew' | 'assignNew' | 'checkNew' | 'release'>
  readonly shards: Pick<ShardManager, 'open'>
  readonly peers: Pick<ShardPeers, 'open'>
  /** the node's own client */
  readonly client: Pick<CoreClient, 'openPartition'>
  readonly clock: Clock
}

/** The nodes of new partitions by their numbers, the preferred master first. */
export type Assignments = ReadonlyMap<number, readonly string[]>

/** A new stream whose shards aren't chosen yet. */
interface Draft extends Pick<Genesis, 'creator' | 'nonce' | 'partitionOf' | 'companionOf'> {
  readonly settings: Settings
  readonly assignments?: Assignments | undefined
}

export class StreamCreator {
  readonly #options: StreamCreatorOptions

  constructor (options: StreamCreatorOptions) {
    this.#options = options
  }

  /**
   * Creates a stream with all its partitions, and returns partition 0. A repeated request finishes an interrupted one.
   *
   * @param kafkaConfigs - are stored with its name, so that no client sees the topic without them
   * @throws {StreamExistsError} unless the stream was created by the same request
   */
  async create (
    { settings, nonce }: CreateStreamRequest,
    creator: string,
    kafkaConfigs?: KafkaConfigs,
    assignments?: Assignments
  ): Promise<StreamCreated> {
    const { catalog } = this.#options
    const count = partitionCountOf(settings)
    const draft = { settings, creator, nonce, assignments }
    this.#checkRequest(draft)
    // Kafka has its own rules for the names of topics.
    if (kafkaConfigs == null && catalog.byName(settings.name) == null) {
      checkNewName(settings.name)
    }
    if (catalog.byName(settings.name) == null) {
      await this.#admit(draft)
      if (count === 1 && assignments == null) {
        await this.#nameReserved(draft, kafkaConfigs)
      } else {
        await this.#nameAll(draftsOf(draft, 0, count), kafkaConfigs)
      }
    }

    const whole = catalog.byName(settings.name)
    if (whole == null) {
      throw new StreamUnavailableError(settings.name)
    }
    const { stream, genesis, genesisBytes } = whole
    if (genesis.creator === creator && catalog.partitionCount(stream) === 0) {
      await this.#extend(whole, { ...draft, settings: genesis.descriptor.settings })
    }
    if (genesis.creator !== creator || genesis.nonce !== nonce) {
      throw new StreamExistsError(whole.name, stream)
    }
    const partitions = catalog.partitionsOf(stream).slice(0, count)
    await this.#open(awaitedOf(partitions))

    return { stream, genesisBytes, laterGeneses: partitions.slice(1).map(named => named.genesisBytes) }
  }

  /**
   * Raises the number of a stream's partitions, and returns the ids of all. The new ones get the settings that an
   * admin has signed for them in the catalog.
   *
   * @throws {InvalidArgumentError} for an invalid, lower or unsigned count, or a stream that can't grow
   * @throws {StreamUnavailableError} {@link StreamLockedError} if a partition couldn't be sealed with the new count
   */
  async addPartitions (request: AddPartitionsRequest, creator: string, assignments?: Assignments): Promise<StreamId[]> {
    const { catalog, catalogStream, clock } = this.#options
    await catalogStream.catchUp()
    const whole = this.#checkGrowth(request)
    const before = catalog.partitionsOf(whole.stream)
    if (before.length < request.partitions) {
      const settings = allowedSettings(whole, request.partitions)
      if (settings == null) {
        throw new UnsignedGrowthError(whole.name, request.partitions)
      }
      const draft = { settings, creator, nonce: clock.randomHex(NONCE_BYTES), partitionOf: whole.stream, assignments }
      const from = namedPartitionsOf(catalog.allStreams, whole).length
      await this.#admit(draftsOf(draft, from, from + 1)[0]!)
      await this.#checkPartitions(before, request.partitions)
      await this.#extend(whole, draft)
      this.#checkGrowth(request) // another admin may have asked for more
    }
    const all = catalog.partitionsOf(whole.stream)
    await this.#open(awaitedOf(all.slice(before.length)))

    return all.map(({ stream }) => stream)
  }

  /** Checks a request like `addPartitions`, and changes nothing. */
  async checkAddPartitions (request: AddPartitionsRequest, creator: string): Promise<void> {
    const { catalog } = this.#options
    const whole = this.#checkGrowth(request)
    const from = namedPartitionsOf(catalog.allStreams, whole).length
    const settings = { ...whole.genesis.descriptor.settings, partitions: request.partitions }
    const drafts = draftsOf(
      { settings, creator, nonce: whole.genesis.nonce, partitionOf: whole.stream },
      from,
      request.partitions
    )
    if (drafts.length > 0) {
      await this.#checkPartitions(catalog.partitionsOf(whole.stream), request.partitions, request.keyIndex)
      await this.#check(() => drafts.map(draft => this.#anywhere(draft)))
    }
  }

  /**
   * Creates those of a group's streams that are missing, one for each partition. They differ only in their names.
   *
   * @param options.isCounted - whether this counts against the quota of changes of the source's owner
   */
  async createGroupStreams (
    all: readonly Settings[],
    options: { readonly isCounted?: boolean, readonly nonce?: string | undefined } = {}
  ): Promise<void> {
    const { self: creator, catalog, clock } = this.#options
    const { isCounted = true, nonce = clock.randomHex(NONCE_BYTES) } = options
    const missing = (): Draft[] =>
      all.filter(({ name }) => catalog.byName(name) == null).map(settings => ({ settings, creator, nonce }))
    const [first] = missing()
    if (first != null && isCounted) {
      await this.#admit(first)
    } else if (first != null) {
      await this.#check(() => [this.#anywhere(first)])
    }
    // another node may create some of them at the same time
    for (let drafts = missing(); drafts.length > 0; drafts = missing()) {
      if (all.length === 1) {
        await this.#nameReserved(drafts[0]!)
      } else {
        await this.#nameAll(drafts)
      }
    }
    await this.#open(all.flatMap(({ name }) => catalog.byName(name) ?? []))
  }

  /** Creates the companion of a stream unless it exists, and returns its id. */
  async createCompanion (companionOf: StreamId, wanted: Settings): Promise<StreamId> {
    const { self: creator, catalog, clock } = this.#options
    const source = catalog.byStream(companionOf)
    const settings = { ...wanted, replication: Math.max(wanted.replication, source ? companionShardsMin(source) : 1) }
    if (catalog.byName(settings.name) == null) {
      await this.#nameReserved({ settings, creator, nonce: clock.randomHex(NONCE_BYTES), companionOf })
      await this.#open([catalog.byName(settings.name) ?? []].flat())
    }
    const named = catalog.byName(settings.name)
    if (named?.genesis.companionOf !== companionOf) {
      throw new StreamUnavailableError(settings.name)
    }

    return named.stream
  }

  #checkRequest ({ settings, creator }: Draft): void {
    const { name } = settings
    if (kindOf(name).holds === 'survivors') {
      throw new NotAllowedError(creator, 'create', `${name}, whose name is reserved for the survivors of compactions`)
    }
    const reason = (settings.partition ?? 0) === 0
      ? whyNotPartitions(name, partitionCountOf(settings), { withGroups: false })
      : 'a partition is only created with its stream'
    if (reason != null) {
      throw new InvalidArgumentError(`Can't create ${name}: ${reason}`)
    }
    checkNewSettings(settings)
    if (isHashId(name)) {
      throw new InvalidDescriptorError(`invalid stream name ${name}: it looks like the id of a stream`)
    }
    if (kindOf(name).writtenBy === 'nodes' && !this.#options.access.may(creator, 'create', { name })) {
      throw new InvalidDescriptorError(
        `the name ${name} is reserved for the stream of a group, which is created with the group`
      )
    }
  }

  /** Returns the stream to grow, if it may have so many partitions. */
  #checkGrowth ({ stream, partitions }: AddPartitionsRequest): NamedStream {
    const { catalog } = this.#options
    const whole = catalog.byStream(stream)
    if (whole == null || whole.purgeAt != null) {
      throw catalog.whyGone(stream) ?? new StreamNotFoundError(stream)
    }
    const count = catalog.partitionCount(stream)
    const unfinished = unfinishedCount(catalog.allStreams, whole) ?? partitions
    const reason = whole.genesis.partitionOf != null
      ? `it is itself a partition of ${firstPartitionOf(catalog.allStreams, whole).name}`
      : whyNotPartitions(whole.name, partitions, { withGroups: false }) ?? whyNotGrow(count, partitions, unfinished)
    if (reason != null) {
      throw new InvalidArgumentError(`${whole.name} can't have ${formatCount(partitions, 'partition')}: ${reason}`)
    }

    return whole
  }

  /**
   * Checks that the present partitions can be sealed with a new count.
   *
   * @param willIndex - replaces their `keyIndex`, which is about to be changed
   * @throws {InvalidArgumentError} if keys must not move
   */
  async #checkPartitions (partitions: readonly NamedStream[], count: number, willIndex?: boolean): Promise<void> {
    const all = await inParallel(partitions, CONCURRENCY, async named => await this.#settingsAtMaster(named))
    if (willIndex ?? all.some(({ keyIndex }) => keyIndex === true)) {
      const { name, compact } = all[0]!
      throw new InvalidArgumentError(
        `${name} can't get more partitions, because it has a key index: all records of a key, and its tombstone, must stay in one partition. Copy it into a stream with enough partitions: ${shell`catenary stream create NEW ${
          compact == null ? '--key-index' : '--compact'
        } --partitions ${count}`}, and then ${shell`catenary pipe ${name} NEW --name copy`}`
      )
    }
    await this.#options.features.checkGrowth(partitions[0]!.stream)
  }

  /** Returns a partition's current settings, once a majority has confirmed its master. */
  async #settingsAtMaster ({ stream, name }: NamedStream): Promise<Settings> {
    const { client, clock } = this.#options
    const signal = clock.timeout(MASTER_TIMEOUT_MS)
    try {
      const partition = await client.openPartition(stream, { signal })
      await partition.tail({ fresh: true, signal })
      const { settings, locked } = await partition.info({ last: 1, signal })
      if (locked) {
        throw new StreamLockedError(name)
      }
      return settings
    } catch (err) {
      throw signal.aborted
        ? new StreamUnavailableError(
          name,
          [],
          ['it has no master, which every partition needs before more are added'],
          { cause: err }
        )
        : err
    }
  }

  /** Names the missing partitions of an existing stream, up to the count in the settings. */
  async #extend (whole: NamedStream, draft: Draft): Promise<void> {
    const { catalog } = this.#options
    const missing = (): Draft[] =>
      draftsOf(
        { ...draft, partitionOf: whole.stream },
        namedPartitionsOf(catalog.allStreams, whole).length,
        partitionCountOf(draft.settings)
      )
    // another node may add some of them at the same time
    for (let drafts = missing(); drafts.length > 0; drafts = missing()) {
      await this.#nameAll(drafts)
    }
  }

  /** Applies the catalog's own checks and the limit of changes first, so that a refusal costs other nodes nothing. */
  async #admit (draft: Draft): Promise<void> {
    const { catalog, changeQuota } = this.#options
    const { settings: { name }, creator, partitionOf } = draft
    await this.#check(() => [this.#anywhere(draft)])
    const source = kindOf(name).chargedTo === 'parent' ? catalog.byName(parentOf(name)!) : undefined
    const owner = partitionOf == null ? source : catalog.byStream(partitionOf)
    changeQuota.count(source == null ? creator : quotaOwnerOf(source), owner, name)
  }

  /** Names a single stream for which a majority has reserved space, unless another stream takes its name first. */
  async #nameReserved (draft: Draft, kafkaConfigs?: KafkaConfigs): Promise<void> {
    const { placement } = this.#options
    const { settings, nonce } = draft
    const { key, genesisBytes, promised } = await placement.reserveNew({
      name: `${settings.name} ${nonce}`,
      capacity: firstCapacity(settings),
      replication: settings.replication,
      describe: shards => {
        const genesisBytes = this.#genesis(draft, shards)
        return { genesisBytes, key: { stream: streamIdOf(genesisBytes), number: 0, nonce } }
      }
    })
    if (!await this.#name([genesisBytes], kafkaConfigs)) {
      await placement.release(key, promised)
      await this.#explain(draft, [genesisBytes])
    }
  }

  /**
   * Names several streams with as few entries as possible. Stops at an entry whose first name another stream has taken
   * in the meantime.
   */
  async #nameAll (drafts: readonly Draft[], kafkaConfigs?: KafkaConfigs): Promise<void> {
    const { placement } = this.#options
    const { settings, assignments } = drafts[0]!
    const capacity = firstCapacity(settings)
    const names = drafts.map(({ settings }) => settings.name)
    let shards
    if (assignments == null) {
      shards = await placement.assignNew(names, { capacity, replication: settings.replication })
    } else {
      const assigned = drafts.map(one => assignments.get(one.settings.partition ?? 0)!)
      shards = await placement.checkNew(settings.name, assigned, capacity)
    }
    const first = this.#genesis(drafts[0]!, shards[0]!)
    const geneses = drafts.map((draft, index) =>
      index === 0 ? first : this.#genesis(
        draft.settings.partition == null ? draft : { ...draft, partitionOf: draft.partitionOf ?? streamIdOf(first) },
        shards[index]!
      )
    )
    const entries = [...inEntries(geneses)]
    if (entries.length > 1) {
      await this.#check(() => geneses) // a quota could otherwise refuse a later entry, after the first has taken effect
    }
    let named = 0
    for (const entry of entries) {
      if (!await this.#name(entry, named === 0 ? kafkaConfigs : undefined)) {
        await this.#explain(drafts[named]!, entry)
        return
      }
      named += entry.length
    }
  }

  /** Writes an entry to the catalog, and returns whether it has taken effect. */
  async #name (geneses: readonly Uint8Array[], kafkaConfigs: KafkaConfigs | undefined): Promise<boolean> {
    const { catalog, catalogStream } = this.#options
    await catalog.reached(await catalogStream.append(encodeStreamsNamed(geneses, kafkaConfigs)), CATALOG_TIMEOUT_MS)

    return catalog.byStream(streamIdOf(geneses[0]!)) != null
  }

  /** Throws the reason why an entry was void, unless an equivalent entry was first. */
  async #explain ({ settings: { name } }: Draft, geneses: readonly Uint8Array[]): Promise<void> {
    const winner = this.#options.catalog.byName(name)
    if (winner == null || winner.genesis.partitionOf !== decodeGenesis(geneses[0]!).partitionOf) {
      await this.#check(() => geneses)
      throw new StreamUnavailableError(name)
    }
  }

  /** Throws the reason why the catalog would reject an entry now, except a taken name or a missing signature. */
  async #check (geneses: () => readonly Uint8Array[]): Promise<void> {
    const { catalog, clock, catalogStream } = this.#options
    const wrong = (): CatenaryError | undefined =>
      rejectionReason(catalog.state, { change: { streamsNamed: { geneses: geneses() } } }, clock.nowMicros())
    if (wrong() != null) {
      await catalogStream.recheck()
    }
    const refusal = wrong()
    if (refusal != null && !(refusal instanceof StreamExistsError || refusal instanceof UnsignedGrowthError)) {
      throw refusal
    }
  }

  /** Returns a genesis with arbitrary shards. A node that has just joined may not know all data directories. */
  #anywhere (draft: Draft): Uint8Array {
    const shards = inCell(this.#options.members.cells(), 0).slice(0, draft.settings.replication)

    return this.#genesis(
      draft,
      shards.map(({ peerId, zone, incarnation }) => ({
        peerId,
        zone,
        incarnation: incarnation === '' ? NO_FOLDER : incarnation
      }))
    )
  }

  #genesis ({ settings, assignments, ...origin }: Draft, shards: readonly Shard[]): Uint8Array {
    const { catalog: { recoveryKeys }, clock } = this.#options
    const descriptor: Descriptor = {
      number: 0,
      baseHeight: 0,
      baseTimestamp: clock.nowMicros(),
      firstEpoch: 1,
      capacity: firstCapacity(settings),
      shards,
      master: 0,
      settings,
      recoveryKeys
    }
    checkFits(descriptor)

    return encodeGenesis({ ...origin, descriptor, createdAt: clock.nowMicros(), isAssigned: assignments != null })
  }

  async #open (streams: readonly NamedStream[]): Promise<void> {
    await inParallel(streams, CONCURRENCY, async ({ stream, genesisBytes, genesis }) => {
      await this.#openMajority(stream, genesisBytes, genesis.descriptor.shards)
    })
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

/** Returns the drafts of a stream's partitions from `from` up to `to`. Only partition 0 has lists. */
function draftsOf (whole: Draft, from: number, to: number): Draft[] {
  return Array.from({ length: Math.max(0, to - from) }, (_, index) => {
    const partition = from + index
    const name = partitionName(whole.settings.name, partition)

    return partition === 0
      ? whole
      : { ...whole, settings: { ...whole.settings, name, partition, writers: [], readers: [], admins: [] } }
  })
}

/** Returns the new partitions to wait for. Of many, the first shows that the nodes have begun to open them. */
function awaitedOf (added: readonly NamedStream[]): readonly NamedStream[] {
  return added.length <= AWAITED_MAX ? added : added.slice(0, 1)
}

/** Splits geneses into entries of the catalog. */
function inEntries (geneses: readonly Uint8Array[]): Uint8Array[][] {
  const entries: Uint8Array[][] = []
  let leftBytes = 0
  for (const genesis of geneses) {
    if (genesis.length + GENESIS_BYTES > leftBytes) {
      entries.push([])
      leftBytes = COMMAND_BYTES_MAX - ENTRY_BYTES
    }
    entries.at(-1)!.push(genesis)
    leftBytes -= genesis.length + GENESIS_BYTES
  }

  return entries
}

/** @throws {InvalidDescriptorError} if the segment would be too small for its own seal */
function checkFits (descriptor: Descriptor): void {
  const bytes = encodeDescriptor(descriptor).length + (descriptor.settings.compact == null ? 0 : COMPACTED_BYTES_MAX)
  if (bytes > descriptor.capacity / DESCRIPTOR_PART_OF_SEGMENT) {
    throw new InvalidDescriptorError(
      `a descriptor of ${bytes} bytes needs a segment of at least ${bytes * DESCRIPTOR_PART_OF_SEGMENT} bytes`
    )
  }
  if (batchBytesMax(descriptor) < FRAME_HEADER_BYTES + 8) {
    throw new InvalidDescriptorError('the segment is too small for a batch')
  }
}

/** Returns why a stream with `count` partitions can't get `wanted`, given the count of an unfinished change. */
function whyNotGrow (count: number, wanted: number, unfinished: number): string | undefined {
  if (wanted < count) {
    return `it has ${count}, and partitions can't be removed`
  }
  if (wanted !== count && wanted !== unfinished) {
    return `it is still getting ${unfinished}. Finish that first, by requesting ${unfinished} again`
  }

  return undefined
}

/** The name of a pipeline's stream begins with that of its target, which may be older than this rule. */
function checkNewName (name: string): void {
  const reason = whyUnsafeName(kindOf(name).name === 'pipeline' ? pipelineOfStream(name) : name)
  if (reason != null) {
    throw new InvalidArgumentError(`Can't create ${name}: ${reason}`)
  }
}
