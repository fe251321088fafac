import { expect } from 'chai'
import { GroupCoordinator, UNDONE_RUNS } from '../../../src/features/groups/node/coordinator.js'
import { NotMasterError, StreamNotFoundError, TailMismatchError, UnreachableError } from '../../../src/base/errors.js'
import { BLOCK_BYTES_MAX } from '../../../src/chain/index.js'
import { systemClock } from '../../../src/base/clock.js'
import { decodeGroupBlock, encodeGroupBlock } from '../../../src/features/groups/rules/codec.js'
import { countOf, heightsOf } from '../../../src/chain/heights.js'
import { FAILED_IN_ROW_MAX } from '../../../src/features/groups/rules/group-state.js'
import { SUBSCRIBE } from '../../../src/features/groups/protocol/calls.js'
import { eventually } from '../../cluster/eventually.js'
import { ManualClock } from '../../manual-clock.js'
import { snapshotOf } from '../../../src/features/groups/rules/snapshot.js'
import type { CoordinatorOptions } from '../../../src/features/groups/node/coordinator.js'
import type { GroupLog } from '../../../src/features/groups/node/group-log.js'
import type { SourcePart } from '../../../src/features/groups/node/source-feed.js'
import type { SettledLease } from '../../../src/features/groups/rules/types.js'
import type { Clock } from '../../../src/base/clock.js'
import type { Logger } from '../../../src/base/log.js'

const STREAM = `b${'a'.repeat(52)}`
const HASH = '00'.repeat(32)
const SESSION = '11'.repeat(16)
const REASON_KEY = new Uint8Array(32)
const TOKEN = `${STREAM}.${STREAM}`
const BLOCKS = 1_500

/** The group's stream, in memory. */
class FakeGroupLog implements GroupLog {
  readonly blocks: Uint8Array[]
  /** when each was written, in microseconds */
  readonly timestamps: number[] = []
  nowMicros = (): number => 0

  constructor ({ order = 'any', maxDeliveries = 0 }: { order?: 'any' | 'strict', maxDeliveries?: number } = {}) {
    this.blocks = [encodeGroupBlock({
      commands: [{
        type: 'created',
        settings: { source: STREAM, order, sessionTimeoutMs: 30_000, maxDeliveries, fenceBase: 0 },
        start: { height: 0, hash: HASH }
      }],
      snapshotAt: 0
    })]
  }

  async last (): Promise<{ height: number, data: Uint8Array }> {
    return { height: this.blocks.length - 1, data: this.blocks.at(-1)! }
  }

  async read (from: number): Promise<Array<{ height: number, token: string, timestamp: number, data: Uint8Array }>> {
    return this.blocks.slice(from).map((data, index) => ({
      height: from + index,
      token: String(from + index),
      timestamp: this.timestamps[from + index] ?? 0,
      data
    }))
  }

  async append (data: Uint8Array, after: string): Promise<{ height: number, token: string }> {
    if (after !== String(this.blocks.length - 1)) {
      throw new TailMismatchError(after, String(this.blocks.length - 1))
    }
    const height = this.blocks.push(data) - 1
    this.timestamps[height] = this.nowMicros()
    return { height, token: String(height) }
  }
}

const eachWith = <T>(heights: readonly number[], block: T): Map<number, T> =>
  new Map(heights.map(height => [height, block]))

