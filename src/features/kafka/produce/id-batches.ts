/**
 * Writes batches whose records may have ids, and leaves out the repeats (`docs/reference/ids.md`).
 *
 * A record that is left out has used a sequence of its idempotent producer, but the partition doesn't store that
 * sequence. So this class checks the order of such a producer's batches itself, one batch after the other, and
 * remembers how far each producer has come. A new leader lacks that memory, and sees a gap. It then refuses the batch
 * once, like the batch of an unknown producer (see `producers.ts`).
 */
import { BusyError, NotMasterError, RepeatedIdsError, TooLargeError } from '../../../base/errors.js'
import { lruCache } from '../../../base/lru-cache.js'
import { Turns } from '../../../base/turns.js'
import { FrameBuilder, batchBytesMax, idLogName, idOfRecord } from '../../../chain/index.js'
import { REPEATED_IDS_MAX } from '../../../chain/pb/options.pb.js'
import { repeatsIn } from '../../../protocols/append/repeated-ids.js'
import { RecordError } from '../topics/topic-policy.js'
import { KAFKA } from '../wire/errors.js'
import { PRODUCERS_NOTED_MAX, RESUMED } from './producers.js'
import type { SegmentOwner } from '../../../actors/shard/segment-owner.js'
import type { Frame, Height, Sequence, StreamId } from '../../../chain/index.js'
import type { AppendRequest, HeldIds } from '../../../protocols/append/service.js'
import type { Lane } from '../../../protocols/wire/admission.js'
import type { GatewayRuntime } from '../runtime.js'
import type { Session } from '../session.js'
import type { Numbers } from './producers.js'

/** Kafka's offset for a record whose position is unknown */
const NO_OFFSET = -1

export type IdBatchesOptions = Pick<GatewayRuntime, 'catalog' | 'shards' | 'clock'> & {
  readonly services: Pick<GatewayRuntime['services'], 'append'>
}

export interface IdBatch {
  readonly frames: readonly Frame[]
  readonly hasIds: boolean
  readonly numbers: Numbers
  readonly session: Session
  /** what the appends of all frames share. `used` is that of the whole batch */
  readonly request: Omit<AppendRequest, 'frame' | 'follows'>
  /** writes the batch as in a partition without ids, and returns its offset */
  readonly writeWhole: () => Promise<Height>
}

interface BatchRecord {
  /** the place of the record in its batch */
  readonly index: number
  readonly data: Uint8Array
  /** the record's offset, or that of the first record with its id */
  height?: Height | undefined
}

export class IdBatches {
  readonly #options: IdBatchesOptions
  readonly #turns = new Turns<string>()
  /**
   * The last sequence that was acknowledged to each idempotent producer, in each partition. It only counts under the
   * name that the producer had then, because the partition doesn't recognize a batch that returns under another name.
   */
  readonly #passed = lruCache<string, { readonly name: string, readonly sequence: Sequence }>(PRODUCERS_NOTED_MAX)
  /** numbers the connections, because each is the only identity of a producer that isn't idempotent */
  readonly #connections = new WeakMap<Lane, number>()
  #connectionCount = 0
  /** the batches that have counted against their clients' quotas */
  readonly #counted = new WeakSet<IdBatch>()

  constructor (options: IdBatchesOptions) {
    this.#options = options
  }

  /** Returns true if a batch must be passed to `write`: it has ids, or it may follow a batch that had some. */
  takes (
    { stream, descriptor: { settings } }: SegmentOwner,
    numbers: Numbers,
    session: Session,
    hasIds: boolean
  ): boolean {
    const { catalog } = this.#options
    if (settings.content !== 'records') {
      return false
    }
    if (hasIds || (numbers.producer != null && catalog.byName(idLogName(settings.name)) != null)) {
      return true
    }

    return !this.#turns.isEmpty && this.#turns.has(this.#keyOf(stream, numbers, session))
  }

  /**
   * Writes a batch after its producer's earlier batches. Returns the offset of its first record, or -1 unless its
   * records have consecutive offsets.
   *
   * @throws {RecordError} if an id belongs to a record with other data
   */
  async write (batch: IdBatch): Promise<Height> {
    const key = this.#keyOf(batch.request.stream, batch.numbers, batch.session)
    const turn = this.#turns.take([key])
    try {
      await turn.ready
      return await this.#writeInTurn(batch, key)
    } finally {
      turn.end()
    }
  }

  #keyOf (stream: StreamId, { producer, name }: Numbers, { peer, lane }: Session): string {
    if (producer != null) {
      return `${stream} ${peer} ${name.replace(RESUMED, '')}`
    }
    const connection = this.#connections.get(lane) ?? this.#connectionCount++
    this.#connections.set(lane, connection)

