/** A cell's process, as the node's first cell sees it. The two talk over the channel of a child process. */
import { fork } from 'node:child_process'
import { setMaxListeners } from 'node:events'
import { unlessAborted } from '../../base/abort.js'
import { InternalError } from '../../base/errors.js'
import { decodeError } from '../../protocols/wire/errors.js'
import type { ChildProcess } from 'node:child_process'
import type { ReservedBytes, SharedRoom } from '../../storage/room/room.js'
import type { NodeOptions } from '../start/options.js'

/** What a cell does for the node's first cell. */
export interface CellCalls {
  /** Resolves when the cell serves. */
  start(order: { readonly options: NodeOptions, readonly cells: number, readonly room: SharedRoom }): Promise<void>
  /** Makes the process stop cleanly, and exit. */
  stop(nothing: undefined): void
  unready(nothing: undefined): Promise<readonly string[]>
  metrics(accept: string | undefined): Promise<string>
  /** Returns undefined until the cell has opened its directory. */
  usage(nothing: undefined): ReservedBytes | undefined
  share(room: SharedRoom): void
}

export interface CellRequest {
  readonly id: number
  readonly name: keyof CellCalls
  readonly argument: unknown
}

export interface CellResponse {
  readonly id: number
  readonly result?: unknown
  readonly failure?: Uint8Array
}

export class CellProcess {
  readonly number: number
  readonly peerId: string
  /** resolves when the process has ended, with an error that says how */
  readonly ended: Promise<InternalError>
  state: 'starting' | 'serving' | 'stopping' = 'starting'
  /** the disk space that the cell has reserved, as of its last answer */
  usage: ReservedBytes = { promised: 0, unwritten: 0 }
  /** the number of checks since the one that the cell hasn't answered yet, including that one */
  missedChecks = 0
  /** describes the cell while it is frozen */
  frozen: string | undefined
  readonly #child: ChildProcess
  readonly #waiting = new Map<number, (response: CellResponse) => void>()
  readonly #gone = new AbortController()
  #nextId = 0

  /** @param command - a module that answers `CellCalls`, and its arguments */
  constructor (number: number, peerId: string, [module, ...args]: readonly [string, ...string[]]) {
    this.number = number
    this.peerId = peerId
    setMaxListeners(Infinity, this.#gone.signal) // Each call adds a listener.
    this.#child = fork(module, args, { stdio: ['ignore', 'ignore', 'inherit', 'ipc'], serialization: 'advanced' })
    this.#child.on('message', (response: CellResponse) => this.#waiting.get(response.id)?.(response))
    this.ended = new Promise(resolve => {
      const end = (how: string): void => {
        const err = new InternalError(`Cell ${number} ${how}, so the whole node has stopped. Start the node again`)
        this.#gone.abort(err)
        resolve(err)
      }
      this.#child.on('error', err => end(`could not run (${err.message})`))
      this.#child.once(
        'exit',
        (code, signal) => end(describeExit(code, signal))
      )
    })
  }

  get pid (): number | undefined {
    return this.#child.pid
  }

  /** @throws the cell's error, or that of `ended` */
  async call<Name extends keyof CellCalls> (
    name: Name,
    argument?: Parameters<CellCalls[Name]>[0]
  ): Promise<Awaited<ReturnType<CellCalls[Name]>>> {
    this.#gone.signal.throwIfAborted()
    const id = this.#nextId++
    const answered = new Promise<CellResponse>(resolve => this.#waiting.set(id, resolve))
    try {
      this.#child.send({ id, name, argument } satisfies CellRequest, () => {/* a closed channel means an exit */})
      const { result, failure } = await unlessAborted(answered, this.#gone.signal)
      if (failure != null) {
        const err = decodeError(failure)
        err.message = `Cell ${this.number}: ${err.message}`
        throw err
      }

      return result as Awaited<ReturnType<CellCalls[Name]>>
    } finally {
      this.#waiting.delete(id)
    }
  }

  /** Asks the cell to stop, and resolves when its process has ended. */
  async stop (): Promise<void> {
    this.state = 'stopping'
    await this.call('stop').catch(() => {/* it has ended already */})
    await this.ended
  }

  kill (): void {
    this.#child.kill('SIGKILL')
  }
}

function describeExit (code: number | null, signal: string | null): string {
  if (signal != null) {
    return `was killed by ${signal}`
  }

  // Unless its parent has asked for it, only a signal makes a cell stop cleanly.
  return code === 0 ? 'was told to stop by a signal' : `has exited with code ${code}`
}
