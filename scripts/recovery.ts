/**
 * Backs up a cluster of three nodes under load, destroys it, and restores it as a cluster of five. Checks that every
 * acknowledged record exists once, and that groups continue where they were, those of Kafka clients included.
 *
 *   npm run build && node dist/scripts/recovery.js
 */
import { execFile } from 'node:child_process'
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { backup, restore, verifyBackup } from '../src/backup/index.js'
import { freePorts } from '../src/node/free-ports.js'
import { LocalCluster } from '../test/cluster/local-cluster.js'
import type { Stream } from '../src/client/index.js'

const BLOCKS = 2_000
const BLOCK_BYTES = 1_000
/** number of blocks that the groups have processed */
const PROCESSED = 700

/** Runs kcat. Returns its output; undefined if it isn't installed. */
async function kcat (port: number, args: readonly string[], input = ''): Promise<string | undefined> {
  const running = promisify(execFile)('kcat', ['-b', `127.0.0.1:${port}`, '-q', ...args])
  running.child.stdin?.on('error', () => {/* it has ended, which is reported below */}).end(input)
  try {
    return (await running).stdout
  } catch (err) {
    if ((err as NodeJS.ErrnoException).code === 'ENOENT') {
      return undefined
    }
    throw err
  }
}

async function numbersOf (stream: Stream): Promise<number[]> {
  const numbers: number[] = []
  for await (const block of stream.stream({ fresh: true })) {
    numbers.push(Number.parseInt(block.text(), 10))
  }
  return numbers
}

function check (isRight: boolean, what: string): void {
  console.log(`${isRight ? 'ok' : 'WRONG'}: ${what}`)
  process.exitCode = isRight ? process.exitCode : 1
}

const folder = await mkdtemp(join(tmpdir(), 'catenary-recovery-'))
const ports = await freePorts(8)
const old = await LocalCluster.start(3, { kafkaPorts: ports.slice(0, 3) })
let fresh: LocalCluster | undefined
try {
  const client = await old.operator()
  const orders = await client.createStream('orders', { segmentBytes: 1024 * 1024 })
  let acknowledged = 0
  const write = async (): Promise<void> => {
    await orders.append(`${acknowledged}`.padEnd(BLOCK_BYTES))
    acknowledged++
  }
  while (acknowledged < BLOCKS) {
    await write()
  }
  const group = orders.group('billing', { from: 'start' })
  for (let processed = 0; processed < PROCESSED;) {
    for (const delivery of await group.fetch(Math.min(100, PROCESSED - processed), { waitMs: 10_000 })) {
      await delivery.ack()
      processed++
    }
  }
  await group.close()
  const lines = Array.from({ length: 100 }, (_, index) => `${index}\n`)
  const isWritten = await kcat(ports[0]!, ['-P', '-t', 'jobs'], lines.join('')) != null
  const read = isWritten
    ? await kcat(ports[0]!, ['-X', 'auto.offset.reset=earliest', '-G', 'team', '-c', '40', 'jobs'])
    : ''

  let isLoaded = true
  const load = (async () => {
    while (isLoaded) {
      await write()
    }
  })()
  await backup(client, folder)
  const least = acknowledged
  const { streams, groups } = await backup(client, folder)
  isLoaded = false
  await load
  const { errors } = await verifyBackup(folder)
  check(errors.length === 0, `${streams} streams and ${groups} groups are backed up`)
  await old.stop()

  fresh = await LocalCluster.start(5, { kafkaPorts: ports.slice(3) })
  const operator = await fresh.operator()
  const startedMs = performance.now()
  await restore(operator, folder)
  const restored = await operator.openStream('orders')
  const numbers = await numbersOf(restored)
  const isComplete = numbers.length >= least && numbers.every((number, index) => number === index)
  check(
    isComplete,
    `${numbers.length} records, each once, ${least} of them acknowledged before the backup; restored in ${
      ((performance.now() - startedMs) / 1000).toFixed(1)
    } s`
  )
  const [next] = await restored.group('billing').fetch(1, { waitMs: 10_000 })
  check(Number.parseInt(next!.block.text(), 10) === PROCESSED, 'the group continues where it was')
  if (isWritten) {
    const rest = await kcat(ports[3]!, ['-X', 'auto.offset.reset=earliest', '-G', 'team', '-c', '60', 'jobs'])
    check(read + rest! === lines.join(''), 'the group of Kafka clients continues where it was')
  } else {
    console.log('kcat is not installed: groups of Kafka clients are left out')
  }
} finally {
  await old.stop()
  await fresh?.stop()
  await rm(folder, { recursive: true })
}
