import { expect } from 'chai'
import { NO_METER } from '../../src/base/meter.js'
import { toText } from '../../src/chain/index.js'
import { ShardRuntime } from '../../src/node/shard-runtime.js'
import { NodeState } from '../../src/storage/database/node-state.js'
import { Room } from '../../src/storage/room/room.js'
import { peerIdOf } from '../../src/transport/keys.js'
import { fillWithSealed } from '../cluster/sealed-filler.js'
import { VirtualCluster } from '../cluster/virtual-cluster.js'
import { exchange, recordsOf } from '../features/kafka/raw-client.js'
import { DiskOfProcess, valuesOf } from '../simulation/node/disk-of-process.js'
import { gatewayOf, GATEWAYS } from '../simulation/node/sim-gateway.js'
import type { Client, Stream } from '../../src/api/surface.js'
import type { Session } from '../../src/features/kafka/session.js'

const NODES = [0, 1, 2]
const SEGMENT_BYTES = 1024 * 1024
/** the fields that binary searches compare */
const SEARCH_KEYS = ['number', 'baseHeight', 'baseTimestamp']
/** A few binary searches among 1,000 segments compare this many, whereas a scan compares all. */
const COMPARED_MAX = 40

interface FilledCluster {
  readonly cluster: VirtualCluster
  readonly client: Client
  readonly stream: Stream
  readonly gauges: ReadonlyArray<() => unknown>
}

/** The numbers of the sealed segments of which any node has read a search key, or anything else. */
interface Touched {
  readonly compared: Set<number>
  readonly used: Set<number>
}

const ACTIONS: Record<string, (filled: FilledCluster) => Promise<unknown>> = {
  'an append': async ({ cluster, stream }) => {
    // A block of this size is written to the packed file immediately, which asks for the node's room.
    await stream.append('x'.repeat(40_000))
    await cluster.sleep(100)
  },
  'a Fetch': async ({ cluster, stream }) => {
    expect(await fetchAt(cluster, stream, 10)).to.equal('5')
  },
  'a verified read': async ({ stream }) => {
    const [block] = await stream.poll({ limit: 1 })
    expect(toText(block!.data)).to.equal('1')
  },
  'a scrape': async ({ gauges }) => gauges.map(read => read()),
  'a readiness check': async ({ cluster }) => {
    expect(await cluster.world.machines[0]!.life!.core!.whyUnready()).to.deep.equal([])
  },
  'a status': async ({ client }) => await Promise.all([client.status(), client.countCopies()]),
  'an idle minute': async ({ cluster }) => await cluster.sleep(60_000),
  'ten idle minutes': async ({ cluster }) => await cluster.sleep(10 * 60_000),
  'a seal': async ({ cluster, stream }) => {
    await stream.alter({ segmentBytes: 2 * SEGMENT_BYTES })
    await cluster.sleep(60_000)
  }
}

describe('a node with 1,000 sealed segments', () => {
  let withTen: Map<string, Touched>
  let withThousand: Map<string, Touched>

  before(async () => {
    withTen = await touchedByActions(10)
    withThousand = await touchedByActions(1_000)
  })

  for (const action of Object.keys(ACTIONS)) {
    it(`touches as many of them for ${action} as a node with ten`, () => {
      const { used, compared } = withThousand.get(action)!
      expect(used.size).to.equal(withTen.get(action)!.used.size)
      expect(compared.size).to.be.at.most(COMPARED_MAX)
    })
  }
})

/** Runs each action on three nodes that have this many sealed segments of one stream. */
async function touchedByActions (count: number): Promise<Map<string, Touched>> {
  // The scrubber's work is meant to grow with the segments.
  const cluster = await VirtualCluster.start(NODES.length, { kafka: gatewayOf, scrubPeriodMs: 0 })
  try {
    const client = await cluster.operator()
    const stream = await client.createStream('full', {
      content: 'bytes',
      segmentBytes: SEGMENT_BYTES,
      compression: 'zstd',
      erasable: true
    })
    await cluster.sleep(1_000)
    await stopAndFill(cluster, stream, count)
    const { entries, gauges } = await startAndCollect(cluster, stream)
    await stream.append('The client finds the new end of the stream.')
    const [first] = await stream.poll({ limit: 1 })
    await stream.erase([first!.token], { delayMs: 0 })
    await cluster.sleep(3 * 60_000)

    let touched: Touched
    const sealed = [...entries()].filter(([, number]) => number < count)
    expect(sealed).to.have.length(3 * count * NODES.length)
    for (const [entry, number] of sealed) {
      watchFields(entry, field => touched[SEARCH_KEYS.includes(field) ? 'compared' : 'used'].add(number))
    }
    const results = new Map<string, Touched>()
    for (const [name, action] of Object.entries(ACTIONS)) {
      touched = { compared: new Set(), used: new Set() }
      await action({ cluster, client, stream, gauges })
      results.set(name, structuredClone(touched))
    }
    return results
  } finally {
    await cluster.stop()
  }
}

