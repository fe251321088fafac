import { expect } from 'chai'
import { unlessAborted } from '../../../src/base/abort.js'
import { encodeRecord, fillFrame, FrameBuilder } from '../../../src/chain/index.js'
import { NodeHealth } from '../../../src/client/routing/node-health.js'
import { Router } from '../../../src/client/routing/router.js'
import { CoordinatorLink } from '../../../src/features/groups/client/coordinator-link.js'
import { Member } from '../../../src/features/groups/client/member.js'
import { Settlements } from '../../../src/features/groups/client/settlements.js'
import { VerifiedBatch } from '../../../src/client/read/stream-record.js'
import { countOf } from '../../../src/chain/heights.js'
import { SUBSCRIBE } from '../../../src/features/groups/protocol/calls.js'
import { ManualClock } from '../../manual-clock.js'
import { changedCalls } from '../../client/changed-connector.js'
import type { Frame } from '../../../src/chain/index.js'
import type { Run } from '../../../src/chain/heights.js'
import type {
  SubscriptionEvent,
  SubscriberMessage,
  GroupReport,
  SettleRequest
} from '../../../src/features/groups/protocol/service.js'
import type { MemberOptions } from '../../../src/features/groups/client/member.js'
import type { Subscriber } from '../../../src/features/groups/client/coordinator-link.js'
import type { CallsByName } from '../../client/changed-connector.js'

const STREAM = `b${'a'.repeat(52)}`
const PEER = { peerId: 'the coordinator', addresses: [] }

function contextOf (clock: ManualClock, connector: Partial<CallsByName>): MemberOptions['context'] {
  const masters = { master: async () => ({ peer: PEER }), suspect: () => {} }
  const metadata = { nodeHealth: new NodeHealth(clock) }
  const options = { clock, backoff: {}, requestTimeoutMs: 60_000, deadlineMs: 60_000 }

  return {
    stream: STREAM,
    connector: changedCalls(connector),
    metadata,
    masters,
    options,
    router: new Router(metadata as never, masters as never, options as never)
  } as unknown as MemberOptions['context']
}

function frameOf (height: number, keys: readonly string[], bytes = 1): Frame {
  const builder = new FrameBuilder()
  for (const key of keys) {
    builder.add(encodeRecord({ key: Buffer.from(key), headers: [], value: Buffer.alloc(bytes) }))
  }
  const frame = builder.finish()
  fillFrame(frame, { height, timestamp: 1, prevHash: new Uint8Array(32) })

  return frame
}

const turns = async (count = 50): Promise<void> => {
  for (let n = 0; n < count; n++) {
    await new Promise(resolve => {
      setImmediate(resolve)
    })
  }
}

const silence = async (signal: AbortSignal): Promise<never> => await unlessAborted(new Promise<never>(() => {}), signal)

function batchOf (frame: Frame, commitEnd = frame.end): VerifiedBatch {
  return new VerifiedBatch({
    segment: STREAM,
    number: 0,
    shards: [],
    confirmedBy: 0,
    frames: [frame],
    from: frame.height,
    to: frame.end,
    commitEnd,
    node: 'a node'
  })
}

/** Creates a member whose coordinator commits each message immediately, unless `connector` does something else. */
function memberOf (
  clock: ManualClock,
  connector: object,
  options: Pick<MemberOptions, 'group' | 'concurrency' | 'idleMs' | 'isKeyTogether' | 'read'> & {
    readonly maxHandleMs?: number
  }
): Member {
  const context = contextOf(clock, { groupCredit: async () => {}, settleLeases: async () => [], ...connector })

  const { maxHandleMs = 600_000, idleMs = maxHandleMs } = options

  return new Member({ context, isDoneFirst: false, ...options, maxHandleMs, idleMs }, new AbortController().signal)
}

/** a batch of one key that takes more than one question to settle */
const BLOCKS = 5_000

