/**
 * `npm run check -- trail`: the life of an indexed stream whose segments move to a bucket with versions. Commands with
 * conditions run while a node is replaced, the bucket is down, and a customer is erased. The stream is then searched,
 * restored from a backup and the archive, searched again, and audited from its first record.
 */
import { deepStrictEqual, ok, strictEqual } from 'node:assert'
import { spawn } from 'node:child_process'
import { createHash } from 'node:crypto'
import { mkdtemp, readdir, readFile, rm, stat } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as delay } from 'node:timers/promises'
import { inParallel } from '../../src/base/in-parallel.js'
import { fromText } from '../../src/chain/index.js'
import { headerTerm } from '../../src/chain/records/selector.js'
import { numberOption } from '../../src/cli/syntax/arguments.js'
import { freePorts } from '../../src/node/start/free-ports.js'
import { indexHashOf, pairOf } from '../../src/storage/segments/key-pairs.js'
import { HASH_BYTES } from '../../src/storage/segments/packed-pairs.js'
import { collect } from '../../test/client/support.js'
import { erasedInCluster, leftInCluster } from '../../test/cluster/erasure-reports.js'
import { eventually } from '../../test/cluster/eventually.js'
import { S3Server } from '../../test/features/archive/s3-server.js'
import { Region } from '../bench/standby/region.js'
import { scriptArguments } from '../script-arguments.js'
import { Commands } from './trail/commands.js'
import { ERASED, EVENT_BYTES, REGULAR, TrailEvents } from './trail/events.js'
import type { ChildProcess } from 'node:child_process'
import type { Client, Stream } from '../../src/api/surface.js'

const CATENARY = join(import.meta.dirname, '../../src/bin/catenary.js')
const BUCKET = 'trail'
const ARCHIVE = ['--archive', `s3://${BUCKET}/check`]
/** The stream gets about this many segments, so that it has a summary. */
const SEGMENTS = 100
const KIB = 1024
/** the longest time that one step may take */
const STEP_MS = 900_000
const SEARCHES_AT_ONCE = 3

const { events: count, outage } = scriptArguments('Checks an indexed stream in the archive.', cli =>
  cli
    .option('events', {
      ...numberOption({ min: 100_000, max: 100_000_000, whole: true }, 'Events to write'),
      default: 1_000_000
    })
    .option('outage', {
      ...numberOption({ min: 1, max: 600, whole: true }, 'Seconds without the bucket'),
      default: 60
    }))
const events = new TrailEvents(count)
const beganMs = performance.now()

function say (text: string): void {
  console.log(`${Math.round((performance.now() - beganMs) / 1000)} s`.padStart(6), text)
}

/** Writes the next events, up to a share of all. */
async function write (stream: Stream, share: number): Promise<void> {
  const writer = stream.writer()
  const to = Math.round(share * count)
  for (let number = events.written; number < to; number++) {
    if (!writer.write(events.at(number))) {
      await writer.drained()
    }
  }
  await writer.close()
  events.written = to
}

/** Returns the paths of a stream's files on some nodes, whose names end in a certain way. */
async function pathsOn (nodes: readonly string[], { id }: Stream, ending: RegExp): Promise<string[]> {
  const paths: string[] = []
  for (const node of nodes) {
    const folder = join(node, 'streams', id)
    const names = await readdir(folder).catch(() => [])
    paths.push(...names.filter(name => ending.test(name)).map(name => join(folder, name)))
  }

  return paths
}

/** Archives all events, and waits until the nodes only have their indexes. Returns the number of archived segments. */
async function archive (client: Client, stream: Stream, nodes: readonly string[]): Promise<number> {
  await client.cluster.archive.flush({ stream: stream.id })
  const below = (await stream.info({ last: 1 })).segments.at(-1)!.number - 1
  await eventually('the nodes only have the indexes of the archived segments', async () => {
    const { streams: [status] } = await client.cluster.archive.status({ inspect: false })
    const indexes = await Promise.all(nodes.map(async node => await pathsOn([node], stream, /\.keys$/)))
    return status?.localCopies === 0 && indexes.every(({ length }) => length >= below)
  }, STEP_MS)

  return below
}

