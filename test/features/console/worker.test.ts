import { expect } from 'chai'
import { ClusterWatch } from '../../../src/console-page/worker/cluster-watch.js'
import { healthOf } from '../../../src/console-page/worker/health.js'
import { KEPT_MAX, NodePool, VISITS_MAX } from '../../../src/console-page/worker/node-pool.js'
import { permissionsOf } from '../../../src/console-page/worker/permissions.js'
import { merged } from '../../../src/console-page/worker/series.js'
import { LIVE_ROWS_MAX, TailSample } from '../../../src/console-page/worker/tail-sample.js'
import { viewOnly } from '../../../src/console-page/worker/view-only.js'
import { WriteRates } from '../../../src/console-page/worker/write-rates.js'
import { failureOf } from '../../cluster/eventually.js'
import { ManualClock } from '../../manual-clock.js'
import { GROUP } from '../../../src/features/groups/protocol/calls.js'
import { abortSignalOf } from '../../../src/base/abort.js'
import type { NodeConnector } from '../../../src/api/surface.js'
import type { Overview } from '../../../src/console-page/worker/overview.js'
import type { NodeStatus, ShardStatus } from '../../../src/protocols/admin/service.js'
import type { Series } from '../../../src/protocols/observe/service.js'

const series = (endMs: number, values: Record<string, number[]>, everyMs = 5_000): Series => ({
  endMs,
  everyMs,
  count: Object.values(values)[0]?.length ?? 0,
  values: new Map(Object.entries(values).map(([name, each]) => [name, Float32Array.from(each)]))
})

