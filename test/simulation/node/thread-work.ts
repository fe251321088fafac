import { createHook } from 'node:async_hooks'
import { setImmediate as turn } from 'node:timers/promises'

/** Tracks the hashing of large frames in other threads, so that time can wait for it. */
export class ThreadWork {
  readonly #running = new Set<number>()
  readonly #hook = createHook({
    init: (id, type) => {
      if (type.startsWith('catenary:') || type === 'HASHREQUEST') {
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
