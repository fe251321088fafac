/**
 * A seal that changes its stream needs the votes of a majority of the segment's shards. Each voter judges the change by
 * its own catalog and clock. Followers and verifiers check only the votes, so a valid seal stays valid.
 */
import { concat, fromHex, fromText } from '../bytes.js'
import { verifyMajority } from './certificate.js'
import { areSameKeys, firstKeptBy } from './descriptor.js'
import { newGenerationOf } from './generation.js'
import { idToHash } from '../ids.js'
import { encodeSeal } from './seal.js'
import { areSameSettings } from './settings.js'
import { sha256 } from '../platform/sha256.js'
import type { VerifySignature } from './certificate.js'
import type { Descriptor, Shard } from './descriptor.js'
import type { SegmentId } from '../ids.js'
import type { Seal } from './seal.js'

const DOMAIN = fromText('catenary/vote/1')

/** The segment that a seal ends. */
export interface EndingSegment {
  readonly segment: SegmentId
  readonly descriptor: Descriptor
}

/** What a seal can change. `request` means that the seal uses up an admin's signed request. */
export type ChangeKind = 'request' | 'lock' | 'shards' | 'settings' | 'trim' | 'generation' | 'recoveryKeys'

/** Returns true for the same node with the same data directory. */
export function isSameShard (a: Omit<Shard, 'zone'>, b: Omit<Shard, 'zone'>): boolean {
  return a.peerId === b.peerId && a.incarnation === b.incarnation
}

/**
 * Returns the changes for which a seal needs votes. An ordinary seal of a full segment has none. A recovery needs no
 * votes either, because a recovery key signs it.
 */
export function changesOf (sealed: EndingSegment, seal: Seal): ChangeKind[] {
  const { descriptor: before } = sealed
  const { successor: after } = seal
  if (seal.recovery != null) {
    return []
  }
  if (after == null) {
    return ['request', 'lock']
  }
  const kept = firstKeptBy(before, sealed.segment)
  const keeps = after.firstKept
  const isSameStart = kept?.number === keeps?.number && kept?.id === keeps?.id && kept?.height === keeps?.height
  const changes: Record<Exclude<ChangeKind, 'lock'>, boolean> = {
    request: seal.request != null || after.requestsFrom !== before.requestsFrom,
    shards: after.shards.length !== before.shards.length ||
      !after.shards.every(shard => before.shards.some(present => isSameShard(present, shard))),
    settings: !areSameSettings(before.settings, after.settings),
    trim: after.compacted == null && (!isSameStart || before.compacted != null),
    generation: newGenerationOf(sealed, seal) != null,
    recoveryKeys: !areSameKeys(before.recoveryKeys, after.recoveryKeys)
  }

  return Object.entries(changes).flatMap(([kind, isChanged]) => isChanged ? [kind as ChangeKind] : [])
}

/** Returns the part of a seal that its votes cover, which is encoded like a seal. */
export function encodeProposal ({ reason, successorBytes, request, dataEnd }: Seal): Uint8Array {
  return encodeSeal({ reason, successorBytes, request, dataEnd })
}

/** Returns the bytes that a shard signs to vote for ending a segment with this seal. */
export function voteBytes (segment: SegmentId, seal: Seal, incarnation: string): Uint8Array {
  return concat([DOMAIN, idToHash(segment), sha256(encodeProposal(seal)), fromHex(incarnation)])
}

/**
 * Verifies that a majority of a segment's shards has voted for its seal. A seal that doesn't change the stream needs no
 * votes.
 *
 * @throws {InvalidCertificateError} if votes are missing, repeated, or not those of the shards for this seal
 */
export async function verifyVotes (sealed: EndingSegment, seal: Seal, verify: VerifySignature): Promise<void> {
  const { segment, descriptor: { shards } } = sealed
  if (changesOf(sealed, seal).length > 0) {
    const signedBy = (incarnation: string): Uint8Array => voteBytes(segment, seal, incarnation)
    await verifyMajority({ segment, signatures: seal.votes ?? [] }, shards, signedBy, verify)
  }
}
