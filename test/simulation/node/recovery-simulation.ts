/**
 * Two of five nodes are lost permanently, after they have committed blocks that no other node has. Every stream that
 * has lost its majority is recovered, by operators that die and compete, while nodes crash. A writer, a group and a
 * pipeline work before and after, and the streams of all three are cut at different times.
 */
import { inCutOrder } from '../../../src/features/backup/copy/cut-order.js'
import { CatenaryError, TrimmedError } from '../../../src/base/errors.js'
import { recoveredSource } from '../../../src/client/admin/recover.js'
import { CHECKPOINT_EVERY_MS } from '../../../src/features/pipelines/client/pipeline-lock.js'
import { random, randomInteger } from '../../../src/replication/random.js'
import { CalmCluster } from './calm-cluster.js'
import { OPERATOR, peerIdOf } from './keys.js'
import { valueOf } from './losses.js'
import { oneOf } from './machine.js'
import { catalogFirst, misrecover } from './misrecover.js'
import { backUp } from './sim-backup.js'
import { TraceHash } from './trace-hash.js'
import { must, Violation } from './violation.js'
import type { SegmentOwner } from '../../../src/actors/shard/segment-owner.js'
import type { Height, StreamId } from '../../../src/chain/index.js'
import type { Client, Stream } from '../../../src/api/surface.js'
import type { Machine } from './machine.js'
import type { SimProcess } from './sim-process.js'
import type { BrokenNode, NodeOutcome } from './world.js'

const MACHINES = 5
const SEGMENT_BYTES = 64 * 1024
const GROUP = { from: 'start', sessionTimeoutMs: 2_000 } as const
const APPEND_EVERY_MS = 50
const PAUSE_MS = 100
/** how long the lost nodes may work on their own */
const APART_MS_MAX = 1_000
/** how long the group, the pipeline and the erasers may take after the last fault */
const HEAL_MS = 40_000
/** one in this many seeds backs the cluster up before the loss */
const BACKUPS_EVERY = 3

/** Whose nodes are lost. `whole target` has only two shards, so that nothing is left of it. */
const VICTIMS = [
  'source',
  'source',
  'target',
  'whole target',
  'source/groups/counted',
  'target/pipelines/made'
] as const
type Victim = typeof VICTIMS[number]
const NOTICED_WITH: Partial<Record<BrokenNode, Victim>> = {
  'no-gap': 'source',
  'catalog-first': 'source',
  'trusted-checkpoint': 'whole target',
  'old-fences': 'source/groups/counted'
}

type Process = ReturnType<CalmCluster['start']>

export class RecoverySimulation extends CalmCluster {
  readonly #seed: number
  readonly #mistakes: readonly BrokenNode[]
  /** the value of each acknowledged height of the source */
  readonly #acknowledged = new Map<Height, string>()
  /** values that were acknowledged after the last recovery */
  readonly #new: string[] = []
  readonly #consumed = new Set<string>()
  /** values whose erasure is committed */
  readonly #erased: string[] = []
  #phase: 'before' | 'lost' | 'after' = 'before'
  /** the highest fence that a member has got before the loss */
  #fence = 0
  #values = 0

  constructor (seed: number, trace?: (line: string) => void, mistakes: readonly BrokenNode[] = []) {
    super(seed, MACHINES, { trace, catalogReplication: MACHINES })
    this.#seed = seed
    this.#mistakes = mistakes
  }

