/**
 * The part of the catalog that a node has read, on its disk: a snapshot of the state and the blocks after it. So a
 * restarted node has at least the state that it acted on before, even while the catalog can't be read.
 */
import { BlockKind, bytesEqual, readCommand } from '../chain/index.js'
import { FollowedBlocks } from '../chain/pb/catalog.pb.js'
import { InvalidDescriptorError, StorageError } from '../base/errors.js'
import { applyBlock, applySeal, decodeState, encodeState, foundCatalog, partOf } from './state/catalog-state.js'
import { erasures } from './state/erasures.js'
import { isFormerCatalog } from '../former/cluster/former-catalog.js'
import type { CatenaryError } from '../base/errors.js'
import type { CatalogCommand, Frame, Height, StreamId, Timestamp, VerifySignature } from '../chain/index.js'
import type { Storage } from '../storage/segment-store.js'
import type { ErasedHeights } from './state/erased-heights.js'
import type { CatalogState } from './state/catalog-state.js'

const STATE = 'catalog/state'
/** the state at the start of the newest segment with a block */
const SNAPSHOT = 'catalog/snapshot'
const blocksAt = (index: number): string => `catalog/blocks/${index}`
/**
 * A start verifies the signature of each block after the snapshot. So a new one is written after a number of writes
 * that grows with its size, within these limits.
 */
const WRITES = { min: 64, max: 1024, snapshotBytesForEach: 4096 }
/** Large blocks, such as erasures, take long to apply. So one is also written after a share of its size in blocks. */
const BYTES = { min: 256 * 1024, shareOfSnapshot: 1 / 8 }

/** A data block of the catalog. */
export interface FollowedBlock {
  readonly height: Height
  readonly timestamp: Timestamp
  readonly data: Uint8Array
}

export type CatalogStorage = Pick<Storage, 'erasedPages' | 'getValue' | 'putValue'>

export class CatalogStore {
  readonly state: CatalogState
  readonly #storage: CatalogStorage
  #writes = 0
  #bytes = 0
  #snapshotBytes: number

  private constructor (storage: CatalogStorage, state: CatalogState, snapshotBytes: number) {
    this.#storage = storage
    this.state = state
    this.#snapshotBytes = snapshotBytes
  }

  /** Returns the state before the first block. */
  static found (storage: CatalogStorage, genesisBytes: Uint8Array): CatalogStore {
    return new CatalogStore(storage, foundCatalog(genesisBytes), 0)
  }

  /** Restores the state from disk. @throws {StorageError} if it can't be read */
  static async load (
    storage: CatalogStorage,
    genesisBytes: Uint8Array,
    verify: VerifySignature
  ): Promise<CatalogStore> {
    const snapshot = await storage.getValue(STATE)
    try {
      const followed = new CatalogStore(
        storage,
        snapshot == null ? foundCatalog(genesisBytes) : decodeState(snapshot),
        snapshot?.length ?? 0
      )
      await followed.#erasedHeights.load(storage.erasedPages)
      await followed.#replay(verify)

      return followed
    } catch (err) {
      throw err instanceof InvalidDescriptorError
        ? new StorageError(`What was followed of the catalog can't be read: ${err.message}`, { cause: err })
        : err
    }
  }

  /** Installs other nodes' snapshot. @throws {InvalidDescriptorError} if it isn't a valid state of this catalog */
  static async inherit (
    storage: CatalogStorage,
    bytes: Uint8Array,
    cluster: StreamId
  ): Promise<CatalogStore> {
    const state = decodeState(bytes)
    if (state.cluster !== cluster) {
      throw new InvalidDescriptorError(`a state of cluster ${state.cluster}, not of ${cluster}`)
    }
    await storage.putValue(SNAPSHOT, bytes)
    await storage.putValue(STATE, bytes)
    const followed = new CatalogStore(storage, state, bytes.length)
    await followed.#erasedHeights.load(storage.erasedPages)

    return followed
  }

  /** Writes a state into a new data directory. It must come from a replay that began at the catalog's genesis. */
  static async install (storage: CatalogStorage, replayed: CatalogState): Promise<void> {
    const heights = (await CatalogStore.inherit(storage, encodeState(replayed), replayed.cluster)).#erasedHeights
    for (const stream of heights.lacking) {
      heights.refill(stream, partOf(replayed, erasures).heights, replayed.end)
    }
    await heights.save()
  }

