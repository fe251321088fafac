import { expect } from 'chai'
import { DEAD_LETTERS_MAX } from '../../../src/chain/pb/options.pb.js'
import { CalmCluster } from './calm-cluster.js'
import type { Group, Stream, StreamBlock } from '../../../src/api/surface.js'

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
      if (info.lagBlocks === 0 && info.deadLetters === deadLetters) {
        return
      }
    }
    expect.fail(`the group is stuck: ${JSON.stringify(await cluster.until(group.info()))}`)
  }

  const jobOf = (block: StreamBlock): string => textOf(block.record().value)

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
        if (jobOf(delivery.block).startsWith('bad')) {
          await delivery.term('invalid')
        } else {
          handled.add(jobOf(delivery.block))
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
})
