import { NONCE_BYTES, readStatement } from '../../chain/index.js'
import { ADMIN } from '../../protocols/admin/calls.js'
import { COPY } from '../../protocols/copy/calls.js'
import { DIRECTORY } from '../../protocols/directory/calls.js'
import { OPEN } from '../../protocols/open/calls.js'
import { RESERVE } from '../../protocols/reserve/calls.js'
import { dialCalls } from '../../protocols/wire/calls.js'
import { callStreaming } from '../../protocols/wire/streaming-rpc.js'
import type { ShardPeers } from '../../actors/ports.js'
import type { Clock } from '../../base/clock.js'
import type { StreamId, VerifySignature } from '../../chain/index.js'
import type { Members } from '../../base/members.js'
import type { PeerAddresses } from '../../protocols/directory/service.js'
import type { Network } from '../../protocols/wire/network.js'
import type { Replicator } from '../../protocols/replicate/service.js'
import type {
  AskHeld,
  AskObstacles,
  CatalogSnapshotPart,
  HeldSegment,
  NodeStatus,
  StopObstacle
} from '../../protocols/admin/service.js'

/** Requests that a node sends to others. */
export interface NodePeers extends ShardPeers {
  /** Connects to a node of the cluster that may still be unknown here. @throws if it can't be reached */
  connect(peer: PeerAddresses, signal: AbortSignal): Promise<void>
  status(peer: string, signal: AbortSignal): Promise<NodeStatus>
  /** Requests the catalog's state at the start of its newest segment. */
  catalogSnapshot(peer: string, from: number | undefined, signal: AbortSignal): Promise<CatalogSnapshotPart | undefined>
  /** Asks a node whether it objects to a stop: for the segments that it is master of, or because it stops itself. */
  askObstacles(peer: string, asked: AskObstacles, signal: AbortSignal): Promise<readonly StopObstacle[]>
  /** Requests one page of the segments that a node holds or should hold. */
  askHeld(peer: string, asked: AskHeld, signal: AbortSignal): Promise<readonly HeldSegment[]>
}

export interface NodePeersOptions {
  readonly network: Network
  readonly hub: Replicator
  readonly addressesOf: (peer: string) => readonly string[]
  readonly members: Members
  readonly cluster: StreamId
  readonly verify: VerifySignature
  readonly clock: Clock
}

export function networkPeers (options: NodePeersOptions): NodePeers {
  const { network, members, cluster, verify, clock } = options
  const { open } = dialCalls(network, OPEN)
  const { reserve, room, release, vote } = dialCalls(network, RESERVE)
  const { lookup, seals } = dialCalls(network, DIRECTORY)
  const { attest, status, catalogSnapshot, askObstacles, askHeld } = dialCalls(network, ADMIN)
  const at = (peerId: string): PeerAddresses => ({ peerId, addresses: options.addressesOf(peerId) })

  return {
    send: (peer, segment, message) => options.hub.send(peer, segment, message),
    isUp: peer => options.hub.isUp(peer),
    incarnationOf: peer => options.hub.incarnationOf(peer),
    cells: () => members.cells(),
    membersAsOf: () => members.asOf,
    attest: async (peerId, segments, signal) => {
      const nonce = clock.randomHex(NONCE_BYTES)
      return await readStatement(
        await attest(at(peerId), { segments, nonce }, signal),
        { cluster, peerId, nonce },
        verify
      )
    },
    open: async (peer, request, signal) => {
      await open(at(peer), request, signal)
    },
    reserve: async (peer, request, signal) => await reserve(at(peer), request, signal),
    room: async (peer, signal) => await room(at(peer), signal),
    release: async (peer, key, signal) => {
      await release(at(peer), key, signal)
    },
    vote: async (peer, request, signal) => await vote(at(peer), request, signal),
    lookup: async (peer, request, signal) => await lookup(at(peer), request, signal),
    seals: async (peer, request, signal) => await seals(at(peer), request, signal),
    copy: (peer, segment, from, signal) => callStreaming(network, COPY, at(peer), { segment, from }, signal),
    connect: async (peer, signal) => {
      await status(peer, signal)
    },
    status: async (peer, signal) => await status(at(peer), signal),
    catalogSnapshot: async (peer, from, signal) => await catalogSnapshot(at(peer), { from }, signal),
    askObstacles: async (peer, asked, signal) => await askObstacles(at(peer), asked, signal),
    askHeld: async (peer, asked, signal) => await askHeld(at(peer), asked, signal)
  }
}
