import { createHook } from 'node:async_hooks'
import { setImmediate as turn } from 'node:timers/promises'

/** the kinds of work that other threads do: the addon's, hashes, and calls of the file system */
const THREADED = /^(?:catenary:|HASHREQUEST|FSREQ|FILEHANDLECLOSEREQ)/

/** Tracks work in other threads, such as the hashing of large frames, so that time can wait for it. */
export class ThreadWork {
  readonly #running = new Set<number>()
  #onIdle = (): void => {}
  readonly #hook = createHook({
    init: (id, type) => {
      if (type !== 'PROMISE' && THREADED.test(type)) {
        this.#running.add(id)
      }
    },
    after: id => {
      if (this.#running.delete(id) && !this.isBusy) {
        this.#onIdle()
      }
    }
  }).enable()

  get isBusy (): boolean {
    return this.#running.size > 0
  }

  async finished (): Promise<void> {
    while (this.isBusy) {
      await new Promise<void>(resolve => {
        this.#onIdle = resolve
      })
      await turn() // the result may start more work
    }
  }

  end (): void {
    this.#hook.disable()
  }
}
