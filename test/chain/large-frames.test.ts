import { expect } from 'chai'
import { InvalidFrameError } from '../../src/base/errors.js'
import {
  BlockKind,
  bytesEqual,
  canPack,
  fillFrame,
  FRAME_BYTES_MAX,
  FrameBuilder,
  hashAhead,
  LARGE_BLOCK_BYTES_MAX,
  packFrames,
  parseFrame,
  parsePack,
  unpackFrames
} from '../../src/chain/index.js'
import { AT } from '../../src/chain/frames/frame-layout.js'
import { PACK_AT } from '../../src/chain/packs/pack-layout.js'
import { lacks } from '../needs.js'
import { withChecksum } from './packs.js'
import type { Frame } from '../../src/chain/index.js'

function largeFrame (bytes: number): Frame {
  const builder = new FrameBuilder({ largeBytesMax: bytes })
  const added = [bytes + 1, bytes, 0].map(length => builder.add(Buffer.alloc(length, 'text')))
  expect(added).to.deep.equal([false, true, false])

  return builder.finish()
}

function changed (bytes: Uint8Array, at: number, value: number): Uint8Array {
  return Uint8Array.from(bytes).fill(value, at, at + 1)
}

describe('a large frame', () => {
  it('is only valid with a single block of data', () => {
    const { bytes } = largeFrame(FRAME_BYTES_MAX)

    expect(parseFrame(bytes).count).to.equal(1)
    expect(() => parseFrame(changed(bytes, AT.count, 2))).to.throw(InvalidFrameError, 'over the limit')
    expect(() => parseFrame(changed(bytes, AT.kind, BlockKind.seal))).to.throw(InvalidFrameError, 'over the limit')
  })

  it('gets the same hashes if its data was hashed ahead', async () => {
    for (const height of [14, 15]) {
      const frame = largeFrame(FRAME_BYTES_MAX)
      const ahead = parseFrame(Uint8Array.from(frame.bytes))
      await hashAhead(ahead)
      const [expected, actual] = [frame, ahead].map(each => {
        fillFrame(each, { height, timestamp: 7, prevHash: new Uint8Array(32).fill(1) })
        return [[...each.lastHash], [...each.prefixes!], [...each.leaves!]]
      })

      expect(actual).to.deep.equal(expected)
    }
  })

  it('gets a pack without a batch, which may not claim more blocks', function () {
    if (!canPack) {
      lacks(this, 'the addon')
    }
    const { bytes } = largeFrame(LARGE_BLOCK_BYTES_MAX)
    const pack = parsePack(packFrames(bytes, { content: 'bytes' })!.bytes)

    expect([pack.content, pack.length < 4096, bytesEqual(unpackFrames(pack), bytes)]).to.deep.equal([
      undefined,
      true,
      true
    ])
    expect(() => parsePack(withChecksum(Buffer.from(changed(pack.bytes, PACK_AT.count, 2))))).to.throw(
      InvalidFrameError,
      'bytes of frames'
    )
  })
})
