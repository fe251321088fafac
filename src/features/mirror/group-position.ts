import { formatCount } from '../../base/format-count.js'
import type { PartitionOffsets } from './types.js'

/** Finds out whether a group would continue with the same record in a partition's copy as in the source. */
export class GroupPosition {
  /** the offset in the copy at which the group has to continue, once all records were passed to `add` */
  rightOffset: number
  /** the number of records that the group hasn't read, and that the copy has deleted */
  lost = 0
  readonly #inSource: number
  readonly #inCopy: number | undefined
  readonly #copy: PartitionOffsets
  #skipped = 0
  #repeated = 0

  /** @param inCopy - the group's committed offset in the copy; undefined if it has none */
  constructor (readonly group: string, inSource: number, inCopy: number | undefined, copy: PartitionOffsets) {
    this.rightOffset = copy.end
    this.#inSource = inSource
    this.#inCopy = inCopy
    this.#copy = copy
  }

  /** Returns true if the group has yet to read the source's record at this offset. */
  isUnread (sourceOffset: number): boolean {
    return sourceOffset >= this.#inSource
  }

  /** Notes both offsets of a record. An offset is undefined if its side has deleted the record. */
  add (sourceOffset: number | undefined, copyOffset: number | undefined): void {
    const isUnread = sourceOffset != null && this.isUnread(sourceOffset)
    if (copyOffset == null) {
      this.lost += Number(isUnread)
      return
    }
    const wouldBeRead = copyOffset >= (this.#inCopy ?? 0)
    if (isUnread) {
      this.rightOffset = Math.min(this.rightOffset, copyOffset)
    }
    this.#skipped += Number(isUnread && !wouldBeRead)
    this.#repeated += Number(!isUnread && wouldBeRead)
  }

  /** Returns what is wrong with the group's offset in the copy; undefined if nothing is. */
  problem (): string | undefined {
    const inCopy = this.#inCopy
    if (inCopy == null) {
      return `Group ${this.group} has no offset in the copy, and needs ${this.rightOffset}`
    }
    const offsets = `Its offset in the copy is ${inCopy}, and should be ${this.rightOffset}`
    if (this.#skipped > 0) {
      return `Group ${this.group} would skip ${formatCount(this.#skipped, 'record')}. ${offsets}`
    }
    if (this.#repeated > 0) {
      return `Group ${this.group} would repeat ${formatCount(this.#repeated, 'record')}. ${offsets}`
    }
    const isInRange = inCopy >= this.#copy.start && inCopy <= this.#copy.end

    return isInRange ? undefined : `Group ${this.group} is outside the partition. ${offsets}`
  }
}
