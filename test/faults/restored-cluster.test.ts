import { EventEmitter } from 'node:events'
import { copyFile, cp, mkdtemp, readdir, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect } from 'chai'
import { BackupFolder } from '../../src/features/backup/folder/backup-folder.js'
import { backedUpCatalog } from '../../src/features/backup/sources/backed-up-catalog.js'
import { backupFromData } from '../../src/features/backup/from-data.js'
import { backup, verifyBackup } from '../../src/features/backup/index.js'
import {
  HistoryMismatchError,
  InvalidArgumentError,
  InvalidBackupError,
  InvalidCertificateError
} from '../../src/base/errors.js'
import { systemClock } from '../../src/base/clock.js'
import { JoinSecret } from '../../src/bootstrap/join-secret.js'
import { accessAt } from '../../src/cli/proofs/access-before.js'
import { CatalogActor } from '../../src/cluster/catalog.js'
import { partOf } from '../../src/cluster/state/catalog-state.js'
import { members } from '../../src/cluster/state/members.js'
import { nodeFolder } from '../../src/node/start/cluster-file.js'
import { startTogether } from '../../src/node/start/first-start.js'
import { joinCluster } from '../../src/node/start/join.js'
import { createNode } from '../../src/api/node/create-node.js'
import { restoreCluster } from '../../src/features/backup/node/restore-cluster.js'
import { partLogger } from '../../src/observe/log.js'
import { loadKey, makeKey, OPERATOR_KEY_FILE, peerIdOf, signerOf } from '../../src/transport/keys.js'
import { segmentFilesOf } from '../features/backup/damage.js'
import { eventually, failureOf } from '../cluster/eventually.js'
import { LocalCluster } from '../cluster/local-cluster.js'
import { erasedInCluster } from '../cluster/erasure-reports.js'
import type { Checkpoint } from '../../src/chain/index.js'
import type { CatalogPlace, Client } from '../../src/api/surface.js'
import type { CatalogActorOptions } from '../../src/cluster/catalog.js'

const SIGNAL = new AbortController().signal

