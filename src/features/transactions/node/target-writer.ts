/**
 * Writes the records of decided transactions to one target, in the order of the decisions. Each record has the sequence
 * that its decision gave it, and the target drops repeated sequences. So another coordinator can continue at any point,
 * or even write at the same time.
 */
import { retry } from '../../../base/retry.js'
import { invariant, StreamLockedError, StreamRemovedError } from '../../../base/errors.js'
import { BlockCursor, coordinatorProducerName, Frame, fromHex } from '../../../chain/index.js'
import { SequenceWriter } from '../../../client/write/sequence-writer.js'
import type { Clock } from '../../../base/clock.js'
import type { Codec, Height, Sequence, StreamId } from '../../../chain/index.js'
import type { CoreClient } from '../../../client/core-client.js'
import type { StagedBatch } from '../rules/unfinished.js'

/** after this time without an acknowledgement, the writer reports the error and starts again, in ms */
const DEADLINE_MS = 10_000
const RETRY_MS_MAX = 2_000
/**
 * The maximum number of unacknowledged bytes. A node accepts no more from one writer at a time, so more would only wait
 * here.
 */
const IN_FLIGHT_BYTES = 2 * 1024 * 1024

/** The records of one transaction for the target. */
export interface TargetPart {
  /** the sequence of the transaction's first record, across all its targets */
  readonly firstSequence: Sequence
  readonly batches: readonly StagedBatch[]
}

/**
 * The result of a write. `end` is a height after the records, or undefined if an earlier write has already stored them.
 * `dropped` says why the target can no longer take them.
 */
export type PartResult = { readonly end: Height | undefined } | { readonly dropped: Error }

export interface TargetWriterOptions {
  readonly target: StreamId
  /** the producer id with which the coordinator writes, as hex digits */
  readonly producer: string
  readonly client: Pick<CoreClient, 'openPartition'>
  readonly clock: Clock
  /** returns a staged frame */
  readonly read: (key: string) => Promise<Uint8Array | undefined>
  /** returns the codec with which producers have compressed the target's records */
  readonly codec: () => Codec | undefined
  /**
   * Checks the last sequence that the target has stored for the coordinator's producer id. Resolves if this coordinator
   * has issued that sequence, and rejects if it is certain that no coordinator has.
   */
  readonly checkIssued: (sequence: Sequence) => Promise<void>
  /** if the target was removed, returns the error that says so; otherwise undefined */
  readonly whyGone: () => Error | undefined
  /** called when a write fails, but not again for the failed retries of that write */
  readonly onFailure: (err: Error) => void
  /** stops the writer, and rejects the writes that haven't finished */
  readonly signal: AbortSignal
}

export class TargetWriter {
  /** why the last attempt has failed; undefined if it has succeeded */
  failure: Error | undefined
  readonly #options: TargetWriterOptions
  readonly #waiting: Array<TargetPart & PromiseWithResolvers<PartResult>> = []
  #writer: SequenceWriter | undefined
  #idleSinceMs: number | undefined

  constructor (options: TargetWriterOptions) {
    this.#options = options
    this.#idleSinceMs = options.clock.nowMs()
  }

  /** how long the writer has had nothing to write, in ms */
  get idleMs (): number {
    return this.#idleSinceMs == null ? 0 : this.#options.clock.nowMs() - this.#idleSinceMs
  }

  /**
   * Writes a transaction's records for this target. The decision to commit the transaction must already be committed in
   * the coordinator's stream. Retries until the write succeeds, or the target is gone.
   *
   * @throws the signal's reason
   */
  async write (part: TargetPart): Promise<PartResult> {
    const waiting = { ...part, ...Promise.withResolvers<PartResult>() }
    this.#waiting.push(waiting)
    if (this.#idleSinceMs != null) {
      this.#idleSinceMs = undefined
      this.#writeAll().catch((err: unknown) => {
        this.#waiting.splice(0).forEach(({ reject }) => {
          reject(err)
        })
      })
    }

    return await waiting.promise
  }

  close (): void {
    this.#writer?.close()
    this.#writer = undefined
  }

  async #writeAll (): Promise<void> {
    const { clock, signal } = this.#options
    while (this.#waiting.length > 0) {
      await retry(async () => await this.#writeWaiting(), { maxMs: RETRY_MS_MAX, clock, signal })
    }
    this.#idleSinceMs = clock.nowMs()
  }

  async #writeWaiting (): Promise<void> {
    const { signal, whyGone, onFailure } = this.#options
    const parts = [...this.#waiting]
    let result: PartResult
    try {
      const gone = whyGone()
      result = gone == null ? { end: await this.#writeParts(parts) } : { dropped: gone }
    } catch (err) {
      this.close()
      signal.throwIfAborted()
      // Records for a removed or locked stream are dropped. Locking a stream waits until such records are written, so a
      // stream can only be locked here if a recovery had made the coordinator forget the records.
      if (!(err instanceof StreamRemovedError || err instanceof StreamLockedError)) {
        if (this.failure == null) {
          onFailure(err as Error)
        }
        this.failure = err as Error
        throw err
      }
      result = { dropped: err }
    }
    this.failure = undefined
    for (const { resolve } of this.#waiting.splice(0, parts.length)) {
      resolve(result)
    }
  }

  async #writeParts (parts: readonly TargetPart[]): Promise<Height | undefined> {
    const { read, codec, signal } = this.#options
    this.#writer ??= await this.#open()
    const writer = this.#writer
    writer.codec = codec() || undefined
    const missing = parts.flatMap(({ firstSequence, batches }) =>
      batches.map(batch => ({ ...batch, first: firstSequence + batch.position }))
    ).filter(({ first, count }) => first + count - 1 > writer.last)
    for (const { key, first } of missing) {
      const staged = await read(key)
      signal.throwIfAborted()
      invariant(staged != null, () => `${key} is written, and isn't staged`)
      for (const cursor = new BlockCursor(new Frame(staged)); cursor.next();) {
        writer.write(cursor.data, first + cursor.index, cursor.salt)
      }
      await writer.drained(IN_FLIGHT_BYTES)
    }
    await writer.drained()

    return missing.length === 0 ? undefined : writer.acked?.end
  }

  async #open (): Promise<SequenceWriter> {
    const { target, producer, client, signal } = this.#options
    const writer = await SequenceWriter.open(
      await client.openPartition(target, { signal }),
      { producerName: coordinatorProducerName(producer), producer: fromHex(producer), deadlineMs: DEADLINE_MS },
      signal
    )
    // If the target's last sequence were forged, all records up to that sequence would wrongly count as written. So
    // this checks that the coordinator has issued that sequence.
    await this.#options.checkIssued(writer.last)
    signal.throwIfAborted()

    return writer
  }
}
