/** Runs a node as a separate process, and waits until it serves. */
import { spawn } from 'node:child_process'
import { open, readFile } from 'node:fs/promises'
import { createInterface } from 'node:readline'
import { fileURLToPath } from 'node:url'
import { MODULE_URL } from '../../base/module-url.js'
import { DeadlineError, InternalError } from '../../base/errors.js'
import { IS_WINDOWS } from '../../base/platform.js'
import { flagsOf, variableOf } from '../../node/start/option-kinds.js'
import { COMMAND_OPTIONS } from '../../node/start/options.js'
import { withIoThreads } from '../process/io-threads.js'
import type { ChildProcess } from 'node:child_process'

/** limit for a node to start: it first verifies its data */
const SERVING_TIMEOUT_MS = 60_000
/** limit for a node to stop once it is asked to */
const STOP_TIMEOUT_MS = 10_000

/** the bundled command line, also if this module isn't part of it */
const MAIN = fileURLToPath(new URL('../bin/catenary.js', MODULE_URL))

export interface NodeProcessOptions {
  /** @default the one in the data directory */
  readonly clusterFile?: string
  readonly data: string
  /** @default the node's addresses in the cluster file */
  readonly listen?: readonly string[]
  /** options of the first start: `--init`, or `--join` with a ticket @default none */
  readonly first?: readonly string[]
  /** further options of each start @default none */
  readonly settings?: readonly string[]
  /** file to which standard error is appended */
  readonly logFile: string
  /**
   * command that starts the process, such as `nsenter` with its options; it must replace itself with the process
   * @default none
   */
  readonly command?: readonly string[]
  /** the file of the command line, for running another build @default that of this build */
  readonly main?: string
  /** limit for the node to start, in ms @default 60,000 */
  readonly servingTimeoutMs?: number
}

/** The line that a node prints when it serves. */
export interface ServingLine {
  readonly event: 'serving'
  readonly peerId: string
  readonly addresses: readonly string[]
}

export class NodeProcess {
  readonly #name: string
  readonly #options: NodeProcessOptions
  #child: ChildProcess | undefined
  #exited: Promise<void> = Promise.resolve()
  #serving: ServingLine | undefined

  /** @param name - the node's peer id, or a name until that is known */
  constructor (name: string, options: NodeProcessOptions) {
    this.#name = name
    this.#options = options
  }

  get peerId (): string {
    return this.#serving?.peerId ?? this.#name
  }

  /** undefined while it isn't running */
  get pid (): number | undefined {
    return this.#child?.pid
  }

  /** current multiaddrs, or the last ones */
  get addresses (): readonly string[] {
    return this.#serving?.addresses ?? []
  }

  get data (): string {
    return this.#options.data
  }

  /** settles when the process has ended */
  get exited (): Promise<void> {
    return this.#exited
  }

  /** Resolves when the node serves. @throws {InternalError} with its last output, if it exits before */
  async start (): Promise<void> {
    const { clusterFile, data, listen = [], first = [], settings = [], logFile, command = [] } = this.#options
    const log = await open(logFile, 'a')

    try {
      const args = [
        'node',
        ...clusterFile == null ? [] : ['--cluster', clusterFile, '--new-directory'],
        '--data',
        data,
        ...listen.flatMap(address => ['--listen', address]),
        ...this.#serving == null ? first : [],
        ...settings
      ]
      const words = [...command, process.execPath, this.#options.main ?? MAIN] as const
      const [program, ...before] = words
      // in a group of its own, so that a terminal's Ctrl-C reaches this process alone, which then stops its nodes;
      // the channel notifies a node when this process is gone, however it ended
      const child = spawn(program, [...before, ...args], {
        stdio: ['ignore', 'pipe', log.fd, 'ipc'],
        detached: true,
        windowsHide: true,
        env: withIoThreads(withoutNodeOptions(process.env))
      })
      this.#child = child
      this.#exited = new Promise(resolve => {
        child.once('exit', () => {
          this.#child = undefined
          resolve()
        })
      })
      this.#serving = await this.#untilServing(child)
    } finally {
      await log.close()
    }
  }

  /** Sends a signal; resolves once the process has ended if the signal ends it. */
  async kill (signal: NodeJS.Signals): Promise<void> {
    this.#child?.kill(signal)
    if (signal === 'SIGKILL' || signal === 'SIGTERM' || signal === 'SIGINT') {
      await this.#exited
    }
  }

  /** Starts it again with the same data and addresses. */
  async restart (): Promise<void> {
    await this.stop()
    await this.start()
  }

  /** Asks it to stop, and kills it if it doesn't in time. */
  async stop (): Promise<void> {
    const child = this.#child
    if (child == null) {
      return
    }

    const timer = setTimeout(() => {
      child.kill('SIGKILL')
    }, STOP_TIMEOUT_MS)
    if (!IS_WINDOWS) {
      child.kill('SIGTERM')
      // a stopped process handles SIGTERM only after it is continued
      child.kill('SIGCONT')
    } else if (child.connected) {
      // every signal kills a process there, but a node also stops when its channel closes
      child.disconnect()
    }
    await this.#exited
    clearTimeout(timer)
  }

  async #untilServing (child: ChildProcess): Promise<ServingLine> {
    const { stdout } = child
    if (stdout == null) {
      throw new InternalError('the process of a node has no standard output')
    }

    const { servingTimeoutMs = SERVING_TIMEOUT_MS } = this.#options
    const lines = createInterface({ input: stdout })
    const { promise, resolve, reject } = Promise.withResolvers<ServingLine>()
    const timer = setTimeout(() => {
      reject(new DeadlineError(`node ${this.peerId} did not start within ${servingTimeoutMs} ms`))
    }, servingTimeoutMs)
    lines.on('line', line => {
      const serving = servingLine(line)
      if (serving != null) {
        resolve(serving)
      }
    })
    child.once('error', reject)
    child.once('exit', (code, signal) => {
      this.#lastWords().then(words => {
        reject(
          new InternalError(`node ${this.peerId} exited with ${code ?? signal}${words === '' ? '' : `: ${words}`}`)
        )
      }, reject)
    })

    try {
      return await promise
    } catch (err) {
      child.kill('SIGKILL')
      throw err
    } finally {
      clearTimeout(timer)
    }
  }

  async #lastWords (): Promise<string> {
    const log = await readFile(this.#options.logFile, 'utf8')

    return log.trimEnd().split('\n').at(-1) ?? ''
  }
}

/** Removes the variables that are meant for one node, such as its name or its ports: several nodes would share them. */
function withoutNodeOptions (env: NodeJS.ProcessEnv): NodeJS.ProcessEnv {
  const variables = new Set(flagsOf(COMMAND_OPTIONS).map(({ flag }) => variableOf(flag)))

  return Object.fromEntries(Object.entries(env).filter(([name]) => !variables.has(name)))
}

function servingLine (line: string): ServingLine | undefined {
  if (!line.startsWith('{')) {
    return undefined
  }

  const value = JSON.parse(line) as Partial<ServingLine>

  return value.event === 'serving' ? value as ServingLine : undefined
}
