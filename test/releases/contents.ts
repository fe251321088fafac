/**
 * Describes what the files of a release contain, as plain values. The release's own build has written them into
 * `expected.json`. A description may get more fields, but the existing ones must keep their form.
 */
import { createHash } from 'node:crypto'
import { readdir, readFile } from 'node:fs/promises'
import { join } from 'node:path'
import { verifyErasureFile, verifyProofFile, verifySignature } from '../../src/api/index.js'
import { verifyBackup } from '../../src/features/backup/index.js'
import { openArchive } from '../../src/features/backup/offline/index.js'
import { verifyLog } from '../../src/features/publish/index.js'
import { collect } from '../cluster/keyed-records.js'
import { logIn } from '../features/kafka/acl-client.js'
import { RawClient } from '../features/kafka/raw-client.js'
import { readPartition } from '../features/kafka/read-partition.js'
import { brokersAt, TransactionalClient } from '../features/kafka/transactional-client.js'
import { adminAt, HTTP_WRITERS, SHARE_GROUP } from './features.js'
import { USER } from './release.js'
import type { Client, Settings, Stream, StreamRecord, RecordParts } from '../../src/api/index.js'
import type { Running } from './release.js'

export const ERASURES_FILE = 'erased.erasures.json'
/** Kafka's numbers for a topic, for all values in a filter, and for a config that was set on the topic */
const [TOPIC, ANY, OF_TOPIC] = [2, 1, 1]
/** Kafka's numbers for a group, and for a config that was set on the group */
const GROUP = 32
const OF_GROUP = 8

export interface Contents {
  /** when the nodes were stopped, in ISO 8601 */
  readonly frozenAt: string
  /** by the keys of `OF_CLUSTER` */
  readonly cluster: {
    readonly ids: Record<string, string>,
    readonly records: Record<string, readonly Records[]>,
    readonly recoveries: Record<string, readonly string[]>,
    readonly [what: string]: unknown
  }
  readonly archive: unknown
  readonly backup: unknown
  readonly proofs: unknown
  readonly cells: unknown
}

export interface Records {
  /** each as `HEIGHT:KEY=VALUE`, without the value's padding */
  readonly list: string
  /** covers their tokens, times and decoded fields */
  readonly sha256: string
}

export const textOf = (bytes: Uint8Array | undefined): string => Buffer.from(bytes ?? []).toString().trimEnd()

async function recordsOf (blocks: AsyncIterable<StreamRecord>, { content }: Settings): Promise<Records> {
  const hash = createHash('sha256')
  const hex = (bytes: Uint8Array | undefined): string | undefined => bytes && Buffer.from(bytes).toString('hex')
  const list = (await collect(blocks)).map(block => {
    const { key, value, headers, time }: RecordParts = content === 'records'
      ? block.parts()
      : { value: block.data, headers: [] }
    const named = headers.map(header => [header.name, hex(header.value)])
    hash.update(JSON.stringify([block.token, block.timestamp, hex(key), hex(value), named, time]))
    return `${block.height}:${textOf(key)}=${textOf(value)}`
  })

  return { list: list.join(' '), sha256: hash.digest('hex') }
}

async function byStream (client: Client, describe: (stream: Stream) => unknown): Promise<Record<string, unknown>> {
  const names = (await client.listStreams()).map(({ name }) => name).filter(name => /^[\w-]+(\/0)?$/.test(name))
    .map(name => name.replace('/0', '')).filter(name => name !== 'catalog').sort()

  return Object.fromEntries(
    await Promise.all(names.map(async name => [name, await describe(await client.openStream(name))] as const))
  )
}

/** Logs the user in at a node, and asks it. */
export async function asUser<T> (port: number, ask: (kafka: RawClient) => Promise<T>): Promise<T> {
  const kafka = await RawClient.connect(port)
  try {
    await kafka.ask('SaslHandshake', 1, { mechanism: 'PLAIN' })
    const { errorMessage, errorCode } = await kafka.ask('SaslAuthenticate', 1, {
      authBytes: Buffer.from(`\0${USER.name}\0${USER.password}`)
    })
    if (errorCode !== 0) {
      throw new Error(`${USER.name} could not log in: ${errorMessage}`)
    }
    return await ask(kafka)
  } finally {
    kafka.close()
  }
}

