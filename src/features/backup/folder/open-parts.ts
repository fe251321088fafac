/** Reads and writes the parts of an open segment in a backup: frames without a header. */
import { createHash } from 'node:crypto'
import { newObjectId } from '../../archive/store/layout.js'
import { systemClock } from '../../../base/clock.js'
import { CatenaryError } from '../../../base/errors.js'
import { follows, frameLengthAt, LARGE_FRAME_BYTES_MAX, parseFrame, verifyFrame } from '../../../chain/index.js'
import { placePrefix } from './stream-files.js'
import type { Frame, Height, StreamId } from '../../../chain/index.js'
import type { BackupFolder } from './backup-folder.js'
import type { OpenPart } from './stream-files.js'

const READ_BYTES = LARGE_FRAME_BYTES_MAX
/** Small parts are requested together, up to this number and up to `READ_BYTES` in total. */
const PARTS_AT_ONCE = 32

/** Consecutive frames, and the memory that they share. */
export interface FramePiece {
  readonly bytes: Uint8Array
  readonly frames: readonly Frame[]
}

type ChainEnd = Pick<Frame, 'end' | 'lastHash' | 'timestamp'>

/**
 * Yields the frames of consecutive parts, and verifies each frame's hashes and its link to the previous frame.
 *
 * @param prevHash - the hash of the block that the first frame must follow @default the first frame's link isn't
 *   checked
 * @throws {InvalidBackupError} naming a part that is damaged or missing
 */
export async function* readParts (
  folder: BackupFolder,
  parts: readonly OpenPart[],
  prevHash?: Uint8Array
): AsyncGenerator<FramePiece, void, undefined> {
  let last: ChainEnd | undefined = prevHash && { end: parts[0]?.from ?? 0, lastHash: prevHash, timestamp: 0 }
  let ahead: Array<Uint8Array | undefined> = []
  for (const [index, part] of parts.entries()) {
    const { key, bytes: size, from, end } = part
    if (ahead.length === 0) {
      ahead = await readBeginnings(folder, parts.slice(index, index + PARTS_AT_ONCE))
    }
    const beginning = ahead.shift()
    for (let offset = 0; offset < size;) {
      const bytes = offset === 0 ? beginning : await readPiece(folder, part, offset)
      if (bytes == null) {
        throw folder.damaged(key, 'the file is missing')
      }
      const frames: Frame[] = []
      let at = 0
      for (
        let length = frameLengthAt(bytes);
        length > 0 && at + length <= bytes.length;
        length = frameLengthAt(bytes, at)
      ) {
        const frame = checked(bytes.subarray(at, at + length), last)
        if (typeof frame === 'string') {
          throw folder.damaged(key, frame)
        }
        frames.push(frame)
        last = frame
        at += length
      }
      if (at === 0) {
        throw folder.damaged(key, `it has no valid batch at height ${last?.end ?? from}`)
      }
      offset += at
      yield { bytes: bytes.subarray(0, at), frames }
    }
    if (last?.end !== end) {
      throw folder.damaged(key, `it doesn't end at height ${end}`)
    }
  }
}

/** Reads the beginning of the first part, and concurrently as many of the following parts as fit. */
async function readBeginnings (
  folder: BackupFolder,
  parts: readonly OpenPart[]
): Promise<Array<Uint8Array | undefined>> {
  let total = 0
  const fitting = parts.filter(({ bytes }, index) => {
    total += bytes
    return index === 0 || total <= READ_BYTES
  })

  return await Promise.all(fitting.map(async part => await readPiece(folder, part, 0)))
}

async function readPiece (
  folder: BackupFolder,
  { key, bytes }: OpenPart,
  from: number
): Promise<Uint8Array | undefined> {
  return bytes === 0
    ? undefined
    : await folder.store.get(key, { range: { from, to: Math.min(bytes, from + READ_BYTES) } })
}

/**
 * Returns the hash of the block at the height `end - 1`.
 *
 * @throws {InvalidBackupError} unless a frame of the parts ends there
 */
export async function hashBelow (folder: BackupFolder, parts: readonly OpenPart[], end: Height): Promise<Uint8Array> {
  const part = parts.find(part => end <= part.end)!
  for await (const { frames } of readParts(folder, [part])) {
    const last = frames.find(frame => frame.end === end)
    if (last != null) {
      return Uint8Array.from(last.lastHash)
    }
  }

  throw folder.damaged(part.key, `it has no batch that ends at height ${end}`)
}

/**
 * Writes a part under a new key.
 *
 * @param kind - `frames` for a finished part. `part` is for a temporary one, whose frames aren't yet known to be those
 *   that the shards have signed. No run uses a temporary part
 * @param pieces - is called more than once, and must return the same bytes
 */
export async function writePart (
  folder: BackupFolder,
  stream: StreamId,
  { number, timeline, from, end }: Omit<OpenPart, 'key' | 'bytes' | 'modifiedMs'>,
  kind: 'frames' | 'part',
  pieces: () => AsyncIterable<Uint8Array>
): Promise<OpenPart> {
  const hash = createHash('md5')
  let bytes = 0
  for await (const piece of pieces()) {
    hash.update(piece)
    bytes += piece.length
  }
  const md5 = hash.digest()

  return await folder.retrying(async () => {
    const key = `${placePrefix(stream, { number, timeline })}-open-${from}-${end}-${newObjectId(systemClock)}.${kind}`
    await folder.store.put(key, { bytes, md5, chunks: pieces() })
    return { key, bytes, modifiedMs: Math.floor(systemClock.nowMicros() / 1000), number, timeline, from, end }
  })
}

/** Returns a valid frame, or what is wrong with it. */
function checked (bytes: Uint8Array, last: ChainEnd | undefined): Frame | string {
  try {
    const frame = parseFrame(bytes)
    const fault = last == null ? undefined : follows(frame, last.end, last.lastHash, last.timestamp)

    return fault ?? (verifyFrame(frame) ? frame : `the hashes of the records from height ${frame.height} on are wrong`)
  } catch (err) {
    if (!(err instanceof CatenaryError)) {
      throw err
    }
    return err.message
  }
}
