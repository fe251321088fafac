import { expect } from 'chai'
import {
  AckTimeoutError,
  BrokenChainError,
  DeadlineError,
  InvalidCertificateError,
  StreamUnavailableError
} from '../../src/base/errors.js'
import { appendNumbers, numbers, rejection, setup, text } from './support.js'
import type { StreamSettings } from '../../src/api/surface.js'
import type { AppendAck } from '../../src/protocols/append/service.js'
import type { Setup } from './support.js'

describe('a client whose master gives false answers', () => {
  let all: Setup
  /** the nodes that were reported, with the class of the error */
  let reported: unknown[]

  async function start (settings?: StreamSettings, deadlineMs = 5_000): Promise<void> {
    reported = []
    all = await setup({
      deadlineMs,
      onInvalidData: (node, err) => {
        reported.push([node, err.constructor])
        all.cluster.elect(all.cluster.node(1))
      }
    }, settings)
  }
  afterEach(async () => all.client.close())

  /** Appends other blocks, and returns a true receipt that covers them too. */
  function withLaterReceipt (ack: AppendAck): AppendAck {
    all.log.put(numbers(0, 40).map(data => Buffer.from(data)))

    return { ...ack, receipt: all.log.receipt() }
  }

  const LIES: Record<string, (ack: AppendAck) => AppendAck> = {
    'no receipt': ack => ({ ...ack, receipt: undefined }),
    'a receipt without signatures': ack => ({ ...ack, receipt: { ...ack.receipt!, signatures: [] } }),
    'a receipt whose signatures are of another claim': ack => ({ ...ack, receipt: { ...ack.receipt!, epoch: 9 } }),
    'a true receipt without an anchor': withLaterReceipt,
    'a true receipt with a false anchor': ack => ({
      ...withLaterReceipt(ack),
      anchor: { blocksBytes: new Uint8Array(15 * 67).map((_, at) => at % 67 === 33 ? 0x40 : 0), path: [ack.lastHash] }
    })
  }
  for (const [lie, ackAs] of Object.entries(LIES)) {
    it(`reports ${lie}, and gets a true one for the same block elsewhere`, async () => {
      await start()
      all.cluster.node(0).ackAs = ackAs
      const { height, receipt } = await all.stream.append('mine', { proof: true })

      expect(reported).to.deep.equal([[all.cluster.node(0).peerId, InvalidCertificateError]])
      expect([height, receipt]).to.deep.equal([0, all.log.receipt()])
      expect(all.log.data.map(text).filter(data => data === 'mine')).to.have.length(1)
    })
  }

  it("reports a true receipt of a block that is called erased but isn't, and so could have any data", async () => {
    await start({ erasable: true })
    const master = all.cluster.node(0)
    master.ackAs = ack => {
      const cursor = master.requests[0]!.frame.cursor()
      cursor.next()
      return { ...ack, stored: { salts: cursor.dataHash, erased: Uint8Array.of(1) } }
    }
    await all.stream.append('mine', { proof: true })

    expect(reported).to.deep.equal([[master.peerId, BrokenChainError]])
  })

  it('verifies the signatures again if only they differ from the last receipt', async () => {
    await start()
    const writer = all.stream.writer({ proof: true })
    const { receipt } = await writer.append('first')
    all.cluster.node(0).ackAs = ack => ({ ...ack, receipt: { ...receipt!, signatures: [] } })
    await writer.append('second')

    expect(reported).to.have.length(1)
  })

  it('names the shards that have not signed the receipt of an append to all', async () => {
    await start()
    all.cluster.node(0).ackAs = ack => ({ ...ack, receipt: all.log.receipt() })

    expect(await rejection(all.stream.append('x', { ack: 'all', proof: true }))).to.be.instanceOf(AckTimeoutError)
      .with.deep.property('missing', [all.cluster.node(2).peerId])
  })

  it('takes no acknowledgement from a node without a shard of the segment', async () => {
    await start({ replication: 2 })
    all.cluster.elect(all.cluster.node(2))
    await all.stream.append('x')

    expect(reported).to.deep.equal([[all.cluster.node(2).peerId, InvalidCertificateError]])
    expect(all.cluster.node(1).requests).to.have.length(1)
  })

  it('fails at its deadline if the node stays master', async () => {
    await start({}, 100)
    for (const node of all.cluster.nodes) {
      node.ackAs = LIES['a receipt without signatures']
    }

    expect(await rejection(all.stream.append('x', { proof: true }))).to.be.instanceOf(DeadlineError)
      .with.property('message').that.includes('0 of 3 copies are no majority')
  })

  it('gives a revocation that a node has acknowledged and dropped to another node', async () => {
    await start()
    for (const node of all.cluster.nodes.slice(0, 2)) {
      node.dropsChanges = true
    }
    await all.client.access.revoke({ subject: all.client.peerId, rights: ['read'], streams: 'orders' })

    expect(all.connector.commands.map(({ change }) => change.revoked?.pattern)).to.deep.equal(['orders'])
  })

  it('fails a change that no seal shows', async () => {
    await start({}, 100)
    await appendNumbers(all.stream, 0, 1)
    all.cluster.node(0).dropsChanges = true

    for (
      const change of [
        async () => all.stream.alter({ retention: { segments: 5 } }),
        async () => all.stream.trim({ before: 'end' }),
        async () => all.stream.lock()
      ]
    ) {
      expect(await rejection(change())).to.be.instanceOf(StreamUnavailableError)
        .with.property('message').that.includes('reported a change that no certified seal shows')
    }
  })
})