/** None of these changes anything. */
export const OF_CLUSTER: Readonly<Record<string, (client: Client, running: Running) => Promise<unknown>>> = {
  ids: async client => await byStream(client, ({ id }) => id),

  records: async client =>
    await byStream(
      client,
      async ({ partitions }) =>
        await Promise.all(partitions.map(async one => await recordsOf(one.stream({ fresh: true }), one.settings)))
    ),

  settings: async client =>
    await byStream(client, async stream => {
      const { locked, settings } = await stream.info()
      return { locked, ...settings }
    }),

  recoveries: async client =>
    await byStream(client, async ({ name }) => (await client.recoveriesOf(name)).map(({ id }) => id)),

  async erasures (client) {
    const erasures = await (await client.openStream('erased')).erasures.list()
    return erasures.map(({ height, ranges }) => ({ height, ranges }))
  },

  async tables (client) {
    const latest = async (name: string): Promise<unknown> => {
      const found = await (await client.openStream(name)).table().getMany(['key-0', 'key-1', 'key-10', 'key-11'])
      return found.map(block => block?.token ?? 'none')
    }
    return { compacted: await latest('compacted'), locked: await latest('locked') }
  },

  async groups (client) {
    const group = (await client.openStream('orders')).group('billing')
    const { order, floor, lagRecords } = await group.info()
    const deadLetters = (await group.deadLetters()).map(({ height, reason }) => ({ height, reason }))
    return { order, floor, lagRecords, deadLetters }
  },

  async pipelines (client) {
    const pipeline = (await client.openStream('piped')).pipeline('copy')
    const { source, upTo } = await pipeline.info()
    return { source, upTo, blocks: (await pipeline.verify()).records }
  },

  async permissions (client) {
    // the nodes write to the catalog, and a restore replaces them
    const entries = (await client.access.list()).filter(({ pattern }) => pattern !== 'catalog')
    return entries.map(({ subject, right, pattern, quota, acl }) => ({
      rule: `${subject} ${right} ${pattern}`,
      quota,
      acl
    }))
      .sort((a, b) => a.rule < b.rule ? -1 : 1)
  },

  users: async client => await client.users.list(),

  'names of keys': async client => Object.fromEntries(await client.access.keyNames()),

  async 'ids of records' (client) {
    const repeat = async (name: string, value: string, id: string): Promise<unknown> => {
      const { repeated, token } = await (await client.openStream(name)).append({ value }, { id })
      return { repeated, token }
    }
    return [await repeat('jobs', '3', 'job-3'), await repeat('window', 'trimmed', 'trimmed')]
  },

  async authors (client) {
    const blocks = await collect((await client.openStream('signed')).stream({ authors: [client.peerId] }))
    return blocks.map(({ author }) => author)
  },

  async 'share groups' (client) {
    const { floor, lagRecords } = await (await client.openStream('jobs')).group(`share.${SHARE_GROUP}`).info()
    return { floor, lagRecords }
  },

  async 'records by header' (client) {
    const events = await client.openStream('events')
    const blocks = await collect(events.stream({ where: { headers: { type: 'Paid' } } }))
    return blocks.map(block => block.text()).join(' ')
  },

  async 'HTTP writers' (_, { httpPorts }) {
    const repeats = []
    for (const [path, given] of Object.entries(HTTP_WRITERS)) {
      const { status, headers } = await adminAt(httpPorts[0]!).post(path, 'note', given)
      repeats.push({ status, repeated: headers['catenary-repeated'], token: headers['catenary-token'] })
    }
    return repeats
  },

  async 'HTTP records' (_, { httpPorts }) {
    const reads = []
    for (const path of Object.keys(HTTP_WRITERS)) {
      const { text, offset, headers } = await adminAt(httpPorts[0]!).get(path)
      reads.push({ text, offset, type: headers['content-type'], closed: headers['stream-closed'] })
    }
    return reads
  },

  async 'Kafka quotas and configs of groups' (_, { kafkaPorts }) {
    const kafka = await logIn(kafkaPorts[0]!, 'admin')
    try {
      const { entries } = await kafka.ask('DescribeClientQuotas', 0, {})
      const { results } = await kafka.ask('DescribeConfigs', 1, {
        resources: [{ resourceType: GROUP, resourceName: SHARE_GROUP, configurationKeys: null }]
      })
      const configs = results![0]!.configs!.filter(({ configSource }) => configSource === OF_GROUP)
      return { quotas: entries, configs: configs.map(({ name, value }) => `${name}=${value}`) }
    } finally {
      kafka.close()
    }
  },

  async 'Kafka records' (client, { cluster, kafkaPorts }) {
    const topic = await client.openStream('topic')
    const leaderPort = async (): Promise<number | undefined> =>
      kafkaPorts[cluster.indexOf((await topic.info()).master?.peerId ?? '')]
    return (await readPartition('topic', 0, leaderPort)).map(({ offset, value }) => `${offset}=${value}`)
  },

  async 'Kafka offsets' (_, { kafkaPorts }) {
    const kafka = new TransactionalClient(brokersAt(kafkaPorts), 'producer')
    return await kafka.fetchOffset('consumers', 'topic', true).finally(() => kafka.close())
  },

  async 'Kafka transactions' (_, { kafkaPorts }) {
    const kafka = new TransactionalClient(brokersAt(kafkaPorts), 'producer')
    const { transactionState, producerId, producerEpoch } = await kafka.describe().finally(() => kafka.close())
    return { transactionState, producerId, producerEpoch }
  },

  'Kafka configs and ACLs': async (_, { kafkaPorts }) =>
    await asUser(kafkaPorts[0]!, async kafka => {
      const filter = { resourceTypeFilter: ANY, patternTypeFilter: ANY, operation: ANY, permissionType: ANY }
      const { resources } = await kafka.ask('DescribeAcls', 1, filter)
      const { results } = await kafka.ask('DescribeConfigs', 1, {
        resources: [{ resourceType: TOPIC, resourceName: 'topic', configurationKeys: null }]
      })
      const configs = results![0]!.configs!.filter(({ configSource }) => configSource === OF_TOPIC)
      return { acls: resources, configs: configs.map(({ name, value }) => `${name}=${value}`) }
    }),

  'published logs': async (client, { home }) =>
    await verifyLog(await client.openStream('plain'), { log: join(home, 'log') })
}

