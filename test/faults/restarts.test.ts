import { expect } from 'chai'
import { CatenaryError, ClosedError } from '../../src/api/index.js'
import { eventually, failureOf } from '../cluster/eventually.js'
import { ProcessCluster } from '../cluster/process-cluster.js'
import type { Client, Stream } from '../../src/api/surface.js'

describe('nodes that restart after a kill', () => {
  let cluster: ProcessCluster
  let client: Client
  /** with a client that gives up soon */
  let stream: Stream
  let tokens: string[]

  before(async () => {
    cluster = await ProcessCluster.start(3)
    client = await cluster.connect()
  })

  after(async () => {
    await cluster.stop()
  })

  async function append (name: string, count: number): Promise<void> {
    // of others, a node that restarts serves no data until it has read the catalog, because some may have been erased
    const created = await client.createStream(name, { content: 'bytes', erasable: false })
    tokens = (await Promise.all(
      Array.from({ length: count }, async (_, index) => await created.append(Buffer.from(String(index))))
    )).map(({ token }) => token)
    stream = await (await cluster.connect(undefined, { deadlineMs: 6_000 })).openStream(name)
  }

  it('do not take their own blocks for the whole stream while the others are away', async () => {
    await append('orders', 1000)
    const [survivor, ...others] = cluster.nodes
    await Promise.all(cluster.nodes.map(async node => {
      await node.kill('SIGKILL')
    }))
    await survivor!.restart()

    let blocks = 0
    const reading = (async () => {
      for await (const { data } of stream.stream()) {
        expect(Buffer.from(data).toString()).to.equal(String(blocks++))
      }
    })()
    const failures = await Promise.all([
      failureOf(reading),
      failureOf(stream.verify()),
      failureOf(stream.tail({ fresh: false })),
      failureOf(stream.poll({ after: tokens.at(-1) })),
      failureOf(stream.fetchBatch({ from: tokens[0]!, limit: 1001 }))
    ])
    const fetched = await stream.fetch(tokens.at(-1)!).then(
      ({ data }) => Buffer.from(data).toString(),
      ({ name }: Error) => name
    )
    // it depends on the moment of the kill whether the survivor knows that its blocks are committed, and sends them
    // If a busy machine keeps the survivor from answering in time, the client only reports the two unreachable nodes.
    const undecided = ['NotKnownYetError', 'UnconfirmedError', 'QuorumLostError']
    expect(fetched).to.be.oneOf(undecided)
    expect(failures.map(({ name }) => name).filter(name => !undecided.includes(name))).to.deep.equal([])
    expect(blocks).to.be.at.most(1000)

    await Promise.all(others.map(async node => {
      await node.restart()
    }))
    const patient = await cluster.connect()
    const again = await patient.openStream('orders')
    expect((await again.verify()).entries.data).to.equal(1000)
    expect(Buffer.from((await again.fetch(tokens.at(-1)!)).data).toString()).to.equal('999')
  })

  it('never report a block as missing while all of them restart', async () => {
    await append('invoices', 10)
    const patient = await (await cluster.connect()).openStream('invoices')
    const calls: Record<string, () => Promise<number>> = {
      poll: async () => (await patient.poll()).length,
      'poll after the first': async () => (await patient.poll({ after: tokens[0] })).length + 1,
      'poll after the last': async () => (await patient.poll({ after: tokens[9] })).length + 10,
      tail: async () => (await patient.tail({ fresh: false })).end,
      fetch: async () => (await patient.fetch(tokens[9]!)).height + 1,
      frames: async () => {
        let blocks = 0
        for await (const batch of patient.frames()) {
          blocks += batch.count
        }
        return blocks
      },
      verify: async () => (await patient.verify()).to,
      'the list of streams': async () => (await client.listStreams()).some(({ name }) => name === 'invoices') ? 10 : 0
    }
    const answers = new Set<string>()
    let isOver = false
    let rounds = 0
    const loops = Object.entries(calls).map(async ([name, call]) => {
      while (!isOver) {
        const answer = await call().catch((err: unknown) => {
          expect(err).to.be.instanceOf(CatenaryError)
          // the test has failed, and its clients are closed: calls that fail immediately would starve everything else
          isOver ||= err instanceof ClosedError
          return (err as CatenaryError).retryable ? 10 : String(err)
        })
        if (answer !== 10) {
          answers.add(`${name}: ${answer}`)
        }
        rounds++
      }
    })

    for (let times = 0; times < 2; times++) {
      await Promise.all(cluster.nodes.map(async node => {
        await node.kill('SIGKILL')
      }))
      await Promise.all(cluster.nodes.map(async node => {
        await node.restart()
      }))
      const before = rounds
      await eventually('everything is answered again', () => rounds > before + 40)
    }
    isOver = true
    await Promise.all(loops)
    expect([...answers]).to.deep.equal([])
  })
})
