// Whether Catenary works where people have it: packs it, installs the package into empty folders under every Node and
// npm, with and without a compiler, runs the demo there, `try-package.js` and the fast tests, starts `test.js`, and
// prints the results. Ends with 1 if anything failed.
//
//   node scripts/checks/check-nodes.js            all of it
//   node scripts/checks/check-nodes.js --quick    the lowest and the newest, without a compiler, and few tests
//   node scripts/checks/check-nodes.js 26.4       these versions of Node alone
import { existsSync } from 'node:fs'
import { chmod, mkdir, mkdtemp, rm, symlink, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { delimiter, join } from 'node:path'
import { environment, fetched, mochaArguments, pack, prepareTests, root, run, testCountsIn } from './trial.js'

const isQuick = process.argv.includes('--quick')
if (process.argv.slice(2).some(argument => argument.startsWith('-') && argument !== '--quick')) {
  console.error('check-nodes [--quick] [version...]: all of it takes some twenty minutes')
  process.exit(2)
}
const chosen = process.argv.slice(2).filter(argument => !argument.startsWith('-'))
const NODES = chosen.length > 0 ? chosen : ['26.0', '26']
const NPMS = ['11', '12']
const COMPILERS = isQuick ? [false] : [false, true]
/** what npm, a command's first line and the tests need of a system */
const TOOLS = ['sh', 'env', 'dd']
const FAST = 'dist/test/{chain,client,directory,placement,protocols,replication,storage}/**/*.test.js'
const SMOKE = 'dist/test/{chain,replication,storage}/{block-chain,file-storage,maps,ranges,script}*.test.js'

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
  const { tarball } = await pack(folder)
  const nodes = new Map()
  for (const version of NODES) {
    nodes.set(version, await fetched(folder, `node-${process.platform}-${process.arch}`, version))
  }
  const npms = new Map()
  for (const version of NPMS) {
    npms.set(version, await fetched(folder, 'npm', version))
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
    if (tested.has(subject)) {
      row.tests = 'as above'
    } else {
      // includes the exit code of a node that has served reads
      await run('node', [join(root, 'scripts/checks/try-package.js'), empty], empty, env)
      row.tests = await test(join(empty, 'node_modules/catenary'), home, env)
    }
    tested.add(subject)
  } catch (err) {
    row.failed = err.message.split('\n', 1)[0]
    console.error(err.message)
  }
  await rm(home, { recursive: true })
  console.error(Object.values(row).join(' | '))

  return row
}

/** Runs the tests with the installed addon; returns how many passed. */
async function test (installed, home, env) {
  // the command of `npm test` passes options to V8, which each version may refuse
  await run('node', ['scripts/build/test.js', '--faults', '--dry-run'], root, env)

  const tests = join(home, 'tests')
  await prepareTests(tests, installed)
  const args = mochaArguments(isQuick ? SMOKE : FAST)

  return testCountsIn((await run('node', args, tests, env)).stdout).passes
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
