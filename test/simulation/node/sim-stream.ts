/** A stream of a connection, as much of a libp2p one as a channel uses. */
import { ClosedError } from '../../../src/base/errors.js'
import { DISCARDED_EVENT } from '../../../src/protocols/wire/channel.js'
import { MessageDecoder } from '../../../src/protocols/wire/message-decoder.js'
import { decodeReplicate, REPLICATE_BYTES_MAX, REPLICATE_PROTOCOL } from '../../../src/protocols/replicate/codec.js'
import { HASHES, READ } from '../../../src/protocols/read/calls.js'
import { ForgedAnswers } from './forged-reads.js'
import { falsified } from './lies.js'
import { random } from '../../../src/replication/random.js'
import type { Random } from '../../../src/replication/random.js'
import type { Coverage } from './coverage.js'
import type { SimProcess } from './sim-process.js'
import type { StreamHandler } from '@libp2p/interface'
import type { Uint8ArrayList } from 'uint8arraylist'

/** what a socket takes before it makes its writer wait */
const SOCKET_BYTES = 128 * 1024

export interface NetworkTrouble {
  /** chance that a message between shards is lost, comes twice, or late */
  loss: number
  duplication: number
  reordering: number
}

/** What carries messages: how long it takes, and what goes wrong. */
export interface Medium {
  readonly trouble: NetworkTrouble
  readonly random: Random
  readonly coverage: Coverage
  /** peer id of a member that lies */
  readonly liars: ReadonlySet<string>
  /** peer id of a member that forges the blocks that it serves */
  readonly forger: string | undefined
  lag(from: string, to: string): number
}

/** A process at one end of a connection. */
export interface Endpoint {
  readonly peerId: string
  readonly process: SimProcess
  readonly isMachineUp: boolean
  handler(protocol: string): StreamHandler | undefined
}

/** What a stream knows of its connection. */
export interface Carrier {
  readonly network: Medium
  /** Carries something to the other side. */
  carry(from: Endpoint, act: () => void, extraMs?: number): void
  /** Carries bytes at the bandwidth of their direction, and calls `act` with each piece that arrives. */
  carryData(from: SimStream, data: Buffer, act: (piece: Buffer) => void, extraMs: number): void
  gone(stream: SimStream): void
}

type Listener = (event: { data?: Uint8Array, error?: Error, detail?: number }) => void

export class SimStream {
  status: 'open' | 'closing' | 'closed' | 'aborted' | 'reset' = 'open'
  readableEnded = false
  peer: SimStream | undefined
  onRefused: (() => void) | undefined
  readonly #listeners = new Map<string, Listener[]>()
  #onWay = 0
  #wantsDrain = false
  #writeEnded = false
  #forged: ForgedAnswers | undefined

  constructor (readonly connection: Carrier, readonly host: Endpoint, readonly protocol: string) {}

  get writeBufferLength (): number {
    return this.#onWay
  }

  /** Call this on the end that answers. */
  accept (): void {
    const { network } = this.connection
    if (network.forger === this.host.peerId && [READ.protocol, HASHES.protocol].includes(this.protocol)) {
      this.#forged = new ForgedAnswers(network, this.host.peerId)
    }
  }

  addEventListener (type: string, listener: Listener): void {
    this.#listeners.set(type, [...this.#listeners.get(type) ?? [], listener])
  }

  send (data: Uint8Array | Uint8ArrayList): boolean {
    if (this.status !== 'open') {
      throw new ClosedError(`the stream is ${this.status}`)
    }
    const { liars, random: generator } = this.connection.network
    const given = Buffer.from(data instanceof Uint8Array ? data : data.subarray())
    for (const { bytes, lateMs } of this.#fate(
      liars.has(this.host.peerId) ? falsified(this.protocol, given, generator) : this.#forged?.rewrite(given) ?? given
    )) {
      this.#onWay += bytes.length
      this.connection.carryData(this, bytes, piece => {
        this.#onWay -= piece.length
        this.peer?.onData(piece)
        if (this.#wantsDrain && this.#onWay < SOCKET_BYTES) {
          this.#wantsDrain = false
          this.host.process.plan(this.connection.network.lag(this.host.peerId, this.host.peerId), () => {
            this.#emit('drain', {})
          })
        }
      }, lateMs)
    }
    this.#wantsDrain ||= this.#onWay >= SOCKET_BYTES

