/**
 * A node that takes over an indexed stream has to read its whole archive, which can take hours. Meanwhile, the stream's
 * former nodes keep their indexes and answer its searches, and their drains wait.
 */
import { withTimeout } from '../../../../base/deadline.js'
import { FIND } from '../../../../protocols/find/calls.js'
import type { ShardCatalog } from '../../../../actors/ports.js'
import type { SealedSegments } from '../../../../actors/sealed/sealed-segments.js'
import type { ListedSegment, SegmentList } from '../../../../actors/sealed/segment-list.js'
import type { StreamHeads } from '../../../../actors/sealed/stream-heads.js'
import type { Clock } from '../../../../base/clock.js'
import type { Members } from '../../../../base/members.js'
import type { StreamId } from '../../../../chain/index.js'
import type { CoreClient } from '../../../../client/core-client.js'
import type { UnfinishedHandover } from '../../../../node/feature-list.js'
import type { Storage } from '../../../../storage/segment-store.js'

const PROBE_TIMEOUT_MS = 3_000
/** A search for a key that no record has only succeeds with all indexes, and loads nothing from the archive. */
const UNKNOWN_KEY = { digest: '0'.repeat(64) }
const REASON = 'its other nodes are still building the key indexes of its archive'

export interface IndexHandoverOptions {
  /** peer id of this node */
  readonly self: string
  readonly storage: Pick<Storage, 'keys'>
  readonly segments: Pick<
    SegmentList,
    'streams' | 'of' | 'newest' | 'around' | 'firstKept' | 'holdersOf' | 'isArchived'
  >
  readonly sealedSegments: Pick<SealedSegments, 'serves'>
  readonly heads: Pick<StreamHeads, 'confirm' | 'isLocked'>
  readonly catalog: Pick<ShardCatalog, 'whyGone'>
  readonly members: Pick<Members, 'cells'>
  /** the node's own client */
  readonly client: Pick<CoreClient, 'context'>
  readonly clock: Clock
}

export class IndexHandover {
  readonly #options: IndexHandoverOptions

  constructor (options: IndexHandoverOptions) {
    this.#options = options
  }

  /** Returns the streams that still need this node's indexes. */
  async unfinished (): Promise<UnfinishedHandover[]> {
    const streams = [...this.#options.segments.streams].filter(stream => this.#canSearchArchived(stream))
    const found = await Promise.all(streams.map(async stream => {
      const listed = await this.isNeeded(stream) ? this.#lastArchived(stream) : undefined
      return listed == null ? [] : [{ listed, reason: REASON }]
    }))

    return found.flat()
  }

  /** Returns false once only other nodes serve a stream's searches, and each of them has shown that it can. */
  async isNeeded (stream: StreamId): Promise<boolean> {
    const { self, heads, catalog } = this.#options
    if (catalog.whyGone(stream) != null) {
      return false // No node answers a search of a removed stream.
    }
    const isConfirmed = await heads.confirm(stream)
    const archived = this.#lastArchived(stream)
    if (archived == null) {
      return false
    }
    const keepers = this.#keepersOf(stream)
    if (!isConfirmed || keepers.includes(self)) {
      return true
    }
    const answers = await Promise.all(keepers.map(async peer => await this.#hasIndexes(peer, archived)))

    return answers.includes(false)
  }

  /** Returns true if this node has an archived segment's index, or its copy, which no drain moves to other nodes. */
  #canSearchArchived (stream: StreamId): boolean {
    const { storage, segments, sealedSegments } = this.#options
    if (this.#lastArchived(stream) == null) {
      return false
    }

    return storage.keys.hasKept(stream, Infinity) ||
      segments.of(stream).some(({ segment, number }) =>
        segments.isArchived(stream, number) && sealedSegments.serves(segment)
      )
  }

  /** Returns undefined unless the stream has a key index, and an archived segment that isn't trimmed. */
  #lastArchived (stream: StreamId): ListedSegment | undefined {
    const { segments } = this.#options
    if (segments.newest(stream)?.settings.keyIndex !== true) {
      return undefined
    }

    return segments.around(stream, ({ number }) => segments.isArchived(stream, number))[0]
  }

  #keepersOf (stream: StreamId): string[] {
    const { segments, heads, members } = this.#options
    const last = segments.of(stream).at(-1)!
    const keepers = heads.isLocked(stream) ? segments.holdersOf(last, members.cells()) : last.shards

    return keepers.map(({ peerId }) => peerId)
  }

  /** Returns true if a node can search all segments up to this one without asking other nodes. */
  async #hasIndexes (peer: string, { stream, baseHeight }: ListedSegment): Promise<boolean> {
    const { segments, client: { context: { connector, metadata } }, clock } = this.#options
    const request = {
      stream,
      selector: [[UNKNOWN_KEY]],
      from: segments.firstKept(stream)?.height ?? 0,
      to: baseHeight + 1,
      limit: 1,
      newestFirst: false,
      fresh: false,
      isForwarded: true
    }
    const search = withTimeout(
      clock,
      PROBE_TIMEOUT_MS,
      undefined,
      async signal => await connector.dialer(FIND).find(metadata.peer(peer), request, signal)
    )

    return await search.then(() => true, () => false)
  }
}
