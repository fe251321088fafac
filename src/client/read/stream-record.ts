import {
  authorOf,
  BlockKind,
  decodeDescriptor,
  erasedRanges,
  FrameBlock,
  hashToId,
  valueOfRecord
} from '../../chain/index.js'
import {
  appendableRecordOf,
  jsonOfValue,
  textOfHeaders,
  textOfKey,
  textOfPart
} from '../../chain/records/block-text.js'
import { recordFieldsOf, recordJsonOf, recordLineOf } from '../../chain/records/record-json.js'
import { applySchema } from '../schema.js'
import { BlockGenerator } from './block-generator.js'
import type {
  Block,
  BlockCursor,
  BlockPlace,
  Codec,
  Descriptor,
  Frame,
  Height,
  SegmentId,
  Settings,
  Shard,
  StreamId,
  RecordParts,
  Timestamp
} from '../../chain/index.js'
import type { RecordJson, RecordOrigin } from '../../chain/records/record-json.js'
import type { Schema } from '../schema.js'

/** A record as a plain object that owns its memory: it can be kept, spread, and posted to a worker thread. */
export interface PlainRecord {
  readonly token: string
  readonly height: Height
  /** microseconds since 1970, by the master's clock */
  readonly timestamp: Timestamp
  /** the bytes that were appended as the value, which are a part of `data`; undefined for a tombstone */
  readonly value: Uint8Array | undefined
  /** in a stream of records, the encoded record: see `decodeRecord` */
  readonly data: Uint8Array
}

/**
 * A verified record. `data`, `hash`, `prevHash` and `producer` alias the memory of the batch that they arrived in, so
 * don't modify them. That memory stays allocated as long as the record is referenced, so use `toObject` for a record
 * that you keep for a long time or post to another thread. Hashes and the token are computed on first use.
 *
 * `V` is the type that `json()` returns. It includes null wherever the record may be a tombstone.
 */
export class StreamRecord<V = unknown> extends FrameBlock {
  readonly segment: SegmentId
  /** true if the record's data was erased. `data` is then empty */
  readonly isErased: boolean
  readonly #descriptorBytes: Uint8Array | undefined
  #schema: Schema | undefined

  /**
   * @param descriptorBytes - the segment's descriptor, which tells whether the stream contains records
   * @internal
   */
  constructor (segment: SegmentId, cursor: BlockPlace, descriptorBytes: Uint8Array | undefined) {
    super(cursor)
    this.segment = segment
    this.isErased = cursor.isErased
    this.#descriptorBytes = descriptorBytes
  }

  /** Wraps a data block that is outside its frame, such as a record that has survived a compaction. @internal */
  static of (
    block: Block & { readonly segment: SegmentId, readonly codec?: Codec | undefined },
    descriptorBytes: Uint8Array | undefined,
    segment = block.segment
  ): StreamRecord {
    const { height, sequence, data } = block
    const place = { height, sequence, data, index: 0, isErased: false, frame: new SingleBlock(block, block.codec) }

    return new StreamRecord(segment, place, descriptorBytes)
  }

