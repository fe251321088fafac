import { expect } from 'chai'
import { checkedMessage } from '../../src/actors/shard/checked-message.js'
import { BlockKind, encodeSeal, FrameBuilder, SealReason } from '../../src/chain/index.js'
import { claim, laterDescriptor, sign, signer, verifySignature } from '../chain/examples.js'
import type { Certificate, Frame } from '../../src/chain/index.js'
import type { InboundMessage } from '../../src/replication/types.js'

const context = {
  stream: claim.stream,
  segment: claim.segment,
  descriptor: laterDescriptor,
  rootBelow: (): Uint8Array => claim.root,
  certificateVerifier: { verify: verifySignature, checkForFork: async (): Promise<void> => {} }
}

function sealed (certificate: Certificate): InboundMessage {
  return { type: 'sealed', epoch: claim.epoch, certificate }
}

async function refusal (message: InboundMessage): Promise<string> {
  try {
    await checkedMessage(1, message, context)
  } catch (err) {
    return (err as Error).message
  }

  throw new Error('expected a refusal')
}

describe('messages of other shards', () => {
  it('pass immediately without proofs', () => {
    const message: InboundMessage = { type: 'stepDown', epoch: 3 }
    expect(checkedMessage(1, message, context)).to.equal(message)
  })

  it('lose a seal with an unknown field or reason, and keep the frames before it', () => {
    const frameOf = (kind: BlockKind, data: Uint8Array): Frame => {
      const builder = new FrameBuilder({ kind })
      builder.add(data)
      return builder.finish()
    }
    const data = frameOf(BlockKind.data, Uint8Array.of(1))
    const append = {
      type: 'append',
      epoch: 3,
      start: 0,
      prev: 0,
      prevHash: claim.hash,
      commitEnd: 1,
      round: 1
    } as const

    for (const seal of [
      Uint8Array.of(...encodeSeal({ reason: SealReason.locked }), 0xa0, 0x06, 1),
      encodeSeal({ reason: 200 as SealReason })
    ]) {
      const frames = [data, frameOf(BlockKind.seal, seal)]
      expect(checkedMessage(1, { ...append, frames }, { ...context, catalog: { level: 1 } }))
        .to.deep.equal({ ...append, frames: [data] })
    }
  })

  it('pass with a certificate of a majority', async () => {
    const message = sealed({ ...claim, signatures: [await sign(signer(0)), await sign(signer(1))] })
    expect(await checkedMessage(1, message, context)).to.equal(message)
  })

  it('are rejected with a certificate of a minority, or of another segment', async () => {
    expect(await refusal(sealed({ ...claim, signatures: [await sign(signer(0))] }))).to.contain('no majority')
    const other = { ...claim, segment: claim.stream }
    expect(
      await refusal(sealed({ ...other, signatures: [await sign(signer(0), other), await sign(signer(1), other)] }))
    ).to.contain('of segment')
  })

  it('are rejected when one signature of a certificate is invalid', async () => {
    const wrong = { ...await sign(signer(1)), signature: Buffer.alloc(64) }
    expect(await refusal(sealed({ ...claim, signatures: [await sign(signer(0)), wrong] }))).to.contain('wrong')
  })

  it('lose an invalid signature of an answer, and keep a valid one', async () => {
    const answer = {
      type: 'appendAnswer',
      epoch: claim.epoch,
      adopted: true,
      durableEnd: claim.end,
      durableHash: claim.hash,
      round: 1
    } as const
    const { end, hash } = claim
    const { signature } = await sign(signer(1))
    const proof = { end, hash, signature }
    expect(await checkedMessage(1, { ...answer, proof }, context)).to.have.deep.property('proof', {
      ...proof,
      root: claim.root
    })
    expect(await checkedMessage(1, { ...answer, proof }, { ...context, rootBelow: () => claim.hash })).to.have.property(
      'proof',
      undefined
    )
    expect(await checkedMessage(0, { ...answer, proof }, context)).to.have.property('proof', undefined)
    expect(await checkedMessage(1, { ...answer, proof: { ...proof, end: end - 1 } }, context)).to.have.property(
      'proof',
      undefined
    )
  })
})
