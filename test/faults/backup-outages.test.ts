import { cp, mkdtemp, rename, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect } from 'chai'
import { backup, listBackupRuns, restore, verifyBackup } from '../../src/features/backup/index.js'
import { InvalidBackupError, StreamUnavailableError } from '../../src/base/errors.js'
import { OPERATOR_KEY_FILE } from '../../src/transport/keys.js'
import { collect } from '../client/support.js'
import { filesWith } from '../cluster/data-files.js'
import { eventually, failureOf } from '../cluster/eventually.js'
import { LocalCluster } from '../cluster/local-cluster.js'
import { textsInRun } from '../cluster/run-contents.js'

describe('a backup of a cluster in trouble', () => {
  let root: string
  let folder: string
  let cluster: LocalCluster

  beforeEach(async () => {
    root = await mkdtemp(join(tmpdir(), 'catenary-outages-'))
    folder = join(root, 'backup')
  })
  afterEach(async () => {
    await cluster.stop()
    await rm(root, { recursive: true })
  })

  /** Copies the only node's disk, and returns a function that takes the node back to that copy. */
  async function snapshot (): Promise<() => Promise<void>> {
    const client = await cluster.operator()
    await client.cluster.setRecoveryKeys([client.peerId]) // a node registers only in a catalog that has a block
    const catalog = await client.openStream(cluster.file.cluster)
    // otherwise it does so again after the copy, and the catalog loses that block
    await eventually(
      'the node has registered its address',
      async () => (await catalog.poll({ fresh: true })).some(({ data }) => Buffer.from(data).includes('/tcp/'))
    )
    await cluster.stopNode(0)
    await cp(cluster.data(0), join(root, 'older'), { recursive: true })
    await cluster.startNode(0)

    return async () => {
      await cluster.stopNode(0)
      await rm(cluster.data(0), { recursive: true })
      await rename(join(root, 'older'), cluster.data(0))
      await cluster.startNode(0)
    }
  }

  it('fails, and stays valid, if a stream has lost blocks, whatever was appended since', async () => {
    cluster = await LocalCluster.start(1)
    const orders = await (await cluster.operator()).createStream('orders', { content: 'bytes' })
    await orders.append('kept')
    const rollBack = await snapshot()
    await orders.append('lost')
    const silent = await cluster.operator()
    // The catalog would lose the run's announcement too, and the next run would name that loss first.
    silent.cluster.reportBackup = async () => {}
    await backup(silent, folder)
    await rollBack()

    const client = await cluster.operator()
    const differs = 'its record at height 1 is not the one in the backup'
    for (const evidence of ['it ends at height 1, and the backup at 2', differs, differs]) {
      expect(await failureOf(backup(client, folder))).to.be.instanceOf(InvalidBackupError)
        .with.property('message').that.includes(`the cluster has lost records of orders: ${evidence}`)
      await (await client.openStream('orders')).append('new')
    }
    expect(await verifyBackup(folder)).to.deep.include({ run: 1, errors: [] })
  })

  it("doesn't mistake a seal, a lock, a trim or an erasure at a stream's end for a loss", async () => {
    cluster = await LocalCluster.start(1)
    const client = await cluster.operator()
    const [altered, locked, trimmed] = await Promise.all(['altered', 'locked', 'trimmed'].map(async name => {
      const stream = await client.createStream(name, { content: 'bytes' })
      await stream.append('a record')
      await stream.alter({ erasable: false })
      return stream
    }))
    const erased = await client.createStream('erased', { content: 'bytes' })
    const { token } = await erased.append('a secret')
    await backup(client, folder)
    await erased.erase([token], { delayMs: 0 })
    await locked!.lock()
    await trimmed!.trim({ before: (await trimmed!.tail()).end })
    await backup(client, folder)

    const unchanged = await backup(client, folder)
    expect(unchanged).to.include({ run: 3, streams: 4 })
    expect(unchanged.bytes, 'the commands that have recorded the previous run and its erasures').to.be.below(1000)
    await altered!.append('another record')
    await backup(client, folder)
    expect(await verifyBackup(folder)).to.deep.include({ run: 4, errors: [] })
  })

  it('has the blocks around segments that no node has, and keeps its own files of those', async () => {
    cluster = await LocalCluster.start(1)
    const written = await (await cluster.operator()).createStream('orders', { content: 'bytes' })
    await written.append('lost, but backed up')
    await written.alter({ erasable: false })
    await written.append('lost, and backed up in part')
    await backup(await cluster.operator(), folder)
    await written.append('lost for now')
    await written.alter({ erasable: true })
    await written.append('new')
    const [, second, third] = (await written.info()).segments
    const holes = [{ name: 'orders', from: second!.baseHeight, to: third!.baseHeight }]
    await cluster.stopNode(0)
    await Promise.all((await filesWith(join(cluster.data(0), 'streams'), 'lost, ')).map(async path => await rm(path)))
    await cluster.startNode(0)

    const client = await cluster.operator()
    for (const run of [2, 3]) {
      expect(await failureOf(backup(client, folder))).to.be.instanceOf(StreamUnavailableError)
      expect(await verifyBackup(folder)).to.deep.include({ run, holes }).and.have.property('errors').with.length(1)
    }
    expect(await textsInRun(folder, 'orders', 1)).to.deep.equal(['lost, but backed up', 'lost, and backed up in part'])
  })

  it('has a stream whose last blocks are in a lost segment, and the cluster is restored from it', async () => {
    cluster = await LocalCluster.start(1)
    const written = await (await cluster.operator()).createStream('orders', { content: 'bytes' })
    for (const [text, erasable] of [['kept', false], ['a lost record', true]] as const) {
      await written.append(text)
      await written.alter({ erasable })
    }
    await eventually('the next segment is open', async () => (await written.info()).segments.length === 3)
    const [, second, third] = (await written.info()).segments
    const holes = [{ name: 'orders', from: second!.baseHeight, to: third!.baseHeight }]
    await cluster.stopNode(0)
    const files = await filesWith(join(cluster.data(0), 'streams'), 'a lost record')
    await Promise.all(files.map(async path => await rm(path)))
    await cluster.startNode(0)
    for (const run of [1, 2]) {
      expect((await failureOf(backup(await cluster.operator(), folder))).message).to.include(`run ${run} lacks`)
    }

    const keyFile = join(root, OPERATOR_KEY_FILE)
    await cp(join(cluster.dir, OPERATOR_KEY_FILE), keyFile)
    await cluster.stop()
    cluster = await LocalCluster.restore(folder, 1, { keyFile })
    const client = await cluster.operator()
    expect(await restore(client, folder)).to.deep.include({ skipped: [], moment: undefined })
    expect(await verifyBackup(folder)).to.deep.include({ run: 3, holes }).and.have.property('errors').with.length(1)
    const restored = await client.openStream('orders')
    expect((await collect(restored.stream({ until: 1 }))).map(block => block.text())).to.deep.equal(['kept'])
  })

  it('fails if the catalog has lost a stream', async () => {
    cluster = await LocalCluster.start(1)
    const rollBack = await snapshot()
    await (await cluster.operator()).createStream('orders', { content: 'bytes' })
    await backup(await cluster.operator(), folder)
    await rollBack()

    expect(await failureOf(backup(await cluster.operator(), folder))).to.be.instanceOf(InvalidBackupError)
      .with.property('message').that.includes('the cluster has lost records of the catalog')
  })

  it('has all streams but an unavailable one, which it names, keeps in earlier runs, and erases there', async () => {
    cluster = await LocalCluster.start(3)
    const client = await cluster.operator()
    const orders = await client.createStream('orders', { content: 'bytes' })
    const scratch = await client.createStream('scratch', { content: 'bytes', replication: 1 })
    const { token } = await scratch.append('a secret')
    await scratch.append('a note')
    await backup(client, folder)
    expect(await filesWith(folder, 'a secret')).to.have.length(1)
    await scratch.erase([token], { delayMs: 0 })
    const info = JSON.stringify((await scratch.info()).segments)
    const holder = cluster.file.nodes.findIndex(({ peerId }) => info.includes(peerId))
    await cluster.stopNode(holder)
    await orders.append('an order')
    await client.createStream('later', { content: 'bytes', replication: 2 }) // once it exists, the catalog has a master again

    const impatient = await cluster.connect(undefined, {
      keyFile: join(cluster.dir, OPERATOR_KEY_FILE),
      deadlineMs: 8_000
    })
    expect(await failureOf(backup(impatient, folder, { keep: 1 }))).to.be.instanceOf(StreamUnavailableError)
      .with.property('message').that.includes('run 2 has all streams except scratch')
    expect((await listBackupRuns(folder)).map(run => ({ ...run, moment: 0 }))).to.deep.equal([
      { run: 1, moment: 0, streams: 2, groups: 0, missing: [], holes: [] },
      { run: 2, moment: 0, streams: 2, groups: 0, missing: ['scratch'], holes: [] }
    ])
    expect(await filesWith(folder, 'a secret')).to.deep.equal([])

    expect(await textsInRun(folder, 'orders', 2)).to.deep.equal(['an order'])
    expect(await textsInRun(folder, 'scratch', 1)).to.deep.equal(['a note'])
  })
})
