/** Copies the new blocks of a stream into a backup. */
import { equals } from 'uint8arrays/equals'
import {
  BlockKind,
  bytesEqual,
  decodeCertificate,
  decodeGenesis,
  decodeSeal,
  encodeCertificate,
  firstSegment as firstSegmentOf,
  fromBase64,
  hashToId,
  namedBySeal,
  restOfFrame,
  toBase64
} from '../../chain/index.js'
import { ArchiveDamagedError, BrokenChainError, StreamUnavailableError, TrimmedError } from '../../base/errors.js'
import { inParallel } from '../../base/in-parallel.js'
import { hashAt } from '../../client/read/hash-at.js'
import { WITHOUT_GAP_BLOCKS } from '../../client/partition.js'
import { encodeOpenProof } from '../../protocols/open/codec.js'
import { lostBlocks } from './lost-blocks.js'
import { holesField, isInHole, lastBlockOf, timelineOf } from './manifest.js'
import { hashBelow } from './open-parts.js'
import { SegmentWriter } from './segment-writer.js'
import type { StreamLists } from '../../access/rules.js'
import type {
  CertifiedSeal,
  Descriptor,
  Height,
  HeightRange,
  Receipt,
  Recovery,
  Settings,
  StreamId
} from '../../chain/index.js'
import type { WantedSegment } from '../../client/admin/recover.js'
import type { Partition } from '../../client/partition.js'
import type { OpenProof } from '../../protocols/open/service.js'
import type { BackupFolder } from './backup-folder.js'
import type { BackedUpStream } from './manifest.js'
import type { Pace } from './pace.js'
import type { OpenPart, StreamFiles } from './stream-files.js'

/** open proofs of one stream that are requested concurrently */
const PROOFS_AT_ONCE = 2

/** The settings that descriptors decide. The catalog decides the others. */
type SegmentSettings = Omit<Settings, keyof StreamLists>

/** Where a stream begins in this run, and its settings. */
interface StreamStart {
  readonly firstSegment: number
  readonly from: Height
  readonly settings: SegmentSettings
}

/** What is known of a stream before its end. */
export interface BegunCut extends StreamStart {
  readonly stream: Partition
  readonly genesis: Uint8Array
  /** the newest segment as one node reports it, which only tells what to look for */
  readonly reported: { readonly number: number, readonly baseHeight: Height }
}

/** Where a stream ends in this run. */
export interface StreamEnd extends BegunCut {
  readonly end: Height
  /** those below the end, the oldest first */
  readonly recoveries: readonly Recovery[]
  /** certifies the end; absent if there are no blocks */
  readonly receipt?: Receipt | undefined
  /** the last block, if that is a seal with a successor */
  readonly lastSeal?: CertifiedSeal | undefined
}

/** An end that is known to continue the previous run. */
interface StreamCut extends StreamEnd {
  readonly isLocked: boolean
  /** all seals up to the receipt's segment; absent if the backup has them already */
  readonly seals?: readonly CertifiedSeal[] | undefined
}

/** A stream's part of the manifest, without what the catalog decides. */
export type CopiedStream = Omit<BackedUpStream, 'name' | 'settings' | 'erased'> & Pick<StreamStart, 'settings'>

/**
 * Determines the start of a stream. A single node can't invent a trim or other settings. It comes before the end, so
 * that the run contains the seal that has trimmed the stream.
 *
 * @param before - the stream in the previous run
 */
export async function beginCut (
  stream: Partition,
  before: BackedUpStream | undefined,
  signal: AbortSignal
): Promise<BegunCut> {
  const { genesis } = stream
  if (genesis == null) {
    throw new StreamUnavailableError(stream.name)
  }
  const { segments, settings } = await stream.info({ signal })
  const [first, { number, baseHeight }] = [segments[0], segments.at(-1)!]
  const reported = { firstSegment: first!.number, from: first!.baseHeight, settings: segmentSettingsOf(settings) }
  const known = before == null
    ? startIn(decodeGenesis(genesis).descriptor)
    : { firstSegment: before.firstSegment, from: before.from, settings: segmentSettingsOf(before.settings) }
  // only a change has to be proven, which takes all seals
  const start = JSON.stringify(reported) === JSON.stringify(known) ? known : await provenStart(stream, signal)

  return { ...start, stream, genesis, reported: { number, baseHeight } }
}

