import { onAbort } from '../../base/abort.js'
import { NotKnownYetError } from '../../base/errors.js'
import { TAIL_EVERY_MS } from '../../protocols/read/service.js'
import type { Clock } from '../../base/clock.js'
import type { SegmentId } from '../../chain/index.js'
import type { Readable } from '../../actors/sealed/readable.js'
import type { ReadEvent, ReadRequest } from '../../protocols/read/service.js'

/**
 * how long a read waits at a shard that doesn't know how far the segment is committed, in ms. The wait is short,
 * because another shard may know that
 */
const UNKNOWN_WAIT_MS = 1_000

/** Decides what a read does once it has sent all committed blocks: report the tail, wait for more blocks, or end. */
export class TailWait {
  readonly #clock: Clock
  readonly #segment: SegmentId
  readonly #isFresh: boolean
  readonly #deadlineMs: number
  /** when the reader must be notified again that there are no more blocks; undefined until it was first notified */
  #sendTailAtMs: number | undefined
  /**
   * the time at which the read gives up. It is only set while this shard doesn't know how far the segment is committed
   */
  #unknownUntilMs: number | undefined

  constructor (clock: Clock, segment: SegmentId, { fresh, waitMs }: ReadRequest) {
    this.#clock = clock
    this.#segment = segment
    this.#isFresh = fresh
    this.#deadlineMs = clock.nowMs() + waitMs
  }

  /** Call this after sending blocks. They show the reader that the node is alive, so the next `tail` event can wait. */
  sentBlocks (): void {
    if (this.#sendTailAtMs != null) {
      this.#sendTailAtMs = this.#clock.nowMs() + TAIL_EVERY_MS
    }
  }

  /**
   * Returns the event to send now, or else how long to wait for a change, in ms.
   *
   * @throws {NotKnownYetError} if the time to wait has run out, and this shard still doesn't know whether more blocks
   * are committed
   */
  next ({ commitEnd, endKnown, current }: Readable): ReadEvent | number {
    const nowMs = this.#clock.nowMs()
    // A fresh read needn't wait here, because a majority has already confirmed the end for it, and the end stays
    // confirmed for the rest of that read.
    if (!endKnown && !this.#isFresh) {
      this.#unknownUntilMs ??= nowMs + UNKNOWN_WAIT_MS
      const untilMs = Math.min(this.#deadlineMs, this.#unknownUntilMs)
      if (untilMs <= nowMs) {
        throw new NotKnownYetError(this.#segment, commitEnd)
      }
      return untilMs - nowMs
    }
    this.#unknownUntilMs = undefined
    if (this.#deadlineMs <= nowMs) {
      return { type: 'end', reason: 'timeout' }
    }
    if (this.#sendTailAtMs != null && nowMs < this.#sendTailAtMs) {
      return Math.min(this.#deadlineMs, this.#sendTailAtMs) - nowMs
    }
    if (this.#sendTailAtMs != null && !current) {
      return { type: 'end', reason: 'timeout' }
    }
    this.#sendTailAtMs = nowMs + TAIL_EVERY_MS

    return { type: 'tail', commitEnd }
  }
}

/**
 * Resolves when the segment changes, at the timeout, or when one of the signals aborts. It then removes all its
 * listeners, which would otherwise pile up, because many readers come and go on an idle stream.
 */
export async function untilChanged (
  clock: Clock,
  segment: Pick<Readable, 'onChange'>,
  ms: number,
  signals: readonly AbortSignal[]
): Promise<void> {
  if (signals.some(signal => signal.aborted)) {
    return
  }

  const { promise, resolve } = Promise.withResolvers<void>()
  const ends = [segment.onChange(resolve), clock.after(ms, resolve), ...signals.map(signal => onAbort(signal, resolve))]
  try {
    await promise
  } finally {
    for (const end of ends) {
      end()
    }
  }
}
