/** An object store in memory, for tests and the simulator. */
import { checkKey } from '../../../src/features/archive/store/object-store.js'
import { systemClock } from '../../../src/base/clock.js'
import { ArchiveUnavailableError } from '../../../src/base/errors.js'
import type {
  GetOptions,
  ListedObject,
  ListOptions,
  ObjectBody,
  ObjectStore,
  StoreOptions
} from '../../../src/features/archive/store/object-store.js'
import type { Clock } from '../../../src/base/clock.js'

export interface StoredObject {
  readonly data: Uint8Array
  readonly modifiedMs: number
}

export type Operation = 'put' | 'get' | 'list' | 'remove'

export class MemoryStore implements ObjectStore {
  readonly location = 'memory'
  /** A test may change, add and delete objects. */
  readonly objects = new Map<string, StoredObject>()
  /** earlier versions that `remove` can't delete, as in a bucket with object lock. A test adds them */
  readonly versions: ListedObject[] = []
  readonly requests: Record<Operation, number> = { put: 0, get: 0, list: 0, remove: 0 }
  /** what `harmfulRules` returns */
  rules: string[] | undefined = []
  /** While this is set, every request fails. */
  isDown = false
  /** Runs before a request takes effect. It may delay the request, or throw. */
  before: (operation: Operation, key: string) => void | Promise<void> = () => {}
  readonly #clock: Pick<Clock, 'nowMicros'>

  constructor (clock: Pick<Clock, 'nowMicros'> = systemClock) {
    this.#clock = clock
  }

  async put (key: string, body: Uint8Array | ObjectBody, options?: StoreOptions): Promise<void> {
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
    this.objects.set(key, { data, modifiedMs: Math.floor(this.#clock.nowMicros() / 1000) })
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
    yield* [...current, ...options.versions === true ? this.versions : []].filter(({ key }) => key.startsWith(prefix))
  }

  async remove (key: string, options?: StoreOptions): Promise<void> {
    checkKey(key)
    await this.#begin('remove', key, options)
    this.objects.delete(key)
  }

  async harmfulRules (): Promise<string[] | undefined> {
    return this.rules
  }

  close (): void {}

  async #begin (operation: Operation, key: string, options: StoreOptions | undefined): Promise<void> {
    options?.signal?.throwIfAborted()
    this.requests[operation]++
    await this.before(operation, key)
    if (this.isDown) {
      throw new ArchiveUnavailableError(this.location, 'the test has stopped it')
    }
  }
}
