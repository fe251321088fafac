import { expect } from 'chai'
import { Cancellation } from '../../src/base/abort.js'
import { CallSlots } from '../../src/protocols/wire/call-slots.js'
import { failureOf } from '../cluster/eventually.js'

describe("the slots for a peer's calls", () => {
  it('lets the call beyond the limit wait, and passes slots on in order, past a call that was aborted', async () => {
    const slots = new CallSlots(2)
    const never = new Cancellation()
    const leaving = new Cancellation()
    const begun: string[] = []

    expect([slots.take('a', never), slots.take('a', never), slots.take('b', never)]).to.deep
      .equal([undefined, undefined, undefined])
    const left = slots.take('a', leaving)!
    const third = slots.take('a', never)!.then(() => begun.push('third'))
    const fourth = slots.take('a', never)!.then(() => begun.push('fourth'))
    leaving.abort(new Error('left'))
    expect(await failureOf(left)).to.equal(leaving.reason)
    expect(slots.waitingFor('a')).to.equal(2)

    slots.release('a')
    await third
    expect(begun).to.deep.equal(['third'])
    slots.release('a')
    await fourth
    slots.release('a')
    expect(slots.take('a', never)).to.equal(undefined)
    expect(slots.take('a', never)).to.be.instanceOf(Promise)
  })
})
