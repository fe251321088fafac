import { expect } from 'chai'
import { SilenceWatch } from '../../src/transport/silence-watch.js'
import { ManualClock } from '../manual-clock.js'

describe('the watch for silent connections', () => {
  it('gives up a connection once, when nothing has arrived for its limit, and never one that is only slow', async () => {
    const clock = new ManualClock()
    const watch = new SilenceWatch(clock)
    const given: string[] = []
    let slowBytes = 0
    const add = (name: string, bytesRead: () => number): () => void =>
      watch.add({ bytesRead, limitMs: () => 3_000, onSilence: ({ message }) => given.push(`${name}: ${message}`) })
    add('silent', () => 7)
    add('slow', () => slowBytes)
    add('closed', () => 0)()
    for (; slowBytes < 10; slowBytes++) {
      await clock.advance(2_500)
    }

    expect(given).to.deep.equal(['silent: nothing arrived for 3000 ms'])
  })
})