/** Kills the third node, and starts a new one with its name and an empty disk. */
async function replaceNode (region: Region, client: Client, data: string): Promise<ChildProcess> {
  const lost = region.testnet.nodes[2]!
  const { name } = (await client.cluster.nodes()).find(({ peerId }) => peerId === lost.peerId)!
  const ticket = await client.cluster.ticket()
  await lost.kill('SIGKILL')
  const listen = `/ip4/127.0.0.1/tcp/${(await freePorts(1))[0]}`
  const options = ['--data', data, '--join', ticket, '--name', name!, '--listen', listen, ...ARCHIVE]

  return spawn(process.execPath, [CATENARY, 'node', ...options], { stdio: 'ignore' })
}

/** Returns how many indexes and summaries have the hash of the erased customer. */
async function indexesWithErased (nodes: readonly string[], stream: Stream): Promise<number> {
  const hash = indexHashOf(headerTerm('customer', fromText(ERASED)).digest)
  const bytes = Buffer.from(Uint32Array.from(pairOf(hash, 0)).buffer, 0, HASH_BYTES)
  let found = 0
  for (const path of await pathsOn(nodes, stream, /\.(?:keys|summary)/)) {
    found += Number((await readFile(path).catch(() => Buffer.alloc(0))).includes(bytes))
  }

  return found
}

/** Returns the number of versions in the bucket, and of those that have the erased customer. */
async function versionsWithErased (server: S3Server): Promise<{ readonly all: number, readonly found: number }> {
  const store = server.open(BUCKET)
  const versions = await collect(store.list('', { versions: true }))
  let found = 0
  for (const { key, version } of versions) {
    const data = version == null
      ? Buffer.from(await store.get(key) ?? [])
      : await server.request('GET', `/${BUCKET}/${key}?versionId=${version}`)
    found += Number(data.includes(ERASED))
  }
  store.close()

  return { all: versions.length, found }
}

/** Searches for some values of a header, checks that it finds their events, and returns the number of these. */
async function checkSearch (stream: Stream, header: string, values: readonly string[], node?: string): Promise<number> {
  const where = values.map(value => ({ headers: { [header]: value } }))
  const expected = events.with(header, values)
  let found = 0
  for await (const block of stream.stream(node == null ? { where } : { where, node, trust: 'node', fresh: false })) {
    strictEqual(Number(block.text()), expected.next().value, `event ${found} with the ${header} ${values[0]}`)
    found++
  }
  strictEqual(expected.next().value, undefined, `an event with the ${header} ${values[0]} wasn't found`)

  return found
}

/** Finds every event by each of its headers. The nodes take turns, and answer alone, which halves their work. */
async function checkAllHeaders (stream: Stream): Promise<void> {
  const { shards } = (await stream.info({ last: 1 })).segments.at(-1)!
  for (const header of ['type', 'customer']) {
    const counts = await inParallel(
      [...events.valuesOf(header).entries()],
      SEARCHES_AT_ONCE,
      async ([at, values]) => await checkSearch(stream, header, values, shards[at % shards.length]!.peerId)
    )
    const found = counts.reduce((sum, one) => sum + one, 0)
    strictEqual(found, count - events.erased.length)
    say(`all ${found} remaining events are found by their ${header}`)
  }
}

/** Lets a majority confirm the events of the regular customer, the first and the last ones, and the erased one. */
async function checkSamples (stream: Stream): Promise<void> {
  const customers = events.valuesOf('customer')
  let found = 0
  for (const values of [[REGULAR], customers[0]!, customers.at(-2)!, [ERASED]]) {
    found += await checkSearch(stream, 'customer', values)
  }
  say(`a majority confirms the ${found} events of some customers`)
}

