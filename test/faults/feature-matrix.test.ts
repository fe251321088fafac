/**
 * Each way of reading, on each shape of stream. All cells compare what they get with one model, which consists of the
 * acknowledged appends without those that the shape has removed. A new feature adds its row or its column here.
 */
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect } from 'chai'
import { InvalidArgumentError } from '../../src/base/errors.js'
import { LARGE_BLOCK_BYTES_MAX } from '../../src/chain/index.js'
import { parseHeights } from '../../src/client/partitions/position.js'
import { backup, restore } from '../../src/features/backup/index.js'
import { openArchive } from '../../src/features/backup/offline/index.js'
import { freePorts } from '../../src/node/free-ports.js'
import { dataFiles } from '../cluster/data-files.js'
import { eventually, failureOf } from '../cluster/eventually.js'
import { collect } from '../cluster/keyed-records.js'
import { LocalCluster } from '../cluster/local-cluster.js'
import { readPartition } from '../features/kafka/read-partition.js'
import { patienceMs } from '../patience.js'
import type { Client, Stream, StreamBlock, StreamSettings } from '../../src/api/surface.js'

const NODES = 3
const KEYS = 12
/** 15 of these fill a segment. */
const VALUE_BYTES = 4_000
const SEGMENT_BYTES = 64 * 1024
const LARGE = { blockBytesMax: LARGE_BLOCK_BYTES_MAX }

/** A record, without the padding of its value. A tombstone's value is empty. */
interface Entry {
  readonly key: string
  readonly value: string
}

interface Written extends Entry {
  readonly partition: number
  readonly height: number
  readonly token: string
}

/** A stream, and the records that it must have, in the order in which they were written. */
class Model {
  stream: Stream
  records: Written[] = []
  #count = 0

  constructor (stream: Stream) {
    this.stream = stream
  }

