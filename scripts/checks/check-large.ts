/** `npm run check -- large [--part story|load]`: records of 8 MiB on three nodes. The story needs a JDK and Maven. */
import { execFile, fork } from 'node:child_process'
import { randomBytes } from 'node:crypto'
import { once } from 'node:events'
import { mkdtemp, readFile, rm } from 'node:fs/promises'
import { constants, setPriority, tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as delay } from 'node:timers/promises'
import { promisify } from 'node:util'
import { connect } from '../../src/api/connect.js'
import { decodeRecord, encodeProof, LARGE_BLOCK_BYTES_MAX, toText, verifyProofFile } from '../../src/chain/index.js'
import { numberOption } from '../../src/cli/syntax/arguments.js'
import { startTestnet } from '../../src/cli/testnet/testnet.js'
import { backup, restore } from '../../src/features/backup/index.js'
import { freePorts } from '../../src/node/start/free-ports.js'
import { verifySignature } from '../../src/transport/signatures.js'
import { collect } from '../../test/client/support.js'
import { dataFiles } from '../../test/cluster/data-files.js'
import { eventually } from '../../test/cluster/eventually.js'
import { LocalCluster } from '../../test/cluster/local-cluster.js'
import { RawClient } from '../../test/features/kafka/raw-client.js'
import { scriptArguments } from '../script-arguments.js'
import type { Stream } from '../../src/api/surface.js'

const MIB = 1024 * 1024
const VALUE_BYTES = 8 * MIB
const WRITERS = 10
const [GROWTH_BYTES_MAX, SLOWDOWN_MAX] = [256 * MIB, 3]
const PROBE_EVERY_MS = 10
const PATIENT = { requestTimeoutMs: 60_000, deadlineMs: 300_000 }

function report (isRight: boolean, text: string): void {
  console.log(isRight ? 'RIGHT' : 'WRONG', text)
  process.exitCode ||= isRight ? 0 : 1
}

async function story (folder: string): Promise<void> {
  const [topic, value] = ['documents', '0123456789abcdef'.repeat(VALUE_BYTES / 16)]
  const isValue = (data: Uint8Array): boolean => toText(decodeRecord(data).value!) === value
  const ports = await freePorts(3)
  const clusters = [await LocalCluster.start(3, { hasArchive: true, kafkaPorts: ports })]
  try {
    const [cluster] = clusters as [LocalCluster]
    const client = await cluster.operator()
    await client.cluster.archive.enable()
    const kafka = await RawClient.connect(ports[0]!)
    const configs = [{ name: 'max.message.bytes', value: '10000000' }, { name: 'segment.bytes', value: `${MIB}` }]
    await kafka.ask('CreateTopics', 7, { topics: [{ name: topic, numPartitions: 1, replicationFactor: 3, configs }] })
    kafka.close()
    const { stdout } = await promisify(execFile)(
      join(import.meta.dirname, '../../../scripts/checks/kafka-java/run.sh'),
      [`127.0.0.1:${ports[0]}`, 'producer-largest-record-in-a-transaction'],
      { env: { ...process.env, LARGE_TOPIC: topic } }
    )
    console.log(stdout.trim())

    const stream = await client.openStream(topic)
    const [{ height, token }] = await stream.poll({ fresh: true }) as [Awaited<ReturnType<Stream['fetch']>>]
    await client.cluster.archive.configureStream(stream.id, { keepLocalMs: 0 })
    const sealed = (await stream.info()).segments.at(-1)!.number + 1
    // each change ends a segment, and nodes keep the newest sealed one
    await stream.alter({ compression: 'none' })
    await stream.alter({ compression: 'producer' })
    for (const node of ports.keys()) {
      await eventually(
        'only the archive has the record',
        async () => await dataFiles(cluster.data(node), stream.id, sealed).then(({ size }) => size === 0, () => false)
      )
    }
    report(isValue((await stream.fetch(token)).data), `offset ${height} is read from the archive, and no node has it`)

    await backup(client, folder)
    clusters.push(await LocalCluster.restore(folder, 1))
    const other = await clusters[1]!.operator()
    await restore(other, folder)
    const restored = await other.openStream(topic)
    report(
      (await collect(restored.stream())).map(({ data }) => isValue(data)).join() === 'true',
      'a new cluster has restored it'
    )
    const file = encodeProof(await restored.prove({ height }))
    const { records: blocks } = await verifyProofFile(file, verifySignature, { stream: stream.id })
    report(isValue(blocks[0]!.data), `its proof of ${file.length} bytes is valid for the original stream's id`)
  } finally {
    await Promise.all(clusters.map(async cluster => await cluster.stop()))
  }
}

/**
 * Has a process of its own with the lowest priority, so that it delays neither the probe nor the nodes, like clients on
 * other machines. Sends the number of records at its end.
 */
