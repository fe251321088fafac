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
  PRODUCER_BYTES,
  restOfFrame,
  toBase64
} from '../chain/index.js'
import { BrokenChainError, InvalidBackupError, StreamUnavailableError, TrimmedError } from '../base/errors.js'
import { inParallel } from '../base/in-parallel.js'
import { hashAt } from '../client/read/hash-at.js'
import { WITHOUT_GAP_BLOCKS } from '../client/stream.js'
import { encodeOpenProof } from '../protocols/open/codec.js'
import { findEnd } from './backup-folder.js'
import { lostBlocks } from './lost-blocks.js'
import { holesField, isInHole, lastBlockOf, timelineOf } from './manifest.js'
import type { StreamLists } from '../access/rules.js'
import type { CertifiedSeal, Descriptor, Height, HeightRange, Receipt, Recovery, Settings } from '../chain/index.js'
import type { WantedSegment } from '../client/admin/recover.js'
import type { Stream, VerifiedBatch } from '../client/index.js'
import type { OpenProof } from '../protocols/open/service.js'
import type { BackupFolder, SegmentFile, SegmentFileWriter } from './backup-folder.js'
import type { BackedUpStream } from './manifest.js'
import type { Pace } from './pace.js'

/** no producer has this id, so a proof contains no data */
const NOBODY = new Uint8Array(PRODUCER_BYTES).fill(0xff)
/** how often a stream is cut again because it was trimmed during its copy. Afterwards only its start moves */
const CUTS_MAX = 4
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

/** Where a stream ends in this run. */
export interface StreamCut extends StreamStart {
  readonly stream: Stream
  readonly genesis: Uint8Array
  readonly isLocked: boolean
  readonly end: Height
  /** those below the end, the oldest first */
  readonly recoveries: readonly Recovery[]
  /** certifies the end; absent if there are no blocks */
  readonly receipt?: Receipt | undefined
  /** all seals up to the receipt's segment; absent if the backup has them already */
  readonly seals?: readonly CertifiedSeal[] | undefined
  /** the last block, if that is a seal with a successor */
  readonly lastSeal?: CertifiedSeal | undefined
}

/** A stream's part of the manifest, without what the catalog decides. */
export type CopiedStream = Omit<BackedUpStream, 'name' | 'settings' | 'erased'> & Pick<StreamStart, 'settings'>

/**
 * Determines the end of a stream: everything that was acknowledged before the call is below it, and a majority of the
 * shards has signed it. A single node can't shorten the stream, or invent a trim, a lock or other settings.
 *
 * @param before - the stream in the previous run
 * @throws {InvalidBackupError} if the cluster has lost blocks of that run, and no recovery has cut them off
 */
export async function cutStream (
  stream: Stream,
  before: BackedUpStream | undefined,
  signal: AbortSignal
): Promise<StreamCut> {
  const { genesis } = stream
  if (genesis == null) {
    throw new StreamUnavailableError(stream.name)
  }
  // the start before the end, so that the run contains the seal that has trimmed the stream
  const { segments, settings, locked } = await stream.info({ signal })
  const [first, newest] = [segments[0], segments.at(-1)!]
  const reported = { firstSegment: first!.number, from: first!.baseHeight, settings: segmentSettingsOf(settings) }
  const known = before == null
    ? startIn(decodeGenesis(genesis).descriptor)
    : { firstSegment: before.firstSegment, from: before.from, settings: segmentSettingsOf(before.settings) }
  // only a change has to be proven, which takes all seals
  const start = JSON.stringify(reported) === JSON.stringify(known) ? known : await provenStart(stream, signal)
  const { end, recoveries } = await endOfBlocks(stream, signal)
  if (before != null && isRecoveredSince(before, { recoveries })) {
    return await cutStream(stream, undefined, signal)
  }
  if (before != null && Math.max(end, start.from) < before.end) {
    throw lostBlocks(stream.name, `it ends at height ${end}, and the backup at ${before.end}`)
  }
  const cut = { ...start, stream, genesis, recoveries }
  if (end <= start.from) {
    return { ...cut, isLocked: false, end: start.from }
  }

  try {
    // its certificate needs no block of its segment, which may be lost
    const lastSeal = newest.number === 0 || newest.baseHeight < end
      ? undefined
      : (await stream.seals(newest.number - 1, newest.number, signal)).find(seal => seal.certificate.end === end)
    const isUnchanged = before?.receipt != null && before.unsigned == null && before.end === end
    const receipt = isUnchanged
      ? decodeCertificate(fromBase64(before.receipt))
      : lastSeal?.certificate ?? (await stream.prove({ height: end - 1, producer: NOBODY, signal })).receipt
    const seals = isUnchanged ? undefined : await sealsBefore(stream, receipt, signal)
    const all = [...seals ?? [], ...lastSeal == null ? [] : [lastSeal]]
    if (before != null && before.end > start.from && !await continues(stream, before, all, signal)) {
      throw lostBlocks(stream.name, `its block at height ${before.end - 1} is not the one in the backup`)
    }
    const isLocked = before?.isLocked === true || (locked && await endsWithLock(stream, receipt, signal))
    return { ...cut, isLocked, end: receipt.end, receipt, seals, lastSeal }
  } catch (err) {
    if (err instanceof TrimmedError && (await provenStart(stream, signal)).from > start.from) {
      return await cutStream(stream, before, signal) // it was trimmed meanwhile
    }
    throw err
  }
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
  stream: Stream,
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
  stream: Stream,
  before: BackedUpStream,
  signal: AbortSignal
): Promise<boolean> {
  const last = lastBlockOf(before)

  return last == null || bytesEqual(await hashAt(stream, before.end - 1, signal) ?? new Uint8Array(0), last.hash)
}

