/**
 * Compares this node's clock with those of the other nodes, because expired data can't be restored, and a block with a
 * time far in the future gives at least that time to all later blocks.
 */
import { majority } from '../../chain/index.js'
import { SingleFlight } from '../../base/single-flight.js'
import { SlowTransfers } from '../../base/slow-transfers.js'
import { hostAmong, nodesOf } from '../../base/members.js'
import type { Clock } from '../../base/clock.js'
import type { Logger } from '../../base/log.js'
import type { ShardPeers, MaintenanceOptions } from '../ports.js'
import type { Timestamp } from '../../chain/index.js'

const TIMEOUT_MS = 2_000
/** maximum difference from the clocks of most nodes, in ms */
const APART_MAX_MS = 60_000
/** how long a comparison is valid, in ms */
const GOOD_MS = 5 * 60_000
/** interval between comparisons once most nodes agree on the time, in ms */
const PAUSE_MS = 2 * 60_000
/** interval between comparisons before most nodes agree, or after the clock has jumped, in ms */
const RETRY_MS = 1_000
/** interval between comparisons while most nodes have another time, in ms: their clocks may be corrected next */
const OUTVOTED_PAUSE_MS = 5_000

export interface ClockCheckOptions {
  /** peer id of this node */
  readonly self: string
  readonly peers: Pick<ShardPeers, 'cells' | 'isUp' | 'room'>
  /** this node's own clock */
  readonly machineClock: Clock
  readonly log: Logger
  readonly maintenance?: Pick<MaintenanceOptions, 'clockApartMaxMs'>
}

