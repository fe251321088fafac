import { expect } from 'chai'
import { LargeHashes } from '../../src/node/services/large-hashes.js'
import { unplacedFrame } from '../chain/examples.js'

describe('the hashes of large frames', () => {
  it("hold back the appends of their own stream, until all of that stream's frames are hashed", async () => {
    const hashes = new LargeHashes()
    const frames = [unplacedFrame([Buffer.alloc(512 * 1024)]), unplacedFrame([Buffer.from('two')])]
    frames.forEach(frame => hashes.add('orders', frame))
    expect(hashes.ahead('invoices')).to.equal(undefined)

    await hashes.ahead('orders')
    expect(frames.map(({ dataHash }) => dataHash?.length)).to.deep.equal([32, 32])
    await new Promise(resolve => setImmediate(resolve))
    expect(hashes.ahead('orders')).to.equal(undefined)
  })
})
