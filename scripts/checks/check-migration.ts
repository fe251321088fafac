/**
 * Checks the migration from a real build of 0.4.0, with the commands of `docs/operations/upgrades.md`. It compares
 * every record and token, verifies an old proof, and erases a person whose copies old pipelines have made.
 *
 *   npm run check -- migration
 */
import { deepStrictEqual, match, ok, rejects, strictEqual } from 'node:assert'
import { mkdtemp, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import kafkajs from 'kafkajs'
import { describePlace, toHex } from '../../src/chain/index.js'
import { OPERATOR_KEY_FILE } from '../../src/transport/keys.js'
import { erasedInCluster } from '../../test/cluster/erasure-reports.js'
import { eventually } from '../../test/cluster/eventually.js'
import { collect } from '../../test/cluster/keyed-records.js'
import '../../test/warnings.js'
import { Installation, NODES } from './migration/installation.js'
import { releasedBuild } from './released-build.js'
import type { Client, Stream } from '../../src/api/surface.js'
import type { Printed } from './migration/installation.js'

const SMALL = { content: 'records', segmentBytes: 65_536 } as const
const PEOPLE = ['ada', 'bob', 'eve', 'kim']
const ORDERS = 200
/** so that each stream has several segments */
const PADDING = ' '.repeat(1_000)
const STREAMS = ['orders', 'parts', 'table', 'piped', 'orphaned', 'dead', 'returned']
const READER = 'User:auditor'

const folder = await mkdtemp(join(tmpdir(), 'catenary-migration-'))
const keyFile = join(folder, 'old', OPERATOR_KEY_FILE)
const old = new Installation({ ...await releasedBuild('0.4.0'), folder, cluster: 'old', keyFile })
const current = new Installation({
  command: fileURLToPath(new URL('../../src/bin/catenary.js', import.meta.url)),
  library: new URL('../../src/api/index.js', import.meta.url).href,
  folder,
  cluster: 'new',
  keyFile
})

try {
  await old.offline('cluster', 'init', 'old', '--nodes', `${NODES}`)
  await old.start()
  const oldClient = await old.connect()
  await store(oldClient)
  const before = await contentsOf(oldClient, old)
  await migrate()
  const client = await current.connect()
  deepStrictEqual(await contentsOf(client, current), before)
  const records = Object.values(before.records).flat(2).length
  console.log(
    `the same: ${records} records with their tokens, the table, the group, the erasures, the grants and Kafka's offset`
  )
  await verifyProofs(client)
  await eraseCopies(client)
  await finish(client)
  console.log('ok')
} finally {
  await Promise.all([old.stop(), current.stop()])
  await rm(folder, { recursive: true })
}

function show ({ stdout, stderr }: Printed): void {
  console.log(stderr + stdout)
}

async function fill (stream: Stream, count: number): Promise<Stream> {
  await using writer = stream.writer()
  for (let order = 0; order < count; order++) {
    await writer.append({ key: PEOPLE[order % PEOPLE.length]!, value: `${order}${PADDING}` })
  }

  return stream
}

async function store (client: Client): Promise<void> {
  await client.cluster.archive.enable()
  const orders = await fill(await client.createStream('orders', SMALL), ORDERS)
  await fill(await client.createStream('parts', { ...SMALL, partitions: 3 }), ORDERS)
  const table = await fill(await client.createStream('table', { ...SMALL, compact: true }), ORDERS)
  await table.compact()

  for (const name of ['piped', 'orphaned']) {
    const target = await client.createStream(name, SMALL)
    const stop = new AbortController()
    const piping = orders.pipe(target, { name: 'copy', signal: stop.signal })
    await collect(target.stream({ follow: true }), ORDERS)
    stop.abort()
    await piping
  }
  await old.run('pipeline', 'delete', 'orphaned', 'copy')

  const group = orders.group('billing', { from: 'start', deadLetters: 'dead' })
  await (await group.next())!.term('it is invalid')
  await (await group.next())!.ack()
  await eventually('the dead letter is copied', async () => (await group.deadLetters()).length === 0)
  await group.close()

  await old.run('grant', '*', 'read,join', '*')
  await withKafka(old, async admin => {
    await admin.setOffsets({ groupId: 'consumers', topic: 'orders', partitions: [{ partition: 0, offset: '7' }] })
  })
  await old.run('grant', READER, 'read', 'orders')

  // The old pipelines no longer run, so their copies of these records remain.
  await old.run('stream', 'erase', 'orders', '--record-key', 'bob', '--now', '--yes')
  await old.run('stream', 'erase', 'orders', '--record-key', 'eve', '--yes')
  await eventually('0.4.0 has erased the data', async () => {
    return await old.run('stream', 'erasures', 'orders', '--statement', 'erasures.json').then(() => true, () => false)
  })
  await writeFile(join(folder, 'proof.json'), (await old.run('prove', 'orders', '0')).stdout)

  await fill(await client.createStream('returned', SMALL), PEOPLE.length)
  await old.run('backup', 'backup')
  await old.run('stream', 'remove', 'returned', '--grace', '0s')
  await eventually('the purged stream has returned', async () => {
    return await old.run('restore', 'backup', '--stream', 'returned', '--yes').then(() => true, () => false)
  })
  await client.cluster.archive.flush()
}

async function withKafka<T> ({ kafkaPorts }: Installation, work: (admin: kafkajs.Admin) => Promise<T>): Promise<T> {
  const brokers = kafkaPorts.map(port => `127.0.0.1:${port}`)
  const admin = new kafkajs.Kafka({ brokers, logLevel: kafkajs.logLevel.NOTHING, retry: { retries: 10 } }).admin()
  await admin.connect()

  return await work(admin).finally(async () => await admin.disconnect())
}

/** Returns everything that has to survive, in a form that both versions have. */
async function contentsOf (client: Client, installation: Installation) {
  const records: Record<string, string[][]> = {}
  for (const name of STREAMS) {
    const { partitions } = await client.openStream(name)
    records[name] = await Promise.all(partitions.map(async partition => {
      const read = await collect(partition.stream({ fresh: true }))
      return read.map(({ height, token, timestamp, data }) => `${height} ${token} ${timestamp} ${toHex(data)}`)
    }))
  }
  // The restored cluster passes the old erasure on to the copies, so these are compared without it.
  for (const name of ['piped', 'orphaned']) {
    records[name] = [records[name]![0]!.filter(record => !record.includes(toHex(Buffer.from('bob'))))]
  }
  const orders = await client.openStream('orders')
  const latest = await (await client.openStream('table')).table().getMany(PEOPLE)
  const grants = (await client.access.list()).filter(({ pattern }) => pattern !== 'catalog')
  const [offsets] = await withKafka(installation, async admin => await admin.fetchOffsets({ groupId: 'consumers' }))

  return {
    records,
    ids: await Promise.all(STREAMS.map(async name => (await client.openStream(name)).id)),
    table: latest.map(record => record!.token),
    floor: (await orders.group('billing').info()).floor,
    erasures: (await orders.erasures.list()).map(({ height, ranges, dueAt }) => ({ height, ranges, dueAt })),
    grants: grants.map(({ subject, right, pattern }) => `${subject} ${right} ${pattern}`).sort(),
    offset: offsets!.partitions[0]!.offset
  }
}

async function migrate (): Promise<void> {
  await rejects(
    current.offline('backup', 'backup', '--peer', 'old/cluster.json', '--key', keyFile),
    /These nodes run Catenary 0\.4\.0/
  )
  await old.run('backup', 'backup')
  show(await current.offline('backup', 'verify', 'backup'))
  await old.stop()
  await rejects(
    current.offline('node', '--cluster', 'old/cluster.json', '--data', 'old/node-1'),
    /cluster init NEW-DIRECTORY --restore BACKUP/
  )
  show(await current.offline('cluster', 'init', 'new', '--restore', 'backup', '--key', keyFile))
  await current.start()
  show(await current.run('restore', 'backup', '--yes'))
}

async function verifyProofs (client: Client): Promise<void> {
  const { id } = await client.openStream('orders')
  for (const args of [['proof.json'], ['--erasures', 'erasures.json']]) {
    const { stdout } = await current.offline('verify-proof', ...args, '--stream', id)
    match(stdout, /\.json is valid/)
    console.log(stdout.split('\n')[0])
  }
}

async function eraseCopies (client: Client): Promise<void> {
  const orders = await client.openStream('orders')
  const peopleIn = async (name: string): Promise<string[]> => {
    const read = await collect((await client.openStream(name)).stream({ fresh: true }))
    return [...new Set(read.map(record => Buffer.from(record.parts().key!).toString()))]
  }
  deepStrictEqual(await peopleIn('dead'), ['ada'])
  await orders.eraseKey('ada', { delayMs: 0 })
  const [pending] = (await orders.erasures.list()).filter(({ due }) => due == null)
  await orders.erasures.cancel(pending!.height)
  const { state, places } = await erasedInCluster(orders)

  deepStrictEqual(await Promise.all(['orders', 'piped', 'orphaned', 'dead'].map(peopleIn)), [
    ['eve', 'kim'],
    ['eve', 'kim'],
    ['eve', 'kim'],
    []
  ])
  strictEqual(state, 'your action')
  ok(places.some(({ name }) => name === `the backup ${join(folder, 'backup')}`))
  console.log(places.map(place => `${place.state}: ${describePlace(place)}`).join('\n'))
}

/** Does what the report asks for, after which the erasures have to be done. */
async function finish (client: Client): Promise<void> {
  await current.run('archive', 'enable')
  await current.run('backup', 'new-backup')
  await current.run('backup', 'forget', 'backup')
  await current.run('archive', 'forget')
  const orders = await client.openStream('orders')
  for (const { name } of (await orders.erasures.report()).places) {
    const [, node] = /^the former node (\S+)$/.exec(name) ?? []
    if (node != null) {
      await current.run('node', 'forget', node)
    }
  }
  await current.run('node', 'forget', 'unlisted')

  strictEqual((await erasedInCluster(orders)).state, 'done')
  console.log('after the old places are forgotten, the erasures are done')
}