  get #erasedHeights (): ErasedHeights {
    return partOf(this.state, erasures).heights
  }

  /** Returns the encoded state at the start of the catalog's newest segment; undefined in the first one. */
  async snapshot (): Promise<Uint8Array | undefined> {
    return await this.#storage.getValue(SNAPSHOT)
  }

  /** Saves the state if a segment has ended before this block. Call it before a block is applied. */
  async before ({ height }: Pick<FollowedBlock, 'height'>): Promise<void> {
    if (this.#isBehindSeal(height)) {
      await this.#storage.putValue(SNAPSHOT, encodeState(this.state))
    }
  }

  /** Returns true if the block is the first of a segment: the only gaps between data blocks are those of seals. */
  #isBehindSeal (height: Height): boolean {
    return height > this.state.end
  }

  /** Saves blocks. They are durable when it resolves: only then may the node act on them. @throws {StorageError} */
  async keep (blocks: readonly FollowedBlock[]): Promise<void> {
    const writesMax = Math.min(WRITES.max, Math.max(WRITES.min, this.#snapshotBytes / WRITES.snapshotBytesForEach))
    const bytesMax = Math.max(BYTES.min, this.#snapshotBytes * BYTES.shareOfSnapshot)
    if (this.#writes >= writesMax || this.#bytes > bytesMax) {
      const snapshot = encodeState(this.state)
      // The blocks before the snapshot are no longer replayed, so their erased heights have to be on the disk first.
      await this.#erasedHeights.save()
      await this.#storage.putValue(STATE, snapshot)
      this.#snapshotBytes = snapshot.length
      this.#writes = 0
      this.#bytes = 0
    }

    const value = FollowedBlocks.encode({ blocks })
    await this.#storage.putValue(blocksAt(this.#writes), value)
    this.#writes++
    this.#bytes += value.length
  }

  /** Applies the saved blocks after the snapshot. Older ones are still stored, with lower heights. */
  async #replay (verify: VerifySignature): Promise<void> {
    let snapshot: Uint8Array | undefined
    while (true) {
      const value = await this.#storage.getValue(blocksAt(this.#writes))
      const { blocks } = value == null ? { blocks: [] } : FollowedBlocks.decode(value)
      if (blocks[0] == null || blocks[0].height < this.state.end) {
        // the process may have ended before this was saved; otherwise nothing is written, so that a node can start on a
        // full disk
        if (snapshot != null && !bytesEqual(await this.snapshot() ?? new Uint8Array(), snapshot)) {
          await this.#storage.putValue(SNAPSHOT, snapshot)
        }
        return
      }

      for (const { height, timestamp, data } of blocks) {
        const command = await commandOf(data, this.state, verify)
        snapshot = this.#isBehindSeal(height) ? encodeState(this.state) : snapshot
        applyBlock(this.state, {
          height,
          timestamp,
          command: command instanceof InvalidDescriptorError ? undefined : command
        })
      }
      this.#writes++
      this.#bytes += value!.length
    }
  }
}

/** Watches a replay of the catalog. */
export interface ReplayObserver {
  /** the height at which the replay ends, even within a frame @default the end of the catalog */
  readonly until?: Height
  /** is called with each valid command after the command was applied */
  applied?(command: CatalogCommand): void
  /** is called for each block that has no effect, with its command if that can be decoded */
  voided?(height: Height, reason: CatenaryError, command?: CatalogCommand): void
}

/** Applies the blocks of a verified frame of the catalog that the state doesn't include yet. */
export async function applyFrame (
  state: CatalogState,
  frame: Frame,
  verify: VerifySignature,
  observer?: ReplayObserver
): Promise<void> {
  const until = observer?.until ?? Infinity
  if (frame.height < until) {
    applySeal(state, frame)
  }
  for (const cursor = frame.cursor(); frame.kind === BlockKind.data && cursor.next();) {
    const { height, data } = cursor
    if (height >= state.end && height < until) {
      const read = await commandOf(Uint8Array.from(data), state, verify)
      const command = read instanceof InvalidDescriptorError ? undefined : read
      const wrong = applyBlock(state, { height, timestamp: frame.timestamp, command })
      if (read instanceof InvalidDescriptorError) {
        observer?.voided?.(height, read)
      } else if (wrong == null) {
        observer?.applied?.(read)
      } else {
        observer?.voided?.(height, wrong, read)
      }
    }
  }
}

/** Decodes a block's command, or returns the reason why it is invalid. @param state - the state before the block */
export async function commandOf (
  data: Uint8Array,
  state: CatalogState,
  verify: VerifySignature
): Promise<CatalogCommand | InvalidDescriptorError> {
  try {
    return await readCommand(data, state.cluster, verify, isFormerCatalog(state))
  } catch (err) {
    if (err instanceof InvalidDescriptorError) {
      return err
    }
    throw err
  }
}
