import {
  RecordNotFoundError,
  InvalidArgumentError,
  NotKnownYetError,
  NotMasterError,
  StreamNotFoundError,
  UnknownSegmentError
} from '../../base/errors.js'
import type { Height, SegmentId, StreamId } from '../../chain/index.js'
import type { ShardManager } from '../../actors/lifecycle/shard-manager.js'
import type { Readable } from '../../actors/sealed/readable.js'
import type { ReadRequest } from '../../protocols/read/service.js'
import type { SealHistory } from '../../actors/sealed/seal-history.js'
import type { SegmentList } from '../../actors/sealed/segment-list.js'
import type { CatalogActor } from '../../cluster/catalog.js'
import type { CatalogStream } from '../components/catalog-stream.js'
import type { ColdReader } from '../../actors/sealed/cold-storage.js'
import type { CatchUpGate } from '../components/catch-up-gate.js'
import type { StreamHeads } from '../../actors/sealed/stream-heads.js'
import type { DamageReporter } from './damage-reporter.js'

const CONFIRM_TIMEOUT_MS = 5_000

export interface ReadStartOptions {
  readonly shards: Pick<ShardManager, 'readable' | 'owner' | 'untilNextIsOpen'>
  readonly segments: SegmentList
  readonly sealHistory: Pick<SealHistory, 'find'>
  readonly catalog: Pick<CatalogActor, 'isNamed'>
  readonly catalogStream: Pick<CatalogStream, 'catchUp' | 'isRead'>
  readonly catchUpGate: Pick<CatchUpGate, 'pending' | 'passed' | 'confirmHead'>
  readonly addressesOf: (peer: string) => readonly string[]
  readonly heads: Pick<StreamHeads, 'isLocked'>
}

/** Finds the first block of a read on this node, whether the request names a height, a time, a token or an end. */
export class ReadStart {
  readonly #options: ReadStartOptions
  readonly #damage: DamageReporter

  constructor (options: ReadStartOptions, damage: DamageReporter) {
    this.#options = options
    this.#damage = damage
  }

  /** Returns the segment and the height at which a read begins. */
  async find (request: ReadRequest, reader: ColdReader): Promise<{ segment: SegmentId, height: Height }> {
    await this.#options.catchUpGate.confirmHead(request.stream)
    let segment = request.segment ?? await this.#segmentOf(request)
    let readable = await this.#readableNow(segment, request, reader)
    if (
      request.segment == null && request.from.type === 'end' && readable.sealed &&
      !this.#isLast(request.stream, segment)
    ) {
      await this.#untilNextIsOpen(request.stream, readable)
      segment = await this.#segmentOf(request)
      readable = await this.#readableNow(segment, request, reader)
    }

    readable = await this.#loadedFor(request, readable, segment, reader)
    const height = await this.#startOf(request, readable) ??
      await this.#confirmedStart(segment, request, readable, reader)

    return { segment, height }
  }

  /** Returns the segment in which a read begins that doesn't name one. */
  async #segmentOf ({ stream, from }: ReadRequest): Promise<SegmentId> {
    const { segments, sealHistory, catalog, catalogStream } = this.#options
    if (from.type === 'block') {
      throw new InvalidArgumentError('A record is read by its token: the segment is missing')
    }

    if (from.type === 'height' && from.height < (segments.firstKept(stream)?.height ?? 0)) {
      throw segments.trimmed(stream)
    }
    const listed = from.type === 'end'
      ? segments.of(stream).at(-1)
      : await sealHistory.find(stream, from.type === 'start' ? { number: 0 } : from) ??
        (from.type === 'height' ? undefined : segments.of(stream)[0])
    if (listed == null) {
      const isMissing = (): boolean => catalogStream.isRead && !catalog.isNamed(stream)
      throw !isMissing() || !await catalogStream.catchUp().then(isMissing, () => false)
        ? new UnknownSegmentError(`of stream ${stream}`)
        : new StreamNotFoundError(stream)
    }

