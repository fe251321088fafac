/** Packs the frames that a master places, and keeps a shard's newest packs for its followers and readers. */
import { LRUCache } from 'lru-cache'
import {
  BlockKind,
  canPack,
  Codec,
  concat,
  fitsBatch,
  headersOf,
  Pack,
  packFrames,
  placePack,
  toBase64
} from '../../chain/index.js'
import type { Frame, Settings } from '../../chain/index.js'

/** bytes of the newest packs that a node keeps: more than the windows of its followers and readers hold */
const RECENT_BYTES_MAX = 16 * 1024 * 1024
/** the memory of an entry, besides its bytes */
const ENTRY_BYTES = 512
/** a follower that gets at least this many bytes of frames without a pack is catching up */
const CATCH_UP_BYTES_MIN = 32 * 1024

/** The packs of a node's newest frames, by their last hash. It has to be cleared when an erasure becomes due. */
export type RecentPacks = LRUCache<string, Pack>

export function recentPacks (): RecentPacks {
  return new LRUCache({ maxSize: RECENT_BYTES_MAX, sizeCalculation: ({ length }) => length + ENTRY_BYTES })
}

export class ShardPacks {
  /** the codec of the last frame of data; undefined if that isn't to be packed */
  codec: Codec | undefined
  readonly #settings: Settings
  readonly #recent: RecentPacks
  #hasPacks = false

  constructor (settings: Settings, recent: RecentPacks) {
    this.#settings = settings
    this.#recent = recent
  }

  /**
   * Notes a frame before it is written.
   *
   * @param isOwn - this shard has just placed it, so it decides on the frame's `codec` and `pack`
   */
  add (frame: Frame, isOwn: boolean): void {
    if (frame.kind !== BlockKind.data) {
      return
    }
    if (isOwn) {
      this.#pack(frame)
    }
    this.codec = frame.codec
    if (frame.pack != null) {
      this.#recent.set(toBase64(frame.lastHash), frame.pack)
      this.#hasPacks = true
    }
  }

  /** Returns frames of this shard, with the recent packs in their places; undefined if it never had a pack. */
  partsOf (frames: Uint8Array): Array<Pack | Frame> | undefined {
    return !this.#hasPacks ? undefined : Array.from(
      headersOf(frames),
      frame => (frame.hasErased ? undefined : this.#recent.get(toBase64(frame.lastHash))) ?? frame
    )
  }

  /** Returns what a follower gets for the frames of an Append. Each pack is a piece of its own. */
  toSend (pieces: Uint8Array[]): Uint8Array[] {
    const { codec } = this
    if (!this.#hasPacks && codec == null) {
      return pieces
    }
    const parts = pieces.flatMap(piece => this.partsOf(piece) ?? [...headersOf(piece)])
    const isCatchingUp = codec != null && parts.every(part => !(part instanceof Pack) && fitsBatch(part)) &&
      parts.reduce((sum, { length }) => sum + length, 0) >= CATCH_UP_BYTES_MIN
    const { content = 'bytes' } = this.#settings
    const merged = isCatchingUp ? packFrames(concat(pieces), { content, codec }) : undefined

    return merged == null ? parts.map(({ bytes }) => bytes) : [merged.bytes]
  }

  #pack (frame: Frame): void {
    const { compression, content = 'bytes' } = this.#settings
    const { pack: sent } = frame
    if (compression === 'zstd') {
      frame.codec = Codec.zstd
    } else if (compression === 'none' || !canPack) {
      frame.codec = undefined
    }
    const { codec } = frame
    if (codec == null) {
      frame.pack = undefined
    } else if (sent?.codec === codec && sent.content === content) {
      frame.pack = placePack(sent, frame)
    } else {
      frame.pack = packFrames(frame.bytes, { content, codec })
    }
  }
}
