import { readdir, readFile, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { PAGE_BYTES } from '../../../src/storage/segments/segment-header.js'

/** Returns the paths of a stream's sealed segments and open parts in a backup's directory, by their numbers. */
export async function segmentFilesOf (folder: string, stream: string): Promise<string[]> {
  const names = await readdir(join(folder, 'streams', stream)).catch((): string[] => [])

  return names.filter(name => /\.(segment|frames)$/.test(name)).sort().map(name =>
    join(folder, 'streams', stream, name)
  )
}

/** Flips a bit of the first block in such a file, whose data must have at least 300 bytes. */
export async function flipBit (path: string): Promise<void> {
  const bytes = await readFile(path)
  bytes[(path.endsWith('.segment') ? PAGE_BYTES : 0) + 300]! ^= 1
  await writeFile(path, bytes)
}
