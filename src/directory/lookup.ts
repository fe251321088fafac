/**
 * Finds a stream's tail from the answers of connected nodes, from the DHT, and by walking forwards from any segment
 * that one of them named: a shard of a sealed segment knows its successor, and a shard of an open one its master. So an
 * old segment's id and one reachable node are enough.
 *
 * All results are hints. Answers are compared by (number, epoch); none is cached here.
 */
import { withTimeout } from '../base/deadline.js'
import { StreamNotFoundError, StreamUnavailableError } from '../base/errors.js'
import type { Clock } from '../base/clock.js'
import type { SegmentId, StreamId } from '../chain/index.js'
import type {
  LookupAnswer,
  LookupKey,
  LookupRequest,
  PeerAddresses,
  SegmentInfo
} from '../protocols/directory/service.js'
import type { ContentDirectory, DirectoryDialer } from './ports.js'
import type { Tail } from './tail-record.js'

/** number of connected nodes that are asked concurrently */
const FAN_OUT = 3
/** maximum number of connected nodes that are asked before the DHT, which costs less than asking all of many nodes */
export const CONNECTED_MAX = 12
/** limit for one node, in ms: a dead node's dial must not delay the others */
export const ASK_TIMEOUT_MS = 2_000
/** limit for the DHT, in ms */
export const DHT_TIMEOUT_MS = 5_000
/** maximum number of consecutive segments in a walk: usually it can skip many of them */
const STEPS_MAX = 4_096

export interface LookupPorts {
  readonly self: string
  readonly clock: Clock
  readonly dialer: DirectoryDialer
  readonly content?: ContentDirectory
  /** true if all members are asked before the DHT, however many cells they are @default false */
  readonly isSmall?: boolean
  /** Decodes and judges a record from the DHT; returns undefined if it is useless. */
  readonly open: (record: Uint8Array) => Promise<Tail | undefined>
  /** Called with every answer, whose content may be cached as hints. */
  readonly onAnswer: (answer: LookupAnswer, from: string) => void
  readonly onError: (err: unknown, what: string) => void
}

/** A segment that a node has named, and the nodes that may know more. */
interface Lead {
  readonly segment: SegmentId
  readonly number: number
  readonly epoch: number
  /** the nodes to ask: its shards, the master first */
  readonly peers: readonly string[]
  /** the node's answer */
  readonly answer?: LookupAnswer
  /** a shard of that same segment has answered, so no other node knows more */
  readonly certain: boolean
}

export interface LookupStart {
  /** the stream to find, if the key or the catalog determines it */
  readonly stream?: StreamId
  /** a known segment of it, with its possible holders */
  readonly known?: SegmentInfo
}

/** A single lookup. Create a new instance for each. */
export class Lookup {
  readonly #ports: LookupPorts
  readonly #request: LookupRequest
  readonly #signal: AbortSignal
  readonly #tried = new Set<string>()
  readonly #failed = new Set<string>()
  /** segments whose shards were asked */
  readonly #walked = new Set<SegmentId>()
  #stream: StreamId | undefined
  #best: Lead | undefined
  /** the newest certain answer, in case newer ones lead nowhere */
  #certain: Lead | undefined

  constructor (ports: LookupPorts, request: LookupRequest, signal: AbortSignal) {
    this.#ports = ports
    this.#request = request
    this.#signal = signal
  }

