import { randomBytes } from 'node:crypto'
import { expect } from 'chai'
import { StreamUnavailableError } from '../../../src/base/errors.js'
import { failureOf } from '../../cluster/eventually.js'
import { CalmCluster } from './calm-cluster.js'
import { OPERATOR } from './keys.js'
import type { Stream } from '../../../src/api/surface.js'

const MIB = 1024 * 1024
/** bandwidths in bytes per ms */
const TEN_MBIT = 1_250
const ONE_MBIT = 125
const DRIBBLING = 30

/** Returns true for a line of a log about an election, or about a connection that has failed. */
function isTrouble (line: string): boolean {
  const [, segment, epoch] = /segment (\d+), in epoch (\d+)/.exec(line) ?? []

  // without elections, each segment has one epoch
  return Number(epoch) > Number(segment) + 1 || /replication stream|stopped coordinating|will retry/.test(line)
}

describe('a block of 8 MiB on a slow link', () => {
  const value = randomBytes(8 * MIB - 1024)
  let cluster: CalmCluster
  let stream: Stream
  /** what the nodes have logged about elections and their connections since the links became slow */
  let troubles: string[] = []

  beforeEach(async () => {
    const trace = (line: string): void => {
      if (isTrouble(line)) {
        troubles.push(line)
      }
    }
    cluster = new CalmCluster(1, 3, { moves: false, largeFrames: true, trace })
    const settings = { content: 'records', keyIndex: true, recordBytesMax: 8 * MIB } as const
    stream = await cluster.until(cluster.operator.createStream('scans', settings))
  })

  afterEach(() => {
    cluster.end()
  })

  const nodes = (): string[] => cluster.machines.map(({ peerId }) => peerId)

  function limit (peers: readonly string[], bytesPerMs: number): void {
    for (const peer of peers) {
      for (const node of nodes()) {
        cluster.network.limit(peer, node, bytesPerMs)
        cluster.network.limit(node, peer, bytesPerMs)
      }
    }
    troubles = []
  }

  /** Waits for a call for up to ten minutes, and returns how often the block has crossed slow links meanwhile. */
  async function crossingsOf (call: Promise<unknown>): Promise<number> {
    const beforeBytes = cluster.network.limitedBytes
    let isSettled = false
    const settled = Promise.allSettled([call]).then(() => {
      isSettled = true
    })
    await cluster.pass(600_000, () => isSettled)
    await cluster.until(settled)
    await call

    return Math.round((cluster.network.limitedBytes - beforeBytes) / value.length)
  }

  const writes: Record<string, () => Promise<unknown>> = {
    'an append': async () => await stream.append({ key: 'scan', value }),
    'an append that waits for all shards': async () => await stream.append({ key: 'scan', value }, { ack: 'all' }),
    'a transaction': async () =>
      await cluster.operator.transaction(tx => {
        tx.append(stream, { key: 'scan', value })
      })
  }
  const reads: Record<string, (token: string) => Promise<unknown>> = {
    'a fetch': async token => await stream.fetch(token),
    'a poll': async () => expect(await stream.poll()).to.have.length(1),
    'a proof': async () => await stream.prove({ height: (await stream.heightOf('end')) - 1 }),
    'a group': async () => await (await stream.group('viewers', { from: 'start' }).next())!.ack()
  }

  for (const [speed, bytesPerMs] of [['10 Mbit/s', TEN_MBIT], ['1 Mbit/s', ONE_MBIT]] as const) {
    for (const [name, write] of Object.entries(writes)) {
      it(`is sent once by ${name} at ${speed}`, async () => {
        limit([OPERATOR], bytesPerMs)
        expect(await crossingsOf(write())).to.equal(1)
      })
    }

    for (const [name, read] of Object.entries(reads)) {
      it(`is received once by ${name} at ${speed}`, async () => {
        const { token } = await cluster.until(stream.append({ key: 'scan', value }))
        limit([OPERATOR], bytesPerMs)
        expect(await crossingsOf(read(token))).to.equal(1)
      })
    }
  }

  for (const [name, write] of Object.entries(writes)) {
    it(`is replicated for ${name} without an election`, async () => {
      limit(nodes(), TEN_MBIT / 2)
      const crossings = await crossingsOf(write().then(async () => await cluster.sleep(30_000)))

      expect(troubles).to.deep.equal([])
      // a transaction is replicated by its coordinator first, which then forwards it to the stream's master
      expect(crossings).to.equal(name === 'a transaction' ? 5 : 2)
    })
  }

  for (const name of ['doctors', 'nurses', 'students', 'auditors']) {
    // Some of these groups have their coordinator on the node that sends the block, so its answers wait behind it.
    it(`doesn't end the session of a member of the group "${name}"`, async () => {
      await cluster.until(stream.append({ key: 'scan', value }))
      limit([OPERATOR], ONE_MBIT)
      const delivery = stream.group(name, { from: 'start' }).next()

      expect(await crossingsOf(delivery.then(async first => await first!.ack()))).to.equal(1)
    })
  }

  it('is received once from each of the two shards that a table asks', async () => {
    await cluster.until(stream.append({ key: 'scan', value }))
    limit([OPERATOR], ONE_MBIT)
    expect(await crossingsOf(stream.table().get('scan'))).to.equal(2)
  })

  it('is copied to a node that has missed its segment', async () => {
    const { master } = await cluster.until(stream.info())
    const absent = cluster.machines.find(({ peerId }) => peerId !== master?.peerId)!
    absent.die(true)
    await cluster.until(stream.append({ key: 'scan', value }))
    await cluster.until(stream.lock())
    await cluster.pass(5_000)
    limit(nodes(), TEN_MBIT / 2)
    absent.start(cluster.cluster)

    expect(await crossingsOf(cluster.sleep(60_000))).to.equal(1)
    expect(troubles.filter(line => line.includes('DeadlineError'))).to.deep.equal([])
  })

  it('is received behind a transfer that was abandoned', async () => {
    const single = await cluster.until(
      cluster.operator.createStream('single', { content: 'bytes', replication: 1, recordBytesMax: 8 * MIB })
    )
    const { token } = await cluster.until(single.append(value))
    limit([OPERATOR], 1.25 * ONE_MBIT)
    const fetchTwice = async (): Promise<void> => {
      const first = new AbortController()
      const abandoned = failureOf(single.fetch(token, { signal: first.signal }))
      await cluster.sleep(1_000)
      first.abort()
      await abandoned
      await single.fetch(token)
    }

    expect(await crossingsOf(fetchTwice())).to.equal(2)
  })

  it('is given up if the nodes send it below the minimum rate', async () => {
    const { token } = await cluster.until(stream.append({ key: 'scan', value }))
    limit([OPERATOR], DRIBBLING)

    expect(await cluster.until(failureOf(stream.fetch(token)))).to.be.instanceOf(StreamUnavailableError)
  })
})