  /** Returns a copy that doesn't keep the memory of other blocks allocated. @internal */
  detached (): StreamRecord<V> {
    const { segment, kind, height, timestamp, sequence } = this
    const [data, producer, prevHash, hash] = [this.data, this.producer, this.prevHash, this.hash].map(bytes =>
      new Uint8Array(bytes)
    ) as [Uint8Array, Uint8Array, Uint8Array, Uint8Array]

    return StreamRecord.of(
      { segment, kind, height, timestamp, sequence, data, producer, prevHash, hash },
      this.#descriptorBytes
    ).withSchema(this.#schema)
  }

  /** Sets the schema that `json` applies, and returns this block. @internal */
  withSchema<W> (schema: Schema | undefined): StreamRecord<W> {
    this.#schema = schema

    return this as StreamRecord as StreamRecord<W>
  }

  /** when the record was written, by the master's clock */
  get date (): Date {
    return new Date(this.timestamp / 1000)
  }

  /** the record's token, computed on first use */
  get token (): string {
    return `${this.segment}.${hashToId(this.hash)}`
  }

  /**
   * The peer id of the key that has signed this record for its partition; undefined without a valid signature. Reading
   * this property verifies the signature. A copy of a record has the same author: the option `authors` skips it.
   */
  get author (): string | undefined {
    const descriptor = descriptorOf(this.#descriptorBytes)

    // The first segment's descriptor names no stream, because that segment has the id of its partition.
    return descriptor?.settings.content === 'records'
      ? authorOf(this.data, descriptor.streamId ?? this.segment as StreamId)
      : undefined
  }

  /** the partition that the record is in; 0 in a stream with one partition */
  get partition (): number {
    return settingsOf(this.#descriptorBytes)?.partition ?? 0
  }

  /**
   * the number of partitions that the block's stream had when the block was written
   * @internal
   */
  get partitions (): number {
    return settingsOf(this.#descriptorBytes)?.partitions ?? 1
  }

  /**
   * Returns the bytes that were appended as the record's value, which are empty for a tombstone. They share memory with
   * `data`, which in a stream of records has the key and the headers too.
   */
  bytes (): Uint8Array {
    return this.valueBytes ?? new Uint8Array()
  }

  /**
   * Returns the data as text. In a stream of records, it returns the record's value, which is empty for a tombstone.
   *
   * @throws {InvalidArgumentError} if the data isn't UTF-8
   */
  text (): string {
    return textOfPart(this.valueBytes, this.height)
  }

  /**
   * Parses the data as JSON. In a stream of records, it parses the value, and returns null for a tombstone. A typed
   * stream checks the value with its schema, and returns the schema's result. Integers beyond 2^53 are rounded, as by
   * `JSON.parse`: parse `text()` yourself if the data has such integers.
   *
   * @throws {InvalidArgumentError} if it isn't JSON; {@link SchemaError} if it doesn't match the schema
   */
  json (): V
  /** Like `json()`, with a type that isn't checked. The result is null for a tombstone. */
  json<T> (): T | null
  json (): unknown {
    const bytes = this.valueBytes
    const value = jsonOfValue(bytes, this.height)

    return bytes == null || this.#schema == null ? value : applySchema(this.#schema, value, this.height)
  }

  /**
   * Returns the record's key as text; undefined if the record has no key.
   *
   * @throws {InvalidArgumentError} if the key isn't UTF-8. `record()` returns its bytes
   */
  key (): string | undefined {
    return textOfKey(isOfRecords(this.#descriptorBytes) ? this.parts() : undefined, this.height)
  }

  /**
   * Returns the record's headers as text, by their names. If a name repeats, its last header counts. A header without a
   * value is empty, and bytes that aren't UTF-8 become U+FFFD. `record()` returns the exact headers.
   */
  headers (): Record<string, string | undefined> {
    return textOfHeaders(isOfRecords(this.#descriptorBytes) ? this.parts() : undefined)
  }

  /**
   * Decodes the key, headers and value of a record in a stream of records. They share memory with `data`.
   *
   * @throws {MalformedRecordError} in a stream of bytes
   */
  parts (): RecordParts {
    return appendableRecordOf(this.data)
  }

  /**
   * Returns a plain copy. Spreading a record or posting it to a worker loses its token and time, and a worker would get
   * the whole message that the record arrived in.
   */
  toObject (): PlainRecord {
    const data = Uint8Array.from(this.data)
    const value = !this.isErased && isOfRecords(this.#descriptorBytes) ? valueOfRecord(data) : data

    return { token: this.token, height: this.height, timestamp: this.timestamp, value, data }
  }

  /** Returns the form that `JSON.stringify` and `console.log` show. It leaves out `author`, which is slow to verify. */
  toJSON (): RecordJson {
    return this.isErased
      ? { ...recordFieldsOf(this.#origin(), { headers: [] }), erased: true }
      : recordJsonOf(this.#origin(), this.#anyParts())
  }

  /** Returns the record as the command line prints it: a line of JSON, with its author and further fields. @internal */
  toLine (more: object = {}): string {
    return `${recordLineOf({ ...this.#origin(), author: this.author }, this.#anyParts(), more)}\n`
  }

  #origin (): RecordOrigin {
    const { height, token, timestamp } = this

    return { partition: this.partitions > 1 ? this.partition : undefined, height, token, timestamp }
  }

  /** In a stream of bytes, the data is the value. */
  #anyParts (): RecordParts {
    return isOfRecords(this.#descriptorBytes) ? this.parts() : { headers: [], value: this.data }
  }

  [Symbol.for('nodejs.util.inspect.custom')] (): RecordJson {
    return this.toJSON()
  }

  /** the value that the producer wrote; undefined for a tombstone @internal */
  get valueBytes (): Uint8Array | undefined {
    return isOfRecords(this.#descriptorBytes) ? valueOfRecord(this.data) : this.data
  }
}

/** Provides the properties that a block normally reads from its frame, for a block that has no frame. */
class SingleBlock {
  readonly #block: Block

  constructor (block: Block, readonly codec: Codec | undefined) {
    this.#block = block
  }

  get kind (): BlockKind {
    return this.#block.kind
  }

  get timestamp (): Timestamp {
    return this.#block.timestamp
  }

  get producer (): Uint8Array {
    return this.#block.producer
  }

  hashBefore (): Uint8Array {
    return this.#block.prevHash
  }

  hashOf (): Uint8Array {
    return this.#block.hash
  }
}

/** caches each decoded descriptor, because all blocks of a batch share one descriptor */
const decoded = new WeakMap<Uint8Array, Descriptor>()

export function settingsOf (descriptorBytes: Uint8Array | undefined): Settings | undefined {
  return descriptorOf(descriptorBytes)?.settings
}

function descriptorOf (descriptorBytes: Uint8Array | undefined): Descriptor | undefined {
  if (descriptorBytes == null) {
    return undefined
  }
  let descriptor = decoded.get(descriptorBytes)
  if (descriptor == null) {
    descriptor = decodeDescriptor(descriptorBytes)
    decoded.set(descriptorBytes, descriptor)
  }

  return descriptor
}

function isOfRecords (descriptorBytes: Uint8Array | undefined): boolean {
  return settingsOf(descriptorBytes)?.content === 'records'
}

/** Verified batches of one segment, and the range of heights in them that the reader has requested. */
export class VerifiedBatch<V = unknown> {
  readonly segment: SegmentId
  /** the segment's number in the stream */
  readonly number: number
  /** the segment's descriptor, as it was committed */
  readonly descriptorBytes?: Uint8Array
  /** the segment's shards, as listed in its descriptor @internal */
  readonly shards: readonly Shard[]
  /** @internal */
  readonly frames: readonly Frame[]
  /** the requested heights: `[from, to)` */
  readonly from: Height
  readonly to: Height
  /** the height below which the segment is committed, as the sending node has reported it */
  readonly commitEnd: Height
  /** peer id of the node that sent the batches */
  readonly node: string
  /**
   * number of copies that vouch for the batches, at least a majority; 0 if the client has trusted the sending node
   * alone
   */
  readonly confirmedBy: number
  /** whether the batch counts and yields records whose data was erased @default false */
  readonly withErased?: boolean
  /** the schema of a typed stream @internal */
  readonly schema?: Schema | undefined

  /** @internal */
  constructor (
    fields: Pick<
      VerifiedBatch,
      | 'segment'
      | 'number'
      | 'schema'
      | 'descriptorBytes'
      | 'shards'
      | 'frames'
      | 'from'
      | 'to'
      | 'commitEnd'
      | 'node'
      | 'confirmedBy'
      | 'withErased'
    >
  ) {
    this.segment = fields.segment
    this.number = fields.number
    this.descriptorBytes = fields.descriptorBytes
    this.shards = fields.shards
    this.frames = fields.frames
    this.from = fields.from
    this.to = fields.to
    this.commitEnd = fields.commitEnd
    this.node = fields.node
    this.confirmedBy = fields.confirmedBy
    this.withErased = fields.withErased
    this.schema = fields.schema
  }

  /** Returns a copy whose blocks apply a schema. @internal */
  withSchema (schema: Schema): VerifiedBatch {
    return new VerifiedBatch({ ...this, schema })
  }

  /** Returns the part of the batch from `height` on. `height` must not be above the batch's `to`. */
  after (height: Height): VerifiedBatch<V> {
    return height <= this.from
      ? this
      : new VerifiedBatch({ ...this, frames: this.frames.filter(({ end }) => end > height), from: height })
  }

  /** Returns the part of the batch with the heights `[from, to)`. @internal */
  between (from: Height, to: Height): VerifiedBatch {
    const frames = this.frames.filter(({ height, end }) => height < to && end > from)

    return new VerifiedBatch({ ...this, frames, from, to })
  }

  /** Returns the part of the batch with its first `count` records. */
  first (count: number): VerifiedBatch<V> {
    let left = count
    for (const [index, frame] of this.frames.entries()) {
      const blocks = dataBlocksIn(frame, this.from, this.to, this.withErased)
      if (blocks >= left) {
        const to = endOfCount(frame, this.from, left, this.withErased)
        return new VerifiedBatch({ ...this, frames: this.frames.slice(0, index + 1), to })
      }
      left -= blocks
    }

    return this
  }

  /** the partition that the batches are in; 0 in a stream with one partition */
  get partition (): number {
    return settingsOf(this.descriptorBytes)?.partition ?? 0
  }

  /** the number of records in the requested range. Erased records only count if `withErased` is set */
  get count (): number {
    let count = 0
    for (const frame of this.frames) {
      count += dataBlocksIn(frame, this.from, this.to, this.withErased)
    }

    return count
  }

  /** Yields the records of the requested range in order. Skips erased records, unless `withErased` is set. */
  records (): BatchRecords<V> {
    return new BatchRecords(this)
  }
}

/**
 * Iterates over the data blocks of a batch. It is a class with ordinary fields for speed: a generator takes twice as
 * long, and so do `#private` fields.
 */
export class BatchRecords<V = unknown> implements IterableIterator<StreamRecord<V>, undefined> {
  private readonly batch: VerifiedBatch
  private nextFrame = 0
  private cursor: BlockCursor | undefined

  constructor (batch: VerifiedBatch) {
    this.batch = batch
  }

  /** the height after the last block that was returned */
  get height (): Height {
    if (this.cursor != null) {
      return this.cursor.height + 1
    }

    return this.nextFrame === 0 ? this.batch.from : this.batch.to
  }

  next (): IteratorResult<StreamRecord<V>, undefined> {
    const { segment, descriptorBytes, from, to, withErased } = this.batch
    while (this.cursor != null || this.enterFrame()) {
      const cursor = this.cursor!
      if (!cursor.next() || cursor.height >= to) {
        this.cursor = undefined
      } else if (cursor.height >= from && (withErased === true || !cursor.isErased)) {
        return { done: false, value: new StreamRecord(segment, cursor, descriptorBytes).withSchema(this.batch.schema) }
      }
    }

    return { done: true, value: undefined }
  }

  [Symbol.iterator] (): this {
    return this
  }

  /** Moves to the next frame with requested blocks. Returns false if there is none. */
  private enterFrame (): boolean {
    const { frames, from, to, withErased } = this.batch
    while (this.nextFrame < frames.length) {
      const frame = frames[this.nextFrame++]!
      if (dataBlocksIn(frame, from, to, withErased) > 0) {
        this.cursor = frame.cursor()
        return true
      }
    }

    return false
  }
}

/** Counts a frame's data blocks in `[from, to)`, without erased ones unless `withErased` is set. */
export function dataBlocksIn (frame: Frame, from: Height, to: Height, withErased = false): number {
  const first = Math.max(frame.height, from)
  const end = Math.min(frame.end, to)
  const erased = withErased ? [] : erasedRanges(frame)

  return frame.kind === BlockKind.data
    ? Math.max(0, end - first) -
      erased.reduce((sum, range) => sum + Math.max(0, Math.min(range.to, end) - Math.max(range.from, first)), 0)
    : 0
}

/**
 * Returns the height after `count` data blocks of a frame, counted from the height `from`. The frame must have that
 * many blocks.
 */
export function endOfCount (frame: Frame, from: Height, count: number, withErased = false): Height {
  let to = Math.max(frame.height, from) + count
  if (withErased) {
    return to
  }
  for (const range of erasedRanges(frame)) {
    if (range.to > from && range.from < to) {
      to += range.to - Math.max(range.from, from)
    }
  }

  return to
}

/** Turns verified batches into records, as a pipe stage. @internal */
export function toBlocks<V> (
  source: AsyncIterable<{ records(): Iterator<StreamRecord<V>, undefined> }>
): AsyncGenerator<StreamRecord<V>, void, undefined> {
  return new BlockGenerator(source[Symbol.asyncIterator]())
}
