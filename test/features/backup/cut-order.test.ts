import { expect } from 'chai'
import { inCutOrder } from '../../../src/features/backup/copy/cut-order.js'
import { flawOf } from '../../../src/features/backup/copy/judge-round.js'
import type { RunSteps } from '../../../src/features/backup/copy/cut-order.js'
import type { Answers, Listed, Round } from '../../../src/features/backup/copy/judge-round.js'

const listed = (name: string): Listed => ({ name, stream: `id of ${name}` })
const COORDINATOR = listed('/groups/transactions-3')
const STREAMS = ['debits', 'debits/groups/busy', 'idle', 'idle/groups/idle', 'idle/compacted'].map(listed)
const TOUCHED = ['id of debits', 'debits/groups/busy']

describe('the judgement of a round of cuts', () => {
  const at = (count: number, touched = TOUCHED, load = 'a'): Answers['first'] => ({ load, count, touched })
  const answers: Answers = { coordinator: COORDINATOR, first: at(1), paused: at(5), resumed: at(5), last: at(9) }
  const judge = (changed: Partial<Answers>, round: Partial<Round> = {}): string | undefined =>
    flawOf({
      answers: [{ ...answers, coordinator: listed('/groups/transactions-0') }, { ...answers, ...changed }],
      busy: STREAMS.slice(0, 2),
      listed: [COORDINATOR, ...STREAMS],
      ...round
    })

  it('accepts decisions before and after the pause that touch only busy streams', () => {
    expect(judge({})).to.equal(undefined)
  })

  it('ignores a touched stream that no longer exists', () => {
    expect(judge({ last: at(9, ['id of removed']) })).to.equal(undefined)
  })

  for (const call of ['first', 'paused', 'resumed', 'last'] as const) {
    it(`rejects a round in which the answer "${call}" is missing`, () => {
      expect(judge({ [call]: new Error('no master') }))
        .to.equal("/groups/transactions-3 didn't confirm the cut: no master")
    })

    it(`rejects a round in which the answer "${call}" is of another load`, () => {
      expect(judge({ [call]: { ...answers[call], load: 'b' } })).to.equal(
        '/groups/transactions-3 has changed its master'
      )
    })
  }

  it('rejects a decision during the pause', () => {
    expect(judge({ resumed: at(6) })).to.contain('--pause-max')
  })

  it('rejects a new coordinator', () => {
    expect(judge({}, { listed: [listed('/groups/transactions-4')] }))
      .to.equal('/groups/transactions-4 was created meanwhile')
  })

  it('rejects a touched stream that is not busy, by its id or by its name', () => {
    expect(judge({ last: at(9, ['id of idle']) })).to.contain('has written to idle,')
    expect(judge({ last: at(9, ['idle/groups/idle']) })).to.contain('has written to idle/groups/idle,')
  })

  it('rejects a touched stream that has taken the name of a busy one', () => {
    expect(judge({}, { listed: [{ name: 'debits/groups/busy', stream: 'new' }] }))
      .to.contain('has written to debits/groups/busy,')
  })
})

describe('the order of cuts', () => {
  type Steps = RunSteps<string, string, undefined>
  const run = async (change: (steps: Steps) => Partial<Steps> = () => ({})) => {
    const trace: string[] = []
    const steps: Steps = {
      list: async () => {
        trace.push('list')
        return [COORDINATOR, ...STREAMS]
      },
      pauseCommits: async (_, isPause) => {
        trace.push(isPause ? 'pause' : 'ask')
        return { load: 'a', count: 0, touched: TOUCHED }
      },
      prepare: async ({ name }) => [async () => {
        trace.push(name)
        return [name]
      }],
      copy: async name => [name],
      catalog: async () => void trace.push('catalog')
    }
    const { torn, streams } = await inCutOrder({ ...steps, ...change(steps) })

    return { torn, streams, rounds: trace.join(' ').split('list ask list ').slice(1).map(round => round.trim()) }
  }
  const ROUND = 'idle/groups/idle debits/groups/busy debits pause debits/groups/busy debits ask idle ask list'
  const ALL = 'debits/groups/busy idle/groups/idle debits idle'
  const ROUND_OF_ALL = `${ALL} pause ${ALL} ask ask list`

  it('has groups before streams, only busy ones in the pause after a rehearsal, and the catalog last', async () => {
    expect(await run()).to.deep.include({ torn: undefined, rounds: [`${ROUND} catalog`] })
  })

  it('has all streams in the pause from the third round on, and is torn after five', async () => {
    let count = 0
    const { torn, streams, rounds } = await run(steps => ({
      pauseCommits: async (...call) => ({ ...await steps.pauseCommits(...call), count: count++ })
    }))
    expect(rounds).to.deep.equal([ROUND, ROUND, ROUND_OF_ALL, ROUND_OF_ALL, `${ROUND_OF_ALL} catalog`])
    expect(torn).to.contain('--pause-max')
    expect(streams).to.have.length(4)
  })

  it('repeats the whole round if a compaction overtakes one copy', async () => {
    let copies = 0
    expect(await run(() => ({ copy: async name => copies++ === 0 ? 'overtaken' : [name] })))
      .to.deep.include({ torn: undefined, rounds: [ROUND, `${ROUND} catalog`] })
  })

  it('pauses nothing and ends after one round if a coordinator is stuck', async () => {
    const { torn, rounds } = await run(steps => ({
      pauseCommits: async (...call) => await steps.pauseCommits(...call).then(() => new Error('stuck'))
    }))
    expect(rounds).to.deep.equal(['debits/groups/busy idle/groups/idle debits idle list catalog'])
    expect(torn).to.contain('stuck')
  })
})
