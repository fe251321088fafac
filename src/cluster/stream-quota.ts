/** Checks the storage quota of a growing stream's creator. The catalog keeps the account, which all masters share. */
import { QuotaError } from '../base/errors.js'
import { idToHash } from '../chain/index.js'
import { hasRoomToReturn, isRoomBounded, mustAskForRoom, roomOf } from './state/stream-quotas.js'
import type { Clock } from '../base/clock.js'
import type { Logger } from '../base/log.js'
import type { StreamId } from '../chain/index.js'
import type { CatalogActor } from './catalog.js'
import type { StorageQuota } from '../actors/lifecycle/stream-accounts.js'
import type { CatalogWriter } from './catalog-writer.js'

export interface StreamQuotaOptions {
  readonly cluster: StreamId
  readonly catalog: Pick<CatalogActor, 'byStream' | 'rules'>
  readonly catalogStream: Pick<CatalogWriter, 'submit'>
  readonly clock: Pick<Clock, 'nowMicros'>
  readonly log: Logger
}

export class StreamQuota implements StorageQuota {
  readonly #options: StreamQuotaOptions

  constructor (options: StreamQuotaOptions) {
    this.#options = options
  }

  granted (stream: StreamId): number | undefined {
    const { cluster, catalog, clock } = this.#options
    const named = stream === cluster ? undefined : catalog.byStream(stream)

    return named != null && isRoomBounded(catalog.rules, named, clock.nowMicros()) ? roomOf(named) : undefined
  }

  /**
   * Reserves storage for a stream; `bytes` is the size of all copies together. Also resolves if the catalog can't be
   * reached, because that must not stop writers.
   *
   * @throws {QuotaError}
   */
  async reserve (stream: StreamId, bytes: number): Promise<void> {
    await this.#update(stream, bytes, mustAskForRoom)
  }

  /** Returns unused storage of a stream to the quota, if it is a considerable amount. */
  async release (stream: StreamId, bytes: number): Promise<void> {
    await this.#update(stream, bytes, hasRoomToReturn)
  }

  async #update (stream: StreamId, bytes: number, isDue: typeof mustAskForRoom): Promise<void> {
    const { cluster, catalog, catalogStream, clock, log } = this.#options
    const named = catalog.byStream(stream)
    if (stream === cluster || named == null || !isDue(catalog.rules, named, bytes, clock.nowMicros())) {
      return
    }

    try {
      await catalogStream.submit({ streamGrown: { streamId: idToHash(stream), roomBytes: bytes } })
    } catch (err) {
      if (err instanceof QuotaError && isDue === mustAskForRoom) {
        throw err
      }
      log('could not update the quota of %s: %e', named.name, err)
    }
  }
}
