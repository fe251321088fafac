import { expect } from 'chai'
import { SegmentList } from '../../src/actors/sealed/segment-list.js'
import { verifyFrame } from '../../src/chain/index.js'
import { heldBy } from '../../src/node/services/held-segments.js'
import { MemoryStorage } from '../storage/memory-storage.js'
import { signer } from '../chain/examples.js'
import { SignedStream } from '../chain/signed-stream.js'
import { HELD_PAGE } from '../../src/chain/pb/options.pb.js'
import type { HeldOptions } from '../../src/node/services/held-segments.js'

describe('segments that still need a node, as computed by another node', () => {
  it('are listed in pages, each segment once and in the order of the ids', async () => {
    const count = 3 * HELD_PAGE
    const shards = [{ peerId: 'peer' }]
    const all = Array.from({ length: count }, (_, number) => ({ segment: `${number * 7_919 % count}`, number, shards }))
    const options = {
      segments: {
        all: () => all,
        of: () => all,
        isArchived: () => false,
        holdersOf: () => shards,
        replicationOf: () => 1,
        newest: () => undefined
      },
      sealedSegments: { record: () => undefined, serves: () => true },
      shards: { owners: [], owner: () => undefined },
      members: { cells: () => [] },
      heads: { isLocked: () => false },
      catalog: { streams: [], ownNameOf: () => 'orders' },
      storage: { fileBytes: () => 0 }
    } as unknown as HeldOptions
    const listed: string[] = []
    for (let pages = 0; pages < 4; pages++) {
      const page = await heldBy({ peer: 'peer', after: listed.at(-1) }, options)
      listed.push(...page.map(({ segment }) => segment))
    }

    expect(listed).to.deep.equal(all.map(({ segment }) => segment).sort())
  })

  it('include the segment that an uncommitted seal names', async () => {
    const storage = await MemoryStorage.make()
    const stream = new SignedStream()
    const [first] = stream.segments
    const store = await storage.create({ ...first!, stream: stream.stream })
    try {
      stream.append(['one'])
      await stream.seal([0, 1, 3])
      for (const frame of stream.frames) {
        expect(verifyFrame(frame)).to.equal(true)
        store.append(frame)
      }
      const options = {
        segments: new SegmentList(storage),
        sealedSegments: {},
        shards: { owners: [{ stream: stream.stream, store, status: { sealAppended: true } }] },
        members: { cells: () => [] },
        heads: { isLocked: () => false },
        catalog: { streams: [], ownNameOf: () => 'orders' },
        storage
      } as unknown as HeldOptions
      const next = {
        segment: stream.segments[1]!.segment,
        stream: stream.stream,
        name: 'orders',
        number: 1,
        isOpen: true,
        isHere: false,
        copies: 3,
        copiesAsOf: 2,
        shards: 3,
        bytes: 0,
        lacks: false
      }

      expect(await heldBy({ peer: signer(3).peerId }, options)).to.deep.equal([next])
      expect(await heldBy({ peer: signer(2).peerId }, options)).to.deep.equal([])
    } finally {
      await store.close()
      await storage.close()
    }
  })
})
