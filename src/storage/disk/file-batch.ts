/**
 * Writes many small files, and makes all of them durable together. On Linux this is a single call for the whole file
 * system, which takes a small part of the time of a sync for each file.
 */
import { closeSync, constants, openSync, writeSync } from 'node:fs'
import { dirname } from 'node:path'
import { getSystemErrorName } from 'node:util'
import { addon } from '../../base/addon.js'
import { syncPath } from '../../base/files/portable-files.js'

interface FileSystem {
  /** Resolves with the system's error number, 0 for none. */
  sync(fd: number): Promise<number>
}

const nativeFileSystem = (addon.fileSystem ?? null) as FileSystem | null

export class FileBatch {
  readonly #folder: string
  readonly #fileSystem: FileSystem | null
  /** the folder, open since the first write: the system only reports errors that happened while it was open */
  #descriptor: number | undefined
  /** what to sync where the file system can't be synced as a whole */
  readonly #paths = new Set<string>()

  /**
   * @param folder - an existing folder that contains all files
   * @param fileSystem - null: sync each file
   */
  constructor (folder: string, fileSystem: FileSystem | null = nativeFileSystem) {
    this.#folder = folder
    this.#fileSystem = fileSystem
  }

  /**
   * Creates a file or overwrites its beginning. The file is not durable before `sync`. Doesn't use other threads, whose
   * handover would take longer than the write.
   *
   * @throws the file system's errors
   */
  write (path: string, bytes: Uint8Array, mode: number): void {
    if (this.#fileSystem != null) {
      this.#descriptor ??= openSync(this.#folder, 'r')
    }
    const file = openSync(path, constants.O_WRONLY | constants.O_CREAT, mode)
    try {
      for (let at = 0; at < bytes.length;) {
        at += writeSync(file, bytes, at)
      }
    } finally {
      closeSync(file)
    }
    if (this.#fileSystem == null) {
      for (let at = path; at.length >= this.#folder.length && !this.#paths.has(at); at = dirname(at)) {
        this.#paths.add(at)
      }
    }
  }

  /**
   * Makes all files durable that were written before, including their folders. After an error, write them again.
   *
   * @throws the file system's errors
   */
  async sync (): Promise<void> {
    const descriptor = this.#descriptor
    const paths = [...this.#paths]
    this.#descriptor = undefined
    this.#paths.clear()
    if (descriptor != null) {
      try {
        const problem = await this.#fileSystem!.sync(descriptor)
        if (problem !== 0) {
          throw new Error(`${getSystemErrorName(-problem)}: could not sync ${this.#folder}`)
        }
      } finally {
        closeSync(descriptor)
      }
    }
    for (const path of paths) {
      await syncPath(path)
    }
  }
}
