import { CoreCluster } from '../client/admin/cluster.js'
import { ClusterUsers } from '../client/admin/users.js'
import { CoreClient } from '../client/core-client.js'
import { ClusterArchive } from '../features/archive/client/cluster-archive.js'
import { requestCounts } from '../features/redundancy/client/request-counts.js'
import { Transactions } from '../features/transactions/client/transactions.js'
import { Stream } from './stream.js'
import type { StreamLookups } from '../client/core-stream.js'
import type { CallOptions } from '../client/options.js'
import type { Partitions } from '../client/partitions/partitions.js'
import type { CountCopiesOptions } from '../features/redundancy/client/request-counts.js'
import type { CopyCount } from '../features/redundancy/protocol/redundancy.pb.js'
import type { Transaction } from '../features/transactions/client/transaction.js'
import type { TransactionResult } from '../features/transactions/client/transactions.js'

/** The nodes of a cluster, and its archive. Calls about one node accept its name or its peer id. */
export class Cluster extends CoreCluster {
  /** the object store or directory to which nodes move sealed segments */
  readonly archive: ClusterArchive

  /** @internal */
  constructor (...admin: CoreClient['admin']) {
    super(...admin)
    this.archive = new ClusterArchive(...admin)
  }
}

/** A client of a cluster. It reaches the network only through its connector. */
export class Client extends CoreClient<Stream> {
  /** the cluster's nodes, for operators */
  override readonly cluster: Cluster = new Cluster(...this.admin)
  /** the named users of Kafka clients */
  readonly users: ClusterUsers = new ClusterUsers(this.context, this.admin[2])
  #transactions: Transactions | undefined

  /** the cluster's unfinished transactions */
  get transactions (): Transactions {
    return this.#transactions ??= new Transactions(this.context, async options => await this.listStreams(options))
  }

  /**
   * Writes to several streams, and acknowledges a group's blocks, as one atomic operation. The function `work` adds the
   * appends and acknowledgements to the transaction. Nothing is sent if `work` throws. Resolves when all records can be
   * read. A reader may see the records of one stream a moment before those of another.
   *
   * @throws {KeyConflictError} if a condition of `tx.append` fails: nothing was written
   * @throws {LeaseLostError} if another transaction or member has acknowledged one of the blocks
   * @throws {StreamLockedError} {@link NotAllowedError} {@link TooLargeError} {@link BusyError} {@link QuotaError}:
   * nothing was written
   * @throws {DeadlineError} if the outcome is unknown: the whole transaction may have been written, or may still be
   * written later
   */
  async transaction (work: (tx: Transaction) => unknown, options?: CallOptions): Promise<TransactionResult> {
    return await this.transactions.commit(work, options)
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
