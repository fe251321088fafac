import { expect } from 'chai'
import { INCOMPLETE_BYTES_MAX, IncompleteMessages } from '../../src/protocols/wire/incomplete-messages.js'

describe('the incomplete messages of clients', () => {
  it('lose the oldest one when they exceed their memory, however old the stream of a newer one is', () => {
    const [messages, aborted] = [new IncompleteMessages(), [] as string[]]
    const [steady, stalled, late] = ['steady', 'stalled', 'late'].map(name => ({ abort: () => aborted.push(name) }))
    messages.set(steady!, 1)
    messages.set(stalled!, 1)
    messages.set(steady!, 0)
    messages.set(steady!, 1)
    messages.set(stalled!, INCOMPLETE_BYTES_MAX - 1)
    expect(aborted).to.deep.equal([])
    messages.set(late!, 1)
    messages.set(late!, INCOMPLETE_BYTES_MAX - 1)

    expect(aborted).to.deep.equal(['stalled'])
  })
})
