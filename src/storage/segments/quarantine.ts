/**
 * Keeps damaged segment files in `quarantined/` for a person to inspect. They count as used disk space; if one is
 * removed while the node runs, its space is available after the next start.
 */
import { basename } from 'node:path/posix'
import { isMissing, orIfMissing, refusal } from '../disk/disk.js'
import { removeFiles } from './segment-packer.js'
import { readSegmentHeader } from './segment-recovery.js'
import type { Disk } from '../disk/disk.js'
import type { Held, Room } from '../room/room.js'
import type { QuarantinedFile } from '../segment-store.js'
import type { SegmentFiles } from './segment-files.js'

export const QUARANTINED_FOLDER = 'quarantined'

export class Quarantine {
  readonly #held = new Map<string, Held>()

  constructor (readonly disk: Disk, readonly room: Room) {}

  /** Finds the files that earlier processes quarantined. */
  async load (): Promise<void> {
    for (const { name, bytes, writtenBytes } of await this.disk.list(QUARANTINED_FOLDER)) {
      // as for segments in use, indexes don't count
      if (name.endsWith('.data') || name.endsWith('.packed')) {
        this.#hold(name, { bytes, writtenBytes })
      }
    }
  }

  /** Moves a segment's files here, replacing earlier files of the same segment. @throws {StorageError} */
  async take (files: SegmentFiles): Promise<void> {
    const { path, bytes, writtenBytes, packFile, packedBytes } = files
    // an incomplete one has nothing that the data file lacks
    await removeFiles(this.disk, files, packFile == null ? [] : ['packing'])
    const extensions = packFile === 'packed' ? ['data', 'index', packFile] : ['data', 'index']
    try {
      for (const extension of extensions) {
        await this.move(`${path}.${extension}`)
      }
    } catch (err) {
      throw refusal(files.path, err)
    }
    this.room.release(files)
    if (bytes > 0) {
      this.#hold(`${basename(path)}.data`, { bytes: writtenBytes, writtenBytes })
    }
    if (packFile === 'packed') {
      this.#hold(`${basename(path)}.packed`, { bytes: packedBytes, writtenBytes: packedBytes })
    }
  }

  /** Lists the data files that are here. @throws {StorageError} */
  async list (): Promise<QuarantinedFile[]> {
    const files: QuarantinedFile[] = []
    for (const name of this.#held.keys()) {
      const path = `${QUARANTINED_FOLDER}/${name}`
      const file = await this.disk.open(path, 'read').catch(orIfMissing(undefined))
      if (file != null) {
        files.push({ name, header: await readSegmentHeader(file).catch(() => undefined) })
        await file.close()
      }
    }

    return files
  }

  /** Deletes a data file and its index. @throws {StorageError} */
  async remove (name: string): Promise<void> {
    const path = `${QUARANTINED_FOLDER}/${name}`
    try {
      await this.disk.remove(path)
      await this.disk.remove(path.replace(/\w+$/, 'index'))
    } catch (err) {
      throw refusal(path, err)
    }
    const held = this.#held.get(name)
    if (held != null) {
      this.room.release(held)
      this.#held.delete(name)
    }
  }

  /** Moves one file here. Rejects with the disk's error. */
  async move (path: string): Promise<void> {
    try {
      await this.disk.makeFolder(QUARANTINED_FOLDER)
      await this.disk.rename(path, `${QUARANTINED_FOLDER}/${basename(path)}`)
    } catch (err) {
      // a lost file leaves nothing to inspect
      if (!isMissing(err)) {
        throw err
      }
    }
  }

  #hold (name: string, held: Held): void {
    const before = this.#held.get(name)
    if (before != null) {
      this.room.release(before)
    }
    this.#held.set(name, held)
    this.room.add(held)
  }
}
