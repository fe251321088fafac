/**
 * One segment, of which shard 0 is malicious: it sends each other shard any Append, of any history and epoch, votes for
 * everybody, and confirms and signs everything. The other shards run the real core, also as masters, and they crash
 * and lose data. Nothing has to make progress, but signatures must keep their promise.
 */
import { InvariantError } from '../../../src/base/errors.js'
import { fillFrame, FrameBuilder, idToHash, majority, toHex } from '../../../src/chain/index.js'
import { createShard, step } from '../../../src/replication/index.js'
import { random, randomInteger } from '../../../src/replication/random.js'
import { FAKE_ROOT, genesisOf } from '../../replication/fixtures.js'
import { eventText, readyLines } from '../../replication/trace.js'
import { must, Violation } from './checker.js'
import { SimDisk } from './sim-disk.js'
import type { Frame } from '../../../src/chain/index.js'
import type {
  BrokenRule,
  InboundMessage,
  Outbound,
  ShardEvent,
  ShardIndex,
  ShardState
} from '../../../src/replication/index.js'
import type { Random } from '../../../src/replication/random.js'
import type { Opening } from './opening.js'

const BAD = 0
const STEPS = 500
const SHARD_COUNTS = [3, 3, 4, 4, 5]
/** Its content doesn't matter: only drivers verify signatures. */
const SIGNATURE = new Uint8Array(64)

/** The frames of a log, from the segment's start. */
type History = readonly Frame[]

interface HonestShard {
  readonly self: ShardIndex
  readonly disk: SimDisk
  core: ShardState
  /** messages that wait for a sync */
  held: Outbound[]
  /** the longest history that it has signed */
  signed: History
  /** its disk has lost synced blocks, so that it can't be expected to keep any */
  isDamaged: boolean
}

export class BadMaster {
  readonly counts = { forged: 0, refusedCuts: 0, signatures: 0, elections: 0, crashes: 0, damages: 0, forks: 0 }
  readonly #random: Random
  readonly #faults: ReadonlySet<BrokenRule>
  readonly #trace: ((line: string) => void) | undefined
  readonly #opening: Opening
  readonly #shards: HonestShard[]
  /** every history that has existed, by its last hash */
  readonly #histories = new Map<string, History>()
  readonly #network: { readonly from: ShardIndex, readonly to: ShardIndex, readonly message: InboundMessage }[] = []
  /** the history that the malicious shard mostly sends, so that some get far */
  #favorite: History = []
  #nowMs = 0
  #serial = 0

