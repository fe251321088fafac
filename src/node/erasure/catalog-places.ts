/** The places of which the catalog knows whether they have erased data. Every node gives the same answer for them. */
import { describeRetained, THE_STREAM } from '../../actors/maintenance/data-place.js'
import { startHeightOf, wholePipelineName } from '../../chain/index.js'
import { backups, labeledBackups } from '../../cluster/state/backups.js'
import { partOf } from '../../cluster/state/catalog-state.js'
import { erasures, isPending, referenceOf } from '../../cluster/state/erasures.js'
import { mayHaveUnlisted, members } from '../../cluster/state/members.js'
import { restores } from '../../cluster/state/restores.js'
import { hasMissedRecords, returns } from '../../cluster/state/returns.js'
import { isFoundedByFormer } from '../../former/cluster/former-catalog.js'
import { NOTHING_SEARCHED } from '../../protocols/admin/nothing-searched.js'
import { UNLISTED } from '../../protocols/admin/unlisted-places.js'
import { KEPT_TOMBSTONE } from './covered-request.js'
import { shell } from '../../base/shell.js'
import type { DataPlace, PlaceEntry } from '../../actors/maintenance/data-place.js'
import type { StreamHeads } from '../../actors/sealed/stream-heads.js'
import type { StreamId } from '../../chain/index.js'
import type { LeftInBackup } from '../../chain/pb/catalog.pb.js'
import type { CatalogActor } from '../../cluster/catalog.js'
import type { Copier } from '../../cluster/state/copiers.js'
import type { CoveredRequest } from './covered-request.js'
import type { MergedRequests } from './merged-requests.js'

const SAME_REFERENCE = 'with the same reference (if it has none: erasure-NUMBER)'
const ERASE_COMMAND = `${shell`catenary stream erase ${THE_STREAM}`} ${SAME_REFERENCE}. ` +
  'Without a key or a header, add --searched'
const ERASE_THERE = `Find them, and run ${ERASE_COMMAND}`
const TRIM_THERE = `${ERASE_THERE}. If they aren't erasable, trim them first`

const DELETE_FORMER_BACKUP = 'it is of 0.4.0, so no erasure reaches it. An operator has to delete it with all ' +
  'versions, and run catenary backup forget'

export interface CatalogPlacesOptions {
  /** peer id of this cell */
  readonly self: string
  readonly catalog: CatalogActor
  readonly heads: Pick<StreamHeads, 'of'>
}

/** The requests that are still pending, and those that have to be repeated. */
export class Requests implements DataPlace {
  readonly #options: CatalogPlacesOptions
  readonly #merged: MergedRequests

  constructor (options: CatalogPlacesOptions, merged: MergedRequests) {
    this.#options = options
    this.#merged = merged
  }

  entries ([root, ...targets]: readonly StreamId[]): PlaceEntry[] {
    // No person can search a purged target. The nodes record that as a search which has seen nothing.
    const searchable = targets.filter(target => this.#options.catalog.byStream(target) != null)

    return [
      ...this.#pending(root!),
      ...this.#interrupted(root!, new Set(searchable)),
      ...this.#toRepeat(root!, `Repeat the erasure ${SAME_REFERENCE}`),
      ...searchable.flatMap(target => this.#toRepeat(target, ERASE_THERE))
    ]
  }

  #pending (stream: StreamId): PlaceEntry[] {
    return this.#options.catalog.erasuresOf(stream).filter(isPending).map(
      ({ height: request, dueAt: until, isTombstone }): PlaceEntry => ({
        kind: 'request',
        name: `the request ${request}`,
        ...isTombstone === true ? KEPT_TOMBSTONE : { state: 'waiting', detail: 'it can be canceled' },
        request,
        until
      })
    )
  }

