/**
 * Each way of reading, on each shape of stream. All cells compare what they get with one model, which consists of the
 * acknowledged appends without those that the shape has removed. A new feature adds its row here, or its column in
 * `stream-shapes.ts`.
 */
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect } from 'chai'
import { backup } from '../../src/features/backup/index.js'
import { openArchive } from '../../src/features/backup/offline/index.js'
import { freePorts } from '../../src/node/start/free-ports.js'
import { eventually } from '../cluster/eventually.js'
import { collect } from '../cluster/keyed-records.js'
import { LocalCluster } from '../cluster/local-cluster.js'
import { createShapes, LARGE, restoreFully, SHAPE_NAMES } from '../cluster/stream-shapes.js'
import { readPartition } from '../features/kafka/read-partition.js'
import { patienceMs } from '../patience.js'
import type { Client, Stream, StreamRecord } from '../../src/api/surface.js'
import type { Entry, Model } from '../cluster/stream-shapes.js'

const NODES = 3

function entryOf (block: StreamRecord): Entry {
  const { key, value } = block.parts()

  return { key: Buffer.from(key!).toString(), value: Buffer.from(value ?? []).toString().trimEnd() }
}

function valuesByKey (entries: readonly Entry[]): Record<string, string[]> {
  const values: Record<string, string[]> = {}
  for (const { key, value } of entries) {
    values[key] = [...values[key] ?? [], value]
  }

  return values
}

function expectKeys (model: Model, blocks: readonly StreamRecord[]): void {
  expect(valuesByKey(blocks.map(entryOf))).to.deep.equal(valuesByKey(model.records))
}

/** Compares each partition on its own, which is all that Kafka's clients and offline readers are promised. */
async function expectPartitions (model: Model, read: (partition: number) => Promise<Entry[]>): Promise<void> {
  for (const index of model.stream.partitions.keys()) {
    expect(await read(index), `partition ${index}`).to.deep.equal(
      model.records.filter(({ partition }) => partition === index).map(({ key, value }) => ({ key, value }))
    )
  }
}

async function expectStream (model: Model, stream: Stream): Promise<void> {
  expectKeys(model, await collect(stream.stream({ fresh: true })))
  expect(stream.partitions).to.have.length(model.stream.partitions.length)
  await expectPartitions(
    model,
    async index => (await collect(stream.partitions[index]!.stream({ fresh: true }))).map(entryOf)
  )
}

describe('the matrix of features', () => {
  let folder: string
  let ports: number[]
  let cluster: LocalCluster
  let replacement: LocalCluster | undefined
  let restored: Promise<Client> | undefined
  let operator: Client
  /** has cached nothing while the streams got their shapes */
  let reader: Client
  let models: ReadonlyMap<string, Model>

  async function readByKafka ({ name, partitions }: Stream, partition: number): Promise<Entry[]> {
    const leaderPort = async (): Promise<number | undefined> =>
      ports[cluster.indexOf((await partitions[partition]!.info()).master!.peerId)]

    return (await readPartition(name, partition, leaderPort)).map(({ key, value }) => ({ key, value }))
  }

  /** Restores all streams into a new cluster, and returns a client of that. */
  async function restoreAll (): Promise<Client> {
    replacement = await LocalCluster.restore(join(folder, 'backup'), 1)
    await restoreFully(await replacement.operator(), join(folder, 'backup'))

    return await replacement.operator()
  }

  /** The pipeline comes last, because it locks its source. */
  const WAYS: Record<string, (model: Model, stream: Stream) => Promise<void>> = {
    'a read': expectStream,

    async 'a read that is resumed after every five records' (model, stream) {
      const blocks: StreamRecord[] = []
      let from = await stream.positionOf('start')
      for (let count = -1; count < blocks.length && blocks.length <= model.records.length;) {
        count = blocks.length
        const read = stream.stream({ from, limit: 5, fresh: true })
        blocks.push(...await collect(read))
        from = read.position!
      }
      expectKeys(model, blocks)
    },

    async 'a group' (model, stream) {
      const group = stream.group('matrix', { from: 'start', order: 'key' })
      const blocks: StreamRecord[] = []
      const stop = new AbortController()
      const consuming = group.consume(({ record: block }) => {
        blocks.push(block)
      }, { signal: stop.signal })
      try {
        await Promise.race([
          consuming,
          eventually(
            'the group has handled everything',
            async () => blocks.length >= model.records.length && (await group.info()).lagRecords === 0
          )
        ])
      } finally {
        stop.abort()
        await consuming
        await group.close()
      }
      expectKeys(model, blocks)
    },

    async 'a Kafka consumer' (model) {
      await expectPartitions(model, async partition => await readByKafka(model.stream, partition))
    },

    async 'an offline read of a backup' (model, { name, partitions }) {
      await using archive = await openArchive(join(folder, 'backup'), { acceptErased: name.includes('erased') })
      const read = async (partition: number): Promise<Entry[]> =>
        (await collect((await archive.openStream(partitions[partition]!.id)).stream())).map(entryOf)
      await expectPartitions(model, read)
    },

    async 'a restore into a new cluster' (model, { name }) {
      await expectStream(model, await (await (restored ??= restoreAll())).openStream(name))
    },

    async 'a pipeline' (model, stream) {
      const target = await reader.createStream(`piped-${stream.name}`, { content: 'records', partitions: 2, ...LARGE })
      const piping = stream.pipe(target, { name: 'matrix' })
      const signal = AbortSignal.timeout(patienceMs())
      await Promise.race([piping, collect(target.stream({ follow: true, signal }), model.records.length)])
      await stream.lock()
      await piping
      expectKeys(model, await collect(target.stream({ fresh: true })))
    }
  }

  before(async () => {
    folder = await mkdtemp(join(tmpdir(), 'catenary-matrix-'))
    ports = await freePorts(NODES)
    cluster = await LocalCluster.start(NODES, { hasArchive: true, kafkaPorts: ports })
    operator = await cluster.operator()
    await operator.cluster.archive.enable()
    models = await createShapes({ cluster, operator, folder, largeBytes: 8 * 1024 * 1024 })
    await backup(operator, join(folder, 'backup'))
    reader = await cluster.operator()
  })

  after(async () => {
    await replacement?.stop()
    await cluster.stop()
    await rm(folder, { recursive: true })
  })

  for (const [way, check] of Object.entries(WAYS)) {
    describe(way, () => {
      for (const shape of SHAPE_NAMES) {
        it(`agrees with the model of the ${shape} stream`, async () => {
          await check(models.get(shape)!, await reader.openStream(shape))
        })
      }
    })
  }
})
