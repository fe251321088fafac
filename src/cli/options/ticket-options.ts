import { durationOf, TIME_WORDS } from '../../base/times.js'
import { textOption } from '../syntax/arguments.js'
import { parseUntil } from '../syntax/place.js'
import { UsageError } from '../syntax/usage-error.js'

const EXPIRES_MS_MIN = 60_000
const EXPIRES_MS_MAX = 365 * 24 * 60 * 60_000

/** when a ticket expires, in ms from now */
export const expiresOption = textOption(
  `when it expires: a duration from now such as 30min or 7d, or ${TIME_WORDS} [default: 1h]`,
  text => {
    const ms = durationOf(text) ?? parseUntil(text).getTime() - Date.now()
    if (ms < EXPIRES_MS_MIN || ms > EXPIRES_MS_MAX) {
      throw new UsageError(`invalid time ${text}: expected a minute to a year from now`)
    }
    return ms
  }
)
