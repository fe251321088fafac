import { expect } from 'chai'
import { MetricHistory } from '../../src/observe/metric-history.js'
import { PrometheusMeter } from '../../src/observe/prometheus.js'
import { ManualClock } from '../manual-clock.js'

describe('the history of metrics', () => {
  it('keeps gauges, rates and percentiles for an hour, and passes everything on', async () => {
    const clock = new ManualClock()
    const prometheus = new PrometheusMeter({ process: false })
    const history = new MetricHistory(clock, { error: () => {} }, prometheus)
    const read = (name: string, afterMs = 0): number[] => [...history.read(afterMs).values.get(name) ?? []]
    let free = 7
    history.gauge('free', 'Free', () => free)
    history.gauge('shards', 'Shards', () => new Map([['open', 2]]), 'state')
    history.gauge('lag', 'Lag', () => [{ labels: { stream: 'a', group: 'b' }, value: 1 }], ['stream', 'group'])
    history.counter('blocks_total', 'Blocks').add(1_000) // before the start
    history.start()

    history.counter('blocks_total', 'Blocks').add(50)
    for (let sync = 0; sync < 200; sync++) {
      history.seconds('sync_seconds', 'Syncs').record(sync === 0 ? 1_000 : sync < 10 ? 0.1 : 0)
    }
    await clock.advance(5_000)
    free = 6
    await clock.advance(5_000)

    expect([...history.read(0).values.keys()]).to.have.members(['free', 'shards:open', 'blocks_total', 'sync_seconds'])
    expect(read('free')).to.deep.equal([7, 6])
    expect(read('free', clock.nowMs() - 5_000)).to.deep.equal([6])
    expect(read('blocks_total')).to.deep.equal([10, 0])
    expect(read('sync_seconds')[0]).to.be.within(0.1, 0.12)
    expect(read('sync_seconds')[1]).to.deep.equal(NaN)
    expect((await prometheus.read()).text).to.contain('blocks_total 1050').and.contain('sync_seconds_count 200')

    await clock.advance(3_595_000)
    expect(read('free')).to.deep.equal(Array.from({ length: 720 }, () => 6))
    history.stop()
  })

  it('leaves a gap for a gauge that throws, logs that once, and keeps the others', async () => {
    const clock = new ManualClock()
    const errors: unknown[] = []
    const history = new MetricHistory(clock, { error: (_format, name) => errors.push(name) })
    let isBroken = true
    history.gauge('broken', 'Broken', () => {
      if (isBroken) {
        throw new Error('the database is closed')
      }
      return 1
    })
    history.gauge('free', 'Free', () => 7)
    history.start()

    await clock.advance(10_000)
    isBroken = false
    await clock.advance(5_000)
    history.stop()

    expect(Object.fromEntries(history.read(0).values)).to.deep.equal({
      broken: Float32Array.of(NaN, NaN, 1),
      free: Float32Array.of(7, 7, 7)
    })
    expect(errors).to.deep.equal(['broken'])
  })
})