/** Creates a member with every second block of a key. Its messages about them arrive once `back` is resolved. */
function memberOfManyPieces (
  clock: ManualClock
): {
  readonly member: Member,
  readonly said: ReadonlyArray<{ readonly how: string, readonly runs: readonly Run[] }>,
  readonly back: PromiseWithResolvers<void>
} {
  const said: Array<{ readonly how: string, readonly runs: readonly Run[] }> = []
  const back = Promise.withResolvers<void>()
  const connector = {
    async *subscribe (_peer: unknown, _request: unknown, signal: AbortSignal) {
      yield { type: 'whole' }
      yield {
        type: 'leased',
        lease: 1,
        fence: 1,
        deliveries: 1,
        runs: Array.from({ length: BLOCKS }, (_, n) => ({ from: 2 * n, to: 2 * n + 1 }))
      }
      await silence(signal)
    },
    settleLeases: async (_peer: unknown, { leases }: SettleRequest, signal: AbortSignal) => {
      await unlessAborted(back.promise, signal)
      said.push(...leases)
      return []
    }
  }
  const frame = frameOf(0, Array.from({ length: 2 * BLOCKS }, (_, n) => n % 2 === 0 ? 'a' : 'another member has these'))
  const member = memberOf(clock, connector, {
    group: { order: 'key', sessionTimeoutMs: 600_000 } as GroupReport,
    concurrency: BLOCKS,
    isKeyTogether: true,
    async *read () {
      yield batchOf(frame)
    }
  })

  return { member, said, back }
}

async function leave (member: Member, clock: ManualClock): Promise<void> {
  const leaving = member.leave()
  for (let n = 0; n < 10; n++) {
    await clock.advance(100_000)
    await turns(5)
  }
  await leaving
}

