/** Reads and verifies what an archive has besides segments: the links of partitions, and statements of erasures. */

import { joined, union, without } from '../../../chain/heights.js'
import { confirmStream, decodeGenesis, decodePartitionLink, majority, readErasureFile } from '../../../chain/index.js'
import { unlessInvalid } from '../sources/archive-source.js'
import type { EvidenceKind } from '../../archive/store/layout.js'
import type { HeightRange, PartitionLink, Proof, StreamId, VerifySignature } from '../../../chain/index.js'

/** @internal */
export interface StoredEvidence {
  /** the stream's encoded genesis, whose hash is the stream's id */
  readonly genesisBytes: Uint8Array
  readonly verify: VerifySignature
  /** Returns the encoded genesis of another stream; undefined if that stream isn't stored. */
  readonly genesisOf: (stream: StreamId) => Promise<Uint8Array | undefined>
  /** Yields the stream's files of one kind. They may be forged. */
  readonly evidence: (kind: EvidenceKind) => AsyncIterable<Uint8Array>
}

/**
 * Returns a link that proves which stream a partition belongs to. Returns undefined for partition 0, which needs no
 * link, and if no valid link is stored.
 *
 * @param chain - the partition's verified seals, and its receipt
 */
export async function findPartitionLink (
  { genesisBytes, evidence, genesisOf, verify }: StoredEvidence,
  chain: Pick<Proof, 'seals'> & Partial<Pick<Proof, 'receipt'>>
): Promise<PartitionLink | undefined> {
  const { partitionOf } = decodeGenesis(genesisBytes)
  const ifValid = async (link: PartitionLink | undefined): Promise<PartitionLink | undefined> =>
    await confirmStream(partitionOf, { ...chain, genesisBytes, link }, verify).then(() => link)
  if (partitionOf == null) {
    return undefined
  }
  for await (const file of evidence('links')) {
    const link = await Promise.resolve(file).then(decodePartitionLink).then(ifValid).catch(unlessInvalid)
    if (link != null) {
      return link
    }
  }
  const whole = await genesisOf(partitionOf)

  return whole && await ifValid({ genesisBytes: whole, seals: [], signatures: [] }).catch(unlessInvalid)
}

/** Returns the heights of a stream whose erasure each node has signed, by the node's peer id. */
export async function readSignedErasures (
  { evidence, verify }: StoredEvidence,
  id: StreamId
): Promise<Map<string, HeightRange[]>> {
  const signed = new Map<string, HeightRange[]>()
  for await (const file of evidence('erasures')) {
    for (const { erasures, statements } of await readErasureFile(file, verify).catch(unlessInvalid) ?? []) {
      for (const { peerId } of statements.filter(({ stream }) => stream === id)) {
        signed.set(
          peerId,
          joined(
            [...signed.get(peerId) ?? [], ...erasures.flatMap(({ ranges }) => ranges)].sort((a, b) => a.from - b.from)
          )
        )
      }
    }
  }

  return signed
}

/** Returns the heights whose erasure a majority of these shards has signed, ascending. */
export function signedByMajority (
  signed: ReadonlyMap<string, readonly HeightRange[]>,
  shards: ReadonlyArray<{ readonly peerId: string }>
): HeightRange[] {
  /** for each number of signers, from one on: the heights that at least as many have signed */
  const byCount: HeightRange[][] = shards.map(() => [])
  for (const { peerId } of shards) {
    const own = signed.get(peerId) ?? []
    for (let count = byCount.length - 1; count >= 0; count--) {
      const gained = count === 0 ? own : without(own, without(own, byCount[count - 1]!))
      byCount[count] = [...union(byCount[count]!, gained)]
    }
  }

  return byCount[majority(shards.length) - 1]!
}