/** Verifies and reads each stream of an archive or a backup, without a cluster. */
export async function describeStore (location: string, acceptErased: boolean): Promise<Record<string, unknown>> {
  await using store = await openArchive(location, { acceptErased })
  const described: Record<string, unknown> = {}
  for (const { name, stream: id } of await store.listStreams()) {
    const stream = await store.openStream(id)
    const { from, to, entries: blocks, erased, locked, survivors } = await stream.verify()
    // `verify` has checked the survivors against the hashes of their compaction.
    const records = survivors == null
      ? (await recordsOf(stream.stream(), stream.settings)).sha256
      : `${survivors.records} survivors`
    described[name] = `[${from}, ${to})${locked ? ' locked' : ''}, ${blocks.data} blocks, ${erased} erased: ${records}`
  }

  return described
}

export async function describeBackup (location: string): Promise<unknown> {
  const { run, streams, groups, holes, errors } = await verifyBackup(location)

  // a backup has no statements about erasures
  return { run, streams, groups, holes, errors: errors.map(String), read: await describeStore(location, true) }
}

/** Verifies the files in a folder, each of which is named after its stream. */
export async function describeProofs (folder: string, { ids, recoveries }: Contents['cluster']): Promise<unknown> {
  const described: Record<string, unknown> = {}
  for (const file of await readdir(folder)) {
    const [name] = file.split('.') as [string]
    const [bytes, options] = [await readFile(join(folder, file)), { stream: ids[name]!, recoveries: recoveries[name]! }]
    if (file === ERASURES_FILE) {
      described[file] = (await verifyErasureFile(bytes, verifySignature, options)).map(one => ({
        isConfirmed: one.isStreamConfirmed && one.isSignedByMajority,
        erasures: one.erasures,
        statements: one.statements.length
      }))
    } else {
      const { isStreamConfirmed, records: blocks } = await verifyProofFile(bytes, verifySignature, options)
      described[file] = { isStreamConfirmed, blocks: blocks.map(({ token, data }) => `${token}, ${data.length} bytes`) }
    }
  }

  return described
}
