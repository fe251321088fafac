/** Peers with real keys, made from their names: what they sign can be checked. */
import { createPrivateKey, createPublicKey, sign } from 'node:crypto'
import { base58btc } from 'multiformats/bases/base58'
import { changesOf, claimBytes, majority, sha256, voteBytes } from '../../src/chain/index.js'
import type { KeyObject } from 'node:crypto'
import type { DurableClaim, EndingSegment, Receipt, Seal, Shard, Signer } from '../../src/chain/index.js'

/** what stands before the 32 bytes of an Ed25519 private key in PKCS #8 */
const PKCS8_PREFIX = Buffer.from('302e020100300506032b657004220420', 'hex')
const keys = new Map<string, KeyObject>()
/** Parsing a key takes a millisecond, and thousands of tests use the same names. */
const peerIds = new Map<string, string>()

export function fakePeerId (name: string): string {
  const peerId = peerIds.get(name) ?? createPeer(name)
  peerIds.set(name, peerId)

  return peerId
}

function createPeer (name: string): string {
  const key = createPrivateKey({
    key: Buffer.concat([PKCS8_PREFIX, sha256(Buffer.from(name))]),
    format: 'der',
    type: 'pkcs8'
  })
  const publicKey = Buffer.from(createPublicKey(key).export({ format: 'jwk' }).x ?? '', 'base64url')
  const peerId = base58btc.baseEncode(Buffer.concat([Buffer.from([0, 0x24, 8, 1, 0x12, 0x20]), publicKey]))
  keys.set(peerId, key)

  return peerId
}

export function fakeSigner (peerId: string): Signer {
  return { peerId, sign: bytes => sign(null, bytes, keys.get(peerId)!) }
}

/** The seal, with the votes of a majority if it needs them. */
export function fakeVoted (sealed: EndingSegment, seal: Seal): Seal {
  const { segment, descriptor: { shards } } = sealed
  const voters = changesOf(sealed, seal).length === 0 ? [] : shards.slice(0, majority(shards.length))

  return {
    ...seal,
    votes: voters.map(({ peerId, incarnation }) => ({
      peerId,
      incarnation,
      signature: sign(null, voteBytes(segment, seal, incarnation), keys.get(peerId)!)
    }))
  }
}

/** The claim, signed by these shards. */
export function fakeReceipt (claim: DurableClaim, shards: readonly Shard[]): Receipt {
  return {
    ...claim,
    signatures: shards.map(({ peerId, incarnation }) => {
      const key = keys.get(peerId)
      if (key == null) {
        throw new Error(`no key was created for ${peerId}`)
      }
      return { peerId, incarnation, signature: sign(null, claimBytes(claim, incarnation), key) }
    })
  }
}
