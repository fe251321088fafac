import { InvalidArgumentError, RecordNotFoundError } from '../../../base/errors.js'
import { custom, Options, shown } from '../../../base/options.js'
import { CALL_TABLE } from '../../../client/options.js'
import { futureTime } from '../../../client/validators.js'
import { wholeNameOf } from '../../../chain/index.js'
import { LINK_MS_MAX, LINK_PARAMETER, signLink } from '../../logins/signed-link.js'
import { formatOffset } from '../format/offset.js'
import { stateIn, unlessExpired } from '../keys/key-state.js'
import type { OptionTable } from '../../../base/options.js'
import type { Timestamp } from '../../../chain/index.js'
import type { CallOptions } from '../../../client/options.js'
import type { Partitions } from '../../../client/partitions/partitions.js'
import type { StreamRecord } from '../../../client/read/stream-record.js'

const DEFAULT_MS = 60 * 60_000

export interface LinkOptions extends CallOptions {
  /**
   * expiry, at most a day from now: a Date, microseconds since 1970, or text such as `15min`
   * @default an hour from now
   */
  readonly until?: Date | Timestamp | string
}

const LINK_OPTIONS = new Options(
  'link',
  { ...CALL_TABLE, until: futureTime.notUndefined('let the link last for an hour') } satisfies OptionTable<LinkOptions>
)
/** A URL's path can't have the other keys, because browsers resolve dots, and escapes are UTF-8. */
const keyInPath = custom<string>(
  'text other than "", "." and ".."',
  value => typeof value === 'string' && value.isWellFormed() && !['', '.', '..'].includes(value)
)

/** Finds the latest record of a key, like a table. */
interface LatestRecords {
  get(key: string, options: CallOptions): Promise<StreamRecord | undefined>
}

/** Returns the path and query at which the HTTP API serves a key to the holder of a new link. */
export async function linkPath (
  parts: Partitions,
  table: LatestRecords,
  given: string,
  options: LinkOptions | undefined
): Promise<string> {
  const { connector: { signer }, options: { clock } } = parts.context
  const { id: stream, settings } = parts.first
  const key = keyInPath.needed.check(given, 'link: key')
  const { until, signal } = LINK_OPTIONS.of(options)
  const nowMs = Math.floor(clock.nowMicros() / 1000)
  const untilMs = until == null ? nowMs + DEFAULT_MS : millisecondsOf(until)
  if (untilMs <= nowMs || untilMs > nowMs + LINK_MS_MAX) {
    throw new InvalidArgumentError(`link: until must be within a day from now, got ${new Date(untilMs).toISOString()}`)
  }
  const latest = await table.get(key, { signal })
  const state = latest && unlessExpired(stateIn(latest), nowMs)
  if (latest == null || state == null) {
    throw new RecordNotFoundError(`the path of the key ${shown(key)}. A link needs a key that a PUT has created`)
  }
  const { created } = state
  const offset = formatOffset(parts.at(latest.partition).id, { height: created, horizon: 0, created })
  const link = await signLink(signer, { stream, key, offset, untilMs })

  return `/v1/stream/${encodeURIComponent(wholeNameOf(settings))}/${encodeURIComponent(key)}?${LINK_PARAMETER}=${link}`
}

function millisecondsOf (time: Date | Timestamp): number {
  return time instanceof Date ? time.getTime() : Math.floor(time / 1000)
}
