/**
 * One node's search of one partition for the copies of erased records. A node reports the copies that it finds to the
 * catalog, and requests their erasure if another node has reported them first. Once none is left, it reports that the
 * partition is searched.
 */
import { authorOf, idToHash, rangesWithin, startHeightOf } from '../../../chain/index.js'
import { ALL_HEIGHTS, isInAscending, joined, runsOf, without } from '../../../chain/heights.js'
import { isErasureTombstone } from '../../../chain/records/erasure-tombstone.js'
import { decodeRuns, encodeRuns } from '../../../chain/run-codec.js'
import { deleteUncoveredKeys } from '../../../client/admin/key-erasure.js'
import { hashAt } from '../../../client/read/hash-at.js'
import { partOf } from '../../../cluster/state/catalog-state.js'
import { FOUND_RUNS_MAX } from '../../../cluster/state/copiers.js'
import { recoveries } from '../../../cluster/state/recoveries.js'
import { searches, unsearchedBelow } from '../../../cluster/state/searches.js'
import { stepsSince } from '../../../cluster/state/steps.js'
import { NOTHING_SEARCHED } from '../../../protocols/admin/nothing-searched.js'
import { COPIES } from '../protocol/calls.js'
import { CopyIndex } from './copy-index.js'
import type { WorkOutcome } from '../../../actors/runtime/keyed-job.js'
import type { Run } from '../../../chain/heights.js'
import type { DescribedSegment, Height, StreamId } from '../../../chain/index.js'
import type { CopiesSearched, SearchReport } from '../../../chain/pb/catalog.pb.js'
import type { Partition } from '../../../client/partition.js'
import type { OpenCopier } from '../../../cluster/copy-graph.js'
import type { Core } from '../../../node/feature.js'
import type { Copy, CopyIndexOptions, Piece } from './copy-index.js'

/** the reference of the requests with which the nodes erase copies */
export const COPIES_REFERENCE = 'copies-of-erased-records'
/** A round lasts at least this long, in ms, so that the erasures of that time share the next round's reports. */
const ROUND_MS = 3_000
/** the number of copies in one request, which leaves room for the tombstones of their keys */
const COPIES_AT_ONCE = FOUND_RUNS_MAX / 2

export type TargetSearchOptions =
  & Pick<Core, 'catalog' | 'catalogStream' | 'client' | 'clock' | 'members' | 'peers' | 'self' | 'shards'>
  & CopyIndexOptions

/** The erasures that the node searches for at present. Later ones wait for the next round, so that this one ends. */
interface Round {
  /** the round is for the erasures that became due from the height `since` in the catalog on, and below `below` */
  readonly since: Height
  readonly below: Height
  /** the heights of these erasures, by source */
  readonly erased: ReadonlyMap<StreamId, readonly Run[]>
  readonly beganMs: number
}

/** The partition, as one attempt has found it. */
interface Target {
  readonly partition: Partition
  readonly newest: DescribedSegment
  readonly index: CopyIndex
  readonly signal: AbortSignal
}

type FoundCopy = Copy & Pick<Piece, 'source'> & { readonly isDue: boolean }

export class TargetSearch {
  readonly #stream: StreamId
  readonly #options: TargetSearchOptions
  /** the index, and the compaction and the recovery after which it was built */
  #indexed: { readonly index: CopyIndex, readonly history: string } | undefined
  /** the pieces that had no copy of an earlier erasure. Only the erasures of later rounds can concern them */
  readonly #clean = new WeakSet<Piece>()
  #round: Round | undefined
  /** the height in the catalog below which this node has examined the other nodes' reports */
  #examinedBelow = 0

  constructor (stream: StreamId, options: TargetSearchOptions) {
    this.#stream = stream
    this.#options = options
  }

  get indexBytes (): number {
    return this.#indexed?.index.bytes ?? 0
  }

  /** Returns true if there are erasures or reports to attend to, or new records that may be late copies. */
  hasWork (): boolean {
    const { own, others } = this.#reports()
    const isNew = ({ found, height }: SearchReport): boolean => found.length > 0 && height >= this.#examinedBelow

    return this.#openCopiers().length > 0 || (own?.found.length ?? 0) > 0 || others.some(isNew) || this.#mayHaveLate()
  }