/**
 * Determines the end of a stream: everything that was acknowledged before the call is below it, and a majority of the
 * shards has signed it. A single node can't shorten the stream. Commits may be waiting, so it asks for nothing else.
 *
 * @throws {InvalidBackupError} if the cluster has lost blocks of the previous run, and no recovery has cut them off
 */
export async function endCut (
  begun: BegunCut,
  previous: BackedUpStream | undefined,
  signal: AbortSignal
): Promise<StreamEnd> {
  const { stream, from, reported: { number, baseHeight } } = begun
  const { end, recoveries } = await endOfBlocks(stream, signal)
  const before = previous != null && isRecoveredSince(previous, { recoveries }) ? undefined : previous
  if (before != null && Math.max(end, from) < before.end) {
    throw lostBlocks(stream.name, `it ends at height ${end}, and the backup at ${before.end}`, before)
  }
  if (end <= from) {
    return { ...begun, recoveries, end: from }
  }

  try {
    // its certificate needs no block of its segment, which may be lost
    const lastSeal = number === 0 || baseHeight < end
      ? undefined
      : (await stream.seals(number - 1, number, signal)).find(seal => seal.certificate.end === end)
    const receipt = endsAt(before, end)
      ? decodeCertificate(fromBase64(before!.receipt!))
      : lastSeal?.certificate ?? await stream.receipt(end - 1, signal)
    return { ...begun, recoveries, end: receipt.end, receipt, lastSeal }
  } catch (err) {
    if (err instanceof TrimmedError && (await provenStart(stream, signal)).from > from) {
      return await endCut(await beginCut(stream, before, signal), before, signal) // it was trimmed meanwhile
    }
    throw err
  }
}

/** Returns true if a run has a receipt for this end. */
function endsAt (before: BackedUpStream | undefined, end: Height): boolean {
  return before?.receipt != null && before.unsigned == null && before.end === end
}

/**
 * Adds the seals and the lock to an end. A single node can't invent a lock.
 *
 * @throws {InvalidBackupError} if the stream doesn't continue the previous run
 */
async function completeCut (
  at: StreamEnd,
  before: BackedUpStream | undefined,
  signal: AbortSignal
): Promise<StreamCut> {
  const { stream, from, end, receipt, lastSeal } = at
  if (receipt == null) {
    return { ...at, isLocked: false }
  }
  const seals = endsAt(before, end) ? undefined : await sealsBefore(stream, receipt, signal)
  const all = [...seals ?? [], ...lastSeal == null ? [] : [lastSeal]]
  if (before != null && before.end > from && !await continues(stream, before, all, signal)) {
    throw lostBlocks(stream.name, `its block at height ${before.end - 1} is not the one in the backup`, before)
  }
  const isLocked = before?.isLocked === true ||
    (seals != null && await stream.refresh(signal) && await endsWithLock(stream, receipt, signal))

  return { ...at, isLocked, seals }
}

/** Returns true if the stream has had a recovery since a run, which may have cut off blocks of that run. */
function isRecoveredSince (before: BackedUpStream, { recoveries }: Pick<StreamCut, 'recoveries'>): boolean {
  const last = recoveries.at(-1)

  return last != null && last.id !== timelineOf(before) && last.resumeAt > before.end
}

/**
 * Like `hasLastBlock`, but doesn't read a segment that was sealed since, which may be lost. The rest of that segment is
 * compared with the run's last block when it is copied.
 */
async function continues (
  stream: Partition,
  before: BackedUpStream,
  seals: readonly CertifiedSeal[],
  signal: AbortSignal
): Promise<boolean> {
  const last = lastBlockOf(before)
  const sealed = seals.find(({ certificate }) => certificate.segment === last?.segment)?.certificate

  return sealed == null
    ? await hasLastBlock(stream, before, signal)
    : sealed.end > before.end || bytesEqual(sealed.hash, last!.hash)
}

