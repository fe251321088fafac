/** Compares the acknowledged blocks with the stream. Pure, so that tests can show that it detects violations. */

/** One line of a writer, where it is in the stream. */
export interface PlacedLine {
  readonly writer: string
  /** number of the line among its writer's, from 1 */
  readonly sequence: number
  readonly height: number
  readonly token: string
}

/** A line as it was read. */
export interface FoundLine extends PlacedLine {
  /** token of the line that had to come before it, of a conditional append; `empty` if none had to */
  readonly after?: string
}

export interface LineFindings {
  readonly acknowledged: number
  readonly found: number
  /** acknowledged but missing, found at another position, or skipped although its writer's later lines exist */
  readonly lost: readonly string[]
  readonly duplicated: readonly string[]
  readonly outOfOrder: readonly string[]
}

/** findings of a kind that are reported individually; the rest are counted */
const EXAMPLES_MAX = 20

/** One stream's lines: first all that were acknowledged, then all that were found, as they were read. */
export class LineChecker {
  readonly #acked = new Map<string, PlacedLine>()
  readonly #seen = new Map<string, FoundLine>()
  readonly #last = new Map<string, number>()
  readonly #duplicated: string[] = []
  readonly #outOfOrder: string[] = []
  #before: FoundLine | undefined

  acknowledged (line: PlacedLine): void {
    const other = this.#acked.get(keyOf(line))
    if (other != null && (other.height !== line.height || other.token !== line.token)) {
      this.#duplicated.push(`${describe(line)} was acknowledged at height ${other.height} too`)
    }
    this.#acked.set(keyOf(line), line)
  }

  found (line: FoundLine): void {
    const { writer, sequence, height, after } = line
    const before = this.#before
    this.#before = line
    if (before != null && height <= before.height) {
      this.#outOfOrder.push(`${describe(line)} comes after height ${before.height}`)
    }
    if (after != null && after !== (before?.token ?? 'empty')) {
      this.#outOfOrder.push(
        `${describe(line)} should come right after ${after}, not after ${before?.token ?? 'nothing'}`
      )
    }

    const twin = this.#seen.get(keyOf(line))
    if (twin != null) {
      this.#duplicated.push(`${describe(line)} is at height ${twin.height} too`)
      return
    }
    this.#seen.set(keyOf(line), line)

    const last = this.#last.get(writer) ?? 0
    if (sequence < last) {
      this.#outOfOrder.push(`${describe(line)} comes after line ${last}`)
    }
    this.#last.set(writer, Math.max(last, sequence))
  }

  /** To be called when all was read. */
  findings (): LineFindings {
    const lost: string[] = []
    for (const line of this.#acked.values()) {
      const found = this.#seen.get(keyOf(line))
      if (found == null) {
        lost.push(`${describe(line)} was acknowledged but is missing`)
      } else if (found.height !== line.height || found.token !== line.token) {
        lost.push(
          `${describe(line)} was acknowledged as ${line.token} and is at height ${found.height} as ${found.token}`
        )
      }
    }
    // a conditional append that is refused leaves its number unused: its writers may skip
    const conditional = new Set([...this.#seen.values()].filter(line => line.after != null).map(line => line.writer))
    for (const [writer, last] of this.#last) {
      for (let sequence = 1; sequence < last && !conditional.has(writer); sequence++) {
        const key = keyOf({ writer, sequence })
        if (!this.#seen.has(key) && !this.#acked.has(key)) {
          lost.push(`${writer} line ${sequence} is missing, but line ${last} exists`)
        }
      }
    }

    return {
      acknowledged: this.#acked.size,
      found: this.#seen.size,
      lost,
      duplicated: this.#duplicated,
      outOfOrder: this.#outOfOrder
    }
  }
}

/** The first of many, for people. */
export function examplesOf (findings: readonly string[]): string[] {
  const more = findings.length - EXAMPLES_MAX

  return more > 0 ? [...findings.slice(0, EXAMPLES_MAX), `and ${more} more`] : [...findings]
}

function keyOf ({ writer, sequence }: Pick<PlacedLine, 'writer' | 'sequence'>): string {
  return `${writer} ${sequence}`
}

function describe ({ writer, sequence, height }: PlacedLine): string {
  return `${writer} line ${sequence} at height ${height}`
}