  #interrupted (root: StreamId, targets: ReadonlySet<StreamId>): PlaceEntry[] {
    const { all, merged, partial } = partOf(this.#options.catalog.state, erasures)
    const unrepeated = [...partial.values()].filter(({ repeatedBy }) => repeatedBy == null)

    return unrepeated.flatMap(({ height: request, stream, reference }): PlaceEntry[] => {
      const option = shell`--reference ${reference}`
      const detail = `its erasure hasn't reached all records. Unless its command still runs, repeat it with ${option}`
      const place = { kind: 'stream', stream, state: 'action', detail } as const
      if (all.has(request)) {
        return stream === root || targets.has(stream) ? [{ ...place, request }] : []
      }
      // A target needs no such entry, because its merged partial requests don't count as a search.
      return stream === root ? [{ ...place, below: merged.get(root)!.due + 1 }] : []
    })
  }

  #toRepeat (stream: StreamId, remedy: string): PlaceEntry[] {
    const recent = this.#options.catalog.erasuresOf(stream)
      .filter(({ canceled, searchedFrom }) => canceled == null && searchedFrom != null)
    // A later search with the same reference replaces an earlier one.
    const newest = new Map([...this.#merged.doubtfulSearches(stream), ...recent].map(one => [referenceOf(one), one]))

    return [...newest.values()].flatMap(search => this.#unsearched(search, remedy))
  }

  /** Returns an entry if the stream has records that the erasure's search couldn't see, or has had them since. */
  #unsearched (search: CoveredRequest, remedy: string): PlaceEntry[] {
    const { catalog } = this.#options
    const { stream, height: request, searchedFrom } = search
    const place = { kind: 'stream', stream, request } as const
    const missed = searchedFrom === NOTHING_SEARCHED ? catalog.byStream(stream) : undefined
    if (missed?.purgeAt != null) {
      const detail = "it is removed, and can't be searched. It can be undeleted"
      return [{ ...place, state: 'waiting', detail, until: missed.purgeAt }]
    }
    if (missed == null && !hasMissedRecords(partOf(catalog.state, returns), search)) {
      return []
    }

    return [{ ...place, state: 'action', detail: `records have returned that the search couldn't see. ${remedy}` }]
  }
}

/** The streams to which pipelines, dead letters and transactions have written results. */
export class Targets implements DataPlace {
  readonly #options: CatalogPlacesOptions

  constructor (options: CatalogPlacesOptions) {
    this.#options = options
  }

  entries (streams: readonly StreamId[]): PlaceEntry[] {
    const graph = this.#options.catalog.copyGraph()
    const covered = new Set(streams)

    return streams.filter(stream => graph.target(stream) != null).flatMap(about => {
      const copiers = graph.to(about).filter(({ source }) => covered.has(source))
      return copiers.length === 0 ? [] : [...this.#unsearched(about), ...this.#forPeople(about, copiers)]
    })
  }

  /** Returns what the nodes still have to find, or to confirm. */
  #unsearched (about: StreamId): PlaceEntry[] {
    const { catalog, self } = this.#options
    const graph = catalog.copyGraph()
    const until = catalog.byStream(about)?.purgeAt
    const detail = until == null
      ? 'two nodes have to find the copies'
      : "it is removed, and can't be searched. It can be undeleted"
    const place = { kind: 'stream', state: 'waiting', about, detail, until } as const
    const open = graph.open(about).map(({ source, since }) => ({ ...place, stream: source, since }))
    // This node's own find counts even if two other nodes have reported that there is nothing.
    const node = catalog.member(self)?.host ?? self
    const own = graph.target(about)!.reports.find(report => report.node === node && report.found.length > 0)
    const unconfirmed = own == null || catalog.isPurged(about)
      ? []
      : graph.to(about).map(({ source }) => ({ ...place, stream: source, since: own.foundSince }))

    return [...open, ...unconfirmed]
  }

