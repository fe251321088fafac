import { createHook } from 'node:async_hooks'
import { setImmediate as turn } from 'node:timers/promises'

/** the kinds of work that other threads do: the addon's, hashes, and calls of the file system */
const THREADED = /^(?:catenary:|HASHREQUEST|FSREQ|FILEHANDLECLOSEREQ)/

/** Tracks work in other threads, such as the hashing of large frames, so that time can wait for it. */
export class ThreadWork {
  readonly #running = new Set<number>()
  readonly #hook = createHook({
    init: (id, type) => {
      if (type !== 'PROMISE' && THREADED.test(type)) {
        this.#running.add(id)
      }
    },
    after: id => {
      this.#running.delete(id)
    }
  }).enable()

  get isBusy (): boolean {
    return this.#running.size > 0
  }

  async finished (): Promise<void> {
    while (this.isBusy) {
      await turn()
    }
  }

  end (): void {
    this.#hook.disable()
  }
}
