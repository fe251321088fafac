/** Finds out until when the bucket's locks keep objects. Each date is remembered until it has passed. */
import { lruCache } from '../../../base/lru-cache.js'
import { lockEndsOf } from '../store/retained.js'
import type { Clock } from '../../../base/clock.js'
import type { ListedObject, ObjectStore } from '../store/object-store.js'

/** Ten years have fewer segments if one is sealed every hour. */
const KNOWN_MAX = 100_000

/** When the first and the last lock of some objects end, in milliseconds since 1970. */
export interface LockEnds {
  readonly firstMs: number
  readonly lastMs: number
}

export class ObjectLocks {
  readonly #store: ObjectStore
  readonly #clock: Pick<Clock, 'nowMicros'>
  /** by the object's key. No key is written twice, so a key has one version */
  readonly #endsMs = lruCache<string, number>(KNOWN_MAX)

  constructor (store: ObjectStore, clock: Pick<Clock, 'nowMicros'>) {
    this.#store = store
    this.#clock = clock
  }

  /** Returns those objects or versions that no lock keeps now. */
  async unlocked<T extends ListedObject> (objects: readonly T[], signal: AbortSignal): Promise<T[]> {
    const unknown = objects.filter(object => !this.#isLocked(object))
    const endsMs = await lockEndsOf(this.#store, unknown, { signal })
    unknown.forEach(({ key }, index) => this.#endsMs.set(key, endsMs[index]))

    return unknown.filter(object => !this.#isLocked(object))
  }

  /** Returns the ends of the locks that `unlocked` has found for these objects; undefined if there are none. */
  endsOf (objects: readonly ListedObject[]): LockEnds | undefined {
    const endsMs = objects.filter(object => this.#isLocked(object)).map(({ key }) => this.#endsMs.get(key)!)
    endsMs.sort((a, b) => a - b)

    return endsMs.length === 0 ? undefined : { firstMs: endsMs[0]!, lastMs: endsMs.at(-1)! }
  }

  #isLocked ({ key }: ListedObject): boolean {
    return (this.#endsMs.get(key) ?? 0) > this.#clock.nowMicros() / 1000
  }
}
