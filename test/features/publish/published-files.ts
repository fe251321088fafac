/** The files of a published log, and what a publisher leaves of them that is killed. */
import { readdir, readFile, truncate } from 'node:fs/promises'
import { join, relative } from 'node:path'
import { folder } from '../../../src/features/publish/index.js'
import type { LogFiles } from '../../../src/features/publish/index.js'

/** The files in a directory, by path, in hex. */
export async function filesIn (directory: string): Promise<Record<string, string>> {
  const found = await readdir(directory, { recursive: true, withFileTypes: true })
  const paths = found.filter(entry => entry.isFile()).map(entry => join(entry.parentPath, entry.name)).sort()

  return Object.fromEntries(
    await Promise.all(
      paths.map(async path => [relative(directory, path), (await readFile(path)).toString('hex')] as const)
    )
  )
}

/**
 * The files that the newest checkpoint needs: which partial tiles earlier ones needed depends on when those were made.
 */
export async function currentFiles (directory: string): Promise<Record<string, string>> {
  const files = await filesIn(directory)
  const widths = new Map<string, number>()
  for (const path of Object.keys(files)) {
    const [tile, width] = path.split('.p/')
    widths.set(tile!, Math.max(widths.get(tile!) ?? 0, Number(width ?? 0)))
  }

  return Object.fromEntries(
    Object.entries(files).filter(([path]) => {
      const [tile, width] = path.split('.p/')
      return width == null || widths.get(tile!) === Number(width)
    })
  )
}

/**
 * A log in a directory whose publisher is killed at a file after `count` others, of which half may be written. With
 * `losesPower`, tiles that were not made durable are empty afterwards.
 */
export function dyingFiles (directory: string, count: number, losesPower = false): LogFiles {
  const { read, write, sync, tidy } = folder(directory)
  const volatile = new Set<string>()
  let left = count
  const alive = (): void => {
    if (left < 0) {
      throw new Error('killed')
    }
  }

  return {
    read,
    write: async (path, bytes) => {
      alive()
      if (path.startsWith('tile/')) {
        volatile.add(path)
      }
      if (left-- === 0) {
        if (path.startsWith('tile/')) {
          await write(path, bytes.subarray(0, bytes.length / 2))
        }
        if (losesPower) {
          await Promise.all([...volatile].map(async path => {
            await truncate(join(directory, path)).catch(() => {/* its write had not begun */})
          }))
        }
        alive()
      }
      await write(path, bytes)
    },
    sync: async () => {
      alive()
      await sync()
      volatile.clear()
    },
    tidy: async path => {
      alive()
      await tidy(path)
    }
  }
}
