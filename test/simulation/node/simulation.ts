/**
 * Whole nodes but for their sockets and disks, and clients, on a virtual clock: they lose power, messages and patience,
 * and in the end everything must be there. The same seed is the same run.
 *
 * Between two things that happen every callback that is due runs, so that what is checked is a state in which each
 * process waits for something; and that is where it may die.
 */
import {
  CatenaryError,
  InvariantError,
  ProducerForgottenError,
  SequenceGapError,
  TrimmedError
} from '../../../src/base/errors.js'
import { isPlausible } from '../../../src/base/peer-claims.js'
import { decodeSeal, hashToId } from '../../../src/chain/index.js'
import { clusterOf } from '../../../src/node/start/cluster-file.js'
import { holdersOf } from '../../../src/placement/holders.js'
import { random } from '../../../src/replication/random.js'
import { Timeline } from '../timeline.js'
import { ArchiveSimulation } from './archive-simulation.js'
import { Coverage } from './coverage.js'
import { Faults } from './faults.js'
import { Health, isDamaged, isHalfCopied, pathOf, stateOf } from './health.js'
import { whatIsWrong } from './history.js'
import { Invariants } from './invariants.js'
import { KeyReadSimulation } from './key-read-simulation.js'
import { OPERATOR, peerIdOf } from './keys.js'
import { Machine, oneOf } from './machine.js'
import { BLACKOUTS, DAMAGED_ENDS, ERASURES, FLOWS, MOVES, profileOf, RESTARTS, ROLLBACKS } from './profile.js'
import { ProducerSimulation } from './producer-simulation.js'
import { checkProof, checkReceipts } from './proofs.js'
import { SimClient, valuesOf } from './sim-client.js'
import { SimErasures } from './sim-erasures.js'
import { SimFlows } from './sim-flows.js'
import { ARCHIVE_MISTAKES } from './misarchive.js'
import { misjudge } from './misjudge.js'
import { GrowthSimulation } from './growth-simulation.js'
import { GROWTH_MISTAKES } from './misgrow.js'
import { RECOVERY_MISTAKES } from './misrecover.js'
import { VOUCHING_MISTAKES } from './misvouch.js'
import { RecoverySimulation } from './recovery-simulation.js'
import { SimOperator } from './operator.js'
import { SimNetwork } from './sim-network.js'
import { TraceHash } from './trace-hash.js'
import { RACE_NAMES, simulateRace } from './transaction-races.js'
import { TransactionSimulation } from './transaction-simulation.js'
import { Violation, must } from './violation.js'
import { CompactionSimulation } from './compaction-simulation.js'
import { COMPACTION_MISTAKES } from './miscompact.js'
import { CELLS_MAX } from '../../../src/base/members.js'
import type { Random } from '../../../src/replication/random.js'
import type { ClusterFile } from '../../../src/node/start/cluster-file.js'
import type { Stream } from '../../../src/api/surface.js'
import type { DescribedSegment, SegmentId, StreamId } from '../../../src/chain/index.js'
import type { SegmentInfo } from '../../../src/protocols/directory/service.js'
import type { ShardRecord } from '../../../src/storage/index.js'
import type { LogEntry, Operation } from './history.js'
import type { Losses } from './losses.js'
import type { Profile } from './profile.js'
import type { BrokenNode, Life, NodeOutcome, SimMachine, World } from './world.js'

/** how long the cluster may take to start, before anything goes wrong */
const START_MS = 300
/** how long it may take until erased data is on no disk: masters seal for it once a minute at most */
const ERASED_MS = 180_000
const STEP_MS = 100
/** of the clients' streams */
const REPLICATION = 3
/** how far a node may be behind while it and its master are up */
const LAG_MS = 500
/** most events at one point in time: more have no end, and a node's process would never rest */
const AT_ONCE_MAX = 50_000

/** how often a mistake is made that is one only if a master is alone then, and how long it is */
const TRIMS_TOO_SOON = 3
const ALONE_MS = 1_000

