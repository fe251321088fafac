import { ArchiveCache } from '../../archive/store/archive-cache.js'
import { ArchivedSegment } from '../../archive/store/archived-segment.js'
import { checkMarker, listEvidence, listStream } from '../../archive/store/layout.js'
import { openStore } from '../../archive/store/open-store.js'
import { systemClock } from '../../../base/clock.js'
import { RecordNotFoundError, InvalidArgumentError } from '../../../base/errors.js'
import { abortSignal, callback, flag, listOf, objectWith, Options, whole } from '../../../base/options.js'
import {
  decodeGenesis,
  isHashId,
  ownNameOf,
  partitionCountOf,
  PROOF_FILE_BYTES_MAX,
  streamIdOf,
  trusting
} from '../../../chain/index.js'
import { checkPartitionList } from '../../../chain/proofs/partition-link.js'
import { peer, token } from '../../../client/validators.js'
import { verifySignature } from '../../../transport/signatures.js'
import { ArchivedStream } from './archived-stream.js'
import { backedUpStreams } from './backed-up-streams.js'
import { archivedStreams } from './stored-streams.js'
import type { Marker } from '../../archive/store/layout.js'
import type { ObjectStore } from '../../archive/store/object-store.js'
import type { OptionTable } from '../../../base/options.js'
import type { DescribedSegment, HeightRange, StreamId, VerifySignature } from '../../../chain/index.js'
import type { CallOptions } from '../../../client/options.js'
import type { ArchiveFork, StoredStreams } from './stored-streams.js'

export interface OpenArchiveOptions {
  /** the number of the run to read, if the location is a backup @default the newest run */
  readonly run?: number
  /**
   * The token of a seal, whose history the reader follows even if a recovery has cut that history off. The plan of a
   * restore names this token. It only applies to an archive. @default see `onFork`
   */
  readonly history?: string
  /**
   * Records that lack their data are skipped if a majority of their copies has signed their erasure, and otherwise fail
   * the call. With this option, they are skipped in either case. Use it with care, because the data may never have been
   * erased: anyone who controls the bucket could have removed it. @default false
   */
  readonly acceptErased?: boolean | undefined
  /**
   * No majority has signed the last records in a backup of stopped nodes, so a call that reaches them fails. With this
   * option, they are read too, although anyone who controls the backup could have made them up. The records of their
   * segment can't be proven then. @default false
   */
  readonly acceptUnsigned?: boolean | undefined
  /** is called with the heights `[from, to)` of the records without data that a call skips */
  readonly onErased?: ((heights: HeightRange & { readonly stream: StreamId }) => void) | undefined
  /**
   * Is called when an opened stream has two histories in the archive, with the segment at which they diverge. The
   * reader follows the history with a recovery, or else the history that was written later.
   */
  readonly onFork?: ((fork: ArchiveFork) => void) | undefined
  /**
   * peer ids that may sign recoveries although the stream doesn't name them, as in a test of a restore @default none
   */
  readonly trustKeys?: readonly string[] | undefined
  /** has the `AWS_…` variables for the endpoint, the region and the keys @default process.env */
  readonly env?: Readonly<Record<string, string | undefined>> | undefined
  readonly signal?: AbortSignal | undefined
}

export interface ArchivedStreamSummary {
  readonly stream: StreamId
  /**
   * the name in its genesis, such as `orders`, or `orders/3` for a partition. Several streams may have the same name,
   * if the name was used again after a stream was removed
   */
  readonly name: string
  /** for a partition after the first: the id of its stream, as its genesis claims */
  readonly partitionOf?: StreamId
}

const OPTIONS = new Options(
  'openArchive',
  {
    run: whole(1).notUndefined('read the newest run'),
    history: token.notUndefined('follow the current history'),
    acceptErased: flag.or(false),
    acceptUnsigned: flag.or(false),
    onErased: callback(),
    onFork: callback(),
    trustKeys: listOf(peer),
    env: objectWith<NonNullable<OpenArchiveOptions['env']>>('an object'),
    signal: abortSignal
  } satisfies OptionTable<OpenArchiveOptions>
)

/**
 * Opens an archive or a backup for reading, without a cluster. Close it after use.
 *
 * @param location - `s3://BUCKET/PREFIX`, a directory, or the `https://` URL of a bucket that anyone may read and list.
 *   Browsers can only open the last kind, and no backups
 * @throws {InvalidArgumentError} if the location is neither an archive nor a backup
 * @throws {ArchiveUnavailableError}
 */
