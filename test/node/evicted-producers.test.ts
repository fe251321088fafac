import { expect } from 'chai'
import { systemClock } from '../../src/base/clock.js'
import { Events } from '../../src/base/events.js'
import { fromHex, PRODUCERS_MAX, SEGMENT_BYTES_DEFAULT } from '../../src/chain/index.js'
import { EvictedProducers } from '../../src/node/services/evicted-producers.js'
import { RECALLED_MAX } from '../../src/node/services/saved-producers.js'
import { someId } from '../protocols/world.js'
import type { SegmentOwner } from '../../src/actors/shard/segment-owner.js'
import type { Height, ProducerEntry } from '../../src/chain/index.js'
import type { EvictedProducersOptions } from '../../src/node/services/evicted-producers.js'

const idAt = (height: Height): string => 'ab' + height.toString(16).padStart(30, '0')

describe('the search for an evicted producer', () => {
  const stream = someId(1)
  /** Each block has its own producer, and its height as its time. */
  const entries = (from: Height, count: number): ProducerEntry[] =>
    Array.from({ length: count }, (_, at) => ({ id: idAt(from + at), sequence: 7, height: from + at }))
  const owner = { stream, lastBlockOf: () => undefined, handedOver: entries(1 + RECALLED_MAX, PRODUCERS_MAX) }
  let evicted: EvictedProducers

  before(() => {
    const events = new Events<{ 'segment:sealed': SegmentOwner }>()
    const segments = {
      capacityMin: () => SEGMENT_BYTES_DEFAULT,
      around: (_: string, holds: (segment: object) => boolean) => [
        undefined,
        [1, 1 + RECALLED_MAX].map(at => ({ baseHeight: at, baseTimestamp: at })).find(segment => !holds(segment))
      ]
    }
    const savedProducers = { save: async () => {} }
    evicted = new EvictedProducers(
      { events, segments, savedProducers, clock: systemClock } as unknown as EvictedProducersOptions
    )
    events.emit('segment:sealed', {
      stream,
      handedOver: entries(1, PRODUCERS_MAX),
      producers: () => owner.handedOver,
      producersBelow: () => entries(1, RECALLED_MAX)
    } as unknown as SegmentOwner)
  })

  const recall = (height: Height, since: number): unknown =>
    evicted.recall(owner as unknown as SegmentOwner, fromHex(idAt(height)), { since })

  it('finds the last producer within its limit, and reports that it is unsure about the next one', () => {
    expect(recall(1, 0)).to.deep.equal({ last: { sequence: 7, height: 1 } })
    expect(recall(0, 0)).to.deep.equal({ unknownUntil: 1 })
  })

  it('is sure that a producer is new if all that it has not searched is older than its reach', () => {
    expect(recall(0, 2)).to.deep.equal({})
  })
})