  /** Makes one attempt to finish the search. */
  async advance (signal: AbortSignal): Promise<WorkOutcome> {
    const { catalog } = this.#options
    const asOf = catalog.end
    const round = this.#currentRound()
    if (catalog.isPurged(this.#stream)) {
      // Nothing is left to search. What backups and further targets have of the stream counts as unsearched.
      await this.#report({ ...round && { since: round.since, below: round.below }, searchedFrom: NOTHING_SEARCHED })
      this.#examinedBelow = asOf
      return 'done'
    }
    // This comes before the target's end is asked for, so that the end is above all copies that were on their way.
    const isFenced = round != null && await this.#fence(round, signal)
    const target = await this.#read(round != null || this.#reported().length > 0, signal)
    const found = await this.#find(target, round)
    const { erasable, kept } = await this.#byErasability(found.filter(({ isDue }) => !isDue), target)
    if (erasable.length > 0) {
      return await this.#makeDue(erasable, target)
    }
    for (const piece of target.index.pieces) {
      this.#clean.add(piece)
    }
    this.#examinedBelow = asOf
    if (round != null && isFenced) {
      await this.#finish(round, { kept, foundDue: found.some(({ isDue }) => isDue) }, target)
    } else if ((this.#reports().own?.found.length ?? 0) > 0) {
      await this.#report({})
    }

    return round == null || isFenced ? 'done' : 'unfinished'
  }

  /** Returns the copiers with erasures for which neither two nodes nor this one have finished a search. */
  #openCopiers (): OpenCopier[] {
    const { catalog } = this.#options
    const graph = catalog.copyGraph()
    const open = graph.open(this.#stream)
    const below = this.#isOutdated() ? 0 : graph.ifCurrent(this.#stream, this.#reports().own?.below ?? 0)

    return open.some(({ source }) => catalog.lastDue.get(source)! >= below) ? open : []
  }

  /**
   * Returns true if this node has to search again, because the partition was purged since. It also has to if another
   * node has reported later, and could see other records, as after a trim. Two reports only count if they agree.
   */
  #isOutdated (): boolean {
    const { own, others } = this.#reports()
    if (this.#options.catalog.isPurged(this.#stream)) {
      return own?.searchedFrom !== NOTHING_SEARCHED
    }
    const searchedBelow = this.#options.catalog.copyGraph().searchedBelow(this.#stream)

    return own != null &&
      others.some(({ height, below, searchedFrom }) =>
        height > own.height && below > searchedBelow && searchedFrom !== own.searchedFrom
      )
  }

  #currentRound (): Round | undefined {
    const { catalog, clock } = this.#options
    const graph = catalog.copyGraph()
    const copiers = this.#openCopiers()
    const reported = Math.max(graph.searchedBelow(this.#stream), this.#reports().own?.below ?? 0)
    if (copiers.length === 0) {
      this.#round = undefined
    } else if (graph.ifCurrent(this.#stream, this.#round?.below ?? 0) <= reported) {
      const since = copiers.reduce((first, copier) => Math.min(first, copier.since), Infinity)
      const erased = new Map(copiers.map(({ source }) => [source, catalog.erasedIn(source, ALL_HEIGHTS, since)]))
      this.#round = { since, below: catalog.end, erased, beganMs: clock.nowMs() }
    }

    return this.#round
  }

  /**
   * Returns true once the target's nodes refuse further copies of the round's records. A node that is down catches up
   * before it accepts copies again. A node that doesn't answer delays the report, but not the erasure of the copies.
   */
  async #fence ({ beganMs }: Round, signal: AbortSignal): Promise<boolean> {
    const { client, clock, members, peers, self } = this.#options
    await clock.delay(Math.max(0, beganMs + ROUND_MS - clock.nowMs()), signal)
    const partition = await client.openPartition(this.#stream, { signal })
    const { connector, metadata, router } = partition.context
    const { descriptor } = await partition.provenSegment(signal)
    const running = descriptor.shards.map(({ peerId }) => peerId)
      .filter(peerId => peerId === self || (members.has(peerId) && peers.isUp(peerId)))
    const answers = await Promise.allSettled(running.map(async peerId =>
      await router.ask(
        metadata.peer(peerId),
        async (peer, signal) => await connector.dialer(COPIES).fenceCopies(peer, { target: this.#stream }, signal),
        signal
      )
    ))

    return answers.every(({ status }) => status === 'fulfilled')
  }

  /**
   * Brings the index up to the target's end.
   *
   * @param isWhole - false if only the records after the last search matter
   */
  async #read (isWhole: boolean, signal: AbortSignal): Promise<Target> {
    const { catalog, catalogStream, client } = this.#options
    const partition = await client.openPartition(this.#stream, { signal })
    const { end } = await partition.tail({ fresh: true, signal })
    const newest = await partition.provenSegment(signal)
    // A copier is in the catalog before it writes, so all those below the end are known after this.
    await catalogStream.catchUp()
    const start = startHeightOf(newest.descriptor)
    const history = `${newest.descriptor.compacted?.manifestHeight} ${
      catalog.lastRecoveryOf(this.#stream)?.recovery.id
    }`
    if (this.#indexed?.history !== history || (isWhole && this.#indexed.index.from > start)) {
      const from = isWhole ? start : Math.max(start, Math.min(end, this.#searchedEnd() ?? 0))
      this.#indexed = { index: new CopyIndex(from, this.#options), history }
    }
    const { index } = this.#indexed
    const copiers = catalog.copyGraph().to(this.#stream).filter(({ kind }) => kind !== 'transactions')
    await index.extend(partition, { from: start, to: end }, copiers, signal)

    return { partition, newest, index, signal }
  }

  /**
   * Returns the copies of erased records whose own erasure isn't due yet, in the order of their heights. Of the round's
   * copies, it also returns those that another erasure has named, because the round's erasures depend on that one.
   */
  async #find (target: Target, round: Round | undefined): Promise<FoundCopy[]> {
    const { catalog } = this.#options
    const below = round?.below ?? catalog.copyGraph().searchedBelow(this.#stream)
    const reported = this.#reported()
    const ofNodes = round == null ? [] : this.#erasedByNodes(round.below)
    const found: FoundCopy[][] = []
    for (const piece of target.index.pieces) {
      const { source, sourceHeights, heights } = piece
      const dueSince = (since: Height): readonly Run[] => catalog.erasedIn(source, sourceHeights, since)
      const ofRound = round?.erased.get(source) ?? []
      let originals = ofRound
      if (reported.some(runs => rangesWithin(runs, heights.from, heights.to).length > 0)) {
        originals = dueSince(0)
      } else if (!this.#clean.has(piece)) {
        const later = without(dueSince(below), rangesWithin(ofRound, sourceHeights.from, sourceHeights.to))
        originals = without(dueSince(0), later)
      }
      const copies = await this.#copiesIn(piece, originals, target)
      found.push(
        copies.filter(({ isDue, height, sourceHeight }) =>
          !isDue || (isInAscending(ofRound, sourceHeight) && !isInAscending(ofNodes, height))
        )
      )
    }

    return found.flat().sort((a, b) => a.height - b.height)
  }

  /** Returns the heights that the nodes have made due as copies, from a height in the catalog on. */
  #erasedByNodes (since: Height): Run[] {
    const { catalog } = this.#options
    const first = catalog.dueErasures.countBelow(this.#stream, since)
    const length = (catalog.erasedSummaryOf(this.#stream)?.count ?? 0) - first
    const runs = Array.from({ length }, (_, index) => catalog.dueErasures.request(this.#stream, first + index))
      .flatMap(({ copiesSince, runs }) => copiesSince == null ? [] : decodeRuns(runs))

    return joined(runs.sort((a, b) => a.from - b.from))
  }

  async #copiesIn (piece: Piece, ranges: readonly Run[], target: Target): Promise<FoundCopy[]> {
    const { partition, newest, index, signal } = target
    const copies = await index.find(piece, ranges, partition, startHeightOf(newest.descriptor), signal)
    const due = copies.length === 0 ? [] : this.#options.catalog.erasedIn(this.#stream, piece.heights)

    return copies.map(copy => ({ ...copy, source: piece.source, isDue: isInAscending(due, copy.height) }))
  }

  async #byErasability<Found extends Pick<Copy, 'height'>> (
    copies: readonly Found[],
    { partition: { context }, newest, signal }: Target
  ): Promise<Record<'erasable' | 'kept', Found[]>> {
    const sorted: Record<'erasable' | 'kept', Found[]> = { erasable: [], kept: [] }
    let known: { readonly segment: DescribedSegment, readonly end: Height } | undefined
    for (const copy of copies) {
      if (known == null || copy.height >= known.end) {
        known = await context.proven.containing(context, copy.height, newest, signal)
      }
      sorted[known.segment.descriptor.settings.erasable === true ? 'erasable' : 'kept'].push(copy)
    }

    return sorted
  }

  /** Requests the erasure of the copies that another node has found too, or else reports them. */
  async #makeDue (copies: readonly FoundCopy[], target: Target): Promise<WorkOutcome> {
    const { partition, signal } = target
    const { catalog, catalogStream, members } = this.#options
    const some = copies.slice(0, COPIES_AT_ONCE)
    const records = await partition.erasures.withEarlierRecords(some.map(({ height }) => height), signal)
    const tombstones = await this.#tombstonesLeftBy(records, target)
    const heights = [...records, ...tombstones].sort((a, b) => a - b).slice(0, FOUND_RUNS_MAX)
    const searchedBelow = catalog.copyGraph().searchedBelow(this.#stream)
    const isLate = ({ source, sourceHeight: from }: FoundCopy): boolean =>
      catalog.firstErasedIn(source, { from, to: from + 1 }, searchedBelow) == null
    const since = some.some(isLate) ? 0 : searchedBelow
    const { own, others } = this.#reports()
    const confirmed = members.nodes().length === 1 ? heights : longestStart(heights, others)
    // Once its key's last copy is erased, no search finds a tombstone. So the two need the same request.
    const unconfirmed = new Set(heights.slice(confirmed.length))
    const isSplit = tombstones.some(height => unconfirmed.has(height)) &&
      (await this.#tombstonesLeftBy(confirmed, target)).some(height => unconfirmed.has(height))
    if (confirmed.length === 0 || isSplit) {
      const found = encodeRuns(runsOf(heights))
      if (own == null || without(runsOf(heights), decodeRuns(own.found)).length > 0) {
        await this.#report({ found, foundSince: Math.min(since, own?.found.length ? own.foundSince : since) })
        return 'more'
      }
      return 'unfinished'
    }
    // Without a hash, a request is refused below a compaction's horizon.
    const lastHash = await hashAt(partition, confirmed.at(-1)!, signal) ?? new Uint8Array(0)
    await deleteUncoveredKeys(partition, confirmed.map(height => ({ height })), signal)
    await catalogStream.submit({
      erasureRequested: {
        streamId: idToHash(this.#stream),
        runs: encodeRuns(runsOf(confirmed)),
        delayMs: 0,
        reference: COPIES_REFERENCE,
        lastHash,
        copiesSince: since
      }
    })

    return 'more'
  }

  /** Returns the nodes' tombstones that would keep a key whose other records are all erased. */
  async #tombstonesLeftBy (heights: readonly Height[], target: Target): Promise<Height[]> {
    const { catalog } = this.#options
    const isOfNode = (data: Uint8Array): boolean => {
      const author = isErasureTombstone(data) ? authorOf(data, this.#stream) : undefined
      return author != null && (catalog.member(author) != null || catalog.removedAt(author) != null)
    }
    const left = await target.partition.erasures.tombstonesLeftBy(heights, isOfNode, target.signal)
    const { erasable } = await this.#byErasability(left.map(height => ({ height })), target)

    return erasable.map(({ height }) => height)
  }

  /** Reports that a round is over, with what it couldn't erase or trace. */
  async #finish (
    round: Round,
    { kept: allKept, foundDue }: { readonly kept: readonly FoundCopy[], readonly foundDue: boolean },
    target: Target
  ): Promise<void> {
    const { since, below, erased } = round
    const kept = allKept.filter(({ source, sourceHeight }) => isInAscending(erased.get(source) ?? [], sourceHeight))
    const untraced: StreamId[] = []
    let hasDueResults = false
    for (const source of erased.keys()) {
      const results = await this.#resultsOfUnsearched(source, since, target)
      hasDueResults ||= results.has('due')
      if (results.has('left')) {
        untraced.push(source)
      }
    }
    await this.#report({
      since,
      below,
      end: target.index.end,
      searchedFrom: this.#searchedFrom(round, target.newest),
      untraced,
      kept: [...new Set(kept.map(({ source }) => source))],
      keptEnd: (kept.at(-1)?.height ?? -1) + 1,
      foundDue: foundDue || hasDueResults
    })
  }

  /** Returns which kinds of results the target has of records that a search in the source couldn't see. */
  async #resultsOfUnsearched (source: StreamId, since: Height, target: Target): Promise<Set<'due' | 'left'>> {
    const kinds = new Set<'due' | 'left'>()
    const { catalog } = this.#options
    const steps = stepsSince(partOf(catalog.state, searches).get(source) ?? [], since)
    if (steps.length === 0) {
      return kinds
    }
    const listed = partOf(catalog.state, recoveries).get(source)?.all ?? []
    const trimmed = { from: 0, to: unsearchedBelow(steps) }
    const gaps = without(listed.map(({ cut, resumeAt }) => ({ from: cut, to: resumeAt })), [trimmed])
    const unsearched = trimmed.to === 0 ? gaps : [trimmed, ...gaps]
    const hasDue = (piece: Piece): boolean => catalog.firstErasedIn(this.#stream, piece.heights) != null
    for (const piece of target.index.pieces) {
      const mayAddKind = !kinds.has('left') || (!kinds.has('due') && hasDue(piece))
      const copies = piece.source === source && mayAddKind ? await this.#copiesIn(piece, unsearched, target) : []
      copies.forEach(({ isDue }) => kinds.add(isDue ? 'due' : 'left'))
    }

    return kinds
  }

  /** Returns the target's first kept height if it has lost records, among which there may have been copies. */
  #searchedFrom ({ since }: Round, { descriptor }: DescribedSegment): Height | undefined {
    const { catalog } = this.#options
    const from = descriptor.firstKept?.height ?? 0
    if (from === 0 && descriptor.lastRecovery == null && catalog.unsearchedBelow(this.#stream) === 0) {
      return undefined
    }
    const isEcho = from <= catalog.unsearchedBelow(this.#stream) &&
      catalog.copyGraph().hasOnlyEchoes(this.#stream, since)

    return isEcho ? undefined : from
  }

  /** Replaces this node's report. It keeps what the node has reported of its last finished round. */
  async #report (changes: Partial<CopiesSearched>): Promise<void> {
    const { since = 0, below = 0, end = 0, searchedFrom } = this.#reports().own ?? {}
    const nothing = { found: new Uint8Array(0), untraced: [], kept: [], keptEnd: 0 }

    await this.#options.catalogStream.submit({
      copiesSearched: { target: this.#stream, ...nothing, since, below, end, searchedFrom, ...changes }
    })
  }

  /**
   * Returns true if the target has records that this node hasn't seen, and that may be copies of erased records. A
   * malicious master can accept them after the search has ended, and so can a new master that can't read the catalog.
   */
  #mayHaveLate (): boolean {
    const { catalog, shards } = this.#options
    const index = this.#indexed?.index
    const end = index?.end ?? this.#searchedEnd()
    if (end == null || (shards.tail(this.#stream)?.commitEnd ?? 0) <= end) {
      return false
    }

    return catalog.copyGraph().to(this.#stream).some(copier => {
      const from = copier.kind === 'pipeline' ? (index?.lastCopiedBy(copier) ?? -1) + 1 : 0
      const ahead = { from, to: ALL_HEIGHTS.to }
      return copier.kind !== 'transactions' && catalog.firstErasedIn(copier.source, ahead, copier.height) != null
    })
  }

  /** Returns the height up to which the target was searched for all erasures; undefined if it never was. */
  #searchedEnd (): Height | undefined {
    const graph = this.#options.catalog.copyGraph()
    const { own, others } = this.#reports()
    const isFinished = ({ below }: SearchReport): boolean => graph.ifCurrent(this.#stream, below) > 0
    const finished = own != null && isFinished(own) ? [own] : others.filter(isFinished)

    return finished.length === 0 ? undefined : Math.min(...finished.map(({ end }) => end))
  }

  /** Returns the heights in each report that has any. */
  #reported (): Run[][] {
    const { own, others } = this.#reports()

    return [...own == null ? [] : [own], ...others].filter(({ found }) => found.length > 0)
      .map(({ found }) => decodeRuns(found))
  }

  /** Returns this node's last report, and those of the other present nodes. */
  #reports (): { readonly own: SearchReport | undefined, readonly others: readonly SearchReport[] } {
    const { catalog, members, self } = this.#options
    const node = catalog.member(self)?.host ?? self
    const all = catalog.copyGraph().target(this.#stream)?.reports.filter(report => members.has(report.node)) ?? []

    return { own: all.find(report => report.node === node), others: all.filter(report => report.node !== node) }
  }
}

/**
 * Returns the longest beginning of these heights that one report has. Only a beginning will do, because in a compacted
 * stream a copy must not be erased before the earlier records of its key.
 */
function longestStart (heights: readonly Height[], reports: readonly SearchReport[]): readonly Height[] {
  const runs = runsOf(heights)
  const ends = reports.map(({ found }) => without(runs, decodeRuns(found))[0]?.from ?? Infinity)
  const end = Math.max(0, ...ends)

  return heights.filter(height => height < end)
}
