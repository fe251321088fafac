/** Copies the new blocks of a stream into a backup. */
import { equals } from 'uint8arrays/equals'
import {
  BlockKind,
  bytesEqual,
  decodeCertificate,
  decodeGenesis,
  decodeSeal,
  encodeCertificate,
  fromBase64,
  hashToId,
  PRODUCER_BYTES,
  restOfFrame,
  toBase64
} from '../chain/index.js'
import { BrokenChainError, InvalidBackupError, StreamUnavailableError, TrimmedError } from '../base/errors.js'
import { hashAt } from '../client/read/hash-at.js'
import { WITHOUT_GAP_BLOCKS } from '../client/stream.js'
import { findEnd } from './backup-folder.js'
import { lostBlocks } from './lost-blocks.js'
import type { StreamLists } from '../access/rules.js'
import type { CertifiedSeal, Descriptor, Height, Receipt, Settings } from '../chain/index.js'
import type { Stream, VerifiedBatch } from '../client/index.js'
import type { BackupFolder, SegmentFile, SegmentFileWriter } from './backup-folder.js'
import type { BackedUpStream } from './manifest.js'
import type { Pace } from './pace.js'

/** no producer has this id, so a proof contains no data */
const NOBODY = new Uint8Array(PRODUCER_BYTES).fill(0xff)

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
  /** certifies the end; absent if there are no blocks */
  readonly receipt?: Receipt | undefined
  /** all seals up to the receipt's segment; absent if the backup has them already */
  readonly seals?: readonly CertifiedSeal[] | undefined
}

/** A stream's part of the manifest, without what the catalog decides. */
export type CopiedStream = Omit<BackedUpStream, 'name' | 'settings' | 'erased'> & Pick<StreamStart, 'settings'>

