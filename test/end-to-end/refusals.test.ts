import { expect } from 'chai'
import { InvalidArgumentError } from '../../src/base/errors.js'
import { idToHash } from '../../src/chain/index.js'
import { encodeRuns } from '../../src/chain/run-codec.js'
import { failureOf } from '../cluster/eventually.js'
import { LocalCluster } from '../cluster/local-cluster.js'
import type { Client } from '../../src/client/index.js'

describe('a refused command', () => {
  let cluster: LocalCluster
  let client: Client

  before(async () => {
    cluster = await LocalCluster.start(1)
    client = await cluster.operator()
  })
  after(async () => {
    await cluster.stop()
  })

  it('is one that omits a field whose zero gives up data', async () => {
    const stream = await client.createStream('omitted')
    await stream.append('kept')
    const streamId = idToHash(stream.id)
    const runs = encodeRuns([{ from: 0, to: 1 }])

    for (const [field, change] of Object.entries({
      'StreamRemoved.graceMs': { streamRemoved: { streamId } },
      'ErasureRequested.delayMs': { erasureRequested: { streamId, runs, reference: '', lastHash: new Uint8Array(0) } },
      'NodeRemoved.draining': { nodeRemoved: { peerId: cluster.node(0).peerId } }
    })) {
      const err = await failureOf(stream.groupSource.context.command(change))
      expect(err).to.be.instanceOf(InvalidArgumentError).with.property('message').that.contains(`${field} is missing`)
    }
    expect((await stream.poll()).map(block => block.text())).to.deep.equal(['kept'])
  })
})
