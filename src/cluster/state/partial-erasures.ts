/**
 * The requests whose erasures lack their last request. An erasure can need several requests, and its client may die
 * between them. The state keeps them until the erasure is repeated, however old they get.
 */
import { CatalogFullError } from '../../base/errors.js'
import { ERASURES_MAX } from '../../protocols/admin/service.js'
import { allPartitionsOf } from './partitions.js'
import { streams } from './streams.js'
import type { Height } from '../../chain/index.js'
import type { PartialRequest } from '../../chain/pb/catalog.pb.js'
import type { ApplyContext } from './catalog-module.js'

/** by the heights of the requests, ascending */
export type PartialRequests = Map<Height, PartialRequest>

/** Refuses another partial request of a peer that has too many. Another peer can still repeat its erasures. */
export function checkRoomForPartial (partial: PartialRequests, peer: string): CatalogFullError | undefined {
  const isFull = partial.size >= ERASURES_MAX &&
    [...partial.values()].filter(({ by }) => by === peer).length >= ERASURES_MAX

  return isFull ? new CatalogFullError("requests of one key's interrupted erasures", ERASURES_MAX) : undefined
}

/**
 * Records that a request is the last one of its erasure, which may also repeat an interrupted one.
 *
 * @param ownFirst - the height of the first request of its erasure, if that has several
 */
export function complete (
  partial: PartialRequests,
  last: Omit<PartialRequest, 'first'>,
  ownFirst: Height | undefined,
  context: ApplyContext
): void {
  if (partial.size === 0) {
    return
  }
  const partitions = new Set(allPartitionsOf(context.part(streams), last.stream))
  const isOfAll = last.isOfPartition !== true || partitions.size === 1
  for (const earlier of partial.values()) {
    const isOwn = earlier.first === ownFirst && earlier.by === last.by
    const isRepeat = last.reference === earlier.reference &&
      (isOfAll || (earlier.isOfPartition === true && earlier.stream === last.stream))
    if (partitions.has(earlier.stream) && isOwn) {
      partial.delete(earlier.height)
    } else if (partitions.has(earlier.stream) && isRepeat) {
      partial.set(earlier.height, { ...earlier, repeatedBy: last.height })
    }
  }
}

/** Forgets the requests whose repeats have become due. */
export function dropRepeated (partial: PartialRequests, due: readonly Height[]): void {
  const lastRequests = new Set(due.filter(height => !partial.has(height)))
  if (lastRequests.size === 0) {
    return
  }
  for (const { height, repeatedBy = -1 } of partial.values()) {
    if (lastRequests.has(repeatedBy)) {
      partial.delete(height)
    }
  }
}

/** Forgets a canceled request. If it belongs to a repeat, the interrupted erasure needs another one. */
export function cancelPartial (
  partial: PartialRequests,
  canceled: Omit<PartialRequest, 'first'>,
  context: ApplyContext
): void {
  partial.delete(canceled.height)
  const partitions = new Set(allPartitionsOf(context.part(streams), canceled.stream))
  for (const { repeatedBy = -1, ...earlier } of partial.values()) {
    if (canceled.height <= repeatedBy && canceled.reference === earlier.reference && partitions.has(earlier.stream)) {
      partial.set(earlier.height, earlier)
    }
  }
}
