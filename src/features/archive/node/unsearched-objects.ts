/** Deletes the objects of trimmed segments without the usual delay, if the search of an erasure couldn't see them. */
import { listStream, sealNameOf } from '../store/layout.js'
import { forgetPurged } from '../../../actors/runtime/forget-purged.js'
import { BusyError } from '../../../base/errors.js'
import type { SegmentObject } from '../store/layout.js'
import type { ObjectStore } from '../store/object-store.js'
import type { Height, StreamId } from '../../../chain/index.js'
import type { ArchiveRuntime } from './archive-runtime.js'
import type { SegmentObjects } from './segment-objects.js'

export class UnsearchedObjects {
  readonly #runtime: ArchiveRuntime
  readonly #store: ObjectStore
  readonly #objects: SegmentObjects
  /** for each stream: the height below which this node has seen that no trimmed object is left */
  readonly #goneBelow = new Map<StreamId, Height>()

  constructor (runtime: ArchiveRuntime, store: ObjectStore, objects: SegmentObjects) {
    this.#runtime = runtime
    this.#store = store
    this.#objects = objects
    forgetPurged(runtime.events, this.#goneBelow)
    runtime.events.on('stream:recovered', stream => this.#goneBelow.delete(stream))
  }

  /** Deletes a stream's unsearched objects, and returns those that are left, including earlier versions. */
  async remove (stream: StreamId, signal: AbortSignal): Promise<SegmentObject[]> {
    const { catalog, heads, segments } = this.#runtime
    const unsearchedBelow = catalog.unsearchedBelow(stream)
    if (unsearchedBelow <= (this.#goneBelow.get(stream) ?? 0)) {
      return []
    }
    if (!await heads.confirm(stream)) {
      throw new BusyError(`It isn't known yet which segments of stream ${stream} are trimmed`)
    }
    const below = Math.min(unsearchedBelow, segments.firstKept(stream)?.height ?? 0)
    let left = await this.#list(stream, below, signal)
    if (left.length > 0 && catalog.archive.enabled) {
      for (const { key } of left) {
        await this.#objects.remove(key)
      }
      left = await this.#list(stream, below, signal)
    }
    if (left.length === 0) {
      this.#goneBelow.set(stream, below)
    }

    return left
  }

  /** Lists the objects of the trimmed segments that begin below a height. Cut-off objects wait for an operator. */
  async #list (stream: StreamId, below: Height, signal: AbortSignal): Promise<SegmentObject[]> {
    const { objects } = await listStream(this.#store, stream, { versions: true, signal })
    const found: SegmentObject[] = []
    for (const object of objects.filter(({ number }) => this.#runtime.segments.isTrimmed(stream, number))) {
      if (await this.#isOwnBelow(object, below)) {
        found.push(object)
      }
    }

    return found
  }

  async #isOwnBelow ({ stream, number, seal }: SegmentObject, below: Height): Promise<boolean> {
    const { descriptor, certificate } = await this.#objects.certified(stream, number)

    return descriptor.baseHeight < below && seal === sealNameOf(certificate.hash)
  }
}
