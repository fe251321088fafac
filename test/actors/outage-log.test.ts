import { expect } from 'chai'
import { OutageLog } from '../../src/actors/maintenance/outage-log.js'
import { ManualClock } from '../manual-clock.js'
import { memoryLog } from './fixtures.js'
import type { WatchedShard } from '../../src/actors/maintenance/outage-log.js'

describe('the log of an outage', () => {
  const clock = new ManualClock()
  let up: Set<string>
  let streams: string[]
  let log: ReturnType<typeof memoryLog>
  let outages: OutageLog

  const shard = (stream: string): WatchedShard => ({
    stream,
    isServed: up.size > 0,
    descriptor: { shards: ['a', 'b', 'c'].map(peerId => ({ peerId })) }
  })

  beforeEach(() => {
    up = new Set(['b', 'c'])
    streams = ['orders']
    log = memoryLog()
    outages = new OutageLog({
      self: 'a',
      shards: {
        get owners () {
          return streams.map(shard)
        }
      },
      peers: { isUp: peer => up.has(peer) },
      catalog: { nameOf: stream => stream },
      addressesOf: () => ['its address'],
      clock,
      log
    })
    outages.start()
  })

  afterEach(async () => {
    await outages.stop()
  })

  it('has one line with the missing nodes when a stream can not be written to, and one when it can again', async () => {
    await clock.advance(60_000)
    expect(log.lines).to.deep.equal([])
    up.clear()
    await clock.advance(60_000)
    expect(log.lines).to.have.length(1)
    expect(log.lines[0]).to.contain('stream orders').and.contain('b at its address, c at its address')
    up.add('b')
    await clock.advance(120_000)
    expect(log.lines).to.have.length(2)
    expect(log.lines[1]).to.match(/again.*stream orders 6\d/)
  })

  it('has an error only once an outage has lasted for two minutes, and never for its end', async () => {
    up.clear()
    await clock.advance(115_000)
    expect(log.errors).to.deep.equal([])
    await clock.advance(600_000)
    up.add('b')
    await clock.advance(60_000)
    expect(log.lines).to.have.length(3)
    expect(log.errors).to.deep.equal([log.lines[1]])
  })

  it('has no line for an election', async () => {
    up.clear()
    await clock.advance(5_000)
    up.add('b')
    await clock.advance(60_000)
    expect(log.lines).to.deep.equal([])
  })

  it('has one line for thousands of streams', async () => {
    streams = Array.from({ length: 5_000 }, (_, index) => `s${index}`)
    up.clear()
    await clock.advance(60_000)
    up.add('b')
    await clock.advance(60_000)
    expect(log.lines).to.have.length(2)
    expect(log.lines[0]).to.contain('5000 streams: s0, s1, s2, s3, s4 and 4995 more')
  })
})
