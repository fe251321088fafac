/// <reference lib="esnext.disposable" preserve="true" />
import PQueue from 'p-queue'
import { onAbort, unlessAborted } from '../base/abort.js'
import {
  companionName,
  bytesEqual,
  decodeGenesis,
  encodeDescriptor,
  hashToId,
  idToHash,
  isHashId,
  isStreamName,
  kindOf,
  parseToken,
  partitionCountOf,
  streamIdOf,
  wholeNameOf
} from '../chain/index.js'
import {
  BlockNotFoundError,
  BusyError,
  InvalidArgumentError,
  NotAllowedError,
  ProtocolError,
  SettingsMismatchError,
  StreamExistsError,
  StreamNotFoundError
} from '../base/errors.js'
import { lruCache } from '../base/lru-cache.js'
import { shown } from '../base/options.js'
import { throwFirstFailure } from '../base/in-parallel.js'
import { ClusterAccess } from './admin/access.js'
import { CatalogClient } from './admin/catalog-client.js'
import { CoreCluster } from './admin/cluster.js'
import { NodeReports } from './admin/node-reports.js'
import { Recoverer } from './admin/recover.js'
import { Calls } from './calls.js'
import { closeLimit } from './closing.js'
import { ConfirmedNames } from './routing/confirmed-names.js'
import { MajorityVotes } from './routing/majority-votes.js'
import { currentSettingsOf, MetadataCache } from './routing/metadata-cache.js'
import { createTimeoutMs, Router } from './routing/router.js'
import { CALL_OPTIONS, RECOVER_OPTIONS, REMOVE_OPTIONS, resolveOptions, SCRUB_OPTIONS } from './options.js'
import { resolveSettings } from './stream-settings.js'
import { differencesOf } from './settings-differences.js'
import { ProvenSegments } from './read/proven-segments.js'
import { FETCH_BLOCK_OPTIONS } from './read/read-options.js'
import { Reader } from './read/reader.js'
import { Sessions } from './write/sessions.js'
import { Partition } from './partition.js'
import { CoreStream } from './core-stream.js'
import { askAnyNode } from './ask-any-node.js'
import { Partitions } from './partitions/partitions.js'
import { onlyGiven } from '../base/undefined-options.js'
import { mayErase } from './authors/erasers.js'
import { allPages } from './all-pages.js'
import type { SegmentId, Recovery, Settings, StreamId } from '../chain/index.js'
import type { ListPage, RemovedStream, StreamCreated, StreamSummary } from '../protocols/admin/service.js'
import type { LookupAnswer, LookupKey, PeerAddresses } from '../protocols/directory/service.js'
import type { NodeReport, ScrubReport } from './admin/node-reports.js'
import type { RecoveredStream } from './admin/recover.js'
import type { StreamBlock } from './read/block.js'
import type { FetchBlockOptions } from './read/read-options.js'
import type { Trust } from './validators.js'
import type { CloseOptions } from './closing.js'
import type { ClientContext } from './client-context.js'
import type {
  CallOptions,
  ClientOptions,
  CreateStreamOptions,
  InternalOptions,
  OpenStreamOptions,
  RecoverOptions,
  RemoveStreamOptions,
  ScrubOptions
} from './options.js'
import type { StreamSettings } from './stream-settings.js'
import type { NodeConnector } from './ports.js'
import type { StreamLookups } from './core-stream.js'

/**
 * The maximum number of streams that are looked up concurrently. Further lookups wait in a queue, and their time limit
 * begins only when they leave it. Otherwise all lookups of a large burst would time out together, again and again.
 */
export const OPENING_MAX = 64
/** the maximum number of partitions whose handles are remembered. A forgotten handle still works */
const OPENED_MAX = 4096

/** default time limit for pending writes when a client is closed, in ms */
const CLOSE_TIMEOUT_MS = 5000

/**
 * A client of a cluster, without the features that `Client` adds, such as transactions and users. It reaches the
 * network only through its connector.
 */
