import { expect } from 'chai'
import { recentPacks, ShardPacks } from '../../src/actors/shard/shard-packs.js'
import { Codec, concat, fillFrame, FrameBuilder, isPack, unpackAll } from '../../src/chain/index.js'
import { SignedStream } from '../chain/signed-stream.js'
import type { Compression, Frame } from '../../src/chain/index.js'

const { settings } = new SignedStream().segments[0]!.descriptor

function placed (height: number, codec: Codec | undefined, bytes = 20_000): Frame {
  const builder = new FrameBuilder()
  builder.add(new Uint8Array(bytes))
  const frame = builder.finish()
  fillFrame(frame, { height, timestamp: 1, prevHash: new Uint8Array(32) })

  return Object.assign(frame, { codec })
}

describe("a shard's packs", () => {
  it("follow the stream's setting and the producer's codec", () => {
    const codecsWith = (compression: Compression): Array<Codec | undefined> =>
      [placed(0, undefined), placed(0, Codec.lz4)].map(frame => {
        new ShardPacks({ ...settings, compression }, recentPacks()).add(frame, true)
        return frame.pack?.codec
      })

    expect(codecsWith('producer')).to.deep.equal([undefined, Codec.lz4])
    expect(codecsWith('zstd')).to.deep.equal([Codec.zstd, Codec.zstd])
    expect(codecsWith('none')).to.deep.equal([undefined, undefined])
  })

  it('are sent in place of their frames, and made again for a follower that is further behind', () => {
    const recent = recentPacks()
    const packs = new ShardPacks(settings, recent)
    const frames = [placed(0, Codec.zstd), placed(1, Codec.zstd)]
    const bytes = concat(frames.map(({ bytes }) => bytes))
    frames.forEach(frame => {
      packs.add(frame, true)
    })
    expect(packs.toSend([bytes])).to.deep.equal(frames.map(({ pack }) => pack!.bytes))

    recent.clear()
    expect(packs.toSend([bytes]).map(piece => [isPack(piece), unpackAll(piece, Infinity)])).to.deep.equal([[
      true,
      bytes
    ]])
  })

  it('are made for a follower that lacks at least 32 KiB', () => {
    const packs = new ShardPacks(settings, recentPacks())
    packs.add(placed(0, Codec.zstd), false)
    const overheadBytes = placed(0, undefined).length - 20_000
    const frames = [32_760, 32_768].map(bytes => placed(0, undefined, bytes - overheadBytes))

    expect(frames.map(({ bytes }) => [bytes.length, packs.toSend([bytes]).map(piece => isPack(piece))])).to.deep.equal([
      [32_760, [false]],
      [32_768, [true]]
    ])
  })
})
