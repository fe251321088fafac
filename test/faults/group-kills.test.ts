import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { fileURLToPath } from 'node:url'
import { expect } from 'chai'
import { decodeGroupBlock } from '../../src/features/groups/rules/codec.js'
import { heightsOf } from '../../src/chain/heights.js'
import { eventually } from '../cluster/eventually.js'
import { ProcessCluster } from '../cluster/process-cluster.js'
import type { Client, Stream } from '../../src/api/surface.js'

const BLOCKS = 600
const MAIN = fileURLToPath(new URL('../../src/bin/catenary.js', import.meta.url))

/** How often each block was acknowledged, by what the group has decided. */
async function acknowledged (client: Client, group: string): Promise<number[]> {
  const counts = Array<number>(BLOCKS).fill(0)
  for await (const { data } of (await client.openStream(group)).stream()) {
    for (const command of decodeGroupBlock(data).commands) {
      if (command.type === 'acked') {
        ;[...heightsOf(command.runs)].forEach(height => {
          counts[height]!++
        })
      }
      expect(command.type).to.not.be.oneOf(['deadLettered', 'moved', 'paused'])
    }
  }

  return counts
}

describe('a consumer group whose members and coordinator are killed', () => {
  let cluster: ProcessCluster
  let client: Client

  before(async () => {
    cluster = await ProcessCluster.start(3)
    client = await cluster.connect()
  })
  after(async () => {
    await cluster.stop()
  })

  const write = async (stream: Stream, from: number, to: number): Promise<void> => {
    const writer = stream.writer()
    for (let n = from; n < to; n++) {
      writer.write(`${n}`)
    }
    await writer.close()
  }

  it('delivers every block until it is acknowledged, and loses none', async () => {
    const stream = await client.createStream('orders', { content: 'bytes' })
    const group = stream.group('billing', { from: 'start' })
    const { stream: id } = await group.create()
    await write(stream, 0, BLOCKS / 3)

    // a member that is a process, and dies while it holds blocks; its commands end when their output is no longer read
    const command = 'while sleep 0.2; do echo busy >&2; done'
    const peers = cluster.nodes.flatMap(({ addresses }) => addresses).join()
    const doomed = spawn(process.execPath, [
      MAIN,
      'consume',
      'orders',
      '--group',
      'billing',
      '--exec',
      command,
      '--concurrency',
      '10'
    ], { env: { ...process.env, CATENARY_PEERS: peers }, stdio: 'ignore' })
    const ended = once(doomed, 'exit')
    await eventually('it has blocks', async () => (await group.members()).some(({ holds }) => holds >= 10))

    const seen = new Map<number, number>()
    const ending = new AbortController()
    const others = [client, await cluster.connect()].map(async client => {
      await (await client.openStream('orders')).group('billing').consume(({ record: { data } }) => {
        const n = Number(Buffer.from(data).toString())
        seen.set(n, (seen.get(n) ?? 0) + 1)
      }, { concurrency: 20, signal: ending.signal })
    })
    await eventually('the others have handled what they can get', () => seen.size >= BLOCKS / 3 - 100)
    doomed.kill('SIGKILL')
    await ended
    await eventually('what it had is at others', () => seen.size === BLOCKS / 3)

    const coordinator = await cluster.masterOf(client, await client.openStream(id))
    const writing = write(stream, BLOCKS / 3, BLOCKS)
    await coordinator.kill('SIGKILL')
    await writing
    await eventually('all is handled without the node', () => seen.size === BLOCKS)
    await coordinator.restart()
    await eventually('all of it is decided', async () => (await group.info()).lagRecords === 0)
    ending.abort()
    await Promise.all(others)

    expect([...seen.keys()].sort((a, b) => a - b)).to.deep.equal(Array.from({ length: BLOCKS }, (_, n) => n))
    expect(await acknowledged(client, id)).to.deep.equal(Array<number>(BLOCKS).fill(1))
  })
})