export class CoreClient<S extends CoreStream = CoreStream> {
  readonly #context: ClientContext
  readonly #sessions: Sessions
  readonly #opening = new PQueue({ concurrency: OPENING_MAX })
  readonly #partitions = lruCache<StreamId, Partition>(OPENED_MAX)
  /** the handles of whole streams, keyed by their first partition. `#singles` has the handles of single partitions */
  readonly #wholes = new WeakMap<Partition, S>()
  readonly #singles = new WeakMap<Partition, S>()
  readonly #reports: NodeReports
  readonly #catalog: CatalogClient
  readonly #names: ConfirmedNames
  /** aborted when the timeout of `close` has expired, so that pending writes are given up */
  readonly #hurry = new AbortController()
  /** the cluster's nodes, for operators */
  readonly cluster: CoreCluster
  /** the cluster's permissions */
  readonly access: ClusterAccess
  #closing: Promise<void> | undefined

  /** Creates a client that owns the connector: `close` closes the connector too. */
  constructor (connector: NodeConnector, options: ClientOptions)
  /** @internal */
  constructor (connector: NodeConnector, options: ClientOptions, internal: InternalOptions)
  constructor (connector: NodeConnector, clientOptions: ClientOptions, internal?: InternalOptions) {
    const options = resolveOptions(clientOptions, connector.asksOnce, internal)
    const metadata = new MetadataCache(connector, options)
    const router = new Router(metadata, options)
    const proven = new ProvenSegments({ connector, metadata, router, options })
    const votes = new MajorityVotes(connector, metadata.nodeHealth, options)
    const context = { connector, metadata, router, proven, votes, calls: new Calls(), options }
    this.#context = context
    this.#sessions = new Sessions(connector, router, metadata.nodeHealth, options.clock)
    this.#reports = new NodeReports(context)
    this.#catalog = new CatalogClient(context)
    this.#names = new ConfirmedNames(context, this.#catalog)
    this.cluster = new CoreCluster(context, this.#reports, this.#catalog)
    this.access = new ClusterAccess(context, this.#catalog)
  }

  /** the peer id that nodes know this client by */
  get peerId (): string {
    return this.#context.connector.peerId
  }

  /** the known nodes, beginning with the node that has answered most recently */
  get peers (): readonly PeerAddresses[] {
    return this.#context.metadata.peers
  }

  /** the last error of each node that hasn't answered since, by peer id */
  get troubles (): ReadonlyMap<string, Error> {
    return this.#context.metadata.nodeHealth.troubles
  }

  /**
   * Creates a stream, and resolves when a majority of its first segment's shards is open. If a node fails during the
   * call, the client repeats the request at another node. The stream is still created only once.
   *
   * @throws {StreamExistsError} if another stream has the name, unless `ifExists` is `open`
   * @throws {SettingsMismatchError} with `ifExists`, naming each given setting that differs from the existing stream's
   * @throws {InvalidArgumentError} naming the setting that is out of range, or if the name could be mistaken for an id;
   * with `ifExists`, if the existing stream has a different content type
   */
  async createStream (name: string, settings: StreamSettings = {}, options: CreateStreamOptions = {}): Promise<S> {
    return this.#wholeOf(await this.#createAll(name, settings, options), this.#context.options.trust)
  }

  /** Like `createStream`, but returns the stream's first partition. @internal */
  async createPartition (
    name: string,
    settings: StreamSettings = {},
    options: CreateStreamOptions = {}
  ): Promise<Partition> {
    return (await this.#createAll(name, settings, options))[0]!
  }

  async #createAll (name: string, settings: StreamSettings, options: CreateStreamOptions): Promise<Partition[]> {
    const resolved = resolveSettings(name, settings, this.peerId)
    const { ifExists, acceptDifferences, signal } = CALL_OPTIONS.createStream.of(options)
    if (isHashId(name)) {
      throw new InvalidArgumentError(`createStream: invalid name ${name}: it looks like the id of a stream`)
    }
    if (kindOf(name).holds === 'survivors') {
      throw new NotAllowedError(
        this.peerId,
        'create',
        `${name}, whose name is reserved for the survivors of compactions`
      )
    }

    try {
      const { genesisBytes, laterGeneses = [] } = await this.#create(resolved, signal)
      const { writers, readers, admins } = decodeGenesis(genesisBytes).descriptor.settings
      return [genesisBytes, ...laterGeneses].map(bytes =>
        this.#open(streamIdOf(bytes), { ...decodeGenesis(bytes).descriptor.settings, writers, readers, admins }, bytes)
      )
    } catch (err) {
      if (ifExists !== 'open' || !(err instanceof StreamExistsError)) {
        throw err
      }
    }
    const existing = await this.#openAll(name, this.#context.options.trust, signal)
    // The number of partitions is taken from the catalog, because the segments' settings lag behind after partitions
    // were added.
    const differences = differencesOf(settings, resolved, { ...existing[0]!.settings, partitions: existing.length })
    if (differences.length > 0 && !acceptDifferences) {
      throw new SettingsMismatchError(name, differences)
    }

    return existing
  }

  /**
   * the components that all streams of this client share. A node uses them to send requests to other nodes @internal
   */
  get context (): ClientContext {
    return this.#context
  }

  /** the components that features need for their administrative calls @internal */
  get admin (): readonly [ClientContext, NodeReports, CatalogClient] {
    return [this.#context, this.#reports, this.#catalog]
  }

  /** peer ids of the option `trustKeys` @internal */
  get trustKeys (): readonly string[] | undefined {
    return this.#context.proven.verify.trustedKeys
  }

  /**
   * runs the individual steps of a recovery. It is created on demand, so that the bundle of the web console can leave
   * its code out
   * @internal
   */
  get recoverer (): Recoverer {
    return new Recoverer(this.#context, this.#catalog)
  }

  /**
   * Makes a stream writable again after a majority of its last segment's shards is permanently lost. This also works
   * after a malicious master has made the shards commit different blocks, but remove that node first.
   *
   * A recovery key seals the last segment after its last remaining block, and the stream continues after a gap in its
   * heights. The stream keeps its id, tokens and times, and everything that refers to them. Only operators may recover
   * a stream. Repeat the call to finish an interrupted recovery.
   *
   * @throws {InvalidArgumentError} if the last segment still has a majority of its shards, a member doesn't answer,
   * `acceptLoss` isn't set, the key isn't a recovery key of the segment, archived segments would be cut off, or this
   * machine's clock is wrong
   * @throws {StreamNotFoundError} {@link NotAllowedError} {@link NoRoomError}
   */
  async recoverStream (nameOrId: string, options: RecoverOptions = {}): Promise<RecoveredStream<S>> {
    const { acceptLoss, recoveryKey: signer, skip, keep, signal } = RECOVER_OPTIONS.of(options)
    if (typeof nameOrId !== 'string' || !isStreamName(nameOrId)) {
      throw new InvalidArgumentError(`recoverStream: expected the name or id of a stream, got ${shown(nameOrId)}`)
    }

    return this.#context.calls.run(signal, async signal => {
      const { partitions } = isHashId(nameOrId)
        ? {}
        : await this.#context.metadata.lookup({ key: { name: nameOrId }, limit: 1 }, signal).catch(() => ({
          partitions: undefined // If the lookup fails, the recovery below reports why the stream can't be found.
        }))
      if (partitions != null) {
        throw new InvalidArgumentError(
          `A recovery applies to one partition, and ${nameOrId} has ${partitions.length}. Name the lost one, such as ${nameOrId}/0`
        )
      }
      const { recovery, isNew } = await this.recoverer.recover(nameOrId, { acceptLoss, signer, skip, keep }, signal)
      const stream = await this.openPartition(recovery.stream, { signal })
      // This request for the stream's end waits until the new segment has a master.
      await stream.heightOf('end', { signal })

      return { stream: this.#handleOf(stream), recovery, isNew, missing: await this.recoverer.missing(stream, signal) }
    })
  }

