/** Copies the new blocks of a stream into a backup. */
import { decodeCertificate, encodeCertificate, fromBase64, hashToId, PRODUCER_BYTES, toBase64 } from '../chain/index.js'
import { BrokenChainError, InvalidBackupError, StreamUnavailableError, TrimmedError } from '../base/errors.js'
import { findEnd, startOf } from './backup-folder.js'
import type { CertifiedSeal, Height, Receipt } from '../chain/index.js'
import type { Stream, VerifiedBatch } from '../client/index.js'
import type { BackupFolder, SegmentFile, SegmentFileWriter } from './backup-folder.js'
import type { BackedUpStream } from './manifest.js'
import type { Pace } from './pace.js'

/** no producer has this id, so a proof contains no data */
const NOBODY = new Uint8Array(PRODUCER_BYTES).fill(0xff)

/** Where a stream ends in this run. */
export interface StreamCut {
  readonly stream: Stream
  readonly isLocked: boolean
  readonly firstSegment: number
  readonly from: Height
  readonly end: Height
  /** certifies the end; absent if there are no blocks */
  readonly receipt?: Receipt | undefined
  /** all seals up to the receipt's segment; absent if the backup has them already */
  readonly seals?: readonly CertifiedSeal[]
}

/**
 * Determines the end of a stream: everything that was acknowledged before the call is below it, and a majority of the
 * shards has signed it.
 *
 * @param before - the stream in the previous run
 */
export async function cutStream (
  stream: Stream,
  before: BackedUpStream | undefined,
  signal: AbortSignal
): Promise<StreamCut> {
  const { end } = await stream.tail({ signal })
  const { segments, locked: isLocked } = await stream.info({ signal })
  const { number, baseHeight } = segments[0]!
  // one node that invents a trim must not keep blocks out of the backup
  const isKnown = number === (before?.firstSegment ?? 0) && baseHeight === (before?.from ?? 0)
  const { number: firstSegment, height: from } = isKnown
    ? { number, height: baseHeight }
    : await stream.provenStart(signal)
  const cut = { stream, isLocked, firstSegment, from }
  if (end <= from) {
    return { ...cut, end: from }
  }
  if (before?.receipt != null && before.end === end) {
    return { ...cut, end, receipt: decodeCertificate(fromBase64(before.receipt)) }
  }

  try {
    const { receipt, seals } = await stream.prove({ height: end - 1, producer: NOBODY, signal })
    return { ...cut, end: receipt.end, receipt, seals }
  } catch (err) {
    if (err instanceof TrimmedError && (await stream.provenStart(signal)).height > from) {
      return await cutStream(stream, before, signal) // it was trimmed meanwhile
    }
    throw err
  }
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
): Promise<Omit<BackedUpStream, 'erased'>> {
  const { folder, signal } = context
  const { stream, isLocked, firstSegment, from, end, receipt } = cut
  const { genesis, id, settings: { name, ...settings } } = stream
  if (genesis == null) {
    throw new StreamUnavailableError(name)
  }
  const described = { name, id, settings, isLocked, firstSegment, from, end, lastBytes: 0, genesis: toBase64(genesis) }
  if (receipt == null) {
    return described
  }
  const stored = cut.seals == null ? await storedSeals(folder, receipt) : undefined
  const seals = cut.seals ?? stored ?? (await stream.prove({ height: end, count: 0, receipt, signal })).seals
  if (stored == null && seals.length > 0) {
    await folder.writeSeals(id, seals)
  }

  try {
    const lastBytes = await copyMissing({ ...cut, seals }, before, context)
    return { ...described, lastBytes, receipt: toBase64(encodeCertificate(receipt)) }
  } catch (err) {
    const first = err instanceof TrimmedError ? await stream.provenStart(signal) : undefined
    if (first == null || first.height <= from) {
      throw err
    }
    // the stream was trimmed meanwhile
    const left = { ...cut, firstSegment: first.number, from: first.height }

    return await copyStream(
      first.height < end ? left : { ...left, end: first.height, receipt: undefined },
      before,
      context
    )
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
      await copyRange(cut, { from: at, until: await startOf(file) }, undefined, context)
    }
    at = file.end
    expected = file.number + 1
  }

  const known = last == null ? undefined : await endOf(last, before, stream)
  if (at >= end) {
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
    if (writer != null && Buffer.compare(signed.get(at) ?? new Uint8Array(0), lastHash) !== 0) {
      throw new BrokenChainError(`a node sent other blocks of ${stream.name} than its shards have signed`, at - 1)
    }
  }
  try {
    for await (const batch of stream.frames({ from, until, signal })) {
      // a read may begin with frames before its position
      const frames = batch.frames.filter(frame => frame.end > at)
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
  if (Buffer.compare(prevHash, hash) !== 0) {
    throw new InvalidBackupError(
      `${file.path} contains blocks of ${stream.name} that the cluster has lost since, before height ${batch.from}. Keep this backup, and use another directory from now on`
    )
  }
}
