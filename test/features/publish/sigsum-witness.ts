/** Runs Sigsum's witness, a program that knows nothing of Catenary. */
import { execFile, spawn, spawnSync } from 'node:child_process'
import { createHash } from 'node:crypto'
import { once } from 'node:events'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { freePorts } from '../../../src/node/start/free-ports.js'
import { loadOrMakeKey } from '../../../src/transport/keys.js'

export interface Witness {
  readonly name: string
  /** its line in a policy */
  readonly line: string
  stop(): Promise<void>
}

export function hasSigsum (): boolean {
  return spawnSync('sigsum-witness', ['--version']).error == null
}

/** Returns the only origin that it accepts for the log in `folder/public`, and creates that log's key. */
export async function sigsumOrigin (folder: string): Promise<string> {
  const { publicKey } = await loadOrMakeKey(join(folder, 'public.key'))

  return `sigsum.org/v1/tree/${createHash('sha256').update(publicKey.raw).digest('hex')}`
}

/** Starts a witness for the log that is published in `folder/public`. It may not be listening yet. */
export async function startSigsum (folder: string): Promise<Witness> {
  const sigsumKey = async (line: string): Promise<string> =>
    (await promisify(execFile)('sigsum-key', line.split(' '), { cwd: folder })).stdout.trim()
  await sigsumKey('from-vkey -k public/log.vkey -o log.pub')
  await sigsumKey('generate -o witness')
  const name = `sigsum.org/v1/witness/${await sigsumKey('to-hash -k witness.pub')}`
  const key = await sigsumKey(`to-vkey -k witness.pub -n ${name} -t cosignature/v1`)
  const address = `127.0.0.1:${(await freePorts(1))[0]}`
  const child = spawn('sigsum-witness', ['-k', 'witness', '--log-key', 'log.pub', '--state-file', 'state', address], {
    cwd: folder,
    stdio: 'ignore',
    env: { ...process.env, GODEBUG: 'httpmuxgo121=0' }
  })
  const exited = once(child, 'exit')

  return {
    name,
    line: `witness ${name} ${key} http://${address}`,
    async stop () {
      child.kill()
      await exited
    }
  }
}
