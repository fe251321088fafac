/**
 * A node with `--log-format json` writes nothing else to standard error, whatever ends it: a collector would lose
 * other lines.
 */
import { logLines } from '../../observe/log-lines.js'
import type { Writable } from 'node:stream'
import type { LogSink } from '../../observe/log-lines.js'

/** Returns whether a command line or its variables ask for `--log-format json`, also if the rest can't be parsed. */
export function asksForJsonLog (args: readonly string[], env: Readonly<Record<string, string | undefined>>): boolean {
  const at = args.findIndex(arg => arg === '--log-format' || arg.startsWith('--log-format='))
  if (at !== -1) {
    return args[at] === '--log-format=json' || (args[at] === '--log-format' && args[at + 1] === 'json')
  }

  // The variable applies to a node, but not to commands such as `node list`.
  return env.CATENARY_LOG_FORMAT === 'json' && args[0] === 'node' && (args[1] ?? '-').startsWith('-')
}

/** Returns a log that writes every line, whatever `--log-level` is: it is for what a person would see in any case. */
export function jsonLogTo (stderr: Writable): LogSink {
  return logLines(line => {
    stderr.write(line)
  }, { level: 'debug', json: true })
}

/** Logs the warnings of this process, and the error that ends it, in place of what Node.js would print. */
export function logProcessEvents (stderr: Writable, cell?: number): void {
  const log = jsonLogTo(stderr)
  process.removeAllListeners('warning') // Node.js prints them in the first one
  process.on('warning', ({ name, message, stack }) => {
    log({ level: 'error', cell, part: 'process', message: `${name}: ${message}`, stack })
  })
  process.on('uncaughtException', (err: unknown) => {
    const { message, stack } = err instanceof Error ? err : new Error(String(err))
    log({ level: 'error', cell, part: 'process', message: `exiting because of an unexpected error: ${message}`, stack })
    process.exit(1)
  })
}
