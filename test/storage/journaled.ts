/** Disks in memory whose journal takes all it can, and exists from the beginning. */
import { JOURNAL_FILE } from '../../src/storage/disk/journal.js'
import { JournaledDisk } from '../../src/storage/disk/journaled-disk.js'
import type { DiskFile } from '../../src/storage/disk/disk.js'
import type { MemoryDisk } from './memory-disk.js'

/** small: one is full after a few writes */
export const HALF_BYTES = 1536
export const FILE_BYTES = 4096

export interface JournaledOptions {
  readonly halfBytes?: number
  readonly onFailure?: (path: string, err: unknown) => Promise<void>
}

export async function journaled (memory: MemoryDisk, {
  halfBytes = HALF_BYTES,
  onFailure = async (_, err) => {
    throw err
  }
}: JournaledOptions = {}): Promise<JournaledDisk> {
  const disk = new JournaledDisk(memory, { directWrites: 0, halfBytes })
  await disk.recover({ onFailure, onInvalid: async () => {} })
  const file = await disk.open('first', 'make')
  while (memory.sizeOf(JOURNAL_FILE) < 0) {
    await file.writeDurably([Buffer.alloc(1)], 0)
  }
  await file.close()
  await disk.remove('first')

  return disk
}

/** A file of that many zeros, synced. */
export async function filled (disk: JournaledDisk, path: string, bytes = FILE_BYTES): Promise<DiskFile> {
  const file = await disk.open(path, 'make')
  await file.truncate(bytes)
  await file.sync()

  return file
}

/** Returns a file's content without trailing zeros. */
export function textOf (memory: MemoryDisk, path: string): string {
  return memory.bytes(path).toString('latin1').replace(/\0+$/, '')
}
