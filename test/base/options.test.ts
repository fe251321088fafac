import { expect } from 'chai'
import { InvalidArgumentError } from '../../src/base/errors.js'
import {
  abortSignal,
  callback,
  flag,
  group,
  listOf,
  milliseconds,
  oneOf,
  Options,
  shown,
  text,
  whole
} from '../../src/base/options.js'

describe('options of a call', () => {
  const call = new Options('call', {
    count: whole(1, 9).or(3),
    name: text(4),
    waitMs: milliseconds(0),
    isQuick: flag.or(false),
    mode: oneOf('slow', 'quick'),
    names: listOf(text(3), 2),
    pauses: group<{ readonly firstMs?: number }>({ firstMs: milliseconds(1).or(5) }),
    onEnd: callback<() => void>(),
    signal: abortSignal
  })

  const refusal = (given: unknown): string => {
    try {
      call.of(given)
    } catch (err) {
      expect(err).to.be.instanceOf(InvalidArgumentError)
      return (err as Error).message
    }
    throw new Error('expected a refusal')
  }

  it('are no promise and no map, whose content would be ignored', () => {
    expect(refusal(Promise.resolve({ count: 1 }))).to.equal('call: its options are of class Promise, not an object')
    expect(refusal({ pauses: new Map([['firstMs', 1]]) }))
      .to.equal('call: pauses: its options are of class Map, not an object')
  })

  it('keep their values, with defaults for missing ones', () => {
    const { signal } = new AbortController()
    const given = {
      count: 9,
      name: 'name',
      waitMs: 2 ** 31 - 1,
      isQuick: true,
      mode: 'quick',
      names: ['a', 'b'],
      pauses: { firstMs: 1 },
      onEnd: () => {},
      signal
    }

    expect(call.of(given)).to.deep.equal(given)
    const none = {
      count: 3,
      name: undefined,
      waitMs: undefined,
      isQuick: false,
      mode: undefined,
      names: undefined,
      pauses: undefined,
      onEnd: undefined,
      signal: undefined
    }
    expect(call.of(undefined)).to.deep.equal(none)
    expect(call.of({})).to.deep.equal(none)
    expect(call.of({ count: undefined })).to.deep.equal(none)
  })

  it('are rejected with their name, their value, and what is accepted', () => {
    for (const count of [0, 10, 1.5, -1, Number.NaN, Number.POSITIVE_INFINITY, '3', 3n, null, true]) {
      expect(refusal({ count })).to.equal(`call: count is ${shown(count)}, not a whole number from 1 to 9`)
    }
    for (const waitMs of [-1, 0.5, 2 ** 31, Number.NaN, '5']) {
      expect(refusal({ waitMs })).to.equal(
        `call: waitMs is ${shown(waitMs)}, not a whole number of milliseconds from 0 to 2147483647`
      )
    }
    for (const name of ['', 'names', 'a\ud800', 7, null]) {
      expect(refusal({ name })).to.equal(`call: name is ${shown(name)}, not text of 1 to 4 characters`)
    }
    expect(refusal({ isQuick: 'yes' })).to.equal('call: isQuick is "yes", not true or false')
    expect(refusal({ mode: 'Quick' })).to.equal('call: mode is "Quick", not one of slow, quick')
    expect(refusal({ onEnd: {} })).to.equal('call: onEnd is an object, not a function')
    expect(refusal({ signal: new AbortController() })).to.equal(
      'call: signal is of class AbortController, not an AbortSignal'
    )
    expect(refusal({ names: 'ab' })).to.equal(
      'call: names is "ab", not a list of at most 2, each text of 1 to 3 characters'
    )
    expect(refusal({ names: ['a', 'b', 'c'] })).to.contain('call: names is a list, not')
    expect(refusal({ names: ['a', undefined] })).to.equal('call: names[1] is undefined, not text of 1 to 3 characters')
    expect(refusal({ pauses: { firstMs: 0 } })).to.contain('call: pauses: firstMs is 0, not')
    expect(refusal({ pauses: null })).to.equal('call: pauses: its options are null, not an object')
  })

  it('are rejected if they are unknown, with the name that was probably meant', () => {
    expect(refusal({ cuont: 1 })).to.equal('call: there is no option cuont; did you mean count?')
    expect(refusal({ waitms: 1 })).to.contain('did you mean waitMs?')
    expect(refusal({ onend: undefined })).to.contain('did you mean onEnd?')
    expect(refusal({ pauses: { fristMs: 1 } })).to.equal(
      'call: pauses: there is no option fristMs; did you mean firstMs?'
    )
    expect(refusal({ somethingElse: 1 })).to.equal(
      'call: there is no option somethingElse; there are count, name, waitMs, isQuick, mode, names, pauses, onEnd, signal'
    )
  })

  it('must be an object', () => {
    for (const given of ['quick', 5, null, [], true, () => {}]) {
      expect(refusal(given)).to.equal(`call: its options are ${shown(given)}, not an object`)
    }
  })

  it('are reported if they are required and missing', () => {
    const needed = new Options('call', { path: text(9).needed })

    expect(() => needed.of({})).to.throw(InvalidArgumentError, 'call: path is undefined, not text of 1 to 9 characters')
    expect(() => needed.of(undefined)).to.throw(InvalidArgumentError, 'call: path is undefined')
    expect(() => needed.of({ paht: 'x' })).to.throw(InvalidArgumentError, 'no option paht; did you mean path?')
    expect(needed.of({ path: 'x' })).to.deep.equal({ path: 'x' })
  })

  it('may be inherited, and a signal may come from another realm', () => {
    const other = { aborted: false, addEventListener () {}, removeEventListener () {} }

    expect(call.of(Object.create({ count: 5 }))).to.have.property('count', 5)
    expect(call.of({ signal: other })).to.have.property('signal', other)
  })
})
