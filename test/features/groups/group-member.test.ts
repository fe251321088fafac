import { expect } from 'chai'
import { unlessAborted } from '../../../src/base/abort.js'
import { StreamUnavailableError } from '../../../src/base/errors.js'
import { encodeRecord, fillFrame, FrameBuilder } from '../../../src/chain/index.js'
import { NodeHealth } from '../../../src/client/routing/node-health.js'
import { Router } from '../../../src/client/routing/router.js'
import { Member } from '../../../src/features/groups/client/member.js'
import { VerifiedBatch } from '../../../src/client/read/stream-record.js'
import { ManualClock } from '../../manual-clock.js'
import { changedCalls } from '../../client/changed-connector.js'
import type { BackoffOptions } from '../../../src/base/backoff.js'
import type { GroupReport } from '../../../src/features/groups/protocol/service.js'
import type { Run } from '../../../src/chain/heights.js'
import type { Delivery } from '../../../src/features/groups/client/delivery.js'
import type { MemberOptions } from '../../../src/features/groups/client/member.js'
import type { CallsByName } from '../../client/changed-connector.js'

const STREAM = `b${'a'.repeat(52)}`
const SESSION_TIMEOUT_MS = 5_000
/** so long that it isn't known yet whether the coordinator is alive when the lease may be over */
const REQUEST_TIMEOUT_MS = 60_000

/** @param away - the error of the cache if no node answers */
function contextOf (
  clock: ManualClock,
  connector: Partial<CallsByName>,
  { away, backoff = {} }: { readonly away?: Error, readonly backoff?: BackoffOptions } = {}
): MemberOptions['context'] {
  const masters = { master: async () => ({ peer: { peerId: 'the coordinator', addresses: [] } }), suspect: () => {} }
  const metadata = {
    unavailable: () => away,
    nodeHealth: new NodeHealth(clock)
  }
  const options = { clock, backoff, requestTimeoutMs: REQUEST_TIMEOUT_MS, deadlineMs: REQUEST_TIMEOUT_MS }

  return {
    stream: STREAM,
    connector: changedCalls(connector),
    metadata,
    masters,
    options,
    router: new Router(metadata as never, masters as never, options as never)
  } as unknown as MemberOptions['context']
}

