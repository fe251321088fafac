/**
 * Loads a cluster that was just started, until its code is compiled: short runs before that measure half of what it
 * does.
 */
import { CpuMeter } from './processes.js'
import type { Member } from './member.js'

const SIZE = 1024
/** length of a round, in seconds */
const SECONDS = 2
/** the CPU time is stable once so many rounds in a row took hardly less than the best one before them */
const STABLE_ROUNDS = 2
const LESS = 0.95
const ROUNDS_MAX = 15
/** V8 has compiled most of the code of a single append after this many of them. */
const SINGLE_APPENDS = 10_000
/** length of a turn of a system that has had all its single appends */
const KEEP_WARM_SECONDS = 0.2

export interface WarmUp {
  /** CPU time per MB of each round, in ms */
  readonly costs: readonly number[]
  /** false if it still fell in the last round */
  readonly isStable: boolean
}

/** Repeats `round` until what it costs no longer falls. */
export async function untilStable (round: () => Promise<number>): Promise<WarmUp> {
  const costs: number[] = []
  let best = Infinity
  let stable = 0

  while (stable < STABLE_ROUNDS && costs.length < ROUNDS_MAX) {
    const cost = await round()
    stable = cost < best * LESS ? 0 : stable + 1
    best = Math.min(best, cost)
    costs.push(cost)
  }

  return { costs, isStable: stable === STABLE_ROUNDS }
}

/**
 * Appends records until the CPU time per MB of clients and servers is stable. Resolves with a sentence that says so.
 */
export async function warmUp (member: Member): Promise<string> {
  const { client, topic } = await member.makeTopic({ copies: member.copies })
  const result = await untilStable(async () => {
    const meter = await CpuMeter.start(member.processes)
    const { records } = await client.run('append', { topic, size: SIZE, ack: 'quorum', seconds: SECONDS })
    const seconds = [...(await meter.stop()).values()].reduce((sum, some) => sum + some, 0)

    return seconds * 1000 / (records * SIZE / 1e6)
  })
  const copies = member.copies === 1 ? '1 copy' : `${member.copies} copies`

  return `${member.name}, ${copies}: warmed up for ${result.costs.length * SECONDS} s, ${describeWarmUp(result)}`
}

/**
 * Appends at least 10,000 records to each system, with one in flight. Bulk writes have too few frames to warm that code
 * up. The systems take turns until all are done, because a system that has been idle is slower at first.
 */
export async function warmUpSingleAppends (members: readonly Member[], size: number): Promise<void> {
  const topics = await Promise.all(members.map(async member => await member.makeTopic({ copies: member.copies })))
  const counts = topics.map(() => 0)
  while (Math.min(...counts) < SINGLE_APPENDS) {
    for (const [index, { client, topic }] of topics.entries()) {
      const seconds = counts[index]! < SINGLE_APPENDS ? SECONDS : KEEP_WARM_SECONDS
      const times = await client.run('oneInFlight', { topic, size, ack: 'quorum', seconds })
      counts[index]! += times.length
    }
  }
}

/** Returns the end of a sentence about a warm-up. */
export function describeWarmUp ({ costs, isStable }: WarmUp): string {
  const range = `${costs[0]!.toFixed(1)} to ${costs.at(-1)!.toFixed(1)} ms`

  return `until its CPU time per MB ${isStable ? 'was stable' : 'still fell'} (${range})`
}