  /** Returns what the nodes can't erase, and the entries that say what they have erased. */
  #forPeople (about: StreamId, copiers: readonly Copier[]): PlaceEntry[] {
    const { catalog, heads } = this.#options
    const { untraced, kept, keptEnd, whole } = catalog.copyGraph().target(about)!
    const head = heads.of(about)
    if (head == null) {
      return [] // It is purged, and the nodes record that as a search.
    }
    const place = { kind: 'stream', about } as const
    const action = { ...place, state: 'action', isSettledByErasure: true } as const
    const remedy = head.descriptor.settings.erasable === true ? ERASE_THERE : TRIM_THERE
    const trimmed = `trimmed files and backups may still have its copies. Run ${ERASE_COMMAND}`
    // Only a search after the trim makes the target's trimmed files and the backups' older runs count.
    const ofKept: PlaceEntry[] = startHeightOf(head.descriptor) >= keptEnd
      ? [{ ...action, trimmedTo: keptEnd, detail: trimmed }]
      : this.#kept(about)

    return [
      ...copiers.filter(({ kind }) => kind === 'transactions' && about === whole)
        .map(({ source: stream, height: since }) => (
          { ...action, stream, since, detail: `a group's transactions have written results to it. ${remedy}` }
        )),
      ...untraced.map(({ source: stream, since, below }) => (
        { ...action, stream, since, below, detail: `it has results of records that are gone. ${remedy}` }
      )),
      ...kept.flatMap(({ source: stream, since, below }) => ofKept.map(entry => ({ ...entry, stream, since, below }))),
      ...copiers.map((copier): PlaceEntry => ({ ...place, state: 'done', detail: describeCopies(copier) }))
    ]
  }

  /** No erasure follows a kept copy, so the targets behind it keep theirs too. */
  #kept (about: StreamId): PlaceEntry[] {
    const place = { kind: 'stream', state: 'kept' } as const
    const behind = [...this.#options.catalog.copyGraph().after([about])].filter(target => target !== about)

    return [
      { ...place, about, detail: "its copies aren't erasable, and stay until a trim" },
      ...behind.map(target => ({ ...place, about: target, detail: 'it may have results of the copies that are kept' }))
    ]
  }
}

function describeCopies ({ kind, name }: Copier): string {
  if (kind === 'pipeline') {
    return `the results of the pipeline ${wholePipelineName(name)}`
  }

  return kind === 'deadLetters' ? 'the dead letters' : 'the results of transactions'
}

/**
 * The streams that wait for a restore. They concern all erasures, because no node knows yet which of their records
 * will be back, and which ones the restore will cut off.
 */
export class AwaitedStreams implements DataPlace {
  readonly #options: CatalogPlacesOptions

  constructor (options: CatalogPlacesOptions) {
    this.#options = options
  }

  entries (): PlaceEntry[] {
    const { catalog } = this.#options
    const awaited = [...partOf(catalog.state, restores).keys()]
    const place = { kind: 'stream', name: 'the streams that wait for a restore' } as const
    const purgeTimes = awaited.flatMap(stream => catalog.byStream(stream)?.purgeAt ?? [])
    if (purgeTimes.length < awaited.length) {
      const detail = 'they may have copies. An operator has to finish catenary restore, or remove them'
      return [{ ...place, state: 'action', detail }]
    }
    if (awaited.length === 0) {
      return []
    }
    const until = purgeTimes.reduce((last, time) => Math.max(last, time))

    return [{ ...place, state: 'waiting', detail: 'they are removed, and may have copies', until }]
  }
}

/** The backups and standbys, by their last reports. */
export class Backups implements DataPlace {
  readonly #options: CatalogPlacesOptions

  constructor (options: CatalogPlacesOptions) {
    this.#options = options
  }

