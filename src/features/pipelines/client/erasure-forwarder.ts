/**
 * Passes erasures on from a source to its copies in another cluster, whose nodes don't know the source. When blocks of
 * the source are erased, it requests the erasure of what a pipeline has made of them in the target. It waits until an
 * erasure is due, so that a canceled erasure never reaches the target.
 */
import PQueue from 'p-queue'
import { pause } from '../../../base/deadline.js'
import { NotAllowedError } from '../../../base/errors.js'
import { warn } from '../../../base/warn.js'
import { countOf, isInAscending, without } from '../../../chain/heights.js'
import { DELAY_MS, dueOf } from '../../../client/admin/erasures.js'
import { rangesOfErasures } from '../../../client/read/erasure-pages.js'
import { isRetryable } from '../../../client/routing/attempts.js'
import { derivedFrom } from './derived.js'
import { inParallel } from '../../../base/in-parallel.js'
import { checkErasure, deleteUncoveredKeys } from '../../../client/admin/key-erasure.js'
import type { Clock } from '../../../base/clock.js'
import type { Height, HeightRange } from '../../../chain/index.js'
import type { Erasure } from '../../../protocols/admin/service.js'
import type { DerivedBlock } from './derived.js'
import type { Partition } from '../../../client/partition.js'

/** the interval at which the source's erasures are listed, in ms */
const LOOK_EVERY_MS = 10_000
/**
 * The pause after a failure that an operator has to fix, in ms. It is long, because each attempt reads the whole
 * target.
 */
const REFUSED_MS = 10 * 60_000
/**
 * the maximum number of blocks in one erasure request, well below the 10,000 per day that the permission `erase` allows
 */
const BLOCKS_AT_ONCE = 2_048
const SEARCHED_AT_ONCE = 4

/** How far the erasures of a source were forwarded. */
export interface ForwardedErasures {
  /** height in the source's catalog: all erasures that became due below it are forwarded */
  readonly erasedTo: Height
  /** number of due erasures that aren't forwarded yet */
  readonly openErasures: number
}

export interface ErasureForwarderOptions {
  readonly source: Pick<Partition, 'id' | 'name' | 'erasures'>
  /** the partitions of the target */
  readonly targets: readonly Partition[]
  /** name of the pipeline that writes the copies */
  readonly name: string
  /** returns the heights in the source whose copies may still be on their way to the target, ascending */
  readonly unwritten: () => readonly HeightRange[]
  readonly clock: Clock
}

export class ErasureForwarder {
  readonly #options: ErasureForwarderOptions
  readonly #passes = new PQueue({ concurrency: 1 })
  #erasedTo: Height
  #openErasures: number

  constructor (options: ErasureForwarderOptions, { erasedTo = 0, openErasures = 0 }: Partial<ForwardedErasures> = {}) {
    this.#options = options
    this.#erasedTo = erasedTo
    this.#openErasures = openErasures
  }

