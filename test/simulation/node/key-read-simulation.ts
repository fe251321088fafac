/**
 * Clients read one key while it is written, masters are replaced, segments are sealed and machines lose their power.
 * Each read must return every record that was acknowledged before it began, unless the stream has lost that record.
 *
 * A client's idea of the master is only a hint. So the readers get wrong hints, which lead them to outdated shards.
 */
import { CatenaryError, NotMasterError } from '../../../src/base/errors.js'
import { idToHash } from '../../../src/chain/index.js'
import { random } from '../../../src/replication/random.js'
import { CalmCluster } from './calm-cluster.js'
import { peerIdOf } from './keys.js'
import { oneOf } from './machine.js'
import { misvouch } from './misvouch.js'
import { must } from './violation.js'
import type { SegmentOwner } from '../../../src/actors/shard/segment-owner.js'
import type { Stream } from '../../../src/api/surface.js'
import type { Machine } from './machine.js'
import type { BrokenNode, NodeOutcome } from './world.js'

/** With twice as many machines as shards, a stream can move to nodes that have none of its segments. */
const MACHINES = 6
const KEY = 'ada'
const ROUNDS = 4
/** Each round has new readers. Some of them pause until the stream has moved on without them. */
const READ_PAUSES_MS = [100, 1_000, 2_000, 2_000, 4_000, 4_000]
const APPEND_PAUSE_MS = 400
const FAULT_MS = 4_000
const SLOW_FACTOR = 100
const QUIET_MS = 3_000
const HEAL_MS = 2_000
/** how long a round waits for the moment at which its fault does the most harm, in ms */
const WAIT_MS = 10_000

interface Acknowledged {
  readonly value: string
  /** true if a majority has synced the record, so that no fault may lose it */
  readonly isDurable: boolean
}

interface FinishedRead {
  readonly beganMs: number
  /** the number of records that were acknowledged when the read began */
  readonly acknowledged: number
  /** Returns true if the read has returned this record or, for a `get`, a later one. */
  readonly hasSeen: (value: string, log: readonly string[]) => boolean
}

export class KeyReadSimulation extends CalmCluster {
  readonly #mistakes: readonly BrokenNode[]
  readonly #durability: 'sync' | 'interval'
  readonly #acknowledged: Acknowledged[] = []
  readonly #reads: FinishedRead[] = []
  #stream!: Stream
  #round = 0
  #clients = 0
  /** The writers append nothing before this time. */
  #pausesUntilMs = 0

  constructor (seed: number, trace?: (line: string) => void, mistakes: readonly BrokenNode[] = []) {
    super(seed, MACHINES, { trace, moves: false, catalogReplication: 5 })
    this.#mistakes = mistakes
    this.#durability = random(this.random) < 0.5 && !mistakes.includes('vouched-in-doubt') ? 'sync' : 'interval'
  }

