/**
 * Runs the transports of the AI SDK and TanStack AI, StreamDB and the Yjs provider against three nodes, as they are
 * published. Each writes at one node, and reads at another. The first three then run again with a link as the URL for
 * reads, which is all that a reader without a login has by then.
 */
import { deepStrictEqual } from 'node:assert'
import { execFile } from 'node:child_process'
import { randomUUID } from 'node:crypto'
import { copyFile, symlink } from 'node:fs/promises'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { connect } from '../../../src/api/connect.js'
import { startTestnet } from '../../../src/cli/testnet/testnet.js'
import { OPERATOR_KEY_FILE } from '../../../src/transport/keys.js'
import { npmPackage, SCRIPTS } from '../kafka-logins/programs.js'

const COMPANIONS = [
  '@durable-streams/client@0.2.7',
  '@durable-streams/state@0.3.1',
  '@durable-streams/tanstack-ai-transport@0.0.9',
  '@durable-streams/y-durable-streams@0.2.7',
  '@tanstack/ai-client@1.4.0',
  '@tanstack/db@0.15.2',
  'ai@6.0.357',
  'lib0@0.2.121',
  'y-protocols@1.0.7',
  'yjs@13.6.33',
  'zod@4.7.4'
]
const TIMEOUT_MS = 60_000

/** The keys have the forms that the libraries' guides use. */
const PROGRAMS = [
  { title: 'AI SDK', name: 'aiSdk', stream: 'chat', newKey: () => `1/${randomUUID()}` },
  { title: 'TanStack AI', name: 'tanStack', stream: 'chat', newKey: randomUUID },
  { title: 'StreamDB', name: 'streamDb', stream: 'todos', newKey: randomUUID }
]

export async function checkPublishedPrograms (folder: string): Promise<void> {
  const modules = join(npmPackage('@durable-streams/aisdk-transport', '0.0.7', ...COMPANIONS), '../..')
  await symlink(modules, join(folder, 'node_modules'))
  await copyFile(join(SCRIPTS, 'http/programs.js'), join(folder, 'programs.mjs'))
  const failed: string[] = []
  const run = async (title: string, ...args: string[]): Promise<void> => {
    try {
      await promisify(execFile)(process.execPath, ['programs.mjs', ...args], { cwd: folder, timeout: TIMEOUT_MS })
      console.log(`${title}: works`)
    } catch (err) {
      console.log(`${title}: FAILS\n${(err as Error).message}`)
      failed.push(title)
    }
  }

  const data = join(folder, 'cluster')
  const testnet = await startTestnet({ nodes: 3, data, httpApi: true })
  try {
    const [writing, , reading] = testnet.httpServers as [string, string, string]
    for (const { title, name, stream, newKey } of PROGRAMS) {
      const path = `/v1/stream/${stream}/${newKey()}`
      await run(title, name, writing + path, reading + path)
    }
    await run('Yjs', 'yjs', writing)

    await using operator = await connect({ peers: testnet.peers, keyFile: join(data, OPERATOR_KEY_FILE) })
    await operator.access.revoke({ subject: '*', streams: '*' })
    await operator.access.grant({ subject: '*', rights: ['append'], streams: '*' })
    for (const { title, name, stream, newKey } of PROGRAMS) {
      const key = newKey()
      const url = `${writing}/v1/stream/${stream}/${key}`
      const created = await fetch(url, { method: 'PUT', headers: { 'content-type': 'application/json' } })
      deepStrictEqual(created.status, 201)
      const link = await (await operator.openStream(stream)).link(key)
      await run(`${title}, with a link`, name, url, reading + link)
    }
  } finally {
    await testnet.stop()
  }
  deepStrictEqual(failed, [])
}
