// Runs the tests that are built, each file in a process that runs no other meanwhile, several processes side by side.
//
//   node scripts/build/test.js [--faults | --long | --checkout] [--all-tools] [OPTION OF MOCHA ...]
//
// The folder of a test decides which command runs it, with a few exceptions: see SUITES. The run ends with a list of
// what skipped tests lack. With --all-tools, a test fails if it lacks a tool that can be installed.
import { spawnSync } from 'node:child_process'
import { mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { availableParallelism, tmpdir } from 'node:os'
import { join, sep } from 'node:path'
import { fileURLToPath } from 'node:url'

const root = fileURLToPath(new URL('../..', import.meta.url))
/** The folders and files of `test/` that each option selects. Without one, all other folders are run. */
const SUITES = {
  '--faults': ['simulation', 'powercut', 'model', 'end-to-end', 'faults', 'memory', 'siege', 'releases'],
  // each of these takes half a minute of CPU time or more
  '--long': [
    'simulation/node/mistakes.test.ts',
    'powercut/unsynced.test.ts',
    'end-to-end/disaster.test.ts',
    'end-to-end/learning-pages.test.ts',
    'end-to-end/other-languages.test.ts',
    'end-to-end/outside-tools.test.ts',
    'end-to-end/partitioned-stream.test.ts',
    'faults/compaction.test.ts',
    'faults/feature-pairs.test.ts',
    'faults/large-cluster.test.ts',
    'faults/partition-growth.test.ts',
    'faults/random-sequences.test.ts',
    'faults/restoring-archives.test.ts',
    'faults/restoring-clusters.test.ts',
    'faults/restoring-streams.test.ts'
  ],
  '--checkout': ['checkout']
}
/** These folders take longest. They begin first, so that nothing is left alone at the end. */
const LONGEST = [...SUITES['--faults'], 'docs', 'features', 'cluster', 'cli', 'actors', 'client', 'storage']
/** These files need the whole machine, so they run alone, after the others. */
const ALONE = ['faults/large-cluster.test.ts']
/** the limit of one test in these suites. `.mocharc.json` has that of all others */
const SLOW_TIMEOUT_MS = 600_000
/** tests with real nodes wait more than they work */
const PROCESSES = availableParallelism() + 2

/**
 * Files run one after the other in a process: most of their code runs a few times, which isn't worth optimizing, and
 * its garbage is collected best where it was made. A fifth less CPU than without these.
 */
const V8 = [
  '--single-threaded-gc',
  '--always-sparkplug',
  // later versions of V8 reject this flag
  ...process.versions.v8.startsWith('11.') ? ['--interrupt-budget=400000'] : [],
  '--heap-growing-percent=300',
  '--initial-old-space-size=512',
  '--min-semi-space-size=32',
  '--max-semi-space-size=32'
]

const args = process.argv.slice(2).filter(arg => arg !== '--all-tools')
const suite = SUITES[args[0]]
const folderOf = file => file.split('/')[0]
const suiteWith = name => Object.values(SUITES).find(names => names.includes(name))
const rank = file => (LONGEST.indexOf(folderOf(file)) + LONGEST.length + 1) % (LONGEST.length + 1)
// found by their sources, because the build output of a deleted test remains
const files = readdirSync(join(root, 'test'), { recursive: true }).map(file => file.replaceAll(sep, '/'))
  .filter(file => file.endsWith('.test.ts'))
  .filter(file => (suiteWith(file) ?? suiteWith(folderOf(file))) === suite)
  .sort((one, other) => rank(one) - rank(other) || (one < other ? -1 : 1))

const folder = mkdtempSync(join(tmpdir(), 'catenary-test-'))
/** test/needs.ts adds a line for each test that it skips */
const skips = join(folder, 'skips')
writeFileSync(skips, '')
const env = {
  ...process.env,
  // Catenary and other programs keep their files there, and not in the user's home directory
  ...Object.fromEntries(['CACHE', 'CONFIG', 'DATA'].map(kind => [`XDG_${kind}_HOME`, join(folder, kind)])),
  CATENARY_TEST_SKIPS: skips,
  // from Node.js 22 on, the many processes of the tests then compile their code only once
  NODE_COMPILE_CACHE: join(folder, 'code'),
  ...process.argv.includes('--all-tools') ? { CATENARY_TEST_ALL_TOOLS: '1' } : {}
}

/** Runs mocha, and returns its exit code. */
function run (selected) {
  const { status, error } = spawnSync(process.execPath, [
    ...V8,
    join(root, 'node_modules/mocha/bin/mocha.js'),
    '--parallel',
    '--jobs',
    PROCESSES,
    ...suite == null ? [] : ['--timeout', SLOW_TIMEOUT_MS],
    ...args.slice(suite == null ? 0 : 1),
    ...selected.map(file => join('dist/test', file.replace(/ts$/, 'js')))
  ], { cwd: root, env, stdio: 'inherit' })
  if (error != null) {
    throw error
  }

  return status ?? 1
}

const turns = [
  files.filter(file => !ALONE.includes(file)),
  ...files.filter(file => ALONE.includes(file)).map(file => [file])
]
process.exitCode = Math.max(...turns.map(run))

const missing = readFileSync(skips, 'utf8').split('\n').slice(0, -1).sort()
rmSync(folder, { recursive: true })
for (const need of new Set(missing)) {
  const count = missing.filter(line => line === need).length
  console.log(`  ${count} pending ${count === 1 ? 'test needs' : 'tests need'} ${need}`)
}
