/**
 * Pauses a coordinator's commits for a backup. It also counts the commits, so that the backup can tell whether a
 * transaction has changed any of the backup's streams while the backup was recording their ends.
 */
import { withDeadline } from '../../../base/deadline.js'
import { BusyError, InvalidArgumentError } from '../../../base/errors.js'
import { TOUCHED_MAX } from '../../../chain/pb/options.pb.js'
import type { Clock } from '../../../base/clock.js'
import type { Decisions } from '../protocol/transaction.pb.js'

/** the longest time for which commits may be paused within `WINDOW_MS`, in ms */
const PAUSED_MS_MAX = 60_000
/** the period over which pauses are added up, in ms */
const WINDOW_MS = 600_000
/** the shortest time that a pause counts as, in ms. This limits the number of pauses */
const PAUSE_MS_MIN = 10
/** how long one call waits for a pause to end, in ms. After that, its client repeats the call */
const WAIT_MS = 2_000

interface Pause {
  readonly peer: string
  readonly fromMs: number
  untilMs: number
  readonly ended: PromiseWithResolvers<void>
  readonly disarm: () => void
}

export class CommitPause {
  readonly #clock: Clock
  #load: string | undefined
  #count = 0
  /** for each stream, by its id or name: the number and the time of the last decided commit that changes the stream */
  readonly #touched = new Map<string, { readonly count: number, readonly atMs: number }>()
  /** the pauses within the last `WINDOW_MS` */
  #pauses: Pause[] = []
  readonly #running = new Map<string, Pause>()

  constructor (clock: Clock) {
    this.#clock = clock
  }

  get isOn (): boolean {
    return this.#running.size > 0
  }

  /** Counts the decision to commit a transaction, and records which streams that transaction changes. */
  note (touched: readonly string[]): void {
    const last = { count: ++this.#count, atMs: this.#clock.nowMs() }
    touched.forEach(stream => this.#touched.set(stream, last))
    if (this.#touched.size > TOUCHED_MAX) {
      this.#touched.clear()
      // `decisions` then returns a new random id as `load`, which tells a backup that `touched` is incomplete.
      this.#load = undefined
    }
  }

  /**
   * Describes the commits that were decided so far. `touched` lists the streams that were changed by the commits after
   * the first `since` commits. Without `since`, it lists the streams that were changed in the last ten minutes.
   */
  decisions (since: number | undefined): Decisions {
    const fromMs = this.#clock.nowMs() - WINDOW_MS
    const touched = [...this.#touched].filter(([, { count, atMs }]) => since == null ? atMs > fromMs : count > since)
    this.#load ??= this.#clock.randomHex(16)

    return { load: this.#load, count: this.#count, touched: touched.map(([key]) => key) }
  }

  /**
   * Ends the pause of commits that a peer has requested, and begins a new pause of at most `ms` unless `ms` is 0.
   *
   * @throws {InvalidArgumentError} if the pauses of the last ten minutes add up to a minute
   */
  set (peer: string, ms: number): void {
    const nowMs = this.#clock.nowMs()
    this.#end(this.#running.get(peer))
    if (ms === 0) {
      return
    }
    this.#pauses = this.#pauses.filter(({ untilMs }) => untilMs > nowMs - WINDOW_MS)
    const usedMs = this.#pauses.reduce(
      (sum, { fromMs, untilMs }) => sum + Math.max(PAUSE_MS_MIN, untilMs - Math.max(fromMs, nowMs - WINDOW_MS)),
      0
    )
    if (usedMs >= PAUSED_MS_MAX) {
      const peers = [...new Set(this.#pauses.map(({ peer }) => peer))].join(', ')
      throw new InvalidArgumentError(`The backups of ${peers} have paused commits for one of the last ten minutes`)
    }
    const grantedMs = Math.min(ms, PAUSED_MS_MAX - usedMs)
    const disarm = this.#clock.after(grantedMs, () => this.#end(pause))
    const pause: Pause = { peer, fromMs: nowMs, untilMs: nowMs + grantedMs, ended: Promise.withResolvers(), disarm }
    this.#pauses.push(pause)
    this.#running.set(peer, pause)
  }

  /**
   * Resolves when commits are no longer paused.
   *
   * @throws {BusyError} if the pause lasts longer than `WAIT_MS`. The message names the peers that have paused the
   * commits
   */
  async over (): Promise<void> {
    const late = (): Error => new BusyError(`The backup of ${[...this.#running.keys()].join(', ')} has paused commits`)
    await withDeadline(this.#clock, WAIT_MS, { late }, async () => {
      // The loop also sees the pauses that begin while it waits.
      for (const { ended } of this.#running.values()) {
        await ended.promise
      }
    })
  }

  stop (): void {
    this.#running.forEach(pause => this.#end(pause))
  }

  #end (pause: Pause | undefined): void {
    if (pause != null) {
      pause.untilMs = this.#clock.nowMs()
      this.#running.delete(pause.peer)
      pause.disarm()
      pause.ended.resolve()
    }
  }
}
