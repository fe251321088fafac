import { TailMismatchError } from '../../../src/base/errors.js'
import type { LogStream } from '../../../src/cluster/keyed-log.js'

/** A stream in memory, in which every tenth height has no data. */
export class MemoryStream implements LogStream {
  readonly blocks = new Map<number, Uint8Array>()
  #end = 0

  get bytes (): number {
    return [...this.blocks.values()].reduce((sum, { length }) => sum + length, 0)
  }

  append: LogStream['append'] = async (data, { expectTail }) => {
    await Promise.resolve()
    const { token = 'empty' } = await this.tail()
    if (token !== expectTail) {
      throw new TailMismatchError(expectTail, token)
    }
    this.#end += this.#end % 10 === 9 ? 2 : 1
    this.blocks.set(this.#end, data)

    return { token: `t${this.#end}`, height: this.#end }
  }

  async tail (): Promise<{ readonly token?: string, readonly height?: number }> {
    return this.blocks.size === 0 ? {} : { token: `t${this.#end}`, height: this.#end }
  }

  async *stream (
    { from, until }: { readonly from: number, readonly until: number }
  ): AsyncGenerator<{ readonly height: number, readonly data: Uint8Array }> {
    for (const [height, data] of this.blocks) {
      if (height >= from && height < until) {
        yield { height, data }
      }
    }
  }
}
