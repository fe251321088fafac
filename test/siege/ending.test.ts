import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdtemp, readdir, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as delay } from 'node:timers/promises'
import { fileURLToPath } from 'node:url'
import { expect } from 'chai'
import { isRunning } from '../../src/base/process-mark.js'
import { readLockHolder } from '../../src/node/start/lock-holder.js'
import type { LockHolder } from '../../src/node/start/lock-holder.js'

const SIEGE = fileURLToPath(new URL('../../scripts/stress/siege.js', import.meta.url))
const LOOK_EVERY_MS = 50

describe('a siege that is ended', () => {
  it('leaves no node and no folder behind', async () => {
    const folder = await mkdtemp(join(tmpdir(), 'catenary-ending-'))
    const child = spawn(process.execPath, [SIEGE, '--loopback'], {
      env: { ...process.env, TMPDIR: folder },
      stdio: 'ignore'
    })
    try {
      const exited = once(child, 'exit')
      let node: LockHolder | undefined
      while (node == null) {
        await delay(LOOK_EVERY_MS)
        node = await readLockHolder(join(folder, (await readdir(folder))[0] ?? '', 'testnet/node-1'))
      }
      child.kill('SIGTERM')
      await exited

      expect(await isRunning(node)).to.equal(false)
      expect(await readdir(folder)).to.deep.equal([])
    } finally {
      child.kill('SIGKILL')
      await rm(folder, { recursive: true, force: true, maxRetries: 5 })
    }
  })
})
