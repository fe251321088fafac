/** Sends single requests to a gateway. It uses our own codec, with requests and responses exchanged. */
import { once } from 'node:events'
import { connect } from 'node:net'
import crc32c from 'crc-32/crc32c.js'
import { systemClock } from '../../../src/base/clock.js'
import { encodeRecord, FrameBuilder } from '../../../src/chain/index.js'
import { APIS } from '../../../src/features/kafka/wire/apis.js'
import { toBatches } from '../../../src/features/kafka/wire/batch.js'
import { decodeRequest, encodeResponse } from '../../../src/features/kafka/wire/codec.js'
import type { Frame } from '../../../src/chain/index.js'
import type { Socket } from 'node:net'
import type { ApiName, ResponseOf } from '../../../src/features/kafka/wire/apis.js'
import type { BatchProducer } from '../../../src/features/kafka/wire/batch.js'
import type { Api } from '../../../src/features/kafka/wire/schema.js'

/** the header of a request without a client id */
const HEADER = Buffer.from('0000000000000001ffff', 'hex')

/** Returns a record batch with these values, their times in ms, and their keys. */
export function batchOf (
  values: readonly string[],
  producer?: BatchProducer & { readonly isTransactional?: boolean },
  times: readonly number[] = [],
  keys: readonly string[] = []
): Buffer {
  const builder = new FrameBuilder({ largeBytesMax: Infinity })
  const nowMs = Math.floor(systemClock.nowMicros() / 1000)
  values.forEach((value, index) => {
    const key = keys[index] == null ? undefined : Buffer.from(keys[index])
    builder.add(encodeRecord({ key, headers: [], value: Buffer.from(value), time: times[index] ?? nowMs }))
  })

  return batchOfFrame(builder.finish(), producer)
}

/** Returns a batch with the records of a frame. */
export function batchOfFrame (frame: Frame, producer?: BatchProducer & { readonly isTransactional?: boolean }): Buffer {
  const batch = Buffer.from(toBatches(frame, 'records'))
  if (producer != null) {
    batch.writeInt16BE(producer.isTransactional === true ? 0x10 : 0, 21)
    batch.writeBigInt64BE(BigInt(producer.id), 43)
    batch.writeInt16BE(producer.epoch, 51)
    batch.writeInt32BE(producer.sequence, 53)
    batch.writeInt32BE(crc32c.buf(batch.subarray(21)), 17)
  }

  return batch
}

/** Returns the records in the uncompressed batches of a Fetch response, and the offset at which to continue. */
export function recordsOf (
  batches: unknown
): { readonly records: Array<{ offset: number, key: string | undefined, value: string }>, readonly next: number } {
  const bytes = Buffer.concat([batches ?? []].flat() as Uint8Array[])
  const records = []
  let [at, next] = [0, 0]
  const varint = (): number => {
    let zigzag = 0
    for (let factor = 1, byte = 0x80; byte >= 0x80; factor *= 0x80) {
      byte = bytes[at++]!
      zigzag += (byte & 0x7f) * factor
    }
    return zigzag % 2 === 0 ? zigzag / 2 : -(zigzag + 1) / 2
  }
  const text = (length = varint()): string | undefined =>
    length < 0 ? undefined : bytes.toString('utf8', at, at += length)

  for (let start = 0; start < bytes.length; start += 12 + bytes.readInt32BE(start + 8)) {
    const baseOffset = Number(bytes.readBigInt64BE(start))
    const isControl = (bytes.readInt16BE(start + 21) & 0x20) !== 0
    next = baseOffset + bytes.readInt32BE(start + 23) + 1
    at = start + 61
    for (let left = isControl ? 0 : bytes.readInt32BE(start + 57); left > 0; left--) {
      const end = varint() + at++
      varint() // the time
      records.push({ offset: baseOffset + varint(), key: text(), value: text() ?? '' })
      at = end
    }
  }

  return { records, next }
}

function apiOf (name: ApiName): Api {
  return [...APIS.values()].find(api => api.name === name)!
}

function exchanged (api: Api): Api {
  return { ...api, request: api.response, response: api.request }
}

/** Returns the tags that a request's header has, but a response's header lacks. Only ApiVersions differs like this. */
function missingTags (name: ApiName, version: number): Buffer {
  return Buffer.alloc(name === 'ApiVersions' && version >= 3 ? 1 : 0)
}

