/** The comparison's decisions. `npm run check -- kafka java 'mirror-*'` runs it against Apache Kafka. */
import { expect } from 'chai'
import { compareClusters } from '../../../src/features/mirror/compare.js'
import type { CompareOptions, CompareReport } from '../../../src/features/mirror/compare.js'
import type { Clusters, Side } from '../../../src/features/mirror/types.js'

/** A cluster with one partition, and perhaps one group. */
interface Contents {
  /** a word for each offset. Its first letter is the key. `.` is an offset without a record, and `a-` a tombstone */
  readonly records: string
  readonly start?: number
  readonly cleanup?: string
  readonly committed?: number
  readonly hasMembers?: boolean
  /** the number of offsets of an open transaction */
  readonly open?: number
  readonly timestamp?: number
  /** the name of a second topic, which has no partitions */
  readonly other?: string | undefined
}

async function compare (
  source: Contents,
  copy: Contents,
  options?: CompareOptions
): Promise<CompareReport & { readonly messages: string[], readonly set: Array<number | 'deleted'> }> {
  const sides: Record<Side, Contents> = { source, copy }
  const set: Array<number | 'deleted'> = []
  const clusters: Clusters = {
    async describe (side) {
      const { records, start = 0, cleanup = 'delete', committed: offset, hasMembers = false, open = 0 } = sides[side]
      const stableEnd = start + records.split(' ').length
      const partitions = [{ start, stableEnd, end: stableEnd + open }]
      const groups = offset == null ? [] : [{ name: 'g', hasMembers, offsets: [{ topic: 't', partition: 0, offset }] }]
      const topics = [{ name: 't', cleanup, hasAppendTime: false, partitions }]
      const { other } = sides[side]
      if (other != null) {
        topics.push({ name: other, cleanup, hasAppendTime: false, partitions: [] })
      }

      return { alias: side, id: side, topics, groups, unmatched: [] }
    },
    async *read (side, { start }) {
      const { records, timestamp = 1 } = sides[side]
      for (const [index, content] of records.split(' ').entries()) {
        const record = { offset: start + index, timestamp, key: content[0]!, content, isTombstone: content[1] === '-' }
        yield content === '.' ? [] : [record]
      }
    },
    async setOffsets (_, offsets) {
      set.push(...offsets.map(({ offset }) => offset))
    },
    async deleteOffsets () {
      set.push('deleted')
    }
  }
  const report = await compareClusters(clusters, options)

  return { ...report, messages: report.differences.map(({ message }) => message.split('. ')[0]!), set }
}