describe('a cluster that is restored from a backup', () => {
  let root: string
  let keyFile: string
  /** the backup of the original cluster, which tests only copy */
  let original: string
  let folder: string
  let old: LocalCluster
  /** a key that the original cluster has as a second recovery key, and that isn't an operator there */
  let safeKeyFile: string
  /** a segment of the catalog that began after the backup */
  let lostPlace: CatalogPlace
  const running: Array<{ stop(): Promise<void> }> = []

  const restored = async (count: number, key?: string): Promise<LocalCluster> => {
    const cluster = await LocalCluster.restore(folder, count, { keyFile: key })
    running.push(cluster)
    return cluster
  }
  const stopOld = async (): Promise<void> => {
    await old.stopNode(0)
  }
  const shardsOfCatalog = async (client: Client): Promise<number> =>
    (await (await client.openStream(old.file.cluster)).info()).segments.at(-1)!.shards.length

  before(async () => {
    root = await mkdtemp(join(tmpdir(), 'catenary-restored-'))
    ;[keyFile, safeKeyFile, original] = ['operator.key', 'safe.key', 'original'].map(name => join(root, name)) as [
      string,
      string,
      string
    ]
    old = await LocalCluster.start(1, { closed: true })
    await copyFile(join(old.dir, OPERATOR_KEY_FILE), keyFile)
    const client = await old.operator()
    const catalog = await client.openStream(old.file.cluster)
    const setKeys = async (keys: string[]): Promise<void> => {
      const { number } = await catalog.parts.first.provenDescriptor(SIGNAL)
      await client.cluster.setRecoveryKeys(keys)
      await eventually('the catalog has the keys', async () => (await client.cluster.catalog()).number > number)
    }
    await client.access.grant({ subject: '*', rights: ['read'], streams: 'public/*' })
    await client.cluster.ticket()
    await setKeys([client.peerId, peerIdOf(await makeKey(safeKeyFile))])
    await eventually(
      'the node has registered its address',
      async () => (await catalog.poll({ fresh: true })).some(({ data }) => Buffer.from(data).includes('/tcp/'))
    )
    await backup(client, original)
    await setKeys([client.peerId])
    lostPlace = await client.cluster.catalog()
    await client.close()
  })

  beforeEach(async () => {
    folder = await mkdtemp(join(root, 'backup-'))
    await cp(original, folder, { recursive: true })
  })

  afterEach(async () => {
    for (const each of running.splice(0).reverse()) {
      await each.stop()
    }
  })

  after(async () => {
    await old.stop()
    await rm(root, { recursive: true })
  })

  it("isn't created with another key, or while a former node answers", async () => {
    const dir = join(root, 'refused')
    const refusal = async (file: string): Promise<Error> =>
      await failureOf(restoreCluster(dir, { backup: folder, nodes: 1, recoveryKey: signerOf(await loadKey(file)) }))
    await makeKey(join(root, 'other.key'))

    expect(await refusal(join(root, 'other.key'))).to.be.instanceOf(InvalidArgumentError).with.property('message')
      .that.includes(peerIdOf(await loadKey(safeKeyFile)))
    expect(await refusal(keyFile)).to.be.instanceOf(InvalidArgumentError).with.property('message').that
      .includes(`node-1 (${old.file.nodes[0]!.peerId})`)
    expect(await readdir(root)).not.to.include('refused')
  })

  it('is a drill with a new key: only those who trust the key follow it, and it has a backup of its own', async () => {
    const drill = await restored(1)
    const client = await drill.operator()
    expect(drill.file.trustKeys).to.deep.equal([client.peerId])
    await (await client.createStream('scratch', { content: 'bytes' })).append('a record')
    expect(await client.cluster.recoveryKeys()).to.deep.equal([client.peerId])

    const unaware = await drill.connect(undefined, { keyFile, trustKeys: [], deadlineMs: 1_000 })
    const reading = unaware.openStream(old.file.cluster).then(async catalog => await catalog.poll({ fresh: true }))
    expect((await failureOf(reading)).message).to.include(client.peerId)

    expect(await failureOf(backup(client, folder))).to.be.instanceOf(InvalidArgumentError).with.property('message')
      .that.includes('restored with the new key')
    expect((await verifyBackup(folder)).run).to.equal(1)
    await drill.stopNode(0)
    expect((await failureOf(backupFromData(folder, [drill.data(0)], { ...drill.file, signal: SIGNAL }))).message)
      .to.include('restored with the new key')
    await drill.startNode(0)
    const own = join(root, 'of-the-drill')
    await backup(client, own)
    await backup(client, own)
    expect((await verifyBackup(own, { trustKeys: drill.file.trustKeys })).errors).to.deep.equal([])
    expect((await verifyBackup(own)).errors).to.have.length(1)
  })

  it('keeps its id and permissions, replaces the nodes and tickets, and grows as always', async () => {
    await stopOld()
    const cluster = await restored(3, safeKeyFile)
    const client = await cluster.operator()
    expect(cluster.file.cluster).to.equal(old.file.cluster)
    await eventually('the catalog has three shards', async () => await shardsOfCatalog(client) === 3)
    await (await client.createStream('orders', { content: 'bytes' })).append('a record')
    const subjects = [peerIdOf(await loadKey(keyFile)), client.peerId, '*']
    expect((await client.access.list()).map(({ subject }) => subject)).to.include.members(subjects)
    expect((await accessAt(client, 'end', {}, SIGNAL)).map(({ subject }) => subject)).to.include.members(subjects)
    expect(await client.cluster.tickets()).to.deep.equal([])

    const data = join(cluster.dir, 'joined')
    const file = await joinCluster(data, await client.cluster.ticket())
    const joined = await createNode({ cluster: file, data })
    running.push(joined)
    await cluster.stopNode(0)
    const viaJoined = await cluster.connect([], { peers: joined.addresses, keyFile: safeKeyFile })
    await (await viaJoined.createStream('later', { content: 'bytes', replication: 1 })).append('a record')
    expect((await viaJoined.cluster.nodes()).map(({ peerId }) => peerId))
      .to.have.members([...cluster.file.nodes.map(({ peerId }) => peerId), joined.peerId])
  })

  it('names the former nodes in erasure reports until they are forgotten', async () => {
    await stopOld()
    const client = await (await restored(1, keyFile)).operator()
    const people = await client.createStream('people', { content: 'bytes' })
    await people.erase([(await people.append('a record')).token], { delayMs: 0 })
    const former = old.file.nodes[0]!.peerId

    expect(JSON.stringify(await erasedInCluster(people)), 'the stream may have lost records').to.include(former)
    await client.cluster.forget(former)
    expect(JSON.stringify(await erasedInCluster(people))).not.to.include(former)
  })

  it('tells a client that knows a lost segment of the catalog which recovery has cut it off', async () => {
    await stopOld()
    const cluster = await restored(1, keyFile)
    const [recovery] = await (await (await cluster.operator()).openStream(old.file.cluster)).recoveries()
    const remembering = await cluster.connect(undefined, { keyFile, catalog: lostPlace, deadlineMs: 3_000 })

    expect(await failureOf(remembering.cluster.catalog())).to.be.instanceOf(HistoryMismatchError)
      .with.property('recovery', recovery!.id)
  })

  it("owns the backup's directory once it has continued it, and can be restored from there again", async () => {
    await stopOld()
    const [first, second] = [await restored(1, keyFile), await restored(1, keyFile)]
    expect(await backup(await first.operator(), folder)).to.include({ run: 2 })

    await old.startNode(0)
    for (const other of [second, old]) {
      expect(await failureOf(backup(await other.operator(), folder))).to.be.instanceOf(InvalidBackupError)
        .with.property('message').that.includes('another cluster was restored from this backup')
    }
    expect(await backup(await first.operator(), folder)).to.include({ run: 3 })
    for (const run of [1, 3]) {
      expect((await verifyBackup(folder, { run })).errors).to.deep.equal([])
    }
    const state = await backedUpCatalog(await BackupFolder.open(folder), SIGNAL)
    expect([...partOf(state, members).members.keys()]).to.deep.equal([first.file.nodes[0]!.peerId])

    await first.stopNode(0)
    const client = await (await restored(1, keyFile)).operator()
    expect(await (await client.openStream(old.file.cluster)).recoveries()).to.have.length(2)
    expect(await backup(client, folder, { keep: 1 })).to.include({ run: 4 })
    expect((await verifyBackup(folder)).errors).to.deep.equal([])
  })

  it("accepts the catalog's recovery only on nodes whose cluster file has a later checkpoint", async () => {
    const cluster = await restored(1)
    const catalog = await (await cluster.operator()).openStream(old.file.cluster)
    const { number } = cluster.file.checkpoint!
    const [seal] = await catalog.parts.first.seals(number - 1, number, SIGNAL)
    const check = (checkpoint: Checkpoint | undefined) => (): void => {
      const options = {
        clusterFile: { ...cluster.file, checkpoint },
        clock: systemClock,
        logger: partLogger,
        events: new EventEmitter()
      }
      new CatalogActor(options as unknown as CatalogActorOptions).checkSeal(seal!.certificate, number - 1)
    }

    expect(check(cluster.file.checkpoint)).not.to.throw()
    expect(check({ number: number - 1, segment: seal!.certificate.segment })).to.throw(InvalidCertificateError)
    expect(check(undefined)).to.throw(InvalidCertificateError)
  })

  it('leaves no files if its catalog is damaged', async () => {
    const [file] = await segmentFilesOf(folder, old.file.cluster)
    await writeFile(file!, 'damaged')

    expect(await failureOf(restoreCluster(join(root, 'damaged'), { backup: folder, nodes: 1, recoveryKey: 'new' })))
      .to.be.instanceOf(InvalidBackupError).with.property('message').that.includes(file)
    expect(await readdir(root)).not.to.include('damaged')
  })

  it('admits the founders of its first life with a new join secret', async () => {
    const dir = join(root, 'with-secret')
    const joinSecret = join(root, 'secret')
    await writeFile(joinSecret, 's'.repeat(32))
    const { key: joinKey } = await JoinSecret.read(joinSecret)
    const { cluster } = await restoreCluster(dir, { backup: folder, nodes: 1, recoveryKey: 'new', joinKey })
    const first = await createNode({ cluster, data: nodeFolder(dir, 0), firstPeers: { joinSecret } })
    running.push(first)

    const data = join(dir, 'second')
    const file = await startTogether(data, {
      name: 'second',
      founders: ['second', 'third'],
      operators: [peerIdOf(await loadKey(keyFile))],
      joinSecret,
      sources: first.addresses
    })
    expect(file).to.deep.include({ joinKey, trustKeys: cluster.trustKeys, checkpoint: cluster.checkpoint })
    const second = await createNode({ cluster: file, data })
    running.push(second)
    const client = second.client()
    await eventually('it follows the catalog', async () => (await client.cluster.nodes()).length === 2)
    await client.close()
  })
})