  constructor (generator: Random, faults: ReadonlySet<BrokenRule>, trace?: (line: string) => void) {
    this.#random = generator
    this.#faults = faults
    this.#trace = trace
    const nodes = [...new Array<number>(this.#pick(SHARD_COUNTS)).keys()]
    const { descriptor, descriptorBytes, stream } = genesisOf(nodes, this.#chance(0.25) ? 'interval' : 'sync')
    this.#opening = { stream, segment: stream, descriptor, descriptorBytes, producers: [] }
    this.#histories.set(toHex(idToHash(stream)), [])
    this.#shards = nodes.filter(self => self !== BAD).map(self => {
      const disk = new SimDisk(this.#opening, { epoch: 1, votedFor: BAD, logEpoch: 1 })
      return { self, disk, core: this.#start(self, disk), held: [], signed: [], isDamaged: false }
    })
  }

  /** @throws {Violation} */
  run (): void {
    for (let count = 0; count < STEPS; count++) {
      this.#act(this.#pick(this.#shards))
      this.#checkReceipts()
    }
    this.counts.forks += Number(this.#hasFork())
  }

  #act (shard: HonestShard): void {
    const dice = random(this.#random)
    if (dice < 0.3) {
      this.#forgeAppend(shard)
    } else if (dice < 0.62) {
      this.#sync(shard)
    } else if (dice < 0.88) {
      this.#deliver()
    } else if (dice < 0.92) {
      this.#batch(shard, { type: 'tick', nowMs: this.#nowMs += randomInteger(this.#random, 0, 1000) })
    } else if (dice < 0.97) {
      const [id, frame, ack] = [this.#serial, this.#newFrame(), this.#pick(['quorum', 'all'] as const)]
      this.#batch(shard, { type: 'propose', id, frame, follows: 0, ack, proof: true, now: 1 })
    } else {
      this.#crash(shard)
    }
  }

  #forgeAppend (shard: HonestShard): void {
    if (this.#chance(0.1)) {
      const other = this.#pick([...this.#histories.values()])
      this.#favorite = other.slice(0, this.#upTo(other.length))
    }
    const base = this.#chance(0.5) ? this.#favorite : shard.disk.frames.slice(0, this.#upTo(shard.disk.frames.length))
    const history = this.#chance(0.4) ? this.#extended(base) : base
    this.#favorite = base === this.#favorite ? history : this.#favorite
    const prev = this.#chance(0.5) ? 0 : this.#upTo(history.length)
    this.counts.forged++
    this.#batch(shard, {
      type: 'message',
      from: BAD,
      message: {
        type: 'append',
        epoch: shard.core.hard.epoch + Number(this.#chance(0.15)),
        start: this.#upTo(history.length),
        prev,
        prevHash: this.#lastHash(history.slice(0, prev)),
        frames: history.slice(prev),
        commitEnd: this.#chance(0.6) ? 0 : this.#upTo(history.length + 1),
        round: ++this.#serial,
        proofEnd: this.#chance(0.7) ? this.#upTo(history.length) : undefined
      }
    })
  }

  /** Returns the malicious shard's answer, which agrees to everything. */
  #agreement (message: InboundMessage): InboundMessage | undefined {
    const { type, epoch } = message
    if (type === 'preVote' || type === 'vote') {
      return { type: `${type}Answer`, epoch, granted: true }
    }
    if (message.type !== 'append') {
      return undefined
    }
    const { prev, prevHash, frames, round, proofEnd: end } = message
    const durableHash = frames.at(-1)?.lastHash ?? prevHash
    const hash = this.#lastHash(this.#histories.get(toHex(durableHash))!.slice(0, end))
    const proof = end == null ? undefined : { end, hash, signature: SIGNATURE, root: FAKE_ROOT }

    return { type: 'appendAnswer', epoch, adopted: true, durableEnd: prev + frames.length, durableHash, round, proof }
  }

  #deliver (): void {
    for (const { from, to, message } of this.#network.splice(Math.max(0, this.#upTo(this.#network.length) - 3), 3)) {
      const answer = to === BAD ? this.#agreement(message) : undefined
      if (answer != null) {
        this.#batch(this.#shards[from - 1]!, { type: 'message', from: BAD, message: answer })
      } else if (to !== BAD) {
        this.#batch(this.#shards[to - 1]!, { type: 'message', from, message })
      }
    }
  }

  #sync (shard: HonestShard): void {
    const { writeId, settings: { lazy } } = shard.core
    const type = lazy && this.#chance(0.5) ? 'written' : 'synced'
    shard.disk[type](writeId, this.#nowMs)
    for (const outbound of shard.held.splice(0)) {
      this.#send(shard, outbound)
    }
    this.#batch(shard, { type, writeId })
  }

  #crash (shard: HonestShard): void {
    const { self, disk } = shard
    this.counts.crashes++
    disk[this.#chance(0.5) ? 'kill' : 'loseUnsynced'](this.#random)
    if (this.#chance(0.05)) {
      this.counts.damages++
      shard.isDamaged = true
      disk.frames.length = this.#upTo(disk.frames.length)
    }
    disk.syncAll()
    shard.held = []
    shard.core = this.#start(self, disk)
    this.#trace?.(`shard ${self} restarts with ${disk.end} blocks`)
  }

  #start (self: ShardIndex, { hard: hardState, frames }: SimDisk): ShardState {
    const [seed, nowMs, faults] = [randomInteger(this.#random, 0, 2 ** 32), this.#nowMs, this.#faults]

    return createShard({
      ...this.#opening,
      self,
      hardState,
      frames,
      roomBytes: 1e6,
      justOpened: false,
      seed,
      nowMs,
      faults
    })
  }

  #batch (shard: HonestShard, event: ShardEvent): void {
    this.#step(shard, event)
    this.#step(shard, { type: 'flush' })
  }

  #step (shard: HonestShard, event: ShardEvent): void {
    const { self, core, disk } = shard
    const wasMaster = core.role === 'master'
    let ready
    try {
      ready = step(core, event)
    } catch (err) {
      throw err instanceof InvariantError ? new Violation(`shard ${self} stopped: ${err.message}`) : err
    }
    this.#trace?.([`shard ${self}: ${eventText(event)}`, ...readyLines(ready)].join('\n      '))
    this.counts.refusedCuts += Number(ready.refusedCut != null)
    this.counts.elections += Number(!wasMaster && core.role === 'master')

    disk.stage(ready)
    for (const { end, lastHash } of ready.write) {
      this.#histories.set(toHex(lastHash), disk.frames.slice(0, end))
    }
    shard.held.push(...ready.sendAfterSync)
    for (const outbound of ready.sendNow) {
      this.#send(shard, outbound)
    }
    if (ready.sign != null) {
      this.#sign(shard, ready.sign.hash)
      this.#step(shard, { type: 'signed', ...ready.sign, signature: SIGNATURE, root: FAKE_ROOT })
    }
  }

