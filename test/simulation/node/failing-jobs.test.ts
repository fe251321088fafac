import { expect } from 'chai'
import { LARGE_BLOCK_BYTES_MAX } from '../../../src/chain/index.js'
import { DEAD_LETTERS_MAX } from '../../../src/chain/pb/options.pb.js'
import { CalmCluster } from './calm-cluster.js'
import type { Delivery, Group, Stream, StreamRecord } from '../../../src/api/surface.js'

const textOf = (bytes: Uint8Array | null | undefined): string => Buffer.from(bytes ?? []).toString()

describe('jobs that fail', () => {
  let cluster: CalmCluster

  beforeEach(() => {
    cluster = new CalmCluster(1, 3, { moves: false, largeFrames: true })
  })

  afterEach(() => {
    cluster.end()
  })

  async function streamOf (jobs: readonly string[], partitions = 1): Promise<Stream> {
    const stream = await cluster.until(cluster.operator.createStream('jobs', { content: 'records', partitions }))
    await cluster.until(Promise.all(jobs.map(async value => await stream.append({ key: value, value }))))

    return stream
  }

  /** Lets time pass until the group has finished all blocks, and has this many dead letters. */
  async function untilDone (group: Group, deadLetters: number): Promise<void> {
    for (let seconds = 0; seconds < 120; seconds++) {
      await cluster.pass(1_000)
      const info = await cluster.until(group.info())
      if (info.lagRecords === 0 && info.deadLetters === deadLetters) {
        return
      }
    }
    expect.fail(`the group is stuck: ${JSON.stringify(await cluster.until(group.info()))}`)
  }

  const jobOf = (block: StreamRecord): string => textOf(block.parts().value)

  it('are all copied once if there are more of them than a group keeps, without a reported pause', async () => {
    const jobs = Array.from(
      { length: 3 * DEAD_LETTERS_MAX },
      (_, index) => `${index % 4 === 0 ? 'good' : 'bad'} ${index}`
    )
    const stream = await streamOf(jobs)
    const group = stream.group('workers', { from: 'start', deadLetters: 'jobs.dead' })
    await cluster.until(group.create())
    const stop = new AbortController()
    const handled = new Set<string>()
    const pauses: unknown[] = []
    const members = [0, 1].map(async () => {
      await group.consume(async delivery => {
        if (jobOf(delivery.record).startsWith('bad')) {
          await delivery.term('invalid')
        } else {
          handled.add(jobOf(delivery.record))
        }
      }, { concurrency: 50, signal: stop.signal, onPause: pause => pauses.push(pause), onError: () => {} })
    })
    await untilDone(group, 0)
    stop.abort()
    await cluster.until(Promise.all(members))

    const dead = await cluster.until(cluster.operator.openStream('jobs.dead'))
    const copies = await cluster.until(dead.poll({ limit: jobs.length }))
    expect(copies.map(jobOf).sort()).to.deep.equal(jobs.filter(job => job.startsWith('bad')).sort())
    expect([...handled].sort()).to.deep.equal(jobs.filter(job => job.startsWith('good')).sort())
    expect(pauses).to.deep.equal([])
  })

  /** Rejects all jobs of a stream, and returns the contents of the stream of dead letters once they are copied. */
  async function rejectAll (stream: Stream, reason: string): Promise<StreamRecord[]> {
    const group = stream.group('workers', { from: 'start', deadLetters: 'jobs.dead' })
    await cluster.until(group.create())
    const stop = new AbortController()
    const consuming = group.consume(async delivery => await delivery.term(reason), { signal: stop.signal })
    await untilDone(group, 0).finally(() => stop.abort())
    await cluster.until(consuming)

    return await cluster.until((await cluster.until(cluster.operator.openStream('jobs.dead'))).poll())
  }

  it('are copied without their data if no stream accepts the copy, and with the start of a long reason', async () => {
    const stream = await cluster.until(
      cluster.operator.createStream('jobs', { content: 'bytes', recordBytesMax: LARGE_BLOCK_BYTES_MAX })
    )
    const { token } = await cluster.until(stream.append(new Uint8Array(LARGE_BLOCK_BYTES_MAX)))
    const [copy] = await rejectAll(stream, 'x'.repeat(201))
    const { value, headers } = copy!.parts()

    expect(value).to.equal(undefined)
    expect(Object.fromEntries(headers.map(header => [header.name, textOf(header.value)])))
      .to.include({ 'catenary-token': token, 'catenary-reason': 'x'.repeat(200) })
  })

  it('are copied again after a reset, although the earlier copies were trimmed', async () => {
    const stream = await streamOf(['1', '2'])
    await rejectAll(stream, 'invalid')
    const dead = await cluster.until(cluster.operator.openStream('jobs.dead'))
    await cluster.until(dead.trim({ before: (await cluster.until(dead.tail())).end }))
    await cluster.until(stream.group('workers').reset('start'))

    expect((await rejectAll(stream, 'invalid')).map(jobOf)).to.deep.equal(['1', '2'])
  })

  type Work = (delivery: Delivery) => Promise<void>
  /** Consumers that end at the first error. */
  const consumers: Record<string, (group: Group, work: Work, signal: AbortSignal) => Promise<void>> = {
    'a loop over deliveries()': async (group, work, signal) => {
      for await (const delivery of group.deliveries({ signal })) {
        await work(delivery)
      }
    },
    'a loop over fetch()': async (group, work, signal) => {
      try {
        while (true) {
          for (const delivery of await group.fetch(10, { signal })) {
            await work(delivery)
          }
        }
      } finally {
        await group.close()
      }
    },
    'consume() whose onError throws': async (group, work, signal) => {
      await group.consume(work, { signal, onError: rethrow })
    },
    'consumeBatch() whose onError throws': async (group, work, signal) => {
      await group.consumeBatch(async batch => {
        for (const delivery of batch) {
          await work(delivery)
        }
      }, { signal, onError: rethrow })
    }
  }

  for (const [name, consume] of Object.entries(consumers)) {
    for (const partitions of [1, 3]) {
      it(`count in ${name} on ${partitions} partitions, and other jobs aren't blamed`, async () => {
        const jobs = ['1', '2', 'bad', '4', '5', '6', '7', '8']
        const stream = await streamOf(jobs, partitions)
        const group = stream.group('workers', { from: 'start', maxDeliveries: 3 })
        await cluster.until(group.create())
        const stop = new AbortController()
        const counts = new Map<string, number>()
        const work: Work = async delivery => {
          counts.set(jobOf(delivery.record), delivery.deliveries)
          if (jobOf(delivery.record) === 'bad') {
            throw new Error('the job is bad')
          }
          await delivery.ack()
        }
        const supervise = async (): Promise<void> => {
          while (!stop.signal.aborted) {
            await consume(group, work, stop.signal).catch(async () => await cluster.sleep(200))
          }
        }
        const supervising = supervise()
        await untilDone(group, 1).finally(() => stop.abort())
        await cluster.until(supervising)

        expect(Object.fromEntries(counts)).to.deep.equal(
          Object.fromEntries(jobs.map(job => [job, job === 'bad' ? 3 : 1]))
        )
      })
    }
  }

  it("don't include a delivery that is interrupted by its loop's signal", async () => {
    const group = (await streamOf(['1'])).group('workers', { from: 'start', maxDeliveries: 1 })
    const stop = new AbortController()
    await cluster.until(group.deliveries({ signal: stop.signal }).next())
    stop.abort()

    expect((await cluster.until(group.next()))?.deliveries).to.equal(1)
  })
})

function rethrow (err: unknown): never {
  throw err
}
