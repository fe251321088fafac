import { Directory } from '../../directory/directory.js'
import { CONNECTED_MAX } from '../../directory/lookup.js'
import type { SealedSegments } from '../../actors/sealed/sealed-segments.js'
import type { SegmentList } from '../../actors/sealed/segment-list.js'
import type { StreamHeads } from '../../actors/sealed/stream-heads.js'
import type { CertificateVerifier } from '../../actors/ports.js'
import type { Clock } from '../../base/clock.js'
import type { Events } from '../../base/events.js'
import type { Logger } from '../../base/log.js'
import type { Members } from '../../base/members.js'
import type { SegmentId, Signer, StreamId, VerifySignature } from '../../chain/index.js'
import type { CatalogActor } from '../../cluster/catalog.js'
import type { HostPorts } from '../node-parts.js'
import type { NodePeers } from './node-peers.js'

/** An announcement in the DHT asks 20 members twice. Asking this many costs about the same, and is much rarer. */
const SMALL_CELLS_MAX = 48

export interface CreateDirectoryOptions {
  /** peer id of this node */
  readonly self: string
  readonly signer: Signer
  readonly verify: VerifySignature
  readonly certificateVerifier: CertificateVerifier
  readonly members: Members
  readonly peers: NodePeers
  readonly host: HostPorts
  readonly catalog: CatalogActor
  readonly segments: SegmentList
  readonly sealedSegments: Pick<SealedSegments, 'held'>
  readonly heads: Pick<StreamHeads, 'mayHaveEnded'>
  readonly events: Events<
    { 'stream:purged': StreamId, 'segment:dropped': SegmentId, 'segments:loaded': unknown, 'members:changed': unknown }
  >
  readonly clock: Clock
  readonly log: Logger
}

/** Creates a node's directory. */
export function createDirectory (node: CreateDirectoryOptions): Directory {
  const { self, signer, verify, members, host, segments, heads, events, clock, log } = node
  const isSmall = (): boolean =>
    members.nodes().length <= CONNECTED_MAX + 1 && members.cells().length <= SMALL_CELLS_MAX
  const directory = new Directory({
    signer,
    verify,
    checkForFork: async certificate => {
      await node.certificateVerifier.checkForFork(certificate)
    },
    clock,
    dialer: {
      connected: () => host.connected().filter(peer => members.has(peer)),
      areAllUp: () => members.cells().every(({ peerId }) => peerId === self || node.peers.isUp(peerId)),
      remember: async peer => {
        await host.remember(peer)
      },
      ask: async (peer, request, signal) => await node.peers.lookup(peer, request, signal)
    },
    catalog: {
      isMember: peer => members.has(peer),
      streamOf: name => node.catalog.byName(name)?.stream,
      nameOf: stream => node.catalog.nameOf(stream),
      genesisOf: stream => node.catalog.genesisOf(stream)
    },
    shardsOf: segment => segments.get(segment)?.shards,
    mayHaveEnded: (stream, tail) => heads.mayHaveEnded(stream, tail),
    news: host.news,
    content: host.content,
    isSmall,
    onError: (err, what) => {
      log('%s: %e', what, err)
    }
  })
  events.on('stream:purged', stream => {
    directory.forget(stream)
    directory.prune(other => node.catalog.isPurged(other))
  })
  events.on('segment:dropped', segment => directory.withdraw(segment))
  const provideAll = (): void => {
    for (const segment of node.sealedSegments.held.served) {
      directory.provide(segment, true)
    }
  }
  events.on('segments:loaded', provideAll)
  let wasSmall = isSmall()
  events.on('members:changed', () => {
    if (wasSmall && !isSmall()) {
      provideAll()
    }
    wasSmall = isSmall()
  })

  return directory
}