/** In one of so many seeds, streams lose their majority and are recovered. */
const RECOVERIES_EVERY = 20
/** one of so many seeds adds partitions to a stream */
const GROWTH_EVERY = 20
/** one of so many seeds runs transactions: in turn random ones, and one of their races */
const TRANSACTIONS_EVERY = 20
/** one of so many seeds compacts a stream */
const COMPACTIONS_EVERY = 20
/** one of so many seeds keeps starting Kafka producers */
const PRODUCERS_EVERY = 20
/** one of so many seeds reads a key with wrong hints about the master */
const KEY_READS_EVERY = 20
/** one of so many seeds has an archive */
const ARCHIVES_EVERY = 20

const BRIEF_MOVES = { ...MOVES, machines: 4, faultMs: 4_000 }

/** What there must be of for these mistakes to matter. */
const NOTICED_WITH: Partial<Record<BrokenNode, Partial<Profile>>> = {
  'undecided-trim': {
    trims: true,
    moves: false,
    restarts: false,
    blackouts: false,
    flows: false,
    faultMs: 2500,
    recordBytesMax: 14_000,
    pauseMs: 20
  },
  'trusted-node': { forgeries: true },
  'same-boot': BLACKOUTS,
  'trusted-tail': DAMAGED_ENDS,
  'unread-journal': { ...BLACKOUTS, journal: true, machines: 3, streams: ['sync', 'sync'], faultEveryMs: 200 },
  'guessed-end': RESTARTS,
  'blind-scrubber': {
    ...MOVES,
    moves: false,
    machines: 3,
    faultMs: 4_000,
    faultEveryMs: 250,
    recordBytesMax: 14_000,
    pauseMs: 20
  },
  'unstated-drop': MOVES,
  'trusted-clock': {
    trims: true,
    moves: false,
    restarts: false,
    blackouts: false,
    flows: false,
    faultMs: 4_000,
    faultEveryMs: 100
  },
  'new-name': FLOWS,
  'trusted-folder': ROLLBACKS,
  'wanted-drainer': { ...MOVES, machines: 4, faultMs: 1_000, healMs: 8_000 },
  'counted-leaver': { ...MOVES, machines: 4, faultMs: 3_000, healMs: 8_000 },
  'forgotten-catalog': BRIEF_MOVES,
  'trusted-sender': BRIEF_MOVES,
  'forged-ticket': BRIEF_MOVES,
  'trusted-author': BRIEF_MOVES,
  'purged-at-once': BRIEF_MOVES,
  'undecided-erasure': ERASURES,
  'stated-early': ERASURES,
  'copied-back': ERASURES,
  'served-after-return': ERASURES
}

export class NodeSimulation implements World {
  readonly random: Random
  readonly profile: Profile
  readonly timeline = new Timeline()
  readonly coverage = new Coverage()
  readonly network: SimNetwork
  readonly machines: Machine[] = []
  readonly trace: ((line: string) => void) | undefined
  readonly broken: ReadonlySet<BrokenNode>
  readonly rotted = new Set<string>()
  readonly purging = new Set<StreamId>()
  readonly madeUp = new Map<SegmentId, DescribedSegment>()
  /** If this seed has a liar, that node admits as many cells as it may, and all of them lie. Set it before `run`. */
  hasLyingCells = false
  readonly #seed: number
  readonly #cluster: ClusterFile
  readonly #faults: Faults
  readonly #invariants: Invariants
  readonly #clients: SimClient[]
  readonly #hash = new TraceHash()
  /** sealed segments that are kept in the end */
  readonly #kept: SegmentInfo[] = []
  #failure: Error | undefined
  #flows: SimFlows | undefined
  #erasures: SimErasures | undefined
  #nextDropMs = 0
  #trimsTooSoon = 0

