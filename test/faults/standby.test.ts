import { hostname } from 'node:os'
import { join } from 'node:path'
import { expect } from 'chai'
import {
  ArchiveUnavailableError,
  InvalidArgumentError,
  NotAllowedError,
  StreamUnavailableError
} from '../../src/base/errors.js'
import { BlockKind, Codec } from '../../src/chain/index.js'
import { BackupFolder } from '../../src/features/backup/folder/backup-folder.js'
import { backup, listBackupRuns, restore, verifyBackup } from '../../src/features/backup/index.js'
import { restoreCluster } from '../../src/features/backup/node/restore-cluster.js'
import { collect } from '../client/support.js'
import { Bank } from '../cluster/bank.js'
import { eventually, failureOf } from '../cluster/eventually.js'
import { mountStore } from '../cluster/memory-directory.js'
import { runCommand, Sink } from '../cluster/run-command.js'
import { RunningStandby } from '../cluster/running-standby.js'
import { VirtualCluster } from '../cluster/virtual-cluster.js'
import type { Client, Stream } from '../../src/api/surface.js'
import type { FollowBackupOptions, StandbyRun, StandbyStatus } from '../../src/features/backup/index.js'
import type { BackedUpStream } from '../../src/features/backup/folder/manifest.js'
import type { ShardStatus } from '../../src/protocols/admin/service.js'
import type { MemoryStore } from '../features/archive/memory-store.js'

const BACKUP = '/virtual/standby'

