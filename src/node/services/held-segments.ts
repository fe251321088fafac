import { successorOf } from '../../actors/lifecycle/open-proof.js'
import { HELD_PAGE } from '../../chain/pb/options.pb.js'
import { hostAmong, hostOf } from '../../base/members.js'
import type { ShardManager } from '../../actors/lifecycle/shard-manager.js'
import type { ShardPeers } from '../../actors/ports.js'
import type { Members } from '../../base/members.js'
import type { Shard, StreamId } from '../../chain/index.js'
import type { CatalogActor } from '../../cluster/catalog.js'
import type { Directory } from '../../directory/directory.js'
import type { AskHeld, HeldSegment } from '../../protocols/admin/service.js'
import type { Storage } from '../../storage/segment-store.js'
import type { SealedSegments } from '../../actors/sealed/sealed-segments.js'
import type { ListedSegment, SegmentList } from '../../actors/sealed/segment-list.js'

export interface HeldOptions {
  readonly shards: Pick<ShardManager, 'owner' | 'owners'>
  readonly segments: SegmentList
  readonly sealedSegments: SealedSegments
  readonly directory: Pick<Directory, 'cache'>
  readonly members: Members
  readonly peers: Pick<ShardPeers, 'isUp'>
  readonly catalog: Pick<CatalogActor, 'streams' | 'ownNameOf'>
  readonly storage: Pick<Storage, 'fileBytes' | 'shard'>
  /** peer id of this node */
  readonly self: string
}

type Found = Omit<HeldSegment, 'name' | 'bytes' | 'lacks'> & { readonly stream: StreamId }

/** Returns true if a segment with these shards was written to the peer that a request is about. */
type WrittenThere = (shards: readonly Shard[]) => boolean

/** The segment that a seal names, if any. */
interface Successor {
  readonly stream: StreamId
  readonly next: Awaited<ReturnType<typeof successorOf>>
}

/** Returns one page of the segments that a node holds or should hold, as far as this node knows, ordered by id. */
export async function heldBy (
  { peer, after = '' }: AskHeld,
  options: HeldOptions
): Promise<HeldSegment[]> {
  const { catalog, storage, members, peers, self } = options
  const isDown = peer !== self && !peers.isUp(peer)
  // A node inherits the single copies of its retired cells. While it is down, it can't report them itself.
  const { formerCells = [] } = members.cells().find(({ peerId }) => peerId === peer) ?? {}
  const inherited = new Set(isDown ? formerCells : [])
  const isThere: WrittenThere = shards =>
    shards.some(({ peerId }) => peerId === peer || (shards.length === 1 && inherited.has(peerId)))
  const listed = listedSegments(peer, isThere, after, options)
  const planned = await plannedSegments(isThere, options)
  const unlisted = unlistedSegments(isThere, options)
  const moved = isDown ? [...await movedSegments(isThere, options), ...announcedSegments(peer, options)] : []
  const page = firstPageOf([...listed, ...planned, ...unlisted, ...moved].filter(({ segment }) => segment > after))

  return await Promise.all(page.map(async ({ stream, ...held }) => ({
    ...held,
    name: catalog.ownNameOf(stream) ?? '',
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
  isThere: WrittenThere,
  after: string,
  { shards: manager, segments, sealedSegments, members, self }: HeldOptions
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
      segments.of(stream).at(-1)!.number === number
    const isHolder = !isOpen && segments.holdersOf(entry, all).some(({ peerId }) => peerId === peer)
    // a copy that is on its way to other nodes may still be the only one
    const isKeptHere = peer === self && sealedSegments.serves(segment)
    if (!isThere(shards) && !isHolder && !isKeptHere) {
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

/** Returns the peer's segments that are about to open. They will need a majority of their shards. */
async function plannedSegments (isThere: WrittenThere, { shards: manager, segments }: HeldOptions): Promise<Found[]> {
  const sealing = await Promise.all(
    [...manager.owners].filter(({ status: { sealAppended } }) => sealAppended).map(async ({ stream, store }) => ({
      stream,
      next: await successorOf(store)
    }))
  )

  return unlistedSuccessors(isThere, sealing, segments)
}

function unlistedSuccessors (isThere: WrittenThere, successors: readonly Successor[], segments: SegmentList): Found[] {
  return successors.flatMap(({ stream, next }) =>
    next == null || segments.get(next.segment) != null || !isThere(next.descriptor.shards) ? [] : [{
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
}

/**
 * Returns the first segments that the catalog places on the peer, and that this node's lists lack. Otherwise no node
 * might report their streams. Such a stream may have grown or been trimmed since its genesis.
 */
function unlistedSegments (isThere: WrittenThere, { segments, catalog }: HeldOptions): Found[] {
  return [...catalog.streams].filter(({ stream, genesis: { descriptor } }) =>
    segments.getKept(stream) == null && !segments.isArchived(stream, 0) && isThere(descriptor.shards)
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
}

/**
 * Returns the segments with which streams of a single copy have moved to a peer that is down. Only that peer lists
 * them, but the seals before them name them.
 */
async function movedSegments (isThere: WrittenThere, { segments, sealedSegments }: HeldOptions): Promise<Found[]> {
  const newest = [...segments.streams].flatMap(stream => segments.of(stream).at(-1) ?? [])
  const successors: Successor[] = []
  for (const { stream, segment, number, shards } of newest) {
    if (shards.length === 1 && sealedSegments.serves(segment) && !segments.isArchived(stream, number + 1)) {
      successors.push({ stream, next: await successorOf(await sealedSegments.store(segment)) })
    }
  }

  return unlistedSuccessors(isThere, successors, segments)
}

/**
 * Returns the open segments with a single copy that the peer has announced. If the segments before them are archived,
 * no other node has the seals that name them.
 */
function announcedSegments (peer: string, { segments, catalog, directory: { cache } }: HeldOptions): Found[] {
  return [...catalog.streams].flatMap(({ stream }) => {
    const tail = cache.tailOf(stream)?.master === peer ? cache.readTail(stream) : undefined
    if (tail?.shards.length !== 1 || !segments.isArchived(stream, 0)) {
      return []
    }
    const { segment, number } = tail
    const isKnown = segments.get(segment) != null || segments.hasLater(stream, tail)

    return isKnown || segments.isArchived(stream, number)
      ? []
      : [{ segment, stream, number, isOpen: true, isHere: false, copies: 1, shards: 1 }]
  })
}
