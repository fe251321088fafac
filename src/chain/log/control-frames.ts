/** Builds the frames that end a segment. A master and a recovery build them in the same way. */
import {
  BlockKind,
  encodeProducers,
  FRAME_BYTES_MAX,
  FRAME_HEADER_BYTES,
  fillFrame,
  FrameBuilder,
  PRODUCERS_MAX
} from '../index.js'
import { invariant } from '../../base/errors.js'
import type { Frame, Height, Timestamp } from '../index.js'
import type { LogTable } from './log-table.js'
import type { ProducersTable } from './producers-table.js'

export const PRODUCERS_PER_BLOCK = 512
/** the maximum size of one entry in the table of producers, in bytes: id, sequence, height and their protobuf tags */
export const PRODUCER_ENTRY_BYTES = 40
/** bytes of a producers' frame besides its entries: header, length, part numbers, padding */
export const PRODUCERS_FRAME_BYTES = FRAME_HEADER_BYTES + 32

/**
 * Returns how many producers the table at the end of a segment of this capacity can list: as many as fit into an eighth
 * of the segment.
 */
export function producersLimit (capacity: number, producersPerBlock: number): number {
  const perBlock = producersPerBlock * PRODUCER_ENTRY_BYTES + PRODUCERS_FRAME_BYTES
  const eighth = Math.floor(capacity / 8)
  const blocks = Math.floor(eighth / perBlock)
  const rest = Math.floor((eighth - blocks * perBlock - PRODUCERS_FRAME_BYTES) / PRODUCER_ENTRY_BYTES)

  return Math.min(PRODUCERS_MAX, blocks * producersPerBlock + Math.max(0, rest))
}

/**
 * Returns the height at which the data ends in the log's first `boundary` frames. Blocks of the producers' table at the
 * end of these frames don't count as data.
 */
export function dataEndAt (log: LogTable, boundary: number): Height {
  return log.boundary(boundary - partsAppended(log, boundary))
}

/**
 * A segment ends with its table of producers, in several blocks. Returns the data of those blocks that the log doesn't
 * have yet. Every master with the same log creates the same blocks, so a new master can continue an interrupted table.
 */
export function missingProducers (log: LogTable, producers: ProducersTable, producersPerBlock: number): Uint8Array[] {
  const entries = producers.entries()
  const parts = Math.ceil(entries.length / producersPerBlock)
  const first = partsAppended(log)
  invariant(first <= parts, () => `${first} producers' blocks are appended, and there are only ${parts}`)

  return Array.from({ length: parts - first }, (_, index) => {
    const part = first + index
    return encodeProducers(part, parts, entries.slice(part * producersPerBlock, (part + 1) * producersPerBlock))
  })
}

/** If the log ends with a block of the table of producers, returns that block's hash; otherwise undefined. */
export function producersHashOf (log: LogTable): Uint8Array | undefined {
  return log.lastKind === BlockKind.producers ? log.copyHash(log.rows) : undefined
}

function partsAppended (log: LogTable, rows = log.rows): number {
  let parts = 0
  while (parts < rows && log.kind(rows - 1 - parts) === BlockKind.producers) {
    parts++
  }

  return parts
}

/** Returns a frame with one control block, placed at the end of the log. */
export function controlFrame (log: LogTable, kind: BlockKind, data: Uint8Array, now: Timestamp): Frame {
  const builder = new FrameBuilder({ kind })
  invariant(
    builder.add(data),
    () => `a block of kind ${kind} with ${data.length} bytes is over the limit of ${FRAME_BYTES_MAX}`
  )

  const frame = builder.finish()
  fillFrame(frame, { height: log.end, timestamp: Math.max(now, log.lastTimestamp), prevHash: log.hashTo(log.rows) })

  return frame
}
