import { streamPrefix } from '../../archive/store/layout.js'
import { unlessAborted } from '../../../base/abort.js'
import {
  ArchiveDamagedError,
  RecordNotFoundError,
  BrokenChainError,
  ErasedError,
  InvalidArgumentError,
  StreamUnavailableError,
  TrimmedError
} from '../../../base/errors.js'
import { abortSignal, callback, listOf, Options, whole } from '../../../base/options.js'
import { countOf, joined } from '../../../chain/heights.js'
import {
  anchorEndOf,
  BlockKind,
  bytesEqual,
  dataEndOfSeal,
  erasedRanges,
  firstKeptBy,
  firstSegment,
  hashToId,
  majority,
  namedBySeal,
  parseFrame,
  parseToken,
  recoveryOf,
  streamIdOf,
  survivorProducerOf,
  verifyProof,
  hasDataIn,
  verifyFrame,
  withoutData
} from '../../../chain/index.js'
import { toBlocks, VerifiedBatch } from '../../../client/read/stream-record.js'
import { bySegment, survivorsIn } from '../../../client/read/generation-reader.js'
import { SurvivorBatch } from '../../../client/read/survivor-batch.js'
import { HEIGHTS_AHEAD_MAX, mayBeTime, timeAsHeightError, timestampOf } from '../../../client/read/place.js'
import { lossBefore } from '../../../client/read/resumed-read.js'
import { proofBlocksOf } from '../../../client/read/proof-blocks-of.js'
import { checkedRange, checkOrder, checkStart, READ_TABLE } from '../../../client/read/read-options.js'
import { TokenSearch } from '../../../client/read/token-search.js'
import { countSurvivors } from '../../../client/read/verify.js'
import { height, pastTime, place, token } from '../../../client/validators.js'
import { SealWalk } from '../../../protocols/directory/seal-walk.js'
import { openSegment, sealedSegment } from './stored-segment.js'
import { findPartitionLink, readSignedErasures, signedByMajority } from './stored-evidence.js'
import { AuthorCheck } from '../../../client/authors/author-check.js'
import { AUTHOR_TABLE } from '../../../client/authors/author-options.js'
import type { ArchiveCache } from '../../archive/store/archive-cache.js'
import type { Clock } from '../../../base/clock.js'
import type { OptionTable } from '../../../base/options.js'
import type {
  CertifiedSeal,
  Compacted,
  DescribedSegment,
  Descriptor,
  FirstKept,
  Frame,
  Height,
  HeightRange,
  Proof,
  Settings,
  StreamId,
  Timestamp
} from '../../../chain/index.js'
import type { SegmentCopy, StreamSource } from '../../../client/admin/stream-source.js'
import type { CallOptions } from '../../../client/options.js'
import type { StreamRecord } from '../../../client/read/stream-record.js'
import type { ProveOptions, ReadOptions, VerifyOptions } from '../../../client/read/read-options.js'
import type { ReadBatch } from '../../../client/read/survivor-batch.js'
import type { VerifyResult } from '../../../client/read/verify.js'
import type { From } from '../../../client/validators.js'
import type { CheckedSeal } from '../../../protocols/directory/seal-walk.js'
import type { StoredSegment } from './stored-segment.js'
import type { StoredEvidence } from './stored-evidence.js'
import type { AuthorOptions, AuthorsOption } from '../../../client/authors/author-options.js'

export type ArchivedReadOptions = Pick<ReadOptions, 'from' | 'after' | 'until' | 'limit' | 'signal'> & AuthorOptions
export type ArchivedProveOptions = Pick<ProveOptions, 'height' | 'count' | 'signal'>

export interface ArchivedVerifyOptions extends Pick<VerifyOptions, 'onProgress' | 'signal'> {
  /** as for a cluster's stream @internal */
  readonly find?: readonly string[]
}

