import PQueue from 'p-queue'
import { unlessAborted } from '../base/abort.js'
import {
  decodeGenesis,
  hashToId,
  isHashId,
  isStreamName,
  parseToken,
  partitionCountOf,
  streamIdOf
} from '../chain/index.js'
import {
  RecordNotFoundError,
  BusyError,
  InvalidArgumentError,
  ProtocolError,
  StreamNotFoundError
} from '../base/errors.js'
import { lruCache } from '../base/lru-cache.js'
import { shown } from '../base/options.js'
import { currentSettingsOf } from './routing/metadata-cache.js'
import { Reader } from './read/reader.js'
import { Partition } from './partition.js'
import { Partitions } from './partitions/partitions.js'
import { mayEraseUntil } from './authors/erasers.js'
import { askAbout } from './ask-about.js'
import type { SegmentId, Settings, StreamId } from '../chain/index.js'
import type { LookupAnswer, LookupKey } from '../protocols/directory/service.js'
import type { Trust } from './validators.js'
import type { ClientContext } from './client-context.js'
import type { CoreStream, StreamLookups } from './core-stream.js'
import type { StreamsOfCluster } from './partition.js'
import type { Sessions } from './write/sessions.js'
import type { CatalogClient } from './admin/catalog-client.js'
import type { ConfirmedNames } from './routing/confirmed-names.js'

/**
 * The maximum number of streams that are looked up concurrently. Further lookups wait in a queue, and their time limit
 * begins only when they leave it. Otherwise all lookups of a large burst would time out together, again and again.
 */
export const OPENING_MAX = 64
/** the maximum number of partitions whose handles are remembered. A forgotten handle still works */
const OPENED_MAX = 4096

/** What the handles need from their client, besides its context. */
export interface StreamHandlesParts<S> {
  readonly sessions: Sessions
  readonly catalog: CatalogClient
  readonly names: Pick<ConfirmedNames, 'confirmAll'>
  /** lets the features of a partition open other streams */
  readonly streams: StreamsOfCluster
  /** creates the kind of handle that the client returns */
  readonly makeStream: (parts: Partitions, lookups: StreamLookups) => S
}

/** Looks up a client's streams, and remembers their handles, so that opening a stream again returns the same one. */
export class StreamHandles<S extends CoreStream> {
  readonly #context: ClientContext
  readonly #parts: StreamHandlesParts<S>
  readonly #opening = new PQueue({ concurrency: OPENING_MAX })
  readonly #partitions = lruCache<StreamId, Partition>(OPENED_MAX)
  /** the handles of whole streams, keyed by their first partition. `#singles` has the handles of single partitions */
  readonly #wholes = new WeakMap<Partition, S>()
  readonly #singles = new WeakMap<Partition, S>()

  constructor (context: ClientContext, parts: StreamHandlesParts<S>) {
    this.#context = context
    this.#parts = parts
  }

  /**
   * Opens the partitions of the stream with this name, but no more than `most` of them. Given an id, it opens only the
   * partition with that id.
   */
  async openAll (
    nameOrId: string,
    trust: Trust,
    signal: AbortSignal | undefined,
    most?: number
  ): Promise<Partition[]> {
    // A node closes the connection if a lookup request exceeds 1 KiB, so an overlong name has to be rejected here.
    if (typeof nameOrId !== 'string' || !isStreamName(nameOrId)) {
      throw new InvalidArgumentError(`openStream: expected the name or id of a stream, got ${shown(nameOrId)}`)
    }

    return askAbout(this.#context, nameOrId, signal, async signal => {
      const key = isHashId(nameOrId) ? { stream: nameOrId } : { name: nameOrId }
      const { partition, others } = await this.#openBy(key, signal, trust)

      return [partition, ...await this.#openPartitions(others.slice(0, most == null ? undefined : most - 1), signal)]
    })
  }

  /** Opens the partition that contains, or did contain, the block with this token, and returns its handle. */
  async openStreamOf (token: string, signal: AbortSignal | undefined): Promise<S> {
    parseToken(token)

    return askAbout(this.#context, token, signal, async signal => this.handleOf(await this.openOf(token, signal)))
  }

  /** Opens the partition of the block with this token. @throws {RecordNotFoundError} */
  async openOf (token: string, signal: AbortSignal, trust?: Trust): Promise<Partition> {
    return await this.#openBy({ segment: token.slice(0, token.indexOf('.')) }, signal, trust).then(
      ({ partition }) => partition,
      (err: unknown) => {
        throw err instanceof StreamNotFoundError ? new RecordNotFoundError(token) : err
      }
    )
  }

