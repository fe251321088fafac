import { mkdtemp, readdir, rm, stat } from 'node:fs/promises'
import { createServer, request } from 'node:http'
import { once } from 'node:events'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as delay } from 'node:timers/promises'
import { startTestnet } from '../../../src/cli/testnet.js'
import { connect } from '../../../src/connect.js'
import { OPERATOR_KEY_FILE } from '../../../src/transport/keys.js'
import { S3Server } from '../../../test/archive/s3-server.js'
import { collect } from '../../../test/client/support.js'
import { eventually } from '../../../test/cluster/eventually.js'
import { SELF } from '../harness/figure.js'
import { CpuMeter, memoryOf, untilIdle } from '../harness/processes.js'
import { runningTestnet } from '../peers/catenary.js'
import type { AddressInfo } from 'node:net'
import type { Testnet } from '../../../src/cli/testnet.js'
import type { Client, Stream } from '../../../src/client/index.js'
import type { BenchCase, BenchContext } from '../harness/case.js'

const MIB = 1024 * 1024
const BLOCK = Buffer.alloc(1_000)
/** what a block takes in a segment besides its data */
const BLOCK_EXTRA_BYTES = 24
const SEGMENT_BYTES = 64 * MIB
/** the default of `--archive-rate`, in MiB/s */
const RATE = 64
const LATENCY_MS = 50
const READERS = 4
const WAIT_MS = 3_600_000

type Row = readonly [setting: string, value: number]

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
    const proxy = await Proxy.start(server)
    try {
      await withCluster(3, `s3://${S3Server.BUCKET}/reads`, async (testnet, client) => {
        await measureTransfers(context, testnet, client, proxy)
      })
      await withCluster(3, `s3://${S3Server.BUCKET}/repair`, async (testnet, client) => {
        await measureReplacement(context, testnet, client)
      })
    } finally {
      proxy.close()
      await server.close()
    }
  }
}

export const archived: BenchCase = {
  name: 'archived',
  summary: "a node's memory and start-up time with many archived segments",
  onlyByName: true,

  async run (context) {
    const directory = await mkdtemp(join(tmpdir(), 'catenary-bench-'))
    try {
      await withCluster(1, directory, async (testnet, client) => await measureStart(context, testnet, client))
    } finally {
      await rm(directory, { recursive: true })
    }
  }
}

/** Stands between the nodes and an S3 server, and counts and delays their requests. */
class Proxy {
  requests = 0
  latencyMs = 0
  readonly #server

  private constructor ({ endpoint }: S3Server) {
    this.#server = createServer((incoming, answer) => {
      this.requests++
      const { method, headers, url } = incoming
      setTimeout(() => {
        incoming.pipe(request(`${endpoint}${url}`, { method, headers }, result => {
          result.pipe(answer.writeHead(result.statusCode!, result.headers))
        })).on('error', () => answer.destroy())
      }, this.latencyMs)
    })
  }

  /** Makes the processes that are started afterwards use it. */
  static async start (server: S3Server): Promise<Proxy> {
    const proxy = new Proxy(server)
    await once(proxy.#server.listen(0, '127.0.0.1'), 'listening')
    const { port } = proxy.#server.address() as AddressInfo
    Object.assign(process.env, server.env, { AWS_ENDPOINT_URL_S3: `http://127.0.0.1:${port}` })

    return proxy
  }

  async requestsOf (work: () => Promise<unknown>): Promise<number> {
    const before = this.requests
    await work()

    return this.requests - before
  }

  close (): void {
    this.#server.close().closeAllConnections()
  }
}

async function withCluster (
  nodes: number,
  location: string,
  work: (testnet: Testnet, client: Client) => Promise<void>
): Promise<void> {
  const data = await mkdtemp(join(tmpdir(), 'catenary-bench-'))
  const settings = ['--archive', location, '--new-directory', '--repair-rate', '1GiB']
  const testnet = await startTestnet({ nodes, data, settings: () => settings })
  try {
    const keyFile = join(data, OPERATOR_KEY_FILE)
    await using client = await connect({ peers: testnet.peers, keyFile, deadlineMs: 120_000 })
    await work(testnet, client)
  } finally {
    await testnet.stop()
    await rm(data, { recursive: true })
  }
}