/** Returns true if a stream has the last block that a run has of it, or if the run has none. */
export async function hasLastBlock (
  stream: Partition,
  before: BackedUpStream,
  signal: AbortSignal
): Promise<boolean> {
  const last = lastBlockOf(before)

  return last == null || bytesEqual(await hashAt(stream, before.end - 1, signal) ?? new Uint8Array(0), last.hash)
}

/** Returns the height after the last block, which is before the gap if nothing was written since a recovery. */
async function endOfBlocks (stream: Partition, signal: AbortSignal): Promise<Pick<StreamCut, 'end' | 'recoveries'>> {
  const end = Math.max(...await Promise.all([stream.witnessedEnd(signal), stream.heightOf('end', { signal })]))
  const all = end < WITHOUT_GAP_BLOCKS ? [] : await stream.recoveries({ signal })
  const recoveries = all.filter(({ resumeAt }) => resumeAt <= end)
  const last = recoveries.at(-1)

  return { end: last?.resumeAt === end ? last.end : end, recoveries }
}

/** Returns all seals before a receipt's segment: a proof skips some, but each ends a file of the backup. */
async function sealsBefore (stream: Partition, { segment }: Receipt, signal: AbortSignal): Promise<CertifiedSeal[]> {
  const seals = await stream.seals(0, undefined, signal)
  const count = 1 + seals.findIndex(({ certificate }) => hashToId(certificate.hash) === segment)
  if (count === 0 && segment !== stream.id) {
    throw new StreamUnavailableError(stream.name)
  }

  return seals.slice(0, count)
}

async function provenStart (stream: Partition, signal: AbortSignal): Promise<StreamStart> {
  return startIn(await stream.provenDescriptor(signal))
}

function startIn ({ firstKept, settings }: Descriptor): StreamStart {
  return { firstSegment: firstKept?.number ?? 0, from: firstKept?.height ?? 0, settings: segmentSettingsOf(settings) }
}

export function segmentSettingsOf (settings: BackedUpStream['settings'] & Partial<Settings>): SegmentSettings {
  const { name: _name, writers: _writers, readers: _readers, admins: _admins, ...others } = settings

  return others
}

/** Returns true if the block that the shards have signed last is a seal that ends the stream. */
async function endsWithLock (stream: Partition, { end, hash }: Receipt, signal: AbortSignal): Promise<boolean> {
  for await (const { frames } of stream.frames({ from: end - 1, until: end, signal })) {
    const seal = frames.find(({ kind, lastHash }) => kind === BlockKind.seal && bytesEqual(lastHash, hash))
    if (seal != null) {
      return decodeSeal(seal.data().next().value!).successor == null
    }
  }

  return false
}

export interface CopyContext {
  readonly folder: BackupFolder
  readonly pace: Pace
  /** returns undefined if no node has the segment's blocks */
  readonly openProofOf: (wanted: WantedSegment) => Promise<OpenProof | undefined>
  /** returns the number before which a stream's segments are archived: as of the run's start, or `now` */
  readonly archivedBelow: (stream: StreamId, when?: 'now') => Promise<number>
  readonly onRead: (bytes: number) => void
  readonly signal: AbortSignal
}

/**
 * Copies the blocks that the backup lacks, and returns the stream's part of the manifest. If the stream is trimmed
 * meanwhile, only its start moves: a later end could have parts of transactions.
 *
 * @throws {InvalidBackupError} if the stream doesn't continue the previous run
 */
export async function copyStream (
  end: StreamEnd,
  previous: BackedUpStream | undefined,
  context: CopyContext
): Promise<CopiedStream> {
  const { signal } = context
  const before = previous != null && isRecoveredSince(previous, end) ? undefined : previous
  for (let at = end;;) {
    try {
      return await copyCut(await completeCut(at, before, signal), before, context)
    } catch (err) {
      const mayBeTrimmed = err instanceof TrimmedError || err instanceof StreamUnavailableError
      const start = mayBeTrimmed ? await provenStart(end.stream, signal) : undefined
      if (start == null || start.from <= at.from) {
        throw err
      }
      at = { ...at, ...start, ...start.from < at.end ? {} : { end: start.from, receipt: undefined } }
    }
  }
}

