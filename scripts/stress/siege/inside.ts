/**
 * The run itself, among the clients: starts the nodes, writes and reads all the time, and has one attack after the
 * other.
 */
import { spawn } from 'node:child_process'
import { readFile } from 'node:fs/promises'
import { join } from 'node:path'
import { setTimeout as delay } from 'node:timers/promises'
import { fileURLToPath } from 'node:url'
import { connect } from '../../../src/api/connect.js'
import { startTestnet } from '../../../src/cli/testnet/testnet.js'
import { freePorts } from '../../../src/node/start/free-ports.js'
import { CREDIT_MAX } from '../../../src/features/groups/rules/step.js'
import { percentile } from '../../bench/harness/statistics.js'
import { Network } from '../nemesis/network.js'
import { loadKey, OPERATOR_KEY_FILE } from '../../../src/transport/keys.js'
import { ATTACKS, SUCCESSES_MAX } from './attacks.js'
import { Load } from './load.js'
import { GROWN_BYTES_MAX, Memory } from './memory.js'
import { probed } from './probes.js'
import { GROUPED, GROUPED_MAX, GUESTS, GUESTS_MAX, NAMESPACES, NODES, STRANGER } from './options.js'
import type { Client } from '../../../src/api/surface.js'
import type { Testnet } from '../../../src/cli/testnet/testnet.js'
import type { AttackOptions, AttackOutcome, SiegeOptions } from './options.js'

const ATTACKER = fileURLToPath(new URL('attacker.js', import.meta.url))
const COLLECT = new URL('collect.js', import.meta.url).href
const MIB = 2 ** 20
/** the stranger's first address, after all others */
const FIRST_HOST = 150
/** initial share of the time without attacks */
const QUIET_SHARE = 0.2
/** what a stranger may write to a stream that is open to all, at each node */
const GUESTS_BLOCKS_PER_SECOND = 50_000
/** maximum factor by which the writer may be slower than on a quiet cluster */
const SLOWER_MAX = 5
/** lines that are printed of the log of a node that has ended */
const LAST_LINES = 40

const options = JSON.parse(process.argv[2]!) as SiegeOptions
const network = options.pid == null ? undefined : Network.of(options.pid, NAMESPACES)
process.once('disconnect', () => {
  process.exit(1)
})
process.channel?.unref()
const interrupted = new Promise<string[]>(resolve => {
  for (const signal of ['SIGINT', 'SIGTERM'] as const) {
    process.on(signal, () => {
      resolve([`ended by ${signal}`])
    })
  }
})

const ports = await freePorts(2 * NODES)
const addresses = ports.map((port, index) =>
  `${network?.listen(index % NODES)[0]!.split('/')[2] ?? '127.0.0.1'}:${port}`
)
/** where each node has its health and metrics, and where it serves Kafka clients */
const [http, kafka] = [addresses.slice(0, NODES), addresses.slice(NODES)]
const testnet = await startTestnet({
  nodes: NODES,
  data: join(options.folder, 'testnet'),
  listen: network == null ? undefined : index => network.listen(index),
  settings: index => ['--metrics', http[index]!, '--kafka', kafka[index]!],
  command: index => [...network?.command(index) ?? [], 'env', `NODE_OPTIONS=--import=${COLLECT}`]
})
let isOver = false
try {
  const wrong = await Promise.race([siege(testnet), interrupted])
  console.log(wrong.length === 0 ? 'it held' : `it did not hold: ${wrong.join('; ')}`)
  process.exitCode = wrong.length === 0 ? 0 : 1
} finally {
  isOver = true
  // the parent process then removes the directory
  await testnet.stop()
}
process.exit()

