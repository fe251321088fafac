import { CoreCluster } from '../client/admin/cluster.js'
import { ClusterUsers } from '../client/admin/users.js'
import { CoreClient } from '../client/core-client.js'
import { ClusterArchive } from '../features/archive/client/cluster-archive.js'
import { requestCounts } from '../features/redundancy/client/request-counts.js'
import { Transactions } from '../features/transactions/client/transactions.js'
import { Stream } from './stream.js'
import { inSpan } from '../base/tracer.js'
import { valueTypeOf } from '../client/schema.js'
import type { StreamLookups } from '../client/core-stream.js'
import type { CallOptions, CreateStreamOptions, OpenStreamOptions } from '../client/options.js'
import type { Partitions } from '../client/partitions/partitions.js'
import type { CountCopiesOptions } from '../features/redundancy/client/request-counts.js'
import type { CopyCount } from '../protocols/redundancy/redundancy.pb.js'
import type { Transaction } from '../features/transactions/client/transaction.js'
import type { TransactionResult } from '../features/transactions/client/transactions.js'
import type { Schema, StandardSchema, StoreOptions } from '../client/schema.js'
import type { StreamSettings } from '../client/stream-settings.js'

/** The nodes of a cluster, and its archive. Calls about one node accept its name or its peer id. */
export class Cluster extends CoreCluster {
  /** the object store or directory to which nodes move sealed segments */
  readonly archive: ClusterArchive

  /** @internal */
  constructor (...parts: ConstructorParameters<typeof CoreCluster>) {
    super(...parts)
    const [context, reports, catalog] = parts
    this.archive = new ClusterArchive(context, reports, catalog)
  }
}

/** A client of a cluster. It reaches the network only through its connector. */
export class Client extends CoreClient<Stream> {
  /** the cluster's nodes, for operators */
  override readonly cluster: Cluster = new Cluster(...this.admin)
  /** the named users of Kafka clients */
  readonly users: ClusterUsers = new ClusterUsers(this.context, this.admin[2])
  #transactions: Transactions | undefined

  /**
   * Opens a stream with a schema, which checks and types the values that this handle writes and reads. The values are
   * stored as JSON. The cluster doesn't know the schema. The same schema object, with the same `encode` or
   * `store`, gives the same handle each time.
   */
  override openStream<T, In> (
    nameOrId: string,
    options: OpenStreamOptions & StoreOptions<T> & { readonly schema: StandardSchema<T, In> }
  ): Promise<Stream<T, In>>
  /** Opens a stream with a schema whose values are written and read as `T`. */
  override openStream<T> (
    nameOrId: string,
    options: OpenStreamOptions & StoreOptions<T> & { readonly schema: Schema<T> }
  ): Promise<Stream<T, T>>
  /**
   * Opens a stream by its name or its id. A name such as `orders/3` opens only that partition.
   *
   * @throws {StreamNotFoundError} {@link StreamUnavailableError}
   * @throws {UnconfirmedError} if no majority of the catalog's copies confirms which stream the name means
   */
  override openStream (nameOrId: string, options?: OpenStreamOptions): Promise<Stream>
  override openStream (nameOrId: string, options?: OpenStreamOptions): Promise<unknown> {
    return isTyped(options)
      ? openTyped('openStream', options, async others => await super.openStream(nameOrId, others))
      : super.openStream(nameOrId, options)
  }

  /** Creates a stream, by default of records, and opens it with a schema as `openStream` does. */
  override createStream<T, In> (
    name: string,
    settings: StreamSettings,
    options: CreateStreamOptions & StoreOptions<T> & { readonly schema: StandardSchema<T, In> }
  ): Promise<Stream<T, In>>
  /** Creates a stream with a schema whose values are written and read as `T`. */
  override createStream<T> (
    name: string,
    settings: StreamSettings,
    options: CreateStreamOptions & StoreOptions<T> & { readonly schema: Schema<T> }
  ): Promise<Stream<T, T>>
  /**
   * Creates a stream, and resolves when it accepts writes. Unless the settings have `admins`, the client's key becomes
   * the stream's admin, which may also trim, erase and remove it.
   *
   * @throws {StreamExistsError} if another stream has the name, unless `ifExists` is `open`
   * @throws {SettingsMismatchError} with `ifExists`, naming each given setting that differs from the existing stream's
   * @throws {InvalidArgumentError} naming the invalid setting
   */
  override createStream (name: string, settings?: StreamSettings, options?: CreateStreamOptions): Promise<Stream>
  override createStream (name: string, settings?: StreamSettings, options?: CreateStreamOptions): Promise<unknown> {
    if (!isTyped(options)) {
      return super.createStream(name, settings, options)
    }

    return openTyped('createStream', options, async others => await super.createStream(name, settings, others))
  }

  /** the cluster's unfinished transactions */
  get transactions (): Transactions {
    return this.#transactions ??= new Transactions(this.context, async options => await this.listStreams(options))
  }

  /**
   * Writes to several streams, and acknowledges a group's records, as one atomic operation. The function `work` adds
   * the appends and acknowledgements to the transaction. Nothing is sent if `work` throws. Resolves when all records
   * can be read. A reader may see the records of one stream a moment before those of another.
   *
   * @throws {KeyConflictError} if a condition of `tx.append` fails: nothing was written
   * @throws {LeaseLostError} if another transaction or member has acknowledged one of the records
   * @throws {StreamLockedError} {@link NotAllowedError} {@link TooLargeError} {@link BusyError} {@link QuotaError}:
   * nothing was written
   * @throws {DeadlineError} if the outcome is unknown: the whole transaction may have been written, or may still be
   * written later
   */
  async transaction (work: (tx: Transaction) => unknown, options?: CallOptions): Promise<TransactionResult> {
    return await inSpan(this.context.connector.tracer, 'transaction', {}, () => this.transactions.commit(work, options))
  }

  /**
   * Counts the copies of streams that exist on the nodes that are up, and reports if one zone has a majority of a
   * stream's copies. Each partition has its own count. Streams that the client has no permission to see are left out.
   *
   * @throws {NotAllowedError} without any permission; {@link ClusterUnavailableError} if no node answers
   */
  async countCopies (options: CountCopiesOptions = {}): Promise<CopyCount[]> {
    return await requestCounts(this, options)
  }

  /** @internal */
  protected override makeStream (parts: Partitions, lookups: StreamLookups): Stream {
    return new Stream(parts, lookups)
  }
}

/** The options of a typed handle, before they are validated. */
type TypeOptions = { readonly [Name in 'schema' | keyof StoreOptions]?: unknown }

function isTyped<O> (options: O): options is O & TypeOptions {
  return ['schema', 'encode', 'store'].some(name => name in Object(options))
}

/** Checks the options of a typed handle, opens a stream with the other options, and returns its typed handle. */
async function openTyped<O extends TypeOptions> (
  call: string,
  { schema, encode, store, ...others }: O,
  open: (options: Omit<O, keyof TypeOptions>) => Promise<Stream>
): Promise<Stream> {
  const type = valueTypeOf(call, { schema, encode, store })
  const stream = await open(others)

  return stream.withType(type)
}
