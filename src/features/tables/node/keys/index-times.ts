/** What the key index stores of the records' own times. */
import { BlockCursor, BlockKind, kindOf } from '../../../../chain/index.js'
import { ownTimeOf } from '../../../../chain/records/selector.js'
import type { Frame, Settings } from '../../../../chain/index.js'
import type { IndexForm } from '../../../../storage/segment-store.js'
import type { TimeBoundsBuilder } from '../../../../storage/segments/time-bounds.js'
import type { IndexedNames, IndexedSegment } from './index-pairs.js'

/** A node of a lower level would leave an erased record's time in an index. */
const TIMES_LEVEL = 4

/** Returns what the indexes of a stream have to have at a level of the cluster. */
export function indexFormOf ({ tag }: IndexedNames, level: number): IndexForm {
  return { tag, hasTimes: level >= TIMES_LEVEL }
}

/** Adds the own times of the records in a segment's frames. Erased records have none. */
export function addTimes (times: TimeBoundsBuilder, frames: readonly Frame[], segment: IndexedSegment): void {
  if (!holdsRecords(segment.settings)) {
    return
  }
  for (const frame of frames.filter(({ kind }) => kind === BlockKind.data)) {
    const { bytes, timestamp } = frame
    for (const cursor = new BlockCursor(frame); cursor.next();) {
      if (!cursor.isErased) {
        times.add(cursor.height - segment.baseHeight, ownTimeOf(bytes, timestamp, cursor.dataOffset))
      }
    }
  }
}

/** A companion is only searched by keys, each of which has one record there. */
function holdsRecords ({ name }: Pick<Settings, 'name'>): boolean {
  return kindOf(name).holds !== 'survivors'
}
