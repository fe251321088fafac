/// <reference lib="esnext.disposable" preserve="true" />
import { onAbort } from '../base/abort.js'
import {
  companionName,
  idToHash,
  isHashId,
  isStreamName,
  parseToken,
  partitionCountOf,
  wholeNameOf
} from '../chain/index.js'
import { InvalidArgumentError, StreamNotFoundError } from '../base/errors.js'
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
import { MasterFinder } from './routing/master-finder.js'
import { MetadataCache } from './routing/metadata-cache.js'
import { Router } from './routing/router.js'
import { CALL_OPTIONS, RECOVER_OPTIONS, REMOVE_OPTIONS, resolveOptions, SCRUB_OPTIONS } from './options.js'
import { ProvenSegments } from './read/proven-segments.js'
import { FETCH_BLOCK_OPTIONS } from './read/read-options.js'
import { Sessions } from './write/sessions.js'
import { CoreStream } from './core-stream.js'
import { onlyGiven } from '../base/undefined-options.js'
import { askAbout } from './ask-about.js'
import { createPartitions } from './create-partitions.js'
import { StreamHandles } from './stream-handles.js'
import { listAll } from './list-all.js'
import type { Recovery, StreamId } from '../chain/index.js'
import type { RemovedStream, StreamSummary } from '../protocols/admin/service.js'
import type { PeerAddresses } from '../protocols/directory/service.js'
import type { NodeReport, ScrubReport } from './admin/node-reports.js'
import type { RecoveredStream } from './admin/recover.js'
import type { StreamRecord } from './read/stream-record.js'
import type { FetchRecordOptions } from './read/read-options.js'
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
import type { Partition } from './partition.js'
import type { Partitions } from './partitions/partitions.js'

/** default time limit for pending writes when a client is closed, in ms */
const CLOSE_TIMEOUT_MS = 5000

/**
 * A client of a cluster, without the features that `Client` adds, such as transactions and users. It reaches the
 * network only through its connector.
 */
