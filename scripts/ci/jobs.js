// Reads the table of CI's jobs, `.ci/jobs.json`, and gives each slow test file to one job.
import { readFileSync } from 'node:fs'
import { join, posix } from 'node:path'
import { filesOfSuite, SUITES } from '../build/test-suites.js'

/**
 * A job, as the table has it. It has either a `command` or `tests`.
 *
 * @typedef {object} JobRow
 * @property {string} name - what `.ci/run NAME` and the workflow call it
 * @property {'always' | 'turn' | 'daily' | 'release'} when - `always`: in every run. `turn`: when its share is due or
 *   its paths have changed, and in the workflow for each change. `daily`: in the workflow's daily run. `release`: by
 *   hand, because no hosted machine can run it
 * @property {number} [share] - the part of the rotation that has this job, from 1 to 4. Only `turn` needs it
 * @property {number} [seconds] - how long it takes on two cores. A job of the gate without it is planned with five
 *   minutes, and a run suggests a value
 * @property {string} [command] - a line for Bash, which runs after `npm ci`
 * @property {readonly string[]} [tests] - globs for files of `test:faults` and `test:long`, without `test/` and
 *   `.test.ts`. A file belongs to the first job that matches it
 * @property {readonly string[]} [tools] - names from the table's `tools`. A job with `tests` has `testTools`
 * @property {readonly string[]} [paths] - the files and folders whose changes the job can judge, besides its own test
 *   files. `*` stands for any characters, including `/`
 */

/**
 * A job whose test files are known. Its `files` are paths in the checkout, and its `paths` include them.
 *
 * @typedef {JobRow & Required<Pick<JobRow, 'command' | 'tools' | 'paths'>> & { files: readonly string[] }} Job
 */

/**
 * @template Row
 * @typedef {object} Table
 * @property {number} limitSeconds - the time after its start at which a run stops the job that is still running
 * @property {number} setupSeconds - how long `npm ci` and the installation of tools have taken, for `--list`
 * @property {Readonly<Record<string, import('./tools.js').Tool>>} tools
 * @property {readonly string[]} testTools - the tools that the slow tests need
 * @property {readonly Row[]} jobs
 */

/**
 * Returns the table of a checkout.
 *
 * @param {string} root
 * @returns {Table<Job>}
 */
export function readTable (root) {
  /** @type {Table<JobRow>} */
  const table = JSON.parse(readFileSync(join(root, '.ci/jobs.json'), 'utf8'))

  return { ...table, jobs: withTestFiles(table.jobs, slowTestFiles(root), table.testTools) }
}

/**
 * Returns the files of `test:faults` and `test:long`, as paths in the checkout.
 *
 * @param {string} root
 */
export function slowTestFiles (root) {
  return ['--faults', '--long'].flatMap(option => filesOfSuite(root, SUITES[option])).map(file => `test/${file}`)
}

/**
 * Returns true if one of a job's `tests` matches a path in the checkout.
 *
 * @param {string} file
 * @param {string} glob
 */
export function matchesTest (file, glob) {
  return posix.matchesGlob(file, `test/${glob}.test.ts`)
}

/**
 * Gives each file to the first job whose `tests` match it, and completes the commands and paths of these jobs.
 *
 * @param {readonly JobRow[]} rows
 * @param {readonly string[]} slowFiles
 * @param {readonly string[]} testTools
 * @returns {Job[]}
 */
export function withTestFiles (rows, slowFiles, testTools) {
  const filesByRow = Map.groupBy(slowFiles, file => rows.find(row => row.tests?.some(glob => matchesTest(file, glob))))

  return rows.map(row => {
    if (row.command != null) {
      return { tools: [], paths: [], ...row, command: row.command, files: [] }
    }
    const files = filesByRow.get(row)
    // Without files, the command would run the whole suite.
    if (files == null) {
      throw new Error(`The job ${row.name} has neither a command nor a test file. Correct it in .ci/jobs.json`)
    }
    const command = `npm run test:faults -- --all-tools --repeat-failed ${files.join(' ')}`

    return { ...row, command, tools: testTools, paths: [...row.paths ?? [], ...files], files }
  })
}
