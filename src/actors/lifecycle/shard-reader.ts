import { BusyError } from '../../base/errors.js'
import { namedBySeal } from '../../chain/index.js'
import { readableOf, sealedReadable } from '../sealed/readable.js'
import { successorOf } from './open-proof.js'
import type { Clock } from '../../base/clock.js'
import type { SegmentId, StreamId } from '../../chain/index.js'
import type { ReadableStore, SegmentStore, Storage } from '../../storage/segment-store.js'
import type { Readable } from '../sealed/readable.js'
import type { SealedSegments } from '../sealed/sealed-segments.js'
import type { SealHistory } from '../sealed/seal-history.js'
import type { SegmentList } from '../sealed/segment-list.js'
import type { ShardCatalog } from '../ports.js'
import type { ColdReader, ColdStorage } from '../sealed/cold-storage.js'
import type { OpenShards } from './open-shards.js'
import type { RecoveryQueue } from './recovery-queue.js'
import type { Supervisor } from '../runtime/supervisor.js'
import type { ShardOpener } from './shard-opener.js'

/** how long a reader at the end of a sealed segment waits until the next one is open, in ms */
const NEXT_WAIT_MS = 1_000
const NEXT_POLL_MS = 10

export interface ShardReaderOptions {
  /** peer id of this node */
  readonly self: string
  readonly storage: Pick<Storage, 'keptSeal'>
  readonly catalog: ShardCatalog
  readonly segments: Pick<SegmentList, 'get' | 'isTrimmed' | 'trimmed'>
  readonly sealedSegments: Pick<SealedSegments, 'open' | 'record' | 'serves'>
  readonly sealHistory: Pick<SealHistory, 'archived'>
  /** `coldStorage` is undefined if this node has no archive */
  readonly features: { readonly coldStorage: ColdStorage | undefined }
  readonly clock: Clock
}

/** The parts of the `ShardManager` that know which shards are open, or about to be. */
export interface ShardReaderParts {
  readonly shards: Pick<OpenShards, 'get' | 'tail'>
  readonly recoveryQueue: Pick<RecoveryQueue, 'has' | 'reopen'>
  readonly supervisor: Pick<Supervisor, 'has'>
  readonly opener: Pick<ShardOpener, 'isHere'>
  /** aborts when the node stops */
  readonly signal: AbortSignal
}

/** Finds a segment for a read: in an open shard, among the sealed segments, or in the archive. */
export class ShardReader {
  readonly #options: ShardReaderOptions
  readonly #parts: ShardReaderParts

  constructor (options: ShardReaderOptions, parts: ShardReaderParts) {
    this.#options = options
    this.#parts = parts
  }

  /**
   * Returns a segment's readable state, which is valid until the next `await`.
   *
   * @param reader - on whose behalf an archived segment is loaded, if this node has no copy @default this node
   * @throws {UnknownSegmentError} if this node doesn't have it, {@link CorruptSegmentError} if it is quarantined,
   * {@link TrimmedError}
   */
  async readable (segment: SegmentId, reader?: ColdReader): Promise<Readable> {
    if (this.#parts.recoveryQueue.has(segment)) {
      await this.#parts.recoveryQueue.reopen(segment)
    }
    const open = this.#parts.shards.get(segment)
    open?.noteReader()
    if (open?.awaitedNotice != null) {
      await open.awaitedNotice
    }
    await this.checkKept(segment)
    const { catalog, sealedSegments, sealHistory, features, self } = this.#options
    if (this.#parts.shards.get(segment) == null && !sealedSegments.serves(segment) && features.coldStorage != null) {
      const sealed = await sealHistory.archived(segment)
      if (sealed != null) {
        const store = features.coldStorage.open(sealed, reader ?? { peer: self })
        return sealedReadable(store, sealed.seal.certificate, catalog)
      }
    }
    const owner = this.#parts.shards.get(segment)
    if (owner == null && sealedSegments.record(segment) == null && this.#parts.supervisor.has(segment)) {
      throw new BusyError(`Segment ${segment} is being opened`)
    }
    if (owner != null) {
      return readableOf(owner, catalog)
    }
    const { store, record } = await sealedSegments.open(segment)

    return sealedReadable(store, record.certificate, catalog)
  }

  /** Like `readable`, for a stream's newest segment. Returns undefined unless this node has an open shard of it. */
  readableTail (stream: StreamId): Readable<SegmentStore> | undefined {
    const owner = this.#parts.shards.tail(stream)
    owner?.noteReader()

    return owner == null || owner.stopped ? undefined : readableOf(owner, this.#options.catalog)
  }

  /**
   * Waits for a limited time while the segment after a sealed one is being opened on this node. Returns the peer id of
   * its master if this node has no shard of it.
   */
  async untilNextIsOpen (store: ReadableStore): Promise<string | undefined> {
    const next = await successorOf(store)
    if (next == null || !this.#parts.opener.isHere(next.descriptor)) {
      return next?.descriptor.shards[next.descriptor.master]!.peerId
    }

    const { clock } = this.#options
    for (
      const untilMs = clock.nowMs() + NEXT_WAIT_MS;
      clock.nowMs() < untilMs && this.#parts.shards.get(next.segment) == null;
    ) {
      await clock.delay(NEXT_POLL_MS, this.#parts.signal)
    }
    return undefined
  }

  /** @throws {TrimmedError} if this node knows that the segment was trimmed, even if its files still exist here */
  async checkKept (segment: SegmentId): Promise<void> {
    const trimmed = await this.findTrimmed(segment)
    if (trimmed != null) {
      throw this.#options.segments.trimmed(trimmed.stream)
    }
  }

  /** Returns the stream and the number of a segment, if this node knows that it was trimmed. */
  async findTrimmed (segment: SegmentId): Promise<{ readonly stream: StreamId, readonly number: number } | undefined> {
    const { segments, sealedSegments, storage } = this.#options
    const known = segments.get(segment) ?? this.#parts.shards.get(segment)?.record ?? sealedSegments.record(segment)
    const seal = known == null ? await storage.keptSeal(segment) : undefined
    const next = seal && namedBySeal(seal.certificate.stream, seal.frameBytes)
    // a stream's first segment has its id
    const { stream, number } = known ??
      (next == null ? { stream: segment as StreamId, number: 0 } : { ...next, number: next.descriptor.number - 1 })

    return segments.isTrimmed(stream, number) ? { stream, number } : undefined
  }
}
