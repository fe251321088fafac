/**
 * Compresses the frames that a master appends into packs, and keeps a shard's newest packs in memory for its followers
 * and readers.
 */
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

/**
 * total bytes of the newest packs that a node keeps in memory. It is more than flow control lets followers and readers
 * have in flight, so those that keep up find their packs here
 */
const RECENT_BYTES_MAX = 16 * 1024 * 1024
/** the memory that an entry of the cache takes besides the bytes of its pack */
const ENTRY_BYTES = 512
/**
 * If one message to a follower has at least this many bytes of frames without packs, the follower is catching up. The
 * frames are then packed for the transfer.
 */
const CATCH_UP_BYTES_MIN = 32 * 1024

/**
 * The packs of a node's newest frames, keyed by the hash of each frame's last block. This cache has to be cleared when
 * an erasure becomes due, because it may have the erased data.
 */
export type RecentPacks = LRUCache<string, Pack>

export function recentPacks (): RecentPacks {
  return new LRUCache({ maxSize: RECENT_BYTES_MAX, sizeCalculation: ({ length }) => length + ENTRY_BYTES })
}

export class ShardPacks {
  /** the codec of the last data frame; undefined if that frame isn't compressed */
  codec: Codec | undefined
  readonly #settings: Settings
  readonly #recent: RecentPacks
  #hasPacks = false

  constructor (settings: Settings, recent: RecentPacks) {
    this.#settings = settings
    this.#recent = recent
  }

  /**
   * Records a frame's codec and caches its pack, before the frame is written.
   *
   * @param isOwn - true if this shard has just appended the frame as master. This method then also compresses the frame
   * if necessary, and sets its `codec` and `pack`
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

  /**
   * Splits bytes into frames, and replaces each frame by its pack if that is still in memory. Returns undefined if this
   * shard has never had a pack.
   */
  partsOf (frames: Uint8Array): Array<Pack | Frame> | undefined {
    return !this.#hasPacks ? undefined : Array.from(
      headersOf(frames),
      frame => (frame.hasErased ? undefined : this.#recent.get(toBase64(frame.lastHash))) ?? frame
    )
  }

  /**
   * Returns the bytes to send to a follower for these frames, with packs in place of frames where possible. Each pack
   * is a separate element of the result.
   */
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
