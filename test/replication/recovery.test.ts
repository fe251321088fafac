import { createHash } from 'node:crypto'
import { readFileSync } from 'node:fs'
import { expect } from 'chai'
import {
  BrokenChainError,
  InvalidArgumentError,
  InvalidCertificateError,
  InvalidDescriptorError,
  InvalidProofError,
  RecoveryNotAcceptedError
} from '../../src/base/errors.js'
import {
  BlockKind,
  decodeCertificate,
  decodeSeal,
  encodeCertificate,
  encodeDescriptor,
  encodeProof,
  encodeSeal,
  fillFrame,
  FrameBuilder,
  hashToId,
  idToHash,
  parseFrame,
  RECOVERY_KEYS_MAX,
  recoveryBytes,
  recoveryOf,
  SealReason,
  SHARDS_MAX,
  signRecovery,
  trusting,
  verifyProof,
  verifyProofFile,
  verifyProofFiles,
  verifySeal
} from '../../src/chain/index.js'
import { readSeal } from '../../src/replication/index.js'
import { sealByRecovery } from '../../src/chain/log/seal-by-recovery.js'
import { sealBytes } from '../../src/replication/sealing.js'
import { genesis, producer, signer, signers, unplacedFrame, verifySignature } from '../chain/examples.js'
import { keyOf, SignedStream } from '../chain/signed-stream.js'
import { NumberedSalts } from '../salts.js'
import { collect } from '../client/support.js'
import { failureOf } from '../cluster/eventually.js'
import type { CertifiedSeal, Descriptor, Receipt, Seal } from '../../src/chain/index.js'

const KEY = signer(4).peerId
const golden = (name: string): Buffer => readFileSync(new URL(`../../../test/fixtures/${name}.bin`, import.meta.url))
const sealOf = ({ frameBytes }: CertifiedSeal): Seal => decodeSeal([...parseFrame(frameBytes).data()][0]!)

