import { areSameKeys, kindOf } from '../../../chain/index.js'
import { systemClock } from '../../../base/clock.js'
import { withTimeout } from '../../../base/deadline.js'
import {
  ArchiveDamagedError,
  ArchiveUnavailableError,
  DeadlineError,
  NotKnownYetError,
  StreamUnavailableError
} from '../../../base/errors.js'
import { access } from '../../../cluster/state/access.js'
import { partOf } from '../../../cluster/state/catalog-state.js'
import { erasures } from '../../../cluster/state/erasures.js'
import { members } from '../../../cluster/state/members.js'
import { recoveryKeys } from '../../../cluster/state/recovery-keys.js'
import { callMaster } from '../../transactions/client/transactions.js'
import { applyNew, archivedBelowIn, copyOf, isGone, namedStreams, wasRemoved } from '../sources/catalog-replay.js'
import { checkNotHidden } from './check-rights.js'
import { copyStream } from './copy-stream.js'
import { beginCut, endCut } from './stream-cut.js'
import { inCutOrder } from './cut-order.js'
import { Pace } from './pace.js'
import { copyWithCompanion } from './copy-compacted.js'
import type { Height, Settings, StreamId } from '../../../chain/index.js'
import type { CoreClient } from '../../../client/core-client.js'
import type { BackedUpStream } from '../folder/manifest.js'
import type { CopiedStream, CopyContext } from './copy-stream.js'
import type { BackupFolder } from '../folder/backup-folder.js'
import type { CompactionHolds } from './copy-compacted.js'
import type { StreamEnd } from './stream-cut.js'
import type { Partition } from '../../../client/partition.js'
import type { CatalogState } from '../../../cluster/state/catalog-state.js'
import type { CopiedRun, RunSteps } from './cut-order.js'

/**
 * The delay between the rehearsal and the pause of commits, in ms. Before the backup pauses commits, it determines each
 * stream's end once as a rehearsal, for which the shards sign that end. Shards give readers such a signature at most
 * once a second. Without the delay, commits would stay paused while the backup waits for the next signatures.
 */
export const AFTER_REHEARSAL_MS = 1_000

export interface RunCopierOptions {
  readonly client: CoreClient
  readonly folder: BackupFolder
  readonly catalog: Partition
  /** an earlier state of the catalog, which the copier brings up to date */
  readonly state: CatalogState
  /** each stream as the newest run has it, by id */
  readonly known: ReadonlyMap<StreamId, BackedUpStream>
  readonly holds: CompactionHolds
  readonly bytesPerSecond: number | undefined
  /** how long to wait for a coordinator of transactions, in ms @default the client's deadline */
  readonly coordinatorPatienceMs?: number | undefined
  readonly pauseMaxMs: number
  readonly onProgress: ((progress: { streams: number, of: number, bytes: number }) => void) | undefined
  readonly signal: AbortSignal
}

type Steps = RunSteps<StreamEnd, BackedUpStream, BackedUpStream>

/**
 * Determines the ends of a running cluster's streams, and copies the streams, for one run of a backup. It performs the
 * steps that `inCutOrder` schedules.
 */
export class RunCopier {
  /** the errors of the streams that the last round couldn't copy, by the streams' names */
  readonly unavailable = new Map<string, Error>()
  /** the names of the streams that were removed during the run */
  readonly removed: string[] = []
  /** the peer ids of the cluster's recovery keys when the run began */
  recoveryKeys: readonly string[] = []
  /** the streams that have other recovery keys than the cluster */
  readonly outdated: Array<{ readonly name: string, readonly recoveryKeys: readonly string[] }> = []
  /** the number of bytes that were read from the cluster */
  bytes = 0
  /** how long commits of transactions were paused in total, in ms */
  pausedMs = 0
  /** a height that the catalog had reached before the run determined the end of any stream */
  begunAt: Height = 0
  readonly #options: RunCopierOptions
  readonly #context: CopyContext
  /** when the current pause of commits began; undefined if there is none */
  #pausedAtMs: number | undefined
  #streamsCopied = 0
  #streamsInRound = 0

