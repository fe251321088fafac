/** A standby is suspended in one of its requests, and wakes up after the promoted cluster has taken its backup over. */
import { expect } from 'chai'
import { InvalidArgumentError } from '../../src/base/errors.js'
import { fromText, toText } from '../../src/chain/index.js'
import { lockFolder } from '../../src/features/backup/folder/folder-lock.js'
import { restore, verifyBackup } from '../../src/features/backup/index.js'
import { collect } from '../client/support.js'
import { eventually, failureOf } from '../cluster/eventually.js'
import { mountStore } from '../cluster/memory-directory.js'
import { RunningStandby } from '../cluster/running-standby.js'
import { VirtualCluster } from '../cluster/virtual-cluster.js'
import type { MemoryStore, Operation } from '../features/archive/memory-store.js'

const BACKUP = '/virtual/suspended'
/** the same files, as the standby's host reaches them */
const BACKUP_OF_STANDBY = '/virtual/suspended-standby'
const LOCK_PREFIX = 'in-use-'
/** longer than a lock lasts, in ms */
const SUSPENDED_MS = 50_000

type Request = (operation: Operation, key: string) => boolean

const REQUESTS: Record<string, Request> = {
  'writes a manifest': (operation, key) => operation === 'put' && key.startsWith('runs/'),
  'writes records': (operation, key) => operation === 'put' && key.startsWith('streams/'),
  'renews its lock': (operation, key) => operation === 'put' && key.startsWith(LOCK_PREFIX),
  'looks for files to delete': (operation, key) => operation === 'list' && key === 'streams/'
}

describe('a suspended standby', () => {
  let clusters: VirtualCluster[]
  let store: MemoryStore
  let unmounts: Array<() => void>
  let standby: RunningStandby
  let wake: () => void

  /** Starts a standby, and suspends it at a request until its lock has expired. */
  async function suspendAt (isLast: Request): Promise<void> {
    const east = clusters[0]!
    const client = await east.operator()
    const orders = await client.createStream('orders', { content: 'bytes' })
    await orders.append('east')
    const view = Object.assign(east.world.bucket.newMemory(), { objects: store.objects })
    unmounts.push(mountStore(BACKUP_OF_STANDBY, view))
    standby = new RunningStandby(client, BACKUP_OF_STANDBY, { fullEveryMs: 1_000 })
    await standby.next()
    await east.sleep(500)

    let suspension: Promise<void> | undefined
    view.before = async (operation, key) => {
      if (suspension == null && isLast(operation, key)) {
        suspension = new Promise(resolve => {
          wake = resolve
        })
      }
      await suspension
    }
    await orders.append('late')
    await eventually('the standby is suspended', () => suspension != null)
    await east.sleep(SUSPENDED_MS)

    // A lock only expires if its process is on another host.
    const [key, file] = [...store.objects].find(([key]) => key.startsWith(LOCK_PREFIX))!
    const holder = { ...JSON.parse(toText(file.data)) as object, host: 'another host' }
    store.objects.set(key, { ...file, data: fromText(JSON.stringify(holder)) })
  }

  async function promote (): Promise<VirtualCluster> {
    const cluster = await clusters.at(-1)!.successor(store)
    clusters.push(cluster)

    return cluster
  }

  async function expectIntactPromotion (): Promise<void> {
    const west = await promote()
    const client = await west.operator()
    await (await client.createStream('fresh', { content: 'bytes' })).append('west')
    expect((await restore(client, BACKUP)).backup).to.have.property('run')

    wake()
    const failure = await west.time.within('the standby has ended', failureOf(standby.ended))
    expect(failure).to.be.instanceOf(InvalidArgumentError)
    expect(failure.message).to.include('another process has taken over')
    expect((await verifyBackup(BACKUP)).errors).to.deep.equal([])

    const again = await (await promote()).operator()
    expect((await restore(again, BACKUP)).skipped).to.deep.equal([])
    const records = await collect((await again.openStream('fresh')).stream({ fresh: true }))
    expect(records.map(record => record.text())).to.deep.equal(['west'])
  }

  beforeEach(async () => {
    clusters = [await VirtualCluster.start(1)]
    store = clusters[0]!.world.bucket.newMemory()
    unmounts = [mountStore(BACKUP, store)]
    wake = () => {}
  })
  afterEach(async () => {
    wake()
    await standby.abort()
    unmounts.forEach(unmount => unmount())
    for (const cluster of clusters) {
      await cluster.stop()
    }
  })

  for (const [doing, request] of Object.entries(REQUESTS)) {
    it(`leaves the promoted cluster's backup intact if it wakes up while it ${doing}`, async () => {
      await suspendAt(request)
      await expectIntactPromotion()
    })
  }

  it('replaces no run although the first process that took over has written none', async () => {
    await suspendAt(REQUESTS['writes a manifest']!)
    await (await lockFolder(store)).release()
    await expectIntactPromotion()
  })

  it('continues if no other process has taken over', async () => {
    await suspendAt(REQUESTS['looks for files to delete']!)
    wake()
    await standby.next()
  })
})
