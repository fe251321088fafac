/** What a node's metrics of the last hour say about its state. */
import type { Series } from '../../protocols/observe/service.js'

/** Work that takes a while, counted in segments. */
export interface Progress {
  readonly left: number
  /** the most that were left since it began */
  readonly of: number
  /** at the pace so far; undefined until some of it is done */
  readonly leftMs: number | undefined
}

export interface Health {
  readonly capacityBytes: number
  /** when no disk space will be left at the rate of the last hour; undefined if it doesn't shrink */
  readonly fullInMs: number | undefined
  /** the 99th percentile of syncs that is typical of the last minutes */
  readonly syncSeconds: number
  /** the highest share that the node uses of any limit of its process */
  readonly limitShare: number
  /** appends that were rejected within the last minutes */
  readonly refused: number
  /** answers of other nodes within the last hour that failed verification */
  readonly invalidAnswers: number
  readonly missingSegments: number
  readonly lastCopies: number
  readonly erasureSeconds: number
  /** time since the request of the oldest erasure that waits for a backup, a stream with copies or a person */
  readonly unfinishedErasureSeconds: number
  /** for how long committed transactions have been waiting for their streams */
  readonly decidedSeconds: number
  /** how long the oldest segment has waited for the archive */
  readonly archiveSeconds: number
  /** archived segments without a valid object */
  readonly damagedObjects: number
  readonly hasInvalidClaim: boolean
  readonly unusualErasures: number
  /** the highest used share of one of the catalog's limits */
  readonly catalogShare: number
  /** how long a compaction has been overdue */
  readonly compactionSeconds: number
  /** times within the last hour that a group may have missed tombstones */
  readonly missedDeletes: number
  /** the age of the backup whose last complete run is the oldest; 0 if there is none, undefined before any sample */
  readonly backupAgeMs: number | undefined
  /** for how long the node has been unable to download the keys of the token issuer */
  readonly issuerSeconds: number
  /** the time until a certificate for Kafka clients expires; undefined if the node has none */
  readonly certificateSeconds: number | undefined
  /** for how long the node hasn't been connected to all others */
  readonly awayMs: number
  /** `leftBytes` is estimated from the segments that were copied so far */
  readonly copying: Progress & { readonly leftBytes: number | undefined } | undefined
  readonly scrubbing: Progress | undefined
}

/** the time that the alerts' rates cover */
const RECENT_MS = 5 * 60_000
/** a shorter history predicts nothing about a day */
const TREND_MS_MIN = 15 * 60_000
/** a single slow sync isn't a slow disk */
const SYNC_INTERVALS_MIN = 6

export function healthOf ({ values, everyMs }: Series): Health {
  const all = (name: string): Float32Array => values.get(`catenary_${name}`) ?? new Float32Array(0)
  const known = (name: string, ms = Infinity): Float32Array =>
    all(name).slice(-Math.ceil(ms / everyMs)).filter(value => !Number.isNaN(value))
  const last = (name: string): number => all(name).at(-1) || 0
  const grown = (name: string, ms: number): number =>
    known(name, ms).reduce((sum, rate) => sum + rate, 0) * everyMs / 1000
  /** the last value of each series of a gauge with a label */
  const lastOfEach = (name: string): number[] =>
    [...values].filter(([key]) => key.startsWith(`catenary_${name}:`)).map(([, series]) => series.at(-1) ?? NaN)
      .filter(value => !Number.isNaN(value))
  /** the newest values, as far back as they are above 0 */
  const run = (name: string): Float32Array => all(name).slice(all(name).findLastIndex(value => !(value > 0)) + 1)
  const progress = (name: string): Progress | undefined => {
    const lefts = run(name)
    const left = last(name)
    const of = Math.max(...lefts)
    const tookMs = (lefts.length - 1 - lefts.indexOf(of)) * everyMs

    return left === 0 ? undefined : { left, of, leftMs: left === of ? undefined : tookMs * left / (of - left) }
  }

  const room = known('free_bytes')
  const trendMs = (room.length - 1) * everyMs
  const used = (room[0] ?? 0) - (room.at(-1) ?? 0)
  const syncs = known('sync_seconds', RECENT_MS).sort()
  const certificates = lastOfEach('kafka_certificate_left_seconds')
  const backupAges = lastOfEach('backup_age_seconds')
  const copying = progress('repairs_pending')
  const copyingMs = run('repairs_pending').length * everyMs
  const copies = grown('repairs_total', copyingMs)

  return {
    capacityBytes: last('capacity_bytes'),
    fullInMs: trendMs < TREND_MS_MIN || used <= 0 ? undefined : room.at(-1)! / used * trendMs,
    syncSeconds: syncs.length < SYNC_INTERVALS_MIN ? 0 : syncs[syncs.length >> 1]!,
    limitShare: Math.max(0, ...lastOfEach('system_limit_usage_ratio')),
    refused: Math.round(grown('busy_total', RECENT_MS)),
    invalidAnswers: Math.round(grown('invalid_data_total', Infinity)),
    missingSegments: last('missing_segments'),
    lastCopies: last('last_copies'),
    erasureSeconds: last('erasures_oldest_seconds'),
    unfinishedErasureSeconds: last('erasures_unfinished_seconds'),
    decidedSeconds: last('transaction_decided_seconds'),
    archiveSeconds: last('archive_oldest_waiting_seconds'),
    damagedObjects: last('archive_damaged_segments'),
    hasInvalidClaim: last('archive_invalid_claim') > 0,
    unusualErasures: last('erasures_immediate'),
    catalogShare: Math.max(0, ...lastOfEach('catalog_usage_ratio')),
    compactionSeconds: last('compaction_overdue_seconds'),
    missedDeletes: Math.round(grown('group_missed_deletes_total', Infinity)),
    backupAgeMs: room.length === 0 ? undefined : Math.max(0, ...backupAges) * 1000,
    issuerSeconds: Math.max(0, ...lastOfEach('kafka_issuer_failing_seconds')),
    certificateSeconds: certificates.length === 0 ? undefined : Math.min(...certificates),
    awayMs: run('members:no').length * everyMs,
    copying: copying && {
      ...copying,
      leftBytes: copies === 0 ? undefined : copying.left * grown('repaired_bytes_total', copyingMs) / copies
    },
    scrubbing: progress('scrub_pending')
  }
}
