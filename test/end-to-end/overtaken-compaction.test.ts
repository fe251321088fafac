/** Compactions whose input disappears while they run. */
import { mock } from 'node:test'
import { expect } from 'chai'
import { TrimmedError } from '../../src/base/errors.js'
import { CompactionJob } from '../../src/features/tables/node/compaction/compaction-job.js'
import { collect } from '../client/support.js'
import { failureOf } from '../cluster/eventually.js'
import { VirtualCluster } from '../cluster/virtual-cluster.js'
import type { Client, Stream } from '../../src/api/surface.js'

/** enough time for the nodes to move a master, or to delete trimmed segments, in ms */
const SETTLE_MS = 30_000

describe('a compaction that cannot read its input', () => {
  let cluster: VirtualCluster
  let client: Client
  let stream: Stream
  let errors: string[]

  const values = async (): Promise<string[]> => (await collect(stream.stream())).map(block => block.text())

  /** Compacts the stream, and makes its master wait for `interruption` before it reads the records. */
  async function compactDuring (interruption: () => Promise<void>): Promise<void> {
    const interrupted = Promise.withResolvers<void>()
    const delayed: CompactionJob['mark'] = async function (this: CompactionJob, plan) {
      mock.restoreAll()
      interrupted.resolve(interruption())
      await interrupted.promise
      return await this.mark(plan)
    }
    mock.method(CompactionJob.prototype, 'mark', delayed)
    await stream.compact()
    await interrupted.promise
    await cluster.sleep(SETTLE_MS)
  }

  beforeEach(async () => {
    errors = []
    cluster = await VirtualCluster.start(3, {
      trimDelayMs: 0,
      onLog: ({ level, message }) => {
        if (level === 'error') {
          errors.push(message)
        }
      }
    })
    client = await cluster.operator()
    stream = await client.createStream('prices', { compact: true })
    await stream.append({ key: 'lamp', value: '1' })
    await stream.compact()
    await stream.append({ key: 'lamp', value: '2' })
  })
  afterEach(async () => {
    mock.restoreAll()
    await cluster.stop()
  })

  it('is repeated without an error after a trim', async () => {
    await compactDuring(async () => {
      const { height } = await stream.append({ key: 'lamp', value: '3' })
      await stream.append({ key: 'lamp', value: '4' })
      await stream.trim({ before: height })
      await cluster.sleep(SETTLE_MS)
    })

    expect(errors).to.deep.equal([])
    expect(await values()).to.deep.equal(['4'])
  })

  it('logs no error if a new master has compacted the stream', async () => {
    const { master } = await stream.info()
    await compactDuring(async () => {
      await client.cluster.drain(master!.peerId, { acceptFewerCopies: true })
      await cluster.sleep(SETTLE_MS)
      await stream.compact()
      await cluster.sleep(SETTLE_MS)
    })

    expect(errors).to.deep.equal([])
    expect(await values()).to.deep.equal(['2'])
  })

  it('fails and logs an error if the stream has not changed', async () => {
    const trimmed = new TrimmedError(stream.id, 1, stream.id)
    const failure = await failureOf(compactDuring(async () => {
      throw trimmed
    }))

    expect(failure).to.be.instanceOf(TrimmedError)
    expect(errors).to.deep.equal([`could not compact prices, will retry in 10 s: ${trimmed.message}`])
  })
})