  #send (shard: HonestShard, { to, message }: Outbound): void {
    const from = shard.self
    if (message.type === 'append') {
      const frames = shard.disk.range(message.range.from, message.range.to)
      this.#network.push({ from, to, message: { ...message, frames } })
      return
    }
    const sign = message.type === 'appendAnswer' ? message.sign : undefined
    if (sign != null) {
      this.#sign(shard, sign.hash)
    }
    if (to !== BAD || message.type !== 'appendAnswer') {
      const proof = sign == null ? {} : { proof: { ...sign, signature: SIGNATURE, root: FAKE_ROOT } }
      this.#network.push({ from, to, message: { ...message, ...proof } })
    }
  }

  #sign (shard: HonestShard, hash: Uint8Array): void {
    const history = this.#histories.get(toHex(hash))!
    this.counts.signatures++
    must(
      !contradict(history, shard.signed),
      () => `shard ${shard.self} has signed two histories, of ${shard.signed.length} and ${history.length} blocks`
    )
    shard.signed = history.length > shard.signed.length ? history : shard.signed
  }

  /** Returns the longest histories for which the malicious shard can have a receipt, with its own signature. */
  #receipts (): History[] {
    const needed = majority(this.#shards.length + 1) - 1

    return this.#shards.map(({ signed }) =>
      signed.slice(0, this.#shards.map(other => common(signed, other.signed)).sort((a, b) => b - a)[needed - 1])
    )
  }

  #hasFork (): boolean {
    const receipts = this.#receipts()

    return receipts.some(receipt => receipts.some(other => contradict(receipt, other)))
  }

  #checkReceipts (): void {
    for (const receipt of this.#receipts()) {
      must(
        this.#shards.some(({ disk, signed, isDamaged }) =>
          common(receipt, isDamaged ? signed : disk.durableFrames) === receipt.length
        ),
        () => `the block at height ${receipt.length - 1} has a receipt, and no honest shard has it any longer`
      )
    }
    must(this.#shards.length !== 3 || !this.#hasFork(), () => 'two receipts of four shards contradict each other')
  }

  #extended (history: History): History {
    const frame = this.#newFrame()
    fillFrame(frame, { height: history.length, timestamp: 1, prevHash: this.#lastHash(history) })
    this.#histories.set(toHex(frame.lastHash), [...history, frame])

    return [...history, frame]
  }

  /** Returns a frame with one block, so that heights count frames. */
  #newFrame (): Frame {
    const builder = new FrameBuilder()
    builder.add(Buffer.from(String(++this.#serial)))

    return builder.finish()
  }

  #lastHash (history: History): Uint8Array {
    return history.at(-1)?.lastHash ?? idToHash(this.#opening.segment)
  }

  #chance (chance: number): boolean {
    return random(this.#random) < chance
  }

  /** Returns a number from 0 to `max`, and `max` itself in half of the cases. */
  #upTo (max: number): number {
    return this.#chance(0.5) ? max : randomInteger(this.#random, 0, max + 1)
  }

  #pick<T> (items: readonly T[]): T {
    return items[randomInteger(this.#random, 0, items.length)]!
  }
}

/** Returns how many blocks two histories share. */
function common (a: History, b: History): number {
  const index = a.findIndex((frame, at) => frame !== b[at])

  return index === -1 ? a.length : index
}

function contradict (a: History, b: History): boolean {
  return common(a, b) < Math.min(a.length, b.length)
}
