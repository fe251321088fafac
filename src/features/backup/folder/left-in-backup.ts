/**
 * Finds out which erasures still wait for a backup, although it has destroyed the records that they name. These are the
 * searches that couldn't see records which the backup has: trimmed ones, compacted ones, and those that a recovery has
 * cut off. Such records are never searched. They go when the last run that has them expires.
 */
import { ArchivedSegment, unlessDamaged } from '../../archive/store/archived-segment.js'
import { sealNameOf } from '../../archive/store/layout.js'
import { ArchiveDamagedError, InvalidBackupError } from '../../../base/errors.js'
import { inParallel } from '../../../base/in-parallel.js'
import { companionName, decodeGenesis, fromBase64, namedBySeal, recoveryOf } from '../../../chain/index.js'
import { LEFT_MAX } from '../../../chain/pb/options.pb.js'
import { partOf } from '../../../cluster/state/catalog-state.js'
import { recoveries } from '../../../cluster/state/recoveries.js'
import { searches } from '../../../cluster/state/searches.js'
import { stepsSince } from '../../../cluster/state/steps.js'
import { streams } from '../../../cluster/state/streams.js'
import { companionOf } from '../sources/backed-up-survivors.js'
import { backupToRead } from '../sources/backup-source.js'
import { formerRunsSince, retainedErasures } from './watched-erasures.js'
import type { Height, SegmentId, StreamId } from '../../../chain/index.js'
import type { BackupErasures } from '../../../chain/pb/catalog.pb.js'
import type { CatalogState } from '../../../cluster/state/catalog-state.js'
import type { Step } from '../../../cluster/state/steps.js'
import type { BackupFolder } from './backup-folder.js'
import type { BackedUpStream, Manifest } from './manifest.js'
import type { StoredSeals } from './stored-seals.js'

const STREAMS_AT_ONCE = 8

/** The heights `[from, end)` of a file, and the history that it belongs to. */
interface StoredFile {
  readonly from: Height
  readonly end: Height
  /** for a sealed segment: the name of its seal */
  readonly seal?: string
  /** for a part of an open segment: the id of the last recovery before it */
  readonly timeline?: string | undefined
}

/**
 * Returns what a backup reports to its cluster about erasures. It judges the files by the runs that need them, so the
 * caller's last `prune` must have succeeded.
 *
 * @param state - of the catalog, whose due erasures are applied to the backup's files
 * @param newest - the run that has just been written
 */
export async function erasuresIn (
  folder: BackupFolder,
  state: CatalogState,
  newest: Manifest
): Promise<BackupErasures> {
  const finder = new UnsearchedFinder(folder, state, newest)
  const found = await inParallel(
    [...partOf(state, searches)],
    STREAMS_AT_ONCE,
    async ([stream, steps]) => ({ stream, since: await finder.since(stream, steps) })
  )
  const ofRestore = { stream: state.cluster, since: await formerRunsSince(folder, state) ?? Infinity }
  const unsearched = [...found, ofRestore].filter(({ since }) => since < Infinity)
  const { byId } = partOf(state, streams)
  const retained = await retainedErasures(folder, new Map(unsearched.map(({ stream, since }) => [stream, since])), byId)
  const left = [...unsearched, ...retained].sort((a, b) => a.since - b.since)

  // The streams for which the report has no room count as not erased at all.
  return { erasedBelow: left[LEFT_MAX]?.since ?? state.end, left: left.slice(0, LEFT_MAX) }
}

/** Returns true if a stream has had records that one of its searches couldn't see. */
export function mayBeUnsearched (state: CatalogState, stream: StreamId, steps: readonly Step[]): boolean {
  return partOf(state, recoveries).has(stream) || steps.some(({ value }) => value > 0)
}

class UnsearchedFinder {
  readonly #folder: BackupFolder
  readonly #state: CatalogState
  readonly #newest: Manifest
  #runs: Promise<Manifest[]> | undefined

  constructor (folder: BackupFolder, state: CatalogState, newest: Manifest) {
    this.#folder = folder
    this.#state = state
    this.#newest = newest
  }

