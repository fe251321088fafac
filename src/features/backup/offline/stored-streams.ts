/** Finds out how far an archive has a stream. */
import { ArchivedSegment } from '../../archive/store/archived-segment.js'
import { listSegment, parseSegmentObject, streamPrefix } from '../../archive/store/layout.js'
import { prevails, readSealPages } from '../../archive/store/seal-pages.js'
import { ArchiveDamagedError } from '../../../base/errors.js'
import { inParallel } from '../../../base/in-parallel.js'
import { firstSegment, namedBySeal } from '../../../chain/index.js'
import type { SegmentObject } from '../../archive/store/layout.js'
import type { ObjectStore, StoreOptions } from '../../archive/store/object-store.js'
import type { ForkOptions } from '../../archive/store/seal-pages.js'
import type {
  Certificate,
  CertifiedSeal,
  DescribedSegment,
  Frame,
  StreamId,
  VerifySignature
} from '../../../chain/index.js'

/** the number of a stream's objects in which its genesis is looked for, if they are damaged */
const GENESIS_ATTEMPTS = 8

/** What an archive or a backup has of a stream. */
export interface StoredHistory {
  /** its hash is the stream's id */
  readonly genesisBytes: Uint8Array
  /** the seals from segment 0 on. Each ends the segment that the one before names, but their signatures may be false */
  readonly seals: readonly CertifiedSeal[]
  /** in a backup: the segment after the seals, with a verified receipt, and at least the frames that this covers */
  readonly last?: { readonly receipt: Certificate, readonly frames: () => AsyncIterable<Frame> } | undefined
  /** set if the segment after the seals has objects, but only damaged ones */
  readonly damage?: ArchiveDamagedError | undefined
}

/** A segment that has different seals in two histories of a stream. */
export interface ArchiveFork {
  readonly stream: StreamId
  readonly number: number
}

/** The streams of an archive or a backup. */
export interface StoredStreams {
  geneses(signal: AbortSignal | undefined): Promise<Uint8Array[]>
  /** Returns undefined if the stream isn't stored. */
  history(stream: StreamId, signal: AbortSignal | undefined): Promise<StoredHistory | undefined>
}

/** number of streams whose geneses are read concurrently */
const GENESES_AT_ONCE = 8

/** Returns the streams that have objects in an archive. */
export function archivedStreams (
  store: ObjectStore,
  verify: VerifySignature,
  onFork: ((fork: ArchiveFork) => void) | undefined
): StoredStreams {
  return {
    geneses: async signal => {
      const streams = new Set<StreamId>()
      for await (const listed of store.list('streams/', { signal })) {
        const object = parseSegmentObject(listed)
        if (object != null) {
          streams.add(object.stream)
        }
      }
      const geneses = await inParallel(
        [...streams],
        GENESES_AT_ONCE,
        async stream => await genesisInArchive(store, stream, { signal })
      )

      return geneses.filter(bytes => bytes != null)
    },
    history: async (stream, signal) => {
      const genesisBytes = await genesisInArchive(store, stream, { signal })
      const forks = new Set<number>()
      const history = genesisBytes &&
        await historyInArchive(store, genesisBytes, verify, { onFork: number => forks.add(number), signal })
      forks.forEach(number => onFork?.({ stream, number }))

      return history
    }
  }
}

/** Returns the genesis in a stream's objects; undefined if it has none. @throws {ArchiveDamagedError} */
async function genesisInArchive (
  store: ObjectStore,
  stream: StreamId,
  options: StoreOptions
): Promise<Uint8Array | undefined> {
  const errors: ArchiveDamagedError[] = []
  for await (const listed of store.list(streamPrefix(stream), options)) {
    const object = parseSegmentObject(listed)
    const found = object && await unlessDamaged(ArchivedSegment.genesisIn(store, object, options), errors)
    if (found != null) {
      return found
    }
    if (errors.length === GENESIS_ATTEMPTS) {
      break
    }
  }
  if (errors[0] != null) {
    throw errors[0]
  }

  return undefined
}

/** Returns the seals in a stream's pages, and the later ones in its objects. */
async function historyInArchive (
  store: ObjectStore,
  genesisBytes: Uint8Array,
  verify: VerifySignature,
  options: ForkOptions
): Promise<StoredHistory> {
  const first = firstSegment(genesisBytes)
  const { stream } = first
  const seals: CertifiedSeal[] = []
  for await (const page of readSealPages(store, { stream, segment: stream, number: 0 }, options)) {
    seals.push(...page)
  }

  const errors: ArchiveDamagedError[] = []
  /** Returns undefined for a damaged object, and for one of another history. */
  const open = async (object: SegmentObject, segment: DescribedSegment): Promise<ArchivedSegment | undefined> =>
    await unlessDamaged(
      ArchivedSegment.open(store, object, segment, verify, options).catch(async (err: unknown) => {
        if (
          err instanceof ArchiveDamagedError &&
          (await ArchivedSegment.placeIn(store, object, options)).segment !== segment.segment
        ) {
          return undefined
        }
        throw err
      }),
      errors
    )
  for (let segment = seals.length === 0 ? first : namedBySeal(stream, seals.at(-1)!.frameBytes); segment != null;) {
    let best: ArchivedSegment | undefined
    for (const object of (await listSegment(store, stream, seals.length, options)).objects) {
      const opened = object.seal === best?.object.seal ? undefined : await open(object, segment)
      if (opened != null && best != null) {
        options.onFork?.(seals.length)
      }
      best = opened != null && (best == null || prevails(opened, best)) ? opened : best
    }
    if (best == null) {
      break
    }
    errors.length = 0
    seals.push(best.seal)
    segment = best.next
  }

  return { genesisBytes, seals, damage: errors[0] }
}

async function unlessDamaged<T> (reading: Promise<T>, errors: ArchiveDamagedError[]): Promise<T | undefined> {
  try {
    return await reading
  } catch (err) {
    if (!(err instanceof ArchiveDamagedError)) {
      throw err
    }
    errors.push(err)
    return undefined
  }
}
