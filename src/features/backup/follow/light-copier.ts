import { systemClock } from '../../../base/clock.js'
import { withDeadline } from '../../../base/deadline.js'
import { StreamUnavailableError } from '../../../base/errors.js'
import { partOf } from '../../../cluster/state/catalog-state.js'
import { members } from '../../../cluster/state/members.js'
import { streams } from '../../../cluster/state/streams.js'
import { applyNew, namedStreams } from '../sources/catalog-replay.js'
import { inCutOrder } from '../copy/cut-order.js'
import { holesOf, lastBlockOf } from '../folder/manifest.js'
import { AFTER_REHEARSAL_MS, RunCopier } from '../copy/run-copier.js'
import { beginCut, endCut } from '../copy/stream-cut.js'
import { LIGHT_PATIENCE_MS, ShardReports } from './shard-reports.js'
import type { DescribedSegment, Height, StreamId } from '../../../chain/index.js'
import type { Partition } from '../../../client/partition.js'
import type { StreamEnd } from '../copy/stream-cut.js'
import type { CopiedRun } from '../copy/cut-order.js'
import type { Listed } from '../copy/judge-round.js'
import type { BackedUpStream } from '../folder/manifest.js'
import type { RunCopierOptions } from '../copy/run-copier.js'

/** Most copies are one small write, and wait for the bucket. Each may buffer a segment. */
const COPIES_CONCURRENTLY = 8
/** how long a run waits for the catalog or a coordinator, in ms. It includes one request that gets no answer */
export const CLUSTER_PATIENCE_MS = 5_000
/** how long a run waits for a stream that has a master, but was too slow for the previous attempt, in ms */
const SLOW_PATIENCE_MS = 15_000

/** What a standby remembers of a stream that it has copied. */
export interface FollowedStream {
  readonly partition: Partition
  /** the stream's entry in the manifest, followed by the entry of its companion if it is compacted */
  readonly entries: readonly BackedUpStream[]
  /** the stream's newest segment just before the stream was cut */
  readonly segment: DescribedSegment
  /** true if the copy ends with that segment's seal. The segment's shards may know nothing of later blocks then */
  readonly isSealed: boolean
  /** the height at which the catalog had named the stream when it was cut. It changes if a purged stream returns */
  readonly namedAt: Height | undefined
}

export interface LightCopierOptions extends RunCopierOptions {
  /** the streams that earlier runs have copied. The copier updates this map, and examines all other streams */
  readonly followed: Map<StreamId, FollowedStream>
  /** true for a process's first run, which waits for each stream as long as a normal backup does */
  readonly isFirst: boolean
  /** the names of the streams that the previous attempt had to leave out */
  readonly missed: ReadonlySet<string>
}

type NewEnd = StreamEnd & Pick<FollowedStream, 'segment' | 'namedAt'>
type LightCut = NewEnd | FollowedStream

/** Performs a run that only cuts and copies the streams whose shards report a change. */
export class LightCopier extends RunCopier {
  /** what the nodes reported before any stream was cut */
  firstReports: ShardReports | undefined
  readonly #options: LightCopierOptions
  /** the reports for the current phase of cuts, once a stream has needed them */
  #reports: Promise<ShardReports> | undefined
  #rounds = 0
  #wasOvertaken = false

  constructor (options: LightCopierOptions) {
    super({ ...options, coordinatorPatienceMs: options.isFirst ? undefined : CLUSTER_PATIENCE_MS })
    this.#options = options
  }

  override async copyAll (): Promise<CopiedRun<BackedUpStream, BackedUpStream>> {
    const { state, isFirst, signal } = this.#options
    if (isFirst) {
      await this.#readCatalog()
    }
    this.begunAt = state.end

    return await inCutOrder<LightCut, BackedUpStream, BackedUpStream>({
      copiesConcurrently: COPIES_CONCURRENTLY,
      skipsRehearsal: true,
      lastListed: () => namedStreams(state),
      list: async () => {
        await this.#readCatalog()
        return namedStreams(state)
      },
      pauseCommits: async ({ stream }, isPause, since) => {
        if (isPause && this.#rounds > 1) {
          await systemClock.delay(AFTER_REHEARSAL_MS, signal) // The previous round has just got signatures.
        }
        return await this.pauseCommits(stream, isPause, since)
      },
      onRound: () => {
        this.#rounds++
        this.#reports = undefined
        this.unavailable.clear()
      },
      onCuts: () => {
        this.#reports = undefined
      },
      prepare: async listed => await this.#prepareUnlessUnchanged(listed),
      copy: async cut => await this.#copy(cut),
      catalog: async () => await this.#copyCatalog()
    })
  }

