import { expect } from 'chai'
import { InvalidArgumentError } from '../../src/base/errors.js'
import { TIME_END } from '../../src/chain/records/records.js'
import { selectionOf, untimedSelectionOf } from '../../src/client/selection.js'

describe('the time of a clause', () => {
  const rangeOf = (time: unknown): unknown => selectionOf({ time }, 'where').selector[0]![0]!.time

  it('is a Date, milliseconds or text, and may lack one end', () => {
    expect([
      rangeOf({ from: new Date(5), until: 9 }),
      rangeOf({ from: '1995-07-01T00:00:01-04:00' }),
      rangeOf({ until: '1995-07-01' })
    ]).to.deep.equal([
      { from: 5, until: 9 },
      { from: 804_571_201_000, until: TIME_END },
      { from: 0, until: new Date(1995, 6, 1).getTime() }
    ])
  })

  const INVALID: Array<[unknown, string]> = [
    [{}, 'must have from, until or both'],
    ['1995-07-01', 'must have from, until or both'],
    [{ from: 1, to: 2 }, 'no other field'],
    [{ from: undefined }, 'from is undefined'],
    [{ from: '01.07.1995' }, 'must be whole milliseconds'],
    [{ from: new Date(Number.NaN) }, 'must be whole milliseconds'],
    [{ until: -1 }, 'must be whole milliseconds'],
    [{ until: 804_571_201_000_000 }, 'must be whole milliseconds'],
    [{ from: '1995-02-30' }, 'does not exist'],
    [{ from: 2, until: 1 }, 'before from']
  ]
  for (const [time, reason] of INVALID) {
    it(`is refused as ${JSON.stringify(time)}`, () => {
      expect(() => rangeOf(time)).to.throw(InvalidArgumentError, reason)
    })
  }

  it('is refused in a condition or an erasure', () => {
    expect(() => untimedSelectionOf([{ key: 'a' }, { key: 'b', time: { from: 1 } }], 'ifNone'))
      .to.throw(InvalidArgumentError, 'ifNone has a time')
  })
})