export class ClockCheck {
  readonly #options: ClockCheckOptions
  readonly #apartMaxMs: number
  /** the machine's clock, with a `nowMicros` that most nodes agree with: see `#nowMicros` */
  readonly clock: Clock
  /**
   * the result of the last comparison. This node's clock counts as correct until `untilMs`, which is -1 if the clock is
   * wrong. `aheadMs` is how far it was ahead of the monotonic clock
   */
  #last = { untilMs: 0, aheadMs: 0 }
  /** lead of the time that most nodes agree on over the monotonic clock; undefined before the first comparison */
  #agreedAheadMs: number | undefined
  #comparedAtMs = -Infinity
  #reportedAtMs = -Infinity
  /** the comparison for which the last caller of `compareIfUnknown` still waits */
  #awaited: Promise<void> | undefined
  /** the comparison of `compareOnce`, which is undefined again when it has ended */
  #once: { comparing: Promise<void> | undefined } | undefined
  readonly #comparing = new SingleFlight(async () => {
    await this.compare()
    if (this.#agreedAheadMs == null) {
      await this.compare({ mayDial: true }) // a new cluster's first master hasn't heard of all others yet
    }
  })

  constructor (options: ClockCheckOptions) {
    this.#options = options
    this.#apartMaxMs = options.maintenance?.clockApartMaxMs ?? APART_MAX_MS
    const { machineClock: clock } = options
    this.clock = {
      nowMs: () => clock.nowMs(),
      nowMicros: () => this.#nowMicros(),
      delay: async (ms, signal) => {
        await clock.delay(ms, signal)
      },
      after: (ms, call) => clock.after(ms, call),
      every: (ms, call) => clock.every(ms, call),
      defer: call => clock.defer(call),
      timeout: ms => clock.timeout(ms),
      random: () => clock.random(),
      randomHex: bytes => clock.randomHex(bytes),
      fillRandom: (target, from, to) => {
        clock.fillRandom(target, from, to)
      }
    }
    SlowTransfers.share(this.clock, clock)
  }

  /** true if the clock was correct in a recent comparison, and hasn't jumped since */
  get isGood (): boolean {
    return this.#options.machineClock.nowMs() <= this.#last.untilMs &&
      Math.abs(this.#aheadMs - this.#last.aheadMs) <= this.#apartMaxMs
  }

  /** true if most nodes had another time in the last comparison */
  get isWrong (): boolean {
    return this.#last.untilMs === -1
  }

  /** true after a jump of this node's clock, such as after a suspend, until most nodes have confirmed or denied it */
  get hasJumped (): boolean {
    return this.#agreedAheadMs != null && !this.isWrong &&
      Math.abs(this.#aheadMs - this.#agreedAheadMs) > this.#apartMaxMs
  }

  /**
   * Compares the clocks if most nodes have never agreed on the time. Returns undefined if they have, unless an earlier
   * caller still waits: a producer's frames must not overtake each other.
   */
  compareIfUnknown (): Promise<void> | undefined {
    if (this.#agreedAheadMs == null) {
      const compared = this.#comparing.run()
      const forget = (): void => {
        this.#awaited = this.#awaited === compared ? undefined : this.#awaited
      }
      this.#awaited = compared
      compared.then(forget, forget)
    }

    return this.#awaited
  }

  /**
   * Like `compareIfUnknown`, but all callers share one comparison. Returns undefined after it, even if it has failed,
   * so that callers don't keep waiting while most nodes are unreachable.
   */
  compareOnce (): Promise<void> | undefined {
    if (this.#once == null) {
      const comparing = this.compareIfUnknown()
      const forget = (): void => {
        this.#once = { comparing: undefined }
      }
      this.#once = { comparing }
      comparing?.then(forget, forget)
    }

    return this.#once.comparing
  }

  /** Returns true if the clock is good. Compares the clocks again if the last result is too old. */
  async confirm (): Promise<boolean> {
    return this.isGood || (!this.isWrong && await this.compare())
  }

  /**
   * Compares this node's clock with the others. Resolves with true if most of all nodes, including this one, have about
   * the same time.
   *
   * @param options.mayDial - also asks the nodes that aren't known to be up
   */
  async compare ({ mayDial = false } = {}): Promise<boolean> {
    const { self, peers, machineClock: clock, log } = this.#options
    const members = nodesOf(peers.cells())
    const own = hostAmong(peers.cells(), self)
    const aheadMs = this.#aheadMs
    this.#comparedAtMs = clock.nowMs()
    const apart = await Promise.all(members.map(async ({ peerId }) => {
      if (peerId === own) {
        return [0]
      }
      if (!mayDial && !peers.isUp(peerId)) {
        return [] // another dial would only add to the work of both nodes
      }
      try {
        const { clockMs } = await peers.room(peerId, clock.timeout(TIMEOUT_MS))
        return [clockMs - clock.nowMicros() / 1000]
      } catch {
        return [] // the node is unreachable
      }
    }))
    const known = apart.flat()
    const away = known.filter(ms => Math.abs(ms) > this.#apartMaxMs).sort((a, b) => a - b)
    // with two different clocks it is unknown which one is right: a majority of all nodes has to agree
    const isGood = known.length - away.length >= majority(members.length)
    const isWrong = away.length >= majority(members.length)
    const othersAheadMs = isWrong ? away[away.length >> 1]! : 0
    if (isWrong && (!this.isWrong || clock.nowMs() - this.#reportedAtMs >= PAUSE_MS)) {
      this.#reportedAtMs = clock.nowMs()
      log.error(
        "this node's clock is %d s from the clocks of the other nodes: correct it. " +
          'Until then their time is used, and nothing is deleted here for its age',
        Math.round(-othersAheadMs / 1000)
      )
    }
    if ((isGood || isWrong) && Math.abs(this.#aheadMs - aheadMs) <= this.#apartMaxMs) {
      this.#agreedAheadMs = aheadMs + othersAheadMs
    }
    if (isGood) {
      this.#last = { untilMs: clock.nowMs() + GOOD_MS, aheadMs }
    } else {
      this.#last = { untilMs: isWrong ? -1 : 0, aheadMs }
    }

    return isGood
  }

  /**
   * Returns the time for blocks and commands: this node's clock, as long as most nodes find it plausible. After a jump,
   * time continues from before until most nodes agree with the new one; while they don't, their time is used. Compares
   * the clocks in the background when due.
   */
  #nowMicros (): Timestamp {
    const { machineClock: clock, log } = this.#options
    const nowMs = clock.nowMs()
    const ownMicros = clock.nowMicros()
    const agreedMs = this.#agreedAheadMs == null ? undefined : nowMs + this.#agreedAheadMs
    const isPlausible = agreedMs == null || Math.abs(ownMicros / 1000 - agreedMs) <= this.#apartMaxMs
    if (nowMs - this.#comparedAtMs >= this.#pauseMs(isPlausible)) {
      this.compare().catch((err: unknown) => {
        log.error("could not compare this node's clock with the others: %e", err)
      })
    }

    return isPlausible ? ownMicros : Math.floor(agreedMs * 1000)
  }

  /** Returns the time from one comparison to the next, in ms. */
  #pauseMs (isPlausible: boolean): number {
    if (this.#agreedAheadMs == null) {
      return RETRY_MS
    }
    if (this.isWrong) {
      return OUTVOTED_PAUSE_MS
    }

    return isPlausible ? PAUSE_MS : RETRY_MS
  }

  get #aheadMs (): number {
    const { machineClock: clock } = this.#options

    return clock.nowMicros() / 1000 - clock.nowMs()
  }
}
