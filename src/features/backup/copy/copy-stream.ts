/** Copies the new blocks of a stream into a backup. */
import { equals } from 'uint8arrays/equals'
import {
  BlockKind,
  decodeGenesis,
  encodeCertificate,
  firstSegment as firstSegmentOf,
  hashToId,
  namedBySeal,
  restOfFrame,
  toBase64
} from '../../../chain/index.js'
import { ArchiveDamagedError, BrokenChainError, StreamUnavailableError, TrimmedError } from '../../../base/errors.js'
import { inParallel } from '../../../base/in-parallel.js'
import { ArchivedSegment } from '../../archive/store/archived-segment.js'
import { encodeOpenProof } from '../../../protocols/open/codec.js'
import { lostBlocks } from './lost-blocks.js'
import { holesField, isInHole, lastBlockOf, timelineOf } from '../folder/manifest.js'
import { hashBelow } from '../folder/open-parts.js'
import { SegmentWriter } from './segment-writer.js'
import { completeCut, isRecoveredSince, provenStart, sealsBefore } from './stream-cut.js'
import type { CertifiedSeal, Height, HeightRange, StreamId } from '../../../chain/index.js'
import type { WantedSegment } from '../../../client/admin/recover.js'
import type { OpenProof } from '../../../protocols/open/service.js'
import type { BackupFolder } from '../folder/backup-folder.js'
import type { BackedUpStream } from '../folder/manifest.js'
import type { Pace } from './pace.js'
import type { OpenPart, StreamFiles } from '../folder/stream-files.js'
import type { StreamCut, StreamEnd, StreamStart } from './stream-cut.js'

/**
 * the number of a stream's open proofs (what a segment takes over from its predecessor) that are requested concurrently
 */
const PROOFS_AT_ONCE = 2

/** A stream's entry in the manifest, without the fields that come from the catalog: name, permissions and erasures. */
export type CopiedStream = Omit<BackedUpStream, 'name' | 'settings'> & Pick<StreamStart, 'settings'>

type Hints = { -readonly [Field in 'writtenAt' | 'codec']?: BackedUpStream[Field] }

export interface CopyContext {
  readonly folder: BackupFolder
  readonly pace: Pace
  /** Asks the nodes for the proof that opens a segment. Returns undefined if no node has the segment's blocks. */
  readonly openProofOf: (wanted: WantedSegment) => Promise<OpenProof | undefined>
  /**
   * Returns the segment number below which a stream's segments are archived. By default, that is the number when the
   * run began. With `now`, it is the current number.
   */
  readonly archivedBelow: (stream: StreamId, when?: 'now') => Promise<number>
  /** Returns the heights within a range whose erasure is due in the catalog. @default none */
  readonly dueIn?: (stream: StreamId, range: HeightRange) => readonly HeightRange[]
  readonly onRead: (bytes: number) => void
  /** the hints for the stream's entry, which the copy updates */
  readonly hints?: Hints
  readonly signal: AbortSignal
}

/**
 * Copies the blocks that the backup lacks, and returns the stream's entry in the manifest. If the stream is trimmed
 * meanwhile, the copy begins at a higher height. The height at which the copy ends must not change, because a later end
 * could include only some records of a transaction.
 *
 * @throws {InvalidBackupError} if the stream doesn't continue the previous run
 */
