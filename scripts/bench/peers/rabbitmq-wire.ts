/**
 * Implements as much of RabbitMQ's stream protocol as the measurements need. It replaces the usual client library, so
 * that the figures show the server at its best, and not the limits of that library.
 */
import { Wire } from './wire.js'

export interface RabbitTarget {
  readonly ports: readonly number[]
}

/** The options of its client. */
export interface RabbitMode {
  /** records that share one entry of the log, and one confirmation; 1: none do */
  readonly subEntry: number
}

export const Command = {
  declarePublisher: 1,
  publish: 2,
  publishConfirm: 3,
  publishError: 4,
  deletePublisher: 6,
  subscribe: 7,
  deliver: 8,
  credit: 9,
  unsubscribe: 12,
  create: 13,
  metadata: 15,
  peerProperties: 17,
  saslHandshake: 18,
  saslAuthenticate: 19,
  tune: 20,
  open: 21,
  heartbeat: 23
} as const

const RESPONSE = 0x8000
const OK = 1
/** bytes in front of a frame's payload: its length, the command, a version */
export const FRAME_HEAD_BYTES = 8
/** of messages that the server sends unasked: length, command, version */
const VERSION = 1

/** A frame as it came, without its length. */
type OnFrame = (frame: Buffer) => void

export interface StreamPlace {
  readonly leaderPort: number
  readonly replicas: number
}

export class Rabbit {
  readonly wire: Wire
  /** maximum size of a frame, as set by the server; 0 until it has sent that */
  frameBytesMax = 0
  readonly #answers = new Map<number, (frame: Buffer) => void>()
  readonly #handlers = new Map<number, OnFrame>()
  #lastCorrelation = 0
  #tuned = Promise.withResolvers<void>()

  private constructor (wire: Wire) {
    this.wire = wire
  }

  static async connect (port: number): Promise<Rabbit> {
    // the server sends nothing before it is asked
    const wire = await Wire.connect(port, bytes => rabbit.#take(bytes))
    const rabbit = new Rabbit(wire)

    await rabbit.ask(Command.peerProperties, uint32(0))
    await rabbit.ask(Command.saslHandshake)
    const login = Buffer.from('\0guest\0guest')
    await rabbit.ask(Command.saslAuthenticate, string('PLAIN'), uint32(login.length), login)
    await wire.orFailure(rabbit.#tuned.promise)
    // no heartbeats: a load may keep the process busy for longer
    rabbit.send(RESPONSE | Command.tune, uint32(rabbit.frameBytesMax), uint32(0))
    await rabbit.ask(Command.open, string('/'))

    return rabbit
  }

  /** What the server sends unasked, of one kind. */
  on (command: number, handler: OnFrame): void {
    this.#handlers.set(command, handler)
  }

  send (command: number, ...payload: readonly Buffer[]): void {
    const length = payload.reduce((sum, part) => sum + part.length, FRAME_HEAD_BYTES - 4)
    this.wire.send(Buffer.concat([uint32(length), uint16(command), uint16(VERSION), ...payload]))
  }

  /** Resolves with the bytes after the response's code. @throws {Error} with the code if it isn't OK */
  async ask (command: number, ...payload: readonly Buffer[]): Promise<Buffer> {
    const correlation = ++this.#lastCorrelation
    const { promise, resolve } = Promise.withResolvers<Buffer>()
    this.#answers.set(correlation, resolve)
    this.send(command, uint32(correlation), ...payload)
    this.wire.flush()
    const frame = await this.wire.orFailure(promise)
    // metadata has no code of its own
    if (command === Command.metadata) {
      return frame.subarray(8)
    }
    const code = frame.readUInt16BE(8)
    if (code !== OK) {
      throw new Error(`RabbitMQ answered command ${command} with code ${code}`)
    }

    return frame.subarray(10)
  }

  /** Where a stream is; undefined while it has no leader. */
  async place (stream: string): Promise<StreamPlace | undefined> {
    const answer = await this.ask(Command.metadata, uint32(1), string(stream))
    const ports = new Map<number, number>()
    let at = 4
    for (let left = answer.readUInt32BE(0); left > 0; left--) {
      const reference = answer.readUInt16BE(at)
      at += 4 + answer.readUInt16BE(at + 2)
      ports.set(reference, answer.readUInt32BE(at))
      at += 4
    }
    // one stream: its name, a code, its leader, its replicas
    at += 4 + 2 + answer.readUInt16BE(at + 4)
    const leaderPort = ports.get(answer.readUInt16BE(at + 2))

    return answer.readUInt16BE(at) !== OK || leaderPort == null
      ? undefined
      : { leaderPort, replicas: answer.readUInt32BE(at + 4) }
  }

  close (): void {
    this.wire.close()
  }

  #take (bytes: Buffer): number {
    let at = 0
    while (at + 4 <= bytes.length) {
      const end = at + 4 + bytes.readUInt32BE(at)
      if (end > bytes.length) {
        break
      }
      this.#onFrame(bytes.subarray(at + 4, end))
      at = end
    }

    return at
  }

  #onFrame (frame: Buffer): void {
    const command = frame.readUInt16BE(0)
    if (command === Command.tune) {
      this.frameBytesMax = frame.readUInt32BE(4)
      this.#tuned.resolve()
    } else if ((command & RESPONSE) === 0) {
      this.#handlers.get(command)?.(frame)
    } else {
      const correlation = frame.readUInt32BE(4)
      const answer = this.#answers.get(correlation)
      this.#answers.delete(correlation)
      answer?.(frame)
    }
  }
}

export function uint16 (value: number): Buffer {
  const bytes = Buffer.alloc(2)
  bytes.writeUInt16BE(value)

  return bytes
}

export function uint32 (value: number): Buffer {
  const bytes = Buffer.alloc(4)
  bytes.writeUInt32BE(value)

  return bytes
}

export function string (value: string): Buffer {
  return Buffer.concat([uint16(Buffer.byteLength(value)), Buffer.from(value)])
}

export function map (entries: Readonly<Record<string, string>>): Buffer {
  const parts = Object.entries(entries).flatMap(([key, value]) => [string(key), string(value)])

  return Buffer.concat([uint32(parts.length / 2), ...parts])
}
