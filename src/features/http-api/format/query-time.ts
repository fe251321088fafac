/** The library takes a time without an offset as local. An HTTP client can't know a node's zone, so it means UTC. */
import { InvalidArgumentError } from '../../../base/errors.js'
import { shown } from '../../../base/options.js'

const DATE = /^\d{4}-\d\d-\d\d/
const AFTER_DATE = /^(?:(?<clock>[T ]\d\d:\d\d(?::\d\d(?:\.\d{1,9})?)?)(?<offset>Z|[+-]\d\d:\d\d)?)?$/i

/**
 * Returns a date or a time with an offset, and any other position unchanged.
 *
 * @throws {InvalidArgumentError} if only the beginning of the text is a date
 */
export function withOffset (position: string): string {
  const [date] = DATE.exec(position) ?? []
  if (date == null) {
    return position
  }
  const parts = AFTER_DATE.exec(position.slice(date.length))
  if (parts == null) {
    throw new InvalidArgumentError(
      `${shown(position)} is not a time such as 2030-01-31T12:00Z. In a URL, write the offset +02:00 as %2B02:00`
    )
  }
  const { clock = 'T00:00', offset = 'Z' } = parts.groups!

  return date + clock + offset
}
