import { randomInt, randomUUID } from 'node:crypto'
import { setTimeout as delay } from 'node:timers/promises'
import {
  ArchiveUnavailableError,
  CatenaryError,
  KeyConflictError,
  SelectorConflictError
} from '../../../src/base/errors.js'
import type { Stream } from '../../../src/api/surface.js'
import type { TrailEvents } from './events.js'

const WORKERS = 4
/** Most commands on old keys load a chunk from the bucket, so the pause keeps them from taking all CPU time. */
const PAUSE_MS = 150

export interface CommandCounts {
  /** the conditions that had the right outcome */
  readonly judged: number
  /** those that have failed because the bucket was unavailable */
  readonly withoutBucket: number
  /** those whose outcome is unknown, because the cluster didn't answer in time */
  readonly interrupted: number
}

interface Command {
  readonly name: string
  readonly expects: 'written' | 'conflict'
  readonly mayNeedBucket: boolean
  readonly run: () => Promise<unknown>
}

/** Keeps sending commands whose right outcome is known. They share their frames. */
export class Commands {
  readonly #stream: Stream
  readonly #events: TrailEvents
  readonly #counts = { judged: 0, withoutBucket: 0, interrupted: 0 }
  /** the entities that no command is working on, with the heights of their latest records */
  readonly #entities: Array<{ readonly key: string, readonly height: number }> = []
  readonly #working: Promise<Array<PromiseSettledResult<void>>>
  #isStopped = false

  constructor (stream: Stream, events: TrailEvents) {
    this.#stream = stream
    this.#events = events
    this.#working = Promise.allSettled(Array.from({ length: WORKERS }, async () => await this.#work()))
  }

  get counts (): CommandCounts {
    return { ...this.#counts }
  }

  /** @throws {Error} if a condition was judged wrongly, or has failed without need */
  async stop (): Promise<void> {
    this.#isStopped = true
    for (const result of await this.#working) {
      if (result.status === 'rejected') {
        throw result.reason
      }
    }
  }

  async #work (): Promise<void> {
    while (!this.#isStopped) {
      await Promise.all([this.#judge(this.#onNewKey()), this.#judge(this.#onOldKey())])
      await delay(PAUSE_MS)
    }
  }

  #onNewKey (): Command {
    const key = randomUUID()
    const options = randomInt(2) === 0 ? { ifAbsent: true } : { ifNone: { where: { key }, from: 0 } }
    const run = async (): Promise<void> => {
      const { height } = await this.#stream.append({ key, value: 'created' }, options)
      this.#entities.push({ key, height })
    }

    return { name: `the creation of ${key}`, expects: 'written', mayNeedBucket: false, run }
  }

  #onOldKey (): Command {
    const kind = randomInt(4)
    if (kind < 2 || this.#entities.length === 0) {
      const key = this.#events.keyOf(randomInt(this.#events.written))
      const options = kind === 0 ? { ifAbsent: true } : { ifNone: { where: { key }, from: 0 } }
      const run = async (): Promise<unknown> => await this.#stream.append({ key, value: 'again' }, options)
      return { name: `a second creation of ${key}`, expects: 'conflict', mayNeedBucket: true, run }
    }
    const { key, height } = this.#entities.splice(randomInt(this.#entities.length), 1)[0]!
    const isStale = kind === 2
    const ifHeight = isStale ? height - 1 : height
    const run = async (): Promise<void> => {
      const result = await this.#stream.append({ key, value: 'changed' }, { ifHeight })
      this.#entities.push({ key, height: result.height })
    }

    return { name: `a change of ${key}`, expects: isStale ? 'conflict' : 'written', mayNeedBucket: true, run }
  }

  async #judge ({ name, expects, mayNeedBucket, run }: Command): Promise<void> {
    let outcome: Command['expects'] = 'written'
    try {
      await run()
    } catch (err) {
      if (err instanceof KeyConflictError || err instanceof SelectorConflictError) {
        outcome = 'conflict'
      } else if (err instanceof ArchiveUnavailableError && mayNeedBucket) {
        this.#counts.withoutBucket++
        return
      } else if (err instanceof CatenaryError && err.retryable && !(err instanceof ArchiveUnavailableError)) {
        this.#counts.interrupted++
        return
      } else {
        throw new Error(`${name} has failed`, { cause: err })
      }
    }
    if (outcome !== expects) {
      throw new Error(`${name} had the outcome "${outcome}" instead of "${expects}"`)
    }
    this.#counts.judged++
  }
}
