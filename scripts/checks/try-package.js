// Uses an installed package on this machine as a user would, and checks each result: runs the demo, then restarts a
// node, backs it up, publishes, consumes, pipes and erases. It only needs Node.js, on any operating system.
//
//   node scripts/checks/try-package.js PROJECT     PROJECT is a folder in which the package is installed
import assert from 'node:assert/strict'
import { spawn, spawnSync } from 'node:child_process'
import { once } from 'node:events'
import { existsSync, mkdtempSync, readdirSync, readFileSync, rmSync, statSync } from 'node:fs'
import { createRequire } from 'node:module'
import { tmpdir } from 'node:os'
import { join, resolve } from 'node:path'
import { createInterface } from 'node:readline'
import { setTimeout as delay } from 'node:timers/promises'

const project = resolve(process.argv[2] ?? '.')
const MAIN = join(project, 'node_modules/catenary/dist/src/bin/catenary.js')
/** limit for each command, and for an erasure */
const LIMIT_MS = 180_000
const SECRET = 'to-be-forgotten'
/** enough for several sealed segments */
const LINES = ['kept', SECRET, ...Array.from({ length: 30_000 }, (_, index) => `line ${index} ${'.'.repeat(100)}`)]
const TEXT = `${LINES.join('\n')}\n`
/** copies its input to its output, in any shell */
const COPY = `"${process.execPath}" -e "process.stdin.pipe(process.stdout)"`

const folder = mkdtempSync(join(tmpdir(), 'catenary-try-'))
const data = join(folder, 'node')
let node
try {
  checkAddon()
  checkDemo()
  await checkNode()
} finally {
  node?.child.kill('SIGKILL')
  await node?.exited
  rmSync(folder, { recursive: true, maxRetries: 10 })
}

function checkAddon () {
  const parts = createRequire(join(project, 'package.json'))('catenary/node').nativeParts()
  console.log(`Node.js ${process.version} on ${process.platform}-${process.arch}: ${JSON.stringify(parts)}`)
  assert.equal(parts.chain, 'native')
}

function checkDemo () {
  const testnet = join(folder, 'testnet')
  const { stdout, stderr } = catenary(['testnet', '--demo', '--data', testnet])
  console.log(`${stderr}${stdout}`.trim())
  assert.match(stderr, /^killed the master /m)
  assert.doesNotMatch(stderr, /Warning/)
  assert.match(stdout, /^lost +0$/m)
  assert.equal(existsSync(join(testnet, 'testnet.json')), false, 'the testnet has left its lock file')
  rmSync(testnet, { recursive: true })
}

async function checkNode () {
  await start('--init')
  ask(['stream', 'create', 'people', '--replication', '1', '--erasable', '--segment-size', '2MiB'])
  ask(['append', 'people'], TEXT)
  await stop()
  await start()
  assert.ok(ask(['read', 'people']) === TEXT, 'the stream differs after a restart')
  console.log(`restart    read ${LINES.length} blocks again`)

  ask(['backup', join(folder, 'backup')])
  assert.notDeepEqual(filesWith(SECRET, join(folder, 'backup')), [])
  console.log('backup     done')

  ask(['stream', 'create', 'jobs', '--replication', '1'])
  ask(['append', 'jobs'], 'one\ntwo\n')
  ask(['publish', 'jobs', join(folder, 'log'), '--origin', 'example.com/log', '--once'])
  assert.match(readFileSync(join(folder, 'log/checkpoint'), 'utf8'), /^example\.com\/log\n2\n/)
  console.log('publish    done')

  assert.equal(ask(['consume', 'jobs', '--group', 'g', '--from', 'start', '--limit', '2', '--exec', COPY]), 'onetwo')
  ask(['stream', 'create', 'copies', '--replication', '1'])
  ask(['stream', 'lock', 'jobs'])
  ask(['pipe', 'jobs', 'copies', '--name', 'copy', '--from', 'start', '--exec', COPY])
  assert.equal(ask(['read', 'copies']), 'one\ntwo\n')
  console.log('--exec     consume and pipe ran their commands')

  assert.notDeepEqual(filesWith(SECRET, data), [])
  ask(['stream', 'erase', 'people', '1', '--now'])
  for (const endMs = Date.now() + LIMIT_MS; filesWith(SECRET, data).length > 0; await delay(500)) {
    assert.ok(Date.now() < endMs, `the erased data is still in ${filesWith(SECRET, data).join(', ')}`)
  }
  console.log('erasure    no file has the data')

  await stop()
  console.log('stop       the node exited with 0 after it had served reads')
}

async function start (...options) {
  const child = spawn(process.execPath, [MAIN, 'node', '--data', data, ...options], {
    stdio: ['ignore', 'pipe', 'inherit', 'ipc']
  })
  node = { child, exited: once(child, 'exit') }
  const { value: line } = await createInterface({ input: child.stdout })[Symbol.asyncIterator]().next()
  assert.ok(line != null, 'the node did not start')
  node.address = JSON.parse(line).addresses[0]
}

/** Closes the node's channel, which stops it cleanly, also where there are no signals. */
async function stop () {
  node.child.disconnect()
  assert.deepEqual(await node.exited, [0, null])
}

/** Runs a command against the node, and returns its standard output. */
function ask (args, input) {
  return catenary([...args, '--peer', node.address, '--key', join(data, 'operator.key')], input).stdout
}

function catenary (args, input = '') {
  const result = spawnSync(process.execPath, [MAIN, ...args], {
    input,
    encoding: 'utf8',
    timeout: LIMIT_MS,
    maxBuffer: Infinity
  })
  assert.equal(result.status, 0, `catenary ${args.join(' ')} failed: ${result.error ?? ''}${result.stderr}`)

  return result
}

/** Returns the files below a folder that contain a text. LevelDB's lock can't be read on Windows. */
function filesWith (text, folder) {
  return readdirSync(folder, { recursive: true }).filter(name => !name.endsWith('LOCK')).filter(name => {
    try {
      return statSync(join(folder, name)).isFile() && readFileSync(join(folder, name)).includes(text)
    } catch (err) {
      if (err.code !== 'ENOENT') {
        throw err
      }
      return false
    }
  })
}
