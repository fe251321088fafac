import { setImmediate as nextTurn } from 'node:timers/promises'
import { expect } from 'chai'
import { CorruptSegmentError } from '../../src/base/errors.js'
import { ReadableParts } from '../../src/storage/segments/readable-parts.js'
import { MemoryDisk } from './memory-disk.js'
import type { DiskFile, DiskMode } from '../../src/storage/disk/disk.js'

const CHUNK_BYTES = 256 * 1024
const CHUNKS = 40

/** Records its reads as ranges of chunks. */
class CountingDisk extends MemoryDisk {
  readonly reads: Array<[from: number, to: number]> = []
  damagedChunk = Infinity

  override async open (path: string, mode: DiskMode): Promise<DiskFile> {
    const file = await super.open(path, mode)
    file.read = async (target, at) => {
      const from = at / CHUNK_BYTES
      const to = from + target.length / CHUNK_BYTES
      this.reads.push([from, to])
      if (from <= this.damagedChunk && this.damagedChunk < to) {
        throw Object.assign(new Error('input/output error'), { code: 'EIO', syscall: 'read' })
      }
      return target.length
    }

    return file
  }
}

describe('the readable parts of a file', () => {
  let disk: CountingDisk
  let parts: ReadableParts

  beforeEach(async () => {
    disk = new CountingDisk()
    await disk.open('data', 'make')
    const bytes = CHUNKS * CHUNK_BYTES
    parts = new ReadableParts({ disk, path: 'data', bytes, isInMemory: () => true, isKnown: false })
  })

  /** Loads the chunks one by one, and returns those for which the reader has had to wait. */
  async function waitsFor (chunks: readonly number[], writtenChunks = CHUNKS): Promise<number[]> {
    const waited = []
    for (const chunk of chunks) {
      const loading = parts.load(chunk * CHUNK_BYTES, (chunk + 1) * CHUNK_BYTES, writtenChunks * CHUNK_BYTES)
      if (loading != null) {
        waited.push(chunk)
        await loading
      }
      await nextTurn()
    }

    return waited
  }

  const upTo = (end: number): number[] => Array.from({ length: end }, (_, chunk) => chunk)

  it('lets a sequential reader wait only twice, and reads nothing beyond the written bytes', async () => {
    expect(await waitsFor(upTo(37), 37)).to.deep.equal([0, 1])
    expect(disk.reads).to.deep.equal([[0, 1], [1, 2], [2, 18], [18, 34], [34, 37]])
  })

  it('reads nothing ahead of a reader that jumps', async () => {
    expect(await waitsFor([5, 20, 9, 8])).to.deep.equal([5, 20, 9, 8])
    expect(disk.reads).to.deep.equal([[5, 6], [20, 21], [9, 10], [8, 9]])
  })

  it('fails a reader only when it has reached a damaged chunk', async () => {
    disk.damagedChunk = 4

    expect(await waitsFor(upTo(4))).to.deep.equal([0, 1, 2, 3])
    expect(await waitsFor([4]).catch((err: unknown) => err)).to.be.instanceOf(CorruptSegmentError)
  })
})
