import { withTimeout } from '../../base/deadline.js'
import { ClosedError } from '../../base/errors.js'
import { decodeError } from '../wire/errors.js'
import { SendWindow, WINDOW_BYTES } from '../wire/window.js'
import { APPEND_ANSWER_BYTES_MAX, APPEND_PROTOCOL, decodeAppendAnswer, encodeAppendRequest } from './codec.js'
import { slowestTransferMs, SlowTransfers } from '../../base/slow-transfers.js'
import type { StreamId } from '../../chain/index.js'
import type { Channel } from '../wire/channel.js'
import type { Network } from '../wire/network.js'
import type { PeerAddresses } from '../directory/service.js'
import type { AppendAck, AppendRequest, AppendSession } from './service.js'

/** how long a session may take to close gracefully, in ms */
const CLOSE_TIMEOUT_MS = 1_000
/**
 * maximum bytes in flight with `ack: 'all'`. An unreachable shard delays their answers, so they must not use up the
 * window that other appends need
 */
const FOR_ALL_BYTES_MAX = WINDOW_BYTES * 3 / 4

/** Opens a long-lived libp2p stream for appends to a node. @throws {ClosedError} if it can't be reached */
export async function dialAppend (network: Network, peer: PeerAddresses, signal: AbortSignal): Promise<AppendSession> {
  return new WireAppendSession(await network.open(peer, APPEND_PROTOCOL, APPEND_ANSWER_BYTES_MAX, signal), peer.peerId)
}

interface Pending {
  resolve: (ack: AppendAck) => void
  reject: (err: Error) => void
  /** size of its frame with `ack: 'all'`, otherwise 0 */
  readonly forAllBytes: number
}

class WireAppendSession implements AppendSession {
  onOverload?: (waiting: number) => void
  onProgress?: () => void
  readonly #channel: Channel
  readonly #peer: string
  readonly #window = new SendWindow()
  readonly #pending = new Map<number, Pending>()
  /** the last queued request of each stream, after which the next one of that stream is sent */
  readonly #waiting = new Map<StreamId, Promise<void>>()
  /** bytes in flight with `ack: 'all'`, and the callers that wait for that number to drop */
  #forAllBytes = 0
  #onLess: Array<() => void> = []
  #nextId = 1
  /**
   * how much longer reports of progress may extend the timeouts, in ms. Each frame adds the time that it would take on
   * the slowest supported link
   */
  #excusableMs = 0
  /** when the node last reported progress, or when a frame was sent while none was pending */
  #progressMs = 0

  constructor (channel: Channel, peer: string) {
    this.#channel = channel
    this.#peer = peer
    channel.onMessage(message => {
      this.#receive(message)
    })
    channel.closed
      .then(err => {
        this.#end(err)
      })
      .catch((err: unknown) => {
        this.#end(err as Error)
      })
    // a node that has closed its half sends no more answers
    channel.remoteEnd()
      .then(() => {
        channel.abort(new ClosedError(`${peer} ended its append stream`))
      })
      .catch((err: unknown) => {
        this.#end(err as Error)
      })
  }

  get closed (): boolean {
    return this.#channel.isClosed
  }

  append (request: AppendRequest): Promise<AppendAck> {
    return new Promise<AppendAck>((resolve, reject) => {
      this.#sendInOrder(request, { resolve, reject, forAllBytes: request.ack === 'all' ? request.frame.length : 0 })
    })
  }

  async close (signal?: AbortSignal): Promise<void> {
    await withTimeout(this.#channel.clock, CLOSE_TIMEOUT_MS, signal, async signal => {
      await this.#channel.close({ signal })
    })
      .catch((err: unknown) => {
        this.#channel.abort(err as Error)
      })
  }

  #sendInOrder (request: AppendRequest, pending: Pending): void {
    const { stream } = request
    const before = this.#waiting.get(stream)
    if (before == null && this.#window.bytes > 0 && this.#hasPlaceFor(pending)) {
      this.#send(request, pending)
      return
    }

    const mine = (before ?? Promise.resolve())
      .then(async () => {
        while (!this.closed && (this.#window.bytes <= 0 || !this.#hasPlaceFor(pending))) {
          if (this.#window.bytes <= 0) {
            await this.#window.opened()
          } else {
            await new Promise<void>(resolve => {
              this.#onLess.push(resolve)
            })
          }
        }
        this.#send(request, pending)
      })
      .finally(() => {
        if (this.#waiting.get(stream) === mine) {
          this.#waiting.delete(stream)
        }
      })
    this.#waiting.set(stream, mine)
  }

  #hasPlaceFor ({ forAllBytes }: Pending): boolean {
    return forAllBytes === 0 || this.#forAllBytes === 0 || this.#forAllBytes + forAllBytes <= FOR_ALL_BYTES_MAX
  }

  #send (request: AppendRequest, pending: Pending): void {
    const id = this.#nextId++
    try {
      this.#window.take(request.frame.length)
      this.#channel.send(...encodeAppendRequest(id, request))
    } catch (err) {
      pending.reject(err as Error)
      return
    }

    if (this.#pending.size === 0) {
      this.#excusableMs = 0
      this.#progressMs = this.#channel.clock.nowMs()
    }
    this.#excusableMs += slowestTransferMs(request.frame.length)
    this.#pending.set(id, pending)
    this.#forAllBytes += pending.forAllBytes
  }

  #receive (message: Uint8Array): void {
    const { id, ack, failure, credit, waiting } = decodeAppendAnswer(message)
    if (id === 0 && failure.length > 0) {
      throw decodeError(failure) // the failure of the session, not of a single request
    }
    if (credit > 0) {
      this.#window.grant(credit)
    }
    if (waiting != null) {
      this.onOverload?.(waiting)
    } else if (id === 0) {
      this.#noteProgress()
    }
    const pending = this.#pending.get(id)
    if (pending == null) {
      return
    }

    this.#pending.delete(id)
    this.#progressMs = this.#channel.clock.nowMs()
    if (pending.forAllBytes > 0) {
      this.#forAllBytes -= pending.forAllBytes
      this.#onLess.splice(0).forEach(resolve => {
        resolve()
      })
    }
    if (ack != null) {
      pending.resolve(ack)
    } else {
      pending.reject(decodeError(failure))
    }
  }

  /**
   * Extends the timeouts, because the node has reported that a slow transfer makes progress. The size of the pending
   * frames limits the extension.
   */
  #noteProgress (): void {
    const { clock } = this.#channel
    const ms = Math.min(this.#excusableMs, clock.nowMs() - this.#progressMs)
    this.#progressMs = clock.nowMs()
    if (ms > 0 && this.#pending.size > 0) {
      this.#excusableMs -= ms
      SlowTransfers.of(clock).excuse({ peerId: this.#peer, isNode: true }, ms)
    }
    this.onProgress?.()
  }

  #end (err: Error | undefined): void {
    this.#window.end()
    this.#onLess.splice(0).forEach(resolve => {
      resolve()
    })
    for (const pending of this.#pending.values()) {
      pending.reject(new ClosedError(`The append stream to ${this.#peer} is closed`, { cause: err }))
    }
    this.#pending.clear()
  }
}
