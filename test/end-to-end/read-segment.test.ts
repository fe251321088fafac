import { spawnSync } from 'node:child_process'
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect } from 'chai'
import { BlockKind, encodeRecord } from '../../src/chain/index.js'
import { encodeSegmentHeader } from '../../src/storage/segments/segment-header.js'
import { withErased } from '../chain/examples.js'
import { frameAfter, segmentHeader, tipAfter, tipBefore } from '../storage/frames.js'
import { needs } from '../needs.js'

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
