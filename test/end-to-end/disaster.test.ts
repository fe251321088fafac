/**
 * A cluster is backed up, written to further, destroyed, and restored on five nodes by the commands in the documents.
 * The witness of its published log is Sigsum's where that is installed, as in `npm run check -- verifiers`.
 */
import { execFile, spawn } from 'node:child_process'
import { once } from 'node:events'
import { copyFile, mkdtemp, readFile, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { expect } from 'chai'
import kafkajs from 'kafkajs'
import { NotAllowedError } from '../../src/base/errors.js'
import { connect } from '../../src/api/connect.js'
import { CatalogActor } from '../../src/cluster/catalog.js'
import { CLUSTER_FILE } from '../../src/node/start/cluster-file.js'
import { freePorts } from '../../src/node/start/free-ports.js'
import { OPERATOR_KEY_FILE } from '../../src/transport/keys.js'
import { collect } from '../client/support.js'
import { filesWith } from '../cluster/data-files.js'
import { eventually, failureOf } from '../cluster/eventually.js'
import { LocalCluster } from '../cluster/local-cluster.js'
import { needs } from '../needs.js'
import { patienceMs } from '../patience.js'
import { FakeWitness } from '../features/publish/fake-witness.js'
import { hasSigsum, sigsumOrigin, startSigsum } from '../features/publish/sigsum-witness.js'
import type { Kafka, Producer } from 'kafkajs'
import type { Client, Stream } from '../../src/api/surface.js'

const ROOT = join(import.meta.dirname, '../../..')
const OLD = ['order 1', 'order 2', 'order 3']

/** Returns the blocks of shell commands of a page, including those in lists. */
async function commandsOf (page: string): Promise<string[]> {
  const text = await readFile(join(ROOT, 'docs/operations', page), 'utf8')

  return Array.from(text.matchAll(/```sh\n(.*?)```/gs), ([, commands]) => commands!)
}

async function valuesOf (stream: Stream): Promise<string[]> {
  return (await collect(stream.stream({ fresh: true }))).map(block => Buffer.from(block.parts().value!).toString())
}

describe('a cluster that was destroyed', () => {
  const cleanups: Array<() => Promise<unknown>> = []
  let home: string
  let ports: number[]
  let kafka: Kafka
  let producer: Producer
  let operator: Client
  let id: string
  let origin = 'example.com/orders'
  let tokens: string[]

  const script = (commands: string): string =>
    `set -e\nports=(0 ${ports.join(' ')})\n${commands}`
      .replaceAll('example.com/orders', origin).replaceAll('/backup/catenary', join(home, 'backup')).replaceAll(
        '909$node',
        '$' + '{ports[node]}'
      )
  const place = () => ({ cwd: home, env: { ...process.env, PATH: `${home}:${process.env.PATH}`, HOME: home } })
  /** Runs commands as the operator, with the cluster file that the applications have. Returns their output. */
  const run = async (commands: string): Promise<string> => {
    const defaults = 'export CATENARY_PEERS=cluster.json CATENARY_KEY=operator.key\n'
    return (await promisify(execFile)('bash', ['-c', script(defaults + commands)], place())).stdout
  }
  const open = async (keyFile: string): Promise<Client> =>
    await connect({ peers: [join(home, CLUSTER_FILE)], keyFile: join(home, keyFile), deadlineMs: patienceMs() })

  /** The application: takes orders, copies all to invoices, and bills each one. Returns those that it has billed. */
  async function shop (orders: readonly string[], lastSequence: number, toBill: number): Promise<string[]> {
    const log = await open('shop.key')
    const stop = new AbortController()
    const [source, invoices] = [await log.openStream('orders'), await log.openStream('invoices')]
    const piping = source.pipe(invoices, { name: 'copy', signal: stop.signal })
    try {
      const writer = source.writer({ name: 'till', lastSequence })
      for (const value of orders) {
        await writer.append({ key: value, value })
      }
      await writer.close()
      const group = source.group('billing')
      const billed: string[] = []
      while (billed.length < toBill) {
        for (const delivery of await group.fetch(1, { waitMs: 5_000 })) {
          billed.push(Buffer.from(delivery.record.parts().value!).toString())
          await delivery.ack()
        }
      }
      await group.close()
      await eventually('the pipeline has caught up', async () => (await valuesOf(invoices)).at(-1) === orders.at(-1))
      return billed
    } finally {
      stop.abort()
      await piping
      await log.close()
    }
  }

  /** The Kafka application: consumes this many records in its group, and commits them. */
  async function ship (count: number): Promise<string[]> {
    const consumer = kafka.consumer({ groupId: 'shipping', maxWaitTimeInMs: 200 })
    const shipped: string[] = []
    await consumer.subscribe({ topic: 'parcels', fromBeginning: true })
    try {
      await consumer.run({ eachMessage: async ({ message }) => void shipped.push(String(message.value)) })
      await eventually('the parcels are shipped', () => shipped.length >= count)
    } finally {
      await consumer.disconnect()
    }
    return shipped
  }

  before(async function () {
    needs(this, 'a Unix shell')
    home = await mkdtemp(join(tmpdir(), 'catenary-disaster-'))
    cleanups.push(async () => await rm(home, { recursive: true }))
    const main = join(ROOT, 'dist/src/bin/catenary.js')
    await writeFile(join(home, 'catenary'), `#!/bin/sh\nexec "${process.execPath}" "${main}" "$@"\n`, { mode: 0o700 })
    ports = await freePorts(5)
    const old = await LocalCluster.start(3, { closed: true, kafkaPorts: ports })
    cleanups.push(async () => await old.stop())
    for (const file of [CLUSTER_FILE, OPERATOR_KEY_FILE]) {
      await copyFile(join(old.dir, file), join(home, file))
    }
    const admin = await old.operator()
    const orders = await admin.createStream('orders', { content: 'records' })
    id = orders.id
    await admin.createStream('invoices', { content: 'records' })
    await admin.createStream('parcels', { content: 'records' })
    await orders.group('billing', { from: 'start' }).create()
    const subject = (await run('catenary key new shop.key')).trim()
    await admin.access.grant({ subject, rights: ['append', 'read', 'consume'], streams: '*' })
    await admin.access.grant({ subject, rights: ['create'], streams: 'invoices/*' })

    expect(await shop(OLD, 0, 3)).to.deep.equal(OLD)
    tokens = (await orders.poll()).map(({ token }) => token)
    const login = await run('catenary kafka login --until 90d --key shop.key')
    const [username, password] = login.trim().split('\n').map(line => line.slice(line.indexOf('=') + 1))
    kafka = new kafkajs.Kafka({
      brokers: [`127.0.0.1:${ports[0]}`],
      sasl: { mechanism: 'plain', username: username!, password: password! },
      logLevel: kafkajs.logLevel.NOTHING,
      retry: { retries: 20, maxRetryTime: 1_000 }
    })
    producer = kafka.producer({ idempotent: true })
    await producer.connect()
    cleanups.push(async () => await producer.disconnect())
    await producer.send({ topic: 'parcels', messages: [{ value: 'parcel 1' }, { value: 'parcel 2' }] })
    expect(await ship(2)).to.deep.equal(['parcel 1', 'parcel 2'])
    await producer.send({ topic: 'parcels', messages: [{ value: 'parcel 3' }] })

    origin = hasSigsum() ? await sigsumOrigin(home) : origin
    await run('catenary publish orders public --origin example.com/orders --once')
    const witness = hasSigsum() ? await startSigsum(home) : await FakeWitness.start('witness.example')
    cleanups.push(async () => await witness.stop())
    await writeFile(join(home, 'witnesses'), `${witness.line}\nquorum ${witness.name}\n`)

    // the erasure stays pending in the old cluster, however long its last steps take
    const { isErasureDueBy } = Object.getOwnPropertyDescriptors(CatalogActor.prototype)
    CatalogActor.prototype.isErasureDueBy = () => false
    cleanups.push(async () => {
      Object.defineProperties(CatalogActor.prototype, { isErasureDueBy })
    })
    await orders.erase([tokens[1]!], { delayMs: 1, reference: 'TICKET-9' })
    const [backUp, verify] = await commandsOf('backup.md')
    await run(backUp!)
    expect(await filesWith(join(home, 'backup', 'streams', id), 'order 2'), 'it is pending').to.have.length(1)
    await run(verify!)
    expect(await shop(['lost order'], 3, 1)).to.deep.equal(['lost order'])
    await run('catenary publish orders public --origin example.com/orders --policy witnesses --once')
    await old.stop()

    const [init, start, restore] = await commandsOf('disaster-recovery.md')
    await run(init!)
    const nodes = spawn('bash', ['-c', script(`${start}\nread line || true\nkill $(jobs -p)\nwait`)], {
      ...place(),
      stdio: ['pipe', 'ignore', 'ignore']
    })
    const closed = once(nodes, 'close')
    cleanups.push(async () => {
      nodes.stdin.end()
      await closed
    })
    await run(restore!)
    await copyFile(join(home, 'new', CLUSTER_FILE), join(home, CLUSTER_FILE))
    operator = await open(OPERATOR_KEY_FILE)
    cleanups.push(async () => await operator.close())
  })

  after(async () => {
    for (const cleanup of cleanups.reverse()) {
      await cleanup()
    }
  })

  it('lets its writer, group and pipeline continue where the backup has them', async () => {
    expect(await shop(['order 3', 'order 4'], 2, 1)).to.deep.equal(['order 4'])
    const invoices = await operator.openStream('invoices')
    await eventually('the pending erasure has its copy erased', async () => (await valuesOf(invoices))[1] !== 'order 2')
    expect(await valuesOf(invoices)).to.deep.equal(['order 1', 'order 3', 'order 4'])
  })

  it('lets its Kafka producer continue, and its Kafka consumer with the same password and offsets', async () => {
    await producer.send({ topic: 'parcels', messages: [{ value: 'parcel 4' }] })

    expect(await ship(2)).to.deep.equal(['parcel 3', 'parcel 4'])
  })

  it('still admits only those with permissions', async () => {
    const stranger = await connect({ peers: [join(home, CLUSTER_FILE)] })
    const refused = await failureOf(stranger.createStream('mine', { content: 'bytes' }))
    await stranger.close()

    expect(refused).to.be.instanceOf(NotAllowedError)
  })

  it("proves an old record under the old id, and a new one only with the recovery's id", async () => {
    const orders = await operator.openStream(id)
    const [recovery] = await orders.recoveries()
    const verified = (token: string): string =>
      `catenary prove orders ${token} > proof.json\ncatenary verify-proof proof.json --stream ${id}`
    const { token } = await orders.tail()

    await run(verified(tokens[2]!))
    expect((await failureOf(run(verified(token!)))).message).to.include(recovery!.id)
    await run(`${verified(token!)} --recovery ${recovery!.id}`)
  })

  it('continues its published log, which was ahead of the backup, with the signature of the witness', async () => {
    const sizeOf = async (): Promise<number> => Number((await checkpoint())[1])
    const checkpoint = async (): Promise<string[]> =>
      (await readFile(join(home, 'public/checkpoint'), 'utf8')).split('\n')
    const before = await sizeOf()
    const [recovery] = await (await operator.openStream(id)).recoveries()
    await run((await commandsOf('disaster-recovery.md'))[3]!.replace('RECOVERY', recovery!.id))

    expect(await sizeOf()).to.be.greaterThan(before)
    expect((await checkpoint()).filter(line => line.startsWith('— ')), "the log's and the witness's").to.have.length(2)
  })

  it('carries out the pending erasure, on the nodes and in the backup', async () => {
    const orders = await operator.openStream(id)
    await eventually('it is due', async () => !(await valuesOf(orders)).includes('order 2'))
    await run(`catenary stream erase invoices --record-key 'order 2' --now\n${(await commandsOf('backup.md'))[0]}`)

    expect(await valuesOf(orders)).to.deep.equal(['order 1', 'order 3', 'order 4'])
    expect((await orders.erasures.list())[0]).to.include({ reference: 'TICKET-9' })
    expect(await filesWith(join(home, 'backup'), 'order 2')).to.deep.equal([])
    await eventually('no node has it', async () => (await filesWith(join(home, 'new'), 'order 2')).length === 0)
  })
})
