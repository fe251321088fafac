import { expect } from 'chai'
import { heldBy } from '../../src/node/services/held-segments.js'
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
})
