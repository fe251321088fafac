/**
 * Checks that blocks without data were really erased. Otherwise a single malicious node could hide a record from
 * readers, who can't read the catalog.
 */
import { erasedRanges, headersOf, majority } from '../../chain/index.js'
import { BrokenChainError, CatenaryError, UnconfirmedError } from '../../base/errors.js'
import { without } from '../../chain/heights.js'
import { erasureVotes, rangesOfErasures } from './erasure-pages.js'
import type { HeightRange } from '../../chain/index.js'
import type { Erasure } from '../../protocols/admin/service.js'
import type { ReaderContext } from './read-plan.js'

/** number of heights in one request: the answers for a stretch of the stream serve all of its frames. */
const ASKED_HEIGHTS = 1_000_000

export class ErasureCheck {
  readonly #context: ReaderContext
  readonly #isCompanion: boolean
  /** the heights that enough nodes have confirmed */
  #confirmed: readonly HeightRange[] = []

  constructor (context: ReaderContext) {
    this.#context = context.companionOf ?? context
    this.#isCompanion = context.companionOf != null
  }

  /**
   * Returns how many bytes of the frames a reader may accept: all, unless they lack data whose erasure isn't confirmed
   * by a majority of the stream's shards. Then the error says why, and the bytes end before it. With
   * `trust: 'node'`, the sender's word is enough.
   */
  async accept (
    frames: Uint8Array,
    signal: AbortSignal
  ): Promise<{ readonly bytes: number, readonly error?: CatenaryError }> {
    const { options, trust = options.trust } = this.#context
    if (trust === 'node') {
      return { bytes: frames.length }
    }
    let bytes = 0
    for (const { length, erased } of erasedByFrame(frames, this.#isCompanion)) {
      const unconfirmed = without(erased, this.#confirmed)
      const error = unconfirmed.length === 0 ? undefined : await this.confirm(unconfirmed, signal)
      if (error != null) {
        return { bytes, error }
      }
      bytes += length
    }

    return { bytes: frames.length }
  }

  /** Returns the error unless enough nodes confirm the erasures. */
  async confirm (erased: readonly HeightRange[], signal: AbortSignal): Promise<CatenaryError | undefined> {
    const { from } = erased[0]!
    const heights = { from, to: Math.max(erased.at(-1)!.to, from + ASKED_HEIGHTS) }
    const confirms = (list: readonly Erasure[]): boolean => without(erased, dueHeightsIn(list)).length === 0
    const quick = await erasureVotes(this.#context, signal, { heights, confirms })
    // a shard may be behind the node that sent the frames: for a complete list, it catches up first
    const { lists, needed, silent } = quick.lists.filter(confirms).length >= quick.needed
      ? quick
      : await erasureVotes(this.#context, signal, { confirms })
    const confirming = lists.filter(confirms).map(dueHeightsIn)
    if (confirming.length >= needed) {
      // only the heights that all of them list: any one may add others
      this.#confirmed = confirming.reduce((common, due) => without(common, without(common, due)), [heights])
      return undefined
    }

    if (lists.length - confirming.length >= majority(lists.length + silent)) {
      return new BrokenChainError("the node left out data that wasn't erased", from)
    }
    const { metadata, proven, stream } = this.#context
    const { segment, descriptor } = proven.lastKnown(stream) ?? await proven.newest(this.#context, signal)
    const shards = descriptor.shards.map(({ peerId }) => peerId)
    const missing = shards.filter(peerId => metadata.nodeHealth.troubles.has(peerId))
    const reason = `fewer than ${needed} nodes confirm that the data at height ${from} was erased`

    return new UnconfirmedError(stream, missing, [reason], shards.length, from, segment)
  }
}

/** Returns the heights of the erasures that are due, ascending. */
function dueHeightsIn (erasures: readonly Erasure[]): HeightRange[] {
  return rangesOfErasures(erasures.filter(({ due }) => due != null))
}

/** Yields the length and the erased heights of each frame. Ends at a damaged one: verifying it reports the damage. */
function* erasedByFrame (
  frames: Uint8Array,
  isCompanion: boolean
): Generator<{ readonly length: number, readonly erased: readonly HeightRange[] }, void, undefined> {
  try {
    for (const frame of headersOf(frames)) {
      yield { length: frame.length, erased: frame.hasErased ? erasedRanges(frame, isCompanion) : [] }
    }
  } catch (err) {
    if (!(err instanceof CatenaryError || err instanceof RangeError)) {
      throw err
    }
  }
}
