import { InvalidArgumentError } from '../../../base/errors.js'
import { custom, Options } from '../../../base/options.js'
import { futureTime } from '../../../client/validators.js'
import { checkKeyIndex } from '../../../protocols/find/service.js'
import { wholeNameOf } from '../../../chain/index.js'
import { LINK_MS_MAX, LINK_PARAMETER, signLink } from '../signed-link.js'
import type { OptionTable } from '../../../base/options.js'
import type { Timestamp } from '../../../chain/index.js'
import type { Partitions } from '../../../client/partitions/partitions.js'

const DEFAULT_MS = 60 * 60_000

export interface LinkOptions {
  /**
   * expiry, at most a day from now: a Date, microseconds since 1970, or text such as `15min`
   * @default an hour from now
   */
  readonly until?: Date | Timestamp | string
}

const LINK_OPTIONS = new Options(
  'link',
  { until: futureTime.notUndefined('let the link last for an hour') } satisfies OptionTable<LinkOptions>
)
/** A URL's path can't have the other keys, because browsers resolve dots, and escapes are UTF-8. */
const keyInPath = custom<string>(
  'text other than "", "." and ".."',
  value => typeof value === 'string' && value.isWellFormed() && !['', '.', '..'].includes(value)
)

/** Returns the path and query at which the HTTP API serves a key to the holder of a new link. */
export async function linkPath (parts: Partitions, given: string, options: LinkOptions | undefined): Promise<string> {
  const { connector: { signer }, options: { clock } } = parts.context
  const { settings } = parts.first
  const key = keyInPath.needed.check(given, 'link: key')
  const { until } = LINK_OPTIONS.of(options)
  checkKeyIndex(settings)
  const signedMs = Math.floor(clock.nowMicros() / 1000)
  const untilMs = until == null ? signedMs + DEFAULT_MS : millisecondsOf(until)
  if (untilMs <= signedMs || untilMs > signedMs + LINK_MS_MAX) {
    throw new InvalidArgumentError(`link: until must be within a day from now, got ${new Date(untilMs).toISOString()}`)
  }
  const link = await signLink(signer, { stream: parts.first.id, key, signedMs, untilMs })

  return `/v1/stream/${encodeURIComponent(wholeNameOf(settings))}/${encodeURIComponent(key)}?${LINK_PARAMETER}=${link}`
}

function millisecondsOf (time: Date | Timestamp): number {
  return time instanceof Date ? time.getTime() : Math.floor(time / 1000)
}
