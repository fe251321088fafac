/** A backup has the survivors of a table's compactions in the files of another stream, the companion. */
import { expect } from 'chai'
import { SegmentOwner } from '../../src/actors/shard/segment-owner.js'
import { ArchiveUnavailableError, BusyError } from '../../src/base/errors.js'
import { SealReason } from '../../src/chain/index.js'
import { backup } from '../../src/features/backup/index.js'
import { erasedInCluster } from '../cluster/erasure-reports.js'
import { eventually, failureOf } from '../cluster/eventually.js'
import { mountStore } from '../cluster/memory-directory.js'
import { RunningStandby } from '../cluster/running-standby.js'
import { VirtualCluster } from '../cluster/virtual-cluster.js'
import { patch } from '../simulation/patch.js'
import type { Client, Stream } from '../../src/api/surface.js'
import type { MemoryStore } from '../features/archive/memory-store.js'

const BACKUP = '/virtual/survivors'
const SECRET = 'ada@example.com'
const ADA = { delayMs: 0, reference: 'ada' }
/** A tombstone would keep the report open for a day. */
const IN_TABLE = { ...ADA, tombstone: false }

describe("an erasure with a compaction's survivors in a backup", () => {
  let cluster: VirtualCluster
  let client: Client
  let store: MemoryStore
  let unmount: () => void
  let people: Stream

  beforeEach(async () => {
    cluster = await VirtualCluster.start(1)
    client = await cluster.operator()
    store = cluster.world.bucket.newMemory()
    unmount = mountStore(BACKUP, store)
    people = await client.createStream('people', { content: 'records', compression: 'none', compact: true })
    await people.append({ key: 'ada', value: SECRET })
    await people.compact()
  })
  afterEach(async () => {
    unmount()
    await cluster.stop()
  })

  function keysWithSecret (): string[] {
    return [...store.objects].filter(([, { data }]) => Buffer.from(data).includes(SECRET)).map(([key]) => key)
  }

  /** Returns the state of Ada's erasure, and the number of files that still have her data. */
  async function outcome (): Promise<[string, number]> {
    const { state } = await people.erasures.report({ reference: ADA.reference })

    return [state, keysWithSecret().length]
  }

  async function supersede (): Promise<void> {
    await people.append({ key: 'ada', value: 'moved' })
    await people.compact()
  }

  async function erase (): Promise<void> {
    await people.eraseKey('ada', IN_TABLE)
    await erasedInCluster(people)
  }

  /** Returns the function that allows them again. */
  function refuseTrimsOfCompanion (): () => void {
    return patch(
      SegmentOwner.prototype,
      'seal',
      seal =>
        async function (this: SegmentOwner, ...args: Parameters<SegmentOwner['seal']>) {
          if (this.stream !== people.id && args[0] === SealReason.trimmed) {
            throw new BusyError('the test refuses it')
          }
          return await seal.apply(this, args)
        }
    )
  }

  it("waits until the nodes have trimmed an earlier compaction's survivors, even if the table is locked", async () => {
    const undo = refuseTrimsOfCompanion()
    try {
      await supersede()
      await people.lock()
      await people.eraseKey('ada', IN_TABLE)
      await cluster.sleep(120_000)
      expect(await outcome()).to.deep.equal(['in progress', 0])
    } finally {
      undo()
    }
    await people.erasures.gone()
    await backup(client, BACKUP)

    expect(await outcome()).to.deep.equal(['done', 0])
  })

  it('stays done if the table is removed, and the node restarts', async () => {
    await erase()
    await people.remove()
    await cluster.stopNode(0)
    await cluster.startNode(0)
    await cluster.sleep(30_000)

    expect(await outcome()).to.deep.equal(['done', 0])
  })

  it("isn't done by a run that couldn't read a manifest, and therefore deleted no file", async () => {
    await backup(client, BACKUP)
    await supersede()
    await erase()
    store.before = (operation, key) => {
      if (operation === 'remove' && keysWithSecret().includes(key)) {
        throw new Error('killed')
      }
    }
    expect((await failureOf(backup(client, BACKUP, { keep: 1 }))).message).to.equal('killed')
    let isSaved = false
    store.before = (operation, key) => {
      isSaved ||= operation === 'put' && key === 'catalog.state'
      if (isSaved && operation === 'get' && key.startsWith('runs/')) {
        store.before = () => {}
        throw new ArchiveUnavailableError(store.location, 'the test refuses it')
      }
    }
    await Promise.allSettled([backup(client, BACKUP)])
    expect(await outcome()).to.deep.equal(['in progress', 1])

    await backup(client, BACKUP)
    expect(await outcome()).to.deep.equal(['done', 0])
  })

  it('destroys them if the table is purged before the next run', async () => {
    await backup(client, BACKUP)
    const [ada] = await people.poll()
    await people.erase([ada!.token], ADA)
    await erasedInCluster(people)
    await client.removeStream('people', { graceMs: 0 })
    await eventually('it is purged', async () => (await client.listRemoved()).length === 0)
    await backup(client, BACKUP)

    expect(await outcome()).to.deep.equal(['done', 0])
  })

  it("waits for a run that has copied an earlier compaction's survivors before they were trimmed", async () => {
    const undo = refuseTrimsOfCompanion()
    try {
      await supersede()
      await people.eraseKey('ada', IN_TABLE)
      await cluster.sleep(3_000)
      await backup(client, BACKUP)
    } finally {
      undo()
    }
    await erasedInCluster(people)
    expect(await outcome()).to.deep.equal(['in progress', 1])
    await backup(client, BACKUP)
    expect(await outcome()).to.deep.equal(['in progress', 1])

    await backup(client, BACKUP, { keep: 1 })
    expect(await outcome()).to.deep.equal(['done', 0])
  })

  it('waits for no run with only the survivors that the search has seen, even after a later compaction', async () => {
    await backup(client, BACKUP)
    await erase()
    await backup(client, BACKUP)
    expect(await outcome()).to.deep.equal(['done', 0])

    await supersede()
    await backup(client, BACKUP)
    expect(await outcome()).to.deep.equal(['done', 0])
  })

  it("waits for those of a standby's replaced light runs, if no full run has the table yet", async () => {
    await client.removeStream('people', { graceMs: 0 })
    const standby = new RunningStandby(client, BACKUP, { fullEveryMs: 200_000 })
    try {
      await standby.next()
      people = await client.createStream('people', { content: 'records', compression: 'none', compact: true })
      await people.append({ key: 'ada', value: SECRET })
      await people.compact()
      await cluster.sleep(20_000)
      await supersede()
      await cluster.sleep(20_000)
      await erase()
      await cluster.sleep(20_000)
      const [state, files] = await outcome()
      expect([state, files > 0]).to.deep.equal(['in progress', true])

      await cluster.sleep(220_000)
      expect(await outcome()).to.deep.equal(['done', 0])
    } finally {
      await standby.abort()
    }
  })

  it('keeps waiting if the file of the watched erasures is damaged, and an operator follows the advice', async () => {
    await backup(client, BACKUP)
    await supersede()
    await erase()
    await backup(client, BACKUP)
    await store.put('watched-erasures', new Uint8Array(40))
    expect((await failureOf(backup(client, BACKUP))).message).to.contain('Delete it together with catalog.state')
    await store.remove('watched-erasures')
    await store.remove('catalog.state')
    await backup(client, BACKUP)
    expect(await outcome()).to.deep.equal(['in progress', 1])

    await backup(client, BACKUP, { keep: 1 })
    expect(await outcome()).to.deep.equal(['done', 0])
  })
})
