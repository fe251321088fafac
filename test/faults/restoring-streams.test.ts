/** Streams of a living cluster come back from its backup, under their own ids. */
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect } from 'chai'
import { backup, listBackupRuns, restore, verifyBackup } from '../../src/features/backup/index.js'
import { systemClock } from '../../src/base/clock.js'
import {
  DeadlineError,
  InvalidArgumentError,
  LostRecordsError,
  NotAllowedError,
  StreamUnavailableError
} from '../../src/base/errors.js'
import { verifyProof } from '../../src/chain/index.js'
import { loadKey, OPERATOR_KEY_FILE, signerOf } from '../../src/transport/keys.js'
import { verifySignature } from '../../src/transport/signatures.js'
import { keyOf } from '../chain/signed-stream.js'
import { collect } from '../client/support.js'
import { filesWith } from '../cluster/data-files.js'
import { flipBit, segmentFilesOf } from '../features/backup/damage.js'
import { eventually, failureOf } from '../cluster/eventually.js'
import { VirtualCluster } from '../cluster/virtual-cluster.js'
import { runCommand } from '../cluster/run-command.js'
import { RUN } from '../catalog/recorded-run.js'
import type { RestorePlan } from '../../src/features/backup/index.js'
import type { Client, Stream, StreamSettings } from '../../src/api/surface.js'

const SEGMENT_BYTES = 64 * 1024

/** Returns what must not change about each block. */
async function blocksOf (stream: Stream, from?: number): Promise<unknown[]> {
  return (await collect(stream.stream({ from, fresh: true })))
    .map(block => [block.text().trimEnd(), block.height, block.token, block.timestamp])
}

