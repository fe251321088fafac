/** Asks every place about a partition's erasures, and makes this node's statement of their answers. */
import { THE_STREAM } from '../../actors/maintenance/data-place.js'
import { formatCount } from '../../base/format-count.js'
import { digestOfErasures, groupOfStream, groupStreamName, kindOf, wholeNameOf } from '../../chain/index.js'
import { LEFT_MAX } from '../../chain/pb/options.pb.js'
import { partOf } from '../../cluster/state/catalog-state.js'
import { erasures } from '../../cluster/state/erasures.js'
import { allPartitionsOf } from '../../cluster/state/partitions.js'
import { AwaitedStreams, Backups, FormerNodes, Requests, Targets } from './catalog-places.js'
import { ErasureCoverage, reportedErasures } from './erasure-coverage.js'
import { MergedRequests } from './merged-requests.js'
import { dueErasureAt } from '../services/erasures.js'
import { shell } from '../../base/shell.js'
import { placesAboutRequests } from './request-places.js'
import type { Erasure } from '../../cluster/state/erasures.js'
import type { Access } from '../../access/access.js'
import type { DataPlace, PlaceEntry } from '../../actors/maintenance/data-place.js'
import type { Members } from '../../base/members.js'
import type { ErasureStatement, StatedPlace, StreamId } from '../../chain/index.js'
import type { CatalogPlacesOptions } from './catalog-places.js'
import type { CoveredEntry } from './erasure-coverage.js'

/** The beginning of its id tells one hidden stream from another. */
const HIDDEN_ID_LENGTH = 9

export interface ErasureReporterOptions extends CatalogPlacesOptions {
  /** everything that this node destroys itself */
  readonly eraser: DataPlace
  readonly access: Pick<Access, 'may'>
  readonly members: Pick<Members, 'cells' | 'nodes'>
}

type Stated = Omit<ErasureStatement, 'cluster' | 'peerId' | 'incarnation' | 'nonce' | 'time'>

export class ErasureReporter {
  readonly #options: ErasureReporterOptions
  readonly #merged: MergedRequests
  readonly #places: ReadonlyArray<Requests | Targets | AwaitedStreams | Backups | FormerNodes>

  constructor (options: ErasureReporterOptions) {
    this.#options = options
    this.#merged = new MergedRequests(options.catalog)
    const requests = new Requests(options, this.#merged)
    this.#places = [
      requests,
      new Targets(options),
      new AwaitedStreams(options),
      new Backups(options),
      new FormerNodes(options)
    ]
  }

