/** Runs a package's example `follow`, which prints each verified record as a line of JSON. */
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { createInterface } from 'node:readline'
import type { Stream } from '../../../src/api/surface.js'

const READ_MS_MAX = 300_000

export interface ReaderArguments {
  readonly stream: Pick<Stream, 'name' | 'id'>
  readonly urls: readonly string[]
  /** such as `--follow`, `--after=TOKEN` and `--recovery-key=PEER-ID` */
  readonly options?: readonly string[]
  readonly timeoutSeconds?: number
  readonly retrySeconds?: number
  readonly env?: Readonly<Record<string, string>>
}

export interface ReaderOutput {
  /** undefined while the program runs */
  code?: number | null
  readonly lines: string[]
  errors: string
}

export interface RunningReader {
  readonly output: ReaderOutput
  readonly ended: Promise<ReaderOutput>
  stop(): void
}

export class ReaderProgram {
  readonly language: string
  readonly #command: readonly [string, ...string[]]
  readonly #duration: (option: string, seconds: number) => string[]

  constructor (
    language: string,
    command: readonly [string, ...string[]],
    duration: (option: string, seconds: number) => string[]
  ) {
    this.language = language
    this.#command = command
    this.#duration = duration
  }

  start ({ stream, urls, options = [], timeoutSeconds = 30, retrySeconds = 60, env }: ReaderArguments): RunningReader {
    const [program, ...first] = this.#command
    const limits = [...this.#duration('timeout', timeoutSeconds), ...this.#duration('retry', retrySeconds)]
    const child = spawn(program, [...first, ...options, ...limits, stream.name, stream.id, ...urls], {
      env: { ...process.env, ...env },
      timeout: READ_MS_MAX
    })
    const output: ReaderOutput = { lines: [], errors: '' }
    createInterface(child.stdout).on('line', line => output.lines.push(line))
    child.stderr.on('data', (chunk: Buffer) => {
      output.errors += chunk.toString()
    })
    const ended = once(child, 'close').then(([code]) => Object.assign(output, { code: code as number | null }))

    return { output, ended, stop: () => child.kill() }
  }

  async read (given: ReaderArguments): Promise<ReaderOutput> {
    return await this.start(given).ended
  }
}

/** Returns the lines that `catenary read --json` prints for a stream. */
export async function trueLinesOf (stream: Stream, from?: string): Promise<string[]> {
  const records = await Array.fromAsync(stream.stream(from == null ? {} : { from }))

  return records.map(record => record.toLine().trimEnd())
}
