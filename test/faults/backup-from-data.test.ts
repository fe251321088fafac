import { copyFile, cp, mkdtemp, rename, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect } from 'chai'
import { BackupFolder } from '../../src/features/backup/folder/backup-folder.js'
import { backupFromData } from '../../src/features/backup/from-data.js'
import { backup, restore, verifyBackup } from '../../src/features/backup/index.js'
import { openArchive } from '../../src/features/backup/offline/index.js'
import { DirectoryLockedError, InvalidBackupError, WrongDirectoryError } from '../../src/base/errors.js'
import { verifyProof } from '../../src/chain/index.js'
import { OPERATOR_KEY_FILE } from '../../src/transport/keys.js'
import { verifySignature } from '../../src/transport/signatures.js'
import { collect } from '../client/support.js'
import { filesWith } from '../cluster/data-files.js'
import { eventually, failureOf } from '../cluster/eventually.js'
import { LocalCluster } from '../cluster/local-cluster.js'
import { onlyGiven } from '../../src/base/undefined-options.js'
import type { Client } from '../../src/api/surface.js'
import type { ConnectOptions } from '../../src/api/connect.js'

const signal = new AbortController().signal

async function textsOf (client: Client, name: string): Promise<string[]> {
  return (await (await client.openStream(name)).poll({ fresh: true })).map(block => block.text())
}

