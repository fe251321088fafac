import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdtemp, readFile, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { expect } from 'chai'
import { isRunning } from '../../src/base/process-mark.js'
import { connect } from '../../src/api/connect.js'
import { readLockHolder } from '../../src/node/start/lock-holder.js'
import { eventually } from '../cluster/eventually.js'
import { needs } from '../needs.js'
import type { LockHolder } from '../../src/node/start/lock-holder.js'

const MAIN = fileURLToPath(new URL('../../src/bin/catenary.js', import.meta.url))

describe('a node that receives SIGHUP', () => {
  let folder: string
  let data: string

  beforeEach(async () => {
    folder = await mkdtemp(join(tmpdir(), 'catenary-hangup-'))
    data = join(folder, 'node')
  })
  afterEach(async () => {
    await rm(folder, { recursive: true })
  })

  const serving = async (): Promise<LockHolder> =>
    await eventually('it serves', async () => {
      const holder = await readLockHolder(data)
      return holder?.addresses.length === 1 && holder
    })

  it('continues to serve if it has no terminal, as under nohup', async function () {
    needs(this, 'Unix signals')
    const child = spawn(process.execPath, [MAIN, 'node', '--init', '--data', data], { stdio: 'ignore' })
    const exited = once(child, 'exit')
    try {
      const { addresses } = await serving()
      child.kill('SIGHUP')
      await using client = await connect({ peers: addresses, keyFile: join(data, 'operator.key') })
      const stream = await client.createStream('orders', { content: 'bytes', replication: 1 })
      expect(await stream.append('one')).to.include({ height: 0 })
    } finally {
      child.kill('SIGTERM')
    }

    expect(await exited).to.deep.equal([0, null])
  })

  it('stops cleanly when its terminal is closed', async function () {
    needs(this, 'script of util-linux')
    const log = join(folder, 'log')
    const command = `exec '${process.execPath}' '${MAIN}' node --init --data '${data}' --log-level info 2> '${log}'`
    const terminal = spawn('script', ['--quiet', '--command', command, '/dev/null'], {
      stdio: ['pipe', 'ignore', 'ignore'],
      env: { ...process.env, SHELL: '/bin/sh' }
    })
    const node = await serving().finally(() => terminal.kill('SIGKILL'))

    // without its parent, it may remain a zombie
    const isZombie = async (): Promise<boolean> =>
      await readFile(`/proc/${node.pid}/stat`, 'latin1').then(stat => stat.includes(') Z '), () => true)
    await eventually('it has exited', async () => !await isRunning(node) || await isZombie())
    expect(await readLockHolder(data)).to.equal(undefined)
    expect(await readFile(log, 'utf8')).to.include('stopping').and.not.include('Assertion')
  })
})
