// Builds the native part with a C compiler and nothing else: the headers are the package `node-api-headers`, and one
// binary serves every version of Node. Without a compiler it prints a notice and succeeds: Catenary works without the
// native part, but more slowly.
//
//   node scripts/build-addon.js [--if-changed]   for this checkout: build/Release/catenary.node
//   node scripts/build-addon.js --prebuilds      for a package: prebuilds/<platform>-<arch>/catenary.node, as far as
// there are compilers
import { spawnSync } from 'node:child_process'
import { existsSync, mkdirSync, readdirSync, renameSync, rmSync, statSync } from 'node:fs'
import { createRequire } from 'node:module'
import { dirname, join } from 'node:path'
import { fileURLToPath } from 'node:url'

const root = fileURLToPath(new URL('..', import.meta.url))
const sources = readdirSync(join(root, 'native')).filter(name => /\.[ch]$/.test(name)).sort().map(name =>
  join(root, 'native', name)
)
const here = `${process.platform}-${process.arch}`
const compilerHere = process.env.CC ?? 'cc'
/** what a package has binaries for, and who makes them on another machine */
const targets = { 'linux-x64': 'x86_64-linux-gnu-gcc', 'linux-arm64': 'aarch64-linux-gnu-gcc' }

const COMMON = ['-std=c11', '-O3', '-Wall', '-Wextra', '-shared', '-fPIC', '-fvisibility=hidden', '-U_FORTIFY_SOURCE']
const BY_PLATFORM = {
  // Named after no C library, so that glibc and musl both do: what it calls of them, Node has loaded. A symbol that is
  // missing is found out when the addon is loaded, not when it is first called.
  linux: ['-nostdlib', '-Wl,-z,now', '-Wl,-z,relro', '-s'],
  darwin: ['-undefined', 'dynamic_lookup']
}

if (process.argv.includes('--prebuilds')) {
  buildPrebuilds()
} else {
  buildHere()
}

function buildHere () {
  const output = join(root, 'build/Release/catenary.node')
  if (process.argv.includes('--if-changed') && isUpToDate(output)) {
    return
  }

  const problem = build(here, compilerHere, output)
  if (problem != null) {
    console.warn(`catenary: the native part was not built, hashing will be several times slower (${problem})`)
  }
}

function buildPrebuilds () {
  rmSync(join(root, 'prebuilds'), { recursive: true, force: true })
  for (const [target, crossCompiler] of Object.entries(targets)) {
    const compiler = target === here ? compilerHere : crossCompiler
    const problem = build(target, compiler, join(root, 'prebuilds', target, 'catenary.node'))
    console.warn(`catenary: prebuilds/${target} ${problem == null ? `built by ${compiler}` : `left out (${problem})`}`)
  }
}

function isUpToDate (output) {
  const changed = Math.max(...[...sources, fileURLToPath(import.meta.url)].map(path => statSync(path).mtimeMs))

  return existsSync(output) && changed < statSync(output).mtimeMs
}

/** Why it couldn't be built, undefined if it was. */
function build (target, compiler, output) {
  const flags = BY_PLATFORM[target.slice(0, target.indexOf('-'))]
  if (flags == null) {
    return `it is untested on ${target}`
  }
  const headers = headersFolder()
  if (headers == null) {
    return 'node-api-headers is not installed'
  }

  const folder = dirname(output)
  rmSync(folder, { recursive: true, force: true })
  mkdirSync(folder, { recursive: true })
  const [command, ...before] = compiler.split(' ')
  const args = [
    ...before,
    ...COMMON,
    ...flags,
    `-I${headers}`,
    '-o',
    `${output}.new`,
    ...sources.filter(path => path.endsWith('.c'))
  ]
  const { error, status, signal, stderr } = spawnSync(command, args, { encoding: 'utf8' })
  if (status !== 0) {
    rmSync(folder, { recursive: true })
    return error?.code === 'ENOENT'
      ? `there is no ${command}`
      : error?.message ?? `${command} ended with ${status ?? signal}: ${stderr.trim().split('\n', 1)[0]}`
  }
  // never half a file under this name
  renameSync(`${output}.new`, output)
}

function headersFolder () {
  try {
    return join(dirname(createRequire(import.meta.url).resolve('node-api-headers')), 'include')
  } catch (err) {
    if (err.code === 'MODULE_NOT_FOUND') {
      return undefined
    }
    throw err
  }
}
