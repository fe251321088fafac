/** Formats the log: as text lines, or as one JSON object per line. */
import { onOneLine, withVisibleControls } from '../base/visible.js'
import { LOG_LEVELS } from './levels.js'
import type { LogLevel } from './levels.js'

export interface LogLine {
  readonly level: LogLevel
  /** name of the node that logs, once it has one */
  readonly node?: string | undefined
  /** the number of the cell that logs, if the node has several */
  readonly cell?: number | undefined
  /** the component that logs, such as `node`, `members` or `catalog` */
  readonly part: string
  readonly message: string
  /** of an error */
  readonly stack?: string
}

/** must not throw */
export type LogSink = (line: LogLine) => void

/** Creates a sink that writes lines of this level and above, as text or JSON. */
export function logLines (
  write: (line: string) => void,
  options: { readonly level: LogLevel, readonly json: boolean, readonly now?: () => Date }
): LogSink {
  const { level: least, json, now = () => new Date() } = options

  return ({ level, node, cell, part, message, stack }) => {
    if (LOG_LEVELS.indexOf(level) > LOG_LEVELS.indexOf(least)) {
      return
    }
    const time = now().toISOString()
    const source = cell == null ? part : `cell ${cell} ${part}`
    // many messages contain text of other nodes: a line break in it must not create a line that looks like the node's
    // own
    const text = json
      ? JSON.stringify({ time, level, node, cell, part, message, stack })
      : `${time} ${level} ${source}: ${onOneLine(message)}${
        stack == null ? '' : `\n${stack.replaceAll(/\n\s*/g, '\n    ')}`
      }`
    write(`${withVisibleControls(text)}\n`)
  }
}