describe('a member of a group', () => {
  it('gets its list of blocks again after others could have taken them and have not', async () => {
    const builder = new FrameBuilder()
    for (const job of ['the first', 'the second']) {
      builder.add(encodeRecord({ key: Buffer.from('a key'), headers: [], value: Buffer.from(job) }))
    }
    const frame = builder.finish()
    fillFrame(frame, { height: 0, timestamp: 1, prevHash: new Uint8Array(32) })
    const clock = new ManualClock()
    let subscriptions = 0
    // what becomes of the first block isn't known before the member subscribes again
    const decided = Promise.withResolvers<Run[]>()
    const connector: Pick<CallsByName, 'subscribe' | 'settleLeases'> = {
      // it answers no message, as if its node were stalled
      async *subscribe (_peer, _request, signal, listen) {
        subscriptions++
        listen?.(() => {})
        yield { type: 'leased', lease: 1, fence: 1, deliveries: 1, runs: [{ from: 0, to: 2 }] }
        yield { type: 'whole' }
        if (subscriptions === 2) {
          decided.resolve([])
        }
        await unlessAborted(new Promise(() => {}), signal)
      },
      settleLeases: async () => await decided.promise
    }
    const member = new Member({
      context: contextOf(clock, connector),
      group: { order: 'key', sessionTimeoutMs: SESSION_TIMEOUT_MS } as GroupReport,
      concurrency: 2,
      maxHandleMs: 10 * REQUEST_TIMEOUT_MS,
      isDoneFirst: false,
      async *read () {
        yield new VerifiedBatch({
          segment: STREAM,
          number: 0,
          shards: [],
          confirmedBy: 0,
          frames: [frame],
          from: 0,
          to: 2,
          commitEnd: 2,
          node: 'a node'
        })
      }
    }, new AbortController().signal)
    try {
      const [first] = await member.take(1)
      const acknowledged = first!.ack()
      await clock.advance(SESSION_TIMEOUT_MS)
      expect(subscriptions).to.equal(1)
      const taking = member.take(1, { firstMs: SESSION_TIMEOUT_MS })
      for (let step = 0; step < 10; step++) {
        await clock.advance(SESSION_TIMEOUT_MS / 5)
      }
      expect((await taking).map(({ record: { height } }) => height)).to.deep.equal([1])
      expect(subscriptions).to.equal(2)
      await acknowledged
    } finally {
      const leaving = member.leave()
      await clock.advance(2 * REQUEST_TIMEOUT_MS)
      await leaving
    }
  })

  for (const [what, isDoneFirst] of [['handles', false], ['acknowledges them first', true]] as const) {
    it(`that ${what} what it is handed goes on once its cluster serves again, however long it didn't`, async () => {
      const builder = new FrameBuilder()
      builder.add(Buffer.from('a job'))
      const frame = builder.finish()
      fillFrame(frame, { height: 0, timestamp: 1, prevHash: new Uint8Array(32) })
      const clock = new ManualClock()
      const away = new StreamUnavailableError(STREAM, [], [])
      const backAt = clock.nowMs() + 2 * REQUEST_TIMEOUT_MS
      const demandServing = (): void => {
        if (clock.nowMs() < backAt) {
          throw away
        }
      }
      let news = Promise.withResolvers<void>()
      news.resolve()
      const connector: Pick<CallsByName, 'subscribe' | 'settleLeases' | 'groupCredit'> = {
        async *subscribe (_peer, _request, signal) {
          for (let lease = 1;; lease++) {
            await unlessAborted(news.promise, signal)
            news = Promise.withResolvers()
            yield { type: 'leased', lease, fence: lease, deliveries: 1, runs: [{ from: 0, to: 1 }] }
          }
        },
        async settleLeases (_peer, { leases }) {
          demandServing()
          if (leases.some(({ how }) => how === 'returned')) {
            news.resolve()
          }
          return []
        },
        groupCredit: async () => {}
      }
      const member = new Member({
        context: contextOf(clock, connector, { away, backoff: { firstMs: 1_000, maxMs: 1_000 } }),
        group: { order: 'any', sessionTimeoutMs: 10 * REQUEST_TIMEOUT_MS } as GroupReport,
        concurrency: 1,
        maxHandleMs: 10 * REQUEST_TIMEOUT_MS,
        isDoneFirst,
        async *read () {
          if (!isDoneFirst) {
            demandServing()
          }
          yield new VerifiedBatch({
            segment: STREAM,
            number: 0,
            shards: [],
            confirmedBy: 0,
            frames: [frame],
            from: 0,
            to: 1,
            commitEnd: 1,
            node: 'a node'
          })
        }
      }, new AbortController().signal)
      let taken: readonly Delivery[] | Error | undefined
      member.take(1).then(deliveries => {
        taken = deliveries
      }, (err: Error) => {
        taken = err
      })
      while (taken == null) {
        await clock.advance(500)
      }
      const leaving = member.leave()
      await clock.advance(2 * REQUEST_TIMEOUT_MS)
      await leaving

      expect(taken).to.have.length(1)
      expect(clock.nowMs()).to.be.above(backAt)
    })
  }

  it('leaves blocks to others that it can not read', async () => {
    const clock = new ManualClock()
    const settled: string[] = []
    const connector: Pick<CallsByName, 'subscribe' | 'settleLeases' | 'groupCredit'> = {
      async *subscribe (_peer, _request, signal) {
        yield { type: 'leased', lease: 1, fence: 1, deliveries: 1, runs: [{ from: 0, to: 1 }] }
        await unlessAborted(new Promise(() => {}), signal)
      },
      settleLeases: async (_peer, { leases }) => {
        settled.push(...leases.map(({ how }) => how))
        return []
      },
      groupCredit: async () => {}
    }
    const member = new Member({
      context: contextOf(clock, connector),
      group: { order: 'any', sessionTimeoutMs: SESSION_TIMEOUT_MS } as GroupReport,
      concurrency: 1,
      maxHandleMs: 10 * REQUEST_TIMEOUT_MS,
      isDoneFirst: false,
      async *read () {
        throw new StreamUnavailableError(STREAM, [], [])
      }
    }, new AbortController().signal)
    const taking = member.take(1).catch(() => {/* it leaves */})
    await clock.advance(SESSION_TIMEOUT_MS)
    expect(settled).to.deep.equal(['returned'])

    const leaving = member.leave()
    await clock.advance(2 * REQUEST_TIMEOUT_MS)
    await Promise.all([leaving, taking])
  })
})
