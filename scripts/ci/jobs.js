// Reads the table of CI's jobs, and decides in which order they get their turn.
//
// A job has these fields:
//
//   name            what `.ci/run NAME` and the workflow call it
//   when            `always`: in every run. `turn`: if time is left, and in the workflow for each change. `daily`: in
//                   the workflow's daily run. `release`: by hand, because no hosted machine can run it
//   command         a line for Bash, which runs after `npm ci`
//   tools           names from the table's `tools`, each of which has Debian or conda-forge packages
//   paths           Git's patterns for the files whose changes the job can judge
//   seconds         how long it has taken on two cores. Only `always` and `turn` need it
import { spawnSync } from 'node:child_process'
import { readFileSync } from 'node:fs'

/** Returns the table's `jobs` and `tools`, and `limitSeconds`, after which no further job may end. */
export function readTable () {
  return JSON.parse(readFileSync('.ci/jobs.json', 'utf8'))
}

/**
 * Returns the jobs that always run, and then those that take turns. Of these, a job whose paths have changed more
 * recently comes first, and otherwise the shorter one.
 */
export function inOrder (jobs) {
  const turns = jobs.filter(({ when }) => when === 'turn').map(job => ({ ...job, age: ageOf(job.paths) }))
  turns.sort((one, other) => one.age - other.age || one.seconds - other.seconds)

  return [...jobs.filter(({ when }) => when === 'always'), ...turns]
}

/** Returns 0 if one of the paths has an uncommitted change, 1 if the newest commit has changed one, and so on. */
function ageOf (paths) {
  if (git('status', '--porcelain', '--', ...paths) !== '') {
    return 0
  }
  const commit = git('log', '-1', '--format=%H', '--', ...paths)

  return commit === '' ? Number.MAX_SAFE_INTEGER : Number(git('rev-list', '--count', `${commit}..HEAD`)) + 1
}

/** Returns Git's output, which is empty outside of a repository. */
function git (...args) {
  return spawnSync('git', args, { encoding: 'utf8' }).stdout?.trim() ?? ''
}
