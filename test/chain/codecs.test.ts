import { expect } from 'chai'
import { decodeInJavaScript, decompressWithoutAddon, decompressZstd } from '../../src/chain/packs/codecs.js'
import { fromHex, toText } from '../../src/chain/index.js'
import { nativeCodecs } from '../../src/chain/platform/native.js'
import type { Decompressed } from '../../src/chain/platform/native.js'

const DECODERS = {
  'the best decoder': decompressZstd,
  'the decoder without the addon': decompressWithoutAddon,
  fzstd: (bytes: Uint8Array, bytesMax: number) => decompressWithoutAddon(bytes, bytesMax, decodeInJavaScript)
}
/** `abc` as Java's producer writes it, with a window of 2 GiB */
const ABC = '28b52ffd00a8180000616263010000'

const shown = (result: Decompressed): string => typeof result === 'string' ? `<${result}>` : toText(result)

describe('zstd', () => {
  for (const [name, decompress] of Object.entries(DECODERS)) {
    it(`is read by ${name} from several frames, whatever their window, and up to exactly the limit`, () => {
      const twice = fromHex(ABC + ABC)

      expect([6, 5].map(bytesMax => shown(decompress(twice, bytesMax)))).to.deep.equal(['abcabc', '<too large>'])
      expect(twice).to.deep.equal(fromHex(ABC + ABC))
    })

    it(`is refused by ${name} if it is too large, cut off or followed by other bytes`, () => {
      // a stated size of 1 TiB, and a thousand blocks that each repeat a byte 1,024 times
      const large = ['28b52ffde00000000000010000010000', `28b52ffd0000${'02200061'.repeat(1_000)}010000`]
      const damaged = [ABC.slice(0, -2), `${ABC}00`, `${ABC}502a4d1800000000`]

      expect([...large, ...damaged].map(hex => shown(decompress(fromHex(hex), 100_000)))).to.deep.equal([
        ...large.map(() => '<too large>'),
        ...damaged.map(() => '<damaged>')
      ])
    })
  }

  it('is refused by fzstd if its blocks would move a large window too often', () => {
    const blocks = fromHex(`28b52ffd0068${'1400000000'.repeat(1_000)}010000`)

    expect(DECODERS.fzstd(blocks, 2 ** 23)).to.equal('too large')
  })

  if (nativeCodecs != null) {
    it("is refused by the addon if a block is larger than a consumer's decoder allows", () => {
      // 256 KiB of one byte
      expect(decompressZstd(fromHex('28b52ffd005803002061'), 2 ** 20)).to.equal('damaged')
    })
  }
})
