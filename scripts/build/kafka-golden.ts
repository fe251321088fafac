/**
 * Adds the golden bytes of new Kafka APIs and versions to `test/fixtures/kafka-messages.txt`, and changes no others.
 * They come from our own codec, so first let `npm run check -- kafka differential` confirm the new declarations.
 *
 *   npm run build && node dist/scripts/build/kafka-golden.js
 */
import { appendFile, readFile } from 'node:fs/promises'
import { join } from 'node:path'
import { APIS } from '../../src/features/kafka/wire/apis.js'
import { encodeResponse } from '../../src/features/kafka/wire/codec.js'
import { sampleOf } from '../../test/features/kafka/sample-messages.js'
import type { Api } from '../../src/features/kafka/wire/schema.js'
import type { Filling } from '../../test/features/kafka/sample-messages.js'

const FILE = join(import.meta.dirname, '../../../test/fixtures/kafka-messages.txt')
const CORRELATION = 5
const FILLINGS = { request: ['full', 'nulls'], response: ['full', 'nulls', 'sparse', 'empty'] } as const

function hexOf (api: Api, version: number, side: keyof typeof FILLINGS, filling: Filling): string {
  const sample = sampleOf(api[side], { version, filling, side: 'response' })
  // unlike the response to ApiVersions, its request has the usual header
  const name = side === 'request' ? side : api.name
  const bytes = Buffer.concat(encodeResponse({ ...api, name, response: api[side] }, version, CORRELATION, sample).parts)
  if (side === 'response') {
    return bytes.toString('hex')
  }
  // a request has its key and version instead of its length, and the client's id after the correlation id
  bytes.writeInt16BE(api.key, 0)
  bytes.writeInt16BE(version, 2)

  return `${bytes.toString('hex', 0, 8)}000163${bytes.toString('hex', 8)}`
}

const known = await readFile(FILE, 'utf8')
for (const api of APIS.values() as Iterable<Api>) {
  for (let version = api.versions.min; version <= api.versions.max; version++) {
    for (const side of ['request', 'response'] as const) {
      for (const filling of FILLINGS[side]) {
        const name = `${api.name} ${version} ${side} ${filling} `
        if (!`\n${known}`.includes(`\n${name}`)) {
          await appendFile(FILE, `${name}${hexOf(api, version, side, filling)}\n`)
        }
      }
    }
  }
}
