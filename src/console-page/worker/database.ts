/** What the browser keeps for the console's address, in IndexedDB. */
const DATABASE = 'catenary'
const VERSION = 3
const STORES = ['keys', 'segments'] as const

/**
 * Makes one request to a store, and returns its result.
 *
 * @throws {Error} if the request fails, or the browser stores nothing for this page
 */
export async function inStore<T> (
  name: typeof STORES[number],
  request: (store: IDBObjectStore) => IDBRequest<T>
): Promise<T> {
  const database = await settled(Object.assign(indexedDB.open(DATABASE, VERSION), {
    onupgradeneeded (this: IDBOpenDBRequest) {
      STORES.filter(name => !this.result.objectStoreNames.contains(name))
        .forEach(name => this.result.createObjectStore(name))
    }
  }))
  try {
    return await settled(request(database.transaction(name, 'readwrite').objectStore(name)))
  } finally {
    database.close()
  }
}

async function settled<T> (request: IDBRequest<T>): Promise<T> {
  return await new Promise((resolve, reject) => {
    request.onsuccess = () => {
      resolve(request.result)
    }
    request.onerror = () => {
      reject(request.error ?? new Error('The browser stores nothing for this page'))
    }
  })
}
