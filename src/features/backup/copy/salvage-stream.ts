/** Adds what is left of a stream on stopped nodes to what a backup has of it. */
import { systemClock } from '../../../base/clock.js'
import { InvalidBackupError } from '../../../base/errors.js'
import {
  bytesEqual,
  encodeCertificate,
  firstKeptBy,
  firstSegment,
  hashToId,
  idToHash,
  namedBySeal,
  recoveryOf,
  restOfFrame,
  toBase64,
  verifyFrame,
  verifySeal
} from '../../../chain/index.js'
import { chooseCut } from '../../../client/admin/choose-cut.js'
import { encodeOpenProof } from '../../../protocols/open/codec.js'
import { sealsOf } from '../sources/backed-up-frames.js'
import { backupSource } from '../sources/backup-source.js'
import { checkRecoveries } from './check-history.js'
import { segmentSettingsOf } from './stream-cut.js'
import { lostBlocks } from './lost-blocks.js'
import { holesField, timelineOf } from '../folder/manifest.js'
import { hashBelow } from '../folder/open-parts.js'
import { SegmentWriter } from './segment-writer.js'
import type {
  Certificate,
  CertifiedSeal,
  DescribedSegment,
  Height,
  HeightRange,
  Timestamp
} from '../../../chain/index.js'
import type { Cut } from '../../../client/admin/choose-cut.js'
import type { RecoverySource, SourceSegment } from '../../../client/admin/stream-source.js'
import type { BackupFolder } from '../folder/backup-folder.js'
import type { CopiedStream } from './copy-stream.js'
import type { BackedUpStream } from '../folder/manifest.js'
import type { SegmentWriterOptions } from './segment-writer.js'

export interface SalvageContext {
  readonly folder: BackupFolder
  /** called for each frame that is added to the backup */
  readonly onCopied: (bytes: number, timestamp: Timestamp) => void
  readonly signal: AbortSignal
}

/**
 * Chooses where the stream ends (its cut) as a recovery would, and copies the blocks below that height that the backup
 * lacks.
 *
 * @param before - the stream in the previous run
 * @throws {InvalidBackupError} if the nodes have other blocks than the backup. It also throws the errors of `chooseCut`
 */
export async function salvageStream (
  genesisBytes: Uint8Array,
  nodes: readonly RecoverySource[],
  before: BackedUpStream | undefined,
  context: SalvageContext
): Promise<CopiedStream> {
  const { folder, signal } = context
  const sources = before == null ? nodes : [await backupSource(folder, before), ...nodes]
  const cut = await chooseCut({ genesisBytes, sources, verify: folder.verify, clock: systemClock }, signal)
  const seals = await sealsBefore(cut, sources, signal)
  const segments = await segmentsNamedBy(genesisBytes, seals, folder)
  const { stream: id, descriptor } = cut.segment
  const lock = cut.isLocked ? cut.copy!.certificate : undefined
  const recoveries = await checkedRecoveries(cut, { seals, segments }, before, folder)
  await folder.writeSeals(id, seals)

  const kept = firstKeptBy(descriptor, cut.segment.segment)?.number ?? 0
  const copies = new Map([[descriptor.number, cut.copy]])
  for (let number = kept; number < descriptor.number; number++) {
    copies.set(number, await completeCopy(sources, segments[number]!, seals[number]!, signal))
  }
  const files = await folder.files(id)
  const isEmpty = cut.height === descriptor.baseHeight
  const last = descriptor.number - Number(isEmpty)
  // The stream's last block in a run must be in a segment that the run has. So if neither the nodes nor the backup have
  // the stream's last segment that isn't empty, the run gets no blocks of this stream at all.
  const first = last >= kept && copies.get(last) == null ? descriptor.number : kept
  const endOf = (number: number): Height => seals[number]?.certificate.end ?? cut.height
  let lastHash: Uint8Array | undefined
  const lost: HeightRange[] = first === kept ? [] : [{ from: segments[kept]!.descriptor.baseHeight, to: endOf(last) }]
  for (let number = first; number <= last; number++) {
    const place = { number, timeline: timelineOf({ recoveries }, number) }
    const copy = copies.get(number)
    if (copy == null) {
      lost.push({ from: segments[number]!.descriptor.baseHeight, to: endOf(number) })
      continue
    }
    const certificate = seals[number]?.certificate ?? lock
    const isStored = certificate != null && files.sealed(number, certificate.hash) != null
    if (number > 0 && (number === last || !isStored)) {
      await folder.writeOpenProof(id, place, copy.openProof)
    }
    const options = { files, segment: segments[number]!, timeline: place.timeline, genesisBytes, signal }
    lastHash = isStored
      ? certificate.hash
      : await copySegment(options, copy, { end: endOf(number), certificate }, context)
  }

  const receipt = lastHash == null ? undefined : lock ?? (isEmpty ? seals[last]!.certificate : cut.receipt)
  const end = lastHash == null ? descriptor.baseHeight : endOf(last)
  const openProof = first === descriptor.number ? cut.openProof : copies.get(first)?.openProof

  return {
    id,
    settings: segmentSettingsOf(descriptor.settings),
    isLocked: cut.isLocked,
    firstSegment: first,
    from: segments[first]!.descriptor.baseHeight,
    end,
    genesis: toBase64(genesisBytes),
    ...receipt == null ? {} : { receipt: toBase64(encodeCertificate(receipt)) },
    ...lastHash == null || receipt?.end === end
      ? {}
      : { unsigned: { segment: cut.segment.segment, hash: hashToId(lastHash) } },
    ...first === 0 || openProof == null ? {} : { openProof: toBase64(encodeOpenProof(openProof)) },
    ...holesField(lost),
    ...recoveries.length === 0 ? {} : { recoveries }
  }
}

