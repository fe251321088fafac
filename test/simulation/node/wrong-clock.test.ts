import { mock } from 'node:test'
import { expect } from 'chai'
import { ClockCheck } from '../../../src/actors/maintenance/clock-check.js'
import { CalmCluster } from './calm-cluster.js'

const FIVE_HOURS_MICROS = 5 * 3_600_000_000
const SEEDS = [0, 1, 2, 3]

/** Creates a stream on new nodes. Returns the seconds that it took, and whether a shard has refused blocks. */
async function createWithWrongClock (seed: number): Promise<{ seconds: number, isRefused: boolean }> {
  const lines: string[] = []
  const cluster = new CalmCluster(seed, 3, { moves: false, trace: line => lines.push(line) })
  try {
    cluster.machines[0]!.wall.offsetMicros += FIVE_HOURS_MICROS
    await cluster.until(cluster.operator.createStream('orders', { content: 'bytes' }))

    return {
      seconds: Math.floor(cluster.timeline.nowMs / 1_000),
      isRefused: lines.some(line => line.includes('reports impossible values: records of'))
    }
  } finally {
    cluster.end()
  }
}

describe("a catalog's master whose clock is hours ahead", () => {
  afterEach(() => mock.restoreAll())

  it('compares it before its first block, which the other shards accept', async () => {
    for (const seed of SEEDS) {
      expect(await createWithWrongClock(seed), `seed ${seed}`).to.deep.equal({ seconds: 0, isRefused: false })
    }
  })

  it('is replaced if it uses that clock, although its heartbeats continue', async () => {
    mock.method(ClockCheck.prototype, 'compareIfUnknown', () => undefined)
    for (const seed of SEEDS) {
      expect(await createWithWrongClock(seed), `seed ${seed}`).to.deep.equal({ seconds: 0, isRefused: true })
    }
  })
})