  /** Returns the handle of the whole stream that has these partitions. */
  wholeOf (all: readonly Partition[], trust: Trust): S {
    const first = all[0]!

    return this.#wholes.get(first) ?? this.#keep(
      this.#wholes,
      new Partitions(
        this.#context,
        all,
        async (known, least, signal) => this.#openAdded(first, { known, least, trust }, signal)
      )
    )
  }

  /** Returns the handle that has only this partition. */
  singleOf (partition: Partition): S {
    return this.#singles.get(partition) ?? this.#keep(this.#singles, new Partitions(this.#context, [partition]))
  }

  /**
   * Returns the handle of the whole stream if the stream has only this partition, and otherwise the handle of the
   * partition.
   */
  handleOf (partition: Partition): S {
    return partitionCountOf(partition.settings) === 1
      ? this.wholeOf([partition], this.#context.options.trust)
      : this.singleOf(partition)
  }

  /** Drops what the client has cached of a removed stream. */
  forget (stream: StreamId): void {
    const known = this.#partitions.peek(stream)
    for (const id of (known && this.#wholes.get(known))?.parts.all.map(({ id }) => id) ?? [stream]) {
      this.#partitions.delete(id)
      this.#context.metadata.forget(id)
      this.#context.masters.forget(id)
      this.#context.proven.forget(id)
    }
  }

  /**
   * Returns the ids of the partitions of the stream called `name`. `found` is one node's answer, which a majority has
   * to confirm unless `trust` is `node`.
   */
  async idsOf (
    name: string,
    found: Pick<LookupAnswer, 'stream' | 'partitions'>,
    trust: Trust,
    signal: AbortSignal,
    least = 0
  ): Promise<readonly StreamId[]> {
    const { stream, partitions: reported = [stream] } = found
    const partitions = Math.max(least, reported.length)

    return trust === 'node'
      ? reported
      : await this.#parts.names.confirmAll({ name, stream, ...partitions > 1 ? { partitions } : {} }, signal)
  }

  /** Returns the remembered `Partition` with renewed settings, or else a new one. It sends no request. */
  open (stream: StreamId, settings: Settings, genesisBytes: Uint8Array | undefined): Partition {
    const known = this.#partitions.get(stream)
    if (known != null) {
      known.renew(settings)
      return known
    }

    const handle = new Partition({
      ...this.#context,
      stream,
      genesisBytes,
      sessions: this.#parts.sessions,
      command: async (order, signal) => {
        await this.#parts.catalog.command(order, signal)
        if (order.streamRemoved != null) {
          this.forget(hashToId(order.streamRemoved.streamId))
        }
      },
      submit: async (order, signal, options) => this.#parts.catalog.command(order, signal, options),
      mayEraseUntil: async (peer, signal) =>
        await mayEraseUntil(this.#context, this.#parts.catalog, { stream, peer }, signal),
      catalog: this.#parts.catalog,
      streams: this.#parts.streams
    }, settings)
    this.#partitions.set(stream, handle)

    return handle
  }

  #keep (handles: WeakMap<Partition, S>, parts: Partitions): S {
    const handle = this.#parts.makeStream(parts, {
      handleOf: partition => this.singleOf(partition),
      partitionOf: async (token, signal) => (await this.openStreamOf(token, signal)).id
    })
    handles.set(parts.first, handle)

    return handle
  }

  /**
   * Opens the partitions that were added to a stream, which are those after its first `known` partitions. It retries
   * until a node reports that the stream has at least `least` partitions.
   */
  async #openAdded (
    { id, name, settings }: Partition,
    { known, least, trust }: { readonly known: number, readonly least: number, readonly trust: Trust },
    signal: AbortSignal
  ): Promise<Partition[]> {
    const { metadata } = this.#context

    return askAbout(this.#context, id, signal, async signal => {
      // If a stream with one partition was removed, the lookup by name fails. That isn't reported here, because the
      // next call on the partition gives a better error.
      const isAlone = Math.max(least, known, partitionCountOf(settings)) === 1
      const found = await metadata.lookup({ key: { name }, limit: 1 }, signal).catch((err: unknown) => {
        if (!isAlone || !(err instanceof StreamNotFoundError)) {
          throw err
        }
      })
      if (found == null || (found.stream === id ? Math.max(least, found.partitions?.length ?? 1) <= known : isAlone)) {
        return []
      }
      const ids = await this.idsOf(name, found, trust, signal, least)
      if (ids[0] !== id) {
        throw new StreamNotFoundError(id) // The stream was removed, and another stream has its name now.
      }
      if (ids.length < least) {
        throw new BusyError(`The nodes don't know yet that ${name} has ${least} partitions`)
      }
      return await this.#openPartitions(ids.slice(known), signal)
    })
  }

  async #openPartitions (ids: readonly StreamId[], signal: AbortSignal): Promise<Partition[]> {
    return await Promise.all(ids.map(async stream => (await this.#openBy({ stream }, signal)).partition))
  }

  /**
   * Opens the partition that `key` identifies by a name, an id or one of its segments. For the name of a whole stream,
   * it opens the first partition, and also returns the ids of the other partitions.
   */
  async #openBy (
    key: LookupKey,
    signal: AbortSignal,
    trust = this.#context.options.trust
  ): Promise<{ readonly partition: Partition, readonly others: readonly StreamId[] }> {
    const { metadata } = this.#context
    // The signal isn't passed to the queue, which would add one listener to the signal for each of many partitions.
    const opening = this.#opening.add(async () => {
      signal.throwIfAborted()
      const found = await metadata.lookup({ key, limit: 1 }, signal, async (answer, signal) => {
        if ('segment' in key && trust === 'majority' && !await this.#isSegmentOf(key.segment, answer, signal)) {
          throw new ProtocolError(`segment ${key.segment} is not part of stream ${answer.stream}`, { retryable: true })
        }
      })
      const [stream = found.stream, ...others] = 'name' in key ? await this.idsOf(key.name, found, trust, signal) : []

      return {
        others,
        answer: stream === found.stream ? found : await metadata.lookup({ key: { stream }, limit: 1 }, signal)
      }
    })
    const { answer, others } = await unlessAborted(opening, signal)
    const { stream } = answer

    const offered = answer.genesisBytes
    const genesisBytes = offered.length > 0 && streamIdOf(offered) === stream
      ? offered
      : await metadata.genesis(stream, signal)
    // A node that knows no master may only have an older segment, whose settings are outdated.
    const mayBeOutdated = answer.master == null && !answer.locked
    const current = mayBeOutdated ? await metadata.newest(stream, signal) : await metadata.described(answer, signal)
    // The genesis has only the settings that the stream began with, so the current ones are preferred.
    const settings = currentSettingsOf(current) ?? this.#partitions.get(stream)?.settings ??
      currentSettingsOf(answer) ??
      (genesisBytes == null ? await this.#settingsOf(stream, signal) : decodeGenesis(genesisBytes).descriptor.settings)

    return { partition: this.open(stream, settings, genesisBytes), others }
  }

  /**
   * Returns true if a segment really belongs to the stream that a node has named. A segment's id is the hash of the
   * genesis or of a seal, and both name the stream.
   */
  async #isSegmentOf (segment: SegmentId, answer: LookupAnswer, signal: AbortSignal): Promise<boolean> {
    const { stream, segments, trimmedNumber } = answer
    const number = segments.find(info => info.segment === segment)?.number ?? trimmedNumber ?? 0

    return number === 0
      ? segment === stream
      : (await this.#context.proven.walk.at(stream, { number, segment }, signal)).descriptor.streamId === stream
  }

  /** Reads the settings from the newest segment's descriptor, for a stream whose genesis no node has returned. */
  async #settingsOf (stream: StreamId, signal: AbortSignal): Promise<Settings> {
    const reader = new Reader(
      // Nothing can be proven without the genesis, so the node is trusted here. That does no harm, because reads of
      // this stream won't return any block without the genesis.
      { ...this.#context, stream, genesisBytes: undefined, trust: 'node' },
      { from: { type: 'end' }, limit: 0, waitMs: 0, fresh: false, signal }
    )
    for await (const batch of reader.batches()) {
      if (batch.frames.length > 0) {
        break
      }
    }
    if (reader.verifier.descriptor == null) {
      throw this.#context.metadata.unavailable(stream)
    }

    return reader.verifier.descriptor.settings
  }
}