describe('a recovery', () => {
  let stream: SignedStream
  /** covers 40 of the 43 blocks */
  let receipt: Receipt

  beforeEach(async () => {
    stream = new SignedStream(undefined, [KEY])
    stream.append(Array.from({ length: 40 }, (_, index) => `block ${index}`))
    receipt = await stream.receipt()
    stream.append(['a', 'b', 'c'])
  })

  /** Returns a seal with changes, which a recovery key has signed, or else the shards. */
  async function changed (
    original: CertifiedSeal,
    change: Partial<Seal>,
    successor: Partial<Descriptor> = {},
    by: 'key' | 'shards' = 'key'
  ): Promise<CertifiedSeal> {
    const seal = { ...sealOf(original), ...change }
    const builder = new FrameBuilder({ kind: BlockKind.seal })
    builder.add(encodeSeal({ ...seal, successorBytes: encodeDescriptor({ ...seal.successor!, ...successor }) }))
    const frame = builder.finish()
    fillFrame(frame, parseFrame(original.frameBytes))
    const { recovered: _, ...claim } = { ...original.certificate, hash: frame.lastHash }

    return {
      frameBytes: frame.bytes,
      certificate: by === 'key' ? await signRecovery(claim, keyOf(4)) : await stream.receipt([0, 1], claim)
    }
  }

  describe('is built', () => {
    it('with a seal after the cut, and a successor above the age of the stream', async () => {
      const first = stream.segment
      const now = genesis.createdAt + 5_000_000
      const { recovery, frames, seal, successor } = await stream.recover({ receipt, now, epoch: 7, skip: 3 })

      // the last block is 2 µs younger than the stream
      const resumeAt = 43 + (5_000_000 - 2) + 1e9 + 3
      expect(recovery).to.deep.include({ number: 0, key: KEY, timestamp: now, cut: 43, end: 44, resumeAt })
      expect(frames.map(({ kind }) => kind)).to.deep.equal([BlockKind.seal])
      expect(successor.descriptor).to.deep.include({
        baseHeight: resumeAt,
        firstEpoch: 8,
        recoveryKeys: [KEY],
        lastRecovery: { number: 1, gaps: resumeAt - 44 }
      })
      expect((await verifySeal(first, seal, verifySignature))?.segment).to.equal(successor.segment)
    })

    it('as before, and its id is the hash of the signed bytes', async () => {
      stream = new SignedStream(undefined, [KEY])
      stream.append(['a block'], new NumberedSalts())
      const { recovery, seal } = await stream.recover({ receipt: await stream.receipt(), joinKey: signer(3).peerId })
      const { certificate } = seal
      const signed = Buffer.concat([
        Buffer.from('catenary/recovered/1'),
        idToHash(stream.stream),
        idToHash(stream.stream),
        Buffer.from('0100000000000000', 'hex'), // epoch
        Buffer.from('0200000000000000', 'hex'), // end
        certificate.hash,
        certificate.root
      ])

      expect(Buffer.from(seal.frameBytes)).to.deep.equal(golden('recovery-seal'))
      expect(Buffer.from(encodeCertificate(certificate))).to.deep.equal(golden('recovery-certificate'))
      expect(Buffer.from(recoveryBytes(certificate))).to.deep.equal(signed).and.have.length(164)
      expect(recovery.id).to.equal(hashToId(createHash('sha256').update(signed).digest()))
      expect(
        recoveryOf({
          frameBytes: golden('recovery-seal'),
          certificate: decodeCertificate(golden('recovery-certificate'))
        })?.id
      ).to.equal(recovery.id)
    })

    it('above an earlier recovery of a longer history, and adds up the gaps', async () => {
      const now = genesis.createdAt + 1e10
      const earlier = await sealByRecovery(stream.recoveryRequest({ now }))
      const later = await sealByRecovery(stream.recoveryRequest({ now: now + 1e6, frames: [] }))
      expect(later.recovery.resumeAt).to.be.above(earlier.recovery.resumeAt + 999_000)

      const both = [(await stream.recover()).recovery, (await stream.recover()).recovery]
      expect(stream.segment.descriptor.lastRecovery).to.deep.equal({
        number: 2,
        gaps: both.reduce((sum, { end, resumeAt }) => sum + resumeAt - end, 0)
      })
    })

    it("with the producers of the previous segment and of the frames, and continues a master's unfinished seal", async () => {
      const frame = unplacedFrame([Buffer.from('x'), Buffer.from('y')], { producer, sequence: 41 })
      const last = stream.frames.at(-1)!
      fillFrame(frame, { height: 43, timestamp: last.timestamp, prevHash: last.lastHash })
      stream.frames.push(frame)
      const producers = [{ id: '01'.repeat(16), sequence: 9, height: 0 }]
      const { frames, producersFrames } = await sealByRecovery(stream.recoveryRequest({ producers }))

      expect(readSeal(frames[1]!, [frames[0]!]).producers).to.deep.equal([
        ...producers,
        { id: producer.toString('hex'), sequence: 42, height: 44 }
      ])
      stream.frames.push(...frames)
      const again = await sealByRecovery(stream.recoveryRequest({ producers }))
      expect(again.frames.map(({ kind, height }) => [kind, height])).to.deep.equal([[BlockKind.seal, 46]])
      expect(again.producersFrames).to.deep.equal(producersFrames).and.have.length(1)
    })

    it('in the space that the segment has reserved, with the most shards and keys', async () => {
      const shards = Array.from({ length: SHARDS_MAX }, (_, index) => ({
        peerId: `${KEY.slice(0, -1)}${index + 1}`,
        incarnation: 'ff'.repeat(16),
        zone: 'z'.repeat(128)
      }))
      const recoveryKeys = signers.slice(0, RECOVERY_KEYS_MAX).map(({ peerId }) => peerId)
      const { frames } = await sealByRecovery(stream.recoveryRequest({
        receipt: await stream.receipt([0, 1, 2]),
        successor: { shards, master: 0, capacity: 2 ** 30, recoveryKeys },
        joinKey: KEY
      }))

      expect(frames[0]!.length).to.be.at.most(sealBytes(stream.segment.descriptorBytes.length, 3, 0, 512))
    })

    it('above the heights that were used since a recovery that its log lacks', async () => {
      const earlier = { resumeAt: 2e9, timestamp: genesis.createdAt + 1_000_000 }
      const { recovery } = await stream.recover({ earlier, now: genesis.createdAt + 5_000_000 })

      expect(recovery.resumeAt).to.equal(2e9 + 4_000_000)
    })

    it('only from valid input', async () => {
      const other = new SignedStream(undefined, [KEY])
      other.append(Array.from({ length: 40 }, () => 'other'))
      for (
        const [change, error, message] of [
          [{ signer: keyOf(3) }, InvalidArgumentError, KEY],
          [{ now: genesis.createdAt }, InvalidArgumentError, 'clock'],
          [{ skip: 2 ** 52 }, InvalidArgumentError, 'limit'],
          [{ skip: -1e9 }, InvalidArgumentError, 'skip'],
          [{ frames: stream.frames.slice(1) }, BrokenChainError, 'height 40'],
          [{ receipt: await other.receipt() }, InvalidCertificateError, 'remaining records'],
          [{ receipt, frames: [] }, InvalidCertificateError, 'remaining records']
        ] as const
      ) {
        const failure = await failureOf(sealByRecovery(stream.recoveryRequest(change)))
        expect(failure).to.be.instanceOf(error).with.property('message').that.includes(message)
      }
    })
  })

  describe('is verified', () => {
    it('against the keys of the sealed segment, or a trusted one', async () => {
      const { seal } = await sealByRecovery(stream.recoveryRequest({ signer: keyOf(3), isNewKey: true }))

      expect(await failureOf(verifySeal(stream.segment, seal, verifySignature))).to.be.instanceOf(
        InvalidCertificateError
      )
      expect(await verifySeal(stream.segment, seal, trusting(verifySignature, [signer(3).peerId]))).to.not.equal(
        undefined
      )
    })

    it('with its gap, cut, receipt and signature', async () => {
      const { seal } = await sealByRecovery(stream.recoveryRequest({ receipt }))
      const { recovery, successor } = sealOf(seal) as Required<Seal>
      const ordinary = { reason: SealReason.full, recovery: undefined }
      const withoutGap = { baseHeight: 44, lastRecovery: undefined }
      const withRecovery = async (change: Partial<typeof recovery>): Promise<CertifiedSeal> =>
        await changed(seal, { recovery: { ...recovery, ...change } })
      const certified = (change: Partial<Receipt>): CertifiedSeal => ({
        ...seal,
        certificate: { ...seal.certificate, ...change }
      })
      await verifySeal(stream.segment, await changed(seal, {}), verifySignature)
      await verifySeal(stream.segment, await changed(seal, ordinary, withoutGap, 'shards'), verifySignature)

      const invalid = {
        'an ordinary seal with a gap': [
          await changed(seal, ordinary, { lastRecovery: undefined }, 'shards'),
          InvalidDescriptorError
        ],
        'an ordinary seal with another last recovery': [
          await changed(seal, ordinary, { baseHeight: 44, lastRecovery: { number: 1, gaps: 1 } }, 'shards'),
          InvalidDescriptorError
        ],
        'a reason without a recovery': [await changed(seal, { recovery: undefined }), InvalidDescriptorError],
        'no gap': [await changed(seal, {}, withoutGap), InvalidDescriptorError],
        'an unrecorded gap': [
          await changed(seal, {}, { baseHeight: successor.baseHeight + 1 }),
          InvalidDescriptorError
        ],
        'a cut after the seal': [await withRecovery({ cut: 44 }), InvalidDescriptorError],
        'an ordinary seal by the key': [await changed(seal, ordinary, withoutGap), InvalidCertificateError],
        'a recovery by the shards': [await changed(seal, {}, {}, 'shards'), InvalidCertificateError],
        'another signer': [await withRecovery({ signer: signer(3).peerId }), InvalidCertificateError],
        'a receipt beyond the cut': [await withRecovery({ cut: 39 }), InvalidCertificateError],
        'a receipt of a minority': [
          await withRecovery({ receipt: await stream.receipt([0]) }),
          InvalidCertificateError
        ],
        'a receipt by the key': [
          await withRecovery({ receipt: await signRecovery(receipt, keyOf(4)) }),
          InvalidCertificateError
        ],
        'another root': [certified({ root: new Uint8Array(32) }), InvalidCertificateError],
        'no flag': [certified({ recovered: undefined }), InvalidCertificateError],
        'two signatures': [
          certified({ signatures: [...seal.certificate.signatures, ...receipt.signatures] }),
          InvalidCertificateError
        ]
      } as const
      for (const [name, [each, error]] of Object.entries(invalid)) {
        expect(await failureOf(verifySeal(stream.segment, each, verifySignature)), name).to.be.instanceOf(error)
      }
    })
  })

  describe('in a proof', () => {
    it("isn't needed for blocks that the shards have certified", async () => {
      await stream.recover({ receipt })
      const proven = await verifyProofFile(encodeProof(await stream.proof(3, 4, { receipt })), verifySignature)

      expect(proven.recoveries).to.deep.equal([])
    })

    it('must be accepted for blocks before the cut that have no receipt, and for all later ones', async () => {
      const { recovery } = await stream.recover({ receipt })
      const { id, timestamp, resumeAt } = recovery
      stream.append(['new'])

      for (const height of [41, resumeAt]) {
        const file = encodeProof(await stream.proof(height, height + 1))
        expect(await failureOf(verifyProofFile(file, verifySignature, { recoveries: [stream.stream] })))
          .to.be.instanceOf(RecoveryNotAcceptedError).and.include({ id, key: KEY, timestamp, cut: 43 })
        const proven = await verifyProofFile(file, verifySignature, { recoveries: [id] })
        expect(proven.recoveries.map(each => each.id)).to.deep.equal([id])
        expect(proven.records.map(block => block.height)).to.deep.equal([height])
      }
    })

    it('has another id if a thief signs its seal again with another root', async () => {
      const { recovery, seal } = await stream.recover()
      const forged = await signRecovery({ ...seal.certificate, root: new Uint8Array(32) }, keyOf(4))
      const proof = await stream.proof(42, 43, { receipt: forged })

      expect(await failureOf(verifyProof(proof, verifySignature, { recoveries: [recovery.id] })))
        .to.be.instanceOf(RecoveryNotAcceptedError)
    })

    it("can't be replaced by a recovery key's signature of other blocks", async () => {
      const proof = await stream.proof(41, 42)
      const forged = { ...proof, receipt: await signRecovery(proof.receipt, keyOf(4)) }

      expect(await failureOf(verifyProof(forged, verifySignature, { recoveries: 'any' }))).to.be.instanceOf(
        InvalidProofError
      )
    })

    it("can't be hidden by a skip, even if the shards have stayed the same", async () => {
      await stream.recover()
      await stream.seal([0, 1, 2])
      await stream.seal([0, 1, 2])
      stream.append(['new'])
      const [, previous, last] = stream.seals as [CertifiedSeal, CertifiedSeal, CertifiedSeal]
      const seals = [{ ...previous, certificate: { ...previous.certificate, signatures: [] } }, last]
      const proof = await stream.proof(stream.end - 1, stream.end, { seals })

      expect(await failureOf(verifyProof(proof, verifySignature))).to.be.instanceOf(InvalidDescriptorError)
    })

    it('lets the proofs in one file continue after its gap', async () => {
      const { recovery: { id, end, resumeAt } } = await stream.recover()
      stream.append(['new'])
      const files = [encodeProof(await stream.proof(42, end)), encodeProof(await stream.proof(resumeAt, resumeAt + 1))]
      const proven = await collect(verifyProofFiles(files, verifySignature, { recoveries: [id] }))

      expect(proven.map(({ from }) => from)).to.deep.equal([42, resumeAt])
    })
  })
})
