import { isComplete } from '../folder/manifest.js'
import type { BackupFolder } from '../folder/backup-folder.js'
import type { FolderLock } from '../folder/folder-lock.js'
import type { Manifest } from '../folder/manifest.js'

type LightRun = Pick<Manifest, 'run' | 'missing'> & { readonly isComplete: boolean }

/** Numbers and writes the manifests of a standby, and deletes the light runs that later runs have replaced. */
export class LightRuns {
  /** the number of the next run */
  next: number
  readonly #folder: BackupFolder
  /** the light runs in the backup, the newest first */
  #runs: LightRun[]
  /** true if a manifest's write has failed, so that the manifest may or may not exist */
  #isInDoubt = false

  private constructor (folder: BackupFolder, next: number, runs: LightRun[]) {
    this.#folder = folder
    this.next = next
    this.#runs = runs
  }

  /** Takes over the light runs that an earlier process has left after the last full run. */
  static async open (folder: BackupFolder, lock: FolderLock): Promise<LightRuns> {
    const numbers = await folder.runs()
    const runs: LightRun[] = []
    for (const run of numbers.toReversed()) {
      const manifest = await folder.manifest(run)
      if (manifest.isLight !== true) {
        break
      }
      runs.push(lightRunOf(manifest))
    }

    return new LightRuns(folder, lock.runAfter(numbers.at(-1)), runs)
  }

  /** Finds out whether a failed write has taken effect. Call it before `next` is used. */
  async settle (): Promise<void> {
    if (this.#isInDoubt) {
      const manifest = await this.#folder.manifestIfKept(this.next)
      this.#isInDoubt = false
      if (manifest != null) {
        this.#add(manifest)
      }
    }
  }

  async write (manifest: Manifest): Promise<void> {
    this.#isInDoubt = true
    await this.#folder.writeManifest(manifest)
    this.#isInDoubt = false
    this.#add(manifest)
  }

  /**
   * Deletes the light runs that no restore needs. The last two runs stay. So do the newest complete run, the newest
   * run with all streams, and for each missing stream the newest run that has it.
   *
   * @param awaited - the numbers of the runs that the catalog has recorded for a restore. They stay too
   */
  async removeReplaced (awaited: ReadonlySet<number>): Promise<void> {
    /** the streams that all later runs lack */
    let lacked: readonly string[] | undefined
    const complete = this.#runs.find(({ isComplete }) => isComplete)
    const whole = this.#runs.find(({ missing }) => missing == null)
    for (const { run, missing = [] } of this.#runs) {
      const names = new Set(missing)
      const stillLacked = lacked?.filter(name => names.has(name)) ?? missing
      const isNeeded = run >= this.next - 2 || run === complete?.run || run === whole?.run ||
        stillLacked.length !== lacked?.length
      lacked = stillLacked
      if (!isNeeded && !awaited.has(run)) {
        await this.#remove(run)
      }
    }
  }

  /** Deletes all light runs except for the `awaited` ones, after a full run. */
  async removeAll (awaited: ReadonlySet<number>): Promise<void> {
    for (const { run } of this.#runs.filter(({ run }) => !awaited.has(run))) {
      await this.#remove(run)
    }
  }

  #add (manifest: Manifest): void {
    this.next = manifest.run + 1
    if (manifest.isLight === true) {
      this.#runs.unshift(lightRunOf(manifest))
    }
  }

  async #remove (run: number): Promise<void> {
    await this.#folder.removeRun(run)
    this.#runs = this.#runs.filter(other => other.run !== run)
  }
}

function lightRunOf (manifest: Manifest): LightRun {
  return { run: manifest.run, missing: manifest.missing, isComplete: isComplete(manifest) }
}
