// Compiles what has changed, and runs the tests of some source files. Options are passed to Mocha.
//
//   npm run t -- test/cluster/life-of-a-stream.test.ts [--grep TEXT]
//
// The bundles take longer to build than everything else, so they are only built for a test that uses them.
import { spawnSync } from 'node:child_process'
import { existsSync, readFileSync } from 'node:fs'
import { dirname, join, relative, resolve } from 'node:path'
import { fileURLToPath } from 'node:url'

const root = fileURLToPath(new URL('../..', import.meta.url))
/** matches a module that names a bundled file, or that packs the package */
const NAMES_BUNDLE = /(\.\.|src)\/(bin|web|commonjs)\b|'pack'/
const IMPORT = /\bfrom '(\.[^']+)'/g
/** the limit of one test in the slow folders */
const TIMEOUT = '10m'

const args = process.argv.slice(2)
const sources = args.filter(arg => arg.endsWith('.test.ts')).map(arg => resolve(process.env.INIT_CWD ?? '.', arg))
const missing = sources.find(source => !existsSync(source))
if (sources.length === 0 || missing != null) {
  const reason = missing == null ? 'No test file was named' : `${missing} doesn't exist`
  console.error(`${reason}. Give the path of its source, as in: npm run t -- test/cluster/life-of-a-stream.test.ts`)
  process.exit(2)
}

run('scripts/build/generate.js')
run('scripts/build/build-addon.js', '--if-changed')
run('node_modules/typescript-7/bin/tsc', '-p', 'tsconfig.json')
const tests = sources.map(source => join(root, 'dist', relative(root, source)).replace(/\.ts$/, '.js'))
if (usesBundles(tests)) {
  run('scripts/build/bundle.js', '--if-changed')
}
run('node_modules/mocha/bin/mocha.js', '--timeout', TIMEOUT, ...args.filter(arg => !arg.endsWith('.test.ts')), ...tests)

/** Runs a script, and ends this process if the script fails. */
function run (...command) {
  const { status } = spawnSync(process.execPath, command, { cwd: root, stdio: 'inherit' })
  if (status !== 0) {
    process.exit(status ?? 1)
  }
}

/** Returns true if one of these modules, or a module that they import, uses a bundle. */
function usesBundles (paths) {
  const modules = new Set(paths)
  for (const path of modules) {
    const code = readFileSync(path, 'utf8')
    if (NAMES_BUNDLE.test(code)) {
      return true
    }
    const imported = Array.from(code.matchAll(IMPORT), ([, name]) => resolve(dirname(path), name))
    for (const module of imported.filter(existsSync)) {
      modules.add(module)
    }
  }

  return false
}
