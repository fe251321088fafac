import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect } from 'chai'
import { parseFrame, parsePack, toHex, unpackFrames } from '../../src/chain/index.js'
import { parseBatch, toFrames } from '../../src/features/kafka/wire/batch.js'
import { decompressLz4 } from '../../src/features/kafka/wire/lz4.js'
import { conversions, FRAMES, PACKED, packOf, sectionsOf } from './golden-conversions.js'

const golden = JSON.parse(readFileSync(join(import.meta.dirname, '../../../test/fixtures/conversions.json'), 'utf8'))
const goldenBytes = (name: string): Buffer => Buffer.from(golden[name], 'base64')

describe('the conversions of 0.5.0', () => {
  it('have the same results today', () => {
    for (const [name, bytes] of Object.entries(conversions())) {
      expect(toHex(bytes), name).to.equal(toHex(goldenBytes(name)))
    }
  })

  it('have made packs that unpack to their frames, and that have the sections of new ones', () => {
    for (const [name, [, frames]] of Object.entries(PACKED)) {
      const old = parsePack(goldenBytes(`pack, ${name}`))

      expect(toHex(unpackFrames(old)), name).to.equal(toHex(frames))
      expect(toHex(sectionsOf(packOf(name))), name).to.equal(toHex(sectionsOf(old)))
    }
  })

  it('have made batches that convert to their blocks', () => {
    for (const name of ['own times', 'bytes']) {
      const [content, bytes] = FRAMES[name]!
      const { frames } = toFrames(parseBatch(goldenBytes(`batches, ${name}`)), {
        content,
        batchBytesMax: 2048,
        sequence: 0
      })

      expect(frames.flatMap(frame => [...frame.data()]).map(toHex)).to.deep.equal(
        [...parseFrame(bytes).data()].map(toHex)
      )
    }
  })

  it('have made LZ4 that decodes to its input', () => {
    const [, bytes] = FRAMES['own times']!

    expect(toHex(decompressLz4(goldenBytes('lz4'), bytes.length) as Uint8Array)).to.equal(toHex(bytes))
  })
})
