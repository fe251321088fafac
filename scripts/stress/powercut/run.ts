/** One run: a testnet under load, the power cuts, and the final check. */
import { join } from 'node:path'
import { setTimeout as delay } from 'node:timers/promises'
import { startTestnet } from '../../../src/cli/testnet/testnet.js'
import { initCluster, nodeFolder } from '../../../src/node/start/cluster-file.js'
import { connect } from '../../../src/api/connect.js'
import { loadKey, OPERATOR_KEY_FILE } from '../../../src/transport/keys.js'
import { Dice } from '../nemesis/dice.js'
import { findAll } from '../nemesis/find-all.js'
import { LoadProcess, slowStreams } from '../nemesis/load-process.js'
import { readNotes } from '../nemesis/report.js'
import { recovered } from '../nemesis/torment.js'
import { victimsOf } from '../nemesis/victims.js'
import { Watcher } from '../nemesis/watcher.js'
import { isRewriting, Secrets, untilRewriting } from './secrets.js'
import { UnsyncedFolder } from './unsynced.js'
import { Counters } from './counters.js'
import type { Testnet } from '../../../src/cli/testnet/testnet.js'
import type { Client } from '../../../src/api/surface.js'
import type { LoadedStream } from '../nemesis/load-process.js'
import type { Victim } from '../nemesis/victims.js'

const NODES = 3
/** small, so that the power fails while segments are sealed and opened */
const SEGMENT_BYTES = 256 * 1024
const LARGE_SEGMENT_BYTES = 4 * 1024 * 1024
const STREAMS: ReadonlyArray<LoadedStream & { readonly isPacked?: boolean }> = [
  { name: 'lines', writers: 2, conditional: false },
  { name: 'tails', writers: 1, conditional: true },
  { name: 'large', writers: 1, conditional: false, hasLargeLines: true },
  { name: 'packed', writers: 2, conditional: false, isPacked: true },
  { name: 'large-packed', writers: 1, conditional: false, hasLargeLines: true, isPacked: true },
  // as many as make nodes write to their journals
  ...Array.from({ length: 12 }, (_, index) => ({ name: `many-${index + 1}`, writers: 1, conditional: false }))
]
const CALM_MS_MAX = 1_500
/** about as long as nodes take to replace a file in which something was erased */
const REWRITE_MS = 200
/** one in so many cuts waits until a node writes the copy of a segment: cuts at random times rarely hit that */
const AIMED_EVERY = 5
/** longer than a node pauses between two rewrites */
const AIM_MS_MAX = 15_000
/** about as long as it takes to write, sync and rename the copy */
const COPY_MS = 10
const WHOLE_MS = 120_000
const ERASED_MS = 180_000
/** no node is disconnected here: one that doesn't answer is only slow */
const REQUEST_TIMEOUT_MS = 20_000

export interface PowercutOptions {
  /** for everything that is made, with a folder `testnet` */
  readonly folder: string
  /** what the nodes are started with */
  readonly library: string
  readonly cuts: number
  /** number of further streams with slow writers */
  readonly streams: number
  readonly seed: number
  /** the disks say that they have synced, and haven't: something must be wrong then */
  readonly lies: boolean
  readonly signal: AbortSignal
  readonly say: (text: string) => void
}

export interface PowercutReport {
  readonly cuts: number
  readonly acknowledged: number
  readonly found: number
  /** blocks whose data was erased meanwhile */
  readonly erased: number
  /** cuts that interrupted a node while it wrote the copy of a segment without erased data */
  readonly rewrites: number
  /** pages and names that were taken back */
  readonly pages: number
  readonly names: number
  /** everything that makes the run a failure */
  readonly wrong: readonly string[]
}

export async function runPowercuts (options: PowercutOptions): Promise<PowercutReport> {
  const data = join(options.folder, 'testnet')
  await initCluster(data, { nodes: NODES, open: true })
  const folders = Array.from(
    { length: NODES },
    (_, index) =>
      new UnsyncedFolder(
        options.library,
        nodeFolder(data, index),
        join(options.folder, `unsynced-${index + 1}`),
        options.lies
      )
  )
  await Promise.all(folders.map(async folder => {
    await folder.begin()
  }))

  const testnet = await startTestnet({ data, command: index => folders[index]!.command })
  try {
    const client = await connect({
      cluster: testnet.cluster,
      peers: testnet.peers,
      requestTimeoutMs: REQUEST_TIMEOUT_MS
    })
    try {
      return await withClient(options, testnet, folders, client)
    } finally {
      await client.close()
    }
  } finally {
    await testnet.stop()
  }
}