describe("the console's worker", () => {
  it('combines histories, with a gap for a restart, and keeps an hour', () => {
    const known = series(10_000, { a: [1, 2], b: [5, 6] })

    expect(merged(known, series(25_000, { a: [4, NaN] }))).to.deep.equal(
      series(25_000, { a: [1, 2, NaN, 4, NaN], b: [5, 6, NaN, NaN, NaN] })
    )
    // another node has coordinated the group in between
    expect(merged(known, series(10_000, { a: [NaN, 3] }))).to.deep.equal(series(10_000, { a: [1, 3], b: [5, 6] }))
    expect(merged(known, series(10_000, {}))).to.equal(known)
    const later = merged(known, series(1e15, { c: [1] }))
    expect([later.count, ...later.values.keys()]).to.deep.equal([720, 'c'])
  })

  it('adds up the writes to listed streams, in the intervals that all nodes have reported', () => {
    const rates = new WriteRates()
    rates.add(series(15_000, { a: [5, 10, 15], group: [50, 50, 50] }))
    rates.add(series(10_000, { b: [20, 20] }))

    expect(rates.read([{ id: 'a' }, { id: 'b' }], 10_000)).to.deep.include({
      endMs: 10_000,
      total: Float32Array.of(5, 6)
    })
  })

  it('computes the progress of copies, and the trends of the disk', () => {
    expect(
      healthOf(series(0, {
        catenary_repairs_pending: [90, 0, 20, 40, 30, 20],
        catenary_repairs_total: [9, 9, 0, 0, 2, 2],
        catenary_repaired_bytes_total: [1, 1, 0, 0, 2_000, 2_000],
        catenary_sync_seconds: [0.25, 2, 2, 0.25, 2, 2],
        catenary_invalid_data_total: [0, 0.2, 0, 0, 0, 0],
        catenary_busy_total: [0, 0, 1, 0, 0, 0],
        'catenary_members:no': [1, 0, 0, 0, 1, 1],
        'catenary_system_limit_usage_ratio:files': [1, 1, 1, 1, 1, 0.25],
        'catenary_system_limit_usage_ratio:maps': [0, 0, 0, 0, 0, 0.5],
        catenary_free_bytes: [9, 8, 7, 6, 5, 4]
      }))
    ).to.deep.include({
      copying: { left: 20, of: 40, leftMs: 10_000, leftBytes: 20_000 },
      scrubbing: undefined,
      syncSeconds: 2,
      limitShare: 0.5,
      refused: 5,
      invalidAnswers: 1,
      awayMs: 10_000,
      fullInMs: undefined
    })
    expect(healthOf(series(0, { catenary_free_bytes: [30, 25, 20], catenary_sync_seconds: [9, NaN, NaN] }, 600_000)))
      .to.deep.include({ fullInMs: 2_400_000, syncSeconds: 0 })
  })

  it("lists the user's widest rights on each stream", () => {
    const entries = ['read team.*', 'admin team.a', 'append team.b', 'create *', 'observe orders'].map(entry => {
      const [right = '', pattern = ''] = entry.split(' ')
      return { subject: 'user', right, pattern, height: 1 }
    })

    expect(permissionsOf(entries, ['team.a', 'team.b', 'orders', 'orders.eu'])).to.deep.equal({
      'team.a': 'admin',
      'team.b': 'append, read',
      orders: 'observe',
      'orders.eu': 'none'
    })
  })

  it('rejects every call that could change something, before it reaches a node', async () => {
    const viewing = ['lookup', 'certify', 'status', 'catalogSnapshot', 'groupInfo', 'watch', 'read']
    const changing = [
      ...['appendSession', 'subscribe', 'command', 'createStream', 'lockStream', 'changeStream', 'trimStream'],
      ...['scrub', 'introduce', 'createGroup', 'controlGroup', 'settleLeases']
    ]
    const calls = Object.fromEntries([...viewing, ...changing].map(name => [name, async () => name]))
    const connector = viewOnly({ ...calls, dialer: () => calls } as unknown as NodeConnector)
    const call = async (name: string): Promise<string> =>
      await ((name in GROUP.calls ? connector.dialer(GROUP) : connector) as unknown as typeof calls)[name]!()

    expect(await Promise.all(viewing.map(call))).to.deep.equal(viewing)
    for (const name of changing) {
      expect((await failureOf(call(name))).message).to.contain(`read-only, so it rejects the call ${name}`)
    }
  })

  it('shows a sample while all rows would be new each time, and consecutive blocks after a burst', () => {
    const sample = new TailSample()
    const shown = (end: number): [boolean, number[]] => {
      const rows = sample.next(Array.from({ length: LIVE_ROWS_MAX }, (_, at) => ({ height: end - LIVE_ROWS_MAX + at })))
      return [sample.isSample, rows.slice(-5).map(({ height }) => height)]
    }

    expect([100, 1_000, 2_000, 3_000, 3_000, 3_000, 3_000].map(shown)).to.deep.equal([
      [false, [95, 96, 97, 98, 99]],
      [false, [995, 996, 997, 998, 999]],
      [true, [998, 999, 1_997, 1_998, 1_999]],
      ...Array.from({ length: 3 }, () => [true, [1_998, 1_999, 2_997, 2_998, 2_999]]),
      [false, [2_995, 2_996, 2_997, 2_998, 2_999]]
    ])
  })

  describe('with fake nodes', () => {
    let clock: ManualClock
    let stop: AbortController
    let sent: Overview[]
    let mostOpen: number
    let role: ShardStatus['role']

    /** Each node has a shard of a stream that grows by 100 blocks per second. The last one is of another cluster. */
    const follow = (count: number): void => {
      const peers = Array.from({ length: count }, (_, at) => ({ peerId: `n${at}`, addresses: [], connected: true }))
      const open = new Set<string>()
      const watch = new ClusterWatch({
        clock,
        cluster: 'ours',
        client: { peers, listStreams: async () => [], countCopies: async () => [] },
        pool: new NodePool(clock, {
          isOpen: peerId => open.has(peerId),
          close: async peerId => {
            open.delete(peerId)
          }
        }),
        connector: {
          history: async () => series(0, {}),
          metrics: async () => series(5_000, { catenary_capacity_bytes: [9] }),
          watch: async ({ peerId }, { waitMs }, signal) => {
            mostOpen = Math.max(mostOpen, open.add(peerId).size)
            await clock.delay(Math.min(waitMs, 1_000) + 1, abortSignalOf(signal))
            const shard = {
              stream: 's',
              name: 'orders',
              segment: 's',
              state: 'opened',
              role,
              commitEnd: clock.nowMs() / 10
            }
            const cluster = peerId === peers.at(-1)!.peerId ? 'other' : 'ours'
            const status = { peerId, cluster, nodes: peers, shards: [shard], forks: [], nowMicros: clock.nowMicros() }
            return { cursor: 'c', isAll: false, gone: [], status: status as unknown as NodeStatus }
          }
        },
        onOverview: overview => sent.push(overview),
        onNoHistory: () => {}
      })
      void watch.run(stop.signal)
    }

    beforeEach(() => {
      clock = new ManualClock()
      stop = new AbortController()
      sent = []
      mostOpen = 0
      role = 'follower'
    })

    afterEach(() => {
      stop.abort()
    })

    it('sends new numbers every ten seconds, and a new state immediately', async () => {
      follow(3)
      await clock.advance(10_000)
      expect(sent.at(-1)!.streams[0]!.recordsPerSecond).to.be.closeTo(100, 0.01)
      expect(sent.at(-1)!.nodes.find(({ peerId }) => peerId === 'n2')!.error).to.contain('another cluster')

      sent = []
      await clock.advance(40_000)
      expect(sent).to.have.length(4)
      while (sent.length === 4) {
        await clock.advance(100)
      }
      role = 'master'
      await clock.advance(2_100)
      expect(sent.at(-1)!.streams[0]!.copies.n0).to.equal('master')
    })

    it('shows 100 nodes with a limited number of connections', async () => {
      follow(100)
      await clock.advance(3_000)

      expect(sent.at(-1)!.nodes.filter(({ health }) => health?.capacityBytes === 9)).to.have.length(99)
      expect(mostOpen).to.equal(KEPT_MAX + VISITS_MAX)
    })
  })
})
