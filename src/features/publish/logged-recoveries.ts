/**
 * The recoveries in a published log. A recovery cuts off a stream's lost blocks, and continues after a gap in the
 * heights. A log only grows, so it keeps the hashes of the lost blocks, and it has no entries for the gap. An entry's
 * index therefore differs from its block's height, and this list maps one to the other.
 */
import { fromText, isHashId, toText } from '../../chain/index.js'
import { InvalidLogError } from '../../base/errors.js'
import type { Height } from '../../chain/index.js'
import type { LogFiles } from './log-files.js'

export const RECOVERIES_FILE = 'recoveries.json'

/**
 * One recovery. Starting at the entry with the index `index`, the log has the blocks with the heights `[from, end)`,
 * and then those from `resumeAt` on.
 */
export interface LoggedRecovery {
  readonly id: string
  readonly index: number
  /**
   * The height at which the recovery has cut off the stream. If this recovery has replaced an earlier recovery that cut
   * at a lower height, `from` is that lower height.
   */
  readonly from: Height
  readonly end: Height
  readonly resumeAt: Height
}

/** Consecutive entries, starting at `index`, that are the blocks `[from, to)` of the stream's current history. */
export interface EntrySpan {
  readonly index: number
  readonly from: Height
  readonly to: Height
}

/** Returns the recoveries of a log, the oldest first. @throws {InvalidLogError} if their file is damaged */
export async function readRecoveries (files: Pick<LogFiles, 'read'>): Promise<LoggedRecovery[]> {
  const bytes = await files.read(RECOVERIES_FILE)
  let list: unknown
  try {
    list = bytes == null ? [] : JSON.parse(toText(bytes))
  } catch (err) {
    throw new InvalidLogError(`${RECOVERIES_FILE} is not JSON: ${(err as Error).message}. Restore it from a copy`)
  }
  if (!Array.isArray(list) || !list.every(isRecovery) || !list.every((_, at) => follows(list, at))) {
    throw new InvalidLogError(`${RECOVERIES_FILE} is not a list of recoveries in their order. Restore it from a copy`)
  }

  return list
}

export async function writeRecoveries (files: LogFiles, recoveries: readonly LoggedRecovery[]): Promise<void> {
  await files.write(RECOVERIES_FILE, fromText(`${JSON.stringify(recoveries, null, 2)}\n`))
}

/** Returns the spans of a log's entries whose blocks no recovery has cut off, in order. The last span has no end. */
export function spansOf (recoveries: readonly LoggedRecovery[]): EntrySpan[] {
  return recoveries.reduce<EntrySpan[]>(
    (spans, { index, from, end, resumeAt }) => [
      ...spans.filter(span => span.from < from).map(span => ({ ...span, to: Math.min(span.to, from) })),
      { index, from, to: end },
      { index: index + end - from, from: resumeAt, to: Infinity }
    ],
    [{ index: 0, from: 0, to: Infinity }]
  )
}

/**
 * Returns the index of the log entry for the block at a height. For a height in the gap of a recovery, returns the
 * index for the first block after the gap.
 */
export function indexOf (recoveries: readonly LoggedRecovery[], height: Height): number {
  const { index, from } = spansOf(recoveries).find(({ to }) => height < to)!

  return index + Math.max(0, height - from)
}

/**
 * Returns the height of the block that follows the log's first `size` entries. All given recoveries must lie within
 * those entries.
 */
export function heightAfter (recoveries: readonly LoggedRecovery[], size: number): Height {
  const { index, from } = spansOf(recoveries).at(-1)!

  return from + size - index
}

function isRecovery (value: unknown): value is LoggedRecovery {
  const { id, index, from, end, resumeAt } = Object(value) as LoggedRecovery

  return typeof id === 'string' && isHashId(id) &&
    [index, from, end, resumeAt].every(number => Number.isSafeInteger(number) && number >= 0) && from < end &&
    end < resumeAt
}

/**
 * Returns true if the recovery `list[at]` begins after the entries of the previous recovery, and skips no height
 * between the log's earlier entries and its own.
 */
function follows (list: readonly LoggedRecovery[], at: number): boolean {
  const before = list.slice(0, at)
  const { index, from } = list[at]!

  return index >= spansOf(before).at(-1)!.index && from <= heightAfter(before, index)
}
