/** Decodes the mix of packs and frames that peers send each other. All size limits apply to the unpacked bytes. */
import { InvalidFrameError } from '../../base/errors.js'
import { canPack } from './codecs.js'
import { frameLengthAt } from '../frames/frame-parser.js'
import { framesOf } from '../frames/frames.js'
import { crc32c } from '../platform/native.js'
import { framesBytesOf, isPack, Pack, partsOf, unpackFrames } from './pack.js'
import { PACK_AT, PACK_HEADER_BYTES } from './pack-layout.js'
import type { Frame } from '../frames/frame.js'

/**
 * Returns the frames in a sequence of packs and frames, parsed but not verified. A frame from a pack gets that pack's
 * `codec`.
 *
 * A frame that is alone in its pack also keeps a copy of the pack, so that it can be passed on without compressing it
 * again. That requires a native zstd on this platform: the decoder in JavaScript accepts some data that other readers
 * would reject.
 *
 * @throws {InvalidFrameError} if a pack or frame is invalid, or if there are several and their frames together take
 * more than `bytesMax` bytes
 */
export function receivedFrames (bytes: Uint8Array, bytesMax: number): Frame[] {
  const frames: Frame[] = []
  let left = bytesMax
  for (const part of partsOf(bytes)) {
    left -= framesBytesOf(part)
    if (left < 0 && part.length < bytes.length) {
      throw new InvalidFrameError(`the frames take more than ${bytesMax} bytes`, 0)
    }
    if (part instanceof Pack) {
      for (const frame of framesOf(unpackFrames(part))) {
        frame.codec = part.codec
        if (canPack && frame.count === part.count) {
          // The pack is copied, because a view would keep the whole message in memory.
          frame.pack = new Pack(new Uint8Array(part.bytes))
          frame.pack.framesChecksum = crc32c(frame.bytes)
        }
        frames.push(frame)
      }
    } else {
      frames.push(part)
    }
  }

  return frames
}

/**
 * Returns the unpacked size of a sequence of packs and frames, as their headers state it. Invalid bytes count with
 * their own length.
 */
export function unpackedBytesOf (bytes: Uint8Array): number {
  let unpacked = bytes.length
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.length)
  for (let at = 0, length = 1; length > 0 && at + PACK_HEADER_BYTES <= bytes.length; at += length) {
    length = frameLengthAt(bytes, at)
    if (isPack(bytes, at)) {
      length = view.getUint32(at + PACK_AT.length, true)
      unpacked += Math.max(0, view.getUint32(at + PACK_AT.framesBytes, true) - length)
    }
  }

  return unpacked
}