  /** @param prepared - the mistakes for which the profile is changed, so that they would matter */
  constructor (seed: number, trace?: (line: string) => void, broken: readonly BrokenNode[] = [], prepared = broken) {
    this.broken = new Set(broken)
    this.#seed = seed
    this.random = { seed: Math.imul(seed + 1, 0x9e3779b1) >>> 0 }
    this.profile = {
      ...profileOf(seed, this.random),
      ...(prepared.length === 0 ? {} : { lies: false }),
      ...Object.assign({}, ...prepared.map(mistake => NOTICED_WITH[mistake])) as Partial<Profile>
    }
    this.trace = trace == null ? undefined : line => {
      trace(`${this.timeline.nowMs.toFixed(1).padStart(8)} ${line}`)
    }
    this.network = new SimNetwork(this.timeline, this.random, this.coverage, this.profile.latencyMs)
    while (this.machines.length < this.profile.machines) {
      this.machines.push(this.newMachine())
    }
    this.#cluster = clusterOf(
      this.machines.map(({ peerId, incarnation }) => ({ peerId, incarnation, zone: '', addresses: [] })),
      1_700_000_000_000_000,
      { operators: [peerIdOf(0), OPERATOR], open: true },
      '0'.repeat(32)
    )
    this.#faults = new Faults(this, this.#cluster)
    this.#invariants = new Invariants(this)
    this.#clients = Array.from(
      { length: this.profile.clients },
      (_, index) => new SimClient(this, index, peerIdOf(100 + index))
    )
  }

  get lives (): Life[] {
    return this.machines.flatMap(({ life }) => life == null ? [] : [life])
  }

  newMachine (): Machine {
    const index = this.machines.length

    return new Machine(this, index, peerIdOf(index), String(index).padStart(32, '0'))
  }

  add (machine: Machine, cluster: ClusterFile): void {
    this.machines.push(machine)
    machine.start(cluster)
  }

  get losses (): Losses {
    return this.#invariants.losses
  }

  /**
   * A copy may go only if all nodes assigned to the segment have it. What was trimmed isn't looked at here, nor what
   * isn't a copy yet.
   */
  removed (machine: SimMachine, path: string): void {
    // what was lost in that moment still existed when the node asked
    const isLost = this.machines.some(({ lostMs }) => this.timeline.nowMs - lostMs < STEP_MS)
    const [, stream] = /^streams\/([^/]*)\/.*\.data$/.exec(path) ?? []
    if (!this.profile.moves || isLost || stream == null || this.purging.has(stream)) {
      return
    }
    const index = path.replace(/data$/, 'index')
    const others = this.machines.filter(other =>
      other !== machine && !other.isGone && other.disk.files.has(path) && other.disk.files.has(index)
    )
    this.coverage.count('copies dropped')
    if (others.length < REPLICATION) {
      const violation = new Violation(
        `${machine.name} dropped ${path}, and only ${others.map(({ name }) => name).join()} have it`
      )
      // read before time goes on: the record goes after the files
      isHalfCopied(machine, path).then(isHalf => {
        isHalf || this.fail(violation)
      }, (err: unknown) => {
        this.fail(err)
      })
    }
  }

  powerLost (): void {
    this.#invariants.powerLost()
  }

  fail (err: unknown): void {
    this.#failure ??= err instanceof Error ? err : new Error(String(err))
  }

  async run (): Promise<NodeOutcome> {
    let violation: string | undefined
    const judgeRightly = misjudge(this.broken, this.madeUp)
    const { stackTraceLimit } = Error
    try {
      // errors are a part of what is simulated, thousands a second: where one came from shows when the seed is run
      // alone
      Error.stackTraceLimit = this.trace == null ? 0 : stackTraceLimit
      await this.#run()
    } catch (err) {
      if (!(err instanceof Violation || err instanceof CatenaryError)) {
        throw err
      }
      violation = `after ${this.timeline.nowMs.toFixed(1)} ms: ${
        err instanceof Violation ? err.message : `${err.name}: ${err.message}`
      }`
    } finally {
      Error.stackTraceLimit = stackTraceLimit
      judgeRightly()
      this.machines.forEach(machine => {
        machine.die(true)
      })
      this.#clients.forEach(({ process }) => {
        process.kill()
      })
      this.#flows?.end()
      this.#erasures?.end()
    }

    return { seed: this.#seed, counts: this.coverage.counts, trace: this.#hash.digest(), violation }
  }

  async #run (): Promise<void> {
    const { profile } = this
    const liar = profile.lies ? oneOf(this, this.machines) : undefined
    if (liar != null) {
      liar.isLiar = true
    }
    this.network.forger = profile.forgeries ? this.machines[this.#seed % this.machines.length]!.peerId : undefined
    this.machines.forEach(machine => {
      machine.start(this.#cluster)
    })
    await this.#until(START_MS, () => false)
    if (liar != null && this.hasLyingCells) {
      await this.#admitCells(liar)
    }
    const names = profile.streams.map((_, index) => `stream-${index}`)
    this.#clients.forEach(client => {
      client.start(names)
    })
    // often all is well until the streams exist, since a run without them shows little
    if (profile.startsCalmly) {
      await this.#until(
        START_MS + this.profile.healMs,
        () => this.#clients.every(({ streams }) => streams.length === names.length)
      )
    }
    this.#faults.start()
    const operator = profile.moves ? new SimOperator(this, this.#faults.harm, this.#cluster) : undefined
    if (liar == null) {
      operator?.start()
    } else {
      for (const cell of [liar, ...liar.furtherCells]) {
        this.#startLying(cell)
      }
    }
    const flows = profile.flows ? new SimFlows(this, names[0]!) : undefined
    flows?.start()
    this.#flows = flows
    const erasures = profile.erasures ? new SimErasures(this, this.#faults.harm) : undefined
    erasures?.start()
    this.#erasures = erasures
    await this.#until(this.timeline.nowMs + profile.faultMs, () => false)

    this.#faults.end()
    if (liar != null) {
      await this.#endLies(liar, operator!)
    }
    if (operator != null) {
      await this.#await('ending the drains', operator.stop())
      operator.process.kill()
    }
    this.trace?.('everything works again')
    this.#clients.forEach(client => {
      client.isStopping = true
    })
    const endMs = this.timeline.nowMs + this.profile.healMs
    await this.#until(endMs, () => this.#clients.every(({ waiting }) => waiting.size === 0))
    must(
      this.#clients.every(({ waiting }) => waiting.size === 0),
      () =>
        `clients still wait ${this.profile.healMs} ms after the last fault: ${
          this.#clients.flatMap(({ waiting }) => [...waiting]).join(', ')
        }`
    )
    if (flows != null) {
      await this.#await('a pipeline and a group', flows.finish(this.#clients[0]!.streams[0]!))
    }
    if (erasures != null) {
      // a node destroys nothing until its clock is corrected
      for (const { wall } of this.machines) {
        wall.offsetMicros = 0
      }
      await this.#await('erasures', erasures.finish(this.#cluster), ERASED_MS)
    }
    for (const name of names) {
      await this.#checkStream(name)
    }
    await this.#checkCopies()
  }

  /** One thing after the other until the time is over or the condition holds. */
  async #until (endMs: number, isDone: () => boolean): Promise<void> {
    let atOnce = 0
    for (let beforeMs = this.timeline.nowMs; !isDone() && this.timeline.next(endMs); beforeMs = this.timeline.nowMs) {
      await turn()
      atOnce = this.timeline.nowMs === beforeMs ? atOnce + 1 : 0
      must(atOnce < AT_ONCE_MAX, () => 'something goes on and on without time going on')
      this.#hash.add(this.timeline.nowMs, this.random.seed)
      this.#guessEnds()
      this.#trimTooSoon()
      if (this.broken.has('unstated-drop')) {
        await this.#dropUnasked()
      }
      this.#invariants.check()
      if (this.#failure != null) {
        throw this.#failure instanceof InvariantError ? new Violation(this.#failure.message) : this.#failure
      }
    }
  }

  /** The mistake that can't be made from outside of a node. */
  #guessEnds (): void {
    if (this.broken.has('guessed-end')) {
      for (const owner of this.lives.flatMap(({ core }) => [...core?.owners ?? []])) {
        Object.defineProperty(owner, 'endKnown', { value: true, configurable: true })
      }
    }
  }

  /**
   * Another one: the content of a master's seal is stored before it is decided, and so believed when its process
   * restarts. It restarts immediately, cut off from all shards that could have decided it.
   */
  #trimTooSoon (): void {
    if (!this.broken.has('undecided-trim') || this.#trimsTooSoon === TRIMS_TOO_SOON) {
      return
    }
    for (const machine of this.machines) {
      for (const { stream, certificate, status, store } of machine.life?.core?.owners ?? []) {
        if (status.role !== 'master' || !status.sealAppended || certificate != null) {
          continue
        }
        const [frame] = store.frames(store.end - 1)
        const { successor, successorBytes } = decodeSeal([...frame!.data()][0]!)
        if (successor?.firstKept != null) {
          const entry = {
            stream,
            segment: hashToId(frame!.lastHash),
            number: successor.number,
            descriptorBytes: Uint8Array.from(successorBytes!)
          }
          machine.life?.storage?.putSegmentEntries([entry]).catch(() => {}) // its machine may be dying
          this.#trimsTooSoon++
          this.#restartAlone(machine)
          return
        }
      }
    }
  }

  #restartAlone (machine: Machine): void {
    const others = this.machines.filter(other => other !== machine)
    const each = (act: (from: string, to: string) => void): void => {
      others.forEach(({ peerId }) => {
        act(machine.peerId, peerId)
        act(peerId, machine.peerId)
      })
    }
    each((from, to) => {
      this.network.cut(from, to)
    })
    this.timeline.plan(ALONE_MS / 2, () => {
      machine.die(true)
      machine.start(this.#cluster)
    })
    this.timeline.plan(ALONE_MS, () => {
      each((from, to) => {
        this.network.heal(from, to)
      })
    })
  }

  /** And a third: a node drops what others should hold, whether they do or not. */
  async #dropUnasked (): Promise<void> {
    if (this.timeline.nowMs < this.#nextDropMs) {
      return
    }
    this.#nextDropMs = this.timeline.nowMs + STEP_MS
    for (
      const { stream, segment, descriptor: { number, shards, settings: { replication } }, sealed } of await new Health(
        this,
        this.#cluster
      ).look()
    ) {
      for (const { peerId, life } of sealed ? this.machines : []) {
        const members = life?.members.cells() ?? []
        const isOurs = members.some(member => member.peerId === peerId) &&
          !holdersOf({ stream, number, shards, replication }, members).some(holder => holder.peerId === peerId)
        if (isOurs && (await life?.storage?.shard(segment))?.state === 'sealed') {
          life?.storage?.remove(segment).catch(() => {}) // its process may be dying
        }
      }
    }
  }

  async #admitCells (liar: Machine): Promise<void> {
    await turn() // nodes that have just started have not planned anything yet
    await this.#until(this.timeline.nowMs + START_MS, () => false)
    while (liar.furtherCells.length < CELLS_MAX - 1) {
      const cell = this.newMachine()
      cell.isLiar = true
      const file = await this.#await('admitting a cell', liar.admitCell(cell))
      // each cell claims a zone of its own, which would attract a shard of every stream
      this.add(cell, {
        ...file,
        nodes: file.nodes.map(one => one.peerId === cell.peerId ? { ...one, zone: cell.name } : one)
      })
    }
  }

  /** A member lies from now on: in what it sends, and by its clock. */
  #startLying (liar: Machine): void {
    const turnClock = (): void => {
      if (!liar.isGone) {
        liar.wall.offsetMicros = Math.floor((random(this.random) - 0.2) * 2 ** (30 + 22 * random(this.random)))
        this.timeline.plan(STEP_MS * 10 * random(this.random), turnClock)
      }
    }
    turnClock()
    this.network.liars.add(liar.peerId)
    this.trace?.(`FAULT ${liar.name} lies`)
    this.coverage.count('liars')
  }

  /** Streams of which it has no shard go on all the while. The others do once it is removed. */
  async #endLies (liar: Machine, operator: SimOperator): Promise<void> {
    const client = this.#clients[0]!
    for (const { segment, descriptor: { shards } } of this.lives.flatMap(({ core }) => [...core?.owners ?? []])) {
      const { length } = shards.filter(({ peerId }) => this.network.liars.has(peerId))
      must(length <= 1, () => `${liar.name} has ${length} shards of segment ${segment}`)
    }
    for (const stream of client.streams) {
      const tail =
        this.lives.flatMap(({ core }) => [...core?.owners ?? []]).filter(owner => owner.stream === stream.id).sort((
          a,
          b
        ) => b.descriptor.number - a.descriptor.number)[0]
      if (tail != null && tail.descriptor.shards.every(({ peerId }) => !this.network.liars.has(peerId))) {
        this.coverage.count('streams without the liar')
        await this.#await(`a fresh read of ${stream.name}, of which ${liar.name} has no shard`, stream.tail())
      }
    }
    this.trace?.(`${liar.name} is removed`)
    liar.furtherCells.forEach(cell => cell.leave())
    await this.#await(`removing ${liar.name}, which lied`, operator.expel(liar))
    this.network.liars.clear()
  }

  /** What a client's call gives, while the time goes on for it. */
  async #await<T> (what: string, call: Promise<T>, limitMs = this.profile.healMs): Promise<T> {
    let settled: { value?: T, err?: Error } | undefined
    call.then(value => {
      settled = { value }
    }, (err: unknown) => {
      settled = { err: err as Error }
    })
    const isSettled = (): boolean => settled != null
    await this.#until(this.timeline.nowMs + limitMs, isSettled)
    must(settled != null, () => `${what}: no answer in ${limitMs} ms though all faults have ended`)
    if (settled.err != null) {
      throw new Violation(`${what}: ${String(settled.err)}`)
    }

    return settled.value as T
  }

  /** Checks that writing continues; everything acknowledged exists once, in order; every answer has an explanation. */
  async #checkStream (name: string): Promise<void> {
    const [client] = this.#clients as [SimClient]
    const stream = client.streams.find(stream => stream.name === name) as Stream
    const history = this.#clients.flatMap(({ histories }) => histories.get(name) ?? [])
    const calledMs = client.process.nowMs()
    const last = Buffer.alloc(64)
    last.write('last')
    const { height } = await this.#await(
      `a last append to ${name}`,
      stream.append(last).catch(async (err: unknown) => {
        // a producer whose blocks were lost gets one error: either some of them are missing, or all
        if ((err instanceof SequenceGapError || err instanceof ProducerForgottenError) && this.losses.values.size > 0) {
          return await stream.append(last)
        }
        throw err
      })
    )
    history.push({
      type: 'append',
      value: 'last',
      calledMs,
      answeredMs: client.process.nowMs(),
      outcome: 'acknowledged',
      height,
      writer: 'last',
      sequence: 1
    })
    const endMs = this.timeline.nowMs + this.profile.healMs
    let found: LogEntry[]
    let all: readonly LogEntry[]
    let left: readonly LogEntry[]
    let kept: number
    let isWhole: boolean
    do {
      await this.#until(this.timeline.nowMs + STEP_MS, () => false)
      const pause = async (): Promise<void> => {
        await client.process.delay(STEP_MS)
      }
      found = await this.#await(`a last read of ${name}`, beyondTrims(async () => await collect(stream), pause))
      kept =
        (await this.#await(`verifying ${name}`, beyondTrims(async () => await stream.verify(), pause))).trimmed?.to ?? 0
      all = this.profile.trims ? this.#invariants.blocksOf(stream.id) : found
      left = all.filter(({ height }) => height >= kept)
      isWhole = found.length === left.length && found.every(({ value }, index) => value === left[index]!.value)
      // a trim whose caller no longer waits may take effect between the two, and not every node knows about it then
    } while (!isWhole && this.profile.trims && this.timeline.nowMs < endMs)
    this.coverage.count('blocks found', found.length)
    const asked = Math.max(0, ...this.#clients.map(({ trims }) => trims.get(name) ?? 0))
    must(kept <= asked, () => `${name} should be trimmed before ${asked}, but is kept from ${kept} on`)
    must(
      isWhole,
      () => `${name} is kept from ${kept} on, where ${left.length} blocks were decided, and ${found.length} exist`
    )
    must(
      !this.profile.lies || found.every(({ timestamp = 0 }) => isPlausible(timestamp, client.process.nowMicros())),
      () => `${name} has blocks of a time that is far from now`
    )
    const log = [...all.filter(({ height }) => height < kept), ...found]
    const wrong = whatIsWrong(
      log,
      this.losses.without(this.profile.trims ? fromWhereItBegan(history) : history),
      this.profile.restarts ? LAG_MS : Infinity
    )
    must(wrong == null, () => `${name}: ${wrong}`)
    await this.#noteKept(name, stream, kept, asked)

    const receipts = this.#clients.flatMap(client => client.receipts).filter(proven =>
      proven.stream.name === name && proven.height >= kept
    )
    checkReceipts(name, receipts, log)
    receipts.forEach(({ value, receipt }) => {
      this.#invariants.checkCertified(receipt, `the receipt of ${value}`)
    })
    const proven = oneOf(this, receipts)
    if (proven != null) {
      const { height } = proven
      // it may be trimmed since it was read
      const proof = await this.#await(
        `proving ${proven.value}`,
        stream.prove({ height }).catch((err: unknown) => {
          if (!this.profile.trims || !(err instanceof TrimmedError)) {
            throw err
          }
        })
      )
      if (proof != null) {
        await checkProof(proof, proven)
        this.coverage.count('blocks proven')
      }
    }
  }

  /**
   * Notes which nodes must hold which of the stream's sealed segments.
   *
   * @param asked - what ends before it may be trimmed, though the nodes that are asked don't know about it yet
   */
  async #noteKept (name: string, stream: Stream, kept: number, asked: number): Promise<void> {
    const { segments } = await this.#await(`what there is of ${name}`, stream.info())
    const endOf = (index: number): number => segments[index + 1]?.baseHeight ?? Infinity
    this.#kept.push(
      ...segments.filter(({ sealed, baseHeight }, index) => sealed && baseHeight >= kept && endOf(index) > asked)
    )
  }

  /** All shards of a sealed segment are whole and the same, also those that were damaged or lost. */
  async #checkCopies (): Promise<void> {
    const endMs = this.timeline.nowMs + this.profile.healMs
    let unsettled = await this.#unsettled()
    while (this.timeline.nowMs < endMs && unsettled.length > 0) {
      await this.#until(this.timeline.nowMs + STEP_MS, () => false)
      unsettled = await this.#unsettled()
    }
    must(
      unsettled.length === 0,
      () => `not made good ${this.profile.healMs} ms after the last fault: ${unsettled.join(', ')}`
    )

    this.coverage.count('shards copied', this.machines.reduce((sum, { damage }) => sum + damage.size, 0))
    const copies = new Map<SegmentId, Buffer>()
    for (const { machine, record } of await this.#records()) {
      const { segment, number, state, certificate } = record
      if (certificate != null) {
        this.#invariants.checkCertified(certificate, `${machine.name}'s certificate`)
      }
      if (state !== 'sealed') {
        continue
      }
      const content = machine.disk.files.get(`${pathOf(machine, record)}.data`)
      must(content != null, () => `${machine.name} has no file of segment ${segment} (${number}), which it has sealed`)
      const bytes = content.memory.subarray(0, content.size)
      const other = copies.get(segment)
      if (other == null) {
        this.coverage.count('segments sealed')
        copies.set(segment, bytes)
      }
      must(
        other == null || other.equals(bytes),
        () => `${machine.name} holds other bytes of segment ${segment} (${number})`
      )
    }
  }

  /** Shards that are still open of segments that others know to be sealed, damaged, or not copied yet. */
  async #unsettled (): Promise<string[]> {
    const records = await this.#records()
    const sealed = new Set(
      records.filter(({ record }) => record.state === 'sealed').map(({ record }) => record.segment)
    )

    const holders = this.profile.moves ? await this.#holders() : new Map<SegmentId, readonly SimMachine[]>()
    const missing = this.#kept.flatMap(({ segment, number, shards }) =>
      (holders.get(segment) ?? this.machines
        .filter(machine =>
          shards.some(({ peerId, incarnation }) => peerId === machine.peerId && incarnation === machine.incarnation)
        ))
        .filter(machine => !records.some(entry => entry.machine === machine && entry.record.segment === segment))
        .map(machine => `${machine.name} lacks ${segment} (${number})`)
    )

    return missing.concat(
      records
        .filter(({ machine, record: { segment, number, state } }) =>
          sealed.has(segment) && (state !== 'sealed' || isDamaged(machine, segment, number))
        )
        .map(({ machine, record: { segment, number, state } }) =>
          `${machine.name}'s ${segment} (${number}) is ${state === 'sealed' ? 'damaged' : state}`
        )
    )
  }

  /** Returns which nodes must hold each segment, based on the remaining members. */
  async #holders (): Promise<Map<SegmentId, readonly SimMachine[]>> {
    const members = this.lives.map(({ members }) => members).sort((a, b) => b.asOf - a.asOf)[0]!.cells()
    const all = await new Health(this, this.#cluster).look()

    return new Map(all.map(({ stream, segment, descriptor: { number, shards, settings: { replication } } }) => {
      const holders = holdersOf({ stream, number, shards, replication }, members)
      return [segment, this.machines.filter(({ peerId }) => holders.some(holder => holder.peerId === peerId))]
    }))
  }

  /** What the disks have, but for what was trimmed and is half removed: a start would finish that. */
  async #records (): Promise<Array<{ machine: Machine, record: ShardRecord }>> {
    const all = await Promise.all(
      this.machines.filter(({ isGone }) => !isGone).map(async machine => {
        const state = await stateOf(machine.disk)
        const removing = new Set(await state?.removing())
        return (await state?.shards() ?? []).filter(({ segment }) => !removing.has(segment)).map(record => ({
          machine,
          record
        }))
      })
    )

    return all.flat()
  }
}