/** Writes all events while commands run and things fail. Returns the data directories of the nodes. */
async function live (region: Region, client: Client, stream: Stream, server: S3Server): Promise<string[]> {
  const nodes = region.testnet.nodes.map(({ data }) => data)
  await write(stream, 0.25)
  const commands = new Commands(stream, events)
  try {
    await write(stream, 0.5)
    say(`${await archive(client, stream, nodes)} segments are archived. Replacing a node`)
    nodes[2] = join(folder, 'new-node')
    joined = await replaceNode(region, client, nodes[2])
    await write(stream, 0.75)
    say(
      `the new node has the indexes of ${await archive(client, stream, nodes)} archived segments. Stopping the bucket`
    )

    await server.stop()
    const before = commands.counts
    await Promise.all([write(stream, 1), delay(1000 * outage)])
    const { judged, withoutBucket } = commands.counts
    // A small stream fits into the nodes' caches, so perhaps no condition has needed the bucket.
    ok(judged > before.judged, 'no condition was judged during the outage')
    say(`meanwhile, ${judged - before.judged} conditions were judged, and ${withoutBucket} needed the bucket`)
    await server.resume()

    say(`${await archive(client, stream, nodes)} segments are archived. Erasing a customer`)
    const indexes = await indexesWithErased(nodes, stream)
    ok(indexes > 0, 'no index has the customer before the erasure')
    await stream.eraseWhere({ headers: { customer: ERASED } }, { delayMs: 0, asEvents: true })
    // The report also lists the killed node, whose disk an operator would have to wipe.
    deepStrictEqual(leftInCluster(await erasedInCluster(stream, STEP_MS)), [])
    const { all, found } = await versionsWithErased(server)
    deepStrictEqual({ indexes: await indexesWithErased(nodes, stream), versions: found }, { indexes: 0, versions: 0 })
    say(`${indexes} indexes and summaries had the customer. Now none has, and none of the bucket's ${all} versions`)
  } finally {
    await commands.stop()
  }
  const { judged, withoutBucket, interrupted } = commands.counts
  say(`${judged} conditions were judged rightly. ${withoutBucket} needed the bucket, and ${interrupted} timed out`)

  return nodes
}

async function sizeOf (paths: readonly string[]): Promise<number> {
  const sizes = await Promise.all(paths.map(async path => (await stat(path)).size))

  return sizes.reduce((sum, size) => sum + size, 0)
}

const folder = await mkdtemp(join(tmpdir(), 'catenary-trail-'))
const server = await S3Server.start('SeaweedFS')
let joined: ChildProcess | undefined
let region: Region | undefined
try {
  Object.assign(process.env, server.env)
  const body = '<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>'
  const headers = { 'content-md5': createHash('md5').update(body).digest('base64') }
  await server.request('PUT', `/${BUCKET}`)
  await server.request('PUT', `/${BUCKET}?versioning`, { body, headers })

  region = await Region.found(join(folder, 'first'), ARCHIVE)
  const client = await region.connect()
  await client.cluster.archive.enable({ keepLocalMs: 0 })
  const segmentBytes = 64 * KIB * Math.ceil(count * EVENT_BYTES / SEGMENTS / (64 * KIB))
  const batchBytesMax = Math.min(256 * KIB, segmentBytes / 4)
  const stream = await client.createStream('trail', {
    indexedHeaders: ['type', 'customer'],
    segmentBytes,
    batchBytesMax
  })
  const { token: first } = await stream.append({ value: 'the trail begins' })
  const [node] = await live(region, client, stream, server)
  const keptBytes = await sizeOf(await pathsOn([node!], stream, /\.(?:keys|summary)$/))
  say(`a node keeps ${(keptBytes / count).toFixed(1)} bytes of indexes and summaries for each event`)
  await checkAllHeaders(stream)
  await checkSamples(stream)

  const backup = join(folder, 'backup')
  await region.run('backup', backup)
  joined?.kill('SIGKILL')
  await region.end()
  say('the cluster is backed up and killed')
  region = await region.successor(join(folder, 'second'), backup, ARCHIVE)
  await region.run('restore', backup, ...ARCHIVE, '--yes')
  const restored = await (await region.connect()).openStream('trail')
  say('the stream is restored')
  const nodes = region.testnet.nodes.map(({ data }) => data)
  const sealed = (await restored.info({ last: 1 })).segments.at(-1)!.number
  await eventually('the indexes are built again', async () => {
    const indexes = await Promise.all(nodes.map(async node => await pathsOn([node], restored, /\.keys$/)))
    return indexes.every(({ length }) => length >= sealed)
  }, STEP_MS)
  await checkSamples(restored)
  await region.run('stream', 'verify', 'trail', '--has', first)
  say('the restored stream passes an audit from its first record')
} finally {
  joined?.kill('SIGKILL')
  await region?.end()
  await server.close()
  await rm(folder, { recursive: true, force: true })
}
