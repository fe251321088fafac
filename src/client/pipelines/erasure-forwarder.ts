/**
 * Requests the erasure of what a pipeline or a group has made of blocks that were erased in its source. Forwards only
 * erasures that are due, so that one which is canceled never reaches the target.
 */
import { pause } from '../../base/deadline.js'
import { NotAllowedError } from '../../base/errors.js'
import { warn } from '../../base/warn.js'
import { countOf, isIn, joined, without } from '../../groups/heights.js'
import { BLOCKS_AT_ONCE, DELAY_MS } from '../admin/erasures.js'
import { isRetryable } from '../routing/attempts.js'
import { derivedFrom } from './derived.js'
import type { Clock } from '../../base/clock.js'
import type { Height, HeightRange } from '../../chain/index.js'
import type { Erasure } from '../../protocols/admin/service.js'
import type { DerivedBlock } from './derived.js'
import type { PipedStream } from './streams.js'

/** interval between two lists of the source's erasures, in ms */
export const LOOK_EVERY_MS = 10_000
/** pause after a failure that an operator has to mend, in ms: the next attempt reads the whole target again */
const REFUSED_MS = 10 * 60_000

/** How far the erasures of a source were forwarded. */
export interface ForwardedErasures {
  /** height in the source's catalog: all erasures that became due below it are forwarded */
  readonly erasedTo: Height
  /** number of due erasures that aren't forwarded yet */
  readonly openErasures: number
}

export interface ErasureForwarderOptions {
  readonly source: Pick<PipedStream, 'id' | 'name' | 'erasures'>
  readonly target: Pick<PipedStream, 'name' | 'frames' | 'erase' | 'erasures'>
  /** name of the pipeline that writes the copies */
  readonly name: string
  /** returns the heights in the source whose copies may still be on their way to the target, ascending */
  readonly unwritten: (signal: AbortSignal) => Promise<readonly HeightRange[]> | readonly HeightRange[]
  readonly clock: Clock
}

export class ErasureForwarder {
  readonly #options: ErasureForwarderOptions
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

  /** Forwards erasures until the signal aborts. Reports failures as warnings, and tries again. */
  async run (signal: AbortSignal): Promise<void> {
    const { source, target, clock } = this.#options
    for (let pauseMs = LOOK_EVERY_MS; !signal.aborted;) {
      try {
        await pause(clock, pauseMs, signal)
        pauseMs = LOOK_EVERY_MS
        await this.forward(signal)
      } catch (err) {
        if (!signal.aborted && !isRetryable(err)) {
          pauseMs = REFUSED_MS
          warn(
            `could not erase in ${target.name} what was erased in ${source.name}, will retry: ${
              (err as Error).message
            }`,
            'CATENARY_ERASURE_NOT_FORWARDED'
          )
        }
      }
    }
  }

  /**
   * Forwards the due erasures whose copies are all written.
   *
   * @throws {NotAllowedError} without the permissions `read` and `erase` on the target
   * @throws {NotErasableError} if the target wasn't erasable when a copy was written
   */
  async forward (signal: AbortSignal): Promise<void> {
    const { source, target, name, unwritten } = this.#options
    const due = (await source.erasures.list({ signal })).filter(erasure => erasure.due != null)
    if (this.#erasedTo > 0 && !due.some(erasure => erasure.due === this.#erasedTo - 1)) {
      this.#erasedTo = 0 // the source's nodes were restored from older disks, and its catalog uses the heights again
    }
    const open = due.filter(erasure => erasure.due! >= this.#erasedTo).sort((a, b) => a.due! - b.due!)
    this.#openErasures = open.length
    if (open.length === 0) {
      return
    }

    // asked after the list: a block that is read from now on has no data
    const coming = await unwritten(signal)
    const waiting = open.find(({ ranges, blocks }) => countOf(without(ranges, coming)) < blocks)
    const ready = open.filter(erasure => erasure.due! < (waiting?.due ?? Infinity))
    if (ready.length === 0) {
      return
    }

    const copies = await derivedFrom({ source: source.id, ranges: rangesOf(ready), pipelines: [name] }, target, signal)
    const requested = rangesOf(await target.erasures.list({ signal }))
    const left = copies.filter(({ height }) => !isIn(requested, height))
    for (let at = 0; at < left.length; at += BLOCKS_AT_ONCE) {
      await this.#request(left.slice(at, at + BLOCKS_AT_ONCE), ready, signal)
    }
    this.#erasedTo = ready.at(-1)!.due! + 1
    this.#openErasures -= ready.length
  }

  /** Requests an erasure with the delay of the source's, or with the usual one if a shorter one isn't permitted. */
  async #request (blocks: readonly DerivedBlock[], of: readonly Erasure[], signal: AbortSignal): Promise<void> {
    const { source, target } = this.#options
    const reference = `${source.id.slice(0, 16)}/${of.at(-1)!.height}`
    const delayMs = of.reduce(
      (least, { dueAt, requestedAt }) => Math.min(least, (dueAt - requestedAt) / 1000),
      DELAY_MS
    )
    try {
      await target.erase(blocks, { reference, delayMs, signal })
    } catch (err) {
      if (!(err instanceof NotAllowedError) || delayMs === DELAY_MS) {
        throw err
      }
      await target.erase(blocks, { reference, signal })
    }
  }
}

function rangesOf (erasures: readonly Erasure[]): HeightRange[] {
  return joined(erasures.flatMap(({ ranges }) => ranges).sort((a, b) => a.from - b.from))
}
