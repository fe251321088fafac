/**
 * Records the process that uses a directory, so that an error can name it. This file is only informative: the lock on
 * the database protects a data directory, and the system releases it when the process dies.
 */
import { readFile, rm, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { renameFile } from '../../base/files/portable-files.js'
import type { ProcessMark } from '../../base/process-mark.js'

/** name of the file in a data directory */
export const LOCK_HOLDER_FILE = 'lock-holder.json'

export interface LockHolder extends ProcessMark {
  readonly peerId: string
  /** addresses that it serves; empty while it is starting */
  readonly addresses: readonly string[]
}

/** Writes the file atomically. @throws the file system's errors */
export async function writeLockHolder (folder: string, lockHolder: LockHolder): Promise<void> {
  const file = join(folder, LOCK_HOLDER_FILE)
  await writeFile(`${file}.new`, `${JSON.stringify(lockHolder, undefined, 2)}\n`)
  await renameFile(`${file}.new`, file)
}

export async function removeLockHolder (folder: string): Promise<void> {
  await rm(join(folder, LOCK_HOLDER_FILE), { force: true })
}

/** Returns the last process that used the directory; undefined if unknown. */
export async function readLockHolder (folder: string): Promise<LockHolder | undefined> {
  try {
    const { pid, started, peerId, addresses } = JSON.parse(
      await readFile(join(folder, LOCK_HOLDER_FILE), 'utf8')
    ) as Partial<LockHolder>
    return Number.isSafeInteger(pid) && pid! > 0 && Array.isArray(addresses)
      ? { pid: pid!, started, peerId: String(peerId), addresses: addresses.map(String) }
      : undefined
  } catch {
    // the file is optional
    return undefined
  }
}

/** Formats the process for an error message. */
export function describeLockHolder ({ pid, addresses }: Pick<LockHolder, 'pid' | 'addresses'>): string {
  return `process ${pid}${addresses.length === 0 ? '' : `, which serves at ${addresses.join(', ')}`}`
}
