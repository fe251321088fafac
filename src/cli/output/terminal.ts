import { CatenaryError, InvalidArgumentError, StreamNotFoundError } from '../../base/errors.js'
import { kindOf, parentOf } from '../../chain/stream-kinds.js'
import { withNodeNames } from '../../base/node-names.js'
import { onOneLine, withVisibleControls } from '../../base/visible.js'
import { AdvisedError, UnfinishedError } from './unfinished-error.js'
import { UsageError } from '../syntax/usage-error.js'
import { DataKeptError } from './erasure-outcome.js'
import { describeThrown } from '../../base/describe-thrown.js'
import { shell } from '../../base/shell.js'
import type { Readable, Writable } from 'node:stream'
import type { NameOfNode } from '../../base/node-names.js'
import type { LogLevel } from '../../observe/levels.js'
import type { LogSink } from '../../observe/log-lines.js'

/** moves to the upper left, and clears everything below */
const CLEAR = '\u001b[H\u001b[J'

/** The process that a command runs in. */
export interface Terminal {
  readonly stdin: Readable
  readonly stdout: Writable & { readonly isTTY?: boolean }
  readonly stderr: Writable & { readonly isTTY?: boolean }
  readonly env: Readonly<Record<string, string | undefined>>
  readonly cwd: string
  /** when the command was given, ms since 1970 */
  readonly startedAtMs: number
  /** aborted by Ctrl-C, by SIGTERM, or when the terminal is closed */
  readonly interrupt: AbortSignal
}

/**
 * Prints what a command returns: lines for people, or a line of JSON for each result. Standard output gets the
 * requested data and nothing else; everything about it goes to standard error.
 *
 * Names, reasons and errors come from other people and nodes, so control characters in text are always replaced. Bytes
 * are the data of a stream: they stay as they are, except on a terminal.
 */
export class Output {
  readonly #terminal: Terminal
  readonly isJson: boolean
  /** returns the names of the cluster's nodes and keys, as far as the command's client knows them */
  nameOf: NameOfNode = () => undefined
  /** the names of keys by their peer ids, as far as the command has asked for them */
  readonly keyNames = new Map<string, string>()
  readonly #log: LogSink | undefined
  /** pending while the reader of standard output is slower; shared by all callers that wait */
  #room: Promise<void> | undefined

  /** @param log - takes everything that would go to standard error @default it is printed there */
  constructor (terminal: Terminal, isJson: boolean, log?: LogSink) {
    this.#terminal = terminal
    this.isJson = isJson
    this.#log = log
  }

  /** True if standard output is a terminal. Tables may then shorten ids, which programs need in full. */
  get isTerminal (): boolean {
    return this.#terminal.stdout.isTTY === true
  }

  /** Adds the names of nodes and keys to their peer ids in a text. Messages on standard error always get them. */
  named (text: string): string {
    return withNodeNames(text, this.nameOf)
  }

  /** Prints a result as JSON or as text. Without `text`, nothing is printed unless JSON was requested. */
  async result (value: object, text?: string): Promise<void> {
    if (this.isJson || text != null) {
      await this.write(`${this.isJson ? JSON.stringify(value) : text}\n`)
    }
  }

  /** Reports what was done on standard error. With --json it is a result, unless the command has printed others. */
  async summary (value: object, lines: readonly string[], isOfResults = false): Promise<void> {
    if (this.isJson && !isOfResults) {
      await this.result(value)
    } else {
      this.say(value, lines)
    }
  }

