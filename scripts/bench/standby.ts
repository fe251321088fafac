/**
 * `npm run bench:standby -- [--partitions 1000] [--seconds 40] [--latency 50]`: measures the age of a standby, what it
 * costs the nodes, and its promotion. Ten partitions are busy, and each other partition has one record. It needs Linux
 * and rclone, whose S3 server gets each request after a delay.
 */
import { fork } from 'node:child_process'
import { once } from 'node:events'
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as delay } from 'node:timers/promises'
import { parseArgs } from 'node:util'
import { inParallel } from '../../src/base/in-parallel.js'
import { eventually } from '../../test/cluster/eventually.js'
import { S3Server } from '../../test/features/archive/s3-server.js'
import { CpuMeter } from './harness/processes.js'
import { median } from './harness/statistics.js'
import { BankLoad } from './standby/bank-load.js'
import { Region } from './standby/region.js'
import type { Client } from '../../src/api/surface.js'

const BACKUP = `s3://${S3Server.BUCKET}/standby`
const STREAM_PARTITIONS = 10
const NEW_TRANSFER = 1_000_000
const PATIENCE_MS = 600_000

const { values } = parseArgs({
  options: {
    partitions: { type: 'string', default: '1000' },
    seconds: { type: 'string', default: '40' },
    latency: { type: 'string', default: '50' }
  }
})
const seconds = Number(values.seconds)

function print (what: string, figure: number, unit = ''): void {
  console.log(`${what.padEnd(64)}${figure.toFixed(2).padStart(8)} ${unit}`)
}

async function secondsFor (work: Promise<unknown>): Promise<number> {
  const beganMs = performance.now()
  await work

  return (performance.now() - beganMs) / 1000
}

async function createIdle (client: Client): Promise<void> {
  const names = Array.from({ length: Number(values.partitions) / STREAM_PARTITIONS - 1 }, (_, index) => `idle-${index}`)
  await inParallel(names, 4, async name => {
    const stream = await client.createStream(name, {
      content: 'bytes',
      partitions: STREAM_PARTITIONS,
      segmentBytes: 1024 * 1024
    })
    for (let partition = 0; partition < STREAM_PARTITIONS; partition++) {
      await stream.append('one record', { partition })
    }
    await stream.close()
  })
}

/** Returns how many cores the nodes use together. */
async function coresOf ({ testnet }: Region, seconds: number): Promise<number> {
  const meter = await CpuMeter.start(testnet.nodes.map(({ pid }) => ({ name: 'nodes', pid: pid! })))
  await delay(seconds * 1000)

  return (await meter.stop()).get('nodes')! / seconds
}

async function measureStandby (east: Region, countRequests: () => Promise<number>): Promise<void> {
  const starting = east.follow(BACKUP)
  print("the standby's first run, which copies everything", await secondsFor(starting), 's')
  const standby = await starting
  // The second run catches up with the time that the first one has taken.
  await eventually('the standby has caught up', () => standby.lines.length >= 2, PATIENCE_MS)
  const skipped = standby.lines.length
  const requestsBefore = await countRequests()
  const withStandby = await coresOf(east, seconds)
  const lines = standby.lines.slice(skipped)
  const requests = await countRequests() - requestsBefore
  const ages = lines.map(({ atMs }, index) => (atMs - Date.parse(standby.lines[skipped + index - 1]!.moment!)) / 1000)
  await standby.stop()
  print(`age just before the next run ends, median of ${ages.length}`, median(ages), 's')
  print('  the highest', Math.max(...ages), 's')
  print('age just after a run, median', median(lines.map(({ atMs, moment }) => atMs - Date.parse(moment!))) / 1000, 's')
  print('pause of commits, median', median(lines.map(({ pausedMs = 0 }) => pausedMs)), 'ms')
  print('requests to the bucket for each run', requests / lines.length)
  print('failed attempts', lines.filter(({ error }) => error != null).length)

  const without = await coresOf(east, seconds / 2)
  print('the nodes with a standby', withStandby, 'cores')
  print('the nodes without a standby', without, 'cores')
  print('  ratio (target: 1.3)', withStandby / without)
  const fullSeconds = await secondsFor(east.run('backup', BACKUP))
  print('a full run of catenary backup', fullSeconds, 's')
  print('  ratio of the age to this (target: 0.1, and under 10 s)', median(ages) / fullSeconds)
}

/** Resolves when the busy streams are open, and those that applications write to directly have accepted a record. */
async function untilWritable (client: Client): Promise<BankLoad> {
  const load = await eventually(
    'the busy streams open',
    async () => await BankLoad.open(client).catch(() => undefined),
    PATIENCE_MS
  )
  await load.turn(NEW_TRANSFER)

  return load
}

/** Resolves when the group has booked the new transfer in a transaction, which writes to the other busy streams. */
async function untilBooked ({ bank }: BankLoad): Promise<void> {
  const stopping = new AbortController()
  const booking = bank.book(stopping.signal)
  for await (const block of bank.booked.stream({ follow: true, last: 100 })) {
    if (block.text() === String(NEW_TRANSFER)) {
      break
    }
  }
  stopping.abort()
  await booking
}

async function measurePromotion (west: Region): Promise<void> {
  const client = await west.connect()
  const writing = untilWritable(client)
  const [writableSeconds, busySeconds, allSeconds] = await Promise.all([
    secondsFor(writing),
    secondsFor(writing.then(untilBooked)),
    secondsFor(west.run('restore', BACKUP, '--yes'))
  ])
  print('from started nodes until the busy streams accept writes', writableSeconds, 's')
  print('  until their group has also committed a transaction', busySeconds, 's')
  print('the whole restore, with the backup at its end', allSeconds, 's')
  print('  ratio of the first transaction to this (target: 0.1)', busySeconds / allSeconds)
}

const folder = await mkdtemp(join(tmpdir(), 'catenary-standby-'))
const server = await S3Server.start('rclone')
const proxy = fork(join(import.meta.dirname, 'archive/bucket-proxy.js'), [server.endpoint])
let region: Region | undefined
try {
  const [endpoint] = await once(proxy, 'message') as [string]
  const countRequests = async (): Promise<number> =>
    Number(await (await fetch(`${endpoint}/-/${values.latency}`)).text())
  await countRequests()
  Object.assign(process.env, server.env, { AWS_ENDPOINT_URL_S3: endpoint })
  region = await Region.found(join(folder, 'east'))
  const client = await region.connect()
  print(`creating ${values.partitions} partitions`, await secondsFor(createIdle(client)), 's')
  const load = await BankLoad.create(client)
  load.start(0)
  try {
    await measureStandby(region, countRequests)
  } finally {
    await load.stop()
  }
  await region.end()
  const starting = region.successor(join(folder, 'west'), BACKUP)
  print('creating and starting the new nodes', await secondsFor(starting), 's')
  region = await starting
  await measurePromotion(region)
} finally {
  await region?.end()
  proxy.kill()
  await server.close()
  await rm(folder, { recursive: true, force: true })
}
