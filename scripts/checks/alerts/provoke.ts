/** Makes each alert fire by causing its condition on real nodes. */
import { execFileSync } from 'node:child_process'
import { cp, mkdir, mkdtemp, open, readdir, readFile, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as delay } from 'node:timers/promises'
import { fileURLToPath } from 'node:url'
import { startTestnet } from '../../../src/cli/testnet/testnet.js'
import { connect } from '../../../src/api/connect.js'
import { CLUSTER_FILE, initCluster, nodeFolder, readClusterFile } from '../../../src/node/start/cluster-file.js'
import { freePorts } from '../../../src/node/start/free-ports.js'
import { createNode } from '../../../src/api/node/create-node.js'
import { KEY_FILE, loadKey, OPERATOR_KEY_FILE } from '../../../src/transport/keys.js'
import { run } from '../../stress/nemesis/command.js'
import { Prometheus } from './prometheus.js'
import type { Client, Stream, Writer } from '../../../src/api/surface.js'
import type { ClusterFile } from '../../../src/node/start/cluster-file.js'
import type { NodeOptions } from '../../../src/node/start/options.js'
import type { Node } from '../../../src/api/node/create-node.js'

const SLOW_SYNC = fileURLToPath(new URL('../../../../scripts/checks/alerts/slow-sync.c', import.meta.url))
const GIB = 2 ** 30
const ROOM_BYTES = 50 * GIB
const SEGMENT_BYTES = 64 * 1024
const BLOCK = Buffer.alloc(1000, 'x')
const RETRY_MS = 200
const SYNC_MS = 2_000
/** each may have 2 MiB on the way, and 64 may wait for a node's disk */
const CLIENTS = 40
const FILES_MAX = 1_000

/** Three nodes whose directories, disk space and processes a test controls. */
class Nodes {
  readonly folder: string
  readonly #cluster: ClusterFile
  readonly #ports: readonly number[]
  readonly #nodes = new Map<number, Node>()

  private constructor (folder: string, cluster: ClusterFile, ports: readonly number[]) {
    this.folder = folder
    this.#cluster = cluster
    this.#ports = ports
  }

  static async make (): Promise<Nodes> {
    const folder = await mkdtemp(join(tmpdir(), 'catenary-alerts-'))
    await initCluster(folder, { nodes: 3, open: true })

    return new Nodes(folder, await readClusterFile(join(folder, CLUSTER_FILE)), await freePorts(3))
  }

  get http (): string[] {
    return this.#ports.map(port => `http://127.0.0.1:${port}`)
  }

  data (index: number): string {
    return nodeFolder(this.folder, index)
  }

  async start (indexes: readonly number[], options: Partial<NodeOptions> = {}): Promise<void> {
    await Promise.all(indexes.map(async index => {
      this.#nodes.set(
        index,
        await createNode({
          cluster: this.#cluster,
          data: this.data(index),
          metrics: String(this.#ports[index]),
          diskSpaceBytes: ROOM_BYTES,
          repairDelayMs: 500,
          ...options
        })
      )
    }))
  }

  async stop (indexes: readonly number[]): Promise<void> {
    await Promise.all(indexes.map(async index => {
      await this.#nodes.get(index)?.stop()
      this.#nodes.delete(index)
    }))
  }

  /** The node loses its folder, but for its key. */
  async empty (index: number): Promise<void> {
    await this.stop([index])
    const key = await readFile(join(this.data(index), KEY_FILE))
    await rm(this.data(index), { recursive: true })
    await mkdir(this.data(index))
    await writeFile(join(this.data(index), KEY_FILE), key, { mode: 0o600 })
    await this.start([index], { newDirectory: true })
  }

  async connect (): Promise<Client> {
    return await connect({
      peers: this.#cluster.nodes.flatMap(({ addresses }) => addresses),
      privateKey: await loadKey(join(this.folder, OPERATOR_KEY_FILE))
    })
  }

  /** By a client that knows nothing of what others wrote before. */
  async write (act: (client: Client) => Promise<void>): Promise<void> {
    await using client = await this.connect()
    await act(client)
  }

  async remove (): Promise<void> {
    await this.stop([0, 1, 2])
    await rm(this.folder, { recursive: true, force: true })
  }
}

/** Writes until a segment of the stream is sealed. */
async function fillSegment (stream: Stream): Promise<void> {
  for (let bytes = 0; bytes < SEGMENT_BYTES; bytes += BLOCK.length) {
    await stream.append(BLOCK)
  }
}

/** What happens to a disk, to nodes and to a majority. */
export async function provokeLosses (): Promise<void> {
  const nodes = await Nodes.make()
  const prometheus = await Prometheus.start(nodes.http, true)
  try {
    await nodes.start([0, 1])
    await nodes.start([2], { diskSpaceBytes: GIB })
    await prometheus.fires('CatenaryDiskSpaceLow')

    await using client = await nodes.connect()
    await client.createStream('whole', { content: 'bytes', replication: 3, segmentBytes: SEGMENT_BYTES })
    const single = await client.createStream('single', {
      content: 'bytes',
      replication: 1,
      segmentBytes: SEGMENT_BYTES
    })
    await fillSegment(single)
    const holder = await flipBit(nodes, single.id)
    await client.scrub()
    await prometheus.fires('CatenaryCopyQuarantined')
    await nodes.empty(holder)
    await prometheus.fires('CatenarySegmentsMissing')

    await nodes.stop([2])
    await prometheus.fires('CatenaryNodeDown')
    await prometheus.fires('CatenaryMemberAway')
    await prometheus.fires('CatenaryOpenSegmentShort')
    await prometheus.fires('CatenaryTooFewCopies')
    await nodes.stop([1])
    await prometheus.fires('CatenaryQuorumLost')
  } finally {
    await prometheus.stop()
    await nodes.remove()
  }
}