  async run (): Promise<NodeOutcome> {
    const undo = misvouch(this.#mistakes)
    try {
      return await this.outcomeOf(async () => await this.#run())
    } finally {
      undo()
    }
  }

  async #run (): Promise<void> {
    await this.pass(1_500)
    const settings = { keyIndex: true, durability: this.#durability, segmentBytes: 64 * 1024 }
    this.#stream = await this.until(this.operator.createStream('orders', settings))
    const writers = [this.#keepWriting('quorum'), this.#keepWriting('master')]
    const faults: Array<(master: SegmentOwner) => Promise<void>> = [
      async master => await this.#delayFollowers(master),
      async master => await this.#replaceMaster(master),
      async master => await this.#moveUnnoticed(master),
      async master => await this.#cutPower(master)
    ]
    while (this.#round < ROUNDS) {
      await this.pass(WAIT_MS, () => this.#master() != null)
      const master = this.#master()
      must(master != null, () => `the stream has no master after ${WAIT_MS} ms without faults`)
      for (const pauseMs of READ_PAUSES_MS) {
        this.#keepReading(this.#machinesOf(master), pauseMs).catch((err: unknown) => this.fail(err))
      }
      await this.pass(500)
      await oneOf(this, faults)!(this.#master() ?? master)
      await this.pass(FAULT_MS)
      this.network.healAll()
      await this.pass(HEAL_MS)
      this.#round++
    }
    await this.until(Promise.all(writers))
    this.#check(await this.until(this.#readLog()))
  }

  /** Records are committed long after the master has acknowledged them. */
  async #delayFollowers (master: SegmentOwner): Promise<void> {
    for (const { peerId } of this.#machinesOf(master)) {
      this.network.slow(master.master!, peerId, SLOW_FACTOR)
    }
    this.coverage.count('slow links')
  }

  /** The master can still be reached by clients, and only notices after a while that it was replaced. */
  async #replaceMaster (master: SegmentOwner): Promise<void> {
    const machine = this.#machineOf(master.master!)
    this.trace?.(`FAULT ${machine.name} is cut off`)
    this.#separate([machine], this.machines)
    // The followers notice a reset immediately, and elect a new master before the old one gives up.
    for (const { host } of this.lives) {
      if (host !== machine.life!.host) {
        this.network.between(host, machine.life!.host)?.reset(host)
      }
    }
    this.coverage.count('partitions')
  }

  /** The stream continues on other nodes. The followers sign the seal, but never get its certificate. */
  async #moveUnnoticed (master: SegmentOwner): Promise<void> {
    const shards = this.#machinesOf(master)
    const peers = this.machines.filter(machine => !shards.includes(machine)).map(({ peerId }) => peerId)
    const followers = shards.filter(({ peerId }) => peerId !== master.master)
    this.trace?.('FAULT the stream moves')
    const assigning = this.operator.admin[2].command({ shardsAssigned: { streamId: idToHash(master.stream), peers } })
    assigning.catch(() => {/* the round passes without a move */})
    await this.pass(WAIT_MS, () => master.certificate != null)
    this.#separate(followers, this.machines)
    this.coverage.count('partitions')
  }

  /**
   * Both followers lose their power just after an acknowledgement, and return without contact to the master. With
   * `interval`, they are in doubt. After a quiet time, they know that all their other records are committed.
   */
  async #cutPower (master: SegmentOwner): Promise<void> {
    const machine = this.#machineOf(master.master!)
    const followers = this.#machinesOf(master).filter(follower => follower !== machine)
    this.#pausesUntilMs = this.timeline.nowMs + QUIET_MS
    await this.pass(QUIET_MS)
    const { length } = this.#acknowledged
    await this.pass(WAIT_MS, () => this.#acknowledged.length > length)
    this.#separate([machine], followers)
    for (const follower of followers) {
      follower.die(false)
      follower.start(this.cluster)
      this.coverage.count('power cuts')
    }
  }

  #separate (some: readonly Machine[], others: readonly Machine[]): void {
    for (const { peerId } of some) {
      for (const other of others) {
        this.network.cut(peerId, other.peerId)
        this.network.cut(other.peerId, peerId)
      }
    }
  }

  async #keepWriting (ack: 'quorum' | 'master'): Promise<void> {
    const { client, process } = this.start(peerIdOf(100 + this.#clients++))
    const stream = await client.openStream('orders')
    for (let number = 0; this.#round < ROUNDS; number++) {
      const value = `${ack} ${number}`
      if (await unlessUnavailable(stream.append({ key: KEY, value }, { ack })) != null) {
        this.#acknowledged.push({ value, isDurable: ack === 'quorum' && this.#durability === 'sync' })
      }
      await process.delay(APPEND_PAUSE_MS * random(this.random))
      await process.delay(Math.max(0, this.#pausesUntilMs - this.timeline.nowMs))
    }
  }

  /** Reads until the round ends, each time with one of these machines as the supposed master. */
  async #keepReading (shards: readonly Machine[], pauseMs: number): Promise<void> {
    const round = this.#round
    const { client, process } = this.start(peerIdOf(100 + this.#clients++))
    const stream = await unlessUnavailable(client.openStream(this.#stream.id))
    if (stream != null) {
      const { masters } = client.context
      const nobody = { peer: { peerId: '', addresses: [] }, baseHeight: 0, epoch: 0 }
      while (this.#round === round) {
        await unlessUnavailable(this.#read(stream))
        await process.delay(pauseMs * random(this.random))
        masters.redirect(stream.id, nobody, new NotMasterError(stream.id, oneOf(this, shards)!.peerId, []))
      }
    }
    await client.close()
  }

  async #read (stream: Stream): Promise<void> {
    const began = { beganMs: this.timeline.nowMs, acknowledged: this.#acknowledged.length }
    if (random(this.random) < 0.8) {
      const latest = (await stream.table().get(KEY))?.text() ?? ''
      const hasSeen = (value: string, log: readonly string[]): boolean =>
        log.indexOf(latest) >= log.indexOf(value) || (latest !== '' && !log.includes(latest))
      this.#reads.push({ ...began, hasSeen })
    } else {
      const values = new Set<string>()
      for await (const record of stream.stream({ key: KEY })) {
        values.add(record.text())
      }
      this.#reads.push({ ...began, hasSeen: value => values.has(value) })
    }
    this.coverage.count('reads by key')
  }

  async #readLog (): Promise<string[]> {
    const values = []
    for await (const record of this.#stream.stream({ fresh: true })) {
      values.push(record.text())
    }

    return values
  }

  #check (log: readonly string[]): void {
    const lost = this.#acknowledged.find(({ value, isDurable }) => isDurable && !log.includes(value))
    must(lost == null, () => `the stream has lost the record "${lost!.value}"`)
    must(this.#reads.length > ROUNDS * READ_PAUSES_MS.length, () => `only ${this.#reads.length} reads have succeeded`)
    for (const { beganMs, acknowledged, hasSeen } of this.#reads) {
      const missed = this.#acknowledged.slice(0, acknowledged)
        .find(({ value }) => log.includes(value) && !hasSeen(value, log))
      must(missed == null, () => `a read by key at ${beganMs.toFixed(1)} ms has missed the record "${missed!.value}"`)
    }
  }

  /** Returns the master of the stream's open segment, if it has a majority. */
  #master (): SegmentOwner | undefined {
    return this.lives.flatMap(({ core }) => [...core?.owners ?? []]).find(({ stream, role, isServed, status }) =>
      stream === this.#stream.id && role === 'master' && isServed && !status.sealAppended
    )
  }

  #machinesOf ({ descriptor }: SegmentOwner): Machine[] {
    return descriptor.shards.map(({ peerId }) => this.#machineOf(peerId))
  }

  #machineOf (peerId: string): Machine {
    return this.machines.find(machine => machine.peerId === peerId)!
  }
}

/** Returns undefined if a call fails in a way that the faults explain. */
async function unlessUnavailable<T> (call: Promise<T>): Promise<T | undefined> {
  try {
    return await call
  } catch (err) {
    if (err instanceof CatenaryError) {
      return undefined
    }
    throw err
  }
}
