/**
 * Checks that blocks without data were really erased. Otherwise a single malicious node could hide a record from
 * readers, who can't read the catalog.
 */
import { erasedRanges, headersOf, majority } from '../../chain/index.js'
import { BrokenChainError, BusyError, CatenaryError } from '../../base/errors.js'
import { joined, without } from '../../groups/heights.js'
import { erasuresAt } from './erasure-pages.js'
import type { HeightRange, Shard } from '../../chain/index.js'
import type { ErasureListContext } from './erasure-pages.js'

/** number of heights in one request: the answers for a stretch of the stream serve all of its frames. */
const ASKED_HEIGHTS = 1_000_000

export class ErasureCheck {
  readonly #context: ErasureListContext
  /** the heights that enough nodes have confirmed */
  #confirmed: readonly HeightRange[] = []

  constructor (context: ErasureListContext) {
    this.#context = context
  }

  /**
   * Returns how many bytes of the frames a reader may accept: all, unless they lack data whose erasure isn't confirmed
   * by as many nodes as are a majority of the segment's shards. Then the error says why, and the bytes end before it.
   */
  async accept (
    frames: Uint8Array,
    shards: readonly Shard[],
    signal: AbortSignal
  ): Promise<{ readonly bytes: number, readonly error?: CatenaryError }> {
    let bytes = 0
    try {
      for (const frame of headersOf(frames)) {
        const erased = frame.hasErased ? without(erasedRanges(frame), this.#confirmed) : []
        const error = erased.length === 0 ? undefined : await this.#confirm(erased, shards, signal)
        if (error != null) {
          return { bytes, error }
        }
        bytes += frame.length
      }
    } catch (err) {
      if (!(err instanceof CatenaryError || err instanceof RangeError)) {
        throw err
      }
      // the frames are damaged: verifying them tells how
    }

    return { bytes: frames.length }
  }

  /** Asks nodes until enough of them confirm the erasures. Returns the error if they don't. */
  async #confirm (
    erased: readonly HeightRange[],
    shards: readonly Shard[],
    signal: AbortSignal
  ): Promise<CatenaryError | undefined> {
    const { metadata } = this.#context
    const needed = majority(Math.max(1, shards.length))
    const { from } = erased[0]!
    const heights = { from, to: Math.max(erased.at(-1)!.to, from + ASKED_HEIGHTS) }
    // the segment's own shards first: others confirm if some of these have left the cluster
    const nodes = new Set([...shards.map(({ peerId }) => peerId), ...metadata.peers.map(({ peerId }) => peerId)])
    let confirmed = 0
    let silent = 0
    /** the heights that all confirming nodes list: any one of them may add others */
    let common: readonly HeightRange[] = [heights]
    for (const node of nodes) {
      const due = await this.#dueAt(node, heights, signal)
      if (due == null) {
        silent++
      } else if (without(erased, due).length === 0) {
        common = without(common, without(common, due))
        if (++confirmed === needed) {
          this.#confirmed = common
          return undefined
        }
      }
    }

    return confirmed + silent < needed
      ? new BrokenChainError("the node left out data that wasn't erased", from)
      : new BusyError(
        `${confirmed} nodes confirm that the data at height ${from} was erased. That takes ${needed}, and the others don't answer`
      )
  }

  /** Returns the heights that a node has erased, ascending; undefined if it doesn't answer. */
  async #dueAt (node: string, heights: HeightRange, signal: AbortSignal): Promise<HeightRange[] | undefined> {
    try {
      const erasures = await erasuresAt(this.#context, this.#context.metadata.peer(node), signal, heights)
      const due = erasures.filter(erasure => erasure.due != null).flatMap(({ ranges }) => ranges)

      return joined(due.sort((a, b) => a.from - b.from))
    } catch {
      signal.throwIfAborted()
      return undefined
    }
  }
}
