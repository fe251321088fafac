/** Lets systems take turns, and compares the first system with the others. */
import { median, summarize } from '../harness/statistics.js'
import { LATENCY_ROWS } from './rows.js'
import type { TimedSystem, TurnFigures } from './timed-system.js'

/** With its preparation, such a turn takes about a second. */
const WARM_TURN_SECONDS = 0.9
/** Rows with at most this rate have too few records to warm anything up. */
const SLOW_RATE = 100
/** The rate of a writer at full speed varies with the seals, so its turns are this many times as long. */
const BULK_FACTOR = 3
const BASIC_ROWS = ['ack', 'reader']

/** Measures one turn of each basic row, without any turn before it. */
export async function compareFirstSeconds (systems: readonly TimedSystem[], seconds: number): Promise<object> {
  const line: Record<string, object> = {}
  for (const row of BASIC_ROWS) {
    line[row] = await countedTurns(systems, row, 1, seconds)
  }

  return line
}

/**
 * Runs the rows until V8 has compiled most of their code, which takes about 10,000 single appends. The systems take
 * turns here too, because a build that has been idle since its warm-up is slower at first.
 */
export async function warmUpInTurns (
  systems: readonly TimedSystem[],
  rows: readonly string[],
  seconds: number
): Promise<void> {
  const others = rows.filter(row => {
    const { to, rate = Infinity } = LATENCY_ROWS[row]!
    return !BASIC_ROWS.includes(row) && to !== 'bulk' && rate > SLOW_RATE
  })
  const turnsPerRound = BASIC_ROWS.length + 1
  for (let turn = 0; turn < seconds; turn++) {
    const round = Math.floor(turn / turnsPerRound)
    const other = others.length === 0 ? 'reader' : others[round % others.length]!
    const row = BASIC_ROWS[turn % turnsPerRound] ?? other
    for (const system of systems) {
      if (system.isOurs || (round === 0 && system.canRun(row))) {
        await system.measure(row, WARM_TURN_SECONDS)
      }
    }
  }
}

/** Returns the figures of a row, after one turn that isn't counted. */
export async function compareInTurns (
  all: readonly TimedSystem[],
  row: string,
  turns: number,
  seconds: number
): Promise<object> {
  const systems = all.filter(system => system.canRun(row))
  const isBulk = LATENCY_ROWS[row]!.to === 'bulk'
  const turnSeconds = isBulk ? BULK_FACTOR * seconds : seconds
  for (const system of systems.toReversed()) {
    await system.measure(row, isBulk ? turnSeconds : turnSeconds / 2)
  }

  return await countedTurns(systems, row, turns, turnSeconds)
}

async function countedTurns (
  systems: readonly TimedSystem[],
  row: string,
  turns: number,
  seconds: number
): Promise<object> {
  const results = new Map<string, TurnFigures[]>(systems.map(({ name }) => [name, []]))
  for (let turn = 0; turn < turns; turn++) {
    const order = turn % 2 === 0 ? systems : systems.toReversed()
    for (const system of order) {
      results.get(system.name)!.push(await system.measure(row, seconds))
    }
  }

  const { to, callers } = LATENCY_ROWS[row]!
  const key = to === 'bulk' || callers != null ? 'perSecond' : 'p50'
  const first = results.get(systems[0]!.name)!
  const medians = [...results].map(([name, figures]) => [name, mediansOfTurns(figures)] as const)
  const ratios = [...results].slice(1).map(([name, figures]) => {
    const ratio = summarize(figures.map((other, turn) => first[turn]![key]! / other[key]!))
    return [name, [ratio.median, ratio.lowest, ratio.highest].map(toThreeDigits)] as const
  })

  return { ...Object.fromEntries(medians), ratio: { of: key, ...Object.fromEntries(ratios) } }
}

function mediansOfTurns (turns: readonly TurnFigures[]): TurnFigures {
  const keys = Object.keys(turns[0]!)

  return Object.fromEntries(keys.map(key => [key, toThreeDigits(median(turns.map(turn => turn[key]!)))]))
}

function toThreeDigits (value: number): number {
  return Number(value.toPrecision(3))
}
