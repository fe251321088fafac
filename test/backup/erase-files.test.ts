import { appendFile, mkdtemp, readdir, readFile, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect } from 'chai'
import { BackupFolder, findEnd } from '../../src/backup/backup-folder.js'
import { eraseInFiles } from '../../src/backup/erase-files.js'
import { InvalidBackupError } from '../../src/base/errors.js'
import { fillFrame, fromText, ZERO_HASH } from '../../src/chain/index.js'
import { unplacedFrame } from '../chain/examples.js'
import { filesWith } from '../cluster/data-files.js'
import { failureOf } from '../cluster/eventually.js'
import type { SegmentFile } from '../../src/backup/backup-folder.js'
import type { Frame } from '../../src/chain/index.js'

const STREAM = `b${'a'.repeat(52)}`

function frameAt (height: number): Frame {
  const frame = unplacedFrame([fromText(`record ${height}.`)])
  fillFrame(frame, { height, timestamp: 1, prevHash: ZERO_HASH })

  return frame
}

describe('erasing data in the files of a backup', () => {
  let folder: BackupFolder
  /** with the blocks at the heights 0 and 5: those in between were trimmed before they were copied */
  let files: [SegmentFile, SegmentFile]

  beforeEach(async () => {
    folder = await BackupFolder.claim(await mkdtemp(join(tmpdir(), 'catenary-erase-')), STREAM)
    for (const [number, height] of [0, 5].entries()) {
      const writer = await folder.writeSegment(STREAM, { number, timeline: undefined })
      await writer.write([frameAt(height)])
      await writer.finish(height + 1)
    }
    files = await folder.segments(STREAM) as typeof files
  })
  afterEach(async () => {
    await rm(folder.path, { recursive: true })
  })

  const erase = async (height: number, damaged: 'report' | 'delete' = 'report'): Promise<void> => {
    await eraseInFiles(folder, STREAM, [{ from: height, to: height + 1 }], damaged)
  }
  const found = async (height: number): Promise<string[]> => await filesWith(folder.path, `record ${height}.`)

  it('includes what interrupted runs have left, and keeps everything else', async () => {
    await appendFile(files[0].path, frameAt(1).bytes)
    await appendFile(files[1].path, frameAt(6).bytes)
    await writeFile(join(folder.path, 'streams', STREAM, '0000000002.part'), frameAt(7).bytes)

    for (const height of [7, 1, 6]) {
      await erase(height)
      expect(await found(height), `height ${height}`).to.deep.equal([])
    }
    expect([...await found(0), ...await found(5)]).to.deep.equal(files.map(({ path }) => path))
    expect((await findEnd(files[1])).bytes).to.equal(frameAt(5).length)
  })

  it('includes the copy of a recovered segment, and the history that its recovery has cut off', async () => {
    const writer = await folder.writeSegment(STREAM, { number: 0, timeline: STREAM })
    await writer.write([frameAt(0)])
    await writer.finish(1)
    expect(await found(0)).to.have.length(2)

    await erase(0)
    expect(await found(0)).to.deep.equal([])
    expect((await folder.segments(STREAM)).map(({ timeline }) => timeline)).to.deep.equal([
      undefined,
      undefined,
      STREAM
    ])
  })

  it('names a damaged file, or deletes it if no run can copy it again', async () => {
    const bytes = await readFile(files[1].path)
    await writeFile(files[1].path, bytes.fill(0, 0, 1))

    expect(await failureOf(erase(5))).to.be.instanceOf(InvalidBackupError).with.property('message').that
      .includes(files[1].path)
    expect(await readdir(join(folder.path, 'streams', STREAM))).to.have.length(2)
    await erase(5, 'delete')
    expect(await found(5)).to.deep.equal([])
    expect(await folder.segments(STREAM)).to.deep.equal([files[0]])
  })
})
