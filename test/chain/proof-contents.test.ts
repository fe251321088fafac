/** What a proof of one block contains: how many bytes, and nothing of other blocks' data. */
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect } from 'chai'
import { decodeProof, encodeProof, LEAF_EVERY } from '../../src/chain/index.js'
import { SignedStream } from './signed-stream.js'

const FORMATS = join(import.meta.dirname, '../../../docs/reference/formats.md')
const SEGMENT_BYTES = 64 * 1024 * 1024
const RECORD_BYTES = [100, 1024, 16 * 1024]
/** what a segment has before and after each record that is proven */
const OTHERS_PER_FRAME = 8192
const FRAMES = 4

describe('a proof of one block', () => {
  it('has the sizes that are documented, for any block size, position and segment', async () => {
    const others = Array.from({ length: OTHERS_PER_FRAME }, () => 'x')
    const records = RECORD_BYTES.map(bytes => 'r'.repeat(bytes))
    const stream = new SignedStream(SEGMENT_BYTES)
    const rows: string[] = []
    for (let segment = 0; segment < 3; segment++) {
      const places = { first: stream.end, middle: 0, last: 0 }
      stream.append(records)
      for (let frame = 0; frame < 2 * FRAMES; frame++) {
        if (frame === FRAMES) {
          places.middle = stream.end
          stream.append(records)
        }
        stream.append(others)
      }
      places.last = stream.end
      stream.append(records)
      await stream.seal([0, 1, 2])
      for (const [place, height] of Object.entries(places)) {
        const sizes = await Promise.all(
          records.map(async (_, at) => encodeProof(await stream.proof(height + at, height + at + 1)).length)
        )
        rows.push(`| ${segment} | ${place} | ${sizes.map(size => size.toLocaleString('en')).join(' | ')} |`)
      }
    }

    expect(readFileSync(FORMATS, 'utf8')).to.contain(rows.join('\n'))
  })

  it('has at most 5 KB for a record of 1 KiB, at the worst position of a full first segment', async () => {
    const stream = new SignedStream(SEGMENT_BYTES)
    const record = 'r'.repeat(1024)
    // only the number of the other blocks matters, not their size
    stream.append(Array.from({ length: LEAF_EVERY }, () => 'x'))
    stream.append([record])
    while (stream.end + OTHERS_PER_FRAME < SEGMENT_BYTES / record.length) {
      stream.append(Array.from({ length: OTHERS_PER_FRAME }, () => 'x'))
    }

    expect(encodeProof(await stream.proof(LEAF_EVERY, LEAF_EVERY + 1)).length).to.be.within(4900, 5000)
  })

  it("contains no other block's data or salt", async () => {
    const stream = new SignedStream()
    const texts = Array.from({ length: 5 * LEAF_EVERY }, (_, at) => `the secret of customer ${at}.`)
    for (let at = 0; at < texts.length; at += 7) {
      stream.append(texts.slice(at, at + 7))
    }
    const blocks = stream.frames.flatMap(frame => {
      const found: { readonly data: Buffer, readonly salt: Buffer }[] = []
      for (const cursor = frame.cursor(); cursor.next();) {
        found.push({ data: Buffer.from(cursor.data), salt: Buffer.from(cursor.salt) })
      }
      return found
    })

    for (const [height, { data, salt }] of blocks.entries()) {
      const file = encodeProof(await stream.proof(height, height + 1))
      const { blocksBytes } = decodeProof(file)
      const bytes = Buffer.from(blocksBytes)
      expect(bytes.includes(data) && bytes.includes(salt)).to.equal(true)
      for (const other of blocks.filter((_, at) => at !== height)) {
        expect(bytes.includes(other.data) || bytes.includes(other.salt), `at ${height}`).to.equal(false)
      }
      expect(Buffer.from(file).includes('customer')).to.equal(false)
    }
  })
})
