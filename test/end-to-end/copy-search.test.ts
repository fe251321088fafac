import { expect } from 'chai'
import { NO_METER } from '../../src/base/meter.js'
import { eventually } from '../cluster/eventually.js'
import { VirtualCluster } from '../cluster/virtual-cluster.js'

const ERASURES = 1_000
const RECORDS = 20_000

describe('the search for copies', function () {
  this.timeout(300_000)

  it('reads each byte of a target once for 1,000 erasures, which arrive in many rounds', async () => {
    let searchedBytes = 0
    const searched = { add: (bytes = 1) => void (searchedBytes += bytes) }
    const counter: typeof NO_METER.counter = (name, ...more) =>
      name === 'catenary_erasures_searched_bytes_total' ? searched : NO_METER.counter(name, ...more)
    const cluster = await VirtualCluster.start(1, { meter: () => ({ ...NO_METER, counter }) })
    try {
      const client = await cluster.operator()
      const orders = await client.createStream('orders', { content: 'records', replication: 1 })
      const invoices = await client.createStream('invoices', { content: 'records', replication: 1 })
      const written = await Promise.all(
        Array.from({ length: RECORDS }, async () => await orders.append({ value: 'x' }))
      )
      await orders.lock()
      await orders.pipe(invoices, { name: 'bill', map: () => ({ value: 'y'.repeat(200) }) })
      let targetBytes = 0
      for await (const { frames } of invoices.parts.first.frames()) {
        targetBytes += frames.reduce((sum, { bytes }) => sum + bytes.length, 0)
      }
      for (let count = 0; count < ERASURES; count++) {
        await orders.parts.first.erasures.request([written[count * 7_919 % RECORDS]!], { delayMs: 0 })
        await cluster.sleep(200)
      }
      const requests = await eventually('all copies are due', async () => {
        const all = await invoices.erasures.list()
        return all.reduce((sum, { records: blocks }) => sum + blocks, 0) === ERASURES && all
      })

      expect(requests.length, 'the number of rounds').to.be.above(30)
      expect(searchedBytes / targetBytes).to.be.within(0.99, 1.01)
    } finally {
      await cluster.stop()
    }
  })
})
