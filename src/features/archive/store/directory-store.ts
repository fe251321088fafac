/** Objects as files in a directory, which several machines may share. */
import { randomBytes } from 'node:crypto'
import { mkdir, open, opendir, rm, rmdir, stat } from 'node:fs/promises'
import { dirname, join, resolve } from 'node:path'
import { systemClock } from '../../../base/clock.js'
import { ArchiveUnavailableError } from '../../../base/errors.js'
import { renameFile, syncPath } from '../../../base/files/portable-files.js'
import { isMissing } from '../../../storage/disk/disk.js'
import { checkKey } from './object-store.js'
import type { FileHandle } from 'node:fs/promises'
import type { ByteRange, GetOptions, ListedObject, ObjectBody, ObjectStore, StoreOptions } from './object-store.js'

const FILE_MODE = 0o600
const FOLDER_MODE = 0o700
const SYNC_BYTES = 256 * 1024
const QUICK_SYNC_MS = 50
const NAMES_PER_READ = 1024
/**
 * the maximum number of times that a write creates its folder again, after a concurrent `remove` has deleted the folder
 * because it was empty
 */
const FOLDER_RETRIES = 5
const REMEDIES: ReadonlyArray<readonly [codes: readonly string[], remedy: string]> = [
  [['ENOSPC', 'EDQUOT'], '. Free some disk space'],
  [['EACCES', 'EPERM', 'EROFS'], '. Allow this user to access it, or choose another directory'],
  [['ENOENT', 'ENOTDIR'], '. Check the path']
]

/**
 * An object store in a directory. An object is written to a temporary file `<key>.<random>.tmp`, and then renamed.
 * Listings include these files, so that those of a crashed process can be found and removed. A directory that doesn't
 * exist counts as empty.
 */
export class DirectoryStore implements ObjectStore {
  readonly location: string

  constructor (path: string) {
    this.location = resolve(path)
  }

  async put (key: string, body: Uint8Array | ObjectBody, { signal }: StoreOptions = {}): Promise<void> {
    const path = this.#pathOf(key)
    const temporary = `${path}.${randomBytes(6).toString('hex')}.tmp`
    const io = async <T>(call: Promise<T>): Promise<T> => await this.#checked('write', key, call)
    signal?.throwIfAborted()

    const file = await io(this.#create(temporary))
    try {
      try {
        let bytes = 0
        let untilSyncBytes = SYNC_BYTES
        const chunks = body instanceof Uint8Array ? [body] : body.chunks
        for await (const chunk of chunks) {
          signal?.throwIfAborted()
          for (let at = 0; at < chunk.length;) {
            const part = chunk.subarray(at, at + untilSyncBytes)
            await io(file.writeFile(part))
            at += part.length
            untilSyncBytes = untilSyncBytes - part.length || await io(syncIfQuick(file))
          }
          bytes += chunk.length
        }
        if (!(body instanceof Uint8Array) && bytes !== body.bytes) {
          throw new ArchiveUnavailableError(this.location, `${key} has ${bytes} bytes instead of ${body.bytes}`)
        }
        await io(file.sync())
      } finally {
        await io(file.close())
      }
      await io(renameFile(temporary, path))
    } catch (err) {
      await io(rm(temporary, { force: true }))
      throw err
    }
    await io(syncPath(dirname(path)))
  }

  async get (key: string, { range, into, signal }: GetOptions = {}): Promise<Uint8Array | undefined> {
    const path = this.#pathOf(key)
    signal?.throwIfAborted()
    const file = await this.#checked('read', key, unlessMissing(open(path, 'r')))
    if (file == null) {
      return undefined
    }

    try {
      return await this.#checked('read', key, range == null ? file.readFile() : readRange(file, range, into))
    } finally {
      await file.close()
    }
  }

  async *list (prefix: string, options: StoreOptions = {}): AsyncIterable<ListedObject> {
    options.signal?.throwIfAborted()
    const folder = prefix.slice(0, prefix.lastIndexOf('/') + 1)
    const path = folder === '' ? this.location : this.#pathOf(folder.slice(0, -1))
    const names = await this.#checked('list', prefix, unlessMissing(namesIn(path, prefix.slice(folder.length)))) ?? []

    for (const key of names.map(name => folder + name)) {
      const found = await this.#checked('list', prefix, unlessMissing(stat(join(this.location, key))))
      if (found?.isDirectory() === true) {
        // The root of a file system has the folder `lost+found`, which only root can read.
        yield* key === 'lost+found' ? [] : this.list(`${key}/`, options)
      } else if (found != null) {
        yield { key, bytes: found.size, modifiedMs: Math.floor(found.mtimeMs) }
      }
    }
  }

  async remove (key: string, { signal }: StoreOptions = {}): Promise<'deleted'> {
    const path = this.#pathOf(key)
    signal?.throwIfAborted()
    await this.#checked('delete', key, rm(path, { force: true }))
    // The deletion is synced, because erased data must not return after a power cut.
    await this.#checked('delete', key, unlessMissing(syncPath(dirname(path))))

    let folder = dirname(path)
    while (folder !== this.location && await rmdir(folder).then(() => true, () => false)) {
      folder = dirname(folder)
    }

    return 'deleted'
  }

  async lockOf (): Promise<undefined> {
    return undefined
  }

  async harmfulRules (): Promise<string[]> {
    return []
  }

  close (): void {}

  /** Creates a file and opens it for writing. Any missing folders on its path are created durably. */
  async #create (path: string): Promise<FileHandle> {
    for (let retries = FOLDER_RETRIES;; retries--) {
      try {
        await makeFolder(dirname(path))
        return await open(path, 'wx', FILE_MODE)
      } catch (err) {
        if (retries === 0 || !isMissing(err)) {
          throw err
        }
      }
    }
  }

