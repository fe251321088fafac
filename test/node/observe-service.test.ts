import { expect } from 'chai'
import { Events } from '../../src/base/events.js'
import { NodeObserveService } from '../../src/node/services/observe-service.js'
import { ManualClock } from '../manual-clock.js'
import type { NodeEvents } from '../../src/node/events.js'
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
  let events: Events<NodeEvents>
  let orders: ReturnType<typeof ownerOf>
  let service: NodeObserveService

  beforeEach(() => {
    clock = new ManualClock()
    events = new Events()
    orders = ownerOf('orders')
    service = new NodeObserveService({
      clock,
      events,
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

  it("records each acknowledged append, also in a stream's first interval on this master", async () => {
    service.start()
    await clock.advance(1)
    events.emit('append:acknowledged', { stream: 'orders', blocks: 200_000, bytes: 300 })
    events.emit('append:acknowledged', { stream: 'secret', blocks: 1, bytes: 1 })
    await clock.advance(30_000)
    events.emit('append:acknowledged', { stream: 'orders', blocks: 2, bytes: 600 })
    events.emit('append:acknowledged', { stream: 'orders', blocks: 1, bytes: 50 })
    await clock.advance(30_000)
    await service.stop()

    const blocks = await service.history({ afterMs: 0 }, 'page')
    const bytes = await service.byteHistory({ afterMs: 0 }, 'page')
    expect(blocks.values).to.deep.equal(new Map([['orders', Float32Array.of(200_000, 3)]]))
    expect(bytes.values).to.deep.equal(new Map([['orders', Float32Array.of(300, 650)]]))
  })

  it('reports lags only of streams that the caller may find', async () => {
    service.recordLags([])
    await clock.advance(30_000)
    service.recordLags([['orders', 2], ['secret', 3]])

    expect((await service.lags({ afterMs: 0 }, 'page')).values).to.deep.equal(new Map([['orders', Float32Array.of(2)]]))
  })
})