  /**
   * @throws {StreamNotFoundError} if no node knows the stream, or every node answers that it doesn't have the segment
   * @throws {StreamUnavailableError} if it exists or may exist, and no node with the information answers
   */
  async run ({ stream, known }: LookupStart): Promise<LookupAnswer> {
    this.#stream = stream
    if (known != null) {
      this.#offer(leadOf(known, 0, known.shards[0]?.peerId))
      await this.#walk()
    }

    await this.#askConnected(0, this.#connectedMax)
    if (!this.#isDeniedByAll) {
      await this.#askDht()
      await this.#walkFromKey()
      await this.#askOthers()
    }
    this.#signal.throwIfAborted()

    const answer = this.#certain?.answer
    if (answer != null) {
      return answer
    }

    const name = this.#stream ?? nameOfKey(this.#request.key)
    const hasAnswer = this.#failed.size < this.#tried.size
    if (this.#best == null && (this.#isOfUnknown ? this.#isDeniedByAll : hasAnswer || this.#tried.size === 0)) {
      throw new StreamNotFoundError(name)
    }
    throw new StreamUnavailableError(name, [...this.#tried])
  }

  get #done (): boolean {
    return this.#best?.certain === true || this.#signal.aborted
  }

  /** true if the key is a segment of an unknown stream */
  get #isOfUnknown (): boolean {
    return this.#stream == null && 'segment' in this.#request.key
  }

