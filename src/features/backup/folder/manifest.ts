/**
 * The manifest of a run of `backup`: everything that a reader needs besides the frames (`docs/reference/formats.md`).
 */
import {
  decodeCertificate,
  fromBase64,
  fromText,
  hashToId,
  idToHash,
  kindOf,
  parentOf,
  sha256,
  toHex,
  toText
} from '../../../chain/index.js'
import { InvalidBackupError } from '../../../base/errors.js'
import { joined } from '../../../chain/heights.js'
import { decodeOpenProof } from '../../../protocols/open/codec.js'
import type {
  Codec,
  HashId,
  Height,
  HeightRange,
  Recovery,
  SegmentId,
  Settings,
  StreamId
} from '../../../chain/index.js'
import type { RecordedRun } from '../../../chain/pb/descriptor.pb.js'

/** version of manifests */
export const BACKUP_VERSION = 4
/** version of the manifests of 0.4.0, which are only read */
export const FORMER_BACKUP_VERSION = 3

export interface BackedUpStream {
  readonly name: string
  readonly id: StreamId
  readonly settings: Omit<Settings, 'name'>
  readonly isLocked: boolean
  /** number and first height of the first segment that wasn't trimmed */
  readonly firstSegment: number
  readonly from: Height
  /** height after the last block */
  readonly end: Height
  /** the encoded genesis, in base64 */
  readonly genesis: string
  /**
   * The encoded receipt of the stream's last segment, in base64. The receipt covers all blocks below `end`, unless
   * `unsigned` is set.
   */
  readonly receipt?: string
  /**
   * The segment and the hash of the last block. It is only set if no receipt covers that block, because it comes from
   * the files of a stopped node.
   */
  readonly unsigned?: { readonly segment: SegmentId, readonly hash: HashId }
  /**
   * The encoded open proof of the first segment, in base64: what that segment takes over from its trimmed predecessor.
   * It is absent for segment 0, and if the segment is lost or archived.
   */
  readonly openProof?: string
  /** the recoveries in its chain, the oldest first; absent if there are none */
  readonly recoveries?: ReadonlyArray<Pick<Recovery, 'id' | 'number'>>
  /** heights `[from, to)` of the sealed segments that neither the nodes nor the backup had; absent if there are none */
  readonly holes?: ReadonlyArray<readonly [from: Height, to: Height]>
  /** the time of the last data block, ISO 8601, if it is known. It only determines the order of a restore */
  readonly writtenAt?: string
  /** how the records of the last segment were compressed, if they were. That segment's parts are uncompressed */
  readonly codec?: Codec
}

export interface Manifest {
  readonly version: number
  /** number of the run, starting at 1 */
  readonly run: number
  readonly cluster: StreamId
  /** ISO 8601. If the run is complete (see `isComplete`), it has everything that was acknowledged before this time */
  readonly moment: string
  readonly finished: string
  /** the backed-up streams, including those in which groups and pipelines keep their state */
  readonly streams: readonly BackedUpStream[]
  /** the catalog, whose end was determined after all other streams were copied */
  readonly catalog: BackedUpStream
  /** a height that the catalog had reached before the end of any stream was determined; absent if it isn't known */
  readonly begunAt?: Height
  /** names of the streams that were unavailable; absent if there were none */
  readonly missing?: readonly string[]
  /** why the run may have only some records of a transaction; absent if it has each one completely or not at all */
  readonly torn?: string
  /** set for a run of a standby that later runs replace, and that doesn't count among the kept runs */
  readonly isLight?: true
  /** set for a run from the files of stopped nodes, which may lack the newest blocks of any stream */
  readonly isFromData?: true
}

/** Returns true if a run has everything that was acknowledged before its `moment`. */
export function isComplete ({ missing, streams, isFromData }: Manifest): boolean {
  return missing == null && isFromData == null && streams.every(({ holes }) => holes == null)
}

/** Returns true if a run counts among the runs that a backup keeps. */
export function countsAsKept (manifest: Manifest): boolean {
  return isComplete(manifest) && manifest.torn == null && manifest.isLight == null
}

/** Returns the names of the streams that a run lacks, and a description of each of its holes. */
export function lackedBy (
  { missing = [], holes }: { readonly missing?: readonly string[], readonly holes: readonly BackupHole[] }
): string[] {
  return [...missing, ...holes.map(({ name, from, to }) => `the heights ${from} to ${to - 1} of ${name}`)]
}

/**
 * Returns a segment's timeline: the id of the last recovery at or before that segment, or undefined if there is none.
 * Without a number, it returns the id of the newest recovery. A recovery seals its segment at a different height, and
 * the later segment numbers are used again. So each timeline has a folder of its own for the parts and open proofs of
 * its segments.
 */
