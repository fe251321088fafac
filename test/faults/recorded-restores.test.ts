/** A restore brings back the run that the catalog has recorded, whatever interrupts it, and however it is repeated. */
import { expect } from 'chai'
import { InvalidArgumentError, InvalidBackupError, NotAllowedError } from '../../src/base/errors.js'
import { Recoverer } from '../../src/client/admin/recover.js'
import { BackupFolder } from '../../src/features/backup/folder/backup-folder.js'
import { decodeManifest, encodeManifest } from '../../src/features/backup/folder/manifest.js'
import { backup, listBackupRuns, restore } from '../../src/features/backup/index.js'
import { collect } from '../client/support.js'
import { erasedInCluster, leftInCluster } from '../cluster/erasure-reports.js'
import { eventually, failureOf } from '../cluster/eventually.js'
import { mountStore } from '../cluster/memory-directory.js'
import { runCommand, Sink } from '../cluster/run-command.js'
import { RunningStandby } from '../cluster/running-standby.js'
import { VirtualCluster } from '../cluster/virtual-cluster.js'
import { patch } from '../simulation/patch.js'
import type { Client } from '../../src/api/surface.js'
import type { RestoreOptions, RestoreReport } from '../../src/features/backup/index.js'
import type { MemoryStore } from '../features/archive/memory-store.js'

const BACKUP = '/virtual/recorded'
const OLDER = '/virtual/recorded-older'
const ARCHIVE = '/virtual/recorded-archive'
const WITH_ARCHIVE = { archive: ARCHIVE, acceptLoss: true }
/** the calls by which a restore changes the cluster */
const STEPS = ['bringBack', 'chooseRun', 'recordArchived', 'record', 'serve', 'recordRestored'] as const

/** A sink that keeps binary output. */
class Pipe extends Sink {
  readonly chunks: Uint8Array[] = []

  override _write (chunk: Uint8Array, _encoding: string, done: () => void): void {
    this.chunks.push(Uint8Array.from(chunk))
    done()
  }
}

