import { expect } from 'chai'
import { RequestMemory } from '../../src/kafka/request-memory.js'

describe('the memory for Kafka requests', () => {
  it('gives one peer half, and wakes a peer only when it may continue', () => {
    const memory = new RequestMemory(100)
    const woken: string[] = []
    const releaseGreedy = memory.take('greedy', 50)
    expect(['greedy', 'other'].map(peer => memory.isFullFor(peer))).to.deep.equal([true, false])

    const releaseSecond = memory.take('second', 50)
    expect(memory.isFullFor('other')).to.equal(true)
    for (const peer of ['greedy', 'other']) {
      memory.onFree(peer, () => woken.push(peer))
    }
    releaseSecond()
    expect(woken).to.deep.equal(['other'])
    releaseGreedy()
    expect(woken).to.deep.equal(['other', 'greedy'])
  })
})
