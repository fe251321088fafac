import { expect } from 'chai'
import { checkedMessage } from '../../src/actors/shard/checked-message.js'
import { ForkWatch } from '../../src/actors/shard/fork-watch.js'
import { InvalidCertificateError, StorageError } from '../../src/base/errors.js'
import { sha256 } from '../../src/chain/index.js'
import { FORKS_MAX } from '../../src/chain/pb/options.pb.js'
import { MemoryStorage } from '../storage/memory-storage.js'
import { sign, signer, verifySignature } from '../chain/examples.js'
import { SignedStream } from '../chain/signed-stream.js'
import { ManualClock } from '../manual-clock.js'
import { memoryLog } from './fixtures.js'
import type { ForkWatchOptions, HeldSeal } from '../../src/actors/shard/fork-watch.js'
import type { Certificate } from '../../src/chain/index.js'

describe('two certificates of one segment', () => {
  let stream: SignedStream
  let storage: MemoryStorage
  let held: HeldSeal | undefined
  let forks: ForkWatch

  beforeEach(async () => {
    stream = new SignedStream()
    stream.append(['one'])
    stream.append(['two'])
    const { certificate } = await stream.seal([1, 2, 3])
    held = { certificate, hashBelow: async height => stream.frames.find(({ end }) => end === height)?.lastHash }
    storage = await MemoryStorage.make()
    forks = watch()
  })

  afterEach(async () => {
    await storage.close()
  })

  function watch (): ForkWatch {
    return new ForkWatch(
      { storage, verify: verifySignature, clock: new ManualClock(), log: memoryLog() } as unknown as ForkWatchOptions,
      async () => held
    )
  }

  /** Signed by a majority of the segment's shards, whose keys are in the wrong hands. */
  async function planted (change: Partial<Certificate>): Promise<Certificate> {
    const claim = { ...held!.certificate, ...change }
    return { ...claim, signatures: await Promise.all([0, 2].map(async index => sign(signer(index), claim))) }
  }

  async function refusal (certificate: Certificate, by = forks): Promise<string> {
    const err = await by.checkForFork(certificate).then(() => undefined, (err: unknown) => err)
    expect(err).to.be.instanceOf(InvalidCertificateError)
    return (err as Error).message
  }

  const other = sha256(Buffer.from('another block'))

  it('agree if they are of the same block, whichever shards signed it', async () => {
    await forks.checkForFork(await planted({}))
    await forks.checkForFork(await planted({ epoch: 9 }))
    expect(forks.forks).to.deep.equal([])
  })

  it("are no fork if one is a recovery's, unless the shards have signed another block before its cut", async () => {
    const ofShards = held!.certificate
    expect(await refusal({ ...ofShards, hash: other, recovered: true })).to.match(/recovery/)
    held = { ...held!, certificate: { ...ofShards, recovered: true }, cut: async () => 1 }
    for (const end of [2, 3, 50]) {
      expect(await refusal({ ...ofShards, end, hash: other })).to.match(/recovery/)
    }
    expect(forks.forks).to.deep.equal([])

    expect(await refusal({ ...ofShards, end: 1, hash: other })).to.match(/a fork at height 0/)
  })

  it('are not compared for a segment that is not held', async () => {
    const certificate = await planted({ hash: other })
    held = undefined
    await forks.checkForFork(certificate)
    expect(forks.forks).to.deep.equal([])
  })

  it('are a fork if they are of different blocks at one height', async () => {
    expect(await refusal(await planted({ hash: other }))).to.match(/a fork at height 2/)
    expect(forks.forks).to.have.length(1)
    expect(forks.forks[0]).to.deep.include({ height: 2, first: held!.certificate })
  })

  it('are a fork if one is of a block that is not in the history of the other', async () => {
    expect(await refusal(await planted({ end: 2, hash: other }))).to.match(/a fork at height 1/)
  })

  it('are a fork if one continues after the seal', async () => {
    expect(await refusal(await planted({ end: 5, hash: other }))).to.match(/a fork at height 3/)
  })

  it('are not a fork if one is a receipt for blocks below the seal, which is rejected', async () => {
    expect(await refusal(await planted({ end: 2, hash: stream.frames[1]!.lastHash }))).to.match(
      /record below 2, and the seal of .* is below 3/
    )
    held = { ...held!, hashBelow: async () => undefined }
    expect(await refusal(await planted({ end: 2, hash: other }))).to.match(/the seal of .* is below 3/)
    expect(forks.forks).to.deep.equal([])
  })

  it('are rejected in messages to shards', async () => {
    const [segment] = stream.segments
    const context = {
      stream: stream.stream,
      segment: stream.stream,
      descriptor: segment!.descriptor,
      certificateVerifier: forks
    }
    const good = { type: 'sealed' as const, epoch: 3, certificate: held!.certificate }
    expect(await checkedMessage(1, good, context)).to.equal(good)

    const err = await Promise.resolve(
      checkedMessage(1, { ...good, certificate: await planted({ hash: other }) }, context)
    ).then(() => undefined, (err: unknown) => err)
    expect(err).to.be.instanceOf(InvalidCertificateError)
    expect(forks.forks).to.have.length(1)
    // one that isn't signed well proves nothing
    await Promise.resolve(
      checkedMessage(1, { ...good, certificate: { ...await planted({}), hash: sha256(other) } }, context)
    ).catch(() => {})
    expect(forks.forks).to.have.length(1)
  })

  it('are saved across restarts, each once, and up to a limit', async () => {
    await refusal(await planted({ hash: other }))
    await refusal(await planted({ hash: other }))
    expect(forks.forks).to.have.length(1)
    storage = await storage.crash()
    const restarted = watch()
    await restarted.load()
    expect(restarted.forks.map(({ height, second }) => [height, Buffer.from(second.hash)])).to.deep.equal([[2, other]])
    await refusal(await planted({ hash: other }), restarted)
    expect(restarted.forks).to.have.length(1)

    for (let number = 0; number < FORKS_MAX + 3; number++) {
      await refusal(await planted({ hash: sha256(Buffer.from(String(number))) }), restarted)
    }
    expect(restarted.forks).to.have.length(FORKS_MAX)
  })

  it('cause a disk error if the saved ones can not be read', async () => {
    await storage.putValue('forks', Buffer.from('[{}]'))
    expect(await watch().load().then(() => undefined, (err: unknown) => err)).to.be.instanceOf(StorageError)
  })
})