    return `${stream} ${connection}`
  }

  async #writeInTurn (batch: IdBatch, key: string): Promise<Height> {
    const { frames, hasIds, numbers: { name, producer, sequence, recalled, isRetry } } = batch
    const owner = this.#ownerOf(batch)
    const written = producer == null ? 0 : (owner.lastBlockOf(producer) ?? recalled)?.sequence ?? 0
    if (!hasIds && sequence <= written + 1) {
      return await batch.writeWhole()
    }
    if (this.#passed.get(key)?.name !== name) {
      this.#passed.delete(key)
    }
    const passed = Math.max(written, this.#passed.get(key)?.sequence ?? 0)
    if (sequence > passed + 1 && isRetry !== true) {
      throw new BusyError('The partition may lack an earlier batch. Send the unacknowledged batches again, in order')
    }

    const records = frames.flatMap(frame => [...frame.data()]).map((data, index): BatchRecord => ({ index, data }))
    if (producer == null) {
      await this.#append(batch, records, undefined)
    } else {
      // An earlier attempt has dealt with the records up to the producer's last sequence. Those with ids are looked up.
      // The others are sent under their sequences again, which only waits until they are committed.
      const resent = records.slice(0, Math.max(0, written + 1 - sequence))
      await this.#append(batch, resent.filter(({ data }) => idOfRecord(data) != null), undefined)
      await this.#append(batch, resent.filter(({ data }) => idOfRecord(data) == null), written)
      await this.#append(batch, records.slice(resent.length), written)
      this.#passed.set(key, { name, sequence: Math.max(passed, sequence + records.length - 1) })
    }
    const first = records[0]?.height ?? NO_OFFSET

    return records.every(({ index, height }) => height === first + index) ? first : NO_OFFSET
  }

  /**
   * Appends the records whose ids are new, and notes the heights of all records where they are known.
   *
   * @param written - the producer's last sequence in the partition; undefined to append the records without sequences
   */
  async #append (batch: IdBatch, records: readonly BatchRecord[], written: Sequence | undefined): Promise<void> {
    let left = records
    let follows = written ?? 0
    let countMax = Infinity
    let held: HeldIds | undefined
    try {
      while (left.length > 0) {
        const frame = this.#frameOf(batch, left.slice(0, countMax), written != null)
        if (frame.count < left.length && batch.hasIds) {
          held ??= await this.#holdIds(batch, left)
        }
        try {
          const height = await this.#place(batch, frame, follows, held)
          for (const [index, record] of left.slice(0, frame.count).entries()) {
            record.height = height == null ? undefined : height + index
          }
          follows = Math.max(follows, frame.lastSequence)
          left = left.slice(frame.count)
        } catch (err) {
          if (!(err instanceof RepeatedIdsError)) {
            throw err
          }
          const others = withoutRepeats(left, err, this.#ownerOf(batch).descriptor.settings.partition ?? 0)
          if (left.length - others.length === REPEATED_IDS_MAX) {
            countMax = REPEATED_IDS_MAX // Otherwise the whole rest would be searched again for each further refusal.
          }
          left = others
        }
      }
    } finally {
      held?.end()
    }
  }

  /** Checks and holds the ids of records that need several frames, so that no later frame can fail the batch. */
  async #holdIds ({ request }: IdBatch, records: readonly BatchRecord[]): Promise<HeldIds | undefined> {
    const held = await this.#options.services.append.holdIds(request, records.map(({ data }) => data))
    if (held?.conflict != null) {
      held.end()
      throw conflictOf(records[held.conflict]!)
    }

    return held
  }

  /** Appends a frame, and returns its height; undefined if its sequences were already written. */
  async #place (batch: IdBatch, frame: Frame, follows: Sequence, heldIds?: HeldIds): Promise<Height | undefined> {
    const used = this.#counted.has(batch) ? { bytes: 0, blocks: 0 } : batch.request.used
    this.#counted.add(batch)
    const request = { ...batch.request, frame, follows, used, heldIds }
    const stored = await this.#options.services.append.place(request, batch.session.peer)
    if (frame.sequence !== 0 && frame.lastSequence <= follows) {
      return undefined
    }
    if (stored.sequence !== frame.sequence || stored.lastSequence !== frame.lastSequence) {
      throw new BusyError('Another leader has written a part of the batch meanwhile. Send the batch again')
    }

    return stored.height
  }

  /** Returns a frame with as many of the first records as fit. */
  #frameOf (batch: IdBatch, records: readonly BatchRecord[], isNumbered: boolean): Frame {
    const { frames, numbers: { producer, sequence } } = batch
    const { descriptor } = this.#ownerOf(batch)
    const bytesMax = batchBytesMax(descriptor)
    const builder = new FrameBuilder({
      ...isNumbered ? { producer, sequences: true } : {},
      bytesMax,
      largeBytesMax: descriptor.settings.recordBytesMax,
      clock: this.#options.clock
    })
    for (const { index, data } of records) {
      if (!builder.add(data, sequence + index)) {
        break
      }
    }
    if (builder.count === 0) {
      throw new TooLargeError('A record with its sequence', bytesMax + 1, bytesMax)
    }
    const frame = builder.finish()
    frame.codec = frames[0]!.codec

    return frame
  }

  #ownerOf ({ request: { stream } }: IdBatch): SegmentOwner {
    const owner = this.#options.shards.tail(stream)
    if (owner?.role !== 'master') {
      throw new NotMasterError(stream, owner?.master)
    }

    return owner
  }
}

function conflictOf ({ index }: BatchRecord): RecordError {
  const problem =
    'has the id of an earlier record with another key, value or indexed header. Give each record an id of its own'

  return new RecordError(KAFKA.invalidRecord, index, problem)
}

/** Notes the heights of the repeats that an error names, and returns the other records. @throws {RecordError} */
function withoutRepeats (records: readonly BatchRecord[], err: RepeatedIdsError, partition: number): BatchRecord[] {
  const repeats = repeatsIn(err, records.length)
  for (const { index, differs, first } of repeats.values()) {
    const record = records[index]!
    if (differs) {
      throw conflictOf(record)
    }
    record.height = first?.partition === partition ? first.height : undefined
  }

  return records.filter((_, index) => !repeats.has(index))
}
