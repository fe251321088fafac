import { execFile, spawn } from 'node:child_process'
import { existsSync } from 'node:fs'
import { mkdtemp, rm } from 'node:fs/promises'
import { once } from 'node:events'
import { createInterface } from 'node:readline'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { fileURLToPath } from 'node:url'
import { expect } from 'chai'
import { connect } from '../../src/api/connect.js'
import { loadKey, OPERATOR_KEY_FILE } from '../../src/transport/keys.js'
import { eventually } from '../cluster/eventually.js'
import type { ChildProcess } from 'node:child_process'
import type { Client } from '../../src/api/surface.js'

const MAIN = fileURLToPath(new URL('../../src/bin/catenary.js', import.meta.url))
const run = promisify(execFile)

/** A node that serves, as a process of its own. */
interface Served {
  readonly peerId: string
  readonly addresses: readonly string[]
  readonly child: ChildProcess
}

describe('nodes that are started manually', () => {
  let root: string
  let operator: Client
  const served: Served[] = []
  const folder = (name: string): string => join(root, name)

  async function start (...args: string[]): Promise<Served> {
    const child = spawn(process.execPath, [MAIN, 'node', ...args], { stdio: ['ignore', 'pipe', 'inherit'] })
    for await (const line of createInterface({ input: child.stdout })) {
      const node = { ...JSON.parse(line) as Served, child }
      served.push(node)
      return node
    }
    throw new Error(`node ${args.join(' ')} did not serve`)
  }

  async function say (...args: string[]): Promise<string> {
    const { stdout } = await run(process.execPath, [
      MAIN,
      ...args,
      '--key',
      join(folder('a'), OPERATOR_KEY_FILE),
      '--peer',
      served.at(-1)!.addresses[0]!
    ])

    return stdout.trim()
  }

  before(async () => {
    root = await mkdtemp(join(tmpdir(), 'catenary-by-hand-'))
  })
  after(async () => {
    await operator.close()
    await Promise.all(
      served.filter(({ child }) => child.exitCode == null).map(async ({ child }) => {
        child.kill('SIGTERM')
        await once(child, 'exit')
      })
    )
    await rm(root, { recursive: true, force: true })
  })

  it('create a cluster, admit another node, and transfer their segments to it', async () => {
    const first = await start('--data', folder('a'), '--init', '--zone', 'left')
    operator = await connect({
      peers: first.addresses,
      privateKey: await loadKey(join(folder('a'), OPERATOR_KEY_FILE))
    })
    await operator.createStream('orders', { content: 'bytes', segmentBytes: 64 * 1024 })
    const second = await start('--data', folder('b'), '--join', await say('cluster', 'ticket'), '--zone', 'right')
    const listed = await say('node', 'list')
    expect(listed).to.include(first.peerId).and.include(second.peerId).and.include('left').and.include('right')

    await operator.cluster.drain(first.peerId, { acceptFewerCopies: true })
    await eventually(
      'the first node is free to go',
      async () => (await operator.cluster.needed(first.peerId)).length === 0,
      90_000
    )
    const gone = once(first.child, 'exit')
    await say('node', 'remove', first.peerId)
    expect((await gone)[0]).to.equal(1)
    expect((await operator.listStreams()).map(({ name }) => name)).to.include('orders')
  })

  it('restart with the content of their data directories', async () => {
    const { child, peerId } = served.pop()!
    child.kill('SIGTERM')
    await once(child, 'exit')

    expect((await start('--data', folder('b'))).peerId).to.equal(peerId)
    expect((await operator.cluster.nodes()).map(node => node.peerId)).to.deep.equal([peerId])
  })

  it('wait for the nodes that they join if all of them are down', async () => {
    const ticket = await say('cluster', 'ticket')
    const { child, peerId } = served.pop()!
    child.kill('SIGTERM')
    await once(child, 'exit')

    const joining = start('--data', folder('c'), '--join', ticket)
    await eventually('it has a key, and looks for them', () => existsSync(join(folder('c'), 'key')))
    await start('--data', folder('b'))
    const joined = await joining
    await eventually('both belong to the cluster', async () => (await operator.cluster.nodes()).length === 2)
    expect((await operator.cluster.nodes()).map(node => node.peerId)).to.have.members([peerId, joined.peerId])
  })
})
