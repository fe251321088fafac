/** Reads the values of one key for one response. Its positions are heights after values of that key. */
import { Cancellation } from '../../../base/abort.js'
import { DELAY_MS_MAX } from '../../../base/clock.js'
import { ClosedError, TrimmedError } from '../../../base/errors.js'
import { isTombstone } from '../../../chain/index.js'
import { HttpError } from '../problem.js'
import { lent } from '../read/page-reader.js'
import { NO_SUCH_KEY } from './key-rules.js'
import { expiryOf, hasOnlyState, stateIn } from './key-state.js'
import type { Clock } from '../../../base/clock.js'
import type { Height } from '../../../chain/index.js'
import type { OpenRead } from '../read/open-reads.js'
import type { PageReader, Start } from '../read/page-reader.js'
import type { Delivery } from '../read/page.js'
import type { KeyState } from './key-state.js'
import type { ServedKey } from './served-key.js'

const CHECK_DUE = new ClosedError("The key's state has to be checked")
/** how soon a search is repeated if the nodes that it has asked didn't know of an erasure yet, in ms */
const ERASED_CHECK_MS = 1_000

/** A key that exists. */
export interface LivingKey {
  readonly state: KeyState
  /** the key has no record between its state and this height */
  readonly partitionEnd: Height
}

export interface KeyReaderOptions {
  readonly key: ServedKey
  /** the height at which the key was created */
  readonly created: Height
  /** reads the key's records */
  readonly pages: PageReader
  readonly read: Pick<OpenRead, 'isErased' | 'onCatalogChange'>
  /** returns the key's present state, and renews its TTL. It throws if the key doesn't exist */
  readonly load: () => Promise<LivingKey>
  /** is like `load` for a read that is under way. It also throws if another key has the name by now */
  readonly confirm: () => Promise<void>
  readonly clock: Clock
  readonly signal: AbortSignal
}

export class KeyReader {
  readonly #options: KeyReaderOptions

  constructor (options: KeyReaderOptions) {
    this.#options = options
  }

  /**
   * Yields the values up to an end, in at least one delivery.
   *
   * @throws {TrimmedError} if a trim has removed values of this key that the reader hasn't got
   * @throws {HttpError} before a further page, if the key is deleted or has expired
   */
  async *upTo (start: Start, end: { readonly height: Height, readonly isClosed: boolean }): AsyncGenerator<Delivery> {
    const { pages, created, confirm } = this.#options
    let position = start
    let from = start === 'start' ? created : start
    while (from < end.height) {
      try {
        for await (const delivery of pages.upTo(from, end)) {
          if (position !== start) {
            await confirm() // The client decides how long a page takes.
          }
          yield* withoutStates(delivery)
          position = delivery.end
        }
        return
      } catch (err) {
        if (!(err instanceof TrimmedError) || err.height <= from || await this.#hasLost(position, err.height)) {
          throw err
        }
        from = err.height
      }
    }
    yield { pages: [], end: end.height, isUpToDate: true, isClosed: end.isClosed }
  }

  /**
   * Yields the values from a position on, and new ones as they arrive, until the key is closed or `waiting` aborts.
   *
   * @throws {HttpError} once the key is deleted or has expired
   */
  async *follow (start: Start, first: LivingKey, waiting: AbortSignal): AsyncGenerator<Delivery> {
    const { load, created } = this.#options
    let position = start
    for (let living = first;; living = await load()) {
      if (living.state.created !== created) {
        throw new HttpError(404, NO_SUCH_KEY)
      }
      yield* this.upTo(position, { height: living.state.end, isClosed: living.state.isClosed })
      const state = living.state.isClosed ? living.state : yield* this.#live(living, waiting)
      if (state.isClosed || waiting.aborted) {
        return
      }
      position = state.end
    }
  }

  /** Returns true if the key had values between a position and the first height that a trim has kept. */
  async #hasLost (position: Start, firstKept: Height): Promise<boolean> {
    const { key, created, signal } = this.#options
    if (position === 'start') {
      return false
    }
    const next = await key.findStateFrom(firstKept, signal)

    return next?.created !== created || next.previousEnd > position
  }

  /**
   * Yields the values that the partition's follower brings, and returns the state after them. It stops at anything else
   * than whole requests for this key, when the expiry has to be checked, and when the record with the state is erased.
   * The caller then searches for the state.
   */
  async *#live ({ state: first, partitionEnd }: LivingKey, waiting: AbortSignal): AsyncGenerator<Delivery, KeyState> {
    const { pages, read, clock } = this.#options
    const stopping = new Cancellation(waiting)
    const checkMs = read.isErased(first.height) ? ERASED_CHECK_MS : msUntilCheck(first, clock.nowMicros() / 1000)
    const disarm = checkMs === Infinity ? undefined : clock.after(checkMs, () => stopping.abort(CHECK_DUE))
    let state = first
    read.onCatalogChange = () => {
      if (read.isErased(state.height)) {
        stopping.abort(CHECK_DUE)
      }
    }
    try {
      for await (const delivery of pages.follow(partitionEnd, stopping.signal)) {
        const next = stateAfter(delivery, state)
        if (next == null) {
          break
        }
        if (next !== state) {
          yield* valuesUpTo(delivery, next)
        }
        state = next
        if (state.isClosed) {
          break
        }
      }
      return state
    } finally {
      read.onCatalogChange = undefined
      disarm?.()
      stopping.release()
    }
  }
}

/** An open response renews a TTL when half of it has passed. */
function msUntilCheck (state: KeyState, nowMs: number): number {
  const ms = Math.min(expiryOf(state) - nowMs, (state.ttlSeconds ?? Infinity) * 1000 / 2)

  return ms === Infinity ? ms : Math.min(DELAY_MS_MAX, Math.max(1, Math.ceil(ms)))
}

/** Returns the state after a delivery; undefined unless the delivery simply continues the key. */
function stateAfter ({ pages, isUpToDate, isClosed }: Delivery, before: KeyState): KeyState | undefined {
  const blocks = pages.flatMap(page => page.blocks)
  if (!isUpToDate || blocks.some(({ data }) => isTombstone(data))) {
    return undefined
  }
  const state = blocks.length === 0 ? before : stateIn(blocks.at(-1)!)
  if (state?.created !== before.created) {
    return undefined
  }

  return isClosed ? { ...state, isClosed } : state // The keys of a locked stream get no further records either.
}

function* valuesUpTo ({ pages }: Delivery, { end, isClosed }: KeyState): Generator<Delivery> {
  const blocks = pages.flatMap(page => page.blocks)
  yield* withoutStates({ pages: [{ blocks, end }], end, isUpToDate: true, isClosed })
}

function* withoutStates (delivery: Delivery): Generator<Delivery> {
  const pages = delivery.pages.map(({ blocks, end }) => ({ blocks: blocks.filter(block => !hasOnlyState(block)), end }))
  yield* lent({ ...delivery, pages })
}
