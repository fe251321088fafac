import { writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { withBuilds } from '../harness/builds.js'
import { cpuMsOf, MAIN } from '../harness/command.js'
import { CpuMeter } from '../harness/processes.js'
import { inRounds } from '../harness/rounds.js'
import { auditEvents } from '../load/audit-events.js'
import type { RunningBuild } from '../harness/builds.js'
import type { BenchCase } from '../harness/case.js'
import type { ImportOrder } from '../load/import-writer.js'

const WRITER = join(import.meta.dirname, '../load/import-writer.js')
const RECORDS = 200_000
const QUICK_RECORDS = 10_000

export const importing: BenchCase = {
  name: 'import',
  summary: "the CPU time of append --records, against the library's writer with the same records",
  onlyByName: true,

  async run (context) {
    const { runs, seconds, quick, report } = context
    const count = quick ? QUICK_RECORDS : RECORDS
    await withBuilds(context, async ([build]) => {
      for (const hasIds of [false, true]) {
        const { subject, target } = build!
        const file = join(target.folder, 'events.jsonl')
        await writeFile(
          file,
          auditEvents(count, hasIds).map(({ key, headers, time, value }) => {
            const recordTime = new Date(time).toISOString()
            return `${JSON.stringify({ key, headers, recordTime }).slice(0, -1)},"json":${value}}\n`
          })
        )
        const programs = [
          (name: string) => [WRITER, JSON.stringify({ target, name, count, hasIds } satisfies ImportOrder)],
          (name: string) => [MAIN, 'append', name, file, '--records', '--json']
        ]
        const [writer, command] = await inRounds(programs, { runs, seconds }, async args => await costOf(build!, args))
        const setting = `${count} events ${hasIds ? 'with' : 'without'} ids`
        const micros = command!.map(ms => 1000 * ms / count)
        const ratios = command!.map((ms, run) => ms / writer![run]!)
        report.add({ case: 'import', subject, setting, unit: 'µs of CPU time for each record', runs: micros })
        report.add({ case: 'import', subject, setting, unit: "times the writer's CPU time", runs: ratios })
      }
    })
  }
}

/** Runs a program for a new stream, and returns the CPU time of that program and the nodes, in ms. */
async function costOf (
  { target: { peers }, pids }: RunningBuild,
  argsFor: (name: string) => string[]
): Promise<number> {
  const name = `import-${crypto.randomUUID()}`
  await cpuMsOf([MAIN, 'stream', 'create', name, '--json'], peers)
  const meter = await CpuMeter.start(pids.map(pid => ({ name: 'nodes', pid })))
  const clientMs = await cpuMsOf(argsFor(name), peers)

  return clientMs + 1000 * (await meter.stop()).get('nodes')!
}
