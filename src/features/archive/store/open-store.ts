/** Opens the store that a URL or a path names. */
import { existsSync, realpathSync } from 'node:fs'
import { basename, dirname, isAbsolute, join, relative, resolve, sep } from 'node:path'
import { systemClock } from '../../../base/clock.js'
import { InvalidArgumentError } from '../../../base/errors.js'
import { DirectoryStore } from './directory-store.js'
import { PublicStore } from './public-store.js'
import { S3Store } from './s3-store.js'
import { urlOf } from './store-url.js'
import type { Clock } from '../../../base/clock.js'
import type { ObjectStore } from './object-store.js'
import type { Environment } from './signed-sender.js'

export interface OpenStoreOptions {
  /** a node's data directory, in which the store must not lie */
  readonly dataDir?: string | undefined
  /** has the `AWS_…` variables for the endpoint, the region and the keys @default process.env */
  readonly env?: Environment | undefined
  /** the clock for the pauses between retries, and for time limits */
  readonly clock?: Clock | undefined
}

/**
 * Returns the store at `s3://bucket/prefix`, at the `https://` URL of a public bucket (only for reading), or in a
 * directory. It sends no request and creates nothing.
 *
 * @throws {InvalidArgumentError} if the URL has a password or an unknown scheme, or the directory is inside `dataDir`
 */
export function openStore (location: string, options: OpenStoreOptions = {}): ObjectStore {
  const { dataDir, env = process.env, clock = systemClock } = options
  const url = urlOf(location)
  if (url != null) {
    return url.protocol === 's3:' ? new S3Store(url, env, clock) : new PublicStore(url, clock)
  }
  if (dataDir != null && isWithin(realPathOf(location), realPathOf(dataDir))) {
    throw new InvalidArgumentError(
      `Invalid location ${location}: it is inside the data directory ${dataDir}, and would be lost with it. Use a bucket, or a directory that all nodes share`
    )
  }

  return new DirectoryStore(location)
}

function isWithin (path: string, folder: string): boolean {
  const way = relative(folder, path)
  return way.split(sep)[0] !== '..' && !isAbsolute(way)
}

/** Resolves the links in the part of a path that exists. */
export function realPathOf (path: string): string {
  const full = resolve(path)
  if (existsSync(full)) {
    return realpathSync(full)
  }

  return dirname(full) === full ? full : join(realPathOf(dirname(full)), basename(full))
}

/** Returns a URL as it is, and resolves a path. @throws {InvalidArgumentError} if the URL is invalid */
export function resolveLocation (cwd: string, location: string): string {
  return urlOf(location) == null ? resolve(cwd, location) : location
}
