/**
 * The files of one stream in a backup. A sealed segment is stored as one object, as in an archive, and the hash of its
 * seal identifies that object. An open segment is stored as several files (parts), because a bucket can't append to an
 * object.
 */
import { listStream, sealNameOf, streamPrefix } from '../../archive/store/layout.js'
import { isTemporary } from '../../archive/store/object-store.js'
import { idToHash } from '../../../chain/index.js'
import type { Listing, SegmentObject } from '../../archive/store/layout.js'
import type { ListedObject, ObjectStore } from '../../archive/store/object-store.js'
import type { DescribedSegment, Height, StreamId } from '../../../chain/index.js'

const FRAMES_KEY = /^(?:(\w+)\/)?(\d{10})-open-(\d+)-(\d+)-[0-9a-f]{30}\.(frames|part)$/
const OPEN_PROOF_KEY = /^(?:(\w+)\/)?(\d{10})\.open$/

export interface SegmentPlace {
  readonly number: number
  /**
   * the id of the last recovery at or before the segment, which names the folder of its files; undefined if there is
   * none
   */
  readonly timeline: string | undefined
}

/** The frames with the heights `[from, end)` of a segment that was open. */
export interface OpenPart extends ListedObject, SegmentPlace {
  readonly from: Height
  readonly end: Height
}

export class StreamFiles {
  readonly stream: StreamId
  /** ordered by segment number, and for each number the best object first */
  readonly objects: readonly SegmentObject[]
  /** the parts of open segments, ordered by their ends, the highest first */
  readonly parts: OpenPart[] = []
  readonly openProofs: Array<ListedObject & SegmentPlace> = []
  /** the temporary files that an interrupted run has left */
  readonly unfinished: ListedObject[] = []
  readonly #objectsByNumber: ReadonlyMap<number, readonly SegmentObject[]>

  private constructor (stream: StreamId, { objects, others }: Listing) {
    this.stream = stream
    this.objects = objects
    this.#objectsByNumber = Map.groupBy(objects, ({ number }) => number)
    const prefix = streamPrefix(stream)
    for (const listed of others) {
      const name = listed.key.slice(prefix.length)
      const [, timeline, number, from, end, kind] = FRAMES_KEY.exec(name) ?? OPEN_PROOF_KEY.exec(name) ?? []
      if (kind === 'part' || isTemporary(name)) {
        this.unfinished.push(listed)
      } else if (kind === 'frames') {
        this.parts.push({ ...listed, number: Number(number), timeline, from: Number(from), end: Number(end) })
      } else if (number != null) {
        this.openProofs.push({ ...listed, number: Number(number), timeline })
      }
    }
    this.parts.sort((a, b) => b.end - a.end || (a.key < b.key ? 1 : -1))
  }

  static async list (store: ObjectStore, stream: StreamId): Promise<StreamFiles> {
    return new StreamFiles(stream, await listStream(store, stream))
  }

  /** Returns all objects with this segment number, whichever history they belong to. */
  objectsAt (number: number): readonly SegmentObject[] {
    return this.#objectsByNumber.get(number) ?? []
  }

  /** Returns the object of the sealed segment that ends with this hash; undefined if no stored seal has that hash. */
  sealed (number: number, endHash: Uint8Array): SegmentObject | undefined {
    return this.objectsAt(number).find(({ seal }) => seal === sealNameOf(endHash))
  }

  partsAt ({ number, timeline }: SegmentPlace): OpenPart[] {
    return this.parts.filter(part => part.number === number && part.timeline === timeline)
  }

  /** Returns the consecutive parts with which a segment begins. */
  beginningOf ({ descriptor: { number, baseHeight } }: DescribedSegment, timeline: string | undefined): OpenPart[] {
    const parts = this.partsAt({ number, timeline })
    const after = (height: Height): OpenPart | undefined => parts.find(({ from, end }) => from === height && end > from)
    const beginning: OpenPart[] = []
    for (let part = after(baseHeight); part != null; part = after(part.end)) {
      beginning.push(part)
    }

    return beginning
  }
}

/** Returns the beginning of the keys of a segment's parts and its open proof. */
export function placePrefix (stream: StreamId, { number, timeline }: SegmentPlace): string {
  if (timeline != null) {
    idToHash(timeline) // This throws unless the timeline is an id, so that a forged manifest can't name another path.
  }

  return `${streamPrefix(stream)}${timeline == null ? '' : `${timeline}/`}${String(number).padStart(10, '0')}`
}
