/** A run only succeeds if the files that it shares with earlier runs are intact, and the bucket will keep them. */
import { expect } from 'chai'
import { systemClock } from '../../src/base/clock.js'
import { ArchiveUnavailableError, InvalidBackupError } from '../../src/base/errors.js'
import { DirectoryStore } from '../../src/features/archive/store/directory-store.js'
import { checkUnlocked } from '../../src/features/backup/folder/folder-lock.js'
import { backup, verifyBackup } from '../../src/features/backup/index.js'
import { failureOf } from '../cluster/eventually.js'
import { mountStore } from '../cluster/memory-directory.js'
import { RunningStandby } from '../cluster/running-standby.js'
import { VirtualCluster } from '../cluster/virtual-cluster.js'
import { patch } from '../simulation/patch.js'
import type { Client, Stream } from '../../src/api/surface.js'
import type { MemoryStore } from '../features/archive/memory-store.js'

const BACKUP = '/virtual/rotting'

describe('a backup whose files may not last', () => {
  let cluster: VirtualCluster
  let client: Client
  let store: MemoryStore
  let undo: Array<() => void>
  let orders: Stream

  beforeEach(async () => {
    cluster = await VirtualCluster.start(1)
    client = await cluster.operator()
    store = cluster.world.bucket.newMemory()
    undo = [
      mountStore(BACKUP, store),
      patch(DirectoryStore.prototype, 'harmfulRules', () => async () => await store.harmfulRules() as string[])
    ]
    orders = await client.createStream('orders', { content: 'bytes', compression: 'none', segmentBytes: 64 * 1024 })
    for (let count = 0; count < 20; count++) {
      await orders.append('.'.repeat(7_500))
    }
    await backup(client, BACKUP)
  })
  afterEach(async () => {
    undo.forEach(each => each())
    await cluster.stop()
  })

  const keyOf = (ending: string, stream = orders.id): string =>
    [...store.objects.keys()].filter(key => key.includes(stream) && key.endsWith(ending)).sort()[0]!
  const errorsOf = async (run: number): Promise<number> => (await verifyBackup(BACKUP, { run })).errors.length
  const pathOf = (key: string): string => `${BACKUP}/${key}`

  function damage (key: string, how: 'flip' | 'cut' | 'empty' = 'flip'): string {
    const file = store.objects.get(key)!
    const middle = file.data.length >> 1
    const data = { flip: file.data.with(middle, file.data[middle]! ^ 1), cut: file.data.slice(0, middle), empty: [] }
    store.objects.set(key, { ...file, data: Uint8Array.from(data[how]) })

    return key
  }

  it('gets each kind of damaged file again, for all runs', async () => {
    for (const how of ['flip', 'cut', 'empty'] as const) {
      const { cluster: catalog } = await verifyBackup(BACKUP)
      const keys = [keyOf('.segment'), keyOf('.frames'), keyOf('.frames', catalog)].map(key => damage(key, how))
      damage(keyOf('.open'), how)
      expect((await verifyBackup(BACKUP)).errors).to.have.length(2)

      const { run, repaired } = await backup(client, BACKUP)
      expect(repaired).to.have.members(keys.map(pathOf))
      expect([await errorsOf(1), await errorsOf(run)]).to.deep.equal([0, 0])
    }
    expect((await backup(client, BACKUP)).repaired).to.deep.equal([])
  })

  it("gets a file again that the store can't read, but doesn't blame files for an outage", async () => {
    const key = keyOf('.segment')
    store.before = (operation, asked) => {
      store.isDown ||= operation === 'get' && asked === key
    }
    expect(await failureOf(backup(client, BACKUP))).to.be.instanceOf(ArchiveUnavailableError)
    expect(store.objects.has('checked-files')).to.equal(false)

    store.isDown = false
    store.objects.delete([...store.objects.keys()].find(key => key.startsWith('in-use-')) ?? '')
    store.before = (operation, asked) => {
      if (operation === 'get' && asked === key) {
        throw new ArchiveUnavailableError(BACKUP, 'the disk has a bad sector')
      }
    }
    expect((await backup(client, BACKUP)).repaired).to.deep.equal([pathOf(key)])
  })

  it("keeps a damaged file that the cluster can't replace, and fails until a person has done so", async () => {
    const key = keyOf('.segment')
    const intact = store.objects.get(key)!
    damage(key)
    await orders.trim({ before: (await orders.info()).segments[1]!.baseHeight })

    for (const run of [2, 3]) {
      expect(await failureOf(backup(client, BACKUP))).to.be.instanceOf(InvalidBackupError).with.property('message')
        .that.contains(`run ${run} was written, but ${pathOf(key)} is damaged`)
      expect([store.objects.has(key), await errorsOf(run)]).to.deep.equal([true, 0])
    }
    store.objects.set(key, intact)
    await backup(client, BACKUP)
    expect(await errorsOf(1)).to.equal(0)

    damage(key)
    expect((await backup(client, BACKUP, { keep: 1 })).run, 'no kept run needs the file').to.equal(5)
  })

  it("is written under a harmful or unknown rule, but fails, and doesn't count as recent", async () => {
    const times: unknown[] = []
    const report = client.cluster.reportBackup.bind(client.cluster)
    client.cluster.reportBackup = async (reported, signal) => {
      times.push(reported.began)
      await report(reported, signal)
    }
    for (
      const [rules, text] of [[['rule 1 deletes objects'], 'Remove that rule'], [undefined, "can't be read"]] as const
    ) {
      store.rules = rules && [...rules]
      expect((await failureOf(backup(client, BACKUP))).message).to.contain('was written, but').and.contain(text)
      expect((await failureOf(new RunningStandby(client, BACKUP).finish())).message).to.contain(text)
    }

    expect(new Set(times)).to.deep.equal(new Set([undefined]))
  })

  it('is repaired by a standby, also in a stream that no client writes to', async () => {
    const standby = new RunningStandby(client, BACKUP, { fullEveryMs: 10_000 })
    await standby.next(({ written }) => written?.isFull)
    const keys = [damage(keyOf('.segment')), damage(keyOf('.frames'))]
    const { written } = await standby.next(({ written }) => written?.repaired.length)

    expect(written!.repaired).to.have.members(keys.map(pathOf))
    expect(await errorsOf((await standby.finish()).run)).to.equal(0)
  })

  it("is repaired by a standby's last run, on which a switch depends", async () => {
    const standby = new RunningStandby(client, BACKUP)
    await standby.next()
    const damaged = damage(keyOf('.segment'))
    store.objects.delete(keyOf('.frames', (await verifyBackup(BACKUP)).cluster))
    const { run, repaired } = await standby.finish()

    expect([repaired, await errorsOf(run)]).to.deep.equal([[pathOf(damaged)], 0])
  })

  it("isn't restored while another host renews its lock, even if that lock looks old by this host's clock", async () => {
    const data = Buffer.from(JSON.stringify({ host: 'west', pid: 7, isHeld: true }))
    const renew = (): unknown =>
      store.objects.set('in-use-1.json', { data, modifiedMs: systemClock.nowMicros() / 1000 - 120_000 })
    renew()
    const stop = systemClock.every(10_000, renew)
    expect((await failureOf(checkUnlocked(store))).message).to.contain('process 7 on west is writing')

    stop()
    await checkUnlocked(store)
  })
})
