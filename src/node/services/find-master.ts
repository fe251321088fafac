import { StreamNotFoundError, StreamUnavailableError } from '../../base/errors.js'
import type { ShardManager } from '../../actors/lifecycle/shard-manager.js'
import type { Clock } from '../../base/clock.js'
import type { StreamId } from '../../chain/index.js'
import type { Directory } from '../../directory/directory.js'
import type { StreamExistenceCache } from '../../directory/stream-existence-cache.js'
import type { PeerAddresses } from '../../protocols/directory/service.js'

const LOOKUP_TIMEOUT_MS = 5_000

export interface FindMasterOptions {
  readonly directory: Directory
  readonly existence: StreamExistenceCache
  readonly shards: Pick<ShardManager, 'firstMasterOf'>
  readonly addressesOf: (peer: string) => readonly string[]
  readonly clock: Clock
}

/** Finds a stream's master on behalf of a peer that wants to write. Rejects if the stream is unknown. */
export async function findMaster (
  stream: StreamId,
  peer: string,
  { directory, existence, shards, addressesOf, clock }: FindMasterOptions
): Promise<PeerAddresses | undefined> {
  const announced = directory.masterOf(stream)
  if (announced != null) {
    return announced
  }
  // Partitions are created by the hundred, and their first writes would each make this node ask all other nodes.
  const first = shards.firstMasterOf(stream)
  if (first != null) {
    return { peerId: first, addresses: addressesOf(first) }
  }

  return await existence.lookFor(peer, async () => {
    await existence.demandForWriting(stream)
    const { master } = await directory.lookup(
      { key: { stream }, limit: 1 },
      { signal: clock.timeout(LOOKUP_TIMEOUT_MS) }
    ).catch((err: unknown) => {
      // only the catalog can deny a stream: a node that has just started may have had no other node to ask
      throw err instanceof StreamNotFoundError ? new StreamUnavailableError(stream, [], [], { cause: err }) : err
    })

    return master
  })
}
