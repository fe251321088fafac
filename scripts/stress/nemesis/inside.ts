/**
 * The run itself, as a process of its own among the clients of its network: starts the nodes and the writers, injects
 * faults, heals, and reads everything. If it fails, its parent cleans up.
 */
import { mkdir } from 'node:fs/promises'
import { join } from 'node:path'
import { setTimeout as delay } from 'node:timers/promises'
import { startTestnet } from '../../../src/cli/testnet/testnet.js'
import { initCluster, nodeFolder } from '../../../src/node/start/cluster-file.js'
import { freePorts } from '../../../src/node/start/free-ports.js'
import { connect } from '../../../src/api/connect.js'
import { loadKey, OPERATOR_KEY_FILE } from '../../../src/transport/keys.js'
import { Alarms } from './alarms.js'
import { startBank } from './bank.js'
import { startChatLoad } from './chat-load.js'
import { Clocks } from './clocks.js'
import { startCommandLoad } from './command-load.js'
import { Dice } from './dice.js'
import { startHttpLoad } from './http-load.js'
import { startedInside } from './inside-options.js'
import { startKafkaLoad } from './kafka-load.js'
import { LoadProcess, slowStreams } from './load-process.js'
import { Network } from './network.js'
import { findAll } from './find-all.js'
import { startFlows } from './flows.js'
import { faultCounts, readNotes, textOf } from './report.js'
import { startShareLoad } from './share-load.js'
import { SmallDisk } from './small-disk.js'
import { torment } from './torment.js'
import { startTransactionLoad } from './transaction-load.js'
import { Troubles } from './troubles.js'
import { victimsOf } from './victims.js'
import { Watcher } from './watcher.js'
import type { Testnet } from '../../../src/cli/testnet/testnet.js'
import type { Client, Stream } from '../../../src/api/surface.js'
import type { Scene } from './faults.js'
import type { Sums } from './find-all.js'
import type { Scenario } from './inside-options.js'
import type { Report } from './report.js'
import type { Workload } from './runners.js'
import type { PastFault } from './torment.js'
import type { Victim } from './victims.js'

const NODES = 5
const STATUS_TIMEOUT_MS = 1_000
/**
 * Returns how long the cluster may take to be whole again after all is healed. A wiped node copies all its segments
 * again, whose number grows throughout the run, while the writers go on.
 */
const wholeMs = (): number => 120_000 + Math.round(performance.now() / 2)
const LOOK_EVERY_MS = 2_000
const SEGMENT_BYTES = 256 * 1024
const WORKLOADS: Partial<Record<Scenario, ReadonlyArray<typeof startFlows>>> = {
  faults: [startKafkaLoad, startTransactionLoad, startHttpLoad, startChatLoad, startCommandLoad],
  groups: [startFlows],
  bank: [startBank],
  share: [startShareLoad]
}

const { options, interrupted } = startedInside()
const STREAMS = [
  { name: 'lasting', replication: 3, writers: 1, conditional: false, isSlow: true },
  { name: 'three', replication: 3, writers: 2, conditional: false },
  { name: 'five', replication: 5, writers: 2, conditional: false },
  { name: 'tails', replication: 3, writers: 2, conditional: true },
  ...slowStreams(options.streams).map(stream => ({ ...stream, replication: 3 }))
]

const network = options.pid == null ? undefined : Network.of(options.pid, NODES)
const clocks = new Clocks(options.folder)
const ports = await freePorts(3 * NODES)
const servers = ports.map((port, index) => `${network?.address(index % NODES) ?? '127.0.0.1'}:${port}`)
const kafkaServers = servers.slice(0, NODES)
const httpServers = servers.slice(NODES, 2 * NODES)
const httpApiServers = servers.slice(2 * NODES)

const wrong: string[] = []
process.exitCode = await main()

async function main (): Promise<number> {
  const report = await run()
  process.stdout.write(`${options.json ? JSON.stringify(report) : textOf(report)}\n`)

  return report.wrong.length === 0 ? 0 : 1
}

function say (text: string): void {
  process.stderr.write(`${text}\n`)
}

async function run (): Promise<Report> {
  const data = join(options.folder, 'testnet')
  await mkdir(data)
  await initCluster(data, {
    nodes: NODES,
    open: true,
    listen: network == null ? undefined : index => network.listen(index)
  })
  if (network != null) {
    await SmallDisk.mount(nodeFolder(data, NODES - 1))
  }

  await clocks.set(kafkaServers.keys(), 0)
  const testnet = await startTestnet({
    data,
    command: index => [...network?.command(index) ?? [], ...clocks.command(index)],
    settings: index => [
      ...['--kafka', kafkaServers[index]!],
      ...['--metrics', httpServers[index]!],
      ...['--http-api', httpApiServers[index]!]
    ]
  })
  const victims = victimsOf(testnet)
  try {
    const client = await connect({ cluster: testnet.cluster, peers: testnet.peers })
    // verifies the catalog as well, and makes the nodes verify all sealed segments
    const privateKey = await loadKey(join(data, OPERATOR_KEY_FILE))
    const asking = await connect({ peers: testnet.peers, privateKey, requestTimeoutMs: STATUS_TIMEOUT_MS })
    try {
      return await withClient(testnet, victims, client, asking)
    } finally {
      await Promise.all([client.close(), asking.close()])
    }
  } finally {
    await Promise.all(victims.map(async victim => {
      await victim.kill()
    }))
    await testnet.stop()
  }
}

