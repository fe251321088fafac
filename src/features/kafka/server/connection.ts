/**
 * One client's connection: reads its requests, and sends the responses in their order. A complete request is carried
 * out even if the socket ends first, because a producer with `acks=0` closes it right after its last request.
 */
import { once } from 'node:events'
import { onAbort, unlessAborted } from '../../../base/abort.js'
import { nextTurn } from '../../../base/clock.js'
import { ProtocolError } from '../../../base/errors.js'
import { Lane } from '../../../protocols/wire/admission.js'
import { APIS } from '../wire/apis.js'
import { decodeHeader, decodeRequest, encodeResponse } from '../wire/codec.js'
import { KAFKA } from '../wire/errors.js'
import { ApiVersionsApi } from '../wire/messages/api-versions.js'
import { ProduceApi } from '../wire/messages/produce.js'
import { BARE_HEADER, encodeBare } from '../users/bare-messages.js'
import { ReceivedBytes } from './received-bytes.js'
import { Rounds } from './rounds.js'
import { hasVersion } from '../wire/schema.js'
import type { Socket } from 'node:net'
import type { Clock } from '../../../base/clock.js'
import type { Logger } from '../../../base/log.js'
import type { Admission } from '../../../protocols/wire/admission.js'
import type { ApiName, ApiOf, RequestOf, ResponseOf } from '../wire/apis.js'
import type { RequestHeader } from '../wire/codec.js'
import type { RequestBudget } from './request-budget.js'
import type { RequestMemory } from '../../logins/server/request-memory.js'
import type { Handlers, Session } from '../session.js'

/**
 * The maximum number of bytes of a request other than Produce. Without a limit, the first bytes of a port scan could
 * announce a request of a gigabyte.
 */
export const REQUEST_BYTES_MAX = 16 * 1024 * 1024
/**
 * The maximum number of bytes of a Produce request. It is high because clients put the batches for all partitions of a
 * node into one request, and repeat a refused request unchanged.
 */
export const PRODUCE_BYTES_MAX = 64 * 1024 * 1024
/** the maximum number of bytes of a request from a client without any permission */
export const STRANGER_BYTES_MAX = 64 * 1024
/** the same during a login, because a token may list many groups. Kafka has the same limit */
export const LOGIN_BYTES_MAX = 512 * 1024
/**
 * The maximum number of requests of a connection that are being processed or wait for their responses. At this limit,
 * the connection stops reading. A client without any permission may only have one request.
 */
const REQUESTS_MAX = 32
/**
 * The maximum number of bytes of a connection's requests in flight. Catenary's own clients have the same limit for
 * unacknowledged writes. Further requests would only wait in memory, which slows the node down.
 */
export const IN_FLIGHT_BYTES_MAX = 2 * 1024 * 1024
/**
 * A request of up to this size never waits for memory if its connection has no other request in flight. So the gateway
 * may exceed its memory limit by one such request for each connection. With the limit of 4,000 connections, that adds
 * up to 16 MiB at most.
 */
const SMALL_BYTES_MAX = 4 * 1024
const FIRST_REQUEST_MS = 10_000
const IDLE_MS = 10 * 60_000
/** how long a client may take to send the rest of a request, in ms. The request's memory stays reserved meanwhile */
const INCOMPLETE_MS_MAX = 30_000
/** how long a client may leave a response unread, in ms */
const UNREAD_MS_MAX = 60_000
/**
 * How long after the end of its login a request may still begin, if it has arrived in time, in ms. Dropping a request
 * also loses the responses to the Produce requests behind it, so an ordinary short wait must not have that effect.
 */
export const LATE_BEGIN_MS_MAX = 2_000

/** how long the gateway waits for running requests when it stops, in ms */
const LAST_RESPONSES_MS = 500

/** each request begins with its length */
const LENGTH_BYTES = 4
/** the position in a request at which its API key ends. That key follows the request's length */
const KEY_END = 6
const HEADER_BYTES_MIN = 10
/**
 * The requests that count as in progress for the node's `Admission` until they are answered. For other requests, only
 * the beginning counts, because they are cheap, work in slices, or may wait a long time for records or other clients.
 */