/** In the only copy of a stream's first segment, once it is sealed. Resolves with whose that is. */
async function flipBit (nodes: Nodes, stream: string): Promise<number> {
  for (;;) {
    for (const index of [0, 1, 2]) {
      const folder = join(nodes.data(index), 'streams', stream)
      const names = await readdir(folder).catch((): string[] => [])
      const sealed = names.find(name => /^0+-.*\.index$/.test(name))
      if (sealed != null) {
        const file = await open(join(folder, sealed.replace(/index$/, 'data')), 'r+')
        const byte = Buffer.alloc(1)
        await file.read(byte, 0, 1, SEGMENT_BYTES / 2)
        await file.write(Buffer.of(byte[0]! ^ 1), 0, 1, SEGMENT_BYTES / 2)
        await file.close()
        return index
      }
    }
    await delay(RETRY_MS)
  }
}

/** Copies two of three data directories and runs both: blocks that the third node saw committed are lost. */
export async function provokeFork (): Promise<void> {
  const nodes = await Nodes.make()
  const prometheus = await Prometheus.start(nodes.http, true)
  const copies = join(nodes.folder, 'copies')
  try {
    await nodes.start([0, 1, 2])
    await nodes.write(async client => {
      const stream = await client.createStream('forked', {
        content: 'bytes',
        replication: 3,
        segmentBytes: SEGMENT_BYTES
      })
      await stream.append('the same for all')
    })
    await nodes.stop([0, 1, 2])
    for (const index of [0, 1]) {
      await cp(nodes.data(index), join(copies, String(index)), { recursive: true })
    }

    await nodes.start([0, 1, 2])
    await nodes.write(async client => {
      await fillSegment(await client.openStream('forked'))
    })
    await nodes.stop([0, 1, 2])
    for (const index of [0, 1]) {
      await rm(nodes.data(index), { recursive: true })
      await cp(join(copies, String(index)), nodes.data(index), { recursive: true })
    }

    await nodes.start([0, 1])
    await nodes.write(async client => {
      await fillSegment(await client.openStream('forked'))
    })
    await nodes.start([2])
    await prometheus.fires('CatenaryForkedStream')
  } finally {
    await prometheus.stop()
    await nodes.remove()
  }
}

/** A disk that takes long to sync, and more than it can take. */
export async function provokeSlowDisk (): Promise<void> {
  const folder = await mkdtemp(join(tmpdir(), 'catenary-alerts-'))
  const [port = 0] = await freePorts(1)
  const library = join(folder, 'slow-sync.so')
  await run('cc', ['-shared', '-fPIC', '-O2', '-o', library, SLOW_SYNC, '-ldl'])
  const slowness = join(folder, 'milliseconds')
  const testnet = await startTestnet({
    nodes: 1,
    data: join(folder, 'testnet'),
    settings: () => ['--metrics', String(port)],
    command: () => ['env', `LD_PRELOAD=${library}`, `SLOW_SYNC_FILE=${slowness}`]
  })
  const prometheus = await Prometheus.start([`http://127.0.0.1:${port}`], true)
  const clients: Client[] = []
  const writers: Writer[] = []
  try {
    for (let count = 0; count < CLIENTS; count++) {
      const client = await connect({ peers: testnet.peers })
      clients.push(client)
      const stream = count === 0
        ? await client.createStream('slow', { content: 'bytes', segmentBytes: GIB })
        : await client.openStream('slow')
      writers.push(stream.writer())
    }
    await writeFile(slowness, String(SYNC_MS))
    const flooding = Promise.all(writers.map(flood))
    await Promise.race([
      flooding,
      Promise.all(['CatenaryDiskSlow', 'CatenaryAppendsRefused'].map(async alert => {
        await prometheus.fires(alert)
      }))
    ])
    await rm(slowness)
    writers.forEach(writer => {
      writer.abort()
    })
    await flooding
  } finally {
    await Promise.all(clients.map(async client => {
      await client.close({ timeoutMs: 0 }).catch(() => {/* pending appends are abandoned on purpose */})
    }))
    await prometheus.stop()
    await testnet.stop()
    await rm(folder, { recursive: true, force: true })
  }
}

/** Lowers the limit of a running node, so that its partitions use nearly all of its file descriptors. */
export async function provokeFileLimit (): Promise<void> {
  const folder = await mkdtemp(join(tmpdir(), 'catenary-alerts-'))
  const [port = 0] = await freePorts(1)
  const testnet = await startTestnet({
    nodes: 1,
    data: folder,
    settings: () => ['--metrics', String(port)]
  })
  const prometheus = await Prometheus.start([`http://127.0.0.1:${port}`], true)
  try {
    await using client = await connect({ peers: testnet.peers })
    execFileSync('prlimit', [`--pid=${testnet.nodes[0]!.pid}`, `--nofile=${FILES_MAX}`])
    await client.createStream('many', { content: 'records', partitions: 0.8 * FILES_MAX, segmentBytes: SEGMENT_BYTES })
    await prometheus.fires('CatenarySystemLimitNear')
  } finally {
    await prometheus.stop()
    await testnet.stop()
    await rm(folder, { recursive: true, force: true })
  }
}

/** Writes as much as fits, until the writer is stopped. */
async function flood (writer: Writer): Promise<void> {
  const block = Buffer.alloc(250_000, 'x')
  while (writer.failure == null) {
    if (!writer.write(block)) {
      await writer.drained().catch(() => {/* its failure ends this */})
    }
  }
}
