import { expect } from 'chai'
import { framesOfSegment, verifySegment } from '../../../src/features/backup/sources/backed-up-frames.js'
import { BackupFolder } from '../../../src/features/backup/folder/backup-folder.js'
import { eraseInFiles } from '../../../src/features/backup/folder/erase-files.js'
import { countRetained, lastLockEndOf, removeRetained } from '../../../src/features/backup/folder/retained-files.js'
import { retainedErasures, watchErasures } from '../../../src/features/backup/folder/watched-erasures.js'
import { SegmentWriter } from '../../../src/features/backup/copy/segment-writer.js'
import { ArchiveUnavailableError, InvalidBackupError } from '../../../src/base/errors.js'
import { encodeCertificate, fromText, toBase64 } from '../../../src/chain/index.js'
import { MemoryStore } from '../archive/memory-store.js'
import { keyOf, SignedStream } from '../../chain/signed-stream.js'
import { failureOf } from '../../cluster/eventually.js'
import type { BackedUpSegment } from '../../../src/features/backup/sources/backed-up-frames.js'
import type { BackedUpStream, Manifest } from '../../../src/features/backup/folder/manifest.js'
import type { SegmentWriterOptions } from '../../../src/features/backup/copy/segment-writer.js'
import type { Certificate, Frame } from '../../../src/chain/index.js'

const SIGNAL = new AbortController().signal

