import type { Syntax } from '../syntax/syntax.js'

/** Adds the positional argument that names a stream. */
export const withStream = (cli: Syntax): Syntax<{ stream: string }> =>
  cli.positional('stream', { type: 'string', demandOption: true, describe: "the stream's name or id" })
