// Decides which jobs a commit selects, and in which order they run. It does no I/O.
/** @import { History } from './history.js' */
/** @import { Job } from './jobs.js' */

/**
 * @typedef {object} Choice
 * @property {Job} job
 * @property {'always' | 'rotation' | 'change' | 'spare' | 'named'} cause - `spare`: nothing selects the job, so it only
 *   gets the time that all others leave
 * @property {string} why - the cause in words
 */

/**
 * The number of shares in the rotation. The table names each job's share, so a new job or a new duration doesn't move
 * other jobs, which could make them miss their turn.
 */
export const SHARES = 4

/**
 * Returns the share that is due at a commit, from 1 to `SHARES`.
 *
 * @param {number} commitNumber
 */
export function shareAt (commitNumber) {
  return commitNumber % SHARES + 1
}

/**
 * Returns true if a file is, or lies below, one of a job's `paths`.
 *
 * @param {string} file
 * @param {string} path
 */
export function matchesPath (file, path) {
  if (!path.includes('*')) {
    return file === path || file.startsWith(`${path}/`)
  }

  return new RegExp(`^${path.split('*').map(part => RegExp.escape(part)).join('.*')}(/|$)`).test(file)
}

/**
 * Returns each job of the kinds `always` and `turn` once, in the order in which they get the run's time. The share
 * that is due precedes the jobs that changes select, so that no change can take its time.
 *
 * @param {readonly Job[]} jobs
 * @param {History} history
 * @returns {Choice[]}
 */
export function select (jobs, { commitNumber, changes }) {
  /** @type {Map<Job, Choice>} */
  const choices = new Map()
  /** @type {(job: Job, cause: Choice['cause'], why: string) => void} */
  const choose = (job, cause, why) => {
    if (!choices.has(job)) {
      choices.set(job, { job, cause, why })
    }
  }

  for (const job of jobs.filter(({ when }) => when === 'always')) {
    choose(job, 'always', 'always')
  }
  for (const job of jobsOfShare(jobs, commitNumber)) {
    choose(job, 'rotation', `share ${job.share} is due`)
  }

  // The share that comes next has waited longest.
  const waiting = Array.from({ length: SHARES - 1 }, (_, index) => jobsOfShare(jobs, commitNumber + 1 + index)).flat()
  for (const { name, files } of changes) {
    for (const job of waiting.filter(job => !choices.has(job))) {
      const changed = files.find(file => job.paths.some(path => matchesPath(file, path)))
      if (changed != null) {
        choose(job, 'change', `${name} changes ${changed}`)
      }
    }
  }
  for (const job of waiting) {
    choose(job, 'spare', `spare time, from share ${job.share}`)
  }

  return [...choices.values()]
}

/**
 * Returns the jobs of the share that is due at a commit. Each round begins with another job, so that a machine that is
 * too slow for a whole share doesn't always leave out the same ones.
 *
 * @param {readonly Job[]} jobs
 * @param {number} commitNumber
 */
function jobsOfShare (jobs, commitNumber) {
  const due = jobs.filter(({ when, share }) => when === 'turn' && share === shareAt(commitNumber))
  const first = Math.floor(commitNumber / SHARES) % due.length

  return [...due.slice(first), ...due.slice(0, first)]
}
