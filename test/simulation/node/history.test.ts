import { expect } from 'chai'
import { whatIsWrong } from './history.js'
import type { Appended, Ended, LogEntry, Missed, Observed, Operation, Timed } from './history.js'

const log = (...values: string[]): LogEntry[] => values.map((value, height) => ({ value, height }))
const times = (...values: string[]): LogEntry[] =>
  values.map((value, height) => ({ value, height, timestamp: 100 + height }))

let sequence = 0

function append (value: string, calledMs: number, answeredMs: number, changes: Partial<Appended> = {}): Appended {
  const outcome = answeredMs === Infinity ? 'unknown' : 'acknowledged'

  return { type: 'append', value, calledMs, answeredMs, outcome, writer: value, sequence: ++sequence, ...changes }
}

function read (calledMs: number, answeredMs: number, values: string[], fresh = true, whole = true): Observed {
  return { type: 'read', what: 'a read', calledMs, answeredMs, values, fresh, whole }
}

function part (calledMs: number, answeredMs: number, values: string[]): Observed {
  return { ...read(calledMs, answeredMs, values, false), partial: true }
}

function missed (calledMs: number, value: string): Missed {
  return { type: 'missed', what: 'a fetch', calledMs, answeredMs: calledMs + 1, value }
}

function end (calledMs: number, end: number, fresh: boolean, last?: string): Ended {
  return { type: 'end', what: 'a tail', calledMs, answeredMs: calledMs + 1, end, fresh, last }
}

function timed (calledMs: number, timestamp: number, height: number): Timed {
  return { type: 'time', calledMs, answeredMs: calledMs + 1, timestamp, height }
}

/** how far reads that aren't fresh may be behind, in the cases that set a limit */
const LAG_MS = 5

const right: Record<string, [LogEntry[], Operation[], number?]> = {
  'nothing at all': [[], []],
  'appends at the same time, in either order': [log('b', 'a'), [append('a', 0, 10), append('b', 5, 8)]],
  'an append with unknown outcome, present': [log('a'), [append('a', 0, Infinity)]],
  'an append with unknown outcome, absent': [log(), [append('a', 0, Infinity)]],
  'an append with unknown outcome, present late': [log('b', 'a'), [append('a', 0, Infinity), append('b', 50, 60)]],
  'a fresh read during an append, with it': [log('a'), [append('a', 0, 10), read(1, 2, ['a'])]],
  'a fresh read during an append, without it': [log('a'), [append('a', 0, 10), read(1, 2, [])]],
  'an old read that lacks what was acknowledged': [log('a'), [append('a', 0, 10), read(20, 30, [], false)]],
  'a fresh read from a block that was known': [log('a', 'b'), [
    append('a', 0, 1),
    append('b', 2, 3),
    read(4, 5, ['b'], true, false)
  ]],
  'two that expect the same tail, of which one wins': [log('a', 'b'), [
    append('a', 0, 1),
    append('b', 2, 5, { expects: 'a' }),
    append('c', 2, 5, { expects: 'a', outcome: 'mismatch' })
  ]],
  'an old read, a part of one and an end that lack what was acknowledged just now': [log('a'), [
    append('a', 0, 10),
    read(12, 30, [], false),
    part(50, 60, []),
    end(12, 0, false)
  ], LAG_MS],
  'a fetch that did not find what was not acknowledged yet': [log('a'), [append('a', 0, 10), missed(9, 'a')]],
  'an end, and the last block before it': [log('a', 'b'), [
    append('a', 0, 1),
    append('b', 2, 3),
    end(4, 2, true, 'b'),
    end(4, 1, false, 'a')
  ]],
  'a time': [times('a', 'b'), [
    append('a', 0, 1),
    append('b', 2, 3),
    timed(20, 100, 0),
    timed(20, 101, 1),
    timed(20, 102, 2)
  ], LAG_MS],
  'a time, at a node that is behind': [times('a', 'b'), [append('a', 0, 1), append('b', 2, 3), timed(20, 101, 0)]],
  'a refusal while the tail it expects was coming': [log('a'), [
    append('a', 0, 10),
    append('c', 5, 8, { expects: 'a', outcome: 'mismatch' })
  ]]
}

