/**
 * A cluster whose old segments exist only in its archive is backed up, lost and restored. The tests build on each
 * other.
 */
import { copyFile, cp, mkdtemp, readdir, rename, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { basename, join } from 'node:path'
import { expect } from 'chai'
import { createMarker } from '../../src/features/archive/store/layout.js'
import { openStore } from '../../src/features/archive/store/open-store.js'
import { backup, listBackupRuns, restore, verifyBackup } from '../../src/features/backup/index.js'
import { CommitPause } from '../../src/features/transactions/node/commit-pause.js'
import { systemClock } from '../../src/base/clock.js'
import { InvalidArgumentError, InvalidBackupError, StreamUnavailableError } from '../../src/base/errors.js'
import { verifyProof } from '../../src/chain/index.js'
import { OPERATOR_KEY_FILE } from '../../src/transport/keys.js'
import { verifySignature } from '../../src/transport/signatures.js'
import { flipBit, segmentFilesOf } from '../features/backup/damage.js'
import { collect } from '../client/support.js'
import { Bank } from '../cluster/bank.js'
import { filesWith } from '../cluster/data-files.js'
import { eventually, failureOf } from '../cluster/eventually.js'
import { LocalCluster } from '../cluster/local-cluster.js'
import { runCommand } from '../cluster/run-command.js'
import type { RestorePlan } from '../../src/features/backup/index.js'
import type { Client, Stream } from '../../src/api/surface.js'

const SEGMENT_BYTES = 64 * 1024
const BLOCK_BYTES = 4_000
const NAMES = ['locked', 'orders', 'trimmed'] as const
type Name = typeof NAMES[number]
type Blocks = Array<{ readonly text: string, readonly height: number, readonly token: string }>

describe('a cluster with an archive', () => {
  let home: string
  let folder: string
  let archive: string
  let keyFile: string
  let cluster: LocalCluster
  let client: Client
  /** the blocks of each stream at its backup, and those that remain after the later erasure */
  let backedUp: Blocks[]
  let kept: Blocks[]
  let locked: Stream
  let erased: Blocks[number]
  const written = new Map<string, number>()

  const open = async (name: Name): Promise<Stream> => await client.openStream(name)
  const blocksOf = async (name: Name): Promise<Blocks> =>
    (await collect((await open(name)).stream({ fresh: true })))
      .map(block => ({ text: block.text().trimEnd(), height: block.height, token: block.token }))
  const objectsOf = async (name: Name): Promise<string[]> => await segmentFilesOf(archive, (await open(name)).id)
  /** Seals a segment after every second block of a stream, by a change of its settings. */
  const write = async (name: string, count: number): Promise<void> => {
    const stream = await client.openStream(name)
    for (let left = count; left > 0; left--) {
      const number = (written.get(name) ?? 0) + 1
      written.set(name, number)
      await stream.append(`record ${number} of ${name}.`.padEnd(BLOCK_BYTES))
      if (number % 2 === 0) {
        await stream.alter({ segmentBytes: SEGMENT_BYTES + number * 2048 })
      }
    }
  }
  const archived = async (): Promise<void> => {
    await eventually('all but the newest sealed segments are only in the archive', async () => {
      const { streams } = await client.cluster.archive.status({ inspect: false })
      const objects = await Promise.all(NAMES.map(objectsOf))
      return streams.every(({ sealedBelow, archivedBelow, localCopies }, index) =>
        archivedBelow === sealedBelow - 1 && localCopies === 0 &&
        Number.parseInt(basename(objects[index]!.at(-1) ?? ''), 10) === archivedBelow
      )
    })
  }

  before(async () => {
    home = await mkdtemp(join(tmpdir(), 'catenary-restoring-'))
    ;[folder, archive, keyFile] = [join(home, 'backup'), join(home, 'archive'), join(home, OPERATOR_KEY_FILE)]
    cluster = await LocalCluster.start(1, { closed: true, trimDelayMs: 0, archive })
    await copyFile(join(cluster.dir, OPERATOR_KEY_FILE), keyFile)
    client = await cluster.operator()
    for (const name of NAMES) {
      await client.createStream(name, { content: 'bytes', segmentBytes: SEGMENT_BYTES, erasable: true })
      await write(name, 9)
    }
    const trimmed = await open('trimmed')
    await trimmed.trim({ before: (await trimmed.info()).segments[2]!.baseHeight })
    await client.cluster.archive.enable({ keepLocalMs: 0 })
    await archived()
  })
  after(async () => {
    await cluster.stop()
    await rm(home, { recursive: true })
  })

  it('is backed up completely, and only once', async () => {
    backedUp = await Promise.all(NAMES.map(blocksOf))
    expect(backedUp.map(({ length }) => length)).to.deep.equal([9, 9, 5])

    await backup(client, folder)
    expect((await backup(client, folder)).bytes).to.be.lessThan(BLOCK_BYTES)
    expect(await verifyBackup(folder)).to.deep.include({ holes: [], errors: [] })
  })

  it('has holes in a backup of its stopped node, which names the archive', async () => {
    await write('orders', 6)
    await write('locked', 4)
    locked = await open('locked')
    await locked.lock()
    const orders = await open('orders')
    erased = backedUp[1]![2]!
    await orders.erase([erased.token], { delayMs: 0 })
    await archived()
    await eventually('it is erased', async () => (await filesWith(archive, erased.text)).length === 0)
    kept = backedUp.map(blocks => blocks.filter(block => block !== erased))
    await cluster.stopNode(0)

    const { code, stderr } = await runCommand(cluster, [
      'backup',
      join(home, 'salvaged'),
      '--from-data',
      cluster.data(0)
    ])
    expect(code, stderr).to.equal(0)
    expect(stderr).to.contain('orders lacks the heights 0 to').and.contain('orders has segments in the archive')
    const { errors, holes } = await verifyBackup(join(home, 'salvaged'))
    expect(errors).to.have.length(holes.length)
  })

  it('has a hole in a new backup while an object is missing, which an object of the old backup fills', async () => {
    const { id } = locked
    await rm((await segmentFilesOf(archive, id))[1]!)
    await cluster.startNode(0)
    const { segments } = await locked.info()

    expect(await failureOf(backup(client, join(home, 'new')))).to.be.instanceOf(StreamUnavailableError)
      .with.property('message').that.includes('from another backup into the archive')
    expect((await verifyBackup(join(home, 'new'))).holes)
      .to.deep.equal([{ name: 'locked', from: segments[1]!.baseHeight, to: segments[2]!.baseHeight }])
    const copy = (await segmentFilesOf(folder, id))[1]!
    await copyFile(copy, join(archive, 'streams', id, basename(copy)))
    await eventually('the hole is filled', async () => await backup(client, join(home, 'new')).catch(() => false))
  })

  it('keeps its archive from a drill, which is told what to do', async () => {
    await cluster.stop()
    cluster = await LocalCluster.restore(folder, 1, { archive })
    client = await cluster.operator()
    const claims = await readdir(join(archive, 'claims'))
    const args = ['restore', folder, '--archive', archive, '--accept-erased', '--yes']

    const { code, stderr } = await runCommand(cluster, args)
    expect(code, stderr).to.equal(1)
    expect(stderr).to.contain('suggests a drill').and.contain('--take-over')
    expect(await readdir(join(archive, 'claims'))).to.deep.equal(claims)
  })

  it('is restored from its backup alone, also a segment whose predecessor no one had', async () => {
    expect(await restore(client, folder)).to.deep.include({ skipped: [], damage: [] })
    expect(await Promise.all(NAMES.map(blocksOf))).to.deep.equal(backedUp)
    await backup(client, join(home, 'drill'))
  })

  it('is not restored with erased data, or with another archive than that of its nodes', async () => {
    await cluster.stop()
    await cp(folder, join(home, 'old'), { recursive: true })
    await cp(archive, join(home, 'archive-copy'), { recursive: true })
    cluster = await LocalCluster.restore(folder, 3, { keyFile, archive })
    client = await cluster.operator()
    await createMarker(openStore(join(home, 'empty')), { format: 'archive', cluster: cluster.file.cluster })
    const claims = await readdir(join(archive, 'claims'))
    const refusalOf = async (location: string): Promise<string> => {
      const err = await failureOf(restore(client, folder, { archive: location, acceptLoss: true }))
      expect(err).to.be.instanceOf(InvalidArgumentError)
      return err.message
    }

    expect(await refusalOf(archive)).to.contain(`orders at the heights ${erased.height}. `).and.contain(
      '--accept-erased'
    )
    expect(await refusalOf(folder)).to.contain('contains a backup, not an archive')
    expect(await readdir(join(archive, 'claims'))).to.deep.equal(claims)
    expect(await refusalOf(join(home, 'empty'))).to.contain(`The nodes use the archive ${archive}`)
    expect((await client.cluster.archive.status({ inspect: false })).enabled).to.equal(false)
  })

  it('is restored as of its backup, and its segments stay in the archive', async () => {
    const objects = (await filesWith(archive, 'record')).sort()
    let plan: RestorePlan | undefined
    const options = { archive, acceptErased: true, acceptLoss: true }
    let sentBytes = 0
    const stop = new AbortController()
    await failureOf(restore(client, folder, {
      ...options,
      signal: stop.signal,
      onPlan: planned => {
        plan = planned
      },
      onProgress: ({ streams, bytes }) => {
        sentBytes = bytes
        if (streams > 0) {
          stop.abort(new Error('killed'))
        }
      }
    }))
    const report = await restore(client, folder, {
      ...options,
      onProgress: ({ bytes }) => {
        sentBytes = Math.max(sentBytes, bytes)
      }
    })

    expect(plan!.streams.map(({ name, archived, erased }) => [name, archived, erased.length]))
      .to.deep.equal([['locked', 4, 0], ['orders', 4, 1], ['trimmed', 3, 0]])
    expect(plan!.leftOut.map(({ name, records }) => [name, records])).to.deep.equal([['locked', 4], ['orders', 5]])
    expect(report).to.deep.include({ skipped: [], damage: [] })
    expect(report.streams.flatMap(({ missing }) => missing)).to.deep.equal([])
    expect(await Promise.all(NAMES.map(blocksOf))).to.deep.equal(kept)
    const orders = await open('orders')
    await verifyProof(await orders.prove(kept[1]!.at(-1)!.token), verifySignature, { stream: orders.id })
    expect((await (await open('locked')).info()).locked).to.equal(false)
    expect(sentBytes, 'no older segment is sent to a node').to.equal(0)
    await backup(client, folder)
    expect(await filesWith(folder, erased.text), 'the backup has followed the erasure').to.deep.equal([])

    expect(await filesWith(archive, 'record')).to.include.members(objects)
    const { code, stderr } = await runCommand(cluster, ['restore', folder, '--archive', archive, '--yes'])
    expect(code, stderr).to.equal(0)
  })

  it('is not reported as intact while the archive lacks one of its segments', async () => {
    const args = ['restore', folder, '--archive', archive, '--yes']
    const object = (await objectsOf('orders'))[0]!
    await rename(object, join(home, 'object'))

    const { code, stdout, stderr } = await runCommand(cluster, args)
    expect(code, stderr).to.equal(1)
    expect(stderr).to.contain('The archive lacks 1 segment of orders, beginning with number 0')
    expect(stdout + stderr).not.to.contain('nothing to do')

    await rename(join(home, 'object'), object)
    expect((await runCommand(cluster, args)).code).to.equal(0)
  })

  it('is not reported as intact while an object is damaged, unless the check is skipped', async () => {
    const args = ['restore', folder, '--archive', archive, '--yes']
    const object = (await objectsOf('orders'))[0]!
    await copyFile(object, join(home, 'object'))
    await flipBit(object)

    const checked = await runCommand(cluster, args)
    expect(checked.code, checked.stderr).to.equal(1)
    expect(checked.stderr).to.contain('The archive has 1 damaged segment of orders, beginning with number 0')
    const { code, stdout, stderr } = await runCommand(cluster, [...args, '--no-check-archive'])
    expect(code, stderr).to.equal(0)
    expect(stdout + stderr).to.contain("not checked: whether the archive's objects are intact")

    await rename(join(home, 'object'), object)
    expect((await runCommand(cluster, args)).code).to.equal(0)
  })

  it('takes the segments from the backup that the archive lacks, although later objects are damaged', async () => {
    const [{ id: orders }, { id: trimmed }] = [await open('orders'), await open('trimmed')]
    await cluster.stop()
    await rm(archive, { recursive: true })
    await rename(join(home, 'archive-copy'), archive)
    await rm((await segmentFilesOf(archive, trimmed))[0]!)
    await rm((await segmentFilesOf(archive, orders))[5]!)
    await flipBit((await segmentFilesOf(archive, orders)).at(-1)!)
    // a drill with its own copy of the archive
    cluster = await LocalCluster.restore(join(home, 'old'), 1, { archive })
    client = await cluster.operator()

    const report = await restore(client, join(home, 'old'), {
      archive,
      takeOver: true,
      acceptErased: true,
      acceptLoss: true
    })
    expect(report).to.deep.include({ skipped: [], damage: [] })
    expect(await blocksOf('trimmed')).to.deep.equal(kept[2])
    expect(await blocksOf('orders')).to.deep.equal(kept[1])
  })
})

describe('a cluster with transactions, which changes after its backup', () => {
  let home: string
  let cluster: LocalCluster
  let client: Client
  let plan: string
  let restored: Awaited<ReturnType<Bank['audit']>>
  const keys = Array.from({ length: 30 }, (_, number) => `key ${number}`)
  const textsOf = async (name: string): Promise<string[]> =>
    (await collect((await client.openStream(name)).stream({ fresh: true }))).map(block => block.text())

  before(async () => {
    home = await mkdtemp(join(tmpdir(), 'catenary-restoring-'))
    const [folder, archive, keyFile] = [join(home, 'backup'), join(home, 'archive'), join(home, OPERATOR_KEY_FILE)]
    cluster = await LocalCluster.start(1, { archive })
    await copyFile(join(cluster.dir, OPERATOR_KEY_FILE), keyFile)
    client = await cluster.operator()
    await client.cluster.archive.enable()
    const bank = await Bank.create(client)
    const grown = await client.createStream('grown', { content: 'records', partitions: 2 })
    const [input, mixed] = [
      await client.createStream('input', { content: 'bytes' }),
      await client.createStream('mixed', { content: 'bytes', erasable: true })
    ]
    const { token } = await mixed.append('erased later')
    const brisk = await client.createStream('brisk', { content: 'bytes' })
    await client.cluster.archive.configureStream(brisk.id, { archive: false })
    await brisk.append('trimmed')
    const former = await client.createStream('former', { keyIndex: true })
    await former.table().put('key', 'of a table')
    // it is trimmed between its cut and its copy
    const { first } = brisk.parts
    first.receipt = async (...parameters) => {
      Reflect.deleteProperty(first, 'receipt')
      const receipt = await first.receipt(...parameters)
      await brisk.trim({ before: 'end' })
      return receipt
    }
    await bank.request(0, 300)
    await bank.whileBooking(async () => {
      await eventually('transfers are being booked', async () => (await bank.credits.tail()).end > 0)
      await backup(client, folder)
    })

    await bank.request(300, 320)
    await bank.whileBooking(async () => {})
    await mixed.append('before a transaction')
    await client.cluster.archive.flush({ stream: mixed.id })
    await client.transaction(tx => [input, mixed].forEach(stream => tx.append(stream, 'of a transaction')))
    await client.cluster.archive.flush({ stream: mixed.id })
    await mixed.append('after a transaction')
    await mixed.erase([token], { delayMs: 0 })
    await client.transaction(tx => tx.append(former, { key: 'key', value: 'of a transaction' }))
    await former.alter({ keyIndex: false, partitions: 2 })
    await grown.alter({ partitions: 4 })
    await Promise.all(keys.map(async key => await grown.append({ key, value: key })))
    await (await client.createStream('later', { content: 'bytes' })).append('unknown')
    await client.cluster.archive.flush()
    await eventually('it is erased', async () => (await filesWith(archive, 'erased later')).length === 0)
    const { id: last } = await client.openPartition('grown/3')
    await cluster.stop()
    await rm(join(archive, 'streams', last), { recursive: true })

    cluster = await LocalCluster.restore(folder, 1, { keyFile, archive })
    client = await cluster.operator()
    const options = ['--archive', archive, '--accept-loss', '--accept-erased', '--yes']
    const { code, stderr } = await runCommand(cluster, ['restore', folder, ...options])
    expect(code, stderr).to.equal(0)
    plan = stderr
    restored = await (await Bank.open(client)).audit()
  })
  after(async () => {
    await cluster.stop()
    await rm(home, { recursive: true })
  })

  it('has each transaction that ran during the backup completely or not at all, with its acknowledgement', async () => {
    const { booked } = restored
    expect(restored).to.deep.equal({ transfers: 300, booked, debits: booked, credits: booked, wrongBalances: 0 })
    const bank = await Bank.open(client)
    await bank.whileBooking(async () => {})
    expect(await bank.audit()).to.deep.equal({
      transfers: 300,
      booked: 300,
      debits: 300,
      credits: 300,
      wrongBalances: 0
    })
  })

  it('has nothing from after the backup, and names the partitions and streams that it lacks', async () => {
    const [grown, former] = [await client.openStream('grown'), await client.openStream('former')]

    expect([grown.partitions.length, former.partitions.length]).to.deep.equal([2, 1])
    expect([await textsOf('mixed'), await textsOf('input'), await textsOf('grown')]).to.deep.equal([[], [], []])
    expect(plan).to.contain('mixed has 3 later records').and.contain('later has 1 later record')
      .and.match(/^grown\/2 has \d+ later records/m)
  })

  it('returns the recoveries of all partitions for the name of one', async () => {
    const all = await client.recoveriesOf('grown')
    expect(all).to.have.length(2)
    expect(await client.recoveriesOf('grown/1')).to.deep.equal(all)
  })

  it('begins a stream after a trim that overtook its copy', async () => {
    await (await client.openStream('brisk')).append('new')
    expect(await textsOf('brisk')).to.deep.equal(['new'])
  })

  it('marks a run as torn if no round counts, keeps the earlier ones, and warns before it is restored', async () => {
    const folder = join(home, 'backup')
    const { decisions } = Object.getOwnPropertyDescriptors(CommitPause.prototype)
    CommitPause.prototype.decisions = () => ({ load: systemClock.randomHex(16), count: 0, touched: [] })
    const err = await failureOf(backup(client, folder, { keep: 1 }))
    Object.defineProperty(CommitPause.prototype, 'decisions', decisions)
    expect(err).to.be.instanceOf(InvalidBackupError).with.property('message').that.contains('Run 3 is incomplete')
    expect((await listBackupRuns(folder)).map(run => 'torn' in run)).to.deep.equal([false, false, true])

    const input = await client.openStream('input')
    await input.remove({ graceMs: 0 })
    await eventually('it is purged', async () => (await client.listRemoved()).length === 0)
    const { stderr } = await runCommand(cluster, ['restore', folder, '--stream', 'input', '--yes'])
    expect(stderr).to.contain('The newest consistent run is 2.').and.contain('This can tear transactions')
  })
})
