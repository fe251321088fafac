/**
 * Divides the space for the groups of one coordinator among logins. Two thirds are shared: a login gets more of them
 * only while it has less than what is left. The rest is a reserve, of which each login can use a little. What doesn't
 * grow is always admitted, so existing groups can always commit.
 */
import { fromText, sha256, toHex } from '../../../chain/index.js'

/** most bytes of all groups in one stream: `KeyedLog` needs less than four times as much of the stream */
export const STATE_BYTES_MAX = 15 * 1024 * 1024
export const SHARED_BYTES = 10 * 1024 * 1024
export const RESERVED_BYTES_PER_LOGIN = 128 * 1024
const PAYER_BYTES = 8

/** Returns the short form of a peer id, which is stored with each value that the peer has written. */
export function payerOf (peer: string): string {
  return toHex(sha256(fromText(peer)).subarray(0, PAYER_BYTES))
}

export class StateShares {
  readonly #charges = new Map<string, { readonly payer: string, readonly bytes: number }>()
  readonly #held = new Map<string, number>()
  #bytes = 0

  /** Returns true if the payer may give keys these sizes. */
  admits (payer: string, sizes: Iterable<readonly [key: string, bytes: number]>): boolean {
    let [all, held] = [this.#bytes, this.#held.get(payer) ?? 0]
    for (const [key, bytes] of sizes) {
      const before = this.#charges.get(key)
      all += bytes - (before?.bytes ?? 0)
      held += bytes - (before?.payer === payer ? before.bytes : 0)
    }

    return all <= this.#bytes ||
      (held <= RESERVED_BYTES_PER_LOGIN ? all <= STATE_BYTES_MAX : held <= SHARED_BYTES - all)
  }

  /** Charges a key to the payer that has written it last. */
  set (key: string, payer: string, bytes: number): void {
    this.delete(key)
    this.#charges.set(key, { payer, bytes })
    this.#change(payer, bytes)
  }

  delete (key: string): void {
    const before = this.#charges.get(key)
    if (before != null) {
      this.#charges.delete(key)
      this.#change(before.payer, -before.bytes)
    }
  }

  #change (payer: string, by: number): void {
    const bytes = (this.#held.get(payer) ?? 0) + by
    this.#bytes += by
    if (bytes === 0) {
      this.#held.delete(payer)
    } else {
      this.#held.set(payer, bytes)
    }
  }
}
