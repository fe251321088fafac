/** Implements `append --id`, which makes it harmless to run the same command again. */
import { CatenaryError, MalformedRecordError, TooLargeError } from '../../base/errors.js'
import { inParallel } from '../../base/in-parallel.js'
import { formatCount } from '../syntax/sizes.js'
import { ID_LENGTH_MAX } from '../../client/write/write-options.js'
import { asStored } from '../../client/write/record-input.js'
import { UnfinishedError } from '../output/unfinished-error.js'
import type { AppendOptions, AppendResult, Stream } from '../../api/surface.js'
import type { BlockInput } from '../input/input.js'
import type { Output } from '../output/terminal.js'

/** the most appends that wait for their answers */
const IN_FLIGHT = 1024
/** the longest `--id`, which leaves room for a slash and the number of any line */
export const FIRST_ID_LENGTH_MAX = ID_LENGTH_MAX - `/${Number.MAX_SAFE_INTEGER}`.length

export interface IdArguments extends Pick<AppendOptions, 'ack' | 'sign'> {
  readonly id: string
  /** the number of lines that were skipped before `input` */
  readonly skip: number
  readonly tokens: boolean
  readonly toData: (line: Uint8Array) => Uint8Array
}

/**
 * Appends the first line with the given id, and each later line with that id, a slash and the line's number.
 *
 * @throws {UnfinishedError} with what was appended before the failure
 */
export async function appendWithIds (
  stream: Stream,
  input: BlockInput,
  { id, skip, tokens, toData, ack, sign }: IdArguments,
  signal: AbortSignal,
  output: Output
): Promise<void> {
  /** the lines that are done, up to the first one that isn't */
  let count = 0
  /** These include the lines after a failed one that were already on their way. */
  const done = { appended: 0, repeated: 0 }
  /** by the numbers of their lines */
  const failures = new Map<number, unknown>()
  const appendOne = async (data: Uint8Array, index: number): Promise<AppendResult> => {
    const number = skip + count + index + 1
    try {
      const result = await stream.append(asStored(data), {
        id: number === 1 ? id : `${id}/${number}`,
        ack,
        sign,
        signal
      })
      done[result.repeated ? 'repeated' : 'appended']++
      return result
    } catch (err) {
      failures.set(number, err)
      throw err
    }
  }
  const appendAll = async (records: readonly Uint8Array[]): Promise<void> => {
    const results = await inParallel([...records.keys()], IN_FLIGHT, async at => await appendOne(records[at]!, at))
    count += results.length
    if (tokens) {
      await output.write(results.map(result => `${output.isJson ? JSON.stringify(result) : result.token}\n`).join(''))
    }
  }
  const summary = (): string =>
    `appended ${formatCount(done.appended, 'record')}, and left out ${formatCount(done.repeated, 'repeat')}`

  try {
    for await (const lines of input.blocks()) {
      const records: Uint8Array[] = []
      try {
        lines.forEach(line => records.push(toData(line)))
      } finally {
        await appendAll(records) // The lines before a malformed one are written too.
      }
    }
  } catch (thrown) {
    const failedLine = failures.size === 0 ? undefined : Math.min(...failures.keys())
    const err = failedLine == null ? thrown : failures.get(failedLine)
    const isRefused = err instanceof CatenaryError && !err.retryable && !signal.aborted
    const isOfInput = err instanceof TooLargeError || err instanceof MalformedRecordError
    const line = failedLine ?? (isOfInput ? skip + count + 1 : undefined)
    throw new UnfinishedError(err, [
      summary(),
      line != null && isRefused
        ? `line ${line} was refused. To skip it and all before it, repeat the command with --skip-lines ${line}`
        : 'more may have been written. To continue, repeat the command with the same --id, which writes no record twice'
    ], { ...done, line })
  }
  await output.summary(done, [summary()], tokens)
}
