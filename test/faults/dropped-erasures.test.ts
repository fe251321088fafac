/** A full catalog drops the erasures of purged streams, which can then no longer be restored. */
import { expect } from 'chai'
import { erasures, RUNS_BYTES_MAX } from '../../src/cluster/state/erasures.js'
import { backup, restore } from '../../src/features/backup/index.js'
import { eventually } from '../cluster/eventually.js'
import { mountStore } from '../cluster/memory-directory.js'
import { VirtualCluster } from '../cluster/virtual-cluster.js'

const BACKUP = '/virtual/dropped'
/** the room for two requests, each with one low height */
const FREE_BYTES = 4

describe('a purged stream whose erasures the catalog has dropped', () => {
  const original = { ...erasures }
  let cluster: VirtualCluster
  let unmount: () => void

  beforeEach(async () => {
    // Every state of the catalog begins almost full, because it takes over a million ranges to fill it.
    const start: typeof erasures.start = (...given) => ({
      ...original.start(...given),
      runsBytes: RUNS_BYTES_MAX - FREE_BYTES
    })
    Object.assign(erasures, { start })
    cluster = await VirtualCluster.start(1, { closed: true })
    unmount = mountStore(BACKUP, cluster.world.bucket.newMemory())
  })
  afterEach(async () => {
    Object.assign(erasures, original)
    unmount()
    await cluster.stop()
  })

  it('is not restored, because its erased records would return', async () => {
    const client = await cluster.operator()
    const people = await client.createStream('people', { content: 'bytes' })
    const others = await client.createStream('others', { content: 'bytes' })
    for (const text of ['erased', 'pending', 'kept']) {
      await people.append(text)
    }
    await others.append('other')
    await backup(client, BACKUP)
    await people.erase([0], { delayMs: 0 })
    await people.erase([1])
    await people.remove({ graceMs: 0 })
    await eventually('it is purged', async () => (await client.listRemoved()).length === 0)
    await others.erase([0])

    const { skipped } = await restore(client, BACKUP, { streams: ['people'] })
    expect(skipped[0]!.reason).to.include('no longer has the erasures of people')
    expect((await client.listStreams()).map(({ name }) => name)).not.to.include('people')
  })
})
