// Runs the tests that are built, each file in a process that runs no other meanwhile, several processes side by side.
//
//   node scripts/build/test.js [--faults | --long | --checkout] [OPTION ...] [FILE.test.ts ...]
//
// The folder of a test decides which command runs it, with a few exceptions: see test-suites.js. The longest files
// begin first: see test-durations.js. The run ends with a list of what skipped tests lack. Options that aren't listed
// here are passed to Mocha.
//
//   --all-tools      A test fails if it lacks a tool that can be installed.
//   --repeat-failed  In the slow suites, a file that has failed runs once more, alone. If it passes then, the run
//                    prints FLAKY with the first failure, and succeeds. Tests on virtual time never run again.
//   --shard I/N      Divides the files into N parts that take about equally long, and runs part I, counted from 1.
import { spawnSync } from 'node:child_process'
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { availableParallelism, tmpdir } from 'node:os'
import { join, relative, resolve, sep } from 'node:path'
import { fileURLToPath } from 'node:url'
import { committedDurations, latestDurations, longestFirst, recordDurations, shardsOf } from './test-durations.js'
import { filesOfSuite, SUITES } from './test-suites.js'

const root = fileURLToPath(new URL('../..', import.meta.url))
/** These files need the whole machine, so they run alone, after the others. */
const ALONE = ['faults/large-cluster.test.ts']
/** A file that imports one of these runs on virtual time. Its failures can be replayed, so none of them is luck. */
const VIRTUAL = /from '[^']*(virtual-cluster|virtual-time|\/simulation\/|\/sequences\/)/
const VIRTUAL_FOLDERS = ['simulation', 'model']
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
  '--heap-growing-percent=300',
  '--initial-old-space-size=512',
  '--min-semi-space-size=32',
  '--max-semi-space-size=32'
]

const args = process.argv.slice(2).flatMap(arg => arg.startsWith('--shard=') ? arg.split('=') : arg)
const shard = takeShard()
const suite = SUITES[args[0]]
const isOwnOption = arg => arg in SUITES || /^--(all-tools|repeat-failed)$/.test(arg)
const isFile = arg => /\.test\.(ts|m?js)$/.test(arg)
const mochaOptions = args.filter(arg => !isOwnOption(arg) && !isFile(arg))
const mayRepeat = args.includes('--repeat-failed')
if (mayRepeat && !['--faults', '--long'].includes(args[0])) {
  refuse('--repeat-failed needs --faults or --long: the other tests must pass at the first attempt')
}

function refuse (message) {
  console.error(message)
  process.exit(2)
}

/** Removes `--shard I/N` from the arguments, and returns its numbers. Without the option, there is one shard. */
function takeShard () {
  if (!args.includes('--shard')) {
    return { number: 1, count: 1 }
  }
  const [, value = ''] = args.splice(args.indexOf('--shard'), 2)
  const [, number, count] = /^([1-9]\d{0,3})\/([1-9]\d{0,3})$/.exec(value) ?? []
  if (number == null || Number(number) > Number(count) || args.includes('--shard')) {
    refuse('--shard needs one value I/N, with I from 1 to N, as in: --shard 2/4')
  }

  return { number: Number(number), count: Number(count) }
}

/** Returns the file that Mocha runs for a name, which is a source's path below `test/`, or a file of JavaScript. */
function compiled (name) {
  return name.endsWith('.ts') ? join(root, 'dist/test', name.replace(/ts$/, 'js')) : name
}

/** Returns the name for an argument, which is the path of a test's source or of a file of JavaScript. */
function nameOf (arg) {
  return arg.endsWith('.ts') ? relative(join(root, 'test'), resolve(arg)).replaceAll(sep, '/') : resolve(arg)
}

const allNames = args.some(isFile) ? args.filter(isFile).map(nameOf) : filesOfSuite(root, suite)
// Every machine must divide the files in the same way, so its own durations only decide the order.
const names = shardsOf(allNames, committedDurations(root), shard.count)[shard.number - 1]
const files = longestFirst(names, latestDurations(root)).map(compiled)

