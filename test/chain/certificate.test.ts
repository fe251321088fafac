import { expect } from 'chai'
import * as fc from 'fast-check'
import {
  CERTIFICATE_BYTES_MAX,
  claimBytes,
  decodeCertificate,
  encodeCertificate,
  hashToId,
  SHARDS_MAX,
  verifyCertificate
} from '../../src/chain/index.js'
import { InvalidCertificateError, InvalidTokenError } from '../../src/base/errors.js'
import { uncheckedMessage } from '../unchecked-message.js'
import { claim, shards, sign, signer, verifySignature } from './examples.js'
import type { Receipt, Shard, ShardSignature, VerifySignature } from '../../src/chain/index.js'
import type { WireFields } from '../unchecked-message.js'

const PbReceipt = uncheckedMessage('chain/pb/descriptor.proto', 'Receipt')
const [first, second, third] = await Promise.all([0, 1, 2].map(index => sign(signer(index)))) as [
  ShardSignature,
  ShardSignature,
  ShardSignature
]

async function refusal (
  receipt: Receipt,
  of: readonly Shard[] = shards,
  verify: VerifySignature = verifySignature
): Promise<string> {
  try {
    await verifyCertificate(receipt, { shards: of }, verify)
  } catch (err) {
    if (err instanceof InvalidCertificateError) {
      return err.reason
    }
    throw err
  }
  throw new Error('the certificate was accepted')
}

describe('a certificate', () => {
  it('is valid with the signatures of any majority', async () => {
    for (const signatures of [[first, second], [third, first], [first, second, third]]) {
      await verifyCertificate({ ...claim, signatures }, { shards }, verifySignature)
    }
    await verifyCertificate({ ...claim, signatures: [first] }, { shards: shards.slice(0, 1) }, verifySignature)
  })

  it('is invalid with those of a minority', async () => {
    expect(await refusal({ ...claim, signatures: [] })).to.match(/majority/)
    expect(await refusal({ ...claim, signatures: [first] })).to.match(/majority/)
    expect(await refusal({ ...claim, signatures: [first] }, shards.slice(0, 2))).to.match(/majority/)
  })

  it('is invalid with a signature from outside, even in addition to a majority', async () => {
    const stranger = await sign(signer(3))

    expect(await refusal({ ...claim, signatures: [first, stranger] })).to.match(/has no copy of/)
    expect(await refusal({ ...claim, signatures: [first, second, stranger] })).to.match(/has no copy of/)
  })

  it('counts no shard twice', async () => {
    expect(await refusal({ ...claim, signatures: [first, first] })).to.match(/twice/)
  })

  it('does not count a shard that has lost its disk since', async () => {
    const reborn = await sign(signer(1), claim, 'ff'.repeat(16))
    expect(await refusal({ ...claim, signatures: [first, reborn] })).to.match(/has no copy of/)

    // nor if the old incarnation is combined with the new signature
    expect(await refusal({ ...claim, signatures: [first, { ...reborn, incarnation: second.incarnation }] })).to.match(
      /wrong/
    )
  })

  it('is only valid for its own epoch, end, hash, segment and stream', async () => {
    const other = hashToId(Buffer.alloc(32, 9))

    for (const change of [
      { epoch: claim.epoch + 1 },
      { end: claim.end - 1 },
      { hash: Buffer.alloc(32) },
      { segment: other },
      { stream: other }
    ]) {
      expect(await refusal({ ...claim, ...change, signatures: [first, second] }), JSON.stringify(change)).to.match(
        /wrong/
      )
    }
  })

  it("can't combine signatures over different epochs", async () => {
    const later = await sign(signer(1), { ...claim, epoch: claim.epoch + 1 })

    expect(await refusal({ ...claim, signatures: [first, later] })).to.match(/wrong/)
  })

  it("contains every signature under its own shard's name", async () => {
    expect(
      await refusal({
        ...claim,
        signatures: [{ ...first, signature: second.signature }, { ...second, signature: first.signature }]
      })
    ).to.match(/wrong/)
  })

  it('is rejected with any bit of any signature flipped', async () => {
    await fc.assert(
      fc.property(fc.nat({ max: 63 }), fc.nat({ max: 7 }), async (at, bit) => {
        const signature = Uint8Array.from(second.signature, (byte, index) => index === at ? byte ^ (1 << bit) : byte)

        expect(await refusal({ ...claim, signatures: [first, { ...second, signature }] })).to.match(/wrong/)
      }),
      { numRuns: 30 }
    )
  })

  it("is rejected without verifying a signature if it can't be valid", async () => {
    let checked = 0
    const counting: VerifySignature = () => {
      checked++
      return true
    }

    expect(await refusal({ ...claim, signatures: [first] }, shards, counting)).to.match(/majority/)
    expect(await refusal({ ...claim, signatures: [first, second, await sign(signer(3))] }, shards, counting)).to.match(
      /has no copy of/
    )
    expect(
      await refusal({ ...claim, signatures: [first, { ...second, signature: new Uint8Array(63) }] }, shards, counting)
    ).to.match(/63 bytes/)
    expect(checked).to.equal(0)
  })

  it("can't be requested for a claim without a fixed width", () => {
    expect(() => claimBytes({ ...claim, hash: new Uint8Array(31) }, first.incarnation)).to.throw(
      InvalidCertificateError
    )
    expect(() => claimBytes(claim, 'ff')).to.throw(InvalidCertificateError)
    expect(() => claimBytes({ ...claim, segment: 'nowhere' }, first.incarnation)).to.throw(InvalidTokenError)
  })
})