const COUNTED: readonly ApiName[] = ['ListOffsets', 'CreateTopics', 'CreatePartitions']
/** The requests that don't wait for a turn. Heartbeats keep groups alive, and Produce lets each batch wait instead. */
const IMMEDIATE: readonly ApiName[] = ['Heartbeat', 'ConsumerGroupHeartbeat', 'ShareGroupHeartbeat', 'Produce']

export interface ConnectionOptions {
  readonly socket: Socket
  readonly listener: number
  readonly isPrivate: boolean
  /** peer id of clients that don't log in */
  readonly peer: string
  readonly handlers: Partial<Handlers>
  /** By API: returns how long the client has to wait for its quota before this request is processed, in ms. */
  readonly delaysMs: { readonly [Name in ApiName]?: (request: RequestOf<Name>, session: Session) => number }
  /** returns true if the peer has any permission */
  readonly hasAnyRight: (peer: string) => boolean
  /** returns the name of the client in errors @default its peer id */
  readonly principalOf?: (client: Pick<Session, 'connection' | 'peer'>) => string
  /** returns the name under which a login gets its shares of memory, time and connections @default its peer id */
  readonly clientOf?: (peer: string) => string
  readonly onLogin?: (client: string) => void
  readonly admission: Pick<Admission, 'run' | 'slice'>
  /** returns true while Produce requests should begin in rounds (see `Rounds`) @default never */
  readonly needsRounds?: () => boolean
  readonly memory: RequestMemory
  readonly budget: RequestBudget
  readonly onResponse: (api: string, errors: readonly number[]) => void
  readonly clock: Clock
  readonly log: Logger
}

export class Connection {
  /** when it was opened, by the monotonic clock */
  readonly openedMs: number
  exchange: Session['connection']['exchange']
  /** the peer id that the client has logged in as; the anonymous peer id until then */
  #peer: string
  /** the name under which this connection's requests take memory */
  #client: string
  readonly #host: string
  /** when the login expires, by the monotonic clock */
  #loginEndsMs = Infinity
  #isLoginRevoked = false
  readonly #options: ConnectionOptions
  /** aborts when the connection stops carrying out requests */
  readonly #end = new AbortController()
  /** aborts when no further bytes will arrive */
  readonly #leaving = new AbortController()
  /** aborts when no further response can be sent */
  readonly #closed = new AbortController()
  /** true once the node is about to stop. Requests then no longer wait for quotas and budgets */
  #isStopping = false
  /** is called whenever the connection goes back to reading, after it has begun all complete requests */
  #onReading = (): void => {}
  /** ends the current wait for a quota or a budget */
  #endWait = (): void => {}
  #hasHadRequest = false
  #closesAfterResponse = false
  #afterResponse: (() => void) | undefined
  #interrupt = (): void => {}
  readonly #received = new ReceivedBytes()
  readonly #rounds: Rounds
  #lane: Lane
  #inFlight = 0
  #inFlightBytes = 0
  /** how long the next request has waited for its client's quota, in ms */
  #throttleMs = 0
  /** releases the memory that is reserved for the first request in `#received`; undefined until it is reserved */
  #releaseFirst: (() => void) | undefined
  #stopIncomplete: (() => void) | undefined
  /** True while the next request waits for memory or for its client. The connection reads nothing meanwhile. */
  #isWaiting = false
  #stopTimer: () => void
  /** settled when all responses so far were sent */
  #sent: Promise<void> = Promise.resolve()
  /** settled when all Produce requests so far have ended */
  #produced: Promise<void> = Promise.resolve()

