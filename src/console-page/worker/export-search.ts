/** Collects all records of a search in a file, which `append --records` and other tools read. */
import { InvalidArgumentError } from '../../base/errors.js'
import { shell } from '../../base/shell.js'
import { onlyGiven } from '../../base/undefined-options.js'
import { ANY_HORIZON } from '../../client/read/stream-reads.js'
import { matcher } from './rows.js'
import { positionOf, whereOf } from './search-plan.js'
import type { Stream } from '../../api/stream.js'
import type { Search } from '../view/address.js'

/** The browser has the whole file in memory. */
const EXPORT_MIB_MAX = 256

/** Returns the lines that `read --json` prints. A majority has confirmed them. @throws {InvalidArgumentError} */
export async function exportSearch (stream: Stream, search: Search, signal: AbortSignal): Promise<Blob> {
  const { name, settings } = stream
  const isWanted = matcher(search, settings.content === 'records')
  const from = search.from === '' ? undefined : positionOf(search.from)
  const where = whereOf(search, settings)
  const lines: string[] = []
  let length = 0
  for await (const record of stream.stream(onlyGiven({ where, from, fresh: true, horizon: ANY_HORIZON, signal }))) {
    if (isWanted(record)) {
      const line = record.toLine()
      lines.push(line)
      length += line.length
    }
    if (length > EXPORT_MIB_MAX * 2 ** 20) {
      throw new InvalidArgumentError(
        `they have more than ${EXPORT_MIB_MAX} MiB. Narrow the search, or use ${shell`catenary read ${name} --json`}`
      )
    }
  }

  return new Blob(lines, { type: 'application/jsonl' })
}