  /**
   * Returns what this node states about a partition's erasures.
   *
   * @param reader - the peer that has asked. The result only names the streams that this peer may find
   * @param reference - only covers the erasures with this reference @default all
   */
  async state (stream: StreamId, reader: string, reference?: string): Promise<Stated> {
    const { catalog, eraser, members } = this.#options
    const asOf = catalog.end
    const coverage = this.coverageOf(stream, reference)
    const due = coverage.erasures.filter(erasure => erasure.due != null)
    const erasuresDigest = this.#digestOf(stream, reference == null ? undefined : due)
    const erasedPartitions = coverage.erasures.length === 0 ? 0 : 1 + this.#otherErasedPartitions(stream, reference)
    // The catalog is asked first. A copy that it counts as found is then certain to be among this node's own work.
    const shared = [...this.inCatalog(coverage), ...this.#omittedOriginal(stream, reference)]
    const own = new Set(coverage.erasures.length === 0 ? [] : await eraser.entries(coverage.streams))
    const records = formatCount(due.reduce((sum, { blocks }) => sum + blocks, 0), 'record')
    const detail = `${records}, on ${formatCount(members.nodes().length, 'node')}`
    const places = coverage.select([{ kind: 'stream', state: 'done', stream, detail }, ...shared, ...own])
      .map(covered => this.#placeOf(covered, stream, reader, own.has(covered.entry) && covered.entry.state !== 'done'))

    return {
      stream,
      name: this.#titleOf(stream),
      reference,
      asOf,
      places: limited([...this.#aboutRequests(stream, reference), ...places]),
      groups: this.#groupsOf(stream),
      members: members.cells().map(({ peerId }) => ({ peerId, name: catalog.member(peerId)?.name ?? peerId })),
      erasuresDigest,
      erasedPartitions
    }
  }

  /** @param reference - only covers the erasures with this reference @default all */
  coverageOf (stream: StreamId, reference?: string): ErasureCoverage {
    return new ErasureCoverage(this.#options.catalog, this.#merged, stream, reference)
  }

  /** Returns the entries of the places for which the catalog answers. */
  inCatalog ({ streams }: ErasureCoverage): PlaceEntry[] {
    return this.#places.flatMap(place => place.entries(streams))
  }

  /** `erasure-N` repeats a request without a reference, which a report by that reference doesn't cover. */
  #omittedOriginal (stream: StreamId, reference: string | undefined): PlaceEntry[] {
    const { catalog } = this.#options
    const [, digits] = /^erasure-(\d+)$/.exec(reference ?? '') ?? []
    const original = partOf(catalog.state, erasures).all.get(Number(digits))
    if (original?.reference !== '' || !allPartitionsOf(catalog.allStreams, stream).includes(original.stream)) {
      return []
    }
    const detail = "it has no reference, so this report doesn't cover it. Ask for the report without a reference"

    return [{ kind: 'request', name: `the request ${original.height}`, state: 'action', detail }]
  }

  /** Returns what a reader has to know about the requests in all partitions of the stream. */
  #aboutRequests (stream: StreamId, reference: string | undefined): StatedPlace[] {
    const { catalog } = this.#options
    const all = allPartitionsOf(catalog.allStreams, stream).flatMap(one => catalog.erasuresOf(one))

    return placesAboutRequests(reference == null ? all : all.filter(one => one.reference === reference), reference)
  }

  #otherErasedPartitions (stream: StreamId, reference: string | undefined): number {
    const { catalog } = this.#options
    const all = allPartitionsOf(catalog.allStreams, stream)

    return all.filter(other => other !== stream && reportedErasures(catalog, other, reference).length > 0).length
  }

  /** @param some - the due erasures to cover @default all, whose hash the catalog's state has */
  #digestOf (stream: StreamId, some?: readonly Erasure[]): Uint8Array {
    const { catalog } = this.#options
    if (some == null) {
      return catalog.erasedSummaryOf(stream)?.digest ?? digestOfErasures([])
    }
    const indexes = some.flatMap(({ index }) => index ?? []).sort((a, b) => a - b)

    return digestOfErasures(indexes.map(index => dueErasureAt(catalog, stream, index)))
  }

  #placeOf (covered: CoveredEntry, root: StreamId, reader: string, isOwn: boolean): StatedPlace {
    const { access, catalog } = this.#options
    const { entry, erasures: concerned, since, isSelective } = covered
    const { kind, state, until } = entry
    const named = entry.about ?? entry.stream ?? root
    const about = catalog.byStream(named)?.genesis.companionOf ?? named
    const isVisible = about === root || access.may(reader, 'audit', { stream: about }) ||
      access.may(reader, 'find', { stream: about })
    const whole = catalog.byStream(about)?.genesis.partitionOf ?? about
    const wholeName = isVisible ? this.#wholeNameOf(about) : `a hidden stream (${whole.slice(0, HIDDEN_ID_LENGTH)})`
    const name = entry.name ?? (about === root ? catalog.ownNameOf(root) ?? root : wholeName)
    // The name of a pipeline says as much as that of its target.
    const word = shell`${wholeName}`
    const detail = state === 'done' && !isVisible ? 'the copies' : entry.detail.replaceAll(THE_STREAM, () => word)
    const only = isSelective && concerned.length <= LEFT_MAX ? concerned.map(({ height }) => height) : []

    return { kind, name, state, detail, until, isOwn, since, only }
  }

  /** The statement of a removed stream has no genesis, so only this text shows which partitions belong together. */
  #titleOf (stream: StreamId): string {
    const { catalog } = this.#options
    const named = catalog.byStream(stream)
    if (named == null) {
      return allPartitionsOf(catalog.allStreams, stream)[0]!
    }
    const name = this.#wholeNameOf(stream)

    return named.purgeAt == null ? name : `${name} (${named.genesis.partitionOf ?? stream})`
  }

  #wholeNameOf (stream: StreamId): string {
    const named = this.#options.catalog.byStream(stream)

    return named == null ? stream : wholeNameOf(named.genesis.descriptor.settings)
  }

  #groupsOf (stream: StreamId): string[] {
    const { catalog } = this.#options
    const named = catalog.byStream(stream)
    if (named == null || named.purgeAt != null) {
      return []
    }
    const prefix = groupStreamName(named.name, '')

    return [...catalog.streams].filter(({ name }) => name.startsWith(prefix) && kindOf(name).name === 'group')
      .map(({ name }) => groupOfStream(name))
  }
}

/** Joins the places that have the same line, and replaces those for which a statement has no room. */
function limited (places: readonly StatedPlace[]): StatedPlace[] {
  const lines = Map.groupBy(places, ({ since, only, ...line }) => JSON.stringify([line, only]))
  const all = [...lines.values()].map(alike =>
    alike.reduce((first, place) => place.since < first.since ? place : first)
  )
  if (all.length <= LEFT_MAX) {
    return all
  }
  const unfinished = all.filter(({ state }) => state !== 'done')
  const more = { kind: 'request', name: 'further places', detail: 'a statement has no room for them' } as const

  return unfinished.length <= LEFT_MAX
    ? unfinished
    : [...unfinished.slice(0, LEFT_MAX - 1), { ...more, state: 'waiting', isOwn: false, since: 0, only: [] }]
}
