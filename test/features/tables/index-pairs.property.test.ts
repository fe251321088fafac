import { expect } from 'chai'
import * as fc from 'fast-check'
import { encodeRecord, FrameBuilder, fromText } from '../../../src/chain/index.js'
import { headerTerm, keyTerm, matches, RecordTerms } from '../../../src/chain/records/selector.js'
import {
  candidatesOf,
  hashSelector,
  seekInBuckets,
  seekTerms,
  STILL_SEARCHING
} from '../../../src/features/tables/node/keys/candidates.js'
import { indexedNamesOf, indexPairsOf } from '../../../src/features/tables/node/keys/index-pairs.js'
import { ANY_HASH, hashAt, indexHashOf, PAIR_WORDS, pairOf } from '../../../src/storage/segments/key-pairs.js'
import type { Frame, RecordParts } from '../../../src/chain/index.js'

const SEGMENT = { baseHeight: 0, settings: { name: 'shop' } }
const NAMES = indexedNamesOf({ indexedHeaders: ['type', 'tag'] })
const RUNS = { numRuns: 60 }

const bytes = fc.constantFrom('', 'a', 'b').map(fromText)
const optionalBytes = fc.option(bytes, { nil: undefined })
const header = fc.record({ name: fc.constantFrom('type', 'tag', 'tag', 'ta', 'é'), value: optionalBytes })
const recordsWith = (headersMax: number): fc.Arbitrary<RecordParts[]> =>
  fc.array(
    fc.record({
      key: optionalBytes,
      headers: fc.array(header, { maxLength: headersMax, size: 'max' }),
      value: optionalBytes,
      time: fc.constantFrom(undefined, 7)
    }),
    { minLength: 1 }
  )
const term = fc.oneof(
  bytes.map(keyTerm),
  fc.tuple(fc.constantFrom('type', 'tag'), bytes).map(([name, value]) => headerTerm(name, value))
)
const selectors = fc.array(fc.array(term, { maxLength: 3 }), { minLength: 1, maxLength: 3 })

function frameOf (records: readonly RecordParts[]): Frame {
  const builder = new FrameBuilder()
  records.forEach(record => builder.add(encodeRecord(record)))

  return builder.finish()
}

describe('the pairs of a key index', () => {
  it('have one reserved hash for more than 8 headers, unless the record has 16 bytes for each', () => {
    const ofHeader = indexHashOf(keyTerm(fromText('\x03tag\x02a')).digest)
    const hashesOf = (count: number, recordBytes: number): number[] => {
      const headers = Array.from({ length: count }, () => ({ name: 'tag', value: fromText('a') }))
      const value = new Uint8Array(recordBytes - encodeRecord({ headers }).length)
      const pairs = indexPairsOf([frameOf([{ headers, value }])], SEGMENT, NAMES)
      return Array.from({ length: pairs.length / PAIR_WORDS }, (_, index) => hashAt(pairs, PAIR_WORDS * index))
    }
    expect([hashesOf(8, 60), hashesOf(9, 143), hashesOf(9, 144)])
      .to.deep.equal([Array(8).fill(ofHeader), [ANY_HASH], Array(9).fill(ofHeader)])
  })

  it('lead to exactly the records that match a selector, within a range and in both orders', async () => {
    await fc.assert(
      fc.property(recordsWith(8), selectors, fc.nat(2), fc.boolean(), (records, selector, from, newestFirst) => {
        const pairs = indexPairsOf([frameOf(records)], SEGMENT, NAMES)
        const to = records.length - 1
        const expected = [...records.keys()].slice(from, to)
          .filter(ordinal => matches(selector, new RecordTerms(encodeRecord(records[ordinal]!))))

        expect([
          ...candidatesOf(hashSelector(selector), seekTerms(seekInBuckets(() => pairs)), { from, to, newestFirst })
        ])
          .to.deep.equal(newestFirst ? expected.reverse() : expected)
      }),
      RUNS
    )
  })

  it('let the caller pause during a long intersection without results', () => {
    const alternating = Uint32Array.from(Array.from({ length: 1_200 }, (_, at) => pairOf(1 + at % 2, at)).flat())
    const both = { clauses: [[1, 2]], hashes: [1, 2], hasTimes: false, hasHeaders: true }

    expect([
      ...candidatesOf(both, seekTerms(seekInBuckets(() => alternating)), { from: 0, to: 1_200, newestFirst: false })
    ])
      .to.deep.equal([STILL_SEARCHING, STILL_SEARCHING])
  })

  it("don't let a key pose as a header", () => {
    const record = new RecordTerms(encodeRecord({ key: fromText('\x03tag\x02a'), headers: [] }))

    expect(matches([[headerTerm('tag', fromText('a'))]], record)).to.equal(false)
  })
})
