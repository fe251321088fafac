import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { readdir, rm, stat } from 'node:fs/promises'
import { join } from 'node:path'
import { setTimeout as delay } from 'node:timers/promises'
import { OPERATOR_KEY_FILE } from '../../../src/transport/keys.js'
import { S3Server } from '../../../test/features/archive/s3-server.js'
import { collect } from '../../../test/client/support.js'
import { eventually } from '../../../test/cluster/eventually.js'
import { ArchivingTestnet, fillWith, WAIT_MS } from '../archive/archiving-testnet.js'
import { MAIN } from '../harness/command.js'
import { ownFigures, SELF } from '../harness/figure.js'
import { CpuMeter, lowerPriority, untilIdle } from '../harness/processes.js'
import { startHelper } from '../harness/helper.js'
import { addLatencies, ALONE_MS, latenciesAlone, latenciesDuring } from '../load/append-latencies.js'
import { runningTestnet } from '../peers/catenary.js'
import type { Stream } from '../../../src/api/surface.js'
import type { BenchCase, BenchContext } from '../harness/case.js'

const MIB = 1024 * 1024
const BLOCK = Buffer.alloc(1_000)
const SEGMENT_BYTES = 64 * MIB
/** the default of `--archive-rate`, in MiB/s */
const RATE = 64
const LATENCY_MS = 50
const READERS = 4

/** Sets the delay of the bucket's answers, in ms. Returns the number of its requests so far. */
type Bucket = (latencyMs: number) => Promise<number>

/** The S3 server, its proxy and the concurrent readers have a low priority: they would run on other machines. */
export const archive: BenchCase = {
  name: 'archive',
  summary: 'what the archive costs and saves: CPU time, requests, cold reads, and the replacement of a node',
  onlyByName: true,

  async run (context) {
    if (!S3Server.isInstalled('rclone')) {
      context.report.note('the archive is left out, because rclone is not installed')
      return
    }
    const server = await S3Server.start('rclone')
    const proxy = await startHelper<string>('../archive/bucket-proxy.js', server.endpoint)
    try {
      await Promise.all([server.pid!, proxy.pid].map(lowerPriority))
      Object.assign(process.env, server.env, { AWS_ENDPOINT_URL_S3: proxy.ready })
      const bucket: Bucket = async ms => Number(await (await fetch(`${proxy.ready}/-/${ms}`)).text())
      for (const measure of [measureTransfers, measureLatencies, measureReplacement]) {
        const location = `s3://${S3Server.BUCKET}/${measure.name}`
        await using cluster = await ArchivingTestnet.start(
          3,
          () => ['--archive', location, '--new-directory', '--repair-rate', '1GiB']
        )
        await measure(context, cluster, bucket)
      }
    } finally {
      await proxy.stop()
      await server.close()
    }
  }
}

/** Creates a stream with full segments. Returns it, and the first heights of all its sealed segments. */
async function largeStream ({ quick }: BenchContext, { client }: ArchivingTestnet): Promise<[Stream, number[]]> {
  const stream = await client.createStream('large', { content: 'bytes', segmentBytes: SEGMENT_BYTES })
  await fillWith(stream, BLOCK, (quick ? 5.5 : 16.5) * SEGMENT_BYTES)

  return [stream, (await stream.info()).segments.slice(0, -1).map(({ baseHeight }) => baseHeight)]
}

async function measureTransfers (context: BenchContext, cluster: ArchivingTestnet, bucket: Bucket): Promise<void> {
  const { report } = context
  const { client, testnet } = cluster
  const { processes } = runningTestnet(testnet)
  const costOf = async (work: () => Promise<unknown>): Promise<{ cpuSeconds: number, requests: number }> => {
    await untilIdle(processes)
    const [before, meter] = [await bucket(0), await CpuMeter.start(processes)]
    await work()
    const cpuSeconds = [...(await meter.stop()).values()].reduce((sum, some) => sum + some)
    return { cpuSeconds, requests: await bucket(0) - before }
  }
  const [stream, sealed] = await largeStream(context, cluster)
  const readRate = async (from = 0, until = sealed.at(-1)!): Promise<number> => {
    const beganMs = performance.now()
    let bytes = 0
    for await (const { frames } of stream.frames({ from, until })) {
      bytes += frames.reduce((sum, { length }) => sum + length, 0)
    }
    return bytes / MIB / (performance.now() - beganMs) * 1000
  }
  const [old] = await collect(stream.stream({ from: sealed[1]! + 1_000, limit: 1 }))
  const localRate = await readRate()

  const scrubbing: number[] = []
  while (scrubbing.length < context.runs) {
    scrubbing.push((await costOf(async () => await client.scrub())).cpuSeconds / processes.length)
  }
  const archiving = await costOf(async () => {
    await client.cluster.archive.enable({ keepLocalMs: 0 })
    await cluster.untilArchived(stream)
  })
  report.add(...ownFigures(
    { case: 'archive', unit: 'CPU s' },
    ['scrubbing one copy', scrubbing],
    ['archiving it', [archiving.cpuSeconds]]
  ))

  const token = await costOf(async () => await stream.fetch(old!.token))
  const inOrder = await costOf(async () => await readRate(sealed[2], sealed[3]))
  for (
    const [setting, count] of [
      ['a cold token', token.requests],
      ['a segment of 64 MiB in order', inOrder.requests],
      ['archiving a segment, on all nodes', archiving.requests / (sealed.length - 1)]
    ] as const
  ) {
    report.add({ case: 'archive', subject: SELF, unit: 'requests', setting, runs: [count] })
  }
  await bucket(LATENCY_MS)
  report.add(...ownFigures(
    { case: 'archive', unit: 'MiB/s' },
    ['a local read, at most at the rate of the archive', [Math.min(RATE, localRate)]],
    [`a cold read with ${LATENCY_MS} ms for each request`, [await readRate()]]
  ))
}