  async run (): Promise<NodeOutcome> {
    const recoverRightly = misrecover(this.#mistakes)
    let violation: string | undefined
    try {
      await this.#run()
    } catch (err) {
      violation = `after ${this.timeline.nowMs.toFixed(1)} ms: ${err instanceof Violation ? err.message : String(err)}`
    } finally {
      recoverRightly()
      this.end()
    }
    const hash = new TraceHash()
    hash.add(this.timeline.nowMs, this.random.seed)

    return { seed: this.#seed, counts: this.coverage.counts, trace: hash.digest(), violation }
  }

  async #run (): Promise<void> {
    await this.pass(1_500)
    const prepared = this.#mistakes.flatMap(mistake => NOTICED_WITH[mistake] ?? [])
    const victim = oneOf(this, prepared.length > 0 ? prepared : VICTIMS)!
    const create = async (name: string, replication: number): Promise<Stream> =>
      await this.until(this.operator.createStream(name, { content: 'bytes', replication, segmentBytes: SEGMENT_BYTES }))
    const source = await create('source', 3)
    await create('target', victim === 'whole target' ? 2 : 3)
    let workers = this.#startWorkers()
    await this.pass(1_000 + 1_000 * random(this.random))
    // an erasure would seal the target's segment, which no recovery can bring back. The pipeline writes a checkpoint
    if (victim === 'whole target') {
      await this.pass(CHECKPOINT_EVERY_MS)
    } else {
      await this.#erase(source, random(this.random) < 0.5 ? 0 : 3_000)
    }
    if (victim !== 'whole target' && (this.#seed % BACKUPS_EVERY === 1 || this.#mistakes.includes('catalog-first'))) {
      await this.#backUp(source)
    }
    await this.#eventually(
      'the catalog has a shard on each node',
      () => this.#mastersOf(this.cluster.cluster)[0]?.descriptor.shards.length === MACHINES
    )

    const streams = await this.#loseNodes(victim.replace('whole ', ''))
    if (prepared.length > 0 || random(this.random) < 0.5) {
      workers.forEach(({ process }) => {
        process.kill()
      })
      workers = []
    }
    for (const stream of streams) {
      await this.#recover(stream)
    }
    this.#phase = 'after'
    workers = workers.length > 0 ? workers : this.#startWorkers()
    await this.#eventually('new blocks are acknowledged', () => this.#new.length >= 20)
    workers[0]!.process.kill()

    await this.#check()
  }

  /** Starts a writer, a member of a group and a pipeline. They begin again after any error that a user may get. */
  #startWorkers (): Process[] {
    const works: ReadonlyArray<(client: Client, process: SimProcess) => Promise<void>> = [
      async (client, process) => {
        const writer = (await client.openStream('source')).writer()
        while (true) {
          const value = `value ${this.#values++}.`
          const isNew = this.#phase === 'after'
          const data = Buffer.alloc(randomInteger(this.random, 100, 4_000))
          data.write(value)
          this.#onAcknowledged(value, (await writer.append(data)).height, isNew)
          await process.delay(APPEND_EVERY_MS)
        }
      },
      async client => {
        const isLate = this.#phase === 'after'
        await (await client.openStream('source')).group('counted', GROUP).consume(({ record: block, fence }) => {
          this.#consumed.add(valueOf(block.data))
          this.#fence = this.#phase === 'before' ? Math.max(this.#fence, fence) : this.#fence
          if (isLate && fence <= this.#fence) {
            this.fail(
              new Violation(`block ${block.height} has the fence ${fence}, and a store has seen ${this.#fence}`)
            )
          }
        })
      },
      async client => {
        const [source, target] = [await client.openStream('source'), await client.openStream('target')]
        await source.pipe(target, { name: 'made', map: ({ data }) => valueOf(data).toUpperCase() }).catch(async err => {
          // it never skips blocks automatically, not even those that were lost
          if (err instanceof TrimmedError) {
            await target.pipeline('made').delete()
          }
          throw err
        })
      }
    ]

    // the pipeline needs the permission to erase its results
    return works.map((work, index) => {
      const { client, process } = this.start(index === works.length - 1 ? OPERATOR : peerIdOf(100 + index))
      void (async () => {
        while (true) {
          await work(client, process).catch((err: unknown) => {
            this.#onError(process, err)
          })
          await process.delay(PAUSE_MS)
        }
      })()

      return { client, process }
    })
  }

