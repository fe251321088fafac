import { appendableRecordOf, jsonOfValue, textOfHeaders, textOfKey, textOfPart } from '../records/block-text.js'
import { recordJsonOf } from '../records/record-json.js'
import { authorOf } from '../records/record-signature.js'
import type { Height, Timestamp } from '../numbers.js'
import type { ChainedBlock } from './proof-blocks.js'
import type { RecordJson } from '../records/record-json.js'
import type { RecordParts } from '../records/records.js'
import type { StreamId } from '../ids.js'

/** A record of a verified proof. It is read like a record from a stream. `data` aliases the proof's memory. */
export class VerifiedRecord implements ChainedBlock {
  /** `<segment>.<hash>` */
  readonly token: string
  readonly height: Height
  /** microseconds since 1970, by the master's clock */
  readonly timestamp: Timestamp
  /** id of the producer */
  readonly producer: Uint8Array
  readonly data: Uint8Array
  readonly #isRecord: boolean
  readonly #partition: StreamId

  /** @internal */
  constructor (block: ChainedBlock, isRecord: boolean, partition: StreamId) {
    this.token = block.token
    this.height = block.height
    this.timestamp = block.timestamp
    this.producer = block.producer
    this.data = block.data
    this.#isRecord = isRecord
    this.#partition = partition
  }

  /** the peer id of the key that has signed this record for its partition; undefined without a valid signature */
  get author (): string | undefined {
    return this.#isRecord ? authorOf(this.data, this.#partition) : undefined
  }

  /** when the record was written, by the master's clock */
  get date (): Date {
    return new Date(this.timestamp / 1000)
  }

  /** Returns the data, or a record's value, which is empty for a tombstone. */
  bytes (): Uint8Array {
    return this.#value() ?? new Uint8Array()
  }

  /** Returns the data, or a record's value, as text. @throws {InvalidArgumentError} if it isn't UTF-8 */
  text (): string {
    return textOfPart(this.#value(), this.height)
  }

  /** Parses the data, or a record's value; null for a tombstone. @throws {InvalidArgumentError} if it isn't JSON */
  json<T = unknown> (): T | null {
    return jsonOfValue(this.#value(), this.height) as T | null
  }

  /** Returns the record's key as text, if it has a key. @throws {InvalidArgumentError} if the key isn't UTF-8 */
  key (): string | undefined {
    return textOfKey(this.#isRecord ? this.parts() : undefined, this.height)
  }

  /** Returns the last value of each of the record's headers as text, by the header's name. */
  headers (): Record<string, string | undefined> {
    return textOfHeaders(this.#isRecord ? this.parts() : undefined)
  }

  /** Returns the record's key, headers and value as bytes. @throws {MalformedRecordError} in a stream of bytes */
  parts (): RecordParts {
    return appendableRecordOf(this.data)
  }

  /** Returns the form that `JSON.stringify` shows, with the author if the record has a valid signature. */
  toJSON (): RecordJson {
    return recordJsonOf(this, this.#isRecord ? this.parts() : { headers: [], value: this.data })
  }

  #value (): Uint8Array | undefined {
    return this.#isRecord ? this.parts().value : this.data
  }
}
