// Writes the lines that `.ci/run` prints: the plan for `--list`, and the summary of a run.
import { expectedSeconds, outdated, slowdownOf } from './pace.js'
/** @import { GateRun } from './gate-run.js' */
/** @import { Choice } from './selection.js' */

/**
 * Returns what would happen if each job took as long as the table says.
 *
 * @param {readonly Choice[]} choices
 * @param {number} setupSeconds
 * @param {number} limitSeconds
 */
export function planLines (choices, setupSeconds, limitSeconds) {
  const lines = [setupLine(setupSeconds)]
  let total = setupSeconds
  for (const { job, cause, why } of choices) {
    const fits = cause === 'always' || total + expectedSeconds(job) <= limitSeconds
    lines.push(lineOf(job.seconds, job.name, fits ? 'runs' : 'no time', why))
    if (fits) {
      total += expectedSeconds(job)
    }
  }

  return [...lines, `${total} s in all, at the speed of the table`]
}

/**
 * Returns what has become of each job, and what the table should say instead.
 *
 * @param {GateRun} run
 * @param {number} totalSeconds
 */
export function summaryLines ({ outcomes, timings, setupSeconds }, totalSeconds) {
  const lines = [
    setupLine(setupSeconds),
    ...outcomes.map(({ choice, state, seconds }) => lineOf(seconds, choice.job.name, state, choice.why)),
    `${Math.round(totalSeconds)} s in all`
  ]
  const slowdown = slowdownOf(timings)
  if (slowdown !== 1) {
    lines.push(`The typical job took ${slowdown.toFixed(2)} times as long as the table says.`)
  }
  for (const { name, seconds, tableSeconds } of outdated(timings)) {
    const listed = tableSeconds == null ? 'no duration' : `${tableSeconds} s`
    lines.push(`OUTDATED ${name}: .ci/jobs.json has ${listed}, but this run suggests ${seconds} s.`)
  }

  const unfinished = outcomes.filter(({ state }) => state === 'stopped' || state === 'no time')
  const required = unfinished.find(({ choice }) => choice.cause === 'always')
  if (required != null) {
    lines.push(`The run has failed, because ${required.choice.job.name} must always run, and could not finish.`)
  }
  const due = unfinished.filter(({ choice }) => choice.cause === 'rotation').map(({ choice }) => choice.job.name)
  if (due.length > 0) {
    lines.push(`Some jobs of the share that is due could not finish. To run them: .ci/run ${due.join(' ')}`)
  }

  return lines
}

/** @param {number} seconds */
function setupLine (seconds) {
  return lineOf(seconds, 'npm ci and tools', '', '')
}

/**
 * @param {number | undefined} seconds
 * @param {string} name
 * @param {string} state
 * @param {string} why
 */
function lineOf (seconds, name, state, why) {
  const duration = seconds == null ? '' : `${Math.round(seconds)} s`

  return `${duration.padStart(7)}  ${name.padEnd(19)}  ${state.padEnd(7)}  ${why}`.trimEnd()
}
