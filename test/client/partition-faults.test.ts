import { expect } from 'chai'
import { StreamUnavailableError, UnreachableError } from '../../src/base/errors.js'
import { Calls } from '../../src/client/calls.js'
import { MemberPool } from '../../src/features/groups/client/member-pool.js'
import { Partitions } from '../../src/client/partitions/partitions.js'
import { StreamWriter } from '../../src/client/partitions/partitioned-writer.js'
import { failureOf } from '../cluster/eventually.js'
import { ManualClock } from '../manual-clock.js'
import type { GroupMember } from '../../src/api/surface.js'
import type { Partition } from '../../src/client/partition.js'

/** Returns partitions that have these counts in their open segments, and never change. */
function partitionsWith (clock: ManualClock, counts: readonly number[]): Partitions {
  const streams = counts.map((partitions, partition) => ({
    id: `id-${partition}`,
    settings: { name: 'orders', partition, partitions, segmentBytes: 1 << 20, batchBytesMax: 1 << 16 },
    refresh: async () => false,
    partitionWriter: () => expect.fail('a record was routed')
  }))
  const context = { calls: new Calls(), connector: { peerId: 'peer' }, options: { clock, backoff: {} } }

  return new Partitions(context as never, streams as unknown as Partition[], async () => [])
}

describe('a new writer of a stream that is growing', () => {
  it('routes nothing while a partition has no fence, and names it at its deadline', async () => {
    const clock = new ManualClock()
    const writer = new StreamWriter(partitionsWith(clock, [3, 2, 3]), { deadlineMs: 1000 })
    const failure = failureOf(writer.append('one'))
    await clock.advance(0)
    await clock.advance(999)
    expect(writer.failure).to.equal(undefined)
    await clock.advance(1)

    expect(await failure).to.be.instanceOf(StreamUnavailableError).and.have.property('message').that.matches(
      /^Partition 1: /
    )
    expect(writer.ackedSequence).to.equal(0)
  })
})

describe('a consumer of four partitions', () => {
  /** sorts after the consumer's own session */
  const OTHER = { session: `${'f'.repeat(24)}706f6f6c`, credit: 1 } as GroupMember
  let clock: ManualClock
  let pool: MemberPool
  let listed: readonly GroupMember[] | undefined
  let served: Map<number, { isBusy: boolean }>

  beforeEach(async () => {
    clock = new ManualClock()
    listed = [OTHER]
    served = new Map()
    pool = new MemberPool({
      partitions: partitionsWith(clock, [4, 4, 4, 4]),
      group: 'billing',
      how: {} as never,
      membershipOf: partition =>
        ({
          join: async () => served.set(partition, { isBusy: false }).get(partition),
          leave: async () => served.delete(partition)
        }) as never,
      members: async () => listed ?? await Promise.reject(new UnreachableError('coordinator', 'refused'))
    }, new AbortController().signal)
    await servedAfter(0)
  })
  afterEach(async () => {
    await pool.leave()
    expect(served.size).to.equal(0)
  })

  async function servedAfter (ms: number): Promise<number[]> {
    await clock.advance(ms)
    await new Promise(resolve => setImmediate(resolve))

    return [...served.keys()].sort()
  }

  it('serves all of them after 10 s without a list of members', async () => {
    listed = undefined

    expect(await servedAfter(8000)).to.deep.equal([0, 2])
    expect(await servedAfter(2000)).to.deep.equal([0, 1, 2, 3])
  })

  for (
    const [what, members] of [
      ['is no longer listed', []],
      ['accepts no blocks', [{ ...OTHER, credit: 0 }]],
      ['reads only partition 0', [{ ...OTHER, session: 'f'.repeat(32) }]]
    ] as const
  ) {
    it(`takes over within 2 s from a member that ${what}`, async () => {
      listed = members

      expect(await servedAfter(2000)).to.deep.equal([0, 1, 2, 3])
    })
  }

  it('leaves a partition only when its handlers are done', async () => {
    listed = []
    await servedAfter(2000)
    served.get(1)!.isBusy = true
    listed = [OTHER]

    expect(await servedAfter(2000)).to.deep.equal([0, 1, 2])
    served.get(1)!.isBusy = false
    expect(await servedAfter(2000)).to.deep.equal([0, 2])
  })
})