  /** Returns the height at which the first search became due that couldn't see all records here; Infinity if none. */
  async since (stream: StreamId, steps: readonly Step[]): Promise<Height> {
    if (!mayBeUnsearched(this.#state, stream, steps)) {
      return Infinity
    }
    const isRecovered = partOf(this.#state, recoveries).has(stream)
    const seals = await this.#folder.seals(stream)
    const files = await this.#filesOf(stream, seals)
    // The records that the stream has at present are no reason to wait, even if a restore has brought them back.
    const keptFrom = this.#newest.streams.find(({ id }) => id === stream)?.from ?? Infinity
    const lowest = files.reduce((low, { from }) => Math.min(low, from), Infinity)
    const trimmed = steps.find(({ value }) => lowest < Math.min(value, keptFrom))?.first ?? Infinity
    // The newest run may have copied the stream before a trim or a compaction that a search has followed.
    const { begunAt = 0 } = this.#newest
    const overtaking = stepsSince(steps, begunAt).find(({ value }) => value > keptFrom)?.first ?? Infinity
    const horizon = await this.#untrimmedBelow(stream)
    const untrimmed = steps.find(({ value }) => value >= horizon)?.first ?? Infinity
    const fromHeights = [
      this.#cutOffAt(stream, files, seals),
      await this.#supersededAt(stream),
      isRecovered || keptFrom === Infinity ? await this.#partitionLostAt(stream) : Infinity
    ]
    const from = Math.min(...fromHeights)
    const [first] = stepsSince(steps, from)

    return Math.min(trimmed, overtaking, untrimmed, first == null ? Infinity : Math.max(from, first.first))
  }

  /** Returns the height in the catalog of the first recovery that has cut off records of these files. */
  #cutOffAt (stream: StreamId, files: readonly StoredFile[], seals: StoredSeals): Height {
    const listed = partOf(this.#state, recoveries).get(stream)
    if (listed == null) {
      return Infinity
    }
    const sealed = [...seals.all, listed.last.seal].flatMap(seal => {
      const recovery = recoveryOf(seal)
      return recovery == null ? [] : [{ recovery, name: sealNameOf(seal.certificate.hash) }]
    })
    const first = listed.all.find(({ id }) =>
      sealed.filter(({ recovery }) => recovery.id === id).some(({ recovery: { cut, resumeAt }, name }) =>
        files.some(({ from, end, seal, timeline }) => from < resumeAt && end > cut && seal !== name && timeline !== id)
      )
    )

    return first?.height ?? Infinity
  }

  /** Returns where the oldest run began in the catalog that has other survivors of a stream than the newest run. */
  async #supersededAt (stream: StreamId): Promise<Height> {
    const survivorsIn = (run: Manifest): string | undefined => {
      const companion = companionIn(run, stream)
      return companion && `${companion.from} ${companion.end}`
    }
    const present = survivorsIn(this.#newest)
    const named = partOf(this.#state, streams).byId.get(stream)
    if (present == null && named != null && named.purgeAt == null && this.#newest.missing == null) {
      return Infinity
    }
    const other = (await this.#allRuns()).find(run => (survivorsIn(run) ?? present) !== present)

    return other == null ? Infinity : other.begunAt ?? 0
  }

  /**
   * A run has the survivors of two compactions if the companion wasn't trimmed yet. If that is so in the oldest run
   * with survivors, this returns the stream's first height in that run, and otherwise Infinity. Other runs needn't be
   * read, because a search after a later compaction waits for the oldest run anyway.
   */
  async #untrimmedBelow (stream: StreamId): Promise<Height> {
    const { byId, byName } = partOf(this.#state, streams)
    const named = byId.get(stream)
    if (named != null && named.purgeAt == null && !byName.has(companionName(named.name))) {
      return Infinity
    }
    const oldest = (await this.#allRuns()).find(run => companionIn(run, stream) != null)
    const table = oldest?.streams.find(({ id }) => id === stream)
    if (table == null) {
      return Infinity
    }

    return companionIn(oldest!, stream)!.from < await planHeightOf(this.#folder, table) ? table.from : Infinity
  }

  /** Returns 0 if a run has a partition of the stream that the catalog no longer knows, and otherwise Infinity. */
  async #partitionLostAt (stream: StreamId): Promise<Height> {
    const { byId } = partOf(this.#state, streams)
    const isLost = (await this.#allRuns()).some(run =>
      run.streams.some(({ id, settings, genesis }) =>
        settings.partition != null && !byId.has(id) && decodeGenesis(fromBase64(genesis)).partitionOf === stream
      )
    )

    return isLost ? 0 : Infinity
  }

  /** Lists the files with a stream's records, including those of runs that were never finished. */
  async #filesOf (stream: StreamId, seals: StoredSeals): Promise<StoredFile[]> {
    const { objects, parts, unfinished } = await this.#folder.files(stream)
    const bySeal = new Map(seals.all.map(({ certificate: { segment, hash, end } }) => [
      sealNameOf(hash),
      { from: baseHeightOf(seals, segment), end }
    ]))
    const files: StoredFile[] = [...parts, ...unfinished.map(() => ({ from: 0, end: Infinity }))]
    for (const object of objects) {
      const known = bySeal.get(object.seal)
      const from = known?.from ?? (await unlessDamaged(ArchivedSegment.placeIn(this.#folder.store, object)))?.height
      files.push({ from: from ?? 0, end: known?.end ?? Infinity, seal: object.seal })
    }

    return files
  }

  /** Reads all manifests, the oldest first, and at most once. */
  async #allRuns (): Promise<Manifest[]> {
    this.#runs ??= this.#folder.manifests()

    return await this.#runs
  }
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

/** Returns the first height of a segment; 0 for a stream's first segment, and if the backup lacks its seal. */
function baseHeightOf (seals: StoredSeals, segment: SegmentId): Height {
  const seal = seals.naming(segment)

  return seal == null ? 0 : recoveryOf(seal)?.resumeAt ?? seal.certificate.end
}