export async function openArchive (location: string, options: OpenArchiveOptions = {}): Promise<Archive> {
  const checked = OPTIONS.of(options)
  if (typeof location !== 'string' || location === '') {
    throw new InvalidArgumentError('openArchive: location must be a URL or the path of a directory')
  }
  const store = openStore(location, { env: checked.env })
  try {
    const marker = await checkMarker(store, { signal: checked.signal })
    if (marker.format === 'archive' && checked.run != null) {
      throw new InvalidArgumentError(`${store.location} is an archive, and only a backup has runs. Leave out the run`)
    }
    if (marker.format === 'backup' && checked.history != null) {
      throw new InvalidArgumentError(`${store.location} is a backup, where a run has one history. Choose a run instead`)
    }
    const verify = trusting(verifySignature, checked.trustKeys)
    const streams = marker.format === 'backup'
      ? await backedUpStreams(store, checked)
      : archivedStreams(store, verify, checked)

    return new Archive({ ...checked, store, marker, streams, verify })
  } catch (err) {
    store.close()
    throw err
  }
}

interface ArchiveParts extends Pick<OpenArchiveOptions, 'acceptErased' | 'onErased'> {
  readonly store: ObjectStore
  readonly marker: Marker
  readonly streams: StoredStreams
  readonly verify: VerifySignature
}

/** An archive or a backup, opened for reading. Returned by `openArchive`. */
export class Archive implements AsyncDisposable {
  readonly format: 'archive' | 'backup'
  /** the id of its cluster, according to `catenary.json` */
  readonly cluster: StreamId
  readonly #parts: ArchiveParts
  readonly #cache: ArchiveCache

