import { LRUCache } from 'lru-cache'
import { systemClock } from '../../../base/clock.js'
import { streamPrefix } from '../../archive/store/layout.js'
import type { StreamId } from '../../../chain/index.js'
import type {
  GetOptions,
  ListedObject,
  ListOptions,
  ObjectBody,
  ObjectLock,
  ObjectStore,
  PutOptions,
  Removal,
  StoreOptions
} from '../../archive/store/object-store.js'

/** Two open segments of the default size fit. */
const CONTENT_BYTES_MAX = 128 * 1024 * 1024
/** what an entry of the cache is assumed to take besides its content */
const ENTRY_BYTES = 512
/** Parts and pages of seals are read several times, and their keys are never written twice. */
const CACHED_KEY = /\.frames$|\/seals\//
const STREAM_PREFIX = /^streams\/\w+\//

/** A backup's store that remembers answers, because each request to a bucket takes tens of milliseconds. */
export class CachingStore implements ObjectStore {
  readonly location: string
  readonly #store: ObjectStore
  readonly #isOnlyWriter: boolean
  /** the files of each listed stream, by the stream's prefix and the file's key */
  readonly #listings = new Map<string, Map<string, ListedObject>>()
  readonly #contents = new LRUCache<string, Uint8Array>({
    maxSize: CONTENT_BYTES_MAX,
    sizeCalculation: ({ length }) => length + ENTRY_BYTES
  })

  /** @param options.isOnlyWriter - also remembers the listings of streams. The caller must hold the backup's lock */
  constructor (store: ObjectStore, { isOnlyWriter = false } = {}) {
    this.location = store.location
    this.#store = store
    this.#isOnlyWriter = isOnlyWriter
  }

  /** Makes the next requests for a stream's files reach the store. */
  forget (stream: StreamId): void {
    const prefix = streamPrefix(stream)
    for (const key of this.#listings.get(prefix)?.keys() ?? []) {
      this.#contents.delete(key)
    }
    this.#listings.delete(prefix)
  }

  /** Returns the streams that have lost a file since they were listed, which only another program can have deleted. */
  async streamsWithLostFiles (options?: StoreOptions): Promise<Set<StreamId>> {
    const listed = new Set(await Array.fromAsync(this.#store.list('streams/', options), ({ key }) => key))
    const outdated = [...this.#listings].filter(([, files]) => !listed.isSupersetOf(files))

    return new Set(outdated.map(([prefix]) => prefix.split('/')[1]!))
  }

  /** Drops all cached contents, which may include data that has been erased since. */
  forgetContents (): void {
    this.#contents.clear()
  }

  async put (key: string, body: Uint8Array | ObjectBody, options?: PutOptions): Promise<void> {
    const listing = await this.#listingAfter(key, this.#store.put(key, body, options))
    const bytes = body instanceof Uint8Array ? body.length : body.bytes
    listing?.set(key, { key, bytes, modifiedMs: Math.floor(systemClock.nowMicros() / 1000) })
  }

  async get (key: string, options: GetOptions = {}): Promise<Uint8Array | undefined> {
    if (!CACHED_KEY.test(key)) {
      return await this.#store.get(key, options)
    }
    const { range, signal } = options
    const name = range == null ? key : `${key} ${range.from} ${range.to}`
    const content = this.#contents.get(name) ?? await this.#store.get(key, { range, signal })
    if (content == null) {
      this.#listings.delete(prefixOf(key))
      return undefined
    }
    this.#contents.set(name, content)

    return new Uint8Array(content)
  }

  async *list (prefix: string, options?: ListOptions): AsyncIterable<ListedObject> {
    const ofStream = prefixOf(prefix)
    if (!this.#isOnlyWriter || ofStream === '' || options?.versions === true) {
      yield* this.#store.list(prefix, options)
      return
    }
    let listing = this.#listings.get(ofStream)
    if (listing == null) {
      listing = new Map()
      for await (const listed of this.#store.list(ofStream, options)) {
        listing.set(listed.key, listed)
      }
      this.#listings.set(ofStream, listing)
    }
    yield* [...listing.values()].filter(({ key }) => key.startsWith(prefix))
  }

  async remove (key: string, options?: StoreOptions): Promise<Removal> {
    const removal = this.#store.remove(key, options)
    const listing = await this.#listingAfter(key, removal)
    listing?.delete(key)
    if (listing?.size === 0) {
      this.#listings.delete(prefixOf(key))
    }

    return await removal
  }

  async lockOf (
    object: Pick<ListedObject, 'key' | 'version'>,
    options?: StoreOptions
  ): Promise<ObjectLock | undefined> {
    return await this.#store.lockOf(object, options)
  }

  async harmfulRules (options?: StoreOptions): Promise<string[] | undefined> {
    return await this.#store.harmfulRules(options)
  }

  close (): void {
    this.#store.close()
  }

  /** Waits for a change of a file, and returns the listing that has to show this change. */
  async #listingAfter (key: string, change: Promise<unknown>): Promise<Map<string, ListedObject> | undefined> {
    try {
      await change
    } catch (err) {
      // A failed request may still have taken effect.
      this.#listings.delete(prefixOf(key))
      throw err
    }

    return this.#listings.get(prefixOf(key))
  }
}

/** Returns the prefix of the stream that a key belongs to. It is empty for other keys. */
function prefixOf (key: string): string {
  return STREAM_PREFIX.exec(key)?.[0] ?? ''
}
