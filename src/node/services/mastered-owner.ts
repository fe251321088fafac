import { NotMasterError, StreamLockedError, StreamNotFoundError } from '../../base/errors.js'
import { internalStreamError } from '../../chain/admin-changes.js'
import { CATALOG_NAME } from '../../chain/index.js'
import type { ShardManager } from '../../actors/lifecycle/shard-manager.js'
import type { SegmentOwner } from '../../actors/shard/segment-owner.js'
import type { Members } from '../../base/members.js'
import type { StreamId } from '../../chain/index.js'
import type { CatalogActor } from '../../cluster/catalog.js'
import type { PeerAddresses } from '../../protocols/directory/service.js'
import type { CatalogStream } from '../components/catalog-stream.js'
import type { StreamHeads } from '../../actors/sealed/stream-heads.js'

export interface MasteredOwnerOptions {
  readonly cluster: StreamId
  readonly shards: Pick<ShardManager, 'tail'>
  readonly heads: Pick<StreamHeads, 'isLocked'>
  readonly catalog: Pick<CatalogActor, 'byStream'>
  readonly catalogStream: Pick<CatalogStream, 'catchUp'>
  readonly members: Pick<Members, 'addressesOf'>
  readonly findMaster: (stream: StreamId, peer: string) => Promise<PeerAddresses | undefined>
}

/**
 * Returns the owner of the stream's open segment, if this node is its master.
 *
 * @param what - a word for the error message "catalog can't be …", such as `locked`
 * @throws {NotMasterError} {@link StreamLockedError} {@link StreamNotFoundError}
 * @throws {InvalidArgumentError} for the catalog
 */
export async function masteredOwner (
  { heads, shards, catalog, catalogStream, cluster, members, findMaster }: MasteredOwnerOptions,
  stream: StreamId,
  caller: string,
  what: string
): Promise<SegmentOwner> {
  const owner = shards.tail(stream)
  if (stream === cluster) {
    throw internalStreamError(CATALOG_NAME, what)
  }
  if (owner == null) {
    if (heads.isLocked(stream)) {
      throw new StreamLockedError(stream)
    }
    if (catalog.byStream(stream) == null) {
      await catalogStream.catchUp()
    }
    if (catalog.byStream(stream) == null) {
      throw new StreamNotFoundError(stream)
    }
    const master = await findMaster(stream, caller)
    throw new NotMasterError(stream, master?.peerId, master?.addresses)
  }
  if (owner.role !== 'master') {
    throw new NotMasterError(stream, owner.master, owner.master == null ? [] : members.addressesOf(owner.master))
  }

  return owner
}