  /** Returns true if the segment doesn't exist. Only its holders know its stream, so every node has to deny it. */
  get #isDeniedByAll (): boolean {
    return this.#isOfUnknown && this.#failed.size === 0 && this.#ports.dialer.areAllUp() &&
      this.#connected().every(peer => this.#tried.has(peer))
  }

  /** Asks all remaining nodes, because none of the probable holders has the segment. */
  async #askOthers (): Promise<void> {
    if (this.#isOfUnknown) {
      await this.#askConnected(this.#connectedMax)
    }
  }

  get #connectedMax (): number {
    return this.#ports.isSmall === true ? Infinity : CONNECTED_MAX
  }

  #connected (): string[] {
    return this.#ports.dialer.connected().filter(peer => peer !== this.#ports.self)
  }

  async #askConnected (from: number, to?: number): Promise<void> {
    const peers = this.#connected().slice(from, to)

    for (let at = 0; at < peers.length && !this.#done; at += FAN_OUT) {
      await this.#askAll(peers.slice(at, at + FAN_OUT), this.#request)
      await this.#walk()
    }
  }

  /**
   * Returns the DHT; undefined if all nodes are connected: then it can't know more than they do, and a query costs many
   * requests to each.
   */
  get #content (): ContentDirectory | undefined {
    const { content, dialer } = this.#ports

    return dialer.areAllUp() && this.#connected().length <= this.#connectedMax ? undefined : content
  }

  async #askDht (): Promise<void> {
    const { open, onError } = this.#ports
    const content = this.#content
    const stream = this.#stream
    if (this.#done || content == null || stream == null) {
      return
    }

    try {
      const record = await this.#withTimeout(DHT_TIMEOUT_MS, async signal => await content.getTail(stream, signal))
      const tail = record == null ? undefined : await open(record)
      if (tail?.stream === stream) {
        await Promise.all(tail.shards.map(async ({ peerId, addresses }) => {
          await this.#remember({ peerId, addresses })
        }))
        this.#offer(leadOf({ ...tail, sealed: tail.locked }, tail.epoch, tail.master))
      }
    } catch (err) {
      onError(err, `the tail of ${stream} in the DHT`)
    }

    await this.#walk()
  }

  /** Starts from a key that is a segment, if no node has named one: the DHT may know its holders. */
  async #walkFromKey (): Promise<void> {
    const { key } = this.#request
    if (this.#done || this.#best != null || !('segment' in key)) {
      return
    }

    await this.#askAbout(key.segment, undefined, await this.#providersOf(key.segment))
    await this.#walk()
  }

  /** Walks from the newest known segment to the one whose shards know no newer one. */
  async #walk (): Promise<void> {
    for (let step = 0; step < STEPS_MAX && !this.#done; step++) {
      const lead = this.#best
      if (lead == null || this.#walked.has(lead.segment)) {
        return
      }
      this.#walked.add(lead.segment)

      await this.#askAbout(lead.segment, lead, lead.peers)
      if (this.#best === lead) {
        // none of its shards knows more: other nodes may have a copy, and know its successor
        await this.#askAbout(lead.segment, lead, await this.#providersOf(lead.segment))
      }
    }
  }

  async #providersOf (segment: SegmentId): Promise<string[]> {
    const { onError } = this.#ports
    const content = this.#content
    if (content == null) {
      return []
    }

    try {
      const providers = await this.#withTimeout(
        DHT_TIMEOUT_MS,
        async signal => await content.findProviders(segment, signal)
      )
      await Promise.all(providers.map(async provider => {
        await this.#remember(provider)
      }))

      return providers.map(provider => provider.peerId)
    } catch (err) {
      onError(err, `providers of ${segment} in the DHT`)
      return []
    }
  }

  /** Asks nodes about a segment until one knows more than `lead`. */
  async #askAbout (segment: SegmentId, lead: Lead | undefined, peers: readonly string[]): Promise<void> {
    const request: LookupRequest = { ...this.#request, key: { segment } }
    const others = peers.filter(peer => peer !== this.#ports.self)

    for (let at = 0; at < others.length && this.#best === lead; at += FAN_OUT) {
      await this.#askAll(others.slice(at, at + FAN_OUT), request)
    }
  }

  async #askAll (peers: readonly string[], request: LookupRequest): Promise<void> {
    await Promise.all(peers.map(async peer => {
      await this.#ask(peer, request)
    }))
  }

  async #ask (peer: string, request: LookupRequest): Promise<void> {
    if (this.#signal.aborted) {
      return
    }

    this.#tried.add(peer)
    try {
      const answer = await this.#withTimeout(
        ASK_TIMEOUT_MS,
        async signal => await this.#ports.dialer.ask(peer, request, signal)
      )
      this.#failed.delete(peer)
      if (this.#stream != null && answer.stream !== this.#stream) {
        this.#ports.onError(
          new Error(`asked for ${this.#stream}, but received ${answer.stream}`),
          `the answer of ${peer}`
        )
        return
      }

      this.#stream = answer.stream
      await Promise.all(
        answer.peers.concat(answer.master ?? []).map(async known => {
          await this.#remember(known)
        })
      )
      this.#ports.onAnswer(answer, peer)
      this.#offer({
        ...leadOf(answer.tail, answer.epoch, answer.master?.peerId),
        answer,
        certain: isCertain(answer, peer)
      })
    } catch (err) {
      if ((err as Error).name === 'StreamNotFoundError') {
        this.#failed.delete(peer)
        return
      }
      this.#failed.add(peer)
      this.#ports.onError(err, `asking ${peer}`)
    }
  }

  #offer (lead: Lead): void {
    if (isBetter(lead, this.#best)) {
      this.#best = lead
    }
    if (lead.certain && isBetter(lead, this.#certain)) {
      this.#certain = lead
    }
  }

  async #remember (peer: PeerAddresses): Promise<void> {
    if (peer.peerId !== this.#ports.self && peer.addresses.length > 0) {
      await this.#ports.dialer.remember(peer)
    }
  }

  async #withTimeout<T> (timeoutMs: number, work: (signal: AbortSignal) => Promise<T>): Promise<T> {
    return await withTimeout(this.#ports.clock, timeoutMs, this.#signal, work)
  }
}

function isBetter (lead: Lead, than: Lead | undefined): boolean {
  return than == null ||
    (lead.number - than.number || lead.epoch - than.epoch || Number(lead.certain) - Number(than.certain)) > 0
}

/**
 * Returns true for the answer of a shard of the open segment that knows its master, or of the last segment of a locked
 * stream.
 */
function isCertain (answer: LookupAnswer, from: string): boolean {
  return answer.tail.shards.some(shard => shard.peerId === from) &&
    (answer.locked || (answer.master != null && !answer.tail.sealed))
}

function leadOf (segment: SegmentInfo, epoch: number, master: string | undefined): Lead {
  const shards = segment.shards.map(shard => shard.peerId)

  return {
    segment: segment.segment,
    number: segment.number,
    epoch,
    peers: master == null ? shards : [master, ...shards.filter(peer => peer !== master)],
    certain: false
  }
}

function nameOfKey (key: LookupKey): string {
  if ('name' in key) {
    return key.name
  }

  return 'stream' in key ? key.stream : `of segment ${key.segment}`
}
