/** Implements `append --id` and `append --records`, whose records may have ids that make a repeat harmless. */
import { CatenaryError, InvalidArgumentError, MalformedRecordError, TooLargeError } from '../../base/errors.js'
import { formatCount } from '../syntax/sizes.js'
import { ID_LENGTH_MAX } from '../../client/write/write-options.js'
import { hasValidId } from '../../client/write/record-ids.js'
import { asStored } from '../../client/write/record-input.js'
import { Progress } from '../output/progress.js'
import { UnfinishedError } from '../output/unfinished-error.js'
import type { AppendOptions, AppendResult, Stream } from '../../api/surface.js'
import type { BlockInput } from '../input/input.js'
import type { Output, Terminal } from '../output/terminal.js'

/** the most appends that wait for their answers */
const IN_FLIGHT = 1024
/** the longest `--id`, which leaves room for a slash and the number of any line */
export const FIRST_ID_LENGTH_MAX = ID_LENGTH_MAX - `/${Number.MAX_SAFE_INTEGER}`.length

export interface EachArguments extends Pick<AppendOptions, 'ack' | 'sign'> {
  /** the id of the first line. Each later line gets this id, a slash and the line's number @default the records' own */
  readonly id?: string | undefined
  /** the number of lines that were skipped before the input */
  readonly skip: number
  readonly tokens: boolean
  /** returns undefined for a line without a record */
  readonly toData: (line: Uint8Array) => Uint8Array | undefined
}

interface NumberedRecord {
  /** the number of its line in the whole input, from 1 */
  readonly line: number
  readonly data: Uint8Array
  readonly hasId: boolean
}

/** Appends each line with a call of its own. @throws {UnfinishedError} with what was appended before the failure */
export async function appendEach (
  stream: Stream,
  input: BlockInput,
  options: EachArguments,
  terminal: Terminal,
  output: Output
): Promise<void> {
  const progress = new Progress(terminal, output, 'records appended: {value}, repeats: {repeats}', 0)
  const run = new EachAppend(stream, input, options, terminal.interrupt)
  try {
    progress.update(0, undefined, { repeats: '0' })
    for await (const results of run.results()) {
      progress.update(run.done.appended, undefined, { repeats: `${run.done.repeated}` })
      if (options.tokens) {
        await output.write(results.map(result => `${output.isJson ? JSON.stringify(result) : result.token}\n`).join(''))
      }
    }
  } catch (err) {
    throw run.unfinished(err)
  } finally {
    progress.stop()
  }
  await output.summary(run.done, [run.summary()], options.tokens)
}

class EachAppend {
  /** These include the lines after a failed one that were already on their way. */
  readonly done = { appended: 0, repeated: 0 }
  readonly #stream: Stream
  readonly #input: BlockInput
  readonly #options: EachArguments
  readonly #signal: AbortSignal
  /** the number of the last line that was read */
  #line: number
  /** the first line that has failed, and whether the same line would fail again */
  #failure: { readonly line: number, readonly isRefused: boolean } | undefined
  /** true if a record without an id was sent */
  #hasPlain = false
  /** the number of records without an id, from the failed line on, that were or may have been written */
  #plainAfterFailure = 0

  constructor (stream: Stream, input: BlockInput, options: EachArguments, signal: AbortSignal) {
    this.#stream = stream
    this.#input = input
    this.#options = options
    this.#signal = signal
    this.#line = options.skip
  }

  /** Appends the input, and yields the results in its order. */
  async *results (): AsyncGenerator<AppendResult[], void, undefined> {
    for await (const lines of this.#input.blocks()) {
      for (let at = 0; at < lines.length; at += IN_FLIGHT) {
        const records: NumberedRecord[] = []
        try {
          this.#convert(lines.slice(at, at + IN_FLIGHT), records)
        } finally {
          yield await this.#append(records) // The lines before an invalid one are written too.
        }
      }
    }
  }

  summary (): string {
    const { appended, repeated } = this.done

    return `appended ${formatCount(appended, 'record')}, and left out ${formatCount(repeated, 'repeat')}`
  }

  /** Returns the error that says how to continue after a failure. */
  unfinished (err: unknown): UnfinishedError {
    // Any other failure is one of the input, and happens before the line after the last one that was read.
    const isTooLong = this.#failure == null && err instanceof TooLargeError
    const { line, isRefused } = this.#failure ?? { line: this.#line + 1, isRefused: isTooLong }
    const lines = [this.summary()]
    if (this.#plainAfterFailure > 0) {
      const records = formatCount(this.#plainAfterFailure, 'record')
      lines.push(`from line ${line} on, up to ${records} without an id may have been written. Check the stream first`)
    }
    if (isRefused) {
      const unit = this.#input.placeOf(line - this.#options.skip)?.unit ?? 'line'
      lines.push(
        `${unit} ${line} was refused. To skip it and all before it, repeat the command with --skip-lines ${line}`
      )
    }
    if (this.#hasPlain) {
      lines.push(
        `to continue${isRefused ? ' with a corrected input' : ''}, repeat the command with --skip-lines ${line - 1}`
      )
    } else if (!isRefused) {
      lines.push('more may have been written. To continue, repeat the same command, whose ids write no record twice')
    }

    return new UnfinishedError(err, lines, { ...this.done, line })
  }

  /** Adds the records of some lines to a list. @throws {InvalidArgumentError} naming the first invalid line */
  #convert (lines: readonly Uint8Array[], records: NumberedRecord[]): void {
    const { id, skip, toData } = this.#options
    const hasHeaders = this.#stream.settings.content === 'records'
    try {
      for (const text of lines) {
        this.#line++
        const data = toData(text)
        if (data != null) {
          records.push({ line: this.#line, data, hasId: id != null || (hasHeaders && hasValidId(data)) })
        }
      }
    } catch (err) {
      if (!(err instanceof CatenaryError)) {
        throw err
      }
      this.#failure = { line: this.#line, isRefused: true }
      const { unit, number, source } = this.#input.placeOf(this.#line - skip)!
      const reason = err instanceof MalformedRecordError ? err.reason : err.message
      throw new InvalidArgumentError(`${unit} ${number} of ${source} is invalid: ${reason}`, { cause: err })
    }
  }

  /** Waits for all answers. @throws the error of the first record that has failed */
  async #append (records: readonly NumberedRecord[]): Promise<AppendResult[]> {
    const { id, ack, sign } = this.#options
    const signal = this.#signal
    this.#hasPlain ||= records.some(({ hasId }) => !hasId)
    const outcomes = await Promise.allSettled(records.map(({ line, data }) => {
      const own = id == null ? {} : { id: line === 1 ? id : `${id}/${line}` }
      return this.#stream.append(asStored(data), { ...own, ack, sign, signal })
    }))
    const results = outcomes.filter(outcome => outcome.status === 'fulfilled').map(({ value }) => value)
    for (const { repeated } of results) {
      this.done[repeated ? 'repeated' : 'appended']++
    }
    const first = outcomes.findIndex(({ status }) => status === 'rejected')
    if (first === -1) {
      return results
    }
    const err: unknown = (outcomes[first] as PromiseRejectedResult).reason
    // Any other error, such as a missing permission, would meet the next line too.
    const isRefused = err instanceof CatenaryError && (err.category === 'invalid' || err.name === 'IdConflictError')
    this.#failure = { line: records[first]!.line, isRefused }
    this.#plainAfterFailure = records.slice(first).filter(({ hasId }) => !hasId).length
    throw err
  }
}
