/**
 * Decides which nodes may append in the name of a coordinator of transactions. Only the shards of that coordinator's
 * stream may. This must be checked, because such appends need no permission, and their sequences determine which of the
 * coordinator's records count as written.
 */
import { NotAllowedError } from '../../base/errors.js'
import { coordinatorNumberOf, TRANSACTION_STREAM_PREFIX } from '../../chain/index.js'
import type { Clock } from '../../base/clock.js'
import type { Shard, StreamId } from '../../chain/index.js'
import type { ShardManager } from '../../actors/lifecycle/shard-manager.js'
import type { CoreClient } from '../../client/core-client.js'
import type { CatalogActor } from '../../cluster/catalog.js'
import type { CatalogStream } from '../components/catalog-stream.js'

/**
 * How long a looked-up list of a coordinator's shards is used, in ms. A node that is no longer one of them is accepted
 * for at most this long.
 */
const KNOWN_MS = 60_000
const TIMEOUT_MS = 5_000

export interface CoordinatorShardsOptions {
  readonly shards: Pick<ShardManager, 'tail'>
  readonly catalog: Pick<CatalogActor, 'byName'>
  readonly catalogStream: Pick<CatalogStream, 'recheck'>
  readonly client: Pick<CoreClient, 'openPartition'>
  readonly clock: Clock
}

export class CoordinatorShards {
  readonly #options: CoordinatorShardsOptions
  /** the shards of each coordinator by its number, as certified seals have proven them */
  readonly #known = new Map<number, { readonly shards: readonly Shard[], readonly untilMs: number }>()

  constructor (options: CoordinatorShardsOptions) {
    this.#options = options
  }

  /**
   * Returns true if the peer is already known to be a shard of the coordinator that uses this producer id. If it
   * returns false, call `check`, which looks the shards up.
   */
  has (peer: string, producer: Uint8Array): boolean {
    const { shards, clock } = this.#options
    const stream = this.#streamOf(producer)
    const known = this.#known.get(coordinatorNumberOf(producer))
    const isIn = (list: readonly Shard[] = []): boolean => list.some(({ peerId }) => peerId === peer)

    return stream != null &&
      (isIn(shards.tail(stream)?.descriptor.shards) ||
        (known != null && clock.nowMs() < known.untilMs && isIn(known.shards)))
  }

  /** Finds the coordinator's present shards. @throws {NotAllowedError} if the peer isn't one of them */
  async check (peer: string, producer: Uint8Array, target: StreamId): Promise<void> {
    const { catalogStream, client, clock } = this.#options
    if (this.#streamOf(producer) == null) {
      await catalogStream.recheck()
    }
    const stream = this.#streamOf(producer)
    if (stream != null) {
      const signal = clock.timeout(TIMEOUT_MS)
      const { shards } = await (await client.openPartition(stream, { signal })).provenDescriptor(signal)
      this.#known.set(coordinatorNumberOf(producer), { shards, untilMs: clock.nowMs() + KNOWN_MS })
    }
    if (!this.has(peer, producer)) {
      throw new NotAllowedError(peer, 'write as a coordinator of transactions to', target)
    }
  }

  #streamOf (producer: Uint8Array): StreamId | undefined {
    return this.#options.catalog.byName(`${TRANSACTION_STREAM_PREFIX}${coordinatorNumberOf(producer)}`)?.stream
  }
}
