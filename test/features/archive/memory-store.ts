/** An object store in memory, for tests and the simulator. */
import { checkKey } from '../../../src/features/archive/store/object-store.js'
import { systemClock } from '../../../src/base/clock.js'
import { ArchiveUnavailableError } from '../../../src/base/errors.js'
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
} from '../../../src/features/archive/store/object-store.js'
import type { Clock } from '../../../src/base/clock.js'

export interface StoredObject {
  readonly data: Uint8Array
  readonly modifiedMs: number
  readonly lock?: ObjectLock | undefined
}

/** An earlier version of an object. */
export interface StoredVersion extends StoredObject {
  readonly key: string
  readonly version: string
}

/** How a bucket with versions treats them. */
export interface Versioning {
  /** the default lock of a new object, in ms @default none */
  readonly lockMs?: number
  /** true for a policy that forbids deleting versions */
  readonly refusesDeletions?: boolean
}

export type Operation = 'put' | 'get' | 'list' | 'remove'

export class MemoryStore implements ObjectStore {
  readonly location = 'memory'
  /** A test may change, add and delete objects. */
  readonly objects = new Map<string, StoredObject>()
  /** undefined for a bucket without versions. A test may change it */
  versioning: Versioning | undefined
  /** the versions of deleted and overwritten objects that the bucket keeps */
  versions: StoredVersion[] = []
  readonly requests: Record<Operation, number> = { put: 0, get: 0, list: 0, remove: 0 }
  /** what `harmfulRules` returns */
  rules: string[] | undefined = []
  /** While this is set, every request fails. */
  isDown = false
  /** Runs before a request takes effect. It may delay the request, or throw. */
  before: (operation: Operation, key: string) => void | Promise<void> = () => {}
  readonly #clock: Pick<Clock, 'nowMicros'>
  #lastVersion = 0

  constructor (clock: Pick<Clock, 'nowMicros'> = systemClock) {
    this.#clock = clock
  }

  async put (key: string, body: Uint8Array | ObjectBody, options?: PutOptions): Promise<void> {
    checkKey(key)
    const parts: Uint8Array[] = []
    for await (const chunk of body instanceof Uint8Array ? [body] : body.chunks) {
      parts.push(new Uint8Array(chunk))
    }
    const data = new Uint8Array(Buffer.concat(parts))
    if (!(body instanceof Uint8Array) && data.length !== body.bytes) {
      throw new ArchiveUnavailableError(this.location, `${key} has ${data.length} bytes instead of ${body.bytes}`)
    }
    await this.#begin('put', key, options)
    const modifiedMs = Math.floor(this.#clock.nowMicros() / 1000)
    const lockMs = this.versioning?.lockMs
    const defaultLock = lockMs == null ? undefined : { mode: 'COMPLIANCE', untilMs: modifiedMs + lockMs }
    this.#hide(key)
    this.objects.set(key, { data, modifiedMs, lock: options?.lock ?? defaultLock })
  }

  async get (key: string, options: GetOptions = {}): Promise<Uint8Array | undefined> {
    checkKey(key)
    await this.#begin('get', key, options)
    const data = this.objects.get(key)?.data
    if (data != null && options.range != null && options.range.to > data.length) {
      throw new ArchiveUnavailableError(this.location, `${key} ends before byte ${options.range.to}`)
    }

    return data?.slice(options.range?.from, options.range?.to)
  }

  async *list (prefix: string, options: ListOptions = {}): AsyncIterable<ListedObject> {
    await this.#begin('list', prefix, options)
    // the newest come first, so that no caller relies on an order
    const current = [...this.objects].reverse().map(([key, { data, modifiedMs }]) => ({
      key,
      bytes: data.length,
      modifiedMs
    }))
    const versions = this.versions.map(({ key, version, data, modifiedMs }) => ({
      key,
      version,
      bytes: data.length,
      modifiedMs
    }))
    yield* [...current, ...options.versions === true ? versions : []].filter(({ key }) => key.startsWith(prefix))
  }

  async remove (key: string, options?: StoreOptions): Promise<Removal> {
    checkKey(key)
    await this.#begin('remove', key, options)
    this.#hide(key)
    const nowMs = this.#clock.nowMicros() / 1000
    const isKept = ({ lock }: StoredVersion): boolean =>
      this.versioning?.refusesDeletions === true || (lock?.untilMs ?? 0) > nowMs
    this.versions = this.versions.filter(version => version.key !== key || isKept(version))

    return this.versions.some(version => version.key === key) ? 'retained' : 'deleted'
  }

  async lockOf (
    { key, version }: Pick<ListedObject, 'key' | 'version'>,
    options?: StoreOptions
  ): Promise<ObjectLock | undefined> {
    await this.#begin('get', key, options)
    const stored = version == null ? this.objects.get(key) : this.versions.find(one => one.version === version)

    return stored?.lock
  }

  async harmfulRules (): Promise<string[] | undefined> {
    return this.rules
  }

  close (): void {}

  /** Deletes an object. With versioning, it becomes an earlier version. */
  #hide (key: string): void {
    const stored = this.objects.get(key)
    this.objects.delete(key)
    if (stored != null && this.versioning != null) {
      this.versions.push({ ...stored, key, version: String(++this.#lastVersion) })
    }
  }

  async #begin (operation: Operation, key: string, options: StoreOptions | undefined): Promise<void> {
    options?.signal?.throwIfAborted()
    this.requests[operation]++
    await this.before(operation, key)
    if (this.isDown) {
      throw new ArchiveUnavailableError(this.location, 'the test has stopped it')
    }
  }
}
