/** Every shape of stream, with its model: for the matrix of features, and for the frozen files of a release. */
import { join } from 'node:path'
import { expect } from 'chai'
import { LARGE_BLOCK_BYTES_MAX } from '../../src/chain/index.js'
import { parseHeights } from '../../src/client/partitions/position.js'
import { backup, restore } from '../../src/features/backup/index.js'
import { dataFiles } from './data-files.js'
import { eventually } from './eventually.js'
import { onlyGiven } from '../../src/base/undefined-options.js'
import { erasedInCluster } from './erasure-reports.js'
import { withAlias } from './memory-directory.js'
import type { Client, Stream, StreamSettings } from '../../src/api/surface.js'
import type { LocalCluster } from './local-cluster.js'

const KEYS = 12
/** 15 of these fill a segment. */
const VALUE_BYTES = 4_000
const SEGMENT_BYTES = 64 * 1024
export const LARGE = { recordBytesMax: LARGE_BLOCK_BYTES_MAX }

/** Where the shapes are built. */
export interface Site {
  /** its archive is enabled */
  readonly cluster: LocalCluster
  readonly operator: Client
  /** receives the backups for recoveries */
  readonly folder: string
  /** the size of a large record's value */
  readonly largeBytes: number
}

/** A record, without the padding of its value. A tombstone's value is empty. */
export interface Entry {
  readonly key: string
  readonly value: string
}

interface Written extends Entry {
  readonly partition: number
  readonly height: number
  readonly token: string
}

/** A stream, and the records that it must have, in the order in which they were written. */
export class Model {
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

  async writeLarge (key: number, bytes: number): Promise<void> {
    this.records.push(await this.#append(key, `${this.#count++}`, bytes))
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
    await erasedInCluster(this.stream)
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

/** A restore skips the streams for which a busy node answers too late, and a repeat completes it. */
export async function restoreFully (client: Client, location: string, streams?: string[]): Promise<void> {
  await eventually('no stream is skipped', async () => {
    const { skipped } = await restore(client, location, onlyGiven({ streams }))
    // If a partition is skipped, so are the later partitions of its stream.
    const isBusy = skipped.some(({ reason }) => reason.includes("doesn't answer"))
    const isExcused = (reason: string): boolean =>
      isBusy && /doesn't answer|after the partitions before it/.test(reason)
    expect(skipped.filter(({ reason }) => !isExcused(reason))).to.deep.equal([])
    return skipped.length === 0
  })
}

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

async function archive (model: Model, { cluster, operator }: Site): Promise<void> {
  await operator.cluster.archive.configureStream(model.stream.id, { keepLocalMs: 0 })
  await model.write(5)
  for (let node = 0; node < cluster.size; node++) {
    await eventually(
      'only the archive has the first segments',
      async () => await dataFiles(cluster.data(node), model.stream.id, 2).then(({ size }) => size === 0, () => false)
    )
  }
}

/** Loses the stream, and brings it back from a backup that lacks its last records. */
async function recover (model: Model, { cluster, operator, folder }: Site): Promise<void> {
  const { name } = model.stream
  const kept = [...model.records]
  await withAlias(join(folder, name), async location => {
    await backup(operator, location)
    await model.write(1)
    await model.stream.remove({ graceMs: 0 })
    await eventually('it is purged', async () => (await operator.listRemoved()).every(other => other.name !== name))
    await restoreFully(operator, location, [name])
    await operator.cluster.forgetBackup(location) // Erasures would wait for its next run.
  })
  model.stream = await (await cluster.operator()).openStream(name)
  model.records = kept
  await model.write(2)
}

const SHAPES: Record<string, StreamSettings & { readonly build: (model: Model, site: Site) => Promise<void> }> = {
  recovered: {
    async build (model, site) {
      await model.write(2)
      await recover(model, site)
    }
  },
  'grown-recovered': {
    async build (model, site) {
      await grow(model)
      await recover(model, site)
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
    async build (model, site) {
      await model.write(3)
      await model.erase(0, 5, 6, 20, -1)
      await archive(model, site)
    }
  },
  'large-erased-archived': {
    ...LARGE,
    async build (model, site) {
      await model.writeLarge(0, site.largeBytes)
      await model.write(1)
      await model.writeLarge(1, site.largeBytes)
      await model.erase(-1)
      await archive(model, site)
    }
  },
  'large-packed-compacted': {
    ...LARGE,
    compression: 'zstd',
    compact: true,
    async build (model, site) {
      await model.writeLarge(KEYS, site.largeBytes)
      await compact(model)
      await model.writeLarge(KEYS + 1, site.largeBytes)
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

export const SHAPE_NAMES = Object.keys(SHAPES)

/** Creates a stream of each shape, and returns the models by name. */
export async function createShapes (site: Site): Promise<Map<string, Model>> {
  const models = new Map<string, Model>()
  const create = async (name: string): Promise<void> => {
    const { build, ...settings } = SHAPES[name]!
    const model = new Model(
      await site.operator.createStream(name, { content: 'records', segmentBytes: SEGMENT_BYTES, ...settings })
    )
    await build(model, site)
    models.set(name, model)
  }
  // a recovery needs backups of the whole cluster, which are cheap while it is small
  await create('recovered')
  await create('grown-recovered')
  await Promise.all(SHAPE_NAMES.filter(name => !models.has(name)).map(create))

  return models
}
