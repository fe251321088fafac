/**
 * Charges each stored key of one coordinator to a login, so that each login gets a fair share of the coordinator's
 * storage. A change that adds no bytes is always admitted, so existing groups can always commit.
 */
import { FairShares } from '../../../base/fair-shares.js'
import { fromText, sha256, toHex } from '../../../chain/index.js'

/**
 * The limits for the bytes of all groups in one stream, as `FairShares` applies them. The largest possible state has
 * `shared` plus `reserve` bytes. `KeyedLog` needs a retention of 3.5 times that size, so the retention of the groups'
 * streams (`KEPT_BYTES` in group-streams.ts) must be at least as large.
 */
export const STATE_BYTES = { shared: 10 * 1024 * 1024, reserve: 5 * 1024 * 1024, reservePerUser: 128 * 1024 }
const PAYER_BYTES = 8

/**
 * Returns the payer for a peer: a short hash of its id. It is stored with each value that the peer has written, and
 * tells whose share of the coordinator's storage the value uses.
 */
export function payerOf (peer: string): string {
  return toHex(sha256(fromText(peer)).subarray(0, PAYER_BYTES))
}

export class KeyCharges {
  readonly #charges = new Map<string, { readonly payer: string, readonly bytes: number }>()
  readonly #shares = new FairShares(STATE_BYTES)

  /** Returns true if the payer has enough space to give these keys these sizes. */
  admits (payer: string, sizes: Iterable<readonly [key: string, bytes: number]>): boolean {
    let all = 0
    let held = 0
    for (const [key, bytes] of sizes) {
      const before = this.#charges.get(key)
      all += bytes - (before?.bytes ?? 0)
      held += bytes - (before?.payer === payer ? before.bytes : 0)
    }

    return this.#shares.admits(payer, held, all)
  }

  /** Charges a key to the payer that has written it last. */
  set (key: string, payer: string, bytes: number): void {
    this.delete(key)
    this.#charges.set(key, { payer, bytes })
    this.#shares.add(payer, bytes)
  }

  delete (key: string): void {
    const before = this.#charges.get(key)
    if (before != null) {
      this.#charges.delete(key)
      this.#shares.add(before.payer, -before.bytes)
    }
  }
}
