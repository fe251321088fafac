/** The blocks of groups that a transaction is about to acknowledge. No other transaction may be decided for them. */
import type { Height, StreamId } from '../../../chain/index.js'
import type { GroupAcks } from '../../groups/rules/pb/group.pb.js'

export class ReservedBlocks {
  /** for each group and reserved block, a promise that resolves when the block is released */
  readonly #byGroup = new Map<StreamId, Map<Height, Promise<void>>>()

  /** Returns what to wait for before these blocks can be reserved; undefined if all are free. */
  conflictOf ({ group, blocks }: GroupAcks): Promise<void> | undefined {
    const reserved = this.#byGroup.get(group)
    const taken = blocks.find(({ height }) => reserved?.has(height))

    return taken == null ? undefined : reserved!.get(taken.height)
  }

  /**
   * Reserves blocks, and returns the function that releases them. An earlier reservation of these blocks is replaced,
   * so the caller must make sure that no other transaction has reserved them (see `conflictOf`).
   */
  reserve ({ group, blocks }: GroupAcks): () => void {
    const { promise, resolve } = Promise.withResolvers<void>()
    const reserved = this.#byGroup.get(group) ?? new Map<Height, Promise<void>>()
    this.#byGroup.set(group, reserved)
    for (const { height } of blocks) {
      reserved.set(height, promise)
    }

    return () => {
      for (const { height } of blocks.filter(({ height }) => reserved.get(height) === promise)) {
        reserved.delete(height)
      }
      if (this.#byGroup.get(group)?.size === 0) {
        this.#byGroup.delete(group)
      }
      resolve()
    }
  }
}
