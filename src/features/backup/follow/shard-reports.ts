import { majority } from '../../../chain/index.js'
import type { DescribedSegment, Height, StreamId } from '../../../chain/index.js'
import type { ClientContext } from '../../../client/client-context.js'
import type { ShardStatus } from '../../../protocols/admin/service.js'
import type { PeerAddresses } from '../../../protocols/directory/service.js'

/** how long a light run waits for a node or a stream, in ms */
export const LIGHT_PATIENCE_MS = 2_000

type ShardReport = ShardStatus & { readonly peerId: string }

/** Where all open shards of a cluster end, according to one request to each node. No report is verified. */
export class ShardReports {
  /** the open shards of each node that has answered, by the node's peer id and by stream */
  readonly #byPeer = new Map<string, ReadonlyMap<StreamId, readonly ShardStatus[]>>()

  static async collect (
    { connector, router }: ClientContext,
    peers: readonly PeerAddresses[],
    signal: AbortSignal
  ): Promise<ShardReports> {
    const reports = new ShardReports()
    const status = async (peer: PeerAddresses, signal: AbortSignal) => await connector.status(peer, signal)
    await Promise.allSettled(peers.map(async peer => {
      const { shards } = await router.ask(peer, status, signal, LIGHT_PATIENCE_MS)
      const open = shards.filter(({ state }) => state === 'opened')
      reports.#byPeer.set(peer.peerId, Map.groupBy(open, ({ stream }) => stream))
    }))
    signal.throwIfAborted()

    return reports
  }

  hasAnswerOf (peerId: string): boolean {
    return this.#byPeer.has(peerId)
  }

  hasMaster (stream: StreamId): boolean {
    return [...this.#byPeer.values()].some(shards => shards.get(stream)?.some(({ role }) => role === 'master'))
  }

  /** Returns true if a segment has a master and a majority of its shards. */
  isServed (segment: DescribedSegment): boolean {
    const own = this.#of(segment).filter(report => report.segment === segment.segment)

    return isMajority(own, segment) && own.some(({ role }) => role === 'master')
  }

  /**
   * Returns true if a stream still ends at this height of an open segment. A majority isn't enough for that, because it
   * could consist of a shard that lies and a shard that lags. So no other shard may have more blocks.
   */
  endsAt (segment: DescribedSegment, end: Height): boolean {
    // The segment after a recovery begins above the stream's last block.
    const expected = Math.max(end, segment.descriptor.baseHeight)
    const agreeing = this.#of(segment).filter(report => report.segment === segment.segment && report.end === expected)

    return isMajority(agreeing, segment) && this.peerBeyond(segment, end) == null
  }

  /** Returns the peer id of a shard of the segment that reports blocks from this height on, if there is one. */
  peerBeyond (segment: DescribedSegment, end: Height): string | undefined {
    const reports = this.#of(segment)
    // A shard that has missed an election may have blocks that were never committed.
    const isOutdated = ({ epoch }: ShardReport): boolean =>
      isMajority(reports.filter(other => other.epoch > epoch), segment)

    return reports.find(report => report.bytes > 0 && report.end > end && !isOutdated(report))?.peerId
  }

  /** Returns one report for each shard of a segment: the report of the stream's newest segment on the shard's node. */
  #of ({ stream, descriptor }: DescribedSegment): ShardReport[] {
    return descriptor.shards.flatMap(({ peerId }) => {
      const newest = this.#byPeer.get(peerId)?.get(stream)?.reduce((a, b) => b.number > a.number ? b : a)
      return newest == null ? [] : [{ ...newest, peerId }]
    })
  }
}

function isMajority (reports: readonly ShardReport[], { descriptor }: DescribedSegment): boolean {
  return reports.length >= majority(descriptor.shards.length)
}
