/** What a file of proofs covers, and the lines that say what it doesn't show. */
import { formatCount } from '../syntax/sizes.js'
import type { Height, Proven } from '../../chain/index.js'

/** Adds up the consecutive proofs of one file. */
export class Coverage {
  proofs = 0
  /** the heights `[from, to)` of all proofs */
  from: Height = 0
  to: Height = 0
  /** the number of records that have their data */
  records = 0
  erased = 0
  leftOut = 0

  /** true if the file proves one record, and nothing else */
  get isOneRecord (): boolean {
    return this.records === 1 && this.to === this.from + 1
  }

  add ({ from, to, records: blocks, erased, leftOut }: Proven): void {
    if (this.proofs === 0) {
      this.from = from
    }
    this.proofs++
    this.to = to
    this.records += blocks.length
    this.erased += erased.length
    this.leftOut += leftOut.length
  }

  /** Describes the range, and accounts for every record in it. */
  describe (): string {
    const { from, to, records, erased, leftOut } = this
    if (from === to) {
      return `no record, only the hash before height ${to}`
    }
    const heights = to === from + 1 ? `height ${from}` : `heights ${from} to ${to - 1}`

    return `${heights}: ${formatCount(records, 'record')} with data, ${erased} erased, ${leftOut} left out`
  }

  /**
   * Returns a line for each kind of record whose data the file lacks.
   *
   * @param file - what the lines call the file
   */
  uncheckedLines (file = 'the file'): string[] {
    const lines: string[] = []
    if (this.erased > 0) {
      lines.push(
        `not checked: ${
          formatCount(this.erased, 'record')
        } that ${file} marks as erased. Its author can put that mark on any record, so compare the erasures' statements`
      )
    }
    if (this.leftOut > 0) {
      lines.push(`not checked: ${formatCount(this.leftOut, 'record')} whose data ${file} leaves out`)
    }

    return lines
  }

  toJSON (): object {
    const { proofs, from, to, records, erased, leftOut } = this

    return { proofs, from, to, records, erased, leftOut }
  }
}

/** Returns the line for proofs that were verified without the stream's id. */
export function uncheckedStreamLine (name: string): string {
  return `not checked: the id of the stream. Anyone can create a cluster with a stream named ${name}. To check it, pass the id that you know: --stream <id>`
}
