/** The nodes that faults are injected into. Tracks what is done to each, so that an unexpected exit is noticed. */
import type { Testnet, TestnetNode } from '../../../src/cli/testnet/testnet.js'

export class Victim {
  /** from 0 */
  readonly index: number
  /** reason of an unrequested exit */
  readonly deaths: string[] = []
  readonly #node: TestnetNode
  #expected = false

  constructor (node: TestnetNode, index: number) {
    this.#node = node
    this.index = index
    this.#watch()
  }

  /** as people count */
  get name (): string {
    return `node ${this.index + 1}`
  }

  get peerId (): string {
    return this.#node.peerId
  }

  get data (): string {
    return this.#node.data
  }

  get isUp (): boolean {
    return this.#node.pid != null
  }

  /** SIGTERM lets it shut down cleanly. */
  async kill (signal: 'SIGKILL' | 'SIGTERM' = 'SIGKILL'): Promise<void> {
    this.#expected = true
    await this.#node.kill(signal)
  }

  async stall (): Promise<void> {
    await this.#node.kill('SIGSTOP')
  }

  async resume (): Promise<void> {
    await this.#node.kill('SIGCONT')
  }

  /** Starts it again, if it doesn't run. */
  async start (): Promise<void> {
    if (!this.isUp) {
      await this.#node.restart()
      this.#expected = false
      this.#watch()
    }
  }

  #watch (): void {
    this.#node.exited.then(() => {
      if (!this.#expected) {
        this.deaths.push(`${this.name} ended unexpectedly`)
      }
    }).catch((err: unknown) => {
      this.deaths.push(String(err))
    })
  }
}

export function victimsOf (testnet: Testnet): Victim[] {
  return testnet.nodes.map((node, index) => new Victim(node, index))
}
