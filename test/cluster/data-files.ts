import { createHash } from 'node:crypto'
import { createReadStream } from 'node:fs'
import { readdir, readFile } from 'node:fs/promises'
import { join } from 'node:path'
import { pipeline } from 'node:stream/promises'

/** SHA-256 of each of a stream's data files on a node with a number below `before`, by name. */
export async function dataFiles (data: string, stream: string, before: number): Promise<Map<string, string>> {
  const folder = join(data, 'streams', stream)
  const hashes = new Map<string, string>()

  for (const name of (await readdir(folder)).sort()) {
    if (name.endsWith('.data') && Number(name.split('-')[0]) < before) {
      const hash = createHash('sha256')
      await pipeline(createReadStream(join(folder, name)), hash)
      hashes.set(name, hash.digest('hex'))
    }
  }

  return hashes
}

/** Returns the paths of all files below a directory that contain a text. */
export async function filesWith (directory: string, text: string): Promise<string[]> {
  const files = (await readdir(directory, { recursive: true, withFileTypes: true })).filter(entry => entry.isFile())
  const found: string[] = []
  for (const { parentPath, name } of files) {
    const path = join(parentPath, name)
    // a file may be removed meanwhile
    if ((await readFile(path).catch(() => Buffer.alloc(0))).includes(text)) {
      found.push(path)
    }
  }

  return found
}