/** Returns a request with its length. */
export function encodeRequest (name: ApiName, version: number, request: object): Buffer {
  const api = apiOf(name)
  const body = Buffer.concat(encodeResponse(exchanged(api), version, 0, request).parts).subarray(8)
  const bytes = Buffer.concat([Buffer.alloc(4), HEADER, missingTags(name, version), body])
  bytes.writeInt32BE(bytes.length - 4)
  bytes.writeInt16BE(api.key, 4)
  bytes.writeInt16BE(version, 6)

  return bytes
}

/**
 * Encodes a request, and decodes its response.
 *
 * @param send - gets the request with its length, and returns the response after its length and correlation id
 */
export async function exchange<Name extends ApiName> (
  name: Name,
  version: number,
  request: object,
  send: (request: Buffer, api: Api) => Promise<Buffer>
): Promise<ResponseOf<Name>> {
  const api = apiOf(name)
  const response = await send(encodeRequest(name, version, request), api)

  return decodeAnswer(name, version, response)
}

function decodeAnswer<Name extends ApiName> (name: Name, version: number, response: Buffer): ResponseOf<Name> {
  return decodeRequest(
    exchanged(apiOf(name)),
    version,
    Buffer.concat([HEADER, missingTags(name, version), response])
  ) as ResponseOf<Name>
}

/** Puts a client id into a request without its length. */
function withClientId (request: Buffer, clientId: string | undefined): Buffer {
  if (clientId == null) {
    return request
  }
  const header = Buffer.from(request.subarray(0, HEADER.length))
  header.writeInt16BE(Buffer.byteLength(clientId), HEADER.length - 2)

  return Buffer.concat([header, Buffer.from(clientId), request.subarray(HEADER.length)])
}

export class RawClient {
  readonly #socket: Socket
  readonly #waiting: Array<PromiseWithResolvers<Buffer>> = []

  /** resolves when the connection is closed */
  readonly closed: Promise<void>
  /** true if the connection was reset, instead of being closed in order */
  hasFailed = false
  /** the client id in the requests of `ask` */
  clientId: string | undefined

  constructor (socket: Socket) {
    this.#socket = socket
    this.closed = new Promise(resolve =>
      socket.once('close', () => {
        resolve()
      })
    )
    let received = Buffer.alloc(0)
    socket.on('error', () => {
      this.hasFailed = true // `close` follows
    })
    socket.on('close', () => {
      this.#waiting.splice(0).forEach(({ reject }) => {
        reject(new Error('The connection was closed'))
      })
    })
    socket.on('data', (chunk: Buffer) => {
      received = Buffer.concat([received, chunk])
      while (received.length >= 4 && received.length >= 4 + received.readInt32BE()) {
        const end = 4 + received.readInt32BE()
        this.#waiting.shift()!.resolve(received.subarray(4, end))
        received = received.subarray(end)
      }
    })
  }

  static async connect (port: number, host = '127.0.0.1'): Promise<RawClient> {
    const socket = connect(port, host)
    await once(socket, 'connect')

    return new RawClient(socket)
  }

  /** @param request - its fields, with records as a list of batches */
  async ask<Name extends ApiName> (name: Name, version: number, request: object): Promise<ResponseOf<Name>> {
    const send = async (bytes: Buffer): Promise<Buffer> =>
      (await this.send(withClientId(bytes.subarray(4), this.clientId))).subarray(4)

    return await exchange(name, version, request, send)
  }

  /** Sends what `encodeRequest` has returned, without copying it. */
  async askEncoded<Name extends ApiName> (name: Name, version: number, request: Buffer): Promise<ResponseOf<Name>> {
    return decodeAnswer(name, version, (await this.#sendWhole(request)).subarray(4))
  }

  /** Sends requests in one write. The client expects no responses, or won't wait for them. */
  tell (name: ApiName, version: number, requests: readonly object[]): void {
    this.#socket.write(Buffer.concat(requests.map(request => encodeRequest(name, version, request))))
  }

  /** Sends a message with its length, and returns the next one without. */
  async send (message: Buffer): Promise<Buffer> {
    const length = Buffer.alloc(4)
    length.writeInt32BE(message.length)

    return await this.#sendWhole(Buffer.concat([length, message]))
  }

  #sendWhole (bytes: Buffer): Promise<Buffer> {
    if (this.#socket.destroyed) {
      throw new Error('The connection is closed')
    }
    const response = Promise.withResolvers<Buffer>()
    this.#waiting.push(response)
    this.#socket.write(bytes)

    return response.promise
  }

  /** Closes the connection in order, after all that was sent. */
  end (): void {
    this.#socket.end()
  }

  close (): void {
    this.#socket.destroy()
  }
}