  /** Prints a message on standard error. */
  say (value: object, lines: readonly string[], level: LogLevel = 'info'): void {
    if (this.#log != null) {
      this.#log({ level, part: 'cli', message: lines.filter(line => line !== '').map(onOneLine).join('; ') })
      return
    }
    this.#terminal.stderr.write(
      (this.isJson ? [JSON.stringify(value)] : lines.map(line => this.named(line))).map(line => `${onOneLine(line)}\n`)
        .join('')
    )
  }

  /** Prints text, or the data of a stream as bytes. Waits while the reader of standard output is slower. */
  async write (data: string | Uint8Array): Promise<void> {
    if (typeof data === 'string') {
      await this.#print(withVisibleControls(data))
    } else if (this.isTerminal) {
      await this.#print(withVisibleControls(Buffer.from(data.buffer, data.byteOffset, data.byteLength).toString()))
    } else {
      await this.#print(data)
    }
  }

  /** Prints text in place of everything that the terminal shows; in a pipe, after what came before. */
  async redraw (text: string): Promise<void> {
    await this.#print(`${this.isTerminal ? CLEAR : ''}${withVisibleControls(text)}`)
  }

  async #print (data: string | Uint8Array): Promise<void> {
    const { stdout } = this.#terminal
    if (!stdout.write(data) && !stdout.destroyed) {
      this.#room ??= roomIn(stdout).finally(() => {
        this.#room = undefined
      })
      await this.#room
    }
  }

  /** Prints progress and notes, which are left out with --json. */
  note (...lines: readonly string[]): void {
    if (!this.isJson || this.#log != null) {
      this.say({}, lines)
    }
  }

  /** Prints an error as one line or as JSON, with what had been done before. */
  error (err: unknown): void {
    const { lines, facts, cause } = err instanceof UnfinishedError ? err : { lines: [], facts: {}, cause: err }
    const { name, code, retryable, message } = describeError(cause)
    const advice = err instanceof AdvisedError ? [] : adviceOn(cause)
    this.say({ error: name, code, retryable, message, ...facts }, [
      `catenary: ${name}: ${withoutName(message, name)}`,
      ...lines,
      ...advice
    ], 'error')
  }
}

/**
 * Resolves when the stream accepts more data, or was closed by its reader. Removes its listeners.
 *
 * @throws any other error of the stream
 */
async function roomIn (stream: Writable): Promise<void> {
  const { promise, resolve, reject } = Promise.withResolvers<void>()
  const fail = (err: NodeJS.ErrnoException): void => {
    err.code === 'EPIPE' ? resolve() : reject(err)
  }
  stream.on('drain', resolve).on('close', resolve).on('error', fail)
  try {
    await promise
  } finally {
    stream.off('drain', resolve).off('close', resolve).off('error', fail)
  }
}

/** Returns advice on how to resolve an error. */
function adviceOn (err: unknown): string[] {
  if (err instanceof InvalidArgumentError && err.message.endsWith("without content: 'bytes'")) {
    return ['on the command line: catenary stream create NAME, without --content bytes']
  }
  if (!(err instanceof StreamNotFoundError)) {
    return []
  }
  const kind = kindOf(err.stream).name
  const owner = kind === 'group' || kind === 'pipeline' ? parentOf(err.stream) : undefined

  return owner == null || owner === ''
    ? ['to list the streams that you can see: catenary stream list. To create one: catenary stream create']
    : [`to list the existing ones: ${shell`catenary ${kind} list ${owner}`}`]
}

/** Returns 2 for an invalid command line and for an erasure with kept data, and 1 for all other errors. */
export function exitCodeOf (err: unknown): number {
  return err instanceof UsageError || err instanceof DataKeptError ? 2 : 1
}

/** Removes the start of a message if it repeats the name of the error, as in `InvalidToken: Invalid token: …`. */
function withoutName (message: string, name: string): string {
  const words = name.replaceAll(/(?<=[a-z])(?=[A-Z])/g, ' ')
  const rest = message.slice(words.length).replace(/^[: ]+/, '')

  return message.toLowerCase().startsWith(words.toLowerCase()) && /^[: ]/.test(message.slice(words.length)) &&
      rest !== ''
    ? rest
    : message
}

function describeError (err: unknown): { name: string, code?: string, retryable: boolean, message: string } {
  const error = err instanceof Error ? err : new Error(describeThrown(err))
  const name = error.name === 'Error' ? 'Failed' : error.name.replace(/Error$/, '')
  const message = describeThrown(error).replaceAll(/\s*\n\s*/g, ' ')

  return error instanceof CatenaryError
    ? { name, code: error.code, retryable: error.retryable, message }
    : { name, retryable: false, message }
}
