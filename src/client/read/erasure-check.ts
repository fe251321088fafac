/**
 * Checks that blocks which arrive without data were really erased. Otherwise a single malicious node could hide a
 * record by claiming that it was erased. The catalog records erasures, but readers have no permission to read it, so
 * they ask several nodes.
 */
import { erasedRanges, headersOf, majority } from '../../chain/index.js'
import { BrokenChainError, CatenaryError, UnconfirmedError } from '../../base/errors.js'
import { without } from '../../chain/heights.js'
import { erasureVotes, rangesOfErasures } from './erasure-pages.js'
import { formatCount } from '../../base/format-count.js'
import type { HeightRange } from '../../chain/index.js'
import type { Erasure } from '../../protocols/admin/service.js'
import type { ReaderContext } from './read-plan.js'

/** A request for erasures covers a range of at least this many heights, so that one answer serves many frames. */
const ASKED_HEIGHTS = 1_000_000

export class ErasureCheck {
  readonly #context: ReaderContext
  readonly #isCompanion: boolean
  /** the heights whose erasure enough nodes have confirmed */
  #confirmed: readonly HeightRange[] = []

  constructor (context: ReaderContext) {
    this.#context = context.companionOf ?? context
    this.#isCompanion = context.companionOf != null
  }

  /**
   * Returns how many bytes of the frames a reader may accept. Usually that is all of them. If a frame lacks data, and
   * no majority of the stream's shards confirms that this data was erased, the accepted bytes end before that frame,
   * and `error` has the reason. With `trust: 'node'`, nothing is checked.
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

  /**
   * Asks nodes whether these heights were erased. Returns undefined if enough nodes confirm that, and otherwise the
   * error.
   */
  async confirm (erased: readonly HeightRange[], signal: AbortSignal): Promise<CatenaryError | undefined> {
    const { from } = erased[0]!
    const heights = { from, to: Math.max(erased.at(-1)!.to, from + ASKED_HEIGHTS) }
    const confirms = (list: readonly Erasure[]): boolean => without(erased, dueHeightsIn(list)).length === 0
    const quick = await erasureVotes(this.#context, signal, { heights, confirms })
    // The quick request doesn't make a shard catch up with the catalog, so the shard may not know of an erasure that
    // the sending node has applied. If too few shards confirm the erasure, ask again, and let each shard
    // catch up first.
    const { lists, needed, silent } = quick.lists.filter(confirms).length >= quick.needed
      ? quick
      : await erasureVotes(this.#context, signal, { heights, fresh: true, confirms })
    const confirming = lists.filter(confirms).map(dueHeightsIn)
    if (confirming.length >= needed) {
      // Remember only the heights that all confirming nodes list, because any single node may have added false ones.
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
    const reason = `fewer than ${
      formatCount(needed, 'node confirms', 'nodes confirm')
    } that the data at height ${from} was erased`

    return new UnconfirmedError(stream, missing, [reason], shards.length, from, segment)
  }
}

/** Returns the heights of the erasures that are due, ascending. */
function dueHeightsIn (erasures: readonly Erasure[]): HeightRange[] {
  return rangesOfErasures(erasures.filter(({ due }) => due != null))
}

/**
 * Yields the length and the erased heights of each frame. It ends silently at a damaged frame, because the later
 * verification of that frame reports the damage.
 */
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