  constructor (options: ConnectionOptions) {
    const { socket, clock, peer } = options
    this.openedMs = clock.nowMs()
    this.#options = options
    this.#rounds = new Rounds(clock, options.needsRounds ?? (() => false))
    this.#peer = peer
    this.#client = peer
    this.#host = socket.remoteAddress ?? ''
    this.#lane = new Lane(`${peer} ${this.#host}`) // Until they log in, clients are told apart by their addresses.
    this.#stopTimer = clock.after(FIRST_REQUEST_MS, () => {
      socket.destroy()
    })
    onAbort(this.#leaving.signal, () => {
      this.#interrupt()
    })
    onAbort(this.#end.signal, () => {
      this.#leaving.abort()
      this.#stopIncomplete?.()
      this.#releaseFirst?.()
      this.#releaseFirst = undefined
      this.#onReading()
    })
    socket.allowHalfOpen = true // a client that has closed only its half still gets its responses
    socket.setNoDelay(true)
    socket.on('data', (chunk: Buffer) => {
      this.#received.add(chunk)
      this.#receive()
    })
    socket.on('error', err => {
      options.log.trace('the connection of %s failed: %e', socket.remoteAddress, err)
    })
    socket.on('end', () => {
      this.#leaving.abort()
      this.#receive()
    })
    socket.on('close', () => {
      this.#stopTimer()
      this.#closed.abort()
      // A socket that was paused still has the bytes that it has read ahead. They may be complete requests, so they are
      // collected here.
      socket.removeAllListeners('data')
      for (let chunk = socket.read() as Buffer | null; chunk != null; chunk = socket.read() as Buffer | null) {
        this.#received.add(chunk)
      }
      this.#leaving.abort()
      this.#receive()
    })
    socket.on('timeout', () => {
      socket.destroy()
    })
    socket.resume()
  }

  /**
   * True if the client has no permission at all. A client that hasn't logged in has the permissions of the anonymous
   * peer.
   */
  get isStranger (): boolean {
    return !this.#options.hasAnyRight(this.#peer)
  }

  /** Calls `call` once the socket is closed and the connection has stopped carrying out the client's requests. */
  onEnd (call: () => void): void {
    onAbort(this.#closed.signal, () => {
      onAbort(this.#end.signal, call)
    })
  }

  /**
   * Resolves when the Produce requests that have arrived so far have ended, including those that are still in the
   * system's buffer. From now on, no request waits for a quota or a budget.
   */
  async finishWrites (): Promise<void> {
    const { clock } = this.#options
    this.#isStopping = true
    this.#endWait()
    let receivedBytes = -1
    while (receivedBytes !== this.#received.total && !this.#end.signal.aborted) {
      receivedBytes = await new Promise<number>(resolve => {
        this.#onReading = () => resolve(this.#received.total)
        this.#receive()
      })
      // Node.js reads the socket between two turns of the event loop, so this lets more bytes arrive.
      await nextTurn(clock)
      await nextTurn(clock)
    }
    await this.#produced
  }

  /**
   * Drops the requests that aren't in flight yet, ends all waits, sends the responses that are ready by then, and
   * closes the connection. If the login is revoked, the requests that wait behind another request are dropped too.
   */
  async close ({ isLoginRevoked = false } = {}): Promise<void> {
    const { socket, clock } = this.#options
    this.#isLoginRevoked ||= isLoginRevoked
    this.#end.abort()
    socket.pause()
    await unlessAborted(this.#sent, clock.timeout(LAST_RESPONSES_MS)).catch(() => {})
    socket.destroy()
  }

  /** Closes the connection once the next response is sent. */
  closeAfterResponse (): void {
    this.#closesAfterResponse = true
  }

  /**
   * Calls `call` once the next response is written. The next response is the caller's own only if its request began
   * after all earlier responses were sent. That is true of all requests except Produce and Heartbeat.
   */
  afterResponse (call: () => void): void {
    this.#afterResponse = call
  }

  logIn (peer: string, lifetimeMs: number): void {
    if (peer !== this.#peer) {
      this.#client = this.#options.clientOf?.(peer) ?? peer
      this.#lane = new Lane(this.#client)
    }
    this.#peer = peer
    this.#loginEndsMs = this.#options.clock.nowMs() + lifetimeMs
    this.#options.onLogin?.(this.#client)
  }

  /**
   * Processes all requests that have arrived completely, and continues reading from the socket if the connection can
   * take more requests.
   */
  #receive (): void {
    const { socket } = this.#options
    const { isStranger } = this
    try {
      for (let size = this.#nextSize(isStranger); size != null; size = this.#nextSize(isStranger)) {
        this.#handle(size)
      }
    } catch (err) {
      this.#received.clear() // nothing after an invalid request is carried out
      this.#fail(err as Error)
    }
    if (this.#leaving.signal.aborted) {
      this.#endIfDone()
      return
    }
    // Until the memory of a request is reserved, only the four bytes with its length are read.
    const bytesMax = this.#releaseFirst == null ? LENGTH_BYTES : LENGTH_BYTES + PRODUCE_BYTES_MAX
    if (this.#received.length >= bytesMax || this.#isWaiting || this.#isBusy(isStranger)) {
      socket.pause()
    } else if (!socket.destroyed) {
      // A destroyed socket isn't resumed, because resuming would discard the bytes that the socket has read ahead.
      socket.resume()
      this.#onReading()
    }
  }

  /** Ends the connection of a client that has left, unless a request still runs or waits for its turn. */
  #endIfDone (): void {
    if (this.#inFlight === 0 && !this.#isWaiting && !this.#end.signal.aborted) {
      this.#end.abort()
      this.#options.socket.destroySoon()
    }
  }

  /** Returns the size of the next request, including its length, if it can be processed now. */
  #nextSize (isStranger: boolean): number | undefined {
    if (this.#received.length < LENGTH_BYTES || this.#isWaiting || this.#end.signal.aborted) {
      return undefined
    }
    const length = this.#received.peek(LENGTH_BYTES).readInt32BE()
    const lengthMin = this.exchange === 'bare' ? 0 : HEADER_BYTES_MIN
    const strangerBytesMax = this.exchange == null ? STRANGER_BYTES_MAX : LOGIN_BYTES_MAX
    if (length < lengthMin || length > (isStranger ? strangerBytesMax : this.#bytesMax())) {
      throw new ProtocolError(`A request has ${length} bytes`)
    }
    const size = LENGTH_BYTES + length

    const isReady = this.#reserve(size) && this.#hasArrived(size) && !this.#isBusy(isStranger)

    return isReady && !this.#waits(this.#options.budget.pauseMs({ peer: this.#peer, host: this.#host }))
      ? size
      : undefined
  }

  /** Returns the size limit for the next request. Until the key of its API has arrived, that is the highest limit. */
  #bytesMax (): number {
    const key = this.#received.length < KEY_END
      ? ProduceApi.key
      : this.#received.peek(KEY_END).readInt16BE(LENGTH_BYTES)

    return key === ProduceApi.key && this.exchange == null ? PRODUCE_BYTES_MAX : REQUEST_BYTES_MAX
  }

  /**
   * Reserves the memory of the next request, unless it is reserved already. Returns false if the request has to wait
   * for memory.
   */
  #reserve (size: number): boolean {
    const { memory } = this.#options
    const isSmall = size <= SMALL_BYTES_MAX
    // Every connection may have one small request even if the memory is used up, so that heartbeats and logins
    // continue.
    if (this.#releaseFirst != null || (isSmall && this.#inFlight === 0) || memory.admits(this.#client, size)) {
      this.#releaseFirst ??= memory.take(this.#client, size)
      return true
    }
    // A small request needs no callback: it continues when this connection's other requests are answered.
    if (!isSmall) {
      this.#isWaiting = true
      memory.onAdmitted(this.#client, size, () => {
        this.#continue()
      })
    }

    return false
  }

  /** Returns true if the next request is complete. Otherwise, starts the timeout for its remaining bytes. */
  #hasArrived (size: number): boolean {
    const { clock, socket } = this.#options
    if (this.#received.length >= size) {
      this.#stopIncomplete?.()
      this.#stopIncomplete = undefined
      return true
    }
    this.#stopIncomplete ??= clock.every(INCOMPLETE_MS_MAX, () => {
      if (!socket.isPaused()) {
        this.#fail(new ProtocolError(`A request of ${size} bytes was not complete after ${INCOMPLETE_MS_MAX} ms`))
      }
    })

    return false
  }

  #isBusy (isStranger: boolean): boolean {
    return this.#inFlight >= (isStranger || this.exchange != null ? 1 : REQUESTS_MAX) ||
      this.#inFlightBytes >= IN_FLIGHT_BYTES_MAX
  }

  /**
   * Stops reading for `ms`, because the client has used up its quota or its budget. Returns false, and doesn't wait, if
   * `ms` is 0 or the node is stopping.
   */
  #waits (ms: number): boolean {
    if (ms <= 0 || this.#isStopping) {
      return false
    }
    this.#isWaiting = true
    const disarm = this.#options.clock.after(ms, () => {
      this.#endWait()
    })
    this.#endWait = () => {
      disarm()
      this.#endWait = () => {}
      this.#continue()
    }

    return true
  }

  #continue (): void {
    this.#isWaiting = false
    this.#receive()
  }

  /** Passes the next request to the handler of its API. */
  #handle (size: number): void {
    const bytes = this.#received.peek(size).subarray(LENGTH_BYTES, size)
    const header = this.exchange === 'bare' ? BARE_HEADER : decodeHeader(bytes)
    const api = APIS.get(header.key)
    if (this.exchange != null && api?.name !== 'SaslAuthenticate') {
      throw new ProtocolError(
        `Client ${header.clientId} sent request ${api?.name ?? header.key} while it was logging in`
      )
    }
    if (this.#options.clock.nowMs() >= this.#loginEndsMs && api?.name.startsWith('Sasl') !== true) {
      this.#refuseRest()
    } else if (api?.name === 'ApiVersions' && header.version > api.versions.max) {
      const response = { errorCode: KAFKA.unsupportedVersion, apiKeys: versionsOf(this.#options.handlers) }
      this.#received.remove(size)
      this.#send<'ApiVersions'>(ApiVersionsApi, { ...header, version: 0 }, Promise.resolve(response), size)
    } else if (api != null && hasVersion(api.versions, header.version)) {
      this.#process(api, header, bytes)
    } else {
      throw unsupported(header)
    }
  }

  /**
   * Drops the next request and all later ones, because the login has expired. The connection ends once the earlier
   * requests are answered, so that the client knows which requests to repeat.
   */
  #refuseRest (): void {
    const { socket, log } = this.#options
    log('closing the connection of a Kafka client at %s, because its login has expired', this.#host)
    socket.removeAllListeners('data')
    socket.resume() // Unread bytes would turn the close into a reset, which can discard the last responses.
    this.#received.clear()
    this.#leaving.abort()
  }

  /**
   * Processes a request. If its client has to wait for its quota, the request stays in the buffer until the wait is
   * over.
   */
  #process<Name extends ApiName> (api: ApiOf<Name>, header: RequestHeader, bytes: Uint8Array): void {
    const { socket, listener, isPrivate, handlers, delaysMs, admission } = this.#options
    const handler = handlers[api.name]
    if (handler == null) {
      throw unsupported(header)
    }
    const size = LENGTH_BYTES + bytes.length
    const request = header === BARE_HEADER
      ? { authBytes: bytes } as unknown as RequestOf<Name>
      : decodeRequest(api, header.version, bytes)
    const session: Session = {
      peer: this.#peer,
      principal: this.#options.principalOf?.({ connection: this, peer: this.#peer }) ?? this.#peer,
      clientId: header.clientId,
      version: header.version,
      listener,
      host: this.#host,
      isPrivate,
      logIn: (peer, lifetimeMs) => {
        this.logIn(peer, lifetimeMs)
      },
      lane: this.#lane,
      connection: this,
      signal: this.#end.signal,
      leaving: this.#leaving.signal,
      onInterruption: call => {
        this.#interrupt = call
      }
    }
    if (!this.#hasHadRequest) {
      this.#hasHadRequest = true
      this.#stopTimer()
      socket.setTimeout(IDLE_MS)
    }
    const waitMs = delaysMs[api.name]?.(request, session) ?? 0
    if (this.#waits(waitMs)) {
      this.#throttleMs += waitMs
      return
    }
    const throttleMs = this.#throttleMs
    this.#throttleMs = 0

    this.#received.remove(size)
    const run = async (): Promise<ResponseOf<Name> | undefined> => {
      const lane = IMMEDIATE.includes(api.name) ? undefined : session.lane
      const handle = async (): Promise<ResponseOf<Name> | undefined> => await handler(request, session)
      const response = COUNTED.includes(api.name)
        ? await admission.run(lane, {}, handle)
        : await admission.slice(lane, {}, handle)
      return response == null || throttleMs === 0 ? response : { ...response, throttleTimeMs: throttleMs }
    }
    if (api.name === 'Produce') {
      this.#send(api, header, this.#rounds.run(size, run), size)
      this.#produced = this.#sent
    } else if (api.name === 'Heartbeat') {
      this.#send(api, header, run(), size)
    } else {
      this.#send(api, header, this.#afterEarlier(api.name, run), size)
    }
  }

  /**
   * Begins a request once the client has taken the earlier responses, so that responses don't pile up in memory for a
   * slow client. The client decides how long that takes, so the connection ends instead if the login is over by then.
   */
  #afterEarlier<T> (name: ApiName, run: () => Promise<T>): Promise<T | undefined> {
    const { clock, socket } = this.#options
    const latestMs = name.startsWith('Sasl') ? Infinity : this.#loginEndsMs + LATE_BEGIN_MS_MAX

    return this.#sent.then(() => {
      if (!this.#isLoginRevoked && clock.nowMs() < latestMs) {
        return run()
      }
      if (!this.#end.signal.aborted) {
        this.#refuseRest()
        this.#end.abort()
      }
      if (socket.writable) {
        socket.destroySoon() // The client would take any later response for that of this request.
      }
      return undefined
    })
  }

  #send<Name extends ApiName> (
    api: ApiOf<Name>,
    header: RequestHeader,
    response: Promise<ResponseOf<Name> | undefined>,
    size: number
  ): void {
    const { budget, onResponse } = this.#options
    const release = this.#releaseFirst!
    this.#releaseFirst = undefined
    this.#inFlight++
    this.#inFlightBytes += size
    // This avoids an unhandled rejection: the response is only awaited after the earlier responses.
    response.catch(() => {})
    this.#sent = this.#sent.then(async () => {
      const message = await response
      if (message != null) {
        const { parts, errors } = header === BARE_HEADER
          ? encodeBare(message)
          : encodeResponse(api, header.version, header.correlation, message)
        const bytes = parts.reduce((sum, part) => sum + part.length, size)
        budget.answered(
          { peer: this.#peer, host: this.#host },
          api.name,
          bytes,
          errors.length + Number(this.isStranger)
        )
        onResponse(api.name, errors)
        await this.#write(parts)
        if (this.#options.socket.writableLength === 0 && !this.#options.socket.destroyed) {
          this.#afterResponse?.()
        }
        this.#afterResponse = undefined
        if (this.#closesAfterResponse) {
          this.#end.abort()
          this.#options.socket.destroySoon()
        }
      }
    }).catch((err: unknown) => {
      this.#fail(err as Error)
    }).finally(() => {
      const end = (): void => {
        this.#inFlight--
        this.#inFlightBytes -= size
        release()
        this.#receive()
      }
      // A socket's buffer can hold thousands of requests that are answered immediately. So while further requests have
      // arrived, this request keeps its place among those in flight until the node's other work has had a turn.
      if (this.#received.length > 0) {
        this.#options.clock.defer(end)
      } else {
        end()
      }
    })
  }

  /** Sends a response. Resolves when the socket's buffer has room again. */
  async #write (parts: readonly Uint8Array[]): Promise<void> {
    const { socket, clock } = this.#options
    if (!socket.writable) {
      return
    }
    socket.cork()
    const isTaken = parts.map(part => socket.write(part)).every(Boolean)
    socket.uncork()
    if (isTaken || socket.destroyed) {
      return
    }
    const disarm = clock.after(UNREAD_MS_MAX, () => {
      socket.destroy()
    })
    try {
      await once(socket, 'drain', { signal: this.#closed.signal })
    } finally {
      disarm()
    }
  }

  #fail (err: Error): void {
    const { socket, log } = this.#options
    if (!this.#end.signal.aborted && !socket.destroyed) {
      log('closing the connection of a Kafka client at %s: %e', this.#host, err)
      socket.destroy()
    }
  }
}

/** Returns the APIs that are served, with their versions. */
export function versionsOf (handlers: Partial<Handlers>): ResponseOf<'ApiVersions'>['apiKeys'] {
  return [...APIS.values()].filter(({ name }) => name in handlers).sort((a, b) => a.key - b.key).map(
    ({ key, versions }) => ({ apiKey: key, minVersion: versions.min, maxVersion: versions.max })
  )
}

function unsupported ({ key, version, clientId }: RequestHeader): ProtocolError {
  const name = APIS.get(key)?.name ?? key

  return new ProtocolError(`Client ${clientId} sent request ${name} version ${version}, which is not supported`)
}
