import { spawn } from 'node:child_process'
import { open } from 'node:fs/promises'
import { fileURLToPath } from 'node:url'
import type { ChildProcess } from 'node:child_process'

const LOAD = fileURLToPath(new URL('load.js', import.meta.url))
/** what is in flight is acknowledged by then, or the run has failed */
const STOP_TIMEOUT_MS = 120_000

export interface LoadOptions {
  readonly cluster: string
  readonly peers: readonly string[]
  /** the writer's key file @default a fresh one */
  readonly key?: string
  /** as the client has it @default the client's */
  readonly requestTimeoutMs?: number
  /**
   * how long a writer may wait for an acknowledgement, ms, until its write has failed
   *
   * @default so long that the run fails first
   */
  readonly deadlineMs?: number
  /** what was acknowledged is noted there */
  readonly file: string
  readonly streams: readonly LoadedStream[]
}

export interface LoadedStream {
  readonly name: string
  readonly writers: number
  readonly conditional: boolean
  /** Some lines are so large that nodes write them past the page cache. @default false */
  readonly hasLargeLines?: boolean
  /** Its writers send one line at a time, a few times a second, as those of many partitions do. @default false */
  readonly isSlow?: boolean
}

/** Returns streams with one slow writer each. */
export function slowStreams (count: number): LoadedStream[] {
  return Array.from(
    { length: count },
    (_, index) => ({ name: `slow-${index + 1}`, writers: 1, conditional: false, isSlow: true })
  )
}

/** The status that the process reports. */
export interface LoadMessage {
  /** lines acknowledged in each stream */
  readonly acked: Readonly<Record<string, number>>
  /** appends that the client gave up */
  readonly failed: number
}

/** The process of the writers. */
export class LoadProcess {
  /** why it ended before it was stopped */
  failure: string | undefined
  readonly #child: ChildProcess
  readonly #exited: Promise<number | NodeJS.Signals>
  #said: LoadMessage = { acked: {}, failed: 0 }
  #stopping = false

  private constructor (child: ChildProcess) {
    this.#child = child
    child.on('message', message => {
      this.#said = message as LoadMessage
    })
    this.#exited = new Promise(resolve => {
      child.once('exit', (code, signal) => {
        if (!this.#stopping || code !== 0) {
          this.failure = `the writers ended with ${code ?? signal}`
        }
        resolve(code ?? signal!)
      })
    })
  }

  static async start (options: LoadOptions, logFile: string): Promise<LoadProcess> {
    const log = await open(logFile, 'a')
    try {
      return new LoadProcess(
        spawn(process.execPath, [LOAD, JSON.stringify(options)], { stdio: ['ignore', log.fd, log.fd, 'ipc'] })
      )
    } finally {
      await log.close()
    }
  }

  /** lines acknowledged so far, according to its last report */
  acked (stream: string): number {
    return this.#said.acked[stream] ?? 0
  }

  /** appends that the client gave up so far */
  get failed (): number {
    return this.#said.failed
  }

  /** Resolves when all that was written is acknowledged and the process has ended. @throws if it fails */
  async stop (): Promise<void> {
    this.#stopping = true
    if (this.#child.connected) {
      this.#child.send('stop')
    }
    const timer = setTimeout(() => {
      this.#child.kill('SIGKILL')
    }, STOP_TIMEOUT_MS)
    await this.#exited
    clearTimeout(timer)
  }

  kill (): void {
    this.#stopping = true
    this.#child.kill('SIGKILL')
  }
}
