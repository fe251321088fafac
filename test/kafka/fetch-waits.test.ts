import { expect } from 'chai'
import { FetchWaits, IDLE_AFTER_MS, IDLE_TICK_MS, IDLE_WAIT_MS, WAIT_MS_MAX } from '../../src/kafka/fetch-waits.js'

describe('the wait of a Fetch request', () => {
  const { signal: connection } = new AbortController()

  it('is what the client asks for, within limits', () => {
    const waits = new FetchWaits()
    expect([500, -1, 1e9].map((askedMs, index) => waits.of(connection, `${index}`, askedMs, 0))).to.deep.equal([
      500,
      0,
      WAIT_MS_MAX
    ])
  })

  it('is longer once a consumer has found nothing for a while, until it reads from another position', () => {
    const waits = new FetchWaits()
    const other = new AbortController().signal
    expect(waits.of(connection, 'orders 7', 500, 0)).to.equal(500)
    expect(waits.of(connection, 'orders 7', 500, IDLE_AFTER_MS - 1)).to.equal(500)
    expect(waits.of(connection, 'orders 7', 500, IDLE_AFTER_MS)).to.equal(IDLE_WAIT_MS)
    expect(waits.of(connection, 'orders 7', 0, IDLE_AFTER_MS), 'a client that never waits').to.equal(0)
    expect(waits.of(other, 'orders 7', 500, IDLE_AFTER_MS), 'another client').to.equal(500)
    expect(waits.of(connection, 'orders 8', 500, IDLE_AFTER_MS)).to.equal(500)
  })

  it('ends at the same time for idle consumers that ask at nearly the same time', () => {
    const waits = new FetchWaits()
    waits.of(connection, 'orders 7', 500, 0)
    const ends = [1, IDLE_TICK_MS - 1, IDLE_TICK_MS].map(ms =>
      ms + waits.of(connection, 'orders 7', 500, IDLE_AFTER_MS + ms)
    )
    expect(ends).to.deep.equal([IDLE_WAIT_MS, IDLE_WAIT_MS, IDLE_WAIT_MS + IDLE_TICK_MS])
  })
})