async function copyCut (
  cut: StreamCut,
  before: BackedUpStream | undefined,
  context: CopyContext
): Promise<CopiedStream> {
  const { stream: { id }, genesis, settings, isLocked, firstSegment, from, end, receipt, recoveries } = cut
  const seals = await copySeals(cut, context)
  const lost = receipt == null ? [] : await copyMissing({ ...cut, seals }, before, context)
  const openProof = firstSegment === 0 || lost[0]?.from === from
    ? undefined
    : (firstSegment === before?.firstSegment ? before.openProof : undefined) ??
      await firstOpenProof({ ...cut, seals }, context)

  return {
    id,
    settings,
    isLocked,
    firstSegment,
    from,
    end,
    genesis: toBase64(genesis),
    ...receipt == null ? {} : { receipt: toBase64(encodeCertificate(receipt)) },
    ...openProof == null ? {} : { openProof },
    ...holesField(lost),
    ...recoveries.length === 0 ? {} : { recoveries: recoveries.map(({ id, number }) => ({ id, number })) }
  }
}

/** Returns the encoded open proof of a trimmed stream's first segment, in base64; undefined if that is archived. */
async function firstOpenProof (
  cut: StreamCut,
  { folder, openProofOf, archivedBelow }: CopyContext
): Promise<string | undefined> {
  const { stream, firstSegment: number } = cut
  const isArchived = number < await archivedBelow(stream.id)
  const openProof = await folder.openProof(stream.id, { number, timeline: timelineOf(cut, number) }) ??
    await openProofOf({ ...segmentAt(cut, number), end: 0, wasLost: isArchived, isOld: number < cut.seals!.length })
  if (openProof == null && !isArchived && number >= await archivedBelow(stream.id, 'now')) {
    throw new StreamUnavailableError(stream.name)
  }

  return openProof && toBase64(encodeOpenProof(openProof))
}

function segmentAt ({ stream, genesis, seals }: StreamCut, number: number): Pick<WantedSegment, 'segment' | 'after'> {
  const after = seals![number - 1]

  return { segment: after == null ? firstSegmentOf(genesis) : namedBySeal(stream.id, after.frameBytes)!, after }
}

/** Returns the seals before the last segment, which it stores unless the backup has them. */
async function copySeals (cut: StreamCut, { folder, signal }: CopyContext): Promise<readonly CertifiedSeal[]> {
  const { stream, firstSegment, receipt } = cut
  // their pages may be damaged, or have been deleted
  const stored = cut.seals == null && receipt != null
    ? (await folder.seals(stream.id)).before(receipt.segment)
    : undefined
  if (stored != null) {
    return stored
  }
  const seals = cut.seals ??
    (receipt != null
      ? await sealsBefore(stream, receipt, signal)
      : firstSegment === 0
      ? []
      : await stream.seals(0, firstSegment, signal))
  await folder.writeSeals(stream.id, seals)

  return seals
}

/** Heights of which the backup lacks the blocks, and the parts that have the beginning of their first segment. */
interface MissingRange extends HeightRange {
  readonly parts: readonly OpenPart[]
}

/**
 * Copies all missing ranges. Returns the heights that neither a node nor the archive has.
 *
 * @param damaged - the first heights of the segments whose objects in the archive are missing or damaged
 */
