import { expect } from 'chai'
import { CalmCluster } from './calm-cluster.js'

const FIVE_HOURS_MICROS = 5 * 3_600_000_000

describe("a catalog's master whose clock is hours ahead", () => {
  it('is replaced, although its heartbeats continue', async () => {
    const seconds: number[] = []
    for (let seed = 0; seed < 4; seed++) {
      const cluster = new CalmCluster(seed, 3, { moves: false })
      try {
        cluster.machines[0]!.wall.offsetMicros += FIVE_HOURS_MICROS
        await cluster.until(cluster.operator.createStream('orders'))
        seconds.push(Math.floor(cluster.timeline.nowMs / 1_000))
      } finally {
        cluster.end()
      }
    }

    expect(seconds).to.deep.equal([0, 0, 0, 0])
  })
})
