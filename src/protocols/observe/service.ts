import type { SegmentId, Settings, StreamId } from '../../chain/index.js'
import type { NodeStatus } from '../admin/service.js'

export interface WatchRequest {
  /** cursor of the last answer @default everything */
  readonly since?: string
  /** longest wait for a change */
  readonly waitMs: number
  /** shortest wait if only heights and sizes have changed, which they do all the time @default 0 */
  readonly progressMs?: number
}

export interface StatusChanges {
  /** passed to the next request */
  readonly cursor: string
  /** the status, with only those shards that have changed; undefined if nothing has changed in time */
  readonly status?: NodeStatus
  /** true if the status has all shards, and replaces everything that is known of the node */
  readonly isAll: boolean
  /** segments whose shards are no longer part of the status */
  readonly gone: readonly SegmentId[]
}

/** A value for each of several consecutive intervals. */
export interface Series {
  /** when the last interval ended, in ms since 1970: a multiple of `everyMs` */
  readonly endMs: number
  readonly everyMs: number
  /** number of intervals */
  readonly count: number
  /** by the name of a metric or the id of a stream, the oldest first; NaN where the value is unknown */
  readonly values: ReadonlyMap<string, Float32Array>
}

export interface SeriesRequest {
  /** only intervals that ended later, in ms since 1970 */
  readonly afterMs: number
}

export interface StreamSize {
  readonly stream: StreamId
  /** of one copy */
  readonly bytes: number
  /** all limits are 0 if the stream keeps everything */
  readonly retention: NonNullable<Settings['retention']>
}

/** A line of a node's log. */
export interface ObservedLine {
  /** grows by one with each line since the node has started */
  readonly number: number
  readonly atMs: number
  readonly level: 'error' | 'info'
  /** the component that has logged it */
  readonly part: string
  readonly message: string
}
