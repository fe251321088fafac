/**
 * Whole nodes on a virtual clock, to which happens only what a test does, and a writer that measures how long it waits.
 */
import { setImmediate as turn } from 'node:timers/promises'
import { LEVEL_MAX } from '../../../src/base/level.js'
import { clusterOf } from '../../../src/node/start/cluster-file.js'
import { Client } from '../../../src/api/surface.js'
import { wireConnector } from '../../../src/client/wire-connector.js'
import { Timeline } from '../timeline.js'
import { Coverage } from './coverage.js'
import { CHEAP_KEYS, OPERATOR_NUMBER } from './keys.js'
import { Machine } from './machine.js'
import { MOVES, profileOf } from './profile.js'
import { SimHost, SimNetwork } from './sim-network.js'
import { SimProcess } from './sim-process.js'
import { ThreadWork } from './thread-work.js'
import { TraceHash } from './trace-hash.js'
import { Violation } from './violation.js'
import type { DescribedSegment, SegmentId, StreamId } from '../../../src/chain/index.js'
import type { Stream } from '../../../src/api/surface.js'
import type { ClusterFile } from '../../../src/node/start/cluster-file.js'
import type { Random } from '../../../src/replication/random.js'
import type { Keys } from './keys.js'
import type { Profile } from './profile.js'
import type { BrokenNode, Life, NodeOutcome, SimMachine, World } from './world.js'

const APPEND_EVERY_MS = 15

export interface CalmOptions {
  readonly trace?: ((line: string) => void) | undefined
  /** @default 3 */
  readonly catalogReplication?: number
  readonly kafka?: World['kafka']
  readonly http?: World['http']
  /** nodes replace the shards of another one after a second without progress, instead of minutes @default true */
  readonly moves?: boolean
  /** time waits for the threads that hash frames of 64 KiB and more @default false */
  readonly largeFrames?: boolean
  /** the zones that the nodes get in turn @default none */
  readonly zones?: readonly string[]
  readonly nodeOptions?: World['nodeOptions']
  /** @default keys that cost nothing */
  readonly keys?: Keys
  /** only the operator has permissions @default false */
  readonly closed?: boolean
  /** the cluster's first level @default the highest */
  readonly level?: number
  /** The caller starts the machines, so it can prepare their disks. @default false */
  readonly isStopped?: boolean
  /** @default a new timeline */
  readonly timeline?: Timeline
}

export class CalmCluster implements World {
  readonly broken: ReadonlySet<BrokenNode> = new Set()
  readonly random: Random
  readonly timeline: Timeline
  readonly keys: Keys
  readonly coverage = new Coverage()
  readonly profile: Profile
  readonly network: SimNetwork
  readonly machines: Machine[] = []
  readonly rotted = new Set<string>()
  readonly purging = new Set<StreamId>()
  readonly madeUp = new Map<SegmentId, DescribedSegment>()
  readonly losses = { values: new Set<string>(), lastMs: -Infinity }
  readonly trace: ((line: string) => void) | undefined
  readonly kafka: World['kafka']
  readonly http: World['http']
  readonly nodeOptions: World['nodeOptions']
  readonly operator: Client
  readonly cluster: ClusterFile
  readonly seed: number
  readonly #processes: SimProcess[] = []
  readonly #threads: ThreadWork | undefined
  #failure: Error | undefined
  #isWriting = true
  /** when the append that waits for its acknowledgement was sent */
  #sentMs = Infinity
  #longestMs = 0

  constructor (seed: number, nodes: number, options: CalmOptions = {}) {
    const { trace, catalogReplication, kafka, moves = true, largeFrames = false, zones = [''] } = options
    this.#threads = largeFrames ? new ThreadWork() : undefined
    this.nodeOptions = options.nodeOptions
    this.timeline = options.timeline ?? new Timeline()
    this.keys = options.keys ?? CHEAP_KEYS
    const operator = this.keys.peerIdOf(OPERATOR_NUMBER)
    this.seed = seed
    this.kafka = kafka
    this.http = options.http
    this.trace = trace && (line => {
      trace(`${this.timeline.nowMs.toFixed(1).padStart(8)} ${line}`)
    })
    this.random = { seed: Math.imul(seed + 1, 0x9e3779b1) >>> 0 }
    this.profile = {
      ...profileOf(0, this.random),
      ...MOVES,
      moves,
      journal: false,
      machines: nodes,
      latencyMs: 1,
      diskMs: 2,
      scrubPeriodMs: 60_000
    }
    this.network = new SimNetwork(this.timeline, this.random, this.coverage, this.profile.latencyMs)
    while (this.machines.length < nodes) {
      this.machines.push(this.newMachine())
    }
    this.cluster = clusterOf(
      this.machines.map(({ peerId, incarnation }, index) => ({
        peerId,
        incarnation,
        zone: zones[index % zones.length]!,
        addresses: []
      })),
      1_700_000_000_000_000,
      { operators: [operator], open: options.closed !== true, level: options.level ?? LEVEL_MAX },
      '0'.repeat(32),
      catalogReplication
    )
    if (options.isStopped !== true) {
      this.machines.forEach(machine => {
        machine.start(this.cluster)
      })
    }
    this.operator = this.client(operator)
  }

