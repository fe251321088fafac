import { expect } from 'chai'
import { GroupMonitor, GROUPS_REPORTED_MAX } from '../../../src/features/groups/node/group-monitor.js'
import { GroupState } from '../../../src/features/groups/rules/group-state.js'
import { PrometheusMeter } from '../../../src/observe/prometheus.js'
import { eventually } from '../../cluster/eventually.js'
import { memoryLog } from '../../actors/fixtures.js'
import { appendNumbers, setup } from '../../client/support.js'
import { ManualClock } from '../../manual-clock.js'
import type { CommittedPosition } from '../../../src/features/groups/rules/types.js'
import type { Setup } from '../../client/support.js'

describe('the lag of groups', () => {
  let all: Setup
  let clock: ManualClock
  let meter: PrometheusMeter
  let mastered: Array<{ readonly stream: string, readonly name: string, readonly end: number }>
  let read: string[]
  let positions: CommittedPosition[]
  let monitor: GroupMonitor
  const states = new Map<string, GroupState>()
  const log = memoryLog()

  const stateAt = (height: number): GroupState =>
    new GroupState({
      type: 'created',
      settings: { source: all.stream.id, order: 'any', sessionTimeoutMs: 30_000, maxDeliveries: 3, fenceBase: 1 },
      start: { height, hash: '' }
    }, 0)
  let recorded: unknown
  const samples = async (name: string): Promise<string[]> =>
    (await meter.read()).text.split('\n').filter(line => line.startsWith(name))

  beforeEach(async () => {
    all = await setup()
    clock = new ManualClock()
    const [writtenAt, startMs] = [all.log.clock, clock.nowMs()]
    clock.nowMicros = () => writtenAt + (clock.nowMs() - startMs) * 1000
    await appendNumbers(all.stream, 0, 10)
    meter = new PrometheusMeter({ process: false })
    read = []
    positions = []
    states.clear()
    states.set('idle', stateAt(4))
    mastered = [
      { stream: 'idle', name: 'orders/groups/billing', end: 1 },
      { stream: all.stream.id, name: 'orders', end: 10 }
    ]
    monitor = new GroupMonitor({
      shards: {
        get owners () {
          return mastered.map(({ stream, end }) => ({ stream, role: 'master' as const, commitEnd: end }))
        }
      },
      catalog: {
        nameOf: stream => mastered.find(one => one.stream === stream)?.name,
        byName: () => undefined,
        byStream: () => undefined,
        partitionsOf: () => []
      },
      onUnattended: [],
      services: {
        group: {
          liveState: () => undefined,
          readState: async stream => {
            read.push(stream)
            return states.get(stream)!
          }
        },
        observe: {
          recordLags: lags => {
            recorded = [...lags]
          }
        }
      },
      positions: [() => positions],
      client: all.client,
      meter,
      clock,
      logger: () => log
    })
  })

  afterEach(async () => {
    await monitor.stop()
    await all.client.close()
  })

  /** Resolves once a run has measured all groups. */
  const measured = async (lag: string): Promise<void> => {
    await eventually(
      `a lag of${lag}`,
      async () => (await samples('catenary_group_lag_records')).some(line => line.endsWith(lag)),
      20_000
    )
  }

  it('is reported for a group without members, and grows while its blocks are not handled', async () => {
    monitor.start()
    await measured(' 6')
    expect(await samples('catenary_group_lag_records')).to.deep.equal([
      'catenary_group_lag_records{stream="orders",group="billing"} 6'
    ])
    expect(await samples('catenary_group_lag_seconds')).to.deep.equal([
      'catenary_group_lag_seconds{stream="orders",group="billing"} 0'
    ])
    await clock.advance(60_000)
    expect(await samples('catenary_group_lag_seconds')).to.deep.equal([
      'catenary_group_lag_seconds{stream="orders",group="billing"} 60'
    ])
    monitor.wake()
    await eventually('the history has the lag', () => JSON.stringify(recorded) === '[["idle",60]]')
    expect(await samples('catenary_group_paused')).to.deep.equal([
      'catenary_group_paused{stream="orders",group="billing"} 0'
    ])
  })

  it('is reported under the whole name of a group that has slashes', async () => {
    states.set('other', stateAt(9))
    mastered = [
      { stream: 'idle', name: 'orders/groups/team-a/workers', end: 1 },
      { stream: 'other', name: 'orders/groups/team-b/groups/workers', end: 1 }
    ]
    monitor.start()
    await measured(' 1')

    expect(await samples('catenary_group_lag_records')).to.deep.equal([
      'catenary_group_lag_records{stream="orders",group="team-a/workers"} 6',
      'catenary_group_lag_records{stream="orders",group="team-b/groups/workers"} 1'
    ])
  })

  it("causes a read of a group's state only after that has changed", async () => {
    monitor.start()
    await measured(' 6')
    await appendNumbers(all.stream, 10, 12)
    monitor.wake()
    await measured(' 8')
    expect(read).to.deep.equal(['idle'])

    states.set('idle', stateAt(12))
    mastered[0] = { ...mastered[0]!, end: 2 }
    monitor.wake()
    await measured(' 0')
    expect(read).to.deep.equal(['idle', 'idle'])
    expect(await samples('catenary_group_lag_seconds')).to.deep.equal([
      'catenary_group_lag_seconds{stream="orders",group="billing"} 0'
    ])
  })

  it('is reported for groups of Kafka clients', async () => {
    mastered.shift()
    positions = [{ group: 'shipping', stream: all.stream.id, height: 7 }]
    monitor.start()
    await measured(' 3')
    expect(await samples('catenary_group_lag_records')).to.deep.equal([
      'catenary_group_lag_records{stream="orders",group="shipping"} 3'
    ])
  })

  it('is reported by the node that coordinates the group now', async () => {
    monitor.start()
    await measured(' 6')
    mastered = []
    expect(await samples('catenary_group_lag_records')).to.deep.equal([])
  })

  it('has a limited number of series, for the groups that are furthest behind', async () => {
    mastered = Array.from({ length: GROUPS_REPORTED_MAX + 10 }, (_, index) => ({
      stream: `s${index}`,
      name: `orders/groups/g${index}`,
      end: 1
    }))
    mastered.forEach(({ stream }, index) => {
      states.set(stream, stateAt(index < 260 ? 10 : 9))
    })
    monitor.start()
    await measured(' 1')
    const lags = await samples('catenary_group_lag_records')
    expect(lags.length).to.equal(GROUPS_REPORTED_MAX)
    expect(lags.filter(line => line.endsWith(' 1')).length).to.equal(6)
  })
})
