/**
 * Server streaming: one request, then a run of answers as fast as the receiver grants credit. Reads and copies use it.
 * Each is a separate protocol with a single definition, like the calls of `calls.ts`.
 */
import { onAbort } from '../../base/abort.js'
import { nextTurn } from '../../base/clock.js'
import { ClosedError, ProtocolError } from '../../base/errors.js'
import { encodeFailed, throwIfFailed } from './errors.js'
import { IdleStreamPool } from './idle-stream-pool.js'
import { ReceiveWindow, SendWindow, WINDOW_BYTES } from './window.js'
import { demandLevel, strictly, withNeed } from '../../base/level.js'
import type { ClusterLevel } from '../../base/level.js'
import type { Lane } from './admission.js'
import type { Use } from '../../access/rights.js'
import type { Channel } from './channel.js'
import type { Gate } from './gate.js'
import type { Network } from './network.js'
import type { PeerAddresses } from '../directory/service.js'

/** A decoded answer. */
export interface StreamAnswer<Event> {
  readonly event?: Event
  /** true for the last answer */
  readonly last: boolean
  /** an encoded failure, or empty */
  readonly failure: Uint8Array
}

/** most bytes waiting to be written for one client: beyond it, each of its runs sends one piece at a time */
export const PEER_QUEUED_BYTES_MAX = 32 * 1024 * 1024

/** An answer of this size shows that its receiver works through a backlog, which counts as long work. */
const BACKLOG_BYTES = 256 * 1024
/** Sending an answer counts as this fraction of a request, besides the cost of its bytes. */
const ANSWER_WEIGHT = 1 / 4

/** how long a run may wait for admission, in ms: a reader asks another node after twice this time */
const WAIT_MS_MAX = 10_000

interface Answers<Request, Event> extends Use {
  readonly protocol: string
  /** which peers may use the protocol at all */
  readonly between: 'anyone' | 'nodes'
  readonly requestBytesMax: number
  readonly answerBytesMax: number
  /** most concurrent runs per connection */
  readonly maxConcurrent: number
  /** true if a peer's streams of this protocol are counted separately from its other calls @default false */
  readonly hasOwnBudget?: boolean
  readonly encodeRequest: (request: Request) => Uint8Array
  /** @throws {ProtocolError}, which aborts the stream */
  readonly decodeRequest: (bytes: Uint8Array) => Request
  /** encodes an event as pieces, without copying the frames' bytes */
  readonly encodeEvent: (event: Event) => Uint8Array[]
  /** size of the event's frames, which is what credit counts */
  readonly bytesOf: (event: Event) => number
  /** returns the credit that a request begins with, if it asks for less than the whole window */
  readonly windowOf?: (request: Request) => number | undefined
  /** returns true if the run may wait for events, so that the caller's half-close cancels it @default false */
  readonly mayWait?: (request: Request) => boolean
  /** encodes an additional last message, if events don't say themselves which one is the last */
  readonly encodeEnd?: () => Uint8Array
  readonly decodeAnswer: (bytes: Uint8Array) => StreamAnswer<Event>
}

/**
 * the first byte of a credit message, whose first field is the number of bytes; a request begins with an id, which has
 * another tag
 */
const CREDIT_TAG = 0x08

export interface ServerStream<Request, Event> extends Answers<Request, Event> {
  readonly encodeCredit: (bytes: number) => Uint8Array
  readonly decodeCredit: (bytes: Uint8Array) => number
}

/** Bidirectional streaming without credit: the caller sends messages instead. */
export interface BidiStream<Request, Event, ClientMessage> extends Answers<Request, Event> {
  readonly encodeClientMessage: (message: ClientMessage) => Uint8Array
  readonly decodeClientMessage: (bytes: Uint8Array) => ClientMessage
}

/** Adds a listener for the caller's messages. It immediately receives those that arrived before. */
export type Listen<ClientMessage> = (listener: (message: ClientMessage) => void) => void

/**
 * Serves a run of answers for each request. An error of `answers` is sent as the last answer. After the caller has
 * closed its half, a run continues as far as its credit goes, unless it may wait. One that ends early fails with
 * `ClosedError`, so that it can't be taken for a complete one.
 */
