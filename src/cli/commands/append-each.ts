/** Implements `append --id` and `append --records`, whose records may have ids that make a repeat harmless. */
import {
  CatenaryError,
  IdConflictError,
  InvalidArgumentError,
  MalformedRecordError,
  TooLargeError
} from '../../base/errors.js'
import { formatCount } from '../syntax/sizes.js'
import { ID_LENGTH_MAX } from '../../client/write/write-options.js'
import { hasValidId, withId } from '../../client/write/record-ids.js'
import { RecordSender } from '../input/record-sender.js'
import { Progress } from '../output/progress.js'
import { UnfinishedError } from '../output/unfinished-error.js'
import type { AppendResult, Stream } from '../../api/surface.js'
import type { BlockInput } from '../input/input.js'
import type { Answer, SenderOptions, SentRecord } from '../input/record-sender.js'
import type { Output, Terminal } from '../output/terminal.js'

/** the most lines that are converted and sent together */
const GROUP_LINES = 1024
/** No further group is sent while so many groups, or bytes, wait for their answers. */
const WAITING_GROUPS_MAX = 8
const WAITING_BYTES_MAX = 4 * 1024 * 1024
/** the most refused lines that an error names after the first */
const NAMED_LINES_MAX = 10
/** the longest `--id`, which leaves room for a slash and the number of any line */
export const FIRST_ID_LENGTH_MAX = ID_LENGTH_MAX - `/${Number.MAX_SAFE_INTEGER}`.length

export interface EachArguments extends SenderOptions {
  /** the id of the first line. Each later line gets this id, a slash and the line's number @default the records' own */
  readonly id?: string | undefined
  /** the number of lines that were skipped before the input */
  readonly skip: number
  /** returns undefined for a line without a record */
  readonly toData: (line: Uint8Array) => Uint8Array | undefined
}

interface NumberedRecord extends SentRecord {
  /** the number of its line in the whole input, from 1 */
  readonly line: number
}

interface SentGroup {
  readonly bytes: number
  /** resolves when the results of this group and all earlier ones are counted and reported. It never rejects */
  readonly reported: Promise<void>
}

type OnResults = (results: readonly AppendResult[]) => Promise<void>

