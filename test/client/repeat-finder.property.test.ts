import { expect } from 'chai'
import * as fc from 'fast-check'
import { systemClock } from '../../src/base/clock.js'
import { encodeRecord, fingerprintOfRecord, isTimely, signatureOfRecord, stampRecord } from '../../src/chain/index.js'
import { RepeatFinder } from '../../src/client/authors/repeat-finder.js'
import { signerOfSeed } from '../../src/client/seed-signer.js'
import type { Settings } from '../../src/chain/index.js'
import type { PastRecords, Sighting } from '../../src/client/authors/repeat-finder.js'
import type { StreamRecord } from '../../src/client/read/stream-record.js'

const { peerId: AUTHOR } = signerOfSeed(new Uint8Array(32))
const { signal } = new AbortController()

interface Written {
  readonly pauseMs: number
  readonly aheadMs: number
  /** the height of the record that this one copies, if that is an earlier record */
  readonly copies: number
}

function blocksFor (written: readonly Written[]): StreamRecord[] {
  const blocks: StreamRecord[] = []
  let nowMs = 1e12
  for (const [height, { pauseMs, aheadMs, copies }] of written.entries()) {
    nowMs += pauseMs
    const clock = { ...systemClock, nowMicros: () => 1000 * (nowMs + aheadMs) }
    const data = blocks[copies]?.data ?? stampRecord(encodeRecord({ headers: [] }), AUTHOR, clock)
    blocks.push({ height, timestamp: 1000 * nowMs, data } as StreamRecord)
  }

  return blocks
}

function sightingsOf (blocks: readonly StreamRecord[]): Sighting[] {
  return blocks.filter(({ data, timestamp }) => isTimely(signatureOfRecord(data)!, timestamp))
    .map(({ data, height }) => ({ ...signatureOfRecord(data)!, height, fingerprint: fingerprintOfRecord(data) }))
}

function finderOf (blocks: readonly StreamRecord[], fingerprintsMax: number, reads: number[][] = []): RepeatFinder {
  const past: PastRecords = {
    id: '',
    settings: {} as Settings,
    clock: systemClock,
    heightAt: async time => blocks.filter(({ timestamp }) => timestamp < 1000 * time.getTime()).length,
    async *read (from, until) {
      reads.push([from, until])
      yield { records: () => blocks.slice(from, until) }
    }
  }

  return new RepeatFinder(past, new Set([AUTHOR]), fingerprintsMax)
}

describe('a RepeatFinder', () => {
  it('agrees with a search of all records, in any order of ranges, and with any amount of memory', async () => {
    const record = fc.record({
      pauseMs: fc.constantFrom(0, 0, 1, 4_000, 60_000, 1_000_000),
      aheadMs: fc.constantFrom(0, 0, -1, 60_000, 60_001, -3_600_000, -20_000),
      copies: fc.nat(60)
    })
    const stream = fc.array(record, { minLength: 40, maxLength: 40 })
    const ranges = fc.array(fc.tuple(fc.nat(39), fc.integer({ min: 1, max: 8 })), { minLength: 10 })
    await fc.assert(fc.property(stream, ranges, fc.constantFrom(2, 6, 100), async (written, asked, most) => {
      const blocks = blocksFor(written)
      const all = sightingsOf(blocks)
      const finder = finderOf(blocks, most)
      for (const [from, count] of asked) {
        const records = sightingsOf(blocks.slice(from, from + count))
        const repeats = records.filter(one =>
          all.find(other => other.fingerprint === one.fingerprint)!.height < one.height
        )
        expect([...await finder.repeatsAmong(records, { from, to: from + count }, signal)])
          .to.deep.equal(repeats.map(({ height }) => height))
      }
    }))
  })

  it('only searches at the start of a continuous read, and reads again what it has forgotten', async () => {
    const blocks = blocksFor(Array.from({ length: 300 }, () => ({ pauseMs: 1_000, aheadMs: 0, copies: -1 })))
    const reads: number[][] = []
    const finder = finderOf(blocks, 10, reads)
    for (const { height: from } of [...blocks.slice(100), blocks[280]!]) {
      await finder.repeatsAmong(sightingsOf([blocks[from]!]), { from, to: from + 1 }, signal)
    }

    expect(reads).to.deep.equal([[35, 100], [215, 280]])
  })
})