describe('a backup from the files of stopped nodes', () => {
  let root: string
  let folder: string
  const clusters: LocalCluster[] = []

  beforeEach(async () => {
    root = await mkdtemp(join(tmpdir(), 'catenary-from-data-'))
    folder = join(root, 'backup')
  })
  afterEach(async () => {
    await Promise.all(clusters.splice(0).map(async cluster => await cluster.stop()))
    await rm(root, { recursive: true })
  })

  async function stopAll (cluster: LocalCluster): Promise<void> {
    await Promise.all(cluster.file.nodes.map(async (_, index) => await cluster.stopNode(index)))
  }

  async function restored (old: LocalCluster, options: Partial<ConnectOptions> = {}): Promise<Client> {
    const keyFile = join(root, OPERATOR_KEY_FILE)
    await copyFile(join(old.dir, OPERATOR_KEY_FILE), keyFile)
    const cluster = await LocalCluster.restore(folder, 1, { keyFile })
    clusters.push(cluster)
    const client = await cluster.connect(undefined, { keyFile, ...options })
    await restore(client, folder)

    return client
  }

  it('continues the last run with what one node has, and the cluster is restored from it', async () => {
    const old = await LocalCluster.start(1)
    clusters.push(old)
    const client = await old.operator()
    const names = ['open', 'sealed', 'locked', 'trimmed', 'unchanged']
    const [open, sealed, locked, trimmed] = await Promise.all(names.map(async name => {
      const stream = await client.createStream(name, { content: 'bytes' })
      await stream.append('backed up')
      return stream
    }))
    const { token } = await sealed!.append('a secret')
    await backup(client, folder)
    await open!.append('later')
    await sealed!.erase([token], { delayMs: 0 })
    await sealed!.alter({ erasable: false })
    await sealed!.append('later')
    await locked!.lock()
    await trimmed!.trim({ before: 'end' })
    await (await client.createStream('new', { content: 'bytes' })).append('later')

    expect(await failureOf(backupFromData(folder, [old.data(0)], { signal }))).to.be.instanceOf(DirectoryLockedError)
    expect(await failureOf(backupFromData(folder, [root], { signal }))).to.be.instanceOf(WrongDirectoryError)
    await stopAll(old)
    expect(await backupFromData(folder, [old.data(0)], { signal }))
      .to.deep.include({ run: 2, streams: 6, missing: [], holes: [], isCatalogBehind: false })
    expect(await backupFromData(folder, [old.data(0)], { signal })).to.include({ run: 3, bytes: 0 })
    for (const run of [1, 3]) {
      expect((await verifyBackup(folder, { run })).errors).to.deep.equal([])
    }
    expect(await filesWith(folder, 'a secret')).to.deep.equal([])
    expect((await verifyBackup(folder)).unsigned).to.include.members(['open', 'new']).and.not.include.members([
      'unchanged'
    ])

    const again = await restored(old)
    expect(await Promise.all([...names, 'new'].map(async name => await textsOf(again, name)))).to.deep.equal([
      ['backed up', 'later'],
      ['backed up', 'later'],
      ['backed up'],
      [],
      ['backed up'],
      ['later']
    ])
    // only the block without a receipt rests on the recovery
    const stream = await again.openStream('open')
    await verifyProof(await stream.prove({ height: 0 }), verifySignature)
    expect((await failureOf(verifyProof(await stream.prove({ height: 1 }), verifySignature))).name)
      .to.equal('RecoveryNotAcceptedError')
  })

  it('refuses the former nodes for a backup that a restored cluster has taken over', async () => {
    const old = await LocalCluster.start(1)
    clusters.push(old)
    const client = await old.operator()
    const orders = await client.createStream('orders', { content: 'bytes' })
    await orders.append('backed up')
    await backup(client, folder)
    await orders.append('only on the disk')
    await stopAll(old)
    await restored(old)

    const refusal = await failureOf(backupFromData(folder, [old.data(0)], { signal }))
    expect(refusal).to.be.instanceOf(InvalidBackupError)
    expect(await (await BackupFolder.open(folder)).runs()).to.deep.equal([1, 2])
    expect(await backupFromData(join(root, 'lost'), [old.data(0)], { signal })).to.include({ run: 1, streams: 1 })

    const successor = clusters.at(-1)!
    await stopAll(successor)
    expect(await backupFromData(folder, [successor.data(0)], { signal })).to.include({ run: 3, streams: 1 })
  })

  it('is only read beyond its signed blocks on request, and never ends early without an error', async () => {
    const old = await LocalCluster.start(1)
    clusters.push(old)
    const client = await old.operator()
    const orders = await client.createStream('orders', { content: 'bytes' })
    await orders.append('signed')
    await backup(client, folder)
    await orders.append('unsigned')
    await (await client.createStream('new', { content: 'bytes' })).append('unsigned')
    await stopAll(old)
    await backupFromData(folder, [old.data(0)], { signal })
    const read = async (name: string, acceptUnsigned: boolean, until?: number): Promise<string[]> => {
      const archive = await openArchive(folder, { acceptUnsigned })
      try {
        return (await collect((await archive.openStream(name)).stream(onlyGiven({ until })))).map(block => block.text())
      } finally {
        archive.close()
      }
    }

    for (const name of ['orders', 'new']) {
      expect((await failureOf(read(name, false))).message).to.contain('--accept-unsigned')
    }
    expect(await read('orders', false, 1)).to.deep.equal(['signed'])
    expect(await read('orders', true)).to.deep.equal(['signed', 'unsigned'])
    expect(await read('new', true)).to.deep.equal(['unsigned'])
  })

  it('keeps the segments around one that the nodes have lost, and names its heights', async () => {
    const old = await LocalCluster.start(1)
    clusters.push(old)
    const stream = await (await old.operator()).createStream('orders', { content: 'bytes' })
    for (const [text, erasable] of [['first', false], ['a lost record', true]] as const) {
      await stream.append(text)
      await stream.alter({ erasable })
    }
    const { height } = await stream.append('last')
    const holes = [{ name: 'orders', from: (await stream.info()).segments[1]!.baseHeight, to: height }]
    await stopAll(old)
    await Promise.all(
      (await filesWith(join(old.data(0), 'streams'), 'a lost record')).map(async path => await rm(path))
    )

    expect(await backupFromData(folder, [old.data(0)], { signal })).to.deep.include({ holes })
    expect(await verifyBackup(folder)).to.deep.include({ holes }).and.have.property('errors').with.length(1)
    const again = await (await restored(old)).openStream('orders')
    expect(await verifyBackup(folder)).to.deep.include({ run: 2, holes }).and.have.property('errors').with.length(1)
    expect((await collect(again.stream({ until: 1 }))).map(block => block.text())).to.deep.equal(['first'])
    await again.append('new')
    expect((await collect(again.stream({ from: height, fresh: true }))).map(block => block.text()))
      .to.deep.equal(['last', 'new'])
  })

  it('says that blocks which the running cluster lacks may never have been acknowledged', async () => {
    const old = await LocalCluster.start(1)
    clusters.push(old)
    await (await (await old.operator()).createStream('orders', { content: 'bytes' })).append('kept')
    await stopAll(old)
    await cp(old.data(0), join(root, 'older'), { recursive: true })
    await old.startNode(0)
    await (await (await old.operator()).openStream('orders')).append('dropped')
    await stopAll(old)
    await backupFromData(folder, [old.data(0)], { signal })
    await rm(old.data(0), { recursive: true })
    await rename(join(root, 'older'), old.data(0))
    await old.startNode(0)

    expect((await failureOf(backup(await old.operator(), folder))).message)
      .to.include('The last run is from stopped nodes, so these records may never have been acknowledged.')
  })

  it("leaves out a pipeline's target if the run's catalog lacks the pipeline, whose results no erasure would find", async () => {
    const old = await LocalCluster.start(4)
    clusters.push(old)
    const client = await old.operator()
    const orders = await client.createStream('orders', { content: 'records', replication: 4 })
    const invoices = await client.createStream('invoices', { content: 'records', replication: 4 })
    await orders.append({ key: 'ada', value: 'a book' }, { ack: 'all' })
    await backup(client, folder)
    await orders.lock()
    await orders.pipe(invoices, { name: 'bill' })
    await invoices.append({ value: 'the last one' }, { ack: 'all' })
    // A node has applied the whole catalog once it has made a statement.
    await invoices.erasures.report()
    const { segments: [catalog] } = await (await client.openPartition(old.file.cluster)).info()
    const holders = catalog!.shards.map(({ peerId }) => old.indexOf(peerId))
    const other = [0, 1, 2, 3].find(index => !holders.includes(index))!
    await client.close()
    await stopAll(old)

    const alone = await backupFromData(folder, [old.data(other)], { signal })
    expect(alone.missing.filter(({ reason }) => reason.includes('erasures would miss')).map(({ name }) => name))
      .to.deep.equal(['invoices'])
    const all = await backupFromData(folder, [0, 1, 2, 3].map(index => old.data(index)), { signal })
    expect(all).to.deep.include({ streams: 2, missing: [] })
  })

  it('names the streams that the nodes lack, combines several nodes, and is continued by a running cluster', async () => {
    const old = await LocalCluster.start(3)
    clusters.push(old)
    const client = await old.operator()
    await (await client.createStream('everywhere', { content: 'bytes' })).append('a record', { ack: 'all' })
    const single = await client.createStream('single', { content: 'bytes', replication: 1 })
    await single.append('a record')
    const holder = old.indexOf((await single.info()).segments[0]!.shards[0]!.peerId)
    // a description that is being written would be in the run, and the nodes might drop it when they start again
    await eventually('the nodes have described themselves', async () => {
      return (await client.cluster.nodes()).every(({ version }) => version != null)
    })
    await client.close()
    await stopAll(old)

    const { missing } = await backupFromData(folder, [old.data((holder + 1) % 3)], { signal })
    expect(missing).to.deep.include({ name: 'single', reason: 'these nodes have nothing of it' })
    expect(await backupFromData(folder, [0, 1, 2].map(index => old.data(index)), { signal }))
      .to.deep.include({ run: 2, streams: 2, missing: [], isCatalogBehind: false })

    await Promise.all([0, 1, 2].map(async index => await old.startNode(index)))
    await backup(await old.operator(), folder)
    expect(await verifyBackup(folder)).to.deep.include({ run: 3, streams: 2, errors: [] })
    expect((await (await BackupFolder.open(folder)).manifest()).streams.map(({ unsigned }) => unsigned))
      .to.deep.equal([undefined, undefined])
  })
})
