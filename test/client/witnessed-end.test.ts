import { expect } from 'chai'
import { appendNumbers, setup } from './support.js'

describe('the end of a stream that nodes witness', () => {
  it('is neither raised nor lowered by one of them, and unknown without a second one', async () => {
    const { client, cluster, stream } = await setup()
    const { signal } = new AbortController()
    await appendNumbers(stream, 0, 5)
    for (const commitEnd of [1, 99]) {
      cluster.node(0).readAs = event => event.type === 'segment' ? { ...event, commitEnd } : event
      expect(await stream.parts.first.witnessedEnd(signal)).to.equal(5)
    }

    cluster.node(1).kill()
    cluster.node(2).kill()
    expect(await stream.parts.first.witnessedEnd(signal)).to.equal(0)
    await client.close()
  })
})