  get lives (): Life[] {
    return this.machines.flatMap(({ life }) => life == null ? [] : [life])
  }

  newMachine (): Machine {
    const index = this.machines.length

    return new Machine(this, index, this.keys.peerIdOf(index), String(index).padStart(32, '0'))
  }

  add (machine: Machine, cluster: ClusterFile): void {
    this.machines.push(machine)
    machine.start(cluster)
  }

  removed (_machine: SimMachine, _path: string): void {}

  powerLost (): void {}

  fail (err: unknown): void {
    this.#failure ??= err as Error
  }

  client (peerId: string): Client {
    return this.start(peerId).client
  }

  /** Starts a process with a client. */
  start (peerId: string): { readonly client: Client, readonly process: SimProcess } {
    const process = new SimProcess(`client ${peerId.slice(-4)}`, this.timeline, this.random, { offsetMicros: 0 })
    const host = new SimHost(this.network, peerId, process)
    this.network.attach(host)
    this.#processes.push(process)

    const client = new Client(wireConnector(this.keys.signerOf(peerId), host, this.keys.verify, async () => {}), {
      peers: this.machines.map(machine => ({ peerId: machine.peerId, addresses: [] })),
      clock: process
    })

    return { client, process }
  }

  /** Appends one block after the other until the end. */
  write (stream: Stream): void {
    const write = async (): Promise<void> => {
      while (this.#isWriting) {
        this.#sentMs = this.timeline.nowMs
        await stream.append('x'.repeat(3000))
        this.#longestMs = this.longestPauseMs
        this.#sentMs = Infinity
        await this.#processes[0]!.delay(APPEND_EVERY_MS)
      }
    }
    write().catch((err: unknown) => {
      this.fail(err)
    })
  }

  /** the longest that the writer has waited for an acknowledgement, in ms */
  get longestPauseMs (): number {
    return Math.max(this.#longestMs, this.timeline.nowMs - this.#sentMs)
  }

  /** Runs a simulation to its end, and reports what it has thrown as a violation. */
  async outcomeOf (run: () => Promise<void>): Promise<NodeOutcome> {
    let violation: string | undefined
    try {
      await run()
    } catch (err) {
      violation = `after ${this.timeline.nowMs.toFixed(1)} ms: ${err instanceof Violation ? err.message : String(err)}`
    } finally {
      this.end()
    }
    const hash = new TraceHash()
    hash.add(this.timeline.nowMs, this.random.seed)

    return { seed: this.seed, counts: this.coverage.counts, trace: hash.digest(), violation }
  }

  /** Resolves after some virtual time, which another call has to let pass. */
  async sleep (ms: number): Promise<void> {
    await new Promise<void>(resolve => {
      this.timeline.plan(ms, resolve)
    })
  }

  /** What a call gives, while the time goes on for it. */
  async until<T> (call: Promise<T>): Promise<T> {
    let isSettled = false
    call.finally(() => {
      isSettled = true
    }).catch(() => {})
    await this.pass(120_000, () => isSettled)
    if (!isSettled) {
      throw new Error(`no answer in two minutes at ${this.timeline.nowMs}`)
    }

    return await call
  }

  /** Lets the time go on. */
  async pass (ms: number, isDone: () => boolean = () => false): Promise<void> {
    await turn() // nodes that have just started have not planned anything yet
    for (const endMs = this.timeline.nowMs + ms; !isDone() && this.timeline.next(endMs);) {
      await new Promise<void>(resolve => {
        process.nextTick(resolve)
      })
      if (this.#threads?.isBusy === true) {
        await this.#threads.finished()
      }
      if (this.#failure != null) {
        throw this.#failure
      }
    }
  }

  end (): void {
    this.#isWriting = false
    this.#threads?.end()
    this.machines.forEach(machine => {
      machine.die(true)
    })
    this.#processes.forEach(process => {
      process.kill()
    })
  }
}
