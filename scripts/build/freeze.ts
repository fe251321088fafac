/**
 * Writes the frozen files of a release, which `test/releases/` opens in every later build: the data directories of
 * three nodes with every shape of stream, a node with cells, a backup, an archive, proofs and a published log. It needs
 * Linux and GNU tar. It refuses a version that already has a folder.
 *
 *   npm run freeze -- 0.6.0
 */
import '../../test/chai.js'
import { execFileSync } from 'node:child_process'
import { existsSync } from 'node:fs'
import { appendFile, cp, mkdir, mkdtemp, readdir, rm, writeFile } from 'node:fs/promises'
import { homedir, hostname, tmpdir } from 'node:os'
import { basename, join } from 'node:path'
import { brotliCompressSync, constants } from 'node:zlib'
import { expect } from 'chai'
import { encodeErasureFile, encodeProof } from '../../src/api/index.js'
import { Codec } from '../../src/chain/index.js'
import { backup } from '../../src/features/backup/index.js'
import { folder, publish } from '../../src/features/publish/index.js'
import { eventually } from '../../test/cluster/eventually.js'
import { collect } from '../../test/cluster/keyed-records.js'
import { LocalCluster } from '../../test/cluster/local-cluster.js'
import { createShapes, Model } from '../../test/cluster/stream-shapes.js'
import { logIn, PASSWORD } from '../../test/features/kafka/acl-client.js'
import { brokersAt, TransactionalClient } from '../../test/features/kafka/transactional-client.js'
import { CELLS_FOLDER, createCells, describeCells } from '../../test/releases/cells.js'
import {
  asUser,
  describeBackup,
  describeProofs,
  describeStore,
  ERASURES_FILE,
  OF_CLUSTER
} from '../../test/releases/contents.js'
import { CHECKSUMS_FILE, checksumsOf } from '../../test/releases/checksums.js'
import { adminAt, createJobs, FEATURES } from '../../test/releases/features.js'
import { INTERFACES } from '../../test/releases/interfaces.js'
import {
  KAFKA_SECRET_FILE,
  NODES,
  openNodes,
  optionsIn,
  RELEASES,
  TAR_FILE,
  unpack,
  USER
} from '../../test/releases/release.js'
import { withAlias } from '../../test/cluster/memory-directory.js'
import { scriptArguments } from '../script-arguments.js'
import type { Client } from '../../src/api/index.js'
import type { Contents } from '../../test/releases/contents.js'
import type { Running } from '../../test/releases/release.js'

const SMALL = { content: 'records', segmentBytes: 64 * 1024 } as const
/** just enough for a large frame */
const LARGE_BYTES = 1_100_000
/** Kafka's numbers for an ACL that allows reading one topic */
const READ_TOPIC = { resourceType: 2, resourcePatternType: 3, operation: 3, permissionType: 3, host: '*' }
/** LevelDB's logs, which may name paths and are never read */
const LEFT_OUT = /^LOG(\.old)?$/

const { version } = scriptArguments(
  'Writes test/fixtures/releases/VERSION/',
  cli => cli.positional('version', { demandOption: true, describe: 'the version of the release, such as 1.2.0' })
)
const target = join(RELEASES, version)
if (!/^\d+\.\d+\.\d+$/.test(version)) {
  console.error(`Can't freeze ${version}: it must be a version such as 1.2.0`)
  process.exit(2)
}
if (existsSync(target)) {
  console.error(`Can't freeze ${version}: it is frozen already, and its files never change. Freeze a new version`)
  process.exit(2)
}

const scratch = await mkdtemp(join(tmpdir(), 'catenary-freeze-'))
try {
  const [home, release] = [join(scratch, 'home'), join(scratch, 'release')]
  await Promise.all([home, release].map(async path => await mkdir(path)))
  const models = await createFiles(home)
  await createCells(join(home, CELLS_FOLDER))
  await writeFile(join(release, TAR_FILE), await packed(home))
  expectModels(await describeFiles(release), models)
  await cp(release, target, { recursive: true })
  await appendFile(CHECKSUMS_FILE, checksumsOf(version))
  console.log(`Wrote ${target}. Run dist/test/releases/releases.test.js, and commit it`)
} finally {
  await rm(scratch, { recursive: true })
}

