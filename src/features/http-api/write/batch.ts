/** Cuts the records of a request into batches of one frame each. With an id, each batch has an id of its own. */
import { encodeRecord, FRAME_BLOCKS_MAX, FRAME_HEADER_BYTES, frameBytesMax, ID_HEADER } from '../../../chain/index.js'
import { COUNT_HEADER, listCountOf } from '../../../chain/records/record-list.js'
import { bytesInFrame } from '../../../client/write/shared-frame.js'
import type { Settings, StreamRecord } from '../../../chain/index.js'

/** the most bytes that an id and a count add to a record, besides the id itself */
const ID_OVERHEAD_BYTES = 56
/** A frame's length is a multiple of this many bytes. */
const FRAME_ALIGNMENT = 8

/** All records of a request, each of which fits into a frame together with the id. */
export interface CheckedRecords {
  readonly records: readonly StreamRecord[]
  readonly blocks: readonly Uint8Array[]
  /** the value of `Idempotency-Key` */
  readonly id: string | undefined
  readonly settings: Settings
}

/** Records that are written together or not at all. */
export class Batch {
  readonly records: StreamRecord[]
  readonly blocks: Uint8Array[]
  readonly #all: CheckedRecords
  readonly #from: number
  readonly #number: number
  #next: Batch | undefined

  /**
   * @param from - the index of the batch's first record in the request
   * @param number - counts the request's batches from 1
   */
  constructor (all: CheckedRecords, from = 0, number = 1, count = countInFrame(all, from)) {
    this.#all = all
    this.#from = from
    this.#number = number
    this.records = all.records.slice(from, from + count)
    this.blocks = all.blocks.slice(from, from + count)
    if (all.id != null) {
      this.#addId(number === 1 ? all.id : `${all.id}/${number}`)
    }
  }

  /** Returns the request's next batch, if there is one. */
  next (): Batch | undefined {
    const from = this.#from + this.records.length
    if (from < this.#all.records.length) {
      this.#next ??= new Batch(this.#all, from, this.#number + 1)
    }

    return this.#next
  }

  /**
   * Returns this batch with as many records as an earlier attempt has given it. That attempt may have had another size
   * of frames, or other headers. Its batch is already written, so the result needn't fit into a frame.
   *
   * @param stored - the first record of the earlier attempt's batch
   */
  cutLike (stored: Uint8Array): Batch {
    const left = this.#all.records.length - this.#from
    const count = listCountOf(stored).inBatch
    const isOther = this.#all.id != null && count !== this.records.length && count <= left

    return isOther ? new Batch(this.#all, this.#from, this.#number, count) : this
  }

  #addId (id: string): void {
    const total = this.#all.records.length
    const first = this.records[0]!
    const headers = first.headers.filter(({ name }) => name !== COUNT_HEADER)
    if (total > 1) {
      const count = this.records.length === total ? `${total}` : `${total}/${this.records.length}`
      headers.push({ name: COUNT_HEADER, value: Buffer.from(count) })
    }
    headers.push({ name: ID_HEADER, value: Buffer.from(id) })
    this.records[0] = { ...first, headers }
    this.blocks[0] = encodeRecord(this.records[0])
  }
}

/** Returns the records in as few batches as possible. */
export function cutIntoBatches (all: CheckedRecords): Batch[] {
  const batches: Batch[] = []
  for (let batch = all.records.length > 0 ? new Batch(all) : undefined; batch != null; batch = batch.next()) {
    batches.push(batch)
  }

  return batches
}

/** Returns the most bytes that an `Idempotency-Key` adds to a record. */
export function idBytesOf (id: string | undefined): number {
  return id == null ? 0 : Buffer.byteLength(id) + ID_OVERHEAD_BYTES
}

/** Returns how many records from an index on fit into one frame. A large record has a frame of its own. */
function countInFrame ({ blocks, id, settings }: CheckedRecords, from: number): number {
  const frameBytes = frameBytesMax({ capacity: settings.segmentBytes, settings })
  const countMax = Math.min(blocks.length - from, FRAME_BLOCKS_MAX)
  let roomBytes = frameBytes - frameBytes % FRAME_ALIGNMENT - FRAME_HEADER_BYTES - idBytesOf(id)
  for (let count = 0; count < countMax; count++) {
    roomBytes -= bytesInFrame([blocks[from + count]!])
    if (roomBytes < 0) {
      return Math.max(1, count)
    }
  }

  return countMax
}
