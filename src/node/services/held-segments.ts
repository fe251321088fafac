import { HELD_PAGE } from '../../chain/pb/options.pb.js'
import { hostAmong, hostOf } from '../../base/members.js'
import type { ShardManager } from '../../actors/lifecycle/shard-manager.js'
import type { Members } from '../../base/members.js'
import type { Shard, StreamId } from '../../chain/index.js'
import type { CatalogActor } from '../../cluster/catalog.js'
import type { AskHeld, HeldSegment } from '../../protocols/admin/service.js'
import type { Storage } from '../../storage/segment-store.js'
import type { SealedSegments } from '../../actors/sealed/sealed-segments.js'
import type { ListedSegment, SegmentList } from '../../actors/sealed/segment-list.js'
import type { StreamHeads } from '../../actors/sealed/stream-heads.js'
import type { KnownSegment } from '../../protocols/directory/seal-walk.js'
import type { FeatureList, UnfinishedHandover } from '../feature-list.js'

export interface HeldOptions {
  readonly shards: Pick<ShardManager, 'owner'>
  readonly segments: SegmentList
  readonly sealedSegments: SealedSegments
  readonly heads: Pick<StreamHeads, 'of' | 'isLocked'>
  readonly members: Members
  readonly catalog: Pick<CatalogActor, 'streams' | 'ownNameOf'>
  readonly storage: Pick<Storage, 'fileBytes' | 'shard'>
  readonly features: Pick<FeatureList, 'handovers'>
  /** peer id of this node */
  readonly self: string
}

type Found = Omit<HeldSegment, 'name' | 'bytes' | 'lacks'> & { readonly stream: StreamId }

/** Returns one page of the segments that a node holds or should hold, as far as this node knows, ordered by id. */
export async function heldBy (
  { peer, after = '' }: AskHeld,
  options: HeldOptions
): Promise<HeldSegment[]> {
  const { catalog, storage, features, self } = options
  const handovers = peer === self ? await features.handovers() : []
  const listed = listedSegments(peer, after, options)
  const coming = unlistedHeads(options)
    .filter(({ descriptor }) => hasShardOn(descriptor.shards, peer))
    .map(asOpen)
  const all = [...listed, ...coming, ...handovers.map(asHandover)]
  const page = firstPageOf(all.filter(({ segment }) => segment > after))

  return await Promise.all(page.map(async held => ({
    ...held,
    name: catalog.ownNameOf(held.stream) ?? '',
    bytes: storage.fileBytes(held.segment) ?? 0,
    lacks: peer === self && await storage.shard(held.segment) == null
  })))
}

function firstPageOf (found: readonly Found[]): Found[] {
  return found.toSorted((a, b) => a.segment < b.segment ? -1 : 1).slice(0, HELD_PAGE)
}

/** Returns at least the first page of the peer's segments after an id, among those in this node's lists. */
function listedSegments (
  peer: string,
  after: string,
  { shards: manager, heads, segments, sealedSegments, members, self }: HeldOptions
): Found[] {
  // treat a draining node as if it stayed, to get the segments that it holds now
  const cells = members.cells()
  const node = hostAmong(cells, peer)
  const isOwnCell = peer === self && node !== self
  const isNodeDraining = cells.some(({ peerId, isDraining }) => peerId === node && isDraining === true)
  const all = cells.map(member =>
    member.peerId === peer || (isNodeDraining && hostOf(member) === node) ? { ...member, isDraining: false } : member
  )

  const describe = (entry: ListedSegment): Found[] => {
    const { segment, stream, number, shards } = entry
    if (segments.isArchived(stream, number)) {
      return []
    }
    const owner = manager.owner(segment)
    const isOpen = owner?.certificate == null && sealedSegments.record(segment)?.certifiedEnd == null &&
      segments.of(stream).at(-1)!.number === number && !heads.isLocked(stream)
    const isHolder = !isOpen && segments.holdersOf(entry, all).some(({ peerId }) => peerId === peer)
    // a copy that is on its way to other nodes may still be the only one
    const isKeptHere = peer === self && sealedSegments.serves(segment)
    if (!hasShardOn(shards, peer) && !isHolder && !isKeptHere) {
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
      shards: shards.length,
      ...isOwnCell && { dueHolders: segments.holdersOf(entry, cells).map(({ peerId }) => peerId) }
    }]
  }

  let found: Found[] = []
  // Once a page is full, the holders of segments with higher ids don't have to be computed.
  let last: string | undefined
  for (const entry of segments.all()) {
    if (entry.segment > after && (last == null || entry.segment < last)) {
      found.push(...describe(entry))
    }
    if (found.length === 2 * HELD_PAGE) {
      found = firstPageOf(found)
      last = found.at(-1)!.segment
    }
  }

  return found
}

/** Returns the open segments of the streams of which this node lists nothing. */
function unlistedHeads ({ heads, segments, catalog }: HeldOptions): KnownSegment[] {
  return [...catalog.streams].flatMap(({ stream }) => {
    const head = segments.has(stream) ? undefined : heads.of(stream)
    return head == null || head.isLocked ? [] : [head]
  })
}

function asOpen ({ stream, segment, descriptor: { number, baseHeight, settings, shards } }: KnownSegment): Found {
  return {
    segment,
    stream,
    number,
    isOpen: true,
    isHere: false,
    copies: settings.replication,
    copiesAsOf: baseHeight,
    shards: shards.length
  }
}

function asHandover ({ listed: { segment, stream, number, shards }, reason }: UnfinishedHandover): Found {
  return { segment, stream, number, isOpen: false, isHere: false, copies: 0, shards: shards.length, handover: reason }
}

function hasShardOn (shards: readonly Shard[], peer: string): boolean {
  return shards.some(({ peerId }) => peerId === peer)
}
