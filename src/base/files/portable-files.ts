/** Syncs and renames by path, in the way that each operating system needs. */
import { closeSync, fsync, openSync, statSync } from 'node:fs'
import { rename } from 'node:fs/promises'
import { promisify } from 'node:util'
import { systemClock } from '../clock.js'
import { IS_WINDOWS } from '../platform.js'

const sync = promisify(fsync)
/** the errors of file systems on Windows that can't sync a folder */
const NO_FOLDER_SYNC = ['EPERM', 'EINVAL', 'EISDIR']
/** the errors of a rename on Windows while a file is open, for instance in an antivirus program */
const IN_USE = ['EPERM', 'EBUSY', 'EACCES']
/** together, these wait for 2 s */
const RENAME_RETRIES = 40
const RENAME_RETRY_MS = 50

/** Makes a file's content durable, or the names in a folder. @throws the file system's errors */
export async function syncPath (path: string): Promise<void> {
  try {
    // Windows only syncs what is open for writing, and other systems can't open a folder for writing.
    // Opening takes microseconds: waiting for a thread would take longer, twice
    const fd = openSync(path, IS_WINDOWS ? 'r+' : 'r')
    try {
      await sync(fd)
    } finally {
      closeSync(fd)
    }
  } catch (err) {
    if (!(IS_WINDOWS && NO_FOLDER_SYNC.includes(codeOf(err)) && statSync(path).isDirectory())) {
      throw err
    }
  }
}

/**
 * Renames a file, and replaces `to` if it exists. On Windows, it waits up to 2 s for others to close that file. The new
 * name isn't durable before its folder is synced.
 *
 * @throws the file system's errors
 */
export async function renameFile (from: string, to: string): Promise<void> {
  for (let retries = IS_WINDOWS ? RENAME_RETRIES : 0;; retries--) {
    try {
      await rename(from, to)
      return
    } catch (err) {
      if (retries === 0 || !IN_USE.includes(codeOf(err))) {
        throw err
      }
    }
    await systemClock.delay(RENAME_RETRY_MS)
  }
}

function codeOf (err: unknown): string {
  return (err as NodeJS.ErrnoException).code ?? ''
}
