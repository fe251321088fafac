import { expect } from 'chai'
import * as fc from 'fast-check'
import { HeldShards } from '../../src/actors/sealed/held-shards.js'
import { runsOf } from '../../src/chain/heights.js'
import type { HeldShard } from '../../src/actors/sealed/held-shards.js'

const STREAMS = ['a', 'b']
const CHANGE = fc.record({
  stream: fc.constantFrom(...STREAMS),
  number: fc.nat(5),
  // After a recovery, two segments have the same number.
  history: fc.nat(1),
  state: fc.constantFrom('sealed', 'copying', undefined)
})

const idsOf = (shards: readonly HeldShard[]): string[] => shards.map(({ segment }) => segment).sort()

function expectSame (held: HeldShards, all: readonly HeldShard[]): void {
  expect(held.served).to.deep.equal(idsOf(all.filter(({ state }) => state === 'sealed')))
  expect(new Set(held.streams)).to.deep.equal(new Set(all.map(({ stream }) => stream)))
  for (const stream of STREAMS) {
    const own = all.filter(shard => shard.stream === stream).sort((a, b) => a.number - b.number)
    const served = new Set(own.filter(({ state }) => state === 'sealed').map(({ number }) => number))
    expect(held.servedRuns(stream)).to.deep.equal(runsOf(served))
    expect(idsOf(held.between(stream, 1, 4))).to.deep.equal(
      idsOf(own.filter(({ number }) => number >= 1 && number < 4))
    )
  }
}

describe("the indexes of a node's shards", () => {
  it('answer like a search through all shards, after any changes and after a restart', async () => {
    await fc.assert(fc.property(fc.array(CHANGE, { maxLength: 60, size: 'max' }), changes => {
      const held = new HeldShards()
      const model = new Map<string, HeldShard>()
      for (const { stream, number, history, state } of changes) {
        const segment = `${history} ${number} ${stream}`
        if (state == null) {
          held.delete(segment)
          model.delete(segment)
        } else {
          held.set({ stream, segment, number, state })
          model.set(segment, { stream, segment, number, state })
        }
      }
      const all = [...model.values()]
      expectSame(held, all)
      expectSame(new HeldShards(all), all)
    }))
  })
})
