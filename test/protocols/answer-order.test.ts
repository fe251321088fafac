import { expect } from 'chai'
import * as fc from 'fast-check'
import { AnswerOrder } from '../../src/protocols/append/answer-order.js'

const requests = fc.array(fc.record({ stream: fc.constantFrom('orders', 'invoices'), readyAt: fc.nat(20) }))

describe('the order of the answers to appends', () => {
  it('sends an answer as soon as it and all earlier ones of its stream are ready', async () => {
    await fc.assert(fc.asyncProperty(requests, async requests => {
      const sent: Array<{ index: number, at: number }> = []
      let now = 0
      const order = new AnswerOrder<{ index: number }>(({ index }) => sent.push({ index, at: now }))
      const answers = requests.map(({ stream }) => order.expect(stream))
      const allSent = order.allSent()
      for (; now <= 20; now++) {
        requests.forEach(({ readyAt }, index) => readyAt === now && answers[index]!({ index }))
      }
      await allSent

      for (const stream of ['orders', 'invoices']) {
        const own = [...requests.entries()].filter(([, request]) => request.stream === stream)
        const expected = own.map(([index], place) => ({
          index,
          at: Math.max(...own.slice(0, place + 1).map(([, { readyAt }]) => readyAt))
        }))
        expect(sent.filter(({ index }) => requests[index]!.stream === stream)).to.deep.equal(expected)
      }
    }))
  })
})
