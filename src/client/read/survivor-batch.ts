import { settingsOf, StreamRecord } from './stream-record.js'
import type { Frame, Height, SegmentId, Survivor } from '../../chain/index.js'
import type { VerifiedBatch } from './stream-record.js'
import type { Schema } from '../schema.js'

/** A batch of a stream that may be compacted. */
export type ReadBatch<V = unknown> = VerifiedBatch<V> | SurvivorBatch<V>

/** Where a batch of compacted records was read from. */
export interface SurvivorOrigin extends Pick<VerifiedBatch, 'descriptorBytes' | 'node' | 'confirmedBy' | 'schema'> {
  /** the height below which the stream is compacted */
  readonly horizon: Height
}

/**
 * The verified records that have survived a compaction, from one original segment and in one range of heights. The
 * range has no other records, and the batch may be empty.
 */
export class SurvivorBatch<V = unknown> {
  readonly #origin: SurvivorOrigin
  #frames: readonly Frame[] | undefined

  /** @param from - the batch covers the heights `[from, to)` */
  constructor (
    origin: SurvivorOrigin,
    readonly segment: SegmentId,
    readonly survivors: readonly Survivor[],
    readonly from: Height,
    readonly to: Height
  ) {
    this.#origin = origin
  }

  /** the height below which the stream is compacted */
  get horizon (): Height {
    return this.#origin.horizon
  }

  /** the stream is committed at least up to this height */
  get commitEnd (): Height {
    return this.#origin.horizon
  }

  /** the encoded descriptor of the segment that names the compaction which these records have survived */
  get descriptorBytes (): Uint8Array | undefined {
    return this.#origin.descriptorBytes
  }

  /** peer id of the node that sent the records */
  get node (): string {
    return this.#origin.node
  }

  get confirmedBy (): number {
    return this.#origin.confirmedBy
  }

  get partition (): number {
    return settingsOf(this.descriptorBytes)?.partition ?? 0
  }

  get count (): number {
    return this.survivors.length
  }

  /**
   * a frame for each survivor. They don't form a chain, and building them is several times slower than `records()`
   * @internal
   */
  get frames (): readonly Frame[] {
    return this.#frames ??= this.survivors.map(survivor => survivor.toFrame())
  }

  /** Returns the part of the batch with its first `count` records, at least one. */
  first (count: number): SurvivorBatch<V> {
    const { segment, survivors, from } = this

    return count > survivors.length
      ? this
      : new SurvivorBatch(this.#origin, segment, survivors.slice(0, count), from, survivors[count - 1]!.height + 1)
  }

  /** Returns a copy whose blocks apply a schema. @internal */
  withSchema (schema: Schema): SurvivorBatch {
    return new SurvivorBatch({ ...this.#origin, schema }, this.segment, this.survivors, this.from, this.to)
  }

  /** Returns the part of the batch with the heights `[from, to)`. @internal */
  between (from: Height, to: Height): SurvivorBatch {
    const survivors = this.survivors.filter(({ height }) => height >= from && height < to)

    return new SurvivorBatch(this.#origin, this.segment, survivors, from, to)
  }

  /** Yields the records in order. */
  records (): SurvivorRecords<V> {
    return new SurvivorRecords(this, this.#origin.schema)
  }
}

/** The blocks of a batch of survivors. */
export class SurvivorRecords<V = unknown> implements IterableIterator<StreamRecord<V>, undefined> {
  /** the height after the last block that was returned */
  height: Height
  private readonly batch: SurvivorBatch
  private readonly descriptorBytes: Uint8Array | undefined
  private index = 0

  constructor (batch: SurvivorBatch, private readonly schema: Schema | undefined) {
    this.batch = batch
    this.height = batch.from
    this.descriptorBytes = batch.descriptorBytes
  }

  next (): IteratorResult<StreamRecord<V>, undefined> {
    const survivor = this.batch.survivors[this.index++]
    if (survivor == null) {
      this.height = this.batch.to
      return { done: true, value: undefined }
    }
    this.height = survivor.height + 1

    return {
      done: false,
      value: StreamRecord.of(survivor, this.descriptorBytes, this.batch.segment).withSchema(this.schema)
    }
  }

  [Symbol.iterator] (): this {
    return this
  }
}
