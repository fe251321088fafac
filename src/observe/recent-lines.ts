import { onOneLine } from '../base/visible.js'
import { LINES_MAX } from '../chain/pb/options.pb.js'
import type { LogLine } from './log-lines.js'

const LINE_LENGTH_MAX = 512

export interface RecentLine {
  /** grows by one with each line */
  readonly number: number
  readonly atMs: number
  readonly level: 'error' | 'warn' | 'info'
  readonly part: string
  readonly message: string
}

/** Keeps the newest lines of a log, except for those of the level `debug`. */
export class RecentLines {
  readonly #lines: RecentLine[] = []
  #count = 0

  add ({ level, part, message }: LogLine, atMs: number): void {
    if (level !== 'debug') {
      this.#lines[this.#count % LINES_MAX] = {
        number: ++this.#count,
        atMs,
        level,
        part,
        message: onOneLine(message.slice(0, LINE_LENGTH_MAX))
      }
    }
  }

  /** Returns the lines with higher numbers than this one, the oldest first. */
  after (number: number): RecentLine[] {
    return this.#lines.filter(line => line.number > number).sort((a, b) => a.number - b.number)
  }
}
