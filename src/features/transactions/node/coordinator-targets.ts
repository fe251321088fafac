/**
 * What a coordinator knows of its targets, the streams that its transactions write to.
 *
 * Before the coordinator first stages records for a target, it asks the target's master, which refuses once it has
 * begun to lock the stream. So a master that locks a stream only has to notify the coordinators that already exist,
 * because a later coordinator can't stage records for that stream. If the target has a storage quota, its master also
 * learns how many bytes are staged for it.
 */
import { BusyError, StreamLockedError } from '../../../base/errors.js'
import { lruCache } from '../../../base/lru-cache.js'
import type { Codec, StreamId } from '../../../chain/index.js'
import type { TargetFormat } from '../protocol/transaction.pb.js'
import type { FrameToStage, Now, TransactionState } from '../rules/transaction-state.js'

const KNOWN_MAX = 16_384
/** how long the format that a target's master has reported is reused, in ms. The target's settings may change */
const KNOWN_MS = 5_000

interface Coordinator {
  readonly now: Now
  readonly state: Pick<TransactionState, 'isClosed' | 'unfinished'>
  /** returns why a target can't be written; undefined if no failure is known */
  failureOf(target: StreamId): Error | undefined
}

/** The calls to a stream's master. */
interface Masters {
  readonly check: (target: StreamId) => Promise<TargetFormat>
  /** returns true if a quota limits the stream's storage */
  readonly isLimited: (target: StreamId) => boolean
  readonly charge: (target: StreamId, staged: number, more: number) => Promise<void>
}

export class CoordinatorTargets {
  /**
   * The codec of the last batch for each target. It is only kept in memory: if it is lost, the records are still
   * written, but take more space.
   */
  readonly codecs = lruCache<StreamId, Codec>(KNOWN_MAX)
  readonly #coordinator: Coordinator
  readonly #masters: Masters
  /** the frames that are already charged to their target's storage quota, but aren't staged yet */
  readonly #coming = new Set<{ readonly target: StreamId, readonly bytes: number }>()
  /** the targets whose masters currently count staged bytes of this coordinator */
  readonly #charged = new Set<StreamId>()
  /** the targets whose masters are currently being told how many bytes are staged for them */
  readonly #reporting = new Set<StreamId>()
  readonly #known = lruCache<StreamId, { readonly format: Promise<TargetFormat>, readonly atMs: number }>(KNOWN_MAX)

  constructor (coordinator: Coordinator, masters: Masters) {
    this.#coordinator = coordinator
    this.#masters = masters
  }

  /**
   * Checks that records may be staged for a target, and returns the format that they must have.
   *
   * @throws {StreamLockedError}
   * @throws {BusyError} while earlier transactions can't be written to the target. New transactions would only fill the
   * coordinator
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
    const format = this.#masters.check(target)
    this.#known.set(target, { format, atMs: now.ms })
    format.catch(() => {
      this.#known.delete(target)
    })

    return await format
  }

  /**
   * Charges frames to the storage quotas of their targets, and then runs `stage`. Once they are charged, no quota can
   * refuse the frames.
   *
   * @throws {QuotaError}
   */
  async charging<T> (frames: ReadonlyArray<Omit<FrameToStage, 'count'>>, stage: () => Promise<T>): Promise<T> {
    const sums = new Map<StreamId, number>()
    frames.forEach(({ target, bytes }) => sums.set(target, (sums.get(target) ?? 0) + bytes.length))
    const parts = Array.from(sums, ([target, bytes]) => ({ target, bytes }))
    try {
      await Promise.all(parts.flatMap(part => {
        const charged = this.#charge(part.target, part.bytes)
        this.#coming.add(part)
        return charged ?? []
      }))
      return await stage()
    } finally {
      parts.forEach(part => this.#coming.delete(part))
    }
  }

  /**
   * Reports the staged bytes to the masters of targets with a quota. Call it regularly, because the number of staged
   * bytes may have fallen, and because a new master doesn't know that number.
   */
  report (): void {
    const staged = [...this.#coordinator.state.unfinished.values()].flatMap(({ byTarget }) => [...byTarget.keys()])
    for (const target of new Set([...staged, ...this.#charged])) {
      const reporting = this.#reporting.has(target) ? undefined : this.#charge(target, 0)
      if (reporting != null) {
        this.#reporting.add(target)
        reporting.catch(() => {/* an old report expires anyway */}).finally(() => this.#reporting.delete(target))
      }
    }
  }

  #charge (target: StreamId, more: number): Promise<void> | undefined {
    if (!this.#masters.isLimited(target)) {
      this.#charged.delete(target)
      return undefined
    }
    const staged = [
      ...[...this.#coordinator.state.unfinished.values()].flatMap(({ byTarget }) => byTarget.get(target) ?? []),
      ...[...this.#coming].filter(part => part.target === target)
    ].reduce((sum, { bytes }) => sum + bytes, 0)
    this.#charged[staged + more > 0 ? 'add' : 'delete'](target)

    return this.#masters.charge(target, staged, more)
  }

  /** Drops what is known of a target whose settings have changed. */
  forget (target: StreamId): void {
    this.#known.delete(target)
  }
}
