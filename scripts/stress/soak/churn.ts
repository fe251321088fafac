import { setTimeout as delay } from 'node:timers/promises'

/** One kind of operation. It leaves as much live data as it found. */
export interface Churn {
  readonly everyMs: number
  /** how many streams and connections one run creates, at least @default 0 */
  readonly creates?: number
  run(round: number): Promise<unknown>
}

/** The end of one operation. */
export interface Outcome {
  readonly name: string
  readonly created: number
  readonly error?: string
}

export const VALUE = 'x'.repeat(1000)

/**
 * Repeats each operation as long as the process runs. The rate is fixed, so that the load is the same throughout,
 * unless an operation takes longer than its interval.
 */
export function repeatAll (churns: Record<string, Churn>, speed: number, report: (outcome: Outcome) => void): void {
  for (const [name, churn] of Object.entries(churns)) {
    void (async () => {
      for (let round = 0;; round++) {
        const interval = delay(churn.everyMs / speed)
        const error = await churn.run(round).then(() => undefined, String)
        report({ name, created: churn.creates ?? 0, error })
        await interval
      }
    })()
  }
}
