import { named } from '../syntax/arguments.js'
import { defineCommand } from '../command.js'
import { archiveOptions, withArchive } from './backup/from-archive.js'
import { checkToken } from '../syntax/place.js'
import { valueOf } from '../input/records.js'
import { authorOption, authorsOf } from '../options/authors.js'
import type { Client } from '../../api/surface.js'
import type { Archive } from '../../features/backup/offline/index.js'
import type { LocalContext } from '../command.js'

export const command = defineCommand('fetch <token>', 'print one record', {
  example: '"$TOKEN"',
  options: cli =>
    cli.positional('token', { type: 'string', demandOption: true, describe: "the record's token" })
      .option('author', authorOption)
      .options(archiveOptions).requires('accept-erased', 'archive').requires('run', 'archive'),
  runLocally: given => {
    named('<token>', () => checkToken(given.token))
    return withArchive(given, async (archive, context) => await fetch(archive, given, context))
  },
  run: given => async context => await fetch(context.client, given, context)
})

async function fetch (
  source: Client | Archive,
  { token, author }: { readonly token: string, readonly author?: readonly string[] },
  context: LocalContext
): Promise<void> {
  const { terminal, output } = context
  const { interrupt: signal } = terminal
  const stream = await source.openStreamOf(token, { signal })
  const record = await stream.fetch(token, { ...await authorsOf(author, context), signal })
  const isRecord = stream.settings.content === 'records'
  await output.write(output.isJson ? record.toLine() : valueOf(record, isRecord))
}
