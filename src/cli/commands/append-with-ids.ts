/** Implements `append --id`, which makes it harmless to run the same command again. */
import { MalformedRecordError, TooLargeError } from '../../base/errors.js'
import { inParallel } from '../../base/in-parallel.js'
import { formatCount } from '../syntax/sizes.js'
import { ID_LENGTH_MAX } from '../../client/write/write-options.js'
import { asStored } from '../../client/write/record-input.js'
import { UnfinishedError } from '../output/unfinished-error.js'
import type { AppendOptions, Stream } from '../../api/surface.js'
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
  let count = 0
  let repeated = 0
  /** how many records were sent after the first `count`, and may have been written */
  let unknown = 0
  const appendAll = async (records: readonly Uint8Array[]): Promise<void> => {
    const numbered = records.map((data, index) => ({ data, number: skip + count + index + 1 }))
    unknown = records.length
    const results = await inParallel(
      numbered,
      IN_FLIGHT,
      async ({ data, number }) =>
        await stream.append(asStored(data), { id: number === 1 ? id : `${id}/${number}`, ack, sign, signal })
    )
    unknown = 0
    count += results.length
    repeated += results.filter(result => result.repeated).length
    if (tokens) {
      await output.write(results.map(result => `${output.isJson ? JSON.stringify(result) : result.token}\n`).join(''))
    }
  }
  const summary = (): string =>
    `appended ${formatCount(count - repeated, 'record')}, and left out ${formatCount(repeated, 'repeat')}`

  try {
    for await (const lines of input.blocks()) {
      const records: Uint8Array[] = []
      try {
        lines.forEach(line => records.push(toData(line)))
      } finally {
        await appendAll(records) // The lines before a malformed one are written too.
      }
    }
  } catch (err) {
    const place = input.placeOf(count)
    const isOfNextLine = unknown === 0 && (err instanceof TooLargeError || err instanceof MalformedRecordError)
    throw new UnfinishedError(err, [
      `${summary()}${count === 0 || place == null ? '' : `, up to line ${place.number} of ${place.source}`}`,
      ...unknown === 0 ? [] : [`up to ${unknown} more may have been written`],
      'to continue, repeat the command with the same --id, which writes no record twice',
      ...isOfNextLine ? [`to skip the failed line and all before it, add --skip-lines ${skip + count + 1}`] : []
    ], { appended: count - repeated, repeated, unknown, skip: skip + count })
  }
  await output.summary({ appended: count - repeated, repeated }, [summary()], tokens)
}
