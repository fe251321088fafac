import { expect } from 'chai'
import { DeadlineError } from '../../../src/base/errors.js'
import { RequestDeadline } from '../../../src/features/kafka/produce/request-deadline.js'
import { ManualClock } from '../../manual-clock.js'

describe('the deadline of a request', () => {
  it('fails the writes that are late for their duration, and gives one that begins afterwards its own time', async () => {
    const clock = new ManualClock()
    const deadline = new RequestDeadline(clock)
    const ended: string[] = []
    const write = (name: string, ms: number, writing = new Promise<void>(() => {})): void => {
      deadline.within(ms, writing).then(
        () => ended.push(name),
        (err: unknown) => ended.push(err instanceof DeadlineError ? `late ${name}` : String(err))
      )
    }
    write('a', 100)
    write('b', 100, Promise.resolve())
    write('c', 100)
    write('d', 500)

    await clock.advance(99)
    expect(ended.splice(0)).to.deep.equal(['b'])
    await clock.advance(1)
    expect(ended.splice(0)).to.deep.equal(['late a', 'late c'])
    write('e', 100)
    await clock.advance(100)
    expect(ended.splice(0)).to.deep.equal(['late e'])
    deadline.release()
    await clock.advance(500)
    expect(ended).to.deep.equal([])
  })
})
