import { rename, writeFile } from 'node:fs/promises'
import { join } from 'node:path'

const PRELOAD = new URL('stepped-clock.js', import.meta.url)

/** The wall clocks of the nodes, which are counted from 0. A clock keeps its setting when its node restarts. */
export class Clocks {
  readonly #folder: string

  constructor (folder: string) {
    this.#folder = folder
  }

  /** Returns what starts a node with its clock, which must have been set. */
  command (node: number): string[] {
    const options = `${process.env.NODE_OPTIONS ?? ''} --import=${PRELOAD.href}`

    return ['env', `NEMESIS_CLOCK=${this.#fileOf(node)}`, `NODE_OPTIONS=${options}`]
  }

  /** Sets clocks ahead of the true time, or behind it if `aheadMs` is negative. */
  async set (nodes: Iterable<number>, aheadMs: number): Promise<void> {
    for (const node of nodes) {
      const file = this.#fileOf(node)
      await writeFile(`${file}.new`, `${aheadMs}`)
      await rename(`${file}.new`, file)
    }
  }

  #fileOf (node: number): string {
    return join(this.#folder, `clock-${node + 1}`)
  }
}