describe("the comparison of MirrorMaker's copy", () => {
  const IN_ORDER = {
    'a b . . c d': [],
    'a d': ['The copy lacks 2 records at offset 2'],
    'b c d': ['The copy lacks 1 record at offset 0'],
    'a b c': ['The copy lacks the record at offset 4, and ends there'],
    'a B c d': ['The record at offset 2 has other contents in the copy, at offset 1'],
    'x a b c d': ["The source lacks the copy's record at offset 0"],
    'a b b c d': ["The source lacks the copy's record at offset 2"],
    'a c b d': ["The source lacks the copy's record at offset 1"],
    'a b c d x': ["The source lacks the copy's record at offset 4"]
  }
  for (const [records, messages] of Object.entries(IN_ORDER)) {
    it(`judges "${records}" as a copy of "a . b c d"`, async () => {
      expect(await compare({ records: 'a . b c d' }, { records })).to.deep.include({ messages })
    })
  }

  const BY_KEY = {
    'a2 b1': [],
    'd1 d- a0 a1 b1 c1 c- a2': [],
    'a1 b1': ['The record at offset 3 has other contents in the copy, at offset 0'],
    'a2 b1 c1': ['The record at offset 2 has other contents in the copy, at offset 2'],
    'a2': ['The copy lacks the key of the record at offset 1'],
    'd1 a2 b1': ["The source lacks the copy's record at offset 0"]
  }
  for (const [records, messages] of Object.entries(BY_KEY)) {
    it(`judges "${records}" as a compacted copy of "a1 b1 c- a2"`, async () => {
      const cleanup = 'compact'

      expect(await compare({ records: 'a1 b1 c- a2', cleanup }, { records, cleanup })).to.deep.include({ messages })
    })
  }

  it('accepts older records only as far as the source has deleted some, even if they are equal', async () => {
    const source = { records: 'b b c', start: 2 }

    expect(await compare(source, { records: 'a b b b c' })).to.deep.include({
      messages: [],
      olderRecords: 2,
      records: 3
    })
    expect((await compare(source, { records: 'a a a b b c' })).messages).to.have.length(1)
    expect((await compare(source, { records: 'a b c' })).messages).to.deep.equal([
      'The copy lacks 1 record at offset 3'
    ])
  })

  for (const cleanup of ['delete', 'compact,delete']) {
    it(`accepts only on request that a copy with ${cleanup} has deleted records that no group needs`, async () => {
      const source = { records: 'a b c d', start: 1, cleanup, committed: 3 }
      const copy = { records: 'c d', start: 7, cleanup }
      const options = { allowDeleted: true, setOffsets: true }
      const refused = { messages: ["The copy has deleted records, and lacks the source's first 2 records"], set: [] }

      expect(await compare(source, copy, { setOffsets: true })).to.deep.include(refused)
      expect(await compare({ ...source, committed: 2 }, copy, options)).to.deep.include(refused)
      expect(await compare(source, copy, options))
        .to.deep.include({ messages: [], set: [7], records: 2, olderRecords: 0, deletedRecords: 2 })
      for (const wrong of [{ start: 1 }, { records: 'c' }, { records: 'a c d' }, { records: 'c d e' }]) {
        expect((await compare(source, { ...copy, ...wrong }, options)).messages).to.have.length(1)
      }
    })
  }

  it('reports another timestamp, and another cleanup policy', async () => {
    expect((await compare({ records: 'a' }, { records: 'a', timestamp: 2 })).messages)
      .to.deep.equal(['The record at offset 0 has another timestamp in the copy, at offset 0'])
    expect((await compare({ records: 'a' }, { records: 'a', cleanup: 'compact' })).messages)
      .to.deep.equal(['The copy has cleanup.policy=compact, and the source delete'])
  })

  const GROUPS = [
    { inSource: 1, inCopy: 1, messages: [], set: [] },
    { inSource: 4, inCopy: 4, messages: [], set: [] },
    { inSource: 1, inCopy: 2, messages: ['Group g would skip 1 record'], set: [1] },
    { inSource: 3, inCopy: 0, messages: ['Group g would repeat 2 records'], set: [3] },
    { inSource: 4, inCopy: 5, messages: ['Group g is outside the partition'], set: [4] },
    { inSource: 2, inCopy: undefined, messages: ['Group g has no offset in the copy, and needs 1'], set: [1] },
    {
      inSource: undefined,
      inCopy: 4,
      messages: ['Group g has the offset 4 in the copy, and none in the source'],
      set: ['deleted']
    }
  ]
  for (const { inSource, inCopy, messages, set } of GROUPS) {
    it(`judges and corrects a group at ${inSource} in "a . b c", and at ${inCopy} in "a b . c"`, async () => {
      const sides = [{ records: 'a . b c', committed: inSource }, { records: 'a b . c', committed: inCopy }] as const

      expect(await compare(...sides)).to.deep.include({ messages, set: [] })
      expect(await compare(...sides, { setOffsets: true })).to.deep.include({ messages: [], set })
    })
  }

  const COMPACTED_GROUPS = [
    { records: 'a1 b1 a2 a2 b2 a3', committed: 3, set: [] },
    { records: 'a1 b1 a2 a2 b2 a3', committed: 0, set: [3] },
    { records: 'a1 b1 a2 a2 b2 a3', committed: 4, set: [3] },
    { records: 'b0 a0 a1 b1 a2 a2 b2 a3', committed: 0, set: [5] },
    { records: 'b1 a2 b2 a3', committed: 0, set: [1] },
    { records: 'b2 a3', committed: 2, set: [0] }
  ]
  for (const { set, ...copy } of COMPACTED_GROUPS) {
    it(`counts replaced records for a group at ${copy.committed} in the compacted copy "${copy.records}"`, async () => {
      const cleanup = 'compact'
      const source = { records: 'a1 b1 a2 a2 b2 a3', committed: 3, cleanup }

      expect(await compare(source, { ...copy, cleanup }, { setOffsets: true }))
        .to.deep.include({ messages: [], records: 2, set })
    })
  }

  it('accepts that the copy lacks a tombstone only if every group has read it', async () => {
    const source = { records: 'a1 b1 b-', cleanup: 'compact' }
    const copy = { ...source, records: 'a1' }
    const options = { setOffsets: true }

    expect(await compare({ ...source, committed: 2 }, copy, options))
      .to.deep.include({ messages: ["The copy lacks the tombstone at offset 2, which group g hasn't read"], set: [] })
    expect(await compare({ ...source, committed: 3 }, copy, options)).to.deep.include({ messages: [], set: [1] })
  })

  it('sets no offset while clients use the source', async () => {
    const source = { records: 'a', committed: 1, hasMembers: true, open: 2 }

    expect(await compare(source, { records: 'a', committed: 0 }, { setOffsets: true })).to.deep.include({
      messages: [
        'Group g would repeat 1 record',
        'A transaction is open since offset 1',
        'Group g still consumes on source'
      ],
      set: []
    })
  })

  it('reports a topic that only the copy has', async () => {
    expect((await compare({ records: 'a' }, { records: 'a', other: 'u' })).messages)
      .to.deep.equal(['Only the copy has this topic, or your login on source may not describe it'])
  })

  for (const side of ['source', 'copy'] as const) {
    const CHANGES: Array<[Partial<Contents>, string]> = [
      [{ records: 'a .' }, 'A producer has written'],
      [{ committed: undefined }, 'The offsets of group g have changed'],
      [{ other: undefined }, 'The topic was created, deleted or extended']
    ]
    for (const [change, message] of CHANGES) {
      it(`reports "${message}" if that happens to the ${side} during the comparison`, async () => {
        const contents = { records: 'a', committed: 1, other: 'u' }
        const sides = { source: { ...contents }, copy: { ...contents } }
        const onTopic = (topic: string): void => {
          if (topic === 'u') {
            Object.assign(sides[side], change)
          }
        }

        expect((await compare(sides.source, sides.copy, { onTopic })).messages)
          .to.deep.equal([`${message} on ${side} during the comparison`])
      })
    }
  }
})