async function copyMissing (
  cut: StreamCut,
  before: BackedUpStream | undefined,
  context: CopyContext,
  damaged: ReadonlySet<Height> = new Set()
): Promise<readonly HeightRange[]> {
  const { stream, firstSegment, end } = cut
  const { folder } = context
  const files = await folder.files(stream.id)
  const last = files.parts.find(({ number, timeline }) =>
    number >= firstSegment && timeline === timelineOf(cut, number)
  )
  if (last != null && last.end > end) { // an interrupted run has copied them
    throw lostBlocks(stream.name, `it ends at height ${end}, and ${folder.pathOf(last.key)} at ${last.end}`)
  }

  const { ranges, lost } = await findMissing(cut, files, before, damaged, context)
  for (const { from, to, parts } of ranges) {
    const known = before?.end === from ? lastBlockOf(before) : undefined
    const after = parts.length === 0
      ? undefined
      : { path: folder.pathOf(parts.at(-1)!.key), hash: known?.hash ?? await hashBelow(folder, parts, from) }
    try {
      await copyRange(cut, files, { from, until: to, after }, context)
    } catch (err) {
      const isOfSegment = err instanceof ArchiveDamagedError && err.from != null && !damaged.has(err.from) &&
        cut.seals!.some((_, number) => segmentAt(cut, number).segment.descriptor.baseHeight === err.from)
      if (!isOfSegment) {
        throw err
      }
      return await copyMissing(cut, before, context, new Set([...damaged, err.from]))
    }
  }

  return lost
}

/**
 * Finds the segments whose files are incomplete, and stores their open proofs, which also shows whether a node has
 * them.
 *
 * @throws {StreamUnavailableError} if no node has the newest segment or one of the catalog, or the stream was trimmed
 */
async function findMissing (
  cut: StreamCut,
  files: StreamFiles,
  before: BackedUpStream | undefined,
  damaged: ReadonlySet<Height>,
  context: CopyContext
): Promise<{ readonly ranges: readonly MissingRange[], readonly lost: readonly HeightRange[] }> {
  const { stream, firstSegment, seals, receipt } = cut
  const { folder, openProofOf, signal } = context
  const last = 1 + seals!.findIndex(({ certificate }) => hashToId(certificate.hash) === receipt!.segment)
  const proofs = files.openProofs.filter(({ number, timeline }) => timeline === timelineOf(cut, number))
  const archivedBelow = await context.archivedBelow(stream.id)
  const proven = new Set([0, ...proofs.map(({ number }) => number)])
  const incomplete = Array.from({ length: last + 1 - firstSegment }, (_, index) => firstSegment + index).flatMap(
    number => {
      const { end: to, hash } = number === last ? receipt! : seals![number]!.certificate
      const isSealed = files.sealed(number, hash) != null
      if (isSealed && (proven.has(number) || number < archivedBelow)) {
        return []
      }
      const { segment, after } = segmentAt(cut, number)
      const parts = files.beginningOf(segment, timelineOf(cut, number))
      return [{
        number,
        segment,
        after,
        to,
        parts,
        isComplete: isSealed || (number === last && parts.at(-1)?.end === to)
      }]
    }
  )

  const found = await inParallel(
    incomplete,
    PROOFS_AT_ONCE,
    async ({ number, segment, after, to, parts, isComplete }) => {
      const from = segment.descriptor.baseHeight
      if (number === last && parts.length > 0 && proven.has(number)) {
        return { number, parts, from, to, isComplete, isLost: false }
      }
      const wasLost = isComplete || number < archivedBelow || (before != null && isInHole(before, from))
      const openProof = await openProofOf({ segment, after, end: to, wasLost, isOld: number < last })
      if (openProof != null && !proven.has(number)) {
        await folder.writeOpenProof(stream.id, { number, timeline: timelineOf(cut, number) }, openProof)
      }
      return { number, parts, from, to, isComplete, isLost: openProof == null }
    }
  )

  const wanted = found.filter(({ isComplete }) => !isComplete)
  // the nodes may have archived and deleted a segment since the run began
  const readableBelow = wanted.some(({ number, isLost }) => isLost && number >= archivedBelow)
    ? await context.archivedBelow(stream.id, 'now')
    : archivedBelow
  const ranges: MissingRange[] = []
  const lost: HeightRange[] = []
  for (const { number, parts, from, to, isLost: isOnNoNode } of wanted) {
    const isLost = damaged.has(from) || (isOnNoNode && number >= readableBelow)
    if (isLost && (stream.id === folder.cluster || (number === last && !await keepSuccessor(cut, last + 1, context)))) {
      throw new StreamUnavailableError(stream.name, [], [`no node has its segment ${number}`])
    } else if (isLost) {
      lost.push({ from, to })
    } else if (parts.length === 0 && ranges.at(-1)?.to === from) {
      ranges.push({ ...ranges.pop()!, to })
    } else if ((parts.at(-1)?.end ?? from) >= to) {
      throw lostBlocks(stream.name, `its segment ${number} ends before ${folder.pathOf(parts.at(-1)!.key)} does`)
    } else {
      ranges.push({ from: parts.at(-1)?.end ?? from, to, parts })
    }
  }
  if (lost.length > 0 && (await provenStart(stream, signal)).from > lost[0]!.from) {
    throw new StreamUnavailableError(stream.name, [], ['it was trimmed during its copy'])
  }

  return { ranges, lost }
}