  entries (streams: readonly StreamId[]): PlaceEntry[] {
    const { catalog } = this.#options

    return labeledBackups(partOf(catalog.state, backups)).flatMap(
      ({ label, isStandby, isFormer, erasures: reported }): PlaceEntry[] => {
        const { erasedBelow: since = 0, left = [] } = reported ?? {}
        const place = { kind: 'backup', name: `the ${isStandby ? 'standby' : 'backup'} ${label}` } as const
        if (isFormer === true) {
          return [{ ...place, state: 'action', detail: DELETE_FORMER_BACKUP }]
        }
        const detail = 'its next run erases the data. If it was deleted, an operator has to run catenary backup forget'
        const behind = streams.filter(stream => (catalog.lastDue.get(stream) ?? -1) >= since)

        return [
          { ...place, state: 'done', detail: 'no run has the data' },
          ...behind.map((stream): PlaceEntry => ({ ...place, state: 'waiting', stream, since, detail })),
          ...left.map(one => ({ ...place, since: one.since, ...describeLeft(one, catalog.state.cluster) }))
        ]
      }
    )
  }
}

/** The cluster's id stands for what the backup has from before a restore, which concerns all streams. */
function describeLeft (
  { stream: named, lockedUntil }: LeftInBackup,
  cluster: StreamId
): Pick<PlaceEntry, 'stream' | 'state' | 'detail' | 'until'> {
  const stream = named === cluster ? undefined : named
  if (lockedUntil == null) {
    const reason = stream == null
      ? "older runs are from before a restore, and their files may have copies that the cluster doesn't know"
      : "older runs may have records that the search couldn't see"
    return { stream, state: 'waiting', detail: `${reason}. They expire, or a lower --keep deletes them` }
  }

  return { stream, ...describeRetained(lockedUntil === 0 ? undefined : lockedUntil) }
}

const UNLISTED_PLACES: PlaceEntry = {
  kind: 'node',
  name: 'the former nodes, backups and archives that are newer than the restored backup',
  state: 'action',
  detail:
    `the cluster can't list them. An operator has to wipe or delete any, and run ${shell`catenary node forget ${UNLISTED}`}`
}

const UNLISTED_BY_FORMER: PlaceEntry = {
  kind: 'backup',
  name: 'other backups of 0.4.0, and the results of its deleted groups and untraced pipelines',
  state: 'action',
  detail:
    `the cluster can't list them. An operator has to delete or erase any, and run ${shell`catenary node forget ${UNLISTED}`}`
}

const FORMER_ARCHIVE: PlaceEntry = {
  kind: 'archive',
  name: 'the former archive',
  state: 'action',
  detail: 'no erasure reaches it. An operator has to run catenary archive enable --take-over, or delete it with all ' +
    'versions and run catenary archive forget'
}

const ARCHIVE_OF_FORMER: PlaceEntry = {
  ...FORMER_ARCHIVE,
  detail: `${FORMER_ARCHIVE.detail}. An archive of 0.4.0 can't be taken over`
}

/**
 * The data directories of removed nodes, in which nothing is erased, and the places that a restore has forgotten. They
 * concern all streams, because a newer stream may have been filled with the records of one that was lost.
 */
export class FormerNodes implements DataPlace {
  readonly #options: CatalogPlacesOptions

  constructor (options: CatalogPlacesOptions) {
    this.#options = options
  }

  entries (): PlaceEntry[] {
    const { catalog } = this.#options
    const part = partOf(catalog.state, members)
    const { formerNames, formerHosts } = part
    const listed = catalog.unforgotten.map((peerId): PlaceEntry => {
      const name = formerNames.get(peerId) ?? peerId
      if (formerHosts.has(peerId)) {
        return { kind: 'node', name: `the former cell ${name}`, state: 'waiting', detail: 'its node deletes its files' }
      }
      const detail = `an operator has to wipe its disk, and run ${shell`catenary node forget ${peerId}`}`

      return { kind: 'node', name: `the former node ${name}`, state: 'action', detail }
    })
    const isMigrated = isFoundedByFormer(catalog.state.genesis)
    const archive = isMigrated ? ARCHIVE_OF_FORMER : FORMER_ARCHIVE

    return [
      ...listed,
      ...catalog.archive.formerArchives > 0 ? [archive] : [],
      ...mayHaveUnlisted(part) ? [UNLISTED_PLACES] : [],
      ...mayHaveUnlisted(part) && isMigrated ? [UNLISTED_BY_FORMER] : []
    ]
  }
}
