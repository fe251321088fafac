/**
 * `npm run check -- archive`: three nodes take ten times as much as their disks hold, while the bucket is stopped twice
 * and nodes are killed. Everything is read back natively and with kcat, and a record is proven from the bucket alone.
 */
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import { setTimeout as delay } from 'node:timers/promises'
import { verifyProof } from '../../src/chain/index.js'
import { numberOption } from '../../src/cli/syntax/arguments.js'
import { startTestnet } from '../../src/cli/testnet/testnet.js'
import { connect } from '../../src/api/connect.js'
import { openArchive } from '../../src/features/backup/offline/index.js'
import { OPERATOR_KEY_FILE } from '../../src/transport/keys.js'
import { verifySignature } from '../../src/transport/signatures.js'
import { S3Server } from '../../test/features/archive/s3-server.js'
import { collect } from '../../test/client/support.js'
import { scriptArguments } from '../script-arguments.js'
import type { Testnet } from '../../src/cli/testnet/testnet.js'
import type { Stream } from '../../src/api/surface.js'

const MIB = 1024 * 1024
const VALUE = Buffer.alloc(16_000, 'x')
const URL = `s3://${S3Server.BUCKET}/check`
const [BUCKET_DOWN_MS, NODE_DOWN_MS] = [20_000, 3_000]
const DEADLINE_MS = 600_000

const { mebibytes, room, server: kind } = scriptArguments('Checks the archive under faults.', cli =>
  cli
    .option('mebibytes', {
      ...numberOption({ min: 128, max: 100_000, whole: true }, 'Records to write'),
      default: 5_120
    })
    .option('room', { ...numberOption({ min: 256, max: 100_000, whole: true }, 'MiB of each node'), default: 512 })
    .option('server', { choices: ['rclone', 'SeaweedFS'] as const, default: 'rclone', describe: 'The S3 server' }))
const count = Math.ceil(mebibytes * MIB / VALUE.length)
const beganMs = performance.now()

function say (text: string): void {
  console.log(`${Math.round((performance.now() - beganMs) / 1000)} s`.padStart(6), text)
}

/** Writes the records, whose keys count from 0, and causes a fault at each sixth of them. */
async function write (stream: Stream, testnet: Testnet, server: S3Server): Promise<void> {
  const stopBucket = async (): Promise<void> => {
    say('stopping the bucket')
    await server.stop()
    await delay(BUCKET_DOWN_MS)
    await server.resume()
  }
  const kill = (index: number) => async (): Promise<void> => {
    say(`killing node ${index + 1}`)
    await testnet.nodes[index]!.kill('SIGKILL')
    await delay(NODE_DOWN_MS)
    await testnet.nodes[index]!.restart()
  }
  const faults = [kill(0), stopBucket, kill(1), stopBucket, kill(2)]
  const step = Math.ceil(count / (faults.length + 1))
  let faulting = Promise.resolve()
  const writer = stream.writer()
  for (let index = 0; index < count; index++) {
    if (index > 0 && index % step === 0) {
      await faulting
      faulting = faults[index / step - 1]!()
    }
    if (!writer.write({ key: String(index), value: VALUE })) {
      await writer.drained()
    }
  }
  await Promise.all([writer.close(), faulting])
}

/** @throws {Error} unless the lines are those of all records in order: the key, a space and the size of the value */
async function expectAll (reader: string, lines: AsyncIterable<string>): Promise<void> {
  let index = 0
  for await (const line of lines) {
    if (line !== `${index++} ${VALUE.length}`) {
      throw new Error(`${reader} read ${line} as record ${index - 1}`)
    }
  }
  if (index !== count) {
    throw new Error(`${reader} read ${index} of ${count} records`)
  }
  say(`${reader} read all ${count} records in order`)
}

async function* linesOf (stream: Stream): AsyncGenerator<string, void, undefined> {
  for await (const block of stream.stream({ fresh: true })) {
    const { key, value } = block.parts()
    yield `${Buffer.from(key!).toString()} ${VALUE.equals(value!) ? VALUE.length : 'damaged'}`
  }
}

/** Returns the stream's id, and the token of an old record. The cluster is deleted afterwards. */
async function fill (server: S3Server): Promise<{ id: string, token: string }> {
  const data = await mkdtemp(join(tmpdir(), 'catenary-archive-'))
  const testnet = await startTestnet({
    data,
    kafka: true,
    settings: () => ['--archive', URL, '--disk-space', `${room}MiB`]
  })
  try {
    const keyFile = join(data, OPERATOR_KEY_FILE)
    await using client = await connect({ peers: testnet.peers, keyFile, deadlineMs: DEADLINE_MS })
    await client.cluster.archive.enable()
    const stream = await client.createStream('audit', { content: 'records' })
    await write(stream, testnet, server)
    const { streams: [status], problems } = await client.cluster.archive.status()
    say(`wrote ${mebibytes} MiB to nodes with ${room} MiB each; ${status!.archived} segments are archived`)
    if (problems.length > 0) {
      throw new Error(problems.join('\n'))
    }

    await expectAll('the native client', linesOf(stream))
    const options = ['-C', '-e', '-q', '-b', testnet.kafkaServers.join(), '-t', 'audit', '-f', '%k %S\n']
    const kcat = spawn('kcat', options, { stdio: ['ignore', 'pipe', 'inherit'] })
    await Promise.all([expectAll('kcat', createInterface({ input: kcat.stdout })), once(kcat, 'close')])
      .finally(() => kcat.kill())
    const [old] = await collect(stream.stream({ from: count >> 2, limit: 1 }))

    return { id: stream.id, token: old!.token }
  } finally {
    await testnet.stop()
    await rm(data, { recursive: true })
  }
}

const server = await S3Server.start(kind)
try {
  Object.assign(process.env, server.env)
  const { id, token } = await fill(server)
  const archive = await openArchive(URL)
  try {
    const proof = await (await archive.openStream(id)).prove(token)
    const { records: [block] } = await verifyProof(proof, verifySignature, { stream: id })
    if (block?.token !== token) {
      throw new Error(`the proof isn't that of ${token}`)
    }
    say(`the cluster is deleted, and the record at height ${block.height} is proven from the bucket alone`)
  } finally {
    archive.close()
  }
} finally {
  await server.close()
}