  #onError (process: SimProcess, err: unknown): void {
    this.trace?.(`${process.name}: ${String(err)}`)
    if (!(err instanceof CatenaryError) || ['InvariantError', 'InternalError', 'BrokenChainError'].includes(err.name)) {
      this.fail(err)
    }
  }

  #onAcknowledged (value: string, height: Height, isNew: boolean): void {
    const before = this.#acknowledged.get(height)
    if (before != null) {
      this.fail(new Violation(`height ${height} was acknowledged for ${before} and for ${value}`))
    }
    this.#acknowledged.set(height, value)
    if (isNew) {
      this.#new.push(value)
    }
  }

  /** Erases the last acknowledged block, which is likely to be in the segment that will be recovered. */
  async #erase (source: Stream, delayMs: number): Promise<void> {
    await this.#eventually('a block is acknowledged', () => this.#acknowledged.size > 0)
    const [height, value] = [...this.#acknowledged].at(-1)!
    await this.until(source.erase([height], { delayMs }))
    this.#erased.push(value)
  }

  /** Erases a block while a backup runs, at a random one of its steps. */
  async #backUp (source: Stream): Promise<void> {
    const { client, process } = this.start(OPERATOR)
    const order = this.#mistakes.includes('catalog-first') ? catalogFirst : inCutOrder
    const [height, value] = [...this.#acknowledged].findLast(([, value]) => !this.#erased.includes(value))!
    const pause = async (): Promise<void> => await process.delay(5 * PAUSE_MS * random(this.random))
    const [erased] = await this.until(Promise.all([
      backUp(client, order, pause),
      pause().then(async () => await source.erase([height], { delayMs: 0 }))
    ]))
    this.#erased.push(value)
    this.coverage.count('erased blocks backed up', erased)
  }

  #mastersOf (stream?: StreamId): SegmentOwner[] {
    return this.lives.flatMap(({ core }) => [...core?.owners ?? []]).filter(owner =>
      owner.role === 'master' && owner.certificate == null && (stream ?? owner.stream) === owner.stream
    )
  }

  /** Loses a stream's master and another one of its shards. Returns all streams, in a random order. */
  async #loseNodes (name: string): Promise<StreamId[]> {
    const others = (): SegmentOwner[] => this.#mastersOf().filter(({ stream }) => stream !== this.cluster.cluster)
    await this.#eventually('all four streams have a master', () => others().length === 4)
    const streams = others().map(({ stream }) => ({ stream, order: random(this.random) })).sort((a, b) =>
      a.order - b.order
    )
    const { master, descriptor: { shards } } = others().find(({ descriptor }) => descriptor.settings.name === name)!
    const second = oneOf(this, shards.filter(({ peerId }) => peerId !== master))!.peerId
    const lost = this.machines.filter(({ peerId }) => peerId === master || peerId === second)

    // if they still reach some nodes, a group or pipeline on them gets blocks from there
    const apart = random(this.random) < 0.3 ? this.machines : shards
    for (const { peerId } of lost) {
      for (const other of apart.filter(other => lost.every(machine => machine.peerId !== other.peerId))) {
        this.network.cut(peerId, other.peerId)
        this.network.cut(other.peerId, peerId)
      }
    }
    await this.pass(APART_MS_MAX * random(this.random))
    this.#phase = 'lost'
    lost.forEach(machine => {
      machine.leave()
      this.coverage.count('machines lost permanently')
    })
    await this.pass(4_000)
    for (const { peerId } of lost) {
      await this.until(this.operator.cluster.remove(peerId, { force: true, acceptLoss: true }))
    }

    return streams.map(({ stream }) => stream)
  }

  async #recover (stream: StreamId): Promise<void> {
    const { client: { recoverer }, process } = this.start(OPERATOR)
    const signal = process.timeout(HEAL_MS)
    const plan = await this.until(
      recoverer.survey(stream, signal).then(async survey => await recoverer.plan(survey, [], signal))
    )
    if (plan.needs !== 'signing') {
      return
    }

    // a thief of the recovery key can't write to the catalog
    const stolen = await this.until(recoverer.sign(plan, {}, signal))
    const { number, next } = stolen.recovery
    const offered = { from: number, to: number + 1, sources: [recoveredSource(plan.cut, stolen)] }
    recoverer.serve(plan, offered, signal).catch(() => {/* it is refused, or waits in vain */})
    await this.pass(1_000)
    process.kill()
    must(
      this.lives.every(({ core }) => [...core?.owners ?? []].every(({ segment }) => segment !== next)),
      () => `a node has followed a recovery of ${plan.name} that the catalog doesn't list`
    )

    for (let killed = randomInteger(this.random, 0, 3); killed > 0; killed--) {
      const { client, process } = this.start(OPERATOR)
      client.recoverStream(stream, { acceptLoss: true }).catch(() => {/* the next attempt is checked */})
      await this.pass(150 * random(this.random))
      process.kill()
      this.coverage.count('recoveries interrupted')
      await this.#restart(
        random(this.random) < 0.5 ? oneOf(this, this.machines.filter(({ isGone }) => !isGone)) : undefined
      )
    }
    const [first, second] = await this.until(Promise.all([0, 1].map(async index => {
      const { client, process } = this.start(OPERATOR)
      await process.delay(index * 50 * random(this.random))
      return await client.recoverStream(stream, { acceptLoss: true })
    })))
    const { length } = await this.until(first!.stream.recoveries())
    must(length === 1 && first!.recovery.id === second!.recovery.id, () => `${plan.name} has had several recoveries`)
    this.coverage.count('streams recovered')
    this.trace?.(
      `recovered ${plan.name}: ${JSON.stringify(first!.recovery)}, missing ${JSON.stringify(first!.missing)}`
    )
    // readers wait for a segment whose only copies were on the lost nodes, until the operator trims it
    const before = first!.missing.at(-1)?.to
    if (before != null) {
      await this.until(first!.stream.trim({ before }))
    }
  }

  async #restart (machine: Machine | undefined): Promise<void> {
    if (machine != null) {
      machine.die(random(this.random) < 0.5)
      machine.start(this.cluster)
      await this.pass(3_000)
    }
  }

  async #check (): Promise<void> {
    const { client } = this.start(peerIdOf(110))
    const [source, target] = await this.until(
      Promise.all(['source', 'target'].map(async name => await client.openStream(name)))
    )
    const read = async (stream: Stream): Promise<Map<Height, string>> => {
      const values = new Map<Height, string>()
      for await (const { height, data } of stream.stream({ fresh: true })) {
        values.set(height, valueOf(data))
      }
      return values
    }

    await this.#eventually('the group has every new block', () => this.#new.every(value => this.#consumed.has(value)))
    await this.#eventually(
      'no disk has erased data',
      () =>
        this.machines.filter(({ isGone }) => !isGone).every(({ disk }) =>
          [...disk.files].every(([path, { memory }]) =>
            !path.includes(source!.id) || this.#erased.every(value => !memory.includes(value))
          )
        )
    )
    const kept = await this.until(read(source!))
    const values = [...kept.values()]
    for (const [height, value] of kept) {
      const acknowledged = this.#acknowledged.get(height) ?? value
      must(acknowledged === value, () => `height ${height} was acknowledged for ${acknowledged}, and has ${value}`)
    }
    must(this.#erased.every(value => !values.includes(value)), () => 'erased data is served')
    must(
      this.#new.every(value => values.includes(value)),
      () => 'a block is missing that was acknowledged after the recovery'
    )
    const lost = [...this.#acknowledged.values()].filter(value =>
      !values.includes(value) && !this.#erased.includes(value)
    )
    this.coverage.count('blocks lost in recoveries', lost.length)

    const last = this.#new.at(-1)!.toUpperCase()
    let made: string[] = []
    for (const endMs = this.timeline.nowMs + HEAL_MS; !made.includes(last) && this.timeline.nowMs < endMs;) {
      await this.pass(1_000)
      made = [...(await this.until(read(target!))).values()]
    }
    for (const value of values.slice(0, values.indexOf(this.#new.at(-1)!) + 1)) {
      const { length } = made.filter(result => result === value.toUpperCase())
      must(length === 1, () => `the pipeline has made ${length} blocks of ${value}`)
    }
  }

  async #eventually (what: string, isDone: () => boolean): Promise<void> {
    for (const endMs = this.timeline.nowMs + HEAL_MS; !isDone(); await this.pass(PAUSE_MS)) {
      must(this.timeline.nowMs < endMs, () => `it isn't true after ${HEAL_MS} ms that ${what}`)
    }
  }
}