async function stopAndFill (cluster: VirtualCluster, stream: Stream, count: number): Promise<void> {
  await Promise.all(NODES.map(async index => await cluster.stopNode(index)))
  const nodes = await Promise.all(cluster.world.machines.map(async ({ disk, peerId }) => ({
    state: (await NodeState.open(valuesOf(new DiskOfProcess(disk, cluster.time.clock))))!,
    signer: cluster.world.keys.signerOf(peerId)
  })))
  const writeFile = (path: string, bytes: Uint8Array): void => {
    NODES.forEach(index => cluster.writeFile(index, path, bytes))
  }
  await fillWithSealed({ nodes, writeFile }, stream.id, count)
}

/**
 * Starts the nodes. Returns their gauges, and the three objects that each node keeps for a segment: its entry in the
 * list, its shard and its files. Each object comes with the segment's number.
 */
async function startAndCollect (
  cluster: VirtualCluster,
  { id }: Stream
): Promise<{ entries: () => Map<object, number>, gauges: Array<() => unknown> }> {
  const { startShards } = Object.getOwnPropertyDescriptors(ShardRuntime.prototype)
  const { add } = Object.getOwnPropertyDescriptors(Room.prototype)
  const { gauge } = Object.getOwnPropertyDescriptors(NO_METER)
  const runtimes: ShardRuntime[] = []
  const gauges: Array<() => unknown> = []
  const files = new Map<object, number>()
  ShardRuntime.prototype.startShards = async function () {
    runtimes.push(this)
    await startShards.value!.call(this)
  }
  Room.prototype.add = function (held) {
    const [, stream, name] = 'path' in held ? String(held.path).split('/') : []
    if (stream === id) {
      files.set(held, parseInt(name!))
    }
    add.value!.call(this, held)
  }
  NO_METER.gauge = (_name, _help, read) => gauges.push(read)
  try {
    await Promise.all(NODES.map(async index => await cluster.startNode(index)))
  } finally {
    Object.defineProperties(ShardRuntime.prototype, { startShards })
    Object.defineProperties(Room.prototype, { add })
    Object.defineProperties(NO_METER, { gauge })
  }
  const entries = (): Map<object, number> => {
    const all = runtimes.flatMap(({ segments, sealedSegments }) => [...segments.of(id), ...sealedSegments.held.of(id)])
    return new Map([...files, ...all.map(entry => [entry, entry.number] as const)])
  }

  return { entries, gauges }
}

function watchFields (entry: object, onRead: (field: string) => void): void {
  const values: Record<string, unknown> = { ...entry }
  for (const field of Object.keys(values)) {
    Object.defineProperty(entry, field, {
      get: () => {
        onRead(field)
        return values[field]
      },
      set: (value: unknown) => {
        values[field] = value
      }
    })
  }
}

/** Sends a Fetch request to the stream's master, and returns the first value. */
async function fetchAt (cluster: VirtualCluster, { id }: Stream, fetchOffset: number): Promise<string | undefined> {
  const life = cluster.world.lives.find(({ core }) =>
    [...core!.owners].some(({ stream, role }) => stream === id && role === 'master')
  )!
  const { signal } = new AbortController()
  const connection = { afterResponse: () => {} }
  const session = { peer: peerIdOf(cluster.operatorKey), signal, leaving: signal, connection, version: 4 }
  const topics = [{ topic: 'full', partitions: [{ partition: 0, fetchOffset, partitionMaxBytes: 1 }] }]
  const { responses } = await exchange(
    'Fetch',
    4,
    { maxWaitMs: 0, maxBytes: 1, topics },
    async (bytes, api) => await GATEWAYS.get(life)!.handle(bytes, api, session as unknown as Session)
  )

  return recordsOf(responses![0]!.partitions![0]!.records).records[0]?.value
}
