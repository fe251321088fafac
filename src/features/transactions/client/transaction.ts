import { recordBytesMaxOf } from '../../../client/write/frame-size.js'
import { InvalidArgumentError, TooLargeError } from '../../../base/errors.js'
import { flag, Options, shown } from '../../../base/options.js'
import {
  BLOCK_BYTES_MAX,
  idOfRecord,
  kindOf,
  largeBytesMaxOf,
  NO_IDS_IN_TRANSACTIONS,
  partitionCountOf,
  signRecord
} from '../../../chain/index.js'
import {
  KEY_CONDITIONS_MAX,
  TRANSACTION_ACKS_MAX,
  TRANSACTION_RECORDS_MAX,
  TRANSACTION_TARGETS_MAX
} from '../../../chain/pb/options.pb.js'
import { COMMIT_BYTES_MAX, commitBytesOf } from '../rules/limits.js'
import { Delivery } from '../../groups/client/delivery.js'
import { partitionOfRecord } from '../../../chain/records/partitioner.js'
import { bytesFor } from '../../../client/write/record-input.js'
import { partsOf } from '../../../client/partitions/partitions.js'
import { partitionNumber } from '../../../client/validators.js'
import { absenceCondition, checkCondition, heightCondition } from '../../../client/write/write-options.js'
import { mustSign, stamped } from '../../../client/authors/signing.js'
import type { PartitionsChangedError } from '../../../base/errors.js'
import type { OptionTable } from '../../../base/options.js'
import type { Partition } from '../../../client/partition.js'
import type { KeyCondition } from '../../../protocols/append/service.js'
import type { Height, StreamId } from '../../../chain/index.js'
import type { TargetRecords } from '../protocol/transaction.pb.js'
import type { DataFor } from '../../../client/schema.js'
import type { Partitions, StreamHandle } from '../../../client/partitions/partitions.js'
import type { AckedBlock, GroupAcks } from '../../groups/rules/pb/group.pb.js'
import type { SignOption } from '../../../client/authors/signing.js'

export interface TransactionAppendOptions extends SignOption {
  /** the partition to write to @default the partition of the record's key */
  readonly partition?: number | undefined
  /**
   * Makes the transaction fail unless the key's latest record before the transaction has this height. A transaction
   * with a condition must write all its records to one table with one partition. They must fit into one batch, and the
   * transaction can't acknowledge any records.
   */
  readonly ifHeight?: Height
  /** like `ifHeight`, but the key must have no value @default false */
  readonly ifAbsent?: boolean
}

const APPEND_OPTIONS = new Options(
  'tx.append',
  {
    partition: partitionNumber,
    ifHeight: heightCondition,
    ifAbsent: absenceCondition,
    sign: flag
  } satisfies OptionTable<
    TransactionAppendOptions
  >
)

interface Appended {
  readonly stream: Partitions
  readonly data: Uint8Array
  readonly partition: number | undefined
  /** true if the data is a stamped record, which is signed once its partition is known */
  readonly isStamped: boolean
}

function dataFor ({ stream, data, isStamped }: Appended, partition: StreamId): Uint8Array {
  return isStamped ? signRecord(data, partition, stream.context.connector.signer) : data
}

/**
 * Collects the appends and acknowledgements of a transaction. Nothing is sent until the transaction's function has
 * returned.
 */
export class Transaction {
  readonly #appended: Appended[] = []
  readonly #deliveries = new Map<Delivery, AckedBlock>()
  readonly #conditions: KeyCondition[] = []
  #bytes = 0
  #largestBytes = 0
  #hasEnded = false

