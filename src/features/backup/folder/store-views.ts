/** Views of a backup's store that change a part of its behavior. */
import type { ObjectStore } from '../../archive/store/object-store.js'

/** Returns a view of a store that awaits `guard` before each change, and changes nothing if `guard` throws. */
export function guardedStore (store: ObjectStore, guard: () => Promise<void>): ObjectStore {
  return {
    ...forwardingTo(store),
    put: async (key, body, options) => {
      await guard()
      await store.put(key, body, options)
    },
    remove: async (key, options) => {
      await guard()
      return await store.remove(key, options)
    }
  }
}

/** Returns a view of a store whose listings lack the keys that are in `hidden` at the time. */
export function storeWithout (store: ObjectStore, hidden: ReadonlySet<string>): ObjectStore {
  return {
    ...forwardingTo(store),
    async *list (prefix, options) {
      for await (const listed of store.list(prefix, options)) {
        if (!hidden.has(listed.key)) {
          yield listed
        }
      }
    }
  }
}

function forwardingTo (store: ObjectStore): ObjectStore {
  return {
    location: store.location,
    put: async (key, body, options) => await store.put(key, body, options),
    remove: async (key, options) => await store.remove(key, options),
    get: async (key, options) => await store.get(key, options),
    list: (prefix, options) => store.list(prefix, options),
    lockOf: async (object, options) => await store.lockOf(object, options),
    harmfulRules: async options => await store.harmfulRules(options),
    close: () => store.close()
  }
}
