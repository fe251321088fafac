/**
 * Logs to `DEBUG`, like libp2p, and line by line to a sink. Errors are logged with their stacks, temporary problems
 * only with their reasons.
 */
import { format } from 'node:util'
import { logger } from '@libp2p/logger'
import type { LogLevel } from './levels.js'
import type { LogSink } from './log-lines.js'
import type { Logger } from '../base/log.js'

/** Creates the logger of a component. */
export function partLogger (part: string, sink: LogSink = () => {}): Logger {
  const debug = logger(`catenary:${part}`)
  const write = (level: LogLevel, text: string, args: readonly unknown[]): void => {
    const error = args.find(arg => arg instanceof Error)
    sink({
      level,
      part,
      message: inWords(text, args),
      ...level === 'error' && error?.stack != null ? { stack: error.stack } : {}
    })
  }
  const log = (text: string, ...args: unknown[]): void => {
    if (debug.enabled) {
      debug('%s', inWords(text, args))
    }
    write('info', text, args)
  }

  return Object.assign(log, {
    error: (text: string, ...args: unknown[]) => {
      debug.error(text, ...args)
      write('error', text, args)
    },
    trace: (text: string, ...args: unknown[]) => {
      debug.trace(text, ...args)
      write('debug', text, args)
    }
  })
}

function inWords (text: string, args: readonly unknown[]): string {
  return format(text.replaceAll('%e', '%s'), ...args.map(arg => arg instanceof Error ? arg.message : arg))
}
