/**
 * The server of the append protocol. One long-lived libp2p stream per client carries concurrent requests for many
 * Catenary streams, and the requests of each Catenary stream are answered in order. The `AppendService` checks whether
 * this node is master.
 */
import { FRAME_BYTES_MAX } from '../../chain/index.js'
import { BusyError, InvalidFrameError, ProtocolError } from '../../base/errors.js'
import { ReceiveWindow, WINDOW_BYTES } from '../wire/window.js'
import { AnswerOrder } from './answer-order.js'
import {
  APPEND_PROTOCOL,
  APPEND_REQUEST_BYTES_MAX,
  decodeAppendRequest,
  encodeAppendAnswer,
  unpackAppend
} from './codec.js'
import { refuseAbove, withNeed } from '../../base/level.js'
import { SlowTransfers } from '../../base/slow-transfers.js'
import type { Pack } from '../../chain/index.js'
import type { Admission, Lane } from '../wire/admission.js'
import type { Channel } from '../wire/channel.js'
import type { Gate } from '../wire/gate.js'
import type { AppendAnswer } from './codec.js'
import type { AppendAck, AppendHead, AppendService } from './service.js'
import type { ClusterLevel } from '../../base/level.js'

/** maximum libp2p streams per peer: a client uses one for all appends, and a second while the first is closing */
const STREAMS_MAX = 8
/** maximum bytes being appended for one peer, over all its sessions: enough for 16 busy clients that share a key */
export const PEER_IN_FLIGHT_BYTES_MAX = 32 * 1024 * 1024
/**
 * Each request counts against that limit with this many bytes besides its frame. Otherwise a peer without any
 * permission could fill the memory with tiny requests that wait for their turn.
 */
const REQUEST_BYTES = 1024
/** how long a peer over that limit should wait before it retries, in ms */
const BUSY_MS = 50
/** maximum bytes of unsent acks, which is several thousand: only a client that doesn't read them reaches this */
const UNREAD_ACKS_BYTES_MAX = 1024 * 1024
/** interval at which a node reports to a waiting client that it is overloaded, or that bytes are moving, in ms */
const REPORT_EVERY_MS = 250

/**
 * Serves `append/1`: passes requests to the service in their order, and returns the acks of each stream in that order.
 */
export async function serveAppend (gate: Gate, service: AppendService): Promise<void> {
  const inFlight = new Map<string, number>()
  await gate.serve({
    protocol: APPEND_PROTOCOL,
    nodesOnly: false,
    messageBytesMax: APPEND_REQUEST_BYTES_MAX,
    // a client may use its whole window immediately, in the turn in which the first request arrives
    unreadBytesMax: WINDOW_BYTES + APPEND_REQUEST_BYTES_MAX,
    streamsMax: STREAMS_MAX,
    handle: async (channel, peer, lane) => {
      const session = new AppendServer(channel, peer, service, inFlight, gate, lane)
      const stop = gate.admission.pressure.onSample(() => {
        session.reportOverload()
        session.reportProgress()
      })
      try {
        const first = await channel.read({ timeoutMs: gate.firstMessageTimeoutMs })
        if (first != null) {
          session.receive(first)
          channel.onMessage(message => {
            session.receive(message)
          })
          await session.ended()
        }
      } finally {
        stop()
      }
    }
  })
}

class AppendServer {
  readonly #channel: Channel
  readonly #peer: string
  /** the name under which the peer is limited */
  readonly #client: string
  readonly #service: AppendService
  readonly #window = new ReceiveWindow()
  /** bytes being appended, by client; all sessions share this map */
  readonly #inFlight: Map<string, number>
  readonly #answers = new AnswerOrder<AppendAnswer>(answer => this.#send(answer))
  /** bytes of frames being appended */
  #inFlightBytes = 0
  readonly #admission: Admission
  readonly #cluster: ClusterLevel
  readonly #lane: Lane | undefined
  #reportedMs = -Infinity
  /** when progress was last reported to the client; before the first report, when the session began */
  #progressMs: number

  constructor (
    channel: Channel,
    peer: string,
    service: AppendService,
    inFlight: Map<string, number>,
    gate: Gate,
    lane: Lane | undefined
  ) {
    this.#channel = channel
    this.#peer = peer
    this.#client = lane?.client ?? peer
    this.#service = service
    this.#inFlight = inFlight
    this.#admission = gate.admission
    this.#cluster = gate.levelFor('anyone')
    this.#lane = lane
    this.#progressMs = channel.clock.nowMs()
  }

