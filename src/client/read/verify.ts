import { BlockKind, bytesEqual, parseToken, survivorProducerOf } from '../../chain/index.js'
import { RecordNotFoundError, NotKnownYetError } from '../../base/errors.js'
import { dataBlocksIn } from './stream-record.js'
import { resolvePlace } from './place.js'
import { checkOrder } from './read-options.js'
import { Reader } from './reader.js'
import { lossBefore } from './resumed-read.js'
import { TokenSearch } from './token-search.js'
import type { Compacted, Descriptor, Frame, Height, Recovery, StreamId } from '../../chain/index.js'
import type { VERIFY_OPTIONS } from './read-options.js'
import type { ReaderContext, ReadPlan } from './read-plan.js'

export interface VerifyResult {
  readonly stream: StreamId
  /** the verified range `[from, to)` */
  readonly from: Height
  readonly to: Height
  /**
   * the part of the stream that was trimmed, if the check began at the start. Only its seals and their certificates
   * still exist, so only these were verified
   */
  readonly trimmed?: { readonly segments: number, readonly to: Height }
  /**
   * the verified records in the compacted part of the stream, if the check began at the start. They take the place of
   * the trimmed segments
   */
  readonly survivors?: VerifiedSurvivors
  /** true if the check included the genesis, whose hash is the stream's id */
  readonly genesis: boolean
  /** true if the last verified record locks the stream */
  readonly locked: boolean
  readonly segments: number
  readonly batches: number
  /** size of the batches */
  readonly bytes: number
  readonly entries: {
    readonly data: number,
    readonly seal: number,
    readonly producers: number
  }
  /** number of records whose data was erased */
  readonly erased: number
  /** number of verified seals, each vouched for by a majority of its segment's copies; 0 with `trust: 'node'` */
  readonly certificates: number
  /**
   * the recoveries in the range and before it, the oldest first. Their seals are signed by a recovery key instead of
   * the copies
   */
  readonly recoveries: readonly Recovery[]
  /**
   * The token of the last record in the range, even if its data was erased; undefined if there is none. The token
   * fixes all records before it, so keep it elsewhere to notice later whether the stream was rewritten.
   */
  readonly token: string | undefined
  /** the heights of those tokens of the option `find` that are in the range @internal */
  readonly found: Readonly<Record<string, Height>>
}

/** Adds up the counts of several partitions. All other fields are those of the first partition. */
export function sumOfResults (all: readonly VerifyResult[]): VerifyResult {
  const sums = <K extends string>(
    counted: ReadonlyArray<Readonly<Record<K, number>>>,
    ...names: K[]
  ): Record<K, number> =>
    Object.fromEntries(names.map(name => [name, counted.reduce((sum, each) => sum + each[name], 0)])) as Record<
      K,
      number
    >
  const survivors = all.flatMap(({ survivors }) => survivors ?? [])

  return {
    ...all[0]!,
    ...sums(all, 'segments', 'batches', 'bytes', 'erased', 'certificates'),
    ...survivors.length === 0 ? {} : { survivors: sums(survivors, 'records', 'erased', 'bytes') },
    entries: sums(all.map(({ entries: blocks }) => blocks), 'data', 'seal', 'producers'),
    locked: all.every(({ locked }) => locked)
  }
}

export interface VerifiedSurvivors {
  /** the number of surviving records, including those whose data was erased */
  readonly records: number
  readonly erased: number
  /** size of their batches */
  readonly bytes: number
}

/**
 * Counts the surviving records of a compaction, in the verified frames of the companion stream that holds them. The
 * companion's other blocks are skipped.
 */
export async function countSurvivors (
  { planHash }: Compacted,
  parts: AsyncIterable<{ readonly frames: readonly Frame[] }>
): Promise<VerifiedSurvivors> {
  const { producer } = survivorProducerOf(planHash)
  let records = 0
  let intact = 0
  let bytes = 0
  for await (const { frames } of parts) {
    for (const frame of frames.filter(frame => bytesEqual(frame.producer, producer))) {
      records += dataBlocksIn(frame, frame.height, frame.end, true)
      intact += dataBlocksIn(frame, frame.height, frame.end)
      bytes += frame.length
    }
  }

  return { records, erased: records - intact, bytes }
}

/**
 * Verifies a range of a stream by reading it, and counts its segments, blocks and bytes. If the range begins at the
 * start of a trimmed stream, it also verifies every seal of the trimmed part.
 *
 * @throws {BrokenChainError} if no node has a valid chain
 * @throws {InvalidCertificateError} naming the segment, if every node has an invalid certificate for its seal
 * @throws {RecordNotFoundError} if `to` isn't reached
 * @throws {LostRecordsError} if a recovery has lost the block before `from`
 * @throws {InvalidArgumentError} if `to` comes before `from`
 * @throws {NotKnownYetError} if no node knows whether more blocks exist
 */
