/**
 * The one interface of everything that can have erased data: a node's files, the archive, a backup, a stream with
 * copies. An erasure is done when no place returns an unfinished entry for it.
 */
import type { Height, HeightRange, StatedPlace, StreamId, Timestamp } from '../../chain/index.js'

export interface DataPlace {
  /**
   * Returns what this place has, or had, of the erased data of these partitions. Entries for other streams are ignored.
   *
   * @param streams - the partition that a report is about, and then those that have copies of it, the nearest first
   */
  entries(streams: readonly StreamId[]): Promise<readonly PlaceEntry[]> | readonly PlaceEntry[]
}

/** What one place says about one stream's data. Equal entries become one line of the report. */
export interface PlaceEntry extends Pick<StatedPlace, 'kind' | 'state'> {
  /** the stream whose erasures the entry concerns @default all streams */
  readonly stream?: StreamId | undefined
  /** @default the name of `about`, if the report's reader may see it */
  readonly name?: string
  /** the stream that has the data @default `stream` */
  readonly about?: StreamId
  /**
   * What was destroyed, or what is left, and the action it needs. It must not name a stream, because the reader may not
   * be allowed to know of it. In a command, `THE_STREAM` stands for the name of `about`.
   */
  readonly detail: string
  /** when the wait ends, or the data is no longer kept. The report adds ", until" and this time to `detail` */
  readonly until?: Timestamp | undefined
  /** only concerns the erasures that became due at this height in the catalog, or later @default 0 */
  readonly since?: Height
  /** only concerns the erasures that became due below this height in the catalog @default no limit */
  readonly below?: Height
  /** only concerns the erasures that name some of these heights of `stream` @default all */
  readonly heights?: HeightRange | undefined
  /** only concerns the request at this height in the catalog, which may be pending @default all */
  readonly request?: Height
  /** true if an erasure in `about` settles the entry for each erasure with the same reference @default false */
  readonly isSettledByErasure?: boolean
  /** that erasure must have searched this very partition after a trim to this height @default any counts */
  readonly trimmedTo?: Height
}

/** In the `detail` of an entry, this is replaced by the name of the whole stream that has the data. */
export const THE_STREAM = '%STREAM%'

/**
 * Describes the versions with erased data that a bucket keeps.
 *
 * @param lockedUntil - when their last lock ends; undefined if the bucket refuses the deletion for another reason
 */
export function describeRetained (lockedUntil: Timestamp | undefined): Pick<PlaceEntry, 'state' | 'detail' | 'until'> {
  if (lockedUntil != null) {
    return { state: 'kept', detail: "the bucket's object lock retains the data", until: lockedUntil }
  }
  const detail = 'the bucket refuses to delete earlier versions. Unless a lifecycle rule will expire them, an ' +
    'operator has to add such a rule, or allow s3:DeleteObjectVersion and remove any legal hold'

  return { state: 'action', detail }
}

/** Returns the entry for data that this node destroys without anyone's help. */
export function waitingFor (
  stream: StreamId | undefined,
  detail: string,
  more?: Pick<PlaceEntry, 'since' | 'heights'>
): PlaceEntry {
  return { kind: 'stream', state: 'waiting', stream, detail, ...more }
}
