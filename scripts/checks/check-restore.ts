/**
 * `npm run check -- restore`: measures restores of three nodes. The time until the first append must hardly depend on
 * the stream's length, and the nodes must not need much more CPU time than for a repair of the same bytes.
 */
import '../../src/base/polyfill.js'
import { mkdtemp, readdir, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { backup, restore } from '../../src/features/backup/index.js'
import { numberOption } from '../../src/cli/arguments.js'
import { startTestnet } from '../../src/cli/testnet.js'
import { connect } from '../../src/api/connect.js'
import { restoreCluster } from '../../src/features/backup/node/restore-cluster.js'
import { loadKey, OPERATOR_KEY_FILE, signerOf } from '../../src/transport/keys.js'
import { eventually } from '../../test/cluster/eventually.js'
import { CpuMeter, untilIdle } from '../bench/harness/processes.js'
import { scriptArguments } from '../script-arguments.js'
import type { Testnet } from '../../src/cli/testnet.js'
import type { Client } from '../../src/api/surface.js'
import type { NamedProcess } from '../bench/harness/processes.js'

const SEGMENT_BYTES = 4 * 1024 * 1024
const BLOCK = new Uint8Array(1_000)
const NODES = 3
const TARGETS = { firstAppend: 1.5, cpu: 1.2 }

const { segments, runs } = scriptArguments('Measures restores.', cli =>
  cli
    .option('segments', {
      ...numberOption({ min: 2, max: 1_000, whole: true }, 'Full segments of 4 MiB'),
      default: 100
    })
    .option('runs', { ...numberOption({ min: 1, max: 99, whole: true }, 'Restores of each length'), default: 3 }))

const home = await mkdtemp(join(tmpdir(), 'catenary-restore-'))

function processesOf ({ nodes }: Testnet): NamedProcess[] {
  return nodes.map(({ peerId, pid }) => ({ name: peerId, pid: pid! }))
}

/** Runs work with a cluster and two clients of its operator, and deletes the cluster afterwards. */
async function withCluster<T> (
  data: string,
  keyFile: string,
  work: (testnet: Testnet, ...clients: [Client, Client]) => Promise<T>
): Promise<T> {
  const testnet = await startTestnet({ data, settings: () => ['--new-directory', '--repair-rate', '1GiB'] })
  const options = { peers: testnet.peers, keyFile, deadlineMs: 120_000 }
  const clients = await Promise.all([connect(options), connect(options)])
  try {
    return await work(testnet, ...clients)
  } finally {
    await Promise.all(clients.map(async client => await client.close()))
    await testnet.stop()
    await Promise.all(testnet.nodes.map(async node => await rm(node.data, { recursive: true })))
  }
}

/** Returns the CPU time of all nodes until the work is done and they are idle, in seconds. */
async function cpuSecondsOf (testnet: Testnet, work: () => Promise<unknown>): Promise<number> {
  const meter = await CpuMeter.start(processesOf(testnet))
  await work()
  await untilIdle(processesOf(testnet))

  return [...(await meter.stop()).values()].reduce((sum, some) => sum + some, 0)
}

/** Backs up a stream with this many full segments and a half, and returns the folder with the backup and its key. */
async function backUp (full: number): Promise<string> {
  const folder = join(home, String(full))
  await withCluster(folder, join(folder, OPERATOR_KEY_FILE), async (_, client) => {
    const writer = (await client.createStream('orders', { segmentBytes: SEGMENT_BYTES })).writer()
    for (let bytes = 0; bytes < (full + 0.5) * SEGMENT_BYTES; bytes += BLOCK.length + 24) {
      if (!writer.write(BLOCK)) {
        await writer.drained()
      }
    }
    await writer.close()
    await backup(client, join(folder, 'backup'), { bytesPerSecond: 2 ** 30 })
  })

  return folder
}

/** Returns the time until the first append in ms, and the CPU seconds for each copy of the stream. */
async function measure (folder: string): Promise<{ firstAppendMs: number, restoreCpu: number, repairCpu: number }> {
  const [data, keyFile, from] = [
    await mkdtemp(join(home, 'new-')),
    join(folder, OPERATOR_KEY_FILE),
    join(folder, 'backup')
  ]
  await restoreCluster(data, { backup: from, nodes: NODES, recoveryKey: signerOf(await loadKey(keyFile)) })

  return await withCluster(data, keyFile, async (testnet, operator, application) => {
    await untilIdle(processesOf(testnet))
    let firstAppendMs = 0
    const stop = new AbortController()
    const restoreCpu = await cpuSecondsOf(testnet, async () => {
      const beganMs = performance.now()
      const restoring = restore(operator, from, {
        signal: stop.signal,
        // without the backup at its end, so that each run has the same one
        onProgress: ({ streams }) => streams === 1 ? stop.abort() : undefined
      }).catch(() => stop.signal.aborted || Promise.reject(new Error('the restore has failed')))
      await eventually('an append', async () => {
        const signal = AbortSignal.timeout(250)
        return await application.openStream('orders', { signal }).then(async orders =>
          await orders.append(BLOCK, { signal })
        )
          .catch(() => false)
      })
      firstAppendMs = performance.now() - beganMs
      await restoring
    })

    const node = testnet.nodes.at(-1)!
    const files = async (): Promise<number> =>
      (await readdir(node.data, { recursive: true })).filter(name => name.endsWith('.data')).length
    const before = await files()
    await node.kill('SIGTERM')
    for (const name of (await readdir(node.data)).filter(name => name !== 'key')) {
      await rm(join(node.data, name), { recursive: true })
    }
    await node.restart()
    const repairCpu = await cpuSecondsOf(
      testnet,
      async () => await eventually('the repair', async () => await files() >= before)
    )

    return { firstAppendMs, restoreCpu: restoreCpu / NODES, repairCpu }
  })
}

try {
  const folders = { short: await backUp(1), long: await backUp(segments) }
  const ratios = { firstAppend: [] as number[], cpu: [] as number[] }
  for (let run = 0; run < runs; run++) {
    const [short, long] = [await measure(folders.short), await measure(folders.long)]
    console.log(
      `first append after ${long.firstAppendMs.toFixed(0)} ms with ${segments} segments, ${
        short.firstAppendMs.toFixed(0)
      } ms with 1; ` +
        `a copy takes ${long.restoreCpu.toFixed(1)} CPU seconds to restore, ${long.repairCpu.toFixed(1)} to repair`
    )
    ratios.firstAppend.push(long.firstAppendMs / short.firstAppendMs)
    ratios.cpu.push(long.restoreCpu / long.repairCpu)
  }
  for (const [name, words] of [['firstAppend', 'time until the first append'], ['cpu', 'CPU time']] as const) {
    const median = ratios[name].sort((a, b) => a - b)[runs >> 1]!
    console.log(`${words}: ${median.toFixed(2)} times the reference; the target is at most ${TARGETS[name]}`)
  }
} finally {
  await rm(home, { recursive: true })
}
