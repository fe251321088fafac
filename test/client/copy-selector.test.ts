import { expect } from 'chai'
import { CopySelector } from '../../src/client/read/copy-selector.js'
import {
  RecordNotFoundError,
  CorruptSegmentError,
  DeadlineError,
  NotKnownYetError,
  StreamNotFoundError,
  StreamUnavailableError,
  UnknownSegmentError
} from '../../src/base/errors.js'
import { someId } from '../protocols/world.js'

describe('the holders of a segment', () => {
  const damage = new CorruptSegmentError('a file', 'a bit has flipped', 7)
  const list = (errors: Record<string, Error>): CopySelector => {
    const holders = new CopySelector((failures, cause) =>
      new StreamUnavailableError(someId(1), [...failures].map(([peerId]) => peerId), [], { cause })
    )
    holders.begin(Object.keys(errors).map(peerId => ({ peerId, addresses: [] })))
    Object.entries(errors).forEach(([peerId, err]) => {
      holders.failed(peerId, err)
    })

    return holders
  }

  it("don't fail because of one damaged copy while another one may still serve", () => {
    const holders = list({ a: damage, b: new DeadlineError('late'), c: new UnknownSegmentError(someId(2)) })

    expect(holders.verdict(false)).to.equal(undefined)
    const late = holders.verdict(true)
    expect(late).to.be.instanceOf(StreamUnavailableError)
    expect(late).to.have.property('retryable', true)
    expect(late?.cause).to.equal(damage)
  })

  it('are all asked again after one of them has served something, before its copy counts as complete', () => {
    const holders = new CopySelector(() => new StreamUnavailableError(someId(1)))
    holders.begin(['a', 'b', 'c'].map(peerId => ({ peerId, addresses: [] })))
    holders.failed('a', new DeadlineError('late'))
    holders.failed('b', new DeadlineError('late'))
    expect(holders.current?.peerId).to.equal('c')
    holders.progressed()
    expect(holders.current?.peerId).to.equal('c')
    holders.failed('c', damage)

    expect(holders.current?.peerId).to.equal('a')
    holders.failed('a', damage)
    expect(holders.current?.peerId).to.equal('b')
    holders.failed('b', damage)
    expect(holders.current).to.equal(undefined)
    expect(holders.verdict(false)).to.equal(damage)
  })

  it('are asked in another order if one of them names the master, which may be new', () => {
    const holders = new CopySelector(() => new StreamUnavailableError(someId(1)))
    holders.begin(['a', 'b', 'c'].map(peerId => ({ peerId, addresses: [] })))
    holders.failed('a', new DeadlineError('late'))
    holders.prefer({ peerId: 'c', addresses: [] })
    expect(holders.current?.peerId).to.equal('c')
    holders.prefer({ peerId: 'd', addresses: [] })
    expect(holders.current?.peerId).to.equal('d')
    holders.prefer({ peerId: 'a', addresses: [] })
    expect(holders.current?.peerId).to.equal('b')
  })

  it('report damage if all copies are damaged', () => {
    expect(list({ a: damage, b: damage, c: new UnknownSegmentError(someId(2)) }).verdict(false)).to.equal(damage)
  })

  it("don't report a missing block or an end while none of them knows, even at the deadline", () => {
    const unknown = new NotKnownYetError(someId(2), 7)
    const holders = list({ a: unknown, b: new DeadlineError('late'), c: unknown })

    for (let rounds = 0; rounds < 5; rounds++) {
      expect(holders.verdict(false)).to.equal(undefined)
    }
    expect(holders.verdict(true)).to.equal(unknown)
    expect(unknown.retryable).to.equal(true)
  })

  it("report that they don't know the block if the deadline interrupts the next round, or else that they are unreachable", () => {
    const unknown = new NotKnownYetError(someId(2), 7)
    const holders = list({ a: unknown })
    const again = (): Error | undefined => {
      holders.begin([{ peerId: 'a', addresses: [] }])
      holders.failed('a', new DeadlineError('late'))
      return holders.verdict(true)
    }

    expect(again()).to.equal(unknown)
    expect(again()).to.be.instanceOf(StreamUnavailableError)
  })

  it("report a missing block if one of them knows that it doesn't exist, though others do not know it", () => {
    const missing = new RecordNotFoundError('the token given')
    const holders = list({ a: new NotKnownYetError(someId(2), 7), b: missing, c: new NotKnownYetError(someId(2), 0) })

    expect([holders.verdict(false), holders.verdict(false), holders.verdict(false)]).to.deep.equal([
      undefined,
      undefined,
      missing
    ])
  })

  it('still have the stream if one that has just started does not find it', () => {
    const lost = new StreamNotFoundError(someId(1))
    const holders = list({ a: lost, b: new DeadlineError('late'), c: lost })

    for (let rounds = 0; rounds < 5; rounds++) {
      expect(holders.verdict(false)).to.equal(undefined)
    }
    expect(holders.verdict(true)).to.be.instanceOf(StreamUnavailableError)
    const nowhere = list({ a: lost, b: lost, c: lost })
    expect([nowhere.verdict(false), nowhere.verdict(false), nowhere.verdict(false)]).to.deep.equal([
      undefined,
      undefined,
      lost
    ])
  })
})
