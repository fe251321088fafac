/** The interface through which placement asks other nodes for disk space. */
import type { ReservationKey } from '../chain/index.js'
import type { FolderRoom, ReserveRequest } from '../protocols/reserve/service.js'
import type { Reservation } from '../storage/segment-store.js'
import type { PlacementMember } from './holders.js'

/** Reserves space for a segment on this node. */
export type RoomRequest = Reservation & Pick<ReserveRequest, 'keptFrom'>

export interface RoomPeers {
  isUp(peer: string): boolean
  /** every cell of every node, including this one. To count nodes, use `nodesOf` or `countNodes` */
  cells(): readonly PlacementMember[]
  /** the last incarnation reported for the peer's data directory; undefined while the peer is down */
  incarnationOf(peer: string): string | undefined
  reserve(peer: string, request: ReserveRequest, signal: AbortSignal): Promise<FolderRoom>
  /** Returns the free space of the peer's data directory. */
  room(peer: string, signal: AbortSignal): Promise<FolderRoom>
  release(peer: string, key: ReservationKey, signal: AbortSignal): Promise<void>
}