async function measureLatencies (context: BenchContext, cluster: ArchivingTestnet, bucket: Bucket): Promise<void> {
  const { client, testnet, data } = cluster
  const [stream, sealed] = await largeStream(context, cluster)
  const busy = await client.createStream('busy', { content: 'bytes' })
  /** Reads a quarter of the archived segments with the command. */
  const read = async (index: number): Promise<void> => {
    const [from, until] = [index, index + 1].map(part => String(Math.floor(part * sealed.at(-1)! / READERS)))
    const reader = spawn(process.execPath, [MAIN, 'read', stream.id, '--from', from!, '--until', until!, '--binary'], {
      stdio: ['ignore', 'ignore', 'inherit'],
      env: { ...process.env, CATENARY_PEERS: testnet.peers.join(), CATENARY_KEY: join(data, OPERATOR_KEY_FILE) }
    })
    await lowerPriority(reader.pid!)
    if ((await once(reader, 'exit'))[0] !== 0) {
      throw new Error(`could not read from height ${from}`)
    }
  }
  const readAll = async (): Promise<unknown> => await Promise.all(Array.from({ length: READERS }, (_, at) => read(at)))
  const upload = async (): Promise<void> => {
    await client.cluster.archive.enable({ keepLocalMs: 0 })
    await cluster.untilArchived(stream)
  }

  await bucket(LATENCY_MS)
  let before = await latenciesAlone(busy)
  for (
    const [setting, work] of [
      [`with ${READERS} readers of local segments, for comparison`, readAll],
      ['during uploads', upload],
      [`with ${READERS} cold readers`, readAll]
    ] as const
  ) {
    const during = await latenciesDuring(busy, work())
    const after = await latenciesDuring(busy, delay(ALONE_MS))
    addLatencies(context, 'archive', setting, [{ alone: [...before, ...after], during }])
    before = after
  }
  await bucket(0)
}

async function measureReplacement ({ report }: BenchContext, cluster: ArchivingTestnet): Promise<void> {
  const { client, testnet } = cluster
  const stream = await client.createStream('replaced', { content: 'bytes', segmentBytes: MIB })
  await fillWith(stream, BLOCK, 100.5 * MIB)
  const node = testnet.nodes.at(-1)!
  const filesOf = async (): Promise<string[]> => await cluster.filesOf(stream, node)
  /** Empties the node, and returns the MiB of the files that it has once it holds the newest sealed segment. */
  const replace = async (): Promise<number> => {
    await node.kill('SIGTERM')
    for (const name of (await readdir(node.data)).filter(name => name !== 'key')) {
      await rm(join(node.data, name), { recursive: true })
    }
    await node.restart()
    await eventually('the node has segments', async () => (await filesOf()).length > 1, WAIT_MS)
    for (let before = -1, files = 0; files !== before; [before, files] = [files, (await filesOf()).length]) {
      await delay(15_000)
    }
    const sizes = await Promise.all((await filesOf()).map(async path => (await stat(path)).size))
    return sizes.reduce((sum, size) => sum + size, 0) / MIB
  }
  const without = await replace()
  await client.cluster.archive.enable({ keepLocalMs: 0 })
  await cluster.untilArchived(stream)
  report.add(...ownFigures(
    { case: 'archive', unit: 'MiB' },
    ['copied to a new node without an archive', [without]],
    ['copied with 100 segments archived', [await replace()]]
  ))
}
