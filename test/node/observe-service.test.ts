import { expect } from 'chai'
import { NodeObserveService } from '../../src/node/services/observe-service.js'
import { ManualClock } from '../manual-clock.js'
import type { StatusChanges } from '../../src/protocols/observe/service.js'

describe("a node's service for observers", () => {
  const ownerOf = (
    stream: string
  ): { stream: string, role: string, commitEnd: number, descriptor: object, store: object } => ({
    ...{ segment: stream, status: {} },
    descriptor: { number: 0, settings: {} },
    store: { usedBytes: 100 },
    stream,
    role: 'master',
    commitEnd: 0
  })
  let clock: ManualClock
  let orders: ReturnType<typeof ownerOf>
  let service: NodeObserveService

  beforeEach(() => {
    clock = new ManualClock()
    orders = ownerOf('orders')
    service = new NodeObserveService({
      clock,
      startId: 'start',
      access: {
        may: (_caller: string, right: string, on?: { stream: string }) => right === 'find' && on?.stream === 'orders'
      },
      shards: {
        owners: [orders, ownerOf('secret')]
      },
      catalog: {
        byStream: () => undefined,
        ownNameOf: () => undefined,
        state: { end: 1, parts: new Map([['members', { members: new Map() }]]) }
      },
      members: { cells: () => [] },
      listeners: [],
      pressure: {},
      host: { addresses: () => [] },
      sealedSegments: { held: { served: [] }, unserved: [] },
      shardReplacer: { shortage: () => undefined },
      certificateVerifier: { forks: [] },
      storage: { roomBytes: 1 }
    } as never)
  })

  it('reports new heights no sooner than the watcher wants them, and a new role as soon as it sees it', async () => {
    let answer: StatusChanges | undefined = await service.watch({ waitMs: 0 }, 'page')
    const watch = (): void => {
      void service.watch({ since: answer!.cursor, waitMs: 15_000, progressMs: 5_000 }, 'page').then(changes => {
        answer = changes
      })
      answer = undefined
    }

    watch()
    orders.commitEnd = 10
    await clock.advance(4_999)
    expect(answer).to.equal(undefined)
    await clock.advance(1)
    expect(answer.status?.shards.map(({ commitEnd }) => commitEnd)).to.deep.equal([10])
    expect(answer.status?.nowMicros, 'the time of the last comparison').to.equal(clock.nowMicros() - 1_000_000)

    watch()
    orders.role = 'follower'
    await clock.advance(2_000)
    expect(answer.status?.shards.map(({ role }) => role)).to.deep.equal(['follower'])
  })

  it('records the bytes that were written, also across segments of which the older ones are trimmed', async () => {
    service.start()
    await clock.advance(1)
    orders.store = { usedBytes: 400 }
    await clock.advance(30_000)
    Object.assign(orders, { descriptor: { number: 1, baseBytes: 1_000 }, store: { usedBytes: 50 } })
    await clock.advance(30_000)
    await service.stop()

    expect(Object.fromEntries((await service.byteHistory({ afterMs: 0 }, 'page')).values)).to.deep.equal({
      orders: Float32Array.of(300, 650)
    })
  })

  it('reports lags only of streams that the caller may find', async () => {
    service.recordLags([])
    await clock.advance(30_000)
    service.recordLags([['orders', 2], ['secret', 3]])

    expect((await service.lags({ afterMs: 0 }, 'page')).values).to.deep.equal(new Map([['orders', Float32Array.of(2)]]))
  })
})
