/** Uses each feature of level 3 once that leaves something on disk, for the frozen files of a release. */
import { connect } from 'node:net'
import { basic, HttpClient, succeeded } from '../features/http-api/http-client.js'
import { PASSWORD } from '../features/kafka/acl-client.js'
import type { Client } from '../../src/api/surface.js'
import type { RequestHeaders } from '../features/http-api/http-client.js'

const SMALL = { content: 'records', segmentBytes: 64 * 1024 } as const
const TEXT = { 'content-type': 'text/plain' }
/** the headers of the last request of each HTTP writer */
export const HTTP_WRITERS: readonly RequestHeaders[] = [
  { ...TEXT, 'idempotency-key': 'note-1' },
  { ...TEXT, 'producer-id': 'notes', 'producer-epoch': 1, 'producer-seq': 0 }
]

/** Returns an HTTP client that logs in as the user `admin`. */
export function adminAt (port: number): HttpClient {
  return new HttpClient(async () => connect(port, '127.0.0.1'), async () => basic('admin', PASSWORD))
}

export const LEVEL_3: Readonly<Record<string, (client: Client, http: HttpClient) => Promise<unknown>>> = {
  async 'indexed headers, in enough segments for a summary' (client) {
    const events = await client.createStream('events', { ...SMALL, indexedHeaders: ['type', 'customer'] })
    for (let order = 0; order < 66; order++) {
      const headers = { type: order % 4 === 0 ? 'Paid' : 'Ordered', customer: `c${order % 5}` }
      await events.append({ key: `order-${order}`, headers, value: `${order}` })
      await events.alter({ retention: { bytes: 2 ** 40 + order } }) // This seals the segment.
    }
  },

  async 'an erasure by header' (client) {
    const events = await client.openStream('events')
    await events.eraseWhere({ headers: { customer: 'c1' } }, { asEvents: true, delayMs: 0 })
    await events.erasures.gone()
  },

  async 'a media type, and writers over HTTP' (client, http) {
    await client.createStream('notes', { ...SMALL, mediaType: 'text/plain' })
    for (const headers of HTTP_WRITERS) {
      succeeded(await http.post('stream/notes', 'note', headers))
    }
  }
}