export async function serveStreaming<Request, Event, ClientMessage = never> (
  gate: Gate,
  definition: ServerStream<Request, Event> | BidiStream<Request, Event, ClientMessage>,
  answers: (
    request: Request,
    caller: string,
    signal: AbortSignal,
    onMessage: Listen<ClientMessage>
  ) => AsyncIterable<Event>
): Promise<void> {
  const channels = new Map<string, Set<Channel>>()
  await gate.serve({
    protocol: definition.protocol,
    nodesOnly: definition.between === 'nodes',
    messageBytesMax: definition.requestBytesMax,
    streamsMax: definition.maxConcurrent,
    hasOwnBudget: definition.hasOwnBudget,
    handle: async (channel, peer, lane) => {
      let end = (): void => {}
      for (const ended of [channel.remoteEnd(), channel.closed]) {
        void ended.then(() => {
          end()
        })
      }

      let request = await channel.read({ timeoutMs: gate.firstMessageTimeoutMs })
      while (request != null) {
        await answer(channel, peer, lane, request, listener => {
          end = listener
          if (channel.isEnding) {
            listener()
          }
        })
        request = 'decodeCredit' in definition
          ? await gate.next(channel, message => message[0] === CREDIT_TAG)
          : undefined
      }
    }
  })

  /** Resolves once the last answer is sent. */
  async function answer (
    channel: Channel,
    peer: string,
    lane: Lane | undefined,
    message: Uint8Array,
    onEnd: (listener: () => void) => void
  ): Promise<void> {
    const [request, need] = withNeed(() => definition.decodeRequest(message))
    const cluster = gate.levelFor(definition.between)
    const window = new SendWindow(windowFor(definition, request))
    const stop = new AbortController()
    // This listener lasts for the whole run, so `onAbort` needn't add and remove the signal's listener for each wait.
    onAbort(stop.signal, () => {
      window.end()
    })
    onEnd(() => {
      window.end()
      if (channel.isClosed || definition.mayWait?.(request) === true) {
        stop.abort()
      }
    })
    const caller = listenToCaller(channel, peer, definition, window, cluster)
    const isAbandoned = (): boolean => stop.signal.aborted
    const client = lane?.client ?? peer
    const ofClient = channels.get(client) ?? new Set()
    channels.set(client, ofClient.add(channel))

    try {
      if (definition.between === 'nodes') {
        gate.admit(peer, definition.protocol) // the peer may have left the cluster since its stream was accepted
      }
      await gate.admission.slice(lane, { timeoutMs: WAIT_MS_MAX, isAbandoned }, () => {})
      if (need != null) {
        await demandLevel(need, cluster)
      }
      const answering = answers(request, peer, stop.signal, caller.listen)
      for await (const event of answering) {
        const bytes = definition.bytesOf(event)
        while (bytes > 0 && window.bytes <= 0 && !stop.signal.aborted) {
          if (channel.isEnding) {
            stop.abort()
          }
          await window.opened()
        }
        if (stop.signal.aborted) {
          break
        }
        window.take(bytes)
        const isBacklog = bytes >= BACKLOG_BYTES
        const demand = { bytes, weight: ANSWER_WEIGHT, isLong: () => isBacklog }
        await gate.admission.slice(bytes > 0 ? lane : undefined, demand, () => {
          if (!channel.isClosed) {
            channel.send(...definition.encodeEvent(event))
          }
          if (isBacklog) {
            channel.flush() // The encryption is most of the work, so the slice's time has to include it.
          }
        })
        if (queuedBytes(ofClient) > PEER_QUEUED_BYTES_MAX) {
          await channel.drained()
        } else if (lane == null && isBacklog) {
          // Other nodes have no lane, but encrypting a whole window for them in one turn would delay appends.
          await nextTurn(channel.clock)
        }
      }
      if (stop.signal.aborted && !channel.isClosed) {
        throw new ClosedError(
          `The answer is incomplete, because the caller has closed its half of ${definition.protocol}. Keep it open to wait, or to grant credit`
        )
      }
      if (definition.encodeEnd != null && !channel.isClosed) {
        channel.send(definition.encodeEnd())
      }
    } catch (err) {
      if (!channel.isClosed) {
        channel.send(encodeFailed(err))
      }
    } finally {
      ofClient.delete(channel)
      if (ofClient.size === 0) {
        channels.delete(client)
      }
      caller.stop()
    }
  }
}

