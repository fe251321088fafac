import { createHook } from 'node:async_hooks'
import { setImmediate as turn } from 'node:timers/promises'

/** the kinds of work that other threads do: the addon's, hashes, signatures, and calls of the file system */
const THREADED = /^(?:catenary:|HASHREQUEST|SIGNREQUEST|FSREQ|FILEHANDLECLOSEREQ)/

/** Tracks work in other threads, such as the hashing of large frames, so that time can wait for it. */
export class ThreadWork {
  readonly #running = new Set<number>()
  #onIdle = (): void => {}
  readonly #hook = createHook({
    // Hooks on promises cost over a quarter of a simulation's CPU time.
    trackPromises: false,
    init: (id, type, _trigger, resource: { readonly ondone?: unknown }) => {
      if (THREADED.test(type)) {
        this.#running.add(id)
      }
      if (type === 'SIGNREQUEST') {
        // A synchronous call has such a request too, but never gets a callback.
        queueMicrotask(() => resource.ondone ?? this.#end(id))
      }
    },
    after: id => this.#end(id)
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

  #end (id: number): void {
    if (this.#running.delete(id) && !this.isBusy) {
      this.#onIdle()
    }
  }
}
