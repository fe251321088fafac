/**
 * `npm run powercut`: three nodes under load lose their power again and again, all of them or two, and with it a random
 * part of what they had not synced; then everything that was acknowledged is looked for.
 */
import { randomInt } from 'node:crypto'
import { mkdir, mkdtemp, realpath, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { numberOption } from '../../src/cli/syntax/arguments.js'
import { runPowercuts } from './powercut/run.js'
import { buildLibrary, whyNoPowercut } from './powercut/unsynced.js'
import { scriptArguments } from '../script-arguments.js'

const CUTS_MAX = 10_000

const args = scriptArguments('Cuts the power of nodes, and checks that no acknowledged block is lost.', cli =>
  cli
    .option('cuts', {
      ...numberOption({ min: 1, max: CUTS_MAX, whole: true }, 'How often the power fails'),
      default: 10
    })
    .option(
      'seed',
      numberOption(
        { min: 0, max: Number.MAX_SAFE_INTEGER, whole: true },
        'Determines which node loses what; random by default'
      )
    )
    .option('streams', {
      ...numberOption({ min: 0, max: 10_000, whole: true }, 'Further streams with one slow writer each'),
      default: 0
    })
    .option('lying-disks', {
      type: 'boolean',
      default: false,
      describe: 'Syncs keep nothing: the run must fail, which shows that it would notice'
    })
    .option('json', { type: 'boolean', default: false, describe: 'The report as one line of JSON' }))

process.exitCode = await powercut()

async function powercut (): Promise<number> {
  const why = await whyNoPowercut()
  if (why != null) {
    process.stderr.write(`no power cuts here: ${why}\n`)
    return 2
  }

  const interrupt = new AbortController()
  for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP'] as const) {
    process.on(signal, () => {
      interrupt.abort(new Error('interrupted'))
    })
  }
  // as the system names it for a file that is open
  const folder = await mkdtemp(join(await realpath(tmpdir()), 'catenary-powercut-'))
  const seed = args.seed ?? randomInt(2 ** 31)
  process.stderr.write(`seed ${seed}, in ${folder}\n`)

  let isFine = false
  try {
    await mkdir(join(folder, 'testnet'))
    const { wrong, ...sums } = await runPowercuts({
      folder,
      library: await buildLibrary(folder),
      cuts: args.cuts,
      streams: args.streams,
      seed,
      lies: args.lyingDisks,
      signal: interrupt.signal,
      say: text => {
        process.stderr.write(`${text}\n`)
      }
    })
    isFine = wrong.length === 0
    const { acknowledged, found, erased, rewrites, pages, names, cuts } = sums
    process.stdout.write(
      args.json
        ? `${JSON.stringify({ seed, ...sums, wrong })}\n`
        : [
          `seed ${seed}, ${cuts} cuts (${rewrites} while a segment was rewritten), ${pages} pages and ${names} names undone`,
          `acknowledged ${acknowledged}, found ${found}, erased ${erased}, wrong ${wrong.length}`,
          ...wrong.map(line => `WRONG: ${line}`),
          ''
        ].join('\n')
    )
  } finally {
    if (isFine) {
      await rm(folder, { recursive: true, force: true })
    } else {
      process.stderr.write(`what happened is in ${folder}\n`)
    }
  }

  return isFine ? 0 : 1
}
