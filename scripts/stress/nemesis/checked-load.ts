import { setMaxListeners } from 'node:events'
import { setTimeout as delay } from 'node:timers/promises'
import { CatenaryError } from '../../../src/base/errors.js'
import type { Stream, StreamRecord } from '../../../src/api/surface.js'
import type { RecordChecker } from './record-checker.js'
import type { Workload } from './runners.js'

/** time limit for the writers' last records, and for reading them, in ms */
const DONE_MS = 60_000
const LOOK_EVERY_MS = 250
const READ_EVERY_MS = 500

/** Writers and readers in this process, whose records are checked while the faults go on. */
export class CheckedLoad implements Workload {
  readonly #checkers: readonly RecordChecker[]
  readonly #ending = new AbortController()
  readonly #stopped = new AbortController()
  readonly #failures = new Set<string>()
  #writers = 0

  constructor (checkers: readonly RecordChecker[]) {
    this.#checkers = checkers
    setMaxListeners(Infinity, this.#stopped.signal)
  }

  /** aborts when writers must begin nothing new */
  get ending (): AbortSignal {
    return this.#ending.signal
  }

  /** aborts when everything must stop */
  get stopped (): AbortSignal {
    return this.#stopped.signal
  }

  /** number of writers that haven't ended */
  get writers (): number {
    return this.#writers
  }

  get wrong (): string[] {
    return [...this.#failures, ...this.#checkers.flatMap(({ anomalies }) => anomalies)]
  }

  fail (reason: string): void {
    if (!this.stopped.aborted) {
      this.#failures.add(reason)
    }
  }

  /** Reports an error as an anomaly, unless a fault can cause it. */
  failUnlessRetryable (what: string, err: unknown): void {
    if (!(err instanceof CatenaryError && err.retryable)) {
      this.fail(`${what}: ${(err as Error).message}`)
    }
  }

  /** Polls a stream from its start until the load stops, and passes each block on. */
  async poll (stream: Stream, onBlock: (block: StreamRecord) => void): Promise<void> {
    const signal = this.stopped
    for (let after: string | undefined; !signal.aborted; await delay(READ_EVERY_MS)) {
      const blocks = await stream.poll({ after, signal }).catch((err: unknown) => {
        this.failUnlessRetryable(stream.name, err)
      })
      for (const block of blocks ?? []) {
        onBlock(block)
        after = block.token
      }
    }
  }

  /** Adds work whose failure is an anomaly. */
  add (work: Promise<unknown>): void {
    work.catch((err: unknown) => {
      this.fail((err as Error).message)
    })
  }

  /** Adds work that `finish` waits for. */
  addWriter (work: Promise<unknown>): void {
    this.#writers++
    this.add(work.finally(() => {
      this.#writers--
    }))
  }

  async finish (): Promise<{ readonly summary: string, readonly wrong: readonly string[] }> {
    this.#ending.abort()
    const isDone = (): boolean => this.#writers === 0 && this.#checkers.every(({ isComplete }) => isComplete)
    for (const giveUpAt = performance.now() + DONE_MS; !isDone() && performance.now() < giveUpAt;) {
      await delay(LOOK_EVERY_MS)
    }
    if (this.#writers > 0) {
      this.fail(`${this.#writers} producers were not done after ${DONE_MS} ms`)
    }
    this.kill()
    this.#checkers.forEach(checker => {
      checker.finish()
    })

    return { summary: this.#checkers.map(({ summary }) => summary).join('\n'), wrong: this.wrong }
  }

  kill (): void {
    this.#ending.abort()
    this.#stopped.abort()
  }
}
