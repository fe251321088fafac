/**
 * A process with writers that race each other. Each reads by a random selector, and appends a record on the condition
 * that nothing else has matched since. The record's value is that condition. The arguments are a stream, the number of
 * writers, and the addresses of nodes. Any message stops the writers, and the process answers with a `RaceResult`.
 */
import { randomInt } from 'node:crypto'
import { connect } from '../../src/api/connect.js'
import { SelectorConflictError } from '../../src/base/errors.js'
import { collect } from './keyed-records.js'

const VALUES = 10

export interface RacedCondition {
  readonly where: Array<{ readonly headers: Record<string, string> }>
  readonly from: number
}

export interface RaceResult {
  /** the heights of the acknowledged records */
  readonly heights: number[]
  conflicts: number
}

const [name, writers, ...peers] = process.argv.slice(2)
const client = await connect({ peers })
const stream = await client.openStream(name!)
const result: RaceResult = { heights: [], conflicts: 0 }
const stop = new AbortController()
process.once('message', () => stop.abort())

function randomHeaders (names: readonly string[]): Record<string, string> {
  return Object.fromEntries(names.map(name => [name, `${name}-${randomInt(VALUES)}`]))
}

async function race (): Promise<void> {
  const shapes = [['type'], ['tag'], ['type', 'tag']]
  while (!stop.signal.aborted) {
    const where = Array.from({ length: randomInt(1, 3) }, () => ({ headers: randomHeaders(shapes[randomInt(3)]!) }))
    const history = stream.stream({ where })
    const seen = (await collect(history)).length
    const ifNone: RacedCondition = { where, from: Number(history.position) }
    try {
      const record = { headers: randomHeaders(['type', 'tag']), value: JSON.stringify({ ...ifNone, seen }) }
      result.heights.push((await stream.append(record, { ifNone })).height)
    } catch (err) {
      if (!(err instanceof SelectorConflictError)) {
        throw err
      }
      result.conflicts++
    }
  }
}

await Promise.all(Array.from({ length: Number(writers) }, race))
await client.close()
process.send!(result, () => process.disconnect!())
