/** Reads the frames of a segment from a file of a backup. */
import { open } from 'node:fs/promises'
import { follows, FRAME_BYTES_MAX, frameLengthAt, parseFrame, verifyFrame } from '../chain/index.js'
import { CatenaryError, InvalidBackupError } from '../base/errors.js'
import { failedFile } from './failed-file.js'
import type { Frame, Height } from '../chain/index.js'

const CHUNK_BYTES = 4 * FRAME_BYTES_MAX

/** The end of a verified chain. */
export interface ChainEnd {
  readonly end: Height
  readonly hash: Uint8Array
}

/**
 * Yields the frames of a file in order, up to the one that ends at `until`, and verifies each of them and its link to
 * the previous one. They share memory that stays valid.
 *
 * @param after - what the first frame follows @default anything
 * @throws {InvalidBackupError} naming the file, if it is damaged or ends before `until`
 */
export async function* framesIn (
  path: string,
  until: Height,
  after?: ChainEnd
): AsyncGenerator<Frame, void, undefined> {
  const file = await open(path).catch((err: unknown) => {
    throw (err as NodeJS.ErrnoException).code === 'ENOENT'
      ? damaged(path, 'the file is missing')
      : failedFile('read', path, err)
  })
  try {
    let rest: Uint8Array = new Uint8Array(0)
    let last: Pick<Frame, 'end' | 'lastHash' | 'timestamp'> | undefined = after == null
      ? undefined
      : { end: after.end, lastHash: after.hash, timestamp: 0 }
    while (true) {
      const chunk = Buffer.allocUnsafeSlow(rest.length + CHUNK_BYTES)
      chunk.set(rest)
      const { bytesRead } = await file.read(chunk, rest.length, CHUNK_BYTES, null).catch((err: unknown) => {
        throw failedFile('read', path, err)
      })
      const bytes = chunk.subarray(0, rest.length + bytesRead)
      let at = 0
      for (
        let length = frameLengthAt(bytes);
        length > 0 && at + length <= bytes.length;
        length = frameLengthAt(bytes, at)
      ) {
        const frame = checked(path, bytes.subarray(at, at + length), last)
        last = frame
        at += length
        yield frame
        if (frame.end >= until) {
          return
        }
      }
      rest = bytes.subarray(at)
      if (bytesRead === 0 || rest.length > FRAME_BYTES_MAX) {
        throw damaged(path, `it has no valid frame at height ${last?.end ?? 'of its beginning'}`)
      }
    }
  } finally {
    await file.close()
  }
}

function checked (
  path: string,
  bytes: Uint8Array,
  last: Pick<Frame, 'end' | 'lastHash' | 'timestamp'> | undefined
): Frame {
  try {
    const frame = parseFrame(bytes)
    const reason = last == null ? undefined : follows(frame, last.end, last.lastHash, last.timestamp)
    if (reason != null || !verifyFrame(frame)) {
      throw damaged(path, reason ?? `the hashes of the blocks from height ${frame.height} on are wrong`)
    }
    return frame
  } catch (err) {
    throw err instanceof InvalidBackupError || !(err instanceof CatenaryError) ? err : damaged(path, err.message)
  }
}

export function damaged (path: string, reason: string): InvalidBackupError {
  return new InvalidBackupError(
    `${path} is damaged: ${reason}. If the cluster still exists, move the file elsewhere and run catenary backup, which copies it again. Otherwise restore an earlier run, or leave out the stream`
  )
}
