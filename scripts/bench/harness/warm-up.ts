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

/** Returns the end of a sentence about a warm-up. */
export function describeWarmUp ({ costs, isStable }: WarmUp): string {
  const range = `${costs[0]!.toFixed(1)} to ${costs.at(-1)!.toFixed(1)} ms`

  return `until its CPU time per MB ${isStable ? 'was stable' : 'still fell'} (${range})`
}