describe('a recorded restore', () => {
  let cluster: VirtualCluster
  let client: Client
  let store: MemoryStore
  let unmounts: Array<() => void>

  async function replace (run?: number): Promise<void> {
    cluster = await cluster.replace(store, { hasArchive: true, run })
    client = await cluster.operator()
  }

  /** Appends each value in a segment of its own. */
  async function append (name: string, ...values: string[]): Promise<void> {
    const stream = await client.openStream(name)
    for (const value of values) {
      await stream.append({ key: `key of ${value}`, value, headers: { tenant: 'north' } }, { sign: true })
      await client.cluster.archive.flush({ stream: stream.id })
    }
  }

  async function textsOf (name: string): Promise<string[]> {
    const stream = await (await cluster.operator()).openStream(name)
    return (await collect(stream.stream({ fresh: true }))).map(block => block.text())
  }

  async function purge (name: string): Promise<void> {
    await (await client.openStream(name)).remove({ graceMs: 0 })
    await eventually('it is purged', async () => (await client.listRemoved()).length === 0)
    client = await cluster.operator()
  }

  /** Runs a restore that dies before its step with this number. Returns true if it had that many steps. */
  async function restoreUntil (step: number, options: RestoreOptions): Promise<boolean> {
    const stop = new AbortController()
    const originals = Object.getOwnPropertyDescriptors(Recoverer.prototype)
    let left = step
    for (const name of STEPS) {
      const value = async function (this: Recoverer, ...args: unknown[]): Promise<unknown> {
        if (left-- === 0) {
          stop.abort(new Error('killed'))
        }
        stop.signal.throwIfAborted()
        return await Reflect.apply(originals[name].value!, this, args)
      }
      Object.defineProperty(Recoverer.prototype, name, { value })
    }
    try {
      await restore(client, BACKUP, { ...options, signal: stop.signal }).catch((err: Error) => {
        expect(err.message).to.equal('killed')
      })
    } finally {
      Object.defineProperties(Recoverer.prototype, originals)
    }

    return stop.signal.aborted
  }

  /** Runs a restore that records all its recoveries, but gives the nodes no segment. */
  async function restoreWithoutUploads (options: RestoreOptions = {}): Promise<void> {
    const serve = Object.getOwnPropertyDescriptor(Recoverer.prototype, 'serve')!
    Object.defineProperty(Recoverer.prototype, 'serve', {
      value: () => Promise.reject(new InvalidArgumentError('cut'))
    })
    try {
      await restore(client, BACKUP, options)
    } finally {
      Object.defineProperty(Recoverer.prototype, 'serve', serve)
    }
  }

  /** Runs two commands that are joined by a pipe. @param bytes - how much passes the pipe before it breaks */
  async function runPipeline (line: string, bytes?: number): Promise<number> {
    const [read, write] = line.split(' | ').map(command => command.trim().split(' ').slice(1))
    const stdout = new Pipe()
    const { code, stderr } = await runCommand(cluster, read!, { stdout })
    expect(code, stderr).to.equal(0)

    return (await runCommand(cluster, write!, { input: Buffer.concat(stdout.chunks).subarray(0, bytes) })).code
  }

  const runNumbers = async (): Promise<number[]> => (await listBackupRuns(BACKUP)).map(({ run }) => run)
  const namesIn = ({ streams }: RestoreReport): string[] => streams.map(({ name }) => name)

  // Run 1 ends with "two", run 2 with "three", and the archive with "five".
  beforeEach(async () => {
    cluster = await VirtualCluster.start(1, { closed: true, hasArchive: true })
    client = await cluster.operator()
    store = cluster.world.bucket.newMemory()
    unmounts = [mountStore(BACKUP, store), mountStore(ARCHIVE, cluster.world.bucket.memory)]
    await client.cluster.archive.enable()
    for (const name of ['orders', 'closed']) {
      await client.createStream(name, { content: 'records' })
      await append(name, 'one', 'two')
    }
    await (await client.openStream('closed')).lock()
    await (await client.openStream('orders')).group('billing', { from: 'start' }).create()
    await backup(client, BACKUP)
    await append('orders', 'three')
    await backup(client, BACKUP)
    await append('orders', 'four', 'five')
  })
  afterEach(async () => {
    unmounts.forEach(unmount => unmount())
    await cluster.stop()
  })

  for (const [first, again] of [[{}, {}], [{}, WITH_ARCHIVE], [WITH_ARCHIVE, {}], [WITH_ARCHIVE, WITH_ARCHIVE]]) {
    const [before, after] = [first, again].map(options => options === WITH_ARCHIVE ? 'with' : 'without')

    it(`ends at its run if it is killed at any step ${before} the archive, and repeated ${after} it`, async () => {
      const archived = new Map(cluster.world.bucket.memory.objects)
      let step = 0
      for (let isKilled = true; isKilled; step++) {
        await replace(1)
        const { objects } = cluster.world.bucket.memory
        objects.clear()
        archived.forEach((object, key) => objects.set(key, object))
        isKilled = await restoreUntil(step, first!)
        expect(await failureOf(restore(client, BACKUP, { ...again, run: 2 }))).to.be.instanceOf(InvalidArgumentError)
        if (step % 2 === 1) {
          await restore(client, BACKUP, { ...again, streams: ['orders'] })
        }
        const { skipped } = await restore(client, BACKUP, again)

        const found = [skipped, await textsOf('orders'), await textsOf('closed'), await client.recoveriesOf('orders')]
        expect(found.slice(0, 3), `step ${step}`).to.deep.equal([[], ['one', 'two'], ['one', 'two']])
        expect(found[3]).to.have.length(1)
        expect(namesIn(await restore(client, BACKUP, again)), 'nothing waits').to.deep.equal([])
      }
      expect(step).to.be.greaterThan(7)
      expect(await runNumbers()).to.deep.equal([1, 2])
    })
  }

  it('does not warn of skipped work if it was killed after it had recorded its recoveries', async () => {
    await replace(2)
    await restoreWithoutUploads()

    const report = await restore(client, BACKUP)
    expect(report.streams.find(({ name }) => name === 'orders')).to.include({ action: 'recover' })
    expect(report.maySkip).to.deep.equal([])
    expect(await textsOf('orders')).to.deep.equal(['one', 'two', 'three'])
  })

  it('does not cut a half-finished stream further back if it is repeated with an older backup', async () => {
    await (await client.openStream('closed')).remove()
    const older = cluster.world.bucket.newMemory()
    unmounts.push(mountStore(OLDER, older))
    await backup(client, OLDER)
    await (await client.openStream('orders')).append({ value: 'six' })
    await backup(client, BACKUP)
    await replace()
    await restoreWithoutUploads()

    const { skipped } = await restore(client, OLDER)
    expect(skipped.map(({ name }) => name)).to.deep.equal(['orders'])
    expect((await restore(client, BACKUP)).skipped).to.deep.equal([])
    expect(await textsOf('orders')).to.deep.equal(['one', 'two', 'three', 'four', 'five', 'six'])
  })

  for (const step of [1, 3, 6]) {
    it(`reports no repair if it is repeated after it was killed at step ${step}`, async () => {
      await replace()
      await restoreUntil(step, {})
      const { code, stderr } = await runCommand(cluster, ['restore', BACKUP])

      expect(code, stderr).to.equal(0)
      expect(stderr).not.to.match(/repair|neither a node|undefined| 0 streams/)
    })
  }

  it('reports the streams of which it has finished an interrupted restore', async () => {
    await replace()
    await restoreWithoutUploads()
    const { stderr } = await runCommand(cluster, ['restore', BACKUP, '--stream', 'orders'])

    expect(stderr).to.include('finished the interrupted restore of 1 stream').and.not.include('repair')
  })

  for (const isUploaded of [false, true]) {
    it(`fails if --no-retention comes too late for a ${isUploaded ? 'finished' : 'recovered'} stream`, async () => {
      await (await client.openStream('orders')).alter({ retention: { ageMs: 3_600_000 } })
      await backup(client, BACKUP)
      await replace()
      if (isUploaded) {
        await restore(client, BACKUP, { streams: ['orders'] })
      } else {
        await restoreWithoutUploads()
      }
      const { code, stderr } = await runCommand(cluster, ['restore', BACKUP, '--no-retention'])

      expect(code, stderr).to.equal(1)
      expect(stderr).to.include('catenary stream alter orders --retention all')
    })
  }

  it('succeeds if it is repeated with --no-retention, which the first attempt has had too', async () => {
    await (await client.openStream('orders')).alter({ retention: { ageMs: 3_600_000 } })
    await backup(client, BACKUP)
    await replace()
    await restoreWithoutUploads({ retention: false })

    expect((await restore(client, BACKUP, { retention: false })).damage).to.deep.equal([])
    expect((await (await client.openStream('orders')).info()).settings.retention).to.equal(undefined)
  })

  it("tells a group's member that the group isn't restored yet, although its stream is", async () => {
    await replace()
    const record = Object.getOwnPropertyDescriptor(Recoverer.prototype, 'record')!
    Object.defineProperty(Recoverer.prototype, 'record', {
      async value (this: Recoverer, plan: { readonly name: string }, ...args: unknown[]) {
        if (plan.name !== 'orders') {
          throw new InvalidArgumentError('cut')
        }
        await Reflect.apply(record.value, this, [plan, ...args])
      }
    })
    try {
      await restore(client, BACKUP)
    } finally {
      Object.defineProperty(Recoverer.prototype, 'record', record)
    }
    const { message } = await failureOf((await client.openStream('orders')).group('billing').create())

    expect(message).to.include('orders/groups/billing is not restored yet')
  })

  it('brings back a purged stream with its group at its run, if it is killed at any step', async () => {
    let step = 1
    for (let isKilled = true; isKilled; step++) {
      await purge('orders')
      isKilled = await restoreUntil(step, { streams: ['orders'], run: 1 })
      await restore(client, BACKUP, step % 2 === 0 ? {} : { streams: ['orders'] })

      expect(await textsOf('orders'), `step ${step}`).to.deep.equal(['one', 'two'])
      expect(await client.recoveriesOf('orders/groups/billing')).to.have.length(1)
    }
    expect(step).to.be.greaterThan(6)
  })

  it('ends at its run after two restores in a row', async () => {
    await replace()
    expect((await restore(client, BACKUP, WITH_ARCHIVE)).backup).to.deep.equal({ run: 3 })
    await append('orders', 'six')
    await backup(client, BACKUP)
    await append('orders', 'seven')
    await replace()
    await restoreUntil(4, WITH_ARCHIVE)
    await restore(client, BACKUP, WITH_ARCHIVE)

    expect(await textsOf('orders')).to.deep.equal(['one', 'two', 'three', 'six'])
    expect(await textsOf('closed')).to.deep.equal(['one', 'two'])
  })

  it("can be started again with a newer run, until the new cluster's first backup", async () => {
    await replace(1)
    expect((await restore(client, BACKUP)).backup).to.have.property('omitted').that.includes('--run 2')
    await replace(2)
    const before = new Map(store.objects)
    await restore(client, BACKUP)
    expect(await textsOf('orders')).to.deep.equal(['one', 'two', 'three'])

    store.objects.clear()
    before.forEach((object, key) => store.objects.set(key, object))
    await replace(1)
    await restore(client, BACKUP)
    await backup(client, BACKUP)
    const [recovery] = await client.recoveriesOf('orders')
    const { message } = await failureOf(cluster.successor(store, { run: 2 }))
    expect(message).to.include(recovery!.id).and.include(`catenary read ${recovery!.stream} --archive BACKUP --run 2`)
  })

  it('takes another run for a stream that still waits, and remembers that run', async () => {
    await replace()
    expect(await restoreUntil(1, { streams: ['orders'], run: 1 })).to.equal(true)
    await restore(client, BACKUP)

    expect(await textsOf('orders')).to.deep.equal(['one', 'two'])
  })

  for (const [own, other] of [[1, 2], [2, 1]] as const) {
    for (const isFinished of [false, true]) {
      const done = isFinished ? 'restored' : 'chosen'

      it(`neither takes nor reports run ${own}, if another restore has ${done} run ${other} meanwhile`, async () => {
        await replace(own)
        const onPlan = async (): Promise<void> => {
          await restoreUntil(isFinished ? Infinity : 1, { streams: ['orders'], run: other })
        }
        const report = await restore(client, BACKUP, { streams: ['orders'], onPlan })
        expect(namesIn(report)).not.to.include('orders')
        expect(report.skipped.find(({ name }) => name === 'orders')?.reason).to.include('has chosen another run')

        expect((await restore(client, BACKUP)).skipped).to.deep.equal([])
        expect(await textsOf('orders')).to.deep.equal(['one', 'two', 'three'].slice(0, other + 1))
        expect(await client.recoveriesOf('orders')).to.have.length(1)
      })
    }
  }

  for (const step of [1, Infinity]) {
    it(`does not report a locked run, if another restore has taken an open one up to step ${step}`, async () => {
      await (await client.openStream('orders')).lock()
      await backup(client, BACKUP)
      await replace()
      const onPlan = async (): Promise<void> => {
        await restoreUntil(step, { streams: ['orders'], run: 1 })
      }
      const { skipped } = await restore(client, BACKUP, { streams: ['orders'], onPlan })

      expect(skipped.map(({ name }) => name)).to.include('orders')
    })
  }

  it('asks for a backup if it was killed just before its own, and adds no run', async () => {
    await replace()
    const before = new Map(store.objects)
    await restore(client, BACKUP)
    store.objects.clear()
    before.forEach((object, key) => store.objects.set(key, object))
    const { code, stderr } = await runCommand(cluster, ['restore', BACKUP])

    expect([code, await runNumbers()]).to.deep.equal([0, [1, 2]])
    expect(stderr).to.include('nothing to do').and.include('back up the cluster soon')
  })

  it('passes over a run that may have parts of transactions', async () => {
    const key = 'runs/000002.json'
    await store.put(key, encodeManifest({ ...decodeManifest((await store.get(key))!, key), torn: 'no pause' }))
    await replace()

    expect(await restore(client, BACKUP)).to.deep.include({ run: 1 })
  })

  it('restores nothing if the backup lacks the recorded run, or has other bytes for it', async () => {
    await replace(1)
    const key = 'runs/000001.json'
    const manifest = decodeManifest((await store.get(key))!, key)
    await store.put(key, encodeManifest({ ...manifest, torn: 'it is another run' }))
    const other = await failureOf(restore(client, BACKUP))
    store.objects.delete(key)

    for (const err of [other, await failureOf(restore(client, BACKUP))]) {
      expect(err).to.be.instanceOf(InvalidBackupError).with.property('message').that
        .includes(`wait for run 1 of ${manifest.moment}`)
    }
    expect((await failureOf(restore(client, BACKUP, { run: 2 }))).message).to.include('The streams wait for run 1')
  })

  it('reports no change that it has not made, and adds no run for it', async () => {
    await replace()
    await restore(client, BACKUP)
    const intact = await runCommand(cluster, ['restore', BACKUP, '--stream', 'closed', '--run', '1'])
    const idle = await runCommand(cluster, ['restore', BACKUP])

    expect([intact.code, idle.code]).to.deep.equal([1, 0])
    expect(intact.stderr).to.include('nothing was restored').and.include(`read closed --archive ${BACKUP} --run 1`)
    expect(idle.stderr).to.equal('nothing to do: no stream waits for a restore or is damaged\n')
    expect(await runNumbers()).to.deep.equal([1, 2, 3])
  })

  it('counts the later records of the archive, and prints a command that appends them once', async () => {
    await replace()
    const refused = await runCommand(cluster, ['restore', BACKUP, '--archive', ARCHIVE])
    expect(refused.code).to.equal(1)
    expect(refused.stderr).to.match(/--accept-loss.*\norders has 2 later records.*\n +catenary read .* --id \S+\n$/)

    const { stderr } = await runCommand(cluster, ['restore', BACKUP, '--archive', ARCHIVE, '--accept-loss'])
    await append('orders', 'new', 'newer', 'newest')
    await cluster.sleep(200_000)
    const [line] = /catenary read .*/.exec(stderr)!
    expect([await runPipeline(line), await runPipeline(line)]).to.deep.equal([0, 0])
    expect(await textsOf('orders')).to.deep.equal(['one', 'two', 'three', 'new', 'newer', 'newest', 'four', 'five'])
  })

  /** Erases a record of the restored cluster, settles all places but the archive, and returns what is left to do. */
  async function actionsOfErasure (former: readonly string[]): Promise<string[]> {
    const stream = await client.openStream('closed')
    if ((await stream.erasures.list()).length === 0) {
      await stream.erase([0], { delayMs: 0 })
      for (const peerId of [...former, 'unlisted']) {
        await client.cluster.forget(peerId)
      }
      await backup(client, BACKUP, { keep: 1 })
    }
    await stream.erasures.gone().catch((err: unknown) => expect(err).to.be.instanceOf(InvalidArgumentError))
    const { places } = await stream.erasures.report()

    return places.filter(({ state }) => state !== 'done').map(({ name, detail }) => `${name}: ${detail}`)
  }

  for (const remedy of ['forget', 'enable --take-over']) {
    it(`keeps an erasure open for the former archive, until: archive ${remedy}`, async () => {
      const former = cluster.file.nodes.map(({ peerId }) => peerId)
      await replace()
      await restore(client, BACKUP)
      const [line, ...others] = await actionsOfErasure(former)
      expect(line).to.match(/^the former archive: no erasure reaches it/)
      expect(others).to.deep.equal([])
      expect(await failureOf((await cluster.connect()).cluster.archive.forget())).to.be.instanceOf(NotAllowedError)

      expect((await runCommand(cluster, ['archive', ...remedy.split(' ')])).code).to.equal(0)
      if (remedy !== 'forget') {
        expect((await actionsOfErasure(former)).join()).to.contain('catenary archive discard orders')
        await runCommand(cluster, ['archive', 'discard', 'orders'])
      }
      expect(await actionsOfErasure(former)).to.deep.equal([])
      expect(await failureOf(client.cluster.archive.forget())).to.be.instanceOf(InvalidArgumentError)
    })
  }

  it('erases in a former archive that is taken over after the erasure was applied to another one', async () => {
    const useArchive = async (memory: MemoryStore, takeOver: boolean): Promise<void> => {
      await cluster.stopNode(0)
      cluster.world.bucket.memory = memory
      await cluster.startNode(0)
      await client.cluster.archive.enable({ takeOver })
    }
    const former = cluster.world.bucket.memory
    await replace()
    await restore(client, BACKUP)
    await useArchive(cluster.world.bucket.newMemory(), false)
    const orders = await client.openStream('orders')
    await orders.eraseKey('key of three', { delayMs: 0 })
    expect(leftInCluster(await erasedInCluster(orders))).to.deep.equal([])

    await useArchive(former, true)
    expect(leftInCluster(await erasedInCluster(orders)).join()).to.contain('discard orders')
    await client.cluster.archive.discard(orders.id)
    expect(leftInCluster(await erasedInCluster(orders))).to.deep.equal([])
    expect(cluster.filesWith('key of three')).to.deep.equal([])
  })

  it('keeps an erasure open for the cut-off objects of a target whose pipeline is newer than the backup', async () => {
    await (await client.openStream('closed')).pipe(await client.openStream('orders'), { name: 'copy' })
    await client.cluster.archive.flush()
    const former = cluster.file.nodes.map(({ peerId }) => peerId)
    await replace()
    await restore(client, BACKUP, WITH_ARCHIVE)
    expect(await actionsOfErasure(former)).to.deep.equal([
      'the archive: no erasure reaches the 3 objects that a recovery has cut off. ' +
      'An operator has to run catenary archive discard orders'
    ])

    expect((await runCommand(cluster, ['archive', 'discard', 'orders'])).code).to.equal(0)
    expect(await actionsOfErasure(former)).to.deep.equal([])
    await cluster.stopNode(0)
    await cluster.startNode(0)
    expect((await (await client.openStream('closed')).erasures.report()).state).to.equal('done')
  })

  it('keeps an erasure in a stream that was created again open, while the archive has the lost stream', async () => {
    const lost = await client.createStream('newer', { content: 'records' })
    await append('newer', 'ada')
    await replace()
    await restore(client, BACKUP, WITH_ARCHIVE)
    await runCommand(cluster, ['archive', 'discard', 'orders'])
    const again = await client.createStream('newer', { content: 'records' })
    await append('newer', 'ada')
    await again.eraseKey('key of ada', { delayMs: 0 })
    expect(leftInCluster(await erasedInCluster(again)).join()).to.contain(`catenary archive discard ${lost.id}`)

    await client.cluster.archive.discard(lost.id)
    expect(leftInCluster(await erasedInCluster(again))).to.deep.equal([])
    expect(cluster.filesWith('key of ada')).to.deep.equal([])
  })

  it('keeps an erasure open until the archive has lost the streams that are newer than the backup', async () => {
    const newer = await client.createStream('newer', { content: 'records', partitions: 2 })
    await newer.partitions[1]!.append({ value: 'a copy of one' })
    await client.cluster.archive.flush()
    const former = cluster.file.nodes.map(({ peerId }) => peerId)
    await replace()
    await restore(client, BACKUP, WITH_ARCHIVE)
    await runCommand(cluster, ['archive', 'discard', 'orders'])
    const keys = (): string[] => [...cluster.world.bucket.memory.objects.keys()]
    const kept = keys().filter(key => key.startsWith('streams/') && !key.includes(newer.partitions[1]!.id))
    expect(await actionsOfErasure(former)).to.deep.equal([
      'the archive: it has a stream that is newer than the restored backup, and may have copies. ' +
      `An operator has to run catenary archive discard ${newer.id}`
    ])

    expect((await runCommand(cluster, ['archive', 'discard', newer.id])).code).to.equal(0)
    expect(await actionsOfErasure(former)).to.deep.equal([])
    expect(keys().filter(key => key.includes(newer.partitions[1]!.id))).to.deep.equal([])
    const { id } = await client.openStream('orders')
    expect(keys()).to.include.members(kept.filter(key => key.includes(id)))
  })

  it('deletes the records that only an interrupted run has copied, because they may be unknown copies', async () => {
    const copy = 'a copy about ada'
    const isInBackup = (): boolean => [...store.objects.values()].some(({ data }) => Buffer.from(data).includes(copy))
    await (await client.openStream('orders')).append({ value: 'six' })
    await backup(client, BACKUP)
    await (await client.openStream('orders')).append({ value: copy })
    const undo = patch(BackupFolder.prototype, 'writeManifest', () => async () => {
      throw new Error('killed')
    })
    await failureOf(backup(client, BACKUP)).finally(undo)
    expect(isInBackup()).to.equal(true)
    await replace()
    await restore(client, BACKUP)
    await backup(client, BACKUP)
    expect(isInBackup()).to.equal(false)

    await replace(3)
    await restore(client, BACKUP)
    expect(await textsOf('orders')).to.deep.equal(['one', 'two', 'three', 'four', 'five', 'six'])
  })

  it('prints such a command for a run that ends with a recovery', async () => {
    await replace()
    await restore(client, BACKUP, WITH_ARCHIVE)
    await client.cluster.archive.discard((await client.openStream('orders')).id)
    await append('orders', 'six')
    await replace()
    const { leftOut } = await restore(client, BACKUP, WITH_ARCHIVE)

    expect(leftOut.map(({ name, records }) => [name, records])).to.deep.equal([['orders', 1]])
    expect(await runPipeline(leftOut[0]!.command)).to.equal(0)
    expect(await textsOf('orders')).to.deep.equal(['one', 'two', 'three', 'six'])
  })

  it('counts the later records of the lost cluster and of an abandoned restore of the same run', async () => {
    await replace()
    const before = new Map(store.objects)
    await restore(client, BACKUP, WITH_ARCHIVE)
    await append('orders', 'six')
    store.objects.clear()
    before.forEach((object, key) => store.objects.set(key, object))
    await replace()
    const { leftOut } = await restore(client, BACKUP, WITH_ARCHIVE)
    for (const { command } of leftOut.toSorted((a, b) => b.records - a.records)) {
      expect(await runPipeline(command), command).to.equal(0)
    }

    expect(await textsOf('orders')).to.deep.equal(['one', 'two', 'three', 'four', 'five', 'six'])
  })

  it('names commands that read the run of intact streams, also with partitions', async () => {
    const wide = await client.createStream('wide', { content: 'records', partitions: 2 })
    await wide.append({ value: 'first' }, { partition: 0 })
    await backup(client, BACKUP)
    const { stderr } = await runCommand(cluster, ['restore', BACKUP, '--stream', 'wide', '--stream', 'closed'])
    const outputs: string[] = []
    for (const [, command] of stderr.matchAll(/catenary (read .*)/g)) {
      outputs.push((await runCommand(cluster, command!.split(' '))).stdout)
    }

    expect(outputs).to.deep.equal(['first\n', 'one\ntwo\n'])
  })

  it('prints such commands for partitions, streams of bytes, and streams that need signatures', async () => {
    const wide = await client.createStream('wide', { content: 'records', partitions: 2, requireSignatures: true })
    const raw = await client.createStream('raw', { content: 'bytes' })
    await backup(client, BACKUP)
    for (const partition of [0, 1]) {
      await wide.append({ value: `in ${partition}` }, { partition })
    }
    await raw.append('bytes')
    await client.cluster.archive.flush()
    await replace()
    for (const { command } of (await restore(client, BACKUP, WITH_ARCHIVE)).leftOut) {
      expect(await runPipeline(command), command).to.equal(0)
    }

    expect([await textsOf('wide/0'), await textsOf('wide/1'), await textsOf('raw')])
      .to.deep.equal([['in 0'], ['in 1'], ['bytes']])
  })

  it('keeps the run that a stream waits for among the runs of the backup', async () => {
    await replace(1)
    await client.removeStream('closed')
    await restore(client, BACKUP)
    await backup(client, BACKUP, { keep: 1 })

    expect(await runNumbers()).to.deep.equal([1, 3])
  })

  it('is not needed for a copy of an earlier state, which keeps keys and headers, and can be repeated', async () => {
    const line = `catenary read orders --archive ${BACKUP} --run 1 --binary --encoded | ` +
      'catenary append old --binary --encoded --id run-1'
    const old = await client.createStream('old', { content: 'records' })
    await runPipeline(line, -1)
    expect(await textsOf('old')).to.deep.equal(['one'])

    expect(await runPipeline(line)).to.equal(0)
    expect((await old.poll()).map(block => [block.key(), block.text(), block.headers().tenant]))
      .to.deep.equal([['key of one', 'one', 'north'], ['key of two', 'two', 'north']])
  })

  it("brings back a purged stream from a standby's last run with it, while its neighbors are compacted", async () => {
    const prices = await client.createStream('prices', { compact: true })
    const standby = new RunningStandby(await cluster.operator(), BACKUP, { everyMs: 20_000 })
    try {
      const { written } = await standby.next()
      await purge('orders')
      await standby.next() // This run is complete without the stream, so only the catalog's list keeps the earlier one.
      expect(await restoreUntil(2, { streams: ['orders'] })).to.equal(true)
      for (const price of ['1', '2', '3', '4']) {
        await prices.table().put('apple', price)
        await prices.compact()
        await standby.next()
      }

      expect(written!.isFull).to.equal(false)
      expect(await restore(client, BACKUP)).to.deep.include({ run: written!.run, skipped: [] })
      expect(await textsOf('orders')).to.deep.equal(['one', 'two', 'three', 'four', 'five'])
    } finally {
      await standby.abort()
    }
  })
})
