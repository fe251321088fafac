import { BlockKind, bytesEqual, hashToId, parseToken } from '../../chain/index.js'
import type { Frame, Height, SegmentId } from '../../chain/index.js'

/**
 * Looks for tokens in verified frames, and notes the token of the last record. It compares the hashes that were
 * computed from the frames, so it doesn't rely on a node's answer to where a token is.
 */
export class TokenSearch {
  /** the height of each token that was found */
  readonly found: Record<string, Height> = {}
  /** the wanted tokens and their blocks' hashes, by their segments */
  readonly #wanted = new Map<SegmentId, Map<string, Uint8Array>>()
  #last: { readonly segment: SegmentId, readonly hash: Uint8Array } | undefined

  constructor (tokens: readonly string[] = []) {
    for (const token of tokens) {
      const { segment, block } = parseToken(token)
      const id = hashToId(segment)
      const hashes = this.#wanted.get(id) ?? new Map<string, Uint8Array>()
      this.#wanted.set(id, hashes.set(token, block))
    }
  }

  /** the token of the last record; undefined if there was none */
  get last (): string | undefined {
    return this.#last && `${this.#last.segment}.${hashToId(this.#last.hash)}`
  }

  /** Examines the blocks in `[from, to)` of consecutive frames of one segment. */
  add (segment: SegmentId, frames: readonly Frame[], from: Height, to: Height): void {
    const within = frames.filter(({ height, end }) => height < to && from < end)
    for (const [token, hash] of this.#wanted.get(segment) ?? []) {
      const height = heightIn(within, hash)
      if (height != null && from <= height && height < to) {
        this.found[token] = height
      }
    }

    const last = within.findLast(({ kind }) => kind === BlockKind.data)
    if (last != null) {
      const hash = last.end <= to ? last.lastHash : last.hashOf(to - 1 - last.height)
      this.#last = { segment, hash: Uint8Array.from(hash) } // The frame's memory may be reused.
    }
  }
}

function heightIn (frames: readonly Frame[], hash: Uint8Array): Height | undefined {
  for (const frame of frames) {
    for (let index = 0; index < frame.count; index++) {
      if (bytesEqual(frame.hashOf(index), hash)) {
        return frame.height + index
      }
    }
  }

  return undefined
}
