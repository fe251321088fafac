import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { findPostgres, Postgres } from '../../../test/faults/postgres.js'
import { npmPackage } from '../../checks/kafka-logins/programs.js'
import { withBuilds } from '../harness/builds.js'
import { inRounds } from '../harness/rounds.js'
import { OrderedProcess } from '../load/ordered-process.js'
import { ReplicatedPostgres } from '../peers/replicated-postgres.js'
import type { PostgresInstallation } from '../../../test/faults/postgres.js'
import type { StopLater } from '../harness/builds.js'
import type { BenchCase, BenchContext } from '../harness/case.js'
import type { CommandOrder, CommandOrders, CommandTarget } from '../load/command-worker.js'

const WORKER = new URL('../load/command-worker.js', import.meta.url)
const EMMETT_VERSION = '0.42.0'
const EMMETT = `Emmett ${EMMETT_VERSION} on PostgreSQL`
const REPLICATED_EMMETT = `Emmett ${EMMETT_VERSION} on replicated PostgreSQL`
const PROCESSES = 4

interface CommandLoad extends Omit<CommandOrder, 'seconds'> {
  readonly setting: string
  readonly processes: number
}

const ALONE = { processes: 1, connections: 1, callers: 1 }
const SHARED = { processes: 1, connections: 1, callers: 64 }
/** No two commands can share a request, as if each came from a process of its own. */
const UNSHARED = { processes: 2, connections: 8, callers: 1 }
const LOADS: readonly CommandLoad[] = [
  { setting: '64 concurrent commands of one process', kind: 'command', ...SHARED },
  {
    setting: '64 concurrent commands of four processes',
    kind: 'command',
    processes: PROCESSES,
    connections: 1,
    callers: 64 / PROCESSES
  },
  { setting: '16 connections with one command each', kind: 'command', ...UNSHARED },
  { setting: '16 connections with remembered versions', kind: 'remembered', ...UNSHARED },
  { setting: 'one command at a time', kind: 'command', ...ALONE },
  { setting: 'one command at a time, for a random older entity', kind: 'older', ...ALONE },
  { setting: 'one command at a time, with a remembered version', kind: 'remembered', ...ALONE },
  { setting: 'one command at a time, with an outdated version', kind: 'outdated', ...ALONE },
  { setting: 'one read of five events at a time', kind: 'read', ...ALONE },
  { setting: 'one plain append at a time', kind: 'plain', ...ALONE },
  { setting: '64 concurrent commands with ifNone over two entities', kind: 'ifNone', ...SHARED },
  { setting: '64 concurrent plain appends', kind: 'plain', ...SHARED },
  { setting: '64 concurrent conditional appends', kind: 'ifAbsent', ...SHARED }
]

type Service = ReadonlyArray<OrderedProcess<CommandOrders>>

export const commands: BenchCase = {
  name: 'commands',
  summary:
    "an event store's commands, next to Emmett on a single and on a replicated PostgreSQL. It installs Emmett with npm",
  onlyByName: true,

  async run (context) {
    const { report, roundTripMs } = context
    await withBuilds(context, async (builds, stopLater) => {
      const services = new Map<string, Service>()
      for (const { subject, target, execArgv } of builds) {
        services.set(subject, await startService(target, execArgv, stopLater))
      }
      const installation = roundTripMs > 0 ? undefined : await findPostgres()
      if (installation != null) {
        const [single, replicated] = await startPostgres(installation, stopLater)
        services.set(EMMETT, await startEmmett(single, stopLater))
        services.set(REPLICATED_EMMETT, await startEmmett(replicated, stopLater))
        report.note('The single PostgreSQL has its defaults, one copy and a Unix socket')
        report.note('The replicated one has three copies, of which two sync each commit, and TLS, as Catenary has')
      } else if (roundTripMs > 0) {
        report.note(`Each round trip takes ${roundTripMs} ms. Emmett is left out, because it can't be delayed`)
      } else {
        report.note('Emmett is left out, because PostgreSQL is not installed: apt-get install postgresql')
      }
      await measureCommands(context, services)
    })
  }
}

/** @param services - the client processes of each subject */
async function measureCommands (
  { runs, seconds, report }: BenchContext,
  services: ReadonlyMap<string, Service>
): Promise<void> {
  const turns = LOADS.flatMap(load => [...services.keys()].map(subject => ({ load, subject })))
    .filter(({ load, subject }) => load.kind !== 'ifNone' || ![EMMETT, REPLICATED_EMMETT].includes(subject))
  // The warm-up is long, because code that runs once for 64 commands is compiled late.
  const rounds = { runs, seconds, warmUpSeconds: 2 * seconds }
  const rates = await inRounds(turns, rounds, async ({ load, subject }, seconds) => {
    const workers = services.get(subject)!.slice(0, load.processes)
    const rates = await Promise.all(workers.map(async worker => await worker.call('run', { ...load, seconds })))
    return rates.reduce((sum, rate) => sum + rate)
  })

  for (const [index, { load: { setting, connections, callers }, subject }] of turns.entries()) {
    const figure = connections * callers === 1
      ? { unit: 'ms each', runs: rates[index]!.map(rate => 1000 / rate) }
      : { unit: 'per second', runs: rates[index]! }
    report.add({ case: 'commands', setting, subject, ...figure })
  }
}

/** Returns the connection strings of a single server, and of a replicated one. */
async function startPostgres (installation: PostgresInstallation, stopLater: StopLater): Promise<[string, string]> {
  const { PGHOST, PGUSER, PGDATABASE } = stopLater((await Postgres.start())!).env
  const replicated = stopLater(await ReplicatedPostgres.start(installation))

  return [`postgresql://${PGUSER}@${encodeURIComponent(PGHOST!)}/${PGDATABASE}`, replicated.connectionString]
}

async function startEmmett (connectionString: string, stopLater: StopLater): Promise<Service> {
  const folder = npmPackage('@event-driven-io/emmett-postgresql', EMMETT_VERSION)
  const module = pathToFileURL(join(folder, 'dist/index.js')).href

  return await startService({ kind: 'emmett', module, connectionString }, [], stopLater)
}

async function startService (target: CommandTarget, execArgv: string[], stopLater: StopLater): Promise<Service> {
  const workers = []
  while (workers.length < PROCESSES) {
    workers.push(stopLater(await OrderedProcess.start<CommandOrders>(WORKER, target, execArgv)))
  }

  return workers
}
