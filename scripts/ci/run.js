// The command of the gate. `.ci/run` lists the arguments.
import { parseArgs } from 'node:util'
import { GateRun } from './gate-run.js'
import { readHistory } from './history.js'
import { planLines, summaryLines } from './job-report.js'
import { readTable } from './jobs.js'
import { select, shareAt, SHARES } from './selection.js'
/** @import { Choice } from './selection.js' */

const { values: options, positionals: names } = readArguments()
const table = readTable('.')
const choices = names.length > 0 ? named() : selected()
const limitSeconds = names.length > 0 ? Infinity : table.limitSeconds

if (options.list === true) {
  console.log(planLines(choices, table.setupSeconds, limitSeconds).join('\n'))
} else {
  // A job has a process group of its own, so the terminal's signals don't reach it.
  const interruption = new AbortController()
  for (const signal of ['SIGHUP', 'SIGINT', 'SIGTERM']) {
    process.on(signal, () => interruption.abort())
  }
  const run = new GateRun(table.tools, limitSeconds, interruption.signal)
  process.exitCode = await run.passes(choices) ? 0 : 1
  console.log(summaryLines(run, process.uptime()).join('\n'))
}

function readArguments () {
  try {
    return parseArgs({ allowPositionals: true, options: { list: { type: 'boolean' }, at: { type: 'string' } } })
  } catch (err) {
    return refuse(`${String(err)}\nUsage: .ci/run [--list] [--at COMMIT | NAME...]`)
  }
}

/** @returns {Choice[]} */
function named () {
  const unknown = names.find(name => !table.jobs.some(job => job.name === name))
  if (unknown != null) {
    refuse(`There is no job ${unknown}. Choose from: ${table.jobs.map(({ name }) => name).join(', ')}`)
  }
  if (options.at != null) {
    refuse('--at selects the jobs, so give either --at or names of jobs')
  }

  return table.jobs.filter(({ name }) => names.includes(name)).map(job => ({ job, cause: 'named', why: 'named' }))
}

function selected () {
  const history = readHistory(options.at) ?? refuse(`--at needs a commit, but this clone has no ${options.at}`)
  console.log(`${history.description}. Share ${shareAt(history.commitNumber)} of ${SHARES} is due.`)

  return select(table.jobs, history)
}

/**
 * @param {string} message
 * @returns {never}
 */
function refuse (message) {
  console.error(message)
  process.exit(2)
}