  get state (): ForwardedErasures {
    return { erasedTo: this.#erasedTo, openErasures: this.#openErasures }
  }

  /** Forwards erasures now, and then at regular intervals until the signal aborts. */
  async run (signal: AbortSignal): Promise<void> {
    while (!signal.aborted) {
      const isRefused = !await this.forwardOrWarn(signal)
      await pause(this.#options.clock, isRefused ? REFUSED_MS : LOOK_EVERY_MS, signal).catch(() => {/* aborted */})
    }
  }

  /** Like `forward`, but doesn't throw. Warns and returns false after a failure that an operator has to fix. */
  async forwardOrWarn (signal: AbortSignal): Promise<boolean> {
    const { source, targets: [target] } = this.#options
    try {
      await this.#passes.add(async () => await this.forward(signal))
    } catch (err) {
      if (!signal.aborted && !isRetryable(err)) {
        warn(
          `could not erase in ${target!.name} what was erased in ${source.name}, will retry: ${(err as Error).message}`,
          'CATENARY_ERASURE_NOT_FORWARDED'
        )
        return false
      }
    }

    return true
  }

  /**
   * Forwards the due erasures for which all copies have already been written to the target. If the target refuses one
   * erasure, the others are still forwarded.
   *
   * @throws {NotAllowedError} without the permissions `read` and `erase` on the target
   * @throws {NotErasableError} if the target wasn't erasable when a copy was written
   */
  async forward (signal: AbortSignal): Promise<void> {
    const { targets, unwritten } = this.#options
    const open = await this.#open(signal)
    this.#openErasures = open.length
    if (open.length === 0) {
      return
    }

    // An erasure has to wait for copies that are still on their way to the target. Looking these copies up after
    // listing the erasures ensures that no copy of erased data is missed. If the pipeline reads an erased block after
    // this lookup, the block has no data, and so gets no copy.
    const coming = unwritten()
    const waiting = open.find(({ ranges, records: blocks }) => countOf(without(ranges, coming)) < blocks)
    const ready = open.filter(erasure => erasure.due! < (waiting?.due ?? Infinity))
    if (ready.length === 0) {
      return
    }

    const found = await inParallel(
      targets,
      SEARCHED_AT_ONCE,
      async target => await this.#copiesIn(target, ready, signal)
    )
    let failure: { readonly err: unknown } | undefined
    for (const [index, erasure] of ready.entries()) {
      try {
        for (const { target, left } of found.filter(({ canceled }) => !canceled.has(this.#referenceOf(erasure)))) {
          await this.#request(
            target,
            left.filter(({ sourceHeight }) => isInAscending(erasure.ranges, sourceHeight)),
            erasure,
            signal
          )
        }
        this.#openErasures--
        // Several erasures can become due at the same height, and `#erasedTo` may only pass that height after all of
        // them.
        if (failure == null && ready[index + 1]?.due !== erasure.due) {
          this.#erasedTo = erasure.due! + 1
        }
      } catch (err) {
        signal.throwIfAborted()
        failure ??= { err }
      }
    }
    if (failure != null) {
      throw failure.err
    }
  }

  /**
   * Searches one partition of the target. Returns the copies there that no erasure request covers yet, and the
   * `reference` of each erasure request that was canceled there. A reference identifies the source's erasure for which
   * the request was made.
   */
  async #copiesIn (
    target: Partition,
    erasures: readonly Erasure[],
    signal: AbortSignal
  ): Promise<{ readonly target: Partition, readonly left: DerivedBlock[], readonly canceled: ReadonlySet<string> }> {
    const { source, name } = this.#options
    const copies = await derivedFrom(
      { source: source.id, ranges: rangesOfErasures(erasures), pipeline: name },
      target,
      signal
    )
    const requests = await target.erasures.list({ signal })
    const requested = rangesOfErasures(requests)

    return {
      target,
      left: copies.filter(({ height }) => !isInAscending(requested, height)),
      canceled: new Set(requests.flatMap(request => request.canceled == null ? [] : [request.reference]))
    }
  }

  /**
   * Returns the due erasures that aren't forwarded yet. It first asks a single node of the source, which is cheap. If
   * the last due erasure in that node's answer is the erasure that was forwarded last, there is nothing to do.
   * Otherwise it asks a majority of the nodes.
   */
  async #open (signal: AbortSignal): Promise<Erasure[]> {
    const { source } = this.#options
    if ((dueOf(await source.erasures.summary(signal)).at(-1)?.due ?? -1) === this.#erasedTo - 1) {
      return []
    }
    const last = this.#erasedTo - 1
    const due = await source.erasures.confirmedDue(signal, Math.max(0, last))
    if (last >= 0 && due[0]?.due !== last) {
      // The source no longer lists the last erasure that was forwarded, which means that the source's nodes were
      // restored from older disks. Their catalog then uses the same heights again, so all erasures are forwarded again.
      this.#erasedTo = 0
      return await source.erasures.confirmedDue(signal, 0)
    }

    return due.filter(erasure => erasure.due! >= this.#erasedTo)
  }

  #referenceOf (erasure: Erasure): string {
    return `${this.#options.source.id.slice(0, 16)}/${erasure.height}`
  }

  /**
   * Requests the erasure of copies, with the same delay as the source's erasure had. If the target doesn't permit so
   * short a delay, the request is repeated with the default delay.
   */
  async #request (
    target: Partition,
    copies: readonly DerivedBlock[],
    erasure: Erasure,
    signal: AbortSignal
  ): Promise<void> {
    const reference = this.#referenceOf(erasure)
    let delayMs = Math.min(DELAY_MS, Math.floor((erasure.dueAt - erasure.requestedAt) / 1000))
    if (target.settings.keyIndex === true && copies.length > 0) {
      // A refused erasure must not delete a key.
      await checkErasure({ partition: target, blocks: copies }, { signal })
      await deleteUncoveredKeys(target, copies, signal)
    }
    for (let at = 0; at < copies.length;) {
      const blocks = copies.slice(at, at + BLOCKS_AT_ONCE).map(({ height, token }) => ({ height, token }))
      try {
        await target.erasures.requestPart(blocks, { reference, delayMs, signal })
        at += blocks.length
      } catch (err) {
        if (!(err instanceof NotAllowedError) || delayMs === DELAY_MS) {
          throw err
        }
        delayMs = DELAY_MS
      }
    }
  }
}
