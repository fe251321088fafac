/**
 * Finds out which erasures still wait for a backup, although it has destroyed the records that they name. These are the
 * searches that couldn't see all records: trimmed ones, compacted ones, and those that a recovery has cut off. Such
 * records are never searched. A search waits until the oldest run proves that the backup has none of them.
 */
import { ArchiveDamagedError, InvalidBackupError } from '../../../base/errors.js'
import { inParallel } from '../../../base/in-parallel.js'
import { namedBySeal } from '../../../chain/index.js'
import { LEFT_MAX } from '../../../chain/pb/options.pb.js'
import { partOf } from '../../../cluster/state/catalog-state.js'
import { recoveries } from '../../../cluster/state/recoveries.js'
import { searches } from '../../../cluster/state/searches.js'
import { stepsSince } from '../../../cluster/state/steps.js'
import { streams } from '../../../cluster/state/streams.js'
import { companionOf } from '../sources/backed-up-survivors.js'
import { backupToRead } from '../sources/backup-source.js'
import { countsAsKept, timelineOf } from './manifest.js'
import { formerRunsSince, retainedErasures, unsettledSince } from './watched-erasures.js'
import type { Height, StreamId } from '../../../chain/index.js'
import type { BackupErasures } from '../../../chain/pb/catalog.pb.js'
import type { CatalogState } from '../../../cluster/state/catalog-state.js'
import type { Step } from '../../../cluster/state/steps.js'
import type { BackupFolder } from './backup-folder.js'
import type { BackedUpStream, Manifest } from './manifest.js'

const STREAMS_AT_ONCE = 8

/**
 * Returns what a backup reports to its cluster about erasures. It judges the files by the runs that need them, so the
 * caller's last `prune` must have succeeded.
 *
 * @param state - of the catalog, whose due erasures are applied to the backup's files
 */
export async function erasuresIn (folder: BackupFolder, state: CatalogState): Promise<BackupErasures> {
  const finder = new UnsearchedFinder(folder, state)
  const found = await inParallel(
    [...await unsettledSince(folder)],
    STREAMS_AT_ONCE,
    async ([stream, from]) => ({ stream, since: await finder.since(stream, from) })
  )
  const ofRestore = { stream: state.cluster, since: await formerRunsSince(folder, state) ?? Infinity }
  const unsearched = [...found, ofRestore].filter(({ since }) => since < Infinity)
  const { byId } = partOf(state, streams)
  const retained = await retainedErasures(folder, new Map(unsearched.map(({ stream, since }) => [stream, since])), byId)
  const left = [...unsearched, ...retained].sort((a, b) => a.since - b.since)

  // The streams for which the report has no room count as not erased at all.
  return { erasedBelow: left[LEFT_MAX]?.since ?? state.end, left: left.slice(0, LEFT_MAX) }
}

/** Returns a stream's searches from a height in the catalog on, except those that saw all records it ever had. */
export function partialSearches (state: CatalogState, stream: StreamId, since: Height): Step[] {
  const isRecovered = partOf(state, recoveries).has(stream)

  return stepsSince(partOf(state, searches).get(stream) ?? [], since).filter(({ value }) => isRecovered || value > 0)
}

class UnsearchedFinder {
  readonly #folder: BackupFolder
  readonly #state: CatalogState
  #runs: Promise<Manifest[]> | undefined

  constructor (folder: BackupFolder, state: CatalogState) {
    this.#folder = folder
    this.#state = state
  }

  /**
   * Returns the height in the catalog from which a stream's searches wait for older runs; Infinity if none does.
   *
   * @param settledBelow - the searches below this height have stopped waiting
   */
  async since (stream: StreamId, settledBelow: Height): Promise<Height> {
    if (partialSearches(this.#state, stream, settledBelow).length === 0) {
      return Infinity
    }
    const from = Math.max(settledBelow, await this.#copiedSince(stream))
    const [waiting] = partialSearches(this.#state, stream, from)

    return waiting == null ? Infinity : Math.max(from, waiting.first)
  }

  /**
   * Returns a height in the catalog at or after which the stream still served every record that the backup has of it.
   * So an earlier search has seen them too, or they are newer than it. The result is 0 if the runs prove nothing.
   */
  async #copiedSince (stream: StreamId): Promise<Height> {
    this.#runs ??= this.#folder.manifests()
    const runs = await this.#runs
    const oldest = runs.find(run => run.streams.some(({ id }) => id === stream))
    if (oldest == null) {
      // Only a kept run deletes the files that no run needs, and an existing stream's next copy may have begun.
      const named = partOf(this.#state, streams).byId.get(stream)
      const exists = named != null && named.purgeAt == null
      return exists ? 0 : runs.findLast(countsAsKept)?.begunAt ?? 0
    }
    if (!countsAsKept(oldest)) {
      return 0
    }
    // As long as a stream loses no record, the oldest run has nothing that a later run lacks.
    const losses = lossesIn(oldest, stream)
    const last = runs.findLast(run => lossesIn(run, stream) === losses)!

    return await this.#hasFormerSurvivors(last, stream) ? 0 : last.begunAt ?? 0
  }

  /** Returns true if a run has copied a table's companion before an earlier compaction's survivors were trimmed. */
  async #hasFormerSurvivors (run: Manifest, stream: StreamId): Promise<boolean> {
    const table = run.streams.find(({ id }) => id === stream)!
    const companion = companionIn(run, stream)

    return companion != null && companion.from < await planHeightOf(this.#folder, table)
  }
}

/** Returns a text that each trim and recovery of a stream or its companion changes; undefined without the stream. */
function lossesIn (run: Manifest, stream: StreamId): string | undefined {
  const own = run.streams.find(({ id }) => id === stream)
  const companion = companionIn(run, stream)

  return own && [own, companion].map(one => one && `${one.from} ${timelineOf(one)}`).join()
}

function companionIn ({ streams }: Manifest, table: StreamId): BackedUpStream | undefined {
  return streams.find(one => companionOf(one) === table)
}

/** Returns where the last compaction of a run's stream begins in the companion; Infinity if a file is damaged. */
async function planHeightOf (folder: BackupFolder, table: BackedUpStream): Promise<Height> {
  try {
    const source = await backupToRead(folder, table)
    const seals = await source.seals(0, Infinity, new AbortController().signal)
    // The seal of a lock names no segment.
    const [named] = seals.slice(-2).flatMap(({ frameBytes }) => namedBySeal(table.id, frameBytes) ?? []).reverse()

    return named?.descriptor.compacted?.planHeight ?? Infinity
  } catch (err) {
    if (err instanceof InvalidBackupError || err instanceof ArchiveDamagedError) {
      return Infinity
    }
    throw err
  }
}