describe('the files of segments in a backup', () => {
  let store: MemoryStore
  let folder: BackupFolder
  let chain: SignedStream

  beforeEach(async () => {
    store = new MemoryStore()
    chain = new SignedStream(undefined, [keyOf(4).peerId], { erasable: true })
    folder = await BackupFolder.claim(store, chain.stream)
  })

  const retained = async (unsearched: readonly string[] = [], existing = [chain.stream]): Promise<unknown> =>
    await retainedErasures(
      folder,
      new Map(unsearched.map(stream => [stream, 7])),
      new Map(existing.map(stream => [stream, {}]))
    )
  const append = (): Frame => chain.append([`record ${chain.end}.`])
  const writerOf = async (number: number, options: Partial<SegmentWriterOptions> = {}): Promise<SegmentWriter> =>
    new SegmentWriter(folder, {
      files: await folder.files(chain.stream),
      segment: chain.segments[number]!,
      timeline: undefined,
      genesisBytes: chain.genesisBytes,
      signal: SIGNAL,
      ...options
    })
  /** Adds what the backup lacks of a segment. */
  const copy = async (number: number, options?: Partial<SegmentWriterOptions>): Promise<void> => {
    const writer = await writerOf(number, options)
    const certificate = chain.seals[number]?.certificate
    await writer.write(
      chain.frames.filter(({ height }) => height >= writer.end && height < (certificate?.end ?? Infinity))
    )
    await writer.finish(certificate)
  }
  /** Returns the stream's files without their ids and seals. */
  const names = (): string[] =>
    [...store.objects.keys()].filter(key => key.startsWith('streams/') && !key.includes('/seals/'))
      .map(key => key.replace(/^.*\/0{9}|-[0-9a-f]{16,}/g, '')).sort()
  const keysWith = (height: number): string[] =>
    [...store.objects].filter(([, { data }]) => Buffer.from(data).includes(`record ${height}.`)).map(([key]) => key)
  const erase = async (height: number, damaged: 'report' | 'delete' = 'report'): Promise<void> => {
    await eraseInFiles(folder, chain.stream, () => [{ from: height, to: height + 1 }], damaged)
  }
  /** Returns the first segment as a run has it that ends with this frame. */
  const upTo = ({ end, lastHash }: Frame): BackedUpSegment => ({
    ...chain.segments[0]!,
    end,
    endHash: lastHash,
    isLost: false
  })
  const heightsUpTo = async (last: Frame): Promise<number[]> => {
    const heights: number[] = []
    for await (
      const { height } of framesOfSegment(folder, await folder.files(chain.stream), upTo(last), {} as BackedUpStream)
    ) {
      heights.push(height)
    }
    return heights
  }

  it('get a part in each run, which are merged at 64', async () => {
    for (let run = 1; run < 64; run++) {
      append()
      await copy(0)
    }
    expect(names()).to.have.length(63).and.include('0-open-62-63.frames')
    append()
    await copy(0)

    expect(names()).to.deep.equal(['0-open-0-64.frames'])
    expect(await heightsUpTo(chain.frames[2]!)).to.deep.equal([0, 1, 2])
  })

  it('become one object with the seal, from which earlier runs read their blocks', async () => {
    append()
    const last = append()
    await copy(0)
    append()
    await chain.seal([0, 1, 2])
    await copy(0)

    expect(names()).to.deep.equal(['0-0.segment'])
    expect(await heightsUpTo(last)).to.deep.equal([0, 1])
    expect(await heightsUpTo(chain.frames.at(-1)!)).to.deep.equal([0, 1, 2, 3])
  })

  it('use temporary parts for what exceeds the memory, which count only after the end was verified', async () => {
    const frames = [append(), append(), append()]
    const writer = await writerOf(0, { bufferBytes: 1 })
    await writer.write(frames)
    expect(names()).to.deep.equal(['0-open-0-1.part', '0-open-1-2.part'])
    expect((await writerOf(0)).end).to.equal(0)
    await writer.abandon()
    expect(names()).to.deep.equal([])

    await copy(0, { bufferBytes: 1 })
    expect(names()).to.deep.equal(['0-open-0-3.frames'])
    append()
    await chain.seal([0, 1, 2])
    await copy(0, { bufferBytes: 1 })
    expect(names()).to.deep.equal(['0-0.segment'])
    expect(await heightsUpTo(chain.frames.at(-1)!)).to.deep.equal([0, 1, 2, 3, 4])
  })

  it('continue before a part that was moved away, and drop those after it', async () => {
    for (let run = 0; run < 3; run++) {
      append()
      await copy(0)
    }
    store.objects.delete(keysWith(1)[0]!)
    expect(await failureOf(heightsUpTo(chain.frames[2]!))).to.be.instanceOf(InvalidBackupError)
    await copy(0)

    expect(names()).to.deep.equal(['0-open-0-1.frames', '0-open-1-3.frames'])
  })

  it('are written again under a new key after a failure of the store', async () => {
    const keys: string[] = []
    store.before = (operation, key) => {
      if (operation === 'put' && keys.push(key) === 1) {
        throw new ArchiveUnavailableError('memory', 'status 503')
      }
    }
    append()
    await chain.seal([0, 1, 2])
    await copy(0)

    expect([new Set(keys).size, keysWith(0)]).to.deep.equal([2, [keys[1]]])
  })

  it('are verified in every byte, also where a restore would not read them', async () => {
    append()
    await chain.seal([0, 1, 2])
    await copy(0)
    const [key] = keysWith(0)
    store.objects.get(key!)!.data[20]! ^= 1
    const [files, segment] = [await folder.files(chain.stream), upTo(chain.frames.at(-1)!)]

    expect(await failureOf(verifySegment(folder, files, segment, {} as BackedUpStream, () => {})))
      .to.be.instanceOf(InvalidBackupError).with.property('message').that.includes(key!.split('/').at(-1))
  })

  it('lose erased data, also in what interrupted runs have left, and keep everything else', async () => {
    append()
    append()
    await chain.seal([0, 1, 2])
    append()
    append()
    await folder.writeSeals(chain.stream, chain.seals)
    await copy(0)
    await copy(1)
    await (await writerOf(1, { bufferBytes: 1 })).write([append(), append()])
    await store.put(`${keysWith(0)[0]}.0123456789ab.tmp`, fromText('record 0.'))

    for (const height of [5, 0, 3]) {
      await erase(height)
      expect(keysWith(height), `height ${height}`).to.deep.equal([])
    }
    expect(names()).to.deep.equal(['0-1.segment', '1-open-3-5.frames'])
    expect([keysWith(1).length, keysWith(4).length]).to.deep.equal([1, 1])
    expect(await heightsUpTo(chain.frames[2]!)).to.deep.equal([0, 1, 2])
  })

  it("aren't uploaded with erased data again, and lose their versions once the bucket allows it", async () => {
    store.versioning = { refusesDeletions: true }
    append()
    await copy(0)
    await chain.seal([0, 1, 2])
    await copy(0, { erased: { within: () => [{ from: 0, to: 1 }], isCompanion: false } })
    expect([names(), keysWith(0)]).to.deep.equal([['0-1.segment'], []])
    expect(countRetained(await removeRetained(store))).to.equal(1)

    store.versioning = {}
    expect([countRetained(await removeRetained(store)), store.versions]).to.deep.equal([0, []])
  })

  it('hold an erasure back until the versions from before it are gone, but not for later versions', async () => {
    const { stream } = chain
    store.versioning = { lockMs: 60_000 }
    append()
    await copy(0)
    const { untilMs } = store.objects.get(keysWith(0)[0]!)!.lock!
    await erase(0)
    await watchErasures(folder, [{ stream, files: [stream], since: 7, below: 8 }])
    expect(await retained()).to.deep.equal([{ stream, since: 7, lockedUntil: untilMs * 1000 }])

    store.versions = store.versions.map(version => ({ ...version, lock: undefined }))
    store.versioning = { refusesDeletions: true }
    expect(await retained()).to.deep.equal([{ stream, since: 7, lockedUntil: 0 }])

    store.versioning = { lockMs: 60_000 }
    expect(await retained()).to.deep.equal([])
    await chain.seal([0, 1, 2])
    await copy(0)
    expect([await retained(), countRetained(await removeRetained(store))]).to.deep.equal([
      [],
      1
    ])
  })

  it('hold an erasure back for the version of a file that was rewritten while it had unsearched records', async () => {
    const { stream } = chain
    store.versioning = { lockMs: 60_000 }
    append()
    append()
    await copy(0)
    await watchErasures(folder, [{ stream, files: [stream], since: 7, below: 8 }])
    expect(await retained([stream])).to.deep.equal([])

    await erase(0)
    store.versions = []
    const [key] = keysWith(1)
    const { untilMs } = store.objects.get(key!)!.lock!
    await store.remove(key!)
    expect(await retained()).to.deep.equal([{ stream, since: 7, lockedUntil: untilMs * 1000 }])
  })

  it("hold the search of a purged stream back for other purged streams' versions, which may be its own", async () => {
    store.versioning = { refusesDeletions: true }
    append()
    await copy(0)
    await store.remove(keysWith(0)[0]!)
    await watchErasures(folder, [{ stream: 'purged', files: ['purged'], since: 7, below: 8 }])

    expect(await retained([], [])).to.deep.equal([{ stream: 'purged', since: 7, lockedUntil: 0 }])
    expect(await retained([], [chain.stream])).to.deep.equal([])
  })

  it("have a last lock that is found among many, after the bucket's default has become shorter", async () => {
    store.versions = Array.from({ length: 1_000 }, (_, index) => {
      const modifiedMs = 1_000 * index
      const lock = { mode: 'COMPLIANCE', untilMs: modifiedMs + (index <= 700 ? 9_000_000 : 100_000) }
      return { key: `streams/${index}`, version: String(index), data: new Uint8Array(0), modifiedMs, lock }
    })
    const before = store.requests.get

    expect(await lastLockEndOf(store, store.versions.map(one => ({ ...one, bytes: 0 })))).to.equal(9_700_000)
    expect(store.requests.get - before).to.be.below(200)
  })

  it('lose erased data after a run that was killed between the copy and the deletion', async () => {
    append()
    await chain.seal([0, 1, 2])
    await copy(0)
    store.before = operation => {
      if (operation === 'remove') {
        throw new Error('killed')
      }
    }
    await failureOf(erase(0))
    store.before = () => {}
    await erase(0)

    expect([keysWith(0), await heightsUpTo(chain.frames[1]!)]).to.deep.equal([[], [0, 1]])
  })

  it('are named if they are too damaged for an erasure, or deleted if no run can copy them again', async () => {
    append()
    await chain.seal([0, 1, 2])
    append()
    await folder.writeSeals(chain.stream, chain.seals)
    await copy(0)
    await copy(1)

    for (const height of [2, 0]) {
      const [key] = keysWith(height)
      store.objects.get(key!)!.data[0] = 0
      expect(await failureOf(erase(height))).to.be.instanceOf(InvalidBackupError).with.property('message').that
        .includes(key!.split('/').at(-1))
      expect(keysWith(height)).to.deep.equal([key])
      await erase(height, 'delete')
      expect(keysWith(height)).to.deep.equal([])
    }
  })

  describe('after a recovery', () => {
    /** the last block of the first run, which the recovery keeps */
    let kept: Frame
    /** a run before the recovery, one in the history that it has cut off, and one after it */
    let runs: BackedUpStream[]

    beforeEach(async () => {
      const runAt = (receipt: Certificate): BackedUpStream => {
        const { stream: id, end } = chain
        return { id, firstSegment: 0, end, receipt: toBase64(encodeCertificate(receipt)) } as BackedUpStream
      }
      kept = append()
      runs = [runAt(await chain.receipt())]
      append()
      await chain.seal([0, 1, 2])
      append()
      runs.push(runAt(await chain.receipt()))
      await folder.writeSeals(chain.stream, chain.seals)
      await copy(0)
      await copy(1)

      chain.frames.length = chain.segments.length = 1
      chain.seals.length = 0
      const { recovery: { id, number } } = await chain.recover()
      append()
      runs.push({ ...runAt(await chain.receipt()), recoveries: [{ id, number }] })
      await folder.writeSeals(chain.stream, chain.seals)
      await copy(0, { timeline: id })
      await copy(1, { timeline: id })
    })

    it('lose erased data in both histories', async () => {
      expect(keysWith(0)).to.have.length(2)
      await erase(0)

      expect(keysWith(0)).to.deep.equal([])
      expect(await heightsUpTo(kept)).to.deep.equal([0])
    })

    it('keep the history that was cut off until its last run is deleted', async () => {
      for (const [index, stream] of runs.entries()) {
        const catalog = { id: 'none', firstSegment: 0 }
        await folder.writeManifest({ version: 4, run: index + 1, streams: [stream], catalog } as unknown as Manifest)
      }
      await folder.prune(2)
      expect([0, 1, 3].map(height => keysWith(height).length)).to.deep.equal([2, 1, 1])
      await folder.prune(1)

      expect([0, 1, 3, chain.end - 1].map(height => keysWith(height).length)).to.deep.equal([1, 0, 0, 1])
    })
  })
})
