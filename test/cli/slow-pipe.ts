import { Writable } from 'node:stream'
import { Output } from '../../src/cli/output/terminal.js'
import type { Terminal } from '../../src/cli/output/terminal.js'

/** Takes one write at a time, and completes each only when the test allows it. */
export class SlowPipe extends Writable {
  taken = 0
  #done: (() => void) | undefined

  constructor () {
    super({ highWaterMark: 1 })
  }

  get isBusy (): boolean {
    return this.#done != null
  }

  get listening (): number {
    return this.eventNames().reduce((sum, name) => sum + this.listenerCount(name), 0)
  }

  take (): void {
    const done = this.#done
    this.#done = undefined
    done?.()
  }

  override _write (_chunk: Uint8Array, _encoding: string, done: () => void): void {
    this.taken++
    this.#done = done
  }
}

export function outputTo (stdout: Writable): Output {
  return new Output(
    { stdout, stderr: stdout, env: {}, cwd: '/', interrupt: new AbortController().signal } as unknown as Terminal,
    false
  )
}
