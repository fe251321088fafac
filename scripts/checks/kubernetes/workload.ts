/** A client that keeps writing through all scenarios, and the record of what was acknowledged to it. */
import { spawn } from 'node:child_process'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import { apply } from './control-plane.js'
import { runProgram } from './run-program.js'
import { waitUntil } from './wait-until.js'
import type { Appended } from './in-pod.js'

const POD = 'workload'
/** The program finds the image's package from its working directory. */
const PROGRAM = [
  ...['env', '--chdir', '/usr/local/lib', 'node', '--input-type=module', '--eval'],
  readFileSync(join(import.meta.dirname, 'in-pod.js'), 'utf8')
]

export interface WorkloadReport {
  readonly acknowledged: number
  readonly errors: readonly string[]
  /** The longest time between two acknowledgements of one stream. */
  readonly pauseMs: number
  /** This and `duplicated` count the blocks of all scenarios so far. */
  readonly lost: number
  readonly duplicated: number
}

export class Workload {
  readonly #results: Appended[] = []
  #reported = 0

  /** Starts writing in a copy of the chart's client pod, which neither an upgrade nor an uninstall replaces. */
  async start (): Promise<void> {
    const spec = await runProgram('kubectl get deploy/catenary-client -o jsonpath={.spec.template.spec}')
    await apply({ apiVersion: 'v1', kind: 'Pod', metadata: { name: POD }, spec: JSON.parse(spec) as object })
    await runProgram(`kubectl wait --for condition=Ready pod/${POD} --timeout 2m`)

    const writer = spawn('kubectl', ['exec', '--stdin', POD, '--', ...PROGRAM, 'write'], {
      stdio: ['pipe', 'pipe', 'inherit']
    })
    writer.once('exit', code => {
      throw new Error(`The writer has ended with ${code}`)
    })
    createInterface(writer.stdout).on('line', line => this.#results.push(JSON.parse(line) as Appended))
    await waitUntil('a block is acknowledged', () => this.#results.length > 0)
  }

  /** Reports on the time since the last report, and reads all streams with a new client. */
  async report (): Promise<WorkloadReport> {
    const nowMs = Date.now()
    await waitUntil('every stream is written again', () => {
      const latest = new Map(this.#results.map(result => [result.stream, result]))

      return [...latest.values()].every(({ atMs, error }) => atMs! > nowMs && error == null)
    })

    const results = [...this.#results]
    const recent = results.slice(this.#reported)
    const pauseMs = longestPauseMs(results, this.#reported)
    this.#reported = results.length

    const lines = await runProgram(['kubectl', 'exec', POD, '--', ...PROGRAM, 'read'])
    const blocks = lines.split('\n').map(line => JSON.parse(line) as Appended)
    const placeOf = ({ stream, number, height }: Appended): string => `${stream} ${number} ${height}`
    const places = new Set(blocks.map(placeOf))

    return {
      acknowledged: recent.filter(({ error }) => error == null).length,
      errors: recent.flatMap(({ error }) => error ?? []),
      pauseMs,
      lost: results.filter(result => result.error == null && !places.has(placeOf(result))).length,
      duplicated: blocks.length - new Set(blocks.map(({ stream, number }) => `${stream} ${number}`)).size
    }
  }
}

/** Returns the longest pause that ends at or after the result with the index `from`. */
function longestPauseMs (results: readonly Appended[], from: number): number {
  const previousMs = new Map<string, number>()
  let longestMs = 0
  for (const [index, { stream, atMs, error }] of results.entries()) {
    if (error == null) {
      longestMs = index < from ? 0 : Math.max(longestMs, atMs! - (previousMs.get(stream) ?? atMs!))
      previousMs.set(stream, atMs!)
    }
  }

  return longestMs
}
