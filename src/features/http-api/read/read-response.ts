/** Sends records in one of the protocol's three ways: up to the end, as a long poll, or as server-sent events. */
import { createHash } from 'node:crypto'
import { InvalidArgumentError } from '../../../base/errors.js'
import { headerOf } from '../call.js'
import { formatOffset } from '../format/offset.js'
import { statusOf } from '../problem.js'
import { longPoll } from './long-poll.js'
import { hasRecords } from './page.js'
import { positionHeaders } from './partition-end.js'
import type { Clock } from '../../../base/clock.js'
import type { Call } from '../call.js'
import type { BodyFormat } from '../format/body-format.js'
import type { Offset } from '../format/offset.js'
import type { ResponseHeaders } from '../problem.js'
import type { OpenRead } from './open-reads.js'
import type { Delivery, Page } from './page.js'

/** how often a stream of events gets a comment, in ms. nginx ends a response after 60 s of silence */
export const HEARTBEAT_MS = 15_000
const HEARTBEAT = Buffer.from(':\n\n')
/** The protocol's cursors count intervals of 20 s since this day. They keep caches from answering a poll twice. */
const CURSORS_BEGAN_MS = Date.UTC(2024, 9, 9)
const CURSOR_INTERVAL_MS = 20_000
const ETAG_CHARACTERS = 22

type Position = Omit<Delivery, 'pages'>

export interface ReadResponseOptions {
  readonly read: OpenRead
  readonly format: BodyFormat
  /** what all offsets of the response have besides their heights */
  readonly origin: Omit<Offset, 'height'>
  /** the cursor that the client has sent */
  readonly cursor: string | undefined
  readonly clock: Clock
}

export class ReadResponse {
  readonly #options: ReadResponseOptions

  constructor (options: ReadResponseOptions) {
    this.#options = options
  }