export async function verifyStream (
  context: ReaderContext,
  options: ReturnType<typeof VERIFY_OPTIONS.of> & { readonly signal: AbortSignal }
): Promise<VerifyResult> {
  const { from, to, find, signal, onProgress } = options
  const { metadata, stream } = context
  const place = await resolvePlace(metadata, stream, from, signal)
  const last = typeof to === 'string' ? await heightOf(context, to, signal) : undefined
  const until = typeof to === 'string' ? (last as Height) + 1 : to
  let start: Height | undefined
  let first: Descriptor | undefined
  const onPlace: ReadPlan['onPlace'] = ({ height }) => {
    start ??= height
    first ??= reader.verifier.descriptor
  }

  const genesisBytes = context.genesisBytes ?? await metadata.genesis(stream, signal)
  const reader = new Reader(
    { ...context, genesisBytes },
    { ...place, until, limit: 0, waitMs: 0, fresh: last == null ? undefined : 'decided', signal, onPlace }
  )
  const counts: FrameCounts = { batches: 0, bytes: 0, entries: { data: 0, seal: 0, producers: 0 }, erased: 0 }
  const segments = new Set<number>()
  const search = new TokenSearch(find)
  const isConfirmed = context.options.trust === 'majority'
  let end = 0
  let isReached = last == null

  for await (const batch of reader.batches()) {
    // A read by time first reports the height before its first block, so the first batch corrects `start`.
    start = segments.size === 0 ? batch.from : start
    segments.add(batch.number)
    search.add(batch.segment, batch.frames, batch.from, batch.to)
    for (const frame of batch.frames) {
      countFrame(counts, frame, batch.from, batch.to)
      isReached ||= last != null && hasBlock(frame, last, to as string)
    }
    end = batch.to
    onProgress?.({ height: end, end: batch.commitEnd, bytes: counts.bytes })
  }
  start = segments.size === 0 && from instanceof Date ? reader.height : start
  checkOrder(start, last ?? until, 'to')
  end = Math.max(end, start ?? 0)
  const trimmed = from === 'start' && first != null && first.number > 0
    ? { segments: first.number, to: first.baseHeight }
    : undefined
  if (trimmed != null && isConfirmed) {
    await context.router.repeat(
      signal,
      async signal => await context.proven.listSeals(context, 0, trimmed.segments, signal)
    )
  }
  if (!isReached || (until != null && end < until)) {
    throw notReached(reader, String(to))
  }

  const recoveries = reader.verifier.descriptor?.lastRecovery == null && reader.verifier.sealedBy?.seal.recovery == null
    ? []
    : await context.router.repeat(signal, async signal => await context.proven.recoveries(context, signal))
  const loss = typeof from === 'number' ? lossBefore(recoveries, from) : undefined
  if (loss != null) {
    throw loss
  }

  return {
    stream,
    from: start ?? end,
    to: end,
    ...(trimmed == null ? {} : { trimmed }),
    genesis: genesisBytes != null,
    locked: reader.verifier.sealedBy != null && reader.verifier.sealedBy.seal.successor == null,
    segments: segments.size,
    ...counts,
    certificates: isConfirmed ? counts.entries.seal + (trimmed?.segments ?? 0) : 0,
    recoveries: recoveries.filter(recovery => recovery.end <= end),
    token: search.last,
    found: search.found
  }
}

interface FrameCounts {
  batches: number
  bytes: number
  readonly entries: Record<keyof VerifyResult['entries'], number>
  erased: number
}

/** Adds a frame to the counts. Only its blocks in `[from, to)` count. */
function countFrame (counts: FrameCounts, frame: Frame, from: Height, to: Height): void {
  const kind = BlockKind[frame.kind] as keyof FrameCounts['entries']
  counts.batches++
  counts.bytes += frame.length
  counts.entries[kind] += Math.max(0, Math.min(frame.end, to) - Math.max(frame.height, from))
  counts.erased += dataBlocksIn(frame, from, to, true) - dataBlocksIn(frame, from, to)
}

function hasBlock (frame: Frame, height: Height, token: string): boolean {
  return frame.height <= height && height < frame.end &&
    bytesEqual(frame.hashOf(height - frame.height), parseToken(token).block)
}

/** Returns the height of a token. @throws {RecordNotFoundError} if no node has the block */
async function heightOf (context: ReaderContext, token: string, signal: AbortSignal | undefined): Promise<Height> {
  const place = await resolvePlace(context.metadata, context.stream, token, signal)
  for await (
    const { from, to } of new Reader(context, { ...place, limit: 1, waitMs: 0, fresh: false, signal }).batches()
  ) {
    if (from < to) {
      return from
    }
  }

  throw new RecordNotFoundError(token)
}

/**
 * Returns the error for a read that ended before it reached a requested block. If the read has reached the confirmed
 * end of the stream, the block doesn't exist. Otherwise that isn't known yet.
 */
export function notReached (reader: Reader, what: string): Error {
  return reader.isEndConfirmed
    ? new RecordNotFoundError(what)
    : new NotKnownYetError(reader.verifier.segment ?? '', reader.verifier.end ?? 0)
}
