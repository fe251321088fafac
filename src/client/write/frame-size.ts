/** Size limits for frames and their blocks. */
import { FRAME_HEADER_BYTES, batchBytesMax, largeBytesMaxOf } from '../../chain/index.js'
import { whole } from '../../base/options.js'
import { WINDOW_BYTES } from '../../protocols/wire/window.js'
import type { Settings } from '../../chain/index.js'

/**
 * Size at which a frame is finished unless the writer is backlogged: large enough to share the costs of a frame, small
 * enough that the nodes start to work on a burst early.
 */
export const PROMPT_FRAME_BYTES = 256 * 1024
/**
 * A writer is backlogged while at least this many bytes are unacknowledged. That is as much as a node's flow control
 * accepts, so a finished frame couldn't be sent anyway. The writer lets its open frame grow instead.
 */
export const BACKLOG_BYTES = WINDOW_BYTES
/**
 * the maximum number of bytes that a block takes in a frame besides its data: its length, its salt and its sequence.
 * The sequence always counts, even if the writer stores none, because a pipeline's copy of the block has a sequence and
 * must fit too
 */
const BLOCK_OVERHEAD_BYTES = 28

const frameSize = whole(FRAME_HEADER_BYTES).needed

/** Returns the maximum data size of a record: the size at which it fills a batch alone. */
export function recordBytesMax (batchBytesMax: number): number {
  frameSize.check(batchBytesMax, 'recordBytesMax: batchBytesMax')

  return Math.max(0, Math.floor(batchBytesMax / 8) * 8 - FRAME_HEADER_BYTES - BLOCK_OVERHEAD_BYTES)
}

/** Returns the maximum data size of a block in a stream with these settings. */
export function recordBytesMaxOf (settings: Settings): number {
  const inFrames = recordBytesMax(batchBytesMax({ capacity: settings.segmentBytes, settings }))

  return Math.max(inFrames, largeBytesMaxOf(settings))
}
