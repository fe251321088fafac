// Runs CI's jobs one after the other, and stops at the first that fails. `.ci/run` lists the arguments.
import { spawnSync } from 'node:child_process'
import { delimiter } from 'node:path'
import { inOrder, readTable } from './jobs.js'
import { install } from './tools.js'

const { jobs, tools, limitSeconds } = readTable()
const args = process.argv.slice(2)
const names = args.filter(arg => arg !== '--list')
const unknown = names.find(name => !jobs.some(job => job.name === name))
if (unknown != null) {
  console.error(`There is no job ${unknown}. Choose from: ${jobs.map(({ name }) => name).join(', ')}`)
  process.exit(2)
}
const candidates = names.length > 0 ? jobs.filter(({ name }) => names.includes(name)) : inOrder(jobs)
/** mmap-io asks for C++17, which the headers of Node.js reject. */
const INSTALL = 'node --version && CXXFLAGS=-std=c++20 npm ci'
let isInstalled = false

if (args.includes('--list')) {
  list()
} else {
  process.exitCode = runAll() ? 0 : 1
}

function fits (job, elapsedSeconds) {
  return job.when === 'always' || names.length > 0 || elapsedSeconds + job.seconds <= limitSeconds
}

/** Prints the jobs that would run if each took as long as the table says. */
function list () {
  let total = 0
  for (const job of candidates) {
    if (fits(job, total)) {
      console.log(lineOf(job, job.seconds))
      total += job.seconds ?? 0
    } else {
      console.log(lineOf(job, undefined, 'has no time left'))
    }
  }
  console.log(`${total} s in all`)
}

/** Returns true if all jobs that have run have passed. */
function runAll () {
  const summary = []
  try {
    for (const job of candidates) {
      const began = process.uptime()
      if (!fits(job, began)) {
        summary.push(lineOf(job, undefined, 'had no time left'))
        continue
      }
      const hasPassed = passes(job)
      summary.push(lineOf(job, Math.round(process.uptime() - began), hasPassed ? 'passed' : 'FAILED'))
      if (!hasPassed) {
        return false
      }
    }

    return true
  } finally {
    console.log([...summary, `${Math.round(process.uptime())} s in all`].join('\n'))
  }
}

function passes ({ name, command, tools: needed = [] }) {
  console.log(`=== ${name}: ${command}`)
  const toolFolders = install(needed.map(tool => ({ name: tool, ...tools[tool] })))
  const PATH = [process.env.PATH, ...toolFolders].join(delimiter)
  const script = isInstalled ? command : `${INSTALL} && ${command}`
  isInstalled = true

  return spawnSync('bash', ['-c', script], { stdio: 'inherit', env: { ...process.env, PATH } }).status === 0
}

function lineOf ({ name, when }, seconds, outcome = '') {
  const duration = seconds == null ? '' : `${seconds} s`

  return `${duration.padStart(7)}  ${when.padEnd(7)} ${name.padEnd(18)} ${outcome}`.trimEnd()
}
