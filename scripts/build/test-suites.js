// Decides which command runs a test file.
import { readdirSync } from 'node:fs'
import { join, sep } from 'node:path'

/**
 * The folders and files of `test/` that each option selects. Without one, all other folders are run.
 *
 * @type {Readonly<Record<string, readonly string[]>>}
 */
export const SUITES = {
  '--faults': ['simulation', 'powercut', 'model', 'end-to-end', 'faults', 'memory', 'siege', 'releases', 'tooling'],
  // the slowest files
  '--long': [
    'simulation/erasure/many-seeds.test.ts',
    'simulation/erasure/noticed-mistakes.test.ts',
    'simulation/node/mistakes.test.ts',
    'powercut/unsynced.test.ts',
    'end-to-end/all-copies.test.ts',
    'end-to-end/disaster.test.ts',
    'end-to-end/learning-pages.test.ts',
    'end-to-end/other-languages.test.ts',
    'end-to-end/outside-tools.test.ts',
    'end-to-end/partitioned-stream.test.ts',
    'faults/compaction.test.ts',
    'faults/feature-matrix.test.ts',
    'faults/large-cluster.test.ts',
    'faults/many-erasures.test.ts',
    'faults/partition-growth.test.ts',
    'faults/racing-conditions.test.ts',
    'faults/restoring-archives.test.ts',
    'faults/restoring-clusters.test.ts',
    'faults/restoring-streams.test.ts',
    'memory/large-records.test.ts',
    'releases/releases.test.ts'
  ],
  '--checkout': ['checkout']
}

/**
 * Returns the test files of a suite, as sorted paths below `test/`.
 *
 * @param {string} root - the checkout
 * @param {readonly string[] | undefined} suite - a value of `SUITES`, or undefined for the tests of `npm test`
 */
export function filesOfSuite (root, suite) {
  /** @param {string | undefined} name */
  const suiteWith = name => Object.values(SUITES).find(names => names.some(listed => listed === name))

  // found by their sources, because the build output of a deleted test remains
  return readdirSync(join(root, 'test'), { recursive: true, encoding: 'utf8' })
    .map(file => file.replaceAll(sep, '/'))
    .filter(file => file.endsWith('.test.ts'))
    .filter(file => (suiteWith(file) ?? suiteWith(file.split('/')[0])) === suite)
    .sort()
}
