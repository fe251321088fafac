/**
 * Gives random users the same random ACLs in Apache Kafka and in Catenary, lets each user try every API on both, and
 * compares the decisions. It fails if Catenary allows anything that Kafka refuses, or refuses something without a
 * reason on the reference page. The HTTP API must decide like Kafka too. Needs a JDK and Maven, and Linux for its
 * loopback addresses.
 *
 *   npm run check -- kafka acls [SEED]
 */
import { mkdtemp, readFile, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { APIS } from '../../../src/features/kafka/wire/apis.js'
import { freePorts } from '../../../src/node/start/free-ports.js'
import { randomAcls, SHARED } from '../../../test/access/random-acls.js'
import { eventually } from '../../../test/cluster/eventually.js'
import {
  ANY_ACL,
  createAcls,
  createTopics,
  createUsers,
  errorsIn,
  logIn,
  PASSWORD,
  startWithUsers,
  throwIfFailed
} from '../../../test/features/kafka/acl-client.js'
import { SCRIPTS, withKafka } from '../kafka-logins/programs.js'
import { expectedOfHttp, probeHttp } from './http-probes.js'
import { askPatiently, Probes, shareGroupOf, unknownTopicOf } from './probes.js'
import type { RandomAcls, RandomUser } from '../../../test/access/random-acls.js'
import type { RawClient } from '../../../test/features/kafka/raw-client.js'
import type { Decision } from './probes.js'

const ROUNDS = 4
const USERS = 33
const DECISIONS_MIN = 10_000
/** the APIs that need no permission */
const FREE_APIS = ['ApiVersions', 'SaslHandshake', 'SaslAuthenticate']
const REFERENCE = join(SCRIPTS, '../../docs/reference/kafka.md')
const REASONS_HEADING = '#### What only Catenary refuses'

type Decisions = ReadonlyMap<string, Decision>

interface Server {
  readonly port: number
  readonly admin: RawClient
  /** undefined for Kafka */
  readonly httpPort?: number
}

/** What explains a refusal: the decisions of Kafka for the same user, and the user's DENYs. */
interface Circumstances {
  readonly kafkaAllows: (what: string) => boolean
  readonly hasDenial: (type: string, operation: string) => boolean
}

const deniesDescribing = ({ hasDenial }: Circumstances): boolean => hasDenial('topic', 'DESCRIBE')
const deniesCreating = ({ hasDenial }: Circumstances): boolean => hasDenial('topic', 'CREATE')

/** The cases in which Catenary may refuse what Kafka allows, by API. The reference page must name each API. */
const STRICTER: Readonly<Record<string, (circumstances: Circumstances) => boolean>> = {
  ConsumerGroupHeartbeat: ({ kafkaAllows }) => !kafkaAllows('Fetch'),
  CreateTopics: deniesCreating,
  'Metadata creates': deniesCreating,
  DeleteTopics: ({ hasDenial }) => hasDenial('topic', 'DELETE') || hasDenial('topic', 'DESCRIBE'),
  AlterPartitionReassignments: ({ hasDenial }) => hasDenial('topic', 'ALTER'),
  ElectLeaders: ({ hasDenial }) => hasDenial('topic', 'ALTER'),
  'DescribeLogDirs lists': deniesDescribing,
  'ListConfigResources lists': deniesDescribing,
  'ListGroups lists': ({ hasDenial }) => hasDenial('group', 'DESCRIBE')
}

/** Starts the coordinators for a name. Its group gets an offset and its transactional id a producer, to be listed. */
async function prepareName (admin: RawClient, name: string): Promise<void> {
  const topics = [{ name: SHARED, partitions: [{ partitionIndex: 0, committedOffset: 0 }] }]
  await askPatiently(admin, 'FindCoordinator', 2, { key: name, keyType: 0 })
  throwIfFailed(await askPatiently(admin, 'OffsetCommit', 8, { groupId: name, topics }))
  await askPatiently(admin, 'FindCoordinator', 2, { key: shareGroupOf(name), keyType: 0 })
  await askPatiently(admin, 'FindCoordinator', 2, { key: name, keyType: 1 })
  throwIfFailed(await askPatiently(admin, 'InitProducerId', 4, { transactionalId: name, transactionTimeoutMs: 60_000 }))
}

/** Creates topics, and waits until the server has applied them, and with them all earlier changes. */
async function createAndAwait (admin: RawClient, names: readonly string[]): Promise<void> {
  await createTopics(admin, names)
  const topics = names.map(name => ({ name, partitions: [{ partitionIndex: 0, timestamp: -1 }] }))
  await eventually(
    'the topics have leaders',
    async () => errorsIn(await admin.ask('ListOffsets', 5, { replicaId: -1, topics })).length === 0
  )
}

/** Returns the decisions of a server for each user. */
async function runRound ({ port, admin, httpPort }: Server, { users, acls }: RandomAcls): Promise<Decisions[]> {
  throwIfFailed(await admin.ask('DeleteAcls', 1, { filters: [ANY_ACL] }))
  await createAcls(admin, acls)
  await createAndAwait(admin, users.map(({ own }) => own))
  for (const { own } of users) {
    await prepareName(admin, own)
  }
  const known = await admin.ask('Metadata', 12, { topics: null })
  const topicIds = new Map(known.topics!.map(({ name, topicId }) => [name, topicId]))
  const all = await Promise.all(users.map(async user => {
    const { name, address, own } = user
    // These requests come first, because the last of Kafka's requests deletes the topic.
    const overHttp = httpPort == null ? undefined : await probeHttp(httpPort, user)
    const client = await logIn(port, name, address)
    const probes = new Probes(client, own, topicIds.get(own))
    await probes.run()
    client.close()
    return new Map([...probes.decisions, ...overHttp ?? expectedOfHttp(probes.decisions)])
  }))

  await createAndAwait(admin, [`after-${users[0]!.name}`])
  const { topics = [] } = await admin.ask('Metadata', 9, { topics: null })
  const names = new Set(topics.map(({ name }) => name))

  return all.map((decisions, index) =>
    decisions.set('Metadata creates a topic', { isAllowed: names.has(unknownTopicOf(users[index]!.own)), errors: [] })
  )
}

class Comparison {
  readonly faults: string[] = []
  /** the number of explained refusals, by decision */
  readonly stricter = new Map<string, number>()
  /** what Kafka has answered, by decision */
  readonly #answers = new Map<string, Set<boolean>>()
  count = 0
  allowed = 0

  add (user: RandomUser, { acls: all }: RandomAcls, kafka: Decisions, ours: Decisions): void {
    const acls = all.filter(acl => acl.user === user.name || acl.user === '*')
    const circumstances: Circumstances = {
      kafkaAllows: what => kafka.get(what)!.isAllowed,
      hasDenial: (type, operation) =>
        acls.some(acl => acl.isDenial === true && acl.type === type && [operation, 'ALL'].includes(acl.operation))
    }
    for (const [what, theirs] of kafka) {
      const own = ours.get(what)!
      const fault = (kind: string): void => {
        const codes = `ours [${own.errors.join()}] Kafka [${theirs.errors.join()}]`
        this.faults.push(`${kind} ${what}: ${codes}, for ${JSON.stringify({ ...user, acls })}`)
      }
      this.count++
      this.allowed += Number(theirs.isAllowed)
      this.#answers.set(what, new Set(this.#answers.get(what)).add(theirs.isAllowed))
      if (own.isAllowed && !theirs.isAllowed) {
        fault('ALLOWED')
      } else if (!own.isAllowed && theirs.isAllowed) {
        const reason = Object.keys(STRICTER).find(start => what.startsWith(start))
        if (reason != null && STRICTER[reason]!(circumstances)) {
          this.stricter.set(what, (this.stricter.get(what) ?? 0) + 1)
        } else {
          fault('REFUSED')
        }
      } else if (own.isAllowed && own.errors.length > 0 && theirs.errors.length === 0) {
        fault('FAILED')
      }
    }
  }

  /** Checks that the comparison has tried enough, and that the reference page has its reasons. */
  finish (reference: string): void {
    const tried = new Set([...this.#answers.keys()].map(what => what.split(' ')[0]))
    const untried = [...APIS.values()].filter(({ name }) => !tried.has(name) && !FREE_APIS.includes(name))
    const oneSided = [...this.#answers].filter(([, answers]) => answers.size === 1)
    const reasons = reference.split(REASONS_HEADING)[1]?.split('\n#')[0] ?? ''
    const undocumented = Object.keys(STRICTER).filter(start => !reasons.includes(start.split(' ')[0]!))
    this.faults.push(
      ...untried.map(({ name }) => `NOT TRIED ${name}`),
      ...oneSided.map(([what]) => `ALWAYS THE SAME IN KAFKA ${what}`),
      ...undocumented.map(start => `NOT ON THE REFERENCE PAGE ${start}`)
    )
    if (this.count < DECISIONS_MIN) {
      this.faults.push(`TOO FEW decisions: ${this.count}`)
    }
  }
}

/** Returns the settings of one broker, at which these users log in with PLAIN. */
function propertiesOf (users: readonly string[], port: number, controllerPort: number): string {
  const passwords = ['admin', ...users].map(user => `user_${user}="${PASSWORD}"`).join(' ')
  const module = 'org.apache.kafka.common.security.plain.PlainLoginModule'
  const jaas = `plain.sasl.jaas.config=${module} required username="admin" password="${PASSWORD}" ${passwords};`

  return `
    listeners=SASL_PLAINTEXT://127.0.0.1:${port},CONTROLLER://127.0.0.1:${controllerPort}
    listener.security.protocol.map=SASL_PLAINTEXT:SASL_PLAINTEXT,CONTROLLER:SASL_PLAINTEXT
    controller.quorum.voters=1@127.0.0.1:${controllerPort}
    sasl.enabled.mechanisms=PLAIN
    listener.name.controller.${jaas}
    listener.name.sasl_plaintext.${jaas}
    offsets.topic.num.partitions=1
    offsets.topic.replication.factor=1
    transaction.state.log.num.partitions=1
    transaction.state.log.replication.factor=1
    transaction.state.log.min.isr=1
    share.coordinator.state.topic.num.partitions=1
    share.coordinator.state.topic.replication.factor=1
    share.coordinator.state.topic.min.isr=1
  `
}

async function compare (kafka: Server, catenary: Server, rounds: readonly RandomAcls[]): Promise<Comparison> {
  const comparison = new Comparison()
  for (const { admin } of [kafka, catenary]) {
    await createAndAwait(admin, [SHARED])
    await prepareName(admin, SHARED)
  }
  for (const round of rounds) {
    const [theirs, ours] = await Promise.all([runRound(kafka, round), runRound(catenary, round)])
    round.users.forEach((user, index) => {
      comparison.add(user, round, theirs[index]!, ours[index]!)
    })
  }
  comparison.finish(await readFile(REFERENCE, 'utf8'))

  return comparison
}

const generator = { seed: Number(process.argv[2] ?? 1) }
const rounds = Array.from({ length: ROUNDS }, (_, round) => randomAcls(generator, `user-${round}`, USERS))
const users = rounds.flatMap(round => round.users.map(({ name }) => name))
const folder = await mkdtemp(join(tmpdir(), 'catenary-acls-'))
const [httpPort] = await freePorts(1) as [number]
const catenary = await startWithUsers(folder, { httpPorts: [httpPort] })
try {
  await createUsers(catenary.admin, users)
  const [port, controllerPort] = await freePorts(2) as [number, number]
  const run = async (): Promise<Comparison> =>
    await compare({ port, admin: await logIn(port, 'admin') }, { ...catenary, httpPort }, rounds)
  const { faults, stricter, count, allowed } = await withKafka(
    folder,
    propertiesOf(users, port, controllerPort),
    [],
    run
  )
  const lines = [
    ...faults,
    ...[...stricter].map(([what, times]) => `STRICTER ${what}: ${times} times, for a reason on the reference page`),
    `${count} decisions for ${users.length} users, of which Kafka allowed ${allowed}: ${faults.length} faults`
  ]
  process.stdout.write(`${lines.join('\n')}\n`)
  process.exitCode = faults.length === 0 ? 0 : 1
} finally {
  await catenary.cluster.stop()
  await rm(folder, { recursive: true })
}
