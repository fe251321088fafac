import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdtemp, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { expect } from 'chai'
import { eventually } from '../cluster/eventually.js'
import { ProcessCluster } from '../cluster/process-cluster.js'
import type { ChildProcess } from 'node:child_process'
import type { Client, StreamRecord } from '../../src/api/surface.js'

const BLOCKS = 3_000
const MAIN = fileURLToPath(new URL('../../src/bin/catenary.js', import.meta.url))

/** as the module below has it */
function mapped (n: number): string | undefined {
  return n % 3 === 0 ? undefined : `made of ${n}`
}

describe('a pipeline that is killed, and whose nodes are killed', () => {
  let cluster: ProcessCluster
  let client: Client
  let folder: string
  const running = new Set<ChildProcess>()

  before(async () => {
    folder = await mkdtemp(join(tmpdir(), 'catenary-map-'))
    await writeFile(
      join(folder, 'map.mjs'),
      'export default ({ data }) => Number(Buffer.from(data).toString()) % 3 === 0 ? undefined : `made of ${Buffer.from(data)}`\n'
    )
    cluster = await ProcessCluster.start(3)
    client = await cluster.connect()
  })
  after(async () => {
    await Promise.all([...running].map(async pipe => {
      await kill(pipe)
    }))
    await cluster.stop()
    await rm(folder, { recursive: true, force: true })
  })

  const start = (key: string): ChildProcess => {
    const peers = cluster.nodes.flatMap(({ addresses }) => addresses).join()
    const args = ['pipe', 'source', 'target', '--name', 'thirds', '--map', 'map.mjs', '--key', join(folder, key)]
    const pipe = spawn(process.execPath, [MAIN, ...args], {
      cwd: folder,
      env: { ...process.env, CATENARY_PEERS: peers },
      stdio: 'ignore'
    })
    running.add(pipe)
    return pipe
  }
  const kill = async (pipe: ChildProcess): Promise<void> => {
    running.delete(pipe)
    if (pipe.exitCode == null && pipe.signalCode == null) {
      const ended = once(pipe, 'exit')
      pipe.kill('SIGKILL')
      await ended
    }
  }

  it('has written the result of its map for each block, once and in order', async () => {
    const source = await client.createStream('source', { content: 'bytes' })
    const target = await client.createStream('target', { content: 'bytes' })
    for (const key of ['one.key', 'two.key']) {
      const made = spawn(process.execPath, [MAIN, 'key', 'new', join(folder, key)], { stdio: 'ignore' })
      expect(await once(made, 'exit')).to.deep.equal([0, null])
    }

    const writer = source.writer()
    let written = 0
    const write = async (count: number): Promise<void> => {
      for (const end = written + count; written < end; written++) {
        writer.write(`${written}`)
      }
      await writer.flush()
    }
    const arrived = async (most: number): Promise<void> => {
      await eventually(`the target has what is made of ${most} blocks`, async () => {
        const { token } = await target.tail()
        const last = token == null
          ? -1
          : Number(Buffer.from((await target.fetch(token)).data).toString().slice('made of '.length))
        return last >= most - 2
      }, 90_000)
    }

    let pipe = start('one.key')
    await write(1_000)
    await arrived(500)
    await kill(pipe)
    await write(200)
    // of the same key: it continues immediately
    pipe = start('one.key')
    await arrived(1_200)

    const master = await cluster.masterOf(client, target)
    await Promise.all([master.kill('SIGKILL'), write(300)])
    await arrived(1_500)
    await master.restart()

    // one that stands by takes over from one that is killed
    const standby = start('two.key')
    await write(500)
    await kill(pipe)
    await write(BLOCKS - written)
    await writer.close()
    await arrived(BLOCKS)

    const blocks: string[] = []
    for await (const { data } of target.stream()) {
      blocks.push(Buffer.from(data).toString())
    }
    expect(blocks).to.deep.equal(Array.from({ length: BLOCKS }, (_, n) => mapped(n)).filter(block => block != null))

    const map = ({ data }: StreamRecord): string | undefined => mapped(Number(Buffer.from(data).toString()))
    const pipeline = target.pipeline('thirds')
    await eventually(
      'it has noted how far it is',
      async () => (await pipeline.info()).upTo === (await source.tail()).end
    )
    expect(await pipeline.verify({ map })).to.deep.equal({
      records: blocks.length,
      leftOut: BLOCKS - blocks.length,
      notCheckable: 0,
      ofLostRecords: 0,
      erased: 0,
      isMapChecked: true
    })
    expect(await pipeline.verify({ map: () => 'something else' }).catch((err: unknown) => err)).to.have.property(
      'name',
      'BrokenChainError'
    )
    expect(await pipeline.info()).to.include({ isRunning: true, source: source.id })
    await kill(standby)
  })
})
