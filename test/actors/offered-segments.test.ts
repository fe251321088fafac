/** A restore offers the segments of several streams at a time, and a node copies only two at a time. */
import { expect } from 'chai'
import { Repairer } from '../../src/actors/maintenance/repairer.js'
import { SegmentOffers } from '../../src/actors/sealed/segment-offers.js'
import { StreamUnavailableError } from '../../src/base/errors.js'
import { Events } from '../../src/base/events.js'
import { offerSegments } from '../../src/client/admin/offer-segments.js'
import { ManualClock } from '../manual-clock.js'
import { memoryLog } from './fixtures.js'
import { holdersOf } from '../../src/placement/holders.js'
import type { RepairerOptions } from '../../src/actors/maintenance/repairer.js'
import type { SegmentOffersOptions } from '../../src/actors/sealed/segment-offers.js'
import type { StreamId } from '../../src/chain/index.js'
import type { SegmentOffer } from '../../src/protocols/recover/service.js'

const [LONG, EMPTY] = ['long', 'empty'] as [StreamId, StreamId]
const DEADLINE_MS = 30_000

describe('the offered segment of a short stream', () => {
  it('is copied before the many segments of a long stream that no one has', async () => {
    const clock = new ManualClock()
    const events = new Events()
    const self = { peerId: 'self', incarnation: '', zone: '' }
    const listed = [...Array.from({ length: 100 }, (_, number) => [LONG, number] as const), [EMPTY, 0] as const].map(
      ([stream, number]) => ({ stream, number, segment: `${stream} ${number}`, shards: [self], replication: 1 })
    )
    const offers = new SegmentOffers({ clock, events } as unknown as SegmentOffersOptions)
    const repairer = new Repairer({
      self: self.peerId,
      segments: {
        streams: [LONG, EMPTY],
        holderInputsOf: () => [],
        getKept: (id: string) => listed.find(({ segment }) => segment === id),
        get: (id: string) => listed.find(({ segment }) => segment === id),
        of: (id: StreamId) => listed.filter(({ stream }) => stream === id),
        isArchived: () => false,
        holdersOf
      },
      sealedSegments: { unserved: [], readRecord: async () => undefined, record: () => undefined, serves: () => false },
      shards: { isOpen: () => false },
      peers: { cells: () => [self], isUp: () => false },
      nodeOptions: { repairBytesPerSecond: 1 },
      log: memoryLog(),
      offers,
      events,
      clock
    } as unknown as RepairerOptions)
    repairer.start()
    const offer = offers.open({ stream: EMPTY, nonce: '', from: 0, to: 1 }, 'operator')
    repairer.retry(EMPTY)
    await clock.advance(1_000)

    expect((await clock.until(offer.poll(undefined)))?.segment).to.equal('empty 0')
    offers.close(offer)
    await clock.until(repairer.stop())
  })

  it("stays offered while the node stores a long stream's, and until the deadline after that", async () => {
    const clock = new ManualClock()
    const startMs = clock.nowMs()
    let missing = 100
    const context = {
      connector: {
        offerSegments: async (_: unknown, { stream }: SegmentOffer) => {
          await clock.delay(1_000)
          return { missing: stream === LONG ? --missing : 1 }
        }
      },
      router: { ask: async (peer: unknown, call: (peer: unknown) => Promise<unknown>) => await call(peer) },
      options: { clock, deadlineMs: DEADLINE_MS }
    } as unknown as Parameters<typeof offerSegments>[0]
    const node = { peerId: 'node', addresses: [] }
    const progress = new Map<string, number>()
    const offer = async (stream: StreamId, to: number): Promise<void> => {
      await offerSegments(context, node, { stream, from: 0, to, sources: [] }, progress, new AbortController().signal)
    }
    let failedMs = 0
    const failure = offer(EMPTY, 1).catch((err: unknown) => {
      failedMs = clock.nowMs()
      return err
    })
    const stored = offer(LONG, 100)
    for (let second = 0; second < 140; second++) {
      await clock.advance(1_000)
    }
    await stored

    expect(await failure).to.be.instanceOf(StreamUnavailableError)
    expect(failedMs - startMs).to.equal(99_000 + DEADLINE_MS)
  })
})
