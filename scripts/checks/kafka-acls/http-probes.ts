/** The requests with which a user tries the HTTP API. Each must be decided like one of Kafka's requests. */
import { connect } from 'node:net'
import { PASSWORD } from '../../../test/features/kafka/acl-client.js'
import { basic, HttpClient } from '../../../test/features/http-api/http-client.js'
import type { RandomUser } from '../../../test/access/random-acls.js'
import type { Decision } from './probes.js'

/** A caller that may not describe a stream gets 404, so that it learns nothing about the stream. */
const REFUSALS = [403, 404]

/** by the Kafka request with the same effect */
const REQUESTS: Readonly<Record<string, { readonly method: string, readonly body?: string }>> = {
  Produce: { method: 'POST', body: '1' },
  Fetch: { method: 'GET' },
  ListOffsets: { method: 'HEAD' }
}

/** Sends the requests for a user's own topic, and returns their decisions. */
export async function probeHttp (port: number, { name, address, own }: RandomUser): Promise<Array<[string, Decision]>> {
  const client = new HttpClient(async () => connect({ port, host: '127.0.0.1', localAddress: address }))
  const decisions: Array<[string, Decision]> = []
  for (const [api, { method, body }] of Object.entries(REQUESTS)) {
    const { status } = await client.send(method, `stream/${own}`, body, basic(name, PASSWORD))
    decisions.push([overHttp(api), { isAllowed: !REFUSALS.includes(status), errors: status < 300 ? [] : [status] }])
  }

  return decisions
}

/** Returns the decisions that the HTTP API has to make, given those of Kafka. */
export function expectedOfHttp (kafka: ReadonlyMap<string, Decision>): Array<[string, Decision]> {
  return Object.keys(REQUESTS).map(api => [overHttp(api), kafka.get(api)!])
}

function overHttp (api: string): string {
  return `${api} over HTTP`
}
