/**
 * Clients that offer a stream's seals and segments, which no member may have any longer. Nodes can't dial clients, so
 * the client polls for requests, and brings each reply with its next poll. An offer is a source like another node, and
 * is trusted as little.
 */
import { unlessAborted } from '../../base/abort.js'
import { BusyError, ClosedError, UnknownSegmentError } from '../../base/errors.js'
import { partsOf } from '../../chain/index.js'
import type { Clock } from '../../base/clock.js'
import type { Events } from '../../base/events.js'
import type { CertifiedSeal, Height, SegmentId, StreamId } from '../../chain/index.js'
import type { CopyEvent } from '../../protocols/copy/service.js'
import type { SealsRequest } from '../../protocols/directory/service.js'
import type { OfferedPart, SegmentOffer, WantedPart } from '../../protocols/recover/service.js'
import type { ShardPeers } from '../ports.js'

/** time after its last poll at which an offer ends, in ms */
const OFFER_MS = 10_000
/** how long a poll waits for a request, in ms. It is short, because only the poll's answer shows the client progress */
const POLL_MS = 100
const OFFERS_MAX = 1024
const OFFER_PREFIX = 'the offer '

export interface SegmentOffersOptions {
  readonly peers: Pick<ShardPeers, 'copy' | 'seals'>
  /** `segments:offered`: a client has begun to offer segments of the stream */
  readonly events: Events<{ 'segments:offered': StreamId }>
  readonly clock: Clock
}

export class Offer {
  /** the segments that the client doesn't have */
  readonly declined = new Set<SegmentId>()
  /** true once this node's list has the offered segments */
  isListed = false
  readonly #clock: Clock
  /** in the order in which they are answered */
  readonly #requests = new Map<number, { readonly wanted: WantedPart, readonly reply: (part: OfferedPart) => void }>()
  readonly #ended = new AbortController()
  #lastId = 0
  #waiting = new AbortController()
  #polledMs: number

  /** @param name - stands for the offer where other sources have their peer id */
  constructor (readonly name: string, readonly offered: Pick<SegmentOffer, 'stream' | 'from' | 'to'>, clock: Clock) {
    this.#clock = clock
    this.#polledMs = clock.nowMs()
  }

  get hasExpired (): boolean {
    return this.#clock.nowMs() - this.#polledMs > OFFER_MS
  }

  /** Takes the client's reply, and returns the oldest open request. Waits a moment if there is none. */
  async poll (part: OfferedPart | undefined): Promise<WantedPart | undefined> {
    this.#polledMs = this.#clock.nowMs()
    if (part != null) {
      this.#requests.get(part.id)?.reply(part)
      this.#requests.delete(part.id)
    }
    if (this.#requests.size === 0) {
      this.#waiting = new AbortController()
      await this.#clock.delay(POLL_MS, this.#waiting.signal)
    }

    return [...this.#requests.values()][0]?.wanted
  }

  /** @throws {ClosedError} if the offer ends first */
  async ask (wanted: Omit<WantedPart, 'id'>, signal: AbortSignal): Promise<OfferedPart> {
    const id = ++this.#lastId
    const { promise, resolve: reply } = Promise.withResolvers<OfferedPart>()
    this.#requests.set(id, { wanted: { id, ...wanted }, reply })
    this.#waiting.abort()
    try {
      return await unlessAborted(unlessAborted(promise, this.#ended.signal), signal)
    } finally {
      this.#requests.delete(id)
    }
  }

  end (): void {
    this.#ended.abort(new ClosedError(`${this.name} has ended`))
  }
}

/** Provides `copy` and `seals` for members and offers alike. */
export class SegmentOffers implements Pick<ShardPeers, 'copy' | 'seals'> {
  readonly #options: SegmentOffersOptions
  readonly #offers = new Map<string, Offer>()

  constructor (options: SegmentOffersOptions) {
    this.#options = options
  }

  /** Returns the offer that a poll belongs to, and begins it if it is new. @throws {BusyError} if there are too many */
  open ({ stream, nonce, from, to }: SegmentOffer, caller: string): Offer {
    const name = `${OFFER_PREFIX}${nonce} of ${caller}`
    this.#expire()
    let offer = this.#offers.get(name)
    if (offer == null) {
      if (this.#offers.size >= OFFERS_MAX) {
        throw new BusyError(`The node already has ${OFFERS_MAX} offers of segments`)
      }
      offer = new Offer(name, { stream, from, to }, this.#options.clock)
      this.#offers.set(name, offer)
      this.#options.events.emit('segments:offered', stream)
    }

    return offer
  }

  /** Ends an offer of which this node needs nothing more. */
  close (offer: Offer): void {
    this.#offers.delete(offer.name)
    offer.end()
  }

  /** Returns the current offers of a stream, the newest first: an older one may be that of a client that has died. */
  of (stream: StreamId): Offer[] {
    this.#expire()

    return [...this.#offers.values()].filter(({ offered }) => offered.stream === stream).reverse()
  }

  /** Returns the names of a stream's offers, for `copy` and `seals`. */
  namesOf (stream: StreamId): string[] {
    return this.of(stream).map(({ name }) => name)
  }

  async seals (source: string, request: SealsRequest, signal: AbortSignal): Promise<readonly CertifiedSeal[]> {
    const offer = this.#named(source)

    return offer == null
      ? await this.#options.peers.seals(source, request, signal)
      : (await offer.ask({ seals: request }, signal)).seals
  }

  copy (source: string, segment: SegmentId, from: Height, signal: AbortSignal): AsyncIterable<CopyEvent> {
    const offer = this.#named(source)

    return offer == null ? this.#options.peers.copy(source, segment, from, signal) : copy(offer, segment, from, signal)
  }

  /** Returns undefined for a member. @throws {ClosedError} for an offer that has ended */
  #named (source: string): Offer | undefined {
    const offer = this.#offers.get(source)
    if (offer == null && source.startsWith(OFFER_PREFIX)) {
      throw new ClosedError(`${source} has ended`)
    }

    return offer
  }

  #expire (): void {
    for (const offer of this.#offers.values()) {
      if (offer.hasExpired) {
        this.close(offer)
      }
    }
  }
}

async function* copy (offer: Offer, segment: SegmentId, from: Height, signal: AbortSignal): AsyncIterable<CopyEvent> {
  const declined = (): Error => {
    offer.declined.add(segment)
    return new UnknownSegmentError(segment)
  }
  const { segment: head } = await offer.ask({ segment }, signal)
  if (head == null) {
    throw declined()
  }
  yield { type: 'segment', ...head }

  for (let next = from; next < head.certificate.end;) {
    const { frames } = await offer.ask({ frames: { segment, from: next } }, signal)
    if (frames.length === 0) {
      throw declined()
    }
    // one by one, because all of them may exceed the limit of an event
    for (const { bytes, end } of partsOf(frames)) {
      next = end
      yield { type: 'frames', bytes }
    }
  }
}
