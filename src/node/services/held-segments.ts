import { successorOf } from '../../actors/lifecycle/open-proof.js'
import { HELD_PAGE } from '../../chain/pb/options.pb.js'
import type { ShardManager } from '../../actors/lifecycle/shard-manager.js'
import type { Members } from '../../base/members.js'
import type { Shard } from '../../chain/index.js'
import type { CatalogActor } from '../../cluster/catalog.js'
import type { AskHeld, HeldSegment } from '../../protocols/admin/service.js'
import type { Storage } from '../../storage/segment-store.js'
import type { SealedSegments } from '../../actors/sealed/sealed-segments.js'
import type { SegmentList } from '../../actors/sealed/segment-list.js'

export interface HeldOptions {
  readonly shards: Pick<ShardManager, 'owner' | 'owners'>
  readonly segments: SegmentList
  readonly sealedSegments: SealedSegments
  readonly members: Members
  readonly catalog: Pick<CatalogActor, 'streams' | 'ownNameOf'>
  readonly storage: Pick<Storage, 'fileBytes' | 'shard'>
  /** peer id of this node */
  readonly self: string
}

/** Returns one page of the segments that a node holds or should hold, as far as this node knows, ordered by id. */
export async function heldBy (
  { peer, after = '' }: AskHeld,
  { shards: manager, segments, sealedSegments, members, catalog, storage, self }: HeldOptions
): Promise<HeldSegment[]> {
  // treat a draining node as if it stayed, to get the segments that it holds now
  const all = members.all().map(member => member.peerId === peer ? { ...member, isDraining: false } : member)
  const has = (shards: readonly Shard[]): boolean => shards.some(({ peerId }) => peerId === peer)

  const listed = [...segments.all()].flatMap(entry => {
    const { segment, stream, number, shards } = entry
    if (segments.isArchived(stream, number)) {
      return []
    }
    const owner = manager.owner(segment)
    const isOpen = owner?.certificate == null && sealedSegments.record(segment)?.certificate == null &&
      segments.of(stream).at(-1)!.number === number
    const isHolder = !isOpen && segments.holdersOf(entry, all).some(({ peerId }) => peerId === peer)
    // a copy that is on its way to other nodes may still be the only one
    const isKeptHere = peer === self && sealedSegments.serves(segment)
    if (!has(shards) && !isHolder && !isKeptHere) {
      return []
    }

    return [{
      segment,
      stream,
      number,
      isOpen,
      isHere: isOpen ? owner != null : sealedSegments.serves(segment),
      copies: segments.replicationOf(entry),
      copiesAsOf: segments.newest(stream)?.baseHeight,
      shards: shards.length
    }]
  })
  // include segments that are about to open, which will need a majority of their shards
  const sealing = await Promise.all(
    [...manager.owners].filter(({ status: { sealAppended } }) => sealAppended).map(async ({ stream, store }) => ({
      stream,
      next: await successorOf(store)
    }))
  )
  const planned = sealing.flatMap(({ stream, next }) =>
    next == null || segments.get(next.segment) != null || !has(next.descriptor.shards) ? [] : [{
      segment: next.segment,
      stream,
      number: next.descriptor.number,
      isOpen: true,
      isHere: false,
      copies: next.descriptor.settings.replication,
      copiesAsOf: next.descriptor.baseHeight,
      shards: next.descriptor.shards.length
    }]
  )
  // include streams without any known segment, by their genesis: otherwise no node would report them. They may have
  // grown or been trimmed since
  const unlisted = [...catalog.streams].filter(({ stream, genesis: { descriptor } }) =>
    segments.get(stream) == null && !segments.isArchived(stream, 0) && has(descriptor.shards)
  )
    .map(({ stream, genesis: { descriptor: { settings, shards } } }) => ({
      segment: stream,
      stream,
      number: 0,
      isOpen: !segments.has(stream),
      isHere: false,
      copies: segments.isTrimmed(stream, 0) ? 0 : settings.replication,
      shards: shards.length
    }))

  const page = [...listed, ...planned, ...unlisted].filter(({ segment }) => segment > after).sort((a, b) =>
    a.segment < b.segment ? -1 : 1
  ).slice(0, HELD_PAGE)

  return await Promise.all(page.map(async ({ stream, ...held }) => ({
    ...held,
    name: catalog.ownNameOf(stream) ?? '',
    bytes: storage.fileBytes(held.segment) ?? 0,
    lacks: peer === self && await storage.shard(held.segment) == null
  })))
}
