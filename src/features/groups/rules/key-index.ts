import { invariant } from '../../../base/errors.js'
import type { Height } from '../../../chain/index.js'
import type { Run } from '../../../chain/heights.js'
import type { Span } from './span-list.js'
import type { GroupOrder } from './types.js'

/** the key of all blocks in order `strict` */
export const ONE_KEY = 1
/** the key of a block that has none */
export const NO_KEY = 0

/** The counts for one key's unfinished blocks in the group's state. */
interface KeyBlocks {
  blocks: number
  /** the number of the key's blocks that are leased. They are all leased to the same session */
  held: number
  session: string
  /**
   * Blocks of the key below this height may be done. They must not be deferred, because deferred blocks are later read
   * from the source and delivered, which would repeat those that are done.
   */
  doneTo: Height
}

/** Counts the blocks of a group's state by key: how many there are, and which session holds them. */
export class KeyIndex {
  readonly #order: GroupOrder
  readonly #keys = new Map<number, KeyBlocks>()

  constructor (order: GroupOrder) {
    this.#order = order
  }

  get size (): number {
    return this.#keys.size
  }

  has (key: number): boolean {
    return this.#keys.has(key)
  }

  get (key: number): KeyBlocks | undefined {
    return this.#keys.get(key)
  }

  /** Returns the session that holds blocks of this key, if there is one. */
  holderOf (key: number): string | undefined {
    const ofKey = this.#keys.get(key)

    return ofKey == null || ofKey.held === 0 ? undefined : ofKey.session
  }

  /** Counts free blocks that were added to the state. */
  add (span: Span): void {
    this.each(span, (key, from, to) => {
      const ofKey = this.#keys.get(key)
      if (ofKey == null) {
        this.#keys.set(key, { blocks: to - from, held: 0, session: '', doneTo: 0 })
      } else {
        ofKey.blocks += to - from
      }
    })
  }

  /**
   * Removes the span's blocks, which must be free, from the index, and returns the keys that have no blocks left.
   *
   * @param isDone - false if the blocks aren't finished, and will be read from the source again
   */
  remove (span: Span, isDone: boolean): readonly number[] {
    const emptied: number[] = []
    this.each(span, (key, from, to) => {
      const ofKey = this.#keys.get(key)!
      ofKey.blocks -= to - from
      ofKey.doneTo = isDone ? Math.max(ofKey.doneTo, to) : ofKey.doneTo
      if (ofKey.blocks === 0) {
        this.#keys.delete(key)
        emptied.push(key)
      }
    })

    return emptied
  }

  /** @throws {InvariantError} if another session holds blocks of the same key */
  lease (span: Span, session: string): void {
    this.each(span, (key, from, to) => {
      const ofKey = this.#keys.get(key)!
      invariant(
        ofKey.held === 0 || ofKey.session === session,
        () => `blocks of one key are leased to two members, at ${from}`
      )
      ofKey.session = session
      ofKey.held += to - from
    })
  }

  /** Counts held blocks as free again. */
  letGo (span: Span): void {
    this.each(span, (key, from, to) => {
      this.#keys.get(key)!.held -= to - from
    })
  }

  /** Calls `call` once for each range of consecutive blocks with the same key. Blocks without a key are left out. */
  each ({ from, to, keys }: Run & Pick<Span, 'keys'>, call: (key: number, from: Height, to: Height) => void): void {
    if (this.#order === 'strict') {
      call(ONE_KEY, from, to)
    }
    for (let index = 0; keys != null && index < keys.length;) {
      const key = keys[index]!
      const first = index
      while (index < keys.length && keys[index] === key) {
        index++
      }
      if (key !== NO_KEY) {
        call(key, from + first, from + index)
      }
    }
  }
}
