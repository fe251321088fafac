/** Which partitions get copies of which, and which of them still have to be searched, by one state of the catalog. */
import { partOf } from './state/catalog-state.js'
import { copiers } from './state/copiers.js'
import { erasures } from './state/erasures.js'
import { recoveries } from './state/recoveries.js'
import { returns } from './state/returns.js'
import { stepsSince } from './state/steps.js'
import { streams } from './state/streams.js'
import type { Height, StreamId } from '../chain/index.js'
import type { TargetRecord } from '../chain/pb/catalog.pb.js'
import type { CatalogState } from './state/catalog-state.js'
import type { Copier } from './state/copiers.js'

/** A copier whose source has erasures for which a partition of its target wasn't searched yet. */
export interface OpenCopier extends Copier {
  /** these erasures became due at this height in the catalog, or later */
  readonly since: Height
}

export class CopyGraph {
  readonly #state: CatalogState
  readonly #lastDue: ReadonlyMap<StreamId, Height>
  readonly #bySource: ReadonlyMap<StreamId, readonly Copier[]>
  readonly #byTarget: ReadonlyMap<StreamId, readonly Copier[]>
  readonly #byWhole: ReadonlyMap<StreamId, readonly TargetRecord[]>

  /** @param lastDue - for each stream, the last height in the catalog at which an erasure or a search became due */
  constructor (state: CatalogState, lastDue: ReadonlyMap<StreamId, Height>) {
    const { all, targets } = partOf(state, copiers)
    this.#state = state
    this.#lastDue = lastDue
    this.#bySource = Map.groupBy([...all.values()], ({ source }) => source)
    this.#byTarget = Map.groupBy([...all.values()], ({ target }) => target)
    this.#byWhole = Map.groupBy([...targets.values()], ({ whole }) => whole)
  }

  /** Returns how far a partition was searched; undefined unless it gets copies. */
  target (stream: StreamId): TargetRecord | undefined {
    return partOf(this.#state, copiers).targets.get(stream)
  }

  /** Returns the copiers that read a partition. */
  from (source: StreamId): readonly Copier[] {
    return this.#bySource.get(source) ?? []
  }

  /** Returns the copiers that may write to a partition. */
  to (stream: StreamId): Copier[] {
    const ids = new Set([stream, this.target(stream)?.whole ?? stream])

    return [...ids].flatMap(id => this.#byTarget.get(id) ?? [])
  }

  /** Returns the partitions that a copier may write to. */
  partitionsOf ({ target }: Pick<Copier, 'target'>): StreamId[] {
    return this.#byWhole.get(target)?.map(({ stream }) => stream) ?? [target]
  }

  /** Returns the partitions that get copies from these ones, directly or indirectly, the nearest first. */
  after (sources: Iterable<StreamId>): Set<StreamId> {
    const reached = new Set<StreamId>()
    const targets = new Set<StreamId>()
    const visited = new Set(sources)
    for (const source of visited) {
      for (const copier of this.from(source).filter(({ target }) => !targets.has(target))) {
        targets.add(copier.target)
        for (const stream of this.partitionsOf(copier)) {
          reached.add(stream)
          visited.add(stream)
        }
      }
    }

    return reached
  }

  /** Returns the partitions from which one gets copies, directly or indirectly. */
  before (stream: StreamId): Set<StreamId> {
    const reached = new Set(this.to(stream).map(({ source }) => source))
    for (const target of reached) {
      this.to(target).forEach(({ source }) => reached.add(source))
    }

    return reached
  }

  /**
   * Returns true if a partition is in a cycle, and no request before it has become due since a height in the catalog.
   * Each recorded search makes the further targets search too, so what is left to search for is only an echo.
   */
  hasOnlyEchoes (stream: StreamId, since: Height): boolean {
    const { summaries } = partOf(this.#state, erasures)
    const upstream = this.before(stream)

    return upstream.has(stream) && [...upstream].every(source => (summaries.get(source)?.lastDue ?? -1) < since)
  }

  /**
   * Follows the copies back to their sources. For each stream on the way, returns the height from which its erasures
   * may have led to what became due in `stream` from the height `since` on.
   *
   * @param among - the sources to follow @default all
   */
  sincesUpstream (stream: StreamId, since: Height, among?: ReadonlySet<StreamId>): Map<StreamId, Height> {
    const sinces = new Map([[stream, since]])
    const changed = [stream]
    for (const target of changed) {
      const passes = stepsSince(this.target(target)?.passes ?? [], sinces.get(target)!)
      const inSources = Math.min(...passes.map(({ value }) => value))
      for (const { source } of this.to(target).filter(({ source }) => among?.has(source) ?? true)) {
        if (inSources < (sinces.get(source) ?? Infinity)) {
          sinces.set(source, inSources)
          changed.push(source)
        }
      }
    }

    return sinces
  }

  /**
   * Returns the height in the catalog below which the nodes have passed all erasures on to the streams before a
   * partition; Infinity if they have passed on all. Removed streams are left out, because nothing is copied from them.
   */
  passedBelow (stream: StreamId): Height {
    const { byId } = partOf(this.#state, streams)

    return [...this.before(stream)].filter(one => byId.has(one) && byId.get(one)!.purgeAt == null)
      .flatMap(one => this.open(one))
      .flatMap(({ source, since }) => [...this.sincesUpstream(source, since).values()])
      .reduce((first, since) => Math.min(first, since), Infinity)
  }

  /** Returns the height in the catalog below which the copies of all erasures are due in a partition. */
  searchedBelow (stream: StreamId): Height {
    return this.ifCurrent(stream, this.target(stream)?.searchedBelow ?? 0)
  }

  /** Returns 0 instead of a search's `below` if a recovery or a restore has followed, which may bring copies back. */
  ifCurrent (stream: StreamId, below: Height): Height {
    const recoveredAt = partOf(this.#state, recoveries).get(stream)?.all.at(-1)?.height ?? -1
    // A locked stream returns without a recovery.
    const mayHaveReturned = partOf(this.#state, streams).byId.get(stream)?.hasReturned ?? this.target(stream)?.wasPurged
    const returnedAt = mayHaveReturned === true ? partOf(this.#state, returns).get(stream)?.at(-1)?.last ?? -1 : -1

    return below > Math.max(recoveredAt, returnedAt) ? below : 0
  }

  /**
   * Returns the copiers for whose copies a partition has to be searched. The results of transactions can't be found, so
   * a person has to erase them. In a purged partition that is impossible, and the nodes record it as unsearched.
   */
  open (stream: StreamId): OpenCopier[] {
    const isPurged = partOf(this.#state, streams).purged.has(stream)
    if (isPurged && this.target(stream)?.wasPurged === true && this.hasOnlyEchoes(stream, this.searchedBelow(stream))) {
      return []
    }

    return this.to(stream)
      .filter(({ kind }) => kind !== 'transactions' || isPurged)
      .map(copier => ({ ...copier, since: Math.max(copier.height, this.#openSince(stream, copier, isPurged)) }))
      .filter(({ source, since }) => (this.#lastDue.get(source) ?? -1) >= since)
  }

  /** A purge opens the erasures again whose copies the nodes have had to leave, because backups may have these. */
  #openSince (stream: StreamId, { source, kind }: Copier, isPurged: boolean): Height {
    const searchedBelow = this.searchedBelow(stream)
    const target = this.target(stream)
    if (!isPurged || target == null || target.wasPurged === true) {
      return searchedBelow
    }
    const left = [...target.untraced, ...target.kept].filter(entry => entry.source === source)

    return kind === 'transactions' ? 0 : Math.min(searchedBelow, ...left.map(({ since }) => since))
  }
}
