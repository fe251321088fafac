/**
 * Sends the records of an import, and tells for each one whether it was written, was a repeat, or has failed.
 *
 * A writer takes a quarter of the CPU time of one `append` for each record, but fails at the first repeated id. So the
 * sender uses a writer while the records are new, and single appends while there are repeats.
 */
import { onAbort } from '../../base/abort.js'
import { RepeatedIdsError } from '../../base/errors.js'
import { partitionCountOf } from '../../chain/index.js'
import { appendingOptions } from '../../client/partition.js'
import { asStored } from '../../client/write/record-input.js'
import type { AppendOptions, AppendResult, Stream, Writer } from '../../api/surface.js'

export interface SenderOptions extends Pick<AppendOptions, 'ack' | 'sign'> {
  /** true if each written record's answer needs its result */
  readonly tokens: boolean
}

export interface SentRecord {
  readonly data: Uint8Array
  readonly hasId: boolean
}

/** Only a record that was sent in a single append has a result. */
export type Answer = PromiseSettledResult<AppendResult | undefined>

const WRITTEN: Answer = { status: 'fulfilled', value: undefined }

export class RecordSender implements Disposable {
  readonly #stream: Stream
  readonly #options: SenderOptions
  readonly #signal: AbortSignal
  readonly #stopListening: () => void
  /** undefined while the records are sent one by one */
  #writer: Writer | undefined
  /** true if the last answered group had a repeat */
  #hasRepeats = false
  /** resolves when all groups so far have their answers */
  #answered: Promise<unknown> = Promise.resolve()

  constructor (stream: Stream, options: SenderOptions, signal: AbortSignal) {
    this.#stream = stream
    this.#options = options
    this.#signal = signal
    this.#stopListening = onAbort(signal, () => this.#writer?.abort(signal.reason as Error))
  }

  /**
   * Sends a group of records after all earlier ones. Await this call before the next one.
   *
   * @returns the answers, which follow later, and never reject
   */
  async send (records: readonly SentRecord[]): Promise<{ readonly answers: Promise<Answer[]> }> {
    if (this.#suitsWriter(records) !== (this.#writer != null) || this.#writer?.failure != null) {
      await this.#answered
      this.#writer?.abort()
      this.#writer = this.#suitsWriter(records) ? this.#newWriter() : undefined
    }
    const answers = this.#writer == null ? this.#appendEach(records) : this.#write(this.#writer, records)
    this.#answered = Promise.all([this.#answered, answers]).then(() => undefined)

    return { answers }
  }

  [Symbol.dispose] (): void {
    this.#stopListening()
    this.#writer?.abort()
  }

  /**
   * A failed writer only knows exactly what it has written if it has one partition, and has waited for answers. In one
   * of several partitions, nodes also refuse a writer's records that have an id but no key.
   */
  #suitsWriter (records: readonly SentRecord[]): boolean {
    const { tokens, ack } = this.#options
    const { parts, settings } = this.#stream
    const isExact = parts.count === 1 && partitionCountOf(settings) === 1 && ack !== 'none'

    return !tokens && !this.#hasRepeats && !this.#signal.aborted && (isExact || !records.some(({ hasId }) => hasId))
  }

  #newWriter (): Writer {
    const { ack, sign } = this.#options

    return this.#stream.writer({ ...appendingOptions(this.#stream.parts.context.options), ack, sign })
  }

  async #write (writer: Writer, records: readonly SentRecord[]): Promise<Answer[]> {
    const earlier = this.#answered
    const before = writer.lastSequence
    try {
      for (const { data } of records) {
        writer.write(asStored(data))
      }
      await writer.flush()
      return records.map(() => WRITTEN)
    } catch (reason) {
      await earlier
      const written = records.slice(0, Math.max(0, writer.ackedSequence - before)).map(() => WRITTEN)
      const rest = records.slice(written.length)
      if (reason instanceof RepeatedIdsError && this.#stream.parts.count === 1) {
        return [...written, ...await this.#appendEach(rest)]
      }
      return [...written, ...rest.map((): Answer => ({ status: 'rejected', reason }))]
    }
  }

  async #appendEach (records: readonly SentRecord[]): Promise<Answer[]> {
    const { ack, sign } = this.#options
    const options = { ack, sign, signal: this.#signal }
    const answers = await Promise.allSettled(records.map(({ data }) => this.#stream.append(asStored(data), options)))
    this.#hasRepeats = answers.some(answer => answer.status === 'fulfilled' && answer.value.repeated === true)

    return answers
  }
}
