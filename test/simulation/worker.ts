/** Runs seeds of one level, in a thread of its own. */
import { parentPort } from 'node:worker_threads'
import { simulate } from './core/simulation.js'
import { OverloadSimulation } from './node/overload-simulation.js'
import { simulateNodes } from './node/simulation.js'
import type { CoreProfileName } from './core/profile.js'

export interface Task {
  readonly level: 'core' | 'node' | 'overload'
  readonly from: number
  readonly to: number
  /** the kind of trouble at the level of the core */
  readonly profile?: CoreProfileName
}

export interface Finding {
  readonly level: Task['level']
  readonly seed: number
  readonly counts: Readonly<Record<string, number>>
  readonly violation?: string
}

parentPort?.on('message', (task: Task) => {
  run(task).then(findings => {
    parentPort?.postMessage(findings)
  }, (err: unknown) => {
    throw err
  })
})

async function run ({ level, from, to, profile }: Task): Promise<Finding[]> {
  const findings: Finding[] = []
  for (let seed = from; seed < to; seed++) {
    try {
      const { counts, violation } = level === 'core'
        ? simulate({ seed, profile })
        : level === 'node'
        ? await simulateNodes(seed)
        : await new OverloadSimulation(seed).run()
      findings.push({ level, seed, counts: { ...counts }, violation })
    } catch (err) {
      findings.push({ level, seed, counts: {}, violation: `broke the simulation: ${String(err)}` })
    }
  }

  return findings
}