export function timelineOf ({ recoveries }: Pick<BackedUpStream, 'recoveries'>, number = Infinity): string | undefined {
  return recoveries?.findLast(recovery => recovery.number <= number)?.id
}

/**
 * Returns the segment and the hash of a stream's last block in a run; undefined if the run has no blocks of the stream.
 */
export function lastBlockOf (
  { receipt, unsigned }: BackedUpStream
): { readonly segment: SegmentId, readonly hash: Uint8Array } | undefined {
  if (unsigned != null) {
    return { segment: unsigned.segment, hash: idToHash(unsigned.hash) }
  }

  return receipt == null ? undefined : decodeCertificate(fromBase64(receipt))
}

/**
 * Returns the segment of a stream's last block in a run. If the run has no blocks, it returns the empty first segment.
 */
export function lastSegmentOf (stream: BackedUpStream): SegmentId | undefined {
  const { id, firstSegment, openProof } = stream
  const { certificate } = openProof == null ? {} : decodeOpenProof(fromBase64(openProof))

  return lastBlockOf(stream)?.segment ?? (firstSegment === 0 ? id : certificate && hashToId(certificate.hash))
}

/** Records that a run lacks, because no node had their segments. */
export interface BackupHole extends HeightRange {
  /** name of the stream */
  readonly name: string
}

export function holesOf (streams: readonly BackedUpStream[]): BackupHole[] {
  return streams.flatMap(({ name, holes = [] }) => holes.map(([from, to]) => ({ name, from, to })))
}

/** Returns the field `holes` for the heights of lost segments. */
export function holesField (lost: readonly HeightRange[]): Pick<BackedUpStream, 'holes'> {
  return lost.length === 0 ? {} : { holes: joined(lost).map(({ from, to }) => [from, to]) }
}

export function isInHole ({ holes = [] }: Pick<BackedUpStream, 'holes'>, height: Height): boolean {
  return holes.some(([from, to]) => from <= height && height < to)
}

/**
 * Counts a run's streams, without the internal ones, and its groups. A stream or a group with several partitions counts
 * only once.
 */
export function countsOf ({ streams }: Manifest): { readonly streams: number, readonly groups: number } {
  const later = new Set(streams.filter(({ settings }) => settings.partition != null).map(({ name }) => name))
  const kinds = streams.filter(({ name }) => !later.has(parentOf(name) ?? name)).map(({ name }) => kindOf(name))

  return {
    streams: kinds.filter(({ backup }) => backup === 'copy').length,
    groups: kinds.filter(({ name }) => name === 'group').length
  }
}

const CHECKSUM = '\n  "sha256": "'

/** Encodes a manifest as JSON whose last field is the SHA-256 of everything before that field's line. */
export function encodeManifest (manifest: Manifest): Uint8Array {
  const text = JSON.stringify({ ...manifest, sha256: '' }, undefined, 2)
  const content = text.slice(0, text.lastIndexOf(CHECKSUM))

  return fromText(`${content}${CHECKSUM}${toHex(sha256(fromText(content)))}"\n}\n`)
}

/** Returns what the catalog records of a run from which streams are restored. */
export function recordedRunOf (manifest: Manifest): RecordedRun {
  const hash = hashToId(sha256(encodeManifest(manifest)))

  return { number: manifest.run, hash, moment: Date.parse(manifest.moment) * 1000 }
}

/** @throws {InvalidBackupError} if the file is damaged or needs a newer version of Catenary */
export function decodeManifest (bytes: Uint8Array, path: string): Manifest {
  const text = toText(bytes)
  const at = text.lastIndexOf(CHECKSUM)
  const content = text.slice(0, Math.max(0, at))
  if (at === -1 || text !== `${content}${CHECKSUM}${toHex(sha256(fromText(content)))}"\n}\n`) {
    throw new InvalidBackupError(
      `${path} is damaged: its checksum is wrong. Delete the file: an earlier run can be restored, and the next backup copies only what has changed`
    )
  }
  const { sha256: _, ...manifest } = JSON.parse(text) as Manifest & { readonly sha256: string }
  checkVersion(manifest.version, path)

  return manifest
}

/** @throws {InvalidBackupError} */
function checkVersion (version: unknown, path: string): void {
  if (version !== BACKUP_VERSION && version !== FORMER_BACKUP_VERSION) {
    throw new InvalidBackupError(
      `${path} has the format ${
        String(version)
      }, and this version of Catenary reads the formats ${FORMER_BACKUP_VERSION} and ${BACKUP_VERSION}. Use the version that wrote it`
    )
  }
}
