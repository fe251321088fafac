import { joinBuffers } from '../../base/garbage.js'
import { framesOf } from '../../chain/index.js'
import type { Frame, Height } from '../../chain/index.js'
import type { ReadableStore } from '../../storage/segment-store.js'

const PIECE_BYTES = 1024 * 1024

/**
 * Returns the next whole frames of a log, committed or not, in memory of their own; none at its end.
 *
 * @param read - the store's own function returns data whose erasure is due, which must not leave the node
 * @throws {CorruptSegmentError}
 */
export async function readLog (store: ReadableStore, from: Height, read: ReadableStore['read']): Promise<Uint8Array> {
  if (from >= store.end || from < store.header.descriptor.baseHeight) {
    return new Uint8Array(0)
  }
  await store.load(from, store.end, PIECE_BYTES)

  return joinBuffers(read(from, store.end, PIECE_BYTES))
}

/** Yields all frames of a log. @throws {CorruptSegmentError} */
export async function* framesOfLog (store: ReadableStore): AsyncGenerator<Frame, void, undefined> {
  const read = store.read.bind(store)
  for (let next = store.header.descriptor.baseHeight; next < store.end;) {
    for (const frame of framesOf(await readLog(store, next, read))) {
      next = frame.end
      yield frame
    }
  }
}
