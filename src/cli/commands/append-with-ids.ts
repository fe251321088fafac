/** Implements `append --id`, which makes it harmless to run the same command again. */
import { inParallel } from '../../base/in-parallel.js'
import { formatCount } from '../syntax/sizes.js'
import { ID_LENGTH_MAX } from '../../client/write/write-options.js'
import { asStored } from '../../client/write/record-input.js'
import type { AppendOptions, Stream } from '../../api/surface.js'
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

/** Appends the first line with the given id, and each later line with that id, a slash and the line's number. */
export async function appendWithIds (
  stream: Stream,
  input: AsyncIterable<readonly Uint8Array[]>,
  { id, skip, tokens, toData, ack, sign }: IdArguments,
  signal: AbortSignal,
  output: Output
): Promise<void> {
  let count = 0
  let repeated = 0
  for await (const lines of input) {
    const records = lines.map((line, index) => ({ data: toData(line), number: skip + count + index + 1 }))
    const results = await inParallel(
      records,
      IN_FLIGHT,
      async ({ data, number }) =>
        await stream.append(asStored(data), { id: number === 1 ? id : `${id}/${number}`, ack, sign, signal })
    )
    count += results.length
    repeated += results.filter(result => result.repeated).length
    if (tokens) {
      await output.write(results.map(result => `${output.isJson ? JSON.stringify(result) : result.token}\n`).join(''))
    }
  }
  const appended = count - repeated
  await output.summary({ appended, repeated }, [
    `appended ${formatCount(appended, 'record')}, and left out ${formatCount(repeated, 'repeat')}`
  ], tokens)
}
