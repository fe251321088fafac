import { expect } from 'chai'
import { decodeGroupBlock, encodeGroupBlock } from '../../src/features/groups/rules/codec.js'
import { GroupState, SPANS_MAX } from '../../src/features/groups/rules/group-state.js'
import { whyFull } from '../../src/features/groups/rules/hand-out.js'
import { countOf, heightsOf, runsOf } from '../../src/chain/heights.js'
import { step, neededKeys, needsSource, CREDIT_MAX } from '../../src/features/groups/rules/step.js'
import { snapshotOf } from '../../src/features/groups/rules/snapshot.js'
import { DEAD_LETTERS_MAX } from '../../src/chain/pb/options.pb.js'
import type { Run } from '../../src/chain/heights.js'
import type { GroupCommand, GroupEvent, GroupOrder, GroupReady } from '../../src/features/groups/rules/types.js'

const HASH = '00'.repeat(32)
const [A, F, G] = ['a', 'f', 'g'].map(letter => letter.repeat(32)) as [string, string, string]

describe('a group at its limits', () => {
  let state: GroupState
  const has = (event: GroupEvent): GroupReady => step(state, event)
  const begin = (
    blocks: number,
    { maxDeliveries = 0, order = 'any', keys }: {
      readonly maxDeliveries?: number,
      readonly order?: GroupOrder,
      readonly keys?: (height: number) => number
    } = {}
  ): void => {
    state = new GroupState({
      type: 'created',
      settings: { source: `b${'a'.repeat(52)}`, order, sessionTimeoutMs: 30_000, maxDeliveries, fenceBase: 0 },
      start: { height: 0, hash: HASH }
    }, 0)
    if (blocks > 0) {
      const ofBlocks = keys != null && order === 'key'
        ? { keys: Int32Array.from({ length: blocks }, (_, height) => keys(height)) }
        : {}
      has({ type: 'source', blocks: [{ from: 0, to: blocks, isData: true, hash: HASH, ...ofBlocks }], hasMore: false })
    }
  }
  const everySecond = (blocks: number): Run[] =>
    Array.from({ length: blocks / 2 }, (_, index) => ({ from: 2 * index, to: 2 * index + 1 }))
  const released = (how: 'deadLettered' | 'failed', from: number, to: number): GroupReady =>
    has({
      type: 'settle',
      id: 1,
      session: A,
      leases: [{ lease: state.leases, runs: [{ from, to }], how, reason: 'no use' }]
    })

  it('turns as many blocks into dead letters as it has capacity for, and keeps the others', () => {
    begin(DEAD_LETTERS_MAX + 5)
    has({ type: 'credit', session: A, blocks: DEAD_LETTERS_MAX + 5 })
    released('deadLettered', 0, DEAD_LETTERS_MAX + 5)
    expect([state.deadLetters.size, state.blocks, state.free]).to.deep.equal([DEAD_LETTERS_MAX, 5, 5])
    expect(state.paused).to.match(/^500 dead letters/)
  })

  it("doesn't confirm those rejections of a share group for which it has no room", () => {
    begin(DEAD_LETTERS_MAX + 5)
    state.isRelayed = true
    has({ type: 'credit', session: A, blocks: DEAD_LETTERS_MAX + 5 })
    const { answers } = released('deadLettered', 0, DEAD_LETTERS_MAX + 5)
    expect(answers.filter(({ type }) => type === 'settled'))
      .to.deep.equal([{ type: 'settled', id: 1, lost: [{ from: DEAD_LETTERS_MAX, to: DEAD_LETTERS_MAX + 5 }] }])
  })

  it('resumes as soon as it has room for a dead letter again, unless an admin has paused it', () => {
    begin(DEAD_LETTERS_MAX + 5)
    has({ type: 'credit', session: A, blocks: DEAD_LETTERS_MAX + 5 })
    released('deadLettered', 0, DEAD_LETTERS_MAX + 5)
    has({ type: 'skip', heights: [0] })
    expect([state.pause, state.free]).to.deep.equal([undefined, 0])

    released('deadLettered', DEAD_LETTERS_MAX, DEAD_LETTERS_MAX + 5)
    has({ type: 'pause', reason: 'by an admin' })
    has({ type: 'skip', heights: [1] })
    expect([state.paused, state.free]).to.deep.equal(['by an admin', 4])
  })

  it('takes back the later blocks of a key if it has no room for the dead letter of an earlier block', () => {
    begin(DEAD_LETTERS_MAX + 2, { order: 'key', keys: height => Math.min(height, DEAD_LETTERS_MAX) + 2 })
    has({ type: 'credit', session: A, blocks: DEAD_LETTERS_MAX + 2 })
    released('deadLettered', 0, DEAD_LETTERS_MAX + 1)
    expect([state.deadLetters.size, state.blocks, state.free]).to.deep.equal([DEAD_LETTERS_MAX, 2, 2])
  })

  it('does not count blocks that handlers reject as failures', () => {
    begin(20, { maxDeliveries: 3 })
    has({ type: 'credit', session: A, blocks: 20 })
    released('deadLettered', 0, 15)
    expect([state.deadLetters.size, state.failedInRow.size, state.pause]).to.deep.equal([15, 0, undefined])
  })

  it('gives blocks that may have killed a member to free members, not to busy ones or those without credit', () => {
    begin(5)
    has({ type: 'credit', session: A, blocks: 4 })
    has({ type: 'credit', session: F, blocks: 4 })
    has({ type: 'gone', session: A, hasLeft: false })
    expect(state.testers.has(F)).to.equal(true)
    const { answers } = has({ type: 'credit', session: G, blocks: 4 })
    expect(answers).to.have.length(1)
    expect(answers[0]).to.include({ type: 'leased', session: G })
    has({ type: 'credit', session: G, blocks: 0 })
    expect(state.testers.has(G)).to.equal(false)
  })

  it('lets at most two of a hundred members read each frame, however many blocks it has', () => {
    const [frames, size, members] = [300, 1_000, 100]
    state = new GroupState({
      type: 'created',
      settings: {
        source: `b${'a'.repeat(52)}`,
        order: 'any',
        sessionTimeoutMs: 30_000,
        maxDeliveries: 0,
        fenceBase: 0
      },
      start: { height: 0, hash: HASH }
    }, 0)
    const readers = Array.from({ length: frames }, () => new Set<string>())
    const leased: Array<Extract<GroupReady['answers'][number], { type: 'leased' }>> = []
    const hear = ({ answers }: GroupReady): void => {
      for (const answer of answers) {
        if (answer.type === 'leased') {
          leased.push(answer)
          answer.runs.forEach(({ from, to }) => {
            readers.slice(Math.floor(from / size), Math.ceil(to / size)).forEach(some => some.add(answer.session))
          })
        }
      }
    }
    hear(
      has({
        type: 'source',
        blocks: readers.map((_, frame) => ({ from: frame * size, to: (frame + 1) * size, isData: true, hash: HASH })),
        hasMore: false
      })
    )
    for (let member = 0; member < members; member++) {
      hear(has({ type: 'credit', session: member.toString(16).padStart(32, '0'), blocks: 64 }))
    }
    for (let next = leased.shift(); next != null; next = leased.shift()) {
      hear(
        has({
          type: 'settle',
          id: 1,
          session: next.session,
          leases: [{ lease: next.lease, runs: next.runs, how: 'done', reason: '' }]
        })
      )
    }

    expect(state.blocks + state.backlog.length).to.equal(0)
    expect(readers.reduce((sum, { size }) => sum + size, 0) / frames).to.be.lessThan(2)
    // until no member finds another one
    expect(Math.max(...readers.slice(0, frames - members).map(({ size }) => size))).to.equal(1)
  })

  it('fits the largest possible state into a snapshot', () => {
    begin(1_000_000)
    has({ type: 'credit', session: A, blocks: 1 })
    const snapshot = snapshotOf(state)
    expect(snapshot.entries.reduce((sum, { from, to }) => sum + to - from, 0)).to.equal(1_000_000)
    expect(decodeGroupBlock(encodeGroupBlock({ commands: [{ type: 'snapshot', snapshot }], snapshotAt: 0 })).commands)
      .to.deep.equal([{ type: 'snapshot', snapshot }])
  })

  it('fits a snapshot into a block although each of very many blocks failed separately', () => {
    const [members, size] = [5, 16_384]
    state = new GroupState({
      type: 'created',
      settings: {
        source: `b${'a'.repeat(52)}`,
        order: 'any',
        sessionTimeoutMs: 30_000,
        maxDeliveries: 0,
        fenceBase: 0
      },
      start: { height: 0, hash: HASH }
    }, 0)
    has({
      type: 'source',
      blocks: Array.from({ length: members }, (_, frame) => ({
        from: frame * size,
        to: (frame + 1) * size,
        isData: true,
        hash: HASH
      })),
      hasMore: false
    })
    // each member has begun a frame, and takes its blocks one by one
    for (let member = 0; member < members; member++) {
      has({ type: 'credit', session: member.toString(16).padStart(32, '0'), blocks: 1 })
    }
    expect(state.blocks).to.equal(members * size)
    for (let from = 0; from < members * size; from++) {
      const runs = [{ from, to: from + 1 }]
      if (from % size > 0) {
        state.apply({ type: 'leased', session: Math.floor(from / size).toString(16).padStart(32, '0'), runs })
      }
      state.apply({ type: 'released', runs, failed: true, delayMs: 240_000 + from % 60_000, most: 0 })
    }
    const snapshot = snapshotOf(state)
    const block = encodeGroupBlock({ commands: [{ type: 'snapshot', snapshot }], snapshotAt: 0 })
    expect(block.length).to.be.below(900 * 1024)
    const next = new GroupState(decodeGroupBlock(block).commands[0] as Extract<GroupCommand, { type: 'snapshot' }>, 0)
    expect([next.blocks, next.free, next.cameBack]).to.deep.equal([state.blocks, state.free, state.cameBack])
  })

  it('lets members settle every second of their blocks, up to its limit', () => {
    begin(600_000)
    const sessions = [A, F, G, 'b'.repeat(32)]
    let done = 0
    for (const answer of sessions.flatMap(session => has({ type: 'credit', session, blocks: 130_000 }).answers)) {
      if (answer.type === 'leased') {
        const runs = answer.runs.flatMap(({ from, to }) =>
          Array.from({ length: (to - from) / 2 }, (_, index) => ({ from: from + 2 * index, to: from + 2 * index + 1 }))
        )
        const { answers } = has({
          type: 'settle',
          id: 1,
          session: answer.session,
          leases: [{ lease: answer.lease, runs, how: 'done', reason: '' }]
        })
        const settled = answers.find(({ type }) => type === 'settled') as Extract<
          GroupReady['answers'][number],
          { type: 'settled' }
        >
        done += runs.length - countOf(settled.lost)
      }
    }
    expect(done).to.be.greaterThan(60_000)
    expect(state.spans.length).to.be.at.most(SPANS_MAX)
    sessions.forEach(session => {
      has({ type: 'gone', session, hasLeft: false })
    })
    expect([state.blocks, state.free]).to.deep.equal([600_000 - done, 600_000 - done])
  })

  it('gives back blocks in one piece that would otherwise form too many', () => {
    begin(CREDIT_MAX)
    has({ type: 'credit', session: A, blocks: CREDIT_MAX })
    const { answers } = has({
      type: 'settle',
      id: 1,
      session: A,
      leases: [{ lease: 1, runs: everySecond(CREDIT_MAX), how: 'returned', reason: '' }]
    })
    expect(answers.map(({ type }) => type)).to.deep.equal(['lost', 'settled', 'leased'])
    expect([state.blocks, state.spans.length], 'the last record was not among them').to.deep.equal([CREDIT_MAX, 2])
  })

  it('reports why it accepts no new blocks', () => {
    begin(CREDIT_MAX)
    has({ type: 'credit', session: A, blocks: CREDIT_MAX })
    expect(whyFull(state)).to.equal('')
    has({
      type: 'settle',
      id: 1,
      session: A,
      leases: [{ lease: 1, runs: everySecond(70_000), how: 'returned', delayMs: 60_000, reason: '' }]
    })
    expect(whyFull(state)).to.match(/separate pieces/)
    expect(needsSource(state)).to.equal(false)
    begin(1_100_000)
    has({ type: 'credit', session: A, blocks: 1 })
    expect(whyFull(state)).to.match(/^1100000 records/)
  })

  it('does work for a message in proportion to its size, however many blocks are held', () => {
    const [held, most] = [16_384, 4_096]
    const work = (order: GroupOrder, leases: number): number => {
      begin(held, { order, keys: height => 1 + height % 10_000 })
      has({ type: 'credit', session: A, blocks: held })
      const before = state.spans.visited
      has({
        type: 'settle',
        id: 1,
        session: A,
        leases: Array.from({ length: leases }, (_, index) => ({
          lease: 1,
          runs: [{ from: 2 * index, to: 2 * index + 1 }],
          how: 'returned',
          reason: ''
        }))
      })

      return state.spans.visited - before
    }
    for (const order of ['any', 'key', 'strict'] as const) {
      expect(work(order, most), order).to.be.below(10 * held)
    }
  })

  it('commits blocks that a member gives back one by one with a single command', () => {
    const [held, most] = [16_384, 4_096]
    begin(held)
    has({ type: 'credit', session: A, blocks: held })
    const { commands } = has({
      type: 'settle',
      id: 1,
      session: A,
      leases: Array.from({ length: most }, (_, from) => ({
        lease: 1,
        runs: [{ from, to: from + 1 }],
        how: 'returned',
        reason: ''
      }))
    })

    expect(commands.filter(({ type }) => type === 'released')).to.have.length(1).with.nested.property('[0].runs').that
      .deep.equals([{ from: 0, to: most }])
  })

  it('delivers other blocks while very many are postponed', () => {
    const postponed = 20_000
    begin(postponed)
    has({ type: 'credit', session: A, blocks: postponed })
    has({
      type: 'settle',
      id: 1,
      session: A,
      leases: Array.from({ length: postponed }, (_, from) => ({
        lease: 1,
        runs: [{ from, to: from + 1 }],
        how: 'returned',
        delayMs: 60_000 + from,
        reason: ''
      }))
    })
    expect(needsSource(state)).to.equal(true)
    const before = state.spans.visited
    const { answers } = has({
      type: 'source',
      blocks: [{ from: postponed, to: postponed + 1, isData: true, hash: HASH }],
      hasMore: false
    })
    expect(answers).to.deep.include({
      type: 'leased',
      session: A,
      lease: 2,
      fence: 2,
      runs: [{ from: postponed, to: postponed + 1 }],
      deliveries: 1
    })
    expect(state.spans.visited - before, 'what has to wait is passed over').to.be.below(2_000)
  })

  it('examines the postponed blocks of an ordered group once, and not for each later block', () => {
    const blocks = 10_000
    begin(blocks, { order: 'key', keys: height => height + 1 })
    has({ type: 'credit', session: A, blocks })
    has({
      type: 'settle',
      id: 1,
      session: A,
      leases: [{ lease: 1, runs: everySecond(blocks), how: 'returned', delayMs: 60_000, reason: '' }]
    })
    const before = state.spans.visited
    const { answers } = has({
      type: 'source',
      blocks: [{ from: blocks, to: blocks + 2, isData: true, keys: Int32Array.of(1, blocks + 1), hash: HASH }],
      hasMore: false
    })
    expect(answers).to.have.length(1).with.nested.property('[0].runs').that.deep.equals([
      { from: blocks + 1, to: blocks + 2 }
    ])
    expect(state.spans.visited - before).to.be.below(2_000)

    has({ type: 'credit', session: A, blocks: 0 })
    state.sessions.get(A)!.heardMs = 60_000
    has({ type: 'tick', nowMs: 60_000 })
    expect(has({ type: 'credit', session: A, blocks: 2 * blocks }).answers).to.have.nested.property('[0].runs').that
      .deep
      .equals([...everySecond(blocks), { from: blocks, to: blocks + 1 }])
  })

  it('delivers other keys while one has more blocks than fit, and later continues with that one where it was', () => {
    const [stuck, others, frames, size] = [1, 2, 40, 5_000]
    const keyOf = (height: number): number => height % size === size - 1 ? others + Math.floor(height / size) : stuck
    begin(0, { order: 'key' })
    has({ type: 'credit', session: A, blocks: 10 })
    const done = new Set<number>()
    let isStuck = true
    /** answers each message, for as long as messages arrive */
    const handle = ({ answers }: GroupReady): void => {
      const told = [...answers]
      for (let answer = told.shift(); answer != null; answer = told.shift()) {
        if (answer.type === 'leased') {
          const { lease, runs } = answer
          const heights = [...heightsOf(runs)]
          const [bad, good] = [
            heights.filter(height => isStuck && keyOf(height) === stuck),
            heights.filter(height => !isStuck || keyOf(height) !== stuck)
          ]
          good.forEach(height => {
            done.add(height)
          })
          told.push(
            ...has({
              type: 'settle',
              id: 1,
              session: A,
              leases: [
                { lease, runs: runsOf(good), how: 'done', reason: '' },
                { lease, runs: runsOf(bad), how: 'failed', delayMs: 1_000, reason: 'no such account' }
              ]
            }).answers
          )
        }
      }
    }
    for (let frame = 0; frame < frames; frame++) {
      const [from, to] = [frame * size, (frame + 1) * size]
      handle(
        has({
          type: 'source',
          blocks: [{
            from,
            to,
            isData: true,
            keys: Int32Array.from({ length: size }, (_, index) => keyOf(from + index)),
            hash: HASH
          }],
          hasMore: false
        })
      )
      handle(has({ type: 'tick', nowMs: state.nowMs + 2_000 }))
    }
    expect(done.size, 'one of each frame').to.equal(frames)
    expect(state.blocks).to.be.below(70_000)
    expect(state.blocks + state.deferredBlocks).to.equal(frames * (size - 1))

    isStuck = false
    const order: number[] = []
    for (let ms = 0; ms < 100 && done.size < frames * size; ms++) {
      state = new GroupState(
        decodeGroupBlock(
          encodeGroupBlock({ commands: [{ type: 'snapshot', snapshot: snapshotOf(state) }], snapshotAt: 0 })
        ).commands[0] as Extract<GroupCommand, { type: 'snapshot' }>,
        state.nowMs
      )
      has({ type: 'credit', session: A, blocks: 10_000 })
      handle(has({ type: 'tick', nowMs: state.nowMs + 2_000 }))
      const wanted = neededKeys(state)
      if (wanted != null) {
        const { from } = wanted.range
        const heights = Array.from({ length: Math.min(20_000, wanted.range.to - from) }, (_, index) => from + index)
          .filter(height => wanted.keys.has(keyOf(height)))
        order.push(from)
        handle(
          has({
            type: 'recall',
            wanted: Int32Array.from(wanted.keys),
            runs: runsOf(heights),
            keys: Int32Array.from(heights, keyOf),
            to: Math.min(wanted.range.to, from + 20_000)
          })
        )
      }
    }
    expect([done.size, state.blocks, state.deferredBlocks, state.lost]).to.deep.equal([frames * size, 0, 0, 0])
    expect(order).to.deep.equal([...order].sort((a, b) => a - b))
  })

  it('also gives blocks that may have killed a member to the fastest members', () => {
    begin(1_000)
    has({ type: 'credit', session: A, blocks: 1_000 })
    has({ type: 'credit', session: F, blocks: 1 })
    has({ type: 'credit', session: G, blocks: 1_000 })
    const leased = [...has({ type: 'gone', session: A, hasLeft: false }).answers]
    let leases = 0
    for (let next = leased.shift(); next != null; next = leased.shift()) {
      if (next.type === 'leased') {
        leases++
        leased.push(
          ...has({ type: 'credit', session: G, blocks: 1_000 }).answers,
          ...has({
            type: 'settle',
            id: 1,
            session: next.session,
            leases: [{ lease: next.lease, runs: next.runs, how: 'done', reason: '' }]
          }).answers
        )
      }
    }
    expect(state.blocks).to.equal(0)
    expect(leases).to.be.lessThan(20)
  })

  it('reports its end to a member that subscribes again', () => {
    begin(1)
    const told = (event: GroupEvent): string[] => has(event).answers.map(({ type }) => type)
    told({ type: 'credit', session: A, blocks: 1 })
    told({
      type: 'settle',
      id: 1,
      session: A,
      leases: [{ lease: 1, runs: [{ from: 0, to: 1 }], how: 'done', reason: '' }]
    })
    expect(told({ type: 'end' })).to.deep.equal(['ended'])
    expect(told({ type: 'credit', session: A, blocks: 1 })).to.deep.equal([])
    expect(told({ type: 'credit', session: A, blocks: 1, isFirst: true })).to.deep.equal(['ended'])
  })
})
