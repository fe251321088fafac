/** Where a published log is stored: a local directory, a bucket, or for reading any web server. */
import { mkdir, readdir, readFile, rm } from 'node:fs/promises'
import { dirname, join } from 'node:path'
import PQueue from 'p-queue'
import { openStore } from '../archive/store/open-store.js'
import { InvalidArgumentError, StorageError } from '../../base/errors.js'
import { inParallel } from '../../base/in-parallel.js'
import { FileBatch } from '../../storage/disk/file-batch.js'
import { writeInstead } from '../../base/files/fresh-file.js'

/** The files of a published log, by path. Implement it to publish to other places than a directory or S3. */
export interface LogFiles {
  /** Returns a file's content; undefined if it doesn't exist. */
  read(path: string): Promise<Uint8Array | undefined>
  /** Creates a file or replaces it. If `sync` isn't implemented, the file must be durable when this resolves. */
  write(path: string, bytes: Uint8Array): Promise<void>
  /** Makes all files durable that were written before. Called before a checkpoint refers to them. */
  sync?(): Promise<void>
  /**
   * Creates a folder if necessary, and deletes the partial tiles in it that are no longer needed. These are the folders
   * `<name>.p` for which the full tile `<name>` exists. Without this method, partial tiles are kept.
   */
  tidy?(folder: string): Promise<void>
}

const MODE = 0o644
const REQUESTS_AT_ONCE = 8
/**
 * The headers that c2sp.org/tlog-tiles recommends. A tile never changes, so it may be cached, whereas a checkpoint is
 * replaced.
 */
const TILE_HEADERS = { 'cache-control': 'max-age=604800, immutable' }
const TEXT_HEADERS = { 'content-type': 'text/plain; charset=utf-8', 'cache-control': 'no-cache' }
/** the names of the temporary files that `writeInstead` leaves if the process is killed */
const TEMPORARY = /^(?:checkpoint|log\.vkey)\.[0-9a-f]{12}$/

/** Returns a `LogFiles` object that stores a log in a local directory. The directory is created if necessary. */
export function folder (path: string): Required<LogFiles> {
  const tiles = new FileBatch(path)
  // Tiles are written in place. A tile's path always gets the same bytes, so readers see no difference if this
  // overwrites a tile that another publisher has written.
  const writeTile = async (target: string, bytes: Uint8Array): Promise<void> => {
    tiles.write(target, bytes, MODE)
  }

  return {
    read: async file =>
      await readFile(join(path, file)).catch((err: NodeJS.ErrnoException) => {
        if (err.code === 'ENOENT' || err.code === 'ENOTDIR') {
          return undefined
        }
        throw failed('read', join(path, file), err)
      }),
    write: async (file, bytes) => {
      const target = join(path, file)
      const write = file.startsWith('tile/') ? writeTile : writeInstead
      try {
        await write(target, bytes, MODE).catch(async (err: NodeJS.ErrnoException) => {
          if (err.code !== 'ENOENT') {
            throw err
          }
          // The folder doesn't exist yet, or another publisher has started and deleted the temporary file.
          await mkdir(dirname(target), { recursive: true })
          await write(target, bytes, MODE)
        })
      } catch (err) {
        throw failed('write', target, err as Error)
      }
    },
    sync: async () => {
      await tiles.sync().catch((err: unknown) => {
        throw failed('write', path, err as Error)
      })
    },
    tidy: async folder => {
      const target = join(path, folder)
      try {
        await mkdir(target, { recursive: true })
        const names = new Set(await readdir(target))
        for (const name of names) {
          if (TEMPORARY.test(name) || (name.endsWith('.p') && names.has(name.slice(0, -2)))) {
            await rm(join(target, name), { recursive: true, force: true })
          }
        }
      } catch (err) {
        throw failed('clean up', target, err as Error)
      }
    }
  }
}

/**
 * Returns a `LogFiles` object that stores a log in an S3-compatible bucket, such as `s3://acme-public/orders`. If a
 * request to the bucket fails, the object's methods throw an `ArchiveUnavailableError`.
 *
 * @param env - has the `AWS_…` variables for the endpoint, the region and the keys @default process.env
 * @throws {InvalidArgumentError} if the URL is invalid
 */
export function bucket (url: string, env?: Readonly<Record<string, string | undefined>>): LogFiles {
  if (!url.startsWith('s3://')) {
    throw new InvalidArgumentError('Invalid location: a log is published to s3://BUCKET/PREFIX, or to a directory')
  }
  const store = openStore(url, { env })
  const queue = new PQueue({ concurrency: REQUESTS_AT_ONCE })

  return {
    read: async file => await store.get(file),
    write: async (file, bytes) => {
      await queue.add(async () => {
        await store.put(file, bytes, { headers: file.startsWith('tile/') ? TILE_HEADERS : TEXT_HEADERS })
      })
    },
    tidy: async folder => {
      if (folder === '') {
        // There is nothing to tidy at the root: a bucket has no temporary files, and listing its root would return
        // every tile.
        return
      }
      const keys = new Set<string>()
      for await (const { key } of store.list(`${folder}/`)) {
        keys.add(key)
      }
      const replaced = [...keys].filter(key => key.includes('.p/') && keys.has(key.slice(0, key.lastIndexOf('.p/'))))
      await inParallel(replaced, REQUESTS_AT_ONCE, async key => {
        await store.remove(key)
      })
    }
  }
}

/** Returns the files of a log at a URL or in a local directory, for reading. */
export function logAt (place: string, signal?: AbortSignal): Pick<LogFiles, 'read'> {
  if (place.startsWith('s3://')) {
    return bucket(place)
  }
  if (!/^https?:\/\//.test(place)) {
    return folder(place)
  }
  const base = place.replace(/\/*$/, '/')

  return {
    read: async file => {
      const response = await fetch(base + file, { signal: signal ?? null }).catch((err: unknown) => {
        signal?.throwIfAborted()
        throw failed('read', base + file, (err as Error).cause as Error | undefined ?? err as Error)
      })
      if (response.status === 404) {
        return undefined
      }
      if (!response.ok) {
        throw failed('read', base + file, new Error(`the server answered with status ${response.status}`))
      }

      return new Uint8Array(await response.arrayBuffer())
    }
  }
}

function failed (verb: string, path: string, err: Error): StorageError {
  return new StorageError(`Could not ${verb} ${path}: ${err.message}`, { cause: err })
}
