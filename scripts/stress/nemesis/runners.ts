/** Processes with clients, which are killed and stalled at random while faults are injected into nodes. */
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { open } from 'node:fs/promises'
import { join } from 'node:path'
import { setTimeout as delay } from 'node:timers/promises'
import { fileURLToPath } from 'node:url'
import { Dice } from './dice.js'
import type { ChildProcess } from 'node:child_process'
import type { Stream, Writer } from '../../../src/api/surface.js'

const RUNNERS = 4
/** between two things that are done to a runner */
const CALM_MS_MAX = 3_000
/** some stalls are longer than a lease */
const STALL_MS_MAX = 8_000
/** time limit for completing all blocks after the last fault, in ms */
const DONE_MS = 120_000
const LOOK_EVERY_MS = 500

/** What a scenario runs in addition to the writers. */
export interface Workload {
  /** what has gone wrong so far */
  readonly wrong: readonly string[]
  /** Ends the faults of runners. Resolves when all blocks are completed and checked. */
  finish(): Promise<{ readonly summary: string, readonly wrong: readonly string[] }>
  kill(): void
}

export interface WorkloadOptions {
  readonly cluster: string
  readonly peers: readonly string[]
  /** each node's `HOST:PORT` for Kafka clients */
  readonly kafkaServers: readonly string[]
  /** each node's `HOST:PORT` for the HTTP API */
  readonly httpApiServers: readonly string[]
  readonly folder: string
  readonly seed: number
}

export interface RunnersOptions extends Pick<WorkloadOptions, 'folder' | 'seed'> {
  /** Returns a runner's program and arguments. */
  readonly commandOf: (index: number) => readonly string[]
  /** the longest time between two faults of runners @default 3000 */
  readonly calmMsMax?: number
  /** @default 8000 */
  readonly stallMsMax?: number
  /** the stream that the runners work on. It gets a record every `writeEveryMs` */
  readonly source: Stream
  readonly recordOf: (number: number) => Parameters<Writer['write']>[0]
  readonly writeEveryMs: number
}

/** Returns the command that runs a file of this directory, with its options in JSON. */
export function runnerCommand (file: string, options: object): string[] {
  return [process.execPath, fileURLToPath(new URL(file, import.meta.url)), JSON.stringify(options)]
}

export class Runners {
  /** what has gone wrong so far */
  readonly wrong: string[] = []
  readonly #options: RunnersOptions
  readonly #dice: Dice
  readonly #runners: ChildProcess[] = []
  readonly #ending = new AbortController()
  #working: Promise<unknown> = Promise.resolve()
  #kills = 0
  #stalls = 0

  constructor (options: RunnersOptions) {
    this.#options = options
    this.#dice = new Dice(options.seed)
  }

  get summary (): string {
    return `${this.#kills} kills and ${this.#stalls} stalls of their processes`
  }

  async start (): Promise<void> {
    for (let index = 0; index < RUNNERS; index++) {
      this.#runners.push(await this.#run(index))
    }
    this.#working = Promise.all([this.#write(), this.#torment()]).catch((err: unknown) => {
      this.wrong.push(String(err))
    })
  }

  /**
   * Ends the writes and the faults, and kills the runners once they are done.
   *
   * @param whatIsLeft - returns undefined if they are
   */
  async finish (whatIsLeft: () => Promise<string | undefined>): Promise<void> {
    this.#ending.abort()
    await this.#working
    for (const giveUpAt = Date.now() + DONE_MS;; await delay(LOOK_EVERY_MS)) {
      const left = await whatIsLeft().catch((err: unknown) => (err as Error).message)
      if (left == null || Date.now() > giveUpAt) {
        this.wrong.push(...left == null ? [] : [`not done after ${DONE_MS} ms: ${left}`])
        break
      }
    }
    this.kill()
  }

  kill (): void {
    this.#ending.abort()
    this.#runners.forEach(runner => {
      runner.kill('SIGKILL')
    })
  }

  async #run (index: number): Promise<ChildProcess> {
    const { folder, commandOf } = this.#options
    const log = await open(join(folder, 'runners.log'), 'a')
    try {
      const [program, ...args] = commandOf(index)
      const runner = spawn(program!, args, { stdio: ['ignore', log.fd, log.fd, 'ipc'] })
      runner.once('exit', (code, signal) => {
        if (signal !== 'SIGKILL') {
          this.wrong.push(`runner ${index + 1} ended with ${code ?? signal}`)
        }
      })

      return runner
    } finally {
      await log.close()
    }
  }

  async #torment (): Promise<void> {
    const { calmMsMax = CALM_MS_MAX, stallMsMax = STALL_MS_MAX } = this.#options
    while (!this.#ending.signal.aborted) {
      await this.#wait(this.#dice.between(0, calmMsMax))
      const index = this.#dice.below(RUNNERS)
      const runner = this.#runners[index]!
      if (this.#dice.next() < 0.5) {
        this.#kills++
        if (runner.kill('SIGKILL')) {
          await once(runner, 'exit')
        }
        this.#runners[index] = await this.#run(index)
      } else {
        this.#stalls++
        runner.kill('SIGSTOP')
        await this.#wait(this.#dice.between(0, stallMsMax))
        runner.kill('SIGCONT')
      }
    }
  }

  async #write (): Promise<void> {
    const { source, recordOf, writeEveryMs } = this.#options
    for (let n = 0; !this.#ending.signal.aborted; n++) {
      const writer = source.writer()
      try {
        for (; !this.#ending.signal.aborted; n++) {
          writer.write(recordOf(n))
          await this.#wait(writeEveryMs)
          await writer.drained()
        }
      } catch (err) {
        process.stderr.write(`the writer of ${source.name}: ${(err as Error).message}\n`)
      } finally {
        await writer.close().catch(() => {/* the results are compared with what the source contains */})
      }
    }
  }

  async #wait (ms: number): Promise<void> {
    await delay(ms, undefined, { signal: this.#ending.signal }).catch(() => {/* it ends */})
  }
}
