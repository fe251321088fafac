/**
 * What a coordinator knows of its targets. Before it first stages for one, it asks that stream's master, which refuses
 * once a lock has begun. So a lock reaches every coordinator that may have records for the stream.
 */
import { BusyError, StreamLockedError } from '../../../base/errors.js'
import { lruCache } from '../../../base/lru-cache.js'
import type { StreamId } from '../../../chain/index.js'
import type { TargetFormat } from '../protocol/transaction.pb.js'
import type { Now, TransactionState } from '../rules/transaction-state.js'

const KNOWN_MAX = 16_384
/** how long an answer is used, in ms: a stream's settings may change */
const KNOWN_MS = 5_000

interface Coordinator {
  readonly now: Now
  readonly state: Pick<TransactionState, 'isClosed'>
  /** returns why a target can't be written; undefined unless that is known */
  failureOf(target: StreamId): Error | undefined
}

export class CoordinatorTargets {
  readonly #coordinator: Coordinator
  readonly #ask: (target: StreamId) => Promise<TargetFormat>
  readonly #known = lruCache<StreamId, { readonly format: Promise<TargetFormat>, readonly atMs: number }>(KNOWN_MAX)

  /** @param ask - asks a stream's master */
  constructor (coordinator: Coordinator, ask: (target: StreamId) => Promise<TargetFormat>) {
    this.#coordinator = coordinator
    this.#ask = ask
  }

  /**
   * Checks that records may be staged for a target, and returns what they have to fit.
   *
   * @throws {StreamLockedError}
   * @throws {BusyError} while earlier transactions can't be written to it: new ones would only fill the coordinator
   */
  async admit (target: StreamId): Promise<TargetFormat> {
    const { state, now } = this.#coordinator
    const failure = this.#coordinator.failureOf(target)
    if (state.isClosed(target)) {
      throw new StreamLockedError(target)
    }
    if (failure != null) {
      throw new BusyError(`Earlier transactions can't be written to ${target} yet: ${failure.message}`)
    }
    const known = this.#known.get(target)
    if (known != null && now.ms - known.atMs < KNOWN_MS) {
      return await known.format
    }
    const format = this.#ask(target)
    this.#known.set(target, { format, atMs: now.ms })
    format.catch(() => {
      this.#known.delete(target)
    })

    return await format
  }

  /** Drops what is known of a target whose settings have changed. */
  forget (target: StreamId): void {
    this.#known.delete(target)
  }
}
