/**
 * Hashes large frames in another thread, because one of them would stop the main thread for tens of milliseconds. A
 * stream's later appends wait meanwhile, so that they don't overtake the large frame.
 */
import { hashAhead } from '../../chain/index.js'
import type { Frame, StreamId } from '../../chain/index.js'

export class LargeHashes {
  /** for each stream with large frames that are being hashed: resolves when the last of them may be appended */
  readonly #hashing = new Map<StreamId, Promise<void>>()

  /** Returns what a stream's next append has to wait for; undefined if it needn't wait. */
  ahead (stream: StreamId): Promise<void> | undefined {
    return this.#hashing.get(stream)
  }

  /** Begins to hash a large frame, after the earlier frames of its stream. `ahead` resolves when that is done. */
  add (stream: StreamId, frame: Frame): void {
    const earlier = this.#hashing.get(stream) ?? Promise.resolve()
    const hashed = earlier.then(async () => {
      await hashAhead(frame).catch(() => {/* the shard then hashes the frame itself */})
    })
    this.#hashing.set(stream, hashed)
    // The entry is deleted one microtask after the waiting appends have continued. Otherwise a new append could find no
    // entry, and overtake them.
    void hashed.then().then(() => this.#hashing.get(stream) === hashed && this.#hashing.delete(stream))
  }
}