    return !this.#wantsDrain
  }

  async close (): Promise<void> {
    if (this.#writeEnded || this.status !== 'open') {
      return
    }
    this.#writeEnded = true
    this.status = 'closing'
    this.connection.carry(this.host, () => {
      this.peer?.onEnd()
    })
    this.#closeIfDone()
  }

  abort (err: Error): void {
    if (this.status === 'aborted' || this.status === 'reset' || this.status === 'closed') {
      return
    }
    this.status = 'aborted'
    this.connection.gone(this)
    this.connection.carry(this.host, () => {
      this.peer?.onReset(new ClosedError('the stream was reset'))
    })
    this.#emit('close', { error: err })
  }

  onData (data: Uint8Array): void {
    if ((this.status === 'open' || this.status === 'closing') && !this.readableEnded) {
      this.#emit('message', { data })
    }
  }

  /** Reports bytes that have arrived for another stream of the connection, which has ended. */
  onDiscarded (bytes: number): void {
    this.#emit(DISCARDED_EVENT, { detail: bytes })
  }

  onEnd (): void {
    if (this.status !== 'open' && this.status !== 'closing') {
      return
    }
    this.readableEnded = true
    this.#emit('end', {})
    this.#closeIfDone()
  }

  onReset (err: Error): void {
    if (this.onRefused != null) {
      this.onRefused()
      this.onRefused = undefined
    }
    if (this.status === 'open' || this.status === 'closing') {
      this.status = 'reset'
      this.connection.gone(this)
      this.#emit('close', { error: err })
    }
  }

  #closeIfDone (): void {
    if (this.#writeEnded && this.readableEnded && this.status === 'closing') {
      this.status = 'closed'
      this.connection.gone(this)
      this.#emit('close', {})
    }
  }

  #emit (type: string, event: Parameters<Listener>[0]): void {
    this.#listeners.get(type)?.forEach(listener => {
      listener(event)
    })
  }

  /** What becomes of what is sent: of messages between shards some are lost, come twice, or late. */
  #fate (data: Buffer): Array<{ bytes: Buffer, lateMs: number }> {
    const { trouble, random: generator, coverage } = this.connection.network
    if (this.protocol !== REPLICATE_PROTOCOL || trouble.loss + trouble.duplication + trouble.reordering === 0) {
      return [{ bytes: data, lateMs: 0 }]
    }

    const parts: Array<{ bytes: Buffer, lateMs: number }> = []
    for (const { bytes, isMessage } of messagesIn(data)) {
      const chance = random(generator)
      if (!isMessage || chance > trouble.loss + trouble.duplication + trouble.reordering) {
        parts.push({ bytes, lateMs: 0 })
      } else if (chance < trouble.loss) {
        coverage.count('messages lost')
      } else if (chance < trouble.loss + trouble.duplication) {
        coverage.count('messages duplicated')
        parts.push({ bytes, lateMs: 0 }, { bytes, lateMs: 10 * random(generator) })
      } else {
        coverage.count('messages reordered')
        parts.push({ bytes, lateMs: 20 * random(generator) })
      }
    }

    return parts
  }
}

/** The whole messages of a write, with their prefixes; one piece if it isn't made of whole ones. */
function messagesIn (data: Buffer): Array<{ readonly bytes: Buffer, readonly isMessage: boolean }> {
  const decoder = new MessageDecoder(REPLICATE_BYTES_MAX)
  const found: Array<{ bytes: Buffer, isMessage: boolean }> = []
  let at = 0
  decoder.feed(data, message => {
    let prefix = 1
    for (let length = message.length; length >= 0x80; length >>>= 7) {
      prefix++
    }
    found.push({
      bytes: data.subarray(at, at + prefix + message.length),
      isMessage: decodeReplicate(message).type === 'message'
    })
    at += prefix + message.length
  })

  return decoder.idle && at === data.length ? found : [{ bytes: data, isMessage: false }]
}
