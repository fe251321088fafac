/** One segment of an archive or a backup, whether it is sealed or was open when it was backed up. */
import { ArchivedStore } from '../../archive/store/archived-store.js'
import { verifiedFramesOf } from '../../archive/store/object-format.js'
import { BrokenChainError } from '../../../base/errors.js'
import { anchorPathOf, bytesEqual, concat, FRAME_BYTES_MAX, HashTree } from '../../../chain/index.js'
import { heightAmong } from '../../../storage/segments/token-table.js'
import type { ArchiveCache } from '../../archive/store/archive-cache.js'
import type { Clock } from '../../../base/clock.js'
import type { Certificate, CertifiedSeal, DescribedSegment, Frame, Height, Timestamp } from '../../../chain/index.js'
import type { SealedSegment } from '../../../actors/sealed/cold-storage.js'

const READER = { peer: '', waitMs: Infinity }

export interface StoredSegment {
  readonly described: DescribedSegment
  /** a verified receipt that covers all blocks of the segment */
  readonly receipt: Certificate
  /** undefined if the segment is open */
  readonly seal: CertifiedSeal | undefined
  /**
   * Returns some verified frames, starting with the frame that contains `height`. That height must be below the end of
   * `receipt`.
   */
  framesAt(height: Height): Promise<readonly Frame[]>
  heightOf(hash: Uint8Array): Promise<Height | undefined>
  /** Returns the height of the first block at or after a time. */
  heightAt(time: Timestamp): Promise<Height | undefined>
  /** Returns the path in the segment's hash tree that proves the block at the height `end - 1`. */
  pathOf(end: Height, receipt: Certificate): Promise<Uint8Array[]>
  /**
   * Verifies every stored byte.
   *
   * @param begin - returns the function that gets the frames. It is called again if another object has to be tried
   */
  verify(begin: () => (frames: readonly Frame[]) => void, signal: AbortSignal | undefined): Promise<void>
}

export function sealedSegment (cache: ArchiveCache, sealed: SealedSegment, clock: Clock): StoredSegment {
  const store = new ArchivedStore(cache, sealed, READER, clock)

  return {
    described: sealed,
    receipt: sealed.seal.certificate,
    seal: sealed.seal,
    framesAt: async height => {
      for (let loading = store.load(height, store.end); loading != null; loading = store.load(height, store.end)) {
        await loading
      }
      return await verifiedFramesOf(store.read(height, store.end, FRAME_BYTES_MAX)[0]!)
    },
    heightOf: async hash => {
      await store.loadBlock(hash)
      return store.heightOf(hash)
    },
    heightAt: async time => await store.findTime(time),
    pathOf: async (end, receipt) => await store.pathOf(end, receipt),
    verify: async (begin, signal) => {
      await cache.withObject(sealed, READER, async archived => {
        await archived.verify({ clock, signal, onFrames: begin() })
      })
    }
  }
}

/**
 * Loads the frames of an open segment into memory, because they are only proven once the last frame has been compared
 * with the receipt.
 *
 * @param frames - a chain from the segment's start, whose hashes are verified
 * @throws {BrokenChainError} if they don't lead to the receipt
 */
export async function openSegment (
  described: DescribedSegment,
  receipt: Certificate,
  frames: AsyncIterable<Frame>
): Promise<StoredSegment> {
  const tree = new HashTree()
  const pieces: Array<{ readonly bytes: Uint8Array, readonly end: Height, readonly timestamp: Timestamp }> = []
  let pending: Uint8Array[] = []
  let pendingBytes = 0
  let last: Frame | undefined
  for await (last of frames) {
    tree.append(last.leaves!)
    pending.push(last.bytes)
    pendingBytes += last.length
    if (pendingBytes >= FRAME_BYTES_MAX || last.end >= receipt.end) {
      pieces.push({ bytes: concat(pending), end: last.end, timestamp: last.timestamp })
      pending = []
      pendingBytes = 0
    }
    if (last.end >= receipt.end) {
      break
    }
  }
  if (last?.end !== receipt.end || !bytesEqual(last.lastHash, receipt.hash)) {
    throw new BrokenChainError('the copies have signed other records', receipt.end - 1)
  }
  const framesIn = async (piece: { readonly bytes: Uint8Array } | undefined): Promise<Frame[]> =>
    piece == null ? [] : await verifiedFramesOf(piece.bytes)

  return {
    described,
    receipt,
    seal: undefined,
    framesAt: async height =>
      (await framesIn(pieces.find(({ end }) => end > height))).filter(({ end }) => end > height),
    heightOf: async hash => {
      for (const piece of pieces) {
        const height = heightAmong(await framesIn(piece), hash)
        if (height != null) {
          return height
        }
      }
      return undefined
    },
    heightAt: async time =>
      (await framesIn(pieces.find(({ timestamp }) => timestamp >= time))).find(({ timestamp }) => timestamp >= time)
        ?.height,
    pathOf: async (end, receipt) => anchorPathOf(end, receipt, tree, described.descriptor.baseHeight),
    verify: async begin => {
      const take = begin()
      for (const piece of pieces) {
        take(await framesIn(piece))
      }
    }
  }
}
