/**
 * `npm run bench:latency`: measures the latency of small records with three nodes on this computer. It prints a line of
 * JSON for each row of `latency/rows.ts`. It needs Linux, and an idle computer.
 *
 * All systems run side by side and take short turns, so that a change in the computer's speed affects all of them.
 *
 * - `now` is this build, and `before` is the built checkout in the folder `CATENARY_BEFORE`.
 * - `floor` is the least that Node.js can do: three processes pass a record on over TLS, and sync it. The floor
 *   needs `openssl`.
 * - `nats` is JetStream with its defaults, and `natsSync` has `sync_interval: always`. They run if `NATS_SERVER` names
 *   the program, in version 2.10 or later.
 *
 * Each figure is the median of the turns. `p50` and `p99` are in ms. `latency/process-costs.ts` explains the costs,
 * which are those of the servers and the client for one record. `ratio` compares `now` with each other system, as the
 * median of the turns, the lowest and the highest.
 *
 * The first line, `first-seconds`, has one turn each of the rows `ack` and `reader`, from before the warm-up.
 *
 * `--round-trip-ms` delays all TLS connections, which includes those of the floor. NATS is then left out, because its
 * connections can't be delayed. In Kafka's rows, only the connections between the nodes are delayed.
 */
import { mkdirSync, mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join, resolve } from 'node:path'
import { numberOption } from '../../src/cli/syntax/arguments.js'
import { scriptArguments } from '../script-arguments.js'
import { compareFirstSeconds, compareInTurns, warmUpInTurns } from './latency/comparison.js'
import { LATENCY_ROWS } from './latency/rows.js'
import { catenaryServers, floorServers, natsServers } from './latency/servers.js'
import { TimedSystem } from './latency/timed-system.js'
import type { TimedServers } from './latency/servers.js'

const CHECKOUT = resolve(import.meta.dirname, '../../..')
const ROW_NAMES = Object.keys(LATENCY_ROWS)

const options = scriptArguments(
  `Measures the latency of small records. The rows are ${ROW_NAMES.join(', ')}.`,
  cli =>
    cli
      .positional('rows', { array: true, default: [], describe: 'The rows to measure, or all if none is named' })
      .option('turns', { ...numberOption({ min: 1, max: 999, whole: true }, 'Counted turns of each row'), default: 5 })
      .option('seconds', { ...numberOption({ min: 0.1, max: 600 }, 'Seconds of each turn'), default: 1 })
      .option('warm', { ...numberOption({ min: 0, max: 600 }, 'Seconds of warm-up for each build'), default: 45 })
      .option('round-trip-ms', { ...numberOption({ min: 0, max: 500 }, 'The emulated round trip'), default: 0 })
      .option('floor', { type: 'boolean', default: true, describe: 'Also measure the least that Node.js can do' })
)
const rows: readonly string[] = options.rows.length === 0 ? ROW_NAMES : options.rows
const unknown = rows.find(name => !ROW_NAMES.includes(name))
if (unknown != null) {
  console.error(`latency: There is no row "${unknown}". Choose from ${ROW_NAMES.join(', ')}.`)
  process.exit(2)
}

const hasLongLinks = options.roundTripMs > 0
const longLinks = new URL(`latency/long-links.js?roundTripMs=${options.roundTripMs}`, import.meta.url)
const execArgv = hasLongLinks ? ['--import', longLinks.href] : []

const root = mkdtempSync(join(tmpdir(), 'catenary-latency-'))
// `ServerProcess` has registered its listener earlier, so the servers are killed first.
process.once('exit', () => rmSync(root, { recursive: true, force: true, maxRetries: 5 }))
for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP']) {
  process.once(signal, () => process.exit(1))
}

async function startSystem (name: string, start: (folder: string) => Promise<TimedServers>): Promise<TimedSystem> {
  const folder = join(root, name)
  mkdirSync(folder)

  return await TimedSystem.start(name, await start(folder), execArgv)
}

async function startReferences (): Promise<TimedSystem[]> {
  const { NATS_SERVER = '' } = process.env
  const starts = []
  if (options.floor) {
    starts.push(startSystem('floor', async folder => await floorServers(folder, execArgv)))
  }
  if (NATS_SERVER !== '' && hasLongLinks) {
    console.error("NATS is left out, because --round-trip-ms can't delay its connections.")
  } else if (NATS_SERVER !== '') {
    starts.push(
      startSystem('nats', async folder => await natsServers(folder, { command: NATS_SERVER })),
      startSystem('natsSync', async folder => await natsServers(folder, { command: NATS_SERVER, syncs: true }))
    )
  }

  return await Promise.all(starts)
}

async function startBuilds (): Promise<TimedSystem[]> {
  const { CATENARY_BEFORE = '' } = process.env
  const starts = [startSystem('now', async folder => await catenaryServers(folder, CHECKOUT, execArgv))]
  if (CATENARY_BEFORE !== '') {
    starts.push(
      startSystem('before', async folder => await catenaryServers(folder, resolve(CATENARY_BEFORE), execArgv))
    )
  }

  return await Promise.all(starts)
}

// The builds start last, so that their first seconds don't pass while NATS elects its leaders.
const references = await startReferences()
const systems = [...await startBuilds(), ...references]
console.log(JSON.stringify({ row: 'first-seconds', ...await compareFirstSeconds(systems, options.seconds) }))
await warmUpInTurns(systems, rows, options.warm)
for (const row of rows) {
  console.log(JSON.stringify({ row, ...await compareInTurns(systems, row, options.turns, options.seconds) }))
}
process.exit()