/** Returns the height after the last block, which is before the gap if nothing was written since a recovery. */
async function endOfBlocks (stream: Stream, signal: AbortSignal): Promise<Pick<StreamCut, 'end' | 'recoveries'>> {
  const end = Math.max(await stream.witnessedEnd(signal), await stream.heightOf('end', { signal }))
  const all = end < WITHOUT_GAP_BLOCKS ? [] : await stream.recoveries({ signal })
  const recoveries = all.filter(({ resumeAt }) => resumeAt <= end)
  const last = recoveries.at(-1)

  return { end: last?.resumeAt === end ? last.end : end, recoveries }
}

/** Returns all seals before a receipt's segment: a proof skips some, but each ends a file of the backup. */
async function sealsBefore (stream: Stream, { segment }: Receipt, signal: AbortSignal): Promise<CertifiedSeal[]> {
  const seals = await stream.seals(0, undefined, signal)
  const count = 1 + seals.findIndex(({ certificate }) => hashToId(certificate.hash) === segment)
  if (count === 0 && segment !== stream.id) {
    throw new StreamUnavailableError(stream.name)
  }

  return seals.slice(0, count)
}

async function provenStart (stream: Stream, signal: AbortSignal): Promise<StreamStart> {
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
async function endsWithLock (stream: Stream, { end, hash }: Receipt, signal: AbortSignal): Promise<boolean> {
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
  readonly onRead: (bytes: number) => void
  readonly signal: AbortSignal
}

/**
 * Copies the blocks that the backup lacks, and returns the stream's part of the manifest. A stream that is trimmed
 * meanwhile is cut again: the blocks that remain below the old cut may be useless, such as a group's without a
 * snapshot.
 */
export async function copyStream (
  cut: StreamCut,
  before: BackedUpStream | undefined,
  context: CopyContext
): Promise<CopiedStream> {
  const { stream } = cut
  const { signal } = context
  for (let [at, cuts] = [cut, 1];; cuts++) {
    try {
      return await copyCut(at, before != null && isRecoveredSince(before, at) ? undefined : before, context)
    } catch (err) {
      const mayBeTrimmed = err instanceof TrimmedError || err instanceof StreamUnavailableError
      const start = mayBeTrimmed ? await provenStart(stream, signal) : undefined
      if (start == null || start.from <= at.from) {
        throw err
      }
      at = cuts < CUTS_MAX
        ? await cutStream(stream, before, signal)
        : { ...at, ...start, ...start.from < at.end ? {} : { end: start.from, receipt: undefined, seals: undefined } }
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
  const { lastBytes, lost } = receipt == null
    ? { lastBytes: 0, lost: [] }
    : await copyMissing({ ...cut, seals }, before, context)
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
    lastBytes,
    genesis: toBase64(genesis),
    ...receipt == null ? {} : { receipt: toBase64(encodeCertificate(receipt)) },
    ...openProof == null ? {} : { openProof },
    ...holesField(lost),
    ...recoveries.length === 0 ? {} : { recoveries: recoveries.map(({ id, number }) => ({ id, number })) }
  }
}

/** Returns the encoded open proof of a trimmed stream's first segment, in base64. */
async function firstOpenProof (cut: StreamCut, { folder, openProofOf }: CopyContext): Promise<string> {
  const { stream, firstSegment: number } = cut
  const openProof = await folder.openProof(stream.id, { number, timeline: timelineOf(cut, number) }) ??
    await openProofOf({ ...segmentAt(cut, number), end: 0, wasLost: false })
  if (openProof == null) {
    throw new StreamUnavailableError(stream.name)
  }

  return toBase64(encodeOpenProof(openProof))
}

function segmentAt ({ stream, genesis, seals }: StreamCut, number: number): Pick<WantedSegment, 'segment' | 'after'> {
  const after = seals![number - 1]

  return { segment: after == null ? firstSegmentOf(genesis) : namedBySeal(stream.id, after.frameBytes)!, after }
}

/** Returns the seals before the last segment, which it stores unless the backup has them. */
async function copySeals (cut: StreamCut, { folder, signal }: CopyContext): Promise<readonly CertifiedSeal[]> {
  const { stream, firstSegment, receipt } = cut
  if (cut.seals == null) {
    // their file may be damaged, or have been deleted
    const stored = await folder.seals(stream.id, timelineOf(cut)).catch(() => [])
    const isComplete = receipt == null
      ? stored.length >= firstSegment
      : receipt.segment === stream.id ||
        stored.some(({ certificate }) => hashToId(certificate.hash) === receipt.segment)
    if (isComplete) {
      return stored
    }
  }
  const seals = cut.seals ??
    (receipt == null ? await stream.seals(0, firstSegment, signal) : await sealsBefore(stream, receipt, signal))
  if (seals.length > 0) {
    await folder.writeSeals(stream.id, timelineOf(cut), seals)
  }

  return seals
}

/** The end of what a file contains: a longer file is cut there before it is continued. */
interface FileEnd {
  readonly file: SegmentFile
  readonly bytes: number
  readonly hash: Uint8Array
}

/** Heights of which the backup lacks the blocks, and the file that has the beginning of their first segment. */
interface MissingRange extends HeightRange {
  readonly file: SegmentFile | undefined
}

/** Copies all missing ranges. Returns the size of the last segment's file, and the heights that no node has. */
async function copyMissing (
  cut: StreamCut,
  before: BackedUpStream | undefined,
  context: CopyContext
): Promise<{ readonly lastBytes: number, readonly lost: readonly HeightRange[] }> {
  const { stream, firstSegment, end } = cut
  const files = (await context.folder.segments(stream.id)).filter(({ number, timeline }) =>
    number >= firstSegment && timeline === timelineOf(cut, number)
  ).sort((a, b) => a.number - b.number)
  const last = files.at(-1)
  if (last != null && last.end > end) { // an interrupted run has copied them
    throw lostBlocks(stream.name, `it ends at height ${end}, and ${last.path} at ${last.end}`)
  }

  const { ranges, lost } = await findMissing(cut, files, before, context)
  let bytes = 0
  for (const { from, to, file } of ranges) {
    const known = file == null ? undefined : await endOf(file, before, stream)
    bytes = await copyRange(cut, { from, until: to }, known, context)
  }

  return { lastBytes: last?.end === end ? (await endOf(last, before, stream)).bytes : bytes, lost }
}

/**
 * Finds the segments whose files are incomplete, and stores their open proofs, which also shows whether a node has
 * them.
 *
 * @throws {StreamUnavailableError} if no node has the newest segment or one of the catalog, or the stream was trimmed
 */
async function findMissing (
  cut: StreamCut,
  files: readonly SegmentFile[],
  before: BackedUpStream | undefined,
  context: CopyContext
): Promise<{ readonly ranges: readonly MissingRange[], readonly lost: readonly HeightRange[] }> {
  const { stream, firstSegment, seals, receipt } = cut
  const { folder, openProofOf, signal } = context
  const last = 1 + seals!.findIndex(({ certificate }) => hashToId(certificate.hash) === receipt!.segment)
  const fileAt = new Map(files.map(file => [file.number, file]))
  const proofs = (await folder.openProofs(stream.id)).filter(({ number, timeline }) =>
    timeline === timelineOf(cut, number)
  )
  const proven = new Set([0, ...proofs.map(({ number }) => number)])
  const incomplete = Array.from({ length: last + 1 - firstSegment }, (_, index) => {
    const number = firstSegment + index
    return { number, file: fileAt.get(number), to: number === last ? cut.end : seals![number]!.certificate.end }
  }).filter(({ number, file, to }) => file?.end !== to || !proven.has(number))

  const found = await inParallel(incomplete, PROOFS_AT_ONCE, async ({ number, file, to }) => {
    const { segment, after } = segmentAt(cut, number)
    const from = segment.descriptor.baseHeight
    if (number === last && file != null && proven.has(number)) {
      return { number, file, from, to, isLost: false }
    }
    const wasLost = file?.end === to || (before != null && isInHole(before, from))
    const openProof = await openProofOf({ segment, after, end: to, wasLost })
    if (openProof != null && !proven.has(number)) {
      await folder.writeOpenProof(stream.id, { number, timeline: timelineOf(cut, number) }, openProof)
    }
    return { number, file, from, to, isLost: openProof == null }
  })

  const ranges: MissingRange[] = []
  const lost: HeightRange[] = []
  for (const { number, file, from, to, isLost } of found.filter(({ file, to }) => file?.end !== to)) {
    if (isLost && (stream.id === folder.cluster || (number === last && !await keepSuccessor(cut, last + 1, context)))) {
      throw new StreamUnavailableError(stream.name, [], [`no node has its segment ${number}`])
    } else if (isLost) {
      lost.push({ from, to })
    } else if (file == null && ranges.at(-1)?.to === from) {
      ranges.push({ ...ranges.pop()!, to })
    } else {
      ranges.push({ from: file?.end ?? from, to, file })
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

/** Finds the end of a file, by the previous manifest if that file hasn't changed since. */
async function endOf (file: SegmentFile, before: BackedUpStream | undefined, stream: Stream): Promise<FileEnd> {
  const last = before?.end === file.end ? lastBlockOf(before) : undefined
  if (last != null) {
    return { file, bytes: before!.lastBytes, hash: last.hash }
  }
  const { bytes, hash } = await findEnd(file)
  if (bytes === 0) {
    throw new InvalidBackupError(`${file.path} of ${stream.name} is empty. Delete it and run catenary backup again`)
  }

  return { file, bytes, hash }
}

/**
 * Reads blocks and writes them into the files of their segments, the first of which may exist already. Returns the size
 * of the last file.
 *
 * @throws {BrokenChainError} if a file doesn't end with the block that the shards have signed
 */
async function copyRange (
  { stream, receipt, seals, recoveries }: StreamCut,
  { from, until }: { readonly from: Height, readonly until: Height },
  known: FileEnd | undefined,
  { folder, pace, onRead, signal }: CopyContext
): Promise<number> {
  let writer: SegmentFileWriter | undefined
  let at = from
  let lastHash: Uint8Array = new Uint8Array(0)
  const certificates = [...seals!.map(({ certificate }) => certificate), receipt!]
  const signed = new Map(certificates.map(({ end, hash }) => [end, hash]))
  const checkSigned = (): void => {
    if (writer != null && !equals(signed.get(at) ?? new Uint8Array(0), lastHash)) {
      throw new BrokenChainError(`a node sent other blocks of ${stream.name} than its shards have signed`, at - 1)
    }
  }
  try {
    for await (const batch of stream.frames({ from, until, signal })) {
      // a read may begin with frames before its position
      const frames = batch.frames.filter(frame => frame.end > at)
        .map(frame => frame.height < at ? restOfFrame(frame, at) : frame)
      if (frames.length === 0) {
        continue
      }
      if (at === from && known != null) {
        checkFollows(batch, frames[0]!.prevHash, known, stream)
      }
      if (writer?.number !== batch.number) {
        checkSigned()
        await writer?.finish(at)
        writer = await folder.writeSegment(
          stream.id,
          { number: batch.number, timeline: timelineOf({ recoveries }, batch.number) },
          known?.file.number === batch.number ? known : undefined
        )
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
    checkSigned()
  } catch (err) {
    await writer?.abandon()
    throw err
  }
  await writer?.finish(at)

  return writer?.bytes ?? known?.bytes ?? 0
}

/** @throws {InvalidBackupError} if the cluster has lost blocks that the backup contains */
function checkFollows (batch: VerifiedBatch, prevHash: Uint8Array, { file, hash }: FileEnd, stream: Stream): void {
  if (!equals(prevHash, hash)) {
    throw lostBlocks(stream.name, `its blocks below height ${batch.from} are not those in ${file.path}`)
  }
}