/**
 * Stores the open proof of the empty segment after the last block, which a restore recovers. Returns false without one.
 */
async function keepSuccessor (cut: StreamCut, number: number, { folder, openProofOf }: CopyContext): Promise<boolean> {
  const { stream: { id }, lastSeal: after } = cut
  const openProof = after == null
    ? undefined
    : await openProofOf({ segment: namedBySeal(id, after.frameBytes)!, after, end: 0, wasLost: false })
  if (openProof != null) {
    await folder.writeOpenProof(id, { number, timeline: timelineOf(cut, number) }, openProof)
  }

  return openProof != null
}

/** Heights to copy, and the end of the file that they continue. */
interface CopiedRange {
  readonly from: Height
  readonly until: Height
  readonly after: { readonly path: string, readonly hash: Uint8Array } | undefined
}

/**
 * Reads blocks and writes them into the files of their segments.
 *
 * @throws {BrokenChainError} if a file wouldn't end with the block that the shards have signed
 * @throws {InvalidBackupError} if the cluster has lost blocks that the backup contains
 */
async function copyRange (
  cut: StreamCut,
  files: StreamFiles,
  { from, until, after }: CopiedRange,
  { folder, pace, onRead, signal }: CopyContext
): Promise<void> {
  const { stream, receipt, seals, genesis: genesisBytes } = cut
  let writer: SegmentWriter | undefined
  let at = from
  let lastHash: Uint8Array = new Uint8Array(0)
  const signed = new Map([...seals!.map(({ certificate }) => certificate), receipt!].map(each => [each.end, each]))
  const finish = async (): Promise<void> => {
    if (writer != null && !equals(signed.get(at)?.hash ?? new Uint8Array(0), lastHash)) {
      throw new BrokenChainError(`a node sent other blocks of ${stream.name} than its shards have signed`, at - 1)
    }
    await writer?.finish(signed.get(at))
  }
  try {
    for await (const batch of stream.frames({ from, until, signal })) {
      // a read may begin with frames before its position
      const frames = batch.frames.filter(frame => frame.end > at)
        .map(frame => frame.height < at ? restOfFrame(frame, at) : frame)
      if (frames.length === 0) {
        continue
      }
      if (at === from && after != null && !equals(frames[0]!.prevHash, after.hash)) {
        throw lostBlocks(stream.name, `its blocks below height ${batch.from} are not those in ${after.path}`)
      }
      if (writer?.number !== batch.number) {
        await finish()
        if (batch.number > seals!.length) {
          throw new BrokenChainError(`a node sent a segment of ${stream.name} that its seals don't name`, at)
        }
        const { segment } = segmentAt(cut, batch.number)
        const timeline = timelineOf(cut, batch.number)
        writer = new SegmentWriter(folder, { files, segment, timeline, genesisBytes, signal })
      }
      await writer.write(frames)
      at = frames.at(-1)!.end
      lastHash = Uint8Array.from(frames.at(-1)!.lastHash)
      const bytes = frames.reduce((sum, frame) => sum + frame.length, 0)
      onRead(bytes)
      await pace.passed(bytes, signal)
    }
    if (at < until) {
      throw new StreamUnavailableError(stream.name)
    }
    await finish()
  } catch (err) {
    await writer?.abandon()
    throw err
  }
}