describe('the coordinator of a group', () => {
  const started: GroupCoordinator[] = []
  afterEach(() => {
    started.splice(0).forEach(coordinator => {
      coordinator.end()
    })
  })
  const start = async (log: GroupLog): Promise<GroupCoordinator> => {
    const coordinator = await GroupCoordinator.start(optionsFor(log), new AbortController().signal)
    started.push(coordinator)

    return coordinator
  }

  const optionsFor = (log: GroupLog): CoordinatorOptions => ({
    stream: STREAM,
    log,
    source: () => ({
      failedBlocks: async heights => eachWith(heights, { token: TOKEN, reasonKey: REASON_KEY }),
      search: async ({ to }) => ({ runs: [], keys: new Int32Array(0), to }),
      async *follow ({ height }): AsyncGenerator<SourcePart> {
        for (let from = height; from < BLOCKS; from++) {
          yield { blocks: [{ from, to: from + 1, isData: true, hash: HASH }], hasMore: from + 1 < BLOCKS }
        }
      }
    }),
    clock: systemClock,
    logger: (() => {}) as unknown as Logger,
    onEnd: () => {}
  })

  it('does not acknowledge a block after a failed one of its key, in whatever order a member reports both', async () => {
    const log = new FakeGroupLog({ order: 'strict' })
    const coordinator = await start(log)
    const leases: number[] = []
    for await (
      const told of coordinator.subscribe(
        { session: SESSION, blocks: 10, peer: 'a peer' },
        new AbortController().signal
      )
    ) {
      if (told.type === 'leased') {
        leases.push(...[...heightsOf(told.runs)].map(() => told.lease))
      }
      if (leases.length >= 3) {
        const said = ([[0, 'done'], [2, 'done'], [1, 'failed']] as const).map(([from, how]) => ({
          lease: leases[from]!,
          how,
          runs: [{ from, to: from + 1 }],
          reason: ''
        }))
        expect(await coordinator.settle({ session: SESSION, credit: 0, leases: said })).to.deep.equal([{
          from: 2,
          to: 3
        }])
        break
      }
    }
    expect([0, 1, 2].map(height => coordinator.state.isLeft(height))).to.deep.equal([false, true, true])
  })

  it('answers a member that repeats the failures which have suspended the group', async () => {
    const coordinator = await start(new FakeGroupLog())
    const member = { session: SESSION, blocks: FAILED_IN_ROW_MAX, peer: 'a peer' }
    const leases: SettledLease[] = []
    for await (const told of coordinator.subscribe(member, new AbortController().signal)) {
      if (told.type === 'leased') {
        leases.push({ lease: told.lease, runs: told.runs, how: 'failed', reason: 'the database is down' })
      }
      if (countOf(leases.flatMap(({ runs }) => runs)) === FAILED_IN_ROW_MAX) {
        break
      }
    }
    const report = { session: SESSION, credit: 0, leases }
    expect(await coordinator.settle(report)).to.deep.equal([])
    expect(coordinator.state.suspension?.delayMs).to.equal(1_000)

    expect(await coordinator.settle(report)).to.deep.equal([])
  })

  it('writes snapshots, from which the next coordinator continues', async () => {
    const log = new FakeGroupLog()
    const first = await start(log)
    let done = 0
    for await (
      const told of first.subscribe({ session: SESSION, blocks: 100, peer: 'a peer' }, new AbortController().signal)
    ) {
      if (told.type === 'leased') {
        // a long reason, as failures have, so that there is much to read
        const leases = [...heightsOf(told.runs)].map(
          from => ({
            lease: told.lease,
            runs: [{ from, to: from + 1 }],
            how: 'deadLettered',
            reason: '€'.repeat(1_000)
          } as const)
        )
        await first.settle({ session: SESSION, credit: 0, leases })
        done += countOf(told.runs)
        if (done >= 400) {
          break
        }
      }
    }
    first.end()
    const { snapshotAt } = decodeGroupBlock(log.blocks.at(-1)!)
    expect(snapshotAt).to.be.greaterThan(0)

    const second = await start(log)
    expect(second.state.next.height).to.equal(first.state.next.height)
    expect(snapshotOf(second.state)).to.deep.equal(snapshotOf(first.state))
  })

  it('writes no block that is larger than a frame, however many commands there are', async () => {
    const log = new FakeGroupLog()
    const coordinator = await start(log)
    await Promise.all(Array.from({ length: 4 }, async () => {
      await coordinator.submit({ type: 'pause', reason: 'x'.repeat(400_000) })
    }))
    expect(Math.max(...log.blocks.map(({ length }) => length))).to.be.lessThan(BLOCK_BYTES_MAX)
  })

  it('leaves commands out of a snapshot that were committed during a lookup of tokens: the next coordinator reads them after it', async () => {
    const log = new FakeGroupLog()
    const token = Promise.withResolvers<string>()
    const options = optionsFor(log)
    const coordinator = await GroupCoordinator.start({
      ...options,
      source: id => ({
        ...options.source(id),
        failedBlocks: async heights => eachWith(heights, { token: await token.promise, reasonKey: REASON_KEY })
      })
    }, new AbortController().signal)
    started.push(coordinator)
    const signal = new AbortController().signal
    const subscription = coordinator.subscribe({ session: SESSION, blocks: 3, peer: 'a peer' }, signal)
    await eventually(
      'it has three',
      async () => coordinator.members()[0]?.holds === 3 || await subscription.next().then(() => false)
    )
    // so much to read that a snapshot is due
    await coordinator.submit({ type: 'pause', reason: 'x'.repeat(300_000) })
    const settle = async (how: 'deadLettered' | 'done', from: number): Promise<unknown> =>
      await coordinator.settle({
        session: SESSION,
        credit: 0,
        leases: [...coordinator.state.spans].filter(span => span.from <= from && from < span.to).map(({ lease }) => ({
          lease,
          runs: [{ from, to: from + 1 }],
          how,
          reason: 'no use'
        }))
      })
    const given = settle('deadLettered', 0)
    await new Promise(resolve => {
      setImmediate(resolve)
    })
    const done = settle('done', 1)
    token.resolve(TOKEN)
    await Promise.all([given, done])
    await subscription.return()
    coordinator.end()

    const next = await start(log)
    expect([next.state.deadLetters.size, next.state.isLeft(1), next.state.isLeft(2)]).to.deep.equal([1, false, true])
  })

  it('makes a member of an ordered group wait that holds many blocks and returns one again and again', async () => {
    const clock = new ManualClock()
    const options = { ...optionsFor(new FakeGroupLog({ order: 'strict' })), clock }
    const coordinator = await GroupCoordinator.start(options, new AbortController().signal)
    started.push(coordinator)
    await coordinator.subscribe({ session: SESSION, blocks: BLOCKS, peer: 'a peer' }, coordinator.signal).next()
    while (coordinator.members()[0]!.holds < BLOCKS) {
      await clock.advance(0)
    }
    const beganMs = clock.nowMs()
    let isDone = false
    const returning = (async () => {
      for (let count = 0; count < 700; count++) {
        const { lease } = coordinator.state.spans.first!
        const leases = [{ lease, runs: [{ from: 0, to: 1 }], how: 'returned', reason: '' } as const]
        await coordinator.settle({ session: SESSION, credit: 0, leases })
      }
      return clock.nowMs() - beganMs
    })().finally(() => {
      isDone = true
    })
    for (let turn = 0; !isDone; turn++) {
      await clock.advance(turn < 1_000 ? 0 : 1)
    }

    // each message counts as 1 + 1,500 / 128 runs, of which the first 8,192 are free
    expect(await returning).to.be.within(80, 100)
  })

  it('makes members wait that return more runs than a second allows, but not those that finish them', async () => {
    const log = new FakeGroupLog()
    const clock = new ManualClock()
    const coordinator = await GroupCoordinator.start({ ...optionsFor(log), clock }, new AbortController().signal)
    started.push(coordinator)
    const runs = Array.from({ length: 2 * UNDONE_RUNS.perSecond }, (_, at) => ({ from: 2 * at, to: 2 * at + 1 }))
    const settleMs = async (how: 'done' | 'returned'): Promise<number> => {
      const beganMs = clock.nowMs()
      let isSettled = false
      const settled = coordinator.settle({ session: SESSION, credit: 0, leases: [{ lease: 1, runs, how, reason: '' }] })
        .finally(() => {
          isSettled = true
        })
      while (!isSettled) {
        await clock.advance(1)
      }
      await settled

      return clock.nowMs() - beganMs
    }

    expect(await settleMs('done')).to.be.below(200)
    expect(await settleMs('returned')).to.be.within(800, 1_200)
  })

  it('lists a dead letter as uncertain until another block succeeds', async () => {
    const log = new FakeGroupLog({ maxDeliveries: 1 })
    const coordinator = await start(log)
    const subscription = coordinator.subscribe(
      { session: SESSION, blocks: 2, peer: 'a peer' },
      new AbortController().signal
    )
    await eventually(
      'it has two',
      async () => coordinator.members()[0]?.holds === 2 || await subscription.next().then(() => false)
    )
    const settle = async (how: 'failed' | 'done', from: number): Promise<boolean[]> => {
      const leases = [...coordinator.state.spans].filter(span => span.from <= from && from < span.to).map((
        { lease }
      ) => ({ lease, runs: [{ from, to: from + 1 }], how, reason: 'no use' }))
      await coordinator.settle({ session: SESSION, credit: 0, leases })
      return (await coordinator.deadLetters()).map(({ isUncertain }) => isUncertain)
    }

    expect(await settle('failed', 0)).to.deep.equal([true])
    expect(await settle('done', 1)).to.deep.equal([false])
    await subscription.return()
  })

  it('lists a dead letter once it is committed, with its token', async () => {
    const token = Promise.withResolvers<string>()
    const options = optionsFor(new FakeGroupLog())
    const coordinator = await GroupCoordinator.start({
      ...options,
      source: id => ({
        ...options.source(id),
        failedBlocks: async heights => eachWith(heights, { token: await token.promise, reasonKey: REASON_KEY })
      })
    }, new AbortController().signal)
    started.push(coordinator)
    const subscription = coordinator.subscribe(
      { session: SESSION, blocks: 1, peer: 'a peer' },
      new AbortController().signal
    )
    await eventually(
      'it has one',
      async () => coordinator.members()[0]?.holds === 1 || await subscription.next().then(() => false)
    )
    const lease = [...coordinator.state.spans].find(span => span.lease > 0)!.lease
    const settled = coordinator.settle({
      session: SESSION,
      credit: 0,
      leases: [{ lease, runs: [{ from: 0, to: 1 }], how: 'deadLettered', reason: 'no use' }]
    })
    const listed = coordinator.deadLetters()
    await new Promise(resolve => {
      setImmediate(resolve)
    })
    token.resolve(TOKEN)

    expect((await listed).map(({ height, token }) => [height, token])).to.deep.equal([[0, TOKEN]])
    await settled
    await subscription.return()
  })

  it('continues to read its source after an outage, and when an admin resumes it', async () => {
    const log = new FakeGroupLog()
    const failures = [
      new UnreachableError('the source', 'it is away'),
      new StreamNotFoundError(STREAM),
      new Error('something else')
    ]
    const options = optionsFor(log)
    const coordinator = await GroupCoordinator.start({
      ...options,
      source: id => ({
        ...options.source(id),
        async *follow (...asked) {
          const failure = failures.shift()
          if (failure != null) {
            throw failure
          }
          yield* options.source(id).follow(...asked)
        }
      })
    }, new AbortController().signal)
    started.push(coordinator)
    await eventually('it is paused', () => coordinator.state.paused === 'something else')
    expect(failures).to.deep.equal([])
    await coordinator.submit({ type: 'resume' })
    const subscription = coordinator.subscribe(
      { session: SESSION, blocks: 1, peer: 'a peer' },
      new AbortController().signal
    )
    expect([(await subscription.next()).value, (await subscription.next()).value].map(told => told?.type)).to.deep
      .equal([
        'whole',
        'leased'
      ])
    await subscription.return()
  })

  it('continues to read its source after the part that it already knows', async () => {
    const options = optionsFor(new FakeGroupLog())
    let isAway = true
    const coordinator = await GroupCoordinator.start({
      ...options,
      source: id => ({
        ...options.source(id),
        async *follow ({ height }): AsyncGenerator<SourcePart> {
          for (let from = height; from < 100; from += 10) {
            if (from === 50 && isAway) {
              isAway = false
              throw new UnreachableError('the source', 'it is away')
            }
            yield { blocks: [{ from, to: from + 10, isData: true, hash: HASH }], hasMore: true }
          }
        }
      })
    }, new AbortController().signal)
    started.push(coordinator)
    const subscription = coordinator.subscribe(
      { session: SESSION, blocks: 30, peer: 'a peer' },
      new AbortController().signal
    )
    await subscription.next()
    await eventually(
      'it reads on',
      () => (coordinator.state.backlog.at(-1)?.to ?? 0) > 50 || coordinator.state.paused !== ''
    )
    expect(coordinator.state.paused).to.equal('')
    await subscription.return()
  })

  it('lets its node do other work between expensive messages', async () => {
    const options = optionsFor(new FakeGroupLog())
    const [blocks, messages] = [100_000, 20]
    let turns = 0
    const clock: Clock = {
      ...systemClock,
      defer: call => {
        turns++
        return systemClock.defer(call)
      }
    }
    const coordinator = await GroupCoordinator.start({
      ...options,
      clock,
      source: id => ({
        ...options.source(id),
        async *follow (): AsyncGenerator<SourcePart> {
          yield { blocks: [{ from: 0, to: blocks, isData: true, hash: HASH }], hasMore: false }
        }
      })
    }, new AbortController().signal)
    started.push(coordinator)
    const subscription = coordinator.subscribe(
      { session: SESSION, blocks, peer: 'a peer' },
      new AbortController().signal
    )
    await eventually(
      'it has all',
      async () => coordinator.members()[0]?.holds === blocks || await subscription.next().then(() => false)
    )
    turns = 0
    const size = blocks / messages
    await Promise.all(Array.from({ length: messages }, async (_, message) => {
      const runs = Array.from({ length: size / 2 }, (_, index) => ({
        from: message * size + 2 * index,
        to: message * size + 2 * index + 1
      }))
      await coordinator.settle({ session: SESSION, credit: 0, leases: [{ lease: 1, runs, how: 'done', reason: '' }] })
    }))
    expect(turns).to.be.greaterThan(1)
    expect(coordinator.state.blocks).to.equal(blocks / 2)

    turns = 0
    const rest = Array.from({ length: 5_000 }, (_, index) => ({ from: 2 * index + 1, to: 2 * index + 2 }))
    await coordinator.settle({
      session: SESSION,
      credit: 0,
      leases: [{ lease: 1, runs: rest, how: 'done', reason: '' }]
    })
    expect(turns, 'for one message').to.be.greaterThan(5)
    expect(coordinator.state.blocks).to.equal(blocks / 2 - rest.length)
    await subscription.return()
  })

  it('delivers nothing to a disconnected member, whatever that reports in another way', async () => {
    const coordinator = await start(new FakeGroupLog())
    const subscription = coordinator.subscribe(
      { session: SESSION, blocks: 1, peer: 'a peer' },
      new AbortController().signal
    )
    let told = (await subscription.next()).value
    while (told?.type !== 'leased') {
      told = (await subscription.next()).value
    }
    await subscription.return()
    await coordinator.settle({
      session: SESSION,
      credit: 1,
      leases: [{ lease: told.lease, runs: told.runs, how: 'done', reason: '' }]
    })
    expect(coordinator.members()[0]!.holds).to.equal(0)
  })

  it('gives a readable answer to a member that settles two expired leases of a block', async () => {
    const coordinator = await start(new FakeGroupLog())
    const subscription = coordinator.subscribe(
      { session: SESSION, blocks: 1, peer: 'a peer' },
      new AbortController().signal
    )
    const leases: number[] = []
    while (leases.length < 3) {
      const told = (await subscription.next()).value
      if (told?.type === 'leased') {
        leases.push(told.lease)
        // as if it had been cut off, and came back
        await coordinator.settle({
          session: SESSION,
          credit: 0,
          leases: leases.length < 3 ? [{ lease: told.lease, runs: told.runs, how: 'returned', reason: '' }] : []
        })
      }
    }
    const runs = await coordinator.settle({
      session: SESSION,
      credit: 0,
      leases: leases.slice(0, 2).map(lease => ({ lease, runs: [{ from: 0, to: 1 }], how: 'failed', reason: '' }))
    })
    await subscription.return()
    const [bytes] = SUBSCRIBE.encodeEvent({ type: 'settled', id: 1, runs })
    expect(SUBSCRIBE.decodeAnswer(bytes!).event).to.deep.equal({ type: 'settled', id: 1, runs: [{ from: 0, to: 1 }] })
  })

  it('ends when another one has written, and notifies its members', async () => {
    const log = new FakeGroupLog()
    const signal = new AbortController().signal
    const first = await start(log)
    const second = await start(log)
    await second.submit({ type: 'pause', reason: 'the second' })
    expect(await first.submit({ type: 'pause', reason: 'the first' }).catch((err: unknown) => err)).to.be.instanceOf(
      NotMasterError
    )
    expect(first.signal.aborted).to.equal(true)
    expect(
      await first.subscribe({ session: SESSION, blocks: 1, peer: 'a peer' }, signal).next().catch((err: unknown) => err)
    ).to.be.instanceOf(NotMasterError)
  })

  it('sends its current leases to a member that subscribes again, and no earlier messages', async () => {
    const log = new FakeGroupLog()
    const append = log.append.bind(log)
    let decide = Promise.resolve()
    log.append = async (data, after) => {
      await decide
      return await append(data, after)
    }
    const signal = new AbortController().signal
    const coordinator = await start(log)
    const first = coordinator.subscribe({ session: SESSION, blocks: 1, peer: 'a peer' }, signal)
    for (let told = await first.next(); told.value?.type !== 'leased'; told = await first.next()) {
      // what it had, which is nothing
    }

    // more blocks are leased to it, and it is gone before that is decided
    const decided = Promise.withResolvers<void>()
    decide = decided.promise
    await coordinator.settle({ session: SESSION, credit: 3, leases: [] })
    await eventually('it has more', () => coordinator.members()[0]!.holds === 3)
    await first.return()

    const second = coordinator.subscribe({ session: SESSION, blocks: 0, peer: 'a peer' }, signal)
    const told = second.next()
    decided.resolve()
    const heard = [
      (await told).value,
      (await second.next()).value,
      (await second.next()).value,
      (await second.next()).value
    ]
    expect(heard.map(told => told?.type === 'leased' ? told.runs : told?.type)).to.deep.equal(
      [0, 1, 2].map((from): unknown => [{ from, to: from + 1 }]).concat('whole')
    )
  })

  it('counts a delay from when the block was returned, whichever node coordinates then', async () => {
    const clock = new ManualClock()
    const log = new FakeGroupLog()
    log.nowMicros = () => clock.nowMicros()
    log.timestamps[0] = clock.nowMicros()
    const begin = async (): Promise<GroupCoordinator> => {
      const coordinator = await GroupCoordinator.start({ ...optionsFor(log), clock }, new AbortController().signal)
      started.push(coordinator)
      return coordinator
    }
    const first = await begin()
    const subscription = first.subscribe({ session: SESSION, blocks: 1, peer: 'a peer' }, new AbortController().signal)
    for (let told = await subscription.next(); told.value?.type !== 'leased'; told = await subscription.next()) {
      // what it had, which is nothing
    }
    await first.settle({
      session: SESSION,
      credit: 0,
      leases: [{ lease: 1, runs: [{ from: 0, to: 1 }], how: 'failed', delayMs: 60_000, reason: 'not yet' }]
    })
    first.end()

    const waits = ({ state }: GroupCoordinator): number => Math.round(state.spans.first!.notBeforeMs - state.nowMs)
    await clock.advance(40_000)
    const second = await begin()
    expect(waits(second)).to.equal(20_000)
    // also if it is known by a snapshot
    await second.submit({ type: 'pause', reason: 'x'.repeat(300_000) })
    await second.submit({ type: 'resume' })
    expect(decodeGroupBlock(log.blocks.at(-1)!).commands.at(-1)!.type).to.equal('snapshot')
    second.end()
    await clock.advance(15_000)
    expect(waits(await begin())).to.equal(5_000)
  })

  it('leaves a member its blocks after a lost connection, and redelivers them if it does not return', async () => {
    const clock = new ManualClock()
    const coordinator = await GroupCoordinator.start(
      { ...optionsFor(new FakeGroupLog()), clock },
      new AbortController().signal
    )
    started.push(coordinator)
    const signal = new AbortController().signal
    const holds = (session: string): number =>
      coordinator.members().find(member => member.session === session)?.holds ?? 0
    const subscribe = (session: string): AsyncGenerator =>
      coordinator.subscribe({ session, blocks: 5, peer: 'a peer' }, signal)
    const first = subscribe(SESSION)
    await eventually('it has five', async () => holds(SESSION) === 5 || await first.next().then(() => false))
    await first.return(undefined)
    await clock.advance(400)
    const again = subscribe(SESSION)
    await again.next()
    await clock.advance(1_000)
    expect(holds(SESSION)).to.equal(5)

    await again.return(undefined)
    await clock.advance(1_000)
    expect(coordinator.members()).to.deep.equal([])
    expect(coordinator.state.blocks - coordinator.state.free).to.equal(0)
  })
})