async function createFiles (home: string): Promise<ReadonlyMap<string, Model>> {
  await writeFile(join(home, 'README'), 'All keys and secrets in these files are public. They are only for tests.\n')
  await writeFile(join(home, KAFKA_SECRET_FILE), 'This secret is public, and only for tests.')
  const options = { ...await optionsIn(home), archive: join(home, 'archive'), trimDelayMs: 0 }
  const cluster = await LocalCluster.start(NODES, options)
  try {
    const running = { ...options, home, cluster }
    const operator = await cluster.operator()
    await operator.cluster.archive.enable()
    const models = await createShapes({ cluster, operator, folder: scratch, largeBytes: LARGE_BYTES })
    models.set('locked', await createLockedTable(operator))
    await processOrders(operator)
    await useKafka(operator, running)
    await useFeatures(operator, running)
    await operator.cluster.archive.flush()
    for (const name of ['plain', 'packed', 'archived']) {
      await models.get(name)!.write(1) // so that open segments have records, too
    }
    await writeProofs(join(home, 'proofs'), models)
    const keyFile = join(scratch, 'log.key')
    await publish(models.get('plain')!.stream, {
      to: folder(join(home, 'log')),
      origin: 'test/plain',
      keyFile,
      once: true
    })
    await withAlias(join(home, 'backup'), async location => await backup(operator, location))

    await Promise.all(cluster.file.nodes.map(async (_, index) => await cluster.stopNode(index)))
    await cp(cluster.dir, join(home, 'cluster'), { recursive: true })

    return models
  } finally {
    await cluster.stop()
  }
}

async function createLockedTable (operator: Client): Promise<Model> {
  const model = new Model(await operator.createStream('locked', { ...SMALL, keyIndex: true }))
  await model.write(2)
  await model.stream.lock()

  return model
}

/** Writes six orders. A pipeline copies all, and a group handles four: one in a transaction, and one is given up. */
async function processOrders (operator: Client): Promise<void> {
  const orders = await operator.createStream('orders', SMALL)
  await using writer = orders.writer({ name: 'import', lastSequence: 0 })
  await writer.append({ key: 'order', value: '0', headers: { trace: 'a', empty: null }, time: 1_700_000_000_000 })
  for (const value of '12345') {
    await writer.append({ key: 'order', value })
  }

  const invoices = await operator.createStream('invoices', { content: 'bytes', segmentBytes: SMALL.segmentBytes })
  const group = orders.group('billing', { from: 'start', order: 'key' })
  await (await group.next())!.ack()
  await (await group.next())!.term('it is invalid')
  await (await group.next())!.ack()
  const delivery = (await group.next())!
  await operator.transaction(tx => {
    tx.append(invoices, 'committed')
    tx.ack(delivery)
  })
  await group.close()

  const piped = await operator.createStream('piped', SMALL)
  const stop = new AbortController()
  const piping = orders.pipe(piped, { name: 'copy', signal: stop.signal })
  await collect(piped.stream({ follow: true }), 6)
  stop.abort()
  await piping
}

/** A user creates a topic and an ACL. A producer commits one transaction with offsets, and aborts another. */
async function useKafka (operator: Client, { kafkaPorts }: Running): Promise<void> {
  await operator.users.set(USER.name, { password: USER.password, producerByteRate: 1_000_000 })
  for (const subject of [`User:${USER.name}`, '@nodes']) {
    await operator.access.grant({ subject, rights: ['admin'], streams: '*' })
  }
  await operator.access.grant({
    subject: 'User:tenant',
    rights: ['create'],
    streams: 'tenant-*',
    quota: { streams: 5 }
  })
  await asUser(kafkaPorts[0]!, async kafka => {
    const configs = [{ name: 'segment.bytes', value: '1048576' }, { name: 'retention.ms', value: '-1' }]
    const topics = [{ name: 'topic', numPartitions: 1, replicationFactor: NODES, assignments: [], configs }]
    const created = await kafka.ask('CreateTopics', 4, { topics, timeoutMs: 30_000 })
    const creations = [{ ...READ_TOPIC, resourceName: 'topic', principal: 'User:auditor' }]
    const { results } = await kafka.ask('CreateAcls', 1, { creations })
    expect([created.topics![0]!.errorCode, results![0]!.errorCode]).to.deep.equal([0, 0])
  })

  const producer = new TransactionalClient(brokersAt(kafkaPorts), 'producer')
  try {
    await producer.init()
    for (const [outcome, offset] of [['commit', 1], ['abort', 2]] as const) {
      await producer.add('topic')
      await producer.produce('topic', [`${outcome}-1`, `${outcome}-2`], { codec: Codec.gzip })
      await producer.addGroup('consumers')
      await producer.commitOffset('consumers', 'topic', offset)
      expect(await producer.end(outcome)).to.equal(0)
    }
    await eventually('it is aborted', async () => (await producer.describe()).transactionState === 'CompleteAbort')
  } finally {
    producer.close()
  }
}

async function useFeatures (client: Client, { kafkaPorts, httpPorts }: Running): Promise<void> {
  await client.users.set('admin', { password: PASSWORD })
  await client.access.grant({ subject: 'User:admin', rights: ['operate'], streams: '*' })
  await createJobs(client)
  const brokers = await Promise.all(kafkaPorts.map(async port => await logIn(port, 'admin')))
  try {
    for (const use of Object.values(FEATURES)) {
      await use({ client, brokers, http: adminAt(httpPorts[0]!) })
    }
  } finally {
    brokers.forEach(broker => broker.close())
  }
  // After this trim, only the stream's id log has the id.
  const window = await client.openStream('window')
  await window.append({ value: 'trimmed' }, { id: 'trimmed' })
  await window.trim({ before: await window.heightOf('end') })
}