const folder = mkdtempSync(join(tmpdir(), 'catenary-test-'))
/** test/needs.ts adds a line for each test that it skips */
const skips = join(folder, 'skips')
writeFileSync(skips, '')
/** the reporter adds a line for each failure */
const failuresFile = join(folder, 'failures')
/** timing-hooks.js adds a line for each file */
const timingsFile = join(folder, 'timings')
writeFileSync(timingsFile, '')
const env = {
  ...process.env,
  // Catenary and other programs keep their files there, and not in the user's home directory
  ...Object.fromEntries(['CACHE', 'CONFIG', 'DATA'].map(kind => [`XDG_${kind}_HOME`, join(folder, kind)])),
  CATENARY_TEST_SKIPS: skips,
  CATENARY_TEST_FAILURES: failuresFile,
  CATENARY_TEST_TIMINGS: timingsFile,
  // the many processes of the tests then compile their code only once
  NODE_COMPILE_CACHE: join(folder, 'code'),
  ...args.includes('--all-tools') ? { CATENARY_TEST_ALL_TOOLS: '1' } : {}
}

const linesOf = file => readFileSync(file, 'utf8').split('\n').slice(0, -1)

/** Runs Mocha. Returns whether it has passed, and with `--repeat-failed` also the failures. */
function run (selected) {
  writeFileSync(failuresFile, '')
  const { status, error } = spawnSync(process.execPath, [
    ...V8,
    join(root, 'node_modules/mocha/bin/mocha.js'),
    '--parallel',
    '--require',
    join(root, 'scripts/build/timing-hooks.js'),
    ...mochaOptions.some(option => option.startsWith('--jobs')) ? [] : ['--jobs', PROCESSES],
    ...suite == null ? [] : ['--timeout', SLOW_TIMEOUT_MS],
    ...mayRepeat ? ['--reporter', join(root, 'scripts/build/noting-reporter.cjs')] : [],
    ...mochaOptions,
    ...selected
  ], { cwd: root, env, stdio: 'inherit' })
  if (error != null) {
    throw error
  }

  return { hasPassed: status === 0, failures: linesOf(failuresFile).map(line => JSON.parse(line)) }
}

/** A failure outside of any file has no file to repeat. */
function isRepeatable (file) {
  if (file == null) {
    return false
  }
  const [folder] = relative(join(root, 'dist/test'), file).split(sep)

  return !VIRTUAL_FOLDERS.includes(folder) && !VIRTUAL.test(readFileSync(file, 'utf8'))
}

/** Runs files side by side, and repeats those that may be repeated. Returns true if all have passed in the end. */
function passes (selected) {
  const { hasPassed, failures } = run(selected)
  if (hasPassed) {
    return true
  }
  const failed = [...new Set(failures.map(({ file }) => file))]
  if (failed.length === 0 || !failed.every(isRepeatable)) {
    return false
  }
  for (const file of failed) {
    console.log(`Running ${relative(root, file)} once more, alone`)
    if (!run([file]).hasPassed) {
      return false
    }
    for (const { title, error } of failures.filter(failure => failure.file === file)) {
      console.log(`FLAKY ${relative(root, file)}: ${title}\n${error}\n`)
    }
  }

  return true
}

const alone = ALONE.map(compiled)
const turns = [
  files.filter(file => !alone.includes(file)),
  ...files.filter(file => alone.includes(file)).map(file => [file])
]
const results = turns.filter(turn => turn.length > 0).map(passes)
process.exitCode = results.includes(false) ? 1 : 0

// A file that has failed, or of which only some tests have run, says nothing about its usual duration.
if (process.exitCode === 0 && !mochaOptions.some(option => /^(-[fg]|--f?grep)/.test(option))) {
  const sources = new Map(names.filter(name => name.endsWith('.ts')).map(name => [compiled(name), name]))
  const timings = linesOf(timingsFile).map(line => JSON.parse(line)).filter(({ file }) => sources.has(file))
  recordDurations(root, Object.fromEntries(timings.map(({ file, seconds }) => [sources.get(file), seconds])))
}

const missing = linesOf(skips).sort()
rmSync(folder, { recursive: true })
for (const need of new Set(missing)) {
  const count = missing.filter(line => line === need).length
  console.log(`  ${count} pending ${count === 1 ? 'test needs' : 'tests need'} ${need}`)
}