function compare (
  { report }: BenchContext,
  unit: string,
  [base, value]: Row,
  ...others: Array<[...Row, { atMost: number } | { atLeast: number }]>
): void {
  const common = { case: 'archive', subject: SELF, unit }
  report.add(
    { ...common, setting: base, runs: [value] },
    ...others.map(([setting, value, goal]) => ({
      ...common,
      setting,
      runs: [value],
      goals: [{ ...goal, of: { setting: base } }]
    }))
  )
}

async function measureTransfers (context: BenchContext, testnet: Testnet, client: Client, proxy: Proxy): Promise<void> {
  const { processes } = runningTestnet(testnet)
  const cpuSecondsOf = async (work: () => Promise<unknown>): Promise<number> => {
    await untilIdle(processes)
    const meter = await CpuMeter.start(processes)
    await work()
    return [...(await meter.stop()).values()].reduce((sum, some) => sum + some)
  }
  const full = context.quick ? 4 : 12
  const [stream, second, probe] = await Promise.all(
    ['large', 'second', 'probe'].map(async name => await client.createStream(name, { segmentBytes: SEGMENT_BYTES }))
  ) as [Stream, Stream, Stream]
  await write(stream, (full + 0.5) * SEGMENT_BYTES)
  const segments = (await stream.info()).segments.map(({ baseHeight }) => baseHeight)
  const until = segments.at(-2)!
  const readRate = async (from = 0, to = until): Promise<number> => {
    const beganMs = performance.now()
    let bytes = 0
    for await (const { frames } of stream.frames({ from, until: to })) {
      bytes += frames.reduce((sum, { length }) => sum + length, 0)
    }
    return bytes / MIB / (performance.now() - beganMs) * 1000
  }
  const [old] = await collect(stream.stream({ from: segments[1]! + 1_000, limit: 1 }))
  const localRate = await readRate()

  const scrubbing = await cpuSecondsOf(async () => await client.scrub()) / processes.length
  let requests = 0
  const archiving = await cpuSecondsOf(async () => {
    await client.cluster.archive.enable({ keepLocalMs: 0 })
    requests = await proxy.requestsOf(async () => await untilArchived(client))
  })
  compare(context, 'CPU s', ['scrubbing one copy', scrubbing], ['archiving it', archiving, { atMost: 5 }])

  await untilIdle(processes)
  const token = await proxy.requestsOf(async () => await stream.fetch(old!.token))
  const inOrder = await proxy.requestsOf(async () => await readRate(segments[2], segments[3]))
  for (
    const [setting, count, atMost] of [
      ['a cold token', token, 4],
      ['a segment of 64 MiB in order', inOrder, 13],
      ['archiving a segment, on all nodes', requests / (segments.length - 2), 30]
    ] as const
  ) {
    context.report.add({
      case: 'archive',
      subject: SELF,
      unit: 'requests',
      setting,
      runs: [count],
      goals: [{ atMost }]
    })
  }
  proxy.latencyMs = LATENCY_MS
  compare(
    context,
    'MiB/s',
    ['a local read, at most at the rate of the archive', Math.min(RATE, localRate)],
    [`a cold read with ${LATENCY_MS} ms for each request`, await readRate(), { atLeast: 0.7 }]
  )

  await client.cluster.archive.configureStream(second.id, { archive: false })
  await write(second, (full + 0.5) * SEGMENT_BYTES)
  await untilIdle(processes)
  await p99During(probe, delay(5_000))
  const quiet = await p99During(probe, delay(10_000))
  await client.cluster.archive.configureStream(second.id, { archive: true })
  const uploading = await p99During(probe, untilArchived(client))
  const readers = Array.from(
    { length: READERS },
    async (_, index) => await readRate(Math.floor(index * until / READERS))
  )
  compare(
    context,
    'ms, p99',
    ['appends alone', quiet],
    ['appends during uploads', uploading, { atMost: 1.5 }],
    [`appends with ${READERS} cold readers`, await p99During(probe, Promise.all(readers)), { atMost: 1.5 }]
  )
  proxy.latencyMs = 0
}

