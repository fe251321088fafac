import { mkdtemp, readFile, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect } from 'chai'
import { createMarker, evidenceKeyOf, listSealPages } from '../../../../src/features/archive/store/layout.js'
import { openStore } from '../../../../src/features/archive/store/open-store.js'
import { writeSealPages } from '../../../../src/features/archive/store/seal-pages.js'
import { systemClock } from '../../../../src/base/clock.js'
import {
  ArchiveDamagedError,
  RecordNotFoundError,
  BrokenChainError,
  ErasedError,
  InvalidArgumentError,
  LostRecordsError,
  RecoveryNotAcceptedError
} from '../../../../src/base/errors.js'
import {
  digestOfErasures,
  encodeErasureFile,
  hashToId,
  readErasureStatement,
  signErasureStatement,
  toText,
  verifyProof
} from '../../../../src/chain/index.js'
import { ArchiveSource } from '../../../../src/features/backup/sources/archive-source.js'
import { openArchive } from '../../../../src/features/backup/offline/index.js'
import { expectFailure } from '../../archive/expect-failure.js'
import { upload } from '../../archive/objects.js'
import { verifySignature } from '../../../chain/examples.js'
import { keyOf, SignedStream } from '../../../chain/signed-stream.js'
import { FakeShell } from '../../../cli/support.js'
import { collect } from '../../../client/support.js'
import { ManualClock } from '../../../manual-clock.js'
import type { ObjectStore } from '../../../../src/features/archive/store/object-store.js'
import type { CertifiedSeal, StatedErasure } from '../../../../src/chain/index.js'
import type {
  ArchivedReadOptions,
  ArchivedStream,
  OpenArchiveOptions
} from '../../../../src/features/backup/offline/index.js'

