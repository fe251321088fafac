import { HASH_BYTES, sha256Into } from '../../../chain/index.js'
import { quickBytes } from '../../../chain/platform/native.js'

/** the number of 32-bit words of a key's SHA-256 that the table keeps */
const HASH_WORDS = 4
/**
 * A slot has the words of the hash, then the ordinal of the key's last record plus one (0 in a free slot), and then
 * that record's size.
 */
const SLOT_WORDS = 6
const SLOTS_MIN = 1024
const LOAD_MAX = 0.75

/**
 * Maps keys to the ordinal (the position in the compaction's input) and the size of their last record, in a bounded
 * amount of memory. It keeps 128 bits of each key's hash instead of the key. If a stream has too many keys, they are
 * divided into shares by their hashes, and one table only accepts the keys of one share.
 */
export class KeyTable {
  readonly #bytesMax: number
  readonly #share: number
  readonly #shares: number
  readonly #hash = quickBytes(new Uint8Array(HASH_BYTES))
  readonly #words = new Uint32Array(this.#hash.buffer, this.#hash.byteOffset, HASH_WORDS)
  #slots = new Uint32Array(SLOTS_MIN * SLOT_WORDS)
  #count = 0
  /** the index in `#slots` at which the selected key's slot begins */
  #at = 0

  /** @param share - the share of the keys that this table accepts, from 0 to `shares` - 1 */
  constructor (bytesMax: number, share: number, shares: number) {
    this.#bytesMax = bytesMax
    this.#share = share
    this.#shares = shares
  }

  /** ordinal of the selected key's last record; -1 if it has none */
  get ordinal (): number {
    return this.#slots[this.#at + HASH_WORDS]! - 1
  }

  /** size of the selected key's last record */
  get bytes (): number {
    return this.#slots[this.#at + HASH_WORDS + 1]!
  }

  /**
   * Selects the key that `ordinal`, `bytes` and `set` refer to. Returns false if the key isn't in this table's share of
   * the keys.
   */
  select (key: Uint8Array): boolean {
    sha256Into(key, this.#hash, 0)
    if (this.#words[1]! % this.#shares !== this.#share) {
      return false
    }
    this.#at = slotOf(this.#slots, this.#words, 0)

    return true
  }

  /** Sets the last record of the selected key. Returns false if the table is full now. */
  set (ordinal: number, bytes: number): boolean {
    const slots = this.#slots
    const at = this.#at
    if (this.ordinal === -1) {
      slots.set(this.#words, at)
      this.#count++
    }
    slots[at + HASH_WORDS] = ordinal + 1
    slots[at + HASH_WORDS + 1] = bytes

    return this.#count <= LOAD_MAX * slots.length / SLOT_WORDS || this.#grow()
  }

  #grow (): boolean {
    const old = this.#slots
    if (2 * old.byteLength > this.#bytesMax) {
      return false
    }
    const slots = new Uint32Array(2 * old.length)
    this.#slots = slots
    for (let from = 0; from < old.length; from += SLOT_WORDS) {
      const to = old[from + HASH_WORDS] === 0 ? -1 : slotOf(slots, old, from)
      for (let word = 0; to !== -1 && word < SLOT_WORDS; word++) {
        slots[to + word] = old[from + word]!
      }
    }

    return true
  }
}

/**
 * Returns the offset of the slot with the hash that begins at `words[from]`. If no slot has that hash, it returns the
 * free slot where the hash belongs.
 */
function slotOf (slots: Uint32Array, words: Uint32Array, from: number): number {
  const mask = slots.length / SLOT_WORDS - 1
  for (let slot = words[from]! & mask;; slot = (slot + 1) & mask) {
    const at = slot * SLOT_WORDS
    if (
      slots[at + HASH_WORDS] === 0 ||
      (slots[at] === words[from] && slots[at + 1] === words[from + 1] && slots[at + 2] === words[from + 2] &&
        slots[at + 3] === words[from + 3])
    ) {
      return at
    }
  }
}