async function measureReplacement (context: BenchContext, testnet: Testnet, client: Client): Promise<void> {
  const stream = await client.createStream('replaced', { segmentBytes: MIB })
  await write(stream, 100.5 * MIB)
  const node = testnet.nodes.at(-1)!
  /** Empties the node, and returns the MiB of the files that it has once it holds the newest sealed segment. */
  const replace = async (): Promise<number> => {
    await node.kill('SIGTERM')
    for (const name of (await readdir(node.data)).filter(name => name !== 'key')) {
      await rm(join(node.data, name), { recursive: true })
    }
    await node.restart()
    const filesOf = async (): Promise<string[]> =>
      (await readdir(node.data, { recursive: true })).filter(name => name.includes(stream.id) && name.endsWith('.data'))
    await eventually('the node has segments', async () => (await filesOf()).length > 1, WAIT_MS)
    for (let before = -1, files = 0; files !== before; [before, files] = [files, (await filesOf()).length]) {
      await delay(15_000)
    }
    const sizes = await Promise.all((await filesOf()).map(async name => (await stat(join(node.data, name))).size))
    return sizes.reduce((sum, size) => sum + size, 0) / MIB
  }
  const without = await replace()
  await client.cluster.archive.enable({ keepLocalMs: 0 })
  await untilArchived(client)
  compare(
    context,
    'MiB',
    ['copied to a new node without an archive', without],
    ['copied with 100 segments archived', await replace(), { atMost: 0.05 }]
  )
}

async function measureStart (context: BenchContext, testnet: Testnet, client: Client): Promise<void> {
  const many = context.quick ? 500 : 100_000
  const node = testnet.nodes[0]!
  await client.cluster.archive.enable({ keepLocalMs: 0 })
  const stream = await client.createStream('long', { segmentBytes: 64 * 1024, durability: 'interval' })
  /** Adds segments, and returns the least start-up time and anonymous memory of five restarts. */
  const startAfter = async (segments: number): Promise<[ms: number, mebibytes: number]> => {
    await write(stream, segments * 64 * 1024, Buffer.alloc(8_000))
    await untilArchived(client)
    const [times, sizes]: [number[], number[]] = [[], []]
    while (times.length < 5) {
      await node.kill('SIGTERM')
      const beganMs = performance.now()
      await node.restart()
      times.push(performance.now() - beganMs)
      await stream.append(BLOCK)
      await untilIdle(runningTestnet(testnet).processes)
      sizes.push((await memoryOf(node.pid!)).anonymousBytes / MIB)
    }
    return [Math.min(...times), Math.min(...sizes)]
  }
  const [few, all] = [await startAfter(100), await startAfter(many - 100)]
  const { archived } = (await client.cluster.archive.status({ inspect: false })).streams[0]!
  for (const [index, what, unit] of [[0, 'start-up', 'ms'], [1, 'memory', 'MiB']] as const) {
    compare(
      context,
      unit,
      [`${what} with about 100 archived segments`, few[index]],
      [`${what} with ${archived}`, all[index], { atMost: 1.1 }]
    )
  }
}

/** Fills about so many bytes of segments. */
async function write (stream: Stream, bytes: number, block = BLOCK): Promise<void> {
  const writer = stream.writer()
  for (let written = 0; written < bytes; written += block.length + BLOCK_EXTRA_BYTES) {
    if (!writer.write(block)) {
      await writer.drained()
    }
  }
  await writer.close()
}

async function untilArchived (client: Client): Promise<void> {
  await eventually('all is archived', async () => {
    await delay(1_000)
    const { streams } = await client.cluster.archive.status({ inspect: false })
    return streams.every(({ waiting, localCopies }) => waiting + localCopies === 0)
  }, WAIT_MS)
}

/** Appends with one block in flight until some work ends, and returns the p99 in ms. */
async function p99During (stream: Stream, work: Promise<unknown>): Promise<number> {
  const ended = new AbortController()
  const ending = work.finally(() => ended.abort())
  const times: number[] = []
  while (!ended.signal.aborted) {
    const beganMs = performance.now()
    await stream.append(BLOCK)
    times.push(performance.now() - beganMs)
    await delay(5)
  }
  await ending

  return times.sort((a, b) => a - b)[Math.floor(0.99 * times.length)]!
}