export interface ArchivedVerifyResult extends VerifyResult {
  /**
   * The token of the last record; undefined if there is none. A reader can't tell whether a bucket withholds its
   * newest objects, so compare this with a token from another source.
   */
  readonly token: string | undefined
  /**
   * For a partition other than partition 0: the id of the stream that it belongs to. It is only set if the copies of
   * that stream have confirmed that the partition is theirs.
   */
  readonly partitionOf?: StreamId
}

const READ_OPTIONS = new Options(
  'stream',
  {
    from: place,
    after: token,
    until: READ_TABLE.until,
    limit: READ_TABLE.limit,
    ...AUTHOR_TABLE,
    signal: abortSignal
  } satisfies OptionTable<
    ArchivedReadOptions
  >
)
const FETCH_OPTIONS = new Options('fetch', { authors: AUTHOR_TABLE.authors, signal: abortSignal })
const PROVE_OPTIONS = new Options(
  'prove',
  { height: height.needed, count: whole(1).or(1), signal: abortSignal } satisfies OptionTable<ArchivedProveOptions>
)
const VERIFY_OPTIONS = new Options(
  'verify',
  {
    find: listOf(token).notUndefined('look for no token'),
    onProgress: callback(),
    signal: abortSignal
  } satisfies OptionTable<ArchivedVerifyOptions>
)
const NEVER = new AbortController().signal

/** @internal */
export interface ArchivedStreamParts extends StoredEvidence {
  /** the stream's seals and segments. The seals aren't verified yet. An open segment's receipt can be trusted */
  readonly source: StreamSource<SegmentCopy>
  readonly cache: ArchiveCache
  readonly clock: Clock
  /** opens the companion of a compacted stream: the stream with the records that its compaction has kept */
  readonly open: (stream: StreamId, options: CallOptions) => Promise<ArchivedStream>
  readonly acceptErased: boolean
  /** is called with the heights of blocks that lack their data, if their erasure is signed or `acceptErased` is set */
  readonly onErased: (heights: HeightRange) => void
}

/**
 * A stream in an archive or a backup, as far as it was stored there when it was opened. Everything that it returns is
 * verified along the chain of hashes and signatures that begins with the stream's id.
 *
 * All calls throw `ArchiveUnavailableError` if the store fails, and `ArchiveDamagedError` if an object is missing or
 * damaged: they never skip records. They throw `TrimmedError` for a trimmed position, and `BrokenChainError` for a
 * record without data, unless its copies have signed its erasure, or the archive was opened with `acceptErased`.
 */
export class ArchivedStream {
  readonly id: StreamId
  /** the name in the stream's genesis. Only the id proves which stream this is */
  readonly name: string
  readonly #parts: ArchivedStreamParts
  readonly #first: DescribedSegment
  /** the seals from segment 0 on. Each ends the segment that the previous seal names */
  readonly #seals: readonly CertifiedSeal[]
  /** only in a backup: the open segment after the seals, with at least the frames that its receipt covers */
  #last: SegmentCopy | undefined
  readonly #walk: SealWalk
  /** the segment after the last seal or, if that seal locks the stream, the segment that ends with this seal */
  #newest: DescribedSegment
  /** the segment that was proven last. The proof of a later segment starts there instead of at the genesis */
  #proven: DescribedSegment
  #open: Promise<StoredSegment> | undefined
  /**
   * For each node's peer id, the heights whose erasure the node has signed. The signatures are only read once a block
   * is found that lacks its data.
   */
  #signedErasures: Map<string, HeightRange[]> | undefined
  /** the heights whose erasure most of the newest segment's shards have signed */
  #erased: readonly HeightRange[] | undefined

