import { expect } from 'chai'
import { eventually } from './eventually.js'
import { VirtualCluster } from './virtual-cluster.js'
import type { Client, Delivery, Group } from '../../src/api/surface.js'

type Handler = (delivery: Delivery) => Promise<void>

const WORKERS: Record<string, (group: Group, handle: Handler) => Promise<void>> = {
  consume: async (group, handle) => await group.consume(handle, { onError () {} }),
  consumeBatch: async (group, handle) =>
    await group.consumeBatch(async ([first]) => await handle(first!), { size: 1, onError () {} }),
  async deliveries (group, handle) {
    for await (const delivery of group.deliveries()) {
      await handle(delivery)
      if (!delivery.isSettled) {
        await delivery.ack()
      }
    }
  }
}

describe('closing a group', () => {
  let cluster: VirtualCluster
  let client: Client

  before(async () => {
    cluster = await VirtualCluster.start(1)
    client = await cluster.connect()
  })
  after(async () => {
    await cluster.stop()
  })

  async function groupWith (name: string, jobs: readonly string[]): Promise<Group> {
    const stream = await client.createStream(name)
    await Promise.all(jobs.map(async job => await stream.append(job)))
    const group = stream.group('workers', { from: 'start' })
    await group.create()

    return group
  }

  for (const [name, work] of Object.entries(WORKERS)) {
    it(`ends ${name} after its running handler, whose block is acknowledged`, async () => {
      const group = await groupWith(`${name}-busy`, ['a', 'b', 'c'])
      const events: string[] = []
      const working = work(group, async ({ record: block }) => {
        events.push(`began ${block.text()}`)
        await cluster.sleep(1_000)
        events.push('ended')
      })
      await eventually('a handler', () => events.length > 0)
      await group.close()
      events.push('closed')

      expect(await group.info()).to.include({ floor: 1, leased: 0, members: 0 })
      await working
      expect(events).to.deep.equal(['began a', 'ended', 'closed'])
    })

    it(`takes the block from a handler of ${name} that outlasts drainMs`, async () => {
      const group = await groupWith(`${name}-stuck`, ['a'])
      const began = Promise.withResolvers<AbortSignal>()
      const stuck = Promise.withResolvers<void>()
      const working = work(group, async ({ signal }) => {
        began.resolve(signal)
        await stuck.promise
      })
      const signal = await began.promise
      await group.close({ drainMs: 100 })

      expect(signal.aborted).to.equal(true)
      stuck.resolve()
      await working
      expect(await group.next()).to.include({ deliveries: 2 })
      await group.close()
    })

    it(`ends ${name} while it joins, and while it waits for blocks`, async () => {
      const group = await groupWith(`${name}-idle`, [])
      await Promise.all([work(group, async () => {}), group.close()])
      const working = work(group, async () => {})
      await eventually('a member', async () => (await group.members()).length === 1)
      await Promise.all([working, group.close(), group.close()])

      expect(await group.members()).to.deep.equal([])
    })
  }
})
