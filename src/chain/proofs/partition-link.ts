/**
 * Ties a partition other than partition 0 to its stream's id, which is that of partition 0. The partition's genesis
 * names that id, but anyone can invent a genesis. So a majority of the shards of one segment of partition 0 must have
 * signed for the partition, which an honest node does only if its catalog lists the partition.
 */
import { InvalidProofError } from '../../base/errors.js'
import { concat, fromHex, fromText } from '../bytes.js'
import { majority } from '../seals/descriptor.js'
import { decodeGenesis, streamIdOf } from '../seals/genesis.js'
import { idToHash } from '../ids.js'
import type { Certificate, ShardSignature } from '../seals/certificate.js'
import type { Descriptor } from '../seals/descriptor.js'
import type { StreamId } from '../ids.js'
import type { CertifiedSeal } from '../seals/seal-chain.js'

const DOMAIN = fromText('catenary/partition/1')

/** The evidence that a partition belongs to a stream. */
export interface PartitionLink {
  /** the genesis of partition 0, and the seals that lead to one of its segments */
  readonly genesisBytes: Uint8Array
  readonly seals: readonly CertifiedSeal[]
  /**
   * the signatures with which the copies of that segment of partition 0 confirm the partition. It is empty if the same
   * nodes have signed the partition's own certificates
   */
  readonly signatures: readonly ShardSignature[]
}

/** Returns the bytes with which a shard confirms that its catalog has a partition. */
export function partitionClaimBytes (partition: StreamId, incarnation: string): Uint8Array {
  return concat([DOMAIN, idToHash(partition), fromHex(incarnation)])
}

/** Returns true if a majority of a segment's shards is among the signers of verified certificates. */
export function haveSigned ({ shards }: Descriptor, certificates: readonly Certificate[]): boolean {
  const signers = new Set(certificates.flatMap(({ signatures }) => signatures.map(({ peerId }) => peerId)))

  return shards.filter(({ peerId }) => signers.has(peerId)).length >= majority(shards.length)
}

/**
 * Checks a list of partitions from a cluster or an archive against their geneses, and returns their numbers. The owner
 * of the nodes' keys can confirm any invented partition. Without this check, they could keep an auditor's tokens in one
 * stream, and present another history next to it.
 *
 * @throws {InvalidProofError} unless each was created as a different partition of the stream `whole`
 */
export function checkPartitionList (whole: StreamId, geneses: readonly Uint8Array[]): number[] {
  const ids = new Map<number, StreamId>()
  for (const bytes of geneses) {
    const id = streamIdOf(bytes)
    const { partitionOf = id, descriptor: { settings: { partition = 0 } } } = decodeGenesis(bytes)
    if (partitionOf !== whole) {
      throw new InvalidProofError(`${id} is listed as a partition of ${whole}, but it wasn't created as one`)
    }
    if (ids.has(partition)) {
      throw new InvalidProofError(
        `${
          ids.get(partition)
        } and ${id} both claim to be partition ${partition} of ${whole}. Either a restore has lost one of them, or one is invented. Verify each partition on its own, by the id that you know`
      )
    }
    ids.set(partition, id)
  }

  return [...ids.keys()]
}
