import { setImmediate as turn } from 'node:timers/promises'
import { queryObjects } from 'node:v8'
import { expect } from 'chai'
import { OverloadSimulation } from './overload-simulation.js'
import { LIES_EVERY } from './profile.js'
import { NodeSimulation, simulateNodes } from './simulation.js'
import { RACE_NAMES, simulateRace } from './transaction-races.js'
import type { NodeOutcome } from './world.js'

/** a short run: for a long one there is `npm run simulate` */
const SEEDS = 25
const OVERLOAD_SEEDS = 10
const TURNS_MAX = 20
/** One in which a member lies: it has a shard of each stream in most of them, and not in this one as things are. */
const LYING_SEED = 864
/**
 * - 157: a new partition was reported as missing, because one node hadn't read about it yet
 * - 206: the simulation expected a compaction that would have removed nothing
 * - 222: the simulation stopped a node for an erasure before another node's lost shards were replaced
 * - 391: a block was reported as missing, because a node didn't know about its segment
 * - 498: a recovery failed, because a concurrent one had made a node begin to copy the segment
 * - 1394: a fresh read ended early, because a master left out the last frame that it had announced
 * - 1698: a group had read ahead of its members, and never noticed that a recovery had cut off those blocks
 * - 4214: a node that restarted followed a liar's epoch twice, and the other one needed a day to catch up
 */
const FAILED_ONCE = [157, 206, 222, 391, 498, 1394, 1698, 1998, 4214]

describe('simulated nodes', () => {
  const outcomes: NodeOutcome[] = []
  let existedBefore: number

  // about a second of a core for each seed
  before(async () => {
    existedBefore = queryObjects(NodeSimulation, { format: 'count' })
    for (let seed = 0; seed < SEEDS; seed++) {
      outcomes.push(await simulateNodes(seed))
    }
  })

  it(`keep what they acknowledged, in one order, and go on after their faults, in ${SEEDS} seeds`, () => {
    expect(outcomes.filter(({ violation }) => violation != null)).to.deep.equal([])
  })

  it('keep their rules where one was broken before', async () => {
    for (const seed of FAILED_ONCE) {
      expect((await simulateNodes(seed)).violation, `seed ${seed}`).to.equal(undefined)
    }
  })

  it('leave nothing behind, though they die with calls that are never answered', async () => {
    // what is on its way of the last one lets it go when it is done
    for (
      let turns = 0;
      turns < TURNS_MAX && queryObjects(NodeSimulation, { format: 'count' }) > existedBefore;
      turns++
    ) {
      await turn()
    }

    expect(queryObjects(NodeSimulation, { format: 'count' })).to.be.at.most(existedBefore)
  })

  it('let other streams go on while a member lies, and its own once it is removed', async () => {
    let others = 0
    for (let seed = LYING_SEED; others === 0; seed += LIES_EVERY) {
      const { violation, counts } = await simulateNodes(seed)
      expect(violation).to.equal(undefined)
      expect(counts.liars).to.equal(1)
      others += counts['streams without the liar']
    }
  })

  it('lose nothing to a node whose sixteen cells all lie', async () => {
    const simulation = new NodeSimulation(LYING_SEED)
    simulation.hasLyingCells = true
    const { violation, counts } = await simulation.run()

    expect(violation).to.equal(undefined)
    expect(counts.liars).to.equal(16)
  })

  it('do the same for the same seed', async () => {
    const { trace } = await simulateNodes(4)

    expect(trace).to.equal(outcomes[4]?.trace)
    expect(trace).not.to.equal(outcomes[8]?.trace)
  })
})

describe('simulated nodes with a CPU limit', () => {
  it(`keep their masters under overload, and are as fast as before after it, in ${OVERLOAD_SEEDS} seeds`, async () => {
    for (let seed = 0; seed < OVERLOAD_SEEDS; seed++) {
      expect((await new OverloadSimulation(seed).run()).violation, `seed ${seed}`).to.equal(undefined)
    }
  })
})

describe('simulated transactions', () => {
  for (const race of RACE_NAMES) {
    it(`keep their promises after ${race}`, async () => {
      expect((await simulateRace(0, race)).violation).to.equal(undefined)
    })
  }
})
