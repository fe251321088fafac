/**
 * Creates files atomically: either complete and durable when the call resolves, or not at all. Never overwrites a file
 * unless that is requested.
 */
import { randomBytes } from 'node:crypto'
import { link, mkdir, open, stat, unlink } from 'node:fs/promises'
import { dirname } from 'node:path'
import { renameFile, syncPath } from './portable-files.js'

/**
 * Writes a new file, and creates its folder if necessary.
 *
 * @throws the file system's errors: `EEXIST` if the file already exists
 */
export async function writeFresh (file: string, content: string | Uint8Array, mode: number): Promise<void> {
  const temporary = await writeBeside(file, content, mode)
  try {
    // unlike a rename, a link never replaces a file that another process created meanwhile
    await link(temporary, file)
  } finally {
    await unlink(temporary)
  }
  await syncPath(dirname(file))
}

/**
 * Writes a file atomically, replacing an existing one: readers see either the old or the new content. @throws the file
 * system's errors
 */
export async function writeInstead (file: string, content: string | Uint8Array, mode: number): Promise<void> {
  await renameFile(await writeBeside(file, content, mode), file)
  await syncPath(dirname(file))
}

/** Writes the content durably to a temporary file in the same folder, and returns its name. */
async function writeBeside (file: string, content: string | Uint8Array, mode: number): Promise<string> {
  const temporary = `${file}.${randomBytes(6).toString('hex')}`
  await mkdir(dirname(file), { recursive: true, mode: 0o700 })

  const handle = await open(temporary, 'wx', mode)
  try {
    await handle.writeFile(content)
    await handle.sync()
  } catch (err) {
    await unlink(temporary)
    throw err
  } finally {
    await handle.close()
  }

  return temporary
}

export async function exists (path: string): Promise<boolean> {
  try {
    await stat(path)
    return true
  } catch (err) {
    if ((err as NodeJS.ErrnoException).code === 'ENOENT') {
      return false
    }
    throw err
  }
}
