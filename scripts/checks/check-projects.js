// Checks that the package works in projects as people have them: packs it, installs it alongside TypeScript, Jest,
// esbuild and webpack in a temporary folder, and appends a block from each kind of project to a node. Exits with 1 if
// any of them fails.
//
//   node scripts/checks/check-projects.js
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdir, mkdtemp, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { delimiter, join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { packedIn } from '../build/packed.js'

const root = fileURLToPath(new URL('../..', import.meta.url))
const TOOLS = ['@types/node@26', 'esbuild@0.28', 'jest@30', 'typescript@5.9', 'webpack@5', 'webpack-cli@8']
const SOURCE = `
import { connect } from 'catenary'

export async function produce () {
  const log = await connect({ peers: (process.env.CATENARY_PEERS ?? '').split(',') })
  try {
    return (await (await log.createStream('stream-' + process.pid)).append('one')).height
  } finally {
    await log.close()
  }
}
`
const MAIN =
  `${SOURCE}\nproduce().then(height => { console.log('appended at', height) }, err => { console.error(err); process.exitCode = 1 })\n`
const JEST = `
test('appends a block and gets errors of the exported classes', async () => {
  const log = await connect({ peers: process.env.CATENARY_PEERS.split(',') })
  const stream = await log.createStream('jest-' + process.pid)
  expect((await stream.append(new Uint8Array([1]))).height).toBe(0)
  await expect(stream.append(42)).rejects.toBeInstanceOf(InvalidArgumentError)
  await log.close()
}, 60_000)
`

const folder = await mkdtemp(join(tmpdir(), 'catenary-projects-'))
const rows = []
let cluster
try {
  const { filename } = packedIn(await run('npm', ['pack', '--pack-destination', folder, '--json'], root))
  await writeFile(join(folder, 'package.json'), '{ "private": true }')
  await run('npm', ['install', '--no-audit', '--no-fund', join(folder, filename), ...TOOLS], folder)
  // imported here because packing has written it
  const { startTestCluster } = await import('catenary/node')
  cluster = await startTestCluster()
  process.env.CATENARY_PEERS = cluster.peers.join()

  for (const [type, module, moduleResolution] of [
    ['commonjs', 'commonjs', 'node10'],
    ['commonjs', 'node16', 'node16'],
    ['commonjs', 'nodenext', 'nodenext'],
    ['module', 'nodenext', 'nodenext'],
    ['module', 'esnext', 'bundler']
  ]) {
    await check(`TypeScript, ${type}, ${module}, ${moduleResolution}`, { type }, { 'main.ts': MAIN }, [
      [
        'tsc',
        'main.ts',
        '--strict',
        '--skipLibCheck',
        '--target',
        'es2023',
        '--types',
        'node',
        '--module',
        module,
        '--moduleResolution',
        moduleResolution
      ],
      ['node', 'main.js']
    ])
  }
  for (const [format, extension] of [['cjs', 'cjs'], ['esm', 'mjs']]) {
    await check(`esbuild, ${format}`, { type: 'module' }, { 'main.js': MAIN }, [
      ['esbuild', 'main.js', '--bundle', '--platform=node', `--format=${format}`, `--outfile=bundle.${extension}`],
      ['node', `bundle.${extension}`]
    ])
  }
  await check('webpack', { type: 'commonjs' }, { 'main.mjs': MAIN }, [
    ['webpack', '--entry', './main.mjs', '--target', 'node', '--mode', 'production', '--output-path', 'out'],
    ['node', 'out/main.js']
  ])
  await check(
    'Jest, CommonJS',
    { type: 'commonjs' },
    { 'a.test.js': `const { connect, InvalidArgumentError } = require('catenary')\n${JEST}` },
    [['jest']]
  )
  await check(
    'Jest, modules',
    { type: 'module', jest: { transform: {} } },
    { 'a.test.js': `import { connect, InvalidArgumentError } from 'catenary'\n${JEST}` },
    [
      ['node', '--experimental-vm-modules', join(folder, 'node_modules/jest/bin/jest.js')]
    ]
  )
} finally {
  await cluster?.stop()
  await rm(folder, { recursive: true, force: true })
}
console.table(rows)
process.exitCode = rows.every(({ failed }) => failed === '') ? 0 : 1

/** Writes a project and runs commands in it, which may be those of the packages installed. */
async function check (project, manifest, files, commands) {
  const home = join(folder, `project-${rows.length}`)
  await mkdir(home)
  await writeFile(join(home, 'package.json'), JSON.stringify(manifest))
  for (const [name, text] of Object.entries(files)) {
    await writeFile(join(home, name), text)
  }
  let failed = ''
  try {
    for (const [command, ...args] of commands) {
      await run(command, args, home)
    }
  } catch (err) {
    failed = err.message.split('\n', 1)[0]
    console.error(err.message)
  }
  rows.push({ project, failed })
}

/** @throws with everything that the command printed, if it fails */
async function run (command, args, cwd) {
  const PATH = `${join(folder, 'node_modules/.bin')}${delimiter}${process.env.PATH}`
  const child = spawn(command, args, { cwd, env: { ...process.env, PATH }, stdio: ['ignore', 'pipe', 'pipe'] })
  const printed = { stdout: '', stderr: '' }
  for (const name of ['stdout', 'stderr']) {
    child[name].setEncoding('utf8').on('data', text => {
      printed[name] += text
    })
  }
  const [status] = await once(child, 'close')
  if (status !== 0) {
    throw new Error(`${command} ${args.join(' ')} exited with ${status}\n${printed.stdout}${printed.stderr}`)
  }

  return printed.stdout
}
