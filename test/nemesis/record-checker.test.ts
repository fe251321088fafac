import { expect } from 'chai'
import { RecordChecker } from '../../scripts/stress/nemesis/record-checker.js'

describe('the checker of records', () => {
  let checker: RecordChecker

  /** Sends records together. The first letter of each value is its producer. */
  function send (...values: string[]): void {
    values.forEach(value => {
      checker.sent(value[0]!, value)
    })
  }

  function read (...values: string[]): void {
    values.forEach((value, offset) => {
      checker.read(offset, value)
    })
  }

  beforeEach(() => {
    checker = new RecordChecker('jobs')
    send('a1', 'a2', 'b1')
  })

  it('accepts records that are read before their acknowledgement, without one, or again', () => {
    checker.acknowledged('a1', 0)
    read('a1', 'b1', 'a2')
    checker.acknowledged('a2', 2)
    read('a1', 'b1', 'a2')
    checker.finish()
    expect(checker.anomalies).to.deep.equal([])
  })

  it('notices a lost record as soon as one is read that was sent after its acknowledgement', () => {
    checker.acknowledged('a1')
    read('b1')
    expect(checker.anomalies).to.deep.equal([])
    send('b2')
    read('b1', 'b2')
    expect(checker.anomalies).to.deep.equal(['jobs, lost: a1 was acknowledged with offset unknown'])
  })

  it('waits until the end for the record of a committed transaction', () => {
    checker.committed('a1')
    send('b2')
    read('b2')
    expect([checker.isComplete, checker.anomalies]).to.deep.equal([false, []])
    checker.finish()
    expect(checker.anomalies).to.deep.equal(['jobs, lost: a1 was acknowledged with offset unknown'])
  })

  it('notices a duplicate', () => {
    read('a1', 'a1')
    expect(checker.anomalies).to.deep.equal(['jobs, duplicate: a1 is at offsets 0 and 1'])
  })

  it('notices an aborted record, whether it is read before or after the abort', () => {
    checker.aborted('a1')
    read('a1', 'b1')
    checker.aborted('b1')
    expect(checker.anomalies).to.deep.equal([
      'jobs, aborted read: a1 is at offset 0',
      'jobs, aborted read: b1 is at offset 1'
    ])
  })

  it("notices a producer's records in another order", () => {
    read('b1', 'a2', 'a1')
    expect(checker.anomalies).to.deep.equal(['jobs, reordered: a1 comes after a2'])
  })

  it('notices an offset that differs from the acknowledged one, whichever is known first', () => {
    checker.acknowledged('a1', 5)
    read('a1', 'a2')
    checker.acknowledged('a2', 0)
    expect(checker.anomalies).to.deep.equal([
      'jobs, wrong offset: a1 was acknowledged at 5, and is at 0',
      'jobs, wrong offset: a2 was acknowledged at 0, and is at 1'
    ])
  })

  it('notices two records at one offset, and a record that was never sent', () => {
    read('a1')
    read('b1', 'c1')
    expect(checker.anomalies).to.deep.equal([
      'jobs, inconsistent offset: 0 was read as a1 and as b1',
      'jobs, never sent: c1 at offset 1'
    ])
  })
})