  private constructor (parts: ArchivedStreamParts, seals: readonly CertifiedSeal[]) {
    this.#parts = parts
    const { genesisBytes, verify, clock } = parts
    this.#seals = seals
    this.#first = firstSegment(genesisBytes)
    this.#newest = this.#first
    this.#proven = this.#first
    this.id = this.#first.stream
    this.name = this.#first.descriptor.settings.name
    this.#walk = new SealWalk({
      peers: () => ['the pages of seals'],
      ask: async (_, { from, limit }) => seals.slice(from, from + limit),
      verify,
      clock
    })
  }

  /** @internal */
  static async open (parts: ArchivedStreamParts): Promise<ArchivedStream> {
    const stream = new ArchivedStream(parts, await parts.source.seals(0, Infinity, NEVER))
    const { length } = stream.#seals
    if (length > 0) {
      const last = await stream.#described(length - 1)
      stream.#newest = (await stream.#sealOf(last)).next ?? last
    }
    const { segment, descriptor } = stream.#newest
    stream.#last = descriptor.number === length ? await parts.source.segment(segment, NEVER) : undefined

    return stream
  }

  /** the encoded genesis, whose hash is the id @internal */
  get genesis (): Uint8Array {
    return this.#parts.genesisBytes
  }

  /** the settings in the newest stored descriptor. The name and the partition's number are those in the genesis */
  get settings (): Settings {
    const { name, partition } = this.#first.descriptor.settings
    // Anyone can invent a partition, whose seals could then claim that it is the stream itself.
    const { partition: _, ...newest } = this.#newest.descriptor.settings

    return { ...newest, name, ...partition == null ? {} : { partition } }
  }

  /** the height after the last stored record of any kind */
  get end (): Height {
    return this.#last?.receipt?.end ?? this.#seals.at(-1)?.certificate.end ?? 0
  }

  /** Returns the verified seals of all sealed segments, so that they can be exported to a file. @internal */
  async seals (signal: AbortSignal): Promise<readonly CertifiedSeal[]> {
    const seals = this.#seals
    for (let number = 0; number < seals.length; number++) {
      signal.throwIfAborted()
      await this.#sealOf(await this.#described(number))
    }

    return seals
  }

  /** Yields the records in order, up to the last stored one. */
  stream (options?: ArchivedReadOptions): AsyncGenerator<StreamRecord, void, undefined> {
    return toBlocks(this.batches(options))
  }

  /** Like `stream`, but yields the records of up to 1 MiB of batches at a time. */
  batches (options: ArchivedReadOptions = {}): AsyncGenerator<ReadBatch, void, undefined> {
    const checked = checkedRange(READ_OPTIONS.of(options), 'until')
    checkStart(checked)
    const { authors, signal = NEVER } = checked

    return authors == null
      ? this.#read(checked)
      : this.#checkFor(authors).batches(this.#read({ ...checked, limit: 0 }), checked, signal)
  }

  #checkFor (authors: readonly string[]): AuthorCheck {
    return new AuthorCheck({
      id: this.id,
      settings: this.settings,
      clock: this.#parts.clock,
      mayEraseUntil: async () => 0, // Only a cluster knows its permissions.
      heightAt: async (time, signal) => await this.heightAt(time, { signal }),
      read: (from, until, signal) => this.batches({ from, until, signal })
    }, authors)
  }

  /** Returns the record with a token. @throws {RecordNotFoundError} {@link ErasedError} if its data was erased */
  async fetch (blockToken: string, options: CallOptions & AuthorsOption = {}): Promise<StreamRecord> {
    const { authors, signal } = FETCH_OPTIONS.of(options)
    const at = await unlessAborted(this.#heightOf(token.needed.check(blockToken, 'fetch: token')), signal)
    for await (const batch of this.#batches(at, at + 1, signal)) {
      const [block] = new VerifiedBatch({ ...batch, withErased: true }).records()
      if (block?.isErased === true) {
        throw new ErasedError(at)
      }
      if (block != null) {
        if (authors != null) {
          await this.#checkFor(authors).demand(block, signal ?? NEVER)
        }
        return block
      }
    }

    throw new RecordNotFoundError(blockToken)
  }

  /**
   * Returns the height of the first record that isn't older than `time`; the stream's `end` if there is no such record.
   *
   * @param time - a Date, microseconds since 1970, or text: a date, a time or an age
   */
  async heightAt (time: Date | Timestamp | string, { signal }: CallOptions = {}): Promise<Height> {
    return await unlessAborted(this.#heightAt(timestampOf(pastTime.needed.check(time, 'heightAt: time'))), signal)
  }

  /** Converts a position to a height, as `from` of a read does. @internal */
  async heightOf (position: From, { signal }: CallOptions = {}): Promise<Height> {
    return await unlessAborted(this.#heightOf(place.needed.check(position, 'heightOf: position')), signal)
  }

  /** Returns the height below which the stream is compacted; undefined if it was never compacted. @internal */
  async compaction (): Promise<{ readonly horizon: Height } | undefined> {
    return this.#newest.descriptor.compacted == null ? undefined : { horizon: this.#kept.height }
  }

  /**
   * Creates a proof of the record with a token, or of records at heights, like `prove` of a cluster's stream. It
   * contains at most the records of one segment, and is verified before it is returned.
   *
   * @throws {RecordNotFoundError} {@link TooLargeError}
   */
  async prove (blocks: string | ArchivedProveOptions): Promise<Proof> {
    const { height: from, count, signal } = PROVE_OPTIONS.of(
      typeof blocks === 'string' ? { height: (await this.fetch(blocks)).height } : blocks
    )
    const { genesisBytes, verify } = this.#parts
    const stored = from < this.end ? await this.#stored(this.#numberAt(from)) : undefined
    if (stored == null || from >= stored.receipt.end) {
      throw this.#notFound(`height ${from}`)
    }
    // If a recovery has sealed the segment, the shards' own receipt is preferred. Such a proof is valid even for a
    // verifier that doesn't accept the recovery.
    const ofShards = stored.seal && recoveryOf(stored.seal)?.receipt
    const receipt = ofShards != null && from < ofShards.end ? ofShards : stored.receipt
    const to = Math.min(from + count, receipt.end)
    const until = anchorEndOf(to, receipt)
    const seals: CertifiedSeal[] = []
    for await (const step of this.#walk.toward(this.#first, stored.described.descriptor.number, signal ?? NEVER)) {
      seals.push(...step.seals)
    }
    const proof: Proof = {
      genesisBytes,
      seals,
      receipt,
      from,
      to,
      ...(await proofBlocksOf(this.#batches(from, until, signal, to), { from, to, until }))!,
      path: await stored.pathOf(to, receipt),
      ...receipt.recovered === true ? { recoveryFrame: stored.seal!.frameBytes } : {}
    }
    await verifyProof(proof, verify, { recoveries: 'any' })
    const link = await findPartitionLink(this.#parts, proof)

    return link == null ? proof : { ...proof, link }
  }

  /**
   * Verifies every seal from the genesis on, every stored byte of the segments that aren't trimmed, and the records
   * that a compaction has kept.
   */
  async verify (options: ArchivedVerifyOptions = {}): Promise<ArchivedVerifyResult> {
    const { find, onProgress, signal } = VERIFY_OPTIONS.of(options)
    const seals = this.#seals
    const { damage } = this.#parts.source
    const kept = this.#kept
    let tally: Tally = { data: 0, seal: 0, producers: 0, frames: 0, bytes: 0, erased: 0 }
    const found: Record<string, Height> = {}
    let last: string | undefined
    for (let number = 0; number < this.#count; number++) {
      signal?.throwIfAborted()
      if (number < kept.number) {
        await this.#sealOf(await this.#described(number))
        continue
      }
      const stored = await this.#stored(number)
      const before = tally
      let erased: HeightRange[] = []
      let search = new TokenSearch(find)
      // The check of a segment may begin again, and what it has reported so far is then void.
      await stored.verify(() => {
        tally = { ...before }
        erased = []
        search = new TokenSearch(find)
        return frames => {
          addTo(tally, frames)
          search.add(stored.described.segment, frames, 0, stored.receipt.end)
          erased = erased.concat(frames.flatMap(frame => erasedRanges(frame)))
          onProgress?.({ height: frames.at(-1)!.end, end: this.end, bytes: tally.bytes })
        }
      }, signal)
      await this.#checkErased(joined(erased))
      tally.erased += countOf(erased)
      Object.assign(found, search.found)
      last = search.last ?? last
    }
    if (damage != null) {
      throw damage
    }
    const { frames, bytes, erased, ...blocks } = tally
    const { compacted } = this.#newest.descriptor
    const link = await findPartitionLink(this.#parts, { seals, receipt: this.#last?.receipt })

    return {
      ...link && { partitionOf: streamIdOf(link.genesisBytes) },
      stream: this.id,
      from: kept.height,
      to: Math.max(kept.height, this.end),
      ...kept.number === 0 ? {} : { trimmed: { segments: kept.number, to: kept.height } },
      ...compacted == null ? {} : { survivors: await countSurvivors(compacted, this.#generation(compacted, signal)) },
      genesis: true,
      locked: this.#newest.descriptor.number < seals.length,
      segments: Math.max(0, this.#count - kept.number),
      batches: frames,
      bytes,
      entries: blocks,
      erased,
      certificates: seals.length,
      recoveries: [...link?.seals ?? [], ...seals].flatMap(seal => recoveryOf(seal) ?? []),
      token: last,
      found
    }
  }

  /**
   * Yields the blocks of a generation: the records that one compaction has kept, in the companion stream.
   *
   * @throws {BrokenChainError} unless the last of these blocks is the generation's manifest
   */
  async *#generation (
    { companion, planHeight, manifestHeight, manifestHash }: Compacted,
    signal: AbortSignal | undefined
  ): AsyncGenerator<VerifiedBatch, void, undefined> {
    const stream = await this.#parts.open(companion, { signal })
    let last: Frame | undefined
    for await (const batch of stream.#batches(planHeight, manifestHeight + 1, signal)) {
      last ??= batch.frames.find(({ end }) => end > manifestHeight)
      yield batch
    }
    if (last == null || !bytesEqual(last.lastHash, manifestHash)) {
      throw new BrokenChainError(`the companion of ${this.name} lacks the generation that it names`, manifestHeight)
    }
  }

  /** Yields the records below the height `until` that a compaction has kept. */
  async *#survivors (
    compacted: Compacted,
    until: Height,
    signal: AbortSignal | undefined
  ): AsyncGenerator<SurvivorBatch, void, undefined> {
    const { producer } = survivorProducerOf(compacted.planHash)
    const { descriptorBytes } = this.#newest
    let from = 0
    for await (const { frames, confirmedBy } of this.#generation(compacted, signal)) {
      const origin = { descriptorBytes, horizon: this.#kept.height, node: '', confirmedBy }
      const own = frames.filter(frame => frame.kind === BlockKind.data && bytesEqual(frame.producer, producer))
      for (const survivors of bySegment(survivorsIn(own, from, until))) {
        const to = survivors.at(-1)!.height + 1
        yield new SurvivorBatch(origin, survivors[0]!.segment, survivors, from, to)
        from = to
      }
    }
  }

  /** Returns true if a segment is one of the stream's. @internal */
  hasSegment (segment: string): boolean {
    return this.#numberOf(segment) !== -1
  }

  /** the number of stored segments, including trimmed ones */
  get #count (): number {
    return this.#seals.length + Number(this.#last?.receipt != null)
  }

  get #kept (): FirstKept {
    const kept = firstKeptBy(this.#newest.descriptor, this.#newest.segment)
    if (kept == null) {
      return { number: 0, id: this.id, height: 0 }
    }

    // A forged seal could state a lower height, so that skipped segments would seem to be verified.
    return { ...kept, height: Math.max(kept.height, this.#claimed(kept.number).baseHeight) }
  }

  async *#read (
    { from = 'start', after, until, limit, signal }: ReturnType<typeof READ_OPTIONS.of>
  ): AsyncGenerator<ReadBatch, void, undefined> {
    const start = await unlessAborted(this.#heightOf(after ?? from), signal) + Number(after != null)
    const end = until == null ? Infinity : await unlessAborted(this.#heightOf(until), signal)
    // As in a cluster, a range that begins at a time or at the end may be empty.
    if (from !== 'end' && !(from instanceof Date)) {
      checkOrder(start - Number(after != null), end, 'until')
    }
    let left = limit === 0 ? Infinity : limit
    const { compacted } = this.#newest.descriptor
    const hasSurvivors = compacted != null && from === 'start' && after == null
    if (hasSurvivors) {
      for await (const whole of this.#survivors(compacted, end, signal)) {
        const batch = whole.first(left)
        yield batch
        left -= batch.count
        if (left === 0) {
          return
        }
      }
    }
    const firstHeight = hasSurvivors ? this.#kept.height : start
    for await (const whole of this.#batches(firstHeight, end, signal, 0)) {
      const batch = whole.first(left)
      const refused = await this.#firstRefused(erasedIn(batch))
      yield refused == null ? batch : new VerifiedBatch({ ...batch, to: refused.from })
      await this.#checkErased(erasedIn(batch))
      left -= batch.count
      if (left === 0) {
        return
      }
    }
    if (end > this.end && this.#parts.source.damage != null) {
      throw this.#parts.source.damage
    }
  }

  /**
   * Yields the stored blocks with the heights `[from, until)`.
   *
   * @param checkedTo - below this height, a block without data causes an error, unless its shards have signed its
   *   erasure or `acceptErased` is set @default `until`
   */
  async *#batches (
    from: Height,
    until: Height,
    signal: AbortSignal | undefined,
    checkedTo = until
  ): AsyncGenerator<VerifiedBatch, void, undefined> {
    for (let number = this.#numberAt(from); number < this.#count; number++) {
      if (this.#claimed(number).baseHeight >= until) {
        return
      }
      const stored = await unlessAborted(this.#stored(number), signal)
      const { described: { segment, descriptor: { baseHeight, shards }, descriptorBytes }, receipt } = stored
      const place = { segment, number, descriptorBytes, shards, commitEnd: receipt.end, node: '', withErased: false }
      for (let next = Math.max(from, baseHeight); next < Math.min(until, receipt.end);) {
        const frames = await this.#withoutErased(await unlessAborted(stored.framesAt(next), signal))
        const to = Math.min(until, frames.at(-1)!.end)
        const batch = new VerifiedBatch({ ...place, frames, from: next, to, confirmedBy: receipt.signatures.length })
        await this.#checkErased(erasedIn(batch, checkedTo))
        yield batch
        next = to
      }
    }
  }

  /** A locked object still has the data of erased blocks, until it can be rewritten. */
  async #withoutErased (frames: readonly Frame[]): Promise<Frame[]> {
    this.#signedErasures ??= await readSignedErasures(this.#parts, this.id)
    this.#erased ??= signedByMajority(this.#signedErasures, this.#newest.descriptor.shards)
    const erased = this.#erased

    return frames.map(frame => {
      if (!hasDataIn(frame, erased)) {
        return frame
      }
      const stripped = parseFrame(withoutData(frame.bytes, erased))
      verifyFrame(stripped) // This computes the hashes of its blocks, which an erasure doesn't change.
      return stripped
    })
  }

  async #checkErased (ranges: readonly HeightRange[]): Promise<void> {
    const refused = await this.#firstRefused(ranges)
    if (refused != null) {
      throw new BrokenChainError(
        `the records from there to height ${
          refused.to - 1
        } lack their data, and no majority of their copies has signed their erasure here, so it may have been stripped. If it was erased, pass --accept-erased, or the option acceptErased`,
        refused.from
      )
    }
    ranges.forEach(range => this.#parts.onErased(range))
  }

  /**
   * Takes ranges of blocks that lack their data, and returns the first range whose erasure the shards haven't signed.
   * Returns undefined if there is none, or if `acceptErased` is set.
   */
  async #firstRefused (ranges: readonly HeightRange[]): Promise<HeightRange | undefined> {
    if (this.#parts.acceptErased) {
      return undefined
    }
    for (const range of ranges) {
      if (!await this.#isErasureSigned(range)) {
        return range
      }
    }

    return undefined
  }

  /**
   * Returns true if a majority of some segment's shards has signed the erasure of these blocks. That segment may be the
   * one with the blocks, or a later one.
   */
  async #isErasureSigned ({ from, to }: HeightRange): Promise<boolean> {
    this.#signedErasures ??= await readSignedErasures(this.#parts, this.id)
    const signed = this.#signedErasures
    const hasSigned = (peerId: string): boolean =>
      signed.get(peerId)?.some(run => run.from <= from && to <= run.to) === true
    const isSignedBy = ({ shards }: Descriptor): boolean =>
      shards.filter(({ peerId }) => hasSigned(peerId)).length >= majority(shards.length)
    if (isSignedBy(this.#newest.descriptor)) {
      return true
    }
    for (let number = this.#numberAt(from); number < this.#newest.descriptor.number; number++) {
      if (isSignedBy(this.#claimed(number)) && isSignedBy((await this.#described(number)).descriptor)) {
        return true
      }
    }

    return false
  }

  async #heightOf (position: From): Promise<Height> {
    if (mayBeTime(position) && position > this.end + HEIGHTS_AHEAD_MAX) {
      throw timeAsHeightError(position, this.name)
    }
    if (typeof position === 'number') {
      return this.#checkedHeight(position)
    }
    if (position === 'end') {
      return this.end
    }
    if (position === 'start') {
      return this.#newest.descriptor.compacted == null ? this.#kept.height : 0
    }
    if (position instanceof Date) {
      return await this.#heightAt(timestampOf(position))
    }
    const number = this.#numberOf(position.slice(0, position.indexOf('.')))
    if (number !== -1 && number < this.#kept.number) {
      throw this.#trimmed()
    }
    const found = number === -1 ? undefined : await (await this.#stored(number)).heightOf(parseToken(position).block)
    if (found == null) {
      throw this.#notFound(position)
    }

    return found
  }

  /**
   * Returns a height, or the first kept height if only control blocks were trimmed between the two.
   *
   * @throws {LostRecordsError} {@link TrimmedError}
   */
  #checkedHeight (height: Height): Height {
    const loss = lossBefore(this.#seals.flatMap(seal => recoveryOf(seal) ?? []), height)
    if (loss != null) {
      throw loss
    }
    const kept = this.#kept
    if (height >= kept.height) {
      return height
    }
    const trimmed = this.#seals.slice(0, kept.number)
    if (trimmed.some(({ frameBytes }) => height < dataEndOfSeal(parseFrame(frameBytes)))) {
      throw this.#trimmed()
    }

    return kept.height
  }

  async #heightAt (time: Timestamp): Promise<Height> {
    const first = this.#lastWhere(({ baseTimestamp }) => baseTimestamp < time)
    if (first > 0 && this.#claimed(first).baseTimestamp >= time) {
      throw this.#trimmed() // The first kept segment begins after the time, so the block may be in a trimmed segment.
    }
    for (let number = first; number < this.#count; number++) {
      const found = await (await this.#stored(number)).heightAt(time)
      if (found != null) {
        return found
      }
    }

    return this.end
  }

  /**
   * Returns the number of the segment that contains a height. For a height in a recovery's gap, it is the segment
   * before the gap.
   *
   * @throws {TrimmedError}
   */
  #numberAt (height: Height): number {
    if (height < this.#kept.height) {
      throw this.#trimmed()
    }

    return this.#lastWhere(({ baseHeight }) => baseHeight <= height)
  }

  /** Returns the number of a stored or trimmed segment; -1 if the stream has no such segment. */
  #numberOf (segment: string): number {
    return this.#last?.receipt?.segment === segment
      ? this.#seals.length
      : this.#seals.findIndex(({ certificate }) => certificate.segment === segment)
  }

  /**
   * Returns the number of the last kept segment for which `holds` returns true, or else of the first kept segment. It
   * compares unverified descriptors, which `#stored` verifies when the segment is read.
   */
  #lastWhere (holds: (descriptor: Descriptor) => boolean): number {
    let low = this.#kept.number
    for (let high = this.#count - 1; low < high;) {
      const middle = Math.ceil((low + high) / 2)
      if (holds(this.#claimed(middle))) {
        low = middle
      } else {
        high = middle - 1
      }
    }

    return low
  }

  /** Returns a segment's descriptor without verifying it. */
  #claimed (number: number): Descriptor {
    const named = number === 0 ? this.#first : namedBySeal(this.id, this.#seals[number - 1]!.frameBytes)
    if (named == null) {
      throw this.#damagedSeals(`the seal of segment ${number - 1} ends the stream, but more follow`)
    }

    return named.descriptor
  }

  async #stored (number: number): Promise<StoredSegment> {
    const { cache, clock } = this.#parts
    const described = await this.#described(number)
    if (number > 0 && described.segment !== hashToId(this.#seals[number - 1]!.certificate.hash)) {
      throw this.#damagedSeals(`they don't lead to segment ${number}`)
    }
    if (number < this.#seals.length) {
      return sealedSegment(cache, { ...described, seal: (await this.#sealOf(described)).seal }, clock)
    }
    this.#open ??= openSegment(described, this.#last!.receipt!, this.#last!.frames(0, NEVER))

    return await this.#open.catch((err: unknown) => {
      this.#open = undefined
      throw err
    })
  }

  /** Returns the id and the descriptor of the segment with this number, after verifying the seals that lead to it. */
  async #described (number: number): Promise<DescribedSegment> {
    let segment = this.#proven.descriptor.number <= number ? this.#proven : this.#first
    await this.#verifying(async () => {
      for await (const { next } of this.#walk.toward(segment, number, NEVER)) {
        segment = next
      }
    })

    return segment
  }

  async #sealOf (segment: DescribedSegment): Promise<CheckedSeal> {
    const [checked] = await this.#verifying(async () => await this.#walk.next(segment, NEVER, 1))
    this.#proven = checked!.next ?? segment

    return checked!
  }

  async #verifying<T> (walk: () => Promise<T>): Promise<T> {
    return await walk().catch((err: unknown) => {
      throw err instanceof StreamUnavailableError ? this.#damagedSeals(err.reasons.join('; '), err) : err
    })
  }

  #damagedSeals (reason: string, cause?: Error): ArchiveDamagedError {
    return new ArchiveDamagedError(`${streamPrefix(this.id)}seals/*`, reason, undefined, undefined, { cause })
  }

  #trimmed (): Error {
    const { height, id } = this.#kept

    return this.#newest.descriptor.compacted == null
      ? new TrimmedError(this.id, height, id)
      : new InvalidArgumentError(
        `${this.name} is compacted below height ${height}, and only a cluster can find a position among its survivors. Read from the start, or from that height`
      )
  }

  /**
   * Returns the error for a block that wasn't found. If the stream ends in damaged objects, the block may be in them,
   * so that damage is reported instead.
   */
  #notFound (what: string): Error {
    return this.#parts.source.damage ?? new RecordNotFoundError(what)
  }
}

type Tally = Record<keyof typeof BlockKind | 'frames' | 'bytes' | 'erased', number>

function addTo (tally: Tally, frames: readonly Frame[]): void {
  for (const frame of frames) {
    tally[BlockKind[frame.kind] as keyof typeof BlockKind] += frame.count
    tally.frames++
    tally.bytes += frame.length
  }
}

/** Returns the heights of those blocks in a batch that lack their data, and are below the height `below`. */
function erasedIn ({ frames, from, to }: VerifiedBatch, below = to): HeightRange[] {
  return joined(frames.flatMap(frame => erasedRanges(frame)))
    .map(range => ({ from: Math.max(range.from, from), to: Math.min(range.to, to, below) }))
    .filter(range => range.from < range.to)
}
