/** `npm run siege`: three nodes with a writer and a reader, while a stranger does what has ended a service before. */
import { spawn } from 'node:child_process'
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { numberOption } from '../../src/cli/syntax/arguments.js'
import { Network } from './nemesis/network.js'
import { NAMESPACES } from './siege/options.js'
import { scriptArguments } from '../script-arguments.js'
import type { SiegeOptions } from './siege/options.js'

const INSIDE = fileURLToPath(new URL('siege/inside.js', import.meta.url))
/** a run that overruns its planned time by this much counts as hanging */
const GRACE_MS = 10 * 60_000

const args = scriptArguments('Attacks a cluster while a client uses it.', cli =>
  cli
    .option('minutes', { ...numberOption({ min: 0.001, max: 100_000 }, 'How long to go on'), default: 5 })
    .option('only', { type: 'string', describe: 'Only the attacks whose names contain this' })
    .option('loopback', {
      type: 'boolean',
      default: false,
      describe: 'No network namespaces, even where there could be'
    }))

// from before anything is made that has to be removed
const interrupt = new AbortController()
for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP'] as const) {
  process.on(signal, () => {
    interrupt.abort()
  })
}
const folder = await mkdtemp(join(tmpdir(), 'catenary-siege-'))
const whyLoopback = args.loopback ? 'as asked' : await Network.whyNot([])
const network = whyLoopback == null ? Network.of(process.pid, NAMESPACES) : undefined
if (network == null) {
  process.stderr.write(`no network namespaces, all on loopback: ${whyLoopback}\n`)
}

try {
  await network?.make()
  const options: SiegeOptions = {
    minutes: args.minutes,
    only: args.only,
    folder,
    pid: network == null ? undefined : process.pid
  }
  process.exitCode = interrupt.signal.aborted ? 1 : await runInside(options, network?.command(NAMESPACES) ?? [])
} finally {
  await network?.remove()
  await rm(folder, { recursive: true, force: true })
}

async function runInside (options: SiegeOptions, command: readonly string[]): Promise<number> {
  const [program, ...before] = [...command, process.execPath, INSIDE]
  const child = spawn(program, [...before, JSON.stringify(options)], { stdio: ['ignore', 'inherit', 'inherit', 'ipc'] })
  const stop = (): void => {
    child.kill('SIGTERM')
  }
  const hanging = setTimeout(stop, options.minutes * 60_000 + GRACE_MS)
  interrupt.signal.addEventListener('abort', stop, { once: true })

  try {
    return await new Promise<number>((resolve, reject) => {
      child.once('error', reject)
      child.once('exit', code => {
        resolve(code ?? 1)
      })
    })
  } finally {
    clearTimeout(hanging)
  }
}
