import { expect } from 'chai'
import { TrimmedError } from '../../../src/base/errors.js'
import { COMPACT_LAG_MS_MIN } from '../../../src/chain/index.js'
import { collect, rejection } from '../../client/support.js'
import { CalmCluster } from './calm-cluster.js'

const HOUR_MS = 3_600_000

describe('a compacted stream on a virtual clock', () => {
  it('is compacted after its maximum lag, and loses the survivors that are older than its retention', async () => {
    const cluster = new CalmCluster(0, 3)
    const passHours = async (hours: number): Promise<void> => {
      // the master seals the open segment when it looks next, and compacts it after the minimum lag
      for (const ms of [hours * HOUR_MS, COMPACT_LAG_MS_MIN]) {
        cluster.machines.forEach(({ wall }) => {
          wall.offsetMicros += ms * 1000
        })
        await cluster.sleep(12_000)
      }
    }
    const run = async (): Promise<void> => {
      const settings = { compact: { maxLagMs: HOUR_MS }, retention: { ageMs: 5 * HOUR_MS }, segmentBytes: 64 * 1024 }
      const stream = await cluster.operator.createStream('prices', settings)
      const values = async (): Promise<string[]> => (await collect(stream.stream())).map(block => block.text())
      const write = async (key: string, ...values: string[]): Promise<unknown> =>
        await Promise.all(values.map(async value => await stream.append({ key, value })))

      await write('apple', '1', '2')
      await passHours(4)
      await write('pear', '3', '4')
      expect(await values()).to.deep.equal(['2', '3', '4'])
      const watch = stream.table().watch()
      while ((await watch.next()).value!.type !== 'ready');

      await passHours(3)
      expect(await values()).to.deep.equal(['4'])
      expect(await rejection(collect(stream.stream({ from: 1 })))).to.be.instanceOf(TrimmedError)
      expect((await watch.next()).value).to.deep.equal({ type: 'reset' })
      await watch.return()
    }

    try {
      await cluster.pass(1_500)
      await cluster.until(run())
    } finally {
      cluster.end()
    }
  })
})
