/**
 * Measures the CPU time of Metadata for 1,000 topics, with 20 ACLs and with 100,000, also right after a change of the
 * ACLs. It fails if the ACLs make the request more than 1.5 times as expensive.
 *
 *   npm run check -- kafka many-acls
 */
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import {
  ANY_ACL,
  createAcls,
  createTopics,
  createUsers,
  logIn,
  startWithUsers
} from '../../../test/features/kafka/acl-client.js'
import { encodeRequest } from '../../../test/features/kafka/raw-client.js'
import { median } from '../../bench/harness/statistics.js'
import type { PlainAcl } from '../../../test/features/kafka/acl-client.js'
import type { RawClient } from '../../../test/features/kafka/raw-client.js'

const TOPICS = 1_000
const FEW_ACLS = 20
const MANY_ACLS = 100_000
/** the most ACLs that Kafka accepts in one request */
const ACLS_AT_ONCE = 10_000
const TOPICS_AT_ONCE = 20
const SEGMENT_BYTES = 64 * 1024
const RUNS = 31
const FACTOR_MAX = 1.5
const REQUEST = encodeRequest('Metadata', 9, { topics: null }).subarray(4)

interface Costs {
  readonly 'right after a change': number
  readonly 'without a change': number
}

const range = <T>(length: number, make: (index: number) => T): T[] => Array.from({ length }, (_, index) => make(index))

/** Returns the CPU time of the whole process for one request, in ms. The response isn't decoded. */
async function cpuMsOf (client: RawClient): Promise<number> {
  const before = process.cpuUsage()
  await client.send(REQUEST)
  const { user, system } = process.cpuUsage(before)

  return (user + system) / 1000
}

/** Returns the median costs. Each run adds an ACL, and deletes it again. */
async function measure (admin: RawClient, client: RawClient): Promise<Costs> {
  const changed = []
  const unchanged = []
  for (let run = 0; run < RUNS; run++) {
    await createAcls(admin, [{ user: 'changing', operation: 'READ' }])
    changed.push(await cpuMsOf(client))
    unchanged.push(await cpuMsOf(client))
    await admin.ask('DeleteAcls', 1, { filters: [{ ...ANY_ACL, principalFilter: 'User:changing' }] })
  }
  const { topics } = await client.ask('Metadata', 9, { topics: null })
  if (topics?.length !== TOPICS) {
    throw new Error(`The client sees ${topics?.length} topics instead of ${TOPICS}`)
  }

  return { 'right after a change': median(changed), 'without a change': median(unchanged) }
}

/** Returns one of the many ACLs. The measured user has one for each topic, and a tenth of the others are DENYs. */
function aclOf (index: number): PlainAcl {
  if (index < TOPICS) {
    return { user: 'measured', operation: 'WRITE', pattern: `topic-${index}` }
  }
  const pattern = index % 3 === 0 ? `service-${index}.*` : `topic-${index % TOPICS}`
  const host = index % 7 === 0 ? '10.0.0.0/8' : '*'

  return { user: `service-${Math.floor(index / 5)}`, operation: 'ALL', pattern, isDenial: index % 10 === 0, host }
}

const folder = await mkdtemp(join(tmpdir(), 'catenary-acls-'))
const { cluster, port, admin } = await startWithUsers(folder)
try {
  for (let from = 0; from < TOPICS; from += TOPICS_AT_ONCE) {
    await createTopics(admin, range(TOPICS_AT_ONCE, index => `topic-${from + index}`), SEGMENT_BYTES)
  }
  await createUsers(admin, ['measured'])
  await createAcls(admin, [{ user: 'measured', operation: 'READ', pattern: 'topic-*' }, ...range(FEW_ACLS - 1, aclOf)])
  const client = await logIn(port, 'measured')
  await measure(admin, client) // This lets the engine compile the code.
  const few = await measure(admin, client)
  const startedMs = performance.now()
  for (let from = 0; from < MANY_ACLS; from += ACLS_AT_ONCE) {
    await createAcls(admin, range(ACLS_AT_ONCE, index => aclOf(from + index)))
  }
  process.stdout.write(`Creating ${MANY_ACLS} ACLs took ${Math.round(performance.now() - startedMs)} ms\n`)
  const many = await measure(admin, client)
  for (const when of ['right after a change', 'without a change'] as const) {
    const factor = many[when] / few[when]
    const times = `${few[when].toFixed(1)} ms with ${FEW_ACLS} ACLs, and ${many[when].toFixed(1)} ms with ${MANY_ACLS}`
    process.stdout.write(`Metadata ${when}: ${times}, which is ${factor.toFixed(2)} times as much\n`)
    if (factor > FACTOR_MAX) {
      process.exitCode = 1
    }
  }
} finally {
  await cluster.stop()
  await rm(folder, { recursive: true })
}