  /** Writes each key `rounds` times, or only the first keys. Each round has frames of its own. */
  async write (rounds: number, keys = KEYS): Promise<void> {
    for (let round = 0; round < rounds; round++) {
      this.records.push(
        ...await Promise.all(Array.from({ length: keys }, async (_, key) => this.#append(key, `${this.#count++}`)))
      )
    }
  }

  /** Writes a value of 8 MiB. */
  async writeLarge (key: number): Promise<void> {
    this.records.push(await this.#append(key, `${this.#count++}`, 8 * 1024 * 1024))
  }

  async delete (key: number): Promise<void> {
    this.records.push(await this.#append(key, ''))
  }

  /** Trims each partition up to its first record that was written after `count` others. */
  async trim (count: number): Promise<void> {
    const later = this.records.slice(count)
    const before = this.stream.partitions
      .map((_, index) => `${index}:${later.find(({ partition }) => partition === index)!.height}`).join()
    const kept = await this.stream.trim({ before })
    const heights = typeof kept === 'number' ? [kept] : parseHeights(kept)!
    const left = this.records.filter(({ partition, height }) => height >= (heights[partition] ?? 0))
    expect(left.length).to.be.within(later.length, this.records.length - 1)
    this.records = left
  }

  async compact (): Promise<void> {
    await this.stream.compact()
    this.records = this.records.filter(record => record === this.records.findLast(({ key }) => key === record.key))
  }

  /** Erases the records with these indexes. */
  async erase (...indexes: number[]): Promise<void> {
    const erased = indexes.map(index => this.records.at(index)!)
    await this.stream.erase(erased.map(({ token }) => token), { delayMs: 0 })
    await this.stream.erasures.gone()
    this.records = this.records.filter(record => !erased.includes(record))
  }

  async #append (number: number, value: string, bytes = VALUE_BYTES): Promise<Written> {
    const key = `key-${number}`
    const { partition, height, token } = await this.stream.append(
      value === '' ? { key } : { key, value: value.padEnd(bytes) }
    )

    return { key, value, partition, height, token }
  }
}

function entryOf (block: StreamBlock): Entry {
  const { key, value } = block.record()

  return { key: Buffer.from(key!).toString(), value: Buffer.from(value ?? []).toString().trimEnd() }
}

function valuesByKey (entries: readonly Entry[]): Record<string, string[]> {
  const values: Record<string, string[]> = {}
  for (const { key, value } of entries) {
    values[key] = [...values[key] ?? [], value]
  }

  return values
}

function expectKeys (model: Model, blocks: readonly StreamBlock[]): void {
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

/** A restore skips the streams for which a busy node answers too late, and a repeat completes it. */
async function restoreFully (client: Client, location: string, streams?: string[]): Promise<void> {
  await eventually('no stream is skipped', async () => {
    const { skipped } = await restore(client, location, { streams })
    expect(skipped.filter(({ reason }) => !reason.includes("doesn't answer"))).to.deep.equal([])
    return skipped.length === 0
  })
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
  const models = new Map<string, Model>()

  async function grow (model: Model): Promise<void> {
    await model.write(3)
    await model.stream.alter({ partitions: model.stream.partitions.length + 1 })
    await model.write(2)
  }

  async function compact (model: Model): Promise<void> {
    await model.write(3)
    await model.delete(KEYS - 1)
    await model.compact()
    await model.write(2, KEYS / 2)
    await model.delete(0)
  }

  async function archive (model: Model): Promise<void> {
    await operator.cluster.archive.configureStream(model.stream.id, { keepLocalMs: 0 })
    await model.write(5)
    for (let node = 0; node < NODES; node++) {
      await eventually(
        'only the archive has the first segments',
        async () => await dataFiles(cluster.data(node), model.stream.id, 2).then(({ size }) => size === 0, () => false)
      )
    }
  }

  /** Loses the stream, and brings it back from a backup that lacks its last records. */
  async function recover (model: Model): Promise<void> {
    const { name } = model.stream
    const location = join(folder, name)
    await backup(operator, location)
    const kept = [...model.records]
    await model.write(1)
    await model.stream.remove({ graceMs: 0 })
    await eventually('it is purged', async () => (await operator.listRemoved()).every(other => other.name !== name))
    await restoreFully(operator, location, [name])
    model.stream = await (await cluster.operator()).openStream(name)
    model.records = kept
    await model.write(2)
  }

  const SHAPES: Record<string, StreamSettings & { readonly build: (model: Model) => Promise<void> }> = {
    recovered: {
      async build (model) {
        await model.write(2)
        await recover(model)
      }
    },
    'grown-recovered': {
      async build (model) {
        await grow(model)
        await recover(model)
      }
    },
    plain: { build: async model => await model.write(3) },
    trimmed: {
      async build (model) {
        await model.write(4)
        await model.trim(3 * KEYS)
      }
    },
    partitioned: { partitions: 3, build: async model => await model.write(4) },
    grown: {
      async build (model) {
        await grow(model)
        await grow(model)
      }
    },
    compacted: { compact: true, build: compact },
    erased: {
      async build (model) {
        await model.write(3)
        await model.erase(0, 5, 6, 20, -1)
      }
    },
    archived: { build: archive },
    packed: { compression: 'zstd', build: async model => await model.write(3) },
    'packed-compacted': { compression: 'zstd', compact: true, build: compact },
    'packed-erased-archived': {
      compression: 'zstd',
      async build (model) {
        await model.write(3)
        await model.erase(0, 5, 6, 20, -1)
        await archive(model)
      }
    },
    'large-erased-archived': {
      ...LARGE,
      async build (model) {
        await model.writeLarge(0)
        await model.write(1)
        await model.writeLarge(1)
        await model.erase(-1)
        await archive(model)
      }
    },
    'large-packed-compacted': {
      ...LARGE,
      compression: 'zstd',
      compact: true,
      async build (model) {
        await model.writeLarge(KEYS)
        await compact(model)
        await model.writeLarge(KEYS + 1)
      }
    },
    'grown-trimmed': {
      async build (model) {
        await grow(model)
        await model.trim(3 * KEYS)
      }
    },
    'partitioned-compacted': { partitions: 2, compact: true, build: compact }
  }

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
      const blocks: StreamBlock[] = []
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
      const blocks: StreamBlock[] = []
      const stop = new AbortController()
      const consuming = group.consume(({ block }) => {
        blocks.push(block)
      }, { signal: stop.signal })
      try {
        await Promise.race([
          consuming,
          eventually(
            'the group has handled everything',
            async () => blocks.length >= model.records.length && (await group.info()).lagBlocks === 0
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

    async 'an offline read of a backup' (model, { name, partitions, settings }) {
      await using archive = await openArchive(join(folder, 'backup'), { acceptErased: name.includes('erased') })
      const read = async (partition: number): Promise<Entry[]> =>
        (await collect((await archive.openStream(partitions[partition]!.id)).stream())).map(entryOf)
      if (settings.compact == null) {
        await expectPartitions(model, read)
      } else {
        // docs/operations/archive.md: the survivors of a compaction can only be read after a restore
        expect(await failureOf(read(0))).to.be.instanceOf(InvalidArgumentError)
          .with.property('message').that.includes('only a cluster can read its survivors')
      }
    },

    async 'a restore into a new cluster' (model, { name }) {
      await expectStream(model, await (await (restored ??= restoreAll())).openStream(name))
    },

    async 'a copy from a backup' (model, { name }) {
      const { skipped } = await restore(operator, join(folder, 'backup'), { streams: [name], prefix: 'copy-' })
      expect(skipped).to.deep.equal([])
      await expectStream(model, await reader.openStream(`copy-${name}`))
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
    const create = async (name: string): Promise<void> => {
      const { build, ...settings } = SHAPES[name]!
      const model = new Model(
        await operator.createStream(name, { content: 'records', segmentBytes: SEGMENT_BYTES, ...settings })
      )
      await build(model)
      models.set(name, model)
    }
    // a recovery needs backups of the whole cluster, which are cheap while it is small
    await create('recovered')
    await create('grown-recovered')
    await Promise.all(Object.keys(SHAPES).filter(name => !models.has(name)).map(create))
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
      for (const shape of Object.keys(SHAPES)) {
        it(`agrees with the model of the ${shape} stream`, async () => {
          await check(models.get(shape)!, await reader.openStream(shape))
        })
      }
    })
  }
})
