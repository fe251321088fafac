import { durationOf } from '../../base/times.js'
import { parseSize } from '../syntax/sizes.js'
import { UsageError } from '../syntax/usage-error.js'
import type { RetentionOptions } from '../../api/surface.js'

/** Parses `7d`, `50GiB` and `20segments`, each at most once, or `all`. @throws {UsageError} */
export function parseRetention (given: readonly string[]): RetentionOptions {
  if (given.length === 1 && given[0] === 'all') {
    return {}
  }

  const retention: { bytes?: number, ageMs?: number, segments?: number } = {}
  for (const text of given) {
    const [name, value] = parseOne(text)
    if (retention[name] != null) {
      throw new UsageError(`duplicate limit: ${text}`)
    }
    retention[name] = value
  }

  return retention
}

function parseOne (text: string): [name: keyof RetentionOptions, value: number] {
  const [name, value] = limitIn(text)
  if (value == null || !Number.isSafeInteger(value) || value < 1) {
    throw new UsageError(
      `invalid limit ${text}: expected an age such as 7d or 12h, a size such as 50GiB, a number such as 20segments, or all`
    )
  }

  return [name, value]
}

function limitIn (text: string): [name: keyof RetentionOptions, value: number | undefined] {
  const [, digits, unit = ''] = /^(\d+) ?([a-z]+)$/i.exec(text.trim()) ?? []
  const ms = durationOf(text)
  if (unit === 'segment' || unit === 'segments') {
    return ['segments', Number(digits)]
  }

  return ms == null && /b$/i.test(unit) ? ['bytes', parseSize(text)] : ['ageMs', ms]
}