/** Verifies a stream's seals, and returns its first segment and the segment after each seal. */
async function segmentsNamedBy (
  genesisBytes: Uint8Array,
  seals: readonly CertifiedSeal[],
  folder: BackupFolder
): Promise<DescribedSegment[]> {
  const segments = [firstSegment(genesisBytes)]
  for (const seal of seals) {
    segments.push((await verifySeal(segments.at(-1)!, seal, folder.verify))!)
  }
  return segments
}

/**
 * Returns the recoveries among the seals that lead to a cut.
 *
 * @throws {InvalidBackupError} if the seals belong to another history than the previous run
 */
async function checkedRecoveries (
  { segment: { stream: id, descriptor } }: Cut,
  { seals, segments }: { readonly seals: readonly CertifiedSeal[], readonly segments: readonly DescribedSegment[] },
  before: BackedUpStream | undefined,
  folder: BackupFolder
): Promise<NonNullable<BackedUpStream['recoveries']>> {
  const all = seals.flatMap(seal => recoveryOf(seal) ?? [])
  if (id === folder.cluster && before != null) {
    await checkRecoveries(all, before, async number => segments[number]!)
  }
  const recoveries = all.map(({ id, number }) => ({ id, number }))
  if (before != null && timelineOf(before) === timelineOf({ recoveries })) {
    checkExtends(await sealsOf(folder, before), seals, descriptor.settings.name)
  }
  return recoveries
}

/**
 * Returns the seals that lead to the cut's segment. They are matched by their hashes, because a source may have another
 * history.
 */
async function sealsBefore (
  { segment: last }: Cut,
  sources: readonly RecoverySource[],
  signal: AbortSignal
): Promise<CertifiedSeal[]> {
  const seals: CertifiedSeal[] = []
  let next = last.segment
  for (let number = last.descriptor.number - 1; number >= 0; number--) {
    let found: CertifiedSeal | undefined
    for (const source of sources) {
      found ??= (await source.seals(number, 1, signal)).find(({ certificate }) => hashToId(certificate.hash) === next)
    }
    if (found == null) {
      throw new InvalidBackupError(`no directory has the seal of segment ${number}. Add that of another node`)
    }
    seals.push(found)
    next = namedBySeal(last.stream, found.frameBytes)!.descriptor.predecessor!
  }

  return seals.reverse()
}

/** @throws {InvalidBackupError} if the seals are of another history than the stored ones */
function checkExtends (stored: readonly CertifiedSeal[], seals: readonly CertifiedSeal[], name: string): void {
  const number = stored.slice(0, seals.length).findIndex(({ certificate }, index) =>
    !bytesEqual(certificate.hash, seals[index]!.certificate.hash)
  )
  if (number >= 0) {
    throw lostBlocks(name, `its segment ${number} has another seal than in the backup`)
  }
}

async function completeCopy (
  sources: readonly RecoverySource[],
  { segment }: DescribedSegment,
  { certificate }: CertifiedSeal,
  signal: AbortSignal
): Promise<SourceSegment | undefined> {
  for (const source of sources) {
    const copy = await source.segment(segment, signal)
    if (copy?.certificate != null && bytesEqual(copy.certificate.hash, certificate.hash)) {
      return copy
    }
  }

  return undefined
}

/**
 * Adds a segment's blocks below the height `end` to the segment's files in the backup, and returns the hash of the last
 * of these blocks.
 */
async function copySegment (
  options: SegmentWriterOptions,
  copy: SourceSegment,
  { end, certificate }: { readonly end: Height, readonly certificate: Certificate | undefined },
  { folder, onCopied, signal }: SalvageContext
): Promise<Uint8Array> {
  const { files, segment, timeline } = options
  const parts = files.beginningOf(segment, timeline)
  const writer = new SegmentWriter(folder, options)
  // An interrupted run may have copied blocks beyond `end`.
  let hash = parts.length === 0 ? idToHash(segment.segment) : await hashBelow(folder, parts, Math.min(writer.end, end))
  if (writer.end >= end) {
    if (certificate != null) {
      throw lostBlocks(
        segment.descriptor.settings.name,
        `it is sealed at height ${end - 1}, and the backup has more records`
      )
    }
    return hash
  }
  try {
    for await (const whole of copy.frames(writer.end, signal)) {
      if (whole.height >= end) {
        break // Beyond `end` there can only be a seal that has no certificate.
      }
      const frame = whole.height < writer.end ? restOfFrame(whole, writer.end) : whole
      if (!verifyFrame(frame) || !bytesEqual(frame.prevHash, hash)) {
        throw lostBlocks(
          segment.descriptor.settings.name,
          `its record at height ${writer.end} is damaged, or doesn't follow the backup's`
        )
      }
      await writer.write([frame])
      onCopied(frame.length, frame.timestamp)
      hash = Uint8Array.from(frame.lastHash)
    }
    await writer.finish(certificate)
  } catch (err) {
    await writer.abandon()
    throw err
  }

  return hash
}
