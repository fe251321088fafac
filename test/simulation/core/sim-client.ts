/**
 * A producer that numbers its blocks and sends each until it is acknowledged, two frames at a time, which it may cut
 * differently when it sends them again; now and then it reads with a fresh read. It knows nothing but which machine
 * answered last.
 */
import { FrameBuilder, parseFrame } from '../../../src/chain/index.js'
import { random, randomInteger } from '../../../src/replication/random.js'
import { isFakeCertificate } from '../../replication/fixtures.js'
import { NumberedSalts } from '../../salts.js'
import { must } from './checker.js'
import type { Height, Sequence } from '../../../src/chain/index.js'
import type { Settlement } from '../../../src/replication/index.js'
import type { Ack } from '../../../src/chain/ack.js'
import type { Watched } from './checker.js'
import type { World } from './world.js'

const TIMEOUT_MS = 250
const PAUSE_MS = 30
/** of frames that wait for a quorum or all, those whose first sequence it divides ask for a proof */
const PROVEN_EACH = 3
/** chance that what is sent again comes in other frames */
const CUT_ANEW = 0.5

interface Pending {
  readonly first: Sequence
  readonly count: number
  readonly ack: Ack
  attempts: number
}

export class SimClient {
  readonly world: World
  readonly index: number
  readonly producer: Buffer
  /** sequences that were acknowledged as decided, and their heights, if those were reported */
  readonly acknowledged = new Map<Sequence, Height | undefined>()
  stopping = false
  #sequence: Sequence = 0
  #pending: Pending[] = []
  #target = 0
  #round = 0
  readonly #salts = new NumberedSalts()

  constructor (world: World, index: number) {
    this.world = world
    this.index = index
    this.producer = Buffer.alloc(16, index + 1)
    world.timeline.plan(random(world.random) * PAUSE_MS, () => {
      this.#go()
    })
  }

  get idle (): boolean {
    return this.#pending.length === 0
  }

  /** Sends everything that isn't acknowledged, in order, and asks again if that takes too long. */
  #go (): void {
    const { world } = this
    const round = ++this.#round

