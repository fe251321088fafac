import { expect } from 'chai'
import { systemClock } from '../../src/base/clock.js'
import { eventually } from '../cluster/eventually.js'
import { restoredCluster } from '../cluster/restored-cluster.js'
import { VirtualCluster } from '../cluster/virtual-cluster.js'
import type { Client, Group, Stream } from '../../src/api/surface.js'

/** the virtual time in which a group that doesn't wait would deliver its record, in ms */
const HEAD_START_MS = 5_000
/** Partition 1 has a record from before the stream got its third partition. */
const OLD = 1
const ADDED = 2

describe('an ordered group whose position skips a fence', () => {
  let cluster: VirtualCluster
  let client: Client
  let orders: Stream
  let handled: string[]
  let members: Array<Promise<unknown>>
  let stop: AbortController

  beforeEach(async () => {
    cluster = await VirtualCluster.start(1, { hasArchive: true })
    client = await cluster.operator()
    orders = await client.createStream('orders', { content: 'records', partitions: 2 })
    handled = []
    members = []
    stop = new AbortController()
    await append(OLD, 'old')
    await orders.alter({ partitions: 3 })
  })
  afterEach(async () => {
    stop.abort()
    await Promise.allSettled(members)
    await cluster.stop()
  })

  async function append (partition: number, value: string): Promise<number> {
    return (await orders.partitions[partition]!.append({ key: 'ada', value })).height
  }

  function groupOn (partition: number): Group {
    return orders.partitions[partition]!.group('work', { from: 'start', order: 'key' })
  }

  function consume (partition: number): void {
    members.push(
      groupOn(partition).consume(({ record: block }) => {
        handled.push(block.text())
      }, { signal: stop.signal })
    )
  }

  /** Backs the cluster up, and restores it on a new node. With `afterBackup`, the catalog is newer than the run. */
  async function replaceCluster (afterBackup?: () => Promise<unknown>): Promise<void> {
    cluster = await restoredCluster(cluster, { hasArchive: true }, afterBackup)
    client = await cluster.operator()
    orders = await client.openStream('orders')
  }

  /** Creates the group at the end of the added partition, beyond its fence. */
  async function createBeyondFence (): Promise<void> {
    await append(ADDED, 'skipped')
    await orders.partitions[ADDED]!.group('work', { from: 'end', order: 'key' }).create()
  }

  /** Gives the member of a partition a head start, and expects the old partition's record to come first anyway. */
  async function expectWaiting (partition: number): Promise<void> {
    consume(partition)
    await systemClock.delay(HEAD_START_MS)
    consume(OLD)
    await eventually('both records are handled', () => handled.length === 2)

    expect(handled).to.deep.equal(['old', 'new'])
  }

  it('waits in an added partition that was empty when it was restored', async () => {
    await replaceCluster()
    await append(ADDED, 'new')

    await expectWaiting(ADDED)
  })

  it('waits if that partition was restored twice', async () => {
    await replaceCluster()
    await replaceCluster()
    await append(ADDED, 'new')

    await expectWaiting(ADDED)
  })

  it('waits if the restore itself raises the number of partitions', async () => {
    await createBeyondFence()
    await replaceCluster(async () => await orders.alter({ partitions: 4 }))
    await append(ADDED, 'new')

    await expectWaiting(ADDED)
  })

  for (const partition of [0, ADDED]) {
    it(`waits if a trim has removed the fence of partition ${partition}`, async () => {
      const height = await append(partition, 'trimmed')
      await orders.partitions[partition]!.trim({ before: height + 1 })
      await append(partition, 'new')

      await expectWaiting(partition)
    })
  }

  it("doesn't wait after a restore if it was created beyond the fence", async () => {
    await createBeyondFence()
    await replaceCluster()
    await append(ADDED, 'new')

    consume(ADDED)
    await eventually('a record is handled', () => handled.length > 0)

    expect(handled).to.deep.equal(['new'])
  })
})
