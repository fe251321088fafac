import { expect } from 'chai'
import { BrokenChainError, InvalidCertificateError } from '../../src/base/errors.js'
import {
  decodeCompanionBlock,
  encodeCompanionBlock,
  hashToId,
  sha256,
  verifyVotes,
  voteBytes
} from '../../src/chain/index.js'
import { rejection } from '../client/support.js'
import { laterDescriptor, signer, signers, verifySignature } from './examples.js'
import type { CheckedGeneration, Descriptor, ShardSignature } from '../../src/chain/index.js'

const hashOf = (text: string): Uint8Array => sha256(Buffer.from(text))

describe('the votes for a generation', () => {
  const sealed = { stream: laterDescriptor.streamId!, segment: hashToId(hashOf('open')), descriptor: laterDescriptor }
  const generation: CheckedGeneration = {
    horizon: { number: 6, id: hashToId(hashOf('horizon')), height: 900 },
    compacted: {
      ...{ companion: hashToId(hashOf('companion')), planHeight: 0, planHash: hashOf('plan') },
      ...{ manifestHeight: 11, manifestHash: hashOf('manifest'), records: 10, bytes: 2_000 },
      ...{ start: 0, deletesEnd: 0, agedBelow: 0, agedSince: 0 }
    }
  }
  const voteOf = async (index: number): Promise<ShardSignature> => {
    const { peerId, incarnation, privateKey } = signer(index)
    return { peerId, incarnation, signature: await privateKey.sign(voteBytes(sealed, generation, incarnation)) }
  }
  const verify = async (voters: number[], now: Partial<Descriptor> = {}, result = generation): Promise<void> => {
    const votes = await Promise.all(voters.map(voteOf))
    await verifyVotes({ ...sealed, descriptor: { ...laterDescriptor, ...now } }, { ...result, votes }, verifySignature)
  }

  it('count from a majority of the shards, also for a later segment', async () => {
    await verify([0, 2], { number: laterDescriptor.number + 1 })
    for (const voters of [[0], [0, 0], [0, 3]]) {
      expect(await rejection(verify(voters)), voters.join()).to.be.instanceOf(InvalidCertificateError)
    }
  })

  it("can't be replayed after a compaction, a trim or a recovery, or with other shards", async () => {
    const changes: Array<Partial<Descriptor>> = [
      { compacted: { ...generation.compacted, time: 1 } },
      { firstKept: { ...generation.horizon, number: 5 } },
      { lastRecovery: { number: 7, gaps: 1 } },
      { shards: signers.slice(2) },
      { shards: signers.slice(0, 3).map(shard => ({ ...shard, incarnation: 'f'.repeat(32) })) }
    ]
    for (const now of changes) {
      expect(await rejection(verify([0, 2], now)), Object.keys(now).join()).to.be.instanceOf(InvalidCertificateError)
    }
  })

  it('are not valid for another horizon or result', async () => {
    const { horizon, compacted } = generation
    for (const result of [
      { compacted, horizon: { ...horizon, height: 901 } },
      { horizon, compacted: { ...compacted, manifestHash: hashOf('other') } },
      { horizon, compacted: { ...compacted, deletesEnd: 1 } }
    ]) {
      expect(await rejection(verify([0, 2], {}, result))).to.be.instanceOf(InvalidCertificateError)
    }
  })
})

describe('a manifest', () => {
  const HEIGHT = 30
  const encoded = (...parts: Array<[lastHeight: number, end: number]>): Uint8Array =>
    encodeCompanionBlock({
      manifest: {
        planHash: hashOf('plan'),
        parts: parts.map(([lastHeight, end]) => ({ lastHeight, lastTime: 1, end, hash: hashOf('part') }))
      }
    })

  it('is rejected if it is cut, or its parts are out of order or reach beyond it', () => {
    const valid = encoded([5, 10], [9, HEIGHT])
    expect(decodeCompanionBlock(valid, HEIGHT).manifest!.parts.map(({ end }) => end)).to.deep.equal([10, HEIGHT])
    for (
      const wrong of [
        valid.subarray(0, -1),
        encoded([5, 10], [5, 20]),
        encoded([5, 10], [9, 10]),
        encoded([5, HEIGHT + 1])
      ]
    ) {
      expect(() => decodeCompanionBlock(wrong, HEIGHT)).to.throw(BrokenChainError).that.includes({ height: HEIGHT })
    }
  })
})
