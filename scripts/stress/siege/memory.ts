import { setTimeout as delay } from 'node:timers/promises'
import { memoryOf } from '../../bench/harness/processes.js'
import { NODES } from './options.js'
import type { Testnet } from '../../../src/cli/testnet/testnet.js'

/** how much more memory a node may have afterwards */
export const GROWN_BYTES_MAX = 64 * 2 ** 20
/** within which it comes back */
const BACK_MS = 60_000
const LOOK_EVERY_MS = 500
/** for the collection, and to give back what it freed */
const COLLECT_MS = 2_000

/** Returns the anonymous memory of each node. */
export class Memory {
  readonly #testnet: Testnet
  #timer: NodeJS.Timeout | undefined
  most: number[] = Array.from({ length: NODES }, () => 0)

  constructor (testnet: Testnet) {
    this.#testnet = testnet
  }

  async now (): Promise<number[]> {
    const bytes = await Promise.all(
      this.#testnet.nodes.map(async ({ pid }) => pid == null ? NaN : (await memoryOf(pid)).anonymousBytes)
    )
    this.most = this.most.map((most, index) => Math.max(most, bytes[index]!))

    return bytes
  }

  /** Without garbage. */
  async held (): Promise<number[]> {
    this.#testnet.nodes.forEach(({ pid }) => {
      process.kill(pid!, 'SIGUSR2')
    })
    await delay(COLLECT_MS)

    return await this.now()
  }

  watch (): void {
    this.#timer = setInterval(() => {
      this.now().catch(() => {})
    }, LOOK_EVERY_MS)
  }

  stop (): void {
    clearInterval(this.#timer)
  }

  /** Once it is what it may be, or after a minute. */
  async back (before: readonly number[]): Promise<number[]> {
    const endsAtMs = performance.now() + BACK_MS
    for (;;) {
      const bytes = await this.held()
      if (performance.now() > endsAtMs || bytes.every((each, index) => each - before[index]! <= GROWN_BYTES_MAX)) {
        return bytes
      }
    }
  }
}