/**
 * Determines the end of a stream: everything that was acknowledged before the call is below it, and a majority of the
 * shards has signed it. A single node can't shorten the stream, or invent a trim, a lock or other settings.
 *
 * @param before - the stream in the previous run
 * @throws {InvalidBackupError} if the cluster has lost blocks of that run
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
  const end = await endOfBlocks(stream, signal)
  if (before != null && end < before.end) {
    throw lostBlocks(stream.name, `it ends at height ${end}, and the backup at ${before.end}`)
  }
  const { segments: [first], settings, locked } = await stream.info({ signal })
  const reported = { firstSegment: first!.number, from: first!.baseHeight, settings: segmentSettingsOf(settings) }
  const known = before == null
    ? startIn(decodeGenesis(genesis).descriptor)
    : { firstSegment: before.firstSegment, from: before.from, settings: segmentSettingsOf(before.settings) }
  // only a change has to be proven, which takes all seals
  const start = JSON.stringify(reported) === JSON.stringify(known) ? known : await provenStart(stream, signal)
  const cut = { ...start, stream, genesis }
  if (end <= start.from) {
    return { ...cut, isLocked: false, end: start.from }
  }

  try {
    if (before?.receipt != null && before.end > start.from) {
      const hash = await hashAt(stream, before.end - 1, signal)
      if (hash == null || !bytesEqual(hash, decodeCertificate(fromBase64(before.receipt)).hash)) {
        throw lostBlocks(stream.name, `its block at height ${before.end - 1} is not the one in the backup`)
      }
    }
    const isUnchanged = before?.receipt != null && before.end === end
    const receipt = isUnchanged
      ? decodeCertificate(fromBase64(before.receipt))
      : (await stream.prove({ height: end - 1, producer: NOBODY, signal })).receipt
    const seals = isUnchanged ? undefined : await sealsBefore(stream, receipt, signal)
    const isLocked = before?.isLocked === true || (locked && await endsWithLock(stream, receipt, signal))
    return { ...cut, isLocked, end: receipt.end, receipt, seals }
  } catch (err) {
    if (err instanceof TrimmedError && (await provenStart(stream, signal)).from > start.from) {
      return await cutStream(stream, before, signal) // it was trimmed meanwhile
    }
    throw err
  }
}

/** Returns the height after the last block, which is before the gap if nothing was written since a recovery. */
async function endOfBlocks (stream: Stream, signal: AbortSignal): Promise<Height> {
  const end = Math.max(await stream.witnessedEnd(signal), (await stream.tail({ signal })).end)
  const last = end < WITHOUT_GAP_BLOCKS ? undefined : (await stream.recoveries({ signal })).at(-1)

  return last?.resumeAt === end ? last.end : end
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

function segmentSettingsOf (settings: BackedUpStream['settings'] & Partial<Settings>): SegmentSettings {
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
  readonly onRead: (bytes: number) => void
  readonly signal: AbortSignal
}

/** Copies the blocks that the backup lacks, and returns the stream's part of the manifest. */
export async function copyStream (
  cut: StreamCut,
  before: BackedUpStream | undefined,
  context: CopyContext
): Promise<CopiedStream> {
  const { folder, signal } = context
  const { stream, genesis, settings, isLocked, firstSegment, from, end, receipt } = cut
  const { id } = stream
  const described = { id, settings, isLocked, firstSegment, from, end, lastBytes: 0, genesis: toBase64(genesis) }
  if (receipt == null) {
    return described
  }
  const stored = cut.seals == null ? await storedSeals(folder, receipt) : undefined
  const seals = cut.seals ?? stored ?? await sealsBefore(stream, receipt, signal)
  if (stored == null && seals.length > 0) {
    await folder.writeSeals(id, seals)
  }

  try {
    const lastBytes = await copyMissing({ ...cut, seals }, before, context)
    return { ...described, lastBytes, receipt: toBase64(encodeCertificate(receipt)) }
  } catch (err) {
    const start = err instanceof TrimmedError ? await provenStart(stream, signal) : undefined
    if (start == null || start.from <= from) {
      throw err
    }
    // the stream was trimmed meanwhile
    const left = { ...cut, ...start }

    return await copyStream(start.from < end ? left : { ...left, end: start.from, receipt: undefined }, before, context)
  }
}

/** Returns the seals in the backup if they lead to the receipt: their file may be damaged, or have been deleted. */
async function storedSeals (folder: BackupFolder, { stream, segment }: Receipt): Promise<CertifiedSeal[] | undefined> {
  const seals = await folder.seals(stream).catch(() => [])

  return segment === stream || seals.some(({ certificate }) => hashToId(certificate.hash) === segment)
    ? seals
    : undefined
}

/** The end of what a file contains: a longer file is cut there before it is continued. */
interface FileEnd {
  readonly file: SegmentFile
  readonly bytes: number
  readonly hash: Uint8Array
}

/** Copies all missing ranges. Returns the size of the last segment's file. */
async function copyMissing (
  cut: StreamCut,
  before: BackedUpStream | undefined,
  context: CopyContext
): Promise<number> {
  const { stream, firstSegment, from, end } = cut
  const { folder } = context
  const files = (await folder.segments(stream.id)).filter(({ number }) => number >= firstSegment)
  const last = files.at(-1)
  let at = from
  let expected = firstSegment
  for (const file of files) {
    if (file.number > expected) {
      // a damaged file was deleted
      await copyRange(cut, { from: at, until: cut.seals![file.number - 1]!.certificate.end }, undefined, context)
    }
    at = file.end
    expected = file.number + 1
  }

  const known = last == null ? undefined : await endOf(last, before, stream)
  if (at > end) { // an interrupted run has copied them
    throw lostBlocks(stream.name, `it ends at height ${end}, and ${last!.path} at ${at}`)
  }
  if (at === end) {
    return known?.bytes ?? 0
  }

  return await copyRange(cut, { from: at, until: end }, known, context)
}

/** Finds the end of the newest file, by the previous manifest if that file hasn't changed since. */
async function endOf (file: SegmentFile, before: BackedUpStream | undefined, stream: Stream): Promise<FileEnd> {
  if (before?.receipt != null && before.end === file.end) {
    return { file, bytes: before.lastBytes, hash: decodeCertificate(fromBase64(before.receipt)).hash }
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
  { stream, receipt, seals }: StreamCut,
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
          batch.number,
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