/** Appends the record of each line. @throws {UnfinishedError} with what was appended before the failure */
export async function appendEach (
  stream: Stream,
  input: BlockInput,
  options: EachArguments,
  terminal: Terminal,
  output: Output
): Promise<void> {
  if (options.id != null && stream.settings.content !== 'records') {
    throw new InvalidArgumentError(
      `--id: an id is a header of a record, but ${stream.name} holds bytes. Create a stream without content: 'bytes'`
    )
  }
  const progress = new Progress(terminal, output, 'records appended: {value}, repeats: {repeats}', 0)
  const run = new EachAppend(stream, input, options, terminal.interrupt)
  try {
    progress.update(0, undefined, { repeats: '0' })
    await run.appendAll(async results => {
      progress.update(run.done.appended, undefined, { repeats: `${run.done.repeated}` })
      if (options.tokens) {
        await output.write(results.map(result => `${output.isJson ? JSON.stringify(result) : result.token}\n`).join(''))
      }
    })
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
  /** the groups that may still wait for their answers, in their order */
  readonly #sent: SentGroup[] = []
  /** the first line that has failed, and whether the same line would fail again */
  #failure: { readonly line: number, readonly isRefused: boolean, readonly err: unknown } | undefined
  /** true if a record without an id was sent */
  #hasPlain = false
  /** what has become of the records from the failed line on, which were already on their way */
  readonly #late = { lastLine: 0, written: 0, plain: 0, isUncertain: false, refusedLines: [] as number[] }

  constructor (stream: Stream, input: BlockInput, options: EachArguments, signal: AbortSignal) {
    this.#stream = stream
    this.#input = input
    this.#options = options
    this.#signal = signal
    this.#line = options.skip
  }

  /** Appends the input, and reports the results in its order. @throws the error of the first line that has failed */
  async appendAll (onResults: OnResults): Promise<void> {
    using sender = new RecordSender(this.#stream, this.#options, this.#signal)
    try {
      await this.#sendAll(sender, onResults)
    } catch (err) {
      // This is a failure of the input, and happens before the line after the last one that was read.
      this.#fail(this.#line + 1, err instanceof TooLargeError, err)
    }
    await this.#sent.at(-1)?.reported
    if (this.#failure != null) {
      throw this.#failure.err
    }
  }

  summary (): string {
    const { appended, repeated } = this.done

    return `appended ${formatCount(appended, 'record')}, and left out ${formatCount(repeated, 'repeat')}`
  }

  /** Returns the error that says how to continue after a failure. */
  unfinished (err: unknown): UnfinishedError {
    const { line, isRefused } = this.#failure ?? { line: this.#line + 1, isRefused: false }
    const lines = [this.summary()]
    const late = this.#late
    if (isRefused && late.written > 0 && !late.isUncertain) {
      return new UnfinishedError(err, [...lines, ...this.#afterLateRecords(line)], { ...this.done, line })
    }
    if (late.plain > 0 && (late.written > 0 || late.isUncertain)) {
      const records = formatCount(late.plain, 'record')
      lines.push(`from line ${line} on, up to ${records} without an id may have been written. Check the stream first`)
    }
    if (isRefused) {
      lines.push(
        `${this.#nameOf(line)} was refused. To skip it and all before it, repeat the command with --skip-lines ${line}`
      )
    }
    const isDenied = err instanceof CatenaryError && err.category === 'denied'
    if (this.#hasPlain) {
      lines.push(
        `to continue${isRefused ? ' with a corrected input' : ''}, repeat the command with --skip-lines ${line - 1}`
      )
    } else if (!isRefused && !isDenied) {
      lines.push('more may have been written. To continue, repeat the same command, whose ids write no record twice')
    }

    return new UnfinishedError(err, lines, { ...this.done, line })
  }

  /** Says how to continue if a node has refused a line, and has written later ones. */
  #afterLateRecords (line: number): string[] {
    const { lastLine, written, refusedLines } = this.#late
    const others = refusedLines.slice(1)
    const named = others.slice(0, NAMED_LINES_MAX).map(other => this.#nameOf(other))
    const more = others.length > named.length ? [`${others.length - named.length} more`] : []

    return [
      `${this.#nameOf(line)} was refused, and isn't in the stream`,
      ...others.length === 0 ? [] : [`also refused: ${[...named, ...more].join(', ')}`],
      `the input up to ${this.#nameOf(lastLine)} was already on its way, so the stream got ${
        formatCount(written, 'later record')
      }`,
      `to continue after that, repeat the command with --skip-lines ${lastLine}`
    ]
  }

  /** Names a line by its number in the whole input, which `--skip-lines` takes, and by its place in a later file. */
  #nameOf (line: number): string {
    const { unit, number, source } = this.#input.placeOf(line - this.#options.skip) ?? { unit: 'line', number: line }

    return number === line ? `${unit} ${line}` : `${unit} ${number} of ${source} (${line} of the whole input)`
  }

  async #sendAll (sender: RecordSender, onResults: OnResults): Promise<void> {
    const sent = this.#sent
    for await (const lines of this.#input.blocks()) {
      for (let at = 0; at < lines.length && this.#failure == null; at += GROUP_LINES) {
        const records = this.#convert(lines.slice(at, at + GROUP_LINES))
        const { answers } = await sender.send(records)
        this.#reportInTurn(records, answers, onResults)
        while (
          sent.length >= WAITING_GROUPS_MAX || sent.reduce((sum, { bytes }) => sum + bytes, 0) >= WAITING_BYTES_MAX
        ) {
          await sent.shift()!.reported
        }
      }
      if (this.#failure != null) {
        return
      }
    }
  }

  #fail (line: number, isRefused: boolean, err: unknown): void {
    if (line < (this.#failure?.line ?? Infinity)) {
      this.#failure = { line, isRefused, err }
    }
  }

  /** Returns the records of some lines, up to the first invalid one. */
  #convert (lines: readonly Uint8Array[]): NumberedRecord[] {
    const { id, skip, toData } = this.#options
    const hasHeaders = this.#stream.settings.content === 'records'
    const records: NumberedRecord[] = []
    try {
      for (const text of lines) {
        this.#line++
        const own = toData(text)
        if (own != null) {
          const data = id == null ? own : withId(own, idOfLine(id, this.#line))
          records.push({ line: this.#line, data, hasId: hasHeaders && hasValidId(data) })
        }
      }
    } catch (err) {
      if (!(err instanceof CatenaryError)) {
        throw err
      }
      const { unit, number, source } = this.#input.placeOf(this.#line - skip)!
      const reason = err instanceof MalformedRecordError ? err.reason : err.message
      const message = `${unit} ${number} of ${source} is invalid: ${reason}`
      this.#fail(this.#line, true, new InvalidArgumentError(message, { cause: err }))
    }

    return records
  }

  #reportInTurn (records: readonly NumberedRecord[], answers: Promise<Answer[]>, onResults: OnResults): void {
    this.#hasPlain ||= records.some(({ hasId }) => !hasId)
    const earlier = this.#sent.at(-1)?.reported
    const report = async (): Promise<void> => {
      await earlier
      const results = this.#count(records, await answers)
      await onResults(results).catch((err: unknown) => this.#fail(this.#line + 1, false, err))
    }
    this.#sent.push({ bytes: records.reduce((sum, { data }) => sum + data.length, 0), reported: report() })
  }

  /** Returns the results of a group up to the first failure, and counts all of them. */
  #count (
    records: readonly NumberedRecord[],
    answers: readonly Answer[]
  ): AppendResult[] {
    const results: AppendResult[] = []
    for (const [index, answer] of answers.entries()) {
      const { line } = records[index]!
      if (answer.status === 'rejected') {
        this.#fail(line, isRefusal(answer.reason), answer.reason)
      } else {
        this.done[answer.value?.repeated === true ? 'repeated' : 'appended']++
      }
      if (line >= (this.#failure?.line ?? Infinity)) {
        this.#countLate(records[index]!, answer)
      } else if (answer.status === 'fulfilled' && answer.value != null) {
        results.push(answer.value)
      }
    }

    return results
  }

  #countLate ({ line, hasId }: NumberedRecord, answer: Answer): void {
    const late = this.#late
    late.lastLine = line
    late.plain += Number(!hasId)
    if (answer.status === 'fulfilled') {
      late.written += Number(answer.value?.repeated !== true)
    } else if (isRefusal(answer.reason)) {
      late.refusedLines.push(line)
    } else {
      late.isUncertain = true
    }
  }
}

function idOfLine (first: string, line: number): string {
  return line === 1 ? first : `${first}/${line}`
}

/** Returns true if an error concerns one record. Any other, such as a missing permission, would meet the next too. */
function isRefusal (err: unknown): boolean {
  return err instanceof IdConflictError || (err instanceof CatenaryError && err.category === 'invalid')
}
