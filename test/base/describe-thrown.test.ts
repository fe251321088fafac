import { expect } from 'chai'
import { describeThrown } from '../../src/base/describe-thrown.js'

describe('a thrown value', () => {
  it('has a description, whatever it is', () => {
    const cycle: Record<string, unknown> = {}
    cycle.cause = cycle
    const { proxy, revoke } = Proxy.revocable({}, {})
    revoke()
    const cases = [
      [new Error('no money'), 'no money'],
      [
        new AggregateError([new Error('::1 refused'), new Error('127.0.0.1 refused')]),
        '::1 refused; 127.0.0.1 refused'
      ],
      [new Error('', { cause: 'timeout' }), 'timeout'],
      [Object.assign(new TypeError(), { code: 'EBAD' }), 'TypeError EBAD'],
      [Object.assign(Object.create(null), { code: 'EBAD', id: 1n }), '{"code":"EBAD","id":"1"}'],
      [undefined, 'undefined'],
      ['', 'an empty text'],
      [Symbol('stop'), 'Symbol(stop)'],
      [cycle, "a value that can't be shown"],
      [proxy, "a value that can't be shown"]
    ]

    expect(cases.map(([thrown]) => describeThrown(thrown))).to.deep.equal(cases.map(([, text]) => text))
  })
})
