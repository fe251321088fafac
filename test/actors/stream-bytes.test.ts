import { expect } from 'chai'
import { StreamBytes } from '../../src/actors/lifecycle/stream-bytes.js'
import type { ListedSegment } from '../../src/actors/sealed/segment-list.js'
import type { SegmentOwner } from '../../src/actors/shard/segment-owner.js'

describe("a stream's size", () => {
  const [FRAMES, HEADER, CAPACITY] = [60_000, 4_096, 65_536]
  /** segment 10 is open, and those before segment 2 are trimmed */
  const owner = {
    stream: 'orders',
    store: { usedBytes: 500 },
    descriptor: {
      number: 10,
      baseBytes: 10 * FRAMES,
      capacity: CAPACITY,
      settings: { segmentBytes: CAPACITY, replication: 3 }
    }
  } as SegmentOwner
  const bytesWith = (archivedBelow: number, hasSeals = true): StreamBytes =>
    new StreamBytes({
      segments: { firstKept: () => ({ number: 2, id: '', height: 0 }) },
      sealHistory: {
        find: async (_, position) =>
          hasSeals && 'number' in position
            ? { ...position, baseBytes: position.number * FRAMES } as ListedSegment
            : undefined
      },
      catalog: { archivedBelow: () => archivedBelow }
    })

  it('includes archived segments, and counts unknown ones as full', async () => {
    expect([await bytesWith(0).of(owner), await bytesWith(8).of(owner)]).to.deep.equal([
      8 * FRAMES + 500,
      8 * FRAMES + 500
    ])
    expect(await bytesWith(0, false).of(owner)).to.equal(8 * CAPACITY + 500)
  })

  it('counts archived segments once for a quota, and all others for each copy', async () => {
    const file = FRAMES + HEADER

    expect(await bytesWith(0).withNext(owner)).to.equal(3 * (8 * file + 2 * CAPACITY))
    expect(await bytesWith(8).withNext(owner)).to.equal(6 * file + 3 * (2 * file + 2 * CAPACITY))
    expect(await bytesWith(8).withNext(owner, 7), 'with a trim').to.equal(file + 3 * (2 * file + 2 * CAPACITY))
  })
})
