/** A system's servers and its client process, as the main process sees them. */
import { fork } from 'node:child_process'
import { once } from 'node:events'
import { join } from 'node:path'
import { costsOfProcesses } from './process-costs.js'
import { LATENCY_ROWS } from './rows.js'
import type { ChildProcess } from 'node:child_process'
import type { TimedServers } from './servers.js'
import type { TurnResult } from './timed-load.js'

/** how much longer than a turn the client may take to answer */
const ANSWER_TIMEOUT_MS = 30_000

export type TurnFigures = Readonly<Record<string, number>>

/** A turn has three steps, so that the costs of starting and stopping its readers aren't counted. */
export interface TurnRequest {
  readonly step: 'prepare' | 'run' | 'finish'
  readonly row: string
  readonly seconds: number
}

export class TimedSystem {
  readonly name: string
  readonly isOurs: boolean
  readonly #client: ChildProcess
  readonly #pids: readonly number[]

  private constructor (name: string, { target, pids }: TimedServers, client: ChildProcess) {
    this.name = name
    this.isOurs = target.kind === 'catenary'
    this.#client = client
    this.#pids = [client.pid!, ...pids]
  }

  /** Starts the client, which runs until this process ends. */
  static async start (name: string, servers: TimedServers, execArgv: string[]): Promise<TimedSystem> {
    const client = fork(join(import.meta.dirname, 'timed-client.js'), [JSON.stringify(servers.target)], { execArgv })
    process.prependListener('exit', () => client.kill('SIGKILL'))
    client.once('exit', (code, signal) => {
      throw new Error(`The client of "${name}" has ended with ${code ?? signal}`)
    })
    await once(client, 'message')

    return new TimedSystem(name, servers, client)
  }

  canRun (row: string): boolean {
    return this.isOurs || LATENCY_ROWS[row]!.isForAll === true
  }

  /** Runs one turn. */
  async measure (row: string, seconds: number): Promise<TurnFigures> {
    await this.#ask({ step: 'prepare', row, seconds })
    const before = costsOfProcesses(this.#pids)
    const { records, figures } = await this.#ask({ step: 'run', row, seconds }) as TurnResult
    const after = costsOfProcesses(this.#pids)
    await this.#ask({ step: 'finish', row, seconds })

    return {
      ...figures,
      cpu: (after.cpu - before.cpu) / records,
      queued: (after.queued - before.queued) / records,
      wakes: (after.wakes - before.wakes) / records,
      writes: (after.writes - before.writes) / records
    }
  }

  async #ask (request: TurnRequest): Promise<unknown> {
    const signal = AbortSignal.timeout(Math.ceil(request.seconds * 1000) + ANSWER_TIMEOUT_MS)
    this.#client.send(request)
    try {
      const [answer] = await once(this.#client, 'message', { signal }) as unknown[]
      return answer
    } catch (cause) {
      throw new Error(`The client of "${this.name}" could not ${request.step} a turn of "${request.row}"`, { cause })
    }
  }
}