describe('a member that returns blocks, or waits with them', () => {
  it('reports that it leaves, however much remains to report', async () => {
    const clock = new ManualClock()
    const said: Array<{ runs: number, leaves: boolean }> = []
    const connector = {
      settleLeases: async (
        _peer: unknown,
        { leases, leaves }: { leases: Array<{ runs: unknown[] }>, leaves: boolean }
      ) => {
        said.push({ runs: leases.reduce((sum, { runs }) => sum + runs.length, 0), leaves })
        await turns(3)
        return []
      }
    }
    const member = {
      credit: 0,
      isKeyTogether: false,
      parts: () => [],
      settles: () => {},
      take: () => {},
      lose: () => {},
      end: () => {},
      pause: () => {},
      passOn: () => {},
      notify: () => {}
    } as Subscriber
    const { signal: left } = new AbortController()
    const settlements = new Settlements({
      link: new CoordinatorLink({ context: contextOf(clock, connector as never), member, left }),
      member,
      clock,
      deadlineMs: 60_000,
      left
    })
    const lease = { type: 'leased', lease: 1, fence: 1, deliveries: 1, runs: [{ from: 0, to: 20_000 }] } as const
    void settlements.giveBack(Array.from({ length: 6_000 }, (_, n) => ({ from: 2 * n, to: 2 * n + 1, lease })))
    await turns(1)
    await settlements.leave(new AbortController().signal)
    expect(said.at(-1), JSON.stringify(said)).to.include({ leaves: true })
  })

  for (const [how, reason] of [['done', undefined], ['failed', 'x'.repeat(1_000)]] as const) {
    it(`sends no more at a time than its coordinator accepts, though each block of a large batch has its own lease and all are ${how}`, async () => {
      const BLOCKS = 5_000
      const clock = new ManualClock()
      const said: SubscriberMessage[] = []
      const answers: SubscriptionEvent[] = []
      let news = Promise.withResolvers<void>()
      const connector = {
        async *subscribe (
          _peer: unknown,
          _request: unknown,
          signal: AbortSignal,
          listen?: (say: (one: SubscriberMessage) => void) => void
        ) {
          listen?.(one => {
            said.push(one)
            answers.push({ type: 'settled', id: one.id, runs: [] })
            news.resolve()
          })
          yield { type: 'whole' }
          for (let from = 0; from < BLOCKS; from++) {
            yield { type: 'leased', lease: from + 1, fence: from + 1, deliveries: 1, runs: [{ from, to: from + 1 }] }
          }
          while (true) {
            yield* answers.splice(0)
            news = Promise.withResolvers()
            await unlessAborted(news.promise, signal)
          }
        }
      }
      const frame = frameOf(0, Array.from({ length: BLOCKS }, () => 'a'))
      const member = memberOf(clock, connector, {
        group: { order: 'any', sessionTimeoutMs: 600_000 } as GroupReport,
        concurrency: BLOCKS,
        async *read () {
          yield batchOf(frame)
        }
      })
      try {
        await turns()
        const batch = await member.take(BLOCKS)
        expect(batch).to.have.length(BLOCKS)
        let isSettled = false
        void member.settle(batch, how, { reason }).then(() => {
          isSettled = true
        })
        for (let n = 0; n < 100 && !isSettled; n++) {
          await clock.advance(20)
          await turns(5)
        }
        expect(isSettled).to.equal(true)
        expect(said.reduce((sum, { leases }) => sum + leases.length, 0)).to.equal(BLOCKS)
        for (const one of said) {
          const bytes = SUBSCRIBE.encodeClientMessage(one)
          expect(bytes.length).to.be.at.most(SUBSCRIBE.requestBytesMax)
          SUBSCRIBE.decodeClientMessage(bytes)
        }
      } finally {
        await leave(member, clock)
      }
    })
  }

  it('acknowledges no block of a batch that has to be handled again, even if it was reported in parts', async () => {
    const clock = new ManualClock()
    const { member, said, back } = memberOfManyPieces(clock)
    try {
      await turns()
      const batch = await member.take(BLOCKS)
      expect(batch).to.have.length(BLOCKS)
      void member.settle(batch, 'done')
      for (let second = 0; second < 65; second++) {
        await clock.advance(1_000)
        await turns(5)
      }
      back.resolve()
      await turns()
      await clock.advance(1_000)
      await turns()
      expect(new Set(said.map(({ how }) => how))).to.deep.equal(new Set(['returned']))
      expect(said.reduce((sum, { runs }) => sum + countOf(runs), 0)).to.equal(BLOCKS)
    } finally {
      await leave(member, clock)
    }
  })

  it('acknowledges all of a batch that it reports again when it leaves, though the answer to the first attempt is late', async () => {
    const clock = new ManualClock()
    const { member, said, back } = memberOfManyPieces(clock)
    await turns()
    void member.settle(await member.take(BLOCKS), 'done')
    for (let second = 0; second < 58; second++) {
      await clock.advance(1_000)
      await turns(5)
    }
    const leaving = member.leave()
    for (let second = 0; second < 3; second++) {
      await turns()
      await clock.advance(1_000)
    }
    await turns()
    back.resolve()
    await turns()
    await leaving
    expect(new Set(said.map(({ how }) => how))).to.deep.equal(new Set(['done']))
    expect(said.reduce((sum, { runs }) => sum + countOf(runs), 0)).to.equal(BLOCKS)
  })

  it('delivers no block of a key before an earlier one that it returns', async () => {
    const clock = new ManualClock()
    const events: SubscriptionEvent[] = []
    let news = Promise.withResolvers<void>()
    const tell = (...more: SubscriptionEvent[]): void => {
      events.push(...more)
      news.resolve()
    }
    const said: Array<{ id: number, leases: Array<{ how: string, runs: unknown }> }> = []
    const connector = {
      async *subscribe (
        _peer: unknown,
        _request: unknown,
        signal: AbortSignal,
        listen?: (say: (one: never) => void) => void
      ) {
        listen?.(one => {
          said.push(one)
        })
        yield { type: 'whole' }
        while (true) {
          yield* events.splice(0)
          news = Promise.withResolvers()
          await unlessAborted(news.promise, signal)
        }
      }
    }
    const frame = frameOf(0, ['a', 'a', 'a', 'b', 'b'])
    const member = memberOf(clock, connector, {
      group: { order: 'key', sessionTimeoutMs: 60_000 } as GroupReport,
      concurrency: 1,
      async *read () {
        yield batchOf(frame)
      }
    })
    try {
      await turns()
      tell({ type: 'leased', lease: 1, fence: 1, deliveries: 1, runs: [{ from: 0, to: 4 }] })
      const [first] = await member.take(1)
      expect(first!.record.height).to.equal(0)
      await clock.advance(1_000)
      await turns()
      expect(said.flatMap(({ leases }) => leases.map(({ how, runs }) => ({ how, runs })))).to.deep.equal([{
        how: 'returned',
        runs: [{ from: 2, to: 4 }]
      }])
      // the coordinator has handed out another one before it received that
      tell({ type: 'leased', lease: 2, fence: 2, deliveries: 1, runs: [{ from: 4, to: 5 }] })
      await turns()
      const taking = member.take(1, { firstMs: 10 })
      await turns()
      await clock.advance(10)
      expect((await taking).map(({ record: block }) => block.height)).to.deep.equal([])
      // it takes the later one back with the one before it
      const { id } = said.find(({ leases }) => leases.length > 0)!
      tell(
        { type: 'lost', runs: [{ from: 4, to: 5 }] },
        { type: 'settled', id, runs: [] },
        { type: 'leased', lease: 3, fence: 3, deliveries: 1, runs: [{ from: 3, to: 5 }] }
      )
      await turns()
      const [next] = await member.take(1)
      expect(next!.record.height).to.equal(3)
    } finally {
      await leave(member, clock)
    }
  })

  it('limits the memory for blocks that wait for a key', async () => {
    const clock = new ManualClock()
    const BYTES = 1_000_000
    const connector = {
      async *subscribe (
        _peer: unknown,
        _request: unknown,
        signal: AbortSignal,
        listen?: (say: (one: never) => void) => void
      ) {
        listen?.(() => {})
        yield { type: 'whole' }
        for (const [index, [from, to]] of [[0, 1], [1, 2], [2, 3], [3, 4], [4, 5], [5, 200]].entries()) {
          yield { type: 'leased', lease: index + 1, fence: index + 1, deliveries: 1, runs: [{ from, to }] }
        }
        await silence(signal)
      }
    }
    let read = 0
    const member = memberOf(clock, connector, {
      group: { order: 'key', sessionTimeoutMs: 600_000 } as GroupReport,
      concurrency: 200,
      async *read (from, until = 200) {
        for (let height = from; height < until; height++) {
          read++
          yield batchOf(frameOf(height, ['a'], BYTES), 200)
        }
      }
    })
    try {
      await turns()
      await member.take(1)
      const taking = member.take(1, { firstMs: 100 })
      await turns(500)
      await clock.advance(100)
      await taking
      expect(read).to.be.below(40)
    } finally {
      await leave(member, clock)
    }
  })

  it('keeps blocks that arrive too late for a caller with short, occasional waits', async () => {
    const clock = new ManualClock()
    const connector = {
      async *subscribe (_peer: unknown, _request: unknown, signal: AbortSignal) {
        yield { type: 'whole' }
        await clock.delay(10)
        yield { type: 'leased', lease: 1, fence: 1, deliveries: 1, runs: [{ from: 0, to: 1 }] }
        await silence(signal)
      }
    }
    const member = memberOf(clock, connector, {
      group: { order: 'any', sessionTimeoutMs: 60_000 } as GroupReport,
      concurrency: 1,
      idleMs: 1_000,
      async *read () {
        yield batchOf(frameOf(0, ['a']))
      }
    })
    try {
      expect(await member.take(1, { firstMs: 0 })).to.deep.equal([])
      for (let second = 0; second < 3; second++) {
        await clock.advance(1_000)
        await turns()
      }
      expect((await member.take(1, { firstMs: 0 })).map(({ record: block }) => block.height)).to.deep.equal([0])
    } finally {
      await leave(member, clock)
    }
  })

  it('revokes a block whose time runs out while the member checks its handlers', async () => {
    const builder = new FrameBuilder()
    builder.add(Buffer.from('a job'))
    const frame = builder.finish()
    fillFrame(frame, { height: 0, timestamp: 1, prevHash: new Uint8Array(32) })
    const clock = new ManualClock()
    const settled: string[] = []
    const member = memberOf(clock, {
      async *subscribe (_peer: unknown, _request: unknown, signal: AbortSignal) {
        yield { type: 'leased', lease: 1, fence: 1, deliveries: 1, runs: [{ from: 0, to: 1 }] }
        await silence(signal)
      },
      settleLeases: async (_peer: unknown, { leases }: SettleRequest) => {
        settled.push(...leases.map(({ how }) => how))
        return []
      }
    }, {
      group: { order: 'any', sessionTimeoutMs: 600_000 } as GroupReport,
      concurrency: 1,
      maxHandleMs: 100,
      async *read () {
        yield batchOf(frame)
      }
    })
    await member.take(1)
    // a timer may fire slightly early, and the clock moves between two readings
    const nowMs = clock.nowMs.bind(clock)
    let readings = 0
    clock.nowMs = () => nowMs() - (readings++ === 0 ? 0.1 : 0)
    await clock.advance(200)
    expect(settled).to.deep.equal(['failed'])
    await leave(member, clock)
  })

  it('leaves in time, however much remains to report to a silent coordinator', async () => {
    const clock = new ManualClock()
    const connector = {
      async *subscribe (
        _peer: unknown,
        _request: unknown,
        signal: AbortSignal,
        listen?: (say: (one: never) => void) => void
      ) {
        listen?.(() => {})
        yield { type: 'whole' }
        yield {
          type: 'leased',
          lease: 1,
          fence: 1,
          deliveries: 1,
          runs: Array.from({ length: 6_000 }, (_, n) => ({ from: 2 * n, to: 2 * n + 1 }))
        }
        await silence(signal)
      },
      settleLeases: async (_peer: unknown, _request: unknown, signal: AbortSignal) => await silence(signal)
    }
    const member = memberOf(clock, connector, {
      group: { order: 'key', sessionTimeoutMs: 60_000 } as GroupReport,
      concurrency: 10_000,
      async *read (_from, _until, signal) {
        await silence(signal)
      }
    })
    await turns()
    let hasLeft = false
    void member.leave().then(() => {
      hasLeft = true
    })
    for (let second = 0; second < 600 && !hasLeft; second++) {
      await clock.advance(1_000)
      await turns(5)
      if (second === 10) {
        expect(hasLeft, 'after 10 s').to.equal(true)
      }
    }
  })

  for (const isDecided of [true, false]) {
    it(`delivers no block of a key before an earlier one that it returns, though its connection is cut meanwhile and that is ${isDecided ? 'decided' : 'not decided in time'}`, async () => {
      const clock = new ManualClock()
      const cut = new AbortController()
      const later = Promise.withResolvers<void>()
      let subscriptions = 0
      const asked: unknown[] = []
      const connector = {
        async *subscribe (
          _peer: unknown,
          _request: unknown,
          signal: AbortSignal,
          listen?: (say: (one: never) => void) => void
        ) {
          if (subscriptions++ > 0) {
            await silence(signal) // it takes a while until it subscribes again
          }
          listen?.(() => {})
          yield { type: 'whole' }
          yield { type: 'leased', lease: 1, fence: 1, deliveries: 1, runs: [{ from: 0, to: 6 }] }
          await later.promise
          yield { type: 'leased', lease: 2, fence: 2, deliveries: 1, runs: [{ from: 6, to: 7 }] }
          await silence(cut.signal)
        },
        settleLeases: async (_peer: unknown, { leases }: { leases: unknown[] }, signal: AbortSignal) => {
          asked.push(...leases)
          return isDecided ? [] : await silence(signal)
        }
      }
      const frame = frameOf(0, ['a', 'c', 'a', 'c', 'b', 'b', 'b'])
      const member = memberOf(clock, connector, {
        group: { order: 'key', sessionTimeoutMs: 600_000 } as GroupReport,
        concurrency: 2,
        async *read () {
          yield batchOf(frame)
        }
      })
      try {
        await turns()
        const [first] = await member.take(2)
        await clock.advance(1_000)
        await turns()
        void first!.ack().catch(() => {})
        later.resolve()
        await turns()
        cut.abort(new Error('cut'))
        await turns()
        for (let second = 0; second < 70 && !isDecided; second++) {
          await clock.advance(1_000)
          await turns(5)
        }
        expect(asked.length).to.be.above(0)
        const taking = member.take(4, { firstMs: 10, moreMs: 10 })
        await turns()
        await clock.advance(20)
        expect((await taking).map(({ record: block }) => block.height), JSON.stringify(asked)).not.to.include(6)
      } finally {
        await leave(member, clock)
      }
    })
  }
})