describe('a restore in a living cluster', () => {
  let cluster: VirtualCluster
  let client: Client
  let folder: string

  /** Creates a stream with blocks of a tenth of a segment. */
  async function create (name: string, count: number, settings: StreamSettings = {}): Promise<Stream> {
    const stream = await client.createStream(name, { content: 'bytes', segmentBytes: SEGMENT_BYTES, ...settings })
    for (let number = 0; number < count; number++) {
      await stream.append(`${name} ${number}`.padEnd(6_000))
    }
    return stream
  }

  async function purge (...streams: Array<Stream>): Promise<void> {
    for (const stream of streams) {
      await stream.remove({ graceMs: 0 })
    }
    await eventually('they are purged', async () => (await client.listRemoved()).length === 0)
  }

  async function damage ({ id }: Stream, index: number): Promise<string> {
    const path = (await segmentFilesOf(folder, id)).at(index)!
    await flipBit(path)
    return path
  }

  before(async () => {
    cluster = await VirtualCluster.start(3, { closed: true })
    client = await cluster.operator()
  })
  beforeEach(async () => {
    folder = await mkdtemp(join(tmpdir(), 'catenary-restoring-'))
  })
  afterEach(async () => {
    await rm(folder, { recursive: true })
  })
  after(async () => {
    await cluster.stop()
  })

  it('brings back a purged stream with its group, pipeline and later erasures', async () => {
    const reader = await cluster.connect()
    const source = await create('source', 2)
    const orders = await create('orders', 25, { readers: [reader.peerId] })
    await source.lock()
    await source.pipe(orders, { name: 'import' })
    const group = orders.group('billing', { from: 'start' })
    await (await group.fetch(1, { waitMs: 20_000 }))[0]!.ack()
    await group.close()
    const kept = await blocksOf(orders) as Array<[string, number, string]>
    await backup(client, folder)
    const lost = await orders.append('lost')
    await orders.erase([kept[12]![2]], { delayMs: 0 })
    await purge(orders)

    const { code, stderr } = await runCommand(cluster, ['restore', folder, '--stream', 'orders'])
    expect(code, stderr).to.equal(0)
    expect(stderr).to.include(`orders: restore the records below height ${lost.height}\n`)
    const restored = await client.openStream('orders')
    const [recovery, ...others] = await restored.recoveries()
    expect([restored.id, others]).to.deep.equal([orders.id, []])
    expect((await runCommand(cluster, ['stream', 'info', 'orders'])).stdout).to.include(recovery!.id)
    expect(stderr).to.include('restored 1 stream as').and.include('backed up the result as run 2')

    expect(await blocksOf(restored)).to.deep.equal(kept.toSpliced(12, 1))
    expect(cluster.filesWith('orders 12 ')).to.deep.equal([])
    expect(await filesWith(folder, 'orders 12 ')).to.deep.equal([])
    const proof = await restored.prove(kept.at(-1)![2])
    expect(await verifyProof(proof, verifySignature, { stream: orders.id })).to.include({ stream: orders.id })
    await restored.alter({ readers: [reader.peerId] })
    expect(await blocksOf(await reader.openStream('orders'))).to.have.length(kept.length - 1)
    expect(await failureOf(orders.append('new'))).to.be.instanceOf(LostRecordsError)
    expect((await restored.append('new')).height).to.equal(recovery!.resumeAt)
    await source.pipe(restored, { name: 'import' })
    expect(await blocksOf(restored)).to.have.length(kept.length)
    const continued = restored.group('billing')
    expect((await continued.fetch(1, { waitMs: 20_000 }))[0]!.record.token).to.equal(kept[1]![2])
    await continued.close()
    expect((await verifyBackup(folder)).errors).to.deep.equal([])
  })

  it('uses no height twice if the stream is purged again, and returns from the same run', async () => {
    const twice = await create('twice', 2)
    await backup(client, folder)
    const heights = []
    for (let round = 0; round < 2; round++) {
      await purge(await client.openStream('twice'))
      await restore(client, folder, { streams: ['twice'], run: 1 })
      heights.push((await (await (await cluster.operator()).openStream('twice')).append('new')).height)
    }

    expect(heights[1]).to.be.greaterThan(heights[0]!)
    expect(await blocksOf(await client.openStream(twice.id))).to.have.length(3)
  })

  it('brings back all partitions of a stream that has grown, with their groups', async () => {
    const wide = await client.createStream('wide', { content: 'records', partitions: 2, segmentBytes: SEGMENT_BYTES })
    const append = async (to: Stream, from: number): Promise<void> => {
      for (let key = from; key < from + 30; key++) {
        await to.append({ key: String(key % 30), value: String(key) })
      }
    }
    const valuesOf = async ({ partitions }: Stream): Promise<string[][]> =>
      await Promise.all(
        partitions.map(async one => (await one.poll()).map(block => String(Buffer.from(block.parts().value!))))
      )
    await append(wide, 0)
    await wide.alter({ partitions: 11 })
    await append(wide, 30)
    await wide.group('billing', { from: 'start' }).create()
    await wide.group('billing').info() // waits for the groups of all partitions
    const kept = await valuesOf(wide)
    await backup(client, folder)
    await purge(wide)

    // a restore skips the streams for which a busy node answers too late, and a repeat completes it
    const names = new Set<string>()
    await eventually('no stream is skipped', async () => {
      const { streams, skipped } = await restore(client, folder, { streams: ['wide'] })
      streams.forEach(({ name }) => names.add(name))
      expect(skipped.filter(({ reason }) => !reason.includes("doesn't answer"))).to.deep.equal([])
      return skipped.length === 0
    })
    expect(names.size).to.equal(22)
    const restored = await (await cluster.operator()).openStream('wide')
    expect(restored.partitions.map(({ id }) => id)).to.deep.equal(wide.partitions.map(({ id }) => id))
    expect(await valuesOf(restored)).to.deep.equal(kept)

    await append(restored, 60)
    const stop = new AbortController()
    const billed: number[] = []
    await restored.group('billing', { order: 'any' }).consume(({ record: block }) => {
      if (billed.push(Number(String(Buffer.from(block.parts().value!)))) === 90) {
        stop.abort()
      }
    }, { signal: stop.signal })
    expect(billed.sort((a, b) => a - b)).to.deep.equal([...Array(90).keys()])
  })

  it('brings back a skipped group when it is repeated', async () => {
    const partly = await create('partly', 2)
    await partly.group('audit', { from: 'start' }).create()
    await backup(client, folder)
    await purge(partly)

    const { recoverer } = client
    const survey = recoverer.survey.bind(recoverer)
    recoverer.survey = async (id, ...rest) =>
      id === partly.id ? await survey(id, ...rest) : await Promise.reject(new DeadlineError('A node is late'))
    const late = new Proxy(client, {
      get: (_, name) => {
        const value: unknown = name === 'recoverer' ? recoverer : Reflect.get(client, name)
        return typeof value === 'function' ? value.bind(client) : value
      }
    })
    const first = await restore(late, folder, { streams: ['partly'] })
    const second = await restore(client, folder, { streams: ['partly'] })

    expect([first, second].map(({ streams, skipped }) => [streams.map(({ name }) => name), skipped.length]))
      .to.deep.equal([[['partly'], 1], [['partly/groups/audit'], 0]])
    expect(second.backup).to.deep.equal({ run: 2 })
  })

  it('brings back a locked stream without a recovery', async () => {
    const locked = await create('locked', 12)
    await locked.lock()
    const kept = await blocksOf(locked)
    await backup(client, folder)
    await purge(locked)

    const { streams } = await restore(client, folder, { streams: ['locked'], recoveryKeys: [keyOf(1)] })
    expect(streams.map(({ recovery, missing }) => [recovery, missing])).to.deep.equal([[undefined, []]])
    const restored = await client.openStream('locked')
    expect(await blocksOf(restored)).to.deep.equal(kept)
    expect(await failureOf(restored.append('more'))).to.have.property('name', 'StreamLockedError')
  })

  it('shows what retention will trim, and removes the retention on request', async () => {
    const brief = await create('brief', 25, { retention: { ageMs: 3_600_000 } })
    await backup(client, folder)
    const kept = await blocksOf(brief)
    await purge(brief)
    const later = await cluster.connect(undefined, {
      keyFile: join(cluster.dir, OPERATOR_KEY_FILE),
      clock: Object.assign(Object.create(systemClock), { nowMicros: () => systemClock.nowMicros() + 7_200_000_000 })
    })
    const trimmed = async (client: Client, retention: boolean): Promise<number | undefined> => {
      let shown: RestorePlan | undefined
      const onPlan = (plan: RestorePlan): void => {
        shown = plan
        throw new Error('not confirmed')
      }
      expect((await failureOf(restore(client, folder, { streams: ['brief'], retention, onPlan }))).message)
        .to.equal('not confirmed')
      return shown?.streams[0]!.trimmedBytes
    }

    expect([await trimmed(client, true), await trimmed(later, false)]).to.deep.equal([0, 0])
    expect(await trimmed(later, true), 'all segments but the last').to.be.within(20 * 6_000, 24 * 6_000)
    await restore(client, folder, { streams: ['brief'], retention: false })
    const restored = await client.openStream('brief')
    expect((await restored.info()).settings.retention).to.equal(undefined)
    expect(await blocksOf(restored)).to.deep.equal(kept)
  })

  it('skips a stream whose last file is damaged, and reports an older one as missing until it is provided', async () => {
    const [torn, holed] = [await create('torn', 2), await create('holed', 45)]
    await backup(client, folder)
    for (let number = 0; number < 25; number++) {
      await torn.append('later'.padEnd(6_000))
    }
    await backup(client, folder)
    const kept = await blocksOf(holed)
    const { segments } = await holed.info()
    await purge(torn, holed)
    const [last, older] = [await damage(torn, -1), await damage(holed, 1)]

    const report = await restore(client, folder, { streams: ['torn', 'holed'] })
    expect(report.skipped.map(({ name }) => name)).to.deep.equal(['torn'])
    expect(report.skipped[0]!.reason).to.include(last).and.include('Its newest intact run is 1')
    expect(report.damage).to.have.length(1).and.have.property('0').that.includes(older)
    expect(report.streams[0]!.missing).to.deep.equal([{ from: segments[1]!.baseHeight, to: segments[2]!.baseHeight }])

    // the nodes' incomplete copies don't count
    const other = join(folder, 'other')
    expect(await failureOf(backup(client, other))).to.be.instanceOf(StreamUnavailableError)
    expect((await verifyBackup(other)).holes).to.deep.equal([{ name: 'holed', ...report.streams[0]!.missing[0] }])

    await damage(holed, 1)
    const again = await restore(client, folder, { streams: ['holed'], run: 2, recoveryKeys: [keyOf(1)] })
    expect(again.streams.map(({ missing }) => missing)).to.deep.equal([[]])
    expect(await blocksOf(await client.openStream('holed'))).to.deep.equal(kept)
    await backup(client, other)
    expect(await verifyBackup(other)).to.deep.include({ holes: [], errors: [] })
  })

  it('reports no segment as missing that is trimmed while the nodes are asked for it', async () => {
    const { id } = await create('shrinking', 45)
    const partition = await client.openPartition(id)
    const observed = await client.openPartition(id)
    const info = partition.info.bind(partition)
    let trims = 0
    // Each list of segments is outdated by the time that it is used.
    observed.info = async options => {
      const outdated = await info(options)
      await partition.trim({ before: outdated.segments[1]!.baseHeight })
      await cluster.sleep(5_000)
      trims++
      return outdated
    }

    expect(await client.recoverer.missing(observed, new AbortController().signal)).to.deep.equal([])
    expect(trims).to.equal(2)
  })

  it('removes a stream that no node has, because its restore did not complete', async () => {
    const ghost = await create('ghost', 1)
    await purge(ghost)
    await client.recoverer.bringBack({ genesis: ghost.genesis!, run: RUN }, new AbortController().signal)

    const { code, stderr } = await runCommand(cluster, ['stream', 'remove', 'ghost', '--grace', '0'], {
      connect: async () =>
        await cluster.connect(undefined, { keyFile: join(cluster.dir, OPERATOR_KEY_FILE), deadlineMs: 5_000 })
    })
    expect(code, stderr).to.equal(0)
    expect(await failureOf(client.removeStream('ghost'))).to.have.property('name', 'StreamNotFoundError')
  })

  it('signs each stream with the one of several keys that it names', async () => {
    const older = await create('older', 1)
    await backup(client, folder)
    await purge(older)
    await client.cluster.setRecoveryKeys([keyOf(1).peerId])
    const newer = await create('newer', 1)
    await backup(client, folder)
    await purge(newer)
    await client.cluster.setRecoveryKeys([client.peerId])

    const streams = ['newer', 'older']
    expect(await failureOf(restore(client, folder, { streams, recoveryKeys: [keyOf(1)] })))
      .to.have.property('message').that.includes(`can't recover older. Use one of its recovery keys: ${client.peerId}`)
    const recoveryKeys = [keyOf(1), signerOf(await loadKey(join(cluster.dir, OPERATOR_KEY_FILE)))]
    const report = await restore(client, folder, { streams, recoveryKeys })
    expect(report.streams.map(({ recovery }) => recovery?.key)).to.deep.equal([keyOf(1).peerId, client.peerId])
  })

  it('changes nothing if it is refused, and names the remedy', async () => {
    const [taken, removed, gone] = [await create('taken', 1), await create('removed', 1), await create('gone', 1)]
    await create('healthy', 1)
    await backup(client, folder)
    await purge(taken, gone)
    await client.createStream('taken', { content: 'bytes' })
    await removed.remove()

    const names = ['healthy', 'taken', 'removed'].flatMap(name => ['--stream', name])
    const { code, stderr } = await runCommand(cluster, ['restore', folder, ...names])
    expect(code).to.equal(1)
    expect(stderr).to.match(/healthy was skipped: it is intact, .* catenary read healthy --archive \S+ --run 1/)
      .and.match(/taken was skipped: another stream has its name.* catenary stream remove taken/)
      .and.include(
        `removed was skipped: it is removed, and not yet purged. Undo that: catenary stream undelete ${removed.id}`
      )
    expect(await failureOf(restore(client, folder, { streams: ['gone'], recoveryKeys: [keyOf(1)] })))
      .to.be.instanceOf(InvalidArgumentError).with.property('message').that.includes(client.peerId)
    expect(await failureOf(restore(client, folder, { streams: ['gone', 'unknown'] })))
      .to.be.instanceOf(InvalidArgumentError).with.property('message').that.includes('has a stream unknown')
    expect(await failureOf(restore(await cluster.connect(), folder))).to.be.instanceOf(NotAllowedError)
    expect(await failureOf(client.openStream(gone.id))).to.have.property('name').that.matches(/Removed|NotFound/)
    expect(await listBackupRuns(folder)).to.have.length(1)
  })

  it('refuses the backup of another cluster', async () => {
    await backup(client, folder)
    const other = await VirtualCluster.start(1)
    try {
      const operator = await other.operator()
      expect(await failureOf(restore(operator, folder))).to.be.instanceOf(InvalidArgumentError)
        .with.property('message').that.includes('cluster init DIRECTORY --restore')
    } finally {
      await other.stop()
    }
  })
})
