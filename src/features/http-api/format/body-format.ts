/** Turns records into the bodies of responses, and into server-sent events. */
import { isAscii, isUtf8 } from 'node:buffer'
import { isJson } from '../../../base/json/json-scanner.js'
import { concat } from '../../../chain/index.js'
import { isTextType, JSON_TYPE } from '../../../chain/records/media-type.js'
import { hasOnlyState } from '../keys/key-state.js'
import { bufferOf, encodeEnvelope } from './envelope.js'
import { dataLinesOf } from './event-data.js'
import type { Settings } from '../../../chain/index.js'
import type { StreamRecord } from '../../../client/read/stream-record.js'

const NOTHING = Buffer.alloc(0)
const NULL = Buffer.from('null')
const EVENT_LINE = Buffer.from('event: data\n')
const JSON_PUNCTUATION = { opening: Buffer.from('['), separator: Buffer.from(','), closing: Buffer.from(']') }
const NO_PUNCTUATION = { opening: NOTHING, separator: NOTHING, closing: NOTHING }

/** Returns the media type of a request's bodies. Envelopes are JSON, whatever their values are. */
export function mediaTypeOf ({ mediaType = JSON_TYPE }: Pick<Settings, 'mediaType'>, hasEnvelopes: boolean): string {
  return hasEnvelopes ? JSON_TYPE : mediaType
}

export class BodyFormat {
  readonly mediaType: string
  /** what a body has before its first record, between two records, and after its last record */
  readonly punctuation: typeof JSON_PUNCTUATION
  /** true if events can't have the values as text */
  readonly needsBase64: boolean
  readonly hasEnvelopes: boolean
  readonly #settings: Settings

  constructor (settings: Settings, hasEnvelopes: boolean) {
    this.mediaType = mediaTypeOf(settings, hasEnvelopes)
    this.punctuation = this.mediaType === JSON_TYPE ? JSON_PUNCTUATION : NO_PUNCTUATION
    this.needsBase64 = this.mediaType !== JSON_TYPE && !isTextType(this.mediaType)
    this.hasEnvelopes = hasEnvelopes
    this.#settings = settings
  }

  /**
   * Returns the `Content-Type` of a body. Clients take text without a charset for Latin-1, so UTF-8 is named. Text in
   * ASCII needs no charset, and the protocol's suite expects the bare type for it.
   *
   * @param isWhole - false if further parts will follow
   */
  contentTypeOf (parts: readonly Uint8Array[], isWhole: boolean): string {
    if (!isTextType(this.mediaType) || (isWhole && parts.every(part => isAscii(part)))) {
      return this.mediaType
    }

    // The library and Kafka's clients can write any bytes.
    return parts.every(part => isUtf8(part)) ? `${this.mediaType}; charset=utf-8` : this.mediaType
  }

  /** Returns records with the separators between them, but without the body's opening and closing. */
  encode (blocks: readonly StreamRecord[]): Uint8Array {
    const parts: Uint8Array[] = []
    const hidesStates = !this.hasEnvelopes && this.#settings.keyIndex === true
    const shown = hidesStates ? blocks.filter(block => !hasOnlyState(block)) : blocks
    for (const block of shown) {
      if (parts.length > 0) {
        parts.push(this.punctuation.separator)
      }
      this.#add(parts, block)
    }

    return concat(parts)
  }

  /** Returns a whole body with some results of `encode`. */
  bodyOf (encoded: readonly Uint8Array[]): Buffer {
    const { opening, separator, closing } = this.punctuation
    const parts = encoded.filter(({ length }) => length > 0).flatMap(part => [separator, part])

    return bufferOf(concat([opening, ...parts.slice(1), closing]))
  }

  /** Returns the lines of an event with these records, without its id and the empty line that ends it. */
  encodeEvent (blocks: readonly StreamRecord[]): Uint8Array {
    const body = this.bodyOf([this.encode(blocks)])

    return concat([EVENT_LINE, dataLinesOf(this.needsBase64 ? Buffer.from(body.toString('base64')) : body)])
  }

  #add (parts: Uint8Array[], block: StreamRecord): void {
    if (!this.hasEnvelopes) {
      const value = block.valueBytes
      if (this.mediaType !== JSON_TYPE) {
        parts.push(value ?? NOTHING)
        return
      }
      // Any other value, such as `1,2` or `1]`, would change the array around it.
      if (value == null || isJson(value)) {
        parts.push(value ?? NULL)
        return
      }
    }
    parts.push(...encodeEnvelope(block, this.#settings))
  }
}
