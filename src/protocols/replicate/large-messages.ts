import { ProtocolError } from '../../base/errors.js'
import { LARGE_FRAME_BYTES_MAX, verifyAhead } from '../../chain/index.js'
import { bytesField, lengthPrefix } from '../wire/channel.js'
import { MessageDecoder } from '../wire/message-decoder.js'
import { SendWindow } from '../wire/window.js'
import { decodeReplicate, REPLICATE_BYTES_MAX } from './codec.js'
import { ReplicateMessage as Pb } from './replicate.pb.js'
import { SLOW_MESSAGE_MS, slowestTransferMs, SlowTransfers } from '../../base/slow-transfers.js'
import type { SegmentId } from '../../chain/index.js'
import type { InboundMessage } from '../../replication/types.js'
import type { Channel, Pieces } from '../wire/channel.js'

export const MESSAGE_PART_BYTES = 256 * 1024
/**
 * the maximum total size of the parts of large messages that are in flight, in bytes. This limits how long any other
 * message on the link has to wait behind them
 */
export const PARTS_WINDOW_BYTES = 1024 * 1024
/**
 * A node that has once granted credit within this time is nearby, and only gets one part at a time. More parts would
 * hardly arrive sooner, but other messages would wait behind them. It is in ms.
 */
const NEARBY_MS = 10
/**
 * the maximum number of bytes that wait to be sent. Further messages are dropped, which the replication core treats
 * like a loss on the network
 */
const QUEUE_BYTES_MAX = 128 * 1024 * 1024
const PART_FIELD = 18

/** Sends and receives the large messages of a link in parts, so that heartbeats and other segments don't wait. */
export class LargeMessages {
  readonly #channel: Channel
  readonly #peerId: string
  /**
   * when the other side last confirmed received bytes by granting credit, or when a message was queued while none was
   * in flight
   */
  #progressMs = 0
  /** true until the first part of a message is confirmed, if nothing was in flight before it */
  #isFirstPart = false
  #isNearby = false
  readonly #window = new SendWindow(PARTS_WINDOW_BYTES)
  readonly #decoder = new MessageDecoder(LARGE_FRAME_BYTES_MAX + REPLICATE_BYTES_MAX)
  readonly #queue: Uint8Array[] = []
  #queuedBytes = 0
  /** the number of bytes that were ever queued. `#grantedBytes` is how many of them the other side has handled */
  #totalBytes = 0
  #grantedBytes = 0
  /**
   * for each segment with a message in flight: the value of `#totalBytes` after that segment's last message was queued.
   * The message is delivered once `#grantedBytes` reaches that value
   */
  readonly #ends = new Map<SegmentId, number>()
  #receiving = Promise.resolve()
  #receivedBytes = 0

  constructor (channel: Channel, peerId: string) {
    this.#channel = channel
    this.#peerId = peerId
  }

  /**
   * Returns true if a message must be sent through this class. That applies to a large message, and to any message that
   * would otherwise overtake a large message of the same segment.
   */
  takes (segment: SegmentId, bytes: number): boolean {
    return bytes > REPLICATE_BYTES_MAX || this.#ends.has(segment)
  }

  /** Returns false if the message was dropped. */
  send (segment: SegmentId, pieces: Pieces): boolean {
    const length = pieces.reduce((sum, piece) => sum + piece.length, 0)
    if (this.#queuedBytes + length > QUEUE_BYTES_MAX) {
      return false
    }
    if (this.#ends.size === 0) {
      this.#progressMs = this.#channel.clock.nowMs()
      this.#isFirstPart = true
    }
    const prefix = lengthPrefix(length)
    this.#queue.push(prefix, ...pieces)
    this.#totalBytes += prefix.length + length
    this.#ends.set(segment, this.#totalBytes)
    this.#queuedBytes += prefix.length + length
    this.grant(0)

    return true
  }

  /**
   * Adds the credit that the other side has granted, and sends parts as far as the credit allows.
   *
   * @throws {ProtocolError} if the credit exceeds what was sent
   */
  grant (bytes: number): void {
    this.#window.grant(bytes)
    this.#grantedBytes += bytes
    if (bytes > 0) {
      this.#noteProgress(bytes)
    }
    for (const [segment, end] of this.#ends) {
      if (end <= this.#grantedBytes) {
        this.#ends.delete(segment)
      }
    }
    const unusedBytes = this.#isNearby ? PARTS_WINDOW_BYTES - MESSAGE_PART_BYTES : 0
    while (this.#window.bytes > unusedBytes) {
      const piece = this.#queue.shift()
      if (piece == null) {
        return
      }
      const part = piece.subarray(0, MESSAGE_PART_BYTES)
      if (part.length < piece.length) {
        this.#queue.unshift(piece.subarray(part.length))
      }
      this.#queuedBytes -= part.length
      this.#window.take(part.length)
      this.#channel.send(bytesField(PART_FIELD, part.length), part)
    }
  }

  /**
   * Records that a part was delivered. If that was slow, the time is reported to `SlowTransfers`, so that the appends
   * which wait for the part don't time out.
   */
  #noteProgress (bytes: number): void {
    const { clock } = this.#channel
    const ms = clock.nowMs() - this.#progressMs
    this.#progressMs = clock.nowMs()
    // A message's first part is only its length, so the time until its credit arrives is one round trip.
    this.#isNearby ||= this.#isFirstPart && ms <= NEARBY_MS
    this.#isFirstPart = false
    if (ms >= SLOW_MESSAGE_MS) {
      SlowTransfers.of(clock).excuse({ peerId: this.#peerId, isNode: true }, Math.min(ms, slowestTransferMs(bytes)))
    }
  }

  /**
   * Passes the messages that a part completes to `emit`, after another thread has verified their frames. Then it grants
   * credit for the part.
   *
   * @throws {ProtocolError} if the part exceeds the credit
   */
  receive (part: Uint8Array, emit: (segment: SegmentId, message: InboundMessage) => void): void {
    this.#receivedBytes += part.length
    if (this.#receivedBytes > PARTS_WINDOW_BYTES + MESSAGE_PART_BYTES) {
      throw new ProtocolError(`${this.#receivedBytes} bytes of parts are in flight, more than their credit`)
    }
    const messages: Uint8Array[] = []
    this.#decoder.feed(part, message => messages.push(message))
    this.#receiving = this.#receiving.then(async () => {
      for (const received of messages.map(decodeReplicate)) {
        if (received.type !== 'message') {
          throw new ProtocolError(`A ${received.type} was sent in parts`)
        }
        await Promise.all(received.message.type === 'append' ? received.message.frames.map(verifyAhead) : [])
        if (!this.#channel.isClosed) {
          emit(received.segment, received.message)
        }
      }
      this.#receivedBytes -= part.length
      this.#channel.send(Pb.encode({ partCredit: part.length }))
    }).catch((err: unknown) => this.#channel.refuse(err as Error))
  }
}