describe('an archive without a cluster', () => {
  /** six sealed segments of 20 data blocks each, whose texts are their heights. A page has the first four seals */
  let signed: SignedStream
  let folder: string
  let store: ObjectStore
  let keys: string[]

  const fill = (stream: SignedStream, prefix = ''): void => {
    for (const count of [12, 8]) {
      stream.append(Array.from({ length: count }, (_, index) => `${prefix}${stream.end + index}`))
    }
  }
  const writePages = async (seals: readonly CertifiedSeal[]): Promise<void> => {
    await writeSealPages(store, { stream: signed.stream, before: seals.length, seals: () => seals, clock: systemClock })
  }
  const open = async (options?: OpenArchiveOptions): Promise<ArchivedStream> =>
    await (await openArchive(folder, options)).openStream(signed.stream)
  const heights = async (stream: ArchivedStream, options?: ArchivedReadOptions): Promise<number[]> =>
    (await collect(stream.stream(options))).map(block => Number(block.text()))
  const dataHeights = (from: number, to: number): number[] =>
    Array.from({ length: to - from }, (_, index) => from + index).filter(height => height % 21 !== 20)
  const tokenAt = (height: number): string => {
    const frame = signed.frames.find(({ end }) => end > height)!
    return `${signed.segments[Math.floor(height / 21)]!.segment}.${hashToId(frame.hashOf(height - frame.height))}`
  }
  /** Returns the heights that a read yields before it fails with this error. */
  const until = async (
    stream: ArchivedStream,
    type: new(...args: never[]) => Error,
    text: string
  ): Promise<number[]> => {
    const read: number[] = []
    await expectFailure(
      (async () => {
        for await (const { height } of stream.stream()) {
          read.push(height)
        }
      })(),
      type,
      text
    )
    return read
  }

  beforeEach(async () => {
    signed = new SignedStream(undefined, [keyOf(4).peerId], { erasable: true })
    folder = await mkdtemp(join(tmpdir(), 'catenary-archive-'))
    store = openStore(folder)
    await createMarker(store, { format: 'archive', cluster: signed.stream })
    keys = []
    for (let number = 0; number < 6; number++) {
      fill(signed)
      await signed.seal([0, 1, 2])
      keys.push((await upload(store, signed, number)).key)
    }
    await writePages(signed.seals.slice(0, 4))
  })

  afterEach(async () => {
    await rm(folder, { recursive: true })
  })

  it('is read from a height, a token or a time, also beyond its pages of seals', async () => {
    const stream = await open()

    expect(stream.end).to.equal(126)
    expect(await heights(stream)).to.deep.equal(dataHeights(0, 126))
    expect(await heights(stream, { from: 40, limit: 3 })).to.deep.equal([40, 42, 43])
    expect(await heights(stream, { from: tokenAt(103), until: tokenAt(107) })).to.deep.equal([103, 105, 106])
    expect(await heights(stream, { after: tokenAt(123) })).to.deep.equal([124])
    expect(await heights(stream, { from: 500 })).to.deep.equal([])
    expect((await stream.fetch(tokenAt(70))).token).to.equal(tokenAt(70))
    const { timestamp, height } = signed.frames[7]!
    expect([await stream.heightAt(timestamp), await stream.heightAt(timestamp + 999)]).to.deep.equal([height, 126])
    await expectFailure(stream.fetch(`${signed.stream}.${signed.stream}`), RecordNotFoundError)
  })

  it('proves blocks with few seals, and verifies everything', async () => {
    const stream = await open()
    const proof = await stream.prove({ height: 107, count: 2 })
    const { records: blocks } = await verifyProof(proof, verifySignature, { stream: signed.stream })

    expect(blocks.map(({ data }) => toText(data))).to.deep.equal(['107', '108'])
    expect(proof.seals).to.have.length(2)
    expect(await stream.verify()).to.deep.include({
      to: 126,
      segments: 6,
      certificates: 6,
      entries: { data: 120, seal: 6, producers: 0 },
      token: tokenAt(124)
    })
    await expectFailure(stream.prove({ height: 126 }), RecordNotFoundError)
  })

  it('finds a stream by its name or by a token, and names what it lacks', async () => {
    const archive = await openArchive(folder)
    const { name } = signed.segment.descriptor.settings

    expect(await archive.listStreams()).to.deep.equal([{ stream: signed.stream, name }])
    expect([(await archive.openStream(name)).id, (await archive.openStreamOf(tokenAt(50))).id])
      .to.deep.equal([signed.stream, signed.stream])
    await expectFailure(archive.openStream('other'), InvalidArgumentError, 'has no stream other')
    await expectFailure(openArchive(join(folder, 'streams')), InvalidArgumentError, 'has no catenary.json')
  })

  it('never skips a missing or damaged object', async () => {
    await store.remove(keys[2]!)
    expect(await until(await open(), ArchiveDamagedError, 'with the heights 42 to 62')).to.deep.equal(
      dataHeights(0, 42)
    )

    await upload(store, signed, 2)
    await writeFile(join(folder, keys[5]!), (await readFile(join(folder, keys[5]!))).fill(0, 5_000).fill(1, 9_000))
    expect(await until(await open(), ArchiveDamagedError, keys[5]!)).to.deep.equal(dataHeights(0, 105))
    await expectFailure((await open()).verify(), ArchiveDamagedError, keys[5])
  })

  it('names the height from which a stream can be read whose trim it may lack', async () => {
    await Promise.all(keys.slice(0, 2).map(async key => await store.remove(key)))

    expect(await until(await open(), ArchiveDamagedError, 'no objects below height 42')).to.deep.equal([])
    expect(await heights(await open(), { from: 42 })).to.deep.equal(dataHeights(42, 126))
  })

  for (const [where, hasPages] of [['objects', false], ['pages', true]] as const) {
    it(`follows the history in later ${where} although it is shorter, as after a snapshot, and reports the fork`, async () => {
      const [frames, segments, seals] = [signed.frames.length, signed.segments.length, signed.seals.length]
      for (const [prefix, numbers] of [['left ', [6, 7, 8]], ['', [6]]] as const) {
        ;[signed.frames.length, signed.segments.length, signed.seals.length] = [frames, segments, seals]
        for (const number of numbers) {
          prefix === '' ? signed.append(['126']) : fill(signed, prefix)
          await signed.seal([0, 1, 2])
          await upload(store, signed, number)
        }
        if (hasPages) {
          await writePages(signed.seals)
        }
      }
      const forks: unknown[] = []

      expect(await heights(await open({ onFork: fork => forks.push(fork) }), { from: 124 })).to.deep.equal([124, 126])
      expect(forks).to.deep.equal([{ stream: signed.stream, number: 6 }])
    })
  }

  it('chooses the history that a restore chooses, if one has several objects of a segment', async () => {
    const [frames, segments, seals] = [signed.frames.length, signed.segments.length, signed.seals.length]
    const history = async (text: string): Promise<Pick<SignedStream, 'frames' | 'segments' | 'seals'>> => {
      ;[signed.frames.length, signed.segments.length, signed.seals.length] = [frames, segments, seals]
      signed.append(['126', text])
      await signed.seal([0, 1, 2])
      return { frames: [...signed.frames], segments: [...signed.segments], seals: [...signed.seals] }
    }
    const [earlier, later] = [await history('1'), await history('2')]
    const uploads = [[later, [{ from: 126, to: 127 }]], [earlier, []], [later, []]] as const
    for (const [index, [stream, due]] of uploads.entries()) {
      const clock = new ManualClock()
      await clock.advance(1_000 * index)
      await upload(store, Object.assign(signed, stream), 6, { due, clock })
    }
    const { signal } = new AbortController()
    const options = { store, genesisBytes: signed.genesisBytes, verify: verifySignature, signal }
    const restored = await ArchiveSource.open({ ...options, backup: undefined, end: 0, endsWithBackup: false, due: [] })

    expect(restored.numbered(7)!.segment).to.equal(later.segments[7]!.segment)
    expect(await heights(await open(), { from: 127 })).to.deep.equal([2])
  })

  it('fails at blocks without data, unless these are accepted', async () => {
    await upload(store, signed, 1, { due: [{ from: 25, to: 27 }] })
    const strict = await open()
    expect(await until(strict, BrokenChainError, '--accept-erased')).to.deep.equal(dataHeights(0, 25))
    expect(await heights(strict, { from: 23, limit: 2 })).to.deep.equal([23, 24])
    expect((await strict.prove(tokenAt(24))).to).to.equal(25)
    await expectFailure(strict.verify(), BrokenChainError)
    await expectFailure(strict.fetch(tokenAt(25)), BrokenChainError)

    const reported: object[] = []
    const lenient = await open({ acceptErased: true, onErased: heights => reported.push(heights) })
    expect(await heights(lenient, { from: 24, limit: 2 })).to.deep.equal([24, 27])
    expect(reported).to.deep.equal([{ stream: signed.stream, from: 25, to: 27 }])
    expect((await lenient.verify()).erased).to.equal(2)
    await expectFailure(lenient.fetch(tokenAt(25)), ErasedError)
  })

  /** Stores a node's statement that the heights from 25 on are erased. */
  const state = async (by: number, signedTo: number, listedTo = signedTo): Promise<void> => {
    const erasuresTo = (to: number): StatedErasure[] => [
      { height: 7, reference: '', by: keyOf(4).peerId, requestedAt: 0, ranges: [{ from: 25, to }] }
    ]
    const { stream, genesisBytes } = signed
    const hex = '0'.repeat(32)
    const fields = {
      cluster: stream,
      stream,
      incarnation: hex,
      nonce: hex,
      asOf: 9,
      time: 0,
      name: 'orders',
      places: [],
      groups: [],
      members: [],
      erasedPartitions: 1
    }
    const bytes = await signErasureStatement(
      { ...fields, erasuresDigest: digestOfErasures(erasuresTo(signedTo)) },
      keyOf(by)
    )
    const statements = [{ ...await readErasureStatement(bytes, {}, verifySignature), signed: bytes }]
    await store.put(
      evidenceKeyOf(stream, 'erasures', '', systemClock),
      encodeErasureFile([{ genesisBytes, seals: [], erasures: erasuresTo(listedTo), statements }])
    )
  }

  it('hides the data that a locked object still has, once a majority of the shards has signed its erasure', async () => {
    await state(0, 27)
    await state(3, 27)
    expect(await heights(await open(), { from: 24, limit: 2 })).to.deep.equal([24, 25])

    await state(1, 26)
    const stream = await open()
    expect(await heights(stream, { from: 24, limit: 2 })).to.deep.equal([24, 26])
    await expectFailure(stream.fetch(tokenAt(25)), ErasedError)
    expect((await verifyProof(await stream.prove(tokenAt(24)), verifySignature)).records).to.have.length(1)
  })

  it('skips blocks whose erasure a majority of their shards has signed, and no others', async () => {
    await upload(store, signed, 1, { due: [{ from: 25, to: 27 }] })
    // one shard twice, a stranger, a shard for fewer blocks, and a file that lists more than was signed
    await Promise.all([state(0, 27), state(0, 27), state(3, 27), state(1, 26), state(2, 26, 27)])
    await store.put(evidenceKeyOf(signed.stream, 'erasures', '', systemClock), Buffer.from('{'))
    await expectFailure((await open()).verify(), BrokenChainError)

    await state(2, 27)
    const reported: object[] = []
    const stream = await open({ onErased: heights => reported.push(heights) })
    expect(await heights(stream, { from: 24, limit: 2 })).to.deep.equal([24, 27])
    expect(reported).to.deep.equal([{ stream: signed.stream, from: 25, to: 27 }])
    expect((await stream.verify()).erased).to.equal(2)
  })

  it('opens all partitions, names those without objects, and confirms none that was invented', async () => {
    for (const [partition, signers] of [[1, [0, 1, 2]], [3, [3, 4, 2]]] as const) {
      const name = `orders/${partition}`
      const settings = { name, partitions: 4, partition, writers: [], readers: [], admins: [] }
      const later = new SignedStream(undefined, undefined, settings, { of: signed.stream, signers: [...signers] })
      fill(later)
      await later.seal(signers)
      await upload(store, later, 0)
    }
    const { partitions, missing } = await (await openArchive(folder)).openPartitions('orders')

    expect([partitions.map(({ name }) => name), missing]).to.deep.equal([['orders', 'orders/1', 'orders/3'], [2]])
    expect(await Promise.all(partitions.map(async stream => (await stream.verify()).partitionOf)))
      .to.deep.equal([undefined, signed.stream, undefined])
    expect(await verifyProof(await partitions[1]!.prove({ height: 0 }), verifySignature, { stream: signed.stream }))
      .to.include({ name: 'orders/1', isStreamConfirmed: true })
  })

  it("doesn't take an invented partition for the stream itself, whatever its seals claim", async () => {
    const settings = { name: 'orders/1', partitions: 2, partition: 1, writers: [], readers: [], admins: [] }
    const withheld = new SignedStream(undefined, undefined, { partitions: 2 })
    const invented = new SignedStream(undefined, undefined, settings, { of: withheld.stream, signers: [3, 4, 2] })
    fill(invented)
    await invented.seal([3, 4, 2], undefined, [], () => ({ settings: signed.segment.descriptor.settings }))
    await upload(store, invented, 0)
    const { code, stdout, stderr } = await new FakeShell().run(`stream verify ${withheld.stream} --archive ${folder}`)

    expect(code).to.equal(1)
    expect(stdout).to.contain('partition 0 has no objects')
    expect(stderr).to.contain(`nothing here proves that orders/1 (${invented.stream}) is a partition`)
  })

  it('fails stream verify if two streams claim to be the same partition', async () => {
    const whole = new SignedStream(undefined, undefined, { partitions: 2 })
    const settings = { name: 'orders/1', partitions: 2, partition: 1, writers: [], readers: [], admins: [] }
    const twins = [65_536, 131_072].map(capacity =>
      new SignedStream(capacity, undefined, settings, { of: whole.stream, signers: [0, 1, 2] })
    )
    for (const stream of [whole, ...twins]) {
      fill(stream)
      await stream.seal([0, 1, 2])
      await upload(store, stream, 0)
    }
    const kept = `${twins[0]!.stream}.${hashToId(twins[0]!.frames[0]!.lastHash)}`
    const { code, stderr } = await new FakeShell().run(
      `stream verify ${whole.stream} --archive ${folder} --has ${kept}`
    )

    expect(code).to.equal(1)
    expect(stderr).to.contain('both claim to be partition 1').and.contain(twins[1]!.stream)
  })

  it('reports the height at which it has begun to verify, even if a seal claims a lower one', async () => {
    const firstKept = { number: 6, id: signed.segment.segment, height: 0 }
    fill(signed)
    await signed.seal([0, 1, 2], undefined, [], () => ({ firstKept }))
    await upload(store, signed, 6)

    expect(await (await open()).verify()).to.deep.include({ from: 126, trimmed: { segments: 6, to: 126 } })
  })

  it('rejects seals that the shards have not signed', async () => {
    const forged = new SignedStream(undefined, [keyOf(4).peerId], { erasable: true })
    fill(forged, 'forged ')
    await forged.seal([3, 4], [3, 4])
    await store.remove((await listSealPages(store, signed.stream))[0]!.key)
    await writePages(forged.seals)
    await upload(store, forged, 0)

    await expectFailure(open(), ArchiveDamagedError, 'has no copy')
  })

  it('continues after a recovery, and not in the history that this has cut off', async () => {
    fill(signed)
    const receipt = await signed.receipt()
    signed.append(['146'])
    const [frames, segments, seals] = [signed.frames.length, signed.segments.length, signed.seals.length]
    for (const number of [6, 7, 8]) {
      signed.append(['lost'])
      await signed.seal([0, 1, 2])
      await upload(store, signed, number)
    }
    ;[signed.frames.length, signed.segments.length, signed.seals.length] = [frames, segments, seals]
    await signed.recover({ receipt })
    const resumeAt = signed.end
    signed.append([`${resumeAt}`])
    await signed.seal([0, 1, 2])
    await upload(store, signed, 6)
    await upload(store, signed, 7)
    const stream = await open()

    expect(await heights(stream, { from: 145 })).to.deep.equal([145, 146, resumeAt])
    expect(await heights(stream, { from: 147 })).to.deep.equal([resumeAt])
    await expectFailure(heights(stream, { from: 1_000 }), LostRecordsError)
    await verifyProof(await stream.prove({ height: 126 }), verifySignature)
    await expectFailure(verifyProof(await stream.prove({ height: 146 }), verifySignature), RecoveryNotAcceptedError)
    expect(await stream.verify()).to.include({ segments: 8 }).and.have.property('recoveries').with.length(1)
  })
})