  async #create (settings: Settings, signal: AbortSignal | undefined): Promise<StreamCreated> {
    const { name } = settings
    const nonce = this.#context.options.clock.randomHex(16)

    const created = await this.#context.calls.write(
      signal,
      async limits =>
        this.#context.router.call(
          { anyNodeTo: `make stream ${name}` },
          async (peer, signal) => {
            const created = await this.#context.connector.createStream(peer, { settings, nonce }, signal)
            await this.#checkNamed(name, created, signal)
            return created
          },
          { ...limits, answerMs: createTimeoutMs(settings.partitions) }
        )
    )
    const { stream, genesisBytes, laterGeneses = [] } = created
    const genesis = decodeGenesis(genesisBytes)
    if (
      streamIdOf(genesisBytes) !== stream || genesis.nonce !== nonce ||
      laterGeneses.length + 1 !== partitionCountOf(settings) ||
      !bytesEqual(genesis.descriptorBytes, encodeDescriptor({ ...genesis.descriptor, settings }))
    ) {
      throw new ProtocolError(
        `the genesis of ${name} is not the one that was asked for. Don't use this stream, and check the cluster's nodes`
      )
    }

    return created
  }

  /**
   * Checks that a new stream is really in the catalog. A malicious node could report it as created without telling the
   * other nodes.
   */
  async #checkNamed (name: string, { stream, laterGeneses = [] }: StreamCreated, signal: AbortSignal): Promise<void> {
    const reported = [stream, ...laterGeneses.map(bytes => streamIdOf(bytes))]
    const named = await this.#idsOf(name, { stream, partitions: reported }, this.#context.options.trust, signal).catch(
      (err: unknown): StreamId[] => {
        if (!(err instanceof StreamNotFoundError)) {
          throw err
        }
        return []
      }
    )
    if (reported.some((id, partition) => id !== named[partition])) {
      throw new ProtocolError(`the catalog doesn't have stream ${stream} as ${name}`, {
        retryable: true
      })
    }
  }

  /**
   * Opens a stream by its name or its id. The name `orders/3`, or the id of any partition but the first, opens only
   * that partition. The name `orders/0` opens only the first partition.
   *
   * Repeated calls return the same handle, as long as the stream is among the last 4,096 opened partitions and isn't
   * removed.
   *
   * @throws {StreamNotFoundError} {@link StreamUnavailableError}
   * @throws {UnconfirmedError} if no majority of the catalog's shards confirms which stream the name means
   */
  async openStream (nameOrId: string, options: OpenStreamOptions = {}): Promise<S> {
    const { trust = this.#context.options.trust, signal } = CALL_OPTIONS.openStream.of(options)
    const all = await this.#openAll(nameOrId, trust, signal)
    const first = all[0]!
    if (first.settings.partition != null || (nameOrId !== first.name && nameOrId !== first.id)) {
      return this.#singleOf(first)
    }
    const whole = this.#wholeOf(all, trust)
    if (whole.parts.count < Math.max(all.length, partitionCountOf(first.settings))) {
      await whole.refresh({ signal })
    }

    return whole
  }

  /** Opens one partition. Given the name or id of a whole stream, it opens the first partition. @internal */
  async openPartition (nameOrId: string, options: OpenStreamOptions = {}): Promise<Partition> {
    const { trust = this.#context.options.trust, signal } = CALL_OPTIONS.openStream.of(options)

    return (await this.#openAll(nameOrId, trust, signal, 1))[0]!
  }

  /**
   * Opens the partitions of the stream with this name, but no more than `most` of them. Given an id, it opens only the
   * partition with that id.
   */
  async #openAll (
    nameOrId: string,
    trust: Trust,
    signal: AbortSignal | undefined,
    most?: number
  ): Promise<Partition[]> {
    // A node closes the connection if a lookup request exceeds 1 KiB, so an overlong name has to be rejected here.
    if (typeof nameOrId !== 'string' || !isStreamName(nameOrId)) {
      throw new InvalidArgumentError(`openStream: expected the name or id of a stream, got ${shown(nameOrId)}`)
    }

    return this.#ask(signal, () => this.#context.metadata.unavailable(nameOrId), async signal => {
      const key = isHashId(nameOrId) ? { stream: nameOrId } : { name: nameOrId }
      const { partition, others } = await this.#openBy(key, signal, trust)

      return [partition, ...await this.#openPartitions(others.slice(0, most == null ? undefined : most - 1), signal)]
    })
  }

  /** Creates the kind of handle that this client returns. @internal */
  protected makeStream (parts: Partitions, lookups: StreamLookups): S {
    return new CoreStream(parts, lookups) as S
  }

  #wholeOf (all: readonly Partition[], trust: Trust): S {
    const first = all[0]!

    return this.#wholes.get(first) ?? this.#keep(
      this.#wholes,
      new Partitions(
        this.#context,
        all,
        async (known, least, signal) => this.#openAdded(first, { known, least, trust }, signal)
      )
    )
  }

  #singleOf (partition: Partition): S {
    return this.#singles.get(partition) ?? this.#keep(this.#singles, new Partitions(this.#context, [partition]))
  }

  /**
   * Returns the handle of the whole stream if the stream has only this partition, and otherwise the handle of the
   * partition.
   */
  #handleOf (partition: Partition): S {
    return partitionCountOf(partition.settings) === 1
      ? this.#wholeOf([partition], this.#context.options.trust)
      : this.#singleOf(partition)
  }

  #keep (handles: WeakMap<Partition, S>, parts: Partitions): S {
    const handle = this.makeStream(parts, {
      handleOf: partition => this.#singleOf(partition),
      partitionOf: async (token, signal) => (await this.openStreamOf(token, { signal })).id
    })
    handles.set(parts.first, handle)

    return handle
  }

  /**
   * Opens the partitions that were added to a stream, which are those after its first `known` partitions. It retries
   * until a node reports that the stream has at least `least` partitions.
   */
  async #openAdded (
    { id, name, settings }: Partition,
    { known, least, trust }: { readonly known: number, readonly least: number, readonly trust: Trust },
    signal: AbortSignal
  ): Promise<Partition[]> {
    const { metadata } = this.#context

    return this.#ask(signal, () => metadata.unavailable(id), async signal => {
      // If a stream with one partition was removed, the lookup by name fails. That isn't reported here, because the
      // next call on the partition gives a better error.
      const isAlone = Math.max(least, known, partitionCountOf(settings)) === 1
      const found = await metadata.lookup({ key: { name }, limit: 1 }, signal).catch((err: unknown) => {
        if (!isAlone || !(err instanceof StreamNotFoundError)) {
          throw err
        }
      })
      if (found == null || (found.stream === id ? Math.max(least, found.partitions?.length ?? 1) <= known : isAlone)) {
        return []
      }
      const ids = await this.#idsOf(name, found, trust, signal, least)
      if (ids[0] !== id) {
        throw new StreamNotFoundError(id) // The stream was removed, and another stream has its name now.
      }
      if (ids.length < least) {
        throw new BusyError(`The nodes don't know yet that ${name} has ${least} partitions`)
      }
      return await this.#openPartitions(ids.slice(known), signal)
    })
  }

  async #openPartitions (ids: readonly StreamId[], signal: AbortSignal): Promise<Partition[]> {
    return await Promise.all(ids.map(async stream => (await this.#openBy({ stream }, signal)).partition))
  }

  /**
   * Returns the ids of the partitions of the stream called `name`. `found` is one node's answer, which a majority has
   * to confirm unless `trust` is `node`.
   */
  async #idsOf (
    name: string,
    found: Pick<LookupAnswer, 'stream' | 'partitions'>,
    trust: Trust,
    signal: AbortSignal,
    least = 0
  ): Promise<readonly StreamId[]> {
    const { stream, partitions: reported = [stream] } = found
    const partitions = Math.max(least, reported.length)

    return trust === 'node'
      ? reported
      : await this.#names.confirmAll({ name, stream, ...partitions > 1 ? { partitions } : {} }, signal)
  }

  /**
   * Returns the recoveries of all partitions of a stream, and of the companion streams that hold their compacted
   * records. To verify a proof, a third party needs the stream's id and the ids of these recoveries, joined by commas.
   *
   * @throws {StreamNotFoundError} {@link NotAllowedError} {@link StreamUnavailableError}
   */
  async recoveriesOf (nameOrId: string, options: OpenStreamOptions = {}): Promise<Recovery[]> {
    const { signal } = CALL_OPTIONS.openStream.of(options)
    const named = await this.openStream(nameOrId, options)
    // The proofs of any other partition also depend on the recoveries of partition 0.
    const whole = named.parts.isFixed ? await this.openStream(wholeNameOf(named.settings), options) : named
    const lists = await whole.parts.eachCurrent(signal, async partition => {
      const companion = await this.openPartition(companionName(partition.name), options).catch((err: unknown) => {
        if (!(err instanceof StreamNotFoundError)) {
          throw err
        }
      })
      return [...await partition.recoveries({ signal }), ...await companion?.recoveries({ signal }) ?? []]
    })

    return lists.flat()
  }

  /**
   * Lists the streams. Each partition has its own entry in the list: see the entry's fields `partitions` and
   * `partitionOf`.
   */
  async listStreams (options: CallOptions = {}): Promise<StreamSummary[]> {
    const { signal } = CALL_OPTIONS.listStreams.of(options)

    return this.#list('list the streams', signal, async (...asked) => this.#context.connector.listStreams(...asked))
  }

  /** Lists the removed streams that this client may restore, each with the time until which that is possible. */
  async listRemoved (options: CallOptions = {}): Promise<RemovedStream[]> {
    const { signal } = CALL_OPTIONS.listRemoved.of(options)

    return this.#list(
      'list the removed streams',
      signal,
      async (...asked) => this.#context.connector.listRemoved(...asked)
    )
  }

  /** Reads all pages of a list from one node. If that node fails, it starts again with the next node. */
  async #list<T extends StreamSummary> (
    what: string,
    signal: AbortSignal | undefined,
    page: (peer: PeerAddresses, page: ListPage, signal: AbortSignal) => Promise<readonly T[]>
  ): Promise<T[]> {
    return askAnyNode(
      this.#context,
      what,
      signal,
      async (peer, signal) => allPages(async after => page(peer, { after }, signal))
    )
  }

  /**
   * Removes a stream with all its partitions, as `Stream.remove` does. It needs only the catalog, so it also works for
   * a stream that can't be opened because no node has it. Returns the stream's id.
   *
   * @throws as `Stream.remove` does; {@link StreamNotFoundError}
   */
  async removeStream (nameOrId: string, options: RemoveStreamOptions = {}): Promise<StreamId> {
    const { signal, ...how } = REMOVE_OPTIONS.of(options)
    const listed = (await this.listStreams({ signal })).find(({ name, stream }) => [name, stream].includes(nameOrId))
    if (listed == null) {
      throw new StreamNotFoundError(nameOrId)
    }
    const stream = isHashId(nameOrId)
      ? nameOrId
      : await this.#ask(
        signal,
        () => this.#context.metadata.unavailable(nameOrId),
        async signal => await this.#names.confirm({ name: nameOrId, stream: listed.stream }, signal)
      )
    await this.#catalog.command({ streamRemoved: { streamId: idToHash(stream), ...how } }, signal)
    this.forget(stream)

    return stream
  }

  /** Drops what this client has cached of a removed stream. @internal */
  forget (stream: StreamId): void {
    const known = this.#partitions.peek(stream)
    for (const id of (known && this.#wholes.get(known))?.parts.all.map(({ id }) => id) ?? [stream]) {
      this.#partitions.delete(id)
      this.#context.metadata.forget(id)
      this.#context.proven.forget(id)
    }
  }

  /**
   * Restores a removed stream with its name, its partitions and its groups.
   *
   * @param nameOrId - the id, if several removed streams had the same name
   * @throws {StreamNotFoundError} if it can't be undeleted; {@link StreamExistsError} if another stream has its name
   * now; {@link NotAllowedError}
   */
  async undeleteStream (nameOrId: string, options: CallOptions = {}): Promise<S> {
    const { signal } = CALL_OPTIONS.undeleteStream.of(options)
    if (typeof nameOrId !== 'string' || nameOrId === '') {
      throw new InvalidArgumentError(`undeleteStream: expected the name or id of a stream, got ${shown(nameOrId)}`)
    }
    const streamId = isHashId(nameOrId) ? idToHash(nameOrId) : new Uint8Array(0)
    await this.#catalog.command(
      { streamRestored: { streamId, name: isHashId(nameOrId) ? undefined : nameOrId } },
      signal
    )

    return await this.openStream(nameOrId, { signal })
  }

  /**
   * Opens the stream that contains, or did contain, the block with this token. If the stream has several partitions, it
   * opens only the block's partition.
   *
   * @throws {BlockNotFoundError} {@link StreamUnavailableError}
   */
  async openStreamOf (token: string, options: CallOptions = {}): Promise<S> {
    const { signal } = CALL_OPTIONS.openStream.of(options)
    parseToken(token)

    return this.#ask(
      signal,
      () => this.#context.metadata.unavailable(token),
      async signal => this.#handleOf(await this.#openOf(token, signal))
    )
  }

  /**
   * Returns the block with this token, from any stream.
   *
   * @throws {BlockNotFoundError} {@link StreamUnavailableError} if a node that may have it can't be reached
   */
  async fetch (token: string, options: FetchBlockOptions = {}): Promise<StreamBlock> {
    const { authors, trust, signal } = FETCH_BLOCK_OPTIONS.of(options)
    parseToken(token)

    return this.#ask(signal, () => this.#context.metadata.unavailable(token), async signal => {
      const stream = await this.#openOf(token, signal, trust)

      return stream.fetch(token, onlyGiven({ authors, trust, signal }))
    })
  }

  async #openOf (token: string, signal: AbortSignal, trust?: Trust): Promise<Partition> {
    return await this.#openBy({ segment: token.slice(0, token.indexOf('.')) }, signal, trust).then(
      ({ partition }) => partition,
      (err: unknown) => {
        throw err instanceof StreamNotFoundError ? new BlockNotFoundError(token) : err
      }
    )
  }

  /**
   * Returns the status report of every node, or the error that prevented it. This includes nodes that the client only
   * learns of from the reports. It doesn't wait if the cluster is unreachable, whereas `cluster.nodes` does.
   */
  async status (options: CallOptions = {}): Promise<NodeReport[]> {
    const { signal } = CALL_OPTIONS.status.of(options)

    return this.#reports.now(signal)
  }

  /**
   * Verifies all sealed segments on the nodes' disks, on all nodes concurrently, and resolves with each node's result.
   * This includes nodes that the client only learns of from other nodes.
   */
  async scrub (options: ScrubOptions = {}): Promise<ScrubReport[]> {
    return this.#reports.scrub(SCRUB_OPTIONS.of(options))
  }

  /**
   * Ends reads, polls and requests immediately with a `ClosedError`, including reads that follow a stream. Pending
   * writes may still be acknowledged within the timeout. After the timeout, the remaining writes are rejected with a
   * `ClosedError` that says whether they may have been written. Then all connections are closed, and nothing of the
   * client keeps the process alive. A second call with a shorter timeout shortens the wait; it resolves when everything
   * is closed.
   *
   * @throws {ClosedError} if blocks of a writer weren't acknowledged. It also throws a writer's earlier error, if no
   * call has reported that error yet
   */
  async close (options?: CloseOptions): Promise<void> {
    const limit = closeLimit(this.#context.options.clock, options, CLOSE_TIMEOUT_MS)
    const stop = onAbort(limit.signal, () => {
      this.#hurry.abort(limit.signal.reason as Error)
    })

    try {
      if (this.#closing == null) {
        this.#closing = this.#close()
        await this.#closing
      } else {
        // Only the first caller gets the error about unacknowledged blocks.
        await this.#closing.catch(() => {})
      }
    } finally {
      stop()
      limit.release()
    }
  }

  async #close (): Promise<void> {
    const { signal } = this.#hurry
    const stop = onAbort(signal, () => {
      this.#context.calls.giveUp()
    })
    const ended = this.#context.calls.close()

    try {
      const [, ...results] = await Promise.allSettled([
        ended,
        ...[...this.#context.calls.handles].map(async stream => stream.close({ signal }))
      ])
      throwFirstFailure(results)
    } finally {
      stop()
      this.#context.calls.giveUp()
      await this.#sessions.close(signal)
      await this.#context.connector.close(signal)
    }
  }

  async [Symbol.asyncDispose] (): Promise<void> {
    await this.close()
  }

  async #ask<T> (
    signal: AbortSignal | undefined,
    makeError: () => Error,
    work: (signal: AbortSignal) => Promise<T>
  ): Promise<T> {
    return this.#context.calls.run(signal, async signal => this.#context.router.complete(signal, makeError, work))
  }

  /**
   * Opens the partition that `key` identifies by a name, an id or one of its segments. For the name of a whole stream,
   * it opens the first partition, and also returns the ids of the other partitions.
   */
  async #openBy (
    key: LookupKey,
    signal: AbortSignal,
    trust = this.#context.options.trust
  ): Promise<{ readonly partition: Partition, readonly others: readonly StreamId[] }> {
    const { metadata } = this.#context
    // The signal isn't passed to the queue, which would add one listener to the signal for each of many partitions.
    const opening = this.#opening.add(async () => {
      signal.throwIfAborted()
      const found = await metadata.lookup({ key, limit: 1 }, signal, async (answer, signal) => {
        if ('segment' in key && trust === 'majority' && !await this.#isSegmentOf(key.segment, answer, signal)) {
          throw new ProtocolError(`segment ${key.segment} is not part of stream ${answer.stream}`, { retryable: true })
        }
      })
      const [stream = found.stream, ...others] = 'name' in key ? await this.#idsOf(key.name, found, trust, signal) : []

      return {
        others,
        answer: stream === found.stream ? found : await metadata.lookup({ key: { stream }, limit: 1 }, signal)
      }
    })
    const { answer, others } = await unlessAborted(opening, signal)
    const { stream } = answer

    const offered = answer.genesisBytes
    const genesisBytes = offered.length > 0 && streamIdOf(offered) === stream
      ? offered
      : await metadata.genesis(stream, signal)
    // A node that knows no master may only have an older segment, whose settings are outdated.
    const mayBeOutdated = answer.master == null && !answer.locked
    const current = mayBeOutdated ? await metadata.newest(stream, signal) : await metadata.described(answer, signal)
    // The genesis has only the settings that the stream began with, so the current ones are preferred.
    const settings = currentSettingsOf(current) ?? this.#partitions.get(stream)?.settings ??
      currentSettingsOf(answer) ??
      (genesisBytes == null ? await this.#settingsOf(stream, signal) : decodeGenesis(genesisBytes).descriptor.settings)

    return { partition: this.#open(stream, settings, genesisBytes), others }
  }

  /**
   * Returns true if a segment really belongs to the stream that a node has named. A segment's id is the hash of the
   * genesis or of a seal, and both name the stream.
   */
  async #isSegmentOf (segment: SegmentId, answer: LookupAnswer, signal: AbortSignal): Promise<boolean> {
    const { stream, segments, trimmedNumber } = answer
    const number = segments.find(info => info.segment === segment)?.number ?? trimmedNumber ?? 0

    return number === 0
      ? segment === stream
      : (await this.#context.proven.walk.at(stream, { number, segment }, signal)).descriptor.streamId === stream
  }

  /** Reads the settings from the newest segment's descriptor, for a stream whose genesis no node has returned. */
  async #settingsOf (stream: StreamId, signal: AbortSignal): Promise<Settings> {
    const reader = new Reader(
      // Nothing can be proven without the genesis, so the node is trusted here. That does no harm, because reads of
      // this stream won't return any block without the genesis.
      { ...this.#context, stream, genesisBytes: undefined, trust: 'node' },
      { from: { type: 'end' }, limit: 0, waitMs: 0, fresh: false, signal }
    )
    for await (const batch of reader.batches()) {
      if (batch.frames.length > 0) {
        break
      }
    }
    if (reader.verifier.descriptor == null) {
      throw this.#context.metadata.unavailable(stream)
    }

    return reader.verifier.descriptor.settings
  }

  #open (stream: StreamId, settings: Settings, genesisBytes: Uint8Array | undefined): Partition {
    const known = this.#partitions.get(stream)
    if (known != null) {
      known.renew(settings)
      return known
    }

    const handle = new Partition({
      ...this.#context,
      stream,
      genesisBytes,
      sessions: this.#sessions,
      command: async (order, signal) => {
        await this.#catalog.command(order, signal)
        if (order.streamRemoved != null) {
          this.forget(hashToId(order.streamRemoved.streamId))
        }
      },
      submit: async (order, signal, options) => this.#catalog.command(order, signal, options),
      mayErase: async (peer, signal) => await mayErase(this.#context, this.#catalog, { stream, peer }, signal),
      streams: this
    }, settings)
    this.#partitions.set(stream, handle)

    return handle
  }
}
