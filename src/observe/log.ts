/**
 * Logs to `DEBUG`, like libp2p, and line by line to a sink. Errors are logged with their stacks. A failure whose
 * cause is temporary, such as a timeout or an election, is a warning with only its reason.
 */
import { format } from 'node:util'
import { logger } from '@libp2p/logger'
import { isTemporary } from '../base/errors.js'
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
  const at = (level: LogLevel) => (text: string, ...args: unknown[]): void => {
    if (debug.enabled) {
      debug('%s', inWords(text, args))
    }
    write(level, text, args)
  }
  const warn = at('warn')

  return Object.assign(at('info'), {
    warn,
    error: (text: string, ...args: unknown[]) => {
      if (args.some(isTemporary)) {
        warn(text, ...args)
      } else {
        debug.error(text, ...args)
        write('error', text, args)
      }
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
