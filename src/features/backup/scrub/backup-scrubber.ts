/**
 * Finds the damaged files of a backup, so that a run copies their blocks again. All runs share the files of old
 * segments, so one damaged file would break every run.
 *
 * A damaged file is only hidden from the run that copies, and is deleted once another file has its blocks. Until then,
 * it may have the last copy of the records that are still intact in it.
 */
import { isTemporary } from '../../archive/store/object-store.js'
import { systemClock } from '../../../base/clock.js'
import { inParallel } from '../../../base/in-parallel.js'
import { fromText, isHashId, toText } from '../../../chain/index.js'
import { storeWithout } from '../folder/store-views.js'
import { isDamaged, replacementsOf } from './check-file.js'
import { shareOf } from './scrub-share.js'
import type { StreamId } from '../../../chain/index.js'
import type { BackupFolder } from '../folder/backup-folder.js'
import type { StreamFiles } from '../folder/stream-files.js'

const KEY = 'checked-files'
const FILES_AT_ONCE = 4

/** The contents of the file `KEY`. */
interface Progress {
  /** the number of the share of files that is checked next */
  readonly next: number
  /** the keys of the damaged files that no other file has replaced */
  readonly damaged: readonly string[]
}

export class BackupScrubber {
  /** the backup without its damaged files, in which a run finds their blocks missing */
  readonly intact: BackupFolder
  readonly #folder: BackupFolder
  readonly #uncached: BackupFolder
  readonly #damaged: Set<string>
  #saved: Progress
  /** the keys that are still to be checked, and the share that follows them */
  #turn: { readonly keys: string[], readonly next: number } | undefined

  private constructor (folder: BackupFolder, uncached: BackupFolder, saved: Progress) {
    this.#folder = folder
    this.#uncached = uncached
    this.#saved = saved
    this.#damaged = new Set(saved.damaged)
    this.intact = folder.under({ store: storeWithout(folder.store, this.#damaged) })
  }

  /**
   * @param folder - the backup, under its lock
   * @param uncached - the same backup, for reads that must reach the store
   */
  static async open (folder: BackupFolder, uncached = folder): Promise<BackupScrubber> {
    const bytes = await folder.readChecked(KEY)
    const saved = bytes instanceof Uint8Array ? JSON.parse(toText(bytes)) as Progress : { next: 0, damaged: [] }

    return new BackupScrubber(folder, uncached, saved)
  }

  /** Says which damaged files are left, and what to do about them. */
  get problems (): string[] {
    return [...this.#damaged].map(key =>
      `${
        this.#folder.pathOf(key)
      } is damaged or unreadable, and couldn't be copied again, so the runs that need it lack records. Replace it from another backup, or delete it to give these records up`
    )
  }

  /** Chooses the next share of the files, unless the last one isn't checked yet. */
  async choose (signal: AbortSignal): Promise<void> {
    if (this.#turn == null) {
      const listed = await Array.fromAsync(this.#uncached.store.list('streams/', { signal }))
      const files = listed.filter(({ key }) => isHashId(streamOf(key)) && !isTemporary(key))
      const { chosen, next } = shareOf(files, this.#saved.next)
      const keys = new Set([...chosen, ...files.filter(({ isCold }) => isCold)].map(({ key }) => key))
      this.#turn = { keys: [...keys.difference(this.#damaged)].sort(), next }
    }
  }

  /**
   * Checks the chosen files, and returns the streams in which it has found damage.
   *
   * @param forMs - the time after which it begins no further file. The next call continues
   */
  async check (signal: AbortSignal, forMs = Infinity): Promise<Set<StreamId>> {
    const { keys, next } = this.#turn ?? { keys: [], next: this.#saved.next }
    const untilMs = systemClock.nowMs() + forMs
    const affected = new Set<StreamId>()
    const listings = new Map<StreamId, Promise<StreamFiles>>()
    while (keys.length > 0 && systemClock.nowMs() < untilMs) {
      const some = keys.slice(-FILES_AT_ONCE)
      await inParallel(some, FILES_AT_ONCE, async key => {
        const stream = streamOf(key)
        const files = await listings.getOrInsertComputed(stream, async () => await this.#uncached.files(stream))
        if (await isDamaged(this.#uncached, files, key, signal)) {
          await this.#noteDamaged(files, key)
          affected.add(stream)
        }
      })
      keys.length -= some.length
    }
    await this.#save(keys.length === 0 ? next : this.#saved.next)
    this.#turn = keys.length === 0 ? undefined : this.#turn

    return affected
  }

  /** Deletes the damaged files whose blocks another file has by now, and returns their paths. */
  async removeReplaced (signal: AbortSignal): Promise<string[]> {
    const replaced: string[] = []
    for (const [stream, keys] of Map.groupBy(this.#damaged, streamOf)) {
      const files = await this.#uncached.files(stream)
      const isIntact = async (key: string): Promise<boolean> => !await isDamaged(this.#uncached, files, key, signal)
      for (const key of keys) {
        if (await isIntact(key)) { // A person has replaced or deleted it, or the store's failure has ended.
          this.#damaged.delete(key)
        } else if ((await inParallel(replacementsOf(files, key), 1, isIntact)).includes(true)) {
          await this.#folder.remove([{ key }])
          this.#damaged.delete(key)
          replaced.push(this.#folder.pathOf(key))
        }
      }
    }
    await this.#save(this.#saved.next)

    return replaced
  }

  /** Forgets the damaged files that were deleted with the last run that needed them. */
  async forgetDeleted (): Promise<void> {
    for (const [stream, keys] of Map.groupBy(this.#damaged, streamOf)) {
      const { objects, parts } = await this.#folder.files(stream)
      for (const key of new Set(keys).difference(new Set([...objects, ...parts].map(file => file.key)))) {
        this.#damaged.delete(key)
      }
    }
    await this.#save(this.#saved.next)
  }

  async #noteDamaged (files: StreamFiles, key: string): Promise<void> {
    if (files.openProofs.some(proof => proof.key === key)) {
      await this.#folder.remove([{ key }]) // It has no records, and its replacement gets the same key.
    } else {
      this.#damaged.add(key)
    }
  }

  async #save (next: number): Promise<void> {
    const progress = { next, damaged: [...this.#damaged] }
    const text = JSON.stringify(progress)
    if (text !== JSON.stringify(this.#saved)) {
      await this.#folder.writeChecked(KEY, fromText(text))
      this.#saved = progress
    }
  }
}

function streamOf (key: string): StreamId {
  return key.split('/')[1] ?? ''
}