async function siege (testnet: Testnet): Promise<string[]> {
  const wrong: string[] = []
  testnet.nodes.forEach(({ exited, data }, index) => {
    void exited.then(async () => {
      wrong.push(`node ${index + 1} ended`)
      if (!isOver) {
        // the log is deleted with the folder
        const lines = (await readFile(`${data}.log`, 'utf8')).split('\n').slice(-LAST_LINES)
        console.log(`node ${index + 1} ended. The last lines of its log:\n${lines.join('\n')}`)
      }
    })
  })
  const client = await connect({ peers: testnet.peers })
  const operator = await connect({
    peers: testnet.peers,
    privateKey: await loadKey(join(options.folder, 'testnet', OPERATOR_KEY_FILE))
  })
  const stream = await client.createStream('written', {
    content: 'bytes',
    writers: [client.peerId],
    admins: [client.peerId]
  })
  const open = await client.createStream('open', { content: 'bytes', writers: ['*'], segmentBytes: 4 * MIB })
  const group = await groupOf(client, 'jobs', CREDIT_MAX)
  const readGroup = await groupOf(client, 'read-jobs', 1_000)
  const pipeline = await client.createStream('open/pipelines/own', { content: 'bytes', writers: [client.peerId] })
  // a cluster with default settings, except for what strangers are granted
  await operator.access.revoke({ subject: '*', streams: '*' })
  await operator.access.grant({
    subject: '*',
    rights: ['append'],
    streams: 'open',
    quota: { bytesPerSecond: MIB, recordsPerSecond: GUESTS_BLOCKS_PER_SECOND }
  })
  await operator.access.grant({
    subject: '*',
    rights: ['create'],
    streams: `${GUESTS}*`,
    quota: { streams: GUESTS_MAX }
  })
  await operator.access.grant({
    subject: '*',
    rights: ['create'],
    streams: `${GROUPED}*`,
    quota: { streams: GROUPED_MAX }
  })
  await operator.access.grant({ subject: '*', rights: ['consume'], streams: 'jobs' })
  await operator.access.grant({ subject: '*', rights: ['read'], streams: 'read-jobs' })
  const load = new Load(stream)
  const memory = new Memory(testnet)
  const names = Object.keys(ATTACKS).filter(name => name.includes(options.only ?? ''))

  try {
    const quiet = await load.during(async () => {
      await delay(options.minutes * 60_000 * QUIET_SHARE)
    })
    const before = await memory.held()
    memory.watch()
    console.log(`quiet: ${quiet.length} appends, p99 ${percentile(quiet, 0.99).toFixed(1)} ms`)
    const most = SLOWER_MAX * percentile(quiet, 0.99)
    const seconds = options.minutes * 60 * (1 - QUIET_SHARE) / names.length

    for (const [index, name] of names.entries()) {
      // a rejected attacker returns with another identity
      await network?.renumber(STRANGER, FIRST_HOST + index)
      let outcome: AttackOutcome | undefined
      const urls = http.map(address => `http://${address}`)
      let times: number[] = []
      const probes = await probed(urls, async () => {
        times = await load.during(async () => {
          outcome = await attack({
            name,
            seconds,
            peers: testnet.peers,
            http: urls,
            kafka,
            stream: stream.id,
            open: open.id,
            group,
            readGroup,
            pipeline: pipeline.id
          })
        })
      })
      const p99 = percentile(times, 0.99)
      console.log(
        `${name}: ${
          outcome == null ? 'gave up' : `${outcome.tried} times, ${outcome.refused} in vain`
        }; ${times.length} appends, p99 ${p99.toFixed(1)} ms; ${probes.failed} of ${probes.asked} probes failed`
      )
      if (probes.failed > 0) {
        wrong.push(`with ${name} ${probes.failed} probes failed`)
      }
      if (outcome == null || outcome.tried === 0) {
        wrong.push(`${name} was not tried`)
      }
      const successes = outcome == null ? 0 : outcome.tried - outcome.refused
      if (successes > (SUCCESSES_MAX[name] ?? Infinity)) {
        wrong.push(`${name} went well ${successes} times`)
      }
      if (!(p99 < most)) {
        wrong.push(`with ${name} the writer's p99 was ${p99.toFixed(1)} ms, over ${most.toFixed(1)}`)
      }
    }

    const after = await memory.back(before)
    const inMiB = (bytes: readonly number[]): string => bytes.map(each => (each / MIB).toFixed(0)).join(', ')
    console.log(
      `memory of the nodes: ${inMiB(before)} MiB before, ${inMiB(memory.most)} at most, ${inMiB(after)} afterwards`
    )
    after.forEach((bytes, index) => {
      if (!(bytes - before[index]! <= GROWN_BYTES_MAX)) {
        wrong.push(`node ${index + 1} keeps ${((bytes - before[index]!) / MIB).toFixed(0)} MiB`)
      }
    })
    console.log(`turned away: ${(await turnedAway(testnet)).map(([why, count]) => `${count} ${why}`).join(', ')}`)
    wrong.push(...await load.stop())
  } finally {
    memory.stop()
    await load.stop()
    await client.close()
    await operator.close()
  }

  return wrong
}

/**
 * Makes a stream of so many records, and a group that hands them out by key. Resolves with the id of the group's
 * stream.
 */
async function groupOf (client: Client, name: string, blocks: number): Promise<string> {
  const stream = await client.createStream(name, { content: 'records', writers: [client.peerId] })
  const writer = stream.writer()
  await writer.sink(Array.from({ length: blocks }, (_, index) => ({ key: `customer ${index % 10_000}`, value: 'x' })))
  await writer.close()

  return (await stream.group('all', { order: 'key', from: 'start' }).create()).stream
}

async function attack (attack: AttackOptions): Promise<AttackOutcome | undefined> {
  const [program, ...before] = [...network?.command(STRANGER) ?? [], process.execPath, ATTACKER]
  const child = spawn(program, [...before, JSON.stringify(attack)], {
    stdio: ['ignore', 'ignore', 'inherit', 'ipc'],
    detached: true // a session of its own, whose priority it can lower
  })
  let outcome: AttackOutcome | undefined
  child.on('message', message => {
    outcome = message as AttackOutcome
  })
  await new Promise<void>((resolve, reject) => {
    child.once('error', reject).once('exit', () => {
      resolve()
    })
  })

  return outcome
}

/** Sums up the rejections that the nodes have logged. */
async function turnedAway ({ nodes }: Testnet): Promise<Array<[string, number]>> {
  const counts = new Map<string, number>()
  for (const { data } of nodes) {
    for (const [, told] of (await readFile(`${data}.log`, 'utf8')).matchAll(/turned away: (.*)/g)) {
      for (const [, count, why] of told!.matchAll(/(\d+) ([^(]+) \([^)]*\)/g)) {
        counts.set(why!, (counts.get(why!) ?? 0) + Number(count))
      }
    }
  }

  return [...counts]
}