async function writeLarge (peers: string[], pauseMs: number): Promise<void> {
  setPriority(constants.priority.PRIORITY_LOW)
  const value = randomBytes(VALUE_BYTES)
  let [count, isEnding] = [0, false]
  process.once('message', () => isEnding = true)
  const writers = await Promise.all(Array.from({ length: WRITERS }, async (_, index) => {
    const client = await connect({ peers, ...PATIENT })
    const stream = await client.openStream(`large-${index}`)
    await stream.append('connects to the master before the measurement')
    return { client, stream }
  }))
  process.send!('ready')
  await Promise.all(writers.map(async ({ client, stream }, index) => {
    await delay(pauseMs * index / WRITERS)
    for (const ended = (): boolean => isEnding; !ended(); count++) {
      await Promise.all([stream.append(value), delay(pauseMs)])
    }
    await client.close()
  }))
  process.send!(count, () => process.exit())
}

/** Appends small blocks at a fixed rate, and returns percentiles of their latencies in ms. */
async function probe (stream: Stream, ms: number): Promise<{ p50: number, p99: number }> {
  const latencies: Array<Promise<number>> = []
  for (const untilMs = performance.now() + ms; performance.now() < untilMs; await delay(PROBE_EVERY_MS)) {
    const beganMs = performance.now()
    latencies.push(stream.append('x'.repeat(100)).then(() => performance.now() - beganMs))
  }
  const sorted = (await Promise.all(latencies)).sort((a, b) => a - b)

  return { p50: sorted[sorted.length >> 1]!, p99: sorted[Math.floor(sorted.length * 0.99)]! }
}

/** Returns a process's resident memory without mapped files, which the system can take back. */
async function memoryOf (pid: number): Promise<number> {
  return 1024 * Number(/RssAnon:\s*(\d+)/.exec(await readFile(`/proc/${pid}/status`, 'utf8'))![1])
}

async function load (data: string, seconds: number, pauseMs: number): Promise<void> {
  const testnet = await startTestnet({ data })
  try {
    await using client = await connect({ peers: testnet.peers, ...PATIENT })
    const stream = await client.createStream('small', { content: 'bytes' })
    for (let index = 0; index < WRITERS; index++) {
      await client.createStream(`large-${index}`, {
        content: 'bytes',
        recordBytesMax: LARGE_BLOCK_BYTES_MAX,
        retention: { segments: 1 }
      })
    }
    const sample = async (): Promise<number[]> =>
      await Promise.all(testnet.nodes.map(async ({ pid }) => memoryOf(pid!)))
    await probe(stream, 3_000)
    const [usual, before] = [await probe(stream, seconds * 1_000), await sample()]

    const writers = fork(import.meta.filename, [], {
      env: { ...process.env, WRITERS: JSON.stringify([testnet.peers, pauseMs]) }
    })
    const ended = new AbortController()
    writers.on('close', () => ended.abort(new Error('The writers have failed')))
    const message = async (): Promise<unknown[]> => await once(writers, 'message', { signal: ended.signal })
    let growth = 0
    const sampling = setInterval(() => {
      void sample().then(all => growth = Math.max(growth, ...all.map((bytes, node) => bytes - before[node]!)))
    }, 50)
    try {
      await message()
      const loaded = await probe(stream, seconds * 1_000)
      writers.send('end')
      const [count] = await message() as [number]
      const shown = ({ p50, p99 }: typeof usual): string => `${p99.toFixed(1)} ms (p50 ${p50.toFixed(1)})`
      console.log(`${WRITERS} writers appended ${count} records of 8 MiB in about ${seconds} s`)
      report(growth <= GROWTH_BYTES_MAX, `a node's memory grew by at most ${Math.round(growth / MIB)} MiB`)
      report(
        loaded.p99 <= SLOWDOWN_MAX * usual.p99,
        `another stream's p99 is ${shown(loaded)}, usually ${shown(usual)}`
      )
    } finally {
      clearInterval(sampling)
      writers.kill()
    }
  } finally {
    await testnet.stop()
  }
}

if (process.env.WRITERS == null) {
  const { part, seconds, pause } = scriptArguments('Checks records of 8 MiB.', cli =>
    cli
      .option('part', { choices: ['story', 'load', 'all'] as const, default: 'all', describe: 'What to check' })
      .option('seconds', { ...numberOption({ min: 1, max: 600 }, 'Length of each measurement'), default: 15 })
      .option('pause', { ...numberOption({ min: 0, max: 60_000 }, "Least ms between a writer's records"), default: 0 }))
  const folder = await mkdtemp(join(tmpdir(), 'catenary-large-'))
  try {
    if (part !== 'load') {
      await story(join(folder, 'backup'))
    }
    if (part !== 'story') {
      await load(join(folder, 'data'), seconds, pause)
    }
  } finally {
    await rm(folder, { recursive: true })
  }
} else {
  await writeLarge(...JSON.parse(process.env.WRITERS) as [string[], number])
}
