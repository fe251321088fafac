import { resolve } from 'node:path'
import { parseToken, TOKEN_LENGTH } from '../../chain/index.js'
import { parseFuture, parsePast, TIME_WORDS } from '../../base/times.js'
import { parseHeights } from '../../client/partitions/position.js'
import { asUsage, UsageError } from './usage-error.js'
import type { InvalidTokenError } from '../../base/errors.js'
import type { From } from '../../api/surface.js'

/** Microseconds since 1970, as `--json` prints times, are at least this since 2001; no stream is as high. */
const MICROSECONDS_FROM = 1e15

/** The forms of a position, for help and errors. */
export const POSITION_WORDS =
  `start, end, a height, a token, heights by partition such as 0:120,1:77, an age such as 24h, or ${TIME_WORDS}`

/**
 * Parses a position in a stream; a number of 16 digits or more is a time, as `--json` prints it. @throws {UsageError}
 */
export function parsePlace (text: string): From {
  if (text === 'start' || text === 'end' || asUsage(() => parseHeights(text)) != null) {
    return text
  }
  if (/^\d+$/.test(text)) {
    const height = Number(text)
    if (!Number.isSafeInteger(height)) {
      throw new UsageError(`invalid height: ${text}`)
    }
    // a date has whole milliseconds: rounding down includes the block whose time was given
    return height < MICROSECONDS_FROM ? height : new Date(Math.floor(height / 1000))
  }
  if (text.length === TOKEN_LENGTH && text.startsWith('b')) {
    return checkToken(text)
  }

  const time = asUsage(() => parsePast(text))
  if (time == null) {
    throw new UsageError(`invalid position ${text}: expected ${POSITION_WORDS}`)
  }

  return time
}

/** Returns the URL or the path of a published log. */
export function logPlace (cwd: string, log: string): string {
  return /^https?:/.test(log) ? log : resolve(cwd, log)
}

/** Parses when something ends: a date, a time, or a duration from now. @throws {UsageError} */
export function parseUntil (text: string): Date {
  const until = asUsage(() => parseFuture(text))
  if (until == null) {
    throw new UsageError(`invalid time ${text}: expected a duration from now such as 90d, or ${TIME_WORDS}`)
  }

  return until
}

/** @throws {UsageError} naming the position of the error */
export function checkToken (text: string): string {
  try {
    parseToken(text)
    return text
  } catch (err) {
    const { reason, at } = err as InvalidTokenError
    throw new UsageError(`invalid token ${text}: ${reason}, at position ${at}`, { cause: err })
  }
}