  #pathOf (key: string): string {
    checkKey(key)
    return join(this.location, key)
  }

  async #checked<T> (verb: string, key: string, call: Promise<T>): Promise<T> {
    try {
      return await call
    } catch (err) {
      const what = key === '' ? 'it' : key
      const { code = '', message } = err as NodeJS.ErrnoException
      const remedy = REMEDIES.find(([codes]) => codes.includes(code))?.[1] ?? ''
      throw new ArchiveUnavailableError(this.location, `could not ${verb} ${what}: ${message}${remedy}`, { cause: err })
    }
  }
}

/**
 * Syncs what was written so far, and returns how many more bytes may be written before the next sync. A file is synced
 * in small parts, because a node on the same disk would otherwise wait for the sync of a whole segment. After a slow
 * sync the result is Infinity, because the directory may be a mounted bucket, which uploads the whole file at each
 * sync.
 */
async function syncIfQuick (file: FileHandle): Promise<number> {
  const startedMs = systemClock.nowMs()
  await file.datasync()

  return systemClock.nowMs() - startedMs > QUICK_SYNC_MS ? Infinity : SYNC_BYTES
}

/**
 * Creates a folder and its parents durably. It doesn't use `mkdir` with `recursive`, which never returns where the
 * system can't create directories, such as in /proc.
 */
async function makeFolder (path: string): Promise<void> {
  if (await unlessMissing(stat(path)) != null || dirname(path) === path) {
    return
  }
  await makeFolder(dirname(path))
  await mkdir(path, { mode: FOLDER_MODE }).catch((err: NodeJS.ErrnoException) => {
    if (err.code !== 'EEXIST') {
      throw err
    }
  })
  await syncPath(dirname(path))
}

/**
 * Returns the names with a prefix in a folder. It reads the folder in parts, because 100,000 entries in one read would
 * take 50 MiB and delay other work.
 */
async function namesIn (path: string, prefix: string): Promise<string[]> {
  const names: string[] = []
  for await (const { name } of await opendir(path, { bufferSize: NAMES_PER_READ })) {
    if (name.startsWith(prefix)) {
      names.push(name)
    }
  }

  return names.sort()
}

async function readRange (file: FileHandle, { from, to }: ByteRange, into?: Uint8Array): Promise<Uint8Array> {
  const bytes = into ?? new Uint8Array(to - from)
  for (let at = 0; at < bytes.length;) {
    const { bytesRead } = await file.read(bytes, at, bytes.length - at, from + at)
    if (bytesRead === 0) {
      throw new Error(`the file ends before byte ${to}`)
    }
    at += bytesRead
  }

  return bytes
}

async function unlessMissing<T> (call: Promise<T>): Promise<T | undefined> {
  try {
    return await call
  } catch (err) {
    if (isMissing(err)) {
      return undefined
    }
    throw err
  }
}