  constructor (options: RunCopierOptions) {
    const { client, folder, catalog, state, bytesPerSecond, signal } = options
    this.#options = options
    this.#context = {
      folder,
      pace: new Pace(bytesPerSecond),
      signal,
      openProofOf: async wanted => await client.recoverer.openProofOf(wanted, partOf(state, members), signal),
      archivedBelow: async (id, when) => {
        const current = when === 'now' ? copyOf(state) : state
        if (when === 'now') {
          await applyNew(catalog, current, signal)
        }
        return archivedBelowIn(current, id)
      },
      dueIn: (id, range) => partOf(state, erasures).heights.runsIn(id, range),
      onRead: (read: number) => {
        this.bytes += read
        this.#reportProgress()
      }
    }
  }

  async copyAll (): Promise<CopiedRun<BackedUpStream, BackedUpStream>> {
    const { folder, catalog, state, signal } = this.#options
    await applyNew(catalog, state, signal)
    this.begunAt = state.end
    this.recoveryKeys = partOf(state, recoveryKeys).current
    return await inCutOrder({
      list: async () => {
        await applyNew(catalog, state, signal)
        return namedStreams(state)
      },
      pauseCommits: async ({ stream }, isPause, since) => {
        if (isPause) {
          await systemClock.delay(AFTER_REHEARSAL_MS, signal)
        }
        return await this.pauseCommits(stream, isPause, since)
      },
      onRound: streams => {
        this.#streamsCopied = 0
        this.#streamsInRound = streams.length
        this.unavailable.clear()
      },
      prepare: async ({ name, stream }) =>
        (await this.unlessMissing(name, stream, async () => await this.#prepare(stream)))
          .map(end => async () => await this.unlessMissing(name, stream, end)),
      copy: async (end: StreamEnd) => await this.copyWithCompanion(end),
      catalog: async () => await this.copy(await this.#cut(folder.cluster))
    })
  }

  protected async pauseCommits (
    coordinator: StreamId,
    isPause: boolean,
    since: number | undefined
  ): ReturnType<Steps['pauseCommits']> {
    const { catalog, pauseMaxMs, coordinatorPatienceMs, signal } = this.#options
    const nowMs = systemClock.nowMs()
    this.pausedMs += nowMs - (this.#pausedAtMs ?? nowMs)
    this.#pausedAtMs = isPause ? nowMs : undefined
    const request = { coordinator, ms: isPause ? pauseMaxMs : 0, since }
    const call = async (signal: AbortSignal) =>
      await callMaster(
        catalog.context,
        coordinator,
        async (to, peer, signal) => to.pauseCommits(peer, request, signal),
        signal
      )
    // The request to pause commits is only retried for `pauseMaxMs`, because each repetition would extend the pause.
    const limitMs = isPause ? pauseMaxMs : coordinatorPatienceMs
    const answer = limitMs == null ? call(signal) : withTimeout(systemClock, limitMs, signal, call)

    return await answer.catch((err: unknown) => {
      signal.throwIfAborted()
      return err as Error
    })
  }

  /**
   * Does as much as possible in advance, while commits aren't paused. Returns the function that determines where the
   * stream ends in this run.
   */
  async #prepare (id: StreamId): Promise<() => Promise<StreamEnd>> {
    const { client, known, holds, signal } = this.#options
    const stream = await client.openPartition(id, { signal })
    const descriptor = await stream.provenDescriptor(signal)
    if (descriptor.settings.compact != null) {
      await holds.add(stream)
    }
    const begun = beginCut(stream, descriptor)
    return async () => await endCut(begun, known.get(id), signal)
  }

  async #cut (id: StreamId): Promise<StreamEnd> {
    const end = await this.#prepare(id)
    return await end()
  }

  protected async copyWithCompanion (end: StreamEnd): ReturnType<Steps['copy']> {
    const { stream: { name, id }, from } = end
    const steps = {
      cut: async (id: StreamId) => await this.#cut(id),
      copy: async (end: StreamEnd) => await this.copy(end)
    }
    const [streams = []] = await this.unlessMissing(name, id, async () => {
      const streams = await copyWithCompanion(end, steps, this.#options.signal)
      // If the stream of a group or a pipeline was trimmed after its end was determined, the copied part may lack the
      // last snapshot of its state. The copy is then useless.
      return streams == null || (kindOf(name).backup !== 'copy' && streams[0]!.from > from) ? 'overtaken' : streams
    })
    if (streams === 'overtaken') {
      const reason = 'it was compacted or trimmed during every attempt, or its survivors are lost'
      this.unavailable.set(name, new StreamUnavailableError(name, [], [reason]))
    }
    this.#streamsCopied++
    this.#reportProgress()
    return streams
  }

  /** Copies one stream up to the end that was determined for it, and returns its entry in the manifest. */
  protected async copy (end: StreamEnd): Promise<BackedUpStream> {
    const { known } = this.#options
    const { stream: { name: ownName }, descriptor: { recoveryKeys = [] } } = end
    const stream = await copyStream(end, known.get(end.stream.id), this.#context)
    const isOutdated = !stream.isLocked && !areSameKeys(recoveryKeys, this.recoveryKeys)
    if (isOutdated && this.outdated.every(other => other.name !== ownName)) {
      this.outdated.push({ name: ownName, recoveryKeys })
    }
    return this.withLists(stream, end.stream.settings)
  }

  /**
   * Completes a stream's entry with its name and permissions from the catalog.
   *
   * @param own - the fallback, because the catalog's state may not know a companion (the stream with the survivors of a
   *   compaction) that was created during the run
   */
  protected withLists (stream: CopiedStream, own: Settings): BackedUpStream {
    const { name, writers, readers, admins } = partOf(this.#options.state, access).lists.get(stream.id) ?? own

    return { name, ...stream, settings: { ...stream.settings, writers, readers, admins } }
  }

  /** Returns the result of `work` as a list, which is empty if the stream is unavailable or was removed meanwhile. */
  protected async unlessMissing<T> (name: string, id: StreamId, work: () => Promise<T>): Promise<T[]> {
    const { folder, catalog, state, signal } = this.#options
    try {
      return [await work()]
    } catch (err) {
      signal.throwIfAborted()
      if (isOutage(err, folder)) {
        this.unavailable.set(name, err)
        return []
      }
      if (!isGone(err)) {
        throw err
      }
      if (!await wasRemoved(catalog, state, id, signal)) {
        await checkNotHidden(catalog, id, signal)
        throw err
      }
      this.removed.push(name)
      return []
    }
  }

  #reportProgress (): void {
    this.#options.onProgress?.({ streams: this.#streamsCopied, of: this.#streamsInRound, bytes: this.bytes })
  }
}

function isOutage (err: unknown, folder: BackupFolder): err is Error {
  const isOfArchive = err instanceof ArchiveDamagedError ||
    (err instanceof ArchiveUnavailableError && err.location !== folder.path)

  return isOfArchive || err instanceof StreamUnavailableError || err instanceof NotKnownYetError ||
    err instanceof DeadlineError
}