  /** @internal */
  constructor (parts: ArchiveParts) {
    this.#parts = parts
    const { store, marker, verify } = parts
    this.format = marker.format
    this.cluster = marker.cluster
    this.#cache = new ArchiveCache({
      store,
      verify,
      clock: systemClock,
      notDue: () => [],
      explainMissing: async (segment, signal) => await explainTrimmed(store, segment, signal)
    })
  }

  /** Lists the stored streams, sorted by name. In an archive, finding them takes a listing of all objects. */
  async listStreams ({ signal }: CallOptions = {}): Promise<ArchivedStreamSummary[]> {
    return (await this.#parts.streams.geneses(signal)).map(bytes => {
      const { partitionOf, descriptor: { settings } } = decodeGenesis(bytes)
      return { stream: streamIdOf(bytes), name: ownNameOf(settings), ...partitionOf == null ? {} : { partitionOf } }
    }).sort(byName)
  }

  /**
   * Opens a stream, or one partition. Only an id proves which stream it is, because a bucket can make up a stream with
   * any name.
   *
   * @throws {InvalidArgumentError} if no stream or several have the name or the id
   * @throws {ArchiveDamagedError} {@link ArchiveUnavailableError}
   */
  async openStream (nameOrId: string, { signal }: CallOptions = {}): Promise<ArchivedStream> {
    const { store, streams, verify, acceptErased, onErased } = this.#parts
    const stream = isHashId(nameOrId) ? nameOrId : await this.#idOf(nameOrId, signal)
    const stored = stream == null ? undefined : await streams.open(stream, signal)
    if (stream == null || stored == null) {
      throw new InvalidArgumentError(
        `${store.location} has no stream ${nameOrId}. ${
          this.format === 'archive'
            ? 'An archive only has sealed segments, so a new stream may be missing'
            : 'Check the name'
        }`
      )
    }

    return await ArchivedStream.open({
      ...stored,
      cache: this.#cache,
      verify,
      clock: systemClock,
      open: async (companion, options) => await this.openStream(companion, options),
      genesisOf: async other => (await streams.open(other))?.genesisBytes,
      async *evidence (kind) {
        for (const { key, bytes } of await listEvidence(store, stream, kind)) {
          yield (bytes > PROOF_FILE_BYTES_MAX ? undefined : await store.get(key)) ?? new Uint8Array(0)
        }
      },
      acceptErased: acceptErased === true,
      onErased: heights => onErased?.({ stream, ...heights })
    })
  }

  /**
   * Opens all stored partitions of a stream, in order. A name such as `orders/3` opens only that partition. In the
   * result, `missing` has the numbers of the partitions that have no objects. This call doesn't prove that the
   * partitions after partition 0 belong to the stream. To prove that, call `verify` on each of them, and check
   * `partitionOf` in its result.
   *
   * @throws {InvalidProofError} if two streams claim to be the same partition
   * @throws as `openStream`
   */
  async openPartitions (
    nameOrId: string,
    { signal }: CallOptions = {}
  ): Promise<{ readonly partitions: ArchivedStream[], readonly missing: number[] }> {
    // A stream without partitions that is named by its id is opened directly, because listing the streams would read
    // other streams too, which may be damaged.
    const isStored = isHashId(nameOrId) && await this.#parts.streams.open(nameOrId, signal) != null
    const alone = isStored ? await this.openStream(nameOrId, { signal }) : undefined
    if (alone != null && partitionCountOf(alone.settings) === 1) {
      return { partitions: [alone], missing: [] }
    }
    const all = await this.listStreams({ signal })
    const isNamed = ({ name, partitionOf }: ArchivedStreamSummary): boolean =>
      partitionOf == null
        ? [nameOrId, `${nameOrId}/0`].includes(name) && !nameOrId.endsWith('/0')
        : name.replace(/\/\d+$/, '') === nameOrId
    const wholes = isHashId(nameOrId)
      ? [nameOrId]
      : [...new Set(all.filter(isNamed).map(({ stream, partitionOf = stream }) => partitionOf))]
    checkOnlyOne(nameOrId, wholes)
    const found = all.filter(({ stream, partitionOf = stream }) => partitionOf === wholes[0])
    if (found.length === 0) {
      return { partitions: [await this.openStream(nameOrId, { signal })], missing: [] }
    }
    const partitions: ArchivedStream[] = []
    for (const { stream } of found) {
      partitions.push(await this.openStream(stream, { signal }))
    }
    const numbers = checkPartitionList(wholes[0]!, partitions.map(({ genesis }) => genesis))
    const numberOf = ({ settings }: ArchivedStream): number => settings.partition ?? 0
    const length = Math.max(...partitions.map(({ settings }) => partitionCountOf(settings)))

    return {
      partitions: partitions.sort((a, b) => numberOf(a) - numberOf(b)),
      missing: Array.from({ length }, (_, number) => number).filter(number => !numbers.includes(number))
    }
  }

  /** Opens the stream that has a token's segment. It may have to open all streams. @throws {RecordNotFoundError} */
  async openStreamOf (blockToken: string, { signal }: CallOptions = {}): Promise<ArchivedStream> {
    const [segment] = token.needed.check(blockToken, 'openStreamOf: token').split('.') as [string]
    let failure: Error | undefined
    for (const { stream } of await this.listStreams({ signal })) {
      try {
        const opened = await this.openStream(stream, { signal })
        if (opened.hasSegment(segment)) {
          return opened
        }
      } catch (err) {
        signal?.throwIfAborted()
        failure ??= err as Error // The search continues, because the block may be in another stream.
      }
    }

    throw failure ?? new RecordNotFoundError(blockToken)
  }

  /** Ends all reads, and closes the connections. */
  close (): void {
    this.#cache.close()
    this.#parts.store.close()
  }

  async [Symbol.asyncDispose] (): Promise<void> {
    this.close()
  }

  async #idOf (name: string, signal: AbortSignal | undefined): Promise<StreamId | undefined> {
    const all = await this.listStreams({ signal })
    const named = all.filter(summary => summary.name === name)
    const partitions = all.filter(summary =>
      summary.name.startsWith(`${name}/`) && /^\d+$/.test(summary.name.slice(name.length + 1))
    )
    if (partitions.length > 0) {
      throw new InvalidArgumentError(
        `${name} has partitions, which are read one at a time. Name one of them, such as ${partitions.at(-1)!.name}`
      )
    }
    const found = named.length > 0 ? named : all.filter(summary => `${summary.name}/0` === name)
    checkOnlyOne(name, found.map(({ stream }) => stream))

    return found[0]?.stream
  }
}

function byName (a: ArchivedStreamSummary, b: ArchivedStreamSummary): number {
  if (a.name === b.name) {
    return 0
  }
  return a.name < b.name ? -1 : 1
}

function checkOnlyOne (name: string, ids: readonly StreamId[]): void {
  if (ids.length > 1) {
    throw new InvalidArgumentError(
      `${ids.length} streams have had the name ${name}. Name one by its id: ${ids.join(', ')}`
    )
  }
}

/**
 * Returns an explanation for a segment's missing object, if the archive only has objects of the stream's later
 * segments. The stream was then probably trimmed: nodes delete trimmed objects even before they have uploaded the seal
 * that proves the trim.
 */
async function explainTrimmed (
  store: ObjectStore,
  { stream, descriptor }: DescribedSegment,
  signal: AbortSignal
): Promise<string | undefined> {
  const [first] = (await listStream(store, stream, { signal })).objects
  if (first == null || first.number <= descriptor.number) {
    return undefined
  }
  const { height } = await ArchivedSegment.placeIn(store, first, { signal })

  return `${store.location} has no objects below height ${height}. If the stream was trimmed after its last upload, read from that height. Otherwise the objects are lost`
}
