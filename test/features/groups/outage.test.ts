import { expect } from 'chai'
import { GroupState } from '../../../src/features/groups/rules/group-state.js'
import { heightsOf, isIn, runsOf } from '../../../src/chain/heights.js'
import { step, takeOver } from '../../../src/features/groups/rules/step.js'
import { random, randomInteger } from '../../../src/replication/random.js'
import { snapshotOf } from '../../../src/features/groups/rules/snapshot.js'
import type { GroupEvent, GroupOrder } from '../../../src/features/groups/rules/types.js'

const BLOCKS = 120
const KEYS = 15
const STEP_MS = 100
const SEEDS = 8
const HASH = '00'.repeat(32)
const MEMBERS = ['a', 'b', 'c'].map(letter => letter.repeat(32))

interface Outcome {
  readonly deadLetters: number[]
  /** when each block was handled successfully, by height */
  readonly handledMs: Map<number, number>
  readonly doneMs: number
  readonly backMs: number
}

/**
 * A group whose handlers depend on something that is unavailable for a while. Returns its dead letters, and when all
 * other blocks were done. One more block is appended after the outage, and one at each of `appendsMs`.
 */
function play (
  seed: number,
  order: GroupOrder,
  maxDeliveries: number,
  poison: readonly number[],
  hasOutage = true,
  appendsMs: readonly number[] = []
): Outcome {
  const handledMs = new Map<number, number>()
  const chance = { seed }
  const awayMs = randomInteger(chance, 0, 2_000)
  const backMs = awayMs + (hasOutage ? randomInteger(chance, 1_000, 30_000) : 0)
  const settings = { source: `b${'a'.repeat(52)}`, order, sessionTimeoutMs: 30_000, maxDeliveries, fenceBase: 0 }
  let state = new GroupState({ type: 'created', settings, start: { height: 0, hash: HASH } }, 0)
  const keyOf = (height: number): number => order === 'any' ? -height : order === 'key' ? 1 + height % KEYS : 1
  let working: Array<
    { readonly session: string, readonly lease: number, readonly height: number, readonly untilMs: number }
  > = []
  const happen = (event: GroupEvent): void => {
    for (const answer of step(state, event).answers) {
      if (answer.type === 'leased') {
        for (const height of heightsOf(answer.runs)) {
          working.push({
            session: answer.session,
            lease: answer.lease,
            height,
            untilMs: state.nowMs + randomInteger(chance, 0, 200)
          })
        }
      } else if (answer.type === 'lost') {
        working = working.filter(({ session, height }) => session !== answer.session || !isIn(answer.runs, height))
      }
    }
  }
  const append = (count: number): void => {
    const { height: from } = state.knownEnd
    happen({
      type: 'source',
      blocks: [{
        from,
        to: from + count,
        isData: true,
        keys: Int32Array.from({ length: count }, (_, index) => keyOf(from + index)),
        hash: HASH
      }],
      hasMore: false
    })
  }
  append(BLOCKS)

  let nowMs = 0
  for (; nowMs < 10 * 60_000 && (state.blocks > 0 || nowMs < backMs + 5_000); nowMs += STEP_MS) {
    happen({ type: 'tick', nowMs })
    if (nowMs === Math.ceil(backMs / STEP_MS) * STEP_MS || appendsMs.includes(nowMs)) {
      append(1) // there may be nothing else left that could succeed
    }
    if (random(chance) < 0.002) {
      const end = state.knownEnd.height
      state = new GroupState({ type: 'snapshot', snapshot: snapshotOf(state) }, nowMs)
      takeOver(state, nowMs)
      // the new coordinator reads the blocks that no member has got yet
      if (state.knownEnd.height < end) {
        append(end - state.knownEnd.height)
      }
    }
    MEMBERS.forEach(session => {
      happen({ type: 'credit', session, blocks: 4 })
    })
    const ready = working.filter(({ height, untilMs }) =>
      untilMs <= nowMs && !working.some(other => other.height < height && keyOf(other.height) === keyOf(height))
    )
    for (const done of ready) {
      if (!working.includes(done)) {
        continue
      }
      working.splice(working.indexOf(done), 1)
      const { session, lease, height } = done
      if (poison.includes(height) || (nowMs >= awayMs && nowMs < backMs)) {
        happen({
          type: 'settle',
          id: 1,
          session,
          leases: [{ lease, runs: runsOf([height]), how: 'failed', reason: 'no reason' }]
        })
      } else {
        handledMs.set(height, nowMs)
        happen({ type: 'settle', id: 1, session, leases: [{ lease, runs: runsOf([height]), how: 'done', reason: '' }] })
      }
    }
  }

  return { deadLetters: [...state.deadLetters.keys()], handledMs, doneMs: nowMs, backMs }
}

describe('a group whose handlers fail for a while', () => {
  for (const order of ['any', 'key', 'strict'] as const) {
    it(`turns only the block that is at fault into a dead letter, in order ${order}`, () => {
      for (let seed = 1; seed <= SEEDS; seed++) {
        const poison = seed * 7 % BLOCKS
        const { deadLetters, doneMs, backMs } = play(seed, order, 2 + seed % 3, [poison])
        expect(deadLetters, `seed ${seed}`).to.deep.equal([poison])
        expect(doneMs - backMs, `seed ${seed}`).to.be.below(60_000)
      }
    })
  }

  it('turns the bad blocks into dead letters if every key has one at the same time, in order key', () => {
    const poison = Array.from({ length: KEYS }, (_, key) => KEYS + key)
    for (let seed = 1; seed <= SEEDS; seed++) {
      const { deadLetters, doneMs } = play(seed, 'key', 2 + seed % 3, poison, false)
      expect(deadLetters.sort((a, b) => a - b), `seed ${seed}`).to.deep.equal(poison)
      expect(doneMs, `seed ${seed}`).to.be.below(2 * 60_000)
    }
  })

  it('delivers a new block of another key while two bad blocks in a row hold up their key', () => {
    // the block that is appended after one minute has their key
    const poison = [BLOCKS + 1 - 2 * KEYS, BLOCKS + 1 - KEYS]
    for (let seed = 1; seed <= SEEDS; seed++) {
      const { handledMs } = play(seed, 'key', 2 + seed % 3, poison, false, [60_000, 120_000])
      expect(handledMs.get(BLOCKS + 2), `seed ${seed}`).to.be.within(120_000, 145_000)
    }
  })
})
