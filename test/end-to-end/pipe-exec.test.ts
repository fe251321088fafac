import { PassThrough, Writable } from 'node:stream'
import { expect } from 'chai'
import { run } from '../../src/cli/run.js'
import { eventually } from '../cluster/eventually.js'
import { LocalCluster } from '../cluster/local-cluster.js'
import { patientClock } from '../patient-clock.js'
import type { ConnectOptions } from '../../src/api/connect.js'
import type { Backend } from '../../src/cli/backend.js'
import type { Stream } from '../../src/api/surface.js'

class Sink extends Writable {
  text = ''

  override _write (chunk: Uint8Array, _encoding: string, done: () => void): void {
    this.text += Buffer.from(chunk).toString()
    done()
  }
}

interface Running {
  readonly done: Promise<number>
  readonly stderr: Sink
  readonly stop: () => void
}

/** reads a block, and does something */
const program = (code: string): string => `exec ${process.execPath} -e '
const { readSync, writeSync } = require("node:fs")
const answer = data => { const length = Buffer.alloc(4); length.writeUInt32LE(data.length); writeSync(1, Buffer.concat([length, Buffer.from(data)])) }
const read = size => { const bytes = Buffer.alloc(size); for (let at = 0; at < size;) { const n = readSync(0, bytes, at, size - at); if (n === 0) process.exit(0); at += n } return bytes }
const wait = ms => Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, ms)
for (;;) { const data = read(read(4).readUInt32LE()).toString(); ${code} }'`

describe('--exec', () => {
  let cluster: LocalCluster

  before(async () => {
    cluster = await LocalCluster.start(1)
  })
  after(async () => {
    await cluster.stop()
  })

  const pipe = (name: string, command: string, source = 'source'): Running =>
    start(['pipe', source, name, '--name', 'p', '--exec', command])
  const start = (args: string[], cwd = '/', options: Partial<ConnectOptions> = {}): Running => {
    const [stdout, stderr, stdin] = [new Sink(), new Sink(), new PassThrough()]
    const interrupt = new AbortController()
    const backend = { connect: async () => await cluster.operator(options) } as unknown as Backend
    const terminal = {
      stdin,
      stdout,
      stderr,
      cwd,
      env: { ...process.env, CATENARY_PEERS: cluster.file.nodes.flatMap(({ addresses }) => addresses).join() },
      interrupt: interrupt.signal,
      startedAtMs: Date.now()
    }
    return {
      done: run(args, terminal, backend),
      stderr,
      stop: () => {
        interrupt.abort(new Error('stopped'))
      }
    }
  }
  const read = async (stream: Stream): Promise<string[]> => {
    const blocks: string[] = []
    for await (const { data } of stream.stream()) {
      blocks.push(Buffer.from(data).toString())
    }
    return blocks
  }

  it('stops at a command that answers a block more than once, and does not use the extra answer for another block', async () => {
    const client = await cluster.operator()
    const source = await client.createStream('source', { content: 'bytes', replication: 1 })
    const target = await client.createStream('twice', { content: 'bytes', replication: 1 })
    const writer = source.writer()
    for (let n = 0; n < 200; n++) {
      writer.write(`${n}`)
    }
    await writer.close()
    await source.lock()
    const { done, stderr } = pipe('twice', program('answer(data); answer("again " + data)'))
    expect(await done).to.equal(1)
    expect(stderr.text).to.contain('more than once')
    // a late reply is noticed as soon as it arrives
    expect((await read(target)).length).to.be.below(100)
  })

  it('ends a command that does not end with its input', async () => {
    await (await cluster.operator()).createStream('deaf', { content: 'bytes', replication: 1 })
    const { done, stderr, stop } = pipe('deaf', 'echo started >&2; sleep 1000; echo')
    await eventually('its program has started', () => stderr.text.includes('started'))
    stop()
    expect(await done).to.equal(0)
    await eventually('its program has ended', () => !process.getActiveResourcesInfo().includes('ProcessWrap'))
  })

  it('stops consume if the shell does not start, and leaves the block to others', async () => {
    const client = await cluster.operator()
    const jobs = await client.createStream('jobs', { content: 'bytes', replication: 1 })
    await jobs.append('one')
    const consume = ['consume', 'jobs', '--group', 'workers', '--from', 'start', '--limit', '1', '--exec']
    // a member that takes more than five seconds to leave counts as crashed, and its block as delivered
    const failing = start([...consume, 'true'], '/no/such/folder', { clock: patientClock })

    expect(await failing.done).to.equal(1)
    expect(failing.stderr.text).to.include('could not run the command, because the shell did not start: spawn /bin/sh')
    const working = start([...consume, 'echo "delivery $CATENARY_DELIVERIES" >&2'])
    expect(await working.done).to.equal(0)
    expect(working.stderr.text).to.include('delivery 1\n')
  })

  it('gives a command the values of records, and keeps their keys, headers and tombstones', async () => {
    const client = await cluster.operator()
    const [users, loud] = [
      await client.createStream('users', { replication: 1, content: 'records' }),
      await client.createStream('loud', { replication: 1, content: 'records' })
    ]
    await users.append({ key: 'ada', headers: { by: 'test' }, value: 'London' })
    await users.append({ key: 'alan', value: null })
    await users.append({ key: 'grace', value: 'Arlington' })
    await users.lock()
    expect(await pipe('loud', program('answer(data.toUpperCase())'), 'users').done).to.equal(0)

    const records: string[] = []
    for await (const block of loud.stream()) {
      const { key, headers, value } = block.parts()
      records.push(
        [key, ...headers.map(({ value }) => value), value].map(part =>
          part == null ? 'none' : Buffer.from(part).toString()
        ).join()
      )
    }
    expect(records).to.deep.equal(['ada,test,LONDON', 'alan,none', 'grace,ARLINGTON'])
  })
})