    return listed.segment
  }

  async #readableNow (segment: SegmentId, { stream, fresh }: ReadRequest, reader: ColdReader): Promise<Readable> {
    const readable = await this.#options.shards.readable(segment, reader)
    const { header } = readable.store
    if (header.stream !== stream) {
      throw new InvalidArgumentError(`Segment ${segment} is of stream ${header.stream}, not of ${stream}`)
    }
    if (header.descriptor.settings.erasable === true && this.#options.catchUpGate.pending() != null) {
      await this.#options.catchUpGate.passed()
      if (fresh) {
        return await this.#confirmed(segment, stream, reader)
      }
      return await this.#options.shards.readable(segment, reader)
    }

    return fresh ? await this.#confirmed(segment, stream, reader) : readable
  }

  async #confirmed (segment: SegmentId, stream: StreamId, reader: ColdReader): Promise<Readable> {
    const { shards, addressesOf } = this.#options
    const owner = shards.owner(segment)
    // a certified end is final, and its master may be the only remaining shard
    if (owner != null && owner.certificate == null) {
      if (owner.role !== 'master') {
        throw new NotMasterError(stream, owner.master, owner.master == null ? [] : addressesOf(owner.master))
      }
      await owner.confirm(CONFIRM_TIMEOUT_MS)
    }

    return await shards.readable(segment, reader)
  }

  /**
   * Waits while the segment after a sealed one is being opened on this node. @throws {NotMasterError} naming its master
   * if it is on other nodes
   */
  async #untilNextIsOpen (stream: StreamId, { store }: Readable): Promise<void> {
    const { shards, addressesOf } = this.#options
    const master = await shards.untilNextIsOpen(store)
    if (master != null) {
      throw new NotMasterError(stream, master, addressesOf(master))
    }
  }

  /** Loads the index that is needed to search for a block by its hash or time. */
  async #loadedFor (
    { from }: ReadRequest,
    readable: Readable,
    segment: SegmentId,
    reader: ColdReader
  ): Promise<Readable> {
    const load = ({ store }: Readable): Promise<void> | undefined => {
      if (from.type === 'block') {
        return this.#damage.loading(segment, store.loadBlock(from.hash))
      }
      if (from.type === 'time' && !('isCold' in store)) {
        return this.#damage.loading(segment, store.load(store.header.descriptor.baseHeight, store.end, 1))
      }
      return undefined
    }
    let loaded = readable
    for (let loading = load(loaded); loading != null; loading = load(loaded)) {
      await loading
      loaded = await this.#options.shards.readable(segment, reader)
    }

    return loaded
  }

  /**
   * Returns the height where a read begins; undefined if its first block is missing, as far as this node knows.
   *
   * @throws {NotKnownYetError} if the block is, or may be, at the end, and the end isn't known
   */
  async #startOf (
    { segment: asked, from, fresh }: ReadRequest,
    { store, commitEnd, endKnown, sealed }: Readable
  ): Promise<Height | undefined> {
    const { stream, segment, descriptor } = store.header
    const { segments } = this.#options
    const kept = segments.firstKept(stream)
    const endOrThrow = (): Height => {
      if (!endKnown && !fresh) {
        throw new NotKnownYetError(segment, commitEnd)
      }
      return commitEnd
    }

    switch (from.type) {
      case 'start':
        return descriptor.baseHeight
      case 'end':
        if (asked == null && sealed && !this.#isLast(stream, segment)) {
          throw new NotKnownYetError(segment, commitEnd) // the stream continues on other nodes
        }
        return endOrThrow()
      case 'height':
        if (from.height < (kept?.height ?? 0)) {
          throw segments.trimmed(stream)
        }
        if (
          from.height < descriptor.baseHeight || (sealed && from.height > commitEnd && this.#isLast(stream, segment))
        ) {
          throw new RecordNotFoundError(`height ${from.height}`)
        }
        if (sealed && from.height > commitEnd) {
          throw new UnknownSegmentError(`of stream ${stream} with height ${from.height}`)
        }
        return from.height
      case 'time': {
        // earlier segments may contain the time, too
        if (kept?.number === descriptor.number && descriptor.baseTimestamp >= from.time) {
          throw segments.trimmed(stream)
        }
        const height = 'isCold' in store ? await store.findTime(from.time) : store.heightAt(from.time)
        return Math.max(descriptor.baseHeight, (height != null && height < commitEnd ? height : endOrThrow()) - 1)
      }
      case 'block': {
        const height = this.#damage.searching(segment, () => store.heightOf(from.hash))
        return height != null && height < commitEnd ? height : undefined
      }
    }
  }

  /**
   * Like `#startOf`, for a block that this shard doesn't know to be committed. Only a sealed segment or a master
   * confirmed by a majority can prove that the block doesn't exist.
   *
   * @throws {RecordNotFoundError} {@link NotKnownYetError}
   */
  async #confirmedStart (
    segment: SegmentId,
    request: ReadRequest,
    readable: Readable,
    reader: ColdReader
  ): Promise<Height> {
    let height: Height | undefined
    if (!readable.sealed && !request.fresh) {
      if (this.#options.shards.owner(segment)?.role !== 'master') {
        throw new NotKnownYetError(segment, readable.commitEnd)
      }
      height = await this.#startOf(
        request,
        await this.#loadedFor(request, await this.#confirmed(segment, request.stream, reader), segment, reader)
      )
    }
    if (height == null) {
      throw new RecordNotFoundError('the token given')
    }

    return height
  }

  #isLast (stream: StreamId, segment: SegmentId): boolean {
    const { heads, segments } = this.#options

    return heads.isLocked(stream) && segments.of(stream).at(-1)?.segment === segment
  }
}