async function withClient (
  testnet: Testnet,
  victims: readonly Victim[],
  client: Client,
  asking: Client
): Promise<Report> {
  const dice = new Dice(options.seed)
  const file = join(options.folder, 'acknowledged.log')
  const streams = await Promise.all(
    // every second stream is packed
    STREAMS.map(async ({ name, replication }, index) =>
      await client.createStream(name, {
        content: 'bytes',
        replication,
        segmentBytes: SEGMENT_BYTES,
        compression: index % 2 === 1 ? 'zstd' : undefined
      })
    )
  )
  const watcher = new Watcher(asking, victims, [...streams, await asking.openStream(testnet.cluster)])
  const load = await LoadProcess.start(
    { cluster: testnet.cluster, peers: testnet.peers, file, streams: STREAMS },
    join(options.folder, 'writers.log')
  )
  // one after the other: nodes that start together on a busy machine wait for one another
  while (load.failure == null && !interrupted.aborted && STREAMS.some(({ name }) => load.acked(name) === 0)) {
    await delay(LOOK_EVERY_MS / 10)
  }
  const { cluster, peers } = testnet
  const { folder, seed } = options
  const workloads: Workload[] = []
  for (const start of WORKLOADS[options.scenario] ?? []) {
    workloads.push(await start(client, { cluster, peers, kafkaServers, httpApiServers, folder, seed }))
  }
  const alarms = new Alarms(victims, httpServers)
  const beganMs = Date.now()
  const anomalies = new Set<string>()
  const looking = new AbortController()
  const looked = look(watcher, looking.signal, async () => {
    await alarms.look()
    for (const anomaly of [...[alarms, ...workloads].flatMap(({ wrong }) => wrong), load.failure ?? []].flat()) {
      if (!anomalies.has(anomaly)) {
        anomalies.add(anomaly)
        say(`ANOMALY after ${Math.round((Date.now() - beganMs) / 1000)} s: ${anomaly}`)
      }
    }
  })
  const scene: Scene = {
    dice,
    victims,
    clocks,
    nodesOf: stream =>
      watcher.shardsOf(stream).flatMap(shard => victims.filter(({ peerId }) => peerId === shard.peerId)),
    lasting: streams[0]!,
    scrub: async victim => {
      watcher.noteScrub(await asking.scrub({ nodes: [victim.peerId] }))
    },
    untilWhole: async () => await watcher.untilWhole(wholeMs()),
    network: network == null ? undefined : new Troubles(network),
    disk: network == null ? undefined : new SmallDisk(victims[NODES - 1]!)
  }

  const past: PastFault[] = []
  try {
    await torment({
      scene,
      alarms,
      isOver: () => Date.now() >= beganMs + options.minutes * 60_000 || (anomalies.size > 0 && !options.keepGoing),
      streams: STREAMS.map(({ name }) => name),
      acked: stream => {
        if (load.failure != null) {
          throw new Error(load.failure)
        }
        return load.acked(stream)
      },
      kinds: options.kinds,
      signal: interrupted,
      say
    }, past)
  } catch (err) {
    wrong.push((err as Error).message)
  }

  if (!interrupted.aborted) {
    await heal(scene)
    await load.stop()
  } else {
    load.kill()
    workloads.forEach(workload => {
      workload.kill()
    })
  }
  if (load.failure != null && !wrong.includes(load.failure)) {
    wrong.push(load.failure)
  }

  for (const worked of await Promise.all(interrupted.aborted ? [] : workloads.map(async one => await one.finish()))) {
    say(worked.summary)
    wrong.push(...worked.wrong)
  }
  looking.abort()
  await looked

  const report = await judge(streams, victims, watcher, file, past)
  await alarms.look()
  say(`${alarms.explained} errors and alerts are explained by injected faults`)

  return { ...report, wrong: [...report.wrong, ...alarms.wrong], failed: load.failed }
}

/** Undoes whatever a fault that was interrupted has left. */
async function heal ({ victims, network, disk }: Scene): Promise<void> {
  say('healing')
  await clocks.set(victims.keys(), 0)
  await network?.clear()
  await disk?.free()
  await Promise.all(victims.map(async victim => {
    await victim.resume()
    await victim.start()
  }))
}

async function judge (
  streams: readonly Stream[],
  victims: readonly Victim[],
  watcher: Watcher,
  file: string,
  past: readonly PastFault[]
): Promise<Omit<Report, 'failed'>> {
  say('waiting until all is whole')
  const notWhole = interrupted.aborted ? undefined : await watcher.untilWhole(wholeMs())
  if (notWhole != null) {
    wrong.push(`not whole at the end: ${notWhole}`)
  }

  say('reading everything')
  const { checkers, longest, pauses } = await readNotes(file)
  let sums: Sums = { acknowledged: 0, found: 0, lost: 0, duplicated: 0, outOfOrder: 0 }
  let elections = 0
  if (!interrupted.aborted) {
    const findings = await findAll(streams, victims, checkers)
    sums = findings.sums
    wrong.push(...findings.wrong, ...await watcher.differing())
    elections = await watcher.elections()
  }
  wrong.push(...victims.flatMap(({ deaths }) => deaths))

  return {
    seed: options.seed,
    minutes: options.minutes,
    on: options.pid == null ? `loopback (${options.whyLoopback})` : 'network namespaces',
    ...sums,
    longestPauseMs: Math.max(0, ...longest.map(({ ms }) => ms)),
    elections,
    quarantines: watcher.quarantined.size,
    scrubbed: watcher.scrubbed,
    faults: faultCounts(past, pauses),
    wrong
  }
}

async function look (watcher: Watcher, signal: AbortSignal, check: () => Promise<void>): Promise<void> {
  while (!signal.aborted) {
    await check()
    await watcher.look().catch((err: unknown) => {
      say(`status: ${(err as Error).message}`)
    })
    await delay(LOOK_EVERY_MS, undefined, { signal }).catch(() => {})
  }
}
