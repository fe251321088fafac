/** Pipelines and watches that have handled all records, and whose next blocks are seals. */
import { expect } from 'chai'
import { backup } from '../../src/features/backup/index.js'
import { failureOf } from '../cluster/eventually.js'
import { collect } from '../cluster/keyed-records.js'
import { mountStore } from '../cluster/memory-directory.js'
import { restoreFully } from '../cluster/stream-shapes.js'
import { VirtualCluster } from '../cluster/virtual-cluster.js'
import type { Client, Stream, StreamOptions, StreamSettings } from '../../src/api/surface.js'

const BACKUP = '/backup'
const RUN_MS = 5_000

async function textsOf (stream: Stream, options: StreamOptions = {}): Promise<string[]> {
  return (await collect(stream.stream(options))).map(record => record.text())
}

describe('a position before a seal', () => {
  let cluster: VirtualCluster
  let client: Client
  let source: Stream
  let target: Stream

  /** Creates a source with one record, and lets a pipeline copy it. */
  async function start (settings: StreamSettings = {}): Promise<void> {
    cluster = await VirtualCluster.start(1)
    client = await cluster.operator()
    source = await client.createStream('source', { content: 'records', ...settings })
    target = await client.createStream('target', { content: 'records' })
    await source.append({ key: 'a', value: 'old' })
    await pipe()
  }

  async function pipe (): Promise<void> {
    await source.pipe(target, { name: 'copy', signal: cluster.time.clock.timeout(RUN_MS) })
  }

  async function lag (): Promise<number | undefined> {
    return (await target.pipeline('copy').info()).lag
  }

  afterEach(async () => {
    await cluster.stop()
  })

  describe('that has added a partition, and is trimmed,', () => {
    it('lets a pipeline continue in both partitions', async () => {
      await start()
      await source.alter({ partitions: 2 })
      const { height } = await source.append({ value: 'new 0' }, { partition: 0 })
      await source.append({ value: 'new 1' }, { partition: 1 })
      await source.partitions[0]!.trim({ before: height })
      await pipe()

      expect(await textsOf(target)).to.have.members(['old', 'new 0', 'new 1'])
    })

    it('lets a pipeline continue in the new partition while the first one is empty', async () => {
      await start({ retention: { ageMs: 60_000 } })
      await source.alter({ partitions: 2 })
      await cluster.sleep(300_000)
      await source.append({ value: 'new' }, { partition: 1 })
      await pipe()

      expect(await textsOf(target)).to.deep.equal(['old', 'new'])
    })
  })

  describe('gives a stopped pipeline', () => {
    const CHANGES: Record<string, () => Promise<unknown>> = {
      'a trim': async () => await source.trim({ before: 'end' }),
      'new settings': async () => await source.alter({ retention: { ageMs: 3_600_000 } }),
      'a lock': async () => await source.lock(),
      'a compaction': async () => await source.compact()
    }

    for (const [name, change] of Object.entries(CHANGES)) {
      it(`no lag after ${name}`, async () => {
        await start(name === 'a compaction' ? { compact: {} } : {})
        await change()

        expect(await target.pipeline('copy').info()).to.include({ upTo: 1, lag: 0 })
      })
    }

    it('a lag of one for a record after a trim', async () => {
      await start()
      await source.trim({ before: 'end' })
      await source.append({ value: 'new' })

      expect(await lag()).to.equal(1)
    })

    it("a lag for the records of a partition that it hasn't begun, unless it reads a single partition", async () => {
      await start()
      await source.partitions[0]!.pipe(target, { name: 'single', signal: cluster.time.clock.timeout(RUN_MS) })
      await source.alter({ partitions: 2 })
      await source.append({ value: 'new' }, { partition: 1 })
      const whole = await target.pipeline('copy').info()
      const single = await target.pipeline('single').info()

      expect(whole).to.include({ upTo: 1, lag: 1 })
      expect(whole.partitions.map(({ lag, runs }) => [lag, runs])).to.deep.equal([[0, 1], [1, 0]])
      expect(single.partitions.map(({ lag, runs }) => [lag, runs])).to.deep.equal([[0, 1]])
      await pipe()
      expect(await lag()).to.equal(0)
    })

    it('a lag if records were trimmed before it had read them', async () => {
      await start()
      await source.append({ value: 'missed' })
      await source.trim({ before: 'end' })

      expect(await lag(), 'the record, and the two blocks that have sealed its segment').to.equal(3)
    })
  })

  describe('of a restore that has lost nothing', () => {
    beforeEach(async () => {
      await start({ keyIndex: true })
      const store = cluster.world.bucket.newMemory()
      const unmount = mountStore(BACKUP, store)
      try {
        await backup(client, BACKUP)
        cluster = await cluster.replace(store)
        client = await cluster.operator()
        await restoreFully(client, BACKUP)
      } finally {
        unmount()
      }
      source = await client.openStream('source')
      target = await client.openStream('target')
    })

    it("moves on to a pipeline's position from which the source can be read", async () => {
      await pipe()
      const { upTo } = await target.pipeline('copy').info()
      await source.append({ value: 'new' })

      expect(await textsOf(source, { from: upTo })).to.deep.equal(['new'])
      expect(await lag()).to.equal(1)
      await pipe()
      expect(await textsOf(target)).to.deep.equal(['old', 'new'])
    })

    it("moves on to a watch's position that resumes the watch without a reset", async () => {
      const first = source.table().watch({ signal: cluster.time.clock.timeout(RUN_MS) })
      await failureOf(collect(first))
      await source.table().put('b', 'new')
      const types: string[] = []
      for await (const { type } of source.table().watch({ from: first.position! })) {
        types.push(type)
        if (type === 'ready') {
          break
        }
      }

      expect(types).to.deep.equal(['put', 'ready'])
    })
  })
})
