/** The former nodes still run, and reach the archive, while a restored cluster takes that archive over. */
import { expect } from 'chai'
import { backup, restore } from '../../src/features/backup/index.js'
import { collect } from '../client/support.js'
import { eventually } from '../cluster/eventually.js'
import { mountStore } from '../cluster/memory-directory.js'
import { VirtualCluster } from '../cluster/virtual-cluster.js'
import type { Stream } from '../../src/api/surface.js'

const BACKUP = '/virtual/former-backup'
const ARCHIVE = '/virtual/former-archive'
const OPTIONS = { hasArchive: true, trimDelayMs: 1_000 }
const VALUES = ['one', 'two', 'three', 'four']

const DELETIONS: Record<string, (stream: Stream) => Promise<unknown>> = {
  trims: async stream => await stream.trim({ before: 'end' }),
  purges: async stream => await stream.remove({ graceMs: 0 })
}

describe('a former cluster that still runs', () => {
  let east: VirtualCluster
  let west: VirtualCluster
  let unmounts: Array<() => void>

  afterEach(async () => {
    unmounts.forEach(unmount => unmount())
    await east.stop()
    await west.stop()
  })

  for (const [name, deleteRecords] of Object.entries(DELETIONS)) {
    it(`deletes no object after the takeover of its archive, if it ${name} a stream`, async () => {
      east = await VirtualCluster.start(1, OPTIONS)
      const client = await east.operator()
      const store = east.world.bucket.newMemory()
      const archive = east.world.bucket.memory
      unmounts = [mountStore(BACKUP, store), mountStore(ARCHIVE, archive)]
      await client.cluster.archive.enable()
      const orders = await client.createStream('orders', { content: 'bytes' })
      for (const value of VALUES) {
        await orders.append(value)
        await client.cluster.archive.flush({ stream: orders.id })
      }
      await backup(client, BACKUP)
      west = await east.successor(store, OPTIONS)
      const restored = await west.operator()

      // The former node has checked its claim, and waits for a listing until the restore has ended.
      let resume: (() => void) | undefined
      await deleteRecords(orders)
      archive.before = async (operation, key) => {
        if (operation === 'list' && key.includes(orders.id) && resume == null) {
          await new Promise<void>(resolve => {
            resume = resolve
          })
        }
      }
      await eventually('the former node lists the objects', () => resume != null)
      const { skipped, damage } = await restore(restored, BACKUP, { archive: ARCHIVE, acceptLoss: true })
      expect([...skipped, ...damage]).to.deep.equal([])
      resume!()
      await east.sleep(30_000)

      const records = await collect((await restored.openStream('orders')).stream({ fresh: true }))
      expect(records.map(record => record.text())).to.deep.equal(VALUES)
    })
  }
})
