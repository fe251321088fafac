import { mkdtemp, readFile, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect } from 'chai'
import { InvalidArgumentError, InvalidLogError, NotPublishedYetError } from '../../../src/base/errors.js'
import { parseCheckpoint } from '../../../src/features/publish/checkpoint.js'
import { folder, proveInLog, publish } from '../../../src/features/publish/index.js'
import { TileBuilder, TileTree } from '../../../src/features/publish/tiles.js'
import { rejection, setup } from '../../client/support.js'
import { currentFiles, dyingFiles, filesIn } from './published-files.js'
import type { Setup } from '../../client/support.js'
import type { Checkpoint, PublishOptions } from '../../../src/features/publish/index.js'

describe('a published log', () => {
  let all: Setup
  let directory: string

  beforeEach(async () => {
    all = await setup()
    directory = await mkdtemp(join(tmpdir(), 'catenary-log-'))
  })
  afterEach(async () => {
    await all.client.close()
    await rm(directory, { recursive: true })
  })

  const append = async (count: number): Promise<void> => {
    await Promise.all(
      Array.from({ length: count }, async (_, index) => await all.stream.append(Buffer.from(`order ${index}`)))
    )
  }
  const publishTo = async (name: string, options: Partial<PublishOptions> = {}): Promise<Checkpoint | undefined> => {
    let last: Checkpoint | undefined
    await publish(all.stream, {
      to: folder(join(directory, name)),
      origin: 'example.com/orders',
      keyFile: join(directory, 'key'),
      once: true,
      onCheckpoint: checkpoint => {
        last = checkpoint
      },
      ...options
    })
    return last
  }
  const filesOf = async (name: string): Promise<Record<string, string>> => await filesIn(join(directory, name))

  it('contains the hash of every block, across segments, and grows', async () => {
    expect(await publishTo('log')).to.equal(undefined)
    await append(200)
    expect(await publishTo('log')).to.include({ origin: 'example.com/orders', size: 200 })
    all.log.seal(all.cluster.nodes.map(({ shard }) => shard))
    await append(400)
    const last = await publishTo('log')
    expect(last).to.include({ size: 601 })
    expect(await publishTo('log'), 'nothing is new').to.equal(undefined)

    const entries = await readFile(join(directory, 'log/tile/entries/000'))
    const [block] = await all.stream.poll({ limit: 1 })
    expect(entries.subarray(0, 34)).to.deep.equal(Buffer.concat([Buffer.of(0, 32), block!.hash]))

    await publishTo('again')
    const [log, again] = [await filesOf('log'), await filesOf('again')]
    expect(log).to.deep.equal(again)
    expect(Object.keys(log)).to.deep.equal([
      'checkpoint',
      'log.vkey',
      'tile/0/000',
      'tile/0/001',
      'tile/0/002.p/89',
      'tile/1/000.p/2',
      'tile/entries/000',
      'tile/entries/001',
      'tile/entries/002.p/89'
    ])
  })

  it('follows the stream until it is locked', async () => {
    await append(3)
    const sizes: number[] = []
    await publishTo('log', {
      once: false,
      everyMs: 1,
      onCheckpoint: ({ size }) => {
        sizes.push(size)
        if (sizes.length === 1) {
          void append(2)
        } else if (size === 5) {
          all.log.seal()
        }
      }
    })
    expect(sizes.at(-1)).to.equal(6)
  })

  it('is the same after publishers that were killed at any file, while the stream grew', async () => {
    for (let kills = 0; kills < 20; kills++) {
      await append(kills % 4 === 0 ? 150 : 1)
      if (kills === 10) {
        all.log.seal(all.cluster.nodes.map(({ shard }) => shard))
      }
      await publishTo('log', { to: dyingFiles(join(directory, 'log'), kills % 10) }).catch(() => {})
    }
    await publishTo('log')
    await publishTo('whole')
    expect(await currentFiles(join(directory, 'log'))).to.deep.equal(await currentFiles(join(directory, 'whole')))
  })

  it('has all tiles of its checkpoint after power failures at any file, and is continued from there', async () => {
    const files = folder(join(directory, 'log'))
    for (let failures = 0; failures < 20; failures++) {
      await append(failures % 4 === 0 ? 150 : 1)
      await publishTo('log', { to: dyingFiles(join(directory, 'log'), failures % 10, true) }).catch(() => {})
      const checkpoint = await files.read('checkpoint')
      if (checkpoint != null) {
        const { size, root } = parseCheckpoint(checkpoint)
        expect(await new TileTree(async path => await files.read(path), size).root()).to.deep.equal(root)
        expect((await TileBuilder.resume(async path => await files.read(path), size)).size).to.equal(size)
      }
    }
    await publishTo('log')
    await publishTo('whole')
    expect(await currentFiles(join(directory, 'log'))).to.deep.equal(await currentFiles(join(directory, 'whole')))
  })

  it('is not continued with another key, origin or stream, or if it is damaged', async () => {
    await append(20)
    await publishTo('log')
    const before = await filesOf('log')
    expect(await rejection(publishTo('log', { origin: 'example.com/other' }))).to.be.instanceOf(InvalidLogError)
    expect(await rejection(publishTo('log', { keyFile: join(directory, 'other') }))).to.be.instanceOf(InvalidLogError)

    const other = await all.client.createStream('other')
    const to = folder(join(directory, 'log'))
    const options = { to, origin: 'example.com/orders', keyFile: join(directory, 'key'), once: true }
    for (const count of [1, 19, 1]) {
      await Promise.all(Array.from({ length: count }, async () => await other.append(Buffer.from('other'))))
      expect(await rejection(publish(other, options)), `with ${count} more`).to.be.instanceOf(InvalidLogError)
    }
    expect(await filesOf('log')).to.deep.equal(before)

    await append(1)
    const tile = join(directory, 'log/tile/entries/000.p/20')
    const bytes = await readFile(tile)
    bytes[40]! ^= 1
    await writeFile(tile, bytes)
    expect(await rejection(publishTo('log'))).to.be.instanceOf(InvalidLogError)
  })

  it('rejects invalid origins, and streams that can lose acknowledged blocks', async () => {
    for (const origin of ['', 'two words', 'a+b', 'x'.repeat(256)]) {
      expect(await rejection(publishTo('log', { origin })), origin).to.be.instanceOf(InvalidArgumentError)
    }
    const risky = await all.client.createStream('risky', { durability: 'interval' })
    expect(
      await rejection(
        publish(risky, { to: folder(directory), origin: 'example.com/risky', keyFile: join(directory, 'key') })
      )
    ).to.be.instanceOf(InvalidArgumentError)
  })

  it('proves its records, and only those that it contains', async () => {
    await append(10)
    await publishTo('log')
    await append(1)
    const log = join(directory, 'log')
    const [, block] = await all.stream.poll()
    const { data, height, proof } = await proveInLog(all.stream, block!.token, { log })
    expect(Buffer.from(data).toString()).to.equal('order 1')
    expect(height).to.equal(1)
    expect(proof.split('\n').slice(0, 3)).to.deep.equal(['c2sp.org/tlog-proof@v1', proof.split('\n')[1], 'index 1'])
    expect(proof.endsWith(`\n\n${await readFile(join(log, 'checkpoint'), 'utf8')}`)).to.equal(true)

    expect(await rejection(proveInLog(all.stream, 10, { log }))).to.be.instanceOf(NotPublishedYetError).and.to.include({
      height: 10,
      size: 10
    })
    expect(await rejection(proveInLog(all.stream, 1, { log: join(directory, 'none') }))).to.be.instanceOf(
      InvalidLogError
    )
    const other = await all.client.createStream('other')
    await other.append(Buffer.from('order 0'))
    expect(await rejection(proveInLog(other, 0, { log }))).to.be.instanceOf(InvalidLogError)
  })
})
