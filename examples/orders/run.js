// Runs the whole system on this machine, kills parts of it while it works, and checks that every order was handled
// once.
import { execFileSync, spawn } from 'node:child_process'
import { once } from 'node:events'
import { chownSync, mkdtempSync, openSync, readdirSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as delay } from 'node:timers/promises'
import { connect } from 'catenary'
import { initCluster } from 'catenary/node'
import pg from 'pg'

const ORDERS = 400
const TIMEOUT_MS = 120_000
const folder = mkdtempSync(join(tmpdir(), 'orders-'))
const clusterFolder = join(folder, 'cluster')
const { nodes } = await initCluster(clusterFolder, { nodes: 3 })

// all parts find the cluster and the database by these
Object.assign(process.env, {
  ORDERS,
  CATENARY_PEERS: join(clusterFolder, 'cluster.json'),
  CATENARY_KEY: join(clusterFolder, 'operator.key'),
  PGHOST: folder,
  PGUSER: 'postgres',
  PGDATABASE: 'postgres'
})

const parts = new Map()
let isOver = false
process.on('exit', () => {
  parts.forEach(part => {
    part.kill()
  })
})

/** Starts a part, and starts it again whenever it fails, as systemd, Docker and Kubernetes do. */
function keepRunning (name, command, args, options) {
  const output = openSync(join(folder, `${name}.log`), 'a')
  const part = spawn(command, args, { stdio: ['ignore', output, output], ...options })
  parts.set(name, part)
  part.on('exit', code => {
    parts.delete(name)
    if (code !== 0 && !isOver) {
      setTimeout(keepRunning, 1000, name, command, args, options)
    }
  })
}

function keepScriptRunning (name, script, ...args) {
  keepRunning(name, process.execPath, [join(import.meta.dirname, script), ...args])
}

/** A new database, by the PostgreSQL that Debian installs. */
function keepDatabaseRunning () {
  const versions = '/usr/lib/postgresql'
  const bin = join(versions, readdirSync(versions).at(-1), 'bin')
  const data = join(folder, 'database')
  const options = { cwd: folder }
  if (process.getuid() === 0) { // PostgreSQL refuses to run as root
    const [uid, gid] = ['-u', '-g'].map(option => Number(execFileSync('id', [option, 'postgres'])))
    chownSync(folder, uid, gid)
    Object.assign(options, { uid, gid })
  }
  execFileSync(join(bin, 'initdb'), ['-D', data, '-U', 'postgres'], { ...options, stdio: 'ignore' })
  execFileSync(join(bin, 'postgres'), ['--single', '-D', data, 'postgres'], {
    ...options,
    stdio: ['pipe', 'ignore', 'ignore'],
    input: readFileSync(join(import.meta.dirname, 'schema.sql'))
  })
  keepRunning('database', join(bin, 'postgres'), ['-D', data, '-k', folder, '-c', 'listen_addresses='], options)
}

const startedAt = Date.now()
function report (what) {
  console.log(`${String(Math.round((Date.now() - startedAt) / 1000)).padStart(3)} s  ${what}`)
}

async function killSoon (name) {
  await delay(4000)
  report(`killing ${name}`)
  parts.get(name)?.kill('SIGKILL')
}

report('starting the shop, three workers, the invoices and the database')
keepDatabaseRunning()
keepScriptRunning('shop', 'shop.js')
keepScriptRunning('invoices', 'invoices.js')
for (const number of [1, 2, 3]) {
  keepScriptRunning(`worker ${number}`, 'worker.js')
}
await delay(3000)
report('starting the cluster')
for (const number of [1, 2, 3]) {
  keepScriptRunning(`node ${number}`, 'node.js', clusterFolder, `node-${number}`)
}

const log = await connect()
const database = new pg.Pool()
database.on('error', () => {/* it is killed below */})
const orders = await log.createStream('orders', {}, { ifExists: 'open' })
report('the cluster serves')

await killSoon('shop')
await killSoon('worker 1')
await killSoon('database')
const { master } = await orders.info()
await killSoon(`node ${nodes.findIndex(({ peerId }) => peerId === master.peerId) + 1}`)
await killSoon('worker 2')

async function valuesOf (name) {
  const stream = await log.openStream(name)
  const values = []
  for await (const record of stream.stream()) {
    values.push(record.json())
  }

  return values
}

/** What should be there, and what is. */
async function compare () {
  const sold = await valuesOf('orders')
  const good = sold.filter(({ price }) => price != null)
  const prices = good.map(({ price }) => Number(price))
  const { rows: [booked] } = await database.query('SELECT count(*)::int AS count, sum(price)::int AS sum FROM bookings')

  return {
    orders: { expected: ORDERS, found: sold.length },
    'booked in PostgreSQL': { expected: good.length, found: booked.count },
    'sum of their prices': { expected: prices.reduce((sum, price) => sum + price, 0), found: booked.sum },
    'dead letters': {
      expected: sold.length - good.length,
      found: (await valuesOf('orders.dead')).filter(({ price }) => price == null).length
    },
    invoices: { expected: good.length, found: new Set((await valuesOf('invoices')).map(({ order }) => order)).size }
  }
}

let result = {}
let isRight = false
while (!isRight && Date.now() - startedAt < TIMEOUT_MS) {
  await delay(1000)
  if (!parts.has('shop')) {
    result = await compare()
    isRight = Object.values(result).every(({ expected, found }) => expected === found)
  }
}
report(isRight ? 'every order was handled once' : `something is missing. The output of all parts is in ${folder}`)
console.table(result)

isOver = true
await log.close()
await database.end()
await Promise.all([...parts.values()].map(async part => {
  part.kill()
  await once(part, 'exit')
}))
if (isRight) {
  rmSync(folder, { recursive: true })
}
process.exitCode = isRight ? 0 : 1
