import { saltBytesOf } from '../src/chain/index.js'
import type { Clock } from '../src/base/clock.js'

const TEXT = Buffer.from('salt')

/** Provides different seeds or salts in each call, and the same ones in every run. */
export class NumberedSalts implements Pick<Clock, 'fillRandom'> {
  #count = 0

  /** Returns a salt that comes from no seed, as the golden files have them. */
  saltFor (data: Uint8Array): Uint8Array {
    const salt = new Uint8Array(saltBytesOf(data.length))
    this.fillRandom(salt, 0, salt.length)

    return salt
  }

  fillRandom (target: Uint8Array, from: number, to: number): void {
    const count = ++this.#count
    for (let at = from; at < to; at++) {
      const index = at - from
      target[at] = index >= 4 && index < 8 ? count >>> 8 * (index - 4) : TEXT[index % 4]!
    }
  }
}
