/**
 * Measures with Kafka's load tools whether quotas hold their rates. It fails if a rate is off by more than 20 %.
 *
 *   npm run check -- kafka quotas
 *
 * It needs a JDK and Maven.
 */
import { execFile } from 'node:child_process'
import { mkdtemp, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { promisify } from 'node:util'
import {
  createAcls,
  createTopics,
  createUsers,
  PASSWORD,
  quotaChange,
  startWithUsers,
  throwIfFailed
} from '../../../test/features/kafka/acl-client.js'
import { JVM, kafkaClassPath } from '../kafka-logins/programs.js'
import type { PlainEntity } from '../../../test/features/kafka/acl-client.js'

const KIB = 1024
const RECORD_BYTES = 1000
/** how long each client should need. A client can be up to two seconds ahead of its quota */
const SECONDS = 30
const DEVIATION_MAX = 0.2
const SEGMENT_BYTES = 64 * KIB * KIB
const TOOL_MS_MAX = 300_000

interface LoadClient {
  readonly user: string
  readonly clientId: string
}

interface QuotaRow {
  readonly title: string
  readonly entity: PlainEntity
  readonly bytesPerSecond: number
  /** the clients that share the quota */
  readonly clients: readonly LoadClient[]
}

/** Runs one of Kafka's tools until it has written or read some records. Returns how long that took, in seconds. */
type Load = (client: LoadClient, records: number) => Promise<number>

const ROWS: readonly QuotaRow[] = [
  { title: 'a user', entity: { user: 'a' }, bytesPerSecond: 2048 * KIB, clients: [{ user: 'a', clientId: 'one' }] },
  {
    title: 'a user with two client ids',
    entity: { user: 'b' },
    bytesPerSecond: 1024 * KIB,
    clients: [{ user: 'b', clientId: 'two' }, { user: 'b', clientId: 'three' }]
  },
  {
    title: 'a client id of two users',
    entity: { 'client-id': 'shared' },
    bytesPerSecond: 512 * KIB,
    clients: [{ user: 'c', clientId: 'shared' }, { user: 'd', clientId: 'shared' }]
  },
  {
    title: "a user's client id",
    entity: { user: 'e', 'client-id': 'own' },
    bytesPerSecond: 100 * KIB,
    clients: [{ user: 'e', clientId: 'own' }]
  }
]

const classPath = kafkaClassPath()
const folder = await mkdtemp(join(tmpdir(), 'catenary-quotas-'))
const { cluster, port, admin } = await startWithUsers(folder)

/** Returns the name of a client's own topic and group. */
function nameOf ({ user, clientId }: LoadClient): string {
  return `${user}-${clientId}`
}

/** Runs one of Kafka's load tools, and returns the last line that it prints. */
async function lastLineOf (tool: string, client: LoadClient, args: string): Promise<string> {
  const properties = join(folder, `${nameOf(client)}.properties`)
  const login = `username="${client.user}" password="${PASSWORD}"`
  await writeFile(
    properties,
    `client.id=${client.clientId}
    security.protocol=SASL_PLAINTEXT
    sasl.mechanism=PLAIN
    sasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule required ${login};`
  )
  const java = [...JVM, '-cp', classPath, '-Dorg.slf4j.simpleLogger.defaultLogLevel=warn']
  const common = ['--bootstrap-server', `127.0.0.1:${port}`, '--command-config', properties, '--topic', nameOf(client)]
  const { stdout, stderr } = await promisify(execFile)(
    'java',
    [...java, `org.apache.kafka.tools.${tool}`, ...common, ...args.split(' ')],
    { timeout: TOOL_MS_MAX, maxBuffer: Infinity }
  )
  const warnings = stderr.split('\n').filter(line => /WARN|ERROR/.test(line) && !line.includes('is throttled'))
  if (warnings.length > 0) {
    process.stdout.write(`${nameOf(client)} has logged ${warnings.length} warnings, such as: ${warnings[0]}\n`)
  }

  return stdout.trim().split('\n').at(-1) ?? ''
}

const produce: Load = async (client, records) => {
  const args = `--num-records ${records} --record-size ${RECORD_BYTES} --throughput -1`
  const line = await lastLineOf('ProducerPerformance', client, args)
  const [, sent, perSecond] = /^(\d+) records sent, ([\d.]+) records\/sec/.exec(line) ?? []
  if (Number(sent) !== records) {
    throw new Error(`${nameOf(client)} hasn't written all its ${records} records: ${line}`)
  }

  return records / Number(perSecond)
}

const consume: Load = async (client, records) => {
  const args = `--num-records ${records} --group ${nameOf(client)} --timeout ${TOOL_MS_MAX}`
  const line = await lastLineOf('ConsumerPerformance', client, args)
  // These columns are the number of records, and the time without that for joining the group.
  const { 4: read, 7: fetchMs } = line.split(', ')
  if (Number(read) !== records) {
    throw new Error(`${nameOf(client)} hasn't read exactly its ${records} records: ${line}`)
  }

  return Number(fetchMs) / 1000
}

/** Runs the clients of a row concurrently, and prints their rate. Returns true if it is close enough to the quota. */
async function measure ({ title, bytesPerSecond, clients }: QuotaRow, verb: string, load: Load): Promise<boolean> {
  const records = Math.round(SECONDS * bytesPerSecond / RECORD_BYTES / clients.length)
  const seconds = await Promise.all(clients.map(async client => await load(client, records)))
  const measured = clients.length * records * RECORD_BYTES / Math.max(...seconds)
  const share = measured / bytesPerSecond
  const isRight = Math.abs(share - 1) <= DEVIATION_MAX
  const rates = `${Math.round(measured / KIB)} KiB/s with a quota of ${bytesPerSecond / KIB} KiB/s`
  process.stdout.write(`${isRight ? 'RIGHT' : 'WRONG'} ${title} ${verb} ${rates}: ${Math.round(100 * share)} %\n`)

  return isRight
}

try {
  const clients = ROWS.flatMap(row => row.clients)
  await createUsers(admin, [...new Set(clients.map(({ user }) => user))])
  await createTopics(admin, clients.map(nameOf), SEGMENT_BYTES)
  await createAcls(admin, [{ user: '*', operation: 'ALL' }, { user: '*', operation: 'READ', type: 'group' }])
  const entries = ROWS.map(({ entity, bytesPerSecond }) =>
    quotaChange(entity, { producer_byte_rate: bytesPerSecond, consumer_byte_rate: bytesPerSecond })
  )
  throwIfFailed(await admin.ask('AlterClientQuotas', 0, { entries }))
  const results = []
  for (const row of ROWS) {
    results.push(await measure(row, 'writes', produce), await measure(row, 'reads', consume))
  }
  process.exitCode = results.every(Boolean) ? 0 : 1
} finally {
  await cluster.stop()
  await rm(folder, { recursive: true })
}
