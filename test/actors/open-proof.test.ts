import { expect } from 'chai'
import { ForkWatch } from '../../src/actors/shard/fork-watch.js'
import {
  BrokenChainError,
  CatenaryError,
  InvalidCertificateError,
  NotAdmittedError,
  StreamRemovedError
} from '../../src/base/errors.js'
import { encodeOpenProof } from '../../src/protocols/open/codec.js'
import { MemoryStorage } from '../storage/memory-storage.js'
import { hashToId, verifyProof } from '../../src/chain/index.js'
import { sign, signer, verifySignature } from '../chain/examples.js'
import { SignedStream } from '../chain/signed-stream.js'
import { ManualClock } from '../manual-clock.js'
import { memoryLog, noPeers } from './fixtures.js'
import { TestRuntime } from './test-runtime.js'
import type { Certificate, ShardSignature, StreamId } from '../../src/chain/index.js'
import type { OpenProof, OpenRequest } from '../../src/protocols/open/service.js'

class OpeningRuntime extends TestRuntime {
  override readonly certificateVerifier = new ForkWatch(this)
}

describe('a node that is asked to open a segment', () => {
  let stream: SignedStream
  let storage: MemoryStorage
  let runtime: OpeningRuntime
  let request: OpenRequest
  let isPurged: boolean
  let resumeAt: number

  beforeEach(async () => {
    isPurged = false
    resumeAt = 0
    const { peerId, incarnation, privateKey } = signer(1)
    storage = await MemoryStorage.make({ incarnation })
    runtime = new OpeningRuntime({
      storage,
      signer: { peerId, sign: async bytes => privateKey.sign(bytes) },
      verify: verifySignature,
      peers: noPeers,
      clock: new ManualClock(),
      log: memoryLog(),
      catalog: {
        genesisOf: () => stream.genesisBytes,
        isPurged: () => isPurged,
        isBeforeReturn: (_, baseHeight) => baseHeight < resumeAt
      }
    })
    await runtime.startShards()

    stream = new SignedStream()
    stream.append(['one'])
    const seal = await stream.seal([1, 2, 3])
    const [, second] = stream.segments
    request = {
      segment: second!.segment,
      openProof: { sealFrame: seal.frameBytes, certificate: seal.certificate, producersFrames: [] }
    }
  })

  afterEach(async () => {
    await runtime.stopShards()
    await storage.close()
  })

  it('does not create a shard again of a purged stream whose files are being deleted', async () => {
    isPurged = true
    await storage.putShard({
      stream: stream.stream,
      segment: request.segment,
      number: 1,
      hardState: { epoch: 1, logEpoch: 1 },
      state: 'opened',
      openProof: encodeOpenProof(request.openProof)
    })

    expect(await runtime.shards.open(request).catch((err: unknown) => err)).to.be.instanceOf(StreamRemovedError)
    expect([...runtime.shards.owners]).to.deep.equal([])
  })

  it('does not create a shard again for a late request, after its purged stream has returned', async () => {
    const { baseHeight } = stream.segments[1]!.descriptor
    resumeAt = baseHeight + 1
    await runtime.shards.open(request)
    expect([[...runtime.shards.owners], await storage.shards()]).to.deep.equal([[], []])

    resumeAt = baseHeight
    await runtime.shards.open(request)
    expect([...runtime.shards.owners].map(({ segment }) => segment)).to.deep.equal([request.segment])
  })

  async function refusal (change: Partial<OpenProof>, others: Partial<OpenRequest> = {}): Promise<CatenaryError> {
    const err = await runtime.shards.open({ ...request, ...others, openProof: { ...request.openProof, ...change } })
      .then(
        () => undefined,
        (err: unknown) => err
      )
    expect(err).to.be.instanceOf(CatenaryError)
    expect(await storage.shards()).to.deep.equal([])
    expect(runtime.shards.owner(request.segment)).to.equal(undefined)
    return err as CatenaryError
  }

  /** The seal's certificate as the segment's shards didn't make it. */
  async function forged (
    change: Partial<Certificate>,
    ...signatures: ReadonlyArray<Promise<ShardSignature>>
  ): Promise<string> {
    const certificate = {
      ...request.openProof.certificate!,
      ...change,
      ...signatures.length === 0 ? {} : { signatures: await Promise.all(signatures) }
    }
    const err = await refusal({ certificate })
    expect(err).to.be.instanceOf(InvalidCertificateError)
    return err.message
  }

  it('opens it with a certificate of a majority of the previous shards, once', async () => {
    await runtime.shards.open(request)
    await runtime.shards.open(request)

    expect((await storage.shards()).map(({ segment, number, state }) => ({ segment, number, state }))).to.deep.equal([{
      segment: request.segment,
      number: 1,
      state: 'opened'
    }])
    expect(runtime.shards.owner(request.segment)).to.include({ role: 'master' })
  })

  it('rejects it without a certificate', async () => {
    expect((await refusal({ certificate: undefined })).message).to.match(/without a certified seal/)
    expect((await refusal({ sealFrame: undefined })).message).to.match(/without a certified seal/)
  })

  it('rejects a certificate of a minority, and one that counts a shard twice', async () => {
    const { certificate } = request.openProof
    expect(await forged({}, sign(signer(0), certificate))).to.match(/1 of 3 copies are no majority/)
    expect(await forged({ signatures: [] })).to.match(/0 of 3 copies are no majority/)
    expect(await forged({}, sign(signer(0), certificate), sign(signer(0), certificate))).to.match(/signed twice/)
  })

  it('rejects a forged certificate', async () => {
    const { certificate } = request.openProof
    const forgery = sign(signer(2), certificate).then(entry => ({
      ...entry,
      signature: Uint8Array.from(entry.signature, (byte, at) => at === 40 ? byte ^ 4 : byte)
    }))
    expect(await forged({}, sign(signer(0), certificate), forgery)).to.match(/signature of .* is wrong/)
    // of the successor's shards, which have no say
    expect(await forged({}, sign(signer(1), certificate), sign(signer(3), certificate))).to.match(/has no copy of/)
    expect(await forged({ epoch: certificate!.epoch + 1 })).to.match(/is wrong/)
  })

  it('rejects a certificate that mixes epochs', async () => {
    const { certificate } = request.openProof
    expect(
      await forged(
        {},
        sign(signer(0), certificate),
        sign(signer(1), { ...certificate!, epoch: certificate!.epoch + 1 })
      )
    ).to.match(/signature of .* is wrong/)
  })

  it('rejects a certificate of another incarnation of a shard', async () => {
    const { certificate } = request.openProof
    expect(await forged({}, sign(signer(0), certificate), sign(signer(2), certificate, 'ab'.repeat(16)))).to.match(
      /has no copy of/
    )
    const renamed = sign(signer(2), certificate, 'ab'.repeat(16)).then(entry => ({
      ...entry,
      incarnation: signer(2).incarnation
    }))
    expect(await forged({}, sign(signer(0), certificate), renamed)).to.match(/is wrong/)
  })

  it('rejects a certificate for another segment, stream, height or seal', async () => {
    const other = new SignedStream()
    other.append(['another'])
    const { certificate } = await other.seal([1, 2, 3])
    expect((await refusal({ certificate })).message).to.match(/speaks of height/)

    stream.append(['two'])
    const later = await stream.seal([1, 2, 3])
    expect(await refusal({ certificate: later.certificate })).to.be.instanceOf(InvalidCertificateError)
    expect(await forged({ end: 1, hash: stream.frames[0]!.lastHash })).to.match(/speaks of height 1/)
    expect((await refusal({ sealFrame: later.frameBytes })).message).to.match(/follows on segment|speaks of height/)
    expect(await refusal({}, { segment: stream.stream })).to.be.instanceOf(BrokenChainError)
    expect(await forged({ stream: request.segment as StreamId })).to.match(/is of stream/)
  })

  it('rejects another successor of a segment whose seal it holds, and saves the proof of the fork', async () => {
    await runtime.shards.open(request)
    // the same shards sign another history
    const other = new SignedStream()
    other.append(['another'])
    const seal = await other.seal([1, 2, 3])
    const fork: OpenRequest = {
      ...request,
      segment: other.segment.segment,
      openProof: { ...request.openProof, sealFrame: seal.frameBytes, certificate: seal.certificate }
    }
    const open = async (): Promise<unknown> => runtime.shards.open(fork).then(() => undefined, (err: unknown) => err)

    expect(await open()).to.be.instanceOf(InvalidCertificateError).with.property('message').that.matches(
      /a fork at height 1/
    )
    expect(await open()).to.be.instanceOf(InvalidCertificateError)
    expect(runtime.shards.owner(fork.segment)).to.equal(undefined)
    expect(runtime.certificateVerifier.forks).to.have.length(1)
    const [found] = runtime.certificateVerifier.forks
    expect(found).to.have.property('height', 1)
    expect(hashToId(found!.first.hash)).to.equal(request.segment)
    for (const receipt of [found!.first, found!.second]) {
      const proven = await verifyProof({
        genesisBytes: stream.genesisBytes,
        seals: [],
        receipt,
        from: 2,
        to: 2,
        prevHash: receipt.hash,
        blocksBytes: new Uint8Array(0),
        path: []
      }, verifySignature)
      expect(proven).to.include({ stream: stream.stream, end: 2 })
    }

    const reopened = new ForkWatch(runtime)
    await reopened.load()
    expect(reopened.forks.map(({ height, second }) => [height, hashToId(second.hash)])).to.deep.equal([[
      1,
      fork.segment
    ]])
  })

  it('rejects a segment after one that the sender forged with its own shards', async () => {
    await runtime.shards.open(request)
    const madeUp = new SignedStream()
    madeUp.append(['another'])
    await madeUp.seal([3, 4])
    madeUp.append(['more'])
    const seal = await madeUp.seal([1, 3, 4])
    const [, before, next] = madeUp.segments
    const err = await runtime.shards.open({
      segment: next!.segment,
      openProof: { sealFrame: seal.frameBytes, certificate: seal.certificate, producersFrames: [] }
    }).then(() => undefined, (err: unknown) => err)

    expect(err).to.be.instanceOf(InvalidCertificateError).with.property('message').that.includes(
      `segment 1 of stream ${stream.stream} is ${request.segment}`
    )
    expect(runtime.shards.owner(next!.segment)).to.equal(undefined)
    expect(runtime.segments.get(before!.segment)).to.equal(undefined)
  })

  it('rejects a segment without a shard on it', async () => {
    const elsewhere = new SignedStream()
    elsewhere.append(['one'])
    const seal = await elsewhere.seal([2, 3, 4])
    const [, second] = elsewhere.segments
    const err = await refusal(
      { sealFrame: seal.frameBytes, certificate: seal.certificate },
      {
        segment: second!.segment
      }
    )

    expect(err).to.be.instanceOf(NotAdmittedError)
  })
})