export async function copyStream (
  end: StreamEnd,
  previous: BackedUpStream | undefined,
  context: CopyContext
): Promise<CopiedStream> {
  const { folder, signal } = context
  const before = previous != null && isRecoveredSince(previous, end) ? undefined : previous
  const last = end.isFollowed === true && before != null ? lastBlockOf(before) : undefined
  const stored = last && await folder.sealsBefore(end.stream.id, last.segment)
  const hints: Hints = { writtenAt: previous?.writtenAt, codec: previous?.codec }
  for (let at = end;;) {
    try {
      const copied = await copyCut(await completeCut(at, before, stored, signal), before, { ...context, hints })
      return { ...copied, ...hints }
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
  const { stream: { id }, genesis, settings, firstSegment, from, end, receipt, recoveries } = cut
  const seals = await copySeals(cut, context)
  const lost = receipt == null ? [] : await copyMissing({ ...cut, seals }, before, context)
  const isLocked = cut.seals == null ? receipt != null && before?.isLocked === true : await endsWithLock(cut, context)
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

/**
 * Returns true if a stream's copy ends with a seal that names no next segment. The nodes aren't asked, because a node
 * that lags doesn't know of a lock yet.
 *
 * @throws {InvalidBackupError} if the file with that seal is damaged
 */
async function endsWithLock (cut: StreamCut, { folder }: CopyContext): Promise<boolean> {
  const { stream, seals, receipt, lastSeal } = cut
  if (lastSeal != null) {
    return namedBySeal(stream.id, lastSeal.frameBytes) == null
  }
  const files = await folder.files(stream.id)
  const object = files.sealed(seals!.length, receipt!.hash)
  if (object == null) {
    return false
  }
  const { segment } = segmentAt(cut, seals!.length)
  const { next } = await ArchivedSegment.open(folder.store, object, segment, folder.verify).catch((err: unknown) => {
    throw err instanceof ArchiveDamagedError ? folder.damaged(err.key, err.reason) : err
  })

  return next == null
}

/**
 * Returns the encoded open proof of a trimmed stream's first segment, in base64; undefined if that segment is archived.
 */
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

/** Returns the seals before the run's last segment, and stores them unless the backup has them. */
async function copySeals (cut: StreamCut, { folder, signal }: CopyContext): Promise<readonly CertifiedSeal[]> {
  const { stream, firstSegment, receipt } = cut
  // Seals that an earlier run has stored are read back, because their files may have been damaged or deleted since.
  const stored = cut.seals == null && receipt != null
    ? await folder.sealsBefore(stream.id, receipt.segment)
    : undefined
  if (stored != null) {
    return stored
  }
  let seals = cut.seals
  if (receipt != null) {
    seals ??= await sealsBefore(stream, receipt, signal)
  } else {
    seals ??= firstSegment === 0 ? [] : await stream.seals(0, firstSegment, signal)
  }
  await folder.writeSeals(stream.id, seals)

  return seals
}

/**
 * A range of heights whose blocks the backup lacks. `parts` are the files in which the backup already has the beginning
 * of the range's first segment.
 */
interface MissingRange extends HeightRange {
  readonly parts: readonly OpenPart[]
}

/**
 * Copies all ranges of a stream's heights that the backup lacks. Returns the heights that neither a node nor the
 * archive has.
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
  if (last != null && last.end > end) { // An interrupted run has copied blocks that the stream no longer has.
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

/** A segment whose files in the backup are incomplete, or that has no stored open proof. */
interface WantedCopy extends MissingRange {
  readonly number: number
  /** true if the backup has all blocks of the segment */
  readonly isComplete: boolean
  /** true if no node has the segment */
  readonly isLost: boolean
}

/**
 * Finds the segments whose files are incomplete, and stores their open proofs. The request for an open proof also shows
 * whether any node has the segment.
 *
 * @param last - the number of the segment with the run's last block
 */
async function findIncomplete (
  cut: StreamCut,
  files: StreamFiles,
  before: BackedUpStream | undefined,
  { last, archivedBelow }: { readonly last: number, readonly archivedBelow: number },
  { folder, openProofOf }: CopyContext
): Promise<WantedCopy[]> {
  const { stream, firstSegment, seals, receipt } = cut
  const proofs = files.openProofs.filter(({ number, timeline }) => timeline === timelineOf(cut, number))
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

  return found.filter(({ isComplete }) => !isComplete)
}

/**
 * Returns the heights that have to be copied, and the heights that neither a node nor the archive has.
 *
 * @throws {StreamUnavailableError} if no node has the stream's newest segment, or any one segment of the catalog, or if
 *   the stream was trimmed
 */
async function findMissing (
  cut: StreamCut,
  files: StreamFiles,
  before: BackedUpStream | undefined,
  damaged: ReadonlySet<Height>,
  context: CopyContext
): Promise<{ readonly ranges: readonly MissingRange[], readonly lost: readonly HeightRange[] }> {
  const { stream, seals, receipt } = cut
  const { folder, signal } = context
  const last = 1 + seals!.findIndex(({ certificate }) => hashToId(certificate.hash) === receipt!.segment)
  const archivedBelow = await context.archivedBelow(stream.id)
  const wanted = await findIncomplete(cut, files, before, { last, archivedBelow }, context)
  // A segment that no node has may have been archived and deleted since the run began, so the catalog is asked again.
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
 * Stores the open proof of the empty segment after the run's last block, so that a restore can continue there even if
 * the last sealed segment is lost. Returns false if there is no such proof.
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

/** The heights to copy. If they continue a file of the backup, `after` has its path and the hash of its last block. */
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
  { folder, pace, onRead, dueIn, hints = {}, signal }: CopyContext
): Promise<void> {
  const { stream, receipt, seals, genesis: genesisBytes } = cut
  const { companionOf } = decodeGenesis(genesisBytes)
  // A node that lags still serves erased data. It would stay in the files, because runs only apply new erasures there.
  const within = (range: HeightRange): readonly HeightRange[] => dueIn?.(companionOf ?? stream.id, range) ?? []
  const erased = { within, isCompanion: companionOf != null }
  let writer: SegmentWriter | undefined
  let at = from
  let lastHash: Uint8Array = new Uint8Array(0)
  const signed = new Map([...seals!.map(({ certificate }) => certificate), receipt!].map(each => [each.end, each]))
  const finish = async (): Promise<void> => {
    if (writer != null && !equals(signed.get(at)?.hash ?? new Uint8Array(0), lastHash)) {
      throw new BrokenChainError(`a node sent other records of ${stream.name} than its copies have signed`, at - 1)
    }
    await writer?.finish(signed.get(at))
  }
  // The option is never false, because a shard that lags would then end the read early.
  const fresh = cut.hasSilentShard === true ? true : undefined
  try {
    for await (const batch of stream.frames({ from, until, fresh, signal })) {
      // The first batch may contain blocks below the requested height. These blocks are left out.
      const frames = batch.frames.filter(frame => frame.end > at)
        .map(frame => frame.height < at ? restOfFrame(frame, at) : frame)
      if (frames.length === 0) {
        continue
      }
      if (at === from && after != null && !equals(frames[0]!.prevHash, after.hash)) {
        throw lostBlocks(stream.name, `its records below height ${batch.from} are not those in ${after.path}`)
      }
      if (writer?.number !== batch.number) {
        await finish()
        if (batch.number > seals!.length) {
          throw new BrokenChainError(`a node sent a segment of ${stream.name} that its seals don't name`, at)
        }
        const { segment } = segmentAt(cut, batch.number)
        const timeline = timelineOf(cut, batch.number)
        writer = new SegmentWriter(folder, {
          files,
          segment,
          timeline,
          genesisBytes,
          earlierCodec: hints.codec,
          erased,
          signal
        })
      }
      await writer.write(frames)
      at = frames.at(-1)!.end
      lastHash = Uint8Array.from(frames.at(-1)!.lastHash)
      const bytes = frames.reduce((sum, frame) => sum + frame.length, 0)
      onRead(bytes)
      const data = frames.findLast(({ kind }) => kind === BlockKind.data)
      if (data != null && until === cut.end) {
        hints.writtenAt = new Date(data.timestamp / 1000).toISOString()
        hints.codec = writer.commonCodec()
      }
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
