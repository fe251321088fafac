/** Finds streams in the runs of a backup. */
import { InvalidArgumentError, InvalidBackupError } from '../../../base/errors.js'
import { holesOf, isComplete, recordedRunOf } from '../folder/manifest.js'
import type { StreamId } from '../../../chain/index.js'
import type { RecordedRun } from '../../../chain/pb/descriptor.pb.js'
import type { BackupFolder } from '../folder/backup-folder.js'
import type { BackedUpStream, Manifest } from '../folder/manifest.js'

/** A stream as one run of the backup has it, together with that run's manifest. */
export interface Found {
  readonly manifest: Manifest
  readonly backedUp: BackedUpStream
}

/** The runs of a backup. A stream is taken from the chosen run or, if that run lacks it, from an earlier run. */
export class Runs {
  #recorded: RecordedRun | undefined

  private constructor (
    readonly folder: BackupFolder,
    readonly chosen: Manifest,
    readonly numbers: readonly number[],
    private readonly loaded = new Map<number, Promise<Manifest | undefined>>()
  ) {
    loaded.set(chosen.run, Promise.resolve(chosen))
  }

  /**
   * Chooses a run by its number, by default the newest one.
   *
   * @throws {InvalidBackupError} if there is no such run, or its manifest is damaged
   */
  static async open (folder: BackupFolder, run?: number): Promise<Runs> {
    const numbers = await folder.runs()

    return new Runs(folder, await folder.manifest(run ?? numbers.at(-1)), numbers)
  }

  /** Returns what the catalog records of the chosen run. */
  recorded (): RecordedRun {
    this.#recorded ??= recordedRunOf(this.chosen)

    return this.#recorded
  }

  /** Returns the same runs, with another one chosen. */
  choose (manifest: Manifest): Runs {
    return new Runs(this.folder, manifest, this.numbers, this.loaded)
  }

  /** Chooses the run that the catalog has recorded. @throws {InvalidBackupError} unless the backup has that very run */
  async chooseRecorded ({ number, hash, moment }: RecordedRun): Promise<Runs> {
    const manifest = await this.#manifest(number)
    if (manifest == null || recordedRunOf(manifest).hash !== hash) {
      const time = new Date(moment / 1000).toISOString()
      const problem = manifest == null ? 'lacks that run, or its manifest is damaged' : `has another run ${number}`
      throw new InvalidBackupError(
        `Nothing was restored, because streams wait for run ${number} of ${time}, and ${this.folder.path} ${problem}. Pass the backup with which the restore began, or choose another run with --stream NAME --run N`
      )
    }

    return this.choose(manifest)
  }

  /** Returns the newest run up to the number `last` that fulfills a condition. It skips damaged manifests. */
  async find (isWanted: (manifest: Manifest) => boolean, last = Infinity): Promise<Manifest | undefined> {
    for await (const manifest of this.#backwards(last)) {
      if (isWanted(manifest)) {
        return manifest
      }
    }

    return undefined
  }

  /** Yields the stream with this name or id from each run that has one, from the chosen run backwards. */
  async *with (nameOrId: string): AsyncGenerator<Found, void, undefined> {
    for await (const manifest of this.#backwards(this.chosen.run)) {
      const backedUp = manifest.streams.find(({ name, id }) => name === nameOrId || id === nameOrId)
      if (backedUp != null) {
        yield { manifest, backedUp }
      }
    }
  }

  async newest (stream: StreamId): Promise<Found | undefined> {
    return (await this.with(stream).next()).value ?? undefined
  }

  /** Returns a stream from the newest run that has it. @throws {InvalidArgumentError} if no run has the stream */
  async named (name: string): Promise<Found> {
    const found = await this.newest(name)
    if (found == null) {
      throw new InvalidArgumentError(
        `Neither run ${this.chosen.run} of the backup nor an earlier one has a stream ${name}, and nothing was restored`
      )
    }

    return found
  }

  /**
   * Returns the time up to which a restore has everything, if it takes its streams from the chosen run and from
   * `others`. That is the moment of the newest complete run that is no newer than any of these. It is undefined if
   * there is no such run, or if a later run has a hole, because a hole may have blocks of any age.
   */
  async moment (others: ReadonlyArray<Found | undefined> = []): Promise<Date | undefined> {
    const oldest = others.reduce((run, found) => Math.min(run, found?.manifest.run ?? run), this.chosen.run)
    const hasHoles = ({ streams }: Manifest): boolean => holesOf(streams).length > 0
    const last = await this.find(one => hasHoles(one) || (one.run <= oldest && isComplete(one)), this.chosen.run)

    return last == null || hasHoles(last) ? undefined : new Date(last.moment)
  }

  async *#backwards (last: number): AsyncGenerator<Manifest, void, undefined> {
    for (const run of this.numbers.filter(run => run <= last).reverse()) {
      const manifest = await this.#manifest(run)
      if (manifest != null) {
        yield manifest
      }
    }
  }

  /** Returns the manifest of a run; undefined if that manifest is damaged or gone. */
  async #manifest (run: number): Promise<Manifest | undefined> {
    const loading = this.loaded.get(run) ?? this.folder.manifestIfKept(run).catch(unlessDamagedRun)
    this.loaded.set(run, loading)

    return await loading
  }
}

function unlessDamagedRun (err: unknown): undefined {
  if (!(err instanceof InvalidBackupError)) {
    throw err
  }
}