  /**
   * Adds a record to the transaction. `data` is copied, so the caller may reuse its memory. The records for one stream
   * are written in the order of the calls.
   *
   * @throws {InvalidArgumentError} for invalid data, an internal stream, or more than 65,536 records or 64 conditions
   * @throws {TooLargeError} if the record is too large for its stream, or if all records together have more than 4 MiB.
   * One large record doesn't count towards that limit
   */
  append<S extends StreamHandle> (target: S, data: DataFor<S>, options?: TransactionAppendOptions): void {
    this.#checkOpen('append')
    const { partition, ifHeight, ifAbsent, sign } = APPEND_OPTIONS.of(options)
    checkCondition('tx.append', options)
    const stream = partsOf(target, 'tx.append: the target')
    const { name, settings } = stream.first
    if (kindOf(name).holds !== 'data') {
      throw new InvalidArgumentError(`tx.append: a transaction can't write to the internal stream ${name}`)
    }
    const index = partition == null ? undefined : stream.indexOf(partition)
    const isStamped = mustSign({ sign }, settings)
    const plain = bytesFor(settings.content)(stream.prepare(data))
    const bytes = isStamped ? stamped(plain, stream.context) : plain
    if (settings.content === 'records' && idOfRecord(bytes) != null) {
      throw new InvalidArgumentError(NO_IDS_IN_TRANSACTIONS)
    }
    if (bytes.length > BLOCK_BYTES_MAX && bytes.length > largeBytesMaxOf(settings)) {
      throw new TooLargeError('A record of a transaction', bytes.length, recordBytesMaxOf(settings))
    }
    const largestBytes = Math.max(this.#largestBytes, bytes.length)
    const counted = commitBytesOf(this.#bytes + bytes.length, largestBytes)
    if (counted > COMMIT_BYTES_MAX) {
      throw new TooLargeError('A transaction', counted, COMMIT_BYTES_MAX)
    }
    if (this.#appended.length === TRANSACTION_RECORDS_MAX) {
      throw new InvalidArgumentError(`tx.append: a transaction can have at most ${TRANSACTION_RECORDS_MAX} records`)
    }
    if (ifHeight != null || ifAbsent) {
      if (this.#conditions.length === KEY_CONDITIONS_MAX) {
        throw new InvalidArgumentError(`tx.append: a transaction can have at most ${KEY_CONDITIONS_MAX} conditions`)
      }
      this.#conditions.push({ index: this.#appended.length, height: ifHeight })
    }
    this.#bytes += bytes.length
    this.#largestBytes = largestBytes
    this.#appended.push({ stream, data: new Uint8Array(bytes), partition: index, isStamped })
  }

  /**
   * Acknowledges a group's record when this transaction commits. If several transactions acknowledge the same record,
   * at most one of them commits. The others fail with a `LeaseLostError`, and write nothing.
   *
   * @throws {InvalidArgumentError} if the record is already settled, or belongs to another group or partition than the
   * transaction's other acknowledged records
   * @throws {LeaseLostError} if another member may have the record
   */
  ack (delivery: Delivery): void {
    this.#checkOpen('ack')
    if (!(delivery instanceof Delivery)) {
      throw new InvalidArgumentError(`tx.ack: expected a group's delivery, got ${shown(delivery)}`)
    }
    if (delivery.isLost) {
      throw delivery.lossReason
    }
    if (delivery.isSettled) {
      throw new InvalidArgumentError(`tx.ack: record ${delivery.record.height} is already settled`)
    }
    const [first = delivery] = this.#deliveries.keys()
    if (first.holder.groupStream !== delivery.holder.groupStream) {
      throw new InvalidArgumentError(
        'tx.ack: all records of a transaction must be of one group, on one partition. Use one transaction for each, or consumeBatch without mixPartitions'
      )
    }
    if (this.#deliveries.size === TRANSACTION_ACKS_MAX) {
      throw new InvalidArgumentError(`tx.ack: a transaction can acknowledge at most ${TRANSACTION_ACKS_MAX} records`)
    }
    this.#deliveries.set(delivery, { height: delivery.record.height, fence: delivery.fence, key: delivery.key >>> 0 })
  }

  /** Rejects all further calls. @internal */
  end (): void {
    this.#hasEnded = true
  }

  /** @internal */
  get isEmpty (): boolean {
    return this.#appended.length + this.#deliveries.size === 0
  }

  /** @internal */
  get acks (): GroupAcks | undefined {
    const [first] = this.#deliveries.keys()

    return first == null ? undefined : { group: first.holder.groupStream, blocks: [...this.#deliveries.values()] }
  }

  /**
   * Returns the table, the records and the conditions of a transaction with conditions; undefined if it has none. Such
   * a transaction is sent to the table's master as one frame. A coordinator can't check conditions: a decided
   * transaction must not fail, so the coordinator would need locks on keys, which would block other writers.
   *
   * @throws {InvalidArgumentError} unless one master can check and write the whole transaction
   * @internal
   */
  conditional (): { table: Partition, records: Uint8Array[], conditions: KeyCondition[] } | undefined {
    if (this.#conditions.length === 0) {
      return undefined
    }
    const { first: table } = this.#appended[0]!.stream
    const obstacle = this.#obstacleToConditions(table)
    if (obstacle != null) {
      throw new InvalidArgumentError(
        `transaction: ifHeight and ifAbsent only work within one table with one partition, and this transaction ${obstacle}`
      )
    }

    return { table, records: this.#appended.map(appended => dataFor(appended, table.id)), conditions: this.#conditions }
  }

  /** Returns why this transaction can't have conditions, as the end of a sentence; undefined if it can have them. */
  #obstacleToConditions (table: Partition): string | undefined {
    if (this.#deliveries.size > 0) {
      return 'acknowledges records. To change a key exactly once for each record, call table.update(key, change, { id: record.token }) instead of the transaction'
    }
    if (this.#appended.some(({ stream }) => partitionCountOf(stream.first.settings) > 1)) {
      return 'writes to a stream with several. Keep the keys that change together in a table with one partition'
    }
    if (this.#appended.some(({ stream }) => stream.first.id !== table.id)) {
      return 'writes to several streams. Write to the table alone, and derive the other records from it with a pipeline'
    }

    return undefined
  }

  /** Tells the group's members that the transaction has acknowledged their blocks. @internal */
  settle (): void {
    const deliveries = [...this.#deliveries.keys()]
    for (const holder of new Set(deliveries.map(({ holder }) => holder))) {
      holder.settle(deliveries.filter(delivery => delivery.holder === holder), 'done').catch(() => {
        // A failure does no harm, because the commit has already acknowledged the blocks in the group.
      })
    }
  }

  /** Makes the handles of a stream learn of the partitions that were added to it. @internal */
  async refresh ({ stream: id, partitions }: PartitionsChangedError, signal: AbortSignal): Promise<void> {
    const handles = [...new Set(this.#appended.map(({ stream }) => stream))].filter(({ all }) =>
      all.some(each => each.id === id)
    )
    await Promise.all(handles.map(async stream => await stream.refresh(signal, partitions)))
  }

  /**
   * Groups the records by the partitions that they go to. After partitions were added to a stream, this first waits
   * until its older partitions have sealed a segment with the new partition count, so that no record overtakes an
   * earlier record with the same key.
   *
   * @param random - a number from 0 to below 1, which chooses the partition of records without a key
   * @internal
   */
  async route (random: number, signal: AbortSignal): Promise<TargetRecords[]> {
    const unsealed = (): Partitions | undefined =>
      this.#appended.find(({ stream, partition }) => partition == null && !stream.isSealed(stream.count))?.stream
    for (let stream = unsealed(); stream != null; stream = unsealed()) {
      await stream.sealed(stream.count, stream.context.options.deadlineMs, signal)
    }
    const targets = new Map<StreamId, { stream: StreamId, records: Uint8Array[], partitions: number }>()
    for (const appended of this.#appended) {
      const { stream, data, partition } = appended
      const { all, first, isFixed } = stream
      const ofKey = first.settings.content === 'records' ? partitionOfRecord(data, all.length) : undefined
      const { id } = all[partition ?? ofKey ?? Math.floor(random * all.length)]!
      const target = targets.get(id) ?? { stream: id, records: [], partitions: 0 }
      targets.set(id, target)
      target.records.push(dataFor(appended, id))
      if (partition == null && !isFixed) {
        target.partitions = Math.min(target.partitions || Infinity, all.length) // two handles may know different counts
      }
    }
    if (targets.size > TRANSACTION_TARGETS_MAX) {
      throw new InvalidArgumentError(`transaction: it writes to more than ${TRANSACTION_TARGETS_MAX} partitions`)
    }

    return [...targets.values()]
  }

  #checkOpen (method: string): void {
    if (this.#hasEnded) {
      throw new InvalidArgumentError(`tx.${method}: the transaction's function has ended. Await all its work in it`)
    }
  }
}