/** Receives the caller's messages during one run: credit goes to the window, and other messages to a listener. */
function listenToCaller<Request, Event, ClientMessage> (
  channel: Channel,
  peer: string,
  definition: ServerStream<Request, Event> | BidiStream<Request, Event, ClientMessage>,
  window: SendWindow,
  cluster: ClusterLevel
): { readonly listen: Listen<ClientMessage>, readonly stop: () => void } {
  const fitting = <T>(decode: () => T): T => strictly(decode, cluster.catalog.level)
  let hear: ((message: ClientMessage) => void) | undefined
  const early: ClientMessage[] = []
  let earlyBytes = 0
  const stop = channel.onMessage(message => {
    if ('decodeCredit' in definition) {
      window.grant(fitting(() => definition.decodeCredit(message)))
    } else if (hear == null) {
      earlyBytes += message.length
      // Messages are kept until there is a listener, so the caller may only send a limited number of bytes before.
      if (earlyBytes > definition.requestBytesMax) {
        throw new ProtocolError(`${peer} sent more than ${definition.requestBytesMax} bytes before it was answered`)
      }
      early.push(fitting(() => definition.decodeClientMessage(message)))
    } else {
      hear(fitting(() => definition.decodeClientMessage(message)))
    }
  })
  const listen: Listen<ClientMessage> = listener => {
    hear = listener
    early.splice(0).forEach(listener)
  }

  return { listen, stop }
}

function windowFor<Request> ({ windowOf }: Pick<Answers<Request, never>, 'windowOf'>, request: Request): number {
  return Math.min(WINDOW_BYTES, windowOf?.(request) ?? WINDOW_BYTES)
}

function queuedBytes (channels: ReadonlySet<Channel>): number {
  let bytes = 0
  for (const channel of channels) {
    bytes += channel.queuedBytes
  }

  return bytes
}

/**
 * Requests a run from a node. Ending the iteration early closes the stream.
 *
 * @param onOpen - receives a function that sends messages to the node, and does nothing once the stream has ended
 * @throws {ClosedError} if the run ends before its last answer
 */
export async function* callStreaming<Request, Event, ClientMessage = never> (
  network: Network,
  definition: ServerStream<Request, Event> | BidiStream<Request, Event, ClientMessage>,
  peer: PeerAddresses,
  request: Request,
  signal: AbortSignal,
  onOpen?: (say: (message: ClientMessage) => void) => void
): AsyncGenerator<Event, void, undefined> {
  const streams = IdleStreamPool.of(network)
  const open = async (): Promise<Channel> =>
    await streams.open(peer, definition.protocol, definition.answerBytesMax, signal)
  const resting = 'encodeCredit' in definition ? streams.take(peer, definition.protocol) : undefined
  let channel = resting ?? await open()
  const window = new ReceiveWindow()
  const grantBytes = windowFor(definition, request) / 4
  let whole = false
  // This empty listener keeps `onAbort` from adding and removing the signal's listener for each answer.
  const forget = onAbort(signal, () => {})

  try {
    channel.send(definition.encodeRequest(request))
    if ('encodeClientMessage' in definition) {
      onOpen?.(said => {
        sendOn(channel, definition.encodeClientMessage(said))
      })
    }
    let message = await channel.read({ signal })
    if (message == null && channel === resting) {
      // the peer had closed the idle stream before the request arrived
      channel = await open()
      channel.send(definition.encodeRequest(request))
      message = await channel.read({ signal })
    }

    let early: EarlyAnswer<Event> | undefined
    while (true) {
      if (message == null) {
        throw new ClosedError(`${peer.peerId} ended ${definition.protocol} before its last answer`)
      }
      const { event, last, failure } = early?.message === message ? early.answer : definition.decodeAnswer(message)
      whole = last
      throwIfFailed({ failure })
      early = last ? undefined : decodeEarly(definition, channel.nextMessage)
      if (event !== undefined) {
        yield event
      }
      if (last) {
        return
      }
      const credit = window.used(event === undefined ? 0 : definition.bytesOf(event), grantBytes)
      if (credit > 0 && 'encodeCredit' in definition) {
        sendOn(channel, definition.encodeCredit(credit))
      }
      message = await channel.read({ signal })
    }
  } finally {
    forget()
    if (!whole) {
      channel.abort(new ClosedError('the reader has what it wanted'))
    } else if (!('encodeCredit' in definition) || !streams.rest(channel, peer, definition.protocol)) {
      await channel.end()
    }
  }
}

interface EarlyAnswer<Event> {
  readonly message: Uint8Array
  readonly answer: StreamAnswer<Event>
}

/**
 * Decodes the next answer while the previous one is still in use, because decoding may start work in other threads.
 * Returns undefined for an invalid answer, whose error is thrown when its turn comes.
 */
function decodeEarly<Event> (
  { decodeAnswer }: Pick<Answers<never, Event>, 'decodeAnswer'>,
  message: Uint8Array | undefined
): EarlyAnswer<Event> | undefined {
  try {
    return message == null ? undefined : { message, answer: decodeAnswer(message) }
  } catch {
    return undefined
  }
}

/** If the stream ended meanwhile, there may still be answers to read, but the message is no longer needed. */
function sendOn (channel: Channel, message: Uint8Array): void {
  if (!channel.isClosed) {
    channel.send(message)
  }
}
