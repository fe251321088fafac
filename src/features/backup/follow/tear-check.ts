import { BusyError } from '../../../base/errors.js'
import type { CopiedRun } from '../copy/cut-order.js'

/** Coordinators report the streams of their last ten minutes. This time, in ms, leaves a minute for asking them. */
const REMEMBERED_MS = 9 * 60_000

/** One attempt to add a run. */
export interface RunAttempt extends Pick<CopiedRun<unknown, unknown>, 'torn' | 'touched' | 'loads'> {
  readonly began: Date
  /** the names of the streams that didn't answer */
  readonly missing: readonly string[]
}

/**
 * Decides whether a standby's run has whole transactions. A restore takes a missing stream from an earlier run, so no
 * transaction may have written to that stream since then.
 */
export class TearCheck {
  /** the names of the streams that transactions have written to, shortly before the last written run or since */
  #touched = new Set<string>()
  /** true if `#touched` may lack streams, because a coordinator may have forgotten some before it was asked */
  #hasGap = false
  #lacked: readonly string[]
  #previous: RunAttempt | undefined

  /** @param lacked - the names of the streams that the backup's newest run lacks */
  constructor (lacked: readonly string[]) {
    this.#lacked = lacked
  }

  /** @throws {BusyError} if the run may have only some records of a transaction */
  check (attempt: RunAttempt): void {
    const { torn, touched, missing } = attempt
    for (const { name } of touched) {
      this.#touched.add(name)
    }
    this.#hasGap ||= this.#mayHaveForgotten(attempt)
    this.#previous = attempt

    const reason = torn ?? this.#whyNeeded(missing)
    if (reason != null) {
      throw new BusyError(`The run was discarded: it may have parts of transactions, because ${reason}`)
    }
  }

  /** Notes that a checked attempt has got its manifest. */
  written ({ touched, missing }: RunAttempt): void {
    this.#touched = new Set(touched.map(({ name }) => name))
    this.#hasGap = false
    this.#lacked = missing
  }

  /** A coordinator forgets its transactions after ten minutes, and when it gets a new master. */
  #mayHaveForgotten ({ began, loads }: RunAttempt): boolean {
    const previous = this.#previous
    const isRecent = previous != null && began.getTime() - previous.began.getTime() <= REMEMBERED_MS

    return loads.some(load => !isRecent || !previous.loads.includes(load))
  }

  #whyNeeded (missing: readonly string[]): string | undefined {
    const stuck = missing.find(name => this.#touched.has(name))
    if (stuck != null) {
      return `it lacks ${stuck}, which transactions write to`
    }
    const suspect = missing.find(name => !this.#lacked.includes(name))
    if (suspect != null && this.#hasGap) {
      return `it lacks ${suspect}, which transactions may have written to since the last run`
    }

    return undefined
  }
}
