/** Finds the streams of an archive. */
import { ArchivedSegment, unlessDamaged } from '../../archive/store/archived-segment.js'
import { parseSegmentObject, streamPrefix } from '../../archive/store/layout.js'
import { inParallel } from '../../../base/in-parallel.js'
import { hashToId } from '../../../chain/index.js'
import { ArchiveSource } from '../sources/archive-source.js'
import type { ObjectStore, StoreOptions } from '../../archive/store/object-store.js'
import type { ArchiveDamagedError } from '../../../base/errors.js'
import type { CertifiedSeal, StreamId, VerifySignature } from '../../../chain/index.js'
import type { ArchivedStreamParts } from './archived-stream.js'

/** If a stream's objects are damaged, its genesis is looked for in at most this many of them. */
const GENESIS_ATTEMPTS = 8

/** A segment that has different seals in two histories of a stream. */
export interface ArchiveFork {
  readonly stream: StreamId
  readonly number: number
}

/** The streams of an archive or a backup. */
export interface StoredStreams {
  geneses(signal: AbortSignal | undefined): Promise<Uint8Array[]>
  /** Returns undefined if the stream isn't stored. */
  open(
    stream: StreamId,
    signal?: AbortSignal
  ): Promise<Pick<ArchivedStreamParts, 'genesisBytes' | 'source'> | undefined>
}

interface HistoryOptions {
  readonly onFork?: ((fork: ArchiveFork) => void) | undefined
  /** the token of a seal. Other seals of the same segment aren't followed */
  readonly history?: string | undefined
}

/** number of streams whose geneses are read concurrently */
const GENESES_AT_ONCE = 8

/** Returns the streams that have objects in an archive. */
export function archivedStreams (
  store: ObjectStore,
  verify: VerifySignature,
  { onFork, history }: HistoryOptions
): StoredStreams {
  const follows = ({ certificate: { segment, hash } }: CertifiedSeal): boolean =>
    history?.startsWith(`${segment}.`) !== true || history === `${segment}.${hashToId(hash)}`

  return {
    geneses: async signal => {
      const geneses = await inParallel(
        await archivedIds(store, signal),
        GENESES_AT_ONCE,
        async stream => await genesisInArchive(store, stream, { signal })
      )

      return geneses.filter(bytes => bytes != null)
    },
    open: async (stream, signal) => {
      const genesisBytes = await genesisInArchive(store, stream, { signal })
      const forks = new Set<number>()
      const options = { store, verify, follows, onFork: (number: number) => forks.add(number), signal }
      const source = genesisBytes && await ArchiveSource.toRead({ ...options, genesisBytes })
      forks.forEach(number => onFork?.({ stream, number }))

      return source && { genesisBytes, source }
    }
  }
}

/** Returns the ids of the streams that have objects. */
export async function archivedIds (store: ObjectStore, signal: AbortSignal | undefined): Promise<StreamId[]> {
  const streams = new Set<StreamId>()
  for await (const listed of store.list('streams/', { signal })) {
    const object = parseSegmentObject(listed)
    if (object != null) {
      streams.add(object.stream)
    }
  }

  return [...streams]
}

/** Returns the genesis in a stream's objects; undefined if it has none. @throws {ArchiveDamagedError} */
export async function genesisInArchive (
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