  async #readCatalog (): Promise<void> {
    const { catalog, state, followed } = this.#options
    await this.#within(CLUSTER_PATIENCE_MS, catalog.name, async signal => await applyNew(catalog, state, signal))
    // A stream that was purged and restored may have another history, even if it was locked.
    for (const [id, { namedAt }] of followed) {
      const current = this.#namedAt(id)
      if (current != null && current !== namedAt) {
        followed.delete(id)
      }
    }
  }

  #namedAt (id: StreamId): Height | undefined {
    return partOf(this.#options.state, streams).byId.get(id)?.height
  }

  async #copyCatalog (): Promise<BackedUpStream> {
    const { catalog: { id }, state, followed, signal } = this.#options
    await this.#readCatalog()
    const before = followed.get(id)?.entries[0]
    if (before?.end === state.end) {
      return before
    }
    const cut = await this.#prepare(id, signal)
    const end = await cut(signal)
    const entry = await this.copy(end)
    await this.#remember(end, [entry])

    return entry
  }

  async #currentReports (): Promise<ShardReports> {
    const { client: { context }, state, signal } = this.#options
    if (this.#reports == null) {
      // A silent node only delays a run once.
      const peers = [...partOf(state, members).members.values()]
        .filter(({ peerId }) => this.firstReports?.hasAnswerOf(peerId) ?? true)
      context.metadata.learn(peers)
      this.#reports = ShardReports.collect(context, peers.map(({ peerId }) => context.metadata.peer(peerId)), signal)
    }
    const reports = await this.#reports
    this.firstReports ??= reports

    return reports
  }

  /** Returns a stream as it was last copied; undefined unless it still ends there, and the copy has no holes. */
  async #unchanged (id: StreamId): Promise<FollowedStream | undefined> {
    const reports = await this.#currentReports()
    const followed = this.#options.followed.get(id)
    if (followed == null || holesOf(followed.entries).length > 0) {
      return undefined
    }
    const { isLocked, end } = followed.entries[0]!

    return isLocked || (!followed.isSealed && reports.endsAt(followed.segment, end)) ? followed : undefined
  }

  async #prepareUnlessUnchanged (listed: Listed): Promise<Array<() => Promise<LightCut[]>>> {
    const { name, stream: id } = listed
    const isSlow = this.#options.missed.has(name) && (await this.#currentReports()).hasMaster(id)
    const patienceMs = isSlow ? SLOW_PATIENCE_MS : LIGHT_PATIENCE_MS
    const attempt = async <T>(work: (signal: AbortSignal) => Promise<T>): Promise<T[]> =>
      await this.unlessMissing(name, id, async () => await this.#within(patienceMs, name, work))
    const prepare = async () =>
      (await attempt(async signal => await this.#prepare(id, signal))).map(cut => async () => await attempt(cut))
    if (await this.#unchanged(id) == null) {
      return await prepare()
    }

    // The stream is checked again when it is cut, because that may happen in a later phase.
    return [async () => {
      const unchanged = await this.#unchanged(id)
      if (unchanged != null) {
        return [unchanged]
      }
      const [cut] = await prepare()
      return await cut?.() ?? []
    }]
  }

  /** Returns the function that determines where a stream ends in this run. */
  async #prepare (id: StreamId, signal: AbortSignal): Promise<(signal: AbortSignal) => Promise<NewEnd>> {
    const { client, followed, known, holds, isFirst } = this.#options
    const namedAt = this.#namedAt(id)
    const stream = followed.get(id)?.partition ?? await client.openPartition(id, { signal })
    const segment = await stream.provenSegment(signal)
    const { descriptor } = segment
    const hasSilentShard = descriptor.shards.some(({ peerId }) => this.firstReports?.hasAnswerOf(peerId) === false)
    if (hasSilentShard) {
      await this.#avoidSilentMaster(id, signal)
    }
    // If every run delayed compactions, a busy table would hardly ever be compacted.
    if (descriptor.settings.compact != null && (isFirst || this.#wasOvertaken)) {
      await holds.add(stream)
    }
    if (this.firstReports?.isServed(segment) !== true) {
      await stream.heightOf('end', { signal }) // A stuck stream must fail now, and not while commits are paused.
    }
    const begun = { ...beginCut(stream, descriptor), isFollowed: followed.has(id), hasSilentShard }

    return async signal => ({ ...await endCut(begun, known.get(id), signal), segment, namedAt })
  }

  /** The client would only give a stalled master up after a timeout, which is longer than a light run waits. */
  async #avoidSilentMaster (id: StreamId, signal: AbortSignal): Promise<void> {
    const { masters } = this.#options.client.context
    const reports = this.firstReports!
    const master = reports.hasMaster(id) ? await masters.master(id, signal).catch(() => undefined) : undefined
    if (master != null && !reports.hasAnswerOf(master.peer.peerId)) {
      masters.suspect(id, master, true)
    }
  }

  async #copy (cut: LightCut): Promise<BackedUpStream[] | 'overtaken'> {
    if ('entries' in cut) {
      return cut.entries.map(entry => this.withLists(entry, { ...entry.settings, name: entry.name }))
    }
    const entries = await this.copyWithCompanion(cut)
    if (entries === 'overtaken') {
      this.#wasOvertaken = true
    } else if (entries.length > 0) {
      await this.#remember(cut, entries)
    }

    return entries
  }

  async #remember ({ stream: partition, segment, namedAt }: NewEnd, entries: readonly BackedUpStream[]): Promise<void> {
    const { folder, followed } = this.#options
    const last = lastBlockOf(entries[0]!)
    const isSealed = last != null &&
      (await folder.files(partition.id)).sealed(segment.descriptor.number, last.hash) != null
    followed.set(partition.id, { partition, entries, segment, isSealed, namedAt })
  }

  /** @throws {StreamUnavailableError} if `work` takes too long */
  async #within<T> (ms: number, name: string, work: (signal: AbortSignal) => Promise<T>): Promise<T> {
    const { isFirst, signal } = this.#options
    const late = (): Error => new StreamUnavailableError(name, [], [`it did not answer within ${ms / 1000} s`])

    return isFirst ? await work(signal) : await withDeadline(systemClock, ms, { signal, late }, work)
  }
}