const wrong: Record<string, [LogEntry[], Operation[], string, number?]> = {
  'a lost append': [log(), [append('a', 0, 1)], 'was acknowledged, but is missing'],
  'an append that exists twice': [log('a', 'a'), [append('a', 0, 1)], 'exists twice'],
  'a block from nowhere': [log('a'), [], 'no client appended it'],
  'an append at another place than was reported': [
    log('b', 'a'),
    [append('a', 0, 9, { height: 0 }), append('b', 0, 9)],
    'was acknowledged at 0, and is at 1'
  ],
  'appends out of order': [
    log('b', 'a'),
    [append('a', 0, 1), append('b', 2, 3)],
    'a was acknowledged at 1.0 ms, and comes after b'
  ],
  'appends of one writer out of order': [log('b', 'a'), [
    append('a', 0, 9, { writer: 'w', sequence: 1 }),
    append('b', 0, 9, { writer: 'w', sequence: 2 })
  ], 'of the same writer'],
  'a fresh read that is stale': [
    log('a'),
    [append('a', 0, 1), read(2, 3, [])],
    'a was acknowledged at 1.0 ms, and comes after a fresh read of 0 blocks'
  ],
  'a fresh read that saw less than one before': [log('a'), [
    append('a', 0, Infinity),
    read(1, 2, ['a']),
    read(3, 4, [])
  ], 'which comes before it, was called after it was answered'],
  'a fresh read from a block that was known, without the last one': [log('a', 'b'), [
    append('a', 0, 1),
    append('b', 2, 3),
    read(4, 5, ['a'], true, false)
  ], 'comes after a fresh read of 1 blocks'],
  'a read that saw what was appended later': [
    log('a'),
    [append('a', 5, 6), read(0, 1, ['a'], false)],
    'which was appended later'
  ],
  'a read that saw what was never there': [
    log('a'),
    [append('a', 0, 1), read(2, 3, ['a', 'b'], false)],
    'saw b at place 1'
  ],
  'a read that saw another order': [
    log('a', 'b'),
    [append('a', 0, 9), append('b', 0, 9), read(2, 3, ['b'], false)],
    'saw b at place 0'
  ],
  'two winners of one tail': [log('a', 'b', 'c'), [
    append('a', 0, 1),
    append('b', 2, 5, { expects: 'a' }),
    append('c', 2, 5, { expects: 'a' })
  ], 'should follow a, but follows b'],
  'two first ones': [
    log('b', 'c'),
    [append('b', 2, 5, { expects: '' }), append('c', 2, 5, { expects: '' })],
    'should follow nothing, but follows b'
  ],
  'a refused append that exists': [log('a', 'b'), [
    append('a', 0, 1),
    append('b', 2, 3, { expects: 'x', outcome: 'mismatch' })
  ], 'was refused, but exists'],
  'an old read that lacks what was acknowledged long ago': [
    log('a'),
    [append('a', 0, 10), read(16, 30, [], false)],
    'ended after nothing, without a',
    LAG_MS
  ],
  'a fetch that did not find what was acknowledged': [
    log('a'),
    [append('a', 0, 10), missed(10, 'a')],
    'reported it as missing'
  ],
  'a fresh end that is stale': [log('a'), [append('a', 0, 10), end(10, 0, true)], 'reported that 0 is the end'],
  'an end that lacks what was acknowledged long ago': [
    log('a'),
    [append('a', 0, 10), end(16, 0, false)],
    'reported that 0 is the end',
    LAG_MS
  ],
  'an end with another last block': [
    log('a', 'b'),
    [append('a', 0, 1), append('b', 2, 3), end(4, 2, true, 'a')],
    'reported that a is the last below 2, and b is'
  ],
  'a time of which a block is left out': [
    times('a', 'b'),
    [append('a', 0, 1), append('b', 2, 3), timed(4, 100, 1)],
    "isn't older"
  ],
  'a time before which there is a block': [
    times('a', 'b'),
    [append('a', 0, 1), append('b', 2, 3), timed(20, 101, 0)],
    'is older',
    LAG_MS
  ],
  'a refusal without a reason': [log('a'), [
    append('a', 0, 1),
    append('b', 2, 3, { expects: 'a', outcome: 'mismatch' })
  ], 'it was all the time']
}

describe('the check of a history', () => {
  for (const [name, [found, history, lagMs]] of Object.entries(right)) {
    it(`takes ${name}`, () => {
      expect(whatIsWrong(found, history, lagMs)).to.equal(undefined)
    })
  }

  for (const [name, [found, history, says, lagMs]] of Object.entries(wrong)) {
    it(`finds ${name}`, () => {
      expect(whatIsWrong(found, history, lagMs)).to.be.a('string').that.includes(says)
    })
  }
})