describe('a standby', () => {
  let cluster: VirtualCluster
  let client: Client
  let orders: Stream
  let store: MemoryStore
  let standby: RunningStandby
  let unmount: () => void

  async function start (nodes: number): Promise<void> {
    cluster = await VirtualCluster.start(nodes, { closed: true })
    client = await cluster.operator()
    orders = await client.createStream('orders', { content: 'records', erasable: true, segmentBytes: 64 * 1024 })
    await orders.append({ value: 'first' })
    store = cluster.world.bucket.newMemory()
    unmount = mountStore(BACKUP, store)
  }

  async function follow (options?: FollowBackupOptions, own?: Client): Promise<void> {
    standby = new RunningStandby(own ?? await cluster.operator(), BACKUP, options)
    await caughtUp()
  }

  /** Waits until the standby reports that it has everything up to now, and has tidied up. */
  async function caughtUp (): Promise<StandbyStatus> {
    const nowMs = cluster.now()
    const status = await standby.next(({ moment }) => moment != null && moment.getTime() >= nowMs)
    await cluster.sleep(200)
    return status
  }

  async function replaceCluster (): Promise<void> {
    await standby.abort()
    cluster = await cluster.replace(store)
    client = await cluster.operator()
  }

  async function promote (): Promise<void> {
    await replaceCluster()
    expect((await restore(client, BACKUP)).skipped).to.deep.equal([])
  }

  /** Fills almost half of a segment, in which the text appears once. */
  async function appendLarge (text: string): Promise<void> {
    for (const value of [text, '', '', '']) {
      await orders.append({ value: value.padEnd(7_500) })
    }
  }

  async function textsOf (name: string): Promise<string[]> {
    const stream = await client.openStream(name)
    return (await collect(stream.stream({ fresh: true }))).map(block => block.text())
  }

  async function entryOf (name: string): Promise<BackedUpStream | undefined> {
    const folder = await BackupFolder.open(store)
    return (await folder.manifest()).streams.find(stream => stream.name === name)
  }

  /** Returns a client to which the nodes report other shards of `orders` than they have. */
  async function deceived (change: (shard: ShardStatus, node: number) => ShardStatus[]): Promise<Client> {
    const own = await cluster.operator()
    const { connector } = own.context
    const honest = connector.status.bind(connector)
    const status: typeof honest = async (peer, signal) => {
      const real = await honest(peer, signal)
      const node = cluster.indexOf(peer.peerId)
      return {
        ...real,
        shards: real.shards.flatMap(shard => shard.stream === orders.id ? change(shard, node) : [shard])
      }
    }
    Object.assign(connector, { status })
    return own
  }

  /** Creates a stream with a single copy, and returns it with the index of its node. */
  async function createLonely (): Promise<{ lonely: Stream, node: number }> {
    const lonely = await client.createStream('lonely', { content: 'bytes', replication: 1 })
    await lonely.append('alone')
    return { lonely, node: cluster.indexOf((await cluster.masterOf(client, lonely)).peerId) }
  }

  const runNumbers = async (): Promise<number[]> => (await listBackupRuns(BACKUP)).map(({ run }) => run)
  const partsOf = ({ id }: Stream): string[] =>
    [...store.objects.keys()].filter(key => key.includes(id) && key.endsWith('.frames'))
  const keysWith = (text: string): string[] =>
    [...store.objects].filter(([, { data }]) => Buffer.from(data).includes(text)).map(([key]) => key)

  afterEach(async () => {
    await standby?.abort()
    unmount()
    await cluster.stop()
  })

  describe('of one node', () => {
    beforeEach(async () => await start(1))

    it('writes one file for a changed stream, and asks nothing about idle and locked ones', async () => {
      const idle = await client.createStream('idle', { content: 'bytes' })
      const locked = await client.createStream('locked', { content: 'bytes' })
      await idle.append('one')
      await locked.lock()
      const own = await cluster.operator()
      await follow({}, own)
      await caughtUp()
      const requests: string[] = []
      store.before = (operation, key) => {
        requests.push(...key.startsWith('streams/') ? [`${operation} ${key.split('/')[1]}`] : [])
      }
      const { connector } = own.context
      const realRead = connector.read.bind(connector)
      const asked = new Set<string>()
      const read: typeof realRead = (peer, request, ...others) => {
        asked.add(request.stream)
        return realRead(peer, request, ...others)
      }
      Object.assign(connector, { read })
      await orders.append({ value: 'second' })
      await caughtUp()
      await caughtUp()

      expect(requests).to.deep.equal([`put ${orders.id}`])
      expect([...asked]).to.have.members([cluster.file.cluster, orders.id])
    })

    it('keeps few runs, parts and blocks of the catalog, and can be verified while it merges parts', async () => {
      await cluster.sleep(10_000) // The node first announces itself in the catalog.
      const catalog = await client.openStream(cluster.file.cluster)
      const { end } = await catalog.tail()
      await appendLarge('large')
      await follow({ everyMs: 1_000 })
      const [large] = partsOf(orders)
      const addRuns = async (count: number): Promise<void> => {
        for (let index = 0; index < count; index++) {
          await orders.append({ value: 'more' })
          await caughtUp()
        }
      }
      await addRuns(62)
      expect(partsOf(orders)).to.have.length(63)
      const last = partsOf(orders).at(-1)
      store.before = async (operation, key) => {
        if (operation === 'get' && key === last) {
          store.before = () => {}
          await addRuns(1)
        }
      }

      expect((await verifyBackup(BACKUP)).errors).to.deep.equal([])
      expect(partsOf(orders)).to.have.length(2).and.include(large)
      expect(await runNumbers()).to.deep.equal([1, 63, 64])
      expect((await catalog.tail()).end, 'the announcement, and two reports').to.equal(end + 3)
    })

    it('copies lost files again for a full run, keeps only full runs, and drops what none of them has', async () => {
      const idle = await client.createStream('idle', { content: 'bytes' })
      await idle.append('one')
      await follow({ fullEveryMs: 30_000, keep: 2 })
      store.objects.delete(partsOf(idle)[0]!)
      for (const text of ['a', 'b', 'c', 'short-lived', 'd', 'e', 'f']) {
        await appendLarge(text)
      }
      await caughtUp()
      expect(keysWith('short-lived')).to.have.length(1)
      await orders.trim({ before: (await orders.tail()).end })
      const second = await standby.next(({ written }) => written?.isFull)
      await cluster.sleep(200)
      expect(await runNumbers()).to.deep.equal([1, second.written!.run])
      expect(keysWith('short-lived')).to.deep.equal([])
      expect((await verifyBackup(BACKUP, { run: 1 })).errors).to.deep.equal([])

      const third = await standby.next(({ written }) => written?.isFull)
      await cluster.sleep(200)
      expect(await runNumbers()).to.deep.equal([second.written!.run, third.written!.run])
      expect((await verifyBackup(BACKUP)).errors).to.deep.equal([])
    })

    for (const isDamaged of [false, true]) {
      it(`verifies ${isDamaged ? 'a damaged' : 'an intact'} backup while a full run deletes trimmed files`, async () => {
        const idle = await client.createStream('idle', { content: 'bytes' })
        await idle.append('one')
        await follow({ fullEveryMs: 30_000 })
        await orders.trim({ before: 'end' })
        await orders.append({ value: 'short-lived' })
        await caughtUp()
        const [part] = keysWith('short-lived')
        let isOvertaken = false
        store.before = async (operation, key) => {
          if (operation === 'get' && key === part && !isOvertaken) {
            isOvertaken = true
            await orders.trim({ before: 'end' })
            await standby.next(({ written }) => written?.isFull)
            await cluster.sleep(200)
          }
        }
        if (isDamaged) {
          const { data } = store.objects.get(partsOf(idle)[0]!)!
          data[Buffer.from(data).indexOf('one')]! ^= 1
        }
        const { errors } = await verifyBackup(BACKUP)

        expect(keysWith('short-lived')).to.deep.equal([])
        expect(errors.map(({ message }) => message.includes(idle.id))).to.deep.equal(isDamaged ? [true] : [])
      })
    }

    it('uses up none of its kept runs when it restarts', async () => {
      const options = { fullEveryMs: 60_000, keep: 2 }
      for (let start = 0; start < 4; start++) {
        await follow(options)
        await standby.abort()
      }
      expect((await runNumbers())[0]).to.equal(1)

      await cluster.sleep(60_000)
      await follow(options)
      const [{ run }] = standby.statuses.flatMap(({ written }) => written?.isFull === true ? [written] : []) as [
        StandbyRun
      ]
      expect(await runNumbers()).to.deep.equal([1, run])
    })

    it('follows erasures, permissions, settings and removals of streams that get no records', async () => {
      const { token } = await orders.append({ value: 'a secret' })
      const other = await client.createStream('other', { content: 'bytes' })
      await follow()
      expect(keysWith('a secret')).to.have.length(1)
      await orders.erase([token], { delayMs: 0 })
      await other.alter({ readers: [client.peerId] })
      await caughtUp()
      expect(keysWith('a secret')).to.deep.equal([])
      expect((await entryOf('other'))!.settings.readers).to.deep.equal([client.peerId])

      await orders.alter({ segmentBytes: 128 * 1024 })
      await other.remove()
      await caughtUp()
      expect((await entryOf('orders'))!.settings.segmentBytes).to.equal(128 * 1024)
      expect(await entryOf('other')).to.equal(undefined)
      await promote()
      expect(await textsOf('orders')).to.deep.equal(['first'])
    })

    it('follows a locked stream that was purged and restored without its lock between two runs', async () => {
      const { run } = await backup(client, BACKUP)
      await orders.lock()
      await follow({ everyMs: 60_000 })
      await orders.remove({ graceMs: 0 })
      await eventually('it is purged', async () => (await client.listRemoved()).length === 0)
      await restore(client, BACKUP, { run, streams: ['orders'] })
      client = await cluster.operator()
      await (await client.openStream('orders')).append({ value: 'second' })
      await standby.finish()
      await promote()

      expect(await textsOf('orders')).to.deep.equal(['first', 'second'])
    })

    it('reports the old moment while the bucket or the cluster is unreachable, and then continues', async () => {
      await follow()
      const { moment } = await caughtUp()
      store.isDown = true
      await orders.append({ value: 'second' })
      await cluster.sleep(60_000)
      const withoutBucket = await standby.next(() => true)
      expect(withoutBucket.error).to.be.instanceOf(ArchiveUnavailableError)
      expect(withoutBucket.moment).to.deep.equal(moment)

      await cluster.stopNode(0)
      store.isDown = false
      await cluster.sleep(60_000)
      const withoutCluster = await standby.next(() => true)
      expect(withoutCluster.error).to.be.instanceOf(StreamUnavailableError)
      expect(withoutCluster.moment).to.deep.equal(moment)
      expect(await failureOf(standby.finish())).to.be.instanceOf(StreamUnavailableError)

      standby = new RunningStandby(await cluster.operator(), BACKUP)
      expect((await standby.next(({ error }) => error)).moment).to.deep.equal(moment)
      await cluster.startNode(0)
      await caughtUp()
      expect(await runNumbers()).to.deep.equal([1, 2, 3])
      await promote()
      expect(await textsOf('orders')).to.deep.equal(['first', 'second'])
    })

    it('waits longer for a stream that was too slow for the previous run', async () => {
      const own = await cluster.operator()
      await follow({}, own)
      const { connector } = own.context
      const quick = connector.certify.bind(connector)
      const certify: typeof quick = async (...args) => {
        await cluster.time.clock.delay(2_500)
        return await quick(...args)
      }
      Object.assign(connector, { certify })
      await orders.append({ value: 'second' })

      expect((await standby.next()).written!.missing).to.deep.equal(['orders'])
      expect((await standby.next()).written!.missing).to.deep.equal([])
    })

    it('keeps the compression of an open segment, and of a segment whose seal comes in a later run', async () => {
      const names = ['open', 'sealed']
      for (const name of names) {
        const writer = (await client.createStream(name, { content: 'records' })).writer({ compression: 'zstd' })
        writer.write({ value: 'compressible '.repeat(2_000) })
        await writer.close()
      }
      await follow()
      await (await client.openStream('sealed')).lock()
      await caughtUp()
      await promote()

      for (const name of names) {
        const batches = await collect((await client.openStream(name)).frames())
        const data = batches.flatMap(({ frames }) => frames).filter(({ kind }) => kind === BlockKind.data)
        expect(data.map(({ codec }) => codec), name).to.deep.equal([Codec.zstd])
      }
    })

    it('keeps others from promoting or writing, and stops if it loses its lock', async () => {
      await follow()
      const refusal = await failureOf(
        restoreCluster(join(cluster.dir, 'west'), { backup: BACKUP, recoveryKey: 'new', nodes: 1 })
      )
      expect(refusal).to.be.instanceOf(InvalidArgumentError)
      expect(refusal.message).to.contain(`while process ${process.pid} on ${hostname()} is writing`)
      expect((await failureOf(new RunningStandby(client, BACKUP).ended)).message).to.contain('is writing to')

      store.objects.delete([...store.objects.keys()].find(key => key.startsWith('in-use-'))!)
      expect((await failureOf(standby.ended)).message).to.contain('another process has taken over')
    })

    it('refuses wrong options, and a key without the permissions', async () => {
      const cases = [
        [['--follow', '--from-data', 'node'], "--from-data can't be combined with --follow"],
        [['--every', '5s'], '--every needs --follow'],
        [['--metrics', '9465'], '--metrics needs --follow'],
        [['--follow', '--metrics', 'west'], 'invalid address west'],
        [['--follow', '--every', '10ms'], 'expected a duration from 1s']
      ] as const
      for (const [args, message] of cases) {
        const { code, stderr } = await runCommand(cluster, ['backup', BACKUP, ...args])
        expect(stderr).to.contain(message)
        expect(code).to.equal(2)
      }
      expect(await failureOf(new RunningStandby(await cluster.connect(), BACKUP).ended)).to.be.instanceOf(
        NotAllowedError
      )
      expect(store.objects.size).to.equal(0)
    })

    it('ends with one more run when it is interrupted', async () => {
      const interrupt = new AbortController()
      const stderr = new Sink()
      const running = runCommand(cluster, ['backup', BACKUP, '--follow', '--every', '1h'], {
        interrupt: interrupt.signal,
        stderr
      })
      await eventually(
        'the first run is reported',
        () => /^run 1 has everything up to \S+, 1 s ago$/m.test(stderr.text)
      )
      await orders.append({ value: 'last' })
      interrupt.abort()

      expect((await running).code).to.equal(0)
      expect((await entryOf('orders'))!.end).to.equal(2)
    })

    it('exits with 1 if it follows the old region after a promotion', async () => {
      await follow()
      await standby.finish()
      const west = await cluster.successor(store)
      try {
        await restore(await west.operator(), BACKUP)
        await orders.append({ value: 'only in the old region' })
        const keys = [...store.objects.keys()]
        const { code, stderr } = await runCommand(cluster, ['backup', BACKUP, '--follow'])

        expect(stderr).to.contain('another cluster was restored from this backup')
        expect(code).to.equal(1)
        expect([...store.objects.keys()]).to.deep.equal(keys)
      } finally {
        await west.stop()
      }
    })

    it('is promoted from the recorded run, although the former nodes have added a newer one', async () => {
      const { run } = await backup(client, BACKUP)
      const west = await cluster.successor(store)
      try {
        await client.createStream('late', { content: 'bytes' })
        await follow()
        await standby.finish()
        const report = await restore(await west.operator(), BACKUP)

        expect(report.streams.map(({ name }) => name)).to.deep.equal(['orders'])
        expect(report).to.deep.include({ run }).and.have.nested.property('backup.omitted')
      } finally {
        await west.stop()
      }
    })

    it('does not call a backup empty that it could not read', async () => {
      await follow()
      await standby.finish()
      store.isDown = true
      const interrupt = new AbortController()
      const stderr = new Sink()
      const running = runCommand(cluster, ['backup', BACKUP, '--follow'], { interrupt: interrupt.signal, stderr })
      await eventually('a failure is reported', () => stderr.text.includes('Trying again'))
      interrupt.abort()

      expect((await running).code).to.equal(1)
      expect(stderr.text).to.contain("The backup isn't known to have a complete run")
    })

    it('says how to finish a promotion after an outage, and where it has cut each partition', async () => {
      const wide = await client.createStream('wide', { content: 'bytes', partitions: 2 })
      await wide.append('one', { partition: 1 })
      await follow()
      await replaceCluster()
      store.before = (_, key) => {
        store.isDown ||= key.startsWith('streams/')
      }
      expect((await restore(client, BACKUP)).skipped[0]!.reason).to.contain('Run the restore again')
      store.before = () => {}
      store.isDown = false
      expect((await restore(client, BACKUP)).skipped).to.deep.equal([])

      const { stderr } = await runCommand(cluster, ['stream', 'recoveries', 'wide'])
      expect(stderr).to.match(/cut at height 0, .* in wide$/m).and.match(/cut at height 1, .* in wide\/1$/m)
    })

    it('is promoted in stages, of which the first lets a group commit transactions', async () => {
      await client.createStream('a-idle', { content: 'bytes', partitions: 60, segmentBytes: 64 * 1024 })
      const wide = await client.createStream('wide', { content: 'bytes', partitions: 3 })
      const old = await Bank.create(client)
      await follow()
      await cluster.sleep(11_000)
      await wide.append('busy', { partition: 2 })
      await old.whileBooking(async () => await old.request(0, 5))
      await caughtUp()
      await replaceCluster()
      const plans: string[][] = []
      const stopped = await failureOf(restore(client, BACKUP, {
        onPlan: async ({ streams, later }) => {
          plans.push(streams.map(({ name }) => name.replace(/-\d+$/, '')).sort())
          if (plans.length === 2) {
            const bank = await Bank.open(client)
            await bank.whileBooking(async () => await bank.request(5, 10))
          }
          if (later == null) {
            throw new Error('not confirmed')
          }
        }
      }))

      expect(stopped.message).to.equal('not confirmed')
      expect(plans.slice(0, 2)).to.deep.equal([
        [
          '/groups/transactions',
          'booked',
          'credits',
          'debits',
          'debits/1',
          'transfers',
          'transfers/groups/bank',
          'wide',
          'wide/2'
        ],
        ['orders', 'wide/1']
      ])
      const { streams, skipped } = await restore(client, BACKUP)
      expect(skipped).to.deep.equal([])
      expect(streams.filter(({ recovery }) => recovery != null)).to.have.length(
        71 - plans[0]!.length - plans[1]!.length
      )
      expect(await (await Bank.open(client)).audit()).to.deep.equal({
        transfers: 10,
        booked: 10,
        debits: 10,
        credits: 10,
        wrongBalances: 0
      })
    })
  })

  describe('of three nodes', () => {
    beforeEach(async () => await start(3))

    it('is promoted while a new node is still starting, and names a node that stays away', async () => {
      await follow()
      await replaceCluster()
      await cluster.sleep(10_000)
      await cluster.stopNode(2)
      const { skipped } = await restore(client, BACKUP)
      expect(skipped.map(({ name }) => name)).to.deep.equal(['orders'])
      expect(skipped[0]!.reason).to.include("doesn't answer")

      const restoring = restore(client, BACKUP)
      await cluster.sleep(15_000)
      await cluster.startNode(2)

      expect((await restoring).skipped).to.deep.equal([])
      expect(await textsOf('orders')).to.deep.equal(['first'])
    })

    it('has whole transactions in every run, also if their streams looked idle when the run began', async () => {
      const left = await client.createStream('left', { content: 'bytes' })
      const right = await client.createStream('right', { content: 'bytes' })
      const commit = async (): Promise<unknown> =>
        await client.transaction(tx => {
          tx.append(left, 'one')
          tx.append(right, 'one')
        })
      await commit()
      const own = await cluster.operator()
      const { proven } = own.context
      const newest = proven.newest.bind(proven)
      let isArmed = false
      // A run looks up a changed stream after the nodes' first reports, and before it pauses commits.
      proven.newest = async (of, ...others) => {
        if (isArmed && of.stream === left.id) {
          isArmed = false
          await commit()
        }
        return await newest(of, ...others)
      }
      await follow({}, own)
      await left.append('plain')
      isArmed = true
      await standby.next()

      expect([(await entryOf('left'))!.end, (await entryOf('right'))!.end]).to.deep.equal([3, 2])
    })

    it('continues without a stream that does not answer, and keeps the last run that has it', async () => {
      const { lonely, node } = await createLonely()
      await follow()
      await lonely.append('later')
      const { moment, written } = await caughtUp()
      cluster.killNode(node)
      await orders.append({ value: 'second' })
      const status = await standby.next(({ written }) => written?.run === 8)
      await cluster.sleep(200)

      expect(status.written!.missing).to.deep.equal(['lonely'])
      expect(status.moment).to.deep.equal(moment)
      expect(await runNumbers()).to.deep.equal([1, written!.run, 7, 8])
      expect((await failureOf(standby.finish())).message).to.contain('may lack records of lonely')
      await promote()
      expect(await textsOf('lonely')).to.deep.equal(['alone', 'later'])
      expect(await textsOf('orders')).to.deep.equal(['first'])
    })

    it('keeps the files of a new stream that a failed attempt has copied, while that stream is missing', async () => {
      await backup(client, BACKUP)
      const { node } = await createLonely()
      store.before = (operation, key) => {
        if (operation === 'put' && key.startsWith('runs/')) {
          throw new ArchiveUnavailableError(store.location, 'the test refuses it')
        }
      }
      standby = new RunningStandby(await cluster.operator(), BACKUP, { everyMs: 30_000 })
      await standby.next(({ error }) => error)
      const { process } = cluster.world.machines[node]!.life!
      process.stop()
      try {
        store.before = () => {}
        await standby.next(({ written }) => written?.missing.includes('lonely'))
        await cluster.sleep(200)
        expect(keysWith('alone')).to.have.length(1)
      } finally {
        process.goOn()
      }
      await caughtUp()

      await promote()
      expect(await textsOf('lonely')).to.deep.equal(['alone'])
    })

    it('writes no torn run', async () => {
      const { lonely, node } = await createLonely()
      await follow()
      const { moment, written } = await caughtUp()
      await client.transaction(tx => {
        tx.append(lonely, 'half')
        tx.append(orders, { value: 'half' })
      })
      cluster.killNode(node)
      await cluster.sleep(20_000)
      const status = await standby.next(() => true)

      expect(status.error?.message).to.contain('because it lacks lonely')
      expect(status.moment).to.deep.equal(moment)
      expect(await runNumbers()).to.deep.equal([1, written!.run])
      await promote()
      expect(await textsOf('orders')).to.deep.equal(['first'])
    })

    it('writes no torn run after an outage during which the coordinators have forgotten a transaction', async () => {
      const { lonely, node } = await createLonely()
      await follow()
      await standby.finish()
      await client.transaction(tx => {
        tx.append(lonely, 'half')
        tx.append(orders, { value: 'half' })
      })
      await cluster.sleep(5_000)
      await cluster.stopNode(node)
      await cluster.sleep(11 * 60_000)
      standby = new RunningStandby(await cluster.operator(), BACKUP)
      for (let attempt = 0; attempt < 2; attempt++) {
        const status = await standby.next(({ written, error }) => written ?? error)
        expect(status.error?.message).to.contain('because it lacks lonely')
      }

      await cluster.startNode(node)
      await caughtUp()
    })

    it('writes no torn run after a new master has made a coordinator forget a transaction', async () => {
      const { lonely, node } = await createLonely()
      await client.transaction(tx => tx.append(orders, { value: 'starts the coordinator' }))
      await follow({ everyMs: 60_000 })
      await client.transaction(tx => {
        tx.append(lonely, 'half')
        tx.append(orders, { value: 'half' })
      })
      await cluster.sleep(5_000)
      for (const index of [0, 1, 2]) {
        await cluster.stopNode(index)
      }
      await Promise.all([0, 1, 2].filter(index => index !== node).map(async index => await cluster.startNode(index)))
      const status = await standby.next(({ written, error }) => written ?? error)

      expect(status.error?.message).to.contain('because it lacks lonely, which transactions may have written to')
    })

    it('keeps up while any one node is stalled', async () => {
      const bank = await Bank.create(client)
      await follow()
      for (const [index, { life }] of cluster.world.machines.entries()) {
        life!.process.stop()
        try {
          await bank.whileBooking(async () => await bank.request(index, index + 1))
          await caughtUp()
          expect((await entryOf('credits'))!.end).to.equal((await bank.credits.tail()).end)
        } finally {
          life!.process.goOn()
        }
        await cluster.sleep(5_000)
      }
      expect(standby.statuses.flatMap(({ written }) => written?.missing ?? [])).to.deep.equal([])
    })

    it('keeps up while a follower answers, but lags behind its master', async () => {
      await follow()
      const { peerId: master } = await cluster.masterOf(client, orders)
      const follower = cluster.file.nodes.find(({ peerId }) => peerId !== master)!.peerId
      cluster.world.network.cut(master, follower)

      for (let number = 0; number < 12; number++) {
        await orders.append({ value: String(number) })
        const { written, moment } = await standby.next()

        expect(written!.missing).to.deep.equal([])
        expect(cluster.now() - moment!.getTime()).to.be.below(3_000)
      }
    })

    it('copies the lock of a stream, although a node has not learned of that lock', async () => {
      await orders.alter({ segmentBytes: 128 * 1024 })
      await orders.append({ value: 'second' })
      await orders.lock()
      const own = await cluster.operator()
      const { metadata } = own.context
      const honest = metadata.newest.bind(metadata)
      metadata.newest = async (stream, signal) => ({ ...await honest(stream, signal), locked: false })
      await follow({}, own)

      expect((await entryOf('orders'))!.isLocked).to.equal(true)
      await promote()
      expect(await textsOf('orders')).to.deep.equal(['first', 'second'])
    })

    it('restores a locked stream from a run that does not mark it as locked', async () => {
      await orders.alter({ segmentBytes: 128 * 1024 })
      await orders.append({ value: 'second' })
      await orders.lock()
      await follow()
      await standby.abort()
      const folder = await BackupFolder.open(store)
      const manifest = await folder.manifest()
      const streams = manifest.streams.map(stream => ({ ...stream, isLocked: false }))
      await folder.writeManifest({ ...manifest, streams })

      expect((await verifyBackup(BACKUP, { recoveryKey: client.peerId })).errors).to.deep.equal([])
      await promote()
      expect(await textsOf('orders')).to.deep.equal(['first', 'second'])
    })

    it('copies a record that one node denies, although another node lags', async () => {
      await follow({}, await deceived((shard, node) => node === 2 ? [shard] : [{ ...shard, end: 1, commitEnd: 1 }]))
      await orders.append({ value: 'second' })
      await caughtUp()

      expect((await entryOf('orders'))!.end).to.equal(2)
    })

    it('counts a node once, however often it lists a shard', async () => {
      await follow(
        {},
        await deceived((shard, node) => node === 0 ? [shard, shard].map(one => ({ ...one, end: 1 })) : [])
      )
      await orders.append({ value: 'second' })
      await caughtUp()

      expect((await entryOf('orders'))!.end).to.equal(2)
    })

    it('lets its age grow while a shard has blocks that the others do not serve', async () => {
      let hidden = 0
      await follow({}, await deceived((shard, node) => [{ ...shard, end: shard.end + (node === 1 ? hidden : 0) }]))
      const { moment } = await caughtUp()
      hidden = 1
      await cluster.sleep(10_000)
      const status = await standby.next()

      expect(status.moment).to.deep.equal(moment)
      expect(status.written!.disputed).to.deep.equal([{ name: 'orders', peerId: cluster.node(1).peerId }])
      expect((await listBackupRuns(BACKUP)).at(-1)).to.deep.include({ moment })
      hidden = 0
      await caughtUp()
    })
  })
})
