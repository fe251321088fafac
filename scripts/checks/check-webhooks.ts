/**
 * Checks that ids make repeats harmless. Eight processes deliver the same 10,000 webhooks, each of them twice, while
 * masters and senders are killed. Then a worker counts them by repository, while it and the table's master are killed.
 *
 *   npm run check -- webhooks [SENDERS] [WEBHOOKS] [KILLS]
 */
import { fork } from 'node:child_process'
import { once } from 'node:events'
import { join } from 'node:path'
import { eventually } from '../../test/cluster/eventually.js'
import { ProcessCluster } from '../../test/cluster/process-cluster.js'
import { webhookOf } from './webhooks/webhook.js'
import type { ChildProcess } from 'node:child_process'
import type { Client, Stream } from '../../src/api/surface.js'

const STEP_MS = 600_000
const SEGMENT_BYTES = 256 * 1024
const [senderCount = 8, count = 10_000, kills = 5] = process.argv.slice(2).map(Number)

const cluster = await ProcessCluster.start(3, { isOptimized: true })
const children: ChildProcess[] = []

function start (role: 'sender' | 'worker'): ChildProcess {
  const peers = cluster.nodes.flatMap(({ addresses }) => addresses)
  const child = fork(join(import.meta.dirname, 'webhooks/participant.js'), [role, String(count), ...peers])
  children.push(child)

  return child
}

async function kill (child: ChildProcess): Promise<void> {
  if (child.exitCode == null && child.signalCode == null) {
    child.kill('SIGKILL')
    await once(child, 'exit')
  }
}

/** Waits for a condition. @throws as soon as a sender or the worker has failed */
async function until (what: string, isMet: () => Promise<boolean>): Promise<void> {
  const hasFailed = (): boolean => children.some(({ exitCode }) => (exitCode ?? 0) !== 0)
  await eventually(what, async () => hasFailed() || await isMet(), STEP_MS)
  if (hasFailed()) {
    throw new Error(`A process has failed before ${what}`)
  }
}

/** Kills a stream's master and one of the processes again and again, and returns how often the work was unfinished. */
async function disturb (
  client: Client,
  stream: Stream,
  role: 'sender' | 'worker',
  processes: ChildProcess[]
): Promise<number> {
  let inTime = 0
  for (let step = 1; step <= kills; step++) {
    await until(`${stream.name} grows`, async () => (await stream.tail()).end >= count * step / (kills + 2))
    const master = await cluster.masterOf(client, stream)
    inTime += Number((await stream.tail()).end < count)
    await Promise.all([master.kill('SIGKILL'), kill(processes.shift()!)])
    await master.restart()
    processes.push(start(role))
  }

  return inTime
}

function report (isRight: boolean, text: string): void {
  process.stdout.write(`${isRight ? 'ok' : 'FAILED'}: ${text}\n`)
  if (!isRight) {
    process.exitCode = 1
  }
}

try {
  const client = await cluster.connect(undefined, { deadlineMs: STEP_MS })
  const webhooks = await client.createStream('webhooks', { content: 'records', segmentBytes: SEGMENT_BYTES })
  const counts = await client.createStream('counts', { compact: true, segmentBytes: SEGMENT_BYTES })
  const expected = Array.from({ length: count }, (_, number) => webhookOf(number))

  const senders = Array.from({ length: senderCount }, () => start('sender'))
  const senderKills = await disturb(client, webhooks, 'sender', senders)
  await until('all senders are done', async () => senders.every(({ exitCode }) => exitCode === 0))
  const missing = new Set(expected.map(webhook => JSON.stringify(webhook)))
  let records = 0
  for await (const block of webhooks.stream({ fresh: true })) {
    records++
    missing.delete(block.text())
  }
  report(
    records === count && missing.size === 0,
    `${senderCount} senders delivered ${count} webhooks twice each, which gave ${records} records with ${missing.size} missing. Meanwhile, the master and a sender were killed ${senderKills} times`
  )

  const group = webhooks.group('count', { order: 'key', from: 'start', maxDeliveries: 100 })
  await group.create()
  const workerKills = await disturb(client, counts, 'worker', [start('worker')])
  await until('the worker is done', async () => (await group.info()).lagRecords === 0)
  const repositories = Map.groupBy(expected, ({ repository }) => repository)
  let exact = 0
  for (const [repository, { length }] of repositories) {
    const counted = await counts.table().get(repository)
    exact += Number(counted?.text() === String(length))
  }
  report(
    exact === repositories.size,
    `the counts of ${exact} of ${repositories.size} repositories are exact. Meanwhile, the master and the worker were killed ${workerKills} times`
  )
} finally {
  await Promise.all(children.map(kill))
  await cluster.stop()
}
