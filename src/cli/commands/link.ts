import { untilOption } from '../syntax/arguments.js'
import { defineCommand } from '../command.js'

export const command = defineCommand('link <stream> <record-key>', 'print a path at which a browser may read one key', {
  options: cli =>
    cli
      .positional('stream', { type: 'string', demandOption: true, describe: 'name or id of the stream' })
      .positional('record-key', { type: 'string', demandOption: true, describe: 'the key, such as the id of a chat' })
      .option('until', untilOption('when the link expires, at most a day from now [default: 1h]'))
      .example('$0 link chats abc --until 15min', "put a node's HTTP address before the path"),
  needs: () => ({
    withoutKey: 'a link has the permissions of a key, and there is none. Create one: catenary key new'
  }),
  run: ({ stream: name, recordKey, until }) => async ({ client, terminal, output }) => {
    const stream = await client.openStream(name, { signal: terminal.interrupt })
    const path = await stream.link(recordKey, { signal: terminal.interrupt, ...until == null ? {} : { until } })
    await output.result({ path }, path)
  }
})
