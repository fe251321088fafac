/** What a node may do while it erases copies, although it has neither the permission `erase` nor `append`. */
import { countNodes } from '../../base/members.js'
import { authorOf } from '../../chain/index.js'
import { isErasureTombstone } from '../../chain/records/erasure-tombstone.js'
import { partOf } from '../../cluster/state/catalog-state.js'
import { members } from '../../cluster/state/members.js'
import type { Frame, StreamId } from '../../chain/index.js'
import type { CatalogActor } from '../../cluster/catalog.js'

export type CatalogWithCopies = Pick<CatalogActor, 'copyGraph' | 'member' | 'state'>

/** Returns true if the peer is a node that may erase copies in a partition now, because another node has found them. */
export function mayEraseCopies (catalog: CatalogWithCopies, stream: StreamId, peer: string): boolean {
  const member = catalog.member(peer)
  const target = member == null ? undefined : catalog.copyGraph().target(stream)
  if (target == null) {
    return false
  }
  const own = member!.host ?? peer

  return countNodes([...partOf(catalog.state, members).members.values()]) === 1 ||
    target.reports.some(({ node, found }) => node !== own && found.length > 0 && catalog.member(node) != null)
}

/** Returns true if a frame only has tombstones of erasures that the peer has signed. */
export function hasOnlyTombstonesOf (peer: string, frame: Frame, stream: StreamId): boolean {
  return [...frame.data()].every(data => isErasureTombstone(data) && authorOf(data, stream) === peer)
}
