// Whether Catenary works where people have it: packs it, installs the package into empty folders under every Node and
// npm, with and without a compiler, runs the demo there and the tests that need nothing of a checkout, and prints what
// came of it. Ends with 1 if anything failed.
//
//   node scripts/check-nodes.js            all of it
//   node scripts/check-nodes.js --quick    the lowest and the newest, without a compiler, and few tests
//   node scripts/check-nodes.js 22 24      these versions of Node alone
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { existsSync } from 'node:fs'
import { chmod, cp, mkdir, mkdtemp, rm, symlink, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { delimiter, join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { packedIn } from './packed.js'

const root = fileURLToPath(new URL('..', import.meta.url))
const isQuick = process.argv.includes('--quick')
if (process.argv.slice(2).some(argument => argument.startsWith('-') && argument !== '--quick')) {
  console.error('check-nodes [--quick] [version...]: all of it takes some twenty minutes')
  process.exit(2)
}
const chosen = process.argv.slice(2).filter(argument => !argument.startsWith('-'))
const NODES = chosen.length > 0 ? chosen : isQuick ? ['20.19', '26'] : ['20.19', '22', '24', '26']
const NPMS = ['10', '12']
const COMPILERS = isQuick ? [false] : [false, true]
/** what npm, a command's first line and the tests need of a system */
const TOOLS = ['sh', 'env', 'dd']
/** the files of a checkout that the tests need, besides the tests themselves */
const TEST_PACKAGES = ['chai', 'fast-check', 'mocha']
const FAST = 'dist/test/{chain,client,directory,placement,protocols,replication,storage}/**/*.test.js'
const SMOKE = 'dist/test/{chain,replication,storage}/{chain-contract,file-storage,finish-index,maps,script}*.test.js'

const folder = await mkdtemp(join(tmpdir(), 'catenary-nodes-'))
const rows = []
try {
  await checkAll()
} finally {
  await rm(folder, { recursive: true })
}
console.table(rows)
process.exitCode = rows.every(row => row.failed === '') ? 0 : 1

async function checkAll () {
  const tarball = await pack()
  const nodes = new Map()
  for (const version of NODES) {
    nodes.set(version, await fetched(`node-${process.platform}-${process.arch}`, version))
  }
  const npms = new Map()
  for (const version of NPMS) {
    npms.set(version, await fetched('npm', version))
  }

  /** what the tests have run with */
  const tested = new Set()
  for (const [index, [nodeVersion, node]] of [...nodes].entries()) {
    // the quick check has npm's lowest with Node's lowest
    for (const npmVersion of isQuick ? [NPMS[index]] : NPMS) {
      for (const hasCompiler of COMPILERS) {
        rows.push(await check({ tarball, node, nodeVersion, npm: npms.get(npmVersion), hasCompiler, tested }))
      }
    }
  }
}

async function pack () {
  const { stdout } = await run('npm', ['pack', '--pack-destination', folder, '--json'], root, process.env)

  return join(folder, packedIn(stdout).filename)
}

/** A package's folder, in which no script was run. */
async function fetched (name, version) {
  const home = join(folder, `${name}-${version}`)
  await mkdir(home)
  await writeFile(join(home, 'package.json'), '{}')
  await run(
    'npm',
    ['install', '--ignore-scripts', '--no-audit', '--no-fund', `${name}@${version}`],
    home,
    environment()
  )

  return join(home, 'node_modules', name)
}

async function check ({ tarball, node, nodeVersion, npm, hasCompiler, tested }) {
  const home = await mkdtemp(join(folder, `on-${nodeVersion}-`))
  const env = await environmentWith(node, npm, hasCompiler, join(home, 'bin'))
  const row = {
    node: '',
    npm: '',
    compiler: hasCompiler ? 'yes' : 'no',
    'install s': '',
    maps: '',
    chain: '',
    appended: '',
    'paused ms': '',
    lost: '',
    'caught up ms': '',
    tests: '',
    failed: ''
  }
  const version = async command => (await run(command, ['--version'], home, env)).stdout.trim()
  try {
    row.node = (await version('node')).slice(1)
    row.npm = await version('npm')

    const empty = join(home, 'empty')
    await mkdir(empty)
    const startedMs = performance.now()
    await run('npm', ['install', '--no-audit', '--no-fund', tarball], empty, env)
    row['install s'] = ((performance.now() - startedMs) / 1000).toFixed(1)

    const script = "import { nativeParts } from 'catenary/node'; console.log(JSON.stringify(nativeParts()))"
    const { maps, chain } = JSON.parse(
      (await run('node', ['--input-type=module', '--eval', script], empty, env)).stdout
    )
    Object.assign(row, { maps, chain })
    const required = (await run('node', ['--print', "typeof require('catenary').connect"], empty, env)).stdout.trim()
    if (required !== 'function') {
      throw new Error(`require('catenary').connect is ${required}`)
    }

    const command = join(empty, 'node_modules/.bin/catenary')
    const demo = JSON.parse(
      (await run(command, ['--json', 'testnet', '--demo'], empty, env)).stdout.trim().split('\n').at(-1)
    )
    Object.assign(row, {
      appended: demo.appended,
      'paused ms': Math.round(demo.pauseMs),
      lost: demo.lost,
      'caught up ms': Math.round(demo.caughtUpMs)
    })
    if (demo.lost !== 0 || demo.readBack !== demo.appended || demo.verified !== demo.appended) {
      throw new Error(`the demo appended ${demo.appended}, read back ${demo.readBack}, verified ${demo.verified}`)
    }

    // npm and compiler make no difference beyond what is loaded
    const subject = `${nodeVersion} ${maps} ${chain}`
    row.tests = tested.has(subject) ? 'as above' : await test(join(empty, 'node_modules/catenary'), env)
    tested.add(subject)
  } catch (err) {
    row.failed = err.message.split('\n', 1)[0]
    console.error(err.message)
  }
  await rm(home, { recursive: true })
  console.error(Object.values(row).join(' | '))

  return row
}

/** Runs the tests against what was installed; returns how many passed. */
async function test (installed, env) {
  await cp(join(root, 'dist/test'), join(installed, 'dist/test'), { recursive: true })
  await cp(join(root, 'test/fixtures'), join(installed, 'test/fixtures'), { recursive: true })
  await cp(join(root, 'test/replication'), join(installed, 'test/replication'), { recursive: true })
  for (const name of TEST_PACKAGES) {
    await symlink(join(root, 'node_modules', name), join(installed, '..', name))
  }

  const args = [
    join(root, 'node_modules/mocha/bin/mocha.js'),
    '--no-config',
    '--require',
    './dist/src/base/polyfill.js',
    '--timeout',
    '60000',
    '--reporter',
    'json',
    '--ignore',
    'dist/test/storage/level-key-values.test.js',
    isQuick ? SMOKE : FAST
  ]
  const { stdout } = await run('node', args, installed, env)

  return JSON.parse(stdout.slice(stdout.indexOf('{\n'))).stats.passes
}

/** This process's environment, without the variables that npm has set for this checkout. */
function environment () {
  return Object.fromEntries(
    Object.entries(process.env).filter(([name]) =>
      !/^npm_(?!config_)/.test(name) &&
      !/^npm_config_(local_prefix|global_prefix|prefix|user_agent|node_gyp|npm_version)$/.test(name) && name !== 'CC'
    )
  )
}

/** With this Node and npm first on the path; without a compiler there is next to nothing else on it. */
async function environmentWith (node, npm, hasCompiler, bin) {
  await mkdir(bin)
  await symlink(join(node, 'bin/node'), join(bin, 'node'))
  for (const command of ['npm', 'npx']) {
    await writeFile(
      join(bin, command),
      `#!/bin/sh\nexec '${join(bin, 'node')}' '${join(npm, 'bin', `${command}-cli.js`)}' "$@"\n`
    )
    await chmod(join(bin, command), 0o755)
  }
  if (!hasCompiler) {
    for (const tool of TOOLS) {
      await symlink(process.env.PATH.split(delimiter).map(place => join(place, tool)).find(existsSync), join(bin, tool))
    }
  }

  return {
    ...environment(),
    PATH: hasCompiler ? `${bin}${delimiter}${process.env.PATH}` : bin,
    npm_config_nodedir: node
  }
}

/** @throws with all that the command has printed, if it failed */
async function run (command, args, cwd, env) {
  const child = spawn(command, args, { cwd, env, stdio: ['ignore', 'pipe', 'pipe'] })
  const printed = { stdout: '', stderr: '' }
  for (const name of ['stdout', 'stderr']) {
    child[name].setEncoding('utf8').on('data', text => {
      printed[name] += text
    })
  }
  const [status] = await once(child, 'close')
  if (status !== 0) {
    throw new Error(`${command} ${args.join(' ')} ended with ${status}\n${printed.stdout}${printed.stderr}`)
  }

  return printed
}
