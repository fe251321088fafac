import { BlockCursor, BlockKind } from './frame.js'
import { AT, FLAG_ERASED, FRAME_HEADER_BYTES, padded, saltBytesOf } from './frame-layout.js'
import { parseFrame } from './frame-parser.js'
import { writeUint64 } from '../numbers.js'
import type { Frame } from './frame.js'
import type { Height } from '../numbers.js'

/**
 * Returns the blocks of a frame from a height on, as a frame in its own memory. No hash covers where a frame ends, so a
 * malicious node can send a true frame in parts, and a reader then has to continue within another node's frame.
 *
 * @param frame - verified
 * @param height - of one of its blocks
 */
export function restOfFrame (frame: Frame, height: Height): Frame {
  let from = FRAME_HEADER_BYTES
  let to = FRAME_HEADER_BYTES
  let sequence = 0
  let hasErased = false
  for (const cursor = new BlockCursor(frame); cursor.next();) {
    const { dataBytes } = cursor
    if (cursor.height === height) {
      from = to
      sequence = cursor.sequence
    }
    to += (frame.sequences ? 12 : 4) + (frame.kind === BlockKind.data ? saltBytesOf(dataBytes) : 0) + dataBytes
    hasErased ||= cursor.height >= height && cursor.isErased
  }

  const bytes = new Uint8Array(padded(FRAME_HEADER_BYTES + to - from))
  const view = new DataView(bytes.buffer)
  bytes.set(frame.bytes.subarray(0, FRAME_HEADER_BYTES))
  bytes.set(frame.bytes.subarray(from, to), FRAME_HEADER_BYTES)
  bytes.set(frame.hashBefore(height - frame.height), AT.prevHash)
  view.setUint8(AT.flags, view.getUint8(AT.flags) & (hasErased ? 0xff : ~FLAG_ERASED))
  view.setUint32(AT.length, bytes.length, true)
  view.setUint32(AT.count, frame.end - height, true)
  writeUint64(view, AT.height, height)
  writeUint64(view, AT.sequence, sequence)

  return parseFrame(bytes)
}