/** Where a stream is trimmed, a read from its start begins with whatever was the first block then. */
function fromWhereItBegan (history: readonly Operation[]): Operation[] {
  return history.flatMap(operation =>
    operation.type !== 'read' || !operation.whole
      ? [operation]
      : operation.values.length === 0
      ? []
      : [{ ...operation, whole: false }]
  )
}

async function collect (stream: Stream): Promise<LogEntry[]> {
  const log: LogEntry[] = []
  for await (const { value, height, timestamp } of valuesOf(stream, true)) {
    log.push({ value, height, timestamp })
  }

  return log
}

/** Reads the whole stream. Repeats the read if it began at a node that didn't know about a trim. */
async function beyondTrims<T> (read: () => Promise<T>, pause: () => Promise<void>): Promise<T> {
  try {
    return await read()
  } catch (err) {
    if (!(err instanceof TrimmedError)) {
      throw err
    }
    await pause()
    return await beyondTrims(read, pause)
  }
}

/**
 * Lets every callback run that is due: what is simulated waits for promises alone, and a turn of the event loop costs
 * more than most events.
 */
async function turn (): Promise<void> {
  await new Promise<void>(resolve => {
    process.nextTick(resolve)
  })
}

export async function simulateNodes (
  seed: number,
  trace?: (line: string) => void,
  broken?: readonly BrokenNode[]
): Promise<NodeOutcome> {
  if (
    broken == null || broken.length === 0
      ? seed % GROWTH_EVERY === GROWTH_EVERY - 3
      : broken.some(mistake => GROWTH_MISTAKES.includes(mistake))
  ) {
    return await new GrowthSimulation(seed, trace, broken).run()
  }
  if (
    broken == null || broken.length === 0
      ? seed % COMPACTIONS_EVERY === 6
      : broken.some(mistake => COMPACTION_MISTAKES.includes(mistake))
  ) {
    return await new CompactionSimulation(seed, trace, broken).run()
  }
  if (
    broken == null || broken.length === 0
      ? seed % ARCHIVES_EVERY === 10
      : broken.some(mistake => ARCHIVE_MISTAKES.includes(mistake))
  ) {
    return await new ArchiveSimulation(seed, trace, broken).run()
  }
  if (
    broken == null || broken.length === 0
      ? seed % KEY_READS_EVERY === 15
      : broken.some(mistake => VOUCHING_MISTAKES.includes(mistake))
  ) {
    return await new KeyReadSimulation(seed, trace, broken).run()
  }
  if ((broken == null || broken.length === 0) && seed % TRANSACTIONS_EVERY === TRANSACTIONS_EVERY - 4) {
    const turn = Math.floor(seed / TRANSACTIONS_EVERY)
    return turn % 2 === 0
      ? await new TransactionSimulation(seed, trace).run()
      : await simulateRace(seed, RACE_NAMES[(turn >> 1) % RACE_NAMES.length]!, trace)
  }
  if ((broken == null || broken.length === 0) && seed % PRODUCERS_EVERY === 0) {
    return await new ProducerSimulation(seed, trace).run()
  }
  const isOfRecoveries = broken == null || broken.length === 0
    ? seed % RECOVERIES_EVERY === RECOVERIES_EVERY - 2
    : broken.some(mistake => RECOVERY_MISTAKES.includes(mistake))

  return await new (isOfRecoveries ? RecoverySimulation : NodeSimulation)(seed, trace, broken).run()
}
