/** A bucket on the virtual clock. Its requests take effect even if their process has died meanwhile. */
import { ArchiveUnavailableError } from '../../../src/base/errors.js'
import { parseSegmentObject } from '../../../src/features/archive/store/layout.js'
import { random } from '../../../src/replication/random.js'
import { MemoryStore } from '../../features/archive/memory-store.js'
import { SimProcess } from './sim-process.js'
import type { SegmentObject } from '../../../src/features/archive/store/layout.js'
import type {
  GetOptions,
  ListedObject,
  ListOptions,
  ObjectBody,
  ObjectStore
} from '../../../src/features/archive/store/object-store.js'
import type { StreamId } from '../../../src/chain/index.js'
import type { Operation } from '../../features/archive/memory-store.js'
import type { World } from './world.js'

const LATENCY_MS = 20
/** longest time after which a request that has failed still takes effect */
const LATE_MS = 8_000
/** Tests fill their blocks with this, so that a fault can find their data. */
export const FILLER = '.'
/** Nodes give up at three invalid objects of a segment. */
const DAMAGED_MAX = 1

/**
 * `failed`: it has no effect. `unanswered`: it has, and fails. `late`: it fails, and takes effect afterwards. `lost`: a
 * write is confirmed, and has no effect. `damaged`: a bit flips in the data of a segment. A number delays it, in ms.
 */
export type RequestFault = 'failed' | 'unanswered' | 'late' | 'lost' | 'damaged' | number

export class SimBucket {
  /** what the nodes reach: a test may replace it, as with an empty mount */
  memory: MemoryStore
  /** decides what becomes of a request of a node */
  faultOf: (operation: Operation, key: string, node: string) => RequestFault | undefined = () => undefined
  /** is called after an object was removed */
  onRemoved: (key: string) => void = () => {}
  /** the keys of the objects that were damaged on their way */
  readonly damaged = new Set<string>()
  readonly #world: World
  readonly #clock: SimProcess

  constructor (world: World) {
    this.#world = world
    this.#clock = new SimProcess('bucket', world.timeline, world.random, { offsetMicros: 0 })
    this.memory = this.newMemory()
  }

  newMemory (): MemoryStore {
    return new MemoryStore(this.#clock)
  }

  /** Returns the objects of a stream's segments, by their numbers. */
  objectsOf (stream: StreamId, memory = this.memory): SegmentObject[] {
    return [...memory.objects].flatMap(([key, { data, modifiedMs }]) =>
      parseSegmentObject({ key, bytes: data.length, modifiedMs }) ?? []
    ).filter(object => object.stream === stream).sort((a, b) => a.key < b.key ? -1 : 1)
  }

  /** Returns the keys of the objects and earlier versions that contain a text. */
  keysWith (text: string, memory = this.memory): string[] {
    const current = [...memory.objects].map(([key, { data }]) => ({ key, data }))

    return [...current, ...memory.versions].filter(({ data }) => viewOf(data).includes(text)).map(({ key }) => key)
  }

  /** Flips a bit in the data of an object's blocks. */
  damage (key: string): void {
    flip(this.memory.objects.get(key)!.data)
    this.damaged.add(key)
  }

  /** Returns the store of a node's process. */
  storeOf (process: SimProcess, node: string): ObjectStore {
    const request = async <T>(
      operation: Operation,
      key: string,
      act: (memory: MemoryStore, fault: RequestFault | undefined) => Promise<T>
    ): Promise<T> => {
      const { timeline, random: generator, coverage, trace } = this.#world
      const { memory } = this
      const fault = this.faultOf(operation, key, node)
      const delayMs = LATENCY_MS * random(generator) +
        (typeof fault === 'number' ? fault : fault === 'late' ? LATE_MS * random(generator) : 0)
      if (fault != null) {
        coverage.count(`${typeof fault === 'number' ? 'slow' : fault} requests to the archive`)
      }

      return await new Promise<T>((resolve, reject) => {
        const fail = (err: Error = new ArchiveUnavailableError('bucket', `the request is ${fault}`)): void => {
          process.plan(LATENCY_MS * random(generator), () => {
            reject(err)
          })
        }
        if (fault === 'failed' || fault === 'late') {
          fail()
        }
        timeline.plan(delayMs, () => {
          if (operation === 'put' || operation === 'remove') {
            trace?.(`bucket: ${operation} ${key} from ${process.name}${fault == null ? '' : `, ${fault}`}`)
          }
          if (fault !== 'failed') {
            act(memory, fault).then(result => {
              if (fault === 'unanswered') {
                fail()
              } else if (fault !== 'late') {
                process.plan(0, () => {
                  resolve(result)
                })
              }
            }, (err: unknown) => {
              fail(err as Error)
            })
          }
        })
      })
    }

    return {
      location: 'bucket',
      put: async (key, body, options) => {
        const data = await bytesOf(body)
        await request('put', key, async (memory, fault) => {
          if (fault !== 'lost') {
            await memory.put(key, data, { lock: options?.lock })
          }
          const prefix = key.slice(0, key.indexOf('-') + 1)
          const isSpared = [...this.damaged].filter(other => other.startsWith(prefix)).length >= DAMAGED_MAX
          if (fault === 'damaged' && !isSpared && flip(memory.objects.get(key)!.data)) {
            this.damaged.add(key)
          }
        })
      },
      get: async (key, options?: GetOptions) =>
        await request('get', key, async (memory, fault) => {
          const data = await memory.get(key, { range: options?.range })
          if (fault === 'damaged' && data != null) {
            flip(data)
          }
          return data
        }),
      async *list (prefix, options?: ListOptions) {
        yield* await request('list', prefix, async memory => {
          const listed: ListedObject[] = []
          for await (const object of memory.list(prefix, { versions: options?.versions })) {
            listed.push(object)
          }
          return listed
        })
      },
      remove: async key =>
        await request('remove', key, async memory => {
          const removal = await memory.remove(key)
          this.onRemoved(key)
          return removal
        }),
      lockOf: async object => await request('get', object.key, async memory => await memory.lockOf(object)),
      harmfulRules: async () => await this.memory.harmfulRules(),
      close: () => {}
    }
  }
}

async function bytesOf (body: Uint8Array | ObjectBody): Promise<Uint8Array> {
  const parts: Uint8Array[] = []
  for await (const chunk of body instanceof Uint8Array ? [body] : body.chunks) {
    parts.push(Uint8Array.from(chunk))
  }

  return Buffer.concat(parts)
}

/** Returns false if the bytes have no data of a block. */
function flip (data: Uint8Array): boolean {
  const at = viewOf(data).indexOf(FILLER.repeat(16))
  if (at !== -1) {
    data[at]! ^= 1
  }

  return at !== -1
}

function viewOf (data: Uint8Array): Buffer {
  return Buffer.from(data.buffer, data.byteOffset, data.length)
}