    if (random(world.random) < CUT_ANEW) {
      this.#cutAnew()
    }
    while (!this.stopping && this.#pending.length < world.profile.windowFrames) {
      const count = randomInteger(world.random, 1, 4)
      const ack = (['quorum', 'quorum', 'quorum', 'quorum', 'master', 'all', 'none'] as const)[
        randomInteger(world.random, 0, 7)
      ] as Ack
      this.#pending.push({ first: this.#sequence + 1, count, ack, attempts: 0 })
      this.#sequence += count
    }
    for (const pending of this.#pending) {
      this.#send(pending, round)
    }
    if (random(world.random) < 0.1) {
      this.#readFresh()
    }
    world.timeline.plan(TIMEOUT_MS, () => {
      if (round === this.#round) {
        this.#target = randomInteger(world.random, 0, world.machines.length)
        this.#go()
      }
    })
  }

  /**
   * The blocks of frames that follow on one another, in frames of other sizes. Answers to what was sent of them no
   * longer count.
   */
  #cutAnew (): void {
    const { world } = this
    for (let index = 0; index < this.#pending.length - 1; index++) {
      const [one, next] = this.#pending.slice(index, index + 2) as [Pending, Pending]
      if (one.attempts === 0 || next.attempts === 0 || one.first + one.count !== next.first) {
        continue
      }
      const count = one.count + next.count
      const cut = randomInteger(world.random, 1, count + 1)
      const parts = [{ ...one, count: cut }, { ...next, first: one.first + cut, count: count - cut }]
      this.#pending.splice(index, 2, ...parts.filter(({ count }) => count > 0))
    }
  }

  #send (pending: Pending, round: number): void {
    const { world } = this
    const builder = new FrameBuilder({ producer: this.producer, sequence: pending.first, clock: this.#salts })
    for (let block = 0; block < pending.count; block++) {
      builder.add(Buffer.from(blockText(this.index, pending.first + block)))
    }
    const { bytes } = builder.finish()
    // what is only sent once can't be acknowledged as decided: after a failure it is asked for with a quorum
    const ack = pending.attempts++ === 0 ? pending.ack : 'quorum'
    const target = world.machines[this.#target]
    const proof = (ack === 'quorum' || ack === 'all') && pending.first % PROVEN_EACH === 0

    world.tell(undefined, target, () => {
      target?.propose({ frame: parseFrame(bytes), follows: pending.first - 1, ack, proof }, (shard, settlement) => {
        if (ack === 'quorum' || ack === 'all') {
          this.#checkAck(shard, pending, settlement)
          this.#checkReceipt(shard, settlement, proof)
        }
        world.tell(target, undefined, () => {
          this.#receive(pending, ack, settlement, round)
        })
      })
    })
  }

  #checkAck (shard: Watched, pending: Pending, settlement: Settlement): void {
    if ('placed' in settlement) {
      this.world.checker.acknowledged(shard, settlement.placed.height + pending.count, settlement.placed.lastHash)
    }
    if ('refused' in settlement && this.acknowledged.has(pending.first - 1)) {
      must(
        settlement.refused.reason !== 'forgotten',
        () => `${shard.name} forgot producer ${this.index}, although there are few producers`
      )
    }
  }

  /** What a majority signed is decided: so no other history may be. */
  #checkReceipt (shard: Watched, settlement: Settlement, proof: boolean): void {
    if ('placed' in settlement && proof) {
      const { receipt, placed } = settlement
      must(
        receipt != null && receipt.end > placed.height,
        () => `${shard.name} placed a frame at ${placed.height} with no receipt of it`
      )
    }
    if ('receipt' in settlement && settlement.receipt != null) {
      const { end, hash } = settlement.receipt
      must(
        isFakeCertificate(settlement.receipt, shard.core.settings.descriptor.shards),
        () => `${shard.name} made a receipt below ${end} that a majority didn't sign`
      )
      this.world.checker.acknowledged(shard, end, hash)
    }
  }

  #receive (pending: Pending, ack: Ack, settlement: Settlement, round: number): void {
    const { world } = this
    if (!this.#pending.includes(pending)) {
      return
    }

    if ('refused' in settlement) {
      const { refused } = settlement
      if (round === this.#round) {
        this.#round++
        // a full segment's successor may be elsewhere
        this.#target = refused.reason === 'notMaster' || random(world.random) < 0.3
          ? randomInteger(world.random, 0, world.machines.length)
          : this.#target
        world.timeline.plan(PAUSE_MS * random(world.random), () => {
          this.#go()
        })
      }
      return
    }
    if (ack === 'none' || ack === 'master') {
      return // may be lost yet: the timeout asks again, with a quorum
    }

    const { first, count } = pending
    const acknowledged = 'repeated' in settlement ? settlement.repeated.until + 1 - first : count
    const isPart = acknowledged < count
    this.#pending.splice(
      this.#pending.indexOf(pending),
      1,
      ...isPart ? [{ ...pending, first: first + acknowledged, count: count - acknowledged }] : []
    )
    for (let block = 0; block < acknowledged; block++) {
      this.acknowledged.set(first + block, heightIn(settlement, block))
    }
    if (isPart) {
      this.#go()
    } else if (!this.stopping && this.#pending.length < world.profile.windowFrames) {
      this.#go()
    }
  }

  #readFresh (): void {
    const { world } = this
    const target = world.machines[this.#target]
    world.tell(undefined, target, () => {
      const shard = target?.newest()
      if (shard != null) {
        const acknowledgedEnd = world.checker.acknowledgedEnd(shard.segment)
        target?.confirm((confirming, settlement) => {
          if ('confirmed' in settlement) {
            world.checker.confirmed(confirming, acknowledgedEnd)
          }
        })
        const height = acknowledgedEnd - 1
        target?.certify(height, (shard, settlement) => {
          this.#checkReceipt(shard, settlement, false)
          must(
            !('certified' in settlement) || settlement.receipt!.end > height,
            () => `${shard.name} gave a reader no receipt of height ${height}`
          )
        })
      }
    })
  }
}

/** Returns the height of block `index` of a settlement, if it is reported: a repeat may span several frames. */
function heightIn (settlement: Settlement, index: number): Height | undefined {
  if ('placed' in settlement) {
    return settlement.placed.height + index
  }

  return 'repeated' in settlement && settlement.repeated.exact && index === 0 ? settlement.repeated.height : undefined
}

export function blockText (client: number, sequence: Sequence): string {
  return `${client}:${sequence}`
}
