import { expect } from 'chai'
import { Events } from '../../../src/base/events.js'
import { encodeRecord, encodeSurvivor, HASH_BYTES } from '../../../src/chain/index.js'
import { saltBytesOf } from '../../../src/chain/frames/frame-layout.js'
import { headerTerm, keyTerm, SelectorLookup } from '../../../src/chain/records/selector.js'
import {
  RECENT_BYTES_MAX,
  RECENT_RECORD_BYTES_MAX,
  RecentRecords
} from '../../../src/features/tables/node/keys/recent-records.js'
import type { SegmentOwner } from '../../../src/actors/shard/segment-owner.js'
import type { FoundRecord } from '../../../src/protocols/find/service.js'

const OWNER = { descriptor: { settings: { name: 'orders' } } } as SegmentOwner
const ADA = selectorOf('ada')

function selectorOf (key: string): SelectorLookup {
  return new SelectorLookup([[[keyTerm(Buffer.from(key))]]])
}

function recordAt (height: number, valueBytes = 100, tags = 0): FoundRecord {
  const headers = Array.from({ length: tags }, (_, tag) => ({ name: 't', value: Buffer.from(String(tag)) }))
  const data = encodeRecord({ key: Buffer.from('ada'), headers, value: new Uint8Array(valueBytes).fill(7) })
  const hash = new Uint8Array(HASH_BYTES)
  const frame = { hashBefore: () => hash, producer: new Uint8Array(16), timestamp: 1 }
  const salt = new Uint8Array(saltBytesOf(data.length))

  return {
    height,
    survivor: encodeSurvivor(hash, { frame, index: 0, sequence: 1, dataBytes: data.length, salt, data })
  }
}

describe('recently found records', () => {
  let events: Events<{ 'caches:drop': undefined }>
  let lastDue: number | undefined
  let recent: RecentRecords

  beforeEach(() => {
    events = new Events()
    lastDue = undefined
    recent = new RecentRecords({ events, catalog: { lastDueOf: () => lastDue } })
    recent.add(OWNER, recordAt(5))
  })

  it('are returned as copies, for the same shard and a matching selector', () => {
    recent.find(OWNER, 5, ADA)!.survivor.fill(0)

    expect([...recent.find(OWNER, 5, ADA)!.survivor]).to.deep.equal([...recordAt(5).survivor])
    expect(recent.find(OWNER, 5, selectorOf('alan'))).to.equal(undefined)
    expect(recent.find({ ...OWNER }, 5, ADA)).to.equal(undefined)
  })

  it('are outdated as soon as the catalog has a further due erasure', () => {
    lastDue = 9

    expect(recent.find(OWNER, 5, ADA)).to.equal(undefined)
  })

  it("are dropped with the node's other caches", () => {
    events.emit('caches:drop', undefined)

    expect(recent.find(OWNER, 5, ADA)).to.equal(undefined)
  })

  it('are small, and have a limit on their memory', () => {
    recent.add(OWNER, recordAt(6, RECENT_RECORD_BYTES_MAX))
    expect(recent.find(OWNER, 6, ADA)).to.equal(undefined)

    const heights = Array.from({ length: RECENT_BYTES_MAX / 2048 }, (_, index) => 10 + index)
    heights.forEach(height => recent.add(OWNER, recordAt(height, 2048)))
    expect([5, heights.at(-1)!].map(height => recent.find(OWNER, height, ADA)?.height))
      .to.deep.equal([undefined, heights.at(-1)])
  })

  it('count the digests that searches by headers add to them', () => {
    const tagged = new SelectorLookup([[[headerTerm('t', Buffer.from('0'))]]])
    // These records have less than 1 MiB, but the text of their digests alone has more than the limit.
    const heights = Array.from({ length: 300 }, (_, index) => 10 + index)
    heights.forEach(height => recent.add(OWNER, recordAt(height, 0, 450)))
    expect(recent.find(OWNER, 5, ADA)?.height).to.equal(5)
    expect(recent.find(OWNER, 10, tagged)?.height).to.equal(10)

    heights.forEach(height => recent.find(OWNER, height, tagged))
    expect(recent.find(OWNER, 5, ADA)).to.equal(undefined)
  })
})
