/** Looks for everything that was acknowledged, in what the cluster gives and in what each of its nodes has. */
import { LineChecker } from './line-checker.js'
import { readLines, wrongOf } from './report.js'
import type { Stream } from '../../../src/api/surface.js'
import type { Victim } from './victims.js'

export interface Sums {
  acknowledged: number
  found: number
  lost: number
  duplicated: number
  outOfOrder: number
}

/** @param checkers with what was acknowledged, by the streams' names */
export async function findAll (
  streams: readonly Stream[],
  victims: ReadonlyArray<Pick<Victim, 'name' | 'peerId'>>,
  checkers: ReadonlyMap<string, LineChecker>
): Promise<{ readonly sums: Sums, readonly wrong: readonly string[] }> {
  const sums: Sums = { acknowledged: 0, found: 0, lost: 0, duplicated: 0, outOfOrder: 0 }
  const wrong: string[] = []

  for (const stream of streams) {
    const checker = checkers.get(stream.name) ?? new LineChecker()
    await readLines(stream, checker)
    const findings = checker.findings()
    sums.acknowledged += findings.acknowledged
    sums.found += findings.found
    sums.lost += findings.lost.length
    sums.duplicated += findings.duplicated.length
    sums.outOfOrder += findings.outOfOrder.length
    wrong.push(...wrongOf(stream.name, findings), ...await readFromEach(stream, victims, findings.found))
    await stream.verify()
  }

  return { sums, wrong }
}

/** What each node has must be what was read before. */
async function readFromEach (
  stream: Stream,
  victims: ReadonlyArray<Pick<Victim, 'name' | 'peerId'>>,
  expected: number
): Promise<string[]> {
  const wrong: string[] = []
  for (const victim of victims) {
    const checker = new LineChecker()
    await readLines(stream, checker, victim.peerId)
    const { found, lost, duplicated, outOfOrder } = checker.findings()
    if (found !== expected || lost.length + duplicated.length + outOfOrder.length > 0) {
      wrong.push(`read from ${victim.name}, ${stream.name} has ${found} lines, not ${expected}`)
    }
  }

  return wrong
}