/** Proves the first and the last record in the last partition of each stream, and the erasures of one. */
async function writeProofs (path: string, models: ReadonlyMap<string, Model>): Promise<void> {
  await mkdir(path)
  for (const [name, { stream, records }] of models) {
    const own = records.filter(({ partition }) => partition === stream.partitions.length - 1)
    for (const [which, { token }] of Object.entries({ first: own[0]!, last: own.at(-1)! })) {
      await writeFile(join(path, `${name}.${which}.json`), encodeProof(await stream.prove(token)))
    }
  }
  const { erasures } = models.get('erased')!.stream
  await writeFile(join(path, ERASURES_FILE), encodeErasureFile([await erasures.evidence(await erasures.gone())]))
}

/** What is expected of later builds must be what was written, and not only what this build has read. */
function expectModels (described: Contents['cluster'], models: ReadonlyMap<string, Model>): void {
  for (const [name, { stream, records }] of models) {
    expect(described.records[name]!.map(({ list }) => list), name).to.deep.equal(
      stream.partitions.map((_, index) =>
        records.filter(({ partition }) => partition === index).map(one => `${one.height}:${one.key}=${one.value}`)
          .join(' ')
      )
    )
  }
  expect(described['Kafka records']).to.deep.equal(['0=commit-1', '1=commit-2'])
  expect(described['Kafka offsets']).to.equal(1)
  expect(described['share groups']).to.deep.equal({ floor: 1, lagRecords: 3 })
  expect(described).to.nested.include({ 'ids of records[0].repeated': true, 'ids of records[1].repeated': true })
  expect(described['records by header']).to.equal('0 4 8 12 20 24 28 32 40 44 48 52 60 64')
  expect(described).to.nested.include({ 'HTTP writers[0].repeated': 'true', 'HTTP writers[1].status': 204 })
  expect(described).to.nested.include({
    'HTTP records[0].text': 'note',
    'HTTP records[1].text': 'note',
    'HTTP records[2].text': 'first note',
    'HTTP records[2].closed': 'true'
  })
}

async function describeAll<A extends unknown[]> (
  all: Readonly<Record<string, (...args: A) => Promise<unknown>>>,
  ...args: A
): Promise<Record<string, unknown>> {
  const described: Record<string, unknown> = {}
  for (const [what, describe] of Object.entries(all)) {
    described[what] = await describe(...args)
  }

  return described
}

/** Writes the expectations, in the same way as the test gets its values. Returns those of the nodes. */
async function describeFiles (release: string): Promise<Contents['cluster']> {
  const [frozenAt, home] = [new Date().toISOString(), await unpack(release)]
  const archive = await describeStore(join(home, 'archive'), false)
  const backup = await describeBackup(join(home, 'backup'))
  const cells = await describeCells(join(home, CELLS_FOLDER))
  expect(new Set(cells.partitions.map(({ cell }) => cell))).to.deep.equal(new Set(cells.cells))
  const running = await openNodes(home)
  try {
    const cluster = await describeAll(OF_CLUSTER, await running.cluster.operator(), running) as Contents['cluster']
    const proofs = await describeProofs(join(home, 'proofs'), cluster)
    const contents: Contents = { frozenAt, cluster, archive, backup, proofs, cells }
    await writeJson(join(release, 'expected.json'), contents)
    await writeJson(join(release, 'interfaces.json'), await describeAll(INTERFACES, running))

    return cluster
  } finally {
    await running.cluster.stop()
    await rm(home, { recursive: true })
  }
}

/** Copies of a segment follow each other, so that they are compressed together. */
async function packed (home: string): Promise<Uint8Array> {
  const keyOf = (path: string): string => /\d{10}-/.test(path) ? `~${path.replace(/.*streams\//, '')}` : path
  const paths = (await readdir(home, { recursive: true })).filter(path => !LEFT_OUT.test(basename(path)))
    .sort((a, b) => keyOf(a) < keyOf(b) ? -1 : 1)
  const tar = execFileSync(
    'tar',
    ['--create', '--sparse', '--owner=0', '--group=0', '--numeric-owner', '--no-recursion', '--files-from=-'],
    { cwd: home, input: paths.join('\n'), maxBuffer: Infinity }
  )
  for (const text of [scratch, join(tmpdir(), 'catenary-'), `${homedir()}/`, `"${hostname()}"`]) {
    expect(tar.includes(text), `the files contain ${text}`).to.equal(false)
  }

  return brotliCompressSync(tar, {
    params: { [constants.BROTLI_PARAM_QUALITY]: 9, [constants.BROTLI_PARAM_LGWIN]: constants.BROTLI_MAX_WINDOW_BITS }
  })
}

async function writeJson (path: string, value: unknown): Promise<void> {
  await writeFile(path, `${JSON.stringify(value, undefined, 2)}\n`)
}