async function withClient (
  options: PowercutOptions,
  testnet: Testnet,
  folders: readonly UnsyncedFolder[],
  client: Client
): Promise<PowercutReport> {
  const { folder, cuts, seed, signal, say } = options
  const { cluster, peers } = testnet
  const file = join(folder, 'acknowledged.log')
  const victims = victimsOf(testnet)
  const dice = new Dice(seed)
  const loaded: typeof STREAMS = [...STREAMS, ...slowStreams(options.streams)]
  const streams = await Promise.all(
    loaded.map(async ({ name, hasLargeLines = false, isPacked = false }) =>
      await client.createStream(name, {
        content: 'bytes',
        replication: NODES,
        segmentBytes: hasLargeLines ? LARGE_SEGMENT_BYTES : SEGMENT_BYTES,
        compression: isPacked ? 'zstd' : undefined
      })
    )
  )
  const secrets = await Secrets.create(client, NODES)
  const counters = await Counters.start(client, NODES, SEGMENT_BYTES)
  const load = await LoadProcess.start(
    { cluster, peers, file, streams: loaded, requestTimeoutMs: REQUEST_TIMEOUT_MS },
    join(folder, 'writers.log')
  )
  const acked = (stream: string): number => {
    if (load.failure != null) {
      throw new Error(load.failure)
    }
    return load.acked(stream)
  }

  const report = { cuts: 0, acknowledged: 0, found: 0, erased: 0, rewrites: 0, pages: 0, names: 0 }
  try {
    for (; report.cuts < cuts; report.cuts++) {
      await recovered({ streams: loaded.map(({ name }) => name), acked, signal })
      await delay(dice.between(0, CALM_MS_MAX), undefined, { signal })
      const some = dice.next() < 0.5 ? victims : dice.shuffled(victims).slice(0, 2)
      const secret = await secrets.append(signal)
      const isAimed = (report.cuts + 1) % AIMED_EVERY === 0
      const aim = isAimed
        ? untilRewriting(some[0]!.data, AbortSignal.any([signal, AbortSignal.timeout(AIM_MS_MAX)]))
        : undefined
      const erasing = secrets.erase(secret, signal)
      const [{ pages, names, isMidRewrite }] = await Promise.all([
        (aim ?? erasing).then(async () => {
          await delay(dice.between(0, isAimed ? COPY_MS : REWRITE_MS), undefined, { signal })
          return await powerFails(some, folders, dice)
        }),
        erasing
      ])
      say(
        `cut ${report.cuts + 1}: ${some.map(({ name }) => name).join(', ')}: ${pages} pages and ${names} names undone${
          isMidRewrite ? ', while a segment was rewritten' : ''
        }`
      )
      report.rewrites += Number(isMidRewrite)
      report.pages += pages
      report.names += names
    }
    await Promise.all([load.stop(), counters.stop()])
    say(`${counters.compactions} compactions were committed meanwhile`)
    say('waiting until all nodes state that the erased data is gone, and cutting their power once more')
    await secrets.gone(AbortSignal.any([signal, AbortSignal.timeout(ERASED_MS)]))
    await powerFails(victims, folders, dice)
  } catch (err) {
    // a node that doesn't start again, or writes that don't go on
    load.kill()
    void counters.stop() // it ends with the client
    return { ...report, wrong: [(err as Error).message] }
  }

  say('reading everything')
  // verifies the catalog as well, and makes the nodes verify all sealed segments
  const privateKey = await loadKey(join(folder, 'testnet', OPERATOR_KEY_FILE))
  const asking = await connect({ peers, privateKey, requestTimeoutMs: REQUEST_TIMEOUT_MS })
  try {
    const watcher = new Watcher(asking, victims, [...streams, await asking.openStream(cluster)])
    const notWhole = await watcher.untilWhole(WHOLE_MS)
    const { sums: { acknowledged, found }, wrong } = await findAll(streams, victims, (await readNotes(file)).checkers)
    const all = [
      ...load.failure == null ? [] : [load.failure],
      ...notWhole == null ? [] : [`not whole after ${WHOLE_MS} ms: ${notWhole}`],
      ...wrong,
      ...await secrets.wrong(victims.map(({ data }) => data)),
      ...await counters.wrong(),
      ...await watcher.differing(),
      ...watcher.quarantined,
      ...victims.flatMap(({ deaths }) => deaths)
    ]

    return { ...report, acknowledged, found, erased: secrets.erased, wrong: all }
  } finally {
    await asking.close()
  }
}

/** All of them at the same moment; they come back once each has lost what it loses. */
async function powerFails (
  victims: readonly Victim[],
  folders: readonly UnsyncedFolder[],
  dice: Dice
): Promise<{ pages: number, names: number, isMidRewrite: boolean }> {
  const sum = { pages: 0, names: 0, isMidRewrite: false }
  await Promise.all(victims.map(async victim => {
    await victim.kill()
  }))
  for (const { index, data } of victims) {
    sum.isMidRewrite ||= await isRewriting(data)
    const { pages, names } = await folders[index]!.cut(dice)
    sum.pages += pages
    sum.names += names
  }
  await Promise.all(victims.map(async victim => {
    await victim.start()
  }))

  return sum
}
