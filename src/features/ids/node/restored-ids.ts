/**
 * A restore can bring back records with ids, but no id log: the partition got its first id after the backup had listed
 * the streams. So before records of such a partition are removed, its master searches the window for an id once, and
 * creates the id log if it finds one.
 */
import { forgetPurged } from '../../../actors/runtime/forget-purged.js'
import { withDeadline } from '../../../base/deadline.js'
import { BusyError } from '../../../base/errors.js'
import { idLogName, idWindowMsOf } from '../../../chain/index.js'
import { windowStartHeight } from './id-index.js'
import { IdRecords } from './id-records.js'
import type { SegmentOwner } from '../../../actors/shard/segment-owner.js'
import type { Recovery, StreamId, Timestamp } from '../../../chain/index.js'
import type { Core } from '../../../node/feature.js'
import type { IdIndexes } from './id-indexes.js'

/** how long a request waits for a search, in ms. The search continues after that */
const SEARCH_WAIT_MS = 2_000

interface Search {
  readonly recovery: Recovery['id']
  readonly done: Promise<void>
  hasFoundNone: boolean
}

export class RestoredIds {
  readonly name = 'restored ids'
  readonly #core: Core
  readonly #indexes: IdIndexes
  readonly #searches = new Map<StreamId, Search>()
  readonly #stopped = new AbortController()

  constructor (core: Core, indexes: IdIndexes) {
    this.#core = core
    this.#indexes = indexes
    forgetPurged(core.events, this.#searches)
  }

  stop (): void {
    this.#stopped.abort(new BusyError('This node is stopping'))
  }

  /** Returns true if a partition without an id log may have restored ids, as far as this node knows. */
  mayHaveIds (stream: StreamId): boolean {
    const { catalog } = this.#core
    const settings = catalog.byStream(stream)?.genesis.descriptor.settings
    const recovery = catalog.lastRecoveryOf(stream)?.recovery
    if (recovery == null || settings?.content !== 'records') {
      return false
    }
    const search = this.#searches.get(stream)

    return recovery.timestamp >= this.#windowStart(stream) && catalog.byName(idLogName(settings.name)) == null &&
      !(search?.recovery === recovery.id && search.hasFoundNone)
  }

  /** Returns true if the records before a time have no restored ids that are in use. Otherwise it begins the search. */
  mayExpire (owner: SegmentOwner, before: Timestamp): boolean {
    if (!this.mayHaveIds(owner.stream) || before < this.#windowStart(owner.stream)) {
      return true
    }
    this.check(owner).catch(() => {/* the retention asks again */})

    return false
  }

  /** Resolves once a partition that has restored ids has an id log. @throws {BusyError} if that takes too long */
  async check (owner: SegmentOwner): Promise<void> {
    const { stream, descriptor: { settings } } = owner
    if (!this.mayHaveIds(stream)) {
      return
    }
    const { recovery } = this.#core.catalog.lastRecoveryOf(stream)!
    if (this.#searches.get(stream)?.recovery !== recovery.id) {
      this.#searches.set(stream, { recovery: recovery.id, done: this.#search(owner, recovery), hasFoundNone: false })
    }
    const { done } = this.#searches.get(stream)!
    const late = (): Error => new BusyError(`The restored records of ${settings.name} are being searched for ids`)
    await withDeadline(this.#core.clock, SEARCH_WAIT_MS, { late }, async () => await done)
  }

  async #search (owner: SegmentOwner, recovery: Recovery): Promise<void> {
    const { stream } = owner
    try {
      if (await this.#hasId(stream, recovery)) {
        await this.#indexes.of(this.#core.shards.tail(stream) ?? owner).loading
        this.#searches.delete(stream)
      } else if (this.#searches.get(stream)?.recovery === recovery.id) {
        this.#searches.get(stream)!.hasFoundNone = true
      }
    } catch (err) {
      this.#searches.delete(stream)
      throw err
    }
  }

  async #hasId (stream: StreamId, { cut }: Recovery): Promise<boolean> {
    const { signal } = this.#stopped
    const partition = await this.#core.client.openPartition(stream, { signal })
    const from = await windowStartHeight(partition, this.#windowStart(stream), signal)
    for await (const { records } of new IdRecords(this.#core, stream, id => id, signal).read(from, cut)) {
      if (records.length > 0) {
        return true
      }
    }

    return false
  }

  #windowStart (stream: StreamId): Timestamp {
    const { catalog, clock } = this.#core

    return clock.nowMicros() - 1000 * idWindowMsOf(catalog.byStream(stream)?.genesis.descriptor.settings ?? {})
  }
}
