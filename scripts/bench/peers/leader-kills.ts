/** How long appends to a peer pause when the server that leads is killed. */
import { setTimeout as delay } from 'node:timers/promises'
import type { ServerProcess } from './server-process.js'

/** Writes to one topic, wherever it is led. */
export interface Drive {
  /** which of the servers leads the topic */
  leader(): Promise<number>
  /** Must be called before server `index` is killed. */
  avoid(index: number): Promise<void>
  /** Appends one record at the current leader. Rejects after a short time without an acknowledgement. */
  append(record: Buffer): Promise<void>
  /** whether all copies are up and complete */
  isWhole(): Promise<boolean>
  close(): Promise<void>
}

export interface LeaderKills {
  readonly servers: readonly ServerProcess[]
  /** Makes the topic, too. */
  readonly drive: (topic: string) => Promise<Drive>
}

const RECORD = Buffer.alloc(100, 1)
/** between one acknowledgement and the next append, and after a failure */
const PAUSE_MS = 5
/** of quiet writing before the kill */
const CALM_MS = 1000
const LOOK_EVERY_MS = 100
const WAIT_MS = 60_000
/** acknowledgements after a kill that show that writes go on */
const GOES_ON_ACKS = 50

/** Resolves with the pause, in ms: the longest time between two acknowledgements around the kill. */
export async function killLeader ({ servers, drive }: LeaderKills): Promise<number> {
  const driven = await drive('failover')
  const ackedMs: number[] = []
  let stopped = false
  const write = async (): Promise<void> => {
    while (!stopped) {
      try {
        await driven.append(RECORD)
        ackedMs.push(performance.now())
      } catch {
        // retried until it is acknowledged: the benchmark measures this time
      }
      await delay(PAUSE_MS)
    }
  }
  const writing = write()

  try {
    await until('all copies are complete', async () => driven.isWhole())
    const leader = await driven.leader()
    await driven.avoid(leader)
    await delay(CALM_MS)
    await until('writes have begun', async () => ackedMs.length > 0)
    const mark = ackedMs.length - 1
    await servers[leader]!.stop('SIGKILL')
    const goneMark = ackedMs.length
    await until('writes go on', async () => ackedMs.length >= goneMark + GOES_ON_ACKS)
    return longestGap(ackedMs.slice(mark))
  } finally {
    stopped = true
    await writing
    await driven.close()
  }
}

function longestGap (times: readonly number[]): number {
  return times.reduce((longest, time, index) => Math.max(longest, time - (times[index - 1] ?? time)), 0)
}

async function until (what: string, look: () => Promise<boolean>): Promise<void> {
  const giveUpAt = performance.now() + WAIT_MS
  while (!await look()) {
    if (performance.now() > giveUpAt) {
      throw new Error(`not within ${WAIT_MS} ms: ${what}`)
    }
    await delay(LOOK_EVERY_MS)
  }
}

/** Rejects if `promise` takes longer. */
export async function within<T> (ms: number, promise: Promise<T>): Promise<T> {
  const stop = new AbortController()
  try {
    return await Promise.race([
      promise,
      delay(ms, undefined, { signal: stop.signal }).then((): never => {
        throw new Error(`no answer in ${ms} ms`)
      })
    ])
  } finally {
    stop.abort()
  }
}
