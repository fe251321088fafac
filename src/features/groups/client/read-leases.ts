import { pause } from '../../../base/deadline.js'
import { LostRecordsError, TrimmedError } from '../../../base/errors.js'
import { isRetryable } from '../../../client/routing/attempts.js'
import { SourceReader } from './source-reader.js'
import { SurvivorBatch } from '../../../client/read/survivor-batch.js'
import { VerifiedBatch } from '../../../client/read/stream-record.js'
import type { Height } from '../../../chain/index.js'
import type { ReadBatch } from '../../../client/read/survivor-batch.js'
import type { Clock } from '../../../base/clock.js'
import type { LeasedBlocks, RejectedPart } from './leased-blocks.js'
import type { Settlements } from './settlements.js'
import type { AuthorCheck, RejectedBlock } from '../../../client/authors/author-check.js'
import type { AuthorOptions } from '../../../client/authors/author-options.js'

/** the maximum number of bytes that are read ahead of the handlers */
const READY_BYTES_MAX = 2 * 1024 * 1024
/** the maximum size of the blocks that wait for earlier blocks of their keys, while other keys are read */
const WAITING_BYTES_MAX = 32 * 1024 * 1024
/** the pause before the source is read again, in ms, after a read has failed or has returned no blocks */
const READ_AGAIN_MS = 1_000

export interface LeaseReadingOptions {
  readonly leased: LeasedBlocks
  readonly settlements: Pick<Settlements, 'settle'>
  readonly clock: Clock
  /**
   * Reads the source's frames from the height `from` up to `until`, or indefinitely if `until` is undefined. `last` is
   * the last batch that the previous read has returned.
   */
  readonly read: (
    from: Height,
    until: Height | undefined,
    signal: AbortSignal,
    last?: ReadBatch
  ) => AsyncIterable<ReadBatch>
  /** set if the member only accepts the records of certain authors */
  readonly authors?: { readonly check: AuthorCheck } & Pick<AuthorOptions, 'onRejected'> | undefined
  /** Resolves when the member may have new leases, or memory for more blocks. */
  readonly waitForChange: () => Promise<void>
  /** Wakes the callers that wait for blocks. */
  readonly notify: () => void
  /** Returns all undelivered blocks to the group. */
  readonly handBack: () => void
}

/**
 * Reads a member's leased blocks from the group's source, until the signal aborts. A lease only names heights, so the
 * member reads the data like any other reader. If the member seems to be the only one that takes blocks, it also reads
 * beyond its leases, so that the data is already here when the next lease arrives.
 */
export async function readLeases (options: LeaseReadingOptions, signal: AbortSignal): Promise<never> {
  const { leased, settlements, clock, authors } = options
  let reader: SourceReader | undefined
  let last: ReadBatch | undefined
  while (true) {
    const rejectedParts = leased.takeRejected()
    if (rejectedParts.length > 0) {
      await settleRejected(rejectedParts, options, signal)
      continue
    }
    const isWanted = leased.hasToRead
    const hasRoom = isWanted
      ? leased.readyBytes < READY_BYTES_MAX && leased.waitingBytes < WAITING_BYTES_MAX
      : leased.isAlone && leased.hasRoomAhead
    if (!hasRoom || !(isWanted || reader?.hasMore === true)) {
      await options.waitForChange()
      continue
    }
    const { from, to } = isWanted ? leased.toRead() : { from: reader!.at, to: reader!.at }
    let isNew = false
    if (reader == null || !leased.isNear(reader.at, from)) {
      isNew = true
      await reader?.end()
      // In a compacted stream, nodes send the records that the compaction has kept in large batches, and the next
      // leases will need the same batches. So the read continues to the end of the compacted part.
      const compactedEnd = last instanceof SurvivorBatch ? last.horizon : 0
      const until = leased.isAlone ? Infinity : Math.max(to, compactedEnd)
      reader = new SourceReader(options.read(from, until === Infinity ? undefined : until, signal, last), from, until)
    }
    try {
      const batch = await reader.next()
      if (batch == null) {
        if (isNew) {
          // A new read has returned nothing, so a recovery has cut the leased blocks off. The coordinator is about to
          // take them back.
          await pause(clock, READ_AGAIN_MS, signal)
        }
        reader = undefined
      } else {
        const rejected = authors && await rejectedIn(batch, authors.check, signal)
        last = batch
        const superseded = batch instanceof SurvivorBatch ? leased.forgetMissing(batch) : []
        leased.fill(batch, rejected)
        if (superseded.length > 0) {
          settlements.settle(superseded, 'done').catch(() => {/* the next member with these blocks will report them */})
        }
        options.notify()
      }
    } catch (err) {
      reader = undefined
      if (err instanceof TrimmedError) {
        // These blocks no longer exist. The group has to know that, or it would lease them again.
        settlements.settle(leased.forgetBelow(err.height), 'trimmed').catch(
          () => {/* the next member with these blocks will report them */}
        )
      } else if (err instanceof LostRecordsError) {
        last = undefined
      } else if (isRetryable(err)) {
        options.handBack() // Other members may be able to reach the source.
        await pause(clock, READ_AGAIN_MS, signal)
      } else {
        throw err
      }
    }
  }
}

/** Checks all blocks of a batch's frames, because later leases may be for blocks outside the batch's range. */
async function rejectedIn (batch: ReadBatch, check: AuthorCheck, signal: AbortSignal): Promise<RejectedBlock[]> {
  const whole = batch instanceof SurvivorBatch || batch.frames.length === 0
    ? batch
    : new VerifiedBatch({ ...batch, from: batch.frames[0]!.height, to: batch.frames.at(-1)!.end, withErased: true })

  return await check.rejectedAmong([...whole.records()], whole, signal)
}

/** Reports and acknowledges the leased blocks that the member has rejected. */
async function settleRejected (
  parts: RejectedPart[],
  { settlements, authors }: LeaseReadingOptions,
  signal: AbortSignal
): Promise<void> {
  for (const { rejected } of parts) {
    if (!rejected.block.isErased) {
      await authors?.check.report(rejected, authors, signal)
    }
  }
  settlements.settle(parts, 'done').catch(() => {/* the next member with these blocks will report them */})
}
