/** Sends single requests to a gateway. It uses our own codec, with requests and responses exchanged. */
import { once } from 'node:events'
import { connect } from 'node:net'
import crc32c from 'crc-32/crc32c.js'
import { encodeRecord, FrameBuilder } from '../../src/chain/index.js'
import { APIS } from '../../src/kafka/apis.js'
import { toBatches } from '../../src/kafka/batch.js'
import { decodeRequest, encodeResponse } from '../../src/kafka/codec.js'
import type { Socket } from 'node:net'
import type { ApiName, ResponseOf } from '../../src/kafka/apis.js'
import type { BatchProducer } from '../../src/kafka/batch.js'
import type { Api } from '../../src/kafka/schema.js'

/** the header of a request without a client id */
const HEADER = Buffer.from('0000000000000001ffff', 'hex')

/** Returns a record batch with these values, their times in ms, and their keys. */
export function batchOf (
  values: readonly string[],
  producer?: BatchProducer & { readonly isTransactional?: boolean },
  times: readonly number[] = [],
  keys: readonly string[] = []
): Buffer {
  const builder = new FrameBuilder()
  values.forEach((value, index) => {
    const key = keys[index] == null ? undefined : Buffer.from(keys[index])
    builder.add(encodeRecord({ key, headers: [], value: Buffer.from(value), time: times[index] ?? Date.now() }))
  })
  const batch = Buffer.from(toBatches(builder.finish(), 'records'))
  if (producer != null) {
    batch.writeInt16BE(producer.isTransactional === true ? 0x10 : 0, 21)
    batch.writeBigInt64BE(BigInt(producer.id), 43)
    batch.writeInt16BE(producer.epoch, 51)
    batch.writeInt32BE(producer.sequence, 53)
    batch.writeInt32BE(crc32c.buf(batch.subarray(21)), 17)
  }

  return batch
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
  const api: Api = [...APIS.values()].find(api => api.name === name)!
  const exchanged = { ...api, request: api.response, response: api.request }
  const body = Buffer.concat(encodeResponse(exchanged, version, 0, request).parts).subarray(8)
  const bytes = Buffer.concat([Buffer.alloc(4), HEADER, body])
  bytes.writeInt32BE(bytes.length - 4)
  bytes.writeInt16BE(api.key, 4)
  bytes.writeInt16BE(version, 6)

  return decodeRequest(exchanged, version, Buffer.concat([HEADER, await send(bytes, api)])) as ResponseOf<Name>
}

export class RawClient {
  readonly #socket: Socket
  readonly #waiting: Array<PromiseWithResolvers<Buffer>> = []

  private constructor (socket: Socket) {
    this.#socket = socket
    let received = Buffer.alloc(0)
    socket.on('error', () => {/* `close` follows */})
    socket.on('close', () => {
      this.#waiting.splice(0).forEach(({ reject }) => {
        reject(new Error('The connection was closed'))
      })
    })
    socket.on('data', chunk => {
      received = Buffer.concat([received, chunk])
      while (received.length >= 4 && received.length >= 4 + received.readInt32BE()) {
        const end = 4 + received.readInt32BE()
        this.#waiting.shift()!.resolve(received.subarray(8, end))
        received = received.subarray(end)
      }
    })
  }

  static async connect (port: number): Promise<RawClient> {
    const socket = connect(port, '127.0.0.1')
    await once(socket, 'connect')

    return new RawClient(socket)
  }

  /** @param request - its fields, with records as a list of batches */
  async ask<Name extends ApiName> (name: Name, version: number, request: object): Promise<ResponseOf<Name>> {
    return await exchange(name, version, request, async bytes => {
      if (this.#socket.destroyed) {
        throw new Error('The connection is closed')
      }
      const response = Promise.withResolvers<Buffer>()
      this.#waiting.push(response)
      this.#socket.write(bytes)
      return await response.promise
    })
  }

  close (): void {
    this.#socket.destroy()
  }
}