  /**
   * Sends all deliveries as one body, because the protocol's clients only read one response unless they are live.
   *
   * @param last - the position after the last delivery
   */
  async sendAll (deliveries: AsyncIterable<Delivery> | Iterable<Delivery>, last: Position): Promise<void> {
    const { read, format } = this.#options
    const { reply } = read.call
    const { opening, separator, closing } = format.punctuation
    const position = this.#headersAt(last)
    let isEmpty = true
    for await (const delivery of deliveries) {
      if (delivery.end >= last.end && reply.status == null) {
        await read.inTurn(bytesOf(delivery), async () => await this.#sendTagged(position, this.#bodyOf(delivery)))
        return
      }
      demandChunks(read.call)
      await read.inTurn(bytesOf(delivery), async () => {
        const pages = this.#encode(delivery).filter(({ length }) => length > 0)
        const parts: Uint8Array[] = []
        if (reply.status == null) {
          reply.begin(200, { 'content-type': format.contentTypeOf(pages, false), ...position })
          parts.push(opening)
        }
        for (const encoded of pages) {
          parts.push(...isEmpty ? [encoded] : [separator, encoded])
          isEmpty = false
        }
        await reply.write(parts)
      })
    }
    await reply.end(closing)
  }

  /**
   * Sends the first delivery that has records, or else the position after the wait.
   *
   * @param follow - yields at least one delivery, and stops waiting for further ones when its signal aborts
   */
  async sendFirst (follow: (waiting: AbortSignal) => AsyncIterable<Delivery>, limit = Infinity): Promise<void> {
    const { read, format, clock } = this.#options
    const { reply } = read.call
    let last: Delivery | undefined
    const isSent = await longPoll(clock, read.signal, async waiting => {
      for await (const delivery of follow(waiting)) {
        last = delivery
        if (hasRecords(delivery)) {
          const first = firstOf(delivery, limit)
          await read.inTurn(bytesOf(first), async () => {
            const body = this.#bodyOf(first)
            const headers = { 'content-type': format.contentTypeOf([body], true), ...this.#liveHeadersAt(first) }
            await reply.send(200, headers, body)
          })
          return true
        }
      }
      return false
    })
    if (!isSent) {
      await reply.send(204, this.#liveHeadersAt(last!))
    }
  }

  /** Sends each delivery as events. After an error it ends cleanly, and the client's next request gets the reason. */
  async sendEvents (deliveries: AsyncIterable<Delivery>): Promise<void> {
    const { read, clock } = this.#options
    const { reply } = read.call
    // The client learns of unselected records too. Its offset would otherwise become invalid when they are trimmed.
    let unreported: Position | undefined
    const stopHeartbeat = clock.every(HEARTBEAT_MS, () => {
      if (reply.status != null && !reply.hasUnsent) {
        const heartbeat = unreported == null ? HEARTBEAT : Buffer.from(this.#controlEvent(unreported))
        unreported = undefined
        reply.write([heartbeat]).catch(() => {/* the read's signal reports the end of the connection */})
      }
    })
    let wasUpToDate = false
    try {
      for await (const delivery of deliveries) {
        if (!wasUpToDate || delivery.isClosed || hasRecords(delivery)) {
          unreported = undefined
          await read.inTurn(bytesOf(delivery), async () => await this.#writeEvents(delivery))
        } else {
          unreported = delivery
        }
        wasUpToDate = delivery.isUpToDate
      }
    } catch (err) {
      if (reply.status == null || statusOf(err) === 500) {
        throw err
      }
    } finally {
      stopHeartbeat()
    }
    await reply.end()
  }

  async #writeEvents (delivery: Delivery): Promise<void> {
    const { read, format } = this.#options
    const { reply } = read.call
    if (reply.status == null) {
      reply.begin(200, {
        'content-type': 'text/event-stream',
        'cache-control': 'no-store, no-cache',
        'x-accel-buffering': 'no',
        ...format.needsBase64 ? { 'stream-sse-data-encoding': 'base64' } : {}
      })
    }
    const pages = delivery.pages.filter(({ blocks }) => blocks.length > 0)
    const parts: Uint8Array[] = []
    for (const page of pages) {
      const position = page === pages.at(-1) ? delivery : { end: page.end, isUpToDate: false, isClosed: false }
      const event = read.encode(page, `event ${format.hasEnvelopes}`, blocks => format.encodeEvent(blocks))
      // The event with the records has the id too, so that a browser never gets them again.
      parts.push(event, Buffer.from(`id:${this.#offsetAt(position)}\n\n${this.#controlEvent(position)}`))
    }
    await reply.write(pages.length === 0 ? [Buffer.from(this.#controlEvent(delivery))] : parts)
  }

  #controlEvent (position: Position): string {
    const offset = this.#offsetAt(position)
    const control = {
      streamNextOffset: offset,
      streamCursor: position.isClosed ? undefined : this.#nextCursor(),
      streamClosed: position.isClosed || undefined,
      upToDate: position.isUpToDate || undefined
    }

    return `event: control\ndata:${JSON.stringify(control)}\nid:${offset}\n\n`
  }

  /** The tag is a hash of the response, so it changes with an erasure or a compaction. */
  async #sendTagged (position: ResponseHeaders, body: Buffer): Promise<void> {
    const { read: { call }, format } = this.#options
    const headers = { 'content-type': format.contentTypeOf([body], true), ...position }
    const hash = createHash('sha256').update(JSON.stringify(headers)).update(body).digest('base64url')
    const etag = `"${hash.slice(0, ETAG_CHARACTERS)}"`
    if (headerOf(call, 'if-none-match')?.includes(etag) === true) {
      await call.reply.send(304, { ...headers, etag })
    } else {
      await call.reply.send(200, { ...headers, etag }, body)
    }
  }

  #bodyOf (delivery: Delivery): Buffer {
    return this.#options.format.bodyOf(this.#encode(delivery))
  }

  #encode ({ pages }: Delivery): Uint8Array[] {
    const { read, format } = this.#options

    return pages.map(page => read.encode(page, `body ${format.hasEnvelopes}`, blocks => format.encode(blocks)))
  }

  #offsetAt ({ end }: Position): string {
    const { read, origin } = this.#options

    return formatOffset(read.partition, { ...origin, height: end })
  }

  #headersAt ({ end, isUpToDate, isClosed }: Position): ResponseHeaders {
    const { read, origin } = this.#options

    return {
      ...positionHeaders({ id: read.partition }, { ...origin, height: end, isClosed }),
      ...isUpToDate ? { 'stream-up-to-date': 'true' } : {}
    }
  }

  #liveHeadersAt (position: Position): ResponseHeaders {
    return { ...this.#headersAt(position), ...position.isClosed ? {} : { 'stream-cursor': this.#nextCursor() } }
  }

  #nextCursor (): string {
    const { cursor = '', clock } = this.#options
    const interval = Math.floor((clock.nowMicros() / 1000 - CURSORS_BEGAN_MS) / CURSOR_INTERVAL_MS)

    return String(Math.max(interval, /^\d{1,15}$/.test(cursor) ? Number(cursor) + 1 : 0))
  }
}

/**
 * In HTTP/1.0, a body without a length ends with its connection. If this process were killed, the client would take a
 * part for the whole, and continue at the offset of the end.
 *
 * @throws {InvalidArgumentError} unless the response can have chunks
 */
function demandChunks ({ request }: Call): void {
  if (request.httpVersion !== '1.1') {
    throw new InvalidArgumentError(
      "The response has more than 1 MiB, and HTTP/1.0 can't show whether all of it has arrived. Use HTTP/1.1, which nginx does with proxy_http_version 1.1, or read fewer records with the parameter limit"
    )
  }
}

/** Returns the bytes that count against a reader's quota. */
export function bytesOf ({ pages }: Delivery): number {
  return pages.reduce((sum, { blocks }) => blocks.reduce((bytes, { data }) => bytes + data.length, sum), 0)
}

/** Returns a delivery's first `limit` records. */
export function firstOf (delivery: Delivery, limit: number): Delivery {
  if (delivery.pages.reduce((count, { blocks }) => count + blocks.length, 0) <= limit) {
    return delivery
  }
  const blocks = delivery.pages.flatMap(page => page.blocks).slice(0, limit)
  const page: Page = { blocks, end: blocks.at(-1)!.height + 1 }

  return { pages: [page], end: page.end, isUpToDate: false, isClosed: false }
}
