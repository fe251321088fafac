import { spawnSync } from 'node:child_process'
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect } from 'chai'
import { BlockKind, Codec, concat, encodeRecord, Pack } from '../../src/chain/index.js'
import { toParts } from '../../src/storage/segments/packed-format.js'
import { encodeSegmentHeader } from '../../src/storage/segments/segment-header.js'
import { withErased } from '../chain/examples.js'
import { frameAfter, segmentHeader, tipAfter, tipBefore } from '../storage/frames.js'
import { needs } from '../needs.js'
import type { Frame } from '../../src/chain/index.js'

const ROOT = join(import.meta.dirname, '../../..')

function read (...files: string[]): unknown[] {
  const { status, stdout, stderr } = spawnSync('python3', [join(ROOT, 'examples/read_segment.py'), ...files], {
    encoding: 'utf8'
  })
  if (status !== 0) {
    throw new Error(stderr)
  }
  expect(stderr).to.equal('')

  return stdout.trim().split('\n').map(line => JSON.parse(line) as unknown)
}

describe('examples/read_segment.py, a reader written from formats.md (where Python is installed)', function () {
  let folder: string
  before(function () {
    needs(this, 'Python')
    folder = mkdtempSync(join(tmpdir(), 'catenary-'))
  })
  after(() => {
    rmSync(folder, { recursive: true, force: true })
  })

  it('reads the golden segment file', () => {
    expect(read(join(ROOT, 'test/fixtures/segment-data.bin')).map(block => (block as { data: string }).data)).to.deep
      .equal(['one', 'two', 'three'])
  })

  it("reads the golden object of an archive's segment", () => {
    expect(read(join(ROOT, 'test/fixtures/segment-object.bin')).at(-1)).to.include({ height: 20, data: 'last' })
  })

  for (const content of ['bytes', 'records'] as const) {
    it(`reads packs of ${content} like their frames`, function () {
      needs(this, 'zstd')
      const header = segmentHeader({ content })
      const headers = [{ name: 'é', value: Buffer.from('1') }, { name: 'none' }]
      const blocksOf = (time?: number): Uint8Array[] => Array.from({ length: 20 }, (_, index) => encodeRecord({
        ...index % 3 === 0 ? {} : { key: Buffer.from('k'.repeat(10 * index)) },
        ...index % 4 === 0 ? {} : { value: Buffer.from('v'.repeat(index)) },
        ...time == null ? {} : { time: time - index },
        headers: headers.slice(0, index % 3)
      }))
      const frames: Frame[] = []
      for (const blocks of [blocksOf(), blocksOf(1_000), blocksOf().slice(0, 1), blocksOf(), blocksOf()]) {
        frames.push(frameAfter(frames.length === 0 ? tipBefore(header) : tipAfter(frames.at(-1)!), blocks))
      }
      frames[3] = withErased(frames[3]!, 1)
      const bytes = concat(frames.map(({ bytes }) => bytes))
      const parts = toParts(bytes, header.descriptor.settings, Codec.zstd)
      const [plain, packed] = [[{ bytes }], parts].map((each, index) => {
        writeFileSync(
          join(folder, `${index}`),
          concat([encodeSegmentHeader(header), ...each.map(({ bytes }) => bytes)])
        )
        return read(join(folder, `${index}`))
      })

      expect(parts.map(part => part instanceof Pack && part.content)).to.deep.equal([content, undefined, content])
      expect(packed).to.have.length(81).and.deep.equal(plain)
    })
  }

  it('reads records and erased blocks, and follows a stream from file to file', () => {
    const header = segmentHeader({ content: 'records' })
    const record = encodeRecord({
      key: Buffer.from('k'),
      headers: [{ name: 'é', value: Buffer.from('1') }],
      value: Buffer.from('v'),
      time: 1_700_000_000_123
    })
    const tombstone = encodeRecord({ key: Buffer.from('k'), headers: [] })
    const first = frameAfter(tipBefore(header), [record, 'secret', tombstone])
    const seal = frameAfter(tipAfter(first), ['the seal'], BlockKind.seal)
    const path = join(folder, 'data')
    const file = Buffer.concat([encodeSegmentHeader(header), withErased(first, 1).bytes, seal.bytes, Buffer.alloc(8)])
    writeFileSync(path, file)

    const time = first.timestamp
    expect(read(path)).to.deep.equal([
      { height: 0, time, recordTime: 1_700_000_000_123, key: 'k', headers: [['é', '1']], value: 'v' },
      { height: 1, time, data: null },
      { height: 2, time, key: 'k', headers: [], value: null }
    ])
    expect(() => read(path, path)).to.throw("doesn't follow the previous file")

    for (const at of [20, 4096 + 5, 4096 + 128 + 8, 4096 + 128 + 70, 4096 + first.length + 140]) {
      const changed = Buffer.from(readFileSync(path))
      changed[at]! ^= 1
      writeFileSync(path, changed)
      expect(() => read(path), `byte ${at}`).to.throw(Error, `${path}: `)
      writeFileSync(path, file)
    }
  })
})
