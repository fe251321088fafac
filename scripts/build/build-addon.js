// Builds the native part with a C compiler and nothing else: the headers are the package `node-api-headers`, libzstd's
// source is in `zstd-napi`, and one binary serves every version of Node. Without a compiler it prints a notice and
// succeeds: Catenary works without the native part, but more slowly.
//
//   node scripts/build/build-addon.js [--if-changed]   for this checkout: build/Release/catenary.node
//   node scripts/build/build-addon.js --prebuilds      for a package: prebuilds/<platform>-<arch>/catenary.node
//
// zig builds for all machines, and is the only compiler that works for Windows. Without it, a package only gets the
// addon for this machine. The variables CC and ZIG name other commands than `cc` and `zig`.
import { spawnSync } from 'node:child_process'
import { existsSync, mkdirSync, mkdtempSync, readdirSync, renameSync, rmSync, statSync, writeFileSync } from 'node:fs'
import { createRequire } from 'node:module'
import { basename, dirname, join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { BuildError, compileAll, run } from './compiler.js'
import { libzstd } from './libzstd.js'
import { PREBUILDS } from './prebuilds.js'

const root = fileURLToPath(new URL('../..', import.meta.url))
const sources = readdirSync(join(root, 'native')).filter(name => /\.[ch]$/.test(name)).sort().map(name =>
  join(root, 'native', name)
)
const units = sources.filter(path => path.endsWith('.c'))
const here = `${process.platform}-${process.arch}`
const CC = process.env.CC ?? 'cc'
const ZIG = process.env.ZIG ?? 'zig'

const COMMON = ['-std=c23', '-O3', '-Wall', '-Wextra', '-fPIC', '-fvisibility=hidden', '-U_FORTIFY_SOURCE']
/** A missing symbol is noticed when the addon is loaded, not when it is first called. */
const ELF = ['-z', 'now', '-z', 'relro', '--gc-sections', '-s']
/** the functions of Node's OpenSSL that the addon calls */
const LENT = ['SHA256_Init', 'SHA256_Update', 'SHA256_Final']
const LINKING = {
  // names no C library, so that glibc and musl both work: Node has loaded the functions that the addon calls
  linux: ['-shared', '-nostdlib', `-Wl,${ELF.join()}`],
  darwin: ['-shared', '-undefined', 'dynamic_lookup']
}

if (process.argv.includes('--prebuilds')) {
  await buildPrebuilds()
} else {
  await buildHere()
}

async function buildHere () {
  const output = join(root, 'build/Release/catenary.node')
  if (process.argv.includes('--if-changed') && isUpToDate(output)) {
    return
  }

  const problem = await build(process.platform === 'win32' ? withZig : withCc, here, output)
  if (problem != null) {
    console.warn(`catenary: the native part was not built, hashing will be several times slower (${problem})`)
  }
}

async function buildPrebuilds () {
  rmSync(join(root, 'prebuilds'), { recursive: true, force: true })
  const hasZig = spawnSync(ZIG, ['version']).status === 0
  for (const target of new Set([...Object.keys(PREBUILDS), here])) {
    const usesCc = target === here && !(hasZig && target in PREBUILDS)
    const problem = await build(usesCc ? withCc : withZig, target, join(root, 'prebuilds', target, 'catenary.node'))
    const result = problem == null ? `built by ${usesCc ? CC : ZIG}` : `left out (${problem})`
    console.warn(`catenary: prebuilds/${target} ${result}`)
  }
}

function isUpToDate (output) {
  const scripts = ['build-addon.js', 'libzstd.js'].map(name => join(root, 'scripts/build', name))
  const changed = Math.max(...[...sources, ...scripts].map(path => statSync(path).mtimeMs))

  return existsSync(output) && changed < statSync(output).mtimeMs
}

/** Returns why it couldn't be built, undefined if it was. */
async function build (compile, target, output) {
  const folder = dirname(output)
  rmSync(folder, { recursive: true, force: true })
  mkdirSync(folder, { recursive: true })
  // no process must load half a file, and compilers leave other files next to it
  const scratch = mkdtempSync(join(folder, 'new-'))
  try {
    await compile(target, join(scratch, basename(output)))
    renameSync(join(scratch, basename(output)), output)
    rmSync(scratch, { recursive: true })
  } catch (err) {
    rmSync(folder, { recursive: true })
    if (!(err instanceof BuildError)) {
      throw err
    }
    return err.message
  }
}

async function withCc (target, output) {
  const linking = LINKING[target.split('-')[0]]
  if (linking == null) {
    throw new BuildError(`it is untested on ${target}`)
  }
  await run([...CC.split(' '), ...linking, '-o', output, ...await objectsOf(CC.split(' '), units, dirname(output))])
}

async function withZig (target, output) {
  if (!(target in PREBUILDS)) {
    throw new BuildError(`it is untested on ${target}`)
  }
  const cc = [ZIG, 'cc', '-target', PREBUILDS[target], '-g0']
  const scratch = dirname(output)
  const portable = target.startsWith('win32') ? units.filter(unit => basename(unit) !== 'map.c') : units
  const objects = await objectsOf(cc, portable, scratch)

  if (target.startsWith('linux')) {
    await run([ZIG, 'ld.lld', '-shared', ...ELF, '-o', output, ...objects])
  } else if (target.startsWith('darwin')) {
    await run([...cc, '-O3', ...LINKING.darwin, '-o', output, ...objects])
  } else {
    await run([...cc, '-O3', '-shared', '-s', '-o', output, ...objects, await importLibrary(scratch)])
  }
}

/** Compiles these sources into the folder, and libzstd unless it was compiled before. Returns all object files. */
async function objectsOf (cc, files, folder) {
  const zstd = await libzstd(cc)
  const own = await compileAll([...cc, ...COMMON, `-I${nodeApi().include_dir}`, ...zstd.flags], files, folder)

  return [...own, ...zstd.objects]
}

/** Creates the library that tells Windows' linker which functions come from node.exe, and returns its path. */
async function importLibrary (folder) {
  const [definitions, library] = [join(folder, 'node.def'), join(folder, 'node.lib')]
  const names = [...Object.values(nodeApi().symbols.v8).flat(), ...LENT]
  writeFileSync(definitions, ['LIBRARY node.exe', 'EXPORTS', ...names, ''].join('\n'))
  await run([ZIG, 'dlltool', '-m', 'i386:x86-64', '-d', definitions, '-l', library])

  return library
}

function nodeApi () {
  try {
    return createRequire(import.meta.url)('node-api-headers')
  } catch (err) {
    throw err.code === 'MODULE_NOT_FOUND' ? new BuildError('node-api-headers is not installed') : err
  }
}