describe('a receipt', () => {
  const receipt = { ...claim, signatures: [first, third] }
  const pb = PbReceipt.decode(encodeCertificate(receipt))

  it('is decoded from its bytes', () => {
    const decoded = decodeCertificate(encodeCertificate(receipt))

    expect({
      ...decoded,
      hash: Buffer.from(decoded.hash),
      signatures: decoded.signatures.map(entry => ({ ...entry, signature: Buffer.from(entry.signature) }))
    })
      .to.deep.equal({
        ...receipt,
        hash: Buffer.from(receipt.hash),
        signatures: receipt.signatures.map(entry => ({ ...entry, signature: Buffer.from(entry.signature) }))
      })
  })

  const signature = { peerId: first.peerId, incarnation: new Uint8Array(16), signature: new Uint8Array(64) }
  const wrong: [string, WireFields][] = [
    ['a hash of another length', { hash: new Uint8Array(31) }],
    ['no stream', { stream: new Uint8Array(0) }],
    ['a segment of another length', { segment: new Uint8Array(33) }],
    ['an epoch beyond safe integers', { epoch: 1n << 53n }],
    ['an end beyond safe integers', { end: 1n << 63n }],
    ['an invalid peer id', { signatures: [{ ...signature, peerId: 'somebody' }] }],
    ['an incarnation of another length', { signatures: [{ ...signature, incarnation: new Uint8Array(15) }] }],
    ['a signature of another length', { signatures: [{ ...signature, signature: new Uint8Array(65) }] }],
    ['more signatures than there can be shards', {
      signatures: new Array(SHARDS_MAX + 1).fill(signature) as typeof signature[]
    }]
  ]

  for (const [name, change] of wrong) {
    it(`is rejected with ${name}`, () => {
      expect(() => decodeCertificate(PbReceipt.encode({ ...pb, ...change }))).to.throw(InvalidCertificateError)
    })
  }

  it('is rejected if it is too large or not protobuf', () => {
    expect(() => decodeCertificate(new Uint8Array(CERTIFICATE_BYTES_MAX + 1))).to.throw(
      InvalidCertificateError,
      /limit/
    )
    expect(() => decodeCertificate(Buffer.from('ffff', 'hex'))).to.throw(InvalidCertificateError)
  })

  it('fits its limit with the largest number of shards', () => {
    expect(
      encodeCertificate({
        ...claim,
        epoch: 2 ** 53 - 1,
        end: 2 ** 53 - 1,
        signatures: new Array<ShardSignature>(SHARDS_MAX).fill(first)
      }).length
    ).to.be.below(CERTIFICATE_BYTES_MAX)
  })

  it('is decoded, or rejected with InvalidCertificateError, whatever the bytes', async () => {
    await fc.assert(
      fc.property(fc.uint8Array({ maxLength: 300 }), bytes => {
        try {
          decodeCertificate(bytes)
        } catch (err) {
          expect(err).to.be.instanceOf(InvalidCertificateError)
        }
      }),
      { numRuns: 500 }
    )
  })
})
