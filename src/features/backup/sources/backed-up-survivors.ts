/**
 * Reads the survivors of a compacted stream (the records that its compaction has kept) from a backup. They are in a
 * separate stream, the companion.
 */
import { InvalidBackupError } from '../../../base/errors.js'
import {
  BlockKind,
  bytesEqual,
  decodeGenesis,
  fromBase64,
  kindOf,
  namedBySeal,
  survivorProducerOf
} from '../../../chain/index.js'
import { survivorsIn } from '../../../client/read/generation-reader.js'
import { framesOfSegment, segmentsOf } from './backed-up-frames.js'
import { backupSource } from './backup-source.js'
import type { Compacted, Frame, Height, StreamId, Survivor } from '../../../chain/index.js'
import type { BackupFolder } from '../folder/backup-folder.js'
import type { BackedUpStream, Manifest } from '../folder/manifest.js'

/** The generation of a stream in one run of a backup: the records that the stream's last compaction has kept. */
export interface BackedUpGeneration {
  readonly horizon: Height
  readonly compacted: Compacted
  readonly companion: BackedUpStream
}

/**
 * For a companion, which stores the records that compactions have kept, returns the id of the compacted stream. Returns
 * undefined for other streams.
 */
export function companionOf ({ name, genesis }: BackedUpStream): StreamId | undefined {
  return kindOf(name).holds === 'survivors' ? decodeGenesis(fromBase64(genesis)).companionOf : undefined
}

/** Returns true if the backup of a companion has all blocks of a generation: the survivors of one compaction. */
export function hasGeneration (
  companion: BackedUpStream | undefined,
  { planHeight, manifestHeight }: Compacted
): boolean {
  return companion != null && companion.from <= planHeight && manifestHeight < companion.end &&
    (companion.holes ?? []).every(([from, to]) => to <= planHeight || manifestHeight < from)
}

/**
 * Returns the generation that a stream's last descriptor in a run names; undefined if the stream isn't compacted.
 *
 * @throws {InvalidBackupError} if the run lacks that generation
 */
export async function generationIn (
  folder: BackupFolder,
  { streams }: Manifest,
  stream: BackedUpStream
): Promise<BackedUpGeneration | undefined> {
  const sealFrame = stream.settings.content === 'records' && stream.firstSegment > 0
    ? (await backupSource(folder, stream)).newest?.sealFrame
    : undefined
  const { compacted, firstKept } = (sealFrame && namedBySeal(stream.id, sealFrame))?.descriptor ?? {}
  const companion = streams.find(({ id }) => id === compacted?.companion)
  if (compacted != null && !hasGeneration(companion, compacted)) {
    throw new InvalidBackupError(
      `the records of ${stream.name} below height ${
        firstKept!.height
      } are missing in streams/${compacted.companion}. Run catenary backup again, or restore an earlier run`
    )
  }

  return compacted && { horizon: firstKept!.height, compacted, companion: companion! }
}

/**
 * Yields the records that one compaction has kept (the survivors of its generation), as one list for each frame.
 *
 * @throws {InvalidBackupError}
 */
export async function* survivorsOf (
  folder: BackupFolder,
  { compacted: { planHeight, manifestHeight, manifestHash }, companion }: BackedUpGeneration
): AsyncGenerator<Survivor[], void, undefined> {
  let producer: Uint8Array | undefined
  for await (const frame of framesFrom(folder, companion, planHeight)) {
    producer ??= survivorProducerOf(frame.hashOf(0)).producer
    if (frame.end > manifestHeight) {
      if (bytesEqual(frame.hashOf(manifestHeight - frame.height), manifestHash)) {
        return
      }
      break
    }
    if (bytesEqual(frame.producer, producer)) {
      yield survivorsIn([frame], 0, Infinity)
    }
  }

  throw new InvalidBackupError(`${companion.name} doesn't have the generation that its stream names`)
}

/**
 * Yields all survivors (records that a compaction has kept) that a run has of a stream. That includes the survivors of
 * compactions that didn't finish, or that a later compaction has replaced.
 */
export async function* allSurvivors (
  folder: BackupFolder,
  { streams }: Manifest,
  stream: StreamId
): AsyncGenerator<Survivor[], void, undefined> {
  for (const companion of streams.filter(other => companionOf(other) === stream)) {
    for await (const frame of framesFrom(folder, companion, 0)) {
      yield survivorsIn([frame], 0, Infinity)
    }
  }
}

/** Yields the companion's data frames, from its segments that have blocks at the height `from` or above. */
async function* framesFrom (
  folder: BackupFolder,
  companion: BackedUpStream,
  from: Height
): AsyncGenerator<Frame, void, undefined> {
  const files = await folder.files(companion.id)
  for (const segment of (await segmentsOf(folder, companion)).filter(({ end, isLost }) => end > from && !isLost)) {
    for await (const frame of framesOfSegment(folder, files, segment, companion)) {
      if (frame.kind === BlockKind.data) {
        yield frame
      }
    }
  }
}
