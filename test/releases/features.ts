/** Uses features that leave something on disk, once each, for the frozen files of a release. */
import { connect } from 'node:net'
import { erasedInCluster } from '../cluster/erasure-reports.js'
import { eventually } from '../cluster/eventually.js'
import { basic, HttpClient, succeeded } from '../features/http-api/http-client.js'
import { createAcls, PASSWORD, quotaChange, throwIfFailed } from '../features/kafka/acl-client.js'
import { groupConfigsRequest, ShareConsumer } from '../features/kafka/share-consumer.js'
import type { Client } from '../../src/api/surface.js'
import type { RequestHeaders } from '../features/http-api/http-client.js'
import type { RawClient } from '../features/kafka/raw-client.js'

const SMALL = { content: 'records', segmentBytes: 64 * 1024 } as const
export const SHARE_GROUP = 'workers'
const TEXT = { 'content-type': 'text/plain' }
/** the path and the headers of the last request of each HTTP writer */
export const HTTP_WRITERS: Readonly<Record<string, RequestHeaders>> = {
  'stream/notes': { ...TEXT, 'idempotency-key': 'note-1' },
  'stream/chats/ada': { ...TEXT, 'producer-id': 'notes', 'producer-epoch': 1, 'producer-seq': 0, 'stream-seq': 'a' },
  'stream/chats/bob': { ...TEXT, 'idempotency-key': 'note-1', 'stream-closed': 'true' }
}

/** Returns an HTTP client that logs in as the user `admin`. */
export function adminAt (port: number): HttpClient {
  return new HttpClient(async () => connect(port, '127.0.0.1'), async () => basic('admin', PASSWORD))
}

export interface Operator {
  readonly client: Client
  /** a connection to each broker, of a user who is an operator */
  readonly brokers: readonly RawClient[]
  readonly http: HttpClient
}

/** Creates the stream that the features use. */
export async function createJobs (client: Client): Promise<void> {
  const jobs = await client.createStream('jobs', SMALL)
  for (const value of '012') {
    await jobs.append({ value })
  }
}

export const FEATURES: Readonly<Record<string, (operator: Operator) => Promise<unknown>>> = {
  async 'an id' ({ client }) {
    const jobs = await client.openStream('jobs')
    await jobs.append({ value: '3' }, { id: 'job-3' })
  },

  'a window for ids': async ({ client }) => await client.createStream('window', { ...SMALL, idWindowMs: 3_600_000 }),

  async 'required signatures' ({ client }) {
    const signed = await client.createStream('signed', { ...SMALL, requireSignatures: true })
    await signed.append({ value: 'signed' }, { sign: true })
  },

  "a key's name": async ({ client }) => await client.access.nameKey({ peer: client.peerId, name: 'ada' }),

  'an ACL that denies': async ({ brokers }) =>
    await createAcls(brokers[0]!, [{ user: 'auditor', operation: 'WRITE', pattern: 'jobs', isDenial: true }]),

  'an ACL with a host': async ({ brokers }) =>
    await createAcls(brokers[0]!, [{ user: 'auditor', operation: 'READ', pattern: 'jobs', host: '192.0.2.1' }]),

  async 'a quota for a client id' ({ brokers }) {
    const entries = [quotaChange({ 'client-id': 'importer' }, { producer_byte_rate: 500_000 })]
    throwIfFailed(await brokers[0]!.ask('AlterClientQuotas', 0, { entries }))
  },

  async "a share group's configs" ({ brokers }) {
    const request = groupConfigsRequest(SHARE_GROUP, { 'share.auto.offset.reset': 'earliest' })
    throwIfFailed(await brokers[0]!.ask('IncrementalAlterConfigs', 1, request))
  },

  'a share group': async ({ brokers }) => await acceptFirstJob(brokers),

  async 'indexed headers, in enough segments for a summary' ({ client }) {
    const events = await client.createStream('events', { ...SMALL, indexedHeaders: ['type', 'customer'] })
    for (let order = 0; order < 66; order++) {
      const headers = { type: order % 4 === 0 ? 'Paid' : 'Ordered', customer: `c${order % 5}` }
      await events.append({ key: `order-${order}`, headers, value: `${order}` })
      await events.alter({ retention: { bytes: 2 ** 40 + order } }) // This seals the segment.
    }
  },

  async 'an erasure by header' ({ client }) {
    const events = await client.openStream('events')
    await events.eraseWhere({ headers: { customer: 'c1' } }, { asEvents: true, delayMs: 0 })
    await erasedInCluster(events)
  },

  async 'a media type, and writers over HTTP' ({ client, http }) {
    await client.createStream('notes', { ...SMALL, mediaType: 'text/plain' })
    await client.createStream('chats', { ...SMALL, indexedHeaders: ['catenary-producer'] })
    succeeded(await http.put('stream/chats/ada', undefined, { ...TEXT, 'stream-expires-at': '2200-01-01T00:00:00Z' }))
    succeeded(await http.put('stream/chats/bob', 'first ', TEXT))
    for (const [path, headers] of Object.entries(HTTP_WRITERS)) {
      succeeded(await http.post(path, 'note', headers))
    }
  }
}

/** Asks all brokers in turn, because one of them coordinates the group, and another one may lead the partition. */
async function acceptFirstJob (brokers: readonly RawClient[]): Promise<void> {
  await eventually('a member of the share group has accepted a job', async () => {
    for (const kafka of brokers) {
      const member = await ShareConsumer.on(kafka, SHARE_GROUP, 'jobs')
      const join = { groupId: SHARE_GROUP, memberId: member.memberId, subscribedTopicNames: ['jobs'] }
      await kafka.ask('FindCoordinator', 3, { key: SHARE_GROUP })
      await kafka.ask('ShareGroupHeartbeat', 1, join)
      const { records } = await member.fetch({ maxRecords: 1, shareAcquireMode: 1 })
      if (records.length > 0) {
        return await member.acknowledge('accept', [0]) === 0
      }
    }
    return false
  })
}
