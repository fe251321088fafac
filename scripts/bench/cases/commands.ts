import { fork } from 'node:child_process'
import { once } from 'node:events'
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join, resolve } from 'node:path'
import { pathToFileURL } from 'node:url'
import { Postgres } from '../../../test/faults/postgres.js'
import { npmPackage } from '../../checks/kafka-logins/programs.js'
import { BUILD_BEFORE, SELF } from '../harness/figure.js'
import { inRounds } from '../harness/rounds.js'
import { besideBuild } from '../peers/index.js'
import type { ChildProcess } from 'node:child_process'
import type { BenchCase, BenchContext } from '../harness/case.js'
import type { CommandOrder, CommandTarget } from '../load/command-worker.js'
import type { CatenaryTarget } from '../peers/catenary.js'

const EMMETT_VERSION = '0.42.0'
const EMMETT = `Emmett ${EMMETT_VERSION} on PostgreSQL`
const PROCESSES = 4
const ROOT = join(import.meta.dirname, '../../../..')

interface CommandLoad extends Omit<CommandOrder, 'seconds'> {
  readonly setting: string
  readonly processes: number
}

const ONE_PROCESS = '64 concurrent commands of one process'
const PLAIN = '64 concurrent plain appends'
const LOADS: readonly CommandLoad[] = [
  { setting: ONE_PROCESS, kind: 'ifHeight', processes: 1, callers: 64 },
  {
    setting: '64 concurrent commands of four processes',
    kind: 'ifHeight',
    processes: PROCESSES,
    callers: 64 / PROCESSES
  },
  { setting: 'one command at a time', kind: 'ifHeight', processes: 1, callers: 1 },
  {
    setting: '64 concurrent commands with ifNone over two entities',
    kind: 'ifNone',
    processes: 1,
    callers: 64
  },
  { setting: PLAIN, kind: 'plain', processes: 1, callers: 64 },
  {
    setting: '64 concurrent conditional appends',
    kind: 'ifAbsent',
    processes: 1,
    callers: 64
  }
]

/** the functions that stop what was started, in the order of the starts */
type Cleanups = Array<() => unknown>

export const commands: BenchCase = {
  name: 'commands',
  summary: "an event store's commands, next to Emmett on PostgreSQL, which it installs with npm",
  onlyByName: true,

  async run (context) {
    const cleanups: Cleanups = []
    try {
      const services = new Map([[SELF, await startBuild(ROOT, cleanups)]])
      const emmett = await startEmmett(cleanups)
      if (emmett == null) {
        context.report.note('Emmett is left out, because PostgreSQL is not installed: apt-get install postgresql')
      } else {
        services.set(EMMETT, emmett)
        context.report.note(
          'PostgreSQL has its defaults, one copy and a Unix socket. Catenary has three copies and TLS'
        )
      }
      const before = process.env['CATENARY_BEFORE']
      if (before != null) {
        services.set(BUILD_BEFORE, await startBuild(before, cleanups))
      }
      await measureCommands(context, services)
    } finally {
      for (const cleanup of cleanups.reverse()) {
        await cleanup()
      }
    }
  }
}

/** @param services - the client processes of each subject */
async function measureCommands (
  { runs, seconds, report }: BenchContext,
  services: ReadonlyMap<string, readonly ChildProcess[]>
): Promise<void> {
  const turns = LOADS.flatMap(load => {
    const subjects = load.kind === 'ifHeight' ? [...services.keys()] : [SELF]
    return subjects.map(subject => ({ ...load, subject }))
  })
  // The warm-up is long, because code that runs once for 64 commands is compiled late.
  const rates = await inRounds(turns, { runs, seconds, warmUpSeconds: 4 * seconds }, async (turn, seconds) => {
    const order: CommandOrder = { kind: turn.kind, callers: turn.callers, seconds }
    const workers = services.get(turn.subject)!.slice(0, turn.processes)
    workers.forEach(worker => worker.send(order))
    return (await Promise.all(workers.map(answerOf))).reduce((sum, rate) => sum + rate)
  })

  for (const [index, { setting, subject, callers }] of turns.entries()) {
    const figure = callers === 1
      ? { unit: 'ms each', runs: rates[index]!.map(rate => 1000 / rate) }
      : { unit: 'per second', runs: rates[index]! }
    report.add({ case: 'commands', setting, subject, ...figure })
  }
}

/** Starts three nodes and the clients of the build in a folder. */
async function startBuild (folder: string, cleanups: Cleanups): Promise<ChildProcess[]> {
  const data = await mkdtemp(join(tmpdir(), 'catenary-bench-'))
  cleanups.push(async () => await rm(data, { recursive: true }))
  const [, build] = await besideBuild(folder)
  const running = await build!.start(3, data)
  cleanups.push(async () => await running.stop())
  const module = pathToFileURL(resolve(folder, 'dist/src/bin/index.js')).href

  return await startWorkers({ module, peers: (running.target as CatenaryTarget).peers }, cleanups)
}

async function startEmmett (cleanups: Cleanups): Promise<ChildProcess[] | undefined> {
  const postgres = await Postgres.start()
  if (postgres == null) {
    return undefined
  }
  cleanups.push(async () => await postgres.stop())
  const folder = npmPackage('@event-driven-io/emmett-postgresql', EMMETT_VERSION)
  const { PGHOST, PGUSER, PGDATABASE } = postgres.env
  const connectionString = `postgresql://${PGUSER}@${encodeURIComponent(PGHOST!)}/${PGDATABASE}`

  return await startWorkers({ module: pathToFileURL(join(folder, 'dist/index.js')).href, connectionString }, cleanups)
}

async function startWorkers (target: CommandTarget, cleanups: Cleanups): Promise<ChildProcess[]> {
  const workers = []
  while (workers.length < PROCESSES) {
    const worker = fork(new URL('../load/command-worker.js', import.meta.url), [JSON.stringify(target)])
    const exited = once(worker, 'exit')
    cleanups.push(async () => {
      if (worker.connected) {
        worker.disconnect()
      }
      await exited
    })
    await answerOf(worker)
    workers.push(worker)
  }

  return workers
}

async function answerOf (worker: ChildProcess): Promise<number> {
  const answer = Promise.withResolvers<number>()
  const onExit = (): void => answer.reject(new Error('A client process has ended. Its error is printed above'))
  worker.once('exit', onExit).once('message', rate => answer.resolve(rate as number))
  try {
    return await answer.promise
  } finally {
    worker.off('exit', onExit)
  }
}