  /** Tells a waiting client that this node is slow, so that it neither looks for another master nor sends again. */
  reportOverload (): void {
    if (this.#inFlightBytes > 0 && this.#admission.pressure.isOverloaded && this.#channel.queuedBytes === 0) {
      const nowMs = this.#channel.clock.nowMs()
      if (nowMs - this.#reportedMs >= REPORT_EVERY_MS) {
        this.#reportedMs = nowMs
        this.#send({ id: 0, credit: 0, waiting: this.#lane?.waiting.size ?? 0 })
      }
    }
  }

  /**
   * Sends an empty answer while the client's frames arrive slowly, or wait for a slow transfer between nodes. The
   * client can't see either, and would send its frames again.
   */
  reportProgress (): void {
    const { clock, queuedBytes, isReceiving } = this.#channel
    if ((!isReceiving && this.#inFlightBytes === 0) || queuedBytes > 0) {
      return
    }
    const transfers = SlowTransfers.of(clock)
    const movedMs = Math.max(transfers.arrivedMs(this.#peer), this.#inFlightBytes > 0 ? transfers.movedMs() : -Infinity)
    if (movedMs > this.#progressMs + REPORT_EVERY_MS) {
      this.#progressMs = clock.nowMs()
      this.#send({ id: 0, credit: 0 })
    }
  }

  /** Resolves when the client has closed its half, and all its requests are answered. */
  async ended (): Promise<void> {
    await this.#channel.remoteEnd()
    await this.#answers.allSent()
  }

  receive (message: Uint8Array): void {
    const [arrived, need] = withNeed(() => decodeAppendRequest(message))
    const { id, request } = arrived
    const bytes = arrived.pack == null ? arrived.request.frame.length : arrived.pack.framesBytes
    this.#inFlightBytes += bytes
    if (this.#inFlightBytes > WINDOW_BYTES + Math.max(bytes, FRAME_BYTES_MAX)) {
      throw new ProtocolError(`${this.#peer} has ${this.#inFlightBytes} bytes in flight, more than its credit`)
    }
    if (this.#channel.queuedBytes > UNREAD_ACKS_BYTES_MAX) {
      throw new ProtocolError(`${this.#peer} appends but does not read its acknowledgements`)
    }

    // The selectors of a request can be much larger than its frame.
    const heldBytes = Math.max(bytes + REQUEST_BYTES, message.length)
    const ofClient = (this.#inFlight.get(this.#client) ?? 0) + heldBytes
    this.#inFlight.set(this.#client, ofClient)
    let appended: Promise<AppendAck>
    if (ofClient > PEER_IN_FLIGHT_BYTES_MAX) {
      appended = Promise.reject(
        new BusyError(`The client ${this.#client} has more than ${PEER_IN_FLIGHT_BYTES_MAX} bytes in flight`, BUSY_MS)
      )
    } else if (need != null && need.level > this.#cluster.catalog.level) {
      appended = refuseAbove(need, this.#cluster)
    } else {
      const demand = {
        bytes,
        isLong: () => bytes > FRAME_BYTES_MAX,
        stream: request.stream,
        timeoutMs: request.timeoutMs,
        isAbandoned: () => this.#channel.isClosed
      }
      appended = this.#admission.run(
        this.#lane,
        demand,
        () =>
          arrived.pack == null
            ? this.#service.append(arrived.request, this.#peer)
            : this.#appendPack(request, arrived.pack)
      )
    }
    const answer = this.#answers.expect(request.stream)
    appended.then(
      ack => answer({ id, ack, credit: this.#used(bytes, heldBytes) }),
      (failure: unknown) => {
        if (arrived.pack != null && failure instanceof InvalidFrameError) {
          this.#channel.refuse(failure) // as for a frame that can't be parsed
        }
        answer({ id, failure, credit: this.#used(bytes, heldBytes) })
      }
    )
  }

  /** Unpacks a pack and appends its frame, unless the request is refused without it. */
  async #appendPack (request: AppendHead, pack: Pack): Promise<AppendAck> {
    const refusal = this.#service.checkHead?.(request, this.#peer)

    return await (refusal ?? this.#service.append({ ...request, frame: unpackAppend(pack) }, this.#peer))
  }

  #used (bytes: number, heldBytes: number): number {
    this.#inFlightBytes -= bytes
    const ofClient = this.#inFlight.get(this.#client)! - heldBytes
    if (ofClient === 0) {
      this.#inFlight.delete(this.#client)
    } else {
      this.#inFlight.set(this.#client, ofClient)
    }

    return this.#window.used(bytes)
  }

  #send (answer: AppendAnswer): void {
    try {
      if (!this.#channel.isClosed) {
        this.#channel.send(encodeAppendAnswer(answer))
      }
    } catch (err) {
      this.#channel.abort(err as Error)
    }
  }
}
