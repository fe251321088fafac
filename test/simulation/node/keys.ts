/**
 * Keys that cost nothing: a signature is a hash over a secret that only the simulation knows, so that no other party
 * can make one.
 */
import { createHash } from 'node:crypto'
import { base58btc } from 'multiformats/bases/base58'
import { bytesEqual } from '../../../src/chain/index.js'
import type { Signer, VerifySignature } from '../../../src/chain/index.js'

/** The identities of a simulation's nodes and clients. */
export interface Keys {
  /** Returns the identity with this number. The nodes have the first numbers. */
  peerIdOf(number: number): string
  signerOf(peerId: string): Signer
  readonly verify: VerifySignature
}

export function peerIdOf (number: number): string {
  return base58btc.baseEncode(
    Uint8Array.of(0, 0x24, 8, 1, 0x12, 0x20, ...createHash('sha256').update(`peer ${number}`).digest())
  )
}

export const OPERATOR_NUMBER = 50
/** the operator's key */
export const OPERATOR = peerIdOf(OPERATOR_NUMBER)

function signatureOf (peerId: string, bytes: Uint8Array): Uint8Array {
  return createHash('sha512').update(`secret of ${peerId}`).update(bytes).digest()
}

export function signerOf (peerId: string): Signer {
  return { peerId, sign: bytes => signatureOf(peerId, bytes) }
}

export const verify: VerifySignature = (peerId, bytes, signature) => bytesEqual(signatureOf(peerId, bytes), signature)

export const CHEAP_KEYS: Keys = { peerIdOf, signerOf, verify }