export class CoreClient<S extends CoreStream = CoreStream> {
  readonly #context: ClientContext
  readonly #sessions: Sessions
  readonly #handles: StreamHandles<S>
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
    const masters = new MasterFinder(connector, metadata, options)
    const router = new Router(metadata, masters, options)
    const proven = new ProvenSegments({ connector, metadata, router, options })
    const votes = new MajorityVotes(connector, metadata.nodeHealth, options)
    const context = { connector, metadata, masters, router, proven, votes, calls: new Calls(), options }
    this.#context = context
    this.#sessions = new Sessions(connector, router, metadata.nodeHealth, options.clock)
    this.#reports = new NodeReports(context)
    this.#catalog = new CatalogClient(context)
    this.#names = new ConfirmedNames(context, this.#catalog)
    this.#handles = new StreamHandles(context, {
      sessions: this.#sessions,
      catalog: this.#catalog,
      names: this.#names,
      streams: this,
      makeStream: (parts, lookups) => this.makeStream(parts, lookups)
    })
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
   * Creates a stream, and resolves when a majority of its first segment's copies is open. If a node fails during the
   * call, the client repeats the request at another node. The stream is still created only once.
   *
   * @throws {StreamExistsError} if another stream has the name, unless `ifExists` is `open`
   * @throws {SettingsMismatchError} with `ifExists`, naming each given setting that differs from the existing stream's
   * @throws {InvalidArgumentError} naming the setting that is out of range, or if the name could be mistaken for an id;
   * with `ifExists`, if the existing stream has a different content type
   */
  async createStream (name: string, settings: StreamSettings = {}, options: CreateStreamOptions = {}): Promise<S> {
    const all = await createPartitions({ context: this.#context, handles: this.#handles }, name, settings, options)

    return this.#handles.wholeOf(all, this.#context.options.trust)
  }

  /** Like `createStream`, but returns the stream's first partition. @internal */
  async createPartition (
    name: string,
    settings: StreamSettings = {},
    options: CreateStreamOptions = {}
  ): Promise<Partition> {
    const all = await createPartitions({ context: this.#context, handles: this.#handles }, name, settings, options)

    return all[0]!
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
   * Makes a stream writable again after a majority of its last segment's copies is permanently lost. This also works
   * after a malicious master has made the copies commit different records, but remove that node first.
   *
   * A recovery key seals the last segment after its last remaining record, and the stream continues after a gap in its
   * heights. The stream keeps its id, tokens and times, and everything that refers to them. Only operators may recover
   * a stream. Repeat the call to finish an interrupted recovery.
   *
   * @throws {InvalidArgumentError} if the last segment still has a majority of its copies, a member doesn't answer,
   * `acceptLoss` isn't set, the key isn't a recovery key of the segment, archived segments would be cut off, or this
   * machine's clock is wrong
   * @throws {StreamNotFoundError} {@link NotAllowedError} {@link NoSpaceError}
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

      return {
        stream: this.#handles.handleOf(stream),
        recovery,
        isNew,
        missing: await this.recoverer.missing(stream, signal)
      }
    })
  }

  /**
   * Opens a stream by its name or its id. The name `orders/3`, or the id of any partition but the first, opens only
   * that partition. The name `orders/0` opens only the first partition.
   *
   * Repeated calls return the same handle, as long as the stream is among the last 4,096 opened partitions and isn't
   * removed.
   *
   * @throws {StreamNotFoundError} {@link StreamUnavailableError}
   * @throws {UnconfirmedError} if no majority of the catalog's copies confirms which stream the name means
   */
  async openStream (nameOrId: string, options: OpenStreamOptions = {}): Promise<S> {
    const { trust = this.#context.options.trust, signal } = CALL_OPTIONS.openStream.of(options)
    const all = await this.#handles.openAll(nameOrId, trust, signal)
    const first = all[0]!
    if (first.settings.partition != null || (nameOrId !== first.name && nameOrId !== first.id)) {
      return this.#handles.singleOf(first)
    }
    const whole = this.#handles.wholeOf(all, trust)
    if (whole.parts.count < Math.max(all.length, partitionCountOf(first.settings))) {
      await whole.refresh({ signal })
    }

    return whole
  }

  /** Opens one partition. Given the name or id of a whole stream, it opens the first partition. @internal */
  async openPartition (nameOrId: string, options: OpenStreamOptions = {}): Promise<Partition> {
    const { trust = this.#context.options.trust, signal } = CALL_OPTIONS.openStream.of(options)

    return (await this.#handles.openAll(nameOrId, trust, signal, 1))[0]!
  }

  /** Creates the kind of handle that this client returns. @internal */
  protected makeStream (parts: Partitions, lookups: StreamLookups): S {
    return new CoreStream(parts, lookups) as S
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

    return listAll(
      this.#context,
      'list the streams',
      signal,
      async (...asked) => this.#context.connector.listStreams(...asked)
    )
  }

  /** Lists the removed streams that this client may restore, each with the time until which that is possible. */
  async listRemoved (options: CallOptions = {}): Promise<RemovedStream[]> {
    const { signal } = CALL_OPTIONS.listRemoved.of(options)

    return listAll(
      this.#context,
      'list the removed streams',
      signal,
      async (...asked) => this.#context.connector.listRemoved(...asked)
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
      : await askAbout(
        this.#context,
        nameOrId,
        signal,
        async signal => await this.#names.confirm({ name: nameOrId, stream: listed.stream }, signal)
      )
    await this.#catalog.command({ streamRemoved: { streamId: idToHash(stream), ...how } }, signal)
    this.forget(stream)

    return stream
  }

  /** Drops what this client has cached of a removed stream. @internal */
  forget (stream: StreamId): void {
    this.#handles.forget(stream)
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
   * Opens the stream that contains, or did contain, the record with this token. If the stream has several partitions,
   * it opens only the record's partition.
   *
   * @throws {RecordNotFoundError} {@link StreamUnavailableError}
   */
  async openStreamOf (token: string, options: CallOptions = {}): Promise<S> {
    const { signal } = CALL_OPTIONS.openStream.of(options)

    return await this.#handles.openStreamOf(token, signal)
  }

  /**
   * Returns the record with this token, from any stream.
   *
   * @throws {RecordNotFoundError} {@link StreamUnavailableError} if a node that may have it can't be reached
   */
  async fetch (token: string, options: FetchRecordOptions = {}): Promise<StreamRecord> {
    const { authors, trust, signal } = FETCH_BLOCK_OPTIONS.of(options)
    parseToken(token)

    return askAbout(this.#context, token, signal, async signal => {
      const stream = await this.#handles.openOf(token, signal, trust)

      return stream.fetch(token, onlyGiven({ authors, trust, signal }))
    })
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
   * @throws {ClosedError} if records of a writer weren't acknowledged. It also throws a writer's earlier error, if no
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
}
