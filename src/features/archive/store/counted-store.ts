import type { Meter } from '../../../base/meter.js'
import type { ObjectStore } from './object-store.js'

const KINDS = ['put', 'get', 'list', 'remove'] as const
type Kind = typeof KINDS[number]

/**
 * Wraps a store, and counts its requests, failures and bytes for the metrics. A listing counts as one request, however
 * many pages it has.
 */
export function countedStore (store: ObjectStore, meter: Meter): ObjectStore {
  const counter = (name: string, help: string): (kind: Kind, count: number) => void => {
    const counts = new Map<Kind, number>(KINDS.map(kind => [kind, 0]))
    meter.total(`catenary_archive_${name}_total`, help, () => counts, 'kind')

    return (kind, count) => counts.set(kind, counts.get(kind)! + count)
  }
  const addRequests = counter('requests', 'Requests to the archive')
  const addFailures = counter('failures', 'Requests to the archive that failed')
  const addBytes = counter('bytes', 'Bytes written to the archive and read from it')
  const failed = (kind: Kind, signal: AbortSignal | undefined): void => {
    addFailures(kind, Number(signal?.aborted !== true))
  }
  const counted = async <T>(kind: Kind, signal: AbortSignal | undefined, request: Promise<T>): Promise<T> => {
    addRequests(kind, 1)

    return await request.catch((err: unknown) => {
      failed(kind, signal)
      throw err
    })
  }

  return {
    location: store.location,
    async put (key, body, options) {
      await counted('put', options?.signal, store.put(key, body, options))
      addBytes('put', body instanceof Uint8Array ? body.length : body.bytes)
    },
    async get (key, options) {
      const read = await counted('get', options?.signal, store.get(key, options))
      addBytes('get', read?.length ?? 0)
      return read
    },
    async *list (prefix, options) {
      addRequests('list', 1)
      try {
        yield* store.list(prefix, options)
      } catch (err) {
        failed('list', options?.signal)
        throw err
      }
    },
    remove: async (key, options) => await counted('remove', options?.signal, store.remove(key, options)),
    lockOf: async (object, options) => await counted('get', options?.signal, store.lockOf(object, options)),
    harmfulRules: async options => await store.harmfulRules(options),
    close: () => {
      store.close()
    }
  }
}
