/** Lets the connection guard decide on the pings and new streams of a connection before yamux handles them. */
import { withPrivateMembers } from './private-members.js'
import type { Connection, MessageStream, Stream } from '@libp2p/interface'
import type { Uint8ArrayList } from 'uint8arraylist'

/** New streams of a connection that are handled before the node does other work: each takes some 50 µs of CPU. */
const STREAMS_AT_ONCE = 64

const HEADER_BYTES = 12
/** A type of yamux frame. */
const WINDOW_UPDATE = 1
const SYN = 1
const RESET = 8

/** The properties of a connection's muxer that aren't in its interface. */
interface Muxer {
  readonly maConn: MessageStream
  readonly streams: readonly Stream[]
  readonly decoder: unknown
  onData(bytes: Uint8Array | Uint8ArrayList): void
  handleFrame(frame: unknown): void
  handlePing(header: { readonly flag: number }): void
  incomingStream(id: number): void
  sendFrame(header: unknown, data?: unknown): boolean
}

interface Decoder {
  readonly buffer: Uint8ArrayList
  emitFrames(bytes: Uint8Array | Uint8ArrayList): Iterable<unknown>
}

export interface MuxerRules {
  /** Returns false if a ping must not be answered. */
  readonly admitsPing: () => boolean
  /** Returns false if a new stream must be reset before it takes any memory. */
  readonly admitsStream: () => boolean
  /** Is called with each stream that was admitted. */
  readonly onStream: (stream: Stream) => void
  /** Counts frames without data that wait for the peer to read. */
  readonly onUnread: (frames: number) => void
  /** Returns true once the connection was closed for breaking a rule. */
  readonly isCutOff: () => boolean
}

export class GuardedMuxer {
  readonly #connection: Connection
  readonly #muxer: Muxer
  readonly #decoder: Decoder
  /** Number of streams that were opened since the node last had time for other work. */
  #opened = 0
  /** Ids of the streams that are reset once all received bytes are handled. */
  readonly #refused: number[] = []

  /** @throws {TypeError} if libp2p or yamux lacks one of the members */
  constructor (connection: Connection) {
    const { muxer } = withPrivateMembers<{ muxer: unknown }>("libp2p's connection", connection, { muxer: 'object' })
    this.#connection = connection
    this.#muxer = withPrivateMembers<Muxer>("yamux's muxer", muxer, {
      maConn: 'object',
      streams: 'object',
      decoder: 'object',
      onData: 'function',
      handleFrame: 'function',
      handlePing: 'function',
      incomingStream: 'function',
      sendFrame: 'function'
    })
    this.#decoder = withPrivateMembers<Decoder>("yamux's decoder", this.#muxer.decoder, {
      buffer: 'object',
      emitFrames: 'function'
    })
  }

  /** The encrypted connection below the muxer. */
  get transport (): MessageStream {
    return this.#muxer.maConn
  }

  get streamCount (): number {
    return this.#muxer.streams.length
  }

  /** Applies the rules from now on. Call it once. */
  enforce (rules: MuxerRules): void {
    const muxer = this.#muxer
    const sendFrame = muxer.sendFrame.bind(muxer)
    const handlePing = muxer.handlePing.bind(muxer)
    const incomingStream = muxer.incomingStream.bind(muxer)

    muxer.sendFrame = (header, data) => {
      const canSendMore = sendFrame(header, data)
      if (data == null && !canSendMore) {
        rules.onUnread(1)
      }
      return canSendMore
    }
    muxer.handlePing = header => {
      if (header.flag !== SYN || rules.admitsPing()) {
        handlePing(header)
      }
    }
    muxer.onData = bytes => {
      this.#receive(bytes, rules)
    }
    muxer.incomingStream = id => {
      this.#opened++
      if (rules.isCutOff()) {
        return
      }
      if (!rules.admitsStream()) {
        this.#refused.push(id)
        return
      }
      incomingStream(id)
      const stream = muxer.streams.at(-1)
      if (stream?.id === String(id)) {
        rules.onStream(stream)
      }
    }
  }

  /** Handles frames in turns, because a single packet can open a thousand streams while other requests wait. */
  #receive (bytes: Uint8Array | Uint8ArrayList, rules: MuxerRules): void {
    if (this.#opened >= STREAMS_AT_ONCE) {
      this.#decoder.buffer.append(bytes)
      return
    }
    for (const frame of this.#decoder.emitFrames(bytes)) {
      this.#muxer.handleFrame(frame)
      if (this.#opened >= STREAMS_AT_ONCE) {
        setImmediate(() => {
          this.#receiveRest(rules)
        })
        return
      }
    }
    this.#opened = 0
    // in one write, and not at all if the connection was closed for them: a write costs more than a reset
    const ids = this.#refused.splice(0)
    if (ids.length > 0 && !rules.isCutOff() && !this.transport.send(resetFrames(ids))) {
      rules.onUnread(ids.length)
    }
  }

  #receiveRest (rules: MuxerRules): void {
    this.#opened = 0
    try {
      this.#receive(new Uint8Array(), rules)
    } catch (err) {
      this.#connection.abort(err as Error)
    }
  }
}

/** Encodes a yamux frame for each stream that resets it. */
function resetFrames (ids: readonly number[]): Uint8Array {
  const frames = Buffer.alloc(ids.length * HEADER_BYTES)
  ids.forEach((id, index) => {
    frames.writeUInt8(WINDOW_UPDATE, index * HEADER_BYTES + 1)
    frames.writeUInt16BE(RESET, index * HEADER_BYTES + 2)
    frames.writeUInt32BE(id, index * HEADER_BYTES + 4)
  })

  return frames
}
