import { expect } from 'chai'
import { InvalidLogError } from '../../../src/base/errors.js'
import { TileBuilder, tilePath, TileTree } from '../../../src/features/publish/tiles.js'
import { rejection } from '../../client/support.js'
import { hex, rootByInclusion, rootsByConsistency, sha256 } from './rfc9162.js'

const entries = Array.from({ length: 65_800 }, (_, index) => sha256(Buffer.from(String(index))))

/** The roots over the first entries, computed by Python's hashlib from the definition in RFC 6962. */
const ROOTS: Readonly<Record<number, string>> = {
  1: '13a77175e35eb1d9da91ee14df0d7772cea71289800206e2b45c882ecb06efbf',
  2: 'bbb441530bdded54e6e2bfcdc829819ff39b30768eb9f023071dffc16b410f10',
  3: '8be871f13785b4c81a1700459c76ac2b3ae2caebb7876c376e223c6adff98c47',
  255: '1142469aa08a9713e3dfe466a675ed1fbd5ce471895367f335ce65713cd87de8',
  256: '88c3ded0ed520b5c0b743ae9164b0dfe169a4bd0079e6d45d03ae82d1cbd0259',
  257: '14d1fb3b16124718be1f903daf2e3edd5712d1cb6a1125827c5ad1f19e9eb74a',
  65_535: 'fa39c13b40cbc7cc392ee0438f3b794242936c77b98ebe1232ffcbe2e46c7bce',
  65_536: '21b90f9ace11feaeff73efdedafa6b076657da514a00ef009f1a67e90f96f564',
  65_800: '226a5b6b51330ca41c30d1b0444a78feaf8acd176162943101cb38d7338bbd9a'
}

describe('the tiles of a published log', () => {
  const files = new Map<string, Uint8Array>()
  const read = async (path: string): Promise<Uint8Array | undefined> => files.get(path)
  const save = (builder: TileBuilder): void => {
    ;[...builder.takeFull(), ...builder.partial()].forEach(([path, bytes]) => {
      files.set(path, bytes)
    })
  }

  before(async () => {
    const builder = new TileBuilder()
    for (const entry of entries) {
      builder.add(entry)
      const root = ROOTS[builder.size]
      if (root != null) {
        save(builder)
        expect(hex(await builder.root()), `${builder.size} entries`).to.equal(root)
      }
    }
  })

  it('have the root of RFC 6962 at every size for which they were written', async () => {
    for (const [size, root] of Object.entries(ROOTS)) {
      expect(hex(await new TileTree(read, Number(size)).root()), `${size} entries`).to.equal(root)
    }
  })

  it('have the paths and contents that C2SP defines', () => {
    expect(tilePath(0, 1_234_067)).to.equal('tile/0/x001/x234/067')
    expect(tilePath('entries', 0, 7)).to.equal('tile/entries/000.p/7')
    expect(files.get('tile/0/256')).to.have.length(256 * 32)
    expect([...files.keys()].filter(path => /^tile\/[12]\//.test(path)).sort()).to.deep.equal([
      'tile/1/000',
      'tile/1/000.p/1',
      'tile/1/000.p/255',
      'tile/1/001.p/1',
      'tile/2/000.p/1'
    ])

    const builder = new TileBuilder()
    entries.slice(0, 300).forEach(entry => {
      builder.add(entry)
    })
    expect(hex(sha256(builder.partial().get('tile/0/001.p/44')!))).to.equal(
      '3293a0d31b28679ccbfe943a7082352e1db917788ecf265987488b9799d738aa'
    )
    expect(hex(sha256(builder.partial().get('tile/entries/001.p/44')!))).to.equal(
      '278e419b41e476495fbf86f5c8bbc86414397807de1a1605993e45310c324f69'
    )
  })

  it('prove each entry, and that the log only grew', async () => {
    for (const size of [1, 2, 3, 255, 256, 257, 65_800]) {
      const tree = new TileTree(read, size)
      const root = ROOTS[size]!
      for (const index of new Set([0, 1, 254, 255, 256, 65_535, 65_536, size - 1].filter(index => index < size))) {
        expect(rootByInclusion(entries[index]!, index, size, await tree.inclusion(index)), `entry ${index} of ${size}`)
          .to.equal(root)
      }
      for (const old of Object.keys(ROOTS).map(Number).filter(old => old < size)) {
        expect(rootsByConsistency(old, size, ROOTS[old]!, await tree.consistency(old)), `from ${old} to ${size}`).to
          .deep.equal([ROOTS[old], root])
      }
      expect(await tree.consistency(size)).to.deep.equal([])
      expect(await tree.consistency(0)).to.deep.equal([])
    }
  })

  it('are the same if the log is continued at any size', async () => {
    for (const size of [0, 1, 255, 256, 257, 65_536]) {
      const builder = await TileBuilder.resume(read, size)
      expect(builder.lastEntry, `${size}`).to.deep.equal(size === 0 ? undefined : entries[size - 1])
      entries.slice(size).forEach(entry => {
        builder.add(entry)
      })
      for (const [path, bytes] of [...builder.takeFull(), ...builder.partial()]) {
        expect(bytes, `${path}, continued at ${size}`).to.deep.equal(files.get(path))
      }
    }
  })

  it('are rejected if one is missing or truncated', async () => {
    const without = async (path: string): Promise<Uint8Array | undefined> =>
      path.startsWith('tile/1/001') ? undefined : await read(path)
    expect(await rejection(new TileTree(without, 65_800).root())).to.be.instanceOf(InvalidLogError)
    expect(await rejection(TileBuilder.resume(async path => (await read(path))?.subarray(1), 257))).to.be.instanceOf(
      InvalidLogError
    )
  })
})
