import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdtemp, open, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { expect } from 'chai'
import { readLockHolder } from '../../src/node/start/lock-holder.js'
import { needs } from '../needs.js'
import { eventually } from './eventually.js'

const MAIN = fileURLToPath(new URL('../../src/bin/catenary.js', import.meta.url))

describe('a node whose log is written to a full disk', () => {
  it('continues to serve', async function () {
    needs(this, '/dev/full')
    const folder = await mkdtemp(join(tmpdir(), 'catenary-unheard-'))
    const full = await open('/dev/full', 'w')
    const child = spawn(process.execPath, [
      MAIN,
      'node',
      '--data',
      join(folder, 'node'),
      '--init',
      '--log-level',
      'info'
    ], { stdio: ['ignore', full.fd, full.fd] })
    const exited = once(child, 'exit')
    try {
      await eventually(
        'it serves',
        async () => (await readLockHolder(join(folder, 'node')))?.addresses.length === 1 || child.exitCode != null
      )
      child.kill('SIGTERM')
      expect(await exited).to.deep.equal([0, null])
    } finally {
      await full.close()
      await rm(folder, { recursive: true, force: true })
    }
  })
})
