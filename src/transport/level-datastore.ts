/** Stores libp2p's data (its peers, the DHT's records) in a database that recovers after the disk was full. */
import { rm } from 'node:fs/promises'
import { BaseDatastore } from 'datastore-core'
import { Key } from 'interface-datastore/key'
import { NotFoundError } from '@libp2p/interface'
import { lruCache } from '../base/lru-cache.js'
import { StorageError } from '../base/errors.js'
import { LevelKeyValues } from '../storage/database/level-key-values.js'
import type { AbortOptions } from '@libp2p/interface'
import type { Batch, KeyQuery, Pair, Query } from 'interface-datastore'
import type { Change, KeyValues } from '../storage/database/key-values.js'

/** the prefix of all keys */
const ROOT = '/'

/** most keys that are also kept in memory: libp2p looks a peer up several times for each stream, known or not */
const CACHED_MAX = 1024
/** small, because nearly every write replaces a value */
const WRITE_BUFFER_BYTES = 256 * 1024

/** Doesn't sync writes: everything stored here can be learned again. */
export class LevelDatastore extends BaseDatastore {
  /** the last values read or written, by key; null for keys without one */
  readonly #cache = lruCache<string, Uint8Array | false>(CACHED_MAX)
  /** number of writes so far: a value that was read during one may be older than it */
  #writes = 0

  constructor (readonly values: KeyValues) {
    super()
  }

  /**
   * Opens the datastore. Replaces a damaged one by an empty one.
   *
   * @param folder - its location; created if it doesn't exist
   * @param dataFolder - named in errors
   * @throws {DirectoryLockedError | StorageError}
   */
  static async open (folder: string, dataFolder: string): Promise<LevelDatastore> {
    const open = async (): Promise<LevelKeyValues> =>
      await LevelKeyValues.open(folder, dataFolder, { make: true, loose: ROOT, writeBufferBytes: WRITE_BUFFER_BYTES })

    return new LevelDatastore(
      await open().catch(async (err: unknown) => {
        if (!(err instanceof StorageError)) {
          throw err
        }
        await rm(folder, { recursive: true, force: true })

        return await open()
      })
    )
  }

  override async put (key: Key, value: Uint8Array): Promise<Key> {
    await this.#write([[key.toString(), value]])

    return key
  }

  /** @throws {NotFoundError} */
  override async get (key: Key): Promise<Uint8Array> {
    const value = await this.#read(key.toString())
    if (value == null) {
      throw new NotFoundError(`${key.toString()} is not there`)
    }

    return value
  }

  override async has (key: Key): Promise<boolean> {
    return await this.#read(key.toString()) != null
  }

  override async delete (key: Key): Promise<void> {
    await this.#write([[key.toString(), undefined]])
  }

  override batch (): Batch {
    const changes: Change[] = []

    return {
      put: (key, value) => {
        changes.push([key.toString(), value])
      },
      delete: key => {
        changes.push([key.toString(), undefined])
      },
      commit: async () => {
        await this.#write(changes)
      }
    }
  }

  override async *_all ({ prefix = ROOT }: Query, options?: AbortOptions): AsyncGenerator<Pair> {
    for (const [key, value] of await this.values.list(prefix)) {
      options?.signal?.throwIfAborted()
      yield { key: new Key(key, false), value }
    }
  }

  override async *_allKeys (query: KeyQuery, options?: AbortOptions): AsyncGenerator<Key> {
    for await (const { key } of this._all({ prefix: query.prefix }, options)) {
      yield key
    }
  }

  async close (): Promise<void> {
    await this.values.close()
  }

  async #read (key: string): Promise<Uint8Array | undefined> {
    const cached = this.#cache.get(key)
    if (cached !== undefined) {
      return cached === false ? undefined : cached
    }
    const writes = this.#writes
    const value = await this.values.get(key)
    if (writes === this.#writes) {
      this.#cache.set(key, value ?? false)
    }

    return value
  }

  async #write (changes: readonly Change[]): Promise<void> {
    let isWritten = false
    try {
      await this.values.write(changes, false)
      isWritten = true
    } finally {
      this.#writes++
      for (const [key, value] of changes) {
        this.#cache.delete(key)
        if (isWritten && value != null) {
          this.#cache.set(key, value)
        }
      }
    }
  }
}
